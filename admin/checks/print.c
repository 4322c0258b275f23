/* admin/checks/print.c - reads the findings once for each kind, and writes them as text or JSON. */
#include <inttypes.h>

#include "admin/checks/parts.h"
#include "base/cell.h"
#include "base/error.h"
#include "base/utf8.h"
#include "program/table.h"
#include "json/write.h"

enum { SHORT_BYTES = 200, EXAMPLES = 5 };

typedef struct listing listing;
struct listing {
	void (*show)(const listing *l, const relmq__check_finding *f);
	uint64_t limit;
	size_t max_bytes; /* printed of a key or value */
	relmq__buf *json;
};

static relmq_code list_kind(const listing *l, const relmq__check_result *run, relmq__check_kind kind, relmq__error *err)
{
	relmq_code rc = relmq__check_findings_rewind(run->findings, err);
	for (uint64_t count = 0; rc == RELMQ_OK && count < l->limit && count < run->counts[kind];) {
		const relmq__check_finding *f = NULL;
		rc = relmq__check_findings_next(run->findings, &f, err);
		if (f == NULL)
			break;
		if (f->kind == kind) {
			l->show(l, f);
			count++;
		}
	}
	return rc;
}

static void print_value(const listing *l, const relmq__check_value *v)
{
	if (v->bytes == NULL) {
		(void) printf("NULL");
		return;
	}

	const char *quote = v->is_number ? "" : "\"";
	size_t len = relmq__utf8_cut(v->bytes, v->len, l->max_bytes);
	(void) printf("%s", quote);
	relmq__cell_print_whole(stdout, v->bytes, len);
	(void) printf("%s%s", quote, len < v->len ? "..." : "");
}

static void print_side(const listing *l, const char *name, uint64_t rows, const relmq__check_value *v)
{
	(void) printf("%s ", name);
	if (rows == 1)
		print_value(l, v);
	else if (rows == 0)
		(void) printf("no row");
	else
		(void) printf("%" PRIu64 " rows", rows);
}

/* Names the first byte that differs if the two values can look alike: they are cut, or Unicode spells a letter in two
 * ways. */
static void print_place(const listing *l, const relmq__check_value *a, const relmq__check_value *b)
{
	size_t at = 0;
	while (at < a->len && at < b->len && a->bytes[at] == b->bytes[at])
		at++;
	bool beyond_ascii =
	    (at < a->len && (unsigned char) a->bytes[at] > 127) || (at < b->len && (unsigned char) b->bytes[at] > 127);
	if (at >= l->max_bytes || beyond_ascii)
		(void) printf(" (differ from byte %zu)", at + 1);
}

static void begin_line(relmq__check_kind kind)
{
	static const relmq__table_column columns[] = { { "", .width = 9 }, { "", .open = true }, { 0 } };
	relmq__table_text(&(relmq__table){ stdout, .columns = columns, .indent = 2 }, relmq__check_kind_name(kind));
}

static void print_line(const listing *l, const relmq__check_finding *f)
{
	begin_line(f->kind);
	print_value(l, &f->key);
	print_side(l, ": expected", f->expected_rows, &f->expected);
	print_side(l, ", found", f->found_rows, &f->found);

	if (f->kind == RELMQ__CHECK_DIFFERENT && f->expected.bytes != NULL && f->found.bytes != NULL)
		print_place(l, &f->expected, &f->found);
	if (relmq__check_is_changing(f))
		(void) printf(" (keeps changing, and no look saw the sides agree)");
	if (f->msg_id.bytes != NULL) {
		(void) printf("; message ");
		relmq__cell_print_whole(stdout, f->msg_id.bytes, f->msg_id.len);
	}
	(void) printf("\n");
}

