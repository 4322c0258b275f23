/* settings/keys_consumer.c - the keys of the consumer, its handlers, sagas and ladders. */
#include "settings/keys.h"
#include "settings/keys_rows.h"

#define HARMLESS       .deploy = "harmless"
#define WHEN_SAFE(how) .deploy = "takes effect " how
#define REFUSED(how)   .deploy = "refused at start-up: " how

static const char *const handler_kinds[] = { RELMQ__HANDLER_KIND_NAMES };

static const char *const changes[] = { "any", "required", NULL };

static const relmq__config_key statement_keys[] = {
	{ "sql", TEXT(statement, sql), .flags = RELMQ__CONFIG_REQUIRED | RELMQ__CONFIG_CODE, .min = 1, .max = 64 * KIB,
	    .help = "The SQL statement. A plain string may replace the whole object" },
	{ "for_each", TEXT(statement, for_each), .fallback = "", .max = 1024,
	    .help = "An array in the body, such as payload.lines. The statement runs for each element, with the "
	            "parameters :item and :index. With ? behind it, the array may be missing or null; "
	            "empty: it runs once" },
	{ "changes", CHOICE(statement, changes), .fallback = "any", .choices = changes,
	    .help = "required: the message fails if the statement changes no row; any: the number of changed rows "
	            "does not matter" },
	{ .key = NULL },
};

static const relmq__config_key statement_item = {
	.type = RELMQ__CONFIG_OBJECT, .flags = RELMQ__CONFIG_OR_TEXT, .sub = statement_keys
};

const relmq__config_key relmq__word_item = {
	.type = RELMQ__CONFIG_STRING, .max = 64 * KIB, .flags = RELMQ__CONFIG_CODE
};

static const relmq__config_key handler_case_keys[] = {
	{ "type", TEXT(handler_case, type), .fallback = "", .max = 255,
	    .help = "Message type; empty: messages without a type, or of any type if exchange or routing_key is set" },
	{ "exchange", TEXT(handler_case, exchange), .fallback = "", .max = 255,
	    .help = "The exchange to which the message was sent; empty: any" },
	{ "routing_key", TEXT(handler_case, routing_key), .fallback = "", .max = 255,
	    .help = "The routing key with which the message was sent, or a pattern as in bindings; empty: any" },
	{ "statements", LIST(handler_case, statements, relmq__statement *, statement_count), .max = 64,
	    .flags = RELMQ__CONFIG_REQUIRED, .sub = &statement_item,
	    .help = "Statements to run, in order; empty list: the message counts as done, and nothing is run" },
	{ .key = NULL },
};

static const relmq__config_key handler_case_item = { .type = RELMQ__CONFIG_OBJECT, .sub = handler_case_keys };

static const char *const missings[] = { "null", "reject", NULL };

static const char *const http2_uses[] = { "auto", "offer", "never", NULL };

static const char *const verdict_needs[] = { "optional", "required", NULL };

