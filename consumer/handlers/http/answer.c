/* consumer/handlers/http/answer.c - takes the status, the headers and the body as libcurl delivers them, each with a
 * bound. */
#include "consumer/handlers/http/answer.h"

#include <jansson.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/minmax.h"
#include "base/utf8.h"
#include "consumer/delivery/saga_answer.h"
#include "http/client.h"
#include "mq/encoding.h"
#include "records/message/inbox.h"

enum {
	HEADERS_MAX = 256 << 10,
	JSON_MAX = 64 << 20,
	REST_MAX = 1 << 20,    /* of a body whose JSON has ended, or has not begun */
	DRAIN_MAX = 64 << 10,  /* of an unneeded body: discarding this many bytes is cheaper than a new connection */
	FAILURE_MAX = 8 << 10, /* of a failure's body, which may be JSON with an escape for each letter of a reason */
	KEPT_MAX = 4 << 10     /* of the body's buffer, kept between two answers */
};

enum { EMIT, EMITS, REPLY, VERDICT, INBOX_ID };

static const relmq__http_body unread = {
	.members.members = { [EMIT].name = "emit",
	    [EMITS].name = "emits",
	    [REPLY].name = "reply",
	    [VERDICT].name = "verdict",
	    [INBOX_ID].name = "inbox_id" },
	.wrapper.max = REST_MAX,
};

static void free_body(relmq__http_body *b)
{
	relmq__json_stream_free(&b->members);
	relmq__buf_free(&b->wrapper);
}

void relmq__http_answer_reset(relmq__http_answer *a)
{
	relmq__buf body = a->body;
	relmq__buf_trim(&body, KEPT_MAX);
	free_body(&a->read);
	*a = (relmq__http_answer){ .body = body };
}

void relmq__http_answer_free(relmq__http_answer *a)
{
	relmq__buf_free(&a->body);
	free_body(&a->read);
}

/* --- reading ---------------------------------------------------------------------------------- */

static bool is_good(const relmq__http_answer *a)
{
	return a->status >= 200 && a->status <= 299;
}

/* application/json, or a type with the suffix +json. */
static bool is_json(const char *type)
{
	size_t len = strcspn(type, ";, \t"), suffix = strlen("+json");
	if (len == strlen("application/json") && strncasecmp(type, "application/json", len) == 0)
		return true;
	return len > suffix && strncasecmp(type + len - suffix, "+json", suffix) == 0;
}

/* A new status line replaces any interim answer (1xx). */
static void begin(relmq__http_answer *a, const char *line)
{
	const char *space = strchr(line, ' ');
	a->status = space != NULL ? (int) strtol(space, NULL, 10) : 0;
	a->typed = a->json = a->html = false;
	a->delimited = strncmp(line, "HTTP/1", strlen("HTTP/1")) != 0;
	a->retry_after_ms = 0;
	a->read = unread;
	a->location[0] = a->encoding[0] = '\0';
}

static void take_header(relmq__http_answer *a, const char *name, const char *value)
{
	if (strcasecmp(name, "Content-Type") == 0) {
		a->typed = true;
		a->json = a->json || is_json(value);
		a->html = strncasecmp(value, "text/html", strlen("text/html")) == 0;
	} else if (strcasecmp(name, "Content-Encoding") == 0) {
		size_t len = strlen(a->encoding);
		(void) snprintf(a->encoding + len, sizeof(a->encoding) - len, "%s,", value);
	} else if (strcasecmp(name, "Content-Length") == 0 || strcasecmp(name, "Transfer-Encoding") == 0) {
		a->delimited = true;
	} else if (strcasecmp(name, "Retry-After") == 0) {
		a->retry_after_ms = relmq__http_retry_after_ms(value);
	} else if (strcasecmp(name, "Location") == 0) { /* cut off the query, which may hold secrets */
		(void) snprintf(a->location, sizeof(a->location), "%.*s", (int) strcspn(value, "?#"), value);
	}
}

