/* relmq/publisher.h - the relay that publishes the committed rows of message_outbox, in your own
 * process. relmq-publisher is a main() around this interface.
 *
 * The guarantee: a committed row is published at least once, always under the same message
 * id; a row that was rolled back never is. A row is cleared after the broker's confirm.
 *
 * OWNERSHIP  Texts passed in are borrowed for the call.
 * THREADS    relmq_publisher_run() takes the calling thread and starts one of its own, or two with the doorbell.
 *            relmq_publisher_stop() and relmq_publisher_stats_get() may be called from any thread meanwhile.
 * BLOCKING   Only relmq_publisher_run(). Several relays may run at once, in one process
 *            or on several machines: they share the work and do not send each other's rows.
 *
 * The order of calls:
 *
 *     relmq_code run_relay(relmq_error *err)
 *     {
 *             relmq_publisher *relay = NULL;
 *             relmq_publisher_opts o = RELMQ_PUBLISHER_OPTS_INIT;
 *             o.amqp_uri = "amqp://app:secret@broker/";
 *             o.mysql_dsn = "mysql://app:secret@database/shop";
 *             o.config = "{\"publisher\":{\"window\":500}}";
 *             relmq_code code = relmq_publisher_open(&relay, &o, err);
 *             if (code == RELMQ_OK)
 *                     code = relmq_publisher_run(relay, err); // until relmq_publisher_stop(relay)
 *             relmq_publisher_close(relay);
 *             return code;
 *     }
 */
#ifndef RELMQ_PUBLISHER_H
#define RELMQ_PUBLISHER_H

#include <stddef.h>
#include <stdint.h>

#include <relmq/error.h>
#include <relmq/histogram.h>

