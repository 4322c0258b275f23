/* settings/keys_monitoring.c - the keys of alerts, relmq serve, other services, the probes and the log. */
#include "settings/keys_rows.h"

static const char *const alert_formats[] = { "json", "slack", "teams", "pagerduty", "alertmanager", "dingtalk",
	"feishu", "wecom", NULL };

const relmq__config_key relmq__alerts_keys[] = {
	{ "interval", DURATION(alerts_settings, interval_ms), .fallback = "10s", .min = 50, .max = 10 * MINUTE,
	    .help = "Interval at which relmq serve looks for problems" },
	{ "after", DURATION(alerts_settings, after_ms), .fallback = "1m", .min = 0, .max = DAY,
	    .help = "A ticket opens when a problem has lasted this long, and closes when the problem has been "
	            "gone this long" },
	{ "retention", DURATION(alerts_settings, retention_ms), .fallback = "30d", .min = MINUTE, .max = 3650 * DAY,
	    .help = "How long closed tickets and their unsent alerts are kept" },
	{ "installation", TEXT(alerts_settings, installation), .fallback = "", .max = 100,
	    .help = "Name of this installation in alerts, such as staging. Without it, PagerDuty and "
	            "Alertmanager tell installations apart by their database servers" },
	{ "command", LIST(alerts_settings, command, char **, command_count), .max = 256, .sub = &relmq__word_item,
	    .help = "Program and arguments to run for each alert, without a shell. The program reads the alert as "
	            "JSON on standard input. Exit status 0 means that the alert is delivered" },
	{ "directory", FILE_AT(alerts_settings, directory), .fallback = "",
	    .help = "Working directory of the command; empty: the folder of the configuration file" },
	{ "url", TEXT(alerts_settings, url), .fallback = "", .max = 4 * KIB, .flags = RELMQ__CONFIG_HIDDEN,
	    .help = "The http:// or https:// URL that receives each alert as a POST. relmq never prints this "
	            "URL. For a cluster of Alertmanagers: each member's URL, with blanks between them" },
	{ "url_file", FILE_AT(alerts_settings, url_file), .fallback = "",
	    .help = "Instead of url: file whose first line is the URL. If both keys are empty, relmq uses the "
	            "credential relmq.alerts-url" },
	{ "format", CHOICE(alerts_settings, format), .fallback = "json", .choices = alert_formats,
	    .help = "The service behind the URL. It determines the request body, and which response counts as "
	            "delivered. json: relmq's own body, and any 2xx status whose body reports no error" },
	{ "secret_file", FILE_AT(alerts_settings, secret_file), .fallback = "",
	    .help = "File whose first line is PagerDuty's integration key, or the signing secret of a DingTalk "
	            "or Feishu bot; empty: the variable RELMQ_ALERTS_SECRET, else the credential "
	            "relmq.alerts-secret" },
	{ "secret", SECRET(alerts_settings, secret) },
	{ "ca_file", FILE_AT(alerts_settings, ca_file), .fallback = "",
	    .help = "PEM file of trusted certificate authorities for the URL; empty: the system's" },
	{ "timeout", DURATION(alerts_settings, timeout_ms), .fallback = "10s", .min = 100, .max = 5 * MINUTE,
	    .help = "Time-out for delivering one alert to the command or the URL" },
	{ "retry_delay", DURATION(alerts_settings, retry_delay_ms), .fallback = "30s", .min = 50, .max = 60 * MINUTE,
	    .help = "Delay before relmq retries an alert that was not delivered" },
	{ "rows_old", DURATION(alerts_settings, rows_old_ms), .fallback = "5m", .min = 1, .max = 30 * DAY,
	    .help = "rows-old: how long a row that is ready to send may wait in the outbox" },
	{ "rows_locked", DURATION(alerts_settings, rows_locked_ms), .fallback = "10s", .min = 1, .max = DAY,
	    .help = "rows-locked: how long a confirmed row may stay locked" },
	{ "message_stuck", DURATION(alerts_settings, message_stuck_ms), .fallback = "5m", .min = 1, .max = 30 * DAY,
	    .help = "message-stuck: how long a worker may spend on one message. standstill, stranded, "
	            "queue-paused and other problems wait this long too" },
	{ "keys_held", DURATION(alerts_settings, keys_held_ms), .fallback = "5m", .min = 0, .max = 30 * DAY,
	    .help = "keys-held: how long a message may wait behind a held key" },
	{ "parked_messages", INT(alerts_settings, parked_messages), .fallback = "1", .min = 1, .max = 1'000'000,
	    .help = "parked: minimum number of parked messages of a queue" },
	{ "window", DURATION(alerts_settings, window_ms), .fallback = "5m", .min = 100, .max = 60 * MINUTE,
	    .help = "retrying, latency: the period over which recent messages are counted. Consumers read this "
	            "key too" },
	{ "retrying_messages", INT(alerts_settings, retrying_messages), .fallback = "10", .min = 1,
	    .max = 1'000'000'000, .help = "retrying: minimum number of retries in the window" },
	{ "retrying_percent", INT(alerts_settings, retrying_percent), .fallback = "10", .min = 0, .max = 100,
	    .help = "retrying: retries must exceed this percentage of all attempts" },
	{ "latency", DURATION(alerts_settings, latency_ms), .fallback = "5s", .min = 1, .max = DAY,
	    .help = "latency: a message counts as slow when it takes longer than this from the commit in the "
	            "outbox to the handler's effect. Above 1m, the problem is never reported" },
	{ "latency_messages", INT(alerts_settings, latency_messages), .fallback = "20", .min = 1, .max = 1'000'000'000,
	    .help = "latency: minimum number of messages in the window" },
	{ "latency_percent", INT(alerts_settings, latency_percent), .fallback = "1", .min = 0, .max = 100,
	    .help = "latency: slow messages must exceed this percentage of all messages" },
	{ "growing_interval", DURATION(alerts_settings, growing_interval_ms), .fallback = "1m", .min = 50,
	    .max = 60 * MINUTE,
	    .help = "queue-growing: interval at which the ready messages of a queue are counted. Consumers read "
	            "this key too" },
	{ "growing_rises", INT(alerts_settings, growing_rises), .fallback = "5", .min = 1, .max = 9,
	    .help = "queue-growing: how many times in a row the count must have risen" },
	{ "growing_messages", INT(alerts_settings, growing_messages), .fallback = "1000", .min = 0,
	    .max = 1'000'000'000, .help = "queue-growing: the number of ready messages must exceed this" },
	{ "scaled_to_zero", BOOL(alerts_settings, scaled_to_zero), .fallback = "false",
	    .help =
	        "no-consumer, partition-no-consumer: an autoscaler stops idle consumers, so these are problems only "
	        "while messages are due" },
	{ .key = NULL },
};

const relmq__config_key relmq__serve_keys[] = {
	{ "host", TEXT(serve_settings, host), .fallback = "127.0.0.1", .min = 1, .max = 255,
	    .help = "Address to listen on; write IPv6 without brackets. Any address other than loopback requires "
	            "a password" },
	{ "port", INT(serve_settings, port), .fallback = "9472", .min = 0, .max = 65535,
	    .help = "TCP port; 0: use any free port, and log its number" },
	{ "names", LIST(serve_settings, names, char **, name_count), .max = 32, .sub = &relmq__host_item,
	    .help = "Host names that clients may use to reach the server, in addition to localhost and the "
	            "server's own address" },
	{ "password_file", FILE_AT(serve_settings, password_file), .fallback = "",
	    .help = "File whose first line is the password of the page (HTTP Basic, any user name); empty: the "
	            "variable RELMQ_SERVE_PASSWORD, else the credential relmq.serve-password, else only /metrics "
	            "and /health answer" },
	{ "password", SECRET(serve_settings, password) },
	{ "secret_file", FILE_AT(serve_settings, secret_file), .fallback = "",
	    .help = "File whose first line is the secret with which Prometheus may read metrics, and other services "
	            "status, traces and the state of ids; empty: the variable RELMQ_SERVE_SECRET, else the "
	            "credential relmq.serve-secret, else they are refused" },
	{ "secret", SECRET(serve_settings, secret) },
	{ "actions", BOOL(serve_settings, actions), .fallback = "false",
	    .help = "Let users of the web page see payloads, and replay, drop, retry or skip messages. "
	            "Requires a password, even on loopback" },
	{ "user_header", TEXT(serve_settings, user_header), .fallback = "", .max = 64,
	    .help = "actions: the request header in which a proxy names the person who has logged in, such as "
	            "X-Forwarded-User; empty: the user name of the HTTP Basic login" },
	{ "timeout", DURATION(serve_settings, timeout_ms), .fallback = "10s", .min = 100, .max = 10 * MINUTE,
	    .help = "Time-out for a client to send its request. The same time-out applies to reading the response" },
	{ "cache", DURATION(serve_settings, cache_ms), .fallback = "5s", .min = 0, .max = 10 * MINUTE,
	    .help = "How long the result of an inspection is cached and used for all requests" },
	{ "retention", DURATION(serve_settings, retention_ms), .fallback = "2d", .min = MINUTE, .max = 365 * DAY,
	    .help = "How long the data for the charts on the web page is kept" },
	{ "action_retention", DURATION(serve_settings, action_retention_ms), .fallback = "90d", .min = 0,
	    .max = 3650 * DAY,
	    .help = "How long rows of message_action are kept, including their payloads; 0s: forever" },
	{ .key = NULL },
};

static const relmq__config_key service_keys[] = {
	{ "name", TEXT(service_settings, name), .flags = RELMQ__CONFIG_REQUIRED, .min = 1,
	    .max = RELMQ__SERVICE_NAME_MAX, .help = "Name of the service on the page and in traces" },
	{ "url", TEXT(service_settings, url), .flags = RELMQ__CONFIG_REQUIRED, .min = 1, .max = KIB,
	    .help = "The http:// or https:// URL of the service's page" },
	{ "secret_file", FILE_AT(service_settings, secret_file), .fallback = "",
	    .help = "File whose first line is the secret that the service accepts; empty: the secret of "
	            "serve.secret_file, for services that share one" },
	{ "secret", SECRET(service_settings, secret) },
	{ "ca_file", FILE_AT(service_settings, ca_file), .fallback = "",
	    .help = "PEM file of trusted certificate authorities for the URL; empty: the system's" },
	{ "timeout", DURATION(service_settings, timeout_ms), .fallback = "5s", .min = 100, .max = MINUTE,
	    .help = "Time-out for one answer of the service" },
	{ .key = NULL },
};

const relmq__config_key relmq__service_item = { .type = RELMQ__CONFIG_OBJECT, .sub = service_keys };

const relmq__config_key relmq__probes_keys[] = {
	{ "host", TEXT(probes_settings, host), .fallback = "127.0.0.1", .min = 1, .max = 255,
	    .help = "Address to listen on; write IPv6 without brackets" },
	{ "port", INT(probes_settings, port), .fallback = "0", .min = 0, .max = 65535,
	    .help = "TCP port; each daemon on a machine needs its own. 0: no probes" },
	{ .key = NULL },
};

static const char *const log_levels[] = { "error", "warn", "info", "debug", NULL };
static const char *const log_formats[] = { "text", "json", NULL };

const relmq__config_key relmq__log_keys[] = {
	{ "level", CHOICE(log_settings, level), .fallback = "info", .choices = log_levels,
	    .help = "Lowest severity that is logged. SIGHUP applies a change without a restart" },
	{ "format", CHOICE(log_settings, format), .fallback = "text", .choices = log_formats,
	    .help = "Format of a daemon's log. json: one object per line, without error texts of handlers and "
	            "servers that could quote a payload" },
	{ .key = NULL },
};