bool relmq__http_answer_header(relmq__http_answer *a, const char *line, size_t n)
{
	char text[RELMQ__HTTP_LOCATION_SIZE + 16]; /* longer lines are cut: no needed header is longer */
	size_t len = n < sizeof(text) ? n : sizeof(text) - 1;

	memcpy(text, line, len);
	while (len > 0 && strchr("\r\n \t", text[len - 1]) != NULL)
		len--;
	text[len] = '\0';

	char *value = text + strcspn(text, ":");
	if (*value != '\0')
		*value++ = '\0';
	value += strspn(value, " \t");

	if (a->status < 200 && strncmp(text, "HTTP/", 5) == 0)
		begin(a, text);
	else if (n > 0 && (line[0] == '\r' || line[0] == '\n'))
		a->in_body = a->status >= 200;
	else if (!a->in_body) /* a trailer changes nothing */
		take_header(a, text, value);

	a->header_bytes += n;
	a->too_much = a->header_bytes > HEADERS_MAX;
	return !a->too_much;
}

static bool is_compressed(const relmq__http_answer *a)
{
	amqp_bytes_t encodings = amqp_cstring_bytes(a->encoding);
	return relmq__encoding_next(&encodings) != NULL;
}

/* The scripts of a whole page may hold any JSON. */
static bool is_page(const relmq__http_body *b)
{
	return strncasecmp(b->head, "<!doctype", strlen("<!doctype")) == 0 ||
	    strncasecmp(b->head, "<html", strlen("<html")) == 0;
}

static bool has_member(const relmq__json_stream *s)
{
	for (size_t i = EMIT; i <= VERDICT; i++)
		if (s->members[i].value.len > 0)
			return true;
	return false;
}

static void keep_wrapper(relmq__http_body *b, const char *bytes, size_t n)
{
	size_t start = 0;
	for (; b->first == '\0' && start < n; start++) {
		if (strchr(" \t\r\n\xef\xbb\xbf", bytes[start]) == NULL) {
			b->first = bytes[start];
			break;
		}
	}

	if (b->first == '"' || b->first == '[')
		relmq__buf_add(&b->wrapper, bytes + start, n - start);
}

/* Takes a piece of a 2xx answer's body. Under another type than JSON, text may stand in front of the object, such as a
 * warning of PHP. So each "{" behind a fault begins a new reading, until one has met a member. */
static void read_piece(relmq__http_body *b, bool is_json_type, const char *bytes, size_t n)
{
	size_t len = strlen(b->head);
	for (size_t i = 0; i < n && len + 1 < sizeof(b->head); i++)
		if (strchr(" \t\r\n\"\xef\xbb\xbf", bytes[i]) == NULL) /* also a byte order mark, and NUL */
			b->head[len++] = bytes[i];

	size_t quoted = relmq__min(n, sizeof(b->quoted) - b->quoted_len);
	if (quoted > 0)
		memcpy(b->quoted + b->quoted_len, bytes, quoted);
	b->quoted_len += quoted;

	keep_wrapper(b, bytes, n);
	if (is_json_type || is_page(b)) {
		relmq__json_stream_read(&b->members, bytes, n);
		return;
	}

	for (size_t i = 0; i < n; i++) {
		relmq__json_stream_read(&b->members, bytes + i, 1);
		if (bytes[i] != '{' || b->members.fault == NULL || has_member(&b->members))
			continue;

		relmq__json_stream_free(&b->members);
		b->members = unread.members;
		relmq__json_stream_read(&b->members, bytes + i, 1);
	}
}

bool relmq__http_answer_body(relmq__http_answer *a, const char *bytes, size_t n)
{
	size_t read_max = DRAIN_MAX;
	if (!is_good(a)) {
		relmq__buf_add(&a->body, bytes, relmq__min(n, FAILURE_MAX - a->body.len));
	} else if (is_compressed(a)) {
		relmq__buf_add(&a->body, bytes, n);
		read_max = RELMQ__DECOMPRESSED_MAX;
	} else {
		read_piece(&a->read, a->json, bytes, n);
		if (relmq__json_stream_is_open(&a->read.members))
			read_max = JSON_MAX;
		else if (a->json || (a->html && !is_page(&a->read)))
			read_max = REST_MAX;
	}

	a->body_bytes += n;
	a->enough = a->body_bytes > read_max;
	return !a->enough;
}

