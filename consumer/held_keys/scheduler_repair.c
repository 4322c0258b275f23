/* consumer/held_keys/scheduler_repair.c - searches for rows that are leased in vain, and for stalled lists. There may
 * be millions of lists, so both searches go in pages, and due rows are taken between them. */
#include "base/error.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "consumer/held_keys/scheduler.h"
#include "records/queues/sift.h"

enum {
	WAKE_MS = 60000,     /* between scans for stalled lists */
	WAKE_PAGE_MS = 1000, /* between two pages of a scan for stalled lists */
	WAKE_LISTS = 1000,   /* in such a page */
	DEAD_MS = 1000,      /* between two checks for dead processes */
	SEARCH_MS = 20,      /* after this time, a search for leases pauses for as long as it has run */
	ALL_REST_FACTOR = 4  /* or for this multiple, if it reads all rows */
};

static void name_all(const relmq__scheduler *scheduler, const char **consumers)
{
	for (size_t i = 0; i < scheduler->env->queue_count; i++)
		consumers[i] = scheduler->env->queues[i].consumer;
}

/* --- leases --------------------------------------------------------------------------------- */

static bool list_positions(const relmq__scheduler *scheduler, relmq__idset *positions)
{
	bool ok = relmq__idset_init(positions, 0);
	for (const relmq__key_batch *batch = TAILQ_FIRST(&scheduler->in_flight); ok && batch != NULL;
	     batch = TAILQ_NEXT(batch, link))
		ok = relmq__idset_add(positions, batch->ds[0]->row.position);
	return ok;
}

static relmq_code begin_pass(relmq__scheduler *scheduler, bool reads_all, relmq__error *err)
{
	relmq__dead_search *s = &scheduler->dead;
	s->runs = true;
	s->queue = 0;
	s->page_at_ms = 0;
	s->page = (relmq__lease_search){ .reads_all = reads_all };

	name_all(scheduler, s->consumers);
	return relmq__deferred_keys_sift_leases(
	    &scheduler->keys, &s->page, s->consumers, scheduler->env->queue_count, err);
}

/* Begins a search if one is wanted and none runs, or if another process has died. */
static relmq_code check_processes(relmq__scheduler *scheduler, relmq__error *err)
{
	relmq__session_pool *sessions = scheduler->env->sessions;
	relmq__dead_search *s = &scheduler->dead;
	int64_t checksum = 0, asked_ms = relmq__now_ms();

	relmq_code code = relmq__deferred_keys_find_dead(&scheduler->keys, &checksum, err);
	if (code == RELMQ_OK)
		relmq__session_pool_note_stall(sessions, asked_ms);

	s->check_at_ms = relmq__now_ms() + DEAD_MS;
	scheduler->keys.in_grace = relmq__now_ms() < atomic_load(&sessions->grace_until_ms);
	if (code != RELMQ_OK)
		return code;

	bool is_news = checksum != s->checksum;
	s->checksum = checksum;
	s->wants_all = s->wants_all || (is_news && checksum != 0);
	if (!is_news && (s->runs || !s->is_wanted))
		return RELMQ_OK;

	s->is_wanted = false;
	return begin_pass(scheduler, false, err);
}

/* A pass is repeated until it finds nothing, because locked rows are skipped. */
static relmq_code end_pass(relmq__scheduler *scheduler, relmq__error *err)
{
	relmq__dead_search *s = &scheduler->dead;
	s->runs = false;
	s->is_wanted = s->is_wanted || s->page.found;
	if (!s->page.reads_all)
		return s->wants_all || scheduler->keys.has_far_leases ? begin_pass(scheduler, true, err) : RELMQ_OK;
	s->wants_all = s->page.found;
	return RELMQ_OK;
}

