/* consumer/worker/agreement_vhost.c - what a consumer does if its virtual host is not the outbox's, or not its
 * queue's. */
#include <string.h>

#include "base/log.h"
#include "consumer/worker/agreement_parts.h"

enum {
	COMPARE_ROUNDS = 5, /* rounds between two comparisons, unless commands wait */
	RETRY_ROUNDS = 30   /* rounds after a move that has failed, or has met a stranger */
};

relmq_code relmq__agreement_compare_vhost(
    struct relmq__agreement *a, relmq__db *db, const relmq__queue_rows *rows, relmq__error *err)
{
	relmq__vhost now;
	bool is_due = a->round % COMPARE_ROUNDS == 0;

	for (size_t i = 0; i < a->count; i++)
		is_due = is_due || a->states[i].wants.holds_commands;
	if (!is_due)
		return RELMQ_OK;

	relmq_code code = relmq__vhost_compare(db, a->settings, &now, err);
	if (code != RELMQ_OK)
		return a->round > 0 ? relmq__only_lost_session(db, code) : code;

	bool was_here = strcmp(now.record.former, a->settings->rabbitmq.vhost) == 0;
	for (size_t i = 0; i < a->count; i++) {
		atomic_store(&a->queues[i].agreed.outbox_left_us, was_here ? now.record.moved_us : 0);
		atomic_store(&a->queues[i].agreed.cannot_answer, !now.fits);
	}
	return a->round == 0 ? relmq__vhost_check_answers(&now, a->settings, rows, err) : RELMQ_OK;
}

/* The first round moves nothing, so that a silent broker does not delay the start. The record is read again, because
 * an outdated one would take the row back from the outbox's new virtual host. */
relmq_code relmq__agreement_move_row(relmq__agreement_step *s, const relmq__queue_row *row, relmq__error *err)
{
	const char *own = s->a->settings->rabbitmq.vhost;
	relmq__vhost_record record;
	relmq__queue_move result = RELMQ__MOVE_WAITS;
	if (s->a->round <= s->state->move_after)
		return RELMQ_OK;

	relmq_code code = relmq__vhost_read(s->db, &record, err);
	if (code == RELMQ_OK && strcmp(record.name, own) == 0 && strcmp(record.former, row->vhost) == 0)
		code = relmq__queue_move_here(s->db, s->a->settings, row, own, &result, err);

	if (code != RELMQ_OK || result == RELMQ__MOVE_STRANGER)
		s->state->move_after = s->a->round + RETRY_ROUNDS;
	if (code != RELMQ_OK)
		LOG_WARN("worker", "queue %s: cannot move its records here, so run `relmq setup`: %s", row->queue,
		    err->text);

	if (code != RELMQ_OK || result < RELMQ__MOVE_DONE)
		return relmq__only_lost_session(s->db, code);

	LOG_WARN("worker", "queue %s has moved here from the virtual host %s%s", row->queue, row->vhost,
	    result == RELMQ__MOVE_UNCOUNTED ? ", where it could not be counted: see that it is empty" : "");
	return relmq__only_lost_session(s->db, relmq__vhost_forget_former(s->db, err));
}
