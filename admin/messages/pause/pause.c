/* admin/messages/pause/pause.c - changes the pause in a queue's row, and finds in the reports who has obeyed it. */
#include "admin/messages/pause/pause.h"

#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/nearest.h"
#include "records/queues/queue_write.h"

enum { STARTING_MS = 1000 };    /* a starting consumer may take this long from reading the row to its first report */
enum { UNREPORTED_MS = 15000 }; /* a call is assumed to have begun at most this long after the last report */

static relmq_code fail_unknown(const relmq__queue_rows *rows, const char *queue, relmq__error *err)
{
	relmq__nearest near = { .word = queue };
	for (size_t i = 0; i < rows->count; i++)
		relmq__nearest_offer(&near, rows->all[i].queue);
	if (near.best != NULL)
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "relmq has no work queue %s; did you mean %s?", queue, near.best);
	return relmq__fail(err, RELMQ_EINVAL, 0, "relmq has no work queue %s; `relmq status` lists them", queue);
}

relmq_code relmq__pause_read(relmq__db *db, const char *queue, relmq__queue_row *out, relmq__error *err)
{
	relmq__queue_rows rows;
	relmq_code code = relmq__queue_rows_read(db, &rows, err);
	const relmq__queue_row *row = relmq__queue_rows_find(&rows, queue);

	if (rows.unreadable)
		code = relmq__fail(err, RELMQ_ESCHEMA, 0,
		    "a pause is kept in relmq_layout: run `relmq migrate`, and give the account rights to that table");
	else if (code == RELMQ_OK && row == NULL)
		code = fail_unknown(&rows, queue, err);
	else if (code == RELMQ_OK)
		*out = *row;

	relmq__queue_rows_free(&rows);
	return code;
}

relmq_code relmq__pause_switch(relmq__record *r, relmq__error *err)
{
	const relmq__action *a = r->action;
	bool changed = false;

	r->total = 1;
	if (!relmq__record_begin(r))
		return relmq__record_check(r, err);

	relmq_code code = a->kind == RELMQ__ACT_PAUSE
	    ? relmq__queue_row_pause(r->db, r->subject, a->who, a->why, &changed, err)
	    : relmq__queue_row_resume(r->db, r->subject, &changed, err);
	RELMQ_FAIL_POINT("pause.switched");
	r->done = changed;
	return code;
}

/* A process without a live report may have died. It may also have lost the database, or be suspended, while its call of
 * an external handler goes on. */
static void note_silent(relmq__pause_progress *p, const relmq__process_report *process, const relmq__hand_pause *pause)
{
	const int64_t silent_ms = pause->since_us / 1000 + pause->lasted_ms - process->reported_at_ms;
	const bool is_awaited = silent_ms >= 0 && silent_ms < process->report.timeout_ms + UNREPORTED_MS;

	if (is_awaited || p->silent == NULL)
		p->silent = &process->report;
	p->awaits_silent = p->awaits_silent || is_awaited;
}

/* A report names the pause for which its process has stopped, so a stop for an earlier pause does not count. */
relmq__pause_progress relmq__pause_progress_of(
    const relmq__reports *all, const relmq__queue_row *row, int64_t subscribers)
{
	relmq__pause_progress p = { 0 };
	for (size_t i = 0; i < all->process_count; i++) {
		const relmq__report *r = &all->processes[i].report;
		bool has_just_started = r->wants.prefetch == 0;
		bool is_elsewhere = !has_just_started && !r->wants.without_broker && row->vhost[0] != '\0' &&
		    strcmp(r->wants.vhost, row->vhost) != 0;
		if (strcmp(all->processes[i].queue, row->queue) != 0 || is_elsewhere)
			continue;
		if (!all->processes[i].live) {
			if (r->wants.stopped_for_us != row->pause.since_us)
				note_silent(&p, &all->processes[i], &row->pause);
			continue;
		}

		p.subscribed += r->subscribed;
		p.resting += r->wants.stopped_for_us != 0;
		if (r->wants.stopped_for_us == row->pause.since_us) {
			p.stopped++;
		} else {
			if (p.going == 0 || r->started_at_ms < p.first->started_at_ms)
				p.first = r;
			p.going++;
		}
	}

	bool is_new = row->pause.lasted_ms < RELMQ_FAIL_NUMBER("pause.starting_ms", STARTING_MS);
	p.has_stopped = row->pause.since_us != 0 && p.going == 0 && !p.awaits_silent && subscribers <= 0 && !is_new;
	return p;
}
