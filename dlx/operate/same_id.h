/* dlx/operate/same_id.h - lists the parked messages that an id or a handle may mean. One id can be parked in several
 * queues, in the table and in the broker, or twice. */
#ifndef RELMQ_DLX_OPERATE_SAME_ID_H
#define RELMQ_DLX_OPERATE_SAME_ID_H

#include "dlx/operate/operate.h"

typedef struct relmq__parked_copy {
	const char *queue; /* from the settings */
	uint64_t handle, size;
	char reason[256];
} relmq__parked_copy;

typedef struct relmq__same_id {
	relmq__parked_copy first[RELMQ__BROWSE_ENTRIES];
	uint64_t count; /* of all copies, also beyond `first` */
	char id[256];
	char note[400]; /* why copies may be missing; or "" */
} relmq__same_id;

/** NULL and 0 mean any. Blocks as relmq__catalog_browse() does. `out` must be zero. */
[[nodiscard]] relmq_code relmq__catalog_same_id(relmq__catalog *c, relmq__db *db, const char *queue, uint64_t handle,
    const char *msg_id, relmq__same_id *out, relmq__error *err);

#endif
