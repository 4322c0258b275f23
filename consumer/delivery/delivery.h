/* consumer/delivery/delivery.h - one message inside the consumer. The message is a full copy, because rabbitmq-c reuses
 * its buffers before a worker reads it. One thread owns a delivery at a time, and queues hand it on. */
#ifndef RELMQ_CONSUMER_DELIVERY_DELIVERY_H
#define RELMQ_CONSUMER_DELIVERY_DELIVERY_H

#include <jansson.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/queue.h>

#include <relmq/consumer.h>

#include "base/buf.h"
#include "consumer/delivery/crashes.h"
#include "consumer/delivery/failure_history.h"
#include "consumer/delivery/state.h"
#include "db/classify.h"
#include "mq/message.h"
#include "mq/sender.h"
#include "records/waiting/deferred_table.h"
#include "records/waiting/overtaking.h"
#include "spans/span.h"

enum { RELMQ__REASON_MAX = RELMQ_REASON_SIZE - 1 };

/* Messages of one key that were taken from message_deferred together, in order. If one of them does not succeed, the
 * later ones are not started. The key scheduler writes all members but `broken`. */
typedef struct relmq__key_batch {
	TAILQ_ENTRY(relmq__key_batch) link;
	size_t count, back; /* all deliveries in `ds`, and the finished ones */
	bool locked;        /* unsettled, as another session has locked a row */
	bool isolated;      /* waited for a lock, and is settled by itself */
	bool recorded;      /* its failure is in message_failure */
	bool waits;         /* the first message waits for the service */
	bool broken;        /* set by the worker: a delivery failed or was dropped */
	int64_t taken_ms, leased_until_ms;
	int64_t settle_at_ms; /* its list stays until then: see relmq__scheduler_take_back() */
	size_t list_len;
	char list[UINT8_MAX]; /* the name of its list; mostly relmq__delivery_list_key() */
	relmq_delivery *ds[];
} relmq__key_batch;

typedef struct relmq__channel_state { /* one channel of the receiver, as other threads see it */
	_Atomic uint64_t generation;  /* another number at each opening; 0: the channel is closed */
	atomic_bool leaving;          /* workers finish what runs and drop what waits */
	atomic_bool body_lost;        /* a body could not be read from its file: reopen the channel */
	struct relmq__channel *owner; /* only for the receiver */
} relmq__channel_state;

typedef enum relmq__body_storage {
	RELMQ__BODY_UNCOUNTED, /* in `msg`, and not counted against consumer.memory */
	RELMQ__BODY_IN_MEMORY,
	RELMQ__BODY_IN_FILE
} relmq__body_storage;

typedef enum relmq__saga_role {
	RELMQ__ROLE_NONE, /* an ordinary message */
	RELMQ__ROLE_COMMAND,
	RELMQ__ROLE_STEP_UNDO,
	RELMQ__ROLE_SAGA_UNDO /* the saga's own undo, which has no command */
} relmq__saga_role;

typedef enum relmq__retry_list {  /* the list of message_deferred in which a message waits after RETRY */
	RELMQ__WAITS_IN_OWN_LIST, /* a list of its own, which holds nothing back */
	RELMQ__WAITS_WITH_KEY,    /* its key's list, where the later messages of its key wait behind it */
	RELMQ__WAITS_IN_NEW_LIST  /* its row leaves its key's list for one of its own, so that its key goes on */
} relmq__retry_list;

typedef enum relmq__delivery_path { /* where the receiver got a delivery, and whom it gave it to */
	RELMQ__QUEUE_TO_WORKER,
	RELMQ__QUEUE_TO_ROUTER,
	RELMQ__PARTITION_TO_WORKER
} relmq__delivery_path;

typedef enum relmq__delivered {
	RELMQ__DELIVERED_ONCE,
	RELMQ__DELIVERED_AGAIN,
	RELMQ__DELIVERED_OFTEN /* the delivery limit would soon park the message: see worker/defer.c */
} relmq__delivered;

typedef enum relmq__delivery_wait { /* the waits that are logged once for a delivery */
	RELMQ__WAIT_FOR_LOCK,
	RELMQ__WAIT_FOR_LEASE,  /* an undo waits for the running handler of its step */
	RELMQ__WAIT_FOR_OUTBOX, /* a saga's message waits, because its answer would go to another virtual host */
	RELMQ__WAIT_FOR_PARKING /* neither the broker nor message_parked takes the message */
} relmq__delivery_wait;

