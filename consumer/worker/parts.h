/* consumer/worker/parts.h - what the files of this folder offer each other, from the lowest file upwards. */
#ifndef RELMQ_CONSUMER_WORKER_PARTS_H
#define RELMQ_CONSUMER_WORKER_PARTS_H

#include "base/outage.h"
#include "consumer/admission/deferred.h"
#include "consumer/external/external.h"
#include "consumer/failure/recorder.h"
#include "consumer/threads/mailboxes.h"
#include "consumer/transaction/transaction.h"
#include "consumer/worker/purge.h"
#include "consumer/worker/worker.h"
#include "consumer/worker/worker_queue.h"
#include "dlx/risk/risk.h"

/* --- layout.c -------------------------------------------------------------------------------- */

/* Decides whether a worker may run a delivery that came straight from its work queue. It may not if the queue has
 * partitions, where earlier messages of the key could wait. Uses the worker's own session, so a queue without
 * partitions needs no further session, and at most one statement a second. */

/** Reads the layouts of all queues. Call now and then also without deliveries: partitions may hold a backlog. */
[[nodiscard]] relmq_code relmq__worker_read_layouts(const relmq__worker_env *e, relmq__db *db, relmq__error *err);
/** Call before running deliveries of one queue. If they may not run, the queue's deliveries go back to the receiver. */
[[nodiscard]] relmq_code relmq__worker_check_layout(
    const relmq__worker_env *e, relmq__db *db, relmq_delivery *const *ds, size_t n, bool *may_run, relmq__error *err);
/** True if the worker must give the delivery back to the receiver, which passes it to the router. */
bool relmq__worker_must_return(const relmq__worker_env *e, const relmq_delivery *d);

/* --- upkeep.c -------------------------------------------------------------------------------- */

/* What one worker does between its turns: it reads the database's clock and the layouts, and purges. */

typedef struct relmq__upkeep {
	const relmq__worker_env *env;
	int64_t clock_ms; /* when to read the database's clock again */
	relmq__worker_purge purge;
} relmq__upkeep;

void relmq__upkeep_init(relmq__upkeep *u, const relmq__worker_env *e);
void relmq__upkeep_free(relmq__upkeep *u);

/** Reads the clock or purges a page, if due. RELMQ_EDB: the session is unusable. A skipped table is no error. */
[[nodiscard]] relmq_code relmq__upkeep_tick(relmq__upkeep *u, relmq__db *db, relmq__error *err);
/** The time until relmq__upkeep_tick() has something to do. */
int64_t relmq__upkeep_wait_ms(const relmq__upkeep *u);

/* --- outcome.c ------------------------------------------------------------------------------- */

/* How a delivery leaves its worker: back to the receiver or the key scheduler, or first to the failure publisher.
 * Records failures in message_failure. Knows no handler. */

typedef struct relmq__outcomes {
	relmq__work_queue *queues;
	relmq__mailboxes *mailboxes;
	relmq__totals *stats;
	relmq__worker *worker;
	relmq__worker_queue *queue;
	relmq__deferred deferred;
	relmq__recorder recorder;
	relmq__failure_list recovered; /* messages that are done after a failure, for message_failure */
	relmq__failure_list replayed;  /* replays that are done at their first attempt, likewise */
	int64_t record_at_ms;          /* when a busy worker writes the two lists */
	bool receiver_needs_wake;      /* deliveries were given back, and the receiver is not woken yet */
	bool scheduler_needs_wake;     /* a retry is due soon, and the key scheduler may not be polling for it */
	bool effects;                  /* a message was committed in this turn */
	uint64_t uncommitted;          /* deliveries that have left the worker in any other state than COMMITTED */
} relmq__outcomes;

/** Takes a delivery with an outcome from the worker queue, and gives it to the next thread, which then owns it.
 *  RELMQ_EDB: the failure cannot be recorded now. The delivery stays in the worker queue in that state; try again. */