static relmq_code search_page(relmq__scheduler *scheduler, const relmq__idset *in_flight, relmq__error *err)
{
	relmq__dead_search *s = &scheduler->dead;
	relmq_code code = RELMQ_OK;

	while (s->queue < scheduler->env->queue_count && s->consumers[s->queue] == NULL)
		s->queue++;
	if (s->queue == scheduler->env->queue_count)
		return end_pass(scheduler, err);

	if (!is_locked_out(scheduler, s->queue))
		code = relmq__deferred_keys_end_dead_leases(
		    &scheduler->keys, s->consumers[s->queue], in_flight, &s->page, err);
	code = relmq__scheduler_pause_if_locked(scheduler, s->queue, code, err);
	if (is_locked_out(scheduler, s->queue))
		s->page.after_us = 0;

	/* A page that could not be searched counts as a find, so that the pass is repeated. */
	if (code != RELMQ_OK || is_locked_out(scheduler, s->queue) || scheduler->keys.in_grace)
		s->page.found = true;
	if (s->page.found)
		scheduler->due[s->queue].quiet_until_ms = 0;

	if (s->page.after_us == 0)
		s->queue++;
	return code;
}

static relmq_code search_for_a_while(relmq__scheduler *scheduler, relmq__error *err)
{
	relmq__dead_search *s = &scheduler->dead;
	relmq__idset in_flight;
	int64_t began_ms = relmq__now_ms(), spent_ms = 0;

	relmq_code code = list_positions(scheduler, &in_flight) ? RELMQ_OK : relmq__fail_nomem(err);
	for (; code == RELMQ_OK && s->runs && spent_ms < SEARCH_MS; spent_ms = relmq__now_ms() - began_ms)
		code = search_page(scheduler, &in_flight, err);
	relmq__idset_free(&in_flight);

	s->page_at_ms = relmq__now_ms() + relmq__min(spent_ms * (s->page.reads_all ? ALL_REST_FACTOR : 1), DEAD_MS);
	return code;
}

relmq_code relmq__scheduler_end_dead_leases(relmq__scheduler *scheduler, int64_t *wait_ms, relmq__error *err)
{
	relmq__dead_search *s = &scheduler->dead;
	relmq_code code = relmq__now_ms() >= s->check_at_ms ? check_processes(scheduler, err) : RELMQ_OK;

	if (code == RELMQ_OK && s->runs && relmq__now_ms() >= s->page_at_ms)
		code = search_for_a_while(scheduler, err);

	if (s->runs)
		*wait_ms = relmq__min(*wait_ms, s->page_at_ms - relmq__now_ms());
	return code;
}

void relmq__scheduler_doubt_leases(relmq__scheduler *scheduler)
{
	scheduler->dead.runs = false;
	scheduler->dead.is_wanted = scheduler->dead.wants_all = true;
}

/* --- stalled lists -------------------------------------------------------------------------- */

relmq_code relmq__scheduler_wake(relmq__scheduler *scheduler, relmq__error *err)
{
	size_t lists = WAKE_LISTS;
	relmq_code code = RELMQ_OK;

	if (scheduler->wake_queue == 0 && scheduler->keys.woken.len == 0) {
		name_all(scheduler, scheduler->to_wake);
		code = relmq__sift(
		    &scheduler->db, &relmq__any_deferred_row, scheduler->to_wake, scheduler->env->queue_count, err);
	}

	while (code == RELMQ_OK && lists > 0 && scheduler->wake_queue < scheduler->env->queue_count) {
		if (scheduler->to_wake[scheduler->wake_queue] != NULL)
			code = relmq__deferred_keys_wake(
			    &scheduler->keys, scheduler->to_wake[scheduler->wake_queue], &lists, err);
		code = relmq__scheduler_pause_if_locked(scheduler, scheduler->wake_queue, code, err);
		if (code == RELMQ_OK && lists > 0)
			scheduler->wake_queue++;
	}

	if (code != RELMQ_OK)
		return code;
	if (lists > 0)
		scheduler->wake_queue = 0;
	scheduler->wake_at_ms =
	    relmq__now_ms() + (lists == 0 ? WAKE_PAGE_MS : RELMQ_FAIL_NUMBER("scheduler.wake_ms", WAKE_MS));
	return RELMQ_OK;
}
