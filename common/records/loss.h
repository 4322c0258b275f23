/* records/loss.h - the rows of relmq_loss: the database has gone back, or the broker has lost a queue. A loss does not
 * heal, so it is a problem until a person acknowledges it. Times are microseconds since 1970, by the database's
 * clock. */
#ifndef RELMQ_RECORDS_LOSS_H
#define RELMQ_RECORDS_LOSS_H

#include "db/session.h"
#include "records/ladder_names.h"

#define RELMQ__SQL_MOMENT "(TIMESTAMP '1970-01-01 00:00:00' + INTERVAL %lld MICROSECOND)"
/* In `ready` of a queue's row: the queue goes on purpose. For a minute no count replaces this. */
#define RELMQ__SQL_RETIRING "-1"

/** All losses of one subject that nobody has acknowledged. */
typedef struct relmq__loss {
	char queue[RELMQ__QUEUE_NAME_SIZE]; /* "": the database has gone back */
	int64_t last_id;
	int64_t noticed_us;
	char text[512]; /* what is lost, and how that showed */
} relmq__loss;

typedef struct relmq__losses {
	relmq__loss *items;
	size_t count;
} relmq__losses;

/** Free out->items. RELMQ_ESCHEMA: the table is missing, or the account may not read it. `err` is required. */
RELMQ_CHECK relmq_code relmq__losses_read(relmq__db *db, relmq__losses *out, relmq_error *err);
/** Leaves out what was noticed after `loss` was read. */
RELMQ_CHECK relmq_code relmq__loss_acknowledge(
    relmq__db *db, const relmq__loss *loss, const char *who, const char *why, relmq_error *err);

/** The database lacks what it had at `had_us`, and is whole up to the last heartbeat before that. A loss that another
 *  process has noticed since then is the same one. `evidence` is a constant without quotes. */
RELMQ_CHECK relmq_code relmq__loss_of_commits(relmq__db *db, int64_t had_us, const char *evidence, relmq_error *err);

/** Notes in the queue's row what the broker has. `in_ladder` below 0: not counted. */
RELMQ_CHECK relmq_code relmq__queue_counted(
    relmq__db *db, const char *queue, int64_t ready, int64_t in_ladder, relmq_error *err);
/** The broker lacked the work queue `age_ms` ago. That is a loss if the queue was counted before, and had messages or
 *  is gone `with_ladder`. One transaction records the loss and forgets the count, so each loss is recorded once. */
RELMQ_CHECK relmq_code relmq__loss_of_queue(
    relmq__db *db, const char *queue, bool with_ladder, int64_t age_ms, const char *evidence, relmq_error *err);

#endif