[[nodiscard]] relmq_code relmq__outcomes_pass(relmq__outcomes *o, relmq_delivery *d, relmq__error *err);
/** Passes on a stale delivery. Unless its state is final already, the message is delivered again. */
void relmq__outcomes_drop(relmq__outcomes *o, relmq_delivery *d);
/** Gives a QUEUED delivery back to the receiver, for the router. */
void relmq__outcomes_recall(relmq__outcomes *o, relmq_delivery *d);
/** Call after each turn: wakes the receiver once for all deliveries of the turn. */
void relmq__outcomes_flush(relmq__outcomes *o);

/* --- context.c ------------------------------------------------------------------------------- */

/* The private data of a worker thread, and its database session: opening the session, and recovering after a
 * failure. */

typedef struct relmq__no_lists { /* the moment before the database said that a queue has no lists: see lists.c */
	int64_t asked_ms;
	uint64_t uncommitted; /* of the worker's outcomes */
	unsigned version;     /* the queue's deferred_version */
} relmq__no_lists;

typedef struct relmq__deferral_state { /* what a worker knows of one queue's lists: see room.c and defer.c */
	int64_t rows, until_ms;        /* the queue's rows in message_deferred; until when that count is trusted */
	int64_t lists;                 /* the same; if the rows are many and keys are held, only the first rows */
	int64_t retries;               /* among these; while the rows are few, only those written since the count */
	unsigned version;              /* the queue's deferred_version before the count */
	int64_t defer_at_ms;           /* the next search for deliveries that cannot start */
	bool has_waiting;              /* the worker queue may hold a delivery that waits for the service */
	bool often_redelivered;        /* the worker queue may hold a delivery near the delivery limit */
	bool met_list;                 /* the keys of the last pick had lists, as the next ones then often do */
	relmq__no_lists no_lists;
} relmq__deferral_state;

enum { RELMQ__RUN_STEPS_MAX = 100 }; /* of a larger batch, only so many steps are noted for the other workers */

typedef struct relmq__run { /* what the checks of a pick leave for its run, and for the run's end */
	relmq__no_lists question;
	size_t permitted; /* deliveries that the queue's rate has let pass; 0: the pick did not get that far */
	size_t queued;    /* deliveries in the worker queue at that moment */
	bool has_start;   /* the queue's breaker has given `start`, and must get it back */
	relmq__call_start start;
	bool is_alone;           /* no other handler of the process runs meanwhile */
	int64_t single_began_ms; /* of a delivery that runs in a transaction by itself */
	size_t open_step_count;  /* in the worker's open_steps */
} relmq__run;

typedef struct relmq__worker_share { /* the worker's last run of one queue: see share.c */
	int64_t ended_ms;
	int64_t owes_until_ms; /* the time until then belongs to other queues, if they have work */
	bool tries_long_wait;  /* the current run has set the queue's has_long_wait */
	bool is_counted;       /* the current run is one of the queue's slow_runs */
} relmq__worker_share;

typedef struct relmq__worker_context {
	const relmq__worker_env *env;
	relmq__worker *self;
	relmq__mysql_settings mysql; /* of `db`: the configured ones, with the handlers' time-out */
	relmq__db db;
	relmq__transaction transaction;
	relmq__external external;
	relmq__outcomes outcomes;
	relmq__outage outage;                  /* no database session can be opened */
	relmq__outage work_outage;             /* a session opens, but its statements fail */
	relmq__session_slot slot, second_slot; /* for the worker's own session, and for its steps' session */
	unsigned recoveries, failovers;        /* the session pool's counts, at the last try to open a session */
	bool up;
	bool needs_two; /* a step was once refused its session */
	unsigned conflicts;
	unsigned failures;         /* failures in a row of messages that ran by themselves */
	uint64_t passed;           /* counts the transactions that succeeded */
	relmq__worker_queue queue; /* all deliveries of this worker */
	relmq_delivery **picked;   /* the deliveries that run now or next */
	size_t picked_count, batch_max;
	relmq__run run;
	uint64_t open_steps[RELMQ__RUN_STEPS_MAX]; /* the hashes that the run has put into its queue's slots */
	relmq__deferral_state *deferrals;          /* by index of the queue */
	relmq__worker_share *shares;               /* by index of the queue */
	int64_t end_silent_at_ms;                  /* the next search for the sessions of silent processes */
	relmq__permit permit;                      /* the last permit that a queue's rate gave */
	relmq__upkeep upkeep;
	struct { /* see replays.c */
		relmq__risk_facts facts;
		const relmq__work_queue *queue; /* that the facts are about */
		int64_t until_ms;               /* when they are read again */
	} replays;
} relmq__worker_context;

