/* records/message/source.c - parses the name of a header, a property or a JSON path, and reads its value. */
#include "records/message/source.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/fit.h"
#include "base/uuid.h"
#include "mq/encoding.h"
#include "mq/fields.h"
#include "json/text.h"

static const char header[] = "header.", payload[] = "payload";

bool relmq__source_parse(relmq__source *id, const char *from)
{
	size_t len = strlen(from), path = sizeof(payload) - 1;
	*id = (relmq__source){ .from = from };

	if (strncmp(from, header, sizeof(header) - 1) == 0 && len > sizeof(header) - 1)
		id->source = RELMQ__SOURCE_HEADER;
	else if (strncmp(from, payload, path) == 0 && len > path &&
	    relmq__json_steps(from + path, len - path, id->steps, &id->count) == len - path)
		id->source = RELMQ__SOURCE_PAYLOAD;
	return len == 0 || id->source != RELMQ__SOURCE_NONE;
}

/* Parses the first of several paths, as in "payload.after.id, payload.before.id", and checks the others. */
static bool parse_paths(relmq__source *key, const char *from)
{
	relmq__source rest;
	size_t path = sizeof(payload) - 1;
	*key = (relmq__source){ .from = from };
	size_t len = strncmp(from, payload, path) == 0
	    ? relmq__json_steps(from + path, strlen(from + path), key->steps, &key->count)
	    : 0;

	if (len == 0)
		return false;

	const char *end = from + path + len;
	key->next = *end == ',' ? end + 1 + strspn(end + 1, " ") : NULL;
	if (key->next != NULL ? parse_paths(&rest, key->next) : *end == '\0')
		key->source = RELMQ__SOURCE_PAYLOAD;
	return key->source == RELMQ__SOURCE_PAYLOAD;
}

relmq_code relmq__source_parse_key(relmq__source *key, const char *from, relmq__error *err)
{
	from = from != NULL ? from : "";
	if (parse_paths(key, from) || relmq__source_parse(key, from))
		return RELMQ_OK;

	if (strcmp(from, "correlation_id") == 0)
		key->source = RELMQ__SOURCE_CORRELATION_ID;
	else if (strcmp(from, "routing_key") == 0)
		key->source = RELMQ__SOURCE_ROUTING_KEY;
	else if (strcmp(from, "queue") == 0)
		key->source = RELMQ__SOURCE_QUEUE;
	else
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "key_from must be header.NAME, payload.path.to[0].field, correlation_id, routing_key or queue, is "
		    "\"%s\"",
		    from);
	return RELMQ_OK;
}

/* The read functions below append the value to `out` and return NULL, or else return what is wrong. */

static const char *read_header(const char *name, const relmq__msg *m, relmq__buf *out)
{
	int64_t number;
	const amqp_field_value_t *v = relmq__msg_header(m, name);
	if (v == NULL)
		return "is missing";

	if (v->kind == AMQP_FIELD_KIND_UTF8 || v->kind == AMQP_FIELD_KIND_BYTES)
		relmq__buf_add(out, v->value.bytes.bytes, v->value.bytes.len);
	else if (relmq__field_int(v, &number))
		relmq__buf_addf(out, "%lld", (long long) number);
	else
		return "is neither text nor a whole number";
	return NULL;
}

static const char *read_value(relmq__json_value v, relmq__buf *out)
{
	if (v.kind == RELMQ__JSON_MISSING)
		return "is missing";
	if (v.kind == RELMQ__JSON_NULL)
		return "is null";
	if (v.kind == RELMQ__JSON_TWICE)
		return "is there twice";

	if (v.kind == RELMQ__JSON_STRING)
		relmq__json_unescape(out, v.text, v.len);
	else if (v.kind == RELMQ__JSON_NUMBER)
		relmq__buf_add(out, v.text, v.len); /* with the digits as written */
	else
		return "is neither text nor a number";
	return NULL;
}

static bool is_absent(relmq__json_value v)
{
	return v.kind == RELMQ__JSON_MISSING || v.kind == RELMQ__JSON_NULL;
}

/* Whether one of the paths behind `path` has another value than `first`. An empty text is no value. */
static bool has_other_value(relmq__source path, amqp_bytes_t body, const relmq__buf *first)
{
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf other = { .max = first->max };

	while (path.next != NULL && parse_paths(&path, path.next)) {
		relmq__json_value v = relmq__json_find(body.bytes, body.len, path.steps, path.count);
		if (is_absent(v) || (v.kind == RELMQ__JSON_STRING && v.len == 0))
			continue;

		relmq__buf_reset(&other);
		if (read_value(v, &other) != NULL || other.failed)
			return true;
		if (!relmq__bytes_equal(
		        (amqp_bytes_t){ other.len, other.data }, (amqp_bytes_t){ first->len, first->data }))
			return true;
	}
	return false;
}

