/* records/message/envelope.c - sets properties and headers, and refuses each value over which the broker would close
 * the channel. */
#include "records/message/envelope.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/fit.h"
#include "mq/fields.h"
#include "mq/table.h"
#include "outbox/edit.h"
#include "records/message/replay.h"
#include "json/text.h"

enum { SHORTSTR_MAX = 255, PRIORITY_MAX = 255 };

constexpr int64_t EXPIRATION_MAX_MS = 315'360'000'000; /* ten years: RabbitMQ's bound */

typedef struct draft {
	relmq__item *item;
	relmq__msg *msg;
	amqp_bytes_t *first; /* gets the first exchange and routing key of a row that is resent to one queue */
} draft;

static bool refuse(const draft *d, const char *why, const char *name)
{
	(void) relmq__fit_text(d->item->reason, sizeof(d->item->reason), "%s%s", why, name);
	return false;
}

/* Sets a short string property and its flag. An empty text leaves the property absent. */
static bool set_text(const draft *d, amqp_bytes_t *to, amqp_flags_t flag, const char *text, size_t len)
{
	if (len == 0)
		return true;
	if (len > SHORTSTR_MAX) /* only in a row that was written with the table's checks switched off */
		return refuse(d, "msg_id, type or content_type is over 255 bytes", "");
	*to = relmq__msg_bytes(d->msg, text, len);
	d->msg->props._flags |= flag;
	return to->bytes != NULL;
}

/* Returns -1 unless `s` is all digits. The value stops growing above the bound, so it cannot overflow. */
static int64_t digits_value(const char *s, size_t n)
{
	int64_t value = n > 0 ? 0 : -1;
	for (size_t i = 0; i < n && value >= 0; i++) {
		if (s[i] < '0' || s[i] > '9')
			return -1;
		if (value <= EXPIRATION_MAX_MS)
			value = value * 10 + (s[i] - '0');
	}
	return value;
}

static bool set_priority(const draft *d, const json_t *value)
{
	if (!json_is_integer(value) || json_integer_value(value) < 0 || json_integer_value(value) > PRIORITY_MAX)
		return refuse(d, "properties.priority: must be a whole number from 0 to 255", "");
	d->msg->props.priority = (uint8_t) json_integer_value(value);
	d->msg->props._flags |= AMQP_BASIC_PRIORITY_FLAG;
	return true;
}

/* The broker closes the channel over an expiration that is not all digits, or is over ten years. */
static bool set_expiration(const draft *d, const json_t *value)
{
	char digits[24];
	int64_t ms = -1;
	if (json_is_integer(value))
		ms = json_integer_value(value);
	else if (json_is_string(value))
		ms = digits_value(json_string_value(value), json_string_length(value));
	if (ms < 0 || ms > EXPIRATION_MAX_MS)
		return refuse(d, "properties.expiration: must be milliseconds, at most ten years", "");

	int n = snprintf(digits, sizeof(digits), "%lld", (long long) ms);
	return set_text(d, &d->msg->props.expiration, AMQP_BASIC_EXPIRATION_FLAG, digits, (size_t) n);
}

static bool set_mandatory(const draft *d, const json_t *value)
{
	d->item->not_mandatory = json_is_false(value);
	return json_is_boolean(value) || refuse(d, "properties.mandatory: must be true or false", "");
}

static bool from_hex(const draft *d, const json_t *digits, amqp_bytes_t *out)
{
	char bytes[SHORTSTR_MAX];
	const char *text = json_string_value(digits);
	size_t len = json_string_length(digits);
	if (text == NULL || len % 2 != 0 || len / 2 > sizeof(bytes) || strspn(text, "0123456789ABCDEF") != len)
		return refuse(d, "properties: only `relmq resend` writes ", RELMQ__RESENT_FROM);

	for (size_t i = 0; i < len; i += 2)
		bytes[i / 2] = (char) strtol((char[]){ text[i], text[i + 1], '\0' }, NULL, 16);
	*out = relmq__msg_bytes(d->msg, bytes, len / 2);
	return out->bytes != NULL;
}

static bool set_property(const draft *d, const char *name, const json_t *value)
{
	amqp_basic_properties_t *p = &d->msg->props;
	const struct {
		const char *name;
		amqp_bytes_t *to;
		amqp_flags_t flag;
	} texts[] = {
		{ "correlation_id", &p->correlation_id, AMQP_BASIC_CORRELATION_ID_FLAG },
		{ "reply_to", &p->reply_to, AMQP_BASIC_REPLY_TO_FLAG },
		{ "app_id", &p->app_id, AMQP_BASIC_APP_ID_FLAG },
	};

	if (strcmp(name, "priority") == 0)
		return set_priority(d, value);
	if (strcmp(name, "mandatory") == 0)
		return set_mandatory(d, value);
	if (strcmp(name, RELMQ__RESENT_FROM) == 0)
		return from_hex(d, json_array_get(value, 0), &d->first[0]) &&
		    from_hex(d, json_array_get(value, 1), &d->first[1]);
	if (strcmp(name, "expiration") == 0)
		return set_expiration(d, value);

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (strcmp(name, texts[i].name) != 0)
			continue;
		if (!json_is_string(value) || json_string_length(value) > SHORTSTR_MAX)
			return refuse(d, "properties: must be a string of at most 255 bytes: ", name);
		return set_text(d, texts[i].to, texts[i].flag, json_string_value(value), json_string_length(value));
	}

	return refuse(d,
	    "properties: allowed are correlation_id, reply_to, priority, expiration,"
	    " app_id, mandatory; not ",
	    name);
}

