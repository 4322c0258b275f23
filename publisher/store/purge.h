/* publisher/store/purge.h - deletes SENT rows that have been kept long enough (publisher.keep_sent,
 * publisher.sent_retention), and never any other row.
 *
 * Each relay that owns a shard purges the rows of all shards, because neighbouring rows are cheapest to delete
 * together. That needs no lease, because a SENT row is finished. A row that another session has locked is left for the
 * next round. Knows no AMQP. */
#ifndef RELMQ_PUBLISHER_STORE_PURGE_H
#define RELMQ_PUBLISHER_STORE_PURGE_H

#include "db/purger.h"
#include "publisher/context.h"

/* A zeroed struct is ready for use. */
typedef struct relmq__purge {
	relmq__purger purger;
	int64_t next_ms;    /* when the next page is due */
	uint64_t after;     /* the next page starts after this id */
	bool finds_old;     /* the last page had old rows, and was not the round's last */
	uint64_t stride;    /* grows with each page of young rows since the last old row */
	unsigned halvings;  /* of the page's size, because pages took too long */
	uint64_t confirmed; /* the relay's count at the last call */
	int64_t owed;       /* rows to pass without a pause, to keep up with the confirmed rows */
	uint64_t purged;    /* rows deleted since the start */
} relmq__purge;

/** Purges the pages that are due; none begins after 200 ms. `idle`: the relay has no rows to send. An outage is
 *  returned as an error; a database error that only prevents the purge is not. */
[[nodiscard]] relmq_code relmq__purge_tick(
    relmq__purge *p, relmq__db *db, const relmq__relay *relay, bool idle, relmq__error *err);

#endif