/** A check between a pick and its handler: see checks.c. It gets at least one delivery in w->picked, and returns how
 *  many of them, from the front, go on. With 0 the run ends. The other deliveries stay in the worker queue for a later
 *  turn, unless the check has passed them on. A check deals with its own errors. */
typedef size_t relmq__check_fn(relmq__worker_context *w);

/** Moves the deliveries from the worker's mailbox to its worker queue. */
void relmq__worker_take_new(relmq__worker_context *w);
/** Tells the receiver whether this worker has a database session. */
void relmq__worker_set_up(relmq__worker_context *w, bool up);
/** For a worker without a session: the time until its next try. */
int64_t relmq__worker_open_wait_ms(const relmq__worker_context *w);
/** Call between transactions. False: there is no session now. A fatal fault in the schema or in a handler stops the
 *  consumer. */
bool relmq__worker_open_session(relmq__worker_context *w);
/** Call after a transaction failed through no fault of its messages: backs off, and may close the session. */
void relmq__worker_recover(relmq__worker_context *w, const relmq__error *err);
/** Call after a transaction succeeded: ends the worker's back-off. */
void relmq__worker_succeeded(relmq__worker_context *w);

/** Lets each handler that has messages here read the schema again, if that is due. */
void relmq__worker_read_schemas(relmq__worker_context *w);

/* --- room.c ---------------------------------------------------------------------------------- */

/* The two bounds on a queue's rows in message_deferred: one for retries, and one for all other rows. */

/** Sets *any if a key of the queue may have a list in message_deferred, which its messages must join. */
[[nodiscard]] relmq_code relmq__worker_has_deferred_keys(
    relmq__worker_context *w, relmq__work_queue *q, bool *any, relmq__error *err);
/** Counts the queue's rows, unless the last count is recent, and sets outcomes.deferred.full. */
[[nodiscard]] relmq_code relmq__room_count(relmq__worker_context *w, relmq__work_queue *q, relmq__error *err);
/** Call after relmq__room_count(). Whether messages that wait for their service may get rows. */
bool relmq__room_for_outage(const relmq__worker_context *w, const relmq__work_queue *q);
/** For a delivery that is about to be passed on. Sets *must_wait if it needs a row for its retry, and the queue has no
 *  room for one. */
[[nodiscard]] relmq_code relmq__room_for_retry(
    relmq__worker_context *w, const relmq_delivery *d, bool *must_wait, relmq__error *err);

/* --- defer.c --------------------------------------------------------------------------------- */

/* Moves deliveries that cannot start soon to message_deferred, whatever the queue's on_retry. */

/** Call between transactions, with a session. `stuck`: the worker has long been waiting for a call, and so can start
 *  nothing. True: deliveries were moved. */
bool relmq__worker_defer(relmq__worker_context *w, bool stuck);
/** Call when a delivery of the queue may have begun to wait for the service: the next turn moves it. */
void relmq__worker_note_waiting(relmq__worker_context *w, unsigned queue_index);
/** Whether the delivery's call began so long ago that other deliveries should not wait for it. */
bool relmq__worker_call_hangs(const relmq_delivery *d);
/** Makes a delivery DEFERRED that has a row in message_deferred, unless its state is final. The row runs it again. */
void relmq__worker_leave_to_row(relmq_delivery *d);

/* --- pace.c ---------------------------------------------------------------------------------- */

