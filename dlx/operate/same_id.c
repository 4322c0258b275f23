/* dlx/operate/same_id.c - one search of the catalog, which keeps what tells the copies apart. */
#include "dlx/operate/same_id.h"

#include "dlx/operate/catalog.h"
#include "records/reports/report.h"

static void note_copy(void *arg, const char *queue, const relmq__found *m)
{
	relmq__same_id *copies = arg;
	if (copies->count < RELMQ__BROWSE_ENTRIES) {
		relmq__parked_copy *c = &copies->first[copies->count];
		*c = (relmq__parked_copy){ queue, m->handle, .size = m->size };
		relmq__report_copy_text(c->reason, sizeof(c->reason), m->parts[RELMQ__FOUND_REASON].bytes);
		relmq__report_copy_text(copies->id, sizeof(copies->id), m->parts[RELMQ__FOUND_ID].bytes);
	}
	copies->count++;
}

relmq_code relmq__catalog_same_id(relmq__catalog *c, relmq__db *db, const char *queue, uint64_t handle,
    const char *msg_id, relmq__same_id *out, relmq__error *err)
{
	relmq__search s = { .queue = queue,
		.msg_id = msg_id,
		.handles = &handle,
		.handle_count = handle != 0,
		.found = note_copy,
		.arg = out };
	relmq_code code = relmq__catalog_search(c, db, &s, err);
	relmq__report_copy_text(out->note, sizeof(out->note), s.note);
	return code;
}
