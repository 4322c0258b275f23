/* relmq/dlx.h - decide in your own program whether each parked message of a queue is kept, replayed or dropped.
 *
 * A consumer parks a message that was rejected or has no attempts left. A person lists, shows and replays parked
 * messages with `relmq parked`; this interface is for decisions that a program can make.
 *
 *     #include <string.h>
 *
 *     static relmq_fate decide(const relmq_parked *m, void *arg)
 *     {
 *             (void) arg;
 *             return strstr(relmq_parked_reason(m), "timed out") != NULL ? RELMQ_REPLAY : RELMQ_KEEP;
 *     }
 *
 *     relmq_code replay_timed_out_orders(relmq_error *err)
 *     {
 *             relmq_dlx *x = NULL;
 *             relmq_dlx_opts o = RELMQ_DLX_OPTS_INIT;
 *             o.amqp_uri = "amqp://app:secret@broker/";
 *             relmq_code code = relmq_dlx_open(&x, &o, err);
 *             if (code == RELMQ_OK)
 *                     code = relmq_dlx_each(x, "orders", decide, NULL, NULL, err);
 *             relmq_dlx_close(x);
 *             return code;
 *     }
 *
 * With "broker": "none" in the configuration, the parked messages are the rows of message_parked, and no broker is
 * contacted. Otherwise they are those of the parking queue, and no database is contacted.
 *
 * OWNERSHIP  Texts passed in are borrowed for the call.
 * THREADS    One call at a time for each relmq_dlx, from any thread; relmq_dlx_stop() may be called at any time.
 * BLOCKING   Only relmq_dlx_each().
 */
#ifndef RELMQ_DLX_H
#define RELMQ_DLX_H

#include <stddef.h>
#include <stdint.h>

#include <relmq/error.h>

