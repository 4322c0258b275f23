/* settings/values.h - the whole configuration as plain structs. keys*.c describe each key. A member
 * KEY_unset is true if neither the file nor a variable has set KEY, whose default depends on other keys. */
#ifndef RELMQ_SETTINGS_VALUES_H
#define RELMQ_SETTINGS_VALUES_H

#include <stddef.h>
#include <stdint.h>

#include "settings/handler_kinds.h"

enum { RELMQ__SHARDS = 16 }; /* contract v1: shard = key_hash mod 16 */
enum { RELMQ__QUEUES_MAX = 256 };
enum { RELMQ__PARTITIONS_MAX = 64 }; /* of one queue: a set of them is a 64-bit number */

typedef enum relmq__tls_version { RELMQ__TLS_1_2 = 0, RELMQ__TLS_1_3 } relmq__tls_version;

typedef struct relmq__tls_settings {
	bool enabled;
	bool verify;   /* chain and host name */
	char *ca_file; /* "": the system's authorities */
	char *cert_file, *key_file;
	bool any_name;   /* `verify` leaves out the host name */
	int min_version; /* relmq__tls_version */

	/* With enabled_unset, the server's address decides about TLS: see settings/tls.h. */
	bool enabled_unset, verify_unset;
} relmq__tls_settings;

typedef struct relmq__mysql_settings {
	char *host, *socket, *user, *database;
	bool user_unset;
	char **hosts; /* instead of host, in order of preference: see settings/hosts.h */
	size_t host_count;
	char *password_file;    /* or the environment: RELMQ_MYSQL_PASSWORD */
	char *password;         /* never printed; to log in, see settings/login.h */
	const char *credential; /* static; NULL unless the password was looked for in this credential */
	int64_t port;
	int64_t connect_timeout_ms, read_timeout_ms, write_timeout_ms;
	int64_t
	    handler_timeout_ms; /* no key: the longest time-out of the handlers that use the session; see db/timeout.c */
	bool minimal_row_images; /* see relmq__db_log_less() */
	relmq__tls_settings tls;
} relmq__mysql_settings;

typedef struct relmq__rabbitmq_settings {
	char *host, *vhost, *user;
	bool user_unset;
	char **hosts; /* instead of host: see settings/hosts.h */
	size_t host_count;
	char *password_file;        /* or the environment: RELMQ_RABBITMQ_PASSWORD */
	char *password;             /* never printed; to log in, see settings/login.h */
	const char *credential;     /* static; NULL unless the password was looked for in this credential */
	int64_t port;               /* never 0 after loading                        */
	int64_t connect_timeout_ms; /* TCP connect and TLS handshake, and login     */
	int64_t send_timeout_ms;    /* longest time in which the broker takes no byte */
	int64_t heartbeat_ms;       /* whole seconds; a dead peer is noticed within two heartbeats */
	int64_t frame_max;
	char *server_name;    /* for TLS; NULL or "": the host's */
	char *management_url; /* "": policies are not checked */
	relmq__tls_settings tls;
} relmq__rabbitmq_settings;

typedef enum relmq__ordering { RELMQ__ORDER_KEY = 0, RELMQ__ORDER_NONE, RELMQ__ORDER_PIPELINED } relmq__ordering;
typedef enum relmq__keyed_priority { RELMQ__PRIORITY_DROP = 0, RELMQ__PRIORITY_KEEP } relmq__keyed_priority;

typedef enum relmq__unroutable {
	RELMQ__UNROUTABLE_WAIT = 0,
	RELMQ__UNROUTABLE_SET_ASIDE,
	RELMQ__UNROUTABLE_DROP
} relmq__unroutable;

typedef struct relmq__unroutable_event {
	char *exchange;
	char *routing_key; /* a topic pattern */
	int then;          /* relmq__unroutable */
} relmq__unroutable_event;

typedef struct relmq__unroutable_settings {
	int otherwise; /* relmq__unroutable */
	relmq__unroutable_event *events;
	size_t event_count;
} relmq__unroutable_settings;