typedef enum relmq__step_state { /* what message_step says about a delivery's step: see inbox/once_per.h */
	RELMQ__STEP_UNKNOWN,     /* it has no row, or nobody has looked */
	RELMQ__STEP_UNFINISHED,  /* a message has begun it, and does not run now. The next claim replaces its row. */
	RELMQ__STEP_IN_PROGRESS, /* a handler has another message for it */
	RELMQ__STEP_DONE
} relmq__step_state;

typedef struct relmq__found_step {
	relmq__step_state state;
	/* The others are valid if the step is UNFINISHED or DONE. The bytes lie in the message's pool. */
	amqp_bytes_t holder;          /* the id of the message that the row names; empty: it names none */
	amqp_bytes_t idempotency_key; /* of an external handler's calls for the step; empty: there were none */
	uint64_t born_us;             /* the row's created_at */
	uint64_t payload_hash;        /* of the holder; 0: not known */
	uint64_t compare_hash;        /* of the holder; 0: it had none */
	bool has_token;               /* the holder's handler has committed by itself, and was cut off */
} relmq__found_step;

typedef struct relmq__known_hashes { /* of a row in message_inbox; 0: NULL */
	uint64_t payload, type;
} relmq__known_hashes;

typedef enum relmq__conflict_kind { /* what a delivery shares with a message that has another payload */
	RELMQ__CONFLICT_NONE,
	RELMQ__CONFLICT_OF_ID,
	RELMQ__CONFLICT_OF_STEP
} relmq__conflict_kind;

/* The thread that has the delivery may read all members. Each group of members names who writes it. */
struct relmq_delivery {
	/* Owner: the thread that has the delivery. */
	relmq__item item; /* what the failure publisher or the router sends; must be the first member */
	char reason[RELMQ__REASON_MAX + 1]; /* of the last failure */
	unsigned logged_waits;              /* see relmq__delivery_first_wait() */
	TAILQ_ENTRY(relmq_delivery) link;   /* in the list of the thread that has the delivery */
	int64_t not_before_ms;              /* the delivery is not run or sent until then; 0: no wait */

	/* Owner: relmq__delivery_move(). */
	relmq__delivery_state state;
	relmq_verdict verdict; /* 0: no verdict yet */

	/* Owner: the receiver or the key scheduler, on arrival; also of `key`. */
	relmq__msg *msg;      /* owned */
	const char *queue;    /* borrowed from the queue's settings */
	const char *consumer; /* borrowed: the name in message_inbox */
	unsigned queue_index;
	unsigned attempt; /* from the header x-relmq-attempt; 1 when absent */
	bool shares_name; /* another queue has the name `consumer` too */
	bool may_crash;   /* the message may have killed a consumer: see receive/handover.c */
	struct {
		uint64_t hash;  /* of the order key, else of the id */
		uint64_t order; /* equal for deliveries of one key and queue, which keep their order */
		relmq__retry_list on_retry;
		bool one_per_batch; /* a batch has only one message of the key */
		bool whole_queue;   /* the message keeps its order with all others, whatever its business key */
		bool unordered;     /* the message has no key, or had none when its row was written */
	} key;

	/* Owner: the handler while it runs, and then its worker. */
	struct {
		struct relmq__emit *emit; /* owned: messages to be written with DONE, or NULL */
		const char *caveat;       /* static text: why the effect may be wrong despite DONE; or NULL */
		bool is_ignored;          /* with DONE: the handler has no statements for the message's type */
		int64_t retry_after_ms;   /* with RETRY: the least delay that the handler asks for */
		int64_t pause_ms;         /* with RETRY: a C handler asks to pause the queue, and no attempt counts */
		relmq__db_cause cause;    /* with RETRY: see transaction/cause.c */
		relmq__buf headers_json;  /* owned: made when a C handler asks for it */
	} handler;

	/* Owner: the worker, in transaction/. Lent to the handler while the delivery is IN_TRANSACTION. */
	struct {
		struct relmq__steps *steps;        /* see transaction/step.h */
		struct relmq__done_cursor *cursor; /* see transaction/done_cursor.h */
		struct relmq__opening *opening;    /* see transaction/opening.h; NULL: the id is claimed already */
		int64_t
		    voided_ms; /* when an error in the handler first made a run void, as a deadlock does; 0: never */
	} txn;

