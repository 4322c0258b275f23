/* records/reports/fallbacks.c - writes and reads a process's fallbacks. */
#include "records/reports/fallbacks.h"

#include <string.h>

#include "base/utf8.h"

/* jansson takes only UTF-8, and a text may have been cut within a character. */
static void copy_text(char *to, size_t size, const char *bytes)
{
	size_t len = relmq__utf8_cut(bytes, strlen(bytes), size - 1);
	memcpy(to, bytes, len);
	to[len] = '\0';
	relmq__utf8_sanitize(to, len);
}

static json_t *item_to_json(const relmq__fallback *f)
{
	char text[sizeof(f->text)];
	copy_text(text, sizeof(text), f->text);
	return json_pack(
	    "{ss ss sI sb}", "name", f->name, "text", text, "count", (json_int_t) f->count, "problem", f->is_problem);
}

json_t *relmq__fallbacks_to_json(const relmq__fallbacks *all)
{
	json_t *items = json_array();

	for (const relmq__fallback *f = all->items; f < all->items + all->count; f++) {
		if (json_array_append_new(items, item_to_json(f)) != 0) {
			json_decref(items);
			return NULL;
		}
	}
	return items;
}

char *relmq__fallbacks_text(void)
{
	relmq__fallbacks all;
	relmq__fallbacks_read(&all);

	json_t *items = relmq__fallbacks_to_json(&all);
	char *text = json_dumps(items, JSON_COMPACT);
	json_decref(items);
	return text;
}

static void copy_member(char *to, size_t size, const json_t *item, const char *name)
{
	const char *text = json_string_value(json_object_get(item, name));
	copy_text(to, size, text != NULL ? text : "");
}

void relmq__fallbacks_from_report(relmq__fallbacks *out, const json_t *report)
{
	const json_t *items = json_object_get(report, "fallbacks");
	memset(out, 0, sizeof(*out));

	for (; out->count < RELMQ__FALLBACK_KINDS && out->count < json_array_size(items); out->count++) {
		const json_t *item = json_array_get(items, out->count);
		relmq__fallback *f = &out->items[out->count];

		copy_member(f->name, sizeof(f->name), item, "name");
		copy_member(f->text, sizeof(f->text), item, "text");
		f->count = json_integer_value(json_object_get(item, "count"));
		f->is_problem = json_is_true(json_object_get(item, "problem"));
	}
}