/* Holds back the queue of the picked deliveries for a pause by hand or for its rate. That queue is then not picked for
 * a while, and other queues go on. */

relmq__check_fn relmq__pace_obey_pause;
/** Takes a permit for the picked deliveries, so it comes shortly before the claim. */
relmq__check_fn relmq__pace_obey_rate;
/** Returns the rate's last permit, when no handler was called after all. */
void relmq__pace_give_back(relmq__worker_context *w);
/** Call after a run that had a permit: adapts the size of the next pick. */
void relmq__pace_adapt(relmq__worker_context *w);

/* --- failed_run.c ----------------------------------------------------------------------------- */

/** Passes on a delivery with an outcome. False: the outcome cannot be recorded now. The delivery keeps its state and
 *  pauses, and other deliveries go on. */
bool relmq__worker_pass_on(relmq__worker_context *w, relmq_delivery *d);
/** Gives the delivery the verdict RETRY, and passes it on. */
void relmq__worker_charge_attempt(relmq__worker_context *w, relmq_delivery *d, const char *why);
/** After a failure that one of these deliveries caused: from now on each runs by itself, so that the good ones lose
 *  only time. A delivery that ran by itself already is charged an attempt. */
void relmq__worker_isolate(relmq__worker_context *w, relmq_delivery **ds, size_t n, const char *why);
/** For a run of one delivery that the database ended: delays the delivery, so that others pass. */
void relmq__worker_db_failed(relmq__worker_context *w, relmq_delivery *d, int64_t took_ms, const relmq__error *err);
/** For a transaction of one delivery that ended with the error `code`: delays the delivery, or charges an attempt. */
void relmq__worker_single_failed(relmq__worker_context *w, relmq_delivery *d, relmq_code code, const relmq__error *err);
/** For a batch that the database ended: it runs again, whole, in halves, or without its locked claims. */
void relmq__worker_batch_db_failed(relmq__worker_context *w, relmq_delivery **ds, size_t n, const relmq__error *err);

/* --- on_park.c -------------------------------------------------------------------------------- */

/* For outcome.c: "on_park": "hold_key". After RELMQ_EDB the delivery keeps its state; try again. */

/** For a delivery that is to be parked: whether it holds its key. */
bool relmq__on_park_holds_key(const relmq__work_queue *q, const relmq_delivery *d);
/** Call before the failure is recorded. A delivery from the broker can be rejected on arrival, while earlier messages
 *  of its key still wait in a list. It then joins that list and becomes DEFERRED, and is rejected again in its turn. */
[[nodiscard]] relmq_code relmq__on_park_await_turn(relmq__outcomes *o, relmq_delivery *d, relmq__error *err);
/** Parks the delivery, which gets a final state. If the tables cannot take it, it stays REJECT, and holds no key. */
[[nodiscard]] relmq_code relmq__on_park_hold(relmq__outcomes *o, relmq_delivery *d, relmq__error *err);

/* --- alone.c ---------------------------------------------------------------------------------- */

/* A crash ends the handlers of all workers. So only a start that a message makes alone in the process counts towards
 * parking it. */

/** Holds the pick back while another worker runs a message alone. */
relmq__check_fn relmq__alone_wait_for_other;
/** If a single delivery must run alone, stops new runs, waits up to 5 s for those of other workers, and sets
 *  run.is_alone. If not, records its start beside others where that is needed. Must be the last check, because only the
 *  run calls relmq__alone_end(). */
relmq__check_fn relmq__alone_begin_if_needed;
void relmq__alone_end(relmq__worker_context *w);
/** Call after each turn: the worker's run is over, unless calls are open or not yet settled. */
void relmq__alone_note_turn_end(relmq__worker_context *w);

/* --- replays.c -------------------------------------------------------------------------------- */

/* Judges a replay where it takes effect, and keeps the record by which a later replay is judged. */

/** Makes the queue's filter know each picked key that has a watched dead letter. Lets the whole pick pass, or
 *  nothing if message_failure cannot be read. */