	/* Owner: the receiver, in receive/. Zero for a message from message_deferred. */
	struct {
		relmq__channel_state *channel; /* the channel that delivered the message */
		uint64_t generation;           /* of `channel` at the delivery */
		uint64_t tag;
		relmq__delivery_path path;
		unsigned partition; /* with RELMQ__PARTITION_TO_WORKER */
		relmq__delivered delivered;
		bool overtaken; /* a later message of the key was delivered first */
		bool has_priority;
		int64_t due_us;                     /* when a relay's message was written or due; else 0 */
		LIST_ENTRY(relmq_delivery) unacked; /* only the receiver may touch this, at any time */
	} broker;

	/* Owner: the router, in partitions/. */
	struct {
		unsigned partition; /* the partition that `item` is addressed to */
		int64_t epoch;      /* the layout's epoch at the last publish */
	} route;

	/* Owner: the key scheduler, in held_keys/. The row in message_deferred. The worker sets `keeps_turn` and
	 * `parked_id`, and reads `copies` from the table again. */
	struct {
		relmq__key_batch *key_batch; /* NULL: the delivery came from the broker */
		uint64_t position;
		uint64_t born_us;   /* the row's created_at, because another row may get the position: see db/list.h */
		uint64_t copies;    /* copies of the message that the row had counted when it was taken */
		int64_t due_us;     /* the row's due time before it was taken, since 1970 by the database's clock */
		uint64_t parked_id; /* not 0: the message is parked in this row of message_parked, and holds its key */
		bool keeps_turn;    /* the row is given back with due_us, and not behind all other due rows */
	} row;

	/* Owner: the worker, through inbox/, admission/, transaction/ and external/. The row in message_inbox. */
	struct {
		unsigned starts;              /* earlier starts of the message that the row has recorded */
		bool claims_first;            /* its opening has failed, so the claim gets a round trip of its own */
		bool has_shared_start;        /* this worker has recorded that the message starts beside others */
		bool locked;                  /* another session had locked the row at the last check */
		uint64_t epoch;               /* the claim's epoch while an external handler has the message; else 0 */
		uint64_t payload_hash;        /* see inbox/hashes.h; 0: not known */
		uint32_t type_hash;           /* see inbox/hashes.h; 0: none, or not known */
		relmq__known_hashes known;    /* what the id's row has */
		uint64_t key_hash;            /* of the business key; 0: none, or not known */
		amqp_bytes_t idempotency_key; /* what an external handler gets in place of the id; or empty */
		uint64_t step_hash;       /* of the step that its external handler's calls were for; 0: they had none */
		uint32_t once_per_hash;   /* of the once_per that had found this step */
		uint64_t untouched_epoch; /* if just below `epoch`: no call has had an effect */
		bool is_untouched;        /* the release records that no call has had an effect */
	} inbox;

	/* Owner: the worker, through inbox/once_per.h. The members before `keeps_key` are set on arrival. */
	struct {
		amqp_bytes_t entity, step; /* in `msg`; empty: once_per does not apply to the message */
		uint64_t hash;             /* of both */
		uint32_t once_per_hash;    /* of the text of the queue's once_per */
		uint64_t compare_hash;     /* of the values that `compare` names; 0: only the whole payload counts */
		const char *uncompared;    /* the first path of `compare` that the message lacks, or NULL */
		bool compares_nothing;     /* `compare` is empty */
		bool keeps_key;            /* an earlier call of the message may have had its effect */
		bool must_look;            /* the step may have a row, which is read before the next claim */
		relmq__found_step found;
	} once;

	/* Owner: the worker, through conflict.h. */
	struct {
		relmq__conflict_kind kind;
		bool is_marked;    /* the message has the headers of a conflict */
		bool has_own_step; /* the message is forced, and has left the ordinary step to the first message */
	} conflict;

