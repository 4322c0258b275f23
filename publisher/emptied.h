/* publisher/emptied.h - lets a running relay go on after a test suite has emptied relmq's tables.
 *
 * The relay writes back only rows that it has seen itself. One that starts on empty tables cannot know the outbox's
 * broker and virtual host, so it waits for `relmq setup`. */
#ifndef RELMQ_PUBLISHER_EMPTIED_H
#define RELMQ_PUBLISHER_EMPTIED_H

#include "records/homes/vhost.h"

typedef struct relmq__emptied {    /* zero at first */
	relmq__vhost_record vhost; /* as last read; set by the caller */
	bool had_broker;           /* relmq_broker has said "none"; set by the caller */
	bool had_leases, has_refilled;
	int64_t created_s;    /* of the table outbox_lease in which the relay first saw rows, or last wrote them */
	int64_t refill_at_ms; /* 0: no rows are missing */
} relmq__emptied;

/** Call before each renewal of the leases. If `refill_at_ms` is set afterwards, call again at that time instead. */
[[nodiscard]] relmq_code relmq__emptied_refill(relmq__emptied *e, relmq__db *db, relmq__error *err);

#endif
