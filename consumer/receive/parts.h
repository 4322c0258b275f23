/* consumer/receive/parts.h - what the files of this folder offer each other, from the lowest file upwards. */
#ifndef RELMQ_CONSUMER_RECEIVE_PARTS_H
#define RELMQ_CONSUMER_RECEIVE_PARTS_H

#include "base/outage.h"
#include "consumer/queue/work_queue.h"
#include "consumer/receive/arrivals.h"
#include "consumer/receive/receiver.h"
#include "dlx/ladder/majority.h"
#include "mq/acks.h"
#include "mq/connection.h"
#include "mq/dispatcher.h"
#include "records/homes/home.h"

/* --- presence.c ------------------------------------------------------------------------------ */

/* Checks that the queues and their ladders exist, with the arguments that a consumer needs. A missing queue does not
 * delay the others. The broker answers "no" by closing the channel, so checks during consumption use a separate
 * connection. */

typedef struct relmq__home_check {
	relmq__home home;
	unsigned failures;
	bool passed;     /* this process will not be refused the queue later */
	bool is_guarded; /* the last check has recorded the home */
	bool is_denied;  /* the last check has lacked a right or a column */
} relmq__home_check;

/* A queue that holds keys, and whose arguments are not relmq's, may lack x-single-active-consumer. */
typedef struct relmq__sole_check {
	bool is_needed;
	relmq_code obstacle; /* of the last check. RELMQ_EREFUSED: another consumer; any other error: a server */
	int64_t due_ms;
} relmq__sole_check;

typedef struct relmq__presence {
	const relmq__settings *settings;
	relmq__work_queue *queues;
	size_t queue_count;

	bool *absent;             /* by index of the queue: it does not exist, or is another database's */
	relmq__home_check *homes; /* by index of the queue */
	relmq__sole_check *soles; /* likewise */
	size_t count;             /* of the queues that are absent */
	int64_t check_at_ms;
	int64_t *last_delivery_ms; /* by queue: its last delivery, or when it was subscribed to */
	int64_t review_at_ms;      /* when the checks that have failed are repeated; 0: none has */
	bool has_compared;         /* the arguments of the queues, at least once */
} relmq__presence;

bool relmq__presence_init(relmq__presence *p, const relmq__settings *s, relmq__work_queue *queues, size_t count);
void relmq__presence_free(relmq__presence *p);

/** Call before consuming the queues from `first` to before `end` on the channel. RELMQ_EBROKER: an outage, or these
 *  are all queues and none can be consumed. RELMQ_ECONFIG: a queue belongs to another database. */
[[nodiscard]] relmq_code relmq__presence_check(
    relmq__presence *p, relmq__conn *c, size_t first, size_t end, relmq__error *err);
/** True if a missing queue exists now; sets *index. Asks the broker every few seconds while a queue is missing. */
bool relmq__presence_found(relmq__presence *p, unsigned *index);
/** Repeats the checks of consumed queues that have failed or lacked a right, every minute. */
void relmq__presence_review(relmq__presence *p);
/** True if a queue has been silent for `renew_after`. RabbitMQ can count messages as delivered that never arrive: 3.10
 *  after a queue is deleted and declared again at once, and any node whose member of a quorum queue has crashed. The
 *  receiver cannot tell that from an empty queue. Closing the connection frees the messages. */
bool relmq__presence_silent(const relmq__presence *p, size_t first, size_t end);

/* --- sole.c ---------------------------------------------------------------------------------- */

/** Whether this process may subscribe to the queue now. `turn` may then hold a lock that keeps other processes from
 *  doing the same, so close it after the subscription, and also after false. False: ask again later, at any time. */
bool relmq__sole_may_subscribe(relmq__presence *p, size_t index, relmq__db *turn);

/* --- channel.c ------------------------------------------------------------------------------- */

/* The private data of the receiver, and its AMQP channels: opening, consuming, acking, closing. The main channel
 * consumes all work queues, unless the broker limits a channel's consumers: see spread.c. Each partition has a channel
 * of its own. Each channel has a connection of its own.
 *
 * To stop, pause or release a partition, the receiver closes the channel. It never cancels its consumer, because after
 * a cancel the next consumer gets later messages first. */

