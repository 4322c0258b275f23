/* admin/health/inspect/snapshot.h - the facts of one inspection of database and broker. Each part is known or not
 * known.
 *
 * An inspection changes no row and removes no message. A snapshot owns its memory, except for the settings, and any
 * number of threads may read it. Texts come from users: escape them before showing them. */
#ifndef RELMQ_ADMIN_HEALTH_INSPECT_SNAPSHOT_H
#define RELMQ_ADMIN_HEALTH_INSPECT_SNAPSHOT_H

#include <jansson.h>

#include "admin/checks/result.h"
#include "admin/health/inspect/durability.h"
#include "admin/health/inspect/locks.h"
#include "admin/health/inspect/policies.h"
#include "admin/health/inspect/route.h"
#include "admin/lookup/sagas.h"
#include "base/fallback.h"
#include "records/actions/action_table.h"
#include "records/homes/broker_row.h"
#include "records/homes/home.h"
#include "records/homes/vhost.h"
#include "records/losses/loss.h"
#include "records/queues/queue_row.h"
#include "records/reports/report_read.h"
#include "records/routes/bindings.h"
#include "records/waiting/deferred_state.h"
#include "schema/compare.h"
#include "settings/hosts.h"
#include "settings/settings.h"

enum {
	RELMQ__UNCOUNTED = -1,     /* a count that is not known */
	RELMQ__ROWS_SAMPLED = 1000 /* rules read this many rows of one kind, so this count means "or more" */
};

typedef struct relmq__known {
	bool known;
	char why[640]; /* one line, when the part is not known */
} relmq__known;

typedef struct relmq__name {
	char text[256]; /* any bytes, and a NUL after them */
	size_t len;
} relmq__name;

typedef struct relmq__seen_relay {
	relmq__name owner;
	int64_t shards;
	json_t *report; /* see publisher/store/report.c; NULL: none yet */
} relmq__seen_relay;

typedef struct relmq__seen_relays {
	relmq__known part;        /* not known while the database is read-only: no relay can renew its row then */
	relmq__seen_relay *items; /* the relays that renew their row */
	size_t count;
	int64_t free_shards;
	int64_t unrenewed_shards; /* free shards whose lease no relay renews, although it has not expired */
	int64_t unrenewed_us;     /* until the last unrenewed lease expires */
	int64_t expired_us;       /* when the row of the last relay expired, or will; 0: that relay stopped cleanly */
	relmq__vhost_record vhost;
} relmq__seen_relays;

/** A live process in one role. `relmq run` has all three. */
typedef struct relmq__seen_process {
	const char *role; /* "consumer", "relay" or "serve" */
	bool has_report;
	char host[RELMQ__REPORT_NAME_SIZE], version[RELMQ__VERSION_SIZE]; /* "": not reported */
	int64_t pid, additions;                                           /* 0: not reported */
	int64_t log_dropped;                                              /* lines, since the process started */
	relmq__fallbacks fallbacks;
} relmq__seen_process;

/** The failed, or the abandoned, rows of one destination; or the rows of the keys whose first row goes there. */
typedef struct relmq__seen_destination {
	relmq__name exchange, routing_key;
	relmq__name msg_id; /* of one of the rows; empty in `holders` */
	int64_t rows, since_us;
	char reason[320];
	bool has_delay; /* one of the rows has an x-delay that the delayed-message plugin would obey */
	/* Only for the snapshot's `holders`: */
	bool failed;            /* the first rows are FAILED, and not PENDING */
	int64_t keys;           /* not counting rows without a key */
	int64_t waiter, holder; /* the id of one row that waits, and of its key's first row; 0: no row waits */
} relmq__seen_destination;

typedef struct relmq__seen_rows {
	relmq__known part;
	relmq__seen_destination *items;
	size_t count;
	bool capped; /* there may be more rows and destinations */
} relmq__seen_rows;

enum { RELMQ__ROUTES_MAX = 64 };

/** A destination whose messages the broker has returned, and what the broker's bindings say of it. */
typedef struct relmq__seen_route {
	relmq__name exchange, routing_key;
	bool any_key; /* stands for all routing keys of the exchange */
	relmq__broker_route route;
} relmq__seen_route;

