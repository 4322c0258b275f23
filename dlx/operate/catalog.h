/* dlx/operate/catalog.h - the one search through message_parked and the copies of the parking queues, on which
 * browsing, previews and runs are built. */
#ifndef RELMQ_DLX_OPERATE_CATALOG_H
#define RELMQ_DLX_OPERATE_CATALOG_H

#include "dlx/operate/copy.h"
#include "dlx/operate/operate.h"

typedef struct relmq__search {
	/* Zero and NULL mean any. */
	const char *queue, *text, *msg_id;
	uint64_t group;
	const uint64_t *handles;
	size_t handle_count;
	bool whole; /* rows come with their body, properties and headers */
	/** Called for each match; must not use the session. `queue` points into the settings. */
	void (*found)(void *arg, const char *queue, const relmq__found *m);
	void *arg;
	/* results */
	char note[400];      /* why messages may be missing; or "" */
	int64_t age_ms;      /* of the oldest copy of a parking queue that was searched */
	uint64_t last_touch; /* the lowest relmq__selection_last_touch() at which a copy was made */
} relmq__search;

/** First the rows, then queue by queue.
 *  @retval RELMQ_EINVAL the queue is not configured */
[[nodiscard]] relmq_code relmq__catalog_search(relmq__catalog *c, relmq__db *db, relmq__search *s, relmq__error *err);
/** Keeps a queue's copy in use after an action that has removed exactly these messages (relmq__copy_remove()). Call
 *  under the queue's lock. `last_touch` is the relmq__selection_last_touch() from before the action. */
void relmq__catalog_removed(relmq__catalog *c, relmq__db *db, const char *queue, uint64_t last_touch,
    const relmq__idset *handles, uint64_t count);

#endif
