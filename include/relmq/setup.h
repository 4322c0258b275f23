/* relmq/setup.h - create relmq's tables and queues from your own program, as `relmq setup` does.
 * Both calls are idempotent, and several processes may make them at once, so a service can call them at each start.
 *
 * OWNERSHIP  The options are borrowed for the call. Each call opens and closes a connection of its own.
 * THREADS    Any thread, several at once.
 * BLOCKING   Both calls block. Neither waits for a server that is down: call again if the error has RELMQ_F_RETRY.
 *
 * Once this function has returned RELMQ_OK, the program can write, publish and consume:
 *
 *     relmq_code set_up(relmq_error *err)
 *     {
 *             relmq_setup_opts o = RELMQ_SETUP_OPTS_INIT;
 *             o.mysql_dsn = "mysql://owner:secret@database/shop";
 *             o.amqp_uri = "amqp://owner:secret@broker/";
 *             o.config = "{\"dlx\":{\"queues\":[{\"queue\":\"orders\"}]}}";
 *             relmq_code code = relmq_migrate(&o, err);
 *             return code == RELMQ_OK ? relmq_declare(&o, err) : code;
 *     }
 *
 * One task is left: the broker's policies, which limit a queue's length and redeliveries. AMQP cannot set them. Run
 * `relmq setup` once with the same configuration and rabbitmq.management_url, or rabbit-policies/apply.sh. The log has
 * a warning for each queue that the library has created.
 *
 * A consumer does not have to list its queues here: see relmq_consumer_declare().
 */
#ifndef RELMQ_SETUP_H
#define RELMQ_SETUP_H

#include <stddef.h>
#include <stdint.h>

#include <relmq/error.h>

#ifdef __cplusplus
extern "C" {
#endif

/** The options of relmq_migrate() and relmq_declare(). Zero is the default for every member; members are only ever
 *  appended. */
typedef struct relmq_setup_opts {
	size_t struct_size;      /**< set by RELMQ_SETUP_OPTS_INIT */
	const char *config_file; /**< the programs' configuration file; NULL: none */
	const char *config;      /**< the content of such a file, instead of config_file */
	const char *amqp_uri;    /**< the broker's address, written as in consumer.h; overrides the configuration */
	const char *mysql_dsn;   /**< the database's address, likewise */
	/** @name The options of relmq migrate */
	int64_t schema_version; /**< --to; 0: an outbox of version 6 is not rebuilt */
	const char *indexes;    /**< --indexes: "needed" or "all"; NULL: an existing outbox keeps its own */
} relmq_setup_opts;
/** The initializer of a relmq_setup_opts. */
#define RELMQ_SETUP_OPTS_INIT                              \
	{                                                  \
		sizeof(relmq_setup_opts), 0, 0, 0, 0, 0, 0 \
	}

/**
 * Create relmq's tables in an existing database, or bring them up to date. The account needs the rights for DDL.
 *
 * The call waits at most ten minutes for another migration, and five for each table that a transaction uses; it holds
 * the table's other users up for a second at a time. One statement may run for up to a day, because it may build an
 * index of a large table. The log gets a line for each such wait, and for each table that differs from what relmq
 * needs.
 *
 * After a failure or a crash, the next call finishes the work. No migration is ever taken back.
 *
 * @retval RELMQ_OK        the database has every table that this library uses.
 * @retval RELMQ_ESCHEMA   the schema is newer than this library, the server is too old, or a table differs and cannot
 *     be fixed (RELMQ_F_FATAL).
 * @retval RELMQ_ETIMEDOUT another migration still runs.
 * @retval RELMQ_EDB       see err->native.
 * @retval RELMQ_EINVAL, RELMQ_ECONFIG the options or the configuration are wrong; nothing was sent.
 * @retval RELMQ_ENOMEM
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_migrate(const relmq_setup_opts *opts, relmq_error *err);

/**
 * Declare every work queue of the configuration, with its parking queue and its bindings. The call
 * removes no binding, and sets no policies: see rabbit-policies/README.md.
 *
 * If a queue with bindings has a consumer, the call also reads the database, and can fail with RELMQ_EDB. It fails with
 * RELMQ_ECONFIG for a new binding that a running consumer lacks, whose handler would get events that it does not know.
 * Run `relmq setup` before such a deploy: it postpones the binding, and the consumers make it once all have it.
 *
 * With "broker": "none", the call writes the rows of the queues and bindings instead, after relmq_migrate(). It then
 * fails with RELMQ_EDB, or with RELMQ_ECONFIG if the database's messages go through RabbitMQ.
 *
 * The call makes a few round trips for each queue, and the time-outs of the section `rabbitmq` bound each of them.
 * After a failure or a crash, the next call declares the rest. A work queue is made only after its parking queue.
 *
 * @retval RELMQ_OK      all queues exist, except a "foreign" work queue that its owner has not declared yet.
 * @retval RELMQ_EBROKER see err->native. 406: a queue exists with other arguments, and nothing was changed.
 *         506: a limit of the broker is reached, such as max-queues.
 * @retval RELMQ_ECONFIG the configuration is wrong or has no queue, or the broker is too old for it.
 * @retval RELMQ_EINVAL, RELMQ_ENOMEM
 */
RELMQ_API RELMQ_CHECK relmq_code relmq_declare(const relmq_setup_opts *opts, relmq_error *err);

#ifdef __cplusplus
}
#endif
#endif