/** The rows that one table has for one queue, with the oldest as an example. */
typedef struct relmq__seen_messages {
	relmq__known part;
	int64_t count, since_us;
	relmq__name msg_id, key;
	char reason[320];
} relmq__seen_messages;

typedef enum relmq__queue_state {
	RELMQ__QUEUE_UNKNOWN = 0,
	RELMQ__QUEUE_COUNTED, /* `ready` and `consumers` are valid */
	RELMQ__QUEUE_MISSING,
	RELMQ__QUEUE_NO_LEADER
} relmq__queue_state;

typedef struct relmq__broker_queue {
	char name[256];
	relmq__queue_state state;
	int64_t ready, consumers; /* or RELMQ__UNCOUNTED */
	char why[640];            /* for RELMQ__QUEUE_UNKNOWN */
	bool slow;                /* the counts are not known, because the leader was slow */
	bool down;                /* the counts are not known, because the queue's node or process is down */
	bool exists;              /* the broker has said that the queue exists, whatever `state` is */
} relmq__broker_queue;

typedef struct relmq__seen_partition {
	relmq__broker_queue queue;
	const relmq__process_report *holder; /* its active consumer, or else its owner; NULL: no report has either */
} relmq__seen_partition;

typedef struct relmq__seen_deferred {
	int64_t count;  /* sampled */
	int64_t due_us; /* the earliest next attempt; 0: none */
} relmq__seen_deferred;

typedef struct relmq__amount {
	int64_t count;
	bool cut; /* there may be more */
} relmq__amount;

/** A queue's messages in message_deferred. */
typedef struct relmq__deferred_counts {
	relmq__known part;
	relmq__amount of[RELMQ__DEFERRED_PLACEHOLDER + 1];
	relmq__amount behind_parked; /* those of the held messages that wait behind a placeholder */
	int64_t failing_us;          /* the earliest time from which outage_limit counts for a message; 0: none */
	bool in_outage;              /* a message waits for the service, or probes it */
	bool waits_at_no_cost;       /* one of those does not merely wait for the retry after a counted attempt */
	bool estimated;              /* not all first rows were read, so some rows may be in another state */
	bool may_hide_work;          /* a row that is not counted as due needs a consumer, or that is not ruled out */
} relmq__deferred_counts;

typedef struct relmq__seen_progress {
	int64_t finished_us, waiting_us; /* the clock in the queue's row; 0: not set */
	bool seen_waiting;               /* a consumer has just seen work wait */
	bool has_orphans;
	relmq__seen_deferred deferred;
	relmq__seen_deferred orphans; /* rows of message_deferred under an inbox name that no known queue uses */
} relmq__seen_progress;

typedef struct relmq__seen_bindings {
	bool expected;     /* the queue should have bindings */
	relmq__known part; /* not known: more may be missing */
	size_t missing;
	const relmq__queue_binding *first; /* the first missing binding; or NULL */
	char flaw[RELMQ__FLAW_SIZE];       /* of the first binding that its exchange's type does not suit; or "" */
	bool flaw_loses;                   /* that binding matches no event */
} relmq__seen_bindings;

typedef struct relmq__seen_home {
	relmq__known part;
	relmq__home seen;
	int64_t strangers; /* if above 0, the number of consumers that do not report to this database */
	char hosts[200];   /* the hosts of all the queue's consumers, from the management API */
} relmq__seen_home;

/** A queue's row of relmq_audit. */
typedef struct relmq__seen_audit {
	relmq__known part;          /* not known: whether messages that were sent after `until_us` are missing */
	int64_t began_us, until_us; /* what was sent in this span is accounted for, or `missing`; until_us 0: none */
	int64_t missing;            /* or RELMQ__UNCOUNTED */
	int64_t first_us, last_us;  /* when the missing messages were sent */
	int64_t unjudged;           /* not found, but may rightly be gone, or forgotten */
	int64_t looked_us;          /* the end of the last round, or else the audit's beginning; 0: there is no row */
	int64_t stalled_us;         /* since when the rounds meet `obstacle`; 0: they do not */
	bool is_running;            /* the last round is recent */
	char obstacle[320];         /* of the last round */
	char examples[800];
	char service[RELMQ__SERVICE_NAME_MAX + 1]; /* that consumes the queue; "": this database does */
} relmq__seen_audit;

