/* consumer/queue/rate.c - the schedule of calls, and the compare-and-set that moves it on. */
#include "consumer/queue/rate.h"

#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "db/times.h"
#include "records/queues/queue_write.h"

enum : int64_t {
	SECOND_US = 1'000'000,
	BURSTS = 20,         /* bursts of calls in a second, at most: each costs a commit */
	CATCH_UP_US = 25000, /* a permit that is at most this late delays no later permit */
	DELAY_US = 25000,    /* the time allowed for the claim, between a permit and its calls */
	SPREAD_MS = 15,      /* random addition to a wait, so that no worker always wins */
	NO_ROW_MS = 200      /* between two looks for a queue's missing row, which the next agreement adds */
};

/* Spaces the calls with a margin: a second may begin with a late call and end with a whole burst, and must still have
 * no more calls than the rate. */
void relmq__call_rate_init(relmq__call_rate *r, int64_t thousandths)
{
	memset(r, 0, sizeof(*r));
	if (thousandths == 0)
		return;

	int64_t burst = thousandths / 1000 > BURSTS ? thousandths / 1000 / BURSTS : 1;
	int64_t spaced = thousandths - (burst - 1) * 1000, margin_us = CATCH_UP_US + DELAY_US;
	int64_t whole_us = 1000 * SECOND_US + margin_us * relmq__min(thousandths, 1000);

	r->burst = (size_t) burst;
	r->gap_us = (whole_us + spaced - 1) / spaced;
}

/* Ignores a `next_us` that is too far ahead: it was set under a lower rate, or before the database's clock went
 * back. */
relmq__permit relmq__call_rate_plan(const relmq__call_rate *r, size_t calls, int64_t next_us, int64_t now_us)
{
	relmq__permit p = { .was_us = next_us };

	if (next_us > now_us + r->gap_us * (int64_t) r->burst + SECOND_US)
		next_us = now_us;

	if (next_us > now_us)
		p.wait_ms = (next_us - now_us + 999) / 1000;
	else
		p.next_us = relmq__max(next_us, now_us - CATCH_UP_US) + r->gap_us * (int64_t) calls;
	return p;
}

relmq_code relmq__call_rate_ask(
    const relmq__call_rate *r, relmq__db *db, const char *queue, size_t calls, relmq__permit *out, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	*out = (relmq__permit){ .wait_ms = NO_ROW_MS };

	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT COALESCE(next_call_us, 0), " RELMQ__EPOCH_US("NOW(6)") " FROM relmq_layout WHERE queue = %s:bytes",
	    queue);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	if (row != NULL)
		*out = relmq__call_rate_plan(r, calls, strtoll(row[0], NULL, 10), strtoll(row[1], NULL, 10));
	mysql_free_result(rows);

	if (out->wait_ms == 0) {
		uint64_t moved = 0;
		code = relmq__queue_move_next_call(db, queue, out->was_us, out->next_us, &moved, err);
		out->wait_ms = moved == 0; /* another worker moved the time first: ask again in 1 ms */
	}

	if (out->wait_ms > 0)
		out->wait_ms += (int64_t) relmq__random_below(SPREAD_MS);
	return code;
}

void relmq__call_rate_give_back(relmq__db *db, const char *queue, const relmq__permit *permit)
{
	relmq__error ignored;
	if (db->mysql != NULL)
		(void) relmq__queue_move_next_call(db, queue, permit->next_us, permit->was_us, NULL, &ignored);
}
