/* consumer/report/state.h - the reporter's state, for the files of this folder that work on it. */
#ifndef RELMQ_CONSUMER_REPORT_STATE_H
#define RELMQ_CONSUMER_REPORT_STATE_H

#include <pthread.h>

#include "base/queue.h"
#include "base/uuid.h"
#include "consumer/report/tally.h"
#include "mq/topology.h"
#include "records/reports/report_write.h"
#include "settings/settings.h"

enum {
	RELMQ__REPORT_STEPS = 30, /* steps of the window for `recent`, which is exact to one step and one interval */
	/* The longest wait for a broker's answer, and for asking all queues: a silent broker must not let reports
	 * expire. */
	RELMQ__REPORTER_BROKER_MS = 2000,
	RELMQ__REPORTER_STOP_MS = 1000,
};

typedef struct relmq__progress_clock { /* zero at first */
	bool has_work;                 /* set by the reporter: the process has deliveries */
	bool counted;                  /* set by the reporter: the report's last count of ready messages is new */
	uint64_t finished, retried;    /* the report's counts when the queue's row was last written */
	int64_t finished_ms, idle_since_ms;
} relmq__progress_clock;

typedef struct relmq__reported_queue {
	const char *name;     /* points into the queue's entry of `rows` */
	relmq__report report; /* its times are by the monotonic clock */
	relmq__report_counts
	    totals_at[RELMQ__REPORT_STEPS];  /* a ring: the totals at the start of each step of the window */
	relmq__report_partitions partitions; /* from the router, under notes_lock */
	relmq__report_wants wants;           /* from the workers, under notes_lock */
	relmq__report_unacked unacked;       /* from the receiver, under notes_lock */
	_Atomic unsigned highest;
	relmq__progress_clock progress;
	char inbox[UINT8_MAX + 1];
} relmq__reported_queue;

typedef struct relmq__reporter {
	/* Shared with the consumer's threads. */
	relmq__tally *tally;
	relmq__queue *wake, *ended; /* carry no items, only wake-ups */
	atomic_int owners, workers_down;
	atomic_bool stop, has_ended, wants_session;
	atomic_bool has_news;       /* the next turn writes all reports */
	atomic_bool awaits_workers; /* the reporter opens its session once every worker has one */
	atomic_bool is_awaited;     /* a session holds RELMQ__IDLE_LOCK */
	_Atomic int64_t asked_ms;   /* when the reporter began its current write; 0: it is not writing */
	pthread_mutex_t log_lock;
	bool abandoned; /* under log_lock: log nothing, as the application's log callback may be gone */
	pthread_t thread;
	bool started;
	pthread_mutex_t notes_lock;
	char refusal[RELMQ_REASON_SIZE]; /* why a session was refused; "": all threads have one */
	char broker_limit[RELMQ_REASON_SIZE], broker_denial[RELMQ_REASON_SIZE];
	int64_t denied_ms;
	_Atomic int64_t at_limit_ms;

	/* Used by the reporter's thread, or by a worker that lends its session. Either holds `turn` meanwhile. */
	pthread_mutex_t turn;
	relmq__settings servers;
	int64_t interval_ms, step_ms, ready_every_ms, retention_ms;
	relmq__heartbeat heartbeat;
	char id[RELMQ__UUID_SIZE];
	relmq__db db;
	relmq__conn conn;
	int64_t step;               /* the step of the window that the newest entry of `totals_at` is for */
	int64_t ready_at_ms;        /* when the ready messages are counted next */
	int64_t check_passwords_ms; /* see relmq__passwords_check() */
	bool logged, has_rows, without_broker, is_new_session;
	int64_t ahead_ms;        /* the database's clock minus the monotonic clock */
	bool only_shared;        /* this turn writes only the reports of queues with partitions */
	relmq__report_row *rows; /* by index of the queue */
	const char **names;      /* the same, for a statement about many queues */
	size_t queue_count;
	relmq__reported_queue queues[];
} relmq__reporter;

/* The caller of each function below holds r->turn. */

/** Brings each queue's report up to date from the tally and the notes. */
void relmq__reporter_gather(relmq__reporter *r);
relmq__report_sessions relmq__reporter_sessions(relmq__reporter *r);
/** Adds a count of ready messages to each report. */
void relmq__reporter_count_ready(relmq__reporter *r);
/** Writes the queues' clocks of progress and counts. Only an outage is a failure: a row that cannot be written is tried
 *  again next time. */
[[nodiscard]] relmq_code relmq__reporter_write_clocks(
    relmq__reporter *r, relmq__db *db, int64_t lifetime_ms, relmq__error *err);
/** Writes the reports. Returns the time until the next are due. */
int64_t relmq__reporter_store(relmq__reporter *r);
void relmq__reporter_store_last(relmq__reporter *r);

#endif
