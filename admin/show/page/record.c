/* admin/show/page/record.c - the pages "/actions" and "/action": the record, and the progress of an action that
 * runs. */
#include "admin/health/inspect/pausing.h"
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
	bool goes_on;
	const char *sentence;        /* or NULL */
	const relmq__report *first;  /* a consumer that has not stopped; or NULL */
	const relmq__report *silent; /* a consumer that no longer reports; or NULL */
} verdict;

static const verdict states[] = {
	[RELMQ__ACTION_RUNNING] = { "running", "", .goes_on = true },
	[RELMQ__ACTION_DONE] = { "done", .tone = "good" },
	[RELMQ__ACTION_FAILED] = { "not completed", .tone = "warn" },
	[RELMQ__ACTION_CUT_SHORT] = { "cut short", .tone = "warn" },
};

/* Only the broker knows of a client that is subscribed and writes no report. */
static bool knows_subscribers(const relmq__snapshot *s, const relmq__queue_row *row)
{
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		if (q->row == row && (q->work.consumers >= 0 || q->work.state == RELMQ__QUEUE_MISSING))
			return true;
	return relmq__without_broker(s);
}

static verdict verdict_of_pause(
    const relmq__seen_action *a, const relmq__snapshot *s, const relmq__queue_row *row, relmq__pause_progress p)
{
	const char *why = "A consumer is still subscribed, or has just started. Only relmq's consumers can be paused.";
	if (row->pause.since_us == 0 || row->pause.since_us > a->ended_us)
		return (verdict){ "ended", "", .sentence = "The queue has been resumed since." };
	if (p.has_stopped && !knows_subscribers(s, row))
		return (verdict){ "not known", "warn", .goes_on = true,
			.sentence = "The broker has not said whether another client reads the queue." };
	if (p.has_stopped && p.silent != NULL)
		return (verdict){ "paused", "warn", .sentence = "No consumer that reports is at work.",
			.silent = p.silent };
	if (p.has_stopped)
		return (verdict){ "paused", "good", .sentence = "All known consumers have stopped." };

	if (p.going == 0 && p.awaits_silent)
		return (verdict){ "pausing", "warn", .goes_on = true,
			.sentence = "The pause waits until a handler's time limit has passed.", .silent = p.silent };
	if (p.going > 0)
		why = "Not all consumers have stopped.";
	return (verdict){ "pausing", "warn", .goes_on = true, .sentence = why, .first = p.first };
}

static verdict verdict_of_resume(const relmq__seen_action *a, const relmq__queue_row *row, relmq__pause_progress p)
{
	if (row->pause.since_us != 0 || row->pause.resumed_us > a->ended_us)
		return (verdict){ "ended", "", .sentence = "The queue has been paused again since." };
	if (p.resting > 0)
		return (verdict){ "resuming", "warn", true, .sentence = "Not all consumers have gone on yet." };
	if (p.stopped + p.going == 0)
		return (verdict){ "resumed", "warn",
			.sentence = "No consumer runs, so the messages wait until one starts." };
	return (verdict){ "resumed", .tone = "good" };
}

/* A pause or a resume has only changed the queue's row. The consumers' reports show what has followed. */
static verdict verdict_of_switch(const relmq__seen_action *a, const relmq__snapshot *s)
{
	const bool pauses = a->kind == RELMQ__ACT_PAUSE;
	if (s == NULL || s->clock_us < a->ended_us || !s->reports.known || s->rows.count == 0)
		return (
		    verdict){ "not known", "warn", true, .sentence = "The consumers' reports have not been read yet." };

	const relmq__queue_row *row = relmq__queue_rows_find(&s->rows, a->subject);
	if (row == NULL)
		return (verdict){ "ended", "", .sentence = "The queue has been removed since." };

	const relmq__pause_progress p = relmq__pause_of_snapshot(s, row);
	return pauses ? verdict_of_pause(a, s, row, p) : verdict_of_resume(a, row, p);
}

static int64_t count_unknown(const relmq__seen_action *a)
{
	int64_t count = (int64_t) a->done;
	for (int outcome = RELMQ__OUTCOME_SUCCEEDED; outcome < RELMQ__OUTCOMES; outcome++)
		count -= a->since.of[outcome];
	return count;
}

/* An action that sends messages again shows as "done" only when all have succeeded. */
static verdict verdict_of_sending(const relmq__seen_action *a)
{
	const int64_t *of = a->since.of;
	if (of[RELMQ__OUTCOME_FAILED] > 0)
		return (verdict){ a->kind >= RELMQ__ACT_SAGA_RETRY ? "stuck again" : "failed again", .tone = "warn" };
	if (of[RELMQ__OUTCOME_RETRYING] > 0)
		return (verdict){ "retrying", .tone = "warn" };
	if (count_unknown(a) > 0)
		return (verdict){ "sent", .tone = "" };
	if (of[RELMQ__OUTCOME_SUCCEEDED] >= (int64_t) a->done)
		return states[RELMQ__ACTION_DONE];

	if (of[RELMQ__OUTCOME_SUCCEEDED] > 0)
		return (verdict){ "partly done", .tone = "warn" };
	return (verdict){ of[RELMQ__OUTCOME_LEFT] > 0 ? "taken over" : "no effect", .tone = "warn" };
}

static verdict verdict_of(const relmq__seen_action *a, const relmq__snapshot *s)
{
	if (a->state != RELMQ__ACTION_DONE)
		return states[a->state];
	if (a->done == 0 && a->total > 0)
		return (verdict){ "nothing done", .tone = "warn" };
	if (relmq__action_is_on_queue(a->kind))
		return verdict_of_switch(a, s);
	return relmq__action_sends(a->kind) ? verdict_of_sending(a) : states[a->state];
}

