/* consumer/delivery/emit.c - reads each entry of `emit` into a relmq_msg, and hands them to the outbox's writer. */
#include "consumer/delivery/emit.h"

#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/error.h"
#include "base/hash.h"
#include "outbox/json.h"
#include "outbox/parent.h"

typedef struct emitted {
	relmq_msg msg; /* its strings are borrowed from the JSON list */
	relmq_header *headers;
	relmq__buf body; /* the decoded body_base64 */
} emitted;

struct relmq__emit {
	json_t *list;
	emitted *all;
	size_t count;
};

static const struct {
	const char *name;
	size_t at;
} texts[] = {
	{ "routing_key", offsetof(relmq_msg, routing_key) },
	{ "exchange", offsetof(relmq_msg, exchange) },
	{ "key", offsetof(relmq_msg, business_key) },
	{ "type", offsetof(relmq_msg, type) },
	{ "content_type", offsetof(relmq_msg, content_type) },
	{ "id", offsetof(relmq_msg, message_id) },
	{ "correlation_id", offsetof(relmq_msg, correlation_id) },
	{ "reply_to", offsetof(relmq_msg, reply_to) },
	{ "app_id", offsetof(relmq_msg, app_id) },
}, numbers[] = {
	{ "delay_ms", offsetof(relmq_msg, delay_ms) },
	{ "expiration_ms", offsetof(relmq_msg, expiration_ms) },
	{ "priority", offsetof(relmq_msg, priority) },
};

static const char *const others[] = { "mandatory", "headers", "body", "body_base64" };

static relmq_code refuse(size_t index, const char *name, const char *why, relmq__error *err)
{
	return relmq__fail(err, RELMQ_EINVAL, 0, "emit[%zu]%s%s: %s", index, name[0] != '\0' ? "." : "", name, why);
}

/* NULL: the member is missing or null. Many languages write null for a missing value. */
static json_t *member(const json_t *object, const char *name)
{
	json_t *value = json_object_get(object, name);
	return json_is_null(value) ? NULL : value;
}

/* NULL for whatever is not text, and for text with a NUL in it, which would be cut there. */
static const char *text_of(const json_t *value)
{
	const char *text = json_string_value(value);
	return text != NULL && strlen(text) == json_string_length(value) ? text : NULL;
}

static bool is_known(const char *name)
{
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		if (strcmp(name, texts[i].name) == 0)
			return true;
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		if (strcmp(name, numbers[i].name) == 0)
			return true;
	for (size_t i = 0; i < sizeof(others) / sizeof(others[0]); i++)
		if (strcmp(name, others[i]) == 0)
			return true;
	return false;
}

/* Without such a member, the message would be sent without its body or its key. */
static relmq_code refuse_unknown_members(json_t *object, size_t index, relmq__error *err)
{
	const char *name;
	json_t *value;
	json_object_foreach (object, name, value) {
		if (!json_is_null(value) && !is_known(name))
			return refuse(
			    index, name, "is unknown; the usual members are routing_key, key, id, type and body", err);
	}
	return RELMQ_OK;
}

static relmq_code read_members(emitted *m, json_t *object, size_t index, relmq__error *err)
{
	char *base = (char *) &m->msg;

	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		const json_t *value = member(object, texts[i].name);
		const char *text = text_of(value);
		if (value != NULL && text == NULL)
			return refuse(index, texts[i].name, "is not plain text", err);
		memcpy(base + texts[i].at, &text, sizeof(text));
	}

	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++) {
		const json_t *value = member(object, numbers[i].name);
		int64_t number = json_integer_value(value);
		if (value != NULL && !json_is_integer(value))
			return refuse(index, numbers[i].name, "is not a whole number", err);
		memcpy(base + numbers[i].at, &number, sizeof(number));
	}

	const json_t *mandatory = member(object, "mandatory");
	if (mandatory != NULL && !json_is_boolean(mandatory))
		return refuse(index, "mandatory", "is neither true nor false", err);
	m->msg.not_mandatory = json_is_false(mandatory);
	return RELMQ_OK;
}

