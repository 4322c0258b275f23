/* consumer/worker/upkeep.c - reads the database's clock and the layouts, and gives the purge its turns. */
#include "base/clock.h"
#include "base/minmax.h"
#include "consumer/worker/parts.h"
#include "db/times.h"

enum { CLOCK_MS = 10000 }; /* between two reads of the database's clock, which drifts less than 1 ms in that time */

void relmq__upkeep_init(relmq__upkeep *u, const relmq__worker_env *e)
{
	u->env = e;
	relmq__worker_purge_init(&u->purge, e);
}

void relmq__upkeep_free(relmq__upkeep *u)
{
	relmq__worker_purge_free(&u->purge);
}

static relmq_code read_clock(relmq__upkeep *u, relmq__db *db, relmq__error *err)
{
	int64_t clock_us = 0;
	int64_t asked_us = relmq__now_us();

	u->clock_ms = asked_us / 1000 + CLOCK_MS;
	relmq_code code = relmq__db_number(db, 0, &clock_us, err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));

	/* The server read its clock between the query and the result, so take the middle. */
	int64_t middle_us = asked_us + (relmq__now_us() - asked_us) / 2;
	if (code == RELMQ_OK)
		atomic_store(&u->env->stats->clock_ahead_us, clock_us - middle_us);
	return code;
}

relmq_code relmq__upkeep_tick(relmq__upkeep *u, relmq__db *db, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	if (relmq__upkeep_wait_ms(u) > 0)
		return code;
	if (relmq__now_ms() < u->clock_ms)
		return relmq__worker_purge_tick(&u->purge, db, err);
	code = read_clock(u, db, err);
	return code == RELMQ_OK ? relmq__worker_read_layouts(u->env, db, err) : code;
}

int64_t relmq__upkeep_wait_ms(const relmq__upkeep *u)
{
	if (atomic_load(&u->env->control->draining))
		return INT64_MAX;
	int64_t wait = relmq__min(u->clock_ms, relmq__worker_purge_due_ms(&u->purge)) - relmq__now_ms();
	return relmq__max(wait, 0);
}
