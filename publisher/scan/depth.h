/* publisher/scan/depth.h - how far into a shard's index range a scan reads.
 *
 * Rows whose key has a FAILED row or is in flight stand before rows that could be sent. A deep read gets past them but
 * is costly, so each shard has a factor. The factor grows while scans find nothing useful. It grows on trial while the
 * wire thread lacks rows, and stays only if that helped. It shrinks when the useful rows stood near the front. */
#ifndef RELMQ_PUBLISHER_SCAN_DEPTH_H
#define RELMQ_PUBLISHER_SCAN_DEPTH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "settings/settings.h"

typedef struct relmq__depth_shard {
	size_t factor; /* 0 means 1 */
	bool on_trial;
	size_t before; /* useful rows before the trial */
	int64_t next_trial_ms, trial_wait_ms;
} relmq__depth_shard;

typedef struct relmq__depth {
	relmq__depth_shard shards[RELMQ__SHARDS];
} relmq__depth;

/* What a scan saw in one shard. */
typedef struct relmq__depth_seen {
	size_t limit;     /* of its range                                 */
	size_t read;      /* index entries                                */
	size_t useful;    /* chosen now, and in flight already            */
	size_t last_rank; /* how far from the front the last chosen stood; 0: none */
	bool needs_rows;  /* the wire thread could take more rows */
} relmq__depth_seen;

/** Entries to read for a need of `need` rows. */
size_t relmq__depth_limit(const relmq__depth *d, unsigned shard, size_t need);
void relmq__depth_adapt(relmq__depth *d, unsigned shard, const relmq__depth_seen *seen, int64_t now_ms);

#endif