/* The body of a 2xx answer. A compressed one is read now, into `room`, whose members the caller frees. `wrong` gets
 * RELMQ_OK, or what is wrong with the body: RELMQ_ETOOBIG or RELMQ_EINVAL. */
static const relmq__http_body *body_of(const relmq__http_answer *a, relmq__http_body *room, relmq__error *wrong)
{
	*room = unread;
	wrong->code = RELMQ_OK;
	if (!is_compressed(a) || a->body_bytes == 0) {
		if (a->enough && relmq__json_stream_is_open(&a->read.members))
			(void) relmq__fail(wrong, RELMQ_ETOOBIG, 0, "is longer than 64 MiB");
		return &a->read;
	}

	if (a->enough) {
		(void) relmq__fail(wrong, RELMQ_ETOOBIG, 0, "is compressed, and longer than 32 MiB");
		return room;
	}

	relmq__buf plain = {};
	amqp_bytes_t text = { a->body.len, a->body.data };
	const char *fault = relmq__decompress(amqp_cstring_bytes(a->encoding), &text, &plain);
	if (fault != NULL)
		(void) relmq__fail(
		    wrong, plain.len > RELMQ__DECOMPRESSED_MAX ? RELMQ_ETOOBIG : RELMQ_EINVAL, 0, "%s", fault);
	else
		read_piece(room, a->json, text.bytes, text.len);

	relmq__buf_free(&plain);
	return room;
}

/* Whether the bytes that have not come could hold `emit` or `reply`. */
static bool may_lack_members(const relmq__http_answer *a)
{
	relmq__http_body room;
	relmq__error ignored;
	bool may_lack = relmq__json_stream_is_open(&body_of(a, &room, &ignored)->members);
	free_body(&room);
	return may_lack;
}

/* Only a 2xx answer in JSON can bring `emit` or `reply`. Any other answer is judged by the part that has come. */
bool relmq__http_answer_suffices(const relmq__http_answer *a, bool interrupted)
{
	enum { NO_CONTENT = 204 };
	if (a->enough || !is_good(a) || a->status == NO_CONTENT)
		return a->status >= 200;
	return a->json ? !may_lack_members(a) : a->typed || a->in_body || !interrupted;
}

bool relmq__http_answer_is_whole(const relmq__http_answer *a, bool emits)
{
	bool is_blank = relmq__json_stream_is_blank(&a->read.members) && a->body.len == 0;
	bool has_its_end = a->in_body && (a->delimited || (is_blank && !emits));
	return has_its_end || !is_good(a) || relmq__http_answer_suffices(a, emits);
}

/* --- judging ---------------------------------------------------------------------------------- */

/* Copies `n` bytes as valid UTF-8, without trailing white space. */
static void copy_trimmed(const char *bytes, size_t n, char *out, size_t size)
{
	size_t len = 0;

	while (n > 0 && strchr("\r\n \t", bytes[n - 1]) != NULL)
		n--;

	for (size_t i = 0; i < n;) {
		size_t width = relmq__utf8_width(bytes + i, n - i);
		bool is_text = width > 0 && bytes[i] != '\0';
		const char *from = is_text ? bytes + i : "\xef\xbf\xbd"; /* U+FFFD */
		size_t add = is_text ? width : 3;
		if (len + add >= size)
			break;

		memcpy(out + len, from, add);
		len += add;
		i += is_text ? width : 1;
	}

	out[len] = '\0';
}

/* The body of a failure as JSON, or NULL. */
static json_t *parse_failure(const relmq__http_answer *a)
{
	return a->body.len > 0 ? json_loadb(a->body.data, a->body.len, JSON_ALLOW_NUL, NULL) : NULL;
}

