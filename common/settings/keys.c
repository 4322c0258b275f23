/* settings/keys.c - the sections of the configuration. keys_*.c have each key, with default, range and meaning; checks
 * across keys are in settings.c. After a change, build the target configuration-page, which writes
 * docs/CONFIGURATION.md. */
#include "settings/keys.h"

#include "settings/keys_rows.h"

static const char *const brokers[] = { "rabbitmq", "none", NULL };
static const char *const confirmations[] = { "none", "0.6", "0.7", NULL };

const relmq__config_key relmq__settings_keys[] = {
	{ "defaults", CHOICE(settings, defaults), .fallback = "none", .choices = confirmations,
	    .help = "Changes no setting. On a database that a release before 0.8.0 has made, 0.6 or 0.7 confirms that "
	            "this file suits today's defaults; the key may go once the programs have run with it" },
	{ "broker", CHOICE(settings, broker), .fallback = "rabbitmq", .choices = brokers,
	    .help = "Where messages wait for their consumers. rabbitmq: in RabbitMQ; none: in the table "
	            "message_deferred, and no program connects to RabbitMQ" },
	{ "audit", BOOL(settings, audit), .fallback = "false",
	    .help = "Let relmq serve compare the sent messages with what the consumers of this database have got, and "
	            "report those that are missing. Turns publisher.keep_sent on" },
	{ "mysql", SECTION(settings, mysql, relmq__mysql_settings), .sub = relmq__mysql_keys,
	    .help = "The connection to MySQL or MariaDB" },
	{ "rabbitmq", SECTION(settings, rabbitmq, relmq__rabbitmq_settings), .sub = relmq__rabbitmq_keys,
	    .help = "The connection to RabbitMQ" },
	{ "publisher", SECTION(settings, publisher, relmq__publisher_settings), .sub = relmq__publisher_keys,
	    .help = "The relay (relmq-publisher), which sends the rows of the outbox to the broker" },
	{ "consumer", SECTION(settings, consumer, relmq__consumer_settings), .sub = relmq__consumer_keys,
	    .help = "The consumer (relmq-consumer), which runs handlers for the messages of queues" },
	{ "sagas", LIST(settings, sagas, relmq__saga_settings *, saga_count), .max = 64, .sub = &relmq__saga_item,
	    .help = "The kinds of saga that relmq-consumer coordinates" },
	{ "checks", LIST(settings, checks, relmq__check_settings *, check_count), .max = 256, .sub = &relmq__check_item,
	    .help = "The comparisons that relmq reconcile runs" },
	{ "reconcile", SECTION(settings, reconcile, relmq__reconcile_settings), .sub = relmq__reconcile_keys,
	    .help = "Settings that all checks share" },
	{ "dlx", SECTION(settings, dlx, relmq__dlx_settings), .sub = relmq__dlx_keys,
	    .help = "Retry delays and parking queues (dead-letter queues) of queues without a handler in this file" },
	{ "alerts", SECTION(settings, alerts, relmq__alerts_settings), .sub = relmq__alerts_keys,
	    .help = "Tickets and alerts of relmq serve, and the thresholds of problems, which relmq status uses too" },
	{ "serve", SECTION(settings, serve, relmq__serve_settings), .sub = relmq__serve_keys,
	    .help = "The HTTP server of relmq serve: web page, metrics and health check" },
	{ "services", LIST(settings, services, relmq__service_settings *, service_count), .max = RELMQ__SERVICES_MAX,
	    .sub = &relmq__service_item,
	    .help = "The relmq serve of each other service, which the page, traces, the audit and relmq resend ask" },
	{ "probes", SECTION(settings, probes, relmq__probes_settings), .sub = relmq__probes_keys,
	    .help = "Where a daemon answers /live and /ready, without a password" },
	{ "log", SECTION(settings, log, relmq__log_settings), .sub = relmq__log_keys,
	    .help = "The log, which the programs write to standard error" },
	{ .key = NULL },
};
