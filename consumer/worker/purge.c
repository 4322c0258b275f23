/* consumer/worker/purge.c - a look opens a walk for each queue and kind of row that has expired rows. The open
 * walks delete a page each in turn, and a walk that falls behind its queue's messages gets further pages from
 * all workers. */
#include "consumer/worker/purge.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "consumer/inbox/purge.h"
#include "records/actions/action_table.h"
#include "records/message/inbox.h"
#include "records/queues/retention.h"
#include "records/saga/transitions.h"

enum {
	LOOK_QUEUES = 50, /* that one statement asks about */
	PAGE_MIN = 100,   /* rows in a page, at least */
	PAGE_MAX = 1000,  /* and at most; sized to take PAGE_MS, as the worker does nothing else meanwhile */
	PAGE_MS = 30,
	ACTIONS_MS = 60000,    /* between two purges of message_action */
	LATE_MS = 100,         /* in place of PAGE_MS for a late walk; also, a turn begins no page after this time */
	RECOUNT_MS = 20,       /* between two checks for late walks */
	BEHIND_MAX = 50000,    /* messages; bounds what a walk owes */
	BEHIND_SHARED = 10000, /* messages; a walk that owes less is left to one worker at a time */
};

static const relmq__expiring failures = { "message_failure", "failed_at", "failed_at", "t.consumer = ", "msg_id", NULL,
	.only = "" };
static const relmq__expiring steps = { "message_step", "created_at", "created_at", "t.consumer = ", "entity", "step",
	.only = "" };
#define SAGAS(state)                                                                                       \
	{                                                                                                  \
		"message_saga", "state", "state_at", "t.state = " state " AND t.name = ", "id", .only = "" \
	}
static const relmq__expiring done_sagas = SAGAS(RELMQ__SQL_SAGA_DONE), undone_sagas = SAGAS(RELMQ__SQL_SAGA_UNDONE);

/* The kinds of row that expire. */
static const struct kind {
	const relmq__expiring *rows;
	enum { OF_CONSUMER, OF_SERVICE, OF_SAGA } owner; /* whose name the rows have */
} kinds[] = {
	{ &failures, OF_CONSUMER }, /* must be first: see may_go_on(). This table may be missing. */
	{ &relmq__inbox_expiring_ids, OF_CONSUMER },
	{ &relmq__inbox_expiring_starts, OF_CONSUMER },
	{ &relmq__inbox_expiring_ids, OF_SERVICE },
	{ &steps, OF_CONSUMER },
	{ &done_sagas, OF_SAGA },
	{ &undone_sagas, OF_SAGA },
};
enum { KINDS = sizeof(kinds) / sizeof(kinds[0]) };

static_assert(KINDS * sizeof(struct relmq__expiry_walk) == sizeof(((relmq__work_queue *) NULL)->walks), "one for each");

/* The purge of one kind of row for one queue. */
typedef struct walk {
	const struct kind *kind;
	relmq__work_queue *queue;
	struct relmq__expiry_walk *shared;
} walk;

void relmq__worker_purge_init(relmq__worker_purge *p, const relmq__worker_env *e)
{
	const relmq__settings *s = e->settings;
	int64_t ms = s->consumer.inbox_retention_ms;
	for (size_t i = 0; i < s->saga_count; i++)
		if (s->sagas[i].retention_ms > 0 && (ms == 0 || s->sagas[i].retention_ms < ms))
			ms = s->sagas[i].retention_ms;
	*p = (relmq__worker_purge){ .env = e, .shortest_ms = e->queue_count > 0 ? ms : 0, .page_rows = PAGE_MIN };
	p->actions_ms = relmq__now_ms() + RELMQ_FAIL_NUMBER("purge.actions_ms", ACTIONS_MS);
}

void relmq__worker_purge_free(relmq__worker_purge *p)
{
	relmq__purger_free(&p->purger);
}

/* --- a walk ------------------------------------------------------------------------------- */

static size_t walk_count(const relmq__worker_purge *p)
{
	return p->env->queue_count * KINDS;
}

/* The walks are sorted by kind. */
static walk walk_at(const relmq__worker_purge *p, size_t position)
{
	size_t kind = position / p->env->queue_count;
	relmq__work_queue *queue = &p->env->queues[position % p->env->queue_count];
	return (walk){ &kinds[kind], queue, &queue->walks[kind] };
}