relmq__check_fn relmq__replays_learn_keys;
/** Call after relmq__replays_learn_keys(). Whether relmq__replays_admit() has work with the delivery. That work is only
 *  right once it is known that the delivery's key has no list. */
bool relmq__replays_concern(const relmq__work_queue *q, const relmq_delivery *d);
/** Rejects a replay that is not safe, and makes any message of a key with a dead letter its follower. Cuts the pick
 *  before the second delivery of such a key. */
relmq__check_fn relmq__replays_admit;

/* --- lists.c ---------------------------------------------------------------------------------- */

/** Call before the checks: notes the moment from which an answer "no lists" of this run would hold. */
void relmq__lists_begin_run(relmq__worker_context *w);
/** Appends each picked delivery whose key has a list to that list. The others move to the front of the pick. */
relmq__check_fn relmq__lists_join;
/** Call after the handler: keeps an answer "no lists" for the next single deliveries. */
void relmq__lists_end_run(relmq__worker_context *w);

/* --- once_per.c ------------------------------------------------------------------------------- */

/** Tells the log and the report, once, of a message to which the queue's id_from or once_per does not apply. */
relmq__check_fn relmq__once_notice_unused;
/** Drops each picked delivery whose step is done, and cuts the pick before one whose step is in progress. A delivery
 *  that it lets pass without a look fails its claim if the step has a row, and then comes here again. */
relmq__check_fn relmq__once_admit;
/** Cuts the pick before a delivery whose step another worker's transaction has, and notes the steps of the others. */
relmq__check_fn relmq__once_avoid_open_steps;
/** Call after the handler: the run's steps are free for the other workers. */
void relmq__once_end_run(relmq__worker_context *w);

/* --- checks.c --------------------------------------------------------------------------------- */

/** Takes w->picked through all checks. Afterwards it has only the deliveries that go to their handler now. */
void relmq__checks_cut_pick(relmq__worker_context *w);

/* --- run_transaction.c ------------------------------------------------------------------------ */

/** Runs w->picked in one transaction. */
void relmq__worker_run_transaction(relmq__worker_context *w);

/* --- run_external.c --------------------------------------------------------------------------- */

/** Claims the deliveries for their calls. A worker that is no caller also waits for the calls. */
void relmq__worker_run_external(relmq__worker_context *w, relmq_delivery **ds, size_t n);
/** Records the outcomes of calls that have ended, and passes their deliveries on. False: the database failed. */
bool relmq__worker_settle_external(relmq__worker_context *w);

/* --- share.c --------------------------------------------------------------------------------- */

/** Call for a pick of this queue. False: the worker must stay free for a quicker queue, so it drops the pick. The
 *  worker queue then leaves this queue out for a moment. */
bool relmq__share_begin_run(relmq__worker_context *w, unsigned queue_index);
/** Call with each reading of the queue's schema. Sets share.may_wait_briefly. */
void relmq__share_check_rollback(relmq__worker_context *w, relmq__work_queue *q);
/** Whether the run of w->picked must give up a lock after a second. Its message is then tried again. */
bool relmq__share_waits_briefly(relmq__worker_context *w);
/** Call after each run that relmq__share_begin_run() has allowed. */
void relmq__share_end_run(relmq__worker_context *w, unsigned queue_index, int64_t began_us);

/* --- run.c ----------------------------------------------------------------------------------- */

/** Checks and runs w->picked, whose pick began at `began_us`. Deliveries without a recorded outcome stay in the worker
 *  queue. */
void relmq__worker_run(relmq__worker_context *w, int64_t began_us);

/* --- loop.c ---------------------------------------------------------------------------------- */

/* The steps of relmq__worker_main(). A test calls them itself, and so needs no thread. */

/** False: out of memory. */
bool relmq__worker_init(relmq__worker_context *w, const relmq__worker_env *e);
void relmq__worker_free(relmq__worker_context *w); /* does not free the deliveries */
/** One turn of a worker. False: there was nothing to do, or it cannot be done now. */
bool relmq__worker_run_next(relmq__worker_context *w);

#endif
