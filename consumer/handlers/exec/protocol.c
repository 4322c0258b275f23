/* consumer/handlers/exec/protocol.c - writes and reads the pipes, and keeps count of the open calls. */
#include "consumer/handlers/exec/protocol.h"

#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/code_span.h"
#include "base/fit.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/redact.h"
#include "base/utf8.h"

enum {
	AHEAD_BYTES = 1 << 16, /* of input lines prepared at once; the pipe holds at least as much */
	READ_BYTES = 1 << 16,
	LINE_MAX_BYTES = 32 << 20, /* of one answer line: enough to emit 16 MiB as base64 */
	KEEP_BYTES = 1 << 20,      /* of memory that an empty buffer keeps */
	SLOW_MS = 1000,            /* the child should answer all open calls within this time */
	QUOTED = 60,               /* bytes of a bad answer that are quoted */
};

void relmq__protocol_init(relmq__protocol *protocol, relmq__calls *calls)
{
	memset(protocol, 0, sizeof(*protocol));
	protocol->calls = calls;
	protocol->window = calls->breaker->concurrency > 0 ? calls->breaker->concurrency : 1;
	protocol->in.max = LINE_MAX_BYTES;
}

void relmq__protocol_free(relmq__protocol *protocol)
{
	relmq__buf_free(&protocol->out);
	relmq__buf_free(&protocol->in);
}

void relmq__protocol_open(relmq__protocol *protocol, int to, int from)
{
	relmq__buf_trim(&protocol->out, KEEP_BYTES);
	relmq__buf_trim(&protocol->in, KEEP_BYTES);

	*protocol = (relmq__protocol){ .calls = protocol->calls,
		.window = protocol->window,
		.out = protocol->out,
		.in = protocol->in,
		.to = to,
		.from = from };
}