/* Copies the member `reason` if the body is a verdict, and otherwise the body's beginning. */
static void quote_failure(const relmq__http_answer *a, char *out, size_t size)
{
	json_t *failure = parse_failure(a);
	const json_t *reason = json_object_get(failure, "reason");

	if (json_object_get(failure, "verdict") != NULL && json_is_string(reason))
		copy_trimmed(json_string_value(reason), json_string_length(reason), out, size);
	else
		copy_trimmed(a->body.data, a->body.len, out, size);
	json_decref(failure);
}

static void say(relmq_delivery *d, relmq_verdict verdict, const relmq__http_answer *a)
{
	char text[RELMQ__REASON_MAX];

	relmq__delivery_answer(d, verdict);
	quote_failure(a, text, sizeof(text));

	if (a->status >= 300 && a->status <= 399)
		relmq_delivery_reason(d, "HTTP %d: redirects are not followed, and this one leads to %s", a->status,
		    a->location[0] != '\0' ? a->location : "nowhere");
	else
		relmq_delivery_reason(d, "HTTP %d%s%s", a->status, text[0] != '\0' ? ": " : "", text);
}

/* Parses a member into *value, which stays NULL if the answer lacks that member. */
static relmq_code parse_member(const relmq__json_picked *m, json_t **value, relmq__error *err)
{
	if (m->value.failed)
		return relmq__fail(err, RELMQ_ETOOBIG, 0, "has more than 1 MiB in %s", m->name);
	if (m->value.len == 0)
		return RELMQ_OK;

	*value = json_loadb(m->value.data, m->value.len, JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL);
	return *value != NULL ? RELMQ_OK : relmq__fail(err, RELMQ_EINVAL, 0, "cannot be read: %s is invalid", m->name);
}

/* A program that was an `exec` handler may still answer with a verdict. Only the status counts here, so any verdict but
 * "done" contradicts a 2xx answer. */
static relmq_code check_verdict(const relmq__json_stream *body, relmq__error *err)
{
	json_t *verdict = NULL;
	relmq_code code = parse_member(&body->members[VERDICT], &verdict, err);
	bool agrees = verdict == NULL || json_is_null(verdict) ||
	    (json_string_length(verdict) == strlen("done") && strcasecmp(json_string_value(verdict), "done") == 0);
	json_decref(verdict);

	if (code != RELMQ_OK || agrees)
		return code;
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "has another verdict than \"done\": answer a failure with the status 500 or 422, or rename that member");
}

/* Whether the member is there, and is neither null nor an empty list. */
static bool says_something(const relmq__json_picked *m)
{
	relmq__error ignored;
	json_t *value = NULL;
	if (parse_member(m, &value, &ignored) != RELMQ_OK)
		return true;

	bool is_empty = value == NULL || json_is_null(value) || (json_is_array(value) && json_array_size(value) == 0);
	json_decref(value);
	return !is_empty;
}

static relmq_code take_members(relmq_delivery *d, const relmq__json_stream *body, relmq__error *err)
{
	if (body->fault != NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0,
		    "cannot be read at byte %zu: %s; send valid JSON in UTF-8, and if it is compressed, send Content-Encoding",
		    body->offset, body->fault);
	if (relmq__json_stream_is_open(body) && !relmq__json_stream_is_blank(body))
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "cannot be read: it ends too early, at byte %zu", body->offset);

	if (says_something(&body->members[EMITS]))
		return relmq__fail(err, RELMQ_EINVAL, 0, "has the member emits: call it emit");

	json_t *list = NULL, *reply = NULL;
	relmq_code code = check_verdict(body, err);
	if (code == RELMQ_OK)
		code = parse_member(&body->members[EMIT], &list, err);
	if (code == RELMQ_OK && d->saga.role == RELMQ__ROLE_COMMAND)
		code = parse_member(&body->members[REPLY], &reply, err);
	if (code == RELMQ_OK)
		code = relmq__participant_take_reply(d, reply, err);
	if (code == RELMQ_OK)
		code = relmq__delivery_take_emit(d, list, err);

	json_decref(list);
	json_decref(reply);
	return code;
}

