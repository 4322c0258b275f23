/* admin/saga/list.c - `relmq saga list`. The sagas that need a person come first, because the list may be cut. */
#include <stdlib.h>
#include <string.h>

#include "admin/saga/command.h"
#include "base/cell.h"
#include "program/program.h"

enum { REASON_WIDTH = 80 };

typedef struct listing {
	relmq__sagas sagas; /* without JSON, so lowering the count leaks nothing */
	size_t wanted;      /* one over the limit, which tells whether there are more */
	bool more;
} listing;

/* Of two sagas in one state, in the order of relmq__sagas_in_state(). */
static int compare_times(const void *a, const void *b)
{
	const relmq__seen_saga *x = a, *y = b;
	int order = (x->state_us > y->state_us) - (x->state_us < y->state_us);
	return x->state >= RELMQ__SAGA_DONE ? -order : order;
}

/* The index is sorted by time only within a kind, so the kinds are merged here. */
static relmq_code read_state(relmq__db *db, relmq__saga_state state, const char *name, listing *l, relmq_error *err)
{
	relmq__saga_kinds kinds = { 0 };
	relmq_code code = RELMQ_OK;
	size_t first = l->sagas.count;
	if (name != NULL)
		relmq__saga_kinds_add(&kinds, name);
	else
		code = relmq__saga_kinds_read(db, state, &kinds, err);
	l->more = l->more || kinds.more;
	for (size_t i = 0; i < kinds.count && code == RELMQ_OK; i++) {
		code = relmq__sagas_in_state(db, state, kinds.names[i], l->wanted - first, &l->sagas, err);
		if (l->sagas.count > first)
			qsort(l->sagas.items + first, l->sagas.count - first, sizeof(l->sagas.items[0]), compare_times);
		if (l->sagas.count > l->wanted)
			l->sagas.count = l->wanted;
	}
	return code;
}

/* In one snapshot, so a saga that changes its state meanwhile is listed once. */
static relmq_code read_all(relmq__db *db, const relmq__sagas_request *r, listing *l, relmq_error *err)
{
	static const relmq__saga_state order[] = { RELMQ__SAGA_STUCK, RELMQ__SAGA_UNDOING, RELMQ__SAGA_RUNNING,
		RELMQ__SAGA_UNDONE, RELMQ__SAGA_DONE };
	relmq__saga_state only = r->stuck ? RELMQ__SAGA_STUCK : r->state;
	relmq_code code = relmq__db_execf(db, NULL, err, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ");
	if (code == RELMQ_OK)
		code = relmq__db_execf(db, NULL, err, "START TRANSACTION READ ONLY");
	for (size_t i = 0; i < sizeof(order) / sizeof(order[0]) && code == RELMQ_OK && l->sagas.count < l->wanted; i++)
		if (only == RELMQ__SAGA_NEW || only == order[i])
			code = read_state(db, order[i], r->name, l, err);
	if (code == RELMQ_OK && r->stuck)
		code = relmq__sagas_overdue(db, r->name, l->wanted - l->sagas.count, &l->sagas, err);
	if (l->sagas.count > r->limit) {
		l->sagas.count = r->limit;
		l->more = true;
	}
	return code == RELMQ_OK ? relmq__db_execf(db, NULL, err, "COMMIT") : code;
}

static int print_json(const listing *l)
{
	relmq__buf out = { 0 };
	relmq__buf_adds(&out, "{\"sagas\":[");
	for (size_t i = 0; i < l->sagas.count; i++) {
		relmq__sagas_json_begin(&out, &l->sagas.items[i], i == 0);
		relmq__buf_adds(&out, "}");
	}
	relmq__buf_addf(&out, "],\"more\":%s}", l->more ? "true" : "false");
	return relmq__sagas_json_print(&out);
}

static int widen(int width, const char *text)
{
	return (int) strlen(text) > width ? (int) strlen(text) : width;
}

static void print_cell(const char *text, int width)
{
	relmq__cell_print(stdout, text, strlen(text), width);
	(void) fputs("  ", stdout);
}

/* An id is never cut, because the next command needs it. */
static void print_table(const relmq__sagas *sagas)
{
	int id = widen(0, "ID"), name = widen(0, "SAGA"), step = widen(0, "STEP");
	for (size_t i = 0; i < sagas->count; i++) {
		id = widen(id, sagas->items[i].id);
		name = widen(name, sagas->items[i].name);
		step = widen(step, sagas->items[i].step);
	}
	(void) printf("%-*s  %-*s  STATE     FOR  %-*s  REASON\n", id, "ID", name, "SAGA", step, "STEP");
	for (size_t i = 0; i < sagas->count; i++) {
		const relmq__seen_saga *saga = &sagas->items[i];
		const char *reason = saga->overdue ? RELMQ__SAGAS_OVERDUE_REASON : saga->reason;
		char age[RELMQ__AGE_SIZE];
		relmq__age_text((saga->now_us - saga->state_us) / 1000000, age);
		print_cell(saga->id, id);
		print_cell(saga->name, name);
		(void) printf("%-7s  %4s  ", relmq__saga_state_name(saga->state), age);
		print_cell(saga->step, step);
		relmq__cell_print_last(stdout, reason, strlen(reason), REASON_WIDTH);
	}
}

int relmq__sagas_list(relmq__db *db, const relmq__sagas_request *r)
{
	listing l = { .wanted = r->limit + 1 };
	relmq_error err = RELMQ_ERROR_INIT;
	int status = RELMQ__EXIT_OK;
	if (read_all(db, r, &l, &err) != RELMQ_OK) {
		status = relmq__program_fail("saga list: %s", err.text);
	} else if (r->json) {
		status = print_json(&l);
	} else if (l.sagas.count == 0) {
		(void) printf("no %ssaga found\n", r->stuck ? "stuck " : "");
	} else {
		print_table(&l.sagas);
		if (l.more)
			(void) printf("more sagas match: raise --limit, or choose with --state or --saga\n");
	}
	relmq__sagas_free(&l.sagas);
	return status;
}