enum { RELMQ__KEY_SLOTS = 4096 }; /* slots that remember the worker of each key in flight */

typedef struct relmq__key_slot { /* the worker of all keys whose hashes share this slot */
	relmq__worker *worker;
	size_t in_flight; /* deliveries of those keys */
} relmq__key_slot;

typedef struct relmq__receiver relmq__receiver;

typedef struct relmq__flow { /* the deliveries of a subscription that have come without a pause: see handover.c */
	uint64_t generation; /* of their channel */
	int64_t began_us, last_us;
} relmq__flow;

typedef struct relmq__channel {
	relmq__receiver *receiver;
	relmq__channel_state *state; /* shared with the other threads */
	relmq__conn conn;
	relmq__dispatcher dispatcher;
	relmq__acks acks;
	unsigned queue_index, queue_end; /* the channel consumes the work queues from the one to before the other */
	bool is_partition;               /* it consumes only a partition of the queue `queue_index` */
	unsigned consumers;              /* that this generation has started */
	relmq__outage outage;            /* of a channel of work queues; the partitions share one */
	size_t prefetch;                 /* of all consumers on the channel together */
	size_t room;                     /* the channel's highest prefetch so far, for which the mailboxes have room */
	size_t in_flight;                /* deliveries that other threads have, of any generation */
	size_t often_redelivered;        /* deliveries near the delivery limit; while there is one, the channel stays */
	uint64_t generation;             /* of the channel's last opening; `state` has a copy, or 0 while closed */
	int64_t opened_ms;
	int64_t steady_ms;   /* the last opening, except those that only renewed a silent subscription */
	int64_t backlog_ms;  /* when the channel's deliveries last showed that more may wait in the broker */
	bool gets_returned;  /* the channel's last delivery was a redelivery */
	int64_t leave_by_ms; /* while `state->leaving`: when the channel closes at the latest */
	int64_t read_ms;     /* when the channel's frames were last read */
	int64_t ack_at_ms;   /* when acks are sent even if no thread wakes the receiver */
	relmq__error broken; /* why the channel cannot be used any more */
	bool is_broken;
	bool was_silent;             /* the channel was closed only to be opened again, with no delivery in flight */
	bool renews;                 /* the receiver closed the connection on purpose, so the channel keeps its host */
	struct {                     /* see nodes.c */
		uint64_t deliveries; /* the dispatcher's count at the last look */
		int64_t heard_ms;    /* the last sign of life, or the last test */
		int64_t probed_ms;   /* when the probe was sent that has no answer yet; 0: none */
		int64_t reached_ms;  /* when data first came after that probe; 0: none has */
		int64_t tested_ms;   /* when the channel last had its turn to be tested; 0: never */
		int64_t compared_ms;
		bool needs_comparison;
	} node;
	/* The members below are only for a partition's channel: see subscriptions.c. */
	unsigned partition;
	int64_t first_ms, last_delivery_ms; /* the first delivery, or 0; the last delivery, or the opening */
	int64_t open_at_ms;
	int64_t turn_ms;       /* the last try to open that the broker's connection limit did not refuse */
	int64_t gone_until_ms; /* a deleted partition is not looked for until then, unless it comes into use */
	uint64_t marker_tag;   /* of a marker that waits for the deliveries before it; 0: none */
	int64_t marker_epoch;
	relmq__arrivals arrivals;
	relmq__flow flow;
} relmq__channel;

typedef struct relmq__queue_deliveries { /* the receiver's state for one work queue */
	bool to_router;                  /* the work queue's deliveries go to the router, not to workers: see sides.c */
	size_t out;                      /* the work queue's deliveries that the workers or the router have */
	bool waits;                      /* not subscribed for now: see relmq__work_queue_must_wait() */
	bool is_held;                    /* deliveries wait in `recalled` until the channel has all its consumers */
	size_t prefetch;                 /* in this generation of the queue's channel */
	TAILQ_HEAD(relmq__recalled, relmq_delivery) recalled; /* on their way between workers and router */
	relmq__arrivals arrivals;                             /* of the work queue's own subscription */
	relmq__flow flow;                                     /* likewise */
	relmq__channel *partitions[RELMQ__PARTITIONS_MAX];    /* NULL: never subscribed */
	LIST_HEAD(relmq__unacked, relmq_delivery) unacked;    /* all unfinished deliveries, also of partitions */
	int64_t unsteady_ms;                                  /* when the queue last had to take deliveries back */
} relmq__queue_deliveries;