static bool set_properties(const draft *d, relmq__column text)
{
	json_error_t where;
	const char *name;
	json_t *value;
	bool ok = true;
	if (text.data == NULL)
		return true;

	json_t *root = json_loadb(text.data, text.len, JSON_REJECT_DUPLICATES, &where);
	if (!json_is_object(root)) {
		json_decref(root);
		return refuse(d, "properties: not a JSON object: ", relmq__json_mistake(&where));
	}

	json_object_foreach (root, name, value) {
		ok = json_is_null(value) || set_property(d, name, value);
		if (!ok)
			break;
	}

	json_decref(root);
	return ok;
}

/* CC and BCC are routing instructions. The broker closes the channel unless they are arrays of strings. */
static bool check_routing_headers(const draft *d)
{
	const amqp_table_t *t = &d->msg->props.headers;
	for (int i = 0; i < t->num_entries; i++) {
		amqp_bytes_t key = t->entries[i].key;
		if (!relmq__bytes_are(key, "CC") && !relmq__bytes_are(key, "BCC"))
			continue;

		const amqp_field_value_t *v = &t->entries[i].value;
		bool ok = v->kind == AMQP_FIELD_KIND_ARRAY;
		for (int j = 0; ok && j < v->value.array.num_entries; j++)
			ok = v->value.array.entries[j].kind == AMQP_FIELD_KIND_UTF8;
		if (!ok)
			return refuse(d, "headers: CC and BCC must be arrays of strings", "");
	}
	return true;
}

/* Also drops the headers that mark a replay, and those in which a retried message keeps its first destination. A
 * handler that copies its message's headers into a new row would make that row a replay with the wrong destination. */
static bool set_headers(const draft *d, const relmq__row_columns *c)
{
	enum { KEY = 4, CREATED, DUE };
	static const char *const reserved[] = {
		RELMQ__REPLAY_H_REPLAYED, "x-relmq-reason", "x-relmq-exchange",
		"x-relmq-routing-key", [KEY] = "x-relmq-key", [CREATED] = "x-relmq-created-us", [DUE] = "x-relmq-due-us"
	};
	amqp_table_entry_t added[3];
	size_t n = 0;
	char why[160] = "";

	if (c->headers.data != NULL &&
	    !relmq__table_from_json(d->msg, c->headers.data, c->headers.len, &d->msg->props.headers, why, sizeof(why)))
		return refuse(d, "headers: ", why);

	if (c->business_key.len > 0)
		added[n++] = relmq__entry_text(
		    reserved[KEY], relmq__msg_bytes(d->msg, c->business_key.data, c->business_key.len));
	added[n++] = relmq__entry_int(reserved[CREATED], (int64_t) c->created_us);
	bool scheduled = c->due_us > c->created_us; /* consumers do not count the planned wait as latency */
	if (scheduled)
		added[n++] = relmq__entry_int(reserved[DUE], (int64_t) c->due_us);

	return relmq__msg_edit_headers(d->msg, reserved, scheduled ? DUE + 1 : DUE, added, n) &&
	    check_routing_headers(d);
}

/* A message that is resent to one queue names its first destination as a retried one does, and reaches no other. */
static bool set_first_destination(const draft *d)
{
	static const char *const routing[] = { "CC", "BCC" };
	const amqp_table_entry_t added[] = { relmq__entry_text("x-relmq-exchange", d->first[0]),
		relmq__entry_text("x-relmq-routing-key", d->first[1]) };
	return d->first[1].bytes == NULL || relmq__msg_edit_headers(d->msg, routing, 2, added, 2);
}

/* Replaces the column's default content type by publisher.default_content_type. The table cannot tell whether a row
 * named that default explicitly, so such rows change too. */
static relmq__column content_type(const relmq__row_columns *c)
{
	static const char unnamed[] = RELMQ__DEFAULT_CONTENT_TYPE;
	relmq__column type = c->content_type;
	if (c->default_content_type != NULL && type.len == strlen(unnamed) && memcmp(type.data, unnamed, type.len) == 0)
		return (relmq__column){ c->default_content_type, strlen(c->default_content_type) };
	return type;
}

static bool set_column_properties(const draft *d, relmq__row_columns values)
{
	values.content_type = content_type(&values);
	for (size_t i = 0; i < RELMQ__MESSAGE_COLUMN_COUNT; i++) {
		const relmq__outbox_column *c = &relmq__message_columns[i];
		if (c->property_flag == 0)
			continue;

		const relmq__column *value = relmq__row_column(&values, i);
		void *property = (char *) &d->msg->props + c->property_at;
		if (!set_text(d, property, c->property_flag, value->data, value->len))
			return false;
	}
	return true;
}

bool relmq__envelope(relmq__item *item, relmq__msg *m, const relmq__row_columns *c)
{
	amqp_bytes_t first[2] = { { 0 } };
	const draft *d = &(draft){ item, m, first };
	amqp_basic_properties_t *p = &m->props;

	m->exchange = relmq__msg_bytes(m, c->exchange.data, c->exchange.len);
	m->routing_key = relmq__msg_bytes(m, c->routing_key.data, c->routing_key.len);
	p->_flags = AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_TIMESTAMP_FLAG;
	p->delivery_mode = AMQP_DELIVERY_PERSISTENT;
	p->timestamp = c->created_us / 1'000'000;

	item->reason[0] = '\0';
	item->not_mandatory = false;

	bool ok = set_column_properties(d, *c) &&
	    set_text(d, &p->correlation_id, AMQP_BASIC_CORRELATION_ID_FLAG, c->msg_id.data, c->msg_id.len) &&
	    set_properties(d, c->properties) && set_headers(d, c) && set_first_destination(d) &&
	    relmq__msg_set_body(m, c->payload.data, c->payload.len);

	item->exchange = m->exchange;
	item->routing_key = m->routing_key;
	item->body = m->body;
	item->props = p;
	return ok;
}
