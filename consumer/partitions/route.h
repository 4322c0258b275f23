/* consumer/partitions/route.h - what the router's thread keeps about one queue, and the steps of its turn. */
#ifndef RELMQ_CONSUMER_PARTITIONS_ROUTE_H
#define RELMQ_CONSUMER_PARTITIONS_ROUTE_H

#include "base/outage.h"
#include "consumer/partitions/router.h"
#include "mq/window.h"

typedef struct relmq__marker {
	relmq__item item; /* first member; item.props is NULL unless the marker is in flight */
	amqp_basic_properties_t props;
	amqp_table_entry_t header;
	char queue[RELMQ__QUEUE_NAME_SIZE];
	int64_t due_ms;
} relmq__marker;

typedef struct relmq__queue_router {
	const relmq__router_env *env;
	relmq__work_queue *queue;
	const char *name;     /* the name of the work queue */
	relmq__layout layout; /* as last read from relmq_layout */
	relmq__repeats log;
	/* Written by forward.c. */
	TAILQ_HEAD(relmq__routed, relmq_delivery) deliveries; /* in the order of their arrival */
	relmq__idset busy_keys; /* during a pass: keys that have an earlier unfinished delivery */
	relmq__sender sender;
	relmq__outage broker;
	relmq__window windows[RELMQ__PARTITIONS_MAX];
	relmq__error send_error;            /* the last refusal or outage */
	int64_t nacks_from_ms, nacks_to_ms; /* the start and the end of the last run of nacks */
	int64_t followed_ms;                /* see relmq__left_node_follow() */
	bool missing;                       /* a message was returned: its partition does not exist */
	relmq__partition_set taking;        /* partitions that have confirmed a probe since the last turn */
	/* Written by members.c. */
	int64_t refresh_at_ms;
	bool was_consumed;
	unsigned agreed;      /* the number of partitions that all processes want; 0: they differ */
	uint64_t logged_hash; /* of the last warning that the processes differ, so that it is logged once */
	/* Written by resize.c. */
	relmq__marker markers[RELMQ__PARTITIONS_MAX];
	int64_t seen_ms; /* since when this process has known the layout's epoch and `wanted` */
	int64_t declare_at_ms, note_at_ms;
	relmq__error loss; /* tells of a partition that was deleted */
	int64_t lost_ms;
	relmq__error resize_error; /* why the layout cannot be changed; RELMQ_OK: no obstacle */
	/* Written by loop.c. */
	int64_t trouble_since_ms;
} relmq__queue_router;

/* --- forward.c: the messages --- */

bool relmq__forward_init(relmq__queue_router *r);
void relmq__forward_free(relmq__queue_router *r); /* also drops the router's deliveries */
/** Reads the broker's confirms. Call before the layout is read, and not again before relmq__forward_pass(). */
void relmq__forward_read_confirms(relmq__queue_router *r);
/** Finishes, sends, gives back or drops each delivery. `fresh`: r->layout was read after the last delivery and the last
 *  confirm came. Without that, nothing is sent and no confirmed delivery is finished. */
void relmq__forward_pass(relmq__queue_router *r, bool fresh);
/** Opens the connection if need be. True: the item is handed to the sender, and its outcome follows. */
bool relmq__forward_send(relmq__queue_router *r, relmq__item *item);
/** The partitions that refuse messages. */
relmq__partition_set relmq__forward_refusing(const relmq__queue_router *r);
/** The refusing partitions for which a message waits that is near the broker's delivery limit. */
relmq__partition_set relmq__forward_near_limit(const relmq__queue_router *r);

/* --- members.c: the processes --- */

/** Reads the reports, if that is due. Sets `agreed`, and this process's share of the partitions. */
[[nodiscard]] relmq_code relmq__members_refresh(relmq__queue_router *r, relmq__db *db, relmq__error *err);

/* --- resize.c: the layout --- */

/** Adopts a layout that was just read from relmq_layout. */
void relmq__resize_follow(relmq__queue_router *r, const relmq__layout *now);
/** Answers markers, and begins, continues or ends a resize. Sets `changed` if it wrote to the row. */
[[nodiscard]] relmq_code relmq__resize_advance(relmq__queue_router *r, relmq__db *db, bool *changed, relmq__error *err);
/** Notes why the layout cannot be changed, and logs a new reason. */
void relmq__resize_blocked(relmq__queue_router *r, const relmq__error *why);

#endif
