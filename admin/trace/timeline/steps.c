/* admin/trace/timeline/steps.c - turns an entity's rows in message_step into events. A step has no place: where its
 * message is, the other tables say. */
#include <string.h>

#include "admin/trace/timeline/search.h"
#include "base/hash.h"
#include "db/times.h"
#include "records/message/step_row.h"

enum { CONSUMER, STEP, CREATED, MSG_ID, IS_DONE };

/* A key and an id may both lead to the same entity, so a row can be read twice. */
static bool is_shown(const relmq__trace *t, const relmq__trace_event *e)
{
	for (const relmq__trace_event *o = t->events; o < t->events + t->event_count; o++)
		if (o->at_us == e->at_us && strcmp(o->consumer, e->consumer) == 0 && strcmp(o->text, e->text) == 0)
			return true;
	return false;
}

static relmq__trace_event event_of(relmq__trace *t, const char *entity, MYSQL_ROW row, const unsigned long *lengths)
{
	const char *step = relmq__trace_printable(t, row[STEP], lengths[STEP]);
	relmq__trace_event e = { relmq__field_number(row[CREATED]), entity,
		relmq__trace_printable(t, row[CONSUMER], lengths[CONSUMER]), RELMQ__TRACE_STEP_BEGUN, .saga = "" };

	if (row[MSG_ID] != NULL)
		e.msg_id = relmq__trace_printable(t, row[MSG_ID], lengths[MSG_ID]);

	if (strncmp(step, RELMQ__STEP_RUNNING, strlen(RELMQ__STEP_RUNNING)) == 0) {
		e.text =
		    relmq__trace_format(t, "a step for %s is not done: its function has committed by itself", entity);
	} else if (relmq__field_number(row[IS_DONE]) == 0) {
		e.text = relmq__trace_format(t, "step %s for %s is not done: this message has begun it", step, entity);
	} else {
		e.name = RELMQ__TRACE_STEP;
		e.text = relmq__trace_format(t, "step %s for %s is done", step, entity);
	}
	return e;
}

/* `condition` narrows the entity's rows `s`. `follows`: the trace also covers the messages that the rows name. */
static void read_steps(relmq__trace_search *s, const relmq__trace_id *entity, const char *condition, bool follows)
{
	relmq__trace *t = s->trace;
	if (s->step_consumers.count == 0 || s->has_more_steps)
		return;

	const char *shown = relmq__trace_printable(t, entity->bytes, entity->len);
	MYSQL_RES *res = relmq__trace_ask(s,
	    relmq__trace_format(t,
	        "SELECT s.consumer, s.step, %s, %s FROM message_step s FORCE INDEX (PRIMARY)%s"
	        " WHERE s.consumer IN (%s) AND s.entity = %s AND %s LIMIT %d",
	        RELMQ__TIMESTAMP_US("s.created_at"),
	        s->has_once_per ? "s.msg_id, " RELMQ__SQL_STEP_IS_DONE : "NULL, TRUE",
	        s->has_once_per ? RELMQ__SQL_JOIN_STEPS_MESSAGE : "", s->step_consumers.list,
	        relmq__trace_literal(t, entity->bytes, entity->len), condition, RELMQ__TRACE_STEPS_MAX + 1));

	for (MYSQL_ROW row; res != NULL && (row = mysql_fetch_row(res)) != NULL;) {
		const unsigned long *lengths = mysql_fetch_lengths(res);
		const relmq__trace_event e = event_of(t, shown, row, lengths);
		if (follows && row[MSG_ID] != NULL)
			relmq__trace_add_id(s, row[MSG_ID], lengths[MSG_ID]);
		if (is_shown(t, &e))
			continue;

		if (t->step_count == RELMQ__TRACE_STEPS_MAX) {
			s->has_more_steps = true;
			break;
		}

		t->step_count++;
		relmq__trace_add_event(t, &e);
	}
	mysql_free_result(res);
}

void relmq__trace_steps_of_id(relmq__trace_search *s, const relmq__trace_id *id)
{
	read_steps(s, id, "TRUE", false);
}

void relmq__trace_steps_of_entity(relmq__trace_search *s, const relmq__trace_id *entity)
{
	read_steps(s, entity, "TRUE", true);
}

void relmq__trace_steps_with_key(relmq__trace_search *s, const relmq__trace_id *entity, const char *key)
{
	unsigned long long hash = relmq__business_key_hash(key, strlen(key));
	read_steps(s, entity, relmq__trace_format(s->trace, "s.business_key_hash = %llu", hash), true);
}
