/* admin/show/page/record.c - the pages "/actions" and "/action": the record, and the progress of an action that
 * runs. */
#include "admin/show/page/acting.h"
#include "admin/show/page/body.h"

/* The page that lists what an action of this kind works on. */
static const char *page_of(relmq__action_kind kind)
{
	if (relmq__action_is_on_waiting(kind))
		return "waiting";
	if (kind < RELMQ__ACT_RETRY)
		return "parked";
	return kind < RELMQ__ACT_SAGA_RETRY ? "outbox" : "sagas";
}

void relmq__page_what_is_left(relmq__buf *out, const relmq__seen_action *a)
{
	const bool of_queue = a->kind < RELMQ__ACT_RETRY;

	if (a->kind == RELMQ__ACT_UNKNOWN)
		return;

	if (relmq__action_is_on_queue(a->kind)) {
		RELMQ__HTML(out, "<div class='buttons'><a class='button' href='queue?");
		relmq__html_parameter(out, "name", a->subject);
		RELMQ__HTML(out, "'>See the queue</a></div>");
		return;
	}

	RELMQ__HTML(out, "<div class='buttons'><a class='button' href='%s?", page_of(a->kind));
	relmq__html_parameter(out, "queue", of_queue && a->subject[0] != '\0' ? a->subject : NULL);
	RELMQ__HTML(out, "'>See what is left</a></div>");
}

typedef struct verdict {
	const char *word, *tone;
} verdict;

static const verdict states[] = {
	[RELMQ__ACTION_RUNNING] = { "running", "" },
	[RELMQ__ACTION_DONE] = { "done", "good" },
	[RELMQ__ACTION_FAILED] = { "not completed", "warn" },
	[RELMQ__ACTION_CUT_SHORT] = { "cut short", "warn" },
};

/* An action that sends messages again shows as "done" only when all have succeeded, and until then as "sent" or "failed
 * again". */
static verdict verdict_of(const relmq__seen_action *a)
{
	if (a->state != RELMQ__ACTION_DONE || !relmq__action_sends(a->kind))
		return states[a->state];
	if (a->since.failed > 0)
		return (verdict){ a->kind >= RELMQ__ACT_SAGA_RETRY ? "stuck again" : "failed again", "warn" };
	return a->since.succeeded >= (int64_t) a->done ? states[a->state] : (verdict){ "sent", "" };
}

static const char *success_words(relmq__action_kind kind)
{
	if (kind >= RELMQ__ACT_SAGA_RETRY)
		return "ended";
	return kind >= RELMQ__ACT_RETRY ? "left the outbox" : "took effect";
}

static void write_results(relmq__buf *out, const relmq__seen_action *a)
{
	const bool saga = a->kind >= RELMQ__ACT_SAGA_RETRY;
	const int64_t open = (int64_t) a->done - a->since.succeeded - a->since.failed;

	if (a->state != RELMQ__ACTION_DONE || !relmq__action_sends(a->kind))
		return;

	RELMQ__HTML(out, "<p id='results'>Since then: %s %s, %s %s again", relmq__label_count(a->since.succeeded).text,
	    success_words(a->kind), relmq__label_count(a->since.failed).text, saga ? "stuck" : "failed");
	if (open > 0)
		RELMQ__HTML(out, ", %s not known yet. <a href='action?id=%s'>Look again</a></p>",
		    relmq__label_count(open).text, relmq__label_number(a->id).text);
	else
		RELMQ__HTML(out, ".</p>");
}

static relmq__label title_of(const relmq__seen_action *a, uint64_t count)
{
	relmq__label title;
	if (a->kind != RELMQ__ACT_UNKNOWN)
		return relmq__page_action_title(a->kind, count);
	(void) snprintf(title.text, sizeof(title.text), "%s", a->kind_name);
	return title;
}

static void write_title(relmq__buf *out, const relmq__seen_action *a)
{
	const char *separator = "";
	if (a->subject[0] != '\0')
		separator = a->kind < RELMQ__ACT_SAGA_RETRY || relmq__action_is_on_queue(a->kind) ? " of " : ": ";
	RELMQ__HTML(out, "%s%s%s", title_of(a, a->total > 0 ? a->total : a->done).text, separator, a->subject);
}

static void write_next_step(relmq__buf *out, const relmq__seen_action *a, const char *stop_token)
{
	const relmq__label id = relmq__label_number(a->id);

	if (a->state == RELMQ__ACTION_RUNNING && stop_token != NULL) {
		RELMQ__HTML(out,
		    "<form class='buttons' action='stop' method='post'><input type='hidden' name='id' value='%s'>"
		    "<input type='hidden' name='token' value='%s'><button class='main stop'>Stop and leave the rest</button>"
		    "<a href='action?id=%s'>Let it run</a></form>",
		    id.text, stop_token, id.text);
	} else if (a->state == RELMQ__ACTION_RUNNING) {
		/* autofocus: the page reloads while the action runs, and the button would lose the focus each time. */
		RELMQ__HTML(out,
		    "<p class='quiet'>The action goes on if you close this page.</p><div class='buttons'>"
		    "<a class='button stop' href='action?id=%s&amp;stop=1' autofocus>Stop…</a></div>",
		    id.text);
	} else {
		relmq__page_what_is_left(out, a);
	}
}

