/* dlx/operate/copy.h - a copy of a parking queue in a file without a name, which one walk makes. Reading the copy needs
 * memory for one message. Knows no database. */
#ifndef RELMQ_DLX_OPERATE_COPY_H
#define RELMQ_DLX_OPERATE_COPY_H

#include <stdio.h>

#include "base/hash.h"
#include "base/idset.h"
#include "dlx/parking/walk.h"

enum { RELMQ__FOUND_MAX = 1'000'000 /* messages read of a queue, or of the table */, RELMQ__FOUND_BODY_MAX = 1 << 20 };

typedef enum relmq__found_part { /* a search for text covers the parts from ID to BODY */
	RELMQ__FOUND_ID,
	RELMQ__FOUND_KEY,
	RELMQ__FOUND_TYPE,
	RELMQ__FOUND_REASON,
	RELMQ__FOUND_BODY, /* only the beginning of a long body */
	RELMQ__FOUND_PROPERTIES,
	RELMQ__FOUND_HEADERS,
	RELMQ__FOUND_PARTS
} relmq__found_part;

typedef struct relmq__found { /* a parked message, in a copy or in the table */
	uint64_t handle, group, size;
	int64_t attempts, written_s;           /* since 1970; -1: not known */
	relmq__part parts[RELMQ__FOUND_PARTS]; /* each has a NUL behind it */
	uint64_t born_us;                      /* when the row of message_parked was created: see db/list.h */
	uint64_t offset;                       /* of the message in the file of a queue's copy */
	bool is_conflict;                      /* see ladder/parked.h */
	int64_t dead_lettered_s;               /* likewise; -1 for a row */
} relmq__found;

typedef struct relmq__queue_copy {    /* all zero: no copy exists */
	void (*meanwhile)(void *arg); /* the caller's function, called during the copying walk */
	void *arg;
	FILE *file;
	uint64_t count, bytes, bytes_max;
	relmq__buf item, json;
	bool full; /* the copy reached its limit, and further messages were left out */
} relmq__queue_copy;

/** Replaces the copy by a new copy of the parking queue of w->queue. Of w's functions only meanwhile() is called. After
 *  a failure of the broker, the copy has what was read. */
[[nodiscard]] relmq_code relmq__copy_make(relmq__queue_copy *c, relmq__walk *w, relmq__error *err);
/** Calls `fn` for each message, in the queue's order. */
[[nodiscard]] relmq_code relmq__copy_each(
    relmq__queue_copy *c, void (*fn)(void *arg, const relmq__found *m), void *arg, relmq__error *err);
/** Removes the first `count` messages that have one of these handles. False: the copy is of no further use. */
bool relmq__copy_remove(relmq__queue_copy *c, const relmq__idset *handles, uint64_t count);
void relmq__copy_free(relmq__queue_copy *c);

#endif