/** One of `services`. An inspection does not ask it: the caller fills this in, by relmq__service_seen(). */
typedef struct relmq__seen_service {
	enum { RELMQ__SERVICE_UNASKED, RELMQ__SERVICE_NO_SECRET, RELMQ__SERVICE_ANSWERS, RELMQ__SERVICE_FAILS } answers;
	char why[200]; /* it fails; continues "it" */
} relmq__seen_service;

/** A work queue. One that the configuration does not name has neither `consumer` nor `ladder`. */
typedef struct relmq__seen_queue {
	const char *name, *inbox;
	const relmq__queue_row *row; /* NULL: none, or that of another virtual host */
	relmq__seen_progress progress;
	relmq__deferred_counts deferred;
	const relmq__consumer_queue *consumer; /* NULL: only in dlx.queues */
	const relmq__dlx_queue *ladder;        /* NULL: only in consumer.queues */
	relmq__broker_queue work, parking;
	relmq__seen_partition *partitions; /* all that are consumed, also those beyond the layout's count */
	unsigned partition_count;
	relmq__layout layout;              /* `count` is 0 while it is not known */
	int64_t ready;                     /* in the work queue and its partitions; or RELMQ__UNCOUNTED */
	int64_t consumers;                 /* of the work queue, with those that stand by; or RELMQ__UNCOUNTED */
	relmq__seen_messages parked;       /* message_parked, not yet replayed */
	relmq__seen_messages held;         /* message_deferred: the key that is held longest; the count is 0 or 1 */
	relmq__seen_messages passed_retry; /* with "hold_key": a retry that has a key, but does not hold it */
	/* The queue is idle, and it is not its turn (turns.c). So `policies`, `bindings` and the broker's part of `home`
	 * are those of an earlier inspection, and no empty queue of its ladder was asked whether it has a leader. */
	bool rests;
	/* A check has got no answer, so the queue does not rest in the next inspection. */
	bool is_half_checked;
	bool is_pausing; /* it is paused by hand, and its consumers are not known to have stopped */
	relmq__policy_check policies;
	char refused_declaration[320]; /* without the management API: how a queue's arguments differ; or "" */
	relmq__seen_bindings bindings;
	relmq__seen_home home;
	relmq__seen_audit audit;             /* only if relmq__is_audited() */
	const relmq__queue_report *report;   /* NULL: no consumer has reported the queue */
	const relmq__process_report *router; /* NULL: no process reports that it routes */
} relmq__seen_queue;

/** The sagas of one kind. */
typedef struct relmq__seen_kind {
	char name[RELMQ__SAGA_NAME_MAX + 1];
	int64_t stuck, overdue; /* numbers of sagas, among at most RELMQ__ROWS_SAMPLED rows each */
	relmq__sagas examples;  /* the oldest stuck sagas, and then the oldest overdue one */
	/* By state, and counted with relmq__counts. DONE and UNDONE: only those that ended in the last hour. */
	int64_t counts[RELMQ__SAGA_UNDONE + 1];
} relmq__seen_kind;

typedef struct relmq__seen_kinds {
	relmq__known part;
	relmq__seen_kind *items;
	size_t count;
	bool capped; /* there may be more kinds, or more overdue sagas of any kind */
} relmq__seen_kinds;

/** Adopted tables that have one kind of problem. */
typedef struct relmq__seen_adoptions {
	relmq__known part;
	struct relmq__seen_adoption {
		char table[400], command[2048], details[640];
		int64_t since_us;
		bool if_old; /* a problem only after alerts.rows_old */
		/* Whether the problem is a standstill: never, once it has lasted alerts.rows_old, or at once. */
		enum relmq__adoption_flow { RELMQ__ROWS_MOVE, RELMQ__ROWS_WAIT, RELMQ__ROWS_STOPPED } flow;
	} items[8];
	size_t count;
	char incomplete_reason[512]; /* why there may be more; or "" */
} relmq__seen_adoptions;