static const relmq__config_key handler_keys[] = {
	{ "kind", CHOICE(handler_settings, kind), .flags = RELMQ__CONFIG_REQUIRED, .choices = handler_kinds,
	    .help = "Kind of handler. Use saga only for the queue of an entry in sagas. With embedded, "
	            "only your program that links librelmq consumes the queue" },
	{ "statements", LIST(handler_settings, statements, relmq__statement *, statement_count), .max = 64,
	    .sub = &statement_item,
	    .help = "sql: statements to run, in order, in the transaction that claims the message id. Required "
	            "unless the key when is set" },
	{ "when", LIST(handler_settings, when, relmq__handler_case *, when_count), .max = 256,
	    .sub = &handler_case_item,
	    .help = "sql: separate statements by type, exchange or routing key. The first entry that fits runs; any "
	            "other message runs handler.statements" },
	{ "type_from", TEXT(handler_settings, type_from), .fallback = "", .max = 1024,
	    .help = "sql: where to read the type when a message has no type property: header.NAME or "
	            "payload.path.to[0].field" },
	{ "missing", CHOICE(handler_settings, missing), UNSET(handler_settings, missing), .fallback = "reject",
	    .choices = missings,
	    .help = "sql: what happens when a header or payload path is missing. null: the value is NULL; reject: "
	            "the message is parked, unless the parameter ends in ?" },
	{ "path", FILE_AT(handler_settings, path), .fallback = "",
	    .help = "plugin, required: the shared object to load" },
	{ "argument", TEXT(handler_settings, argument), .fallback = "", .max = 4 * KIB, .flags = RELMQ__CONFIG_CODE,
	    .help = "plugin: text that is passed to the plugin when it is opened" },
	{ "url", TEXT(handler_settings, url), .fallback = "", .max = 4 * KIB,
	    .help = "http, required: the http:// or https:// URL that receives a POST for each message" },
	{ "headers_file", FILE_AT(handler_settings, headers_file), .fallback = "",
	    .help = "http: file with additional header lines, such as Authorization" },
	{ "verdict", CHOICE(handler_settings, verdict), .fallback = "optional", .choices = verdict_needs,
	    .help = "http: whether the status alone decides. required: a message is done or rejected only if the "
	            "answer's JSON says so, as that of relmq's wrappers does" },
	{ "cloudevents_source", TEXT(handler_settings, cloudevents_source), .fallback = "", .max = 1024,
	    .help = "http: send each message as a CloudEvent in binary mode, with this source, such as /shop/orders; "
	            "empty: no CloudEvents" },
	{ "http2", CHOICE(handler_settings, http2), .fallback = "auto", .choices = http2_uses,
	    .help = "http: whether to offer HTTP/2 to an https:// URL. auto: only if concurrency is set, and "
	            "either libcurl is 8.5 or newer or the service refuses HTTP/1.1" },
	{ "tls", SECTION(handler_settings, tls, relmq__tls_settings), .sub = relmq__tls_keys + 1,
	    .help = "TLS for an http handler with an https:// URL" },
	{ "command", LIST(handler_settings, command, char **, command_count), .max = 256, .sub = &relmq__word_item,
	    .help = "exec, required: the program and its arguments, run without a shell. A program name without a "
	            "slash is looked up in PATH" },
	{ "directory", FILE_AT(handler_settings, directory), .fallback = "",
	    .help = "exec: working directory of the program; empty: the folder of the configuration file" },
	{ .key = NULL },
};

static const relmq__config_key binding_keys[] = {
	{ "exchange", TEXT(binding, exchange), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 255,
	    .help = "Name of the exchange. An existing exchange keeps its type; a new one is a durable topic "
	            "exchange" },
	{ "routing_key", TEXT(binding, routing_key), .fallback = "#", .max = 255,
	    .help = "Routing key or topic pattern: * matches one dot-separated word, and # any number of words" },
	{ .key = NULL },
};

static const relmq__config_key binding_item = { .type = RELMQ__CONFIG_OBJECT, .sub = binding_keys };

static const char *const retries[] = { "pass", "hold_key", NULL };
static const char *const error_costs[] = { "attempt", "by_cause", NULL };
static const char *const isolation_levels[] = { "read committed", "server", "repeatable read", "serializable", NULL };
static const char *const consumer_counts[] = { "one", "all", NULL };

static const relmq__config_key tier_item = { .type = RELMQ__CONFIG_DURATION_TEXT, .min = 1, .max = 30 * DAY };

static const relmq__config_key compared_item = { .type = RELMQ__CONFIG_STRING, .min = 1, .max = 1024 };

static const char *const work_queues[] = { "own", "foreign", NULL };

/* The keys of a ladder, which an entry of consumer.queues and one of dlx.queues both have. */
#define TIERS(S)                                                                                                       \
	"tiers", LIST(S, tiers, char **, tier_count), .fallback = "5s 30s 5m", .min = 1, .max = 10, .sub = &tier_item, \
	                                              HARMLESS
#define WORK_QUEUE(S) "work_queue", CHOICE(S, work_queue), .fallback = "own", .choices = work_queues, HARMLESS

