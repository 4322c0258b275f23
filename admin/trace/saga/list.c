/* admin/trace/saga/list.c - `relmq saga list`. The sagas that need a person come first, because the list may be cut. */
#include <stdlib.h>

#include "admin/trace/saga/command.h"
#include "program/program.h"
#include "program/table.h"
#include "json/write.h"

/* Compares two sagas of one state, for the order of relmq__sagas_in_state(). */
static int compare_times(const void *a, const void *b)
{
	const relmq__seen_saga *x = a, *y = b;
	int order = (x->state_us > y->state_us) - (x->state_us < y->state_us);
	return x->state >= RELMQ__SAGA_DONE ? -order : order;
}

/* The index is sorted by time only within a kind, so the kinds are merged here. Reads up to one saga over the limit,
 * which tells whether there are more. The sagas are read without their JSON, so lowering the count leaks nothing. */
static relmq_code read_state(relmq__db *db, relmq__saga_state state, const relmq__sagas_request *r, relmq__sagas *out,
    bool *more, relmq__error *err)
{
	relmq__saga_kinds kinds = { 0 };
	relmq_code code = RELMQ_OK;
	size_t first = out->count, wanted = r->limit + 1;

	if (r->name != NULL)
		relmq__saga_kinds_add(&kinds, r->name);
	else
		code = relmq__saga_kinds_read(db, state, &kinds, err);
	*more = *more || kinds.more;

	for (size_t i = 0; i < kinds.count && code == RELMQ_OK; i++) {
		code = relmq__sagas_in_state(db, state, kinds.names[i], wanted - first, out, err);
		if (out->count > first)
			qsort(out->items + first, out->count - first, sizeof(out->items[0]), compare_times);
		if (out->count > wanted)
			out->count = wanted;
	}
	return code;
}

/* Reads all states in one snapshot, so a saga that changes its state meanwhile is listed once. */
relmq_code relmq__sagas_find(
    relmq__db *db, const relmq__sagas_request *r, relmq__sagas *out, bool *more, relmq__error *err)
{
	static const relmq__saga_state order[] = { RELMQ__SAGA_STUCK, RELMQ__SAGA_UNDOING, RELMQ__SAGA_RUNNING,
		RELMQ__SAGA_UNDONE, RELMQ__SAGA_DONE };
	relmq__saga_state only = r->stuck ? RELMQ__SAGA_STUCK : r->state;

	*out = (relmq__sagas){ 0 };
	*more = false;

	relmq_code code = relmq__db_begin_snapshot(db, true, err);
	for (size_t i = 0; i < sizeof(order) / sizeof(order[0]) && code == RELMQ_OK && out->count <= r->limit; i++)
		if (only == RELMQ__SAGA_NEW || only == order[i])
			code = read_state(db, order[i], r, out, more, err);
	if (code == RELMQ_OK && r->stuck)
		code = relmq__sagas_overdue(db, r->name, r->limit + 1 - out->count, out, err);

	if (out->count > r->limit) {
		out->count = r->limit;
		*more = true;
	}
	return relmq__db_finish(db, code, err);
}

static int print_json(const relmq__sagas *sagas, bool more)
{
	relmq__buf out = { 0 };

	relmq__json_object(&out, NULL);
	relmq__json_array(&out, "sagas");
	for (size_t i = 0; i < sagas->count; i++) {
		relmq__sagas_json_begin(&out, &sagas->items[i]);
		relmq__json_end_object(&out);
	}
	relmq__json_end_array(&out);
	relmq__json_bool(&out, "more", more);

	return relmq__sagas_json_print(&out);
}

/* The id column is never cut, because the user needs the whole id for the next command. */
static void print_table(const relmq__sagas *sagas)
{
	enum { ID, NAME, STATE, AGE, STEP, REASON, END };
	relmq__table_column layout[END + 1] = {
		[ID] = { .title = "ID" },
		[NAME] = { .title = "SAGA" },
		[STATE] = { "STATE", .width = 7 },
		[AGE] = { "FOR", 4, .right = true },
		[STEP] = { .title = "STEP" },
		[REASON] = { "REASON", .width = 80 },
	};
	relmq__table t = { stdout, .columns = layout };
	const relmq__seen_saga *end = sagas->items + sagas->count;

	for (const relmq__seen_saga *saga = sagas->items; saga < end; saga++) {
		relmq__table_fit(&layout[ID], saga->id);
		relmq__table_fit(&layout[NAME], saga->name);
		relmq__table_fit(&layout[STEP], saga->step);
	}

	for (const relmq__seen_saga *saga = sagas->items; saga < end; saga++) {
		relmq__table_text(&t, saga->id);
		relmq__table_text(&t, saga->name);
		relmq__table_text(&t, relmq__saga_state_name(saga->state));
		relmq__table_age(&t, (saga->now_us - saga->state_us) / 1'000'000);
		relmq__table_text(&t, saga->step);
		relmq__table_text(&t, saga->overdue ? RELMQ__SAGAS_OVERDUE_REASON : saga->reason);
	}
}

int relmq__sagas_list(relmq__db *db, const relmq__sagas_request *r)
{
	relmq__sagas sagas;
	bool more;
	relmq__error err = {};
	int status = RELMQ__EXIT_OK;

	if (relmq__sagas_find(db, r, &sagas, &more, &err) != RELMQ_OK) {
		status = relmq__program_fail("saga list: %s", err.text);
	} else if (r->json) {
		status = print_json(&sagas, more);
	} else if (sagas.count == 0) {
		(void) printf("no %ssaga found\n", r->stuck ? "stuck " : "");
	} else {
		print_table(&sagas);
		if (more)
			(void) printf("more sagas match: raise --limit, or choose with --state or --saga\n");
	}

	relmq__sagas_free(&sagas);
	return status;
}