typedef struct relmq__publisher_settings {
	int64_t window;       /* messages in flight on each connection */
	int64_t window_bytes; /* payload bytes in flight on each connection */
	int ordering;         /* relmq__ordering           */
	int keyed_priority;   /* relmq__keyed_priority     */
	int64_t lease_ms, poll_max_ms, confirm_timeout_ms, shutdown_timeout_ms;
	int64_t *retry_delays_ms;
	size_t retry_delay_count;
	int64_t max_attempts;
	int64_t max_message_bytes;
	char *default_content_type; /* "": the message has none */
	bool keep_sent;
	bool doorbell;
	int64_t sent_retention_ms; /* 0: for ever */
	int64_t rate_limit;        /* messages/s; 0: none                                */
	int64_t breaker_after;     /* refusals in a row of one destination; 0: no breaker */
	int64_t breaker_pause_ms, breaker_pause_max_ms;
	int64_t stats_interval_ms; /* 0: no statistics in the log */
	relmq__unroutable_settings unroutable;
	char **exchanges;
	size_t exchange_count;
} relmq__publisher_settings;

typedef enum relmq__missing { RELMQ__MISSING_NULL = 0, RELMQ__MISSING_REJECT } relmq__missing;

typedef enum relmq__changes { RELMQ__CHANGES_ANY = 0, RELMQ__CHANGES_REQUIRED } relmq__changes;

typedef struct relmq__statement {
	char *sql;
	char *for_each; /* the path of an array; NULL or "": the statement runs once */
	int changes;    /* relmq__changes */
} relmq__statement;

typedef struct relmq__handler_case { /* sql: an entry of `when` */
	char *type, *exchange, *routing_key;
	relmq__statement *statements;
	size_t statement_count;
} relmq__handler_case;

typedef enum relmq__http2 { RELMQ__HTTP2_AUTO = 0, RELMQ__HTTP2_OFFER, RELMQ__HTTP2_NEVER } relmq__http2;

typedef enum relmq__verdict_need { RELMQ__VERDICT_OPTIONAL = 0, RELMQ__VERDICT_REQUIRED } relmq__verdict_need;

typedef struct relmq__handler_settings {
	int kind;                     /* relmq__handler_kind */
	relmq__statement *statements; /* sql                 */
	size_t statement_count;
	relmq__handler_case *when; /* sql: by type; other types run `statements` */
	size_t when_count;
	char *type_from; /* sql: NULL or "": nowhere */
	int missing;     /* sql: relmq__missing        */
	bool missing_unset;
	bool unbatched; /* sql: batch_max is 1, so a statement may have an effect that no rollback undoes */
	char *path;     /* plugin: shared object     */
	char *argument; /* plugin: handed to open()  */
	char *url;      /* http                      */
	char *headers_file;
	int verdict;              /* http: relmq__verdict_need */
	int http2;                /* http: relmq__http2 */
	char *cloudevents_source; /* http: NULL or "": no CloudEvents */
	relmq__tls_settings tls;  /* http: `enabled` is unused, the URL decides */
	char **command;           /* exec: program and arguments */
	size_t command_count;
	char *directory; /* exec: working directory; never "" after loading */
} relmq__handler_settings;

typedef struct relmq__saga_step {
	char *name;
	char *command, *undo; /* queues; undo "": none */
	int64_t within_ms;    /* 0: that of the saga */
	bool optional;
} relmq__saga_step;

typedef struct relmq__saga_settings {
	char *name, *queue;
	char *undo, *done; /* queues; "": none */
	int64_t within_ms, grace_ms;
	int64_t retention_ms; /* 0: for ever */
	relmq__saga_step *steps;
	size_t step_count;
} relmq__saga_settings;

typedef enum relmq__on_retry { RELMQ__RETRY_PASS = 0, RELMQ__RETRY_HOLD_KEY } relmq__on_retry;

typedef enum relmq__on_park { RELMQ__PARK_PASS = 0, RELMQ__PARK_HOLD_KEY } relmq__on_park;

typedef enum relmq__on_error { RELMQ__ERROR_ATTEMPT = 0, RELMQ__ERROR_BY_CAUSE } relmq__on_error;

typedef enum relmq__consumers { RELMQ__CONSUMERS_ONE = 0, RELMQ__CONSUMERS_ALL } relmq__consumers;

typedef struct relmq__binding {
	char *exchange;
	char *routing_key; /* a topic pattern */
} relmq__binding;

typedef enum relmq__isolation_level {
	RELMQ__LEVEL_READ_COMMITTED = 0,
	RELMQ__LEVEL_SERVER,
	RELMQ__LEVEL_REPEATABLE_READ,
	RELMQ__LEVEL_SERIALIZABLE,
	RELMQ__LEVEL_READ_UNCOMMITTED /* no choice of the key, but a server may have it */
} relmq__isolation_level;

enum { RELMQ__ONCE_PER_TEXT_MAX = 1024, RELMQ__COMPARE_MAX = 16 };

