/* consumer/delivery/once_per.h - parses a queue's `once_per` and `compare`, and reads from a message its entity, its
 * step, and the values that must be equal in a repeat. Knows no database and no connection. */
#ifndef RELMQ_CONSUMER_DELIVERY_ONCE_PER_H
#define RELMQ_CONSUMER_DELIVERY_ONCE_PER_H

#include "consumer/delivery/delivery.h"
#include "records/message/source.h"
#include "settings/values.h"

enum { RELMQ__ONCE_PER_PARTS_MAX = 8 };

typedef struct relmq__once_per { /* points into itself, so it must not be copied */
	relmq__source parts[RELMQ__ONCE_PER_PARTS_MAX];
	size_t part_count; /* 0: the queue has no once_per */
	uint32_t hash;     /* of the text of once_per */

	bool compares_payload; /* the whole payload, and `compared` does not count */
	relmq__source compared[RELMQ__COMPARE_MAX];
	size_t compared_count;

	char text[RELMQ__ONCE_PER_TEXT_MAX + 1]; /* of the parts, each with its NUL */
} relmq__once_per;

/** Parses the entry's `once_per`. RELMQ_ECONFIG. */
[[nodiscard]] relmq_code relmq__once_per_parse(
    relmq__once_per *o, const relmq__consumer_queue *entry, relmq__error *err);
/** Then parses its `compare`, which is borrowed as long as `o` is used. RELMQ_ECONFIG. */
[[nodiscard]] relmq_code relmq__once_per_parse_compare(
    relmq__once_per *o, const relmq__consumer_queue *entry, relmq__error *err);

/** Sets d->once for a QUEUED delivery that has its key and its type. If the message has no entity or no step, the
 *  delivery moves to REJECT. Checks and decompresses the payload at most once for all paths. */
void relmq__once_per_read(const relmq__once_per *o, relmq_delivery *d);
/** Gives a delivery that has its entity the step, which lies in the message's pool. */
void relmq__once_per_set_step(relmq_delivery *d, amqp_bytes_t step);

#endif