static relmq_code read_headers(emitted *m, json_t *headers, size_t index, relmq__error *err)
{
	const char *name;
	json_t *value;
	if (headers == NULL)
		return RELMQ_OK;
	if (!json_is_object(headers))
		return refuse(index, "headers", "is not an object", err);

	m->headers = calloc(json_object_size(headers) + 1, sizeof(*m->headers));
	if (m->headers == NULL)
		return relmq__fail_nomem(err);

	m->msg.headers = m->headers;
	json_object_foreach (headers, name, value) {
		if (text_of(value) == NULL)
			return refuse(index, "headers", "has a value that is not plain text", err);
		m->headers[m->msg.header_count++] = (relmq_header){ name, text_of(value) };
	}
	return RELMQ_OK;
}

static relmq_code read_body(emitted *m, json_t *object, size_t index, relmq__error *err)
{
	const json_t *text = member(object, "body");
	const json_t *base64 = member(object, "body_base64");

	if (text != NULL && base64 != NULL)
		return refuse(index, "", "has body and body_base64", err);
	if (text != NULL && !json_is_string(text))
		return refuse(index, "body", "is not text", err);
	if (base64 != NULL &&
	    (!json_is_string(base64) ||
	        !relmq__base64_read(&m->body, json_string_value(base64), json_string_length(base64))))
		return refuse(index, "body_base64", "is not base64", err);

	m->msg.body = base64 != NULL ? m->body.data : json_string_value(text);
	m->msg.body_len = base64 != NULL ? m->body.len : json_string_length(text);
	return RELMQ_OK;
}

static relmq_code read_one(emitted *m, json_t *object, size_t index, relmq__error *err)
{
	relmq__error why = {};
	m->msg = (relmq_msg) RELMQ_MSG_INIT;
	if (!json_is_object(object))
		return refuse(index, "", "is not an object", err);

	relmq_code code = refuse_unknown_members(object, index, err);
	if (code == RELMQ_OK)
		code = read_members(m, object, index, err);
	if (code == RELMQ_OK)
		code = read_headers(m, member(object, "headers"), index, err);
	if (code == RELMQ_OK)
		code = read_body(m, object, index, err);
	if (code != RELMQ_OK)
		return code;

	return relmq__outbox_check(&m->msg, &why) == RELMQ_OK ? RELMQ_OK : refuse(index, "", why.text, err);
}

relmq_code relmq__emit_parse(relmq__emit **out, json_t *list, relmq__error *err)
{
	*out = NULL;
	if (!json_is_array(list))
		return relmq__fail(err, RELMQ_EINVAL, 0, "emit: is not an array");

	size_t count = json_array_size(list);
	if (count == 0)
		return RELMQ_OK;

	relmq__emit *e = calloc(1, sizeof(*e));
	if (e != NULL)
		e->all = calloc(count, sizeof(*e->all));
	if (e == NULL || e->all == NULL) {
		free(e);
		return relmq__fail_nomem(err);
	}

	e->list = json_incref(list);
	for (size_t i = 0; i < count; i++) {
		e->count++;
		relmq_code code = read_one(&e->all[i], json_array_get(list, i), i, err);
		if (code != RELMQ_OK) {
			relmq__emit_free(e);
			return code;
		}
	}

	*out = e;
	return RELMQ_OK;
}

static uint64_t hash_of_text(const char *text)
{
	return text != NULL ? relmq__hash(text, strlen(text)) : relmq__hash("", 0);
}

uint64_t relmq__emit_hash_of_destinations(const relmq__emit *e)
{
	uint64_t sum = 0;
	for (size_t i = 0; e != NULL && i < e->count; i++) {
		const relmq_msg *m = &e->all[i].msg;
		const uint64_t parts[] = { hash_of_text(m->exchange), hash_of_text(m->routing_key),
			hash_of_text(m->type) };
		sum += relmq__hash(parts, sizeof(parts));
	}
	return sum;
}

relmq_code relmq__emit_gather(const relmq__emit *e, const char *parent_id, relmq_outbox *writer, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	relmq__outbox_set_parent(parent_id);
	for (size_t i = 0; i < e->count && code == RELMQ_OK; i++)
		code = relmq__outbox_gather(writer, &e->all[i].msg, err);
	relmq__outbox_set_parent(NULL);
	return code;
}

void relmq__emit_free(relmq__emit *e)
{
	if (e == NULL)
		return;

	for (size_t i = 0; i < e->count; i++) {
		free(e->all[i].headers);
		relmq__buf_free(&e->all[i].body);
	}

	free(e->all);
	json_decref(e->list);
	free(e);
}
