/* records/reports/report.h - what one consumer process reports about one queue, and its JSON form. A member named
 * `*_at_ms` is in milliseconds since 1970 by the database's clock; 0: never. Texts are valid UTF-8. */
#ifndef RELMQ_RECORDS_REPORTS_REPORT_H
#define RELMQ_RECORDS_REPORTS_REPORT_H

#include <relmq/consumer.h>

#include "base/fallback.h"
#include "records/queues/layout.h"

enum { RELMQ__READY_SAMPLES = 10, RELMQ__REPORT_NAME_SIZE = 256, RELMQ__VERSION_SIZE = 32, RELMQ__BINDINGS_MAX = 256 };

/* The counters of a queue. One line here gives a counter its member in relmq__report_counts and in the consumer's
 * tally, its member in the JSON, and its part in the sums. Released versions read the JSON by these names, so
 * never rename a counter, and add a new one at the end. */
#define RELMQ__REPORT_COUNTERS(X)                                                                  \
	X(done)                                                                                    \
	X(retried)                                                                                 \
	X(parked)                                                                                  \
	X(duplicates)                                                                              \
	X(keyless)                 /* those of `done` that no key has kept in order */             \
	X(once_per_drops)          /* those of `duplicates` whose step another message had done */ \
	X(once_per_other_payloads) /* those of `once_per_drops` whose payload differed from that message's */

typedef struct relmq__report_counts {
#define X(name) uint64_t name;
	RELMQ__REPORT_COUNTERS(X)
#undef X
	relmq_histogram latency; /* from commit, or from the due time, to the effect; first attempts only */
} relmq__report_counts;

typedef struct relmq__report_failure { /* the last message that was retried or parked */
	int64_t at_ms;
	char msg_id[RELMQ__REPORT_NAME_SIZE];
	char reason[RELMQ_REASON_SIZE];
} relmq__report_failure;

typedef struct relmq__report_incident { /* the last message with some incident, and when that was */
	int64_t at_ms;
	char msg_id[RELMQ__REPORT_NAME_SIZE];
} relmq__report_incident;

enum { RELMQ__REPORT_REPEATS = 8, RELMQ__REPORT_SUCCESSES = 10 };

typedef struct relmq__report_success { /* a message that is done, with what the inbox does not keep of it */
	int64_t at_ms;
	char msg_id[RELMQ__REPORT_NAME_SIZE], key[RELMQ__REPORT_NAME_SIZE], type[RELMQ__REPORT_NAME_SIZE];
} relmq__report_success;

/* A message that waits for a missing table runs at least every 30 s. So a report's database_fault that is older than
 * this has been mended. */
enum { RELMQ__DATABASE_FAULT_MS = 90000 };
/* What the log and `relmq status` say of the incidents id_from_unused and once_per_unused. Each takes the id. */
#define RELMQ__ID_FROM_UNUSED                                                                                     \
	"id_from is not used for message %s, which has an id of its own, so a repeat under a new id takes effect" \
	" again; for one effect for each value, set once_per"
#define RELMQ__ONCE_PER_UNUSED                                                                                     \
	"once_per does not apply to message %s, or to any command or undo of a saga; for one saga for each value," \
	" set once_per on the saga's own queue"

typedef struct relmq__report_sessions {
	int64_t lacking;                       /* threads whose database session the server has refused */
	char refusal[RELMQ_REASON_SIZE];       /* the last such refusal */
	char broker_limit[RELMQ_REASON_SIZE];  /* the broker's recent refusal of a connection; "": none */
	char broker_denial[RELMQ_REASON_SIZE]; /* its recent refusal of the credentials of a thread that publishes */
} relmq__report_sessions;

#define RELMQ__MORE_CONNECTIONS "raise max-connections or max-channels, or use fewer partitions"

