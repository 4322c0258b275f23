/* relmq/inbox.h - apply a repeated request only once, by claiming its id inside your own transaction.
 *
 * Use the inbox for anything that keeps its id when it is repeated: a request to a service, or a message from any
 * broker, read with any library. The claim is a row of message_inbox in the connection's database. The row is
 * committed with your change, so both exist or neither does. (relmq-consumer and relmq/consumer.h make this claim for
 * each message themselves.)
 *
 * The inbox stores no result: to answer a repeated request, store yours under the id, in the same transaction. Ids stay
 * until `relmq purge ids NAME --older-than AGE --yes` deletes them. A pool can keep an inbox for each connection, also
 * through a reset, or a new connection in the same MYSQL.
 *
 * OWNERSHIP  Every pointer passed in is borrowed for the duration of the call.
 * THREADS    One thread at a time may use a relmq_inbox and its MYSQL*.
 * BLOCKING   Only relmq_inbox_claim().
 * NEVER      starts, commits or rolls back a transaction; never reconnects.
 *
 * This function returns true if the payment is applied, by this call or by an earlier one with the same id:
 *
 *     #include <stdbool.h>
 *     #include <string.h>
 *
 *     bool pay_once(MYSQL *db, const char *id, relmq_error *err)
 *     {
 *             relmq_inbox *in = NULL; // an inbox can serve all transactions of its connection
 *             bool paid = false;
 *             if (relmq_inbox_open(&in, db, "payments", err) == RELMQ_OK &&
 *                 mysql_query(db, "START TRANSACTION") == 0) {
 *                     relmq_code claim = relmq_inbox_claim(in, id, strlen(id), err);
 *                     bool committed = claim == RELMQ_OK && // the id is new
 *                         mysql_query(db, "UPDATE account SET balance = balance - 10") == 0 &&
 *                         mysql_commit(db) == 0;
 *                     if (!committed)
 *                             mysql_rollback(db);
 *                     paid = committed || claim == RELMQ_EDONE;
 *             }
 *             relmq_inbox_close(in);
 *             return paid;
 *     }
 *
 * If err->flags has RELMQ_F_RETRY, run the whole transaction again. A COMMIT without an answer (error 2006, 2013) may
 * or may not have succeeded. Then run the transaction again on a new connection: the claim waits for the old
 * transaction and reports its outcome.
 */
#ifndef RELMQ_INBOX_H
#define RELMQ_INBOX_H

#include <mysql.h>
#include <stddef.h>

#include <relmq/error.h>

#ifdef __cplusplus
extern "C" {
#endif

/** A consumer name on one connection, from relmq_inbox_open(). Opaque. */
typedef struct relmq_inbox relmq_inbox;

/**
 * Bind a consumer name to an open connection.
 *
 * @param[out] out new inbox; NULL on failure.
 * @param db borrowed; must outlive the inbox. Do not enable MYSQL_OPT_RECONNECT: a silent reconnect loses the
 *     transaction.
 * @param consumer 1..255 bytes; copied. Each name can claim an id once. Use the name of a queue that relmq consumes
 *     only if your program and that queue are meant to share ids. If that queue's `http` or `exec` handler is at work
 *     on an id, your claim is made under the name "NAME/relmq-handler", so that the handler can call your program.
 * @retval RELMQ_ECONFIG `db` is from a MySQL client library that relmq was not built for (RELMQ_F_FATAL).
 * @retval RELMQ_EINVAL, RELMQ_ENOMEM
 * @note No I/O. Release with relmq_inbox_close().
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_inbox_open(relmq_inbox **out, MYSQL *db, const char *consumer, relmq_error *err);

/**
 * Claim an id for the caller's open transaction.
 *
 * Make the claim the transaction's first statement: under REPEATABLE READ later reads then see what an
 * earlier claimant has committed.
 *
 * The call blocks for one round trip, or up to four if the id is already in the table. If another open transaction has
 * claimed the id, the call waits for the end of that transaction, at most for the session's innodb_lock_wait_timeout
 * (50 s unless it was set) and the connection's MYSQL_OPT_READ_TIMEOUT.
 *
 * @param id     1..255 bytes of any kind; compared as bytes, never cut.
 * @param id_len strlen(id) for text.
 * @retval RELMQ_OK      claimed: the id is done if this transaction commits, and free again otherwise.
 * @retval RELMQ_EDONE   an earlier transaction (or this one, before) has claimed the id and did not roll
 *                       back. Your transaction is unchanged.
 * @retval RELMQ_ENOTX   autocommit is on and no transaction is open; nothing is claimed.
 * @retval RELMQ_ETOOBIG, RELMQ_EINVAL, RELMQ_ENOMEM  refused before any I/O.
 * @retval RELMQ_EDB     see err->native. Always with RELMQ_F_TX_LOST: roll back and redo the whole
 *                       transaction (deadlock 1213, lock wait 1205, connection 2006, 2013 alike).
 * @retval RELMQ_EINTERNAL the table does not store ids byte for byte. With RELMQ_F_TX_LOST, too.
 * @note Resets mysql_affected_rows(), mysql_insert_id() and warnings on `db`: read the results of your own statement
 *     before this call.
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_inbox_claim(relmq_inbox *in, const void *id, size_t id_len, relmq_error *err);

/** Release the inbox, never the connection. NULL is a no-op. */
RELMQ_API void relmq_inbox_close(relmq_inbox *in);

#ifdef __cplusplus
}
#endif
#endif
