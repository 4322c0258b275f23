/* db/refusal.c - counts the statements that the server refuses, and notes those that relmq can do without. */
#include <stdatomic.h>

#include "base/fallback.h"
#include "db/session.h"

static _Atomic uint64_t refusals;

bool relmq__db_is_refusal(unsigned number)
{
	return number == ER_NO_SUCH_TABLE || number == ER_BAD_FIELD_ERROR || number == ER_TABLEACCESS_DENIED_ERROR ||
	    number == ER_COLUMNACCESS_DENIED_ERROR;
}

uint64_t relmq__db_refusals(void)
{
	return atomic_load(&refusals);
}

void relmq__db_count_refusal(unsigned number)
{
	if (relmq__db_is_refusal(number))
		atomic_fetch_add(&refusals, 1);
}

void relmq__db_note_right(relmq_code code, const relmq__error *err, const char *effect)
{
	bool is_denied = code == RELMQ_EDB && err != NULL &&
	    (err->native == ER_TABLEACCESS_DENIED_ERROR || err->native == ER_COLUMNACCESS_DENIED_ERROR);

	if (is_denied)
		(void) relmq__fallback_note(
		    RELMQ__FALLBACK_MISSING_RIGHT, effect, "%s until you grant the right: %s", effect, err->text);
	else if (code == RELMQ_OK)
		relmq__fallback_end(RELMQ__FALLBACK_MISSING_RIGHT, effect);
}

void relmq__db_note_feature(bool is_refused, const char *effect)
{
	if (is_refused)
		(void) relmq__fallback_note(
		    RELMQ__FALLBACK_REFUSED_FEATURE, effect, "the server or a proxy %s", effect);
	else
		relmq__fallback_end(RELMQ__FALLBACK_REFUSED_FEATURE, effect);
}
