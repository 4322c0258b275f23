/* consumer/queue/work_queue.h - one work queue of a consumer: its rules, and the state that the threads share about it.
 * Knows no thread and no connection. */
#ifndef RELMQ_CONSUMER_QUEUE_WORK_QUEUE_H
#define RELMQ_CONSUMER_QUEUE_WORK_QUEUE_H

#include "base/repeats.h"
#include "consumer/delivery/identity.h"
#include "consumer/delivery/once_per.h"
#include "consumer/queue/breaker.h"
#include "consumer/queue/handler.h"
#include "consumer/queue/parked_filter.h"
#include "consumer/queue/partitioning.h"
#include "consumer/queue/rate.h"
#include "consumer/queue/turns.h"

enum { RELMQ__FAILED_ID_SLOTS = 1024, RELMQ__STEP_SLOTS = 1024 };

typedef struct relmq__queue_share {          /* what the queue takes of the workers: see worker/share.c */
	_Atomic int64_t run_us;              /* how long its longer runs have lately taken */
	_Atomic int64_t ran_ms;              /* when its last run ended */
	atomic_bool may_wait_briefly;        /* for a lock, because a rollback undoes all that the handler does */
	atomic_bool has_long_wait;           /* a worker tries whether a long wait gets the lock */
	_Atomic int64_t long_waits_until_ms; /* such a wait has got it, so no wait is brief until then */
	size_t slow_runs;                    /* workers in a run that is expected to be slow; see relmq__slow_runs */
} relmq__queue_share;

typedef struct relmq__work_queue {
	/* The rules, which do not change while threads run. */
	relmq__handler *handler;
	const relmq__consumer_queue *settings;
	const relmq__dlx_queue *dlx;
	const char *consumer; /* name in message_inbox */
	relmq__source identity, key_from;
	relmq__once_per once_per;
	bool without_broker;                    /* all messages come from message_deferred */
	unsigned index;                         /* the queue's index among the consumer's queues */
	size_t prefetch;                        /* what this process wants; `agreed.prefetch` is in force */
	size_t concurrency;                     /* 0: the ordinary workers serve the queue */
	struct relmq__twice *twice;             /* only with `--twice`: see external/twice.h */
	struct relmq__reply_guard *reply_guard; /* shared by all queues; NULL: any reply_to passes */
	size_t caller; /* with `concurrency`: the index of the worker that gets all deliveries */

	/* Written by worker/agreement*.c. */
	struct {
		_Atomic size_t prefetch;
		_Atomic int64_t prefetch_changed_ms; /* 0: no change since this process began */
		atomic_bool holds_keys;
		atomic_bool gets_appends;  /* relmq_broker says "none", so a list may begin at any moment */
		atomic_bool paused;        /* an operator has paused the queue */
		atomic_bool leaves;        /* the queue is paused, or this process steps down for another */
		_Atomic int64_t paused_ms; /* the length of the last pause by hand, which is added to the retention */
		atomic_bool shares_name;   /* another queue has this name in message_inbox and message_deferred */
		atomic_bool has_old_peer;  /* see relmq__peers.is_older */
		atomic_bool cannot_answer; /* the outbox sends to another virtual host, so a saga's commands wait */
		/* With cannot_answer: when the outbox left this virtual host, or 0. Older commands still run. */
		_Atomic int64_t outbox_left_us;
		/* The longest retention that another process has recorded for this name in the inbox, and that this one
		 * has not replaced; INT64_MAX: for ever. */
		_Atomic int64_t others_retention_ms;
	} agreed;
	_Atomic int64_t holds_commands_until_ms; /* renewed by each worker that holds one for agreed.cannot_answer */

	struct { /* the guarded bindings that this process's file lacks: see worker/bindings.c */
		atomic_bool any;
		pthread_mutex_t lock;
		relmq__buf names; /* the exchange and the routing key of each, both with a NUL */
	} foreign;

	struct relmq__expiry_walk {     /* the purge of each kind of row, which the workers share: see worker/purge.c */
		atomic_bool is_open;    /* expired rows may be left */
		atomic_int pages_begun; /* by workers that have not ended them */
		_Atomic int64_t after_us; /* see relmq__expiry_page */
		_Atomic uint64_t covered; /* the count of done messages for which rows have been deleted */
	} walks[7];

	/* Written by the receiver. */
	_Atomic size_t unacked; /* unfinished deliveries from the broker, or from the key scheduler without one */
	bool refuses_timeout;   /* the queue refused x-consumer-timeout */
	atomic_bool
	    gets_all_keys; /* the work queue has delivered to this process since it subscribed, and so to no other */
	atomic_bool parks; /* the broker's queue is known to park rejected messages itself */
	relmq__channel_state channel; /* of a further channel that begins with this queue: see receive/spread.c */

	/* Written by the key scheduler. */
	_Atomic size_t held_in_flight; /* this queue's deliveries from message_deferred that are not settled */
	size_t waiting_in_flight;      /* those of them whose key batch waits for the service */
	int64_t locked_until_ms;       /* after a wait for a lock, no held message is taken until then */

	/* Written by the workers. */
	_Atomic int64_t paused_until_ms;   /* the end of a pause that a C handler has asked for; 0: never */
	atomic_int single_runs;            /* messages still to run without batches: see transaction/ended.c */
	_Atomic size_t batch_max;          /* the most messages in one transaction */
	atomic_bool could_batch;           /* batch_max is 1 only because the file does not set it */
	_Atomic int64_t read_schema_at_ms; /* when the handler's knowledge of the schema is out of date */
	relmq__turns turns;
	relmq__queue_share share;
	relmq__breaker breaker;
	relmq__call_rate rate;
	_Atomic uint64_t
	    failed_ids[RELMQ__FAILED_ID_SLOTS]; /* hashes of ids that have failed: see admission/copies.c */
	_Atomic int64_t ask_failures_at_ms;     /* when to look up all ids of a batch in message_failure */
	relmq__parked_filter parked;
	_Atomic uint64_t open_steps[RELMQ__STEP_SLOTS]; /* hashes of steps that transactions of this process have */
	atomic_int step_looks; /* picks whose steps are still looked up before their claim: see worker/once_per.c */
	_Atomic int64_t compare_ids_at_ms; /* when to check that id_from is used; INT64_MAX: it is not, as logged */
	atomic_bool has_met_saga;          /* it is logged that once_per does not apply to a saga's messages */

	/* Written by several threads. */
	_Atomic unsigned deferred_version; /* rises when a list may have begun that a worker does not know of */
	atomic_bool has_deferred_keys; /* a worker has seen rows in message_deferred; the key scheduler clears this */
	relmq__partitioning partitioning;
	relmq__repeats retry_log, failure_log, parking_log, answer_log, pause_log, defer_log, ended_log, once_log;
	relmq__repeats uncounted_log;
} relmq__work_queue;