const relmq__config_key relmq__consumer_queue_keys[] = {
	{ "queue", TEXT(consumer_queue, queue), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 200,
	    WHEN_SAFE("after `relmq setup`; the old queue is monitored until you retire it"),
	    .help = "Name of the work queue" },
	{ "name", TEXT(consumer_queue, name), .fallback = "", .max = 255,
	    REFUSED("make a new queue, and retire this one into it"),
	    .help =
	        "Name of the consumer in message_inbox and message_deferred. Each queue of a database needs a "
	        "different name, also in other files, but a renamed queue keeps its name; empty: the name of the queue" },
	{ "id_from", TEXT(consumer_queue, id_from), .fallback = "", .max = 1024,
	    .deploy = "harmless, unless a publisher sends the same message before and after the change",
	    .help = "Where to read the id of a message without a message_id: header.NAME, "
	            "payload.path.to[0].field or correlation_id. random: a new id for each delivery, so "
	            "duplicates are not detected; cloudevent: the event's source and id, even if there is a "
	            "message_id; empty: a message without an id is parked, unless it is a CloudEvent" },
	{ "key_from", TEXT(consumer_queue, key_from), .fallback = "", .max = 1024,
	    WHEN_SAFE("for new messages, which can overtake earlier ones that still wait"),
	    .help = "Where to read the business key of a message without one: header.NAME, "
	            "payload.path.to[0].field or several such paths with commas between, "
	            "correlation_id or routing_key. A message that lacks the value is parked. "
	            "queue: all messages run in one order, whatever their keys; empty: messages without a key run in "
	            "any order" },
	{ "once_per", TEXT(consumer_queue, once_per), .fallback = "", .max = RELMQ__ONCE_PER_TEXT_MAX,
	    .flags = RELMQ__CONFIG_PARTS,
	    WHEN_SAFE("in each updated process; it does not know the values of earlier messages"),
	    .help = "Where to read the value, such as an order's number, for which each type of message takes effect "
	            "only once, even under a new id: business_key, header.NAME, payload.path.to[0].field, "
	            "correlation_id or routing_key. A list of up to 8 of those is one value of several parts. Paths "
	            "with commas between are alternatives. A message is parked if it lacks the value, or if two "
	            "alternatives differ; empty: only a message with a known id is a duplicate" },
	{ "compare", LIST(consumer_queue, compare, char **, compare_count), .fallback = "payload",
	    .max = RELMQ__COMPARE_MAX, .sub = &compared_item,
	    WHEN_SAFE("in each updated process; the repeat of an earlier message may then be parked as a conflict"),
	    .help = "With once_per, the values that must be equal in a repeat, each as payload.path.to[0].field. A "
	            "message in which one differs is parked as a conflict. payload: the whole payload; an empty "
	            "list: every repeat is dropped, whatever its payload" },
	{ "max_attempts", INT(consumer_queue, max_attempts), .fallback = "5", .min = 1, .max = 1000, HARMLESS,
	    .help = "Number of failed attempts after which a message is parked. For only one call, also set "
	            "outage_limit to 0s" },
	{ TIERS(consumer_queue), .flags = RELMQ__CONFIG_LATE,
	    .help = "Back-off: the delay before the first retry, before the second, and so on. The last delay "
	            "repeats. The delays have no jitter" },
	{ WORK_QUEUE(consumer_queue), .flags = RELMQ__CONFIG_LATE,
	    .help = "own: relmq declares the work queue; foreign: another program declares it, with any "
	            "arguments" },
	{ "handler_timeout", DURATION(consumer_queue, handler_timeout_ms), .fallback = "30s", .min = 100, .max = DAY,
	    HARMLESS,
	    .help = "Time-out for the handler's answer to one message; sql: for each statement. sql, plugin: at "
	            "the default, only a statement is cut, and not before mysql.read_timeout" },
	{ "outage_limit", DURATION(consumer_queue, outage_limit_ms), .fallback = "6h", .min = 0, .max = 365 * DAY,
	    HARMLESS,
	    .help = "How long a message may wait for its handler's service, or for a table that its handler "
	            "needs, from its first failure on, before each failure costs an attempt; 0s: every failure "
	            "counts. Waiting for locks costs one attempt each time that it has lasted so long; with 0s, 6h" },
	{ "on_error", CHOICE(consumer_queue, on_error), UNSET(consumer_queue, on_error), .fallback = "by_cause",
	    .choices = error_costs, HARMLESS,
	    .help = "What an ordinary RETRY costs, such as HTTP 500 or a SQL error. attempt: one of max_attempts; "
	            "by_cause: nothing while other messages fail too, but a SQL error about the message's data always "
	            "costs an attempt, and one about the schema or the rights none before outage_limit. If "
	            "max_attempts is 1, the default is attempt" },
	{ "isolation", CHOICE(consumer_queue, isolation), .fallback = "server", .choices = isolation_levels,
	    WHEN_SAFE("in each updated process"),
	    .help = "sql, plugin: the isolation level of the handler's transaction. server: the level that a new "
	            "session gets" },
	{ "time_zone", TEXT(consumer_queue, time_zone), .fallback = "", .max = 64, WHEN_SAFE("in each updated process"),
	    .help =
	        "sql, plugin: the handler's time zone, for NOW() and DATETIME columns. UTC; server: the zone that a "
	        "new session gets; an offset such as +08:00; or a name such as Asia/Shanghai; empty: UTC, but "
	        "refused if the server has another zone" },
	{ "batch_max", INT(consumer_queue, batch_max), .fallback = "0", .min = 0, .max = 1000,
	    WHEN_SAFE("in each updated process; see also prefetch"),
	    .help = "Maximum number of this queue's messages in one transaction; 0: consumer.batch_max, "
	            "but 1 for a sql or C handler, unless it has only plain INSERTs or a batch function" },
	{ "concurrency", INT(consumer_queue, concurrency), .fallback = "0", .min = 0, .max = 10000,
	    WHEN_SAFE("at once; see also prefetch"),
	    .help = "exec, http: maximum number of concurrent calls in one process, each for a different key; 0: "
	            "each worker calls the handler for one batch at a time" },
	{ "rate", DECIMAL(consumer_queue, rate), .fallback = "0", .min = 0, .max = 10000 * 1000,
	    WHEN_SAFE("in each updated process; calls of the other processes are not counted"),
	    .help = "Maximum handler calls per second across all processes, including retries; 0.5: one call "
	            "in two seconds; 0: no limit" },
	{ "on_retry", CHOICE(consumer_queue, on_retry), UNSET(consumer_queue, on_retry), .fallback = "hold_key",
	    .choices = retries,
	    WHEN_SAFE("at once for hold_key, but earlier retries can still be overtaken; for pass, when all "
	              "consumers have it"),
	    .help = "What happens to later messages with the same business key while one message waits for a "
	            "retry. pass: they are handled first; hold_key: they wait, so the key stays in order (the "
	            "queue needs a single active consumer). The default is pass with \"consumers\": \"all\", "
	            "\"ordering\": \"none\" or a foreign work queue" },
	{ "on_park", CHOICE(consumer_queue, on_park), .fallback = "pass", .choices = retries,
	    WHEN_SAFE("in each updated process; a key that is held stays so until its message "
	              "is replayed or dropped"),
	    .help = "What happens to later messages with the same business key while one message is parked. pass: "
	            "they are handled; hold_key: they wait until it is replayed or dropped, so the key stays in "
	            "order (needs on_retry hold_key; not for the queues of a saga)" },
	{ "consumers", CHOICE(consumer_queue, consumers), .fallback = "one", .choices = consumer_counts,
	    REFUSED("`relmq setup` explains how to declare the queue again"),
	    .help = "How many processes receive the queue's messages at once. one: the others stand by, and each key "
	            "stays in order; all: every process works, and there is no order. Without a broker, every "
	            "process works with its own concurrency, and each key stays in order" },
	{ "partitions", INT(consumer_queue, partitions), .fallback = "1", .min = 1, .max = RELMQ__PARTITIONS_MAX,
	    WHEN_SAFE("when all consumers have it"),
	    .help = "Number of partitions, which the queue's consumers share while each key stays in order. A "
	            "new number applies once all consumers have it; 1: no partitions" },
	{ "undoes", TEXT(consumer_queue, undoes), .fallback = "", .max = 200,
	    REFUSED("open sagas need the old value, so give a renamed step a new undo queue"),
	    .help = "For a queue that receives the undos (compensations) of a saga step: the queue that "
	            "receives that step's commands. Both must be in the same file" },
	{ "bindings", LIST(consumer_queue, bindings, relmq__binding *, binding_count), .max = 256, .sub = &binding_item,
	    WHEN_SAFE("after `relmq setup`, when all consumers have it"),
	    .help = "The events that the queue subscribes to. Messages sent directly to the queue need no "
	            "binding" },
	{ "handler", SECTION(consumer_queue, handler, relmq__handler_settings), .flags = RELMQ__CONFIG_REQUIRED,
	    .sub = handler_keys, .deploy = "harmless, but older consumers park or ignore a new type of message",
	    .help = "The queue's handler; required. A key marked with a kind, such as sql, applies to that kind only" },
	{ .key = NULL },
};

