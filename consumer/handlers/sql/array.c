/* consumer/handlers/sql/array.c - finds the array once, and then takes one element after the other. */
#include "consumer/handlers/sql/array.h"

#include <string.h>

#include "base/error.h"

relmq_code relmq__sql_array_parse(relmq__sql_array *a, const char *for_each, relmq__error *err)
{
	size_t len = strlen("payload");
	*a = (relmq__sql_array){ .name = for_each };

	if (strncmp(for_each, "payload", len) == 0) {
		len += relmq__json_steps(for_each + len, strlen(for_each + len), a->steps, &a->step_count);
		a->len = (int) len;
		a->is_optional = for_each[len] == '?';
		if (a->step_count != SIZE_MAX && for_each[len + a->is_optional] == '\0')
			return RELMQ_OK;
	}

	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "for_each must be payload, or a path such as payload.lines or payload.lines?, but is \"%s\"", for_each);
}

const char *relmq__sql_array_begin(relmq__sql_source *s, const relmq__sql_array *a, const relmq__sql_template *t)
{
	s->item = (relmq__json_value){ 0 };
	s->index = 0;

	s->rest = relmq__json_find(s->body.bytes, s->body.len, a->steps, a->step_count);
	if (s->rest.kind == RELMQ__JSON_MISSING)
		return a->is_optional ? NULL : relmq__sql_missing;
	if (s->rest.kind == RELMQ__JSON_NULL && a->is_optional)
		return NULL;
	if (s->rest.kind != RELMQ__JSON_ARRAY)
		return s->rest.kind == RELMQ__JSON_TWICE ? "is there twice" : "is no array";

	relmq__buf_reset(&s->paths);
	for (const relmq__sql_part *p = t->parts; p < t->parts + t->count; p++) {
		relmq__json_value v = { 0 };
		if (p->kind == RELMQ__SQL_PAYLOAD_PATH && !p->in_item)
			v = relmq__sql_source_find(s, p);
		relmq__buf_add(&s->paths, &v, sizeof(v));
	}

	s->item = relmq__json_take_element(&s->rest);
	return NULL;
}

void relmq__sql_array_next(relmq__sql_source *s)
{
	s->item = relmq__json_take_element(&s->rest);
	s->index++;
}
