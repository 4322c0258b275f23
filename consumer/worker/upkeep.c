/* consumer/worker/upkeep.c - see upkeep.h. */
#include "consumer/worker/upkeep.h"

#include <stdio.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "db/literal.h"
#include "records/transitions.h"
#include "settings/sagas.h"

enum {
	CLOCK_MS = 10000, /* clocks drift by less than a millisecond in that time */
	PAGE_MIN = 100,   /* rows: as many as are deleted in about PAGE_MS, because the */
	PAGE_MAX = 500,   /* worker can do nothing else meanwhile */
	PAGE_MS = 10,
	LATE_PAGE_MS = 30, /* while more messages arrive than ids are purged */
	PACE_MS = 20,      /* between two pages at least ... */
	IDLE_FACTOR = 1,   /* ... and the time of one page while no messages arrive, */
	BUSY_FACTOR = 9,   /* nine times as much while some do, */
	LATE_FACTOR = 3,   /* three times while the purge falls behind */
	ROUND_MS = 60000,  /* between two rounds at most; less when the retention */
	ROUND_PARTS = 10,  /* is short: a row stays a tenth longer, about */
	ROUND_MIN_MS = 100
};

/* Each table is purged for each queue. A running lease means that a handler has the message. */
static const struct table {
	const char *name, *since, *id, *more_id, *free;
	bool optional;           /* the table may be missing, and its rows are not counted as purged ids */
	relmq__saga_state state; /* NEW: the rows belong to the consumer's name; else to the queue's saga */
} tables[] = {
	/* First, so that a failure does not outlast the DONE row that ended it. */
	{ "message_failure", "failed_at", "msg_id", NULL, "", true, RELMQ__SAGA_NEW },
	{ "message_inbox", "processed_at", "msg_id", NULL,
	    " AND (state = 1 OR lease_until IS NULL OR lease_until < NOW(6))", false, RELMQ__SAGA_NEW },
	{ "message_step", "created_at", "entity", "step", "", false, RELMQ__SAGA_NEW },
	{ "message_saga", "state_at", "id", NULL, "", false, RELMQ__SAGA_DONE },
	{ "message_saga", "state_at", "id", NULL, "", false, RELMQ__SAGA_UNDONE },
};
enum { TABLES = sizeof(tables) / sizeof(tables[0]) };

void relmq__upkeep_init(relmq__upkeep *u, relmq__engine *e)
{
	u->engine = e;
	u->page = PAGE_MIN;
}

void relmq__upkeep_free(relmq__upkeep *u)
{
	relmq__buf_free(&u->sql);
	relmq__buf_free(&u->ids);
}

/* 0: nothing is ever purged. */
static int64_t shortest_retention_ms(const relmq__upkeep *u)
{
	const relmq__settings *s = u->engine->settings;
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
	    relmq__db_number(db, "SELECT CAST(UNIX_TIMESTAMP(NOW(6)) * 1000000 AS UNSIGNED)", 0, &clock_us, err);
	/* The server read its clock between the question and the answer. */
	int64_t middle_us = asked_us + (relmq__now_us() - asked_us) / 2;
	if (code == RELMQ_OK)
		atomic_store(&u->engine->stats.clock_ahead_us, clock_us - middle_us);
	return code;
}

/* --- a page ------------------------------------------------------------------------------- */

static const struct table *table_of(const relmq__upkeep *u)
{
	return &tables[u->walk % TABLES];
}

static bool has_sagas(const struct table *t)
{
	return t->state != RELMQ__SAGA_NEW;
}

static const relmq__saga_settings *saga_of(const relmq__upkeep *u)
{
	return relmq__settings_saga(u->engine->settings, u->engine->queues[u->walk / TABLES].settings->queue);
}

/* 0: this table is not purged for this queue. */
static int64_t retention_ms(const relmq__upkeep *u)
{
	if (!has_sagas(table_of(u)))
		return u->engine->settings->consumer.inbox_retention_ms;
	const relmq__saga_settings *saga = saga_of(u);
	return saga != NULL ? saga->retention_ms : 0;
}

