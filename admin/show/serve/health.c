/* admin/show/serve/health.c - the body of /health. Monitors read it without a password, and copy it into chats. So it
 * has names, subjects and times, and never a sentence, a reason or a command, which may quote a message. */
#include "admin/show/serve/routes.h"
#include "json/write.h"

static void add_problems(const relmq__findings *findings, relmq__buf *out)
{
	relmq__json_array(out, "problems");
	for (const relmq__finding *f = findings->items; f < findings->items + findings->count; f++) {
		if (!relmq__finding_is_problem(f))
			continue;

		relmq__json_object(out, NULL);
		relmq__json_string(out, "name", f->name);
		relmq__json_id(out, "subject", f->subject);
		relmq__json_time(out, "since", f->since_us, 0);
		relmq__json_bool(out, "stands_still", f->stands_still);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);
}

static void add_not_known(const relmq__findings *findings, relmq__buf *out)
{
	relmq__json_array(out, "not_known");
	for (const relmq__finding *f = findings->items; f < findings->items + findings->count; f++) {
		if (f->answer == RELMQ__NO || relmq__finding_is_problem(f))
			continue;

		relmq__json_object(out, NULL);
		relmq__json_string(out, "name", f->name);
		relmq__json_id(out, "subject", f->subject);
		relmq__json_string(out, "hidden_by", f->hidden_by);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);
}

static void add_failing_queues(const relmq__view *view, relmq__buf *out)
{
	relmq__failing failing;

	relmq__json_array(out, "failing");
	for (size_t at = 0; relmq__failing_next(view->snapshot, view->findings, &at, &failing);) {
		relmq__json_object(out, NULL);
		relmq__json_string(out, "queue", failing.queue);
		relmq__json_time(out, "since", failing.since_us, 0);
		relmq__json_time(out, "attempts_count_from", failing.is_uncounted ? failing.until_us : 0, 0);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);
}

static void add_paused_queues(const relmq__snapshot *s, relmq__buf *out)
{
	relmq__json_array(out, "paused_by_hand");
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		if (relmq__seen_pause(q) != NULL)
			relmq__json_string(out, NULL, q->name);
	relmq__json_end_array(out);
}

void relmq__health_render(const relmq__view *view, relmq__buf *out)
{
	static const char *const json[] = { [RELMQ__NOT_KNOWN] = "null", [RELMQ__NO] = "false", [RELMQ__YES] = "true" };

	relmq__json_object(out, NULL);
	relmq__json_raw(out, "stands_still", json[relmq__figures_standstill(view)]);
	add_problems(view->findings, out);
	add_not_known(view->findings, out);
	add_failing_queues(view, out);
	add_paused_queues(view->snapshot, out);
	relmq__json_end_object(out);
	relmq__buf_adds(out, "\n");
}
