/* mq/typed_json.c - writes and reads the `$` forms, and reads plain JSON. A table that JSON cannot express goes as AMQP
 * bytes in base64. */
#include "mq/typed_json.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "base/base64.h"
#include "base/fit.h"
#include "base/utf8.h"
#include "mq/encode.h"
#include "mq/fields.h"
#include "mq/number.h"
#include "json/write.h"

enum {
	DEPTH_MAX = 20, /* MariaDB's JSON functions give up at 32 */
	PLAIN_DEPTH_MAX = 32,
	ENTRIES_MAX = 1000,
	NAME_MAX_BYTES = 255
};

static const struct {
	const char *name;
	uint8_t kind;
	int64_t min, max;
} integers[] = {
	{ "$int8", AMQP_FIELD_KIND_I8, INT8_MIN, INT8_MAX },
	{ "$uint8", AMQP_FIELD_KIND_U8, 0, UINT8_MAX },
	{ "$int16", AMQP_FIELD_KIND_I16, INT16_MIN, INT16_MAX },
	{ "$uint16", AMQP_FIELD_KIND_U16, 0, UINT16_MAX },
	{ "$int32", AMQP_FIELD_KIND_I32, INT32_MIN, INT32_MAX },
	{ "$uint32", AMQP_FIELD_KIND_U32, 0, UINT32_MAX },
	{ "$uint64", AMQP_FIELD_KIND_U64, INT64_MIN, INT64_MAX },
	{ "$timestamp", AMQP_FIELD_KIND_TIMESTAMP, INT64_MIN, INT64_MAX },
};
enum { INTEGERS = sizeof(integers) / sizeof(integers[0]) };

bool relmq__is_json_text(amqp_bytes_t b)
{
	return b.len == 0 || (memchr(b.bytes, '\0', b.len) == NULL && relmq__utf8_ok(b.bytes, b.len));
}

/* --- writing ------------------------------------------------------------------------------- */

static void write_table(relmq__buf *out, const amqp_table_t *t, int depth);

static void write_base64(relmq__buf *out, const char *type, const void *bytes, size_t len)
{
	relmq__json_object(out, NULL);
	relmq__json_base64(out, type, bytes, len);
	relmq__json_end_object(out);
}

void relmq__typed_text_write(relmq__buf *out, const char *name, amqp_bytes_t text)
{
	if (relmq__is_json_text(text))
		relmq__buf_add_json(relmq__json_name(out, name), text.bytes, text.len);
	else
		write_base64(relmq__json_name(out, name), "$text", text.bytes, text.len);
}

static void write_integer(relmq__buf *out, const amqp_field_value_t *v)
{
	int64_t number = 0;
	(void) relmq__field_int(v, &number);

	for (size_t i = 0; i < INTEGERS; i++)
		if (integers[i].kind == v->kind) {
			relmq__json_object(out, NULL);
			relmq__json_int(out, integers[i].name, number);
			relmq__json_end_object(out);
			return;
		}

	relmq__json_int(out, NULL, number);
}

static void write_value(relmq__buf *out, const amqp_field_value_t *v, int depth)
{
	switch (v->kind) {
	case AMQP_FIELD_KIND_UTF8:
		relmq__typed_text_write(out, NULL, v->value.bytes);
		break;
	case AMQP_FIELD_KIND_BYTES:
		write_base64(out, "$bytes", v->value.bytes.bytes, v->value.bytes.len);
		break;
	case AMQP_FIELD_KIND_BOOLEAN:
		relmq__json_bool(out, NULL, v->value.boolean != 0);
		break;
	case AMQP_FIELD_KIND_VOID:
		relmq__json_null(out, NULL);
		break;
	case AMQP_FIELD_KIND_F64:
		relmq__real_to_json(relmq__json_name(out, NULL), v->value.f64);
		break;
	case AMQP_FIELD_KIND_F32:
		relmq__json_object(out, NULL);
		relmq__real_to_json(relmq__json_name(out, "$float32"), (double) v->value.f32);
		relmq__json_end_object(out);
		break;
	case AMQP_FIELD_KIND_DECIMAL:
		relmq__json_object(out, NULL);
		relmq__json_array(out, "$decimal");
		relmq__json_uint(out, NULL, v->value.decimal.value);
		relmq__json_uint(out, NULL, v->value.decimal.decimals);
		relmq__json_end_array(out);
		relmq__json_end_object(out);
		break;
	case AMQP_FIELD_KIND_TABLE:
		write_table(out, &v->value.table, depth + 1);
		break;
	case AMQP_FIELD_KIND_ARRAY:
		relmq__json_array(out, NULL);
		for (int i = 0; i < v->value.array.num_entries; i++)
			write_value(out, &v->value.array.entries[i], depth + 1);
		relmq__json_end_array(out);
		break;
	default:
		write_integer(out, v);
	}
}