static uint64_t done_count(const relmq__worker_purge *p, const walk *w)
{
	return relmq__tally_done(relmq__reporter_tally(p->env->reporter), w->queue->index);
}

static void open_walk(const relmq__worker_purge *p, const walk *w)
{
	atomic_store(&w->shared->after_us, 0);
	atomic_store(&w->shared->covered, done_count(p, w));
	atomic_store(&w->shared->is_open, true);
}

/* Says which rows have expired; `service` is room for their name. False: they are not purged now. A pause by hand adds
 * its length to the retention, because a copy of a finished message may wait in the broker for the whole pause. */
static bool describe(
    const relmq__worker_purge *p, const walk *w, char service[RELMQ__INBOX_TEXT_SIZE], relmq__expired *out)
{
	const char *name = w->kind->owner == OF_SERVICE ? service : w->queue->consumer;
	int64_t ms = p->env->settings->consumer.inbox_retention_ms;
	int64_t others_ms = atomic_load(&w->queue->agreed.others_retention_ms);

	if (ms > 0 && others_ms > ms)
		ms = others_ms < INT64_MAX ? others_ms : 0;

	if (w->kind->owner == OF_SAGA) {
		const relmq__saga_settings *saga = relmq__settings_saga(p->env->settings, w->queue->settings->queue);
		if (saga == NULL)
			return false;
		name = saga->name;
		ms = saga->retention_ms;
	}

	*out = (relmq__expired){ w->kind->rows, name, ms + atomic_load(&w->queue->agreed.paused_ms) };
	return ms > 0 && (w->kind->owner != OF_SERVICE || relmq__inbox_handler_name(service, w->queue->consumer));
}

/* A deadlock, a missing privilege or a lack of memory only skips a table: the worker must go on with messages. */
static relmq_code tolerate(
    relmq__worker_purge *p, const struct kind *k, const relmq__db *db, relmq_code code, const relmq__error *err)
{
	char subject[32];
	if (code != RELMQ_EDB && db->mysql != NULL)
		return RELMQ_OK;

	p->purger.refused = atomic_load(&p->env->stats->purge_refused);
	(void) snprintf(subject, sizeof(subject), "%s is", k->rows->table);
	bool skips =
	    relmq__purger_tolerates(&p->purger, db, code, err, "worker", k->rows == &failures ? NULL : subject);
	if (p->purger.refused)
		atomic_store(&p->env->stats->purge_refused, true);
	return skips ? RELMQ_OK : code;
}

/* --- the look ----------------------------------------------------------------------------- */

/* Builds the statement for the next closed walks. They are of one kind, so a missing table fails no other's look. */
static size_t build_look(relmq__worker_purge *p, walk asked[LOOK_QUEUES])
{
	size_t n = 0;

	relmq__buf_reset(&p->purger.sql);
	for (; p->next_look < walk_count(p) && n < LOOK_QUEUES; p->next_look++) {
		char service[RELMQ__INBOX_TEXT_SIZE];
		relmq__expired rows;
		walk w = walk_at(p, p->next_look);

		if (atomic_load(&w.shared->is_open) || !describe(p, &w, service, &rows))
			continue;
		if (n > 0 && w.kind != asked[0].kind)
			break;

		relmq__expiry_add_look(&p->purger.sql, &rows);
		asked[n++] = w;
	}
	return n;
}

static relmq_code look(relmq__worker_purge *p, relmq__db *db, relmq__error *err)
{
	walk asked[LOOK_QUEUES];
	MYSQL_RES *res = NULL;
	int64_t began_ms = relmq__now_ms();

	size_t n = build_look(p, asked);
	relmq_code code = RELMQ_OK;
	if (n > 0)
		code = tolerate(p, asked[0].kind, db, relmq__db_ask(db, &p->purger.sql, &res, err), err);

	MYSQL_ROW row = res != NULL ? mysql_fetch_row(res) : NULL;
	for (size_t i = 0; row != NULL && i < n; i++)
		if (row[i] != NULL)
			open_walk(p, &asked[i]);
	p->has_open = true; /* also for the walks that another worker has opened while it did the upkeep */
	mysql_free_result(res);

	p->look_ms = relmq__purge_next_page_ms(began_ms, RELMQ__PURGE_IDLE);
	if (n == 0 || code != RELMQ_OK) {
		p->next_look = 0;
		p->look_ms = relmq__purge_next_round_ms(p->shortest_ms);
	}
	return code;
}

/* --- pages -------------------------------------------------------------------------------- */