bool relmq__page_action_goes_on(const relmq__page_record *record)
{
	return verdict_of(record->action, record->snapshot).goes_on;
}

static const char *success_words(relmq__action_kind kind)
{
	if (kind >= RELMQ__ACT_SAGA_RETRY)
		return "ended";
	return kind >= RELMQ__ACT_RETRY ? "left the outbox" : "took effect";
}

static void write_results(relmq__buf *out, const relmq__seen_action *a)
{
	static const char *const rarer[RELMQ__OUTCOMES] = {
		[RELMQ__OUTCOME_DUPLICATE] = "dropped as a duplicate by once_per",
		[RELMQ__OUTCOME_DONE_BEFORE] = "not run because the id was done before",
		[RELMQ__OUTCOME_LEFT] = "left to a later action",
		[RELMQ__OUTCOME_RETRYING] = "failed and still being retried",
	};
	const int64_t *of = a->since.of, unknown = count_unknown(a);
	if (a->state == RELMQ__ACTION_RUNNING || !relmq__action_sends(a->kind))
		return;
	if (a->state != RELMQ__ACTION_DONE && a->done == 0)
		return;

	RELMQ__HTML(out, "<p id='results'>Since then: %s %s, %s %s again",
	    relmq__label_count(of[RELMQ__OUTCOME_SUCCEEDED]).text, success_words(a->kind),
	    relmq__label_count(of[RELMQ__OUTCOME_FAILED]).text, a->kind >= RELMQ__ACT_SAGA_RETRY ? "stuck" : "failed");
	for (int outcome = 0; outcome < RELMQ__OUTCOMES; outcome++)
		if (rarer[outcome] != NULL && of[outcome] > 0)
			RELMQ__HTML(out, ", %s %s", relmq__label_count(of[outcome]).text, rarer[outcome]);
	if (unknown > 0)
		RELMQ__HTML(out, ", %s not known", relmq__label_count(unknown).text);

	if (unknown > 0 || of[RELMQ__OUTCOME_RETRYING] > 0)
		RELMQ__HTML(out, ". <a href='action?id=%s'>Look again</a></p>", relmq__label_number(a->id).text);
	else
		RELMQ__HTML(out, ".</p>");
}

static void write_consumers(relmq__buf *out, verdict v)
{
	if (v.sentence == NULL)
		return;

	RELMQ__HTML(out, "<p id='consumers'>%s", v.sentence);
	if (v.first != NULL)
		RELMQ__HTML(out, " The pause waits for process %d on %s%s%s.", (int) v.first->pid, v.first->host,
		    v.first->longest_ms > 0 ? ", which has message " : "", v.first->longest_id);
	if (v.silent != NULL)
		RELMQ__HTML(out, " Process %d on %s no longer reports, so it is not known whether its handler runs.",
		    (int) v.silent->pid, v.silent->host);
	RELMQ__HTML(out, "</p>");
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

void relmq__page_action_begin(relmq__buf *out, const relmq__page_record *record)
{
	const relmq__seen_action *a = record->action;
	const verdict v = verdict_of(a, record->snapshot);

	relmq__page_begin(out, title_of(a, a->total).text);
	RELMQ__HTML(out, "<h1 class='search'><small>Action %s</small><br>", relmq__label_number(a->id).text);
	write_title(out, a);

	RELMQ__HTML(out, "</h1>");
	if (record->is_repeated)
		RELMQ__HTML(out,
		    "<p class='card warn' id='repeated'>This preview was confirmed before, so nothing new has begun."
		    " The reason and the rate are those of the first confirmation.</p>");

	RELMQ__HTML(out, "<article class='card %s' id='state'><div class='head'><h3 class='tone'>%s</h3><b>%s", v.tone,
	    v.word, relmq__label_count((int64_t) a->done).text);
	if (a->total > 0)
		RELMQ__HTML(out, " of %s</b></div><progress aria-label='Progress' value='%s' max='%s'></progress>",
		    relmq__label_count((int64_t) a->total).text, relmq__label_number(a->done).text,
		    relmq__label_number(a->total).text);
	else
		RELMQ__HTML(out, " touched</b></div>");

	write_results(out, a);
	write_consumers(out, v);
	if (a->result[0] != '\0')
		relmq__page_prose(out, "sentence", a->result);
	if (a->state == RELMQ__ACTION_CUT_SHORT)
		RELMQ__HTML(out, "<p>The program that ran this action has ended. The rest was left where it was.</p>");
	write_next_step(out, a, record->stop_token);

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

void relmq__page_actions(relmq__buf *out, const relmq__seen_action *actions, size_t count, const relmq__snapshot *s)
{
	relmq__page_begin(out, "Actions");
	RELMQ__HTML(out,
	    "<h1>Actions</h1><p class='quiet'>What people have done, on this page or with a command. The newest is"
	    " first.</p>\n<ul class='card rows' id='actions'>");

	for (const relmq__seen_action *a = actions; a < actions + count && a < actions + RELMQ__PAGE_ROWS; a++) {
		const verdict v = verdict_of(a, s);
		RELMQ__HTML(out, "<li><div class='head'><a href='action?id=%s'>", relmq__label_number(a->id).text);
		write_title(out, a);
		RELMQ__HTML(out, "</a><small><span class='tone %s'>%s</span>", v.tone, v.word);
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