	/* Owner: the worker, in worker/replays.c. The first two members are set on arrival. */
	struct {
		bool is_replay;
		/* Another process may have parked a message of the key until this time; 0: the worker has asked since. */
		int64_t taken_over_us;
		uint64_t hash;        /* of the order key, as message_failure stores it; 0: none, or not known yet */
		bool is_searched_for; /* a search of the inbox has given `verdict`, which is not RELMQ__IN_ORDER */
		relmq__overtaking_verdict verdict;
		bool is_unwatched; /* set when the message is parked: see relmq__failure */
	} order;

	/* Owner: the worker, in external/ and the external handler. The members from `start` on are also set
	 * for a handler in a transaction. */
	struct {
		TAILQ_ENTRY(relmq_delivery) link; /* in one of the lists of relmq__calls */
		void *with;                       /* the handler's request or program */
		uint64_t begun_at; /* for `exec`: the offset of the message's line in the program's input */
		int64_t begun_ms;  /* by relmq__calls.now_ms */
		int64_t took_us;
		relmq__call_start start; /* began_us is 0 from the claim until the call begins */
		bool failed;             /* the call has failed at no cost, and the message waits for the service */
		bool defers_earlier;     /* the call was a probe, and its failure makes all earlier messages wait */
		bool exceeded_limit;     /* the message has failed for longer than outage_limit */
		unsigned losses;         /* calls that were lost together with others */
		int end;                 /* a relmq__call_end; like the next two, only for external/twice.h */
		bool awaits_judgement;   /* the call has ended */
		bool was_claimed;        /* the service's claim was committed before the call */
	} call;

	/* Owner: the worker, in queue/breaker.c. The key scheduler reads it from the message's row. */
	relmq__failure_history history;

	/* Owner: the worker, mostly in worker/. The key scheduler may set `isolated` on arrival. */
	struct {
		size_t batch_limit;   /* the largest batch that may hold the delivery; 0: any */
		uint64_t passed;      /* the worker's count of successes at this delivery's last database failure */
		int64_t taken_ms;     /* when the worker took the delivery from its mailbox */
		int64_t picked_ms;    /* when the worker first picked the delivery to run */
		int64_t expires_ms;   /* see expiration.h; 0: never, or not read yet */
		int64_t delay_ms;     /* with RETRY: the delay until the next run; 0: the message is parked */
		size_t tier;          /* with a delay: the position of its entry in `tiers` */
		bool isolated;        /* the delivery may have caused a failure, and shares no batch any more */
		bool in_small_group;  /* after crashes: called in a small group, while no other call is open */
		unsigned db_failures; /* runs that the database ended */
		unsigned conflicts;   /* runs that a lock or a deadlock ended */
	} worker;

	/* Owner: the worker, in worker/defer.c and admission/deferred.c. The way into message_deferred. */
	struct {
		bool prepared;         /* the message has the headers that a row in message_deferred needs */
		bool is_refused;       /* the table cannot take the message, which is parked and holds no key */
		bool awaits_list;      /* the table cannot take the message yet; the rows of its key may pass it */
		bool leads;            /* the first of its key among the deliveries that move to message_deferred */
		bool is_other_payload; /* the id has a row with another payload */
		bool has_row;          /* the message was copied to message_deferred during its call */
	} deferral;

	/* Owner: the worker. The role is set on arrival, and the reply by the handler. */
	struct {
		relmq__saga_role role;
		char *reply; /* owned: the text that goes with the answer `done`; or NULL */
	} saga;

	/* Owner: the failure publisher, in failure/. */
	struct {
		relmq__crashes crashes;
		bool has_other_copy; /* set by admission/: DUPLICATE, although the message has had no effect */
	} failure;

	/* Owner: attempt.c. A handler adds the status or the step. */
	struct {
		relmq__open_span span;
		int http_status;
		relmq__buf step; /* owned: the encoded span of the saga's step that ends with this commit */
	} traced;

	/* Owner: bodies.c. */
	struct {
		relmq__body_storage storage;
		int64_t file_at;
	} body;
};

/** Takes `msg`; NULL: out of memory (and `msg` is freed). */
relmq_delivery *relmq__delivery_new(relmq__msg *msg);
void relmq__delivery_free(relmq_delivery *d); /* NULL is a no-op */
/** Forgets what a handler has left in an earlier run: reason, reply, emit, delay and pause. */
void relmq__delivery_begin_run(relmq_delivery *d);

