/* relmq/publisher.h - the relay that publishes the committed rows of message_outbox, in your own
 * process. relmq-publisher is a main() around this interface.
 *
 * The guarantee: a committed row is published at least once, always under the same message
 * id; a row that was rolled back never is. A row is cleared after the broker's confirm.
 *
 * OWNERSHIP  Texts passed in are borrowed for the call.
 * THREADS    relmq_publisher_run() takes the calling thread and starts one of its own, or two with the doorbell.
 *            _stop() and _stats() may be called from any thread while the relay runs.
 * BLOCKING   Only relmq_publisher_run(). Several relays may run at once, in one process
 *            or on several machines: they share the work and do not send each other's rows.
 *
 * The order of calls:
 *
 *     relmq_publisher *p = NULL;
 *     relmq_publisher_opts o = RELMQ_PUBLISHER_OPTS_INIT;
 *     o.amqp_uri = "amqp://app:secret@broker/";
 *     o.mysql_dsn = "mysql://app:secret@database/shop";
 *     o.config = "{\"publisher\":{\"window\":500}}";
 *     relmq_publisher_open(&p, &o, &err);
 *     relmq_publisher_run(p, &err);       // until relmq_publisher_stop(p)
 *     relmq_publisher_close(p);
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

typedef struct relmq_publisher relmq_publisher; /* opaque */

/* Zero is the default for every member; members are only ever appended. */
typedef struct relmq_publisher_opts {
	size_t struct_size;
	const char *config_file; /* the programs' configuration file; NULL: none             */
	/* or its content, not both; mysql, rabbitmq and publisher are used, and with "broker": "none" the queues */
	const char *config;
	const char *amqp_uri;  /* amqp://user:pass@host:port/vhost */
	const char *mysql_dsn; /* mysql://user:pass@host:port/database */
	                       /* Both addresses override the configuration and are written as in consumer.h; for TLS
	                          * use amqps:// and ?tls=on&cacertfile=/ca.pem. Only a configuration can list several
	                          * servers; the host of an address replaces that list. */
} relmq_publisher_opts;
#define RELMQ_PUBLISHER_OPTS_INIT                        \
	{                                                \
		sizeof(relmq_publisher_opts), 0, 0, 0, 0 \
	}

/**
 * Read the configuration. No connection is made.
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
 * @retval RELMQ_ENOMEM, RELMQ_EDB (only while stopping)
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_publisher_run(relmq_publisher *p, relmq_error *err);

/** Ask run() to settle the rows in flight and return. Any thread; async-signal-safe; may be called before run().
 *  Returns at once. */
RELMQ_API void relmq_publisher_stop(relmq_publisher *p);

/* A relay's counters since run() began, and its current state. Counters only rise. */
typedef struct relmq_publisher_stats {
	size_t struct_size;
	/* Counters, in rows */
	uint64_t read;             /* found and taken from the table                       */
	uint64_t published;        /* sent to the broker, resends too                      */
	uint64_t confirmed;        /* the broker has taken responsibility                  */
	uint64_t refused_nack;     /* a queue refused the message */
	uint64_t refused_returned; /* unroutable: no queue took the message */
	uint64_t refused_channel;  /* the broker closed the channel because of the message */
	uint64_t refused_local;    /* beyond a limit of AMQP, or publisher.max_message_bytes */
	uint64_t abandoned;        /* refused and given up; a person must inspect these rows */
	uint64_t in_doubt;         /* outcome unknown (connection lost, confirm overdue, lease ended); sent again */
	uint64_t held;             /* not sent, or refused at no cost in attempts, because the destination was paused */
	uint64_t gone;             /* changed or taken by another session before the relay settled them */
	uint64_t purged;           /* SENT rows deleted after publisher.sent_retention     */
	/* Current state */
	uint64_t in_flight;     /* sent and not yet confirmed                          */
	uint64_t out;           /* rows taken and not yet settled                      */
	uint64_t breakers_open; /* destinations whose circuit breaker is not closed    */
	uint32_t shards;        /* of 16, owned by this relay                          */
	uint32_t relays;        /* live relays, including this one */
	uint32_t database_up;   /* 0 or 1                                              */
	uint32_t broker_up;     /* 0 or 1                                              */
	uint32_t blocked;       /* 1: the broker has an alarm and accepts nothing      */
	uint32_t reserved;      /* 0 */
	/* in the whole table, at the last lease renewal; -1: none ready, or not known yet */
	int64_t oldest_ready_age_us;
	/* From the row's INSERT (its created_at; the commit is later) to its confirm, of rows sent at
	 * the first attempt and not scheduled. By the database's clock. */
	relmq_histogram latency;
	/* A counter: refused rows that a later row of their key passed (publisher.ordering "pipelined"). Since 0.3. */
	uint64_t overtaken;
} relmq_publisher_stats;
#define RELMQ_PUBLISHER_STATS_INIT                                                                               \
	{                                                                                                        \
		sizeof(relmq_publisher_stats), 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, \
		    RELMQ_HISTOGRAM_INIT, 0                                                                      \
	}

/** Fill `stats`, whose struct_size the caller has set. Never blocks. Each member is read atomically, but the members
 *  are not one snapshot. */
RELMQ_API void relmq_publisher_stats_get(const relmq_publisher *p, relmq_publisher_stats *stats);

/** Release. Call after run() returned. NULL is a no-op. */
RELMQ_API void relmq_publisher_close(relmq_publisher *p);

#ifdef __cplusplus
}
#endif
#endif
