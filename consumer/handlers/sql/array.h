/* consumer/handlers/sql/array.h - the array that `for_each` names, and the walk through its elements. Runs no SQL. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_ARRAY_H
#define RELMQ_CONSUMER_HANDLERS_SQL_ARRAY_H

#include "consumer/handlers/sql/value.h"

typedef struct relmq__sql_array {
	const char *name; /* borrowed; its first `len` bytes are the path, such as payload.lines */
	int len;
	relmq__json_step steps[RELMQ__JSON_STEPS_MAX];
	size_t step_count;
	bool is_optional; /* a missing or null array counts as empty */
} relmq__sql_array;

/** RELMQ_ECONFIG. `for_each` must outlive `a`. */
[[nodiscard]] relmq_code relmq__sql_array_parse(relmq__sql_array *a, const char *for_each, relmq__error *err);
/** Turns the source to the first element, for the statement `t`. Returns NULL, or what is wrong with the array. */
const char *relmq__sql_array_begin(relmq__sql_source *s, const relmq__sql_array *a, const relmq__sql_template *t);
/** Turns the source to the next element. */
void relmq__sql_array_next(relmq__sql_source *s);

#endif
