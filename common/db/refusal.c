/* db/refusal.c - notes what relmq does without, because the server refuses a statement that it can spare. */
#include "base/fallback.h"
#include "db/session.h"

void relmq__db_note_right(relmq_code code, const relmq_error *err, const char *effect)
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