static void print_summary(const relmq__check_result *run)
{
	bool equal = run->outcome == RELMQ__CHECK_EQUAL;
	const char *comma = equal ? ", " : "";
	const char *verdict = run->shrunk ? "not known" : "no findings";

	(void) printf("%s: %s", run->check->name, equal ? verdict : "");
	for (relmq__check_kind kind = 0; kind < RELMQ__CHECK_KINDS; kind++) {
		if (run->counts[kind] == 0)
			continue;
		(void) printf("%s%" PRIu64 " %s", comma, run->counts[kind], relmq__check_kind_name(kind));
		comma = ", ";
	}

	(void) printf(" (rows: %" PRIu64 " expected, %" PRIu64 " found)\n", run->expected_rows, run->found_rows);

	if (relmq__check_below_half(run))
		(void) printf("  a side has less than half of its usual rows (%" PRIu64 " expected, %" PRIu64
		              " found)\n",
		    run->usual_expected, run->usual_found);
}

relmq_code relmq__check_print(const relmq__check_result *run, uint64_t limit, relmq__error *err)
{
	listing l = { .show = print_line, .limit = limit, .max_bytes = SHORT_BYTES };
	relmq_code rc = RELMQ_OK;
	print_summary(run);

	for (relmq__check_kind kind = 0; rc == RELMQ_OK && kind < RELMQ__CHECK_MOVING; kind++) {
		rc = list_kind(&l, run, kind, err);
		if (limit > 0 && run->counts[kind] > limit) {
			begin_line(kind);
			(void) printf("and %" PRIu64 " more; --limit all shows them\n", run->counts[kind] - limit);
		}
	}
	return rc;
}

static void add_member(const listing *l, const char *name, const relmq__check_value *v)
{
	relmq__json_idn(
	    l->json, name, v->bytes, v->bytes != NULL ? relmq__utf8_cut(v->bytes, v->len, l->max_bytes) : 0);
}

static void add_object(const listing *l, const relmq__check_finding *f)
{
	relmq__json_object(l->json, NULL);
	relmq__json_string(l->json, "kind", relmq__check_kind_name(f->kind));
	add_member(l, "key", &f->key);

	if (f->expected_rows == 1)
		add_member(l, "expected", &f->expected);
	if (f->found_rows == 1)
		add_member(l, "found", &f->found);
	if (f->msg_id.bytes != NULL)
		add_member(l, "msg_id", &f->msg_id);
	if (f->kind == RELMQ__CHECK_TWICE) {
		relmq__json_uint(l->json, "expected_rows", f->expected_rows);
		relmq__json_uint(l->json, "found_rows", f->found_rows);
	}

	if (relmq__check_is_changing(f))
		relmq__json_bool(l->json, "changing", true);
	relmq__json_end_object(l->json);
}

static void print_object(const listing *l, const relmq__check_finding *f)
{
	add_object(l, f);
	relmq__json_flush(l->json, stdout);
}

static relmq_code add_findings(const listing *l, const char *name, const relmq__check_result *run, relmq__error *err)
{
	relmq_code rc = RELMQ_OK;
	relmq__json_array(l->json, name);
	for (relmq__check_kind kind = 0; rc == RELMQ_OK && kind < RELMQ__CHECK_MOVING; kind++)
		rc = list_kind(l, run, kind, err);
	relmq__json_end_array(l->json);
	return l->json->failed ? relmq__fail_nomem(err) : rc;
}

relmq_code relmq__check_print_json(const relmq__check_result *run, uint64_t limit, relmq__buf *out, relmq__error *err)
{
	listing l = { .show = print_object, .limit = limit, .max_bytes = SIZE_MAX, .json = out };
	relmq__json_uint(out, "expected_rows", run->expected_rows);
	relmq__json_uint(out, "found_rows", run->found_rows);
	relmq__json_bool(out, "shrunk", run->shrunk);
	for (relmq__check_kind kind = 0; kind < RELMQ__CHECK_KINDS; kind++)
		relmq__json_uint(out, relmq__check_kind_name(kind), run->counts[kind]);
	return add_findings(&l, "findings", run, err);
}

relmq_code relmq__check_examples(const relmq__check_result *run, relmq__buf *out, relmq__error *err)
{
	listing l = { .show = add_object, .limit = EXAMPLES, .max_bytes = SHORT_BYTES, .json = out };
	return add_findings(&l, NULL, run, err);
}
