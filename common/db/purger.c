/* db/purger.c - repeats a statement page by page, computes the rests of a purge, and logs a refusal once. */
#include "db/purger.h"

#include "base/backoff.h"
#include "base/clock.h"
#include "base/fallback.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/minmax.h"

enum { PAGE_MIN_MS = 20, ROUND_MIN_MS = 100, ROUND_MAX_MS = 60000, ROUND_PARTS = 10, SOME_PAGES_MS = 200 };

relmq_code relmq__db_in_pages(relmq__db *db, relmq__pages pages, relmq__error *err, const char *fmt, ...)
{
	relmq__buf sql = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&sql, fmt);
	relmq__buf_addf(&sql, " LIMIT %d", RELMQ__PAGE_ROWS);

	int64_t end_ms = pages == RELMQ__PAGES_ALL ? INT64_MAX : relmq__now_ms() + SOME_PAGES_MS;
	uint64_t changed = 0;
	relmq_code code;
	do
		code = relmq__db_run(db, &sql, &changed, err);
	while (code == RELMQ_OK && changed == RELMQ__PAGE_ROWS && relmq__now_ms() < end_ms);

	relmq__buf_free(&sql);
	return code;
}

int64_t relmq__purge_next_page_ms(int64_t began_ms, int factor)
{
	int64_t now = relmq__now_ms();
	int64_t ms = relmq__rest_ms(now - began_ms, factor);
	return now + relmq__max(ms, PAGE_MIN_MS);
}

int64_t relmq__purge_next_round_ms(int64_t retention_ms)
{
	int64_t ms = retention_ms / ROUND_PARTS;
	if (ms < ROUND_MIN_MS)
		ms = ROUND_MIN_MS;
	else if (ms > ROUND_MAX_MS)
		ms = ROUND_MAX_MS;
	return relmq__now_ms() + ms;
}

bool relmq__purger_tolerates(relmq__purger *p, const relmq__db *db, relmq_code code, const relmq__error *err,
    const char *component, const char *subject)
{
	char effect[RELMQ__FALLBACK_TEXT_SIZE];
	(void) relmq__fit_text(effect, sizeof(effect), "%s not purged", subject != NULL ? subject : "old failures are");
	relmq__db_note_right(code, err, effect);

	if (code != RELMQ_EDB || db->mysql == NULL || relmq__db_is_outage(db->class))
		return false;
	if (db->class == RELMQ__DB_PERMANENT && !p->refused && subject != NULL) {
		LOG_WARN(component, "%s not purged: %s", subject, err->text);
		p->refused = true;
	}
	return true;
}

void relmq__purger_free(relmq__purger *p)
{
	relmq__buf_free(&p->sql);
	relmq__buf_free(&p->ids);
}
