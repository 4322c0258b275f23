/* publisher/store/copies.c - has the requests for copies fulfilled that a scan has met. */
#include "publisher/store/copies.h"

#include "base/fit.h"
#include "outbox/copy_request.h"
#include "publisher/store/flight.h"

enum { AHEAD_IDS = 2000 }; /* a scan hands out one row of each key, so a page also takes the requests that follow */

/* With a `failure` the rows are abandoned. Otherwise their outcome is unknown, which leaves the table as it is. */
static void end_requests(relmq__store *s, const relmq_error *failure)
{
	while (s->requests != NULL) {
		relmq__row *row = s->requests;
		s->requests = row->next;
		row->next = NULL;

		row->outcome = failure != NULL ? RELMQ__REFUSED : RELMQ__UNKNOWN;
		if (failure != NULL)
			(void) relmq__fit_text(row->item.reason, sizeof(row->item.reason),
			    "the relay cannot copy it for relmq resend: %s", failure->text);
		relmq__store_sort_outcome(s, row);
	}
}

void relmq__store_leave_requests(relmq__store *s)
{
	end_requests(s, NULL);
}

relmq_code relmq__store_write_copies(relmq__store *s, relmq_error *err)
{
	if (s->requests == NULL)
		return RELMQ_OK;

	uint64_t first_id = UINT64_MAX;
	for (const relmq__row *row = s->requests; row != NULL; row = row->next)
		if (row->id < first_id)
			first_id = row->id;
	relmq_code code = relmq__copies_write(&s->db, first_id + AHEAD_IDS, err);

	/* A request that stayed PENDING after a lasting failure would hold up its key for ever. */
	bool is_refused = code == RELMQ_EDB && s->db.class == RELMQ__DB_PERMANENT;
	end_requests(s, is_refused ? err : NULL);
	return is_refused ? RELMQ_OK : code;
}