static void add_owner(relmq__upkeep *u)
{
	const struct table *t = table_of(u);
	const char *name = has_sagas(t) ? saga_of(u)->name : u->engine->queues[u->walk / TABLES].consumer;
	if (has_sagas(t))
		relmq__buf_addf(&u->sql, "t.state = %d AND t.name = ", (int) t->state);
	else
		relmq__buf_adds(&u->sql, "t.consumer = ");
	relmq__sql_bytes(&u->sql, name, strlen(name));
}

static void build_lock(relmq__upkeep *u)
{
	const struct table *t = table_of(u);
	relmq__buf_reset(&u->sql);
	relmq__buf_addf(&u->sql, "SELECT HEX(%s), HEX(%s), %s FROM %s t FORCE INDEX (%s) WHERE ", t->id,
	    t->more_id != NULL ? t->more_id : "''", t->since, t->name, has_sagas(t) ? "state" : t->since);
	add_owner(u);
	if (u->after[0] != '\0') /* the server need not pass again what it has just deleted */
		relmq__buf_addf(&u->sql, " AND %s >= '%s'", t->since, u->after);
	relmq__buf_addf(&u->sql,
	    " AND %s < NOW(6) - INTERVAL %lld MICROSECOND%s ORDER BY %s LIMIT %zu"
	    " FOR UPDATE SKIP LOCKED",
	    t->since, (long long) retention_ms(u) * 1000, t->free, t->since, u->page);
}

/* Locks the oldest rows that no other session has locked, and lists them in `ids`. */
static relmq_code lock_page(relmq__upkeep *u, relmq__db *db, size_t *count, relmq_error *err)
{
	MYSQL_RES *res = NULL;
	*count = 0;
	build_lock(u);
	relmq_code code = relmq__db_ask(db, &u->sql, &res, err);
	relmq__buf_reset(&u->ids);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		relmq__buf_addf(&u->ids, "%s[\"%s\",\"%s\"]", (*count)++ > 0 ? "," : "", row[0], row[1]);
		(void) snprintf(u->after, sizeof(u->after), "%s", row[2]);
	}
	mysql_free_result(res);
	return code;
}

/* By id through JSON_TABLE, which touches its own rows only: see publisher/store/settle.c. */
static relmq_code delete_page(relmq__upkeep *u, relmq__db *db, relmq_error *err)
{
	const struct table *t = table_of(u);
	uint64_t deleted = 0;
	relmq__buf_reset(&u->sql);
	relmq__buf_addf(&u->sql,
	    "DELETE t FROM JSON_TABLE('[%s]', '$[*]' COLUMNS"
	    " (id VARCHAR(510) PATH '$[0]', more_id VARCHAR(510) PATH '$[1]')) j"
	    " STRAIGHT_JOIN %s t FORCE INDEX (PRIMARY) ON t.%s = UNHEX(j.id)",
	    u->ids.data, t->name, t->id);
	if (t->more_id != NULL)
		relmq__buf_addf(&u->sql, " AND t.%s = UNHEX(j.more_id)", t->more_id);
	relmq__buf_adds(&u->sql, " AND ");
	add_owner(u);
	if (u->sql.failed || u->ids.failed)
		return relmq__fail_nomem(err);
	relmq_code code = relmq__db_exec(db, u->sql.data, u->sql.len, &deleted, err);
	u->engine->stats.purged += t->optional || has_sagas(t) ? 0 : deleted;
	return code;
}

/* Cold pages of a disk cost a hundred times more than warm ones. The fixed cost of COMMIT is left out. */
static void learn_page(relmq__upkeep *u, int64_t took_ms)
{
	int64_t bound_ms = u->late ? LATE_PAGE_MS : PAGE_MS;
	if (took_ms > bound_ms)
		u->page = u->page / 2 > PAGE_MIN ? u->page / 2 : PAGE_MIN;
	else if (took_ms < bound_ms / 2)
		u->page = u->page * 2 < PAGE_MAX ? u->page * 2 : PAGE_MAX;
}