void relmq__page_action_begin(relmq__buf *out, const relmq__seen_action *a, const char *stop_token)
{
	relmq__page_begin(out, title_of(a, a->total).text);
	RELMQ__HTML(out, "<h1 class='search'><small>Action %s</small><br>", relmq__label_number(a->id).text);
	write_title(out, a);

	RELMQ__HTML(out, "</h1><article class='card %s' id='state'><div class='head'><h3 class='tone'>%s</h3><b>%s",
	    verdict_of(a).tone, verdict_of(a).word, relmq__label_count((int64_t) a->done).text);
	if (a->total > 0)
		RELMQ__HTML(out, " of %s</b></div><progress aria-label='Progress' value='%s' max='%s'></progress>",
		    relmq__label_count((int64_t) a->total).text, relmq__label_number(a->done).text,
		    relmq__label_number(a->total).text);
	else
		RELMQ__HTML(out, " touched</b></div>");

	write_results(out, a);
	if (a->result[0] != '\0')
		relmq__page_prose(out, "sentence", a->result);
	if (a->state == RELMQ__ACTION_CUT_SHORT)
		RELMQ__HTML(out, "<p>The program that ran this action has ended. The rest was left where it was.</p>");
	write_next_step(out, a, stop_token);

	RELMQ__HTML(out,
	    "</article>\n<dl class='card'><dt>Who</dt><dd>%s</dd><dt>Why</dt><dd>%s</dd><dt>What</dt><dd>%s</dd>"
	    "<dt>When</dt><dd><time>%s UTC</time>",
	    a->who, a->why[0] != '\0' ? a->why : "–", a->what, relmq__label_time(a->began_us).text);
	if (a->ended_us > a->began_us)
		RELMQ__HTML(out, ", for %s", relmq__label_span((a->ended_us - a->began_us) / 1000).text);
	RELMQ__HTML(out, "</dd></dl>\n<ul class='card rows' id='touched'>");
}

void relmq__page_touched(void *out, const relmq__touched *t)
{
	RELMQ__HTML(out, "<li>");
	if (t->msg_id_len > 0)
		relmq__page_trace_link(out, t->msg_id, t->msg_id_len);
	else
		RELMQ__HTML(out, "(no id)");

	if (t->before != NULL && t->after != NULL) {
		relmq__page_difference(out, t->before, t->before_len, t->after, t->after_len);
	} else if (t->before != NULL) {
		RELMQ__HTML(out, "<details><summary>Body</summary>");
		relmq__page_body(out, t->before,
		    t->before_len < RELMQ__BODY_EXCERPT ? t->before_len : RELMQ__BODY_EXCERPT, t->before_len);
		RELMQ__HTML(out, "</details>");
	}
	RELMQ__HTML(out, "</li>\n");
}

void relmq__page_action_end(relmq__buf *out, uint64_t touched, uint64_t shown)
{
	if (touched > shown)
		RELMQ__HTML(
		    out, "<li class='quiet'>and %s more</li>", relmq__label_count((int64_t) (touched - shown)).text);
	RELMQ__HTML(out, "</ul>\n");
	relmq__page_end(out);
}

void relmq__page_actions(relmq__buf *out, const relmq__seen_action *actions, size_t count)
{
	relmq__page_begin(out, "Actions");
	RELMQ__HTML(out,
	    "<h1>Actions</h1><p class='quiet'>What people have done, on this page or with a command. The newest is"
	    " first.</p>\n<ul class='card rows' id='actions'>");

	for (const relmq__seen_action *a = actions; a < actions + count && a < actions + RELMQ__PAGE_ROWS; a++) {
		RELMQ__HTML(out, "<li><div class='head'><a href='action?id=%s'>", relmq__label_number(a->id).text);
		write_title(out, a);
		RELMQ__HTML(out, "</a><small><span class='tone %s'>%s</span>", verdict_of(a).tone, verdict_of(a).word);
		if (a->done < a->total)
			RELMQ__HTML(out, " · %s touched", relmq__label_count((int64_t) a->done).text);
		RELMQ__HTML(out, " · <time>%s UTC</time></small></div><p class='failure'><b>%s</b>%s%s</p></li>\n",
		    relmq__label_time(a->began_us).text, a->who, a->why[0] != '\0' ? ": " : "", a->why);
	}

	if (count == 0)
		RELMQ__HTML(out, "<li class='quiet'>The record is empty.</li>");
	RELMQ__HTML(out, "</ul>\n");

	if (count > RELMQ__PAGE_ROWS)
		RELMQ__HTML(out, "<p class='turn'><a rel='next' href='actions?last=%s'>Older</a></p>\n",
		    relmq__label_number(actions[RELMQ__PAGE_ROWS].id).text);

	relmq__page_end(out);
}