/* Can JSON express the value? The contents of a nested table are checked when that table is written. */
static bool json_can_express(const amqp_field_value_t *v, int depth)
{
	if (v->kind == AMQP_FIELD_KIND_F32)
		return isfinite(v->value.f32);
	if (v->kind == AMQP_FIELD_KIND_F64)
		return isfinite(v->value.f64);
	if (v->kind != AMQP_FIELD_KIND_ARRAY)
		return true;

	bool ok = depth < DEPTH_MAX;
	for (int i = 0; i < v->value.array.num_entries && ok; i++)
		ok = json_can_express(&v->value.array.entries[i], depth + 1);
	return ok;
}

static bool is_repeated(const amqp_table_t *t, int at)
{
	for (int i = 0; i < at; i++)
		if (relmq__bytes_equal(t->entries[i].key, t->entries[at].key))
			return true;
	return false;
}

static bool is_plain(const amqp_table_t *t, int depth)
{
	if (depth > DEPTH_MAX || t->num_entries > ENTRIES_MAX)
		return false;

	for (int i = 0; i < t->num_entries; i++)
		if (!relmq__is_json_text(t->entries[i].key) || is_repeated(t, i) ||
		    !json_can_express(&t->entries[i].value, depth))
			return false;

	/* A table whose only name begins with "$" would be read back as a typed value, such as {"$int32": 5}. */
	return t->num_entries != 1 || t->entries[0].key.len == 0 || *(const char *) t->entries[0].key.bytes != '$';
}

static void write_encoded(relmq__buf *out, const amqp_table_t *t)
{
	relmq__buf none = { 0 }, bytes = { 0 };
	const amqp_basic_properties_t props = { ._flags = AMQP_BASIC_HEADERS_FLAG, .headers = *t };
	relmq__props_encode(&props, &none, &bytes);
	write_base64(out, "$table", bytes.data, bytes.len);
	out->failed = out->failed || bytes.failed;
	relmq__buf_free(&none);
	relmq__buf_free(&bytes);
}

static void write_table(relmq__buf *out, const amqp_table_t *t, int depth)
{
	if (!is_plain(t, depth)) {
		write_encoded(out, t);
		return;
	}

	relmq__json_object(out, NULL);
	for (int i = 0; i < t->num_entries; i++)
		write_value(relmq__json_namen(out, t->entries[i].key.bytes, t->entries[i].key.len),
		    &t->entries[i].value, depth);
	relmq__json_end_object(out);
}

void relmq__typed_table_write(relmq__buf *out, const amqp_table_t *table)
{
	write_table(out, table, 0);
}

/* --- reading ------------------------------------------------------------------------------- */

typedef struct reader {
	relmq__msg *m;
	char *why;
	size_t why_size;
	bool plain; /* reads no `$` forms, and at most PLAIN_DEPTH_MAX levels */
} reader;

static bool read_value(const reader *r, const json_t *in, amqp_field_value_t *out, int depth);

static bool refuse(const reader *r, const char *what, const char *name)
{
	(void) relmq__fit_text(r->why, r->why_size, "%s%s", what, name);
	return false;
}

static bool read_base64(const reader *r, const json_t *in, amqp_bytes_t *out)
{
	relmq__buf bytes = { 0 };
	bool ok = json_is_string(in) && relmq__base64_read(&bytes, json_string_value(in), json_string_length(in));
	if (ok)
		*out = relmq__msg_bytes(r->m, bytes.data, bytes.len);
	relmq__buf_free(&bytes);
	return ok ? out->bytes != NULL : refuse(r, "is not base64", "");
}

/* Reads the value of a `$table`: an AMQP table in base64. relmq__props_decode() can decode a table only into a
 * message's headers, so the message's own properties are saved and put back. */
