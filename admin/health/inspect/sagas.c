/* admin/health/inspect/sagas.c - finds the stuck and the overdue sagas of each kind. The table names kinds too, so a
 * saga stays watched when its kind is not in the configuration. */
#include <stdlib.h>
#include <string.h>

#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "records/saga/transitions.h"

enum { TABLE_MS = 2000 /* after this time no further kind is read */, EXAMPLES = 3 };

static relmq_code read_kind(relmq__db *db, relmq__seen_kind *kind, relmq__error *err)
{
	relmq_code code = relmq__db_number(db, 0, &kind->stuck, err,
	    "SELECT COUNT(*) FROM (SELECT 1 FROM message_saga FORCE INDEX (state) WHERE state = " RELMQ__SQL_SAGA_STUCK
	    " AND name = %s:bytes LIMIT %d) AS sample",
	    kind->name, RELMQ__ROWS_SAMPLED);

	if (code == RELMQ_OK)
		code = relmq__db_number(db, 0, &kind->overdue, err,
		    "SELECT SUM(name = %s:bytes) FROM (SELECT name FROM message_saga FORCE INDEX (due_at)"
		    " WHERE " RELMQ__SAGAS_OVERDUE " ORDER BY due_at LIMIT %d) AS sample",
		    kind->name, RELMQ__ROWS_SAMPLED);

	if (code == RELMQ_OK && kind->stuck > 0)
		code = relmq__sagas_in_state(db, RELMQ__SAGA_STUCK, kind->name, EXAMPLES, &kind->examples, err);
	if (code == RELMQ_OK && kind->overdue > 0)
		code = relmq__sagas_overdue(db, kind->name, 1, &kind->examples, err);
	return code;
}

static relmq_code read_kinds(relmq__db *db, const relmq__saga_kinds *kinds, relmq__seen_kinds *out, relmq__error *err)
{
	int64_t deadline_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(TABLE_MS), overdue = 0;
	relmq_code code = RELMQ_OK;

	out->items = calloc(kinds->count + 1, sizeof(*out->items));
	if (out->items == NULL)
		return relmq__fail_nomem(err);

	for (size_t i = 0; i < kinds->count && code == RELMQ_OK; i++) {
		relmq__seen_kind *kind = &out->items[out->count++];
		memcpy(kind->name, kinds->names[i], sizeof(kind->name));
		for (int state = 0; state <= RELMQ__SAGA_UNDONE; state++)
			kind->counts[state] = RELMQ__UNCOUNTED;

		code = relmq__now_ms() < deadline_ms
		    ? read_kind(db, kind, err)
		    : relmq__fail(err, RELMQ_EDB, 0, "reading message_saga took too long");
		overdue += kind->overdue;
	}

	out->capped = kinds->more || overdue >= RELMQ__ROWS_SAMPLED;
	return code;
}

relmq_code relmq__inspect_sagas(relmq__db *db, relmq__snapshot *s, relmq__error *err)
{
	relmq__saga_kinds kinds = { 0 };
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; i < s->settings->saga_count; i++)
		relmq__saga_kinds_add(&kinds, s->settings->sagas[i].name);
	for (relmq__saga_state state = RELMQ__SAGA_RUNNING; state <= RELMQ__SAGA_UNDONE && code == RELMQ_OK; state++)
		code = relmq__saga_kinds_read(db, state, &kinds, err);

	if (code == RELMQ_OK)
		return read_kinds(db, &kinds, &s->sagas, err);

	if (err->native == ER_NO_SUCH_TABLE && s->settings->saga_count == 0)
		return RELMQ_OK;
	return relmq__reports_remedy(err) != NULL ? relmq__fail(err, RELMQ_ESCHEMA, 0, RELMQ__SAGAS_UNREADABLE) : code;
}