/* Rows on disk cost a hundred times more to delete than cached ones. `took_ms` leaves out the fixed cost of COMMIT. */
static void adapt_page_size(relmq__worker_purge *p, int64_t took_ms, int64_t bound_ms)
{
	if (took_ms > bound_ms)
		p->page_rows = relmq__max(p->page_rows / 2, PAGE_MIN);
	else if (took_ms < bound_ms / 2)
		p->page_rows = relmq__min(p->page_rows * 2, PAGE_MAX);
}

/* A saga's row must outlast its ids at the participants: see admin/install/setup/sagas.c. A participant may have raised
 * its retention since the coordinator's setup. Sets *expires to false if one keeps its ids for ever. */
static relmq_code outlast_participants(
    const relmq__worker_purge *p, const walk *w, relmq__db *db, relmq__expired *rows, bool *expires, relmq__error *err)
{
	const relmq__settings *s = p->env->settings;
	const relmq__saga_settings *saga = relmq__settings_saga(s, w->queue->settings->queue);

	for (const relmq__saga_step *step = saga->steps; step < saga->steps + saga->step_count; step++) {
		relmq__retention recorded;
		if (step->undo[0] == '\0')
			continue;

		relmq_code code = relmq__retention_read(db, s, step->command, &recorded, err);
		if (code != RELMQ_OK)
			return code;

		if (recorded.own_ms == INT64_MAX)
			*expires = false;
		else if (recorded.own_ms > rows->retention_ms)
			rows->retention_ms = recorded.own_ms;
	}
	return RELMQ_OK;
}

/* Deletes one page, and closes the walk unless the page was full. Workers that do so at once skip each other's rows.
 * Whatever is skipped and stays, the next look finds. */
static relmq_code purge_page(relmq__worker_purge *p, const walk *w, int64_t bound_ms, relmq__db *db, relmq__error *err)
{
	char service[RELMQ__INBOX_TEXT_SIZE];
	relmq__expired rows;
	relmq__expiry_page page = { .limit = p->page_rows, .after_us = atomic_load(&w->shared->after_us) };

	atomic_fetch_add(&w->shared->pages_begun, 1);
	relmq_code code = relmq__db_begin(db, err);
	bool expires = describe(p, w, service, &rows);
	if (code == RELMQ_OK && expires && w->kind->owner == OF_SAGA)
		code = outlast_participants(p, w, db, &rows, &expires, err);

	int64_t began_ms = relmq__now_ms();
	if (code == RELMQ_OK && expires)
		code = relmq__expiry_delete(db, &p->purger, &rows, &page, err);
	if (page.found == page.limit)
		adapt_page_size(p, relmq__now_ms() - began_ms, bound_ms);

	code = relmq__db_finish(db, code, err);
	if (code == RELMQ_OK && page.found == page.limit)
		atomic_store(&w->shared->after_us, page.after_us);
	else
		atomic_store(&w->shared->is_open, false);
	atomic_fetch_sub(&w->shared->pages_begun, 1);

	if (code == RELMQ_OK && w->kind->rows != &failures && w->kind->owner != OF_SAGA)
		p->env->stats->purged += page.deleted;
	return tolerate(p, w->kind, db, code, err);
}

/* A queue's failures go first, so that a failure does not outlast the DONE row that ended it. */
static bool may_go_on(const walk *w)
{
	return atomic_load(&w->shared->is_open) &&
	    (w->kind->rows == &failures || !atomic_load(&w->queue->walks[0].is_open));
}

/* A walk owes five rows for each four messages that its queue has done. */
static uint64_t messages_of_page(const relmq__worker_purge *p)
{
	return p->page_rows * 4 / 5;
}

/* A page of the upkeep counts against what the walk owes, but not in advance. */
static void count_page(const relmq__worker_purge *p, const walk *w)
{
	uint64_t covered = atomic_load(&w->shared->covered);
	uint64_t next = covered + messages_of_page(p), done = done_count(p, w);
	(void) atomic_compare_exchange_strong(&w->shared->covered, &covered, relmq__min(next, done));
}

/* Workers that delete at once meet each other's locks, so their pages become lists, which cost more. */
static bool is_left_to_another(const relmq__worker_purge *p, const walk *w)
{
	uint64_t covered = atomic_load(&w->shared->covered);
	return atomic_load(&w->shared->pages_begun) > 0 && done_count(p, w) - covered < BEHIND_SHARED;
}

