/* dlx/ladder/parked.h - reads from a parked message its id, where it failed, and why.
 *
 * The consumer writes these facts into x-relmq headers. When the broker has parked the message (delivery-limit),
 * they come from the broker's headers. Knows no connection. */
#ifndef RELMQ_DLX_LADDER_PARKED_H
#define RELMQ_DLX_LADDER_PARKED_H

#include "base/buf.h"
#include "mq/message.h"

/* What is known of a parked message. The texts point into the message, or are static. */
typedef struct relmq__parked {
	const char *id, *key, *type;        /* "": none                                 */
	const char *queue;                  /* the work queue in which the message failed */
	const char *exchange, *routing_key; /* of the first publish; NULL: not known; "": the default exchange */
	const char *reason;
	size_t key_len, type_len; /* a binary key may contain a NUL */
	bool is_conflict;         /* and no replay was forced since */
	int64_t attempts;
	int64_t age_s;           /* since the row was written, by this machine's clock; -1: unknown */
	int64_t dead_lettered_s; /* when the broker first parked the message, since 1970; -1: it has not */
} relmq__parked;

void relmq__parked_read(const relmq__msg *msg, const char *work_queue, relmq__parked *out);
/** For a message that the work queue `queue` has delivered: whether it has the headers of a parked message, as after a
 *  Shovel from the parking queue. */
bool relmq__parked_comes_back(const relmq__msg *msg, const char *queue);
/** Appends `m` as members of a JSON object, without the braces. */
void relmq__parked_members(relmq__buf *out, const relmq__parked *m);

#endif
