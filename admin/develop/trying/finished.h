/* admin/develop/trying/finished.h - finds the messages of one queue that have finished since the last look. Takes no
 * lock.
 *
 * A row gets its time when it is written, and appears at its COMMIT, which a handler may delay for hours. So each look
 * first reads without isolation, and keeps asking for the times of rows that are not committed yet. A statement that
 * waits for a lock writes its rows later than their time. So each range is read once more, when that wait is over. */
#ifndef RELMQ_ADMIN_DEVELOP_TRYING_FINISHED_H
#define RELMQ_ADMIN_DEVELOP_TRYING_FINISHED_H

#include "db/session.h"

enum { RELMQ__FINISHED_MAX = 5000 }; /* rows that one look reads of one table and queue */

typedef struct relmq__finished {
	int64_t at_us;
	const char *queue;
	const char *outcome; /* "done", "retry", "parked" or "failed" */
	char *id, *key, *reason;
	size_t id_len, key_len;
	int64_t attempt; /* 0 for a done message, which also has no key and no reason */
} relmq__finished;

typedef struct relmq__finished_source {
	/* Set by the caller; the rest is zero at first. */
	const char *queue, *consumer;
	bool failures;         /* the source is message_failure; else message_inbox */
	bool marks_duplicates; /* message_inbox has the column duplicate_of; may change between looks */
	int64_t floor_us;      /* older rows are ignored; rises when a look is cut at RELMQ__FINISHED_MAX */

	int64_t looked_us;
	relmq__buf found; /* the rows already reported that a later look can meet again */
	relmq__buf open;  /* the times of rows that were not yet committed at the last look */
} relmq__finished_source;

/** Appends a relmq__finished to `out` for each new row; the caller frees their `id`, which includes key and reason.
 *  Sets *skipped to about the number of new rows that are left out because there were over RELMQ__FINISHED_MAX. After a
 *  failure, the next look goes on where the last good one has ended. `now_us` is the database's time. */
[[nodiscard]] relmq_code relmq__finished_look(
    relmq__finished_source *s, relmq__db *db, int64_t now_us, relmq__buf *out, int64_t *skipped, relmq__error *err);
void relmq__finished_source_free(relmq__finished_source *s);

#endif