typedef struct relmq__consumer_queue {
	char *queue;
	char *name;     /* in message_inbox; never "" after loading */
	char *id_from;  /* see consumer/delivery/identity.h; "": nowhere */
	char *key_from; /* see consumer/delivery/identity.h; NULL or "": nowhere */
	char *once_per; /* one part on each line: see consumer/delivery/once_per.h; NULL or "": the queue has none */
	char **compare;
	size_t compare_count;
	int64_t max_attempts;
	int64_t handler_timeout_ms; /* for the answer to one message, or to one SQL statement */
	int64_t outage_limit_ms;
	int64_t concurrency; /* exec, http: the most calls at once; 0: not set */
	int64_t rate;        /* calls in 1000 s at most, over all processes; 0: no limit */
	int on_retry;        /* relmq__on_retry */
	int on_park;         /* relmq__on_park */
	int on_error;        /* relmq__on_error */
	int isolation;       /* relmq__isolation_level */
	char *time_zone;     /* NULL or "UTC", "server", or a value of the server's variable time_zone */
	bool on_retry_unset, on_error_unset;
	int64_t batch_max;  /* 0: not set */
	int consumers;      /* relmq__consumers */
	int64_t partitions; /* 1: none */
	char *undoes;       /* the `queue` of another entry; "": none */
	/* The ladder's keys, for the file only. Programs read the ladder: see relmq__settings_dlx(). */
	char **tiers;
	size_t tier_count;
	int work_queue;
	relmq__binding *bindings;
	size_t binding_count;
	relmq__handler_settings handler;
} relmq__consumer_queue;

typedef enum relmq__written_ids { RELMQ__IDS_UUID = 0, RELMQ__IDS_DERIVED } relmq__written_ids;

typedef struct relmq__consumer_settings {
	int64_t workers, batch_max;
	bool workers_unset;
	int64_t prefetch;      /* 0: see relmq__settings_prefetch() */
	int64_t batch_time_ms; /* a batch is cut when its handlers took this long */
	int64_t lease_ms;      /* of a message at an external handler, or of a held key */
	int64_t shutdown_timeout_ms;
	int64_t memory_bytes;       /* of payloads that wait in memory; the others wait in a file */
	char *spill_directory;      /* of the file for payloads that exceed memory_bytes */
	int64_t inbox_retention_ms; /* 0: for ever */
	int64_t parking_age_ms;
	int64_t renew_after_ms;
	int64_t report_interval_ms;
	int64_t stats_interval_ms; /* 0: no statistics in the log */
	int written_ids;           /* relmq__written_ids */
	relmq__consumer_queue *queues;
	size_t queue_count;
} relmq__consumer_settings;

typedef enum relmq__queue_ownership { RELMQ__QUEUE_OWN = 0, RELMQ__QUEUE_FOREIGN } relmq__queue_ownership;

typedef struct relmq__dlx_queue {
	char *queue;
	char **tiers; /* the delays before retries, as written: "5s", "30s", "5m" */
	size_t tier_count;
	int work_queue; /* relmq__queue_ownership */
	/* Not keys of the file: loading copies these two from the queue's entry in consumer.queues. */
	int consumers;      /* relmq__consumers */
	int64_t partitions; /* 0 or 1: none */
} relmq__dlx_queue;

typedef struct relmq__dlx_settings {
	relmq__dlx_queue *queues;
	size_t queue_count;
} relmq__dlx_settings;

typedef enum relmq__alert_format {
	RELMQ__ALERT_JSON = 0,
	RELMQ__ALERT_SLACK,
	RELMQ__ALERT_TEAMS,
	RELMQ__ALERT_PAGERDUTY,
	RELMQ__ALERT_ALERTMANAGER,
	RELMQ__ALERT_DINGTALK,
	RELMQ__ALERT_FEISHU,
	RELMQ__ALERT_WECOM
} relmq__alert_format;

typedef struct relmq__alerts_settings {
	int64_t interval_ms, after_ms, retention_ms;
	char **command; /* program and arguments */
	size_t command_count;
	char *directory; /* of the command; never "" after loading, if there is a command */
	char *url;       /* from the file or from url_file; never printed; "": none */
	char *url_file, *ca_file;
	char *installation; /* "": it has no name */
	int format;         /* relmq__alert_format */
	char *secret;       /* a routing key, or the secret of signatures; "": none */
	char *secret_file;
	const char *url_credential, *secret_credential; /* like mysql.credential */
	int64_t timeout_ms, retry_delay_ms;
	/* Thresholds of the rules. */
	int64_t rows_old_ms, rows_locked_ms, message_stuck_ms, keys_held_ms;
	int64_t window_ms; /* of retrying and latency */
	int64_t retrying_messages, retrying_percent;
	int64_t latency_ms, latency_messages, latency_percent;
	int64_t growing_interval_ms, growing_rises, growing_messages;
	int64_t parked_messages;
	bool scaled_to_zero;
} relmq__alerts_settings;