static bool read_encoded(const reader *r, const json_t *in, amqp_table_t *out)
{
	static char no_properties[2];
	amqp_bytes_t bytes;
	amqp_basic_properties_t before = r->m->props;
	if (!read_base64(r, in, &bytes))
		return false;

	bool ok = relmq__props_decode(r->m, (amqp_bytes_t){ sizeof(no_properties), no_properties }, bytes);
	*out = r->m->props.headers;
	r->m->props = before;
	return ok || refuse(r, "is no table in AMQP's encoding", "");
}

static void set_integer(amqp_field_value_t *v, int64_t n)
{
	switch (v->kind) {
	case AMQP_FIELD_KIND_I8:
		v->value.i8 = (int8_t) n;
		break;
	case AMQP_FIELD_KIND_U8:
		v->value.u8 = (uint8_t) n;
		break;
	case AMQP_FIELD_KIND_I16:
		v->value.i16 = (int16_t) n;
		break;
	case AMQP_FIELD_KIND_U16:
		v->value.u16 = (uint16_t) n;
		break;
	case AMQP_FIELD_KIND_I32:
		v->value.i32 = (int32_t) n;
		break;
	case AMQP_FIELD_KIND_U32:
		v->value.u32 = (uint32_t) n;
		break;
	default:
		v->value.u64 = (uint64_t) n;
	}
}

static bool read_decimal(const reader *r, const json_t *in, amqp_decimal_t *out)
{
	const json_t *value = json_array_get(in, 0), *decimals = json_array_get(in, 1);
	json_int_t n = json_integer_value(value), places = json_integer_value(decimals);
	bool is_pair = json_array_size(in) == 2 && json_is_integer(value) && json_is_integer(decimals);
	bool digits_fit = n >= 0 && n <= UINT32_MAX;
	bool places_fit = places >= 0 && places <= UINT8_MAX;
	if (!is_pair || !digits_fit || !places_fit)
		return refuse(r, "$decimal is [digits, how many of them behind the point]", "");
	*out = (amqp_decimal_t){ .decimals = (uint8_t) places, .value = (uint32_t) n };
	return true;
}

static bool read_typed(const reader *r, const char *type, const json_t *in, amqp_field_value_t *out)
{
	json_int_t n = json_integer_value(in);

	for (size_t i = 0; i < INTEGERS; i++) {
		if (strcmp(type, integers[i].name) != 0)
			continue;
		if (!json_is_integer(in) || n < integers[i].min || n > integers[i].max)
			return refuse(r, "is not a whole number in its range: ", type);
		out->kind = integers[i].kind;
		set_integer(out, n);
		return true;
	}

	if (strcmp(type, "$float32") == 0 && json_is_number(in)) {
		out->kind = AMQP_FIELD_KIND_F32;
		out->value.f32 = (float) json_number_value(in);
		return true;
	}
	if (strcmp(type, "$decimal") == 0) {
		out->kind = AMQP_FIELD_KIND_DECIMAL;
		return read_decimal(r, in, &out->value.decimal);
	}
	if (strcmp(type, "$table") == 0) {
		out->kind = AMQP_FIELD_KIND_TABLE;
		return read_encoded(r, in, &out->value.table);
	}

	out->kind = strcmp(type, "$bytes") == 0 ? AMQP_FIELD_KIND_BYTES : AMQP_FIELD_KIND_UTF8;
	if (out->kind == AMQP_FIELD_KIND_UTF8 && strcmp(type, "$text") != 0)
		return refuse(r, "has an unknown type, or a wrong value for it: ", type);
	return read_base64(r, in, &out->value.bytes);
}

static bool read_members(const reader *r, const json_t *in, amqp_table_t *out, int depth)
{
	const char *name;
	json_t *value;

	out->num_entries = 0;
	out->entries = amqp_pool_alloc(&r->m->pool, (json_object_size(in) + 1) * sizeof(*out->entries));
	if (out->entries == NULL)
		return false;

	json_object_foreach ((json_t *) (uintptr_t) in, name, value) {
		amqp_table_entry_t *e = &out->entries[out->num_entries];
		if (strlen(name) > NAME_MAX_BYTES) { /* rabbitmq-c would cut the name silently */
			(void) relmq__fit_text(r->why, r->why_size,
			    r->plain ? "a name over 255 bytes: %s" : "has a name of over 255 bytes: %s", name);
			return false;
		}

		e->key = relmq__msg_text(r->m, name);
		if (e->key.bytes == NULL || !read_value(r, value, &e->value, depth))
			return false;
		out->num_entries++;
	}
	return true;
}

