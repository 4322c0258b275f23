/* json.c - relmq's JSON reader and jansson accept the same texts and find the same values. relmq's reader sees every
 * payload, keeps all digits of a number, and builds no tree. */
#include <jansson.h>

#include "fuzz/fuzz.h"
#include "json/path.h"
#include "json/text.h"

enum { FLAGS = JSON_DECODE_ANY | JSON_ALLOW_NUL };

/* The allowed differences: jansson refuses very large numbers and keeps names as C strings, and a NUL ends its text.
 * relmq allows less depth. */
static bool check_alike(const relmq__buf *text, json_t **root)
{
	char why[96];
	json_error_t where;
	bool accepted = relmq__json_check(text->data, text->len, why, sizeof(why));
	*root = json_loadb(text->data, text->len, FLAGS, &where);
	if (accepted && *root == NULL)
		FUZZ_CHECK(json_error_code(&where) == json_error_numeric_overflow ||
		        json_error_code(&where) == json_error_null_byte_in_key,
		    "jansson refuses %.*s: %s", FUZZ_TEXT(text), where.text);
	if (!accepted && *root != NULL && memchr(text->data, '\0', text->len) == NULL)
		FUZZ_CHECK(strstr(why, "too deep") != NULL, "relmq refuses %.*s: %s", FUZZ_TEXT(text), why);
	return accepted && *root != NULL;
}

static bool is_kind(relmq__json_kind kind, const json_t *value)
{
	static const json_type types[] = {
		[RELMQ__JSON_NULL] = JSON_NULL,
		[RELMQ__JSON_FALSE] = JSON_FALSE,
		[RELMQ__JSON_TRUE] = JSON_TRUE,
		[RELMQ__JSON_STRING] = JSON_STRING,
		[RELMQ__JSON_ARRAY] = JSON_ARRAY,
		[RELMQ__JSON_OBJECT] = JSON_OBJECT,
	};
	if (kind == RELMQ__JSON_NUMBER)
		return json_is_number(value);
	return kind != RELMQ__JSON_MISSING && types[kind] == json_typeof(value);
}

static void check_value(relmq__json_value v, const json_t *value)
{
	relmq__buf text = { 0 };
	FUZZ_CHECK(is_kind(v.kind, value), "%.*s", (int) v.len, v.text);
	if (v.kind != RELMQ__JSON_STRING)
		return;
	relmq__json_unescape(&text, v.text, v.len);
	FUZZ_CHECK(text.len == json_string_length(value) &&
	        (text.len == 0 || memcmp(text.data, json_string_value(value), text.len) == 0),
	    "%.*s", (int) v.len, v.text);
	relmq__buf_free(&text);
}

/* Every member is found by name, every element by index. Of two members with one name, jansson finds the last and relmq
 * finds neither. */
static void check_found(const relmq__buf *text, const json_t *value, relmq__json_step *steps, size_t depth)
{
	const char *name;
	json_t *member;
	relmq__json_value v = relmq__json_find(text->data, text->len, steps, depth);
	if (v.kind == RELMQ__JSON_TWICE)
		return;
	check_value(v, value);
	if (depth == RELMQ__JSON_STEPS_MAX)
		return;
	json_object_foreach ((json_t *) (uintptr_t) value, name, member) {
		steps[depth] = (relmq__json_step){ name, strlen(name), 0 };
		check_found(text, member, steps, depth + 1);
	}
	for (size_t i = 0; i < json_array_size(value); i++) {
		steps[depth] = (relmq__json_step){ NULL, 0, i };
		check_found(text, json_array_get(value, i), steps, depth + 1);
	}
}

/* The printed form has the same value. */
static void check_printed(const relmq__buf *text, json_t *root)
{
	relmq__buf shown = { 0 };
	json_error_t where;
	FILE *out = open_memstream(&shown.data, &shown.len);
	FUZZ_CHECK(out != NULL, "no memory");
	relmq__json_print(out, text->data, text->len);
	(void) fclose(out);
	json_t *again = json_loadb(shown.data, shown.len, FLAGS, &where);
	FUZZ_CHECK(
	    again != NULL && json_equal(root, again), "%.*s is shown as %.*s", FUZZ_TEXT(text), FUZZ_TEXT(&shown));
	json_decref(again);
	relmq__buf_free(&shown);
}

/* Quoting the long numbers keeps a JSON text valid, and leaves no number that is too large. */
static void check_digits(const relmq__buf *text)
{
	char why[96];
	relmq__buf kept = { 0 }, twice = { 0 };
	bool changed, again;
	relmq__json_keep_digits(text->data, text->len, &kept, &changed);
	if (!changed)
		return;
	relmq__json_keep_digits(kept.data, kept.len, &twice, &again);
	FUZZ_CHECK(!again, "%.*s", FUZZ_TEXT(&kept));
	FUZZ_CHECK(relmq__json_check(text->data, text->len, why, sizeof(why)) ==
	        relmq__json_check(kept.data, kept.len, why, sizeof(why)),
	    "%.*s is %.*s", FUZZ_TEXT(text), FUZZ_TEXT(&kept));
	relmq__buf_free(&kept);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *root = NULL;
	relmq__json_step steps[RELMQ__JSON_STEPS_MAX];
	fuzz_input in = fuzz_begin(data, size);
	relmq__buf text = fuzz_next(&in);
	if (check_alike(&text, &root)) {
		check_found(&text, root, steps, 0);
		check_printed(&text, root);
	}
	check_digits(&text);
	json_decref(root);
	relmq__buf_free(&text);
	return 0;
}