static const relmq__config_key consumer_queue_item = { .type = RELMQ__CONFIG_OBJECT,
	.sub = relmq__consumer_queue_keys };

static const char *const id_forms[] = { "uuid", "derived", NULL };

const relmq__config_key relmq__consumer_keys[] = {
	{ "workers", INT(consumer_settings, workers), UNSET(consumer_settings, workers), .fallback = "4", .min = 1,
	    .max = 64, WHEN_SAFE("at once; see also prefetch"),
	    .help = "Number of worker threads. Each has its own database session" },
	{ "batch_max", INT(consumer_settings, batch_max), .fallback = "100", .min = 1, .max = 1000,
	    WHEN_SAFE("at once; see also prefetch"),
	    .help = "Maximum number of messages in one transaction, for a queue that has batches and no batch_max "
	            "of its own" },
	{ "prefetch", INT(consumer_settings, prefetch), .fallback = "0", .min = 0, .max = 2000,
	    WHEN_SAFE("at once if raised; if lowered, when all consumers have it and there is no backlog"),
	    .help =
	        "Maximum number of unacknowledged messages for each queue; 0: the larger of 2 * workers * "
	        "batch_max (at most 2000) and 4 * the queue's concurrency. If workers is left out, it counts as 2" },
	{ "batch_time", DURATION(consumer_settings, batch_time_ms), .fallback = "100ms", .min = 1, .max = MINUTE,
	    HARMLESS, .help = "A worker ends a batch early when its handlers have run for this long" },
	{ "lease", DURATION(consumer_settings, lease_ms), .fallback = "10s", .min = SECOND, .max = 10 * MINUTE,
	    HARMLESS,
	    .help = "exec, http, hold_key: duration of a consumer's lease on a message. When a consumer dies, "
	            "another consumer can take over the message after this time" },
	{ "shutdown_timeout", DURATION(consumer_settings, shutdown_timeout_ms), .fallback = "30s", .min = 0,
	    .max = 60 * MINUTE, HARMLESS, .help = "How long a stopping consumer waits for running handlers" },
	{ "memory", INT(consumer_settings, memory_bytes), .fallback = "33554432", .min = 0, .max = 1024 * 1024 * MIB,
	    HARMLESS,
	    .help = "Maximum bytes of memory for the payloads of waiting messages. Further payloads go to a "
	            "temporary file" },
	{ "spill_directory", TEXT(consumer_settings, spill_directory), .fallback = "/var/tmp", .min = 1, .max = 4095,
	    HARMLESS,
	    .help = "Folder for the temporary file of payloads. A relative path starts at the working directory" },
	{ "inbox_retention", DURATION(consumer_settings, inbox_retention_ms), .fallback = "30d", .min = 0,
	    .max = 3650 * DAY, HARMLESS,
	    .help = "How long message_inbox keeps a message id to detect duplicates. Must be at least parking_age "
	            "+ (max_attempts - 1) * the longest delay of tiers; 0s: forever" },
	{ "parking_age", DURATION(consumer_settings, parking_age_ms), .fallback = "14d", .min = 0, .max = 3650 * DAY,
	    HARMLESS,
	    .help = "The longest time that you plan to leave a message parked before you replay it. relmq checks "
	            "inbox_retention against this value, and never deletes a parked message because of its age" },
	{ "renew_after", DURATION(consumer_settings, renew_after_ms), .fallback = "5m", .min = 0, .max = DAY, HARMLESS,
	    .help = "When a queue has delivered nothing for this long, the consumer subscribes again at the next "
	            "host, because RabbitMQ can lose a subscription silently; 0s: never" },
	{ "stats_interval", DURATION(consumer_settings, stats_interval_ms), .fallback = "1m", .min = 0, .max = DAY,
	    HARMLESS, .help = "Interval between statistics lines in the log; 0s: log no statistics" },
	{ "report_interval", DURATION(consumer_settings, report_interval_ms), .fallback = "5s", .min = 50,
	    .max = MINUTE, HARMLESS,
	    .help = "Interval at which the consumer writes its report to the table relmq_consumer" },
	{ "written_ids", CHOICE(consumer_settings, written_ids), .fallback = "uuid", .choices = id_forms, HARMLESS,
	    .help = "The id that a message gets when a handler writes it to the outbox without one. uuid: a new "
	            "UUID; derived: the id of the handled message plus a suffix (ID/1.TAG), so that `relmq trace` "
	            "can link the two" },
	{ "queues", LIST(consumer_settings, queues, relmq__consumer_queue *, queue_count), .max = RELMQ__QUEUES_MAX,
	    .sub = &consumer_queue_item, WHEN_SAFE("as described for queue below"),
	    .help = "The queues to consume, each with its handler" },
	{ .key = NULL },
};