#ifdef __cplusplus
extern "C" {
#endif

/** A handle for reading parked messages, from relmq_dlx_open(). Opaque. */
typedef struct relmq_dlx relmq_dlx;
/** The parked message that a relmq_parked_fn is given. Opaque, and invalid once that function returns. */
typedef struct relmq_parked relmq_parked;

/** The decision about one parked message. RELMQ_KEEP is 0, so a function that forgets to choose changes nothing. */
typedef enum relmq_fate {
	RELMQ_KEEP = 0,   /**< the message stays parked */
	RELMQ_REPLAY = 1, /**< the message returns to its work queue, with the same id and its attempts reset. The
	                   *   consumer parks it again if it could repeat an effect, or undo a later one. */
	RELMQ_DROP = 2,   /**< the message is deleted soon after the function returns */
	RELMQ_ENOUGH = 3  /**< this message and all later ones stay parked, and relmq_dlx_each() returns */
} relmq_fate;

/**
 * Decide about one parked message. A replayed message stays parked until its work queue has confirmed the replay.
 *
 * @param m   borrowed; invalid once the function returns. Copy what you keep.
 * @param arg as given to relmq_dlx_each().
 *
 * The function runs on the thread that called relmq_dlx_each(), for one message at a time, oldest first. It may be
 * slow, but meanwhile other readers of the queue do not see the messages that it was given. The function MUST NOT call
 * relmq_dlx_each() or relmq_dlx_close() on the same relmq_dlx.
 *
 * The function gets a message again:
 * - in every later relmq_dlx_each(), if the message was kept, or was parked again after a replay;
 * - after an error or a crash, even if the decision was REPLAY or DROP, because an unsettled message is still parked.
 *   The replay may have arrived anyway; it has the same id, so a consumer with an inbox applies it once. If you save a
 *   dropped message, save it under its id;
 * - in the same call, if the call lasts for minutes and the message has no id.
 */
typedef relmq_fate (*relmq_parked_fn)(const relmq_parked *m, void *arg);

/** The options of relmq_dlx_open(). Zero is the default for every member; members are only ever appended. */
typedef struct relmq_dlx_opts {
	size_t struct_size;      /**< set by RELMQ_DLX_OPTS_INIT */
	const char *config_file; /**< the programs' configuration file; NULL: none */
	const char *config;      /**< the content of such a file, instead of config_file */
	const char *amqp_uri;    /**< the broker's address, written as in consumer.h; overrides the configuration */
	const char *mysql_dsn;   /**< the database's address for "broker": "none", likewise (since 0.4) */
} relmq_dlx_opts;
/** The initializer of a relmq_dlx_opts. */
#define RELMQ_DLX_OPTS_INIT                        \
	{                                          \
		sizeof(relmq_dlx_opts), 0, 0, 0, 0 \
	}

/**
 * Create a handle for parked messages, and read the configuration. No connection is made.
 *
 * @param[out] out new handle, for relmq_dlx_close(); NULL on failure.
 * @retval RELMQ_EINVAL  bad options
 * @retval RELMQ_ECONFIG a key or the address is wrong; the text names it
 * @retval RELMQ_ENOMEM
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_dlx_open(relmq_dlx **out, const relmq_dlx_opts *opts, relmq_error *err);

/** What one relmq_dlx_each() has done, in messages. */
typedef struct relmq_dlx_counts {
	size_t struct_size; /**< set by RELMQ_DLX_COUNTS_INIT */
	uint64_t there;     /**< parked when the call began; the function gets no more than this number */
	uint64_t seen;      /**< given to the function */
	uint64_t replayed;  /**< confirmed by the work queue, and no longer parked */
	uint64_t dropped;   /**< deleted */
	uint64_t refused;   /**< replays that the work queue refused; these messages stay parked */
} relmq_dlx_counts;
/** The initializer of a relmq_dlx_counts. */
#define RELMQ_DLX_COUNTS_INIT                           \
	{                                               \
		sizeof(relmq_dlx_counts), 0, 0, 0, 0, 0 \
	}

/**
 * Call `fn` for the messages that are parked now. Messages that arrive meanwhile wait for the next call, so that a
 * message which fails again is not replayed endlessly. A kept message keeps its place in the queue.
 *
 * The call returns when every message is decided and settled. Apart from `fn`, the only unbounded wait is for the end
 * of a broker alarm; relmq_dlx_stop() ends that wait.
 *
 * @param queue  the work queue: "orders", not "orders.parked".
 * @param counts filled in, also after a failure; the caller has set its struct_size. May be NULL.
 * @retval RELMQ_OK also after relmq_dlx_stop(); `counts` tells how far the call got.
 * @retval RELMQ_EBROKER the queue does not exist (native 404), the connection was lost, or the work queue refused
 *     messages (the others were still replayed, unless ten in a row were refused). Call again when the cause is fixed.
 *     Also returned when the parking queue only seems empty: the queue does not answer (native 541), or another reader
 *     may hold its messages (native 405).
 * @retval RELMQ_EDB without a broker: the database failed, or another action is at work on the queue (native 405).
 * @retval RELMQ_ESCHEMA, RELMQ_ECONFIG without a broker: a table is missing, or the database's messages go through
 *     RabbitMQ.
 * @retval RELMQ_EINVAL, RELMQ_ENOMEM
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_dlx_each(
    relmq_dlx *x, const char *queue, relmq_parked_fn fn, void *arg, relmq_dlx_counts *counts, relmq_error *err);

/** Make the running relmq_dlx_each(), and every later one, stop calling its function, settle the decisions made, and
 *  return. Any thread; async-signal-safe. Returns at once. */
RELMQ_API void relmq_dlx_stop(relmq_dlx *x);

/** Release the handle. NULL is a no-op. */
RELMQ_API void relmq_dlx_close(relmq_dlx *x);

/** @name Reading a parked message
 *
 * OWNERSHIP  A result is borrowed from `m`, and lives as long as `m`.
 * RESULTS    Unless noted, a string is NUL-terminated and never NULL: "" means that the message has none.
 */

/** The parked message's id. */
RELMQ_API const char *relmq_parked_id(const relmq_parked *m);
/** The parked message's business key. */
RELMQ_API const char *relmq_parked_key(const relmq_parked *m);
/** The parked message's type. */
RELMQ_API const char *relmq_parked_type(const relmq_parked *m);
/** Why the message was parked, according to its handler or the broker. */
RELMQ_API const char *relmq_parked_reason(const relmq_parked *m);
/** The queue in which the message failed. */
RELMQ_API const char *relmq_parked_queue(const relmq_parked *m);
/** The message's original exchange. "" is the default exchange. NULL: not recorded. */
RELMQ_API const char *relmq_parked_exchange(const relmq_parked *m);
/** The message's original routing key. NULL: not recorded. */
RELMQ_API const char *relmq_parked_routing_key(const relmq_parked *m);
/** The number of attempts made, at least 1. */
RELMQ_API unsigned relmq_parked_attempts(const relmq_parked *m);
/** Seconds since the message's outbox row was written, by this machine's clock; -1: unknown. */
RELMQ_API int64_t relmq_parked_age_s(const relmq_parked *m);
/** The parked message's body. `len` receives its size in bytes; the body may contain NULs. */
RELMQ_API const void *relmq_parked_body(const relmq_parked *m, size_t *len);
/** Value of a header as text (numbers and booleans are written out); NULL: no such header. */
RELMQ_API const char *relmq_parked_header(const relmq_parked *m, const char *name);

#ifdef __cplusplus
}
#endif
#endif