typedef struct relmq__rotation {
	size_t most;                /* channels of partitions that may be open; 0: any number */
	int64_t until_ms;           /* when the limit `most` is lifted */
	int64_t judged_ms;          /* a connection that the broker refused before then does not change `most` */
	const relmq__channel *next; /* the partition's channel that may open next */
} relmq__rotation;

struct relmq__receiver {
	const relmq__receiver_env *env;
	const relmq__events *events; /* the callbacks of all channels */
	relmq__channel main;
	relmq__channel **channels; /* all channels, `main` first */
	struct pollfd *fds;        /* of the channels, and then of the receiver's mailbox */
	size_t channel_count;
	uint64_t generations;   /* counts the openings of all channels, because a queue can change its channel */
	unsigned consumers_max; /* the broker's limit for one channel; 0: it has refused no consumer yet */
	relmq__queue_deliveries *by_queue; /* by index of the queue */
	relmq__outage partitions_outage;
	int64_t partitions_failed_ms;
	int64_t had_session_ms; /* when a worker last had a database session */
	int64_t cut_off_ms;     /* when a channel was last left for lack of the database */
	relmq__key_slot key_slots[RELMQ__KEY_SLOTS];
	relmq__last_arrival *last_arrivals; /* RELMQ__KEY_SLOTS entries, by the key's hash */
	size_t in_flight;                   /* deliveries of all channels */
	bool router_needs_wake;             /* the router got deliveries and was not woken */
	bool has_begun;                     /* the start has been logged */
	bool was_woken;                     /* another thread has ended the last wait */
	relmq__presence presence;
	relmq__rotation rotation;
	relmq__majority majority;
	int64_t test_nodes_at_ms;
	relmq_consumer_stats logged; /* the counters in the last stats line */
	int64_t changes;             /* see relmq__report_unacked */
	int64_t tell_unacked_at_ms;  /* when the reporter is next told what is unacked */
	int64_t log_at_ms;           /* when the next stats line is due; 0: not planned yet */
};

static inline bool relmq__channel_is_main(const relmq__channel *c)
{
	return c == &c->receiver->main;
}

/** Prepares a zeroed channel for all work queues, and adds it to the receiver's list. False: out of memory. */
bool relmq__channel_add(relmq__receiver *r, relmq__channel *c, relmq__channel_state *state);
/** Closes the connection without AMQP's closing handshake. */
void relmq__channel_free(relmq__channel *c);

/** False while the database is down, or too many deliveries of the channel's earlier generations are in flight. */
bool relmq__channel_may_open(const relmq__channel *c);
/** Opens a channel of work queues and consumes, unless the channel has to wait. True: it has tried, which blocks. */
bool relmq__channel_open_if_due(relmq__channel *c);
/** Subscribes to the queues that were missing and exist now, and to those that no longer have to wait. */
void relmq__receiver_consume_found(relmq__receiver *r);
/** Opens a partition's channel, and consumes. */
[[nodiscard]] relmq_code relmq__channel_open_partition(relmq__channel *c, relmq__error *err);
/** Sends the acks that are due, or `all` that are ready. */
[[nodiscard]] relmq_code relmq__channel_send_acks(relmq__channel *c, bool all, relmq__error *err);
/** One round trip, whose answer follows all deliveries that the queues have given to the channel. True: none came. */
bool relmq__channel_is_drained(relmq__channel *c);
/** Notes that the channel cannot be used any more. The first reason is kept. `code` is 0 if there is none. */
void relmq__channel_break(relmq__channel *c, int code, const char *what, const char *text);
/** Closes the connection after a failure, and ends its generation. */
void relmq__channel_lost(relmq__channel *c, const relmq__error *err);
/** Sends the last acks, and closes the connection. */
void relmq__channel_close(relmq__channel *c);

/* --- spread.c -------------------------------------------------------------------------------- */

