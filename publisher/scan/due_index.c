/* publisher/scan/due_index.c - remembers which index to force, and warns once when `due` would help. */
#include "publisher/scan/due_index.h"

#include <string.h>

#include "base/log.h"
#include "outbox/indexes.h"

enum { MANY_SCHEDULED = 5 * RELMQ__FEW_SCHEDULED };

static bool is_due(const char *name)
{
	return name != NULL && strcmp(name, relmq__index_name(RELMQ__INDEX_DUE)) == 0;
}

relmq_code relmq__due_index_check(relmq__due_index *d, relmq__db *db, relmq__error *err)
{
	int64_t scheduled = 0;

	d->name = relmq__index_to_force(db, RELMQ__INDEX_DUE);
	relmq_code code = is_due(d->name) ? RELMQ_OK : relmq__count_scheduled(db, MANY_SCHEDULED, &scheduled, err);
	if (code != RELMQ_OK)
		return code;

	if (scheduled == MANY_SCHEDULED && !d->told)
		LOG_WARN("store",
		    "each scan passes %d or more SCHEDULED rows, because message_outbox has no index due:"
		    " run `relmq migrate --indexes needed`",
		    MANY_SCHEDULED);
	d->told = scheduled == MANY_SCHEDULED || (d->told && scheduled > RELMQ__FEW_SCHEDULED);
	return RELMQ_OK;
}

bool relmq__due_index_gone(relmq__due_index *d, relmq__db *db)
{
	if (!is_due(d->name))
		return false;
	d->name = relmq__index_to_force(db, RELMQ__INDEX_DUE);
	return !is_due(d->name);
}
