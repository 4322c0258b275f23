/* publisher/scan/depth.h - how far into a shard's index range a scan reads.
 *
 * Rows whose key has a FAILED row or is in flight stand before rows that could be sent. A deep read gets past them but
 * is costly, so each shard has a factor. The factor grows while all rows of the range must wait. It grows on trial
 * while the wire thread lacks rows, and stays only if that helped. It shrinks when only the front was needed. */
#ifndef RELMQ_PUBLISHER_SCAN_DEPTH_H
#define RELMQ_PUBLISHER_SCAN_DEPTH_H

#include <stddef.h>
#include <stdint.h>

#include "settings/settings.h"

typedef struct relmq__depth_shard {
	size_t factor; /* multiplies the length of the shard's index range; 0 means 1 */
	bool on_trial;
	size_t before; /* rows chosen or in flight before the factor was raised on trial */
	int64_t next_trial_ms, trial_wait_ms;
} relmq__depth_shard;

typedef struct relmq__depth {
	relmq__depth_shard shards[RELMQ__SHARDS];
} relmq__depth;

/* What a scan saw in one shard. */
typedef struct relmq__depth_seen {
	size_t limit;      /* the LIMIT of the shard's index range */
	size_t read;       /* index entries that the range returned */
	size_t unexamined; /* those of them that the choice did not reach: it had enough, or the lease was lost */
	size_t useful;     /* rows that this scan chose, plus those already in flight */
	size_t last_rank;  /* position of the last chosen row in the range; 0: none was chosen */
	bool needs_rows;   /* the wire thread could take more rows */
} relmq__depth_seen;

/** How many index entries of the shard a scan reads to find `need` rows. */
size_t relmq__depth_limit(const relmq__depth *d, unsigned shard, size_t need);
void relmq__depth_adapt(relmq__depth *d, unsigned shard, const relmq__depth_seen *seen, int64_t now_ms);

#endif
