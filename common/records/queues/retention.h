/* records/queues/retention.h - how long the inbox remembers a queue's ids. Consumers record that in relmq_layout,
 * because a command may run with the configuration of another service. Queues with one name in the inbox count
 * together. */
#ifndef RELMQ_RECORDS_QUEUES_RETENTION_H
#define RELMQ_RECORDS_QUEUES_RETENTION_H

#include "db/session.h"

typedef struct relmq__retention {
	bool recorded;     /* all consumers of the queue record their retention; those before 0.5.0 do not */
	int64_t ms;        /* the shortest retention; unless `recorded`, the configured one counts too. 0: for ever. */
	int64_t others_ms; /* the longest retention of another queue; 0: none; INT64_MAX: for ever */
	int64_t own_ms;    /* the retention in the queue's own row, with the same special values */
	/* Since 1970. An id that was done earlier may be forgotten, lie under a former name, be from before the queue
	 * was retired, or be in the last tenth of its retention. Unless `recorded`, the true time may be later. */
	int64_t forgotten_us;
} relmq__retention;

/** With the queue "", reads all queues together. Columns that are missing or may not be read are no failure. `out` is
 *  usable after a failure too. */
[[nodiscard]] relmq_code relmq__retention_read(
    relmq__db *db, const relmq__settings *s, const char *queue, relmq__retention *out, relmq__error *err);
/** Unless r->recorded, raises r->forgotten_us to a time that the tables prove: that of the oldest id under the name
 *  `inbox`, because every release purges the oldest first. */
[[nodiscard]] relmq_code relmq__retention_prove(
    relmq__db *db, const char *queue, const char *inbox, relmq__retention *r, relmq__error *err);
/** Finds that time for a queue whose name in the inbox is not recorded, as with a consumer before 0.4.0. */
[[nodiscard]] relmq_code relmq__retention_prove_unnamed(
    relmq__db *db, const char *queue, int64_t *forgotten_us, relmq__error *err);
/** For a consumer, before its first purge and then once a minute: records the retention of `s`. `out` gets what was
 *  recorded before. */
[[nodiscard]] relmq_code relmq__retention_record(relmq__db *db, const relmq__settings *s, const char *queue,
    const char *inbox, relmq__retention *out, relmq__error *err);
/** Does the same at once for those of `queues` whose consumers all record the retention of `s`, and sets the others to
 *  NULL. No queue may share its name in the inbox. */
[[nodiscard]] relmq_code relmq__retentions_renew(
    relmq__db *db, const relmq__settings *s, const char **queues, size_t count, relmq__error *err);

/** Call before `heir` gets the messages of `queue`, unless it has that queue's name `inbox`. All that was written until
 *  the newest id of `queue` then counts as forgotten by the heir. Does nothing if the heir has no row in this
 *  database. */
[[nodiscard]] relmq_code relmq__retention_hand_over(
    relmq__db *db, const relmq__settings *s, const char *queue, const char *inbox, const char *heir, relmq__error *err);

#endif
