/* consumer/handlers/http/headers.c - encodes a message as header lines. */
#include "consumer/handlers/http/headers.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/buf.h"
#include "base/utf8.h"
#include "consumer/delivery/cloudevent.h"
#include "mq/encoding.h"
#include "records/message/inbox.h"
#include "records/saga/saga.h"
#include "spans/context.h"

bool relmq__http_headers_append(struct curl_slist **list, const char *line)
{
	struct curl_slist *longer = curl_slist_append(*list, line);
	if (longer == NULL)
		return false;
	*list = longer;
	return true;
}

bool relmq__http_is_token(char c)
{
	bool letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
	return letter || (c >= '0' && c <= '9') || (c != '\0' && strchr("!#$%&'*+-.^_`|~", c) != NULL);
}

static bool is_plain(char c)
{
	return c > ' ' && c < 0x7f && c != '%';
}

static bool is_plain_in_name(char c)
{
	return relmq__http_is_token(c) && c != '%';
}

static bool is_plain_in_type(char c) /* allows blanks, as in "text/plain; charset=utf-8" */
{
	return c >= ' ' && c < 0x7f;
}

static void add_encoded(relmq__buf *b, amqp_bytes_t bytes, bool (*plain)(char))
{
	const char *at = bytes.bytes;
	for (size_t i = 0; i < bytes.len; i++)
		if (plain(at[i]))
			relmq__buf_add(b, &at[i], 1);
		else
			relmq__buf_addf(b, "%%%02X", (unsigned char) at[i]);
}

typedef struct writer {
	struct curl_slist **list;
	relmq__buf line;
	bool ok;
} writer;

static void end_line(writer *w)
{
	w->ok = w->ok && !w->line.failed && relmq__http_headers_append(w->list, w->line.data);
}

static void add(writer *w, const char *name, amqp_bytes_t value)
{
	if (value.len == 0)
		return;
	relmq__buf_reset(&w->line);
	relmq__buf_addf(&w->line, "%s: ", name);
	add_encoded(&w->line, value, is_plain);
	end_line(w);
}

static amqp_bytes_t property(const relmq_delivery *d, amqp_flags_t flag, amqp_bytes_t value)
{
	return (d->msg->props._flags & flag) != 0 ? value : amqp_empty_bytes;
}

static void add_content_type(writer *w, const relmq_delivery *d)
{
	amqp_bytes_t type = property(d, AMQP_BASIC_CONTENT_TYPE_FLAG, d->msg->props.content_type);
	const char *text = type.len > 0 ? type.bytes : "";

	relmq__buf_reset(&w->line);
	relmq__buf_adds(&w->line, "Content-Type: ");
	if (strspn(text, " ") == type.len)
		relmq__buf_adds(&w->line, "application/octet-stream");
	else
		add_encoded(&w->line, type, is_plain_in_type);
	end_line(w);
}

static void add_inbox(writer *w, const relmq_delivery *d)
{
	char name[RELMQ__INBOX_TEXT_SIZE], id[RELMQ__INBOX_TEXT_SIZE];
	amqp_bytes_t raw = relmq__delivery_idempotency_key(d);
	w->ok =
	    w->ok && relmq__inbox_handler_name(name, d->consumer) && relmq__inbox_handler_id(id, raw.bytes, raw.len);
	if (!w->ok)
		return;

	relmq__buf_reset(&w->line);
	relmq__buf_addf(&w->line, "X-Relmq-Inbox: %s", name);
	end_line(w);

	relmq__buf_reset(&w->line);
	relmq__buf_addf(&w->line, "X-Relmq-Inbox-Id: %s", id);
	end_line(w);
}

/* Sends only compressions as Content-Encoding: web frameworks answer 415 to a character set such as "utf-8" there. */
static void add_content_encoding(writer *w, const relmq_delivery *d)
{
	amqp_bytes_t rest = relmq__encoding_of(d->msg);
	relmq__buf_reset(&w->line);
	for (const char *name; (name = relmq__encoding_next(&rest)) != NULL;)
		relmq__buf_addf(&w->line, "%s%s", w->line.len == 0 ? "Content-Encoding: " : ", ", name);
	if (w->line.len > 0 || w->line.failed)
		end_line(w);
}

static bool has_line(const struct curl_slist *lines, const char *beginning)
{
	while (lines != NULL && strncasecmp(lines->data, beginning, strlen(beginning)) != 0)
		lines = lines->next;
	return lines != NULL;
}

/* False for relmq's headers, which are sent under their own names, and for the broker's, which only describe its
 * queues. */
static bool is_the_senders(const char *name)
{
	static const char *const others[] = { "x-relmq-", "traceparent", "x-death", "x-first-death-", "x-last-death-",
		"x-delivery-count", "x-acquired-count" };
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		if (strncasecmp(name, others[i], strlen(others[i])) == 0)
			return false;
	return true;
}

/* Adds a header of the message's sender as X-Relmq-Header-NAME. Tables and arrays have no text form, and are left
 * out. */
