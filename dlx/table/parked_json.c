/* dlx/table/parked_json.c - writes the members of a line, and checks each one when it reads them back. */
#include "dlx/table/parked_json.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/fit.h"
#include "dlx/ladder/parked.h"
#include "mq/fields.h"
#include "mq/typed_json.h"
#include "json/write.h"

enum { SHORTSTR_MAX = 255 };

static const struct {
	const char *name;
	amqp_flags_t flag;
	size_t at;
} texts[] = {
	{ "type", AMQP_BASIC_TYPE_FLAG, offsetof(amqp_basic_properties_t, type) },
	{ "content_type", AMQP_BASIC_CONTENT_TYPE_FLAG, offsetof(amqp_basic_properties_t, content_type) },
	{ "content_encoding", AMQP_BASIC_CONTENT_ENCODING_FLAG, offsetof(amqp_basic_properties_t, content_encoding) },
	{ "correlation_id", AMQP_BASIC_CORRELATION_ID_FLAG, offsetof(amqp_basic_properties_t, correlation_id) },
	{ "reply_to", AMQP_BASIC_REPLY_TO_FLAG, offsetof(amqp_basic_properties_t, reply_to) },
	{ "expiration", AMQP_BASIC_EXPIRATION_FLAG, offsetof(amqp_basic_properties_t, expiration) },
	{ "user_id", AMQP_BASIC_USER_ID_FLAG, offsetof(amqp_basic_properties_t, user_id) },
	{ "app_id", AMQP_BASIC_APP_ID_FLAG, offsetof(amqp_basic_properties_t, app_id) },
	{ "cluster_id", AMQP_BASIC_CLUSTER_ID_FLAG, offsetof(amqp_basic_properties_t, cluster_id) },
};
enum { TEXTS = sizeof(texts) / sizeof(texts[0]) };

/* --- writing ------------------------------------------------------------------------------- */

void relmq__parked_props_write(relmq__buf *out, const amqp_basic_properties_t *p)
{
	relmq__json_object(out, NULL);
	for (size_t i = 0; i < TEXTS; i++) {
		amqp_bytes_t value;
		if ((p->_flags & texts[i].flag) == 0)
			continue;
		memcpy(&value, (const char *) p + texts[i].at, sizeof(value));
		relmq__typed_text_write(out, texts[i].name, value);
	}

	if ((p->_flags & AMQP_BASIC_DELIVERY_MODE_FLAG) != 0)
		relmq__json_int(out, "delivery_mode", p->delivery_mode);
	if ((p->_flags & AMQP_BASIC_PRIORITY_FLAG) != 0)
		relmq__json_int(out, "priority", p->priority);
	if ((p->_flags & AMQP_BASIC_TIMESTAMP_FLAG) != 0)
		relmq__json_int(out, "timestamp", (int64_t) p->timestamp);

	relmq__json_end_object(out);
}

/* The broker rewrites these headers at each delivery, so they are no part of the message. */
static bool is_of_delivery(amqp_bytes_t name)
{
	return relmq__bytes_are(name, "x-delivery-count") || relmq__bytes_are(name, "x-acquired-count");
}

typedef struct header {
	amqp_table_entry_t entry;
	int place;
} header;

static int by_name(const void *a, const void *b)
{
	const header *x = a, *y = b;
	int order = relmq__bytes_compare(x->entry.key, y->entry.key);
	return order != 0 ? order : x->place - y->place;
}

/* Sorts the headers by name, as the broker does at the second delivery. So a message gives the same text however
 * often it was read. */
void relmq__parked_headers_write(relmq__buf *out, const relmq__msg *msg)
{
	const amqp_table_t *all = &msg->props.headers;
	header *sorted = calloc((size_t) all->num_entries + 1, sizeof(*sorted));
	amqp_table_t own = { 0, calloc((size_t) all->num_entries + 1, sizeof(*own.entries)) };
	int n = 0;
	out->failed = out->failed || sorted == NULL || own.entries == NULL;

	for (int i = 0; i < all->num_entries && !out->failed; i++)
		if (!is_of_delivery(all->entries[i].key))
			sorted[n++] = (header){ all->entries[i], i };
	if (n > 0)
		qsort(sorted, (size_t) n, sizeof(*sorted), by_name);

	for (; own.num_entries < n; own.num_entries++)
		own.entries[own.num_entries] = sorted[own.num_entries].entry;
	if (!out->failed)
		relmq__typed_table_write(out, &own);

	free(own.entries);
	free(sorted);
}