/** The channel of the work queue with this index. */
relmq__channel *relmq__spread_channel_of(const relmq__receiver *r, unsigned index);
/** Whether `err`, the failure of a basic.consume, shows the broker's limit of consumers. Notes that limit. */
bool relmq__spread_note_refusal(relmq__channel *c, const relmq__error *err);
/** Gives the work queues that are beyond the limit to new channels. Call while `c` is closed. False: out of memory. */
bool relmq__spread_queues(relmq__channel *c);

/* --- leaving.c ------------------------------------------------------------------------------- */

/* Decides when the receiver closes a working channel: this process cannot work, or the queue's prefetch has changed. */

/** Call in each turn. Begins to leave channels, and closes those being left once their deliveries have ended. */
void relmq__leaving_tick(relmq__receiver *r);
/** Begins to close the channel. Workers drop its waiting deliveries, and get `within_ms` to finish the running ones. */
void relmq__channel_leave(relmq__channel *c, int64_t within_ms);
/** Whether the broker would keep the order of a partition's messages if its channel closed now. */
bool relmq__channel_may_release(const relmq__channel *c);

/* --- nodes.c --------------------------------------------------------------------------------- */

/** Call in each turn. Tests the nodes of the silent channels, and closes the channels of a node that is cut off. */
void relmq__nodes_tick(relmq__receiver *r);
/** Notes a sign that the channel's node is in touch with its cluster. */
void relmq__nodes_heard(relmq__channel *c);

/* --- rotation.c ------------------------------------------------------------------------------ */

/** Call before opening a partition's channel. At the broker's connection limit, leaves a channel whose turn is over. */
void relmq__rotation_tick(relmq__receiver *r);
bool relmq__rotation_allow(const relmq__channel *c);

/* --- subscriptions.c ------------------------------------------------------------------------- */

/* The receiver's subscriptions to partitions: it subscribes to those that the router has assigned to this process,
 * releases the others, and tells the router of markers. */

/** Call in each turn. Opens at most one channel, because that blocks; true if it did. */
bool relmq__subscriptions_tick(relmq__receiver *r);
/** Notes a delivery from a partition. True: it is a marker, which the caller only frees. */
bool relmq__subscription_delivered(relmq__channel *c, relmq_delivery *d);

/* --- workers.c -------------------------------------------------------------------------------- */

/** Puts the delivery into a worker's mailbox, but does not wake the worker. */
void relmq__receiver_to_worker(relmq__receiver *r, relmq_delivery *d);
/** Call when a worker's delivery has come back. After the last one of a key, any worker may get that key. */
void relmq__receiver_from_worker(relmq__receiver *r, const relmq_delivery *d);
/** Wakes the workers, and the router, if they got deliveries since the last call. */
void relmq__receiver_wake_workers(relmq__receiver *r);

/* --- sides.c ---------------------------------------------------------------------------------- */

/* The deliveries that a work queue itself makes are all on one side: with the workers, or, if it has partitions, with
 * the router. A side that finds the layout changed recalls them. They change sides, in the order of their arrival, when
 * the last one has come back or is finished. */

/** Gives a new delivery of a work queue to the current side, or keeps it until the sides have changed. */
void relmq__sides_give(relmq__receiver *r, relmq_delivery *d);
/** Call for each delivery that comes back. True: it is finished. False: it goes to the other side, now or later. */
bool relmq__sides_take_back(relmq__receiver *r, relmq_delivery *d);
/** Ends `is_held`, and gives the deliveries that have waited to the current side. */
void relmq__sides_release(relmq__receiver *r, size_t queue_index);
/** Call after a delivery of the queue has come back. */
void relmq__sides_change_if_due(relmq__receiver *r, size_t queue_index);

/* --- handover.c ------------------------------------------------------------------------------- */

/** The callbacks for a channel's dispatcher. Their argument is the relmq__channel. */
extern const relmq__events relmq__receiver_events;

/** Frees the finished deliveries. By its final state, each gets an ack (sent later), a nack, or nothing. */
void relmq__receiver_collect(relmq__receiver *r);

/* --- unacked.c -------------------------------------------------------------------------------- */

/** Call in each turn. A few times a second, tells the reporter about each queue's unfinished deliveries. */
void relmq__receiver_tell_unacked(relmq__receiver *r);

#endif