/** A check that the configuration names. Its result is the newest run that compared both sides to their ends. */
typedef struct relmq__seen_check {
	const relmq__check_settings *settings;
	relmq__known part;
	bool compared; /* there is a result; without one, all numbers are RELMQ__UNCOUNTED */
	bool differs, late;
	bool shrunk; /* a side had less than half of its usual rows, and that was not accepted */
	int64_t ended_us, age_us, took_us;
	int64_t differs_since_us; /* for `differs`: the end of the first such run after the last equal one */
	int64_t deadline_us;      /* the check is late after this time; -1: never */
	int64_t expected_rows, found_rows, repaired, keys[RELMQ__CHECK_KINDS];
	bool failed;      /* the newest run gave no result */
	char error[1024]; /* of the failed run. May quote users' rows: only for `relmq status` */
} relmq__seen_check;

extern const char *const relmq__seen_check_kinds[RELMQ__CHECK_KINDS];

/** Counts of whole tables. Together they have half a second; each can be RELMQ__UNCOUNTED. The history, which is the
 *  SENT rows and the inbox, is counted up to RELMQ__ROWS_SAMPLED rows, and estimated beyond. */
typedef struct relmq__counts {
	int64_t outbox[5]; /* by status; named by relmq__outbox_states */
	int64_t held_keys; /* keys that failed rows of the outbox hold */
	int64_t inbox[2];  /* done, processing */
	int64_t deferred, deferred_keys;
	int64_t parked[2]; /* in message_parked: waiting, replaying */
	char error[320];   /* why a count failed, other than for lack of time; or "" */
	bool sent_is_estimated;
	bool inbox_is_estimated; /* and the count of processing ids is a lower bound */
} relmq__counts;

/** Whether a server has answered, and refused the inspection's login. */
typedef struct relmq__seen_login {
	bool is_refused;
	bool blames_file;   /* the server has refused a password that a file holds */
	int64_t file_age_s; /* since that file was written */
} relmq__seen_login;

typedef struct relmq__snapshot {
	const relmq__settings *settings;
	int64_t clock_us; /* since 1970, by the database's clock; without a database by this machine's */

	relmq__known database;    /* known: a session was opened */
	relmq__hosts database_at; /* the server of that session, or the last that was tried */
	bool read_only;
	relmq__seen_login database_login, broker_login;
	bool no_session; /* the server or the account has reached its limit of sessions */
	struct {
		relmq__known part; /* not known on a read-only server, which takes no commits */
		relmq__unsafe_settings unsafe;
		char unfit[320]; /* why `relmq setup` would refuse this server; or "" */
	} durability;
	bool wrong_schema;
	relmq__known schema; /* known: `differences` is valid */
	relmq__differences differences;
	bool tables_differ;         /* a difference is why `tables` is not known */
	relmq__known tables;        /* known: the schema fits, and the next two ages are valid */
	int64_t oldest_ready_us;    /* -1: no row is ready */
	int64_t oldest_deferred_us; /* -1: no message is deferred */
	int64_t oldest_unheld_us;   /* sought only while rows are old and some may be held; or -1 */
	relmq__counts counts;
	relmq__seen_relays relays;
	relmq__seen_rows failed, abandoned;
	relmq__seen_rows holders; /* sought only while rows have failed, or a destination is paused */
	relmq__seen_kinds sagas;
	relmq__seen_adoptions unfinished, broken, stalled;
	struct {
		relmq__known part;
		size_t count;
		relmq__seen_action oldest;
	} cut_short; /* actions */
	struct {
		relmq__known part;
		int64_t count, since_us;
		const char *recipient; /* "url" or "command", whichever has more late alerts */
	} undelivered;                 /* alerts */
	relmq__seen_check *checks;
	size_t check_count;
	int64_t locked_id; /* the row that `lock_holder` is about; 0: none */
	relmq__lock_holder lock_holder;
	relmq__known layouts;
	bool layouts_unreadable;  /* the table is missing, or this account may not read it */
	relmq__known reports;     /* of consumers; not known while the database is read-only */
	relmq__reports consumers; /* of all queues. The totals are there also while the database is read-only */
	struct {
		relmq__known part;          /* not known: there may be more */
		relmq__seen_process *items; /* sorted by role and version */
		size_t count;
	} processes;

	struct { /* which broker the outbox uses */
		relmq__known part;
		relmq__broker_row row;
		int64_t changed_us; /* 0: there is no row */
	} choice;
	bool uses_lists; /* messages wait in message_deferred: there is no broker, or lists of that time are left */

	relmq__known broker;     /* known: a connection was opened, or there is no broker */
	unsigned broker_version; /* of the node that was asked, as relmq__conn_version() */
	struct {
		relmq__seen_route *items; /* only with the management API, and at most RELMQ__ROUTES_MAX */
		size_t count;
	} routes;
	relmq__seen_queue *queues;
	size_t queue_count;
	size_t next_turn;           /* the index of the queue at which the next inspection's turns begin */
	relmq__seen_queue **others; /* queues that only the database names */
	size_t other_count;
	struct { /* the queues of other services in relmq_audit; each has only `name` and `audit` */
		relmq__known part;
		relmq__seen_queue *items;
		size_t count;
	} remote;
	bool audit_unreadable; /* relmq_audit is missing, or this account may not read it */
	relmq__seen_service services[RELMQ__SERVICES_MAX];
	int64_t unread_since_us; /* since when each inspection of a `relmq serve` has failed to read a fact; or 0 */
	relmq__queue_rows rows;
	relmq__bindings bindings; /* if `all_bindings` is not known, only those of the configuration */
	relmq__known all_queues, progress, all_losses, all_bindings;
	relmq__losses losses;
	int64_t began_ms; /* by the monotonic clock */
} relmq__snapshot;

