/* consumer/worker/upkeep.c - a round of the purge visits each table for each queue, one page at a time. */
#include <stdio.h>

#include "base/clock.h"
#include "consumer/inbox/purge.h"
#include "consumer/worker/parts.h"
#include "records/transitions.h"
#include "settings/settings.h"

enum {
	CLOCK_MS = 10000, /* between two reads of the database's clock, which drifts less than 1 ms in that time */
	PAGE_MIN = 100,   /* rows in a page of the purge, at least */
	PAGE_MAX = 500,   /* and at most; sized to take PAGE_MS, as the worker does nothing else meanwhile */
	PAGE_MS = 10,
	LATE_PAGE_MS = 30, /* in place of PAGE_MS, while more messages arrive than ids are purged */
};

static const relmq__expiring failures = { "message_failure", "failed_at", "failed_at", "t.consumer = ", "msg_id", NULL,
	"" };
static const relmq__expiring steps = { "message_step", "created_at", "created_at", "t.consumer = ", "entity", "step",
	"" };
#define SAGAS(state)                                                                                     \
	{                                                                                                \
		"message_saga", "state", "state_at", "t.state = " state " AND t.name = ", "id", NULL, "" \
	}
static const relmq__expiring done_sagas = SAGAS(RELMQ__SQL_SAGA_DONE), undone_sagas = SAGAS(RELMQ__SQL_SAGA_UNDONE);

/* The kinds of row that expire. The purge visits each kind once for each queue. */
static const struct table {
	const relmq__expiring *rows; /* NULL: `in_inbox` deletes the page */
	relmq_code (*in_inbox)(relmq__db *db, relmq__purger *p, relmq__expiry_page *page, relmq_error *err);
	bool optional; /* the table may be missing, and its rows are not counted as purged ids */
	bool sagas;    /* the rows belong to the queue's kind of saga, not to its consumer's name */
} tables[] = {
	/* message_failure comes first, so that a failure does not outlast the DONE row that ended it. */
	{ &failures, .optional = true },
	{ .in_inbox = relmq__inbox_purge_ids },
	{ .in_inbox = relmq__inbox_purge_shared_starts },
	{ .in_inbox = relmq__inbox_purge_service },
	{ .rows = &steps },
	{ &done_sagas, .sagas = true },
	{ &undone_sagas, .sagas = true },
};
enum { TABLES = sizeof(tables) / sizeof(tables[0]) };

void relmq__upkeep_init(relmq__upkeep *u, const relmq__worker_env *e)
{
	u->env = e;
	u->page.limit = PAGE_MIN;
}

void relmq__upkeep_free(relmq__upkeep *u)
{
	relmq__purger_free(&u->purger);
}

/* The shortest retention of the inbox and of all sagas; 0: nothing is ever purged. */
static int64_t shortest_retention_ms(const relmq__upkeep *u)
{
	const relmq__settings *s = u->env->settings;
	int64_t ms = s->consumer.inbox_retention_ms;
	for (size_t i = 0; i < s->saga_count; i++)
		if (s->sagas[i].retention_ms > 0 && (ms == 0 || s->sagas[i].retention_ms < ms))
			ms = s->sagas[i].retention_ms;
	return ms;
}

/* --- the clock ---------------------------------------------------------------------------- */

static relmq_code read_clock(relmq__upkeep *u, relmq__db *db, relmq_error *err)
{
	int64_t clock_us = 0;
	int64_t asked_us = relmq__now_us();
	u->clock_ms = asked_us / 1000 + CLOCK_MS;
	relmq_code code =
	    relmq__db_number(db, 0, &clock_us, err, "SELECT CAST(UNIX_TIMESTAMP(NOW(6)) * 1000000 AS UNSIGNED)");
	/* The server read its clock between the query and the result, so take the middle. */
	int64_t middle_us = asked_us + (relmq__now_us() - asked_us) / 2;
	if (code == RELMQ_OK)
		atomic_store(&u->env->stats->clock_ahead_us, clock_us - middle_us);
	return code;
}

/* --- a page ------------------------------------------------------------------------------- */

static const struct table *table_of(const relmq__upkeep *u)
{
	return &tables[u->walk % TABLES];
}

static const relmq__saga_settings *saga_of(const relmq__upkeep *u)
{
	return relmq__settings_saga(u->env->settings, u->env->queues[u->walk / TABLES].settings->queue);
}

/* The retention of the current table and queue; 0: it is not purged. A pause by hand adds its length, because a copy of
 * a finished message may wait in the broker for the whole pause. */
static int64_t retention_ms(const relmq__upkeep *u)
{
	int64_t ms = u->env->settings->consumer.inbox_retention_ms;
	int64_t others_ms = atomic_load(&u->env->queues[u->walk / TABLES].agreed.others_retention_ms);
	if (ms > 0 && others_ms > ms)
		ms = others_ms < INT64_MAX ? others_ms : 0;
	if (table_of(u)->sagas)
		ms = saga_of(u) != NULL ? saga_of(u)->retention_ms : 0;
	return ms > 0 ? ms + atomic_load(&u->env->queues[u->walk / TABLES].agreed.paused_ms) : 0;
}

