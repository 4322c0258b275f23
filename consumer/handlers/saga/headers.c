/* consumer/handlers/saga/headers.c - copies a start's headers into the plan, within their limits. The headers travel as
 * JSON through the plan and the outbox. Every released coordinator copies that JSON into its messages, so the plan may
 * hold only what they all can read. */
#include "consumer/handlers/saga/headers.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"
#include "mq/encoding.h"
#include "mq/table.h"
#include "json/digits.h"

enum {
	HEADER_OVERHEAD = 6,  /* bytes for the lengths and the type of a header */
	VALUE_OVERHEAD = 9,   /* bytes of the largest number in a table */
	PLAIN_MAX = 16 << 10, /* bytes of the plain headers; a start with more is parked */
	OTHERS_MAX = 8 << 10, /* bytes of the others; with all replies both fit into a frame of 64 KiB */
	DEPTH_MAX = 16        /* well below what MariaDB takes for JSON */
};

/* These describe or steer the way of one message. They belong to relmq, the broker, or a plugin of the broker. */
static const char *const of_the_way[] = { "x-relmq-*", "x-death", "x-first-death-*", "x-last-death-*",
	"x-delivery-count", "x-acquired-count", "CC", "BCC", "timestamp_in_ms", "x-routed-by", "x-received-from",
	"x-shovelled*", "x-stream-offset", "x-delay", "x-deduplication-header", "x-cache-ttl", "x-opt-*",
	"x-amqp-1.0-*", "x-mqtt-*" };

static bool is_text(amqp_bytes_t b)
{
	return b.len > 0 && memchr(b.bytes, '\0', b.len) == NULL && relmq__utf8_ok(b.bytes, b.len);
}

static bool is_named(const amqp_table_entry_t *h, const char *pattern)
{
	return h->key.len > 0 && fnmatch(pattern, h->key.bytes, 0) == 0;
}

static bool is_of_the_way(const amqp_table_entry_t *h)
{
	for (size_t i = 0; i < sizeof(of_the_way) / sizeof(of_the_way[0]); i++)
		if (is_named(h, of_the_way[i]))
			return true;
	return false;
}

static bool is_plain(const amqp_table_entry_t *h)
{
	return is_text(h->key) && !is_named(h, "x-*") && h->value.kind == AMQP_FIELD_KIND_UTF8 &&
	    is_text(h->value.value.bytes);
}

static amqp_table_t headers_of(const relmq__msg *m)
{
	return (m->props._flags & AMQP_BASIC_HEADERS_FLAG) != 0 ? m->props.headers : amqp_empty_table;
}

const char *relmq__saga_headers_check(const relmq__msg *start)
{
	amqp_table_t headers = headers_of(start);
	size_t bytes = 0;
	for (int i = 0; i < headers.num_entries; i++) {
		const amqp_table_entry_t *h = &headers.entries[i];
		if (is_named(h, RELMQ__SAGA_H_PREFIX "*"))
			return "a start must have no header that begins with saga-, and an answer needs saga-answer";
		if (is_plain(h))
			bytes += h->key.len + h->value.value.bytes.len + HEADER_OVERHEAD;
	}
	return bytes > PLAIN_MAX ? "the headers of a start must have at most 16 KiB together" : NULL;
}

/* At least the bytes that the relay needs for the value. Too deep a value counts as too large. */
static size_t size_of(json_t *value, int depth)
{
	size_t bytes = VALUE_OVERHEAD + json_string_length(value);
	if (depth > DEPTH_MAX)
		return OTHERS_MAX + 1;
	for (size_t i = 0; i < json_array_size(value); i++)
		bytes += size_of(json_array_get(value, i), depth + 1);
	for (void *at = json_object_iter(value); at != NULL; at = json_object_iter_next(value, at))
		bytes += strlen(json_object_iter_key(at)) + 1 + size_of(json_object_iter_value(at), depth + 1);
	return bytes;
}

/* An object with this one header, in which a number with too many digits is text. NULL: a text has a NUL. */
static json_t *to_json(relmq__saga *s, amqp_table_entry_t *h)
{
	relmq__buf text = { 0 }, kept = { 0 };
	bool changed = false;
	json_t *object = NULL;
	relmq__table_to_json(&text, &(amqp_table_t){ 1, h });
	if (!text.failed)
		relmq__json_keep_digits(text.data, text.len, &kept, &changed);
	if (text.failed || kept.failed)
		s->failed = true;
	else
		object = json_loadb(changed ? kept.data : text.data, changed ? kept.len : text.len, 0, NULL);
	relmq__buf_free(&text);
	relmq__buf_free(&kept);
	return object;
}

static void note_left_out(relmq__saga *s, amqp_bytes_t name)
{
	char *reason = s->input.reason;
	size_t len = strlen(reason);
	(void) snprintf(reason + len, sizeof(s->input.reason) - len, "%s%.*s",
	    len == 0 ? "these headers are too large or hold a NUL, and are not handed on: " : ", ", (int) name.len,
	    name.len > 0 ? (const char *) name.bytes : "");
	relmq__utf8_mend(reason, strlen(reason));
}

static void keep_other(relmq__saga *s, json_t *kept, amqp_table_entry_t *h, size_t *room)
{
	json_t *object = is_text(h->key) ? to_json(s, h) : NULL;
	size_t bytes = object != NULL ? size_of(object, 0) : SIZE_MAX;
	if (bytes > *room)
		note_left_out(s, h->key);
	else if (json_object_update(kept, object) == 0)
		*room -= bytes;
	else
		s->failed = true;
	json_decref(object);
}

void relmq__saga_headers_keep(relmq__saga *s, const relmq__msg *start)
{
	amqp_table_t headers = headers_of(start);
	json_t *kept = json_object_get(s->plan, "headers");
	size_t room = OTHERS_MAX;
	for (int i = 0; i < headers.num_entries; i++) {
		amqp_table_entry_t *h = &headers.entries[i];
		if (is_of_the_way(h))
			continue;
		if (is_plain(h))
			relmq__saga_set_text(s, kept, h->key.bytes, h->value.value.bytes.bytes);
		else
			keep_other(s, kept, h, &room);
	}
	amqp_bytes_t encoding = relmq__encoding_of(start), rest = encoding;
	if (is_text(encoding) && relmq__encoding_next(&rest) != NULL)
		relmq__saga_set_text(s, kept, RELMQ__SAGA_H_ENCODING, encoding.bytes);
}
