/* admin/reconcile/pulse.c - see pulse.h. */
#include "admin/reconcile/pulse.h"

#include <stdarg.h>

#include "base/error.h"

relmq_code relmq__pulse_beat(relmq__pulse *p, relmq_error *err, const char *fmt, ...)
{
	if (*p->stop)
		return relmq__fail(err, RELMQ_ECLOSED, 0, "a signal stopped the run");
	relmq__db_close_if_dropped(p->db);
	if (p->db->mysql == NULL)
		return relmq__fail(
		    err, RELMQ_EDB, 0, "the connection that held the check's lock was lost; run the check again");
	if (relmq__progress_is_due(&p->progress) && p->progress.terminal) {
		char text[128];
		va_list args;
		va_start(args, fmt);
		(void) vsnprintf(text, sizeof(text), fmt, args);
		va_end(args);
		relmq__progress_say(&p->progress, "%.20s: %s", p->name, text);
	}
	return RELMQ_OK;
}