/** Changes the state, and the verdict with it. A transition that state.h does not allow aborts the process. */
void relmq__delivery_move(relmq_delivery *d, relmq__delivery_state to);
/** Moves the delivery to DROPPED, unless its state is final already. */
void relmq__delivery_drop(relmq_delivery *d);
/** Sets the handler's verdict, once in a run. Afterwards only DONE can be changed, and only to RETRY. */
void relmq__delivery_answer(relmq_delivery *d, relmq_verdict verdict);
/** Keeps the `emit` of an external handler's answer; NULL and null mean none. Fails as relmq__emit_parse() does. */
[[nodiscard]] relmq_code relmq__delivery_take_emit(relmq_delivery *d, json_t *list, relmq__error *err);

/** The failure history of the message, as its row in message_deferred stores it. */
relmq__deferred_history relmq__delivery_stored_history(const relmq_delivery *d);

/** True the first time that it is asked about this kind of wait. The caller then logs the wait. */
bool relmq__delivery_first_wait(relmq_delivery *d, relmq__delivery_wait wait);

/** True from the claim for an external handler until the call's outcome is recorded, whatever the verdict. */
static inline bool relmq__delivery_is_leased(const relmq_delivery *d)
{
	return d->inbox.epoch != 0;
}

/** True if the queue's once_per applies to the message. */
static inline bool relmq__delivery_has_step(const relmq_delivery *d)
{
	return d->once.entity.len > 0;
}

/** For a delivery whose step has a row: whether its payload differs from that of the message that the row names. */
static inline bool relmq__delivery_has_other_payload(const relmq_delivery *d)
{
	return d->once.found.payload_hash != 0 && d->once.found.payload_hash != d->inbox.payload_hash;
}

/** Sets *to to a copy of `bytes` in the message's pool, unless it has those bytes already. False: out of memory. */
bool relmq__delivery_keep(relmq_delivery *d, amqp_bytes_t *to, amqp_bytes_t bytes);

/** True if the channel of a delivery from the broker is gone, so that the delivery cannot be acked. */
bool relmq__delivery_channel_gone(const relmq_delivery *d);
/** True if the delivery must not be started: its channel is gone or is being left, the consumer is `draining`, or an
 *  earlier message of its key batch did not succeed. */
bool relmq__delivery_stale(const relmq_delivery *d, const atomic_bool *draining);

/** Call before handlers run: begins the span of each attempt (attempt.c). */
void relmq__attempts_begin(relmq_delivery *const *ds, size_t n);
/** For relmq__delivery_move(): ends the span of the attempt, if `to` is an outcome. */
void relmq__attempt_move(relmq_delivery *d, relmq__delivery_state to);

/** Is the message a repair that stands in for other messages? */
bool relmq__is_repair(const relmq_delivery *d);

/** The id, 1..255 bytes, or empty when the message has none. */
amqp_bytes_t relmq__delivery_id_bytes(const relmq_delivery *d);
/** What an external handler gets as the id of its effect: the message's id, unless once_per has chosen another. */
amqp_bytes_t relmq__delivery_idempotency_key(const relmq_delivery *d);
/** The reply_to that a handler sees. A saga's command has none: relmq answers it, and a handler's reply to the saga's
 *  queue would start a saga, for whoever has written the command's headers. */
amqp_bytes_t relmq__delivery_reply_to_bytes(const relmq_delivery *d);
amqp_bytes_t relmq__delivery_type_bytes(const relmq_delivery *d);
amqp_bytes_t relmq__delivery_routing_key_bytes(const relmq_delivery *d);
/** The business key, or empty when the message has none. */
amqp_bytes_t relmq__delivery_key_bytes(const relmq_delivery *d);
/** The key within which the message keeps its order: RELMQ__WHOLE_QUEUE, or the business key. */
amqp_bytes_t relmq__delivery_order_key(const relmq_delivery *d);
/** The name of the message's list in message_deferred: the order key's first 255 bytes, or else the id. */
amqp_bytes_t relmq__delivery_list_key(const relmq_delivery *d);
uint64_t relmq__delivery_id_hash(const relmq_delivery *d);
/** The hash of the order key, else of the id. */
uint64_t relmq__delivery_hash(const relmq_delivery *d);
/** qsort order of relmq_delivery *: by the bytes of the id. Sessions that lock in this order cannot deadlock. */
int relmq__delivery_by_id(const void *a, const void *b);

#endif
