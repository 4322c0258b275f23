/* settings/keys_publisher.c - the keys of the relay. */
#include "settings/keys_rows.h"

static const char *const orderings[] = { "key", "none", "pipelined", NULL };
static const char *const keyed_priorities[] = { "drop", "keep", NULL };
static const char *const unroutables[] = { "wait", "set_aside", "drop", NULL };

static const relmq__config_key event_keys[] = {
	{ "exchange", TEXT(unroutable_event, exchange), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = 255,
	    .help = "Name of the exchange" },
	{ "routing_key", TEXT(unroutable_event, routing_key), .fallback = "#", .max = 255,
	    .help = "Routing key or topic pattern, as in a binding" },
	{ "then", CHOICE(unroutable_event, then), .flags = RELMQ__CONFIG_REQUIRED, .choices = unroutables,
	    .help = "What happens to these events, in place of the default" },
	{ .key = NULL },
};

static const relmq__config_key event_item = { .type = RELMQ__CONFIG_OBJECT, .sub = event_keys };

static const relmq__config_key unroutable_keys[] = {
	{ "default", CHOICE(unroutable_settings, otherwise), .fallback = "set_aside", .choices = unroutables,
	    .help = "wait: the row is retried, and holds up the later rows of its key; set_aside: the row is "
	            "abandoned at once, which is a problem; drop: the row counts as sent, and status counts it" },
	{ "events", LIST(unroutable_settings, events, relmq__unroutable_event *, event_count), .max = 256,
	    .sub = &event_item, .help = "Exceptions to the default; the first entry that matches counts" },
	{ .key = NULL },
};

static const relmq__config_key delay_item = { .type = RELMQ__CONFIG_DURATION, .min = 1, .max = 30 * DAY };
static const relmq__config_key exchange_item = { .type = RELMQ__CONFIG_STRING, .min = 1, .max = 255 };

const relmq__config_key relmq__publisher_keys[] = {
	{ "exchanges", LIST(publisher_settings, exchanges, char **, exchange_count), .max = 256, .sub = &exchange_item,
	    .help =
	        "The exchanges that the service's rows name. relmq setup creates a missing one as a topic exchange, "
	        "and relmq setup --print broker lets the relay write to them" },
	{ "window", INT(publisher_settings, window), .fallback = "1000", .min = 1, .max = 65535,
	    .help = "Maximum number of messages in flight (sent, but not yet confirmed) on each connection. A "
	            "slow destination gets its own connection, with half this window" },
	{ "window_bytes", INT(publisher_settings, window_bytes), .fallback = "8388608", .min = KIB, .max = 1024 * MIB,
	    .help = "Maximum payload bytes in flight on each connection; a single larger message is still sent" },
	{ "ordering", CHOICE(publisher_settings, ordering), .fallback = "key", .choices = orderings,
	    .help = "key: messages with the same business key are sent in order; pipelined: up to 500 messages "
	            "of a key are in flight, and stay in order unless the broker refuses one; none: any order" },
	{ "keyed_priority", CHOICE(publisher_settings, keyed_priority), .fallback = "drop", .choices = keyed_priorities,
	    .help = "What to do with the priority of a row that has a business key, since RabbitMQ 4 lets "
	            "priority override the key's order. drop: remove it; keep: send it" },
	{ "lease", DURATION(publisher_settings, lease_ms), .fallback = "10s", .min = SECOND, .max = 10 * MINUTE,
	    .help = "Duration of a relay's lease on its rows. When a relay dies, a relay on another machine can "
	            "take over after this time" },
	{ "poll_max", DURATION(publisher_settings, poll_max_ms), .fallback = "20ms", .min = 1, .max = 5 * SECOND,
	    .help = "Maximum interval at which the relay polls the outbox when it has few rows to send" },
	{ "doorbell", BOOL(publisher_settings, doorbell), .fallback = "false",
	    .help = "Let the binary log wake the relay, which then polls only once a second. The account needs "
	            "REPLICATION SLAVE and REPLICATION CLIENT" },
	{ "confirm_timeout", DURATION(publisher_settings, confirm_timeout_ms), .fallback = "30s", .min = SECOND,
	    .max = 60 * MINUTE,
	    .help = "Time-out for a publisher confirm. It starts when the broker has received the whole message, "
	            "and the time during a broker alarm does not count. After the time-out, the relay closes the "
	            "connection and sends the row again" },
	{ "shutdown_timeout", DURATION(publisher_settings, shutdown_timeout_ms), .fallback = "30s", .min = 0,
	    .max = 60 * MINUTE, .help = "How long a stopping relay waits for the confirms of messages in flight" },
	{ "retry_delays", LIST(publisher_settings, retry_delays_ms, int64_t *, retry_delay_count),
	    .fallback = "30s 1m 5m 30m 2h", .min = 1, .max = 32, .sub = &delay_item,
	    .help = "Back-off for a row that the broker refuses: the delay after the first refusal, after the "
	            "second, and so on. The last delay repeats. Each delay has a random jitter of up to 20%" },
	{ "max_attempts", INT(publisher_settings, max_attempts), .fallback = "10", .min = 1, .max = 1000,
	    .help = "Number of refusals after which the relay abandons a row and stops retrying it" },
	{ "max_message_bytes", INT(publisher_settings, max_message_bytes), .fallback = "16777216", .min = KIB,
	    .max = 512 * MIB,
	    .help = "Maximum payload size. The relay abandons a larger row without trying to send it" },
	{ "default_content_type", TEXT(publisher_settings, default_content_type),
	    .fallback = "application/octet-stream", .max = 255,
	    .help = "Content type to send for rows that have application/octet-stream, explicitly or by "
	            "default; empty: send none" },
	{ "keep_sent", BOOL(publisher_settings, keep_sent), .fallback = "false",
	    .help = "Keep confirmed rows as SENT instead of deleting them" },
	{ "sent_retention", DURATION(publisher_settings, sent_retention_ms), .fallback = "7d", .min = 0,
	    .max = 3650 * DAY, .help = "How long SENT rows are kept; 0s: forever" },
	{ "rate_limit", INT(publisher_settings, rate_limit), .fallback = "0", .min = 0, .max = 1'000'000,
	    .help = "Maximum number of messages per second that this relay sends; 0: no limit" },
	{ "breaker_after", INT(publisher_settings, breaker_after), .fallback = "10", .min = 0, .max = 100000,
	    .help = "Circuit breaker: number of consecutive refusals after which the relay pauses a destination "
	            "(exchange and routing key). Rows that wait for a paused destination do not use up attempts; "
	            "0: pause a destination only when access is denied or the broker does not answer" },
	{ "breaker_pause", DURATION(publisher_settings, breaker_pause_ms), .fallback = "5s", .min = 1, .max = DAY,
	    .help = "First pause of a destination. After the pause, the relay sends one row as a probe. Each "
	            "refused probe doubles the pause. Each pause has a random jitter of up to 20%" },
	{ "breaker_pause_max", DURATION(publisher_settings, breaker_pause_max_ms), .fallback = "5m", .min = 1,
	    .max = DAY, .help = "Maximum pause of a destination, before jitter" },
	{ "stats_interval", DURATION(publisher_settings, stats_interval_ms), .fallback = "1m", .min = 0, .max = DAY,
	    .help = "Interval between statistics lines in the log; 0s: log no statistics" },
	{ "unroutable", SECTION(publisher_settings, unroutable, relmq__unroutable_settings), .sub = unroutable_keys,
	    .help = "What happens to an event that no queue subscribes to" },
	{ .key = NULL },
};