/** Takes the rules from `entry`, which is one of s->consumer.queues and is borrowed. RELMQ_ECONFIG. */
[[nodiscard]] relmq_code relmq__work_queue_configure(
    relmq__work_queue *q, const relmq__settings *s, const relmq__consumer_queue *entry, relmq__error *err);
/** Call for a configured queue with a handler, before the threads start. */
void relmq__work_queue_begin(relmq__work_queue *q, unsigned index, const relmq__consumer_settings *s);
/** Sets batch_max and could_batch. Call again after the handler's check, which may lower batch_max. */
void relmq__work_queue_size_batches(relmq__work_queue *q, const relmq__consumer_settings *s);
void relmq__work_queue_end(relmq__work_queue *q);
/** Call now and then: logs how often each suppressed line was repeated, when that is due. */
void relmq__work_queue_tick_logs(relmq__work_queue *q);

/** Notes whether a resize runs. A resize may bring this process keys whose lists another process has begun. */
void relmq__work_queue_resizes(relmq__work_queue *q, bool resizes);
/** True while this process must not subscribe to the work queue. */
bool relmq__work_queue_must_wait(const relmq__work_queue *q);

/** Sets the delivery's queue, its name in message_inbox, its role in a saga, its key and the rules for that,
 *  and its step. Moves a delivery to REJECT if key_from or once_per finds no value in it, or for its reply_to. */
void relmq__work_queue_assign(const relmq__work_queue *q, relmq_delivery *d);
/** The position in `tiers` of the delay that follows the delivery's attempt. The queue must have a delay. */
size_t relmq__work_queue_tier(const relmq__work_queue *q, const relmq_delivery *d);
/** The delay between RETRY and the next attempt; 0: there is no next attempt, and the message is parked. */
int64_t relmq__work_queue_delay_ms(const relmq__work_queue *q, const relmq_delivery *d);
/** Pauses the queue for the delivery's pause_ms, unless a pause that ends later is in force. Logs the reason. Returns
 *  the end of the delivery's pause. */
int64_t relmq__work_queue_pause(relmq__work_queue *q, const relmq_delivery *d);
/** Calls the handler's `check`, with the same results, and puts the queue's name into the error. */
[[nodiscard]] relmq_code relmq__work_queue_check(const relmq__work_queue *q, relmq__db *db, relmq__error *err);
/** Copies `why` to `err`, with the queue's name in front. */
relmq_code relmq__work_queue_error(const relmq__work_queue *q, const relmq__error *why, relmq__error *err);

#endif
