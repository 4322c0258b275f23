/* admin/show/page/checks.c - the counts of each check's newest result. Keys, values and the error of a side
 * are users' data, and stay off the page. */
#include "admin/show/page/parts.h"

static void write_head(relmq__buf *out, const relmq__seen_check *c)
{
	RELMQ__HTML(out, "<div class='head'><h3>%s</h3><small>", c->settings->name);
	if (c->compared)
		RELMQ__HTML(out, "<span class='%s' title='%s UTC'>%s %s ago</span>", c->differs ? "tone warn" : "",
		    relmq__label_time(c->ended_us).text, c->differs ? "differed" : "no findings",
		    relmq__label_span(c->age_us / 1'000'000 * 1000).text);
	else if (c->part.known)
		RELMQ__HTML(out, "no result yet");
	if (c->late)
		RELMQ__HTML(out, " · <span class='tone warn'>late</span>");
	RELMQ__HTML(out, "</small></div>\n");
}

static void write_counts(relmq__buf *out, const relmq__seen_check *c)
{
	static const char *const captions[RELMQ__CHECK_KINDS] = { "Missing", "Different", "Extra", "Twice", "Moving" };

	RELMQ__HTML(out, "<div class='charts'>");
	for (int kind = 0; kind < RELMQ__CHECK_KINDS; kind++)
		RELMQ__HTML(out, "<figure><figcaption>%s</figcaption><b class='%s'>%s</b></figure>", captions[kind],
		    kind != RELMQ__CHECK_MOVING && c->keys[kind] > 0 ? "tone warn" : "",
		    relmq__label_count(c->keys[kind]).text);

	RELMQ__HTML(out, "</div>\n<p class='quiet'>Rows: %s expected, %s found. The run took %s",
	    relmq__label_count(c->expected_rows).text, relmq__label_count(c->found_rows).text,
	    relmq__label_span(c->took_us / 1000).text);
	if (c->repaired > 0)
		RELMQ__HTML(
		    out, " and wrote %s repair%s", relmq__label_count(c->repaired).text, c->repaired == 1 ? "" : "s");
	RELMQ__HTML(out, ".</p>\n");
}

static void write_check(relmq__buf *out, const relmq__seen_check *c)
{
	RELMQ__HTML(out, "<article class='card'>");
	write_head(out, c);

	if (!c->part.known)
		relmq__page_not_known(out, c->part.why);
	if (c->compared)
		write_counts(out, c);
	if (c->failed) {
		RELMQ__HTML(
		    out, "<p><span class='tone warn'>The last run failed.</span> This command shows the error:</p>");
		relmq__page_propose(out, "relmq status", NULL);
	}

	RELMQ__HTML(out, "</article>\n");
}

void relmq__page_checks(relmq__buf *out, const relmq__view *view)
{
	if (view->snapshot->check_count == 0)
		return;
	RELMQ__HTML(out, "<section id='checks'><h2>Checks</h2>\n");
	for (size_t i = 0; i < view->snapshot->check_count; i++)
		write_check(out, &view->snapshot->checks[i]);
	RELMQ__HTML(out, "</section>\n");
}
