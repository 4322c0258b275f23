/* admin/health/inspect/no_broker.c - finds out whether the outbox uses a broker. Without one, facts from the database
 * take the place of the broker's. */
#include "admin/health/inspect/parts.h"
#include "base/fit.h"
#include "db/times.h"
#include "records/waiting/deferred_row.h"

#define HAS_EXCHANGE RELMQ__SQL_DEFERRED_HAS_EXCHANGE("headers")

/* --- which broker ------------------------------------------------------------------- */

/* Whether the oldest row of message_deferred is left from a time without a broker. Only an append without a broker adds
 * the header with the message's exchange. */
static const char select_left[] = "SELECT created_at <= (SELECT changed_at FROM relmq_broker WHERE id = 1)"
                                  " AND " HAS_EXCHANGE " FROM message_deferred ORDER BY position LIMIT 1";

static relmq_code read_choice(relmq__db *db, relmq__snapshot *s, int64_t *left, relmq__error *err)
{
	relmq_code code = relmq__broker_row_read(db, &s->choice.row, err);
	if (code != RELMQ_OK || !s->choice.row.chosen)
		return s->choice.row.unreadable ? RELMQ_OK : code;
	code = relmq__db_number(
	    db, 0, &s->choice.changed_us, err, "SELECT " RELMQ__EPOCH_US("changed_at") " FROM relmq_broker");
	return code == RELMQ_OK ? relmq__db_number(db, 0, left, err, "%s", select_left) : code;
}

void relmq__inspect_choice(relmq__db *db, relmq__snapshot *s)
{
	relmq__error err = {};
	int64_t left = 0;
	(void) relmq__known_set(&s->choice.part, read_choice(db, s, &left, &err), &err);
	s->uses_lists =
	    s->uses_lists || left != 0 || (s->choice.row.chosen && s->choice.row.broker == RELMQ__BROKER_NONE);
}

/* --- in the place of a broker ------------------------------------------------------- */

/* Fills in the broker's facts when there is no broker. Each process that reports a queue is its consumer. There are no
 * partitions, and nothing is parked outside message_parked. */
static void stand_in(const relmq__snapshot *s, relmq__seen_queue *q)
{
	const relmq__known *part = !s->reports.known ? &s->reports : &q->deferred.part;

	q->work.exists = true;
	q->work.state = part->known ? RELMQ__QUEUE_COUNTED : RELMQ__QUEUE_UNKNOWN;
	(void) relmq__fit_text(q->work.why, sizeof(q->work.why), "%s", part->why);

	if (q->deferred.part.known)
		q->ready = q->work.ready = q->deferred.of[RELMQ__DEFERRED_WAITING].count;
	if (s->reports.known)
		q->work.consumers = q->report != NULL ? (int64_t) q->report->live : 0;
	q->consumers = q->work.consumers;

	q->parking.state = RELMQ__QUEUE_COUNTED;
	q->parking.ready = q->parking.consumers = 0;

	q->layout = (relmq__layout){ .count = 1, .wanted = 1 };
}

void relmq__inspect_without_broker(relmq__snapshot *s)
{
	relmq__seen_queue *q;
	s->broker.known = true;
	s->layouts = s->tables;
	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++)
		stand_in(s, q);
}
