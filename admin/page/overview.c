/* admin/page/overview.c - the page "/": its headline, its problems and the order of its sections. The page does not
 * reload by itself, because that would drop a selected command or a half-typed id. */
#include <stdio.h>
#include <string.h>

#include "admin/page/parts.h"

static void write_problem(relmq__buf *out, const relmq__finding *problem, int64_t clock_us)
{
	RELMQ__HTML(out,
	    "<article class='card problem %s'><div class='head'><h3><span class='tone'>%s</span> %s</h3><small>",
	    problem->stands_still ? "stop" : "warn", problem->name, problem->subject);
	if (problem->stands_still)
		RELMQ__HTML(out, "stops messages%s", problem->since_us > 0 ? " · " : "");
	if (problem->since_us > 0) {
		int64_t seconds = clock_us > problem->since_us ? (clock_us - problem->since_us) / 1000000 : 0;
		RELMQ__HTML(out, "<span title='%s UTC'>began %s ago</span>", relmq__label_time(problem->since_us).text,
		    relmq__label_span(seconds * 1000).text);
	}
	RELMQ__HTML(out, "</small></div><p>%s</p>", problem->sentence);
	relmq__page_command(out, problem->command);
	RELMQ__HTML(out, "</article>\n");
}

static void write_problems(relmq__buf *out, const relmq__view *view, bool stands_still)
{
	for (size_t i = 0; i < view->findings->count; i++) {
		const relmq__finding *finding = &view->findings->items[i];
		if (relmq__finding_is_problem(finding) && finding->stands_still == stands_still)
			write_problem(out, finding, view->snapshot->clock_us);
	}
}

static const char *cause_of(const relmq__finding *finding)
{
	return finding->hidden_by != NULL ? finding->hidden_by : finding->sentence;
}

static bool not_known_for(const relmq__finding *finding, const char *cause)
{
	return finding->answer == RELMQ__NOT_KNOWN && strcmp(cause_of(finding), cause) == 0;
}

static bool first_of_its_cause(const relmq__findings *findings, size_t index)
{
	for (size_t i = index; i-- > 0;)
		if (not_known_for(&findings->items[i], cause_of(&findings->items[index])))
			return false;
	return true;
}

/* One outage leaves many rules without an answer for every queue. The page names the cause once, and each rule once. */
static void write_cause(relmq__buf *out, const relmq__findings *findings, size_t index)
{
	const relmq__finding *first = &findings->items[index], *last = first;
	RELMQ__HTML(out, "<li><p>%s%s</p><p class='quiet'>%s", first->hidden_by != NULL ? "because of " : "",
	    cause_of(first), first->name);
	for (size_t i = index + 1; i < findings->count; i++) {
		const relmq__finding *finding = &findings->items[i];
		if (!not_known_for(finding, cause_of(first)))
			continue;
		if (strcmp(finding->name, last->name) != 0)
			RELMQ__HTML(out, ", %s", finding->name);
		last = finding;
	}
	if (last == first && first->subject[0] != '\0')
		RELMQ__HTML(out, " (%s)", first->subject);
	RELMQ__HTML(out, "</p>");
	if (last == first)
		relmq__page_command(out, first->command);
	RELMQ__HTML(out, "</li>\n");
}

static void write_not_known(relmq__buf *out, const relmq__findings *findings)
{
	bool begun = false;
	for (size_t i = 0; i < findings->count; i++) {
		if (findings->items[i].answer != RELMQ__NOT_KNOWN || !first_of_its_cause(findings, i))
			continue;
		if (!begun)
			RELMQ__HTML(out, "<section id='not-known'><h2>Not known</h2><ul class='card rows'>\n");
		begun = true;
		write_cause(out, findings, i);
	}
	if (begun)
		RELMQ__HTML(out, "</ul></section>\n");
}

/* First the problems that stop messages, then the others, then what is not known. */
static void write_findings(relmq__buf *out, const relmq__view *view)
{
	RELMQ__HTML(out, "<section id='problems'>\n");
	write_problems(out, view, true);
	write_problems(out, view, false);
	RELMQ__HTML(out, "</section>\n");
	write_not_known(out, view->findings);
}

void relmq__page_overview(const relmq__view *view, relmq__buf *out)
{
	size_t problems = 0;
	bool stands_still = false, all_known = true;
	for (size_t i = 0; i < view->findings->count; i++) {
		const relmq__finding *finding = &view->findings->items[i];
		all_known = all_known && finding->answer != RELMQ__NOT_KNOWN;
		if (relmq__finding_is_problem(finding)) {
			problems++;
			stands_still = stands_still || finding->stands_still;
		}
	}
	char counted[80];
	const char *headline = all_known ? "No problems" : "No known problems";
	const char *tone = all_known ? "good" : "";
	if (problems > 0) {
		(void) snprintf(counted, sizeof(counted), "%zu problem%s%s", problems, problems == 1 ? "" : "s",
		    stands_still ? ", messages stand still" : "");
		headline = counted;
		tone = stands_still ? "stop" : "warn";
	}
	relmq__page_begin(out, headline);
	RELMQ__HTML(out,
	    "<h1 class='%s'>%s</h1><p class='head quiet'><span>Database %s</span>"
	    " <span><time>%s UTC</time> · <a href='./'>Reload</a></span></p>\n",
	    tone, headline, view->settings->mysql.database, relmq__label_time(view->snapshot->clock_us).text);
	write_findings(out, view);
	relmq__page_sagas(out, view);
	relmq__page_queues(out, view);
	relmq__page_relays(out, view);
	relmq__page_parked(out, view);
	relmq__page_checks(out, view);
	relmq__page_trace_forms(out, &(relmq__page_search){ .text = "" });
	relmq__page_end(out);
}