static const relmq__config_key saga_step_keys[] = {
	{ "name", TEXT(saga_step, name), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 32,
	    .help = "Name of the step. It may contain a-z, 0-9, - and _, and must not be undo or done" },
	{ "command", TEXT(saga_step, command), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 200,
	    .help = "Queue that receives the command" },
	{ "undo", TEXT(saga_step, undo), .fallback = "", .max = 200,
	    .help = "Queue that receives the undo (the compensation). Required unless the step is optional" },
	{ "within", DURATION(saga_step, within_ms), .fallback = "0s", .min = 0, .max = 365 * DAY,
	    .help = "Time-out for the answer to this step's command or undo; 0s: the saga's time-out" },
	{ "optional", BOOL(saga_step, optional), .fallback = "false",
	    .help = "The saga continues when this step fails or times out" },
	{ .key = NULL },
};

static const relmq__config_key saga_step_item = { .type = RELMQ__CONFIG_OBJECT, .sub = saga_step_keys };

static const relmq__config_key saga_keys[] = {
	{ "name", TEXT(saga_settings, name), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 32,
	    .help = "Name of this kind of saga. It may contain a-z, 0-9, - and _" },
	{ "queue", TEXT(saga_settings, queue), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 200,
	    .help = "Work queue for the saga's start messages, answers and time-outs. relmq adds it to "
	            "consumer.queues. To set tiers or max_attempts, list the queue there yourself, with a "
	            "handler of kind saga" },
	{ "within", DURATION(saga_settings, within_ms), .fallback = "1h", .min = 1, .max = 365 * DAY,
	    .help = "Time-out for the answer to one command or undo" },
	{ "grace", DURATION(saga_settings, grace_ms), .fallback = "10s", .min = 1, .max = DAY,
	    .help = "How late a time-out message may reach the coordinator. If it is later, relmq assumes that an "
	            "outage has delayed the answer too, and restarts the wait, at most three times" },
	{ "undo", TEXT(saga_settings, undo), .fallback = "", .max = 200,
	    .help = "Queue that receives a final undo for the whole saga, after the undos of all steps; empty: "
	            "none" },
	{ "done", TEXT(saga_settings, done), .fallback = "", .max = 200,
	    .help = "Queue that receives a message after the last step; empty: none" },
	{ "retention", DURATION(saga_settings, retention_ms), .fallback = "30d", .min = 0, .max = 3650 * DAY,
	    .help = "How long the row of a DONE or UNDONE saga is kept; 0s: forever" },
	{ "steps", LIST(saga_settings, steps, relmq__saga_step *, step_count), .flags = RELMQ__CONFIG_REQUIRED,
	    .min = 1, .max = 32, .sub = &saga_step_item,
	    .help = "The steps, in order. A change does not affect sagas that have already started" },
	{ .key = NULL },
};

const relmq__config_key relmq__saga_item = { .type = RELMQ__CONFIG_OBJECT, .sub = saga_keys };

const relmq__config_key relmq__dlx_queue_keys[] = {
	{ "queue", TEXT(dlx_queue, queue), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 200,
	    WHEN_SAFE("after `relmq setup`; the old queue is monitored until you retire it"),
	    .help = "Name of the work queue" },
	{ TIERS(dlx_queue), .help = "As in consumer.queues" },
	{ WORK_QUEUE(dlx_queue), .help = "As in consumer.queues" },
	{ .key = NULL },
};

static const relmq__config_key dlx_queue_item = { .type = RELMQ__CONFIG_OBJECT, .sub = relmq__dlx_queue_keys };

const relmq__config_key relmq__dlx_keys[] = {
	{ "queues", LIST(dlx_settings, queues, relmq__dlx_queue *, queue_count), .max = RELMQ__QUEUES_MAX,
	    .sub = &dlx_queue_item, WHEN_SAFE("as described for queue below"),
	    .help = "Work queues that are not in consumer.queues, such as those of a program with the C library. An "
	            "entry for a queue of consumer.queues works too, but must not contradict that queue's keys" },
	{ .key = NULL },
};