static void add_senders(writer *w, relmq_delivery *d, const amqp_table_entry_t *e)
{
	const char *name = e->key.len > 0 ? e->key.bytes : "";
	amqp_bytes_t value = e->value.value.bytes;
	if (e->key.len == 0 || !is_the_senders(name))
		return;

	if (e->value.kind != AMQP_FIELD_KIND_UTF8 && e->value.kind != AMQP_FIELD_KIND_BYTES) {
		const char *text = relmq_delivery_header(d, name);
		if (text == NULL)
			return;
		value = amqp_cstring_bytes(text);
	}

	relmq__buf_reset(&w->line);
	relmq__buf_adds(&w->line, "X-Relmq-Header-");
	add_encoded(&w->line, e->key, is_plain_in_name);
	relmq__buf_adds(&w->line, value.len > 0 ? ": " : ";"); /* ";" is libcurl's syntax for an empty value */
	add_encoded(&w->line, value, is_plain);
	end_line(w);
}

/* tracestate and baggage are sent without %XX: they have an encoding of their own, and a valid one has no line
 * break. */
static void add_trace(writer *w, const relmq_delivery *d)
{
	add(w, "traceparent", relmq__msg_header_bytes(d->msg, "traceparent"));
	for (int h = RELMQ__TRACESTATE; h <= RELMQ__BAGGAGE; h++) {
		const char *value = relmq__context_of(d->msg, h);
		if (value == NULL)
			continue;

		relmq__buf_reset(&w->line);
		relmq__buf_addf(&w->line, "%s: %s", relmq__context_names[h], value);
		end_line(w);
	}
}

/* --- of a CloudEvent in binary mode ------------------------------------------------------------ */

static bool is_plain_in_event(char c)
{
	return is_plain(c) && c != '"';
}

/* Adds ce-NAME, unless that header is there already. A value that is not UTF-8 is sent as hex, or the receiver would
 * refuse it. */
static void add_attribute(writer *w, const char *name, amqp_bytes_t value)
{
	relmq__buf_reset(&w->line);
	relmq__buf_addf(&w->line, "ce-%s:", name);
	if (value.len == 0 || (!w->line.failed && has_line(*w->list, w->line.data)))
		return;

	relmq__buf_adds(&w->line, " ");
	if (relmq__utf8_ok(value.bytes, value.len)) {
		add_encoded(&w->line, value, is_plain_in_event);
	} else {
		relmq__buf_adds(&w->line, "0x");
		relmq__buf_add_hex(&w->line, value.bytes, value.len);
	}
	end_line(w);
}

static void add_time(writer *w, const char *name, uint64_t seconds, uint64_t us)
{
	char text[40];
	struct tm parts;
	time_t at = (time_t) seconds;
	if (seconds == 0 || seconds >= UINT64_C(253402300800) || gmtime_r(&at, &parts) == NULL) /* the year 10000 */
		return;

	size_t len = strftime(text, sizeof(text), "%Y-%m-%dT%H:%M:%S", &parts);
	(void) snprintf(text + len, sizeof(text) - len, ".%06uZ", (unsigned) (us % 1'000'000));
	add_attribute(w, name, amqp_cstring_bytes(text));
}

/* Whether a header becomes a ce- header. The content type, the data and the trace do not: HTTP carries them
 * elsewhere. */
static bool is_attribute(const char *name, const char *prefix)
{
	for (int h = 0; prefix[0] == '\0' && h < RELMQ__CONTEXT_HEADERS; h++)
		if (strcasecmp(name, relmq__context_names[h]) == 0)
			return false;

	size_t len = 0;
	while (isalnum((unsigned char) name[len]) && isascii(name[len]))
		len++;
	return len > 0 && name[len] == '\0' && strcasecmp(name, "datacontenttype") != 0 &&
	    strcasecmp(name, "data") != 0;
}

static void add_own_attributes(writer *w, const relmq_delivery *d, const char *prefix)
{
	const amqp_table_t *t = &d->msg->props.headers;
	for (int i = 0; i < t->num_entries; i++) {
		const char *name = relmq__cloudevent_name(&t->entries[i], prefix);
		if (name == NULL || !is_attribute(name, prefix))
			continue;

		if (t->entries[i].value.kind == AMQP_FIELD_KIND_TIMESTAMP) {
			add_time(w, name, t->entries[i].value.value.u64, 0);
			continue;
		}

		const char *text = relmq_delivery_header(d, t->entries[i].key.bytes);
		if (text != NULL)
			add_attribute(w, name, amqp_cstring_bytes(text));
	}
}

static bool is_typed_as_event(const relmq_delivery *d)
{
	static const char structured[] = "application/cloudevents";
	return strncasecmp(relmq_delivery_content_type(d), structured, sizeof(structured) - 1) == 0;
}

/* Whether the body is a CloudEvent without the content type of one, as many producers send it. A saga's command and its
 * undo do not count: both repeat the start's body, and each must be wrapped with an id of its own. */
