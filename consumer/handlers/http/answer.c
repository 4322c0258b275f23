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

enum {
	HEADERS_MAX = 256 << 10,
	DRAIN_MAX = 64 << 10, /* of an unneeded body: discarding this many bytes is cheaper than a new connection */
	KEPT_MAX = 4 << 10    /* of the body's buffer, kept between two answers */
};

void relmq__http_answer_reset(relmq__http_answer *a)
{
	relmq__buf body = a->body;
	relmq__buf_trim(&body, KEPT_MAX);
	relmq__http_members_free(&a->members);
	*a = (relmq__http_answer){ .body = body };
}

void relmq__http_answer_free(relmq__http_answer *a)
{
	relmq__buf_free(&a->body);
	relmq__http_members_free(&a->members);
}

/* --- reading ---------------------------------------------------------------------------------- */

static bool is_good(const relmq__http_answer *a)
{
	return a->status >= 200 && a->status <= 299;
}

static bool is_json(const char *type)
{
	static const char json[] = "application/json";
	size_t len = sizeof(json) - 1;
	return strncasecmp(type, json, len) == 0 && strchr(";, \t", type[len]) != NULL; /* or the final NUL */
}

/* A new status line replaces any interim answer (1xx). */
static void begin(relmq__http_answer *a, const char *line)
{
	const char *space = strchr(line, ' ');
	a->status = space != NULL ? (int) strtol(space, NULL, 10) : 0;
	a->typed = a->json = a->deflated = a->other_compression = false;
	a->delimited = strncmp(line, "HTTP/1", strlen("HTTP/1")) != 0;
	a->retry_after_ms = 0;
	a->location[0] = '\0';
}

static void take_header(relmq__http_answer *a, const char *name, const char *value)
{
	if (strcasecmp(name, "Content-Type") == 0) {
		a->typed = true;
		a->json = a->json || is_json(value);
	} else if (strcasecmp(name, "Content-Encoding") == 0) {
		a->deflated = a->deflated || strcasestr(value, "gzip") != NULL || strcasestr(value, "deflate") != NULL;
		a->other_compression =
		    a->other_compression || strcasecmp(value, "br") == 0 || strcasecmp(value, "zstd") == 0;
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

bool relmq__http_answer_body(relmq__http_answer *a, const char *bytes, size_t n)
{
	size_t room = is_good(a) ? 0 : RELMQ__REASON_MAX - a->body.len;
	relmq__buf_add(&a->body, bytes, relmq__min(n, room));
	a->body_bytes += n;

	if (is_good(a) && a->json)
		a->enough = !relmq__http_members_read(&a->members, bytes, n, a->deflated && !a->decompressed);
	else
		a->enough = a->body_bytes > DRAIN_MAX;
	return !a->enough;
}

/* Only a 2xx answer in JSON can hold `emit` or `reply`. For any other answer, the status is enough. */
bool relmq__http_answer_suffices(const relmq__http_answer *a, bool interrupted)
{
	enum { NO_CONTENT = 204 };
	if (a->enough || !is_good(a) || a->status == NO_CONTENT)
		return a->status >= 200;
	return a->json ? !relmq__http_members_may_follow(&a->members) : a->typed || a->in_body || !interrupted;
}

bool relmq__http_answer_is_whole(const relmq__http_answer *a, bool emits)
{
	bool has_its_end = a->in_body && (a->delimited || (a->members.first == '\0' && !emits));
	return has_its_end || !is_good(a) || relmq__http_answer_suffices(a, emits);
}

/* --- judging ---------------------------------------------------------------------------------- */

/* Copies the body as valid UTF-8, without trailing white space. */
static void copy_trimmed(const relmq__buf *body, char *out, size_t size)
{
	size_t len = 0, n = body->len;

	while (n > 0 && strchr("\r\n \t", body->data[n - 1]) != NULL)
		n--;

	for (size_t i = 0; i < n;) {
		size_t width = relmq__utf8_width(body->data + i, n - i);
		bool is_text = width > 0 && body->data[i] != '\0';
		const char *from = is_text ? body->data + i : "\xef\xbf\xbd"; /* U+FFFD */
		size_t add = is_text ? width : 3;
		if (len + add >= size)
			break;

		memcpy(out + len, from, add);
		len += add;
		i += is_text ? width : 1;
	}

	out[len] = '\0';
}

static void say(relmq_delivery *d, relmq_verdict verdict, const relmq__http_answer *a)
{
	char text[RELMQ__REASON_MAX];

	relmq__delivery_answer(d, verdict);
	copy_trimmed(&a->body, text, sizeof(text));

	if (a->status >= 300 && a->status <= 399)
		relmq_delivery_reason(d, "HTTP %d: redirects are not followed, and this one leads to %s", a->status,
		    a->location[0] != '\0' ? a->location : "nowhere");
	else
		relmq_delivery_reason(d, "HTTP %d%s%s", a->status, text[0] != '\0' ? ": " : "", text);
}

/* The server has done its work, but the messages to emit may be incomplete. Repeating the request is better than
 * losing them. */
static void retry_incomplete(relmq_delivery *d, const relmq__http_answer *a, const char *why)
{
	relmq__delivery_answer(d, RELMQ_RETRY);
	relmq_delivery_reason(d, "HTTP %d, but its JSON %s", a->status, why);
}

/* Parses `emit` or `reply` into *value. Returns NULL, or what is wrong. */
static const char *parse_member(const relmq__http_member *m, json_t **value)
{
	if (m->value.failed)
		return "has an emit or a reply of more than 1 MiB";
	if (m->value.len > 0)
		*value = json_loadb(m->value.data, m->value.len, JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL);
	return m->unplaced || (m->value.len > 0 && *value == NULL) ? "cannot be read" : NULL;
}

static const char *why_unread(const relmq__http_answer *a)
{
	const relmq__http_members *m = &a->members;
	if (a->other_compression && !a->decompressed && a->body_bytes > 0 && (m->first != '{' || m->depth > 0))
		return "is compressed, though the request did not allow that";
	if (!a->enough || !relmq__http_members_may_follow(m))
		return NULL;
	return m->damaged ? "cannot be decompressed" : "is longer than 64 MiB";
}

static void read_json(relmq_delivery *d, const relmq__http_answer *a)
{
	relmq_error err = RELMQ_ERROR_INIT;
	json_t *list = NULL, *reply = NULL;

	const char *wrong = why_unread(a);
	if (wrong == NULL)
		wrong = parse_member(&a->members.of[RELMQ__MEMBER_EMIT], &list);
	if (wrong == NULL && d->saga.role == RELMQ__ROLE_COMMAND)
		wrong = parse_member(&a->members.of[RELMQ__MEMBER_REPLY], &reply);

	if (wrong != NULL)
		retry_incomplete(d, a, wrong);
	else if (relmq__participant_take_reply(d, reply, &err) != RELMQ_OK ||
	    relmq__delivery_take_emit(d, list, &err) != RELMQ_OK)
		retry_incomplete(d, a, err.text);

	json_decref(list);
	json_decref(reply);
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
	if (is_good(a)) {
		relmq__delivery_answer(d, RELMQ_DONE);
		if (a->json)
			read_json(d, a);
	} else if (is_final_refusal(status)) {
		say(d, RELMQ_REJECT, a);
	} else {
		say(d, RELMQ_RETRY, a);
		d->handler.retry_after_ms = a->retry_after_ms;
	}
}