typedef enum relmq__cause { /* of a bottleneck */
	RELMQ__CAUSE_NONE = 0,
	RELMQ__CAUSE_WORKERS,     /* messages wait for a worker */
	RELMQ__CAUSE_PREFETCH,    /* the prefetched messages have fewer keys than calls may be open */
	RELMQ__CAUSE_CONCURRENCY, /* messages wait for the end of a call */
	RELMQ__CAUSE_OVERLOAD,    /* like CONCURRENCY, while an overloaded service gets fewer calls */
	RELMQ__CAUSE_RATE,        /* messages wait for the queue's rate */
	RELMQ__CAUSE_PAUSE,       /* the handler has paused the queue */
	RELMQ__CAUSE_REFUSAL      /* like PAUSE, because the service refuses the caller */
} relmq__cause;

extern const char *const relmq__cause_names[RELMQ__CAUSE_REFUSAL + 1];

typedef struct relmq__report_bottleneck { /* what holds the queue back */
	relmq__cause cause;
	int64_t for_ms;
	int64_t limit;                  /* `workers`, the prefetch or `concurrency`; else 0 */
	int64_t allowed;                /* how much of the limit may be used now */
	char reason[RELMQ_REASON_SIZE]; /* of a pause */
} relmq__report_bottleneck;

typedef struct relmq__report_partitions {
	/* The process's setting `partitions`. 0: the process does not follow the layout, because it has only just
	 * started. While such a report is live, the queue's other processes go back to no partitions. */
	int64_t wanted;
	bool routes;                /* the work queue delivers to this process, and its messages go to the router */
	relmq__partition_set owned; /* the partitions that are assigned to this process */
	relmq__partition_set subscribed;
	relmq__partition_set active;     /* subscriptions that have had a delivery, and so are no standbys */
	relmq__partition_set refusing;   /* partitions that are full or missing: messages wait in this router */
	char trouble[RELMQ_REASON_SIZE]; /* why the router or a resize cannot go on, and what to do; "": nothing */
	int64_t trouble_ms;              /* how long `trouble` has lasted */
} relmq__report_partitions;

typedef struct relmq__report_wants { /* what the process needs the queue's other processes to know */
	char vhost[RELMQ__REPORT_NAME_SIZE], inbox[RELMQ__REPORT_NAME_SIZE];
	int64_t prefetch; /* 0: the process has only just started, and the whole struct is zero */
	bool holds_keys;
	bool without_broker;          /* the process's configuration has "broker": "none" */
	int64_t unacked_count;        /* unacknowledged deliveries */
	bool failing;                 /* the process's last calls have failed, so no other steps down for it */
	bool holds_commands;          /* a saga's commands wait, because the outbox has another virtual host */
	int64_t stopped_for_us;       /* since_us of the pause by hand for which the process has stopped; or 0 */
	char note[RELMQ_REASON_SIZE]; /* why the process does not do what its configuration says; "": it does */
} relmq__report_wants;

/* The named lock that `relmq run --until-idle` holds. Meanwhile, consumers with a broker report at this interval. */
#define RELMQ__IDLE_LOCK "CONCAT('relmq.idle.', CRC32(DATABASE()))"
enum { RELMQ__IDLE_REPORT_MS = 50 };
/* Each such consumer holds one of these named locks, which shows that it runs even if its report was deleted. The
 * format takes the lock's number. */
#define RELMQ__RUNNING_LOCK "CONCAT('relmq.running.', CRC32(DATABASE()), '.%d')"
enum { RELMQ__RUNNING_LOCKS = 32 };

typedef struct relmq__report_unacked { /* the process's unacknowledged deliveries, for the audit */
	int64_t at_ms;                 /* when the receiver looked at them; 0: not yet */
	int64_t steady_ms;             /* how long it had then neither subscribed nor given a delivery back */
	int64_t oldest_us;             /* the earliest time at which one was written or due; 0: none is from a relay */
	/* One that is from a relay and has no priority came from the work queue, or from these partitions. So the broker
	 * has delivered all that this queue got before oldest_us. */
	bool in_order;
	relmq__partition_set partitions_in_order;
	int64_t changes; /* rises when the process gets or finishes any delivery, and when it opens a channel */
	bool is_idle;    /* it has finished all that the broker had sent it by at_ms; set only under RELMQ__IDLE_LOCK */
} relmq__report_unacked;