/* A walk is late when it owes a page. True: that page is the caller's to delete. */
static bool take_late_page(const relmq__worker_purge *p, const walk *w)
{
	uint64_t messages = messages_of_page(p);
	uint64_t covered = atomic_load(&w->shared->covered);
	uint64_t done = done_count(p, w);
	uint64_t next = done - covered > BEHIND_MAX + messages ? done - BEHIND_MAX : covered + messages;
	return next <= done && atomic_compare_exchange_strong(&w->shared->covered, &covered, next);
}

/* Finds the first walk from *next on that wants a page, and moves *next behind it. */
static bool next_in_turn(const relmq__worker_purge *p, size_t *next, bool only_late, walk *w)
{
	for (size_t i = 0, count = walk_count(p); i < count; i++) {
		*w = walk_at(p, *next);
		*next = *next + 1 < count ? *next + 1 : 0;
		if (!may_go_on(w))
			continue;
		if (!only_late || (!is_left_to_another(p, w) && take_late_page(p, w)))
			return true;
	}
	return false;
}

static relmq_code purge_next(relmq__worker_purge *p, relmq__db *db, relmq__error *err)
{
	walk w;
	uint64_t received = atomic_load(&p->env->stats->received);
	int64_t began_ms = relmq__now_ms();

	p->has_open = next_in_turn(p, &p->next_page, false, &w);
	relmq_code code = RELMQ_OK;
	if (p->has_open && !is_left_to_another(p, &w)) {
		count_page(p, &w);
		code = purge_page(p, &w, PAGE_MS, db, err);
	}

	p->page_ms =
	    relmq__purge_next_page_ms(began_ms, received == p->received ? RELMQ__PURGE_IDLE : RELMQ__PURGE_BUSY);
	p->received = received;
	return code;
}

/* However late the walks are, they leave a third of the time to the worker's other work. */
relmq_code relmq__worker_purge_keep_up(relmq__worker_purge *p, relmq__db *db, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	int64_t began_ms = relmq__now_ms(), took_ms = 0;
	uint64_t finished = atomic_load(&p->env->stats->effects) + atomic_load(&p->env->stats->duplicates);

	if (began_ms < p->late_ms || finished == p->finished || atomic_load(&p->env->control->draining))
		return code;
	p->finished = finished;

	for (walk w; code == RELMQ_OK && took_ms < LATE_MS && next_in_turn(p, &p->next_late, true, &w);) {
		code = purge_page(p, &w, LATE_MS, db, err);
		took_ms = relmq__now_ms() - began_ms;
	}

	p->late_ms = relmq__now_ms() + relmq__max(took_ms / 2, RECOUNT_MS);
	return code;
}

int64_t relmq__worker_purge_due_ms(const relmq__worker_purge *p)
{
	if (p->shortest_ms == 0 || !atomic_load(&p->env->sessions->checked))
		return INT64_MAX;
	return p->has_open ? relmq__min(p->look_ms, p->page_ms) : p->look_ms;
}

/* message_action has payloads. If `relmq serve` has run within a week, the purge is left to it, because its file may
 * have a longer retention than this one. */
static relmq_code purge_actions(relmq__worker_purge *p, relmq__db *db, relmq__error *err)
{
	int64_t retention_ms = p->env->settings->serve.action_retention_ms, is_watched = 0;
	p->actions_ms = relmq__now_ms() + RELMQ_FAIL_NUMBER("purge.actions_ms", ACTIONS_MS);
	if (retention_ms == 0)
		return RELMQ_OK;

	relmq_code code = relmq__db_number(
	    db, 0, &is_watched, err, "SELECT 1 FROM relmq_watch WHERE last_at > NOW() - INTERVAL 7 DAY LIMIT 1");
	if (code == RELMQ_OK && is_watched == 0)
		code = relmq__actions_purge(db, retention_ms, err);
	return db->mysql == NULL || relmq__db_is_outage(db->class) ? code : RELMQ_OK;
}

relmq_code relmq__worker_purge_tick(relmq__worker_purge *p, relmq__db *db, relmq__error *err)
{
	int64_t now = relmq__now_ms();
	relmq_code code = now >= p->look_ms ? look(p, db, err) : RELMQ_OK;
	if (code == RELMQ_OK && p->has_open && now >= p->page_ms)
		code = purge_next(p, db, err);
	if (code == RELMQ_OK && now >= p->actions_ms)
		code = purge_actions(p, db, err);
	return code;
}
