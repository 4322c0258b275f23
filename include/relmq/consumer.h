/* relmq/consumer.h - run handlers on the messages of queues, with one effect per message id.
 *
 * The guarantee follows from the order in which a worker handles a delivery:
 *
 *   BEGIN, claim the id in message_inbox, call the handler, COMMIT, basic.ack.
 *
 * After a crash the broker redelivers the message. If the crash came before COMMIT, the handler runs again; otherwise
 * the worker skips the message.
 *
 * A worker runs waiting deliveries in batches, one transaction per batch. A failed batch is rolled back and halved
 * until the failing message has a transaction of its own: see relmq_batch_fn. Only a queue with a batch function or a
 * batch_max has batches, because they can deadlock with the application's transactions.
 *
 * The worker answers the commands and undos of a saga. A command that is given up is answered instead of being parked:
 * see docs/guides/SAGAS.md.
 *
 * In a configuration, give each queue of this program "handler": {"kind": "embedded"}. relmq's programs can then use
 * the same file: they set the queue up and watch it, but never consume it.
 *
 * relmq/setup.h creates the tables. The order of calls:
 *
 *     relmq_code consume(relmq_handler_fn on_order, relmq_error *err)
 *     {
 *             relmq_consumer *c = NULL;
 *             relmq_consumer_opts o = RELMQ_CONSUMER_OPTS_INIT;
 *             o.amqp_uri = "amqp://app:secret@broker/";
 *             o.mysql_dsn = "mysql://app:secret@database/shop";
 *             relmq_code code = relmq_consumer_open(&c, &o, err);
 *             if (code == RELMQ_OK)
 *                     code = relmq_consumer_handle(c, "orders", on_order, NULL, err); // once for each queue
 *             if (code == RELMQ_OK)
 *                     code = relmq_consumer_declare(c, err); // unless the queues exist
 *             if (code == RELMQ_OK)
 *                     code = relmq_consumer_run(c, err); // until relmq_consumer_stop(c)
 *             relmq_consumer_close(c);
 *             return code;
 *     }
 */
#ifndef RELMQ_CONSUMER_H
#define RELMQ_CONSUMER_H

#include <mysql.h>
#include <stddef.h>
#include <stdint.h>

#include <relmq/error.h>
#include <relmq/histogram.h>
#include <relmq/outbox.h>

