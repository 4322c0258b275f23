/* settings/keys.c - every key of the configuration file, with default, range and meaning. Checks across keys are in
 * settings.c. After a change, build the target configuration-page, which writes docs/CONFIGURATION.md. */
#include "settings/keys.h"

#include "settings/values.h"

/* clang-format off */
#define AT(S, m, T)    .offset = RELMQ__CONFIG_AT(relmq__##S, m, T)
#define TEXT(S, m)     .type = RELMQ__CONFIG_STRING, AT(S, m, char *)
#define FILE_AT(S, m)  .type = RELMQ__CONFIG_PATH, AT(S, m, char *), .max = 4095
#define SECRET(S, m)   .type = RELMQ__CONFIG_SECRET, AT(S, m, char *)
#define INT(S, m)      .type = RELMQ__CONFIG_INT, AT(S, m, int64_t)
#define BOOL(S, m)     .type = RELMQ__CONFIG_BOOL, AT(S, m, bool)
#define DURATION(S, m) .type = RELMQ__CONFIG_DURATION, AT(S, m, int64_t)
#define CHOICE(S, m)   .type = RELMQ__CONFIG_CHOICE, AT(S, m, int)
#define LIST(S, m, T, count)                                      \
	.type = RELMQ__CONFIG_LIST, AT(S, m, T),                      \
	.size = sizeof(*((relmq__##S *) 0)->m),                       \
	.count_offset = RELMQ__CONFIG_AT(relmq__##S, count, size_t)
#define SECTION(S, m, T) .type = RELMQ__CONFIG_OBJECT, AT(S, m, T)
/* clang-format on */

#define SECOND INT64_C(1000)
#define MINUTE (60 * SECOND)
#define DAY    (24 * 60 * MINUTE)
#define KIB    INT64_C(1024)
#define MIB    (1024 * KIB)

static const relmq__config_key host_item = { .type = RELMQ__CONFIG_STRING, .min = 1, .max = 263 };

static const relmq__config_key tls_keys[] = {
	/* `enabled` must stay first: an http handler skips this row, because its URL decides about TLS. */
	{ "enabled", BOOL(tls_settings, enabled), .fallback = "false",
	    .help = "Require TLS 1.2 or later; relmq never falls back to plain text" },
	{ "verify", BOOL(tls_settings, verify), .fallback = "true",
	    .help = "Refuse a server whose certificate is not trusted, or not valid for its host name" },
	{ "ca_file", FILE_AT(tls_settings, ca_file), .fallback = "",
	    .help = "PEM file with the trusted certificate authorities; empty: those of the system" },
	{ "cert_file", FILE_AT(tls_settings, cert_file), .fallback = "",
	    .help = "PEM file with the client certificate and its chain, for a server that asks for one" },
	{ "key_file", FILE_AT(tls_settings, key_file), .fallback = "",
	    .help = "PEM file with the private key of cert_file, without a passphrase" },
	{ .key = NULL },
};

/* The section mysql and the servers of checks differ only in where the password comes from. */
/* clang-format off */
#define MYSQL_KEYS(password_help) \
	{ "host", TEXT(mysql_settings, host), .fallback = "127.0.0.1", .min = 1, .max = 255, .instead = "hosts", \
	    .help = "Name or address of the server; write IPv6 without brackets" }, \
	{ "port", INT(mysql_settings, port), .fallback = "3306", .min = 1, .max = 65535, \
	    .help = "TCP port, also for entries of hosts that name no port" }, \
	{ "hosts", LIST(mysql_settings, hosts, char **, host_count), .max = 32, .sub = &host_item, \
	    .help = "Instead of host: servers in order of preference, as NAME, NAME:PORT or [IPV6]:PORT. When a " \
	            "server is down or read-only, relmq tries the next" }, \
	{ "socket", TEXT(mysql_settings, socket), .fallback = "", .max = 107, .instead = "hosts", \
	    .help = "Unix socket to use instead of host and port; not allowed with hosts or TLS" }, \
	{ "user", TEXT(mysql_settings, user), .fallback = "relmq", .min = 1, .max = 255, \
	    .help = "Name of the account" }, \
	{ "password_file", FILE_AT(mysql_settings, password_file), .fallback = "", \
	    .help = (password_help) }, \
	{ "password", SECRET(mysql_settings, password) }, \
	{ "database", TEXT(mysql_settings, database), .fallback = "relmq", .min = 1, .max = 255, \
	    .help = "Database that holds the relmq tables" }, \
	{ "connect_timeout", DURATION(mysql_settings, connect_timeout_ms), .fallback = "5s", .min = SECOND, \
	    .max = 10 * MINUTE, .help = "Longest wait for a connection; rounded up to seconds" }, \
	{ "read_timeout", DURATION(mysql_settings, read_timeout_ms), .fallback = "30s", .min = SECOND, \
	    .max = 60 * MINUTE, .help = "Longest wait for an answer of the server; rounded up to seconds" }, \
	{ "write_timeout", DURATION(mysql_settings, write_timeout_ms), .fallback = "30s", .min = SECOND, \
	    .max = 60 * MINUTE, .help = "Longest wait to send a statement; rounded up to seconds" }, \
	{ "tls", SECTION(mysql_settings, tls, relmq__tls_settings), .sub = tls_keys, .help = "TLS for the database" }, \
	{ .key = NULL }
/* clang-format on */

static const relmq__config_key mysql_keys[] = {
	MYSQL_KEYS("File whose first line is the password; empty: the environment variable RELMQ_MYSQL_PASSWORD, "
	           "else the credential relmq.mysql-password"),
};

static const relmq__config_key server_mysql_keys[] = {
	MYSQL_KEYS("File whose first line is the password; empty: no password"),
};

static const relmq__config_key rabbitmq_keys[] = {
	{ "host", TEXT(rabbitmq_settings, host), .fallback = "127.0.0.1", .min = 1, .max = 255, .instead = "hosts",
	    .help = "Name or address of the broker; write IPv6 without brackets" },
	{ "port", INT(rabbitmq_settings, port), .fallback = "0", .min = 0, .max = 65535,
	    .help = "TCP port, also for entries of hosts that name no port; 0: 5672, or 5671 with TLS" },
	{ "hosts", LIST(rabbitmq_settings, hosts, char **, host_count), .max = 32, .sub = &host_item,
	    .help = "Instead of host: nodes of one cluster, as NAME, NAME:PORT or [IPV6]:PORT. relmq starts at a "
	            "random node, and tries the next when a connection fails" },
	{ "vhost", TEXT(rabbitmq_settings, vhost), .fallback = "/", .min = 1, .max = 255,
	    .help = "Name of the virtual host, without percent-encoding" },
	{ "user", TEXT(rabbitmq_settings, user), .fallback = "relmq", .min = 1, .max = 255,
	    .help = "Name of the account" },
	{ "password_file", FILE_AT(rabbitmq_settings, password_file), .fallback = "",
	    .help = "File whose first line is the password; empty: the environment variable RELMQ_RABBITMQ_PASSWORD, "
	            "else the credential relmq.rabbitmq-password" },
	{ "password", SECRET(rabbitmq_settings, password) },
	{ "connect_timeout", DURATION(rabbitmq_settings, connect_timeout_ms), .fallback = "5s", .min = 100,
	    .max = 10 * MINUTE,
	    .help = "Longest wait to connect and log in. relmq-dlx also waits this long for a queue to answer" },
	{ "send_timeout", DURATION(rabbitmq_settings, send_timeout_ms), .fallback = "15s", .min = SECOND,
	    .max = 10 * MINUTE,
	    .help = "relmq closes a connection when the broker takes no byte of a send for this long. For a "
	            "publish, time during a broker alarm does not count" },
	{ "heartbeat", DURATION(rabbitmq_settings, heartbeat_ms), .fallback = "10s", .min = SECOND, .max = 10 * MINUTE,
	    .flags = RELMQ__CONFIG_WHOLE_SECONDS,
	    .help = "Heartbeat interval; relmq notices a dead broker within two intervals" },
	{ "frame_max", INT(rabbitmq_settings, frame_max), .fallback = "131072", .min = 8 * KIB, .max = MIB,
	    .help = "Largest AMQP frame, in bytes" },
	{ "management_url", TEXT(rabbitmq_settings, management_url), .fallback = "", .max = 4 * KIB,
	    .help = "Address of the management API, such as http://127.0.0.1:15672, where relmq checks the policies of "
	            "queues. The account needs the tag monitoring; empty: policies are not checked" },
	{ "tls", SECTION(rabbitmq_settings, tls, relmq__tls_settings), .sub = tls_keys, .help = "TLS for the broker" },
	{ .key = NULL },
};

static const char *const orderings[] = { "key", "none", NULL };

static const relmq__config_key delay_item = { .type = RELMQ__CONFIG_DURATION, .min = 1, .max = 30 * DAY };

static const relmq__config_key publisher_keys[] = {
	{ "window", INT(publisher_settings, window), .fallback = "1000", .min = 1, .max = 65535,
	    .help = "Most messages in flight (sent, not yet confirmed) on each connection. A slow destination gets "
	            "a connection and half a window of its own" },
	{ "window_bytes", INT(publisher_settings, window_bytes), .fallback = "8388608", .min = KIB, .max = 1024 * MIB,
	    .help = "Most payload bytes in flight on each connection; one message always fits" },
	{ "ordering", CHOICE(publisher_settings, ordering), .fallback = "key", .choices = orderings,
	    .help = "key: messages with the same business key keep their order; none: no order is kept" },
	{ "lease", DURATION(publisher_settings, lease_ms), .fallback = "10s", .min = SECOND, .max = 10 * MINUTE,
	    .help = "How long the rows of a dead relay wait until a relay on another machine may take them" },
	{ "poll_max", DURATION(publisher_settings, poll_max_ms), .fallback = "20ms", .min = 1, .max = 5 * SECOND,
	    .help = "Longest pause between two cheap scans of the outbox, while the relay lacks rows to send" },
	{ "confirm_timeout", DURATION(publisher_settings, confirm_timeout_ms), .fallback = "30s", .min = SECOND,
	    .max = 60 * MINUTE,
	    .help = "Longest wait for a confirm after the broker has taken the last byte of the message; time "
	            "during a broker alarm does not count. Then the relay closes the connection and sends the row "
	            "again" },
	{ "shutdown_timeout", DURATION(publisher_settings, shutdown_timeout_ms), .fallback = "30s", .min = 0,
	    .max = 60 * MINUTE, .help = "How long a stopping relay waits for the confirms of messages in flight" },
	{ "retry_delays", LIST(publisher_settings, retry_delays_ms, int64_t *, retry_delay_count),
	    .fallback = "30s 1m 5m 30m 2h", .min = 1, .max = 32, .sub = &delay_item,
	    .help = "Delays after the first, second and later refusals of a row; the last delay repeats. Each is "
	            "made up to a fifth shorter or longer at random" },
	{ "max_attempts", INT(publisher_settings, max_attempts), .fallback = "10", .min = 1, .max = 1000,
	    .help = "Number of refusals after which the relay abandons a row" },
	{ "max_message_bytes", INT(publisher_settings, max_message_bytes), .fallback = "16777216", .min = KIB,
	    .max = 512 * MIB, .help = "The relay abandons a row with a larger payload at once" },
	{ "default_content_type", TEXT(publisher_settings, default_content_type),
	    .fallback = "application/octet-stream", .max = 255,
	    .help = "Content type to send for rows that have application/octet-stream, by the column's default or "
	            "explicitly; empty: send no content type" },
	{ "keep_sent", BOOL(publisher_settings, keep_sent), .fallback = "false",
	    .help = "Keep confirmed rows as SENT instead of deleting them" },
	{ "sent_retention", DURATION(publisher_settings, sent_retention_ms), .fallback = "7d", .min = 0,
	    .max = 3650 * DAY, .help = "How long SENT rows are kept; 0s: for ever" },
	{ "rate_limit", INT(publisher_settings, rate_limit), .fallback = "0", .min = 0, .max = 1000000,
	    .help = "Most messages that this relay sends in a second; 0: no limit" },
	{ "breaker_after", INT(publisher_settings, breaker_after), .fallback = "10", .min = 0, .max = 100000,
	    .help = "Number of consecutive refusals after which the relay pauses a destination (exchange and "
	            "routing key). Rows of a paused destination are charged no attempt; 0: pause only destinations "
	            "that are forbidden or give no answer" },
	{ "breaker_pause", DURATION(publisher_settings, breaker_pause_ms), .fallback = "5s", .min = 1, .max = DAY,
	    .help = "Time until the relay probes a paused destination with one row. The pause doubles after each "
	            "refused probe, and is made up to a fifth shorter or longer at random" },
	{ "breaker_pause_max", DURATION(publisher_settings, breaker_pause_max_ms), .fallback = "5m", .min = 1,
	    .max = DAY, .help = "Longest pause of a destination, before the random fifth is applied" },
	{ "stats_interval", DURATION(publisher_settings, stats_interval_ms), .fallback = "1m", .min = 0, .max = DAY,
	    .help = "Time between two lines of statistics in the log; 0s: no such lines" },
	{ .key = NULL },
};

static const char *const handler_kinds[] = { RELMQ__HANDLER_KIND_NAMES };

static const char *const changes[] = { "any", "required", NULL };

static const relmq__config_key statement_keys[] = {
	{ "sql", TEXT(statement, sql), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 64 * KIB,
	    .help = "The statement. A string in place of the object stands for this key" },
	{ "changes", CHOICE(statement, changes), .fallback = "any", .choices = changes,
	    .help = "required: the message fails when the statement changes no row" },
	{ .key = NULL },
};

static const relmq__config_key statement_item = {
	.type = RELMQ__CONFIG_OBJECT, .flags = RELMQ__CONFIG_OR_TEXT, .sub = statement_keys
};

static const relmq__config_key word_item = { .type = RELMQ__CONFIG_STRING, .max = 64 * KIB };

static const relmq__config_key handler_case_keys[] = {
	{ "type", TEXT(handler_case, type), .flags = RELMQ__CONFIG_REQUIRED, .max = 255,
	    .help = "Message type; empty: messages without a type" },
	{ "statements", LIST(handler_case, statements, relmq__statement *, statement_count), .max = 64,
	    .flags = RELMQ__CONFIG_REQUIRED, .sub = &statement_item,
	    .help = "Statements to run, in order; an empty list: the message is done without an effect" },
	{ .key = NULL },
};

static const relmq__config_key handler_case_item = { .type = RELMQ__CONFIG_OBJECT, .sub = handler_case_keys };

static const char *const missings[] = { "null", "reject", NULL };

static const relmq__config_key handler_keys[] = {
	{ "kind", CHOICE(handler_settings, kind), .flags = RELMQ__CONFIG_REQUIRED, .choices = handler_kinds,
	    .help = "Kind of handler; saga only for a queue that an entry of sagas names" },
	{ "statements", LIST(handler_settings, statements, relmq__statement *, statement_count), .max = 64,
	    .sub = &statement_item,
	    .help = "sql: statements to run, in order, in the transaction that claims the message id; required "
	            "without the key when" },
	{ "when", LIST(handler_settings, when, relmq__handler_case *, when_count), .max = 256,
	    .sub = &handler_case_item, .help = "sql: statements by message type; other types get handler.statements" },
	{ "type_from", TEXT(handler_settings, type_from), .fallback = "", .max = 1024,
	    .help = "sql: where to find the type of a message without one: header.NAME or payload.path.to[0].field" },
	{ "missing", CHOICE(handler_settings, missing), .fallback = "null", .choices = missings,
	    .help = "sql: what a missing header or payload path does. null: the value is NULL; reject: the message "
	            "is parked" },
	{ "path", FILE_AT(handler_settings, path), .fallback = "",
	    .help = "plugin, required: the shared object to load" },
	{ "argument", TEXT(handler_settings, argument), .fallback = "", .max = 4 * KIB,
	    .help = "plugin: text that the plugin gets when it is opened" },
	{ "url", TEXT(handler_settings, url), .fallback = "", .max = 4 * KIB,
	    .help = "http, required: the http:// or https:// address that gets a POST for each message" },
	{ "headers_file", FILE_AT(handler_settings, headers_file), .fallback = "",
	    .help = "http: file with additional header lines, such as Authorization" },
	{ "tls", SECTION(handler_settings, tls, relmq__tls_settings), .sub = tls_keys + 1,
	    .help = "TLS for an http handler with an https:// address" },
	{ "command", LIST(handler_settings, command, char **, command_count), .max = 256, .sub = &word_item,
	    .help = "exec, required: the program and its arguments, run without a shell. A program name without a "
	            "slash is searched in PATH" },
	{ "directory", FILE_AT(handler_settings, directory), .fallback = "",
	    .help = "exec: working directory of the program; empty: the folder of the configuration file" },
	{ .key = NULL },
};

static const char *const retries[] = { "pass", "hold_key", NULL };

const relmq__config_key relmq__consumer_queue_keys[] = {
	{ "queue", TEXT(consumer_queue, queue), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 200,
	    .help = "Name of the work queue" },
	{ "name", TEXT(consumer_queue, name), .fallback = "", .max = 255,
	    .help = "Name of the consumer in message_inbox, different for each queue; empty: the name of the queue" },
	{ "id_from", TEXT(consumer_queue, id_from), .fallback = "", .max = 1024,
	    .help = "Where to find the id of a message without message_id: header.NAME, payload.path.to[0].field, "
	            "correlation_id, or random (a redelivery repeats the effect); empty: such a message is parked" },
	{ "max_attempts", INT(consumer_queue, max_attempts), .fallback = "5", .min = 1, .max = 1000,
	    .help = "Number of failed attempts after which a message is parked" },
	{ "handler_timeout", DURATION(consumer_queue, handler_timeout_ms), .fallback = "30s", .min = 100, .max = DAY,
	    .help = "exec, http: longest wait for the answer to one message" },
	{ "on_retry", CHOICE(consumer_queue, on_retry), .fallback = "pass", .choices = retries,
	    .help = "What later messages of a business key do while one waits for a retry. pass: they overtake that "
	            "message; hold_key: they wait behind it (the queue needs a single active consumer)" },
	{ "undoes", TEXT(consumer_queue, undoes), .fallback = "", .max = 200,
	    .help = "For a queue that gets the undos of a saga's step: the queue of this file that gets the commands" },
	{ "handler", SECTION(consumer_queue, handler, relmq__handler_settings), .flags = RELMQ__CONFIG_REQUIRED,
	    .sub = handler_keys,
	    .help = "The handler that gives each message its effect; required. A key that names a kind is for that "
	            "kind only" },
	{ .key = NULL },
};

static const relmq__config_key consumer_queue_item = { .type = RELMQ__CONFIG_OBJECT,
	.sub = relmq__consumer_queue_keys };

static const char *const id_forms[] = { "uuid", "derived", NULL };

static const relmq__config_key consumer_keys[] = {
	{ "workers", INT(consumer_settings, workers), .fallback = "2", .min = 1, .max = 64,
	    .help = "Number of workers: threads with a database session each" },
	{ "batch_max", INT(consumer_settings, batch_max), .fallback = "100", .min = 1, .max = 1000,
	    .help = "Most messages in one transaction" },
	{ "prefetch", INT(consumer_settings, prefetch), .fallback = "0", .min = 0, .max = 2000,
	    .help = "Most unacknowledged messages for each queue; 0: 2 * workers * batch_max, at most 2000" },
	{ "batch_time", DURATION(consumer_settings, batch_time_ms), .fallback = "100ms", .min = 1, .max = MINUTE,
	    .help = "A worker ends a batch early when its handlers have run for this long" },
	{ "lease", DURATION(consumer_settings, lease_ms), .fallback = "10s", .min = SECOND, .max = 10 * MINUTE,
	    .help = "exec, http, hold_key: how long a message of a dead consumer waits until another consumer may "
	            "take it" },
	{ "shutdown_timeout", DURATION(consumer_settings, shutdown_timeout_ms), .fallback = "30s", .min = 0,
	    .max = 60 * MINUTE, .help = "How long a stopping consumer waits for running handlers" },
	{ "memory", INT(consumer_settings, memory_bytes), .fallback = "33554432", .min = 0, .max = 1024 * 1024 * MIB,
	    .help = "Most bytes of waiting payloads in memory; further payloads wait in a temporary file" },
	{ "spill_directory", TEXT(consumer_settings, spill_directory), .fallback = "/var/tmp", .min = 1, .max = 4095,
	    .help = "Folder for the temporary file of payloads; a relative path starts at the working directory" },
	{ "inbox_retention", DURATION(consumer_settings, inbox_retention_ms), .fallback = "30d", .min = 0,
	    .max = 3650 * DAY,
	    .help = "How long message_inbox remembers a message id. Must be at least parking_age plus (max_attempts "
	            "- 1) times the longest retry tier; 0s: for ever" },
	{ "parking_age", DURATION(consumer_settings, parking_age_ms), .fallback = "14d", .min = 0, .max = 3650 * DAY,
	    .help = "Longest time that you leave a message parked before a replay. relmq checks inbox_retention "
	            "against this value, and deletes no parked message" },
	{ "renew_after", DURATION(consumer_settings, renew_after_ms), .fallback = "5m", .min = 0, .max = DAY,
	    .help = "When a queue has delivered nothing for this long, the consumer subscribes again at the next "
	            "host, because RabbitMQ can lose a subscription silently; 0s: never" },
	{ "stats_interval", DURATION(consumer_settings, stats_interval_ms), .fallback = "1m", .min = 0, .max = DAY,
	    .help = "Time between two lines of statistics in the log; 0s: no such lines" },
	{ "report_interval", DURATION(consumer_settings, report_interval_ms), .fallback = "5s", .min = 50,
	    .max = MINUTE, .help = "Time between two reports in the table relmq_consumer" },
	{ "written_ids", CHOICE(consumer_settings, written_ids), .fallback = "uuid", .choices = id_forms,
	    .help = "The id of a message that a handler writes without naming one: a UUID, or ID/1.TAG, which "
	            "`relmq trace` follows" },
	{ "queues", LIST(consumer_settings, queues, relmq__consumer_queue *, queue_count), .max = RELMQ__QUEUES_MAX,
	    .sub = &consumer_queue_item, .help = "The queues to consume, each with its handler" },
	{ .key = NULL },
};

static const relmq__config_key saga_step_keys[] = {
	{ "name", TEXT(saga_step, name), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 32,
	    .help = "Name of the step, of a-z, 0-9, - and _; not undo or done" },
	{ "command", TEXT(saga_step, command), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 200,
	    .help = "Queue that gets the command" },
	{ "undo", TEXT(saga_step, undo), .fallback = "", .max = 200,
	    .help = "Queue that gets the undo; required unless the step is optional" },
	{ "within", DURATION(saga_step, within_ms), .fallback = "0s", .min = 0, .max = 365 * DAY,
	    .help = "Longest wait for the answer to the command, and to the undo; 0s: the saga's within" },
	{ "optional", BOOL(saga_step, optional), .fallback = "false",
	    .help = "The saga goes on when this step fails or is late" },
	{ .key = NULL },
};

static const relmq__config_key saga_step_item = { .type = RELMQ__CONFIG_OBJECT, .sub = saga_step_keys };

static const relmq__config_key saga_keys[] = {
	{ "name", TEXT(saga_settings, name), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 32,
	    .help = "Name of this kind of saga, of a-z, 0-9, - and _" },
	{ "queue", TEXT(saga_settings, queue), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 200,
	    .help = "Work queue for starts, answers and time-outs. relmq adds it to consumer.queues; to set id_from or "
	            "max_attempts, list it there with a handler of kind saga" },
	{ "within", DURATION(saga_settings, within_ms), .fallback = "1h", .min = 1, .max = 365 * DAY,
	    .help = "Longest wait for the answer to one command or undo" },
	{ "grace", DURATION(saga_settings, grace_ms), .fallback = "10s", .min = 1, .max = DAY,
	    .help = "A time-out that arrives later than this tells of an outage, and the wait begins again, three "
	            "times at most" },
	{ "undo", TEXT(saga_settings, undo), .fallback = "", .max = 200,
	    .help = "Queue that gets the saga's own undo, after those of all steps; empty: none" },
	{ "done", TEXT(saga_settings, done), .fallback = "", .max = 200,
	    .help = "Queue that gets a message after the last step; empty: none" },
	{ "retention", DURATION(saga_settings, retention_ms), .fallback = "30d", .min = 0, .max = 3650 * DAY,
	    .help = "How long the row of a DONE or UNDONE saga is kept; 0s: for ever" },
	{ "steps", LIST(saga_settings, steps, relmq__saga_step *, step_count), .flags = RELMQ__CONFIG_REQUIRED,
	    .min = 1, .max = 32, .sub = &saga_step_item,
	    .help = "The steps, in order. A saga keeps the steps with which it started" },
	{ .key = NULL },
};

static const relmq__config_key saga_item = { .type = RELMQ__CONFIG_OBJECT, .sub = saga_keys };

static const relmq__config_key tier_item = { .type = RELMQ__CONFIG_DURATION_TEXT, .min = 1, .max = 30 * DAY };

static const char *const work_queues[] = { "own", "foreign", NULL };
static const char *const retry_places[] = { "ladder", "native", NULL };

const relmq__config_key relmq__dlx_queue_keys[] = {
	{ "queue", TEXT(dlx_queue, queue), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 200,
	    .help = "Name of the work queue" },
	{ "tiers", LIST(dlx_queue, tiers, char **, tier_count), .fallback = "5s 30s 5m", .min = 1, .max = 10,
	    .flags = RELMQ__CONFIG_UNIQUE, .sub = &tier_item,
	    .help = "Delays before the retries, all different, with no random part. In a ladder each retry tier is "
	            "a queue whose name contains the delay as written here" },
	{ "retry", CHOICE(dlx_queue, retry), .fallback = "ladder", .choices = retry_places,
	    .help = "Where a message waits for its retry. ladder: in a retry tier; native: in the work queue (needs "
	            "RabbitMQ 4.3.1 or later, and exactly one entry in tiers)" },
	{ "work_queue", CHOICE(dlx_queue, work_queue), .fallback = "own", .choices = work_queues,
	    .help = "own: relmq-dlx declares the work queue; foreign: another program does, with any arguments" },
	{ .key = NULL },
};

static const relmq__config_key dlx_queue_item = { .type = RELMQ__CONFIG_OBJECT, .sub = relmq__dlx_queue_keys };

static const relmq__config_key dlx_keys[] = {
	{ "queues", LIST(dlx_settings, queues, relmq__dlx_queue *, queue_count), .max = RELMQ__QUEUES_MAX,
	    .sub = &dlx_queue_item,
	    .help = "One ladder for each queue of consumer.queues, and any others; empty: each gets the default "
	            "ladder" },
	{ .key = NULL },
};

static const relmq__config_key alerts_keys[] = {
	{ "interval", DURATION(alerts_settings, interval_ms), .fallback = "10s", .min = 50, .max = 10 * MINUTE,
	    .help = "Time between two inspections by relmq serve" },
	{ "after", DURATION(alerts_settings, after_ms), .fallback = "1m", .min = 0, .max = DAY,
	    .help = "How long a problem must last until its ticket opens, and be gone until its ticket closes" },
	{ "retention", DURATION(alerts_settings, retention_ms), .fallback = "30d", .min = MINUTE, .max = 3650 * DAY,
	    .help = "How long closed tickets are kept, with their unsent alerts" },
	{ "command", LIST(alerts_settings, command, char **, command_count), .max = 256, .sub = &word_item,
	    .help = "Program and arguments, run without a shell for each alert, with JSON on standard input. Exit "
	            "status 0 accepts the alert" },
	{ "directory", FILE_AT(alerts_settings, directory), .fallback = "",
	    .help = "Working directory of the command; empty: the folder of the configuration file" },
	{ "url", TEXT(alerts_settings, url), .fallback = "", .max = 4 * KIB, .flags = RELMQ__CONFIG_HIDDEN,
	    .help = "The http:// or https:// address that gets a POST with JSON for each alert. Status 2xx accepts "
	            "the alert. relmq never prints the address" },
	{ "url_file", FILE_AT(alerts_settings, url_file), .fallback = "",
	    .help = "Instead of url: file whose first line is the address; both empty: the credential "
	            "relmq.alerts-url" },
	{ "ca_file", FILE_AT(alerts_settings, ca_file), .fallback = "",
	    .help = "PEM file with the certificate authorities to trust for the address; empty: those of the system" },
	{ "timeout", DURATION(alerts_settings, timeout_ms), .fallback = "10s", .min = 100, .max = 5 * MINUTE,
	    .help = "Longest wait for the command or the address to accept one alert" },
	{ "retry_delay", DURATION(alerts_settings, retry_delay_ms), .fallback = "30s", .min = 50, .max = 60 * MINUTE,
	    .help = "Time until an alert that was not accepted is sent again" },
	{ "rows_old", DURATION(alerts_settings, rows_old_ms), .fallback = "5m", .min = 1, .max = 30 * DAY,
	    .help = "rows-old: how long the oldest ready row of the outbox may wait" },
	{ "rows_locked", DURATION(alerts_settings, rows_locked_ms), .fallback = "10s", .min = 1, .max = DAY,
	    .help = "rows-locked: how long a confirmed row may stay locked" },
	{ "message_stuck", DURATION(alerts_settings, message_stuck_ms), .fallback = "5m", .min = 1, .max = 30 * DAY,
	    .help = "message-stuck: how long a worker may have one message, and how late a retry may be" },
	{ "keys_held", DURATION(alerts_settings, keys_held_ms), .fallback = "5m", .min = 0, .max = 30 * DAY,
	    .help = "keys-held: how long a message may wait behind a held key" },
	{ "ids_reused", DURATION(alerts_settings, ids_reused_ms), .fallback = "1d", .min = 0, .max = 30 * DAY,
	    .help =
	        "ids-reused: how long a message that was dropped for its reused id stays a problem; 0s: not at all" },
	{ "parked_messages", INT(alerts_settings, parked_messages), .fallback = "1", .min = 1, .max = 1000000,
	    .help = "parked: fewest parked messages of a queue that are a problem" },
	{ "window", DURATION(alerts_settings, window_ms), .fallback = "5m", .min = 100, .max = 60 * MINUTE,
	    .help = "retrying, latency: the span of time that is judged. Consumers read this key too" },
	{ "retrying_messages", INT(alerts_settings, retrying_messages), .fallback = "10", .min = 1, .max = 1000000000,
	    .help = "retrying: fewest retried messages in the window that are a problem" },
	{ "retrying_percent", INT(alerts_settings, retrying_percent), .fallback = "10", .min = 0, .max = 100,
	    .help = "retrying: percentage of the messages that may be retried" },
	{ "latency", DURATION(alerts_settings, latency_ms), .fallback = "5s", .min = 1, .max = DAY,
	    .help = "latency: a message is slow when the time from commit to effect is longer" },
	{ "latency_messages", INT(alerts_settings, latency_messages), .fallback = "20", .min = 1, .max = 1000000000,
	    .help = "latency: fewest messages in the window that are judged" },
	{ "latency_percent", INT(alerts_settings, latency_percent), .fallback = "1", .min = 0, .max = 100,
	    .help = "latency: percentage of the messages that may be slow" },
	{ "growing_interval", DURATION(alerts_settings, growing_interval_ms), .fallback = "1m", .min = 50,
	    .max = 60 * MINUTE,
	    .help = "queue-growing: time between two counts of the ready messages. Consumers read this key too" },
	{ "growing_rises", INT(alerts_settings, growing_rises), .fallback = "5", .min = 1, .max = 9,
	    .help = "queue-growing: fewest consecutive rises that are a problem" },
	{ "growing_messages", INT(alerts_settings, growing_messages), .fallback = "1000", .min = 0, .max = 1000000000,
	    .help = "queue-growing: number of ready messages up to which a queue may grow" },
	{ .key = NULL },
};

static const relmq__config_key serve_keys[] = {
	{ "host", TEXT(serve_settings, host), .fallback = "127.0.0.1", .min = 1, .max = 255,
	    .help = "Address to listen on; write IPv6 without brackets. An address beyond loopback needs "
	            "a password" },
	{ "port", INT(serve_settings, port), .fallback = "9472", .min = 0, .max = 65535,
	    .help = "TCP port; 0: any free port, which the log names" },
	{ "names", LIST(serve_settings, names, char **, name_count), .max = 32, .sub = &host_item,
	    .help = "Host names by which clients may call the server, besides localhost and its own address" },
	{ "password_file", FILE_AT(serve_settings, password_file), .fallback = "",
	    .help = "File whose first line is the password for all requests (HTTP Basic, any user name); empty: the "
	            "credential relmq.serve-password, else no password" },
	{ "password", SECRET(serve_settings, password) },
	{ "timeout", DURATION(serve_settings, timeout_ms), .fallback = "10s", .min = 100, .max = 10 * MINUTE,
	    .help = "Longest time for a client to send its request, and again to read the answer" },
	{ "cache", DURATION(serve_settings, cache_ms), .fallback = "5s", .min = 0, .max = 10 * MINUTE,
	    .help = "How long one inspection answers all requests" },
	{ "retention", DURATION(serve_settings, retention_ms), .fallback = "2d", .min = MINUTE, .max = 365 * DAY,
	    .help = "How long the numbers behind the charts of the page are kept" },
	{ .key = NULL },
};

static const relmq__config_key side_keys[] = {
	{ "sql", TEXT(check_side, sql), .fallback = "", .max = 64 * KIB, .flags = RELMQ__CONFIG_LINES,
	    .help = "A SELECT of one to three columns: key, value, and the id of the original message. "
	            "May be a list of lines" },
	{ "server", TEXT(check_side, server), .fallback = "", .max = 64,
	    .help = "sql: a name in reconcile.servers; empty: the server of the section mysql" },
	{ "command", LIST(check_side, command, char **, command_count), .max = 256, .sub = &word_item,
	    .help = "Instead of sql: program and arguments, run without a shell. The program prints each row as a JSON "
	            "array in one line" },
	{ "directory", FILE_AT(check_side, directory), .fallback = "",
	    .help = "Working directory of the command; empty: the folder of the configuration file" },
	{ .key = NULL },
};

static const relmq__config_key repair_keys[] = {
	{ "sql", TEXT(check_repair, sql), .fallback = "", .max = 64 * KIB, .flags = RELMQ__CONFIG_LINES,
	    .help = "INSERT into message_outbox for one missing or different key, with :key and :repair_id. "
	            "May be a list of lines" },
	{ "extra_sql", TEXT(check_repair, extra_sql), .fallback = "", .max = 64 * KIB, .flags = RELMQ__CONFIG_LINES,
	    .help = "The same for an extra key; needs repeatable. May be a list of lines" },
	{ "settle", DURATION(check_repair, settle_ms), .fallback = "1h", .min = 0, .max = 30 * DAY,
	    .help = "Longest time from a handler's start until `found` shows the effect. A message that was handled "
	            "more recently is not repaired" },
	{ "repeatable", BOOL(check_repair, repeatable), .fallback = "false",
	    .help =
	        "The handler sets and does not add, so any finding may be repaired, also without its original's id" },
	{ .key = NULL },
};

static const char *const only[] = { "all", "missing", "different", "extra", "twice", "expected", NULL };
static const char *const numbers[] = { "auto", "keys", "values", "both", NULL };

static const relmq__config_key check_keys[] = {
	{ "name", TEXT(check_settings, name), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 64,
	    .help = "Name of the check, of a-z, 0-9, - and _" },
	{ "every", DURATION(check_settings, every_ms), .fallback = "1d", .min = 0, .max = 366 * DAY,
	    .help = "How often the check should run, for relmq reconcile --due and the problem check-late; 0s: never "
	            "due and never late" },
	{ "grace", DURATION(check_settings, grace_ms), .fallback = "30s", .min = 0, .max = DAY,
	    .help = "Pause before each further look, in which messages on their way can arrive" },
	{ "timeout", DURATION(check_settings, timeout_ms), .fallback = "1h", .min = SECOND, .max = DAY,
	    .help = "Longest time for a side to deliver all its rows once" },
	{ "time_zone", TEXT(check_settings, time_zone), .fallback = "UTC", .min = 1, .max = 64,
	    .help = "Zone of NOW(), CURDATE() and TIMESTAMP columns, such as Asia/Shanghai or +08:00" },
	{ "only", CHOICE(check_settings, only), .fallback = "all", .choices = only,
	    .help = "The one kind of finding that counts; expected: all kinds, but only for the keys of that side" },
	{ "numbers", CHOICE(check_settings, numbers), .fallback = "auto", .choices = numbers,
	    .help = "Where text is compared as a number; auto: where a SELECT has a numeric column" },
	{ "expected", SECTION(check_settings, expected, relmq__check_side), .flags = RELMQ__CONFIG_REQUIRED,
	    .sub = side_keys, .help = "The rows that should be there" },
	{ "found", SECTION(check_settings, found, relmq__check_side), .flags = RELMQ__CONFIG_REQUIRED, .sub = side_keys,
	    .help = "The rows that are there" },
	{ "repair", SECTION(check_settings, repair, relmq__check_repair), .sub = repair_keys,
	    .help = "What relmq reconcile --repair writes" },
	{ .key = NULL },
};

static const relmq__config_key check_item = { .type = RELMQ__CONFIG_OBJECT, .sub = check_keys };

static const relmq__config_key server_keys[] = {
	{ "name", TEXT(check_server, name), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 64,
	    .help = "Name by which a side of a check calls this server" },
	{ "mysql", SECTION(check_server, mysql, relmq__mysql_settings), .flags = RELMQ__CONFIG_REQUIRED,
	    .sub = server_mysql_keys,
	    .help = "The connection. Its password comes only from its own password_file, never from the environment" },
	{ .key = NULL },
};

static const relmq__config_key server_item = { .type = RELMQ__CONFIG_OBJECT, .sub = server_keys };

static const relmq__config_key reconcile_keys[] = {
	{ "spill_directory", FILE_AT(reconcile_settings, spill_directory), .fallback = "/var/tmp", .min = 1,
	    .help = "Folder for the temporary files in which the rows of both sides are sorted" },
	{ "retention", DURATION(reconcile_settings, retention_ms), .fallback = "90d", .min = 0, .max = 3650 * DAY,
	    .help = "How long rows of message_check are kept; the last complete run of a check stays. 0s: for ever" },
	{ "servers", LIST(reconcile_settings, servers, relmq__check_server *, server_count), .max = 32,
	    .sub = &server_item, .help = "Other MySQL or MariaDB servers that checks read" },
	{ .key = NULL },
};

static const char *const log_levels[] = { "error", "warn", "info", "debug", NULL };

static const relmq__config_key log_keys[] = {
	{ "level", CHOICE(log_settings, level), .fallback = "info", .choices = log_levels,
	    .help = "Least important level that is logged; SIGHUP applies a change without a restart" },
	{ .key = NULL },
};

const relmq__config_key relmq__settings_keys[] = {
	{ "mysql", SECTION(settings, mysql, relmq__mysql_settings), .sub = mysql_keys,
	    .help = "The connection to MySQL or MariaDB" },
	{ "rabbitmq", SECTION(settings, rabbitmq, relmq__rabbitmq_settings), .sub = rabbitmq_keys,
	    .help = "The connection to RabbitMQ" },
	{ "publisher", SECTION(settings, publisher, relmq__publisher_settings), .sub = publisher_keys,
	    .help = "The relay (relmq-publisher), which sends the rows of the outbox to the broker" },
	{ "consumer", SECTION(settings, consumer, relmq__consumer_settings), .sub = consumer_keys,
	    .help = "The consumer (relmq-consumer), which runs handlers for the messages of queues" },
	{ "sagas", LIST(settings, sagas, relmq__saga_settings *, saga_count), .max = 64, .sub = &saga_item,
	    .help = "The kinds of saga that relmq-consumer coordinates" },
	{ "checks", LIST(settings, checks, relmq__check_settings *, check_count), .max = 256, .sub = &check_item,
	    .help = "The comparisons that relmq reconcile runs" },
	{ "reconcile", SECTION(settings, reconcile, relmq__reconcile_settings), .sub = reconcile_keys,
	    .help = "What all checks share" },
	{ "dlx", SECTION(settings, dlx, relmq__dlx_settings), .sub = dlx_keys,
	    .help = "Retry tiers and parking queues, for relmq-dlx and the consumer" },
	{ "alerts", SECTION(settings, alerts, relmq__alerts_settings), .sub = alerts_keys,
	    .help = "Tickets and alerts of relmq serve, and the thresholds of problems, which relmq status uses too" },
	{ "serve", SECTION(settings, serve, relmq__serve_settings), .sub = serve_keys,
	    .help = "The HTTP server of relmq serve: page, metrics and health" },
	{ "log", SECTION(settings, log, relmq__log_settings), .sub = log_keys,
	    .help = "The log, which the programs write to standard error" },
	{ .key = NULL },
};
