/* records/losses/loss.h - the rows of relmq_loss: the database has gone back, or the broker has lost a queue. A loss
 * cannot be undone, so it stays a problem until a person acknowledges it. Times are microseconds since 1970, by the
 * database's clock. */
#ifndef RELMQ_RECORDS_LOSSES_LOSS_H
#define RELMQ_RECORDS_LOSSES_LOSS_H

#include "db/session.h"
#include "records/queues/ladder_names.h"

/* The end of `evidence` if only the work queue was lost, and SQL for a loss `l` that may have taken parked messages. */
#define RELMQ__PARKING_IS_INTACT "; its parking queue was still there"
#define RELMQ__SQL_TOOK_PARKED   "LOCATE('" RELMQ__PARKING_IS_INTACT "', l.evidence) = 0"

/* The beginning of `evidence` for a queue that has moved to another virtual host. */
#define RELMQ__QUEUE_HAS_MOVED "the queue has moved"

/** All losses of one subject that nobody has acknowledged. */
typedef struct relmq__loss {
	char queue[RELMQ__QUEUE_NAME_SIZE]; /* "": the database has gone back */
	int64_t last_id;
	int64_t noticed_us;
	char text[512]; /* what is lost, and how that showed */
} relmq__loss;

static inline bool relmq__loss_is_of_queue(const relmq__loss *loss)
{
	return loss->queue[0] != '\0';
}

typedef struct relmq__losses {
	relmq__loss *items;
	size_t count;
} relmq__losses;

/** Free out->items. RELMQ_ESCHEMA: the table is missing, or the account may not read it. `err` is required. */
[[nodiscard]] relmq_code relmq__losses_read(relmq__db *db, relmq__losses *out, relmq__error *err);
/** Acknowledges the losses of loss->queue, except those that were noticed after `loss` was read. */
[[nodiscard]] relmq_code relmq__loss_acknowledge(
    relmq__db *db, const relmq__loss *loss, const char *who, const char *why, relmq__error *err);

/** The time until which a person has given up what the queue lacks: when its newest acknowledged loss was noticed; 0:
 *  there is none. With `of_database`, the times that the database has gone back count too. */
[[nodiscard]] relmq_code relmq__loss_given_up(
    relmq__db *db, const char *queue, bool of_database, int64_t *until_us, relmq__error *err);

/** Records that the database lacks what it had at `had_us`; it counts as intact up to the last heartbeat before that.
 *  Records nothing if another process has noticed a loss since `had_us`. */
[[nodiscard]] relmq_code relmq__loss_of_commits(relmq__db *db, int64_t had_us, const char *evidence, relmq__error *err);
/** Records a restore from a backup that is `age_ms` old. With 0, the last heartbeat gives the backup's time; if a
 *  program already runs on the restored database, the heartbeat is its own, and the time is left unknown. */
[[nodiscard]] relmq_code relmq__loss_of_restore(relmq__db *db, int64_t age_ms, const char *evidence, relmq__error *err);

/** Records that `count` messages of the queue were deleted just now. */
[[nodiscard]] relmq_code relmq__loss_of_messages(
    relmq__db *db, const char *queue, unsigned count, const char *evidence, relmq__error *err);
/** The outbox's new virtual host lacks the queue. That is a loss if it has bindings, and a relay has run there. */
[[nodiscard]] relmq_code relmq__loss_of_late_move(relmq__db *db, const char *queue, relmq__error *err);
/** The broker lacked the work queue `age_ms` ago. That is a loss if the queue was counted before, and had messages or
 *  is gone `with_ladder`. One transaction records the loss and clears the count, so each loss is recorded once. */
[[nodiscard]] relmq_code relmq__loss_of_queue(
    relmq__db *db, const char *queue, bool with_ladder, int64_t age_ms, const char *evidence, relmq__error *err);
/** Like relmq__loss_of_queue(), in the caller's transaction. With `age_ms` below 0, the count's time is ignored. */
[[nodiscard]] relmq_code relmq__loss_of_count(
    relmq__db *db, const char *queue, bool with_ladder, int64_t age_ms, const char *evidence, relmq__error *err);

typedef struct relmq__acknowledgement {
	char at[20];              /* in UTC, such as "2026-12-01 08:00:00" */
	char who[256], why[1025]; /* from a person: escape them before showing them */
} relmq__acknowledgement;

/** Records that a person accepts the losses that a setting of the server can cause. RELMQ_ESCHEMA: run migrate. */
[[nodiscard]] relmq_code relmq__loss_accept(
    relmq__db *db, const char *setting, const char *risk, const char *who, const char *why, relmq__error *err);
/** Reads the newest such record. There is none without the table, its column or the right. `err` is required. */
[[nodiscard]] relmq_code relmq__loss_is_accepted(
    relmq__db *db, const char *setting, bool *is_accepted, relmq__acknowledgement *out, relmq__error *err);

#endif
