/* admin/trace/timeline/json.c - a trace as JSON, for `relmq trace --json` and for other services. */
#include "admin/audit/services/answer.h"
#include "admin/trace/timeline/trace.h"
#include "json/write.h"

static const char *or_null(const char *text)
{
	return text[0] != '\0' ? text : NULL;
}

static void add_event(relmq__buf *b, const relmq__trace_event *e, bool for_service)
{
	relmq__json_object(b, NULL);
	relmq__json_time(b, "at", e->at_us > 0 ? e->at_us : 1, 3); /* never null, even for a damaged row */
	if (for_service)
		relmq__json_int(b, "at_us", e->at_us > 0 ? e->at_us : 1);
	relmq__json_string(b, "event", e->name);
	relmq__json_string(b, "msg_id", e->msg_id);
	relmq__json_string(b, "consumer", or_null(e->consumer));
	relmq__json_string(b, "text", e->text);
	relmq__json_string(b, "saga", or_null(e->saga));
	if (e->service != NULL)
		relmq__json_string(b, "service", e->service);
	relmq__json_end_object(b);
}

/* An asker only compares `command` with RELMQ__TRACE_ASK_STATUS, and builds its own from `queue`. */
static void add_place(relmq__buf *b, const relmq__trace_state *p, bool for_service)
{
	relmq__json_object(b, NULL);
	relmq__json_string(b, "state", p->state);
	relmq__json_string(b, "msg_id", p->msg_id);
	relmq__json_string(b, "consumer", or_null(p->consumer));
	relmq__json_string(b, "text", p->text);
	relmq__json_string(b, "command",
	    for_service && relmq__trace_asks_status(p->command) ? RELMQ__TRACE_ASK_STATUS : or_null(p->command));
	if (for_service)
		relmq__json_string(b, "queue", p->queue);
	relmq__json_string(b, "saga", or_null(p->saga));
	if (p->duplicate_of != NULL)
		relmq__json_string(b, "duplicate_of", or_null(p->duplicate_of));
	if (p->service != NULL)
		relmq__json_string(b, "service", p->service);
	relmq__json_end_object(b);
}

/* With these, the asker can search its own messages for this service's values, and knows what nobody has searched. */
static void add_paths(relmq__buf *b, const relmq__trace *t)
{
	relmq__json_bool(b, "has_kept", t->has_kept);
	relmq__json_array(b, "paths");
	for (size_t i = 0; i < t->path_count && i < RELMQ__ANSWER_LINES; i++) {
		relmq__json_object(b, NULL);
		relmq__json_string(b, "queue", t->paths[i].queue);
		relmq__json_string(b, "from", t->paths[i].from);
		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);
}

void relmq__trace_json(const relmq__trace *t, bool for_service, relmq__buf *b)
{
#define NAME(constant, name) [RELMQ__TRACED_##constant] = name,
	static const char *const outcomes[] = { RELMQ__OUTCOME_LIST(NAME) };
	const size_t max = for_service ? RELMQ__ANSWER_LINES : SIZE_MAX;

	if (for_service)
		relmq__answer_begin(b);
	else
		relmq__json_object(b, NULL);
	relmq__json_string(b, "verdict", t->verdict);
	relmq__json_string(b, "outcome", outcomes[t->outcome]);

	relmq__json_array(b, "not_searched");
	for (size_t i = 0; i < t->gap_count && i < max; i++)
		relmq__json_string(b, NULL, t->gaps[i]);
	relmq__json_end_array(b);

	if (for_service)
		add_paths(b, t);
	relmq__json_uint(b, "messages", t->message_count);
	relmq__json_bool(b, "more", t->more || t->event_count > max || t->state_count > max);

	relmq__json_array(b, "events");
	for (size_t i = 0; i < t->event_count && i < max; i++)
		add_event(b, &t->events[i], for_service);
	relmq__json_end_array(b);

	relmq__json_array(b, "notes");
	for (size_t i = 0; i < t->note_count && i < max; i++)
		relmq__json_string(b, NULL, t->notes[i]);
	relmq__json_end_array(b);

	relmq__json_array(b, "now");
	for (size_t i = 0; i < t->state_count && i < max; i++)
		add_place(b, &t->states[i], for_service);
	relmq__json_end_array(b);

	relmq__json_end_object(b);
}