/* Judges an object that is not obeyed. If it has one of relmq's members, the service has meant more than "done".
 * `need` says how to send such a member. */
static relmq_code check_unobeyed(
    const relmq_delivery *d, const relmq__json_stream *body, const char *need, relmq__error *err)
{
	bool has_reply = d->saga.role == RELMQ__ROLE_COMMAND && says_something(&body->members[REPLY]);
	if (has_reply || says_something(&body->members[EMIT]) || says_something(&body->members[EMITS]))
		return relmq__fail(err, RELMQ_EINVAL, 0, "has an emit or a reply, which needs %s", need);
	return check_verdict(body, err);
}

/* A framework encodes JSON a second time if it gets that as text, and some put a single result into an array. */
static relmq_code check_wrapped(const relmq_delivery *d, const relmq__http_body *body, relmq__error *err)
{
	const relmq__buf *wrapper = &body->wrapper;
	if (wrapper->failed && body->first == '"' && body->head[0] == '{')
		return relmq__fail(
		    err, RELMQ_ETOOBIG, 0, "is an object inside a string of over 1 MiB: send the plain object");
	if (wrapper->len == 0)
		return RELMQ_OK;

	relmq__json_stream inner = unread.members;
	if (wrapper->data[0] == '[') {
		relmq__json_stream_read(&inner, wrapper->data + 1, wrapper->len - 1);
	} else {
		json_t *text = json_loadb(wrapper->data, wrapper->len, JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL);
		relmq__json_stream_read(&inner, json_string_value(text), json_string_length(text));
		json_decref(text);
	}

	relmq_code code = check_unobeyed(d, &inner, "to be in a plain object, not inside a string or an array", err);
	relmq__json_stream_free(&inner);
	return code;
}

/* Gives a 2xx answer its verdict. */
static void read_body(relmq_delivery *d, const relmq__http_answer *a)
{
	relmq__error err;
	relmq__http_body room;
	const relmq__http_body *body = body_of(a, &room, &err);

	relmq_code code = err.code;
	if (!a->json) /* many frameworks send JSON as text/plain or text/html unless they are told otherwise */
		code = check_unobeyed(d, &body->members, "Content-Type: application/json", &err);
	else if (code == RELMQ_OK)
		code = take_members(d, &body->members, &err);
	if (code == RELMQ_OK)
		code = check_wrapped(d, body, &err);

	/* The server may have done its work, but the messages to emit may be incomplete. Repeating the request is better
	 * than losing them, unless the next answer would be as large. */
	if (code != RELMQ_OK) {
		relmq__delivery_answer(d, code == RELMQ_ETOOBIG ? RELMQ_REJECT : RELMQ_RETRY);
		relmq_delivery_reason(d, "HTTP %d, but its JSON %s", a->status, err.text);
	} else if (strcasecmp(body->head, "retry") == 0 || strcasecmp(body->head, "reject") == 0) {
		relmq__delivery_answer(d, RELMQ_RETRY);
		relmq_delivery_reason(d,
		    "HTTP %d, but its body says \"%s\": answer a failure with the status 500 or 422", a->status,
		    body->head);
	} else {
		relmq__delivery_answer(d, RELMQ_DONE);
	}

	free_body(&room);
}

/* Every request has an Idempotency-Key, so 409 says that an earlier request with this key is still running.
 * 422, which says that the key was used for another payload, is final. */
static bool is_final_refusal(int status)
{
	enum { REQUEST_TIMEOUT = 408, CONFLICT = 409, TOO_EARLY = 425, TOO_MANY_REQUESTS = 429 };
	return status >= 400 && status <= 499 && status != REQUEST_TIMEOUT && status != CONFLICT &&
	    status != TOO_EARLY && status != TOO_MANY_REQUESTS;
}

