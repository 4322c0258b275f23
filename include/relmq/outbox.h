/* relmq/outbox.h - record messages inside the caller's own MySQL transaction.
 *
 * OWNERSHIP  Every pointer passed in is borrowed for the duration of the call.
 * THREADS    One thread at a time may use a relmq_outbox and its MYSQL*.
 * BLOCKING   Only relmq_outbox_add(): one round trip, bounded by the connection's own MYSQL_OPT_READ_TIMEOUT and
 *            WRITE_TIMEOUT. There is one more on the first and the second use, for a body over 1 MiB, and if the
 *            connection's last call has left the transaction's state unknown, as an error or mysql_stmt_close() does.
 * NEVER      starts, commits or rolls back a transaction; never reconnects.
 *
 * A pool can keep one writer for each connection. The writer follows mysql_reset_connection(), mysql_change_user(), a
 * new connection in the same MYSQL, and a change to another database. If that database has no outbox, an add fails. To
 * keep one outbox for all databases, name the table as "database.message_outbox".
 *
 * The writer learns of a USE statement by the server's session_track_schema. If that is off, or a proxy hides it, each
 * add costs one more round trip. Do not turn the variable off in a session whose writer has been used.
 *
 * This function commits an order together with its message, or neither of them:
 *
 *     #include <stdbool.h>
 *     #include <stdio.h>
 *
 *     bool place_order(MYSQL *db, const char *json, size_t json_len)
 *     {
 *             relmq_error err = RELMQ_ERROR_INIT;
 *             relmq_outbox *ob = NULL; // a writer can serve all transactions of its connection
 *             relmq_msg m = RELMQ_MSG_INIT;
 *             m.routing_key = "order.placed";
 *             m.body = json;
 *             m.body_len = json_len;
 *             bool ok = relmq_outbox_open(&ob, db, NULL, &err) == RELMQ_OK &&
 *                 mysql_query(db, "START TRANSACTION") == 0 &&
 *                 mysql_query(db, "INSERT INTO orders (item) VALUES ('book')") == 0 &&
 *                 relmq_outbox_add(ob, &m, NULL, &err) == RELMQ_OK &&
 *                 mysql_commit(db) == 0;
 *             if (!ok) {
 *                     fprintf(stderr, "%s\n", err.code != RELMQ_OK ? err.text : mysql_error(db));
 *                     mysql_rollback(db);
 *             }
 *             relmq_outbox_close(ob);
 *             return ok;
 *     }
 *
 * A COMMIT without an answer (error 2006, 2013) may have stored both the order and the message.
 */
#ifndef RELMQ_OUTBOX_H
#define RELMQ_OUTBOX_H

#include <mysql.h> /* MYSQL cannot be declared here: the two client libraries give its struct different tags */
#include <stddef.h>
#include <stdint.h>

#include <relmq/error.h>

#ifdef __cplusplus
extern "C" {
#endif

/** A writer of messages on one connection, from relmq_outbox_open(). Opaque. */
typedef struct relmq_outbox relmq_outbox;

/** One header of a relmq_msg. */
typedef struct relmq_header {
	const char *name;  /**< 1..255 bytes of UTF-8; not "CC" or "BCC", which RabbitMQ takes only as lists */
	const char *value; /**< UTF-8 */
} relmq_header;

/** A message for relmq_outbox_add(). Zero is the default for every member; start from RELMQ_MSG_INIT. Members are
 * only ever appended; struct_size tells the library which ones exist. */
typedef struct relmq_msg {
	size_t struct_size;          /**< set by RELMQ_MSG_INIT */
	const char *exchange;        /**< NULL: AMQP default exchange */
	const char *routing_key;     /**< required, 1..255 bytes */
	const char *content_type;    /**< NULL: application/octet-stream */
	const char *message_id;      /**< NULL: the library makes a UUIDv7 */
	const char *business_key;    /**< messages of one key stay in order; NULL: no order; 0..255 bytes */
	const void *body;            /**< bytes of any kind */
	size_t body_len;             /**< the size of `body` in bytes */
	const relmq_header *headers; /**< an array; NULL: none */
	size_t header_count;         /**< the number of `headers` */
	/** 0: publish as soon as committed. At most ten years, and not beyond 2038-01-19. Later messages of the key do
	 * not wait for a delayed one. */
	int64_t delay_ms;
	const char *type; /**< NULL: none; 0..255 bytes */
	/** @name AMQP properties
	 * A text has 0..255 bytes of UTF-8; NULL or "" is none. */
	const char *correlation_id; /**< if there is none, the message id is sent */
	/** Where a reply is expected, and the name of the sending application. */
	const char *reply_to, *app_id;
	int64_t expiration_ms; /**< a queue drops the message after it has waited this long; 0: never */
	int64_t priority;      /**< 0..255 */
	int64_t not_mandatory; /**< 1: the message is dropped if no queue takes it; for replies */
} relmq_msg;
/** The initializer of a relmq_msg. */
#define RELMQ_MSG_INIT                                                               \
	{                                                                            \
		sizeof(relmq_msg), 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0 \
	}

#define RELMQ_ID_SIZE 256 /**< longest message id, 255 bytes, and its NUL */

/**
 * Bind a writer to an open connection.
 *
 * @param[out] out   new writer; NULL on failure.
 * @param      db    borrowed; must outlive the writer. Do not enable
 *                   MYSQL_OPT_RECONNECT: a silent reconnect loses the
 *                   transaction.
 * @param      table outbox table, NULL for "message_outbox"; letters, digits,
 *                   '_' and one '.' between database and table.
 * @retval RELMQ_ECONFIG `db` is from a MySQL client library that relmq was not built for (RELMQ_F_FATAL).
 * @retval RELMQ_EINVAL, RELMQ_ENOMEM
 * @note No I/O. Release with relmq_outbox_close().
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_outbox_open(relmq_outbox **out, MYSQL *db, const char *table, relmq_error *err);

/**
 * Insert one message into the caller's open transaction.
 *
 * The message exists if and only if the caller COMMITs. After any result but
 * RELMQ_OK nothing was recorded, so the caller must not commit the business
 * change it belongs to.
 *
 * @param      ob  the writer of the connection that has the transaction.
 * @param      msg borrowed; start from RELMQ_MSG_INIT.
 * @param[out] id  receives the message id; may be NULL. Written on success.
 * @param[out] err may be NULL. Written on failure.
 * @retval RELMQ_OK     the message is recorded.
 * @retval RELMQ_ENOTX  autocommit is on and no transaction is open.
 * @retval RELMQ_ETOOBIG, RELMQ_EINVAL, RELMQ_ENOMEM  refused before anything was sent;
 *                      ETOOBIG also for a message that exceeds the server's max_allowed_packet.
 * @retval RELMQ_EDB    see err->native. Always with RELMQ_F_TX_LOST: roll back
 *                      and redo the whole transaction (deadlock 1213, lock wait 1205,
 *                      connection 2006, 2013 alike).
 * @note Resets mysql_affected_rows(), mysql_insert_id() and warnings on `db`:
 *       read the results of your own statement before this call.
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_outbox_add(
    relmq_outbox *ob, const relmq_msg *msg, char id[RELMQ_ID_SIZE], relmq_error *err);

/** Release the writer, never the connection. NULL is a no-op. */
RELMQ_API void relmq_outbox_close(relmq_outbox *ob);

#ifdef __cplusplus
}
#endif
#endif