/** A snapshot without facts, with the queues and checks of `s`, which must outlive it. NULL: out of memory. */
relmq__snapshot *relmq__snapshot_new(const relmq__settings *s);
void relmq__snapshot_free(relmq__snapshot *snapshot);
/** Adds a queue that only the database names. `row` may be NULL. False: out of memory. */
bool relmq__snapshot_add_other(relmq__snapshot *s, const char *name);
/** The configured queues, and then the others; NULL after the last. */
relmq__seen_queue *relmq__snapshot_queue(const relmq__snapshot *s, size_t index);

/** What the broker's bindings say of a destination; NULL: they were not asked. `routing_key` NULL: the whole
 *  exchange. */
const relmq__broker_route *relmq__snapshot_route(
    const relmq__snapshot *s, const char *exchange, const char *routing_key);

/** Without a broker, `work`, `ready` and `consumers` of each queue come from its lists and reports. */
static inline bool relmq__without_broker(const relmq__snapshot *s)
{
	return s->settings->broker == RELMQ__BROKER_NONE;
}

static inline const char *relmq__at_least(relmq__amount a)
{
	return a.cut ? "at least " : "";
}

/** How many rows of message_deferred wait because of a failure: their own, their key's, or the service's. */
static inline relmq__amount relmq__seen_delayed(const relmq__seen_queue *q)
{
	const relmq__amount *of = q->deferred.of, *a = &of[RELMQ__DEFERRED_RETRYING], *b = &of[RELMQ__DEFERRED_SERVICE],
	                    *c = &of[RELMQ__DEFERRED_HELD];
	return (relmq__amount){ q->deferred.part.known ? a->count + b->count + c->count : RELMQ__UNCOUNTED,
		a->cut || b->cut || c->cut };
}

/** How many rows of message_parked wait for the queue. */
static inline relmq__amount relmq__seen_parked(const relmq__seen_queue *q)
{
	return (relmq__amount){ q->parked.part.known ? q->parked.count : RELMQ__UNCOUNTED,
		q->parked.count >= RELMQ__ROWS_SAMPLED };
}

/** NULL: the queue is not paused by hand. */
static inline const relmq__hand_pause *relmq__seen_pause(const relmq__seen_queue *q)
{
	return q->row != NULL && q->row->pause.since_us != 0 ? &q->row->pause : NULL;
}

/** A time, or the end of the queue's last pause by hand if that is later: waiting counts from there. */
static inline int64_t relmq__seen_unpaused_us(const relmq__seen_queue *q, int64_t since_us)
{
	return q->row != NULL && q->row->pause.resumed_us > since_us ? q->row->pause.resumed_us : since_us;
}

/** Does the router send messages to this partition? */
static inline bool relmq__seen_partition_in_use(const relmq__seen_queue *q, unsigned partition)
{
	return q->layout.count > 1 && partition < q->layout.count;
}

/** Is the partition worth showing? One that is left from a larger number is not, while it is empty. */
bool relmq__seen_partition_matters(const relmq__seen_queue *q, unsigned partition);
/** Is any partition worth showing, or does a resize run? */
bool relmq__seen_partitioned(const relmq__seen_queue *q);

