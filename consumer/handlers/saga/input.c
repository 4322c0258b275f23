/* consumer/handlers/saga/input.c - turns a start, an answer or a time-out into an event, and a start into a plan. */
#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"
#include "consumer/handlers/saga/parts.h"
#include "mq/encoding.h"
#include "mq/message.h"
#include "mq/table.h"
#include "mq/typed_json.h"
#include "json/text.h"

enum { SHORT_MAX = 255 }; /* bytes of an AMQP short string */

/* --- the headers of a start ------------------------------------------------------------------ */

/* A saga's later messages repeat the headers of its start. Plain headers are non-empty text, with a name without
 * "x-". */

enum {
	HEADER_OVERHEAD = 6,  /* bytes for the lengths and the type of a header */
	VALUE_OVERHEAD = 9,   /* bytes of the largest number in a table */
	PLAIN_MAX = 16 << 10, /* bytes of the plain headers; a start with more is parked */
	OTHERS_MAX = 8 << 10, /* bytes of all other headers; both kinds and all replies fit a frame of 64 KiB */
	DEPTH_MAX = 16        /* of nested headers; well below what MariaDB takes for JSON */
};

/* Headers that a saga does not repeat: relmq, the broker or its plugins use them for the transport of one message. */
static const char *const transport_headers[] = { "x-relmq-*", "x-death", "x-first-death-*", "x-last-death-*",
	"x-delivery-count", "x-acquired-count", "CC", "BCC", "timestamp_in_ms", "x-routed-by", "x-received-from",
	"x-shovelled*", "x-stream-offset", "x-delay", "x-deduplication-header", "x-cache-ttl", "x-opt-*",
	"x-amqp-1.0-*", "x-mqtt-*" };

static bool is_header_text(amqp_bytes_t b)
{
	return b.len > 0 && relmq__is_json_text(b);
}

static bool is_named(const amqp_table_entry_t *h, const char *pattern)
{
	return h->key.len > 0 && fnmatch(pattern, h->key.bytes, 0) == 0;
}

static bool is_transport_header(const amqp_table_entry_t *h)
{
	for (size_t i = 0; i < sizeof(transport_headers) / sizeof(transport_headers[0]); i++)
		if (is_named(h, transport_headers[i]))
			return true;
	return false;
}

static bool is_plain(const amqp_table_entry_t *h)
{
	return is_header_text(h->key) && !is_named(h, "x-*") && h->value.kind == AMQP_FIELD_KIND_UTF8 &&
	    is_header_text(h->value.value.bytes);
}

static amqp_table_t headers_of(const relmq__msg *m)
{
	return (m->props._flags & AMQP_BASIC_HEADERS_FLAG) != 0 ? m->props.headers : amqp_empty_table;
}

/* Returns NULL, or why the start must be parked. Allocates nothing. */
static const char *check_start_headers(const relmq__msg *start)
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

/* An upper bound of the value's size in an AMQP table. A value that is nested too deeply counts as too large. */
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

/* A JSON object with this one header, in which a number with too many digits is text. NULL: a text has a NUL. */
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

static void note_unfit(relmq__saga *s, amqp_bytes_t name)
{
	char *reason = s->input.reason;
	size_t len = strlen(reason);
	(void) snprintf(reason + len, sizeof(s->input.reason) - len, "%s%.*s",
	    len == 0
	        ? "a saga cannot hand on these headers, which exceed 8 KiB together, hold a NUL or nest too deeply: "
	        : ", ",
	    (int) name.len, name.len > 0 ? (const char *) name.bytes : "");
	relmq__utf8_sanitize(reason, strlen(reason));
}

static void keep_other(relmq__saga *s, json_t *kept, amqp_table_entry_t *h, size_t *room)
{
	json_t *object = is_header_text(h->key) ? to_json(s, h) : NULL;
	size_t bytes = object != NULL ? size_of(object, 0) : SIZE_MAX;

	if (bytes > *room)
		note_unfit(s, h->key);
	else if (json_object_update(kept, object) == 0)
		*room -= bytes;
	else
		s->failed = true;
	json_decref(object);
}

/* Puts the start's headers into s->plan. s->input.reason names the headers that cannot be repeated. */
static void keep_start_headers(relmq__saga *s, const relmq__msg *start)
{
	amqp_table_t headers = headers_of(start);
	json_t *kept = json_object_get(s->plan, "headers");
	size_t room = OTHERS_MAX;

	for (int i = 0; i < headers.num_entries; i++) {
		amqp_table_entry_t *h = &headers.entries[i];
		if (is_transport_header(h))
			continue;
		if (is_plain(h))
			relmq__saga_set_text(s, kept, h->key.bytes, h->value.value.bytes.bytes);
		else
			keep_other(s, kept, h, &room);
	}

	amqp_bytes_t encoding = relmq__encoding_of(start), rest = encoding;
	if (is_header_text(encoding) && relmq__encoding_next(&rest) != NULL)
		relmq__saga_set_text(s, kept, RELMQ__SAGA_H_ENCODING, encoding.bytes);
}

/* --- the message ----------------------------------------------------------------------------- */

static bool is_text(amqp_bytes_t b, size_t max)
{
	return b.len <= max && is_header_text(b);
}

/* NULL: the header is missing, empty, too long, or not text. */
static const char *text_header(const relmq_delivery *d, const char *name, size_t max)
{
	amqp_bytes_t b = relmq__msg_header_bytes(d->msg, name);
	return is_text(b, max) ? b.bytes : NULL;
}