/* The facts that a person searches for, named as in `list --json`. */
static void add_summary(relmq__buf *out, const relmq__msg *msg, const char *queue)
{
	relmq__parked what;
	relmq__parked_read(msg, queue, &what);

	const struct {
		const char *name, *text;
	} members[] = { { "key", what.key }, { "type", what.type }, { "exchange", what.exchange },
		{ "routing_key", what.routing_key }, { "reason", what.reason } };
	for (size_t i = 0; i < sizeof(members) / sizeof(members[0]); i++)
		if (members[i].text != NULL)
			relmq__typed_text_write(out, members[i].name, amqp_cstring_bytes(members[i].text));

	relmq__json_int(out, "attempts", what.attempts);
}

void relmq__parked_to_json(relmq__buf *out, const relmq__msg *msg, const char *queue)
{
	relmq__json_object(out, NULL);
	if ((msg->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) != 0)
		relmq__typed_text_write(out, "id", msg->props.message_id);
	else
		relmq__json_null(out, "id");

	relmq__typed_text_write(out, "queue", amqp_cstring_bytes(queue));
	add_summary(out, msg, queue);
	relmq__parked_props_write(relmq__json_name(out, "properties"), &msg->props);
	relmq__parked_headers_write(relmq__json_name(out, "headers"), msg);

	if (relmq__is_json_text(msg->body)) /* an empty body may be NULL, and must not become null */
		relmq__buf_add_json(relmq__json_name(out, "body"), msg->body.bytes, msg->body.len);
	else
		relmq__json_base64(out, "body_base64", msg->body.bytes, msg->body.len);

	relmq__json_end_object(out);
	relmq__buf_adds(out, "\n");
}

/* --- reading ------------------------------------------------------------------------------- */

static bool refuse(char *why, size_t why_size, const char *name, const char *what)
{
	char text[160];
	(void) relmq__fit_text(text, sizeof(text), "%s %s", name, what);
	(void) relmq__fit_text(why, why_size, "%s", text); /* `what` may be in `why` */
	return false;
}

static bool refuse_name(char *why, size_t why_size, const char *name, const char *what)
{
	bool upper = strpbrk(name, "ABCDEFGHIJKLMNOPQRSTUVWXYZ") != NULL;
	(void) relmq__fit_text(why, why_size, "%s %s%s", name, what, upper ? "; keys are in lower case" : "");
	return false;
}

static bool read_text(relmq__msg *m, const char *name, const json_t *in, amqp_bytes_t *out, char *why, size_t why_size)
{
	if (!relmq__typed_text_read(m, in, out, why, why_size))
		return why[0] != '\0' && refuse(why, why_size, name, why);
	return out->len <= SHORTSTR_MAX || refuse(why, why_size, name, "is over 255 bytes long");
}

static bool read_number(relmq__msg *m, const char *name, const json_t *in, char *why, size_t why_size)
{
	amqp_basic_properties_t *p = &m->props;
	json_int_t n = json_integer_value(in);
	bool is_time = strcmp(name, "timestamp") == 0;
	bool is_mode = strcmp(name, "delivery_mode") == 0;

	if (!is_time && !is_mode && strcmp(name, "priority") != 0)
		return refuse_name(why, why_size, name, "is no property");
	if (json_is_string(in))
		return refuse(why, why_size, name, "is text: write a number without quotes");
	if (!json_is_integer(in) || (!is_time && (n < 0 || n > UINT8_MAX)))
		return refuse(why, why_size, name, "is not a whole number in its range");

	if (is_time) {
		p->_flags |= AMQP_BASIC_TIMESTAMP_FLAG;
		p->timestamp = (uint64_t) n;
	} else if (is_mode) {
		p->_flags |= AMQP_BASIC_DELIVERY_MODE_FLAG;
		p->delivery_mode = (uint8_t) n;
	} else {
		p->_flags |= AMQP_BASIC_PRIORITY_FLAG;
		p->priority = (uint8_t) n;
	}
	return true;
}