#ifdef __cplusplus
extern "C" {
#endif

/** A relay, from relmq_publisher_open(). Opaque. */
typedef struct relmq_publisher relmq_publisher;

/** The options of relmq_publisher_open(). Zero is the default for every member; members are only ever appended. */
typedef struct relmq_publisher_opts {
	size_t struct_size;      /**< set by RELMQ_PUBLISHER_OPTS_INIT */
	const char *config_file; /**< the programs' configuration file; NULL: none */
	/** The content of such a file, instead of config_file. The relay uses the sections mysql, rabbitmq and
	 * publisher, and with "broker": "none" also the queues. */
	const char *config;
	/** @name Addresses
	 * The two addresses override the configuration, and are written as in consumer.h; for TLS use amqps:// and
	 * ?tls=on&cacertfile=/ca.pem. Only a configuration can list several servers; the host of an address replaces
	 * that list. */
	const char *amqp_uri;  /**< `amqp://user:pass@host:port/vhost` */
	const char *mysql_dsn; /**< `mysql://user:pass@host:port/database` */
} relmq_publisher_opts;
/** The initializer of a relmq_publisher_opts. */
#define RELMQ_PUBLISHER_OPTS_INIT                        \
	{                                                \
		sizeof(relmq_publisher_opts), 0, 0, 0, 0 \
	}

/**
 * Create a relay, and read its configuration. No connection is made.
 *
 * @param[out] out new relay; NULL on failure.
 * @retval RELMQ_EINVAL  bad options
 * @retval RELMQ_ECONFIG a key or an address is wrong; the text names it
 * @retval RELMQ_ENOMEM
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_publisher_open(
    relmq_publisher **out, const relmq_publisher_opts *opts, relmq_error *err);

/**
 * Publish until relmq_publisher_stop(). Call once for each relmq_publisher_open(). An outage of the database or the
 * broker is not an error: the relay logs it and reconnects with jittered backoff.
 *
 * @retval RELMQ_OK        stopped, and every row in flight has been settled.
 * @retval RELMQ_ETIMEDOUT stopped, but some rows were not settled within publisher.shutdown_timeout. They will be sent
 *     again under the same ids.
 * @retval RELMQ_ESCHEMA   relmq's tables are missing or newer, or the server is too old (RELMQ_F_FATAL).
 * @retval RELMQ_ECONFIG   the relay cannot work as it is set up or linked; the text says why (RELMQ_F_FATAL).
 * @retval RELMQ_ENOMEM, RELMQ_EDB (only while stopping)
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_publisher_run(relmq_publisher *p, relmq_error *err);

/** Ask relmq_publisher_run() to settle the rows in flight and return. Any thread; async-signal-safe; may be called
 *  before the relay runs. Returns at once. */
RELMQ_API void relmq_publisher_stop(relmq_publisher *p);

/** A relay's counters since run() began, and its current state. Counters only rise. */
typedef struct relmq_publisher_stats {
	size_t struct_size; /**< set by RELMQ_PUBLISHER_STATS_INIT */
	/** @name Counters, in rows */
	uint64_t read;             /**< taken from the outbox by a scan */
	uint64_t published;        /**< sent to the broker, resends too */
	uint64_t confirmed;        /**< confirmed by the broker, which now has the message */
	uint64_t refused_nack;     /**< a queue refused the message */
	uint64_t refused_returned; /**< unroutable: no queue took the message */
	uint64_t refused_channel;  /**< the broker closed the channel because of the message */
	uint64_t refused_local;    /**< not sent: the message exceeds a limit of AMQP or publisher.max_message_bytes */
	uint64_t abandoned;        /**< refused and given up; a person must inspect these rows */
	uint64_t in_doubt;         /**< outcome unknown (connection lost, confirm overdue, lease ended); sent again */
	uint64_t held;             /**< not sent, or refused at no cost in attempts: the destination was paused */
	uint64_t gone;             /**< changed or taken by another session before the relay settled them */
	uint64_t purged;           /**< SENT rows deleted after publisher.sent_retention */
	/** @name Current state */
	uint64_t in_flight;     /**< sent and not yet confirmed */
	uint64_t out;           /**< rows taken and not yet settled */
	uint64_t breakers_open; /**< destinations whose circuit breaker is not closed */
	uint32_t shards;        /**< how many of the outbox's 16 shards this relay owns */
	uint32_t relays;        /**< live relays, including this one */
	uint32_t database_up;   /**< 1: the relay is connected to the database */
	uint32_t broker_up;     /**< 1: the relay is connected to the broker */
	uint32_t blocked;       /**< 1: the broker has an alarm and accepts nothing */
	uint32_t reserved;      /**< always 0 */
	/** The age of the oldest row that is ready to be sent, in the whole outbox, as of the relay's last lease
	 * renewal. -1: no row is ready, or the age is not known yet. */
	int64_t oldest_ready_age_us;
	/** @name Durations, and a further counter */
	/** The time from a row's INSERT (its created_at; the commit is later) to its confirm, by the database's clock.
	 * Covers rows that were sent at the first attempt and were not scheduled. */
	relmq_histogram latency;
	/** A counter: refused rows that a later row of their key passed (publisher.ordering "pipelined"). Since 0.3. */
	uint64_t overtaken;
} relmq_publisher_stats;
/** The initializer of a relmq_publisher_stats. */
#define RELMQ_PUBLISHER_STATS_INIT                                                                               \
	{                                                                                                        \
		sizeof(relmq_publisher_stats), 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, \
		    RELMQ_HISTOGRAM_INIT, 0                                                                      \
	}

/** Copy a relay's counters and state into `stats`, whose struct_size the caller has set. Never blocks. Each member is
 *  read atomically, but the members are not one snapshot. */
RELMQ_API void relmq_publisher_stats_get(const relmq_publisher *p, relmq_publisher_stats *stats);

/** Release the relay. Call after relmq_publisher_run() has returned. NULL is a no-op. */
RELMQ_API void relmq_publisher_close(relmq_publisher *p);

#ifdef __cplusplus
}
#endif
#endif
