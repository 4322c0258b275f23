/* publisher/store/copies.c - notes the requests for copies that scans meet, and has them fulfilled. */
#include "publisher/store/copies.h"

#include "base/clock.h"
#include "outbox/copy_request.h"

enum {
	AHEAD_IDS = 2000, /* a scan reads one row of each key, so a run also takes the requests that follow */
	REFUSING_MS = 10000
};

void relmq__copier_take(relmq__copier *c, relmq__row *row)
{
	if (relmq__now_ms() < c->failed_until_ms) {
		(void) snprintf(row->item.reason, sizeof(row->item.reason), "%s", c->reason);
		return;
	}

	row->outcome = RELMQ__UNKNOWN;
	if (c->first_id == 0 || row->id < c->first_id)
		c->first_id = row->id;
}

/* A request that stayed PENDING after a lasting failure would hold up its key for ever. So it is abandoned, which
 * `relmq status` reports with the reason. */
relmq_code relmq__copier_run(relmq__copier *c, relmq__db *db, relmq_error *err)
{
	if (c->first_id == 0)
		return RELMQ_OK;

	relmq_code code = relmq__copies_write(db, c->first_id + AHEAD_IDS, err);
	c->first_id = 0;
	if (code != RELMQ_EDB || db->class != RELMQ__DB_PERMANENT)
		return code;

	(void) snprintf(c->reason, sizeof(c->reason), "the relay cannot copy it for relmq resend: %.150s", err->text);
	c->failed_until_ms = relmq__now_ms() + REFUSING_MS;
	return RELMQ_OK;
}