typedef struct relmq__report {
	char host[RELMQ__REPORT_NAME_SIZE];
	int64_t pid, started_at_ms;
	char version[RELMQ__VERSION_SIZE]; /* "" before 0.6.0; report_write.c sets this member and the next three */
	int64_t additions;                 /* how many additions of the schema that version has */
	int64_t log_dropped;               /* lines of the whole process's log */
	relmq__fallbacks fallbacks;        /* of the whole process */
	bool subscribed;
	relmq__report_counts total;
	relmq__report_counts recent;                              /* within alerts.window */
	relmq__report_success successes[RELMQ__REPORT_SUCCESSES]; /* newest first; none before 0.7.0 */
	relmq__report_failure failure;
	relmq__report_incident ended;                          /* a message whose handler ended the transaction */
	relmq__report_incident repeats[RELMQ__REPORT_REPEATS]; /* messages that may take effect twice; newest first */
	relmq__report_incident id_from_unused;  /* the process's first message whose own id overruled id_from */
	relmq__report_incident once_per_unused; /* its first command or undo of a saga, if the queue has once_per */
	relmq__report_failure uncertain; /* the last message that is done, but may have had a wrong or partial effect */
	relmq__report_failure database_fault; /* the last message whose statement failed through no fault of its own */
	relmq__report_sessions sessions;
	relmq__report_bottleneck bottleneck;
	int64_t batch_gain_percent; /* how much faster batches would make a queue that is behind without them; or 0 */
	relmq__report_partitions partitions;
	relmq__report_wants wants;
	relmq__report_unacked unacked;
	relmq__report_incident overtaken;    /* a message that the broker delivered after a later one of its key */
	int64_t ready[RELMQ__READY_SAMPLES]; /* counts at each alerts.growing_interval, oldest first; -1: not known */
	size_t ready_count;
	int64_t longest_ms; /* how long a worker had had `longest_id` at the time of the report; 0: no delivery */
	char longest_id[RELMQ__REPORT_NAME_SIZE];
	int64_t timeout_ms; /* of an external handler's call; else 0 */
	int64_t rate;       /* the queue's setting `rate`, in thousandths */
	bool heeds_pauses;  /* the process is a coordinator whose sagas wait for a paused queue; for 0.7.0 */
	size_t binding_count;
	uint32_t bindings[RELMQ__BINDINGS_MAX]; /* of the process's file, as relmq__binding_checksum() */
	char config[RELMQ__FINGERPRINT_SIZE];   /* relmq__settings_fingerprint() of the queue */
} relmq__report;

/** Adds an incident to the list, which keeps the newest incidents and each message only once. */
void relmq__report_add_repeat(relmq__report_incident all[RELMQ__REPORT_REPEATS], const relmq__report_incident *repeat);
void relmq__report_counts_add(relmq__report_counts *to, const relmq__report_counts *more);
void relmq__report_counts_subtract(relmq__report_counts *from, const relmq__report_counts *earlier);
/** Adds what outlives a process: its totals, and its last successes, failure, incidents and backlog if newer. */
void relmq__report_add_lasting(relmq__report *sum, const relmq__report *r);
/** Copies any bytes as valid UTF-8, cut to `size`. */
void relmq__report_copy_text(char *to, size_t size, const char *bytes);

/** New JSON text, to be freed; NULL: out of memory. */
char *relmq__report_to_json(const relmq__report *r);
/** A member that is missing or malformed reads as zero. False: out of memory. */
bool relmq__report_from_json(relmq__report *r, const char *text);

#endif
