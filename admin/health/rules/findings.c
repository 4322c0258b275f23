/* admin/health/rules/findings.c - writes the findings as JSON, for `relmq status`. */
#include "admin/health/rules/findings.h"

#include "json/write.h"

static void add_list(relmq__buf *out, const relmq__findings *findings, bool problems)
{
	relmq__json_array(out, problems ? "problems" : "not_known");
	for (size_t i = 0; i < findings->count; i++) {
		const relmq__finding *f = &findings->items[i];
		if (f->answer == RELMQ__NO || relmq__finding_is_problem(f) != problems)
			continue;

		relmq__json_object(out, NULL);
		relmq__json_string(out, "name", f->name);
		relmq__json_id(out, "subject", f->subject);
		if (problems) {
			relmq__json_time(out, "since", f->since_us, 0);
			relmq__json_bool(out, "stands_still", f->stands_still);
			relmq__json_string(out, "sentence", f->sentence);
			relmq__json_string(out, "command", f->command);
		} else {
			relmq__json_string(out, "reason", f->sentence);
			relmq__json_string(out, "hidden_by", f->hidden_by);
		}

		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);
}

void relmq__findings_json(const relmq__findings *findings, relmq__buf *out)
{
	add_list(out, findings, true);
	add_list(out, findings, false);
}
