/* rows.c - a line from the command of a check. Its strings are those that jansson reads, and the shortest spelling of
 * a number keeps its value. */
#include <jansson.h>

#include "admin/checks/form.h"
#include "admin/checks/line.h"
#include "fuzz/fuzz.h"

static double number_of(relmq__check_value v)
{
	char *text = strndup(v.bytes, v.len);
	FUZZ_CHECK(text != NULL, "no memory");
	double number = strtod(text, NULL);
	free(text);
	return number;
}

static void check_spelling(relmq__check_value item)
{
	const relmq__normal_form form = { .numbers = true, .times = true, .has_offset = true, .offset_s = 3600 };
	char room[RELMQ__FORM_SIZE];
	relmq__check_value spelled = relmq__normal_form_apply(&form, item, room);
	FUZZ_CHECK(relmq__normal_form_equal(&form, &item, &spelled), "an item differs from its own spelling");
	if (item.is_number && item.bytes != NULL) {
		double before = number_of(item), after = number_of(spelled);
		FUZZ_CHECK(before <= after && before >= after, "%g became %g", before, after);
	}
}

static void check_items(const relmq__check_line *line, const json_t *array)
{
	FUZZ_CHECK(json_array_size(array) == line->count, "%u items", line->count);
	for (unsigned i = 0; i < line->count; i++) {
		const json_t *item = json_array_get(array, i);
		const relmq__check_value text = { json_string_value(item), json_string_length(item), false };
		bool is_number = json_is_number(item) || json_is_boolean(item);
		FUZZ_CHECK(is_number == line->items[i].is_number, "item %u has another type", i);
		FUZZ_CHECK(is_number || relmq__check_same(&text, &line->items[i]), "item %u has other bytes", i);
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	relmq__check_line line = { 0 };
	const char *text = (const char *) data;
	check_spelling((relmq__check_value){ text, size, false });
	if (relmq__check_line_parse(&line, text, size, NULL) == RELMQ_OK) {
		json_t *array = json_loadb(text, size, JSON_ALLOW_NUL, NULL); /* refuses large numbers */
		if (array != NULL)
			check_items(&line, array);
		json_decref(array);
		for (unsigned i = 0; i < line.count; i++)
			check_spelling(line.items[i]);
	}
	relmq__check_line_free(&line);
	return 0;
}
