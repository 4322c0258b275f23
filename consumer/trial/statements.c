/* consumer/trial/statements.c - watches the `sql` handler, and prints its statements with their values and results. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/nearest.h"
#include "base/utf8.h"
#include "consumer/handlers/sql/batch.h"
#include "consumer/handlers/sql/sql.h"
#include "consumer/trial/parts.h"

enum { VALUE_SHOWN = 200, ELEMENTS_SHOWN = 10 };

/* --- values ---------------------------------------------------------------------------------- */

/* Appends a literal for display. Text is decoded, because the `sql` handler writes it as hex digits. */
static void add_readable(relmq__buf *out, const relmq__buf *literal)
{
	static const char text[] = "_utf8mb4";
	char bytes[VALUE_SHOWN + 4] = "";

	const char *hex = strncmp(literal->data, text, strlen(text)) == 0 ? strstr(literal->data, "X'") : NULL;
	if (hex == NULL) {
		relmq__buf_addf(out, "%.*s%s", VALUE_SHOWN, literal->data, literal->len > VALUE_SHOWN ? "..." : "");
		return;
	}

	hex += 2;
	size_t size = strcspn(hex, "'") / 2, n = 0;
	for (; n < size && n < sizeof(bytes); n++)
		bytes[n] = (char) strtoul((const char[]){ hex[2 * n], hex[2 * n + 1], '\0' }, NULL, 16);
	n = relmq__utf8_cut(bytes, n, VALUE_SHOWN);

	relmq__buf_adds(out, "'");
	for (size_t i = 0; i < n; i++)
		if (bytes[i] == '\0' || bytes[i] == '\'')
			relmq__buf_adds(out, bytes[i] == '\0' ? "\\0" : "''");
		else
			relmq__buf_add(out, &bytes[i], 1);
	relmq__buf_addf(out, n < size ? "'... (%zu bytes)" : "'", size);
}

static void add_missing_path(relmq__buf *out, const relmq__sql_part *p, const relmq__sql_source *source)
{
	char nearest[RELMQ__JSON_PATH_SIZE];
	if (relmq__sql_source_find(source, p).kind != RELMQ__JSON_MISSING)
		return;
	relmq__buf_addf(out, "  <- the %s has no such path", p->in_item ? "element" : "payload");
	if (relmq__sql_source_nearest(source, p, nearest))
		relmq__buf_addf(out, "; the nearest is %s%s", relmq__sql_path_root(p), nearest);
}

static void add_missing_header(relmq__buf *out, const char *name, const relmq__msg *m)
{
	relmq__nearest near = { .word = name };
	if (relmq__msg_header(m, name) != NULL)
		return;

	for (int i = 0; i < m->props.headers.num_entries; i++)
		if (m->props.headers.entries[i].key.len > 0)
			relmq__nearest_offer(&near, m->props.headers.entries[i].key.bytes);

	relmq__buf_adds(out, "  <- the message has no such header");
	if (near.best != NULL)
		relmq__buf_addf(out, "; the nearest is :header.%s", near.best);
}

static void add_value(relmq__buf *out, const relmq__sql_part *p, relmq__sql_source *source)
{
	relmq__buf literal = { 0 };

	source->fault = NULL;
	relmq__sql_value(&literal, p, source);

	relmq__buf_addf(out, "    %.*s %s", (int) p->len, p->text, source->fault != NULL ? source->why : "= ");
	if (literal.len > 0 && !literal.failed)
		add_readable(out, &literal);

	if (p->kind == RELMQ__SQL_PAYLOAD_PATH)
		add_missing_path(out, p, source);
	else if (p->kind == RELMQ__SQL_HEADER)
		add_missing_header(out, p->header, source->d->msg);

	relmq__buf_free(&literal);
}

/* --- the observer ---------------------------------------------------------------------------- */

static void say_text(const char *sql, size_t index)
{
	relmq__buf line = { 0 };
	for (const char *at = sql; *at != '\0'; at++)
		relmq__buf_add(&line, isspace((unsigned char) *at) ? " " : at, 1);
	relmq__trial_say("statement %zu: %s", index + 1, line.failed ? "?" : line.data);
	relmq__buf_free(&line);
}

/* Names the element of for_each. False: its values are left out. */
static bool say_element(const relmq__sql_array *a, const relmq__sql_source *source)
{
	bool has_item = relmq__sql_source_has_item(source);
	bool is_shown = has_item && (source->index < ELEMENTS_SHOWN || source->fault != NULL);

	if (is_shown)
		relmq__trial_say("  for %.*s[%zu]:", a->len, a->name, source->index);
	else if (!has_item)
		relmq__trial_say("    not run: %.*s has no elements", a->len, a->name);
	else if (source->index == ELEMENTS_SHOWN)
		relmq__trial_say("  further elements run too, but are not shown");
	return is_shown;
}

/* Prints the statement and each distinct value. A parameter that is used twice may get two values, for two types. */
static void on_rendered(const relmq__sql_statement *s, size_t index, const relmq__sql_source *rendered)
{
	relmq__sql_source source = *rendered;
	relmq__buf said = { 0 }, line = { 0 };
	source.text = source.quoted = source.decompressed = source.paths = (relmq__buf){ 0 };

	if (!s->text.repeats || source.index == 0)
		say_text(s->text.sql, index);
	if (s->text.repeats) {
		bool is_shown = say_element(&s->array, &source);
		if (!is_shown)
			return;
	}

	for (const relmq__sql_part *p = s->text.parts; p < s->text.parts + s->text.count; p++) {
		if (p->kind == RELMQ__SQL_TEXT)
			continue;

		relmq__buf_reset(&line);
		add_value(&line, p, &source);
		if (line.failed || (said.len > 0 && memmem(said.data, said.len, line.data, line.len + 1) != NULL))
			continue;
		relmq__trial_say("%s", line.data);
		relmq__buf_add(&said, line.data, line.len + 1);
	}

	relmq__buf_free(&said);
	relmq__buf_free(&line);
	relmq__sql_source_free(&source);
}

static void on_result(const relmq__sql_statement *s, size_t element, const relmq__multi_query_result *result)
{
	if (element >= ELEMENTS_SHOWN)
		return;
	if (s->counts_changes)
		relmq__trial_say(
		    "    changed %llu row%s", (unsigned long long) result->affected, result->affected == 1 ? "" : "s");
	else
		relmq__trial_say("    ran");
}

relmq_verdict relmq__trial_run_statements(relmq__trial *t, relmq_delivery *d, relmq__buf *scratch)
{
	static const relmq__sql_observer observer = { on_rendered, on_result };
	relmq__handler *h = t->queue.handler;
	relmq__handler_sql_observe(h, &observer);
	return h->ops->run(h, d, &t->db, scratch);
}

/* --- before the run -------------------------------------------------------------------------- */

relmq_code relmq__trial_check_statements(relmq__trial *t, relmq_delivery *d, bool *lasts, relmq__error *err)
{
	const relmq__sql_set *set = relmq__handler_sql_choose(t->queue.handler, d);
	relmq__buf why = { 0 };
	relmq_code code = RELMQ_OK;

	*lasts = false;
	for (size_t i = 0; set != NULL && i < set->count && code == RELMQ_OK; i++) {
		relmq__buf_reset(&why);
		code = relmq__trial_find_lasting(t, set->all[i].text.sql, &why, err);
		if (code == RELMQ_OK && why.len > 0)
			relmq__trial_say("note: statement %zu %s, which no rollback undoes", i + 1, why.data);
		*lasts = *lasts || why.len > 0;
	}

	relmq__buf_free(&why);
	return code;
}
