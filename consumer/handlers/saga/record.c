/* consumer/handlers/saga/record.c - reads and sets the members of a saga's JSON columns. */
#include <string.h>

#include "consumer/handlers/saga/parts.h"

void relmq__saga_message_clear(relmq__saga_message *m)
{
	json_decref(m->headers);
	json_decref(m->properties);
	m->headers = m->properties = NULL;
	m->queue = NULL;
}

void relmq__saga_free(relmq__saga *s)
{
	json_decref(s->plan);
	json_decref(s->progress);
	json_decref(s->history);
	relmq__saga_message_clear(&s->message);
	relmq__saga_message_clear(&s->timeout);
}

const char *relmq__saga_text(const json_t *object, const char *member)
{
	const char *text = json_string_value(json_object_get(object, member));
	return text != NULL ? text : "";
}

int64_t relmq__saga_number(const json_t *object, const char *member)
{
	return json_integer_value(json_object_get(object, member));
}

bool relmq__saga_flag(const json_t *object, const char *member)
{
	const json_t *value = json_object_get(object, member);
	return json_is_true(value);
}

void relmq__saga_set(relmq__saga *s, json_t *object, const char *member, json_t *value)
{
	if (json_object_set_new(object, member, value) != 0)
		s->failed = true;
}

void relmq__saga_set_text(relmq__saga *s, json_t *object, const char *member, const char *text)
{
	if (text != NULL && text[0] != '\0')
		relmq__saga_set(s, object, member, json_string(text));
}

json_t *relmq__saga_step_in(const json_t *column, int at)
{
	return at >= 0 ? json_array_get(json_object_get(column, "steps"), (size_t) at) : NULL;
}

int relmq__saga_find(const relmq__saga *s, const char *step)
{
	for (int at = 0; relmq__saga_step_in(s->plan, at) != NULL; at++)
		if (strcmp(relmq__saga_text(relmq__saga_step_in(s->plan, at), "name"), step) == 0)
			return at;
	return strcmp(step, RELMQ__SAGA_OWN_UNDO) == 0 ? RELMQ__SAGA_AT_OWN_UNDO : RELMQ__SAGA_AT_NONE;
}

const char *relmq__saga_awaited(const relmq__saga *s)
{
	if (s->at == RELMQ__SAGA_AT_OWN_UNDO)
		return RELMQ__SAGA_OWN_UNDO;
	return relmq__saga_text(relmq__saga_step_in(s->plan, s->at), "name");
}
