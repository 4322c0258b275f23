/* admin/checks/repair/report.c - counts the outcomes, and keeps the first examples of each. */
#include "admin/checks/repair/report.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/cell.h"
#include "base/utf8.h"
#include "json/write.h"

#define X(constant, name, words) { name, words },
static const struct {
	const char *name, *words;
} outcomes[] = { RELMQ__REPAIR_OUTCOMES(X) };
#undef X

bool relmq__repair_sends(relmq__repair_outcome outcome)
{
	return outcome == RELMQ__REPAIR_NEW || outcome == RELMQ__REPAIR_REPEATED;
}

static void keep(relmq__repair_text *to, const char *bytes, size_t len)
{
	enum { DOTS = 3 };
	to->len = len <= sizeof(to->bytes) ? len : relmq__utf8_cut(bytes, len, sizeof(to->bytes) - DOTS);
	if (to->len > 0)
		memcpy(to->bytes, bytes, to->len);
	if (to->len < len) {
		memset(to->bytes + to->len, '.', DOTS);
		to->len += DOTS;
	}
}

void relmq__repair_count(
    relmq__repair_report *r, relmq__repair_outcome outcome, relmq__check_value key, const relmq__buf *detail)
{
	uint64_t index = r->counts[outcome]++;
	r->written += r->mode == RELMQ__REPAIR_WRITE && relmq__repair_sends(outcome);
	if (index >= RELMQ__REPAIR_EXAMPLES)
		return;
	keep(&r->examples[outcome][index].key, key.bytes, key.len);
	keep(&r->examples[outcome][index].detail, detail->data, detail->len);
}

static void print_outcome(const relmq__repair_report *r, relmq__repair_outcome outcome)
{
	uint64_t count = r->counts[outcome];

	if (relmq__repair_sends(outcome))
		(void) printf("  %s %" PRIu64 " repair(s)%s\n",
		    r->mode == RELMQ__REPAIR_WRITE ? "wrote" : "would write", count, outcomes[outcome].words);
	else
		(void) printf("  %" PRIu64 " not repaired: %s\n", count, outcomes[outcome].words);

	for (size_t i = 0; i < count && i < RELMQ__REPAIR_EXAMPLES; i++) {
		const relmq__repair_example *example = &r->examples[outcome][i];
		(void) printf("    key ");
		relmq__cell_print_whole(stdout, example->key.bytes, example->key.len);
		(void) printf("%s", example->detail.len > 0 ? ": " : "");
		relmq__cell_print_whole(stdout, example->detail.bytes, example->detail.len);
		(void) printf("\n");
	}
	if (count > RELMQ__REPAIR_EXAMPLES)
		(void) printf("    and %" PRIu64 " more\n", count - RELMQ__REPAIR_EXAMPLES);
}

void relmq__repair_print(const relmq__repair_report *r)
{
	for (relmq__repair_outcome o = 0; o < RELMQ__REPAIR_OUTCOME_COUNT; o++)
		if (r->counts[o] > 0)
			print_outcome(r, o);
	if (r->mode == RELMQ__REPAIR_SHOW && r->counts[RELMQ__REPAIR_NEW] + r->counts[RELMQ__REPAIR_REPEATED] > 0)
		(void) printf("  nothing was written; --repair --yes writes the repairs\n");
}

void relmq__repair_json(const relmq__repair_report *r, relmq__buf *out)
{
	relmq__json_object(out, "repair");
	relmq__json_uint(out, "written", r->written);

	for (size_t o = 0; o < RELMQ__REPAIR_OUTCOME_COUNT; o++)
		relmq__json_uint(out, outcomes[o].name, r->counts[o]);

	relmq__json_array(out, "examples");
	for (size_t o = 0; o < RELMQ__REPAIR_OUTCOME_COUNT; o++) {
		for (size_t i = 0; i < r->counts[o] && i < RELMQ__REPAIR_EXAMPLES; i++) {
			const relmq__repair_example *example = &r->examples[o][i];
			relmq__json_object(out, NULL);
			relmq__json_string(out, "outcome", outcomes[o].name);
			relmq__json_idn(out, "key", example->key.bytes, example->key.len);
			relmq__json_stringn(out, "detail", example->detail.bytes, example->detail.len);
			relmq__json_end_object(out);
		}
	}
	relmq__json_end_array(out);
	relmq__json_end_object(out);
}