#ifdef __cplusplus
extern "C" {
#endif

/** A consumer of one or more queues, from relmq_consumer_open(). Opaque. */
typedef struct relmq_consumer relmq_consumer;
/** The message that a handler is given. Opaque, and invalid once the handler returns. */
typedef struct relmq_delivery relmq_delivery;

/**
 * A handler's decision about a message.
 *
 * 0 is deliberately not a verdict: if a handler forgets to choose, the message is retried and the reason says so.
 * docs/guides/ORDER_AND_SCALE.md describes what happens to later messages of the same key during a retry.
 *
 * A RETRY costs no attempt while other messages fail too, because that may be an outage:
 * see the queue's key `on_error`. The last SQL error on `tx` decides if it can: bad data always
 * costs an attempt, and a missing table or right none. The handler may close its statements before it returns. */
typedef enum relmq_verdict {
	RELMQ_DONE = 1,  /**< commit, then ack */
	RELMQ_RETRY = 2, /**< roll back and try again after a delay; park once max_attempts is reached */
	RELMQ_REJECT = 3 /**< roll back and park now */
} relmq_verdict;

/**
 * Handle one message.
 *
 * @param d   borrowed; invalid once the handler returns. Copy what you keep.
 * @param tx  an open transaction, owned by the library. Write through `tx`. The handler MUST NOT commit, roll back,
 *     close the connection, or run DDL (an implicit commit). Use `tx` only with the MySQL client library that relmq
 *     was built for; a handler that is linked with another is refused.
 * @param arg as given to relmq_consumer_handle().
 *
 * After a statement has failed, return RELMQ_RETRY at once, unless you expect that error, such as a duplicate key. A
 * deadlock has ended the transaction: each later statement would commit by itself, and leave half an effect.
 *
 * The handler runs on a worker thread. Up to `workers` handlers run at once, so `arg` needs its own locking. The
 * handler MUST NOT call relmq_consumer_close().
 *
 * The handler has the signal mask of the thread that called relmq_consumer_run(), and its child processes inherit that.
 * SIGPIPE is blocked too, if it would end the process. At other times, relmq's threads block all signals but those of
 * their own faults, such as SIGSEGV.
 *
 * Another thread keeps the broker connection alive meanwhile, but nothing keeps `tx` alive. The server closes `tx`
 * after a minute of silence (or two read time-outs, if that is longer), which counts as a failed attempt.
 *
 * `tx` has the isolation level of a new session. The queue's
 * key `isolation` chooses another. In these points `tx`, and a step's connection, differ from a new session:
 *
 *   - time_zone is UTC, also for NOW(), unless the queue has the key `time_zone`. A server in another zone requires
 *     that key. relmq cannot see which zone the application's driver chooses.
 *   - sql_mode is always strict. A server whose default has ORACLE or EMPTY_STRING_IS_NULL is refused, because
 *     relmq's own statements share the session.
 *   - Text is UTF-8, as after SET NAMES utf8mb4: character_set_client, character_set_connection, character_set_results
 *     and collation_connection.
 *   - innodb_lock_wait_timeout and lock_wait_timeout are at most 10 s, so that one lock does not stop other keys.
 *   - wait_timeout, and MariaDB's max_statement_time, bound how long a dead or stuck handler keeps its locks. For a
 *     `sql` handler, so do net_read_timeout and net_write_timeout.
 *   - autocommit is on, session_track_* report changes of the session, and optimizer_switch lacks the hypergraph.
 *   - MariaDB's max_error_count is 65535, so that no warning is hidden.
 *   - mysql_affected_rows() counts changed rows, not found ones, because relmq's claims depend on that.
 *
 * docs/reference/SQL_HANDLERS.md has the details.
 *
 * A change to the session, such as a SET or a temporary table, is undone after the message, and ends its batch.
 * To keep a prepared statement for later messages, use relmq_session_prepare().
 *
 * After a failed call of OpenSSL, also through another library, call ERR_clear_error() before using `tx`. Otherwise the
 * client library may end an encrypted session. relmq clears the thread's OpenSSL errors before its own statements.
 *
 * The handler may run more than once for one message, with a rollback in between. Only what is written through `tx`
 * takes effect exactly once.
 */
typedef relmq_verdict (*relmq_handler_fn)(relmq_delivery *d, MYSQL *tx, void *arg);

/**
 * Handle ds[0..n) in one call and one transaction, for effects that are cheaper together, such as one INSERT of many
 * rows. The contract of relmq_handler_fn applies, and both functions must give a message the same effect.
 *
 * RELMQ_DONE says that every message has had its effect. After any other verdict, RELMQ_REJECT included:
 * - The worker rolls the transaction back. No attempt is counted and no message is parked.
 * - The worker calls the batch function again with batches of at most half the size, and again halves each batch that
 *   fails.
 * - When a batch of two or three messages fails, each of them goes to the relmq_handler_fn in a transaction of its
 *   own. The verdict of that function decides whether the message is done, retried or parked.
 *
 * The batch function therefore sees the failing message and its neighbours several times.
 */
typedef relmq_verdict (*relmq_batch_fn)(relmq_delivery *const *ds, size_t n, MYSQL *tx, void *arg);

/** The options of relmq_consumer_open(). Zero is the default for every member; members are only ever appended. */
typedef struct relmq_consumer_opts {
	size_t struct_size; /**< set by RELMQ_CONSUMER_OPTS_INIT */
	/** The broker's address; required; copied: `amqp://user:pass@host:port/vhost`, or with TLS
	 * `amqps://user:pass@host:port/vhost?cacertfile=/ca.pem` */
	const char *amqp_uri;
	/** The database's address; required; copied: `mysql://user:pass@host:port/db`, or with TLS
	 * `mysql://user:pass@host:port/db?tls=on&cacertfile=/ca.pem` */
	const char *mysql_dsn;
	unsigned workers;  /**< threads that run handlers; 0: 4 */
	uint16_t prefetch; /**< unacked deliveries; 0: 2 * workers (2 if not given) * batch_max, at most 2000 */
	/** The most messages in a transaction; 0: as for the queue's key `batch_max`. Set 1 if effects lie outside `tx`. */
	unsigned batch_max;
	unsigned max_attempts;       /**< attempts before a message is parked; 0: 5 */
	const char *retry_tiers;     /**< the delays before retries; the last repeats. NULL: "5s,30s,5m"; copied */
	int64_t shutdown_timeout_ms; /**< how long a stop waits for handlers; 0: 30000 */
	/** Where to find the id of a message without message_id: "header.NAME", "payload.path.to[0].field" (JSON),
	 * "correlation_id", or "random" (a redelivery repeats the effect). Copied. NULL: such messages are parked. */
	const char *id_from;
	/** All other settings, and other defaults for the members above: either the path of a configuration file or its
	 * content, such as {"consumer":{"workers":8}}, but not both. With a configuration the addresses
	 * may be left out. The keys of a queue, except `handler`, apply to the handler that is registered for that
	 * queue. Queues without a registered handler are not consumed. `relmq-consumer --help-config` lists the
	 * keys. */
	const char *config_file;
	const char *config; /**< the content of such a file, instead of config_file */
	/** @name Several processes
	 * How several processes share each queue that has a handler: see docs/guides/ORDER_AND_SCALE.md. */
	const char *consumers; /**< "one" (or NULL): one process works, others stand by; "all": all work, unordered */
	unsigned partitions;   /**< 0: 1; with several partitions every process works, and each key stays in order */
	unsigned reserved;     /**< always 0 */
} relmq_consumer_opts;
/** The initializer of a relmq_consumer_opts. */
#define RELMQ_CONSUMER_OPTS_INIT                                                      \
	{                                                                             \
		sizeof(relmq_consumer_opts), 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0 \
	}

/**
 * Create a consumer. The call reads the files that the options name and makes no connection.
 *
 * Inside a part of an address, percent-encode space and the characters / ? # @ [ ] %. No vhost and "/" both mean the
 * vhost "/", and "/a%2Fb" means "a/b". Put an IPv6 address in brackets.
 *
 * TLS verifies the chain and the host name against cacertfile, or else against the system's authorities. certfile and
 * keyfile name the client's certificate and key. verify=verify_none turns the verification off. A database beyond
 * loopback must offer TLS even if nothing asks for it, unless its address has ?ssl-mode=DISABLED. The scheme amqp://
 * allows an unencrypted connection to any broker.
 *
 * Of the options, only `partitions` must lie in the range of its key in the configuration. A `prefetch` above 2000
 * counts as 2000, and a negative `shutdown_timeout_ms` as no wait; the log has a warning for each. With
 * `retry_tiers` "", a failed message is parked at once.
 *
 * @retval RELMQ_EINVAL, RELMQ_ENOMEM, RELMQ_ECONFIG
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_consumer_open(
    relmq_consumer **out, const relmq_consumer_opts *opts, relmq_error *err);

/** Register the handler of a queue, before relmq_consumer_run(). A queue has one handler. The queue's name is also the
 *  consumer's name in message_inbox, unless the configuration sets another name. */
RELMQ_API RELMQ_CHECK relmq_code relmq_consumer_handle(
    relmq_consumer *c, const char *queue, relmq_handler_fn fn, void *arg, relmq_error *err);

/** Like relmq_consumer_handle(), with a second function for batches. `fn` still gets each message that runs in a
 *  transaction of its own: one with no other message waiting, a redelivered one, or one that halving has isolated (see
 *  relmq_batch_fn). Both functions are required, and both get `arg`. */
RELMQ_API RELMQ_CHECK relmq_code relmq_consumer_handle_batch(
    relmq_consumer *c, const char *queue, relmq_handler_fn fn, relmq_batch_fn batch, void *arg, relmq_error *err);

/**
 * Declare each queue that has a handler, with its parking queue, exactly as this consumer needs
 * them. In all else, such as waits, codes and results, the call is like relmq_declare() of relmq/setup.h.
 *
 * Call before relmq_consumer_run(), on the thread that registered the handlers. `c` stays the caller's.
 *
 * @retval RELMQ_EINVAL no queue has a handler.
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_consumer_declare(relmq_consumer *c, relmq_error *err);

/**
 * Consume until relmq_consumer_stop(). The call blocks, and reconnects with jittered backoff.
 *
 * The only errors are those with RELMQ_F_FATAL, and RELMQ_ETIMEDOUT when handlers still run after shutdown_timeout_ms.
 * The process should then exit. The broker redelivers every message that was not acked.
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_consumer_run(relmq_consumer *c, relmq_error *err);

/** Ask relmq_consumer_run() to finish the work in progress and return. Any thread; async-signal-safe. */
RELMQ_API void relmq_consumer_stop(relmq_consumer *c);

enum {
	RELMQ_TIERS_MAX = 10 /**< the most delays in `retry_tiers` that one queue can have */
};

/** A consumer's counters since run() began, and its current state. Counters only rise. */
typedef struct relmq_consumer_stats {
	size_t struct_size; /**< set by RELMQ_CONSUMER_STATS_INIT */
	/** @name Counters, in messages unless noted */
	uint64_t received;                         /**< deliveries; a redelivered message counts again */
	uint64_t effects;                          /**< the handler returned DONE, and the effect is committed */
	uint64_t duplicates;                       /**< handled before: acked without calling the handler */
	uint64_t retried;                          /**< set aside for another attempt */
	uint64_t parked;                           /**< sent to the parking queue for a person to inspect */
	uint64_t deferred;                         /**< moved to message_deferred because their key is held */
	uint64_t dropped;                          /**< unfinished at a lost connection or a stop; redelivered */
	uint64_t batches;                          /**< batches with effects; effects / batches is their mean size */
	uint64_t purged;                           /**< deleted rows of ids and steps, older than inbox_retention */
	uint64_t retried_by_tier[RELMQ_TIERS_MAX]; /**< `retried` by the position of its delay, over all queues */
	/** @name Current state */
	uint64_t in_flight;       /**< delivered and not yet finished */
	uint32_t workers_up;      /**< workers that have a database session */
	uint32_t broker_up;       /**< 1: connected to the broker; without one, consuming has begun */
	uint32_t ladder_up;       /**< 1: the failure publisher, which parks, is connected */
	uint32_t ladder_blocked;  /**< 1: the broker has an alarm; messages wait to be parked */
	uint32_t ladder_refusing; /**< 1: a parking queue is full or missing; messages wait to be parked */
	uint32_t reserved;        /**< always 0 */
	/** @name Durations, and a further counter */
	/** The handler's time per message. The time of a call with several messages is divided among them. */
	relmq_histogram handler;
	/** The time from the INSERT of the outbox row (its created_at; the commit is later) to the commit of the
	 * effect, by the database's clock. Covers first attempts of messages that a relay sent. The waiting time of a
	 * scheduled or replayed message is included. */
	relmq_histogram latency;
	/** A counter: those of `parked` that had the id of a finished message, and another payload. */
	uint64_t ids_reused;
	/** @name Since 0.6 */
	/** How many queues now wait for the end of an outage, or of relmq_delivery_pause_queue(). Such failures cost no
	 * attempt, so they do not raise `retried`. One failed message counts too, until the next success. */
	uint64_t queues_failing;
	/** Like `latency`, but from when a message was due, and without replays. `relmq status` shows this one. */
	relmq_histogram due_latency;
} relmq_consumer_stats;
/** The initializer of a relmq_consumer_stats. */
#define RELMQ_CONSUMER_STATS_INIT                                                                    \
	{                                                                                            \
		sizeof(relmq_consumer_stats), 0, 0, 0, 0, 0, 0, 0, 0, 0, { 0 }, 0, 0, 0, 0, 0, 0, 0, \
		    RELMQ_HISTOGRAM_INIT, RELMQ_HISTOGRAM_INIT, 0, 0, RELMQ_HISTOGRAM_INIT           \
	}

/** Copy a consumer's counters and state into `stats`, whose struct_size the caller has set. Any thread, from open()
 *  until close(). Never blocks. Each member is read atomically, but the members are not one snapshot. */
RELMQ_API void relmq_consumer_stats_get(const relmq_consumer *c, relmq_consumer_stats *stats);

/** Release the consumer. Call after relmq_consumer_run() has returned. NULL is a no-op. */
RELMQ_API void relmq_consumer_close(relmq_consumer *c);

/** @name Reading a delivery
 *
 * OWNERSHIP  A result is borrowed from `d`, and is invalid once the handler returns.
 * THREADS    Call from the handler, on its thread.
 * BLOCKING   None. No function here does I/O or changes the message.
 * RESULTS    A string ends at its first NUL. Unless noted, it is never NULL: "" means that the message has none.
 */

/** The message's id, by which a duplicate is recognized. */
RELMQ_API const char *relmq_delivery_id(const relmq_delivery *d);
/** The message's business key, by which messages are kept in order. */
RELMQ_API const char *relmq_delivery_key(const relmq_delivery *d);
/** The message's type. */
RELMQ_API const char *relmq_delivery_type(const relmq_delivery *d);
/** The name of the work queue whose handler runs. */
RELMQ_API const char *relmq_delivery_queue(const relmq_delivery *d);
/** The property reply_to: where the sender expects a reply. Empty for a saga's command, which relmq answers. */
RELMQ_API const char *relmq_delivery_reply_to(const relmq_delivery *d);
/** The property correlation_id, which ties a reply to its request. */
RELMQ_API const char *relmq_delivery_correlation_id(const relmq_delivery *d);
/** The body's media type, such as "application/json". */
RELMQ_API const char *relmq_delivery_content_type(const relmq_delivery *d);
/** The body's encoding, such as "gzip". relmq_delivery_body() never decompresses the body. */
RELMQ_API const char *relmq_delivery_content_encoding(const relmq_delivery *d);
/** The exchange to which the message was first published, also after a retry or a replay. "" is the default
 *  exchange. */
RELMQ_API const char *relmq_delivery_exchange(const relmq_delivery *d);
/** The routing key with which the message was first published, also after a retry or a replay. */
RELMQ_API const char *relmq_delivery_routing_key(const relmq_delivery *d);
/** The message's body. `len` receives its size in bytes; the body may contain NULs. */
RELMQ_API const void *relmq_delivery_body(const relmq_delivery *d, size_t *len);
/** The number of this attempt; 1 for the first. */
RELMQ_API unsigned relmq_delivery_attempt(const relmq_delivery *d);

/** Value of a header as text (numbers and booleans are written out). NULL: there is no such header, or it is an array,
 *  a table or void. The name "x-relmq-content-encoding" gives relmq_delivery_content_encoding(), if there is one. */
RELMQ_API const char *relmq_delivery_header(const relmq_delivery *d, const char *name);
/** Name of the header at `index`, counted from 0; NULL: there are no more. The headers of relmq and of the broker are
 *  included.
 *
 *     #include <stdio.h>
 *
 *     void print_headers(const relmq_delivery *d)
 *     {
 *             const char *name;
 *             for (size_t i = 0; (name = relmq_delivery_header_name(d, i)) != NULL; i++) {
 *                     const char *value = relmq_delivery_header(d, name);
 *                     printf("%s: %s\n", name, value != NULL ? value : "(no text)");
 *             }
 *     }
 */
RELMQ_API const char *relmq_delivery_header_name(const relmq_delivery *d, size_t index);
/** All headers with their types, also arrays and tables, as one JSON object: the member `headers` that an `exec`
 *  handler gets. Bytes that are not UTF-8 become "base64:...". NULL: out of memory. */
RELMQ_API const char *relmq_delivery_headers_json(relmq_delivery *d);

/** @name Adding to a verdict
 *
 * OWNERSHIP  Texts passed in are copied.
 * THREADS    Call from the handler, on its thread.
 * BLOCKING   None. The worker acts after the handler has returned.
 * RESULTS    The last call of each function counts, and only for this run of the handler. A reply, a delay or a pause
 *            is ignored if the handler returns another verdict than the one that it goes with.
 */

#define RELMQ_REASON_SIZE 1025 /**< longest reason, 1 KiB, and its NUL */

/** Give the reason for a verdict. The reason is cut to 1 KiB and stored with a retried or parked message. */
RELMQ_API void relmq_delivery_reason(relmq_delivery *d, const char *fmt, ...) __attribute__((format(printf, 2, 3)));

/**
 * With RELMQ_DONE: give the reply to a saga's command. The reply is committed with the effect, and the saga's later
 * messages have it in the header "saga-reply-STEP". For any other message, the text is checked and then ignored.
 *
 *     relmq_verdict ship(relmq_delivery *d, MYSQL *tx, void *arg)
 *     {
 *             (void) arg;
 *             if (mysql_query(tx, "INSERT INTO parcels (id) VALUES (7)") != 0)
 *                     return RELMQ_RETRY;
 *             return relmq_delivery_saga_reply(d, "parcel 7");
 *     }
 *
 * @param text at most 1024 bytes of UTF-8; NULL: no reply.
 * @retval RELMQ_DONE  the reply is accepted.
 * @retval RELMQ_RETRY the text is too long or not UTF-8, or memory ran out. The reason is set, and there is no reply.
 */
RELMQ_API RELMQ_CHECK relmq_verdict relmq_delivery_saga_reply(relmq_delivery *d, const char *text);

/**
 * With RELMQ_RETRY: ask for a longer delay before the next attempt, as HTTP's Retry-After does. Cannot fail.
 *
 * The message waits for `delay_ms`, if that is longer than the delay that its attempt calls for. The attempt counts as
 * usual. A batch function's delay is ignored.
 *
 * @param delay_ms cut to 30 days; 0 or less: the usual delay.
 */
RELMQ_API void relmq_delivery_retry_after(relmq_delivery *d, int64_t delay_ms);

/**
 * With RELMQ_RETRY: report that every message would fail now, because a service is down. Cannot fail.
 *
 * The transaction is rolled back, and no attempt is counted. The message keeps its place, and a batch is not halved.
 * For `pause_ms` this consumer begins no transaction for the queue, and other queues go on. `relmq status` has the
 * reason.
 *
 * Never pause for a fault of one message. Such a pause counts as a RETRY only when other messages have succeeded
 * between its pauses three times, or when its first pause is older than the queue's `outage_limit`.
 *
 * @param pause_ms raised to 100 ms and cut to an hour; 0 or less: no pause.
 */
RELMQ_API void relmq_delivery_pause_queue(relmq_delivery *d, int64_t pause_ms);

/** @name Keeping state for a session
 *
 * Between two calls of a handler, a worker may replace or reset its database session, which ends every prepared
 * statement. The new session can have the same `tx` pointer and the same mysql_thread_id(), so neither shows that a
 * statement is still valid. Let the library keep such state instead:
 *
 *     relmq_verdict count_order(relmq_delivery *d, MYSQL *tx, void *arg)
 *     {
 *             (void) arg;
 *             relmq_error err = RELMQ_ERROR_INIT;
 *             MYSQL_STMT *stmt = NULL;
 *             if (relmq_session_prepare(tx, "UPDATE counters SET n = n + 1", &stmt, &err) == RELMQ_OK &&
 *                 mysql_stmt_execute(stmt) == 0)
 *                     return RELMQ_DONE;
 *             relmq_delivery_reason(d, "%s", stmt != NULL ? mysql_stmt_error(stmt) : err.text);
 *             return RELMQ_RETRY;
 *     }
 *
 * OWNERSHIP  The session owns its state, and releases all of it, the newest first, before it is closed or reset. That
 *            never happens during the call that got `tx`, and a rollback does not cause it. Ask for the state again in
 *            each call. Under relmq_test_deliver() and relmq_step_on(), it lasts until that function returns.
 * THREADS    Call from a handler, a batch function or a step, on its thread and with its `tx`. One thread uses a
 *            session, for all queues, so its state needs no lock.
 * BLOCKING   Only relmq_session_prepare(), for one or two round trips when it has to prepare.
 */

/**
 * Get the session's prepared statement for a text, in the current database. The call prepares it at its first use, and
 * again after the statement, or a handler on this session, has failed. If the server or a proxy does not report a USE
 * statement (session_track_schema), each call prepares.
 *
 * A session that has more than 100 statements releases its state before the next call, so keep values out of the text.
 *
 * @param tx  as given to the handler or step.
 * @param sql one statement, with ? for each value; copied.
 * @param[out] out borrowed, so never close it; NULL on failure. Each time, bind its parameters and results anew.
 * @param[out] err may be NULL.
 * @retval RELMQ_EDB    see err->native. Return RELMQ_RETRY.
 * @retval RELMQ_EINVAL an argument is NULL, or the library has not given `tx` to the calling code.
 * @retval RELMQ_ENOMEM
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_session_prepare(MYSQL *tx, const char *sql, MYSQL_STMT **out, relmq_error *err);

/** Release state that a session has kept. The function runs on the session's thread, while the MYSQL still exists. It
 *  may close prepared statements and writers, but MUST NOT run statements. */
typedef void (*relmq_release_fn)(void *state);

/**
 * Let the session keep any other state, such as a relmq_outbox. The key's former state is released.
 *
 * @param tx      as given to the handler or step.
 * @param key     an address that names the state, such as that of a static variable.
 * @param state   taken on success; NULL: the key has no state any more.
 * @param release called once with `state`; may be NULL.
 * @param[out] err may be NULL.
 * @retval RELMQ_EINVAL `key` is NULL, or the library has not given `tx` to the calling code.
 * @retval RELMQ_ENOMEM
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_session_set(
    MYSQL *tx, const void *key, void *state, relmq_release_fn release, relmq_error *err);

/** The state that relmq_session_set() has stored under `key` in this session; borrowed. NULL: there is none. */
RELMQ_API void *relmq_session_get(MYSQL *tx, const void *key);

/** @name Testing a handler
 *
 * A test needs no relmq_consumer, and a database only if its handler uses one.
 */

/**
 * For the unit tests of an application: call a handler as a worker does, without a broker.
 *
 * @param msg     borrowed, and checked as by relmq_outbox_add(). Its routing_key is also the result of
 *     relmq_delivery_queue(). For an event, set its exchange too.
 * @param attempt the value of relmq_delivery_attempt(); 1 for the first attempt.
 * @param tx      passed to the handler unchanged: a connection with an open transaction, which the test ends itself;
 *     or NULL, if the handler does not use the database. This function neither uses nor checks `tx`.
 * @param[out] reason the text that the handler gave to relmq_delivery_reason(), or ""; may be NULL.
 * @return the handler's verdict; an invalid verdict becomes RELMQ_RETRY. 0: the handler was not called, because the
 *     message is invalid or memory ran out; `reason` says why.
 * @note This function does no I/O and keeps nothing between calls. relmq_step() passes the same `tx`, even NULL, to
 *     the step's function, and neither marks nor commits the step. A step is skipped only if it has already run within
 *     this call.
 */
RELMQ_API RELMQ_CHECK relmq_verdict relmq_test_deliver(
    relmq_handler_fn fn, void *arg, const relmq_msg *msg, unsigned attempt, MYSQL *tx, char reason[RELMQ_REASON_SIZE]);

#ifdef __cplusplus
}
#endif
#endif
