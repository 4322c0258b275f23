/* dlx/ladder/ladder.h - a work queue's ladder, which is the queue with its parking queue and its partitions: their
 * declaration, and the headers of a message that goes there. Knows no database, and no other folder of dlx/.
 *
 * Work queue Q has the quorum queue Q.parked, which also takes the dead letters of Q, and of its partitions Q.p0, Q.p1
 * and so on. */
#ifndef RELMQ_DLX_LADDER_LADDER_H
#define RELMQ_DLX_LADDER_LADDER_H

#include "mq/message.h"
#include "mq/topology.h"
#include "records/queues/ladder_names.h"
#include "settings/settings.h"

enum { RELMQ__PARTITION_LENGTH = 10000 }; /* ready messages in a partition; the rest stays in the work queue */
enum { RELMQ__LIMITED_SINCE = 40000 };    /* from RabbitMQ 4.0.0 on, the default delivery limit is 20 */

#define RELMQ__NO_PARTITION \
	"queue %s is no partition, but is named like one: rename it or the work queue, or remove \"partitions\""

/** One queue of a ladder. Its arguments point into the struct and into the settings. */
typedef struct relmq__ladder_part {
	const char *kind; /* of its policy: "parked" or "work" */
	char name[RELMQ__QUEUE_NAME_SIZE], target[RELMQ__QUEUE_NAME_SIZE];
	bool foreign;   /* a work queue that another program declares */
	bool partition; /* a partition of the work queue; its `kind` is "work" */
	amqp_table_entry_t entries[8];
	int count;
	unsigned enough; /* bit N: an existing queue may have just the first N arguments */
} relmq__ladder_part;

/** Fills `a` with the ladder's queue number `index`, counted from 0 in the order of declaration, for a broker's
 *  `version` (relmq__conn_version()). False after the last queue. */
bool relmq__ladder_part_at(const relmq__dlx_queue *q, unsigned version, size_t index, relmq__ladder_part *a);
/** Creates a part that is missing, with the errors of relmq__queue_create(). */
[[nodiscard]] relmq_code relmq__ladder_create_part(relmq__conn *c, relmq__ladder_part *a, relmq__error *err);
/** Declares the parking queue, the work queue and its configured partitions in this order, so the work
 *  queue never exists without its parking queue. Harmless when the queues exist as wanted.
 *  @retval RELMQ_EBROKER native 406: a queue exists with other arguments (the text names which)
 *  @retval RELMQ_ECONFIG native 406: the same, because of `consumers` or `partitions` (the text says what to do) */
[[nodiscard]] relmq_code relmq__ladder_declare(relmq__conn *c, const relmq__dlx_queue *q, relmq__error *err);
/** Call after relmq__ladder_declare(): makes the bindings that consumer.queues names for the work queue. A foreign
 *  queue that is missing gets none. */
[[nodiscard]] relmq_code relmq__ladder_bind(
    relmq__conn *c, const relmq__consumer_queue *entry, const relmq__dlx_queue *q, relmq__error *err);
/** Declares the first `count` partitions, whatever is configured. Their arguments make them safe without a policy.
 *  @retval RELMQ_ECONFIG native 406: another queue has such a name, and must not be used
 *  @retval RELMQ_EBROKER native 403: the account lacks a right */
[[nodiscard]] relmq_code relmq__ladder_declare_partitions(
    relmq__conn *c, const relmq__dlx_queue *q, unsigned count, relmq__error *err);
/** Declares only the queues that exist, so that a difference shows before any queue is made.
 *  @retval RELMQ_EBROKER native 406, as for relmq__ladder_declare() */
[[nodiscard]] relmq_code relmq__ladder_compare(relmq__conn *c, const relmq__dlx_queue *q, relmq__error *err);
/** Two parts of relmq__ladder_compare(): the parking queue; the work queue without its partitions. */
[[nodiscard]] relmq_code relmq__ladder_compare_parking(relmq__conn *c, const relmq__dlx_queue *q, relmq__error *err);
[[nodiscard]] relmq_code relmq__ladder_compare_work(relmq__conn *c, const relmq__dlx_queue *q, relmq__error *err);
/** Do the work queue's arguments send dead letters to the parking queue? Then no policy can lose a rejected message.
 *  Also false when the account may not find out. */
bool relmq__ladder_parks_itself(relmq__conn *c, const relmq__dlx_queue *q);
/** Does an argument lift the delivery limit of the parking queue of `queue`? Also false when the account may not find
 *  out. A false answer replaces the channel. */
bool relmq__ladder_is_unlimited(relmq__conn *c, const char *queue);
/** Inspects a queue that must exist. `err` is required.
 *  @retval RELMQ_EBROKER native 404: the queue is missing; the text says what to do */
[[nodiscard]] relmq_code relmq__ladder_find(
    relmq__conn *c, const char *queue, relmq__queue_info *info, relmq__error *err);
/** Do the work queue and the parking queue exist? Fails as relmq__ladder_find() does. */
[[nodiscard]] relmq_code relmq__ladder_check(relmq__conn *c, const relmq__dlx_queue *q, relmq__error *err);

/** Addresses the message to the parking queue, and sets its headers: the attempt, the reason, the work queue and the
 *  first destination. False: out of memory. */
bool relmq__ladder_to_parking(relmq__msg *m, const char *queue, unsigned attempt, const char *reason);
/** Addresses the message to a partition of `queue`, and notes its origin. Attempt and reason stay as they are. */
bool relmq__ladder_to_partition(relmq__msg *m, const char *queue, unsigned partition);
/** Writes the work queue and the first destination into the headers of a message that waits outside the broker, so that
 *  a later retry or parking still finds them. */
bool relmq__ladder_note_origin(relmq__msg *m, const char *queue);
/** For a message whose headers no longer fit a frame: removes the longest header that the ladder did not write.
 *  Returns the header's name, or NULL if there is no such header. */
amqp_bytes_t relmq__ladder_drop_longest_header(relmq__msg *m);
/** Does parking or a replay write or remove this header? */
bool relmq__ladder_rewrites(const char *header);
/** Prepares a parked message for a replay. The id and the first destination stay; the counters are reset. */
bool relmq__ladder_leave(relmq__msg *m, amqp_bytes_t exchange, amqp_bytes_t routing_key);
/** Likewise for a message that was not parked, and goes from one work queue to another. It counts as no replay, unless
 *  it is one already. */
bool relmq__ladder_move(relmq__msg *m, amqp_bytes_t queue);
/** For a message that the work queue `queue` has delivered: if it is a dead letter that has come back without relmq, as
 *  by a Shovel, marks it as a replay. False: out of memory. */
bool relmq__ladder_note_return(relmq__msg *m, const char *queue);
/** Addresses a message that was parked before to a parking queue. The headers about its failure stay. */
bool relmq__ladder_park_again(relmq__msg *m, amqp_bytes_t parking_queue);

#endif