void relmq__http_answer_apply(const relmq__http_answer *a, relmq_delivery *d)
{
	int status = d->traced.http_status = a->status;
	if (is_good(a) && !a->typed && !a->in_body) { /* libcurl reads nothing behind a malformed header */
		relmq__delivery_answer(d, RELMQ_RETRY);
		relmq_delivery_reason(
		    d, "HTTP %d, but a malformed header hides any emit or reply; fix that header", status);
	} else if (is_good(a)) {
		read_body(d, a);
	} else if (is_final_refusal(status)) {
		say(d, RELMQ_REJECT, a);
	} else {
		say(d, RELMQ_RETRY, a);
		d->handler.retry_after_ms = a->retry_after_ms;
	}
}

/* --- the handler's own verdict ---------------------------------------------------------------- */

/* The members `verdict` and `inbox_id` of a 2xx answer as an object, or NULL. */
static json_t *parse_success(const relmq__http_answer *a)
{
	relmq__error ignored;
	relmq__http_body room;
	const relmq__json_picked *members = body_of(a, &room, &ignored)->members.members;

	json_t *verdict = NULL, *id = NULL;
	(void) parse_member(&members[VERDICT], &verdict, &ignored);
	(void) parse_member(&members[INBOX_ID], &id, &ignored);
	free_body(&room);
	return json_pack("{so?so?}", "verdict", verdict, "inbox_id", id);
}

static bool has_text(const json_t *object, const char *name, const char *text)
{
	const json_t *value = json_object_get(object, name);
	return json_is_string(value) && json_string_length(value) == strlen(text) &&
	    strcmp(json_string_value(value), text) == 0;
}

bool relmq__http_answer_has_verdict(const relmq__http_answer *a, const relmq_delivery *d, const char *verdict)
{
	char id[RELMQ__INBOX_TEXT_SIZE];
	amqp_bytes_t raw = relmq__delivery_idempotency_key(d);
	if (!relmq__inbox_handler_id(id, raw.bytes, raw.len))
		return false;

	json_t *said = is_good(a) ? parse_success(a) : parse_failure(a);
	bool has_it = has_text(said, "verdict", verdict) && has_text(said, "inbox_id", id);
	json_decref(said);
	return has_it;
}

/* These statuses never park a message at once, whoever has sent them. */
static bool concerns_caller_or_route(int status)
{
	enum { UNAUTHORIZED = 401, FORBIDDEN = 403, NOT_FOUND = 404, PROXY_UNAUTHORIZED = 407 };
	return status == UNAUTHORIZED || status == FORBIDDEN || status == NOT_FOUND || status == PROXY_UNAUTHORIZED;
}

bool relmq__http_answer_distrust(const relmq__http_answer *a, relmq_delivery *d)
{
	const char *verdict = is_good(a) ? "done" : "reject";
	bool parks = is_final_refusal(a->status) && !concerns_caller_or_route(a->status);
	if ((!is_good(a) && !parks) || relmq__http_answer_has_verdict(a, d, verdict))
		return false;

	char text[RELMQ__HTTP_QUOTED_MAX];
	if (is_good(a)) {
		relmq__error ignored;
		relmq__http_body room;
		const relmq__http_body *body = body_of(a, &room, &ignored);
		copy_trimmed(body->quoted, body->quoted_len, text, sizeof(text));
		free_body(&room);
	} else {
		quote_failure(a, text, sizeof(text));
	}

	d->traced.http_status = a->status;
	relmq__delivery_answer(d, RELMQ_RETRY);
	relmq_delivery_reason(d,
	    "HTTP %d without the verdict \"%s\" and this message's inbox_id: look for a broken deploy, a wrong url, a "
	    "proxy's own answer or an outdated wrapper; for a service without a wrapper, remove the key verdict; "
	    "the body is%s%s",
	    a->status, verdict, text[0] != '\0' ? ": " : " empty", text);
	return true;
}
