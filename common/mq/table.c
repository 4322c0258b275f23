/* mq/table.c - reads JSON into a table with jansson, and writes a table as JSON. */
#include "mq/table.h"

#include <jansson.h>
#include <stdio.h>

#include "base/base64.h"
#include "base/fit.h"
#include "base/utf8.h"
#include "mq/typed_json.h"
#include "json/text.h"
#include "json/write.h"

bool relmq__table_from_json(relmq__msg *m, const char *text, size_t len, amqp_table_t *out, char *why, size_t why_size)
{
	json_error_t where;
	relmq__buf kept = { 0 };
	bool changed;
	why[0] = '\0';

	relmq__json_keep_digits(text, len, &kept, &changed);
	if (kept.failed) {
		relmq__buf_free(&kept);
		return false;
	}

	json_t *root = json_loadb(changed ? kept.data : text, changed ? kept.len : len, JSON_REJECT_DUPLICATES, &where);
	relmq__buf_free(&kept);
	if (!json_is_object(root)) {
		(void) relmq__fit_text(
		    why, why_size, "not a JSON object: %s", root != NULL ? "other type" : relmq__json_mistake(&where));
		json_decref(root);
		return false;
	}

	bool ok = relmq__plain_table_read(m, root, out, why, why_size);
	if (ok)
		m->props._flags |= AMQP_BASIC_HEADERS_FLAG;
	json_decref(root);
	return ok;
}

void relmq__bytes_to_json(relmq__buf *out, amqp_bytes_t b)
{
	if (relmq__utf8_ok(b.bytes, b.len)) {
		relmq__buf_add_json(out, b.bytes, b.len);
		return;
	}
	relmq__buf_adds(out, "\"base64:");
	relmq__base64_add(out, b.bytes, b.len);
	relmq__buf_add(out, "\"", 1);
}

/* Appends only the value; the caller has put the comma or the name. */
static void write_value(relmq__buf *out, const amqp_field_value_t *v)
{
	switch (v->kind) {
	case AMQP_FIELD_KIND_UTF8:
	case AMQP_FIELD_KIND_BYTES:
		relmq__bytes_to_json(out, v->value.bytes);
		break;
	case AMQP_FIELD_KIND_BOOLEAN:
		relmq__json_bool(out, NULL, v->value.boolean != 0);
		break;
	case AMQP_FIELD_KIND_TABLE:
		relmq__table_to_json(out, &v->value.table);
		break;
	case AMQP_FIELD_KIND_ARRAY:
		relmq__json_array(out, NULL);
		for (int i = 0; i < v->value.array.num_entries; i++)
			write_value(relmq__json_name(out, NULL), &v->value.array.entries[i]);
		relmq__json_end_array(out);
		break;
	default:
		if (!relmq__number_write(out, v))
			relmq__json_null(out, NULL);
	}
}

void relmq__table_to_json(relmq__buf *out, const amqp_table_t *table)
{
	relmq__json_object(out, NULL);
	for (int i = 0; i < table->num_entries; i++) {
		const amqp_table_entry_t *e = &table->entries[i];
		write_value(relmq__json_namen(out, e->key.bytes, e->key.len), &e->value);
	}
	relmq__json_end_object(out);
}