typedef struct relmq__layout_text {
	char text[64];
} relmq__layout_text;

/** Such as "8 partitions" or "resizing from 8 to 4 partitions". */
relmq__layout_text relmq__seen_layout(const relmq__seen_queue *q);

/** The process's version, or a few words in its place. */
const char *relmq__seen_version(const relmq__seen_process *p);
/** How many processes from this index on have the same role and version; 0 after the last process. */
size_t relmq__seen_alike(const relmq__snapshot *s, size_t first);

/** A number in a relay's report, such as ("stats", "confirmed"); -1 when the report lacks it. */
static inline int64_t relmq__seen_relay_number(const relmq__seen_relay *relay, const char *group, const char *name)
{
	const json_t *value = json_object_get(json_object_get(relay->report, group), name);
	return json_is_integer(value) ? json_integer_value(value) : -1;
}

/* --- progress.c ------------------------------------------------------------------------------ */

/* With `at_worst`, the next two functions use no fact from the broker, and assume that the queue has messages and
 * consumers there. */

/** A process that has stopped reporting and seems to be still subscribed, or NULL. */
const relmq__process_report *relmq__silent_consumer(
    const relmq__snapshot *s, const relmq__seen_queue *q, bool at_worst);
/** Since when work has waited and nothing was finished; not before the snapshot's clock if nothing waits. */
int64_t relmq__standstill_since_us(const relmq__snapshot *s, const relmq__seen_queue *q, bool at_worst);
int64_t relmq__standstill_limit_ms(const relmq__snapshot *s, const relmq__seen_queue *q);
/** Counts the queue's messages in all places, and appends a text such as "3 ready, 2 parked". */
int64_t relmq__seen_waiting(const relmq__snapshot *s, const relmq__seen_queue *q, relmq__buf *text);

/* --- due.c ----------------------------------------------------------------------------------- */

/** The messages that need a consumer now, in the broker and in the database; or RELMQ__UNCOUNTED. 0 while the queue is
 *  paused by hand. At least 1 if a consumer has other work, or may have. */
int64_t relmq__seen_due(const relmq__snapshot *s, const relmq__seen_queue *q);

/* --- audit.c --------------------------------------------------------------------------------- */

static inline bool relmq__is_consumed_here(const relmq__seen_queue *q)
{
	return q->consumer != NULL || q->report != NULL;
}

/** Does the audit cover the queue? It needs the consumers' tables, and so a queue that this database consumes. */
static inline bool relmq__is_audited(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	return s->settings->audit && relmq__is_consumed_here(q);
}

/** The queue of that name that this database consumes, or NULL. */
const relmq__seen_queue *relmq__consumed_queue(const relmq__snapshot *s, const char *name);
/** Like relmq__snapshot_queue(), and then the queues of other services. */
const relmq__seen_queue *relmq__own_or_remote_queue(const relmq__snapshot *s, size_t index);
/** The next queue that is audited: first those of this database, then those of other services. `*at` starts as 0. */
const relmq__seen_queue *relmq__next_audited(const relmq__snapshot *s, size_t *at);

/* Why nothing is known of an audit. */
#define RELMQ__NO_AUDIT_RUNS    "no audit runs: start `relmq serve` and read its log, or run `relmq audit`"
#define RELMQ__AUDIT_UNREADABLE "relmq_audit cannot be read: run `relmq setup`, and check the account's rights"

/* --- inspect.c ------------------------------------------------------------------------------- */

typedef enum relmq__counting {
	RELMQ__COUNT_NOTHING,
	RELMQ__COUNT_FOR_SERVE, /* leaves out the inbox and the lists, which only `relmq status` shows */
	RELMQ__COUNT_ALL
} relmq__counting;

/** Inspects database and broker side by side, on connections of its own. Blocks for their time-outs at most. No rule
 *  needs what `counting` adds. `before` is the last snapshot of the same configuration, which spares idle queues the
 *  costly checks; with NULL, all is checked. `s` must outlive the result. NULL: out of memory. */
relmq__snapshot *relmq__snapshot_take(
    const relmq__settings *s, relmq__counting counting, const relmq__snapshot *before);

#endif