/* An object with a single "$" member is a typed value, such as {"$int32": 5}. Any other object is a table. */
static bool read_object(const reader *r, const json_t *in, amqp_field_value_t *out, int depth)
{
	void *first = json_object_iter((json_t *) (uintptr_t) in);
	const char *name = first != NULL ? json_object_iter_key(first) : "";
	if (!r->plain && json_object_size(in) == 1 && name[0] == '$')
		return read_typed(r, name, json_object_iter_value(first), out);
	out->kind = AMQP_FIELD_KIND_TABLE;
	return read_members(r, in, &out->value.table, depth);
}

static bool read_array(const reader *r, const json_t *in, amqp_array_t *out, int depth)
{
	size_t count = json_array_size(in);
	out->num_entries = (int) count;
	out->entries = amqp_pool_alloc(&r->m->pool, (count + 1) * sizeof(*out->entries));
	for (size_t i = 0; out->entries != NULL && i < count; i++)
		if (!read_value(r, json_array_get(in, i), &out->entries[i], depth))
			return false;
	return out->entries != NULL;
}

static bool read_scalar(relmq__msg *m, const json_t *in, amqp_field_value_t *out)
{
	out->kind = AMQP_FIELD_KIND_VOID;
	if (json_is_string(in)) {
		out->kind = AMQP_FIELD_KIND_UTF8;
		out->value.bytes = relmq__msg_bytes(m, json_string_value(in), json_string_length(in));
		return out->value.bytes.bytes != NULL;
	}

	if (json_is_integer(in)) {
		out->kind = AMQP_FIELD_KIND_I64;
		out->value.i64 = json_integer_value(in);
	} else if (json_is_real(in)) {
		out->kind = AMQP_FIELD_KIND_F64;
		out->value.f64 = json_real_value(in);
	} else if (json_is_boolean(in)) {
		out->kind = AMQP_FIELD_KIND_BOOLEAN;
		out->value.boolean = json_is_true(in);
	}
	return true;
}

static bool read_value(const reader *r, const json_t *in, amqp_field_value_t *out, int depth)
{
	if (r->plain && depth >= PLAIN_DEPTH_MAX) {
		(void) snprintf(r->why, r->why_size, "nested deeper than %d", PLAIN_DEPTH_MAX);
		return false;
	}

	if (json_is_object(in))
		return read_object(r, in, out, depth + 1);
	if (!json_is_array(in))
		return read_scalar(r->m, in, out);
	out->kind = AMQP_FIELD_KIND_ARRAY;
	return read_array(r, in, &out->value.array, depth + 1);
}

static bool read_as(relmq__msg *m, const json_t *in, uint8_t kind, amqp_field_value_t *out, const char *otherwise,
    char *why, size_t why_size)
{
	const reader r = { m, why, why_size, .plain = false };
	why[0] = '\0';
	if (in == NULL || !read_value(&r, in, out, 0))
		return false;
	return out->kind == kind || refuse(&r, otherwise, "");
}

bool relmq__typed_table_read(relmq__msg *m, const json_t *in, amqp_table_t *out, char *why, size_t why_size)
{
	amqp_field_value_t v;
	bool ok = read_as(m, in, AMQP_FIELD_KIND_TABLE, &v, "is not an object", why, why_size);
	if (ok)
		*out = v.value.table;
	return ok;
}

bool relmq__typed_text_read(relmq__msg *m, const json_t *in, amqp_bytes_t *out, char *why, size_t why_size)
{
	amqp_field_value_t v;
	bool ok = read_as(m, in, AMQP_FIELD_KIND_UTF8, &v, "is not text", why, why_size);
	if (ok)
		*out = v.value.bytes;
	return ok;
}

bool relmq__plain_table_read(relmq__msg *m, const json_t *in, amqp_table_t *out, char *why, size_t why_size)
{
	why[0] = '\0';
	return read_members(&(reader){ m, why, why_size, .plain = true }, in, out, 0);
}