static bool read_property(relmq__msg *m, const char *name, const json_t *in, char *why, size_t why_size)
{
	for (size_t i = 0; i < TEXTS; i++) {
		amqp_bytes_t value;
		if (strcmp(name, texts[i].name) != 0)
			continue;

		if (!read_text(m, name, in, &value, why, why_size))
			return false;
		memcpy((char *) &m->props + texts[i].at, &value, sizeof(value));
		m->props._flags |= texts[i].flag;
		return true;
	}

	return read_number(m, name, in, why, why_size);
}

bool relmq__parked_props_read(relmq__msg *m, const json_t *props, const json_t *headers, char *why, size_t why_size)
{
	const char *name;
	json_t *value;
	why[0] = '\0';
	if (props != NULL && !json_is_object(props))
		return refuse(why, why_size, "properties", "is not an object");

	json_object_foreach ((json_t *) (uintptr_t) props, name, value) {
		if (!read_property(m, name, value, why, why_size))
			return false;
	}

	if (headers == NULL)
		return true;
	if (!relmq__typed_table_read(m, headers, &m->props.headers, why, why_size))
		return why[0] != '\0' && refuse(why, why_size, "headers: a value", why);

	if (m->props.headers.num_entries > 0)
		m->props._flags |= AMQP_BASIC_HEADERS_FLAG;
	return true;
}

static bool read_body(relmq__msg *m, const json_t *line, char *why, size_t why_size)
{
	relmq__buf bytes = { 0 };
	const json_t *text = json_object_get(line, "body");
	const json_t *base64 = json_object_get(line, "body_base64");
	if (json_is_string(text) && base64 == NULL)
		return relmq__msg_set_body(m, json_string_value(text), json_string_length(text));

	if (!json_is_string(base64) || text != NULL)
		return refuse(why, why_size, "body", "or body_base64 must be there, and be text");

	bool ok = relmq__base64_read(&bytes, json_string_value(base64), json_string_length(base64));
	if (!ok && !bytes.failed)
		(void) refuse(why, why_size, "body_base64", "is not base64");
	ok = ok && relmq__msg_set_body(m, bytes.data, bytes.len);

	relmq__buf_free(&bytes);
	return ok;
}

/* A mistyped name must not silently drop a part of the message. */
static bool check_names(json_t *line, char *why, size_t why_size)
{
	static const char *const names[] = { "id", "queue", "key", "type", "exchange", "routing_key", "reason",
		"attempts", "properties", "headers", "body", "body_base64" };
	const char *name;
	json_t *value;

	json_object_foreach (line, name, value) {
		bool known = false;
		for (size_t i = 0; i < sizeof(names) / sizeof(names[0]) && !known; i++)
			known = strcmp(name, names[i]) == 0;
		if (!known)
			return refuse_name(why, why_size, name, "means nothing here");
	}
	return true;
}

static bool read_line(relmq__msg *m, json_t *line, const char **queue, char *why, size_t why_size)
{
	amqp_bytes_t to;
	const json_t *id = json_object_get(line, "id");
	const json_t *belongs = json_object_get(line, "queue");

	*queue = "";
	if (!check_names(line, why, why_size) ||
	    !relmq__parked_props_read(
	        m, json_object_get(line, "properties"), json_object_get(line, "headers"), why, why_size))
		return false;

	if (id != NULL && !json_is_null(id)) {
		if (!read_text(m, "id", id, &m->props.message_id, why, why_size))
			return false;
		m->props._flags |= AMQP_BASIC_MESSAGE_ID_FLAG;
	}

	if (belongs != NULL) {
		if (!read_text(m, "queue", belongs, &to, why, why_size))
			return false;
		*queue = to.bytes;
	}

	return read_body(m, line, why, why_size);
}

relmq__msg *relmq__parked_from_json(const char *line, size_t len, const char **queue, char *why, size_t why_size)
{
	json_error_t where;
	relmq__msg *m = relmq__msg_new();
	why[0] = '\0';
	if (m == NULL)
		return NULL;

	json_t *root = json_loadb(line, len, JSON_REJECT_DUPLICATES, &where);
	bool ok;
	if (json_is_object(root))
		ok = read_line(m, root, queue, why, why_size);
	else
		ok = refuse(why, why_size, "no JSON object:", root != NULL ? "another type" : where.text);
	json_decref(root);

	if (ok)
		return m;
	relmq__msg_free(m);
	return NULL;
}