/* `whole`: the page was full, so more rows may follow. */
static relmq_code forget_page(relmq__upkeep *u, relmq__db *db, bool *whole, relmq_error *err)
{
	size_t count = 0;
	relmq_error ignored;
	relmq_code code = relmq__db_execf(db, NULL, err, "START TRANSACTION");
	int64_t began_ms = relmq__now_ms();
	if (code == RELMQ_OK)
		code = lock_page(u, db, &count, err);
	if (code == RELMQ_OK && count > 0)
		code = delete_page(u, db, err);
	*whole = count == u->page;
	if (*whole)
		learn_page(u, relmq__now_ms() - began_ms);
	if (code == RELMQ_OK)
		return relmq__db_execf(db, NULL, err, "COMMIT");
	relmq__db_class class = db->class;
	if (relmq__db_execf(db, NULL, &ignored, "ROLLBACK") == RELMQ_OK)
		db->class = class;
	return code;
}

/* --- the round ---------------------------------------------------------------------------- */

static void next_walk(relmq__upkeep *u)
{
	u->after[0] = '\0';
	do
		u->walk++;
	while (u->walk < u->engine->queue_count * TABLES && retention_ms(u) == 0);
}

/* A deadlock or a missing privilege only skips this table: the worker must go on with messages. */
static relmq_code tolerate(relmq__upkeep *u, const relmq__db *db, relmq_code code, relmq_error *err)
{
	if (code == RELMQ_EDB && relmq__db_is_outage(db->class))
		return code;
	if (code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT && !u->refused && !table_of(u)->optional) {
		LOG_WARN("worker", "%s is not purged: %s", table_of(u)->name, err->text);
		u->refused = true;
	}
	next_walk(u);
	return RELMQ_OK;
}

static int64_t round_pause_ms(const relmq__upkeep *u)
{
	int64_t ms = shortest_retention_ms(u) / ROUND_PARTS;
	return ms < ROUND_MIN_MS ? ROUND_MIN_MS : ms > ROUND_MS ? ROUND_MS : ms;
}

static relmq_code forget(relmq__upkeep *u, relmq__db *db, relmq_error *err)
{
	bool whole = false;
	uint64_t received = atomic_load(&u->engine->stats.received);
	uint64_t came = received - u->received;
	u->late = came > u->page;
	int64_t factor = came == 0 ? IDLE_FACTOR : u->late ? LATE_FACTOR : BUSY_FACTOR;
	int64_t began_ms = relmq__now_ms();
	relmq_code code = retention_ms(u) > 0 ? forget_page(u, db, &whole, err) : RELMQ_OK;
	int64_t now = relmq__now_ms();
	if (code != RELMQ_OK)
		code = tolerate(u, db, code, err);
	else if (!whole)
		next_walk(u);
	int64_t pause = relmq__rest_ms(now - began_ms, factor);
	u->received = received;
	u->next_ms = now + (pause > PACE_MS ? pause : PACE_MS);
	if (u->walk == u->engine->queue_count * TABLES || code != RELMQ_OK) {
		u->walk = 0;
		u->after[0] = '\0';
		u->next_ms = now + round_pause_ms(u);
	}
	return code;
}

relmq_code relmq__upkeep_tick(relmq__upkeep *u, relmq__db *db, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	if (relmq__upkeep_wait_ms(u) > 0)
		return code;
	if (relmq__now_ms() >= u->clock_ms)
		code = read_clock(u, db, err);
	else
		code = forget(u, db, err);
	return code;
}

int64_t relmq__upkeep_wait_ms(const relmq__upkeep *u)
{
	if (atomic_load(&u->engine->draining))
		return INT64_MAX;
	int64_t due = u->clock_ms;
	if (shortest_retention_ms(u) > 0 && u->next_ms < due)
		due = u->next_ms;
	int64_t wait = due - relmq__now_ms();
	return wait > 0 ? wait : 0;
}
