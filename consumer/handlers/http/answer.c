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
#include "json/path.h"
#include "json/text.h"

enum {
	HEADERS_MAX = 256 << 10,
	JSON_MAX = 64 << 20,
	NO_JSON_MAX = 1 << 20, /* of a body that claims to be JSON, and begins otherwise */
	BLANKS_MAX = 256,      /* searched for that beginning */
	MEMBER_MAX = 1 << 20,  /* of `emit` or `reply` */
	DRAIN_MAX = 64 << 10,  /* of an unneeded body: discarding this many bytes is cheaper than a new connection */
	KEPT_MAX = 4 << 10     /* of the body's buffer, kept between two answers */
};

void relmq__http_answer_reset(relmq__http_answer *a)
{
	relmq__buf body = a->body;
	relmq__buf_trim(&body, KEPT_MAX);
	*a = (relmq__http_answer){ .body = body };
}

void relmq__http_answer_free(relmq__http_answer *a)
{
	relmq__buf_free(&a->body);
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
	a->typed = a->json = false;
	a->delimited = strncmp(line, "HTTP/1", strlen("HTTP/1")) != 0;
	a->retry_after_ms = 0;
	a->location[0] = a->encoding[0] = '\0';
}

static void take_header(relmq__http_answer *a, const char *name, const char *value)
{
	if (strcasecmp(name, "Content-Type") == 0) {
		a->typed = true;
		a->json = a->json || is_json(value);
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

/* Behind a byte order mark and blanks. */
static const char *first_byte(const char *text, size_t len)
{
	return relmq__json_skip_blanks(text + relmq__utf8_bom(text, len), text + len);
}

/* Whether the body so far is plain text that begins no object and no array. */
static bool begins_otherwise(const relmq__http_answer *a)
{
	amqp_bytes_t encodings = amqp_cstring_bytes(a->encoding);
	if (a->body.len == 0 || relmq__encoding_next(&encodings) != NULL)
		return false;
	return strchr("{[ \t\r\n", *first_byte(a->body.data, relmq__min(a->body.len, BLANKS_MAX))) == NULL;
}

bool relmq__http_answer_body(relmq__http_answer *a, const char *bytes, size_t n)
{
	bool is_read = is_good(a) && a->json;
	size_t kept_max = is_good(a) ? 0 : RELMQ__REASON_MAX;
	if (is_read)
		kept_max = JSON_MAX;

	relmq__buf_add(&a->body, bytes, relmq__min(n, kept_max - a->body.len));
	a->body_bytes += n;
	if (is_read)
		a->enough = a->body_bytes > JSON_MAX || (a->body_bytes > NO_JSON_MAX && begins_otherwise(a));
	else
		a->enough = a->body_bytes > DRAIN_MAX;
	return !a->enough;
}

/* The body of a 2xx answer in JSON, decompressed into `room` if need be, from its first byte that is neither a byte
 * order mark nor a blank. Returns NULL, or what is wrong with the body. */
static const char *json_text(const relmq__http_answer *a, relmq__buf *room, amqp_bytes_t *text)
{
	*text = (amqp_bytes_t){ a->body.len, a->body.data };
	if (a->body_bytes > JSON_MAX)
		return "is longer than 64 MiB";
	if (a->body.failed)
		return "does not fit into memory";
	if (text->len == 0)
		return NULL;

	const char *wrong = relmq__decompress(amqp_cstring_bytes(a->encoding), text, room);
	const char *first = first_byte(text->bytes, text->len);
	*text = (amqp_bytes_t){ text->len - (size_t) (first - (const char *) text->bytes), (char *) first };
	return wrong;
}

/* Whether the bytes that have not come could hold `emit` or `reply`. */
static bool may_lack_members(const relmq__http_answer *a)
{
	relmq__buf room = {};
	amqp_bytes_t text;

	bool may_lack = json_text(a, &room, &text) != NULL || text.len == 0;
	if (!may_lack && *(const char *) text.bytes == '{')
		may_lack = !relmq__json_is_closed(text.bytes, text.len);
	relmq__buf_free(&room);
	return may_lack;
}

/* Only a 2xx answer in JSON can hold `emit` or `reply`. For any other answer, the status is enough. */
bool relmq__http_answer_suffices(const relmq__http_answer *a, bool interrupted)
{
	enum { NO_CONTENT = 204 };
	if (a->enough || !is_good(a) || a->status == NO_CONTENT)
		return a->status >= 200;
	return a->json ? !may_lack_members(a) : a->typed || a->in_body || !interrupted;
}

bool relmq__http_answer_is_whole(const relmq__http_answer *a, bool emits)
{
	const char *body = a->body.len > 0 ? a->body.data : "";
	bool is_blank = strspn(body, " \t\r\n") == a->body.len;
	bool has_its_end = a->in_body && (a->delimited || (is_blank && !emits));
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

/* Parses the member `emit` or `reply` into *value, if the body has it. The rest of a body belongs to the service, and
 * its 2xx holds even if that is no JSON. So only a body that could have the member must be valid: one in which the name
 * occurs, and one that is no text, in which the name could hide. */
static relmq_code read_member(amqp_bytes_t text, const char *name, json_t **value, relmq__error *err)
{
	char quoted[16], why[80];
	size_t quoted_len = (size_t) snprintf(quoted, sizeof(quoted), "\"%s\"", name);
	if (text.len == 0)
		return RELMQ_OK;
	if (memchr(text.bytes, '\0', text.len) != NULL)
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "is no UTF-8 text: if it is compressed, send Content-Encoding");
	if (memmem(text.bytes, text.len, quoted, quoted_len) == NULL)
		return RELMQ_OK;
	if (!relmq__json_check(text.bytes, text.len, why, sizeof(why)))
		return relmq__fail(err, RELMQ_EINVAL, 0, "cannot be read: %s", why);

	relmq__json_value member =
	    relmq__json_find(text.bytes, text.len, &(relmq__json_step){ name, strlen(name), 0 }, 1);
	if (member.kind == RELMQ__JSON_MISSING)
		return RELMQ_OK;
	if (member.kind == RELMQ__JSON_TWICE)
		return relmq__fail(err, RELMQ_EINVAL, 0, "has the member %s twice", name);
	if (member.len > MEMBER_MAX)
		return relmq__fail(err, RELMQ_EINVAL, 0, "has an emit or a reply of more than 1 MiB");

	size_t quote = member.kind == RELMQ__JSON_STRING;
	*value = json_loadb(member.text - quote, member.len + 2 * quote, JSON_ALLOW_NUL | JSON_DECODE_ANY, NULL);
	return *value != NULL ? RELMQ_OK : relmq__fail(err, RELMQ_EINVAL, 0, "cannot be read in its member %s", name);
}

static void read_json(relmq_delivery *d, const relmq__http_answer *a)
{
	relmq__error err;
	relmq__buf room = {};
	amqp_bytes_t text;
	json_t *list = NULL, *reply = NULL;

	const char *wrong = json_text(a, &room, &text);
	relmq_code code = wrong == NULL ? RELMQ_OK : relmq__fail(&err, RELMQ_EINVAL, 0, "%s", wrong);
	if (code == RELMQ_OK)
		code = read_member(text, "emit", &list, &err);
	if (code == RELMQ_OK && d->saga.role == RELMQ__ROLE_COMMAND)
		code = read_member(text, "reply", &reply, &err);
	if (code == RELMQ_OK)
		code = relmq__participant_take_reply(d, reply, &err);
	if (code == RELMQ_OK)
		code = relmq__delivery_take_emit(d, list, &err);

	/* The server has done its work, but the messages to emit may be incomplete. Repeating the request is better than
	 * losing them. */
	if (code != RELMQ_OK) {
		relmq__delivery_answer(d, RELMQ_RETRY);
		relmq_delivery_reason(d, "HTTP %d, but its JSON %s", a->status, err.text);
	}

	json_decref(list);
	json_decref(reply);
	relmq__buf_free(&room);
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