typedef struct relmq__serve_settings {
	char *host;
	int64_t port; /* 0: any free port */
	char **names;
	size_t name_count;
	char *password_file;
	char *password; /* read from password_file; never printed; "": none */
	char *secret_file;
	char *secret; /* what other services send; never printed; "": they are refused */
	const char *password_credential, *secret_credential; /* like mysql.credential */
	int64_t timeout_ms, cache_ms, retention_ms, action_retention_ms;
	bool actions;
	char *user_header; /* "": the name comes from the login */
} relmq__serve_settings;

enum { RELMQ__SERVICES_MAX = 16, RELMQ__SERVICE_NAME_MAX = 64 };

typedef struct relmq__service_settings {
	char *name, *url; /* after loading, `url` does not end in a slash */
	char *secret_file, *ca_file;
	char *secret;                         /* never printed; "": none */
	const char *secret_from, *credential; /* borrowed: the file or the credential of `secret`, perhaps serve's */
	int64_t timeout_ms;
} relmq__service_settings;

typedef struct relmq__check_side { /* either sql or command */
	char *sql;
	char *server; /* a name in reconcile.servers; "": the section mysql */
	char **command;
	size_t command_count;
	char *directory; /* of the command; never "" after loading, if there is a command */
} relmq__check_side;

typedef struct relmq__check_repair {
	char *sql, *extra_sql; /* "": such findings have no repair */
	int64_t settle_ms;
	bool repeatable;
} relmq__check_repair;

typedef enum relmq__check_only {
	RELMQ__ONLY_ALL = 0,
	RELMQ__ONLY_MISSING,
	RELMQ__ONLY_DIFFERENT,
	RELMQ__ONLY_EXTRA,
	RELMQ__ONLY_TWICE,
	RELMQ__ONLY_EXPECTED /* any finding whose key `expected` has */
} relmq__check_only;

enum { RELMQ__NUMBER_KEYS = 1, RELMQ__NUMBER_VALUES = 2 };

typedef struct relmq__check_settings {
	char *name, *time_zone;
	int64_t every_ms; /* 0: never due and never late */
	int64_t grace_ms, timeout_ms;
	int only;    /* relmq__check_only */
	int numbers; /* RELMQ__NUMBER_KEYS | RELMQ__NUMBER_VALUES */
	relmq__check_side expected, found;
	relmq__check_repair repair;
} relmq__check_settings;

typedef struct relmq__check_server {
	char *name;
	relmq__mysql_settings mysql; /* without its password: see relmq__settings_server_password() */
} relmq__check_server;

typedef struct relmq__reconcile_settings {
	char *spill_directory;
	int64_t retention_ms; /* 0: for ever */
	relmq__check_server *servers;
	size_t server_count;
} relmq__reconcile_settings;

typedef enum relmq__log_format { RELMQ__LOG_TEXT = 0, RELMQ__LOG_JSON } relmq__log_format;

typedef struct relmq__probes_settings {
	char *host;
	int64_t port;
} relmq__probes_settings;

typedef struct relmq__log_settings {
	int level;  /* relmq_log_level */
	int format; /* relmq__log_format */
} relmq__log_settings;

typedef enum relmq__broker { RELMQ__BROKER_RABBITMQ = 0, RELMQ__BROKER_NONE } relmq__broker;

typedef struct relmq__settings {
	int defaults; /* 0: the key is left out; see records/homes/upgrade.h */
	int broker;   /* relmq__broker */
	bool audit;
	relmq__mysql_settings mysql;
	relmq__rabbitmq_settings rabbitmq;
	relmq__publisher_settings publisher;
	relmq__consumer_settings consumer;
	relmq__saga_settings *sagas; /* after loading, each has its queue in consumer.queues */
	size_t saga_count;
	relmq__check_settings *checks;
	size_t check_count;
	relmq__reconcile_settings reconcile;
	relmq__dlx_settings dlx;
	relmq__alerts_settings alerts;
	relmq__serve_settings serve;
	relmq__service_settings *services;
	size_t service_count;
	relmq__probes_settings probes;
	relmq__log_settings log;
} relmq__settings;

#endif