static bool fault(relmq__protocol *protocol, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static bool fault(relmq__protocol *protocol, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	(void) relmq__fit_vtext(protocol->fault, sizeof(protocol->fault), fmt, args);
	va_end(args);
	return false;
}

/* Like fault(), and quotes the beginning of the child's output. */
static bool fault_quoting(relmq__protocol *protocol, const char *what, const char *text, size_t len)
{
	char begin[2 * QUOTED], escaped[4 * QUOTED + 8];
	size_t n = len < sizeof(begin) ? len : sizeof(begin) - 1;
	for (size_t i = 0; i < n; i++)
		begin[i] = text[i] != '\0' ? text[i] : '?';
	begin[n] = '\0';

	relmq__redact(begin)[QUOTED] = '\0';
	relmq__log_escape(begin, escaped, sizeof(escaped));
	return fault(protocol, "%s: %.150s%s", what, escaped, QUOTED < len ? "..." : "");
}

/* --- answers ---------------------------------------------------------------------------------- */

/* The open call with this id, or NULL. The search starts at the oldest call, which is the usual match. */
static relmq_delivery *find(const relmq__protocol *protocol, const json_t *id)
{
	relmq_delivery *d = json_is_string(id) ? TAILQ_FIRST(&protocol->calls->open) : NULL;
	while (d != NULL &&
	    (d->call.with != protocol || !relmq__delivery_json_is(d, json_string_value(id), json_string_length(id))))
		d = TAILQ_NEXT(d, call.link);
	return d;
}

/* Adapts the window to what the child answers within SLOW_MS. The window doubles with each round of timely answers,
 * and is halved once for all the answers that were late together. */
static void adapt_window(relmq__protocol *protocol, const relmq_delivery *d)
{
	if (protocol->calls->breaker->concurrency > 0)
		return;

	if (protocol->heard_ms - d->call.begun_ms < SLOW_MS) {
		protocol->window += protocol->window < protocol->calls->count;
	} else if (d->call.begun_ms >= protocol->shrunk_ms) {
		protocol->window = (protocol->window + 1) / 2;
		protocol->shrunk_ms = protocol->heard_ms;
	}
}

static void end(relmq__protocol *protocol, relmq_delivery *d, relmq__call_end how)
{
	protocol->open--;
	relmq__calls_end(protocol->calls, d, how);
}

static bool take_answer(relmq__protocol *protocol, const char *line, size_t len)
{
	json_error_t why;
	size_t bom = relmq__utf8_bom(line, len);
	json_t *answer = json_loadb(line + bom, len - bom, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &why);
	const json_t *id = json_object_get(answer, "id");
	uint64_t hash = json_is_string(id) ? relmq__hash(json_string_value(id), json_string_length(id)) : 0;
	relmq_delivery *d = find(protocol, id);
	bool ok = true;

	protocol->heard_ms = protocol->calls->now_ms;
	if (!json_is_object(answer)) {
		ok = fault_quoting(protocol, "wrote what is no answer", line, len);
		size_t used = strlen(protocol->fault);
		if (answer == NULL && len > QUOTED) /* the quoted part may look right */
			(void) snprintf(protocol->fault + used, sizeof(protocol->fault) - used,
			    " (invalid JSON at byte %d)", why.position);
	} else if (d != NULL) {
		relmq__answer_apply(d, answer);
		relmq__code_unmark_commands(d->reason);
		protocol->retries = d->verdict == RELMQ_DONE ? 0 : protocol->retries + (d->verdict == RELMQ_RETRY);
		protocol->has_done = protocol->has_done || d->verdict == RELMQ_DONE;
		adapt_window(protocol, d);
		end(protocol, d, RELMQ__CALL_ANSWERED);
	} else if (protocol->abandoned > 0) {
		protocol->abandoned--;
	} else if (hash != 0 && hash == protocol->last_id) {
		ok = fault_quoting(protocol, "answered twice for a message", line, len);
	} else {
		ok = fault_quoting(protocol, "answered for a message that it was not given", line, len);
	}

	protocol->last_id = hash;
	json_decref(answer);
	return ok;
}

/* Returns the first byte that is neither blank nor of a byte order mark, or NUL. */
static char first_of(const char *line)
{
	return line[strspn(line, " \t\r\xef\xbb\xbf")];
}

/* Takes all complete lines. The remainder must be blank or the beginning of a JSON object. */
static bool take_lines(relmq__protocol *protocol)
{
	relmq__buf *b = &protocol->in;
	size_t start = 0;
	bool ok = true;
	while (ok) {
		char *end = memchr(b->data + protocol->searched, '\n', b->len - protocol->searched);
		if (end == NULL)
			break;

		*end = '\0';
		size_t len = (size_t) (end - b->data) - start;
		if (first_of(b->data + start) != '\0')
			ok = take_answer(protocol, b->data + start, len);
		start += len + 1;
		protocol->searched = start;
	}

	if (start > 0)
		memmove(b->data, b->data + start, b->len - start + 1);
	b->len -= start;
	protocol->searched = b->len;

	if (ok && first_of(b->data) != '\0' && first_of(b->data) != '{')
		return fault_quoting(protocol, "wrote what is no answer", b->data, b->len);

	if (b->len == 0)
		relmq__buf_trim(b, KEEP_BYTES);
	return ok;
}

/* Reads once from the child's stdout, so that the worker can renew its leases between the parts of a long answer. */
static bool read_output(relmq__protocol *protocol)
{
	char *at = relmq__buf_reserve(&protocol->in, READ_BYTES);
	protocol->said_too_much = at == NULL && protocol->in.len + READ_BYTES >= LINE_MAX_BYTES;
	if (at == NULL)
		return fault(protocol, "wrote a line of more than %d MiB", LINE_MAX_BYTES >> 20);

	ssize_t n = read(protocol->from, at, READ_BYTES);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return true;
	if (n < 0)
		return fault(protocol, "cannot be read from");

	protocol->silent = n == 0;
	protocol->in.len += (size_t) n;
	protocol->in.data[protocol->in.len] = '\0';
	return n == 0 ? fault(protocol, "%s", "") : take_lines(protocol);
}

/* --- messages --------------------------------------------------------------------------------- */

bool relmq__protocol_has_room(const relmq__protocol *protocol)
{
	return protocol->open == 0 ||
	    (protocol->open < protocol->window && protocol->out.len < AHEAD_BYTES && !protocol->stdin_closed);
}

void relmq__protocol_begin(relmq__protocol *protocol, relmq_delivery *d)
{
	size_t before = protocol->out.len;

	d->call.with = protocol;
	d->call.begun_at = protocol->made;
	if (protocol->open == 0)
		protocol->heard_ms = d->call.begun_ms; /* no answer was due until now */
	protocol->open++;

	relmq__delivery_json(&protocol->out, d);
	if (protocol->calls->bodies != NULL)
		relmq__bodies_store(protocol->calls->bodies, d);

	if (!protocol->out.failed) {
		protocol->made += protocol->out.len - before;
		return;
	}

	protocol->out.failed = false;
	protocol->out.len = before;
	relmq_delivery_reason(d, "the message is too large for one line of JSON");
	relmq__delivery_answer(d, RELMQ_RETRY);
	end(protocol, d, RELMQ__CALL_BAD_MESSAGE);
}

/* Writes to the child's stdin. A failed write is not yet a fault: a child that has stopped reading may still answer. */
static void write_input(relmq__protocol *protocol)
{
	if (protocol->written == protocol->out.len)
		return;

	ssize_t n = write(protocol->to, protocol->out.data + protocol->written, protocol->out.len - protocol->written);
	protocol->stdin_closed = n < 0 && errno != EAGAIN && errno != EINTR;
	if (n > 0) {
		protocol->written += (size_t) n;
		protocol->given += (size_t) n;
	}

	if (protocol->stdin_closed || protocol->written == protocol->out.len) {
		relmq__buf_trim(&protocol->out, KEEP_BYTES);
		protocol->written = 0;
	}
}

/* --- advancing, and time-outs ----------------------------------------------------------------- */

static int64_t time_left_ms(const relmq__protocol *protocol)
{
	return protocol->heard_ms + protocol->calls->queue->handler_timeout_ms - protocol->calls->now_ms;
}

static bool fault_late(relmq__protocol *protocol)
{
	char what[100];
	bool half = protocol->in.len > 0;
	(void) relmq__fit_text(what, sizeof(what), "gave no answer within %lld ms%s",
	    (long long) protocol->calls->queue->handler_timeout_ms, half ? ", but the beginning of one" : "");
	return half ? fault_quoting(protocol, what, protocol->in.data, protocol->in.len) : fault(protocol, "%s", what);
}

static bool is_asked_for(relmq__protocol *protocol)
{
	return protocol->open + protocol->abandoned > 0 || protocol->in.len == 0 ||
	    first_of(protocol->in.data) == '\0' ||
	    fault_quoting(protocol, "wrote while no message was in flight", protocol->in.data, protocol->in.len);
}

bool relmq__protocol_is_quiet(relmq__protocol *protocol)
{
	if (!read_output(protocol))
		return false;
	return is_asked_for(protocol);
}

bool relmq__protocol_advance(relmq__protocol *protocol)
{
	write_input(protocol);
	if (!relmq__protocol_is_quiet(protocol))
		return false;

	if (protocol->open > 0 && time_left_ms(protocol) <= 0)
		return fault_late(protocol);
	return true;
}

bool relmq__protocol_abandon(relmq__protocol *protocol, relmq_delivery *d)
{
	int64_t timeout_ms = protocol->calls->queue->handler_timeout_ms;
	if (time_left_ms(protocol) < timeout_ms / 2)
		return fault_late(protocol);
	if (protocol->abandoned == protocol->window)
		return fault(protocol, "left %zu messages unanswered", protocol->abandoned + 1);

	protocol->abandoned++;
	relmq_delivery_reason(d, "the handler gave no answer within %lld ms", (long long) timeout_ms);
	relmq__delivery_answer(d, RELMQ_RETRY);
	end(protocol, d, RELMQ__CALL_TIMED_OUT);
	return true;
}

int64_t relmq__protocol_watch(const relmq__protocol *protocol, struct pollfd *fds, size_t *count)
{
	fds[(*count)++] = (struct pollfd){ .fd = protocol->from, .events = POLLIN };
	if (protocol->written < protocol->out.len)
		fds[(*count)++] = (struct pollfd){ .fd = protocol->to, .events = POLLOUT };
	return time_left_ms(protocol);
}