static const char *read_payload(const relmq__source *id, amqp_bytes_t body, relmq__buf *out)
{
	relmq__source next;
	const relmq__source *path = id;
	relmq__json_value v = relmq__json_find(body.bytes, body.len, path->steps, path->count);
	while (is_absent(v) && path->next != NULL && parse_paths(&next, path->next)) {
		path = &next;
		v = relmq__json_find(body.bytes, body.len, path->steps, path->count);
	}

	const char *wrong = read_value(v, out);
	bool must_compare = wrong == NULL && id->must_agree && path->next != NULL && out->len > 0 && !out->failed;
	if (must_compare && has_other_value(*path, body, out))
		return "are alternatives, and two of them differ; for a value of several parts, write the paths as a list";
	return wrong;
}

static const char *read_source(const relmq__source *id, const relmq__msg *m, amqp_bytes_t body, relmq__buf *out)
{
	const amqp_bytes_t correlation_id = m->props.correlation_id;
	char uuid[RELMQ__UUID_SIZE];

	switch (id->source) {
	case RELMQ__SOURCE_HEADER:
		return read_header(id->from + sizeof(header) - 1, m, out);
	case RELMQ__SOURCE_PAYLOAD:
		return read_payload(id, body, out);
	case RELMQ__SOURCE_CORRELATION_ID:
		if (correlation_id.len == 0)
			break;
		relmq__buf_add(out, correlation_id.bytes, correlation_id.len);
		return NULL;
	case RELMQ__SOURCE_ROUTING_KEY: /* a message that has waited has its first destination in headers */
		if (relmq__msg_header(m, "x-relmq-exchange") != NULL)
			return read_header("x-relmq-routing-key", m, out);
		relmq__buf_add(out, m->routing_key.bytes, m->routing_key.len);
		return NULL;
	case RELMQ__SOURCE_BUSINESS_KEY:
		return read_header("x-relmq-key", m, out);
	case RELMQ__SOURCE_RANDOM:
		if (relmq__uuid7(uuid) != 0)
			return "gets no bytes from the kernel";
		relmq__buf_adds(out, uuid);
		return NULL;
	case RELMQ__SOURCE_NONE:
	case RELMQ__SOURCE_CLOUDEVENT:
	case RELMQ__SOURCE_QUEUE:
		break;
	}
	return "is missing";
}

static const char *find(const relmq__source *id, const relmq__msg *m, amqp_bytes_t body, relmq__buf *out)
{
	const char *wrong = read_source(id, m, body, out);
	if (wrong != NULL)
		return wrong;
	if (out->failed || out->len > RELMQ__SOURCE_MAX)
		return "has more than 255 bytes";
	return out->len == 0 ? "is empty" : NULL;
}

bool relmq__source_open_body(relmq__source_body *body, const relmq__msg *m)
{
	char syntax[96];
	if (body->is_open)
		return body->fault[0] == '\0';
	body->is_open = true;

	const char *compressed = relmq__encoding_json(m, &body->decompressed, &body->json);
	if (compressed != NULL)
		(void) relmq__fit_text(body->fault, sizeof(body->fault), "cannot be read, the payload %s", compressed);
	else if (!relmq__json_check(body->json.bytes, body->json.len, syntax, sizeof(syntax)))
		(void) relmq__fit_text(
		    body->fault, sizeof(body->fault), "cannot be read, the payload is not JSON: %s", syntax);
	return body->fault[0] == '\0';
}

void relmq__source_close_body(relmq__source_body *body)
{
	relmq__buf_free(&body->decompressed);
}

amqp_bytes_t relmq__source_read_with(
    const relmq__source *id, relmq__msg *m, relmq__source_body *body, char why[RELMQ__SOURCE_WHY_SIZE])
{
	/* `max` bounds the copy of a value that is too long. */
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf found = { .max = 4 * RELMQ__SOURCE_MAX };

	bool is_readable = id->source != RELMQ__SOURCE_PAYLOAD || relmq__source_open_body(body, m);
	const char *wrong = is_readable ? find(id, m, body->json, &found) : body->fault;
	if (wrong == NULL) {
		amqp_bytes_t value = relmq__msg_bytes(m, found.data, found.len);
		if (value.bytes != NULL)
			return value;
		wrong = "does not fit into memory";
	}

	(void) relmq__fit_text(why, RELMQ__SOURCE_WHY_SIZE, "%s", wrong);
	return amqp_empty_bytes;
}

amqp_bytes_t relmq__source_read(const relmq__source *id, relmq__msg *m, char why[RELMQ__SOURCE_WHY_SIZE])
{
	[[gnu::cleanup(relmq__source_close_body)]] relmq__source_body body = { 0 };
	return relmq__source_read_with(id, m, &body, why);
}

bool relmq__source_set_key(relmq__msg *m, amqp_bytes_t key)
{
	static const char *const name = "x-relmq-key";
	const amqp_table_entry_t entry = relmq__entry_text(name, key);
	return relmq__msg_edit_headers(m, &name, 1, &entry, 1);
}
