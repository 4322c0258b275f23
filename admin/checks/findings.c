/* admin/checks/findings.c - packs findings into the records of a spill file, and reads them back. */
#include "admin/checks/findings.h"

#include <stdlib.h>
#include <string.h>

#include "admin/checks/spill_file.h"
#include "base/error.h"

/* A record is this head, the row of `expected`, and the row of `found` without its key. */
typedef struct head {
	uint64_t expected_rows, found_rows;
	uint32_t kind;
	uint16_t phase, watched;
} head;

struct relmq__check_findings {
	relmq__spill_file file;
	relmq__spill_file_reader reader;
	relmq__check_finding current;
	char buffer[RELMQ__SPILL_BUFFER];
};

const char *relmq__check_kind_name(relmq__check_kind kind)
{
	static const char *const names[] = { "missing", "different", "extra", "twice", "moving" };
	return names[kind];
}

relmq_code relmq__check_findings_new(relmq__check_findings **out, const char *directory, relmq__error *err)
{
	*out = calloc(1, sizeof(**out));
	return *out != NULL ? relmq__spill_file_open(&(*out)->file, directory, err) : relmq__fail_nomem(err);
}

void relmq__check_findings_free(relmq__check_findings *all)
{
	if (all != NULL)
		relmq__spill_file_close(&all->file);
	free(all);
}

relmq_code relmq__check_findings_add(relmq__check_findings *all, const relmq__check_finding *finding, relmq__error *err)
{
	const head h = { finding->expected_rows, finding->found_rows, finding->kind, (uint16_t) finding->phase,
		finding->watched };
	relmq__check_row expected = { .key = finding->sort_key, .value = finding->expected, .msg_id = finding->msg_id };
	const relmq__check_row found = { .value = finding->found };

	if (!relmq__check_same(&finding->key, &finding->sort_key))
		expected.spelling = finding->key;

	size_t found_at = sizeof(h) + relmq__check_row_size(&expected);
	char *record = NULL;
	relmq_code rc = relmq__spill_file_append(&all->file, found_at + relmq__check_row_size(&found), &record, err);
	if (rc != RELMQ_OK)
		return rc;

	memcpy(record, &h, sizeof(h));
	relmq__check_row_pack(&expected, record + sizeof(h));
	relmq__check_row_pack(&found, record + found_at);
	return RELMQ_OK;
}

relmq_code relmq__check_findings_rewind(relmq__check_findings *all, relmq__error *err)
{
	relmq_code rc = relmq__spill_file_flush(&all->file, err);
	all->reader = (relmq__spill_file_reader){
		.file = &all->file, .to = all->file.size, .buffer = all->buffer, .capacity = sizeof(all->buffer)
	};
	return rc;
}

relmq_code relmq__check_findings_next(relmq__check_findings *all, const relmq__check_finding **out, relmq__error *err)
{
	head h;
	relmq__check_row expected, found;
	const char *record = NULL;

	relmq_code rc = relmq__spill_file_read(&all->reader, &record, err);
	*out = NULL;
	if (record == NULL)
		return rc;

	memcpy(&h, record, sizeof(h));
	size_t found_at = sizeof(h) + relmq__check_row_unpack(record + sizeof(h), &expected);
	(void) relmq__check_row_unpack(record + found_at, &found);
	all->current = (relmq__check_finding){ (relmq__check_kind) h.kind, relmq__check_row_key(&expected),
		expected.value, found.value, expected.msg_id, h.expected_rows, h.found_rows, expected.key,
		(relmq__check_phase) h.phase, h.watched != 0 };
	*out = &all->current;
	return RELMQ_OK;
}