static relmq_code delete_page(relmq__upkeep *u, relmq__db *db, relmq_error *err)
{
	const struct table *t = table_of(u);
	u->page.name = t->sagas ? saga_of(u)->name : u->env->queues[u->walk / TABLES].consumer;
	u->page.retention_ms = retention_ms(u);
	relmq_code code = t->rows != NULL ? relmq__expiry_delete(db, &u->purger, t->rows, &u->page, err)
	                                  : t->in_inbox(db, &u->purger, &u->page, err);
	if (code == RELMQ_OK && !t->optional && !t->sagas)
		u->env->stats->purged += u->page.deleted;
	return code;
}

/* Rows on disk cost a hundred times more to delete than cached ones. `took_ms` leaves out the fixed cost of COMMIT. */
static void adapt_page_size(relmq__upkeep *u, int64_t took_ms)
{
	int64_t bound_ms = u->late ? LATE_PAGE_MS : PAGE_MS;
	if (took_ms > bound_ms)
		u->page.limit = u->page.limit / 2 > PAGE_MIN ? u->page.limit / 2 : PAGE_MIN;
	else if (took_ms < bound_ms / 2)
		u->page.limit = u->page.limit * 2 < PAGE_MAX ? u->page.limit * 2 : PAGE_MAX;
}

/* Deletes one page of expired rows. Sets *whole if the page was full, so that more rows may follow. */
static relmq_code purge_page(relmq__upkeep *u, relmq__db *db, bool *whole, relmq_error *err)
{
	relmq_code code = relmq__db_begin(db, err);
	int64_t began_ms = relmq__now_ms();
	if (code == RELMQ_OK)
		code = delete_page(u, db, err);
	*whole = code == RELMQ_OK && u->page.found == u->page.limit;
	if (*whole)
		adapt_page_size(u, relmq__now_ms() - began_ms);
	return relmq__db_finish(db, code, err);
}

/* --- the round ---------------------------------------------------------------------------- */

static void next_walk(relmq__upkeep *u)
{
	u->page.after[0] = '\0';
	do
		u->walk++;
	while (u->walk < u->env->queue_count * TABLES && retention_ms(u) == 0);
}

/* A deadlock, a missing privilege or a lack of memory only skips this table: the worker must go on with messages. */
static bool tolerates(relmq__upkeep *u, const relmq__db *db, relmq_code code, const relmq_error *err)
{
	char subject[32] = "message_inbox is";
	if (table_of(u)->rows != NULL)
		(void) snprintf(subject, sizeof(subject), "%s is", table_of(u)->rows->table);
	return (code != RELMQ_EDB && db->mysql != NULL) ||
	    relmq__purger_tolerates(&u->purger, db, code, err, "worker", table_of(u)->optional ? NULL : subject);
}

static relmq_code purge(relmq__upkeep *u, relmq__db *db, relmq_error *err)
{
	bool whole = false;
	uint64_t received = atomic_load(&u->env->stats->received);
	uint64_t came = received - u->received;
	u->late = came > u->page.limit;
	int factor = came == 0 ? RELMQ__PURGE_IDLE : u->late ? RELMQ__PURGE_LATE : RELMQ__PURGE_BUSY;
	int64_t began_ms = relmq__now_ms();
	relmq_code code = retention_ms(u) > 0 ? purge_page(u, db, &whole, err) : RELMQ_OK;
	relmq__purger_pause(&u->purger, began_ms, factor);
	if (code == RELMQ_OK ? !whole : tolerates(u, db, code, err)) {
		next_walk(u);
		code = RELMQ_OK;
	}
	u->received = received;
	if (u->walk == u->env->queue_count * TABLES || code != RELMQ_OK) {
		u->walk = 0;
		u->page.after[0] = '\0';
		relmq__purger_end_round(&u->purger, shortest_retention_ms(u));
	}
	return code;
}

relmq_code relmq__upkeep_tick(relmq__upkeep *u, relmq__db *db, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	if (relmq__upkeep_wait_ms(u) > 0)
		return code;
	if (relmq__now_ms() < u->clock_ms)
		return purge(u, db, err);
	code = read_clock(u, db, err);
	return code == RELMQ_OK ? relmq__worker_read_layouts(u->env, db, err) : code;
}

int64_t relmq__upkeep_wait_ms(const relmq__upkeep *u)
{
	if (atomic_load(&u->env->control->draining))
		return INT64_MAX;
	int64_t due = u->clock_ms;
	if (shortest_retention_ms(u) > 0 && atomic_load(&u->env->sessions->checked) && u->purger.next_ms < due)
		due = u->purger.next_ms;
	int64_t wait = due - relmq__now_ms();
	return wait > 0 ? wait : 0;
}