static const char *read_start(relmq__saga_input *in, const relmq__saga_settings *kind, const relmq_delivery *d)
{
	in->id = relmq_delivery_id(d);
	in->name = kind->name;
	in->event = RELMQ__SAGA_ON_START;

	const char *wrong = check_start_headers(d->msg);
	if (wrong != NULL)
		return wrong;
	if (!is_text(relmq__delivery_id_bytes(d), RELMQ__SAGA_ID_MAX))
		return "the message id of a start must be UTF-8 text of at most 150 bytes";
	if (relmq__delivery_key_bytes(d).len > SHORT_MAX)
		return "the business key of a start must have at most 255 bytes";
	return NULL;
}

static void read_reason(relmq__saga_input *in, const relmq_delivery *d)
{
	amqp_bytes_t reason = relmq__msg_header_bytes(d->msg, RELMQ__SAGA_H_REASON);
	if (reason.len == 0)
		return;
	size_t len = relmq__utf8_cut(reason.bytes, reason.len, RELMQ__SAGA_REASON_MAX);
	memcpy(in->reason, reason.bytes, len);
	relmq__utf8_sanitize(in->reason, len);
}

/* False: saga-reply is too long or no text. Later steps act on a reply, so a bad one is neither cut nor left out. */
static bool read_reply(relmq__saga_input *in, const relmq_delivery *d)
{
	const amqp_field_value_t *v = relmq__msg_header(d->msg, RELMQ__SAGA_H_REPLY);
	in->reply = text_header(d, RELMQ__SAGA_H_REPLY, RELMQ__SAGA_REPLY_MAX);
	if (in->reply != NULL || v == NULL || v->kind == AMQP_FIELD_KIND_VOID)
		return true;
	return (v->kind == AMQP_FIELD_KIND_UTF8 || v->kind == AMQP_FIELD_KIND_BYTES) && v->value.bytes.len == 0;
}

static const char *read_answer(relmq__saga_input *in, const relmq_delivery *d)
{
	const char *answer = text_header(d, RELMQ__SAGA_H_ANSWER, SHORT_MAX);

	in->id = text_header(d, RELMQ__SAGA_H_ID, RELMQ__SAGA_ID_MAX);
	in->name = text_header(d, RELMQ__SAGA_H_NAME, RELMQ__SAGA_NAME_MAX);
	in->step = text_header(d, RELMQ__SAGA_H_STEP, RELMQ__SAGA_NAME_MAX);

	if (in->id == NULL || in->name == NULL || in->step == NULL)
		return "an answer must repeat the headers saga-id, saga-name and saga-step, as text";
	if (answer == NULL || !relmq__saga_event_of_header(answer, &in->event))
		return "the header saga-answer must be done, failed, undone or undo-failed";

	read_reason(in, d);
	return read_reply(in, d) ? NULL : "the header saga-reply must be UTF-8 text of at most 1024 bytes";
}

const char *relmq__saga_read(relmq__saga_input *in, const relmq__saga_settings *kind, const relmq_delivery *d)
{
	in->message_id = relmq_delivery_id(d);
	return relmq__msg_header(d->msg, RELMQ__SAGA_H_ANSWER) != NULL ? read_answer(in, d) : read_start(in, kind, d);
}

/* --- a new saga ------------------------------------------------------------------------------ */

static void plan_steps(relmq__saga *s, const relmq__saga_settings *kind)
{
	for (const relmq__saga_step *step = kind->steps; step < kind->steps + kind->step_count; step++) {
		json_int_t within_ms = step->within_ms > 0 ? step->within_ms : kind->within_ms;
		json_t *planned =
		    json_pack("{ss ss sI}", "name", step->name, "command", step->command, "within_ms", within_ms);

		relmq__saga_set_text(s, planned, "undo", step->undo);
		if (step->optional)
			relmq__saga_set(s, planned, "optional", json_true());

		if (json_array_append_new(json_object_get(s->plan, "steps"), planned) != 0)
			s->failed = true;
	}
}

static void keep_start(relmq__saga *s, const relmq_delivery *start)
{
	const amqp_basic_properties_t *p = &start->msg->props;
	keep_start_headers(s, start->msg);

	bool correlated = (p->_flags & AMQP_BASIC_CORRELATION_ID_FLAG) != 0 && is_text(p->correlation_id, SHORT_MAX);
	relmq__saga_set_text(
	    s, json_object_get(s->plan, "properties"), "correlation_id", correlated ? p->correlation_id.bytes : s->id);

	s->key = relmq__delivery_key_bytes(start);
	s->type = relmq__delivery_type_bytes(start);
	s->content_type = (p->_flags & AMQP_BASIC_CONTENT_TYPE_FLAG) != 0 ? p->content_type : amqp_empty_bytes;
	s->payload = start->msg->body.len > 0 ? start->msg->body : amqp_cstring_bytes("");
}

void relmq__saga_begin(relmq__saga *s, const relmq__saga_settings *kind, const relmq_delivery *start)
{
	s->plan = json_pack("{ss sI sI s[] s{} s{}}", "queue", kind->queue, "within_ms", (json_int_t) kind->within_ms,
	    "grace_ms", (json_int_t) kind->grace_ms, "steps", "headers", "properties");
	relmq__saga_set_text(s, s->plan, "undo", kind->undo);
	relmq__saga_set_text(s, s->plan, "done", kind->done);

	plan_steps(s, kind);
	keep_start(s, start);

	s->progress = json_pack("{s[]}", "steps");
	s->history = json_array();
}