static bool is_event_of_other_type(const relmq_delivery *d)
{
	relmq__cloudevent e = { 0 };
	bool is_event = !is_typed_as_event(d) && relmq__msg_header(d->msg, RELMQ__SAGA_H_ID) == NULL &&
	    relmq__cloudevent_prefix(d->msg) == NULL && relmq__cloudevent_read(&e, d->msg) && e.id.len > 0 &&
	    e.source.len > 0 && e.type.len > 0;
	relmq__cloudevent_free(&e);
	return is_event;
}

/* Adds the ce- headers. A message that is a CloudEvent in binary mode keeps its attributes, and gets no optional
 * ones. */
static void add_event(writer *w, const relmq_delivery *d, const char *source)
{
	const char *prefix = relmq__cloudevent_prefix(d->msg);
	if (relmq__msg_header(d->msg, RELMQ__SAGA_H_ID) !=
	    NULL) /* a command and its undo must not share the start's ce-id */
		add_attribute(w, "id", relmq__delivery_id_bytes(d));

	add_own_attributes(w, d, prefix != NULL ? prefix : "ce-");
	add_attribute(w, "specversion", amqp_cstring_bytes("1.0"));
	add_attribute(w, "id", relmq__delivery_idempotency_key(d));
	add_attribute(w, "source", amqp_cstring_bytes(source));
	add_attribute(w, "type", relmq__delivery_type_bytes(d));
	add_attribute(w, "type", relmq__delivery_routing_key_bytes(d));
	add_attribute(w, "type", amqp_cstring_bytes(relmq_delivery_queue(d)));

	if (prefix != NULL)
		return;

	uint64_t created_us = (uint64_t) relmq__msg_header_int(d->msg, "x-relmq-created-us", 0);
	add_time(w, "time", created_us / 1'000'000, created_us);
	add_attribute(w, "subject", relmq__delivery_key_bytes(d));
	add_attribute(w, "partitionkey", relmq__delivery_key_bytes(d));
}

/* --- all of a message --------------------------------------------------------------------------- */

bool relmq__http_headers_of(struct curl_slist **list, relmq_delivery *d, const relmq__handler_settings *h)
{
	writer w = { .list = list, .ok = true };
	const char *source = h->cloudevents_source;
	const amqp_table_t *t = &d->msg->props.headers;
	char attempt[16];
	(void) snprintf(attempt, sizeof(attempt), "%u", relmq_delivery_attempt(d));

	bool as_event = source != NULL && source[0] != '\0', retyped = as_event && is_event_of_other_type(d);
	if (retyped)
		add(&w, "Content-Type", amqp_cstring_bytes("application/cloudevents+json"));
	else
		add_content_type(&w, d);
	if (!has_line(*list, "Content-Encoding:"))
		add_content_encoding(&w, d);
	add(&w, "X-Relmq-Content-Encoding", relmq__encoding_of(d->msg));

	/* Idempotency-Key is sent without the quotes of the IETF draft: Stripe and Adyen take a bare value, and some
	 * services only a bare UUID. Receivers store the key, so its form must never change. */
	add(&w, "Idempotency-Key", relmq__delivery_idempotency_key(d));
	add(&w, "X-Relmq-Id", relmq__delivery_id_bytes(d));
	add_inbox(&w, d);
	if (h->verdict == RELMQ__VERDICT_REQUIRED) /* the wrappers serve no consumer that would believe any 2xx */
		add(&w, "X-Relmq-Verdict", amqp_cstring_bytes("required"));

	add(&w, "X-Relmq-Key", relmq__msg_header_bytes(d->msg, "x-relmq-key"));
	add(&w, "X-Relmq-Repairs", relmq__msg_header_bytes(d->msg, "x-relmq-repairs"));
	add(&w, "X-Relmq-Type", property(d, AMQP_BASIC_TYPE_FLAG, d->msg->props.type));
	add(&w, "X-Relmq-Reply-To", property(d, AMQP_BASIC_REPLY_TO_FLAG, relmq__delivery_reply_to_bytes(d)));
	add(&w, "X-Relmq-Correlation-Id", property(d, AMQP_BASIC_CORRELATION_ID_FLAG, d->msg->props.correlation_id));
	add(&w, "X-Relmq-Queue", amqp_cstring_bytes(relmq_delivery_queue(d)));
	add(&w, "X-Relmq-Exchange", amqp_cstring_bytes(relmq_delivery_exchange(d)));
	add(&w, "X-Relmq-Routing-Key", relmq__delivery_routing_key_bytes(d));
	add(&w, "X-Relmq-Attempt", amqp_cstring_bytes(attempt));

	const char *created = relmq_delivery_header(d, "x-relmq-created-us");
	add(&w, "X-Relmq-Created-Us", amqp_cstring_bytes(created != NULL ? created : ""));
	add_trace(&w, d);

	if (as_event && !retyped && !is_typed_as_event(d))
		add_event(&w, d, source);
	for (int i = 0; i < t->num_entries; i++)
		add_senders(&w, d, &t->entries[i]);

	relmq__buf_free(&w.line);
	return w.ok;
}
