/* consumer/handlers/exec/protocol.c - writes and reads the pipes, and keeps count of the open calls. */
#include "consumer/handlers/exec/protocol.h"

#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/hash.h"
#include "base/log.h"
#include "base/redact.h"

enum {
	AHEAD_BYTES = 1 << 16, /* of input lines prepared at once; the pipe holds at least as much */
	READ_BYTES = 1 << 16,
	LINE_MAX_BYTES = 32 << 20, /* of one answer line: enough to emit 16 MiB as base64 */
	KEEP_BYTES = 1 << 20,      /* of memory that an empty buffer keeps */
	SLOW_MS = 1000,            /* the child should answer all open calls within this time */
	QUOTED = 60,               /* bytes of a bad answer that are quoted */
};

void relmq__protocol_init(relmq__protocol *t, relmq__calls *calls)
{
	memset(t, 0, sizeof(*t));
	t->calls = calls;
	t->window = calls->breaker->concurrency > 0 ? calls->breaker->concurrency : 1;
	t->in.max = LINE_MAX_BYTES;
}

void relmq__protocol_free(relmq__protocol *t)
{
	relmq__buf_free(&t->out);
	relmq__buf_free(&t->in);
}

void relmq__protocol_open(relmq__protocol *t, int to, int from)
{
	relmq__buf_trim(&t->out, KEEP_BYTES);
	relmq__buf_trim(&t->in, KEEP_BYTES);
	*t = (relmq__protocol){
		.calls = t->calls, .window = t->window, .out = t->out, .in = t->in, .to = to, .from = from
	};
}

static bool fault(relmq__protocol *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static bool fault(relmq__protocol *t, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	(void) vsnprintf(t->fault, sizeof(t->fault), fmt, args);
	va_end(args);
	return false;
}

/* Like fault(), and quotes the beginning of the child's output. */
static bool fault_quoting(relmq__protocol *t, const char *what, const char *text, size_t len)
{
	char begin[2 * QUOTED], escaped[4 * QUOTED + 8];
	size_t n = len < sizeof(begin) ? len : sizeof(begin) - 1;
	for (size_t i = 0; i < n; i++)
		begin[i] = text[i] != '\0' ? text[i] : '?';
	begin[n] = '\0';
	relmq__redact(begin)[QUOTED] = '\0';
	relmq__log_escape(begin, escaped, sizeof(escaped));
	return fault(t, "%s: %.150s%s", what, escaped, QUOTED < len ? "..." : "");
}

/* --- answers ---------------------------------------------------------------------------------- */

/* The open call with this id, or NULL. The search starts at the oldest call, which is the usual match. */
static relmq_delivery *find(const relmq__protocol *t, const json_t *id)
{
	relmq_delivery *d = json_is_string(id) ? TAILQ_FIRST(&t->calls->open) : NULL;
	while (d != NULL &&
	    (d->call.with != t || !relmq__delivery_json_is(d, json_string_value(id), json_string_length(id))))
		d = TAILQ_NEXT(d, call.link);
	return d;
}

/* Adapts the window to what the child answers within SLOW_MS. The window doubles with each round of timely answers,
 * and is halved once for all the answers that were late together. */
static void adapt_window(relmq__protocol *t, const relmq_delivery *d)
{
	if (t->calls->breaker->concurrency > 0)
		return;
	if (t->heard_ms - d->call.begun_ms < SLOW_MS) {
		t->window += t->window < t->calls->count;
	} else if (d->call.begun_ms >= t->shrunk_ms) {
		t->window = (t->window + 1) / 2;
		t->shrunk_ms = t->heard_ms;
	}
}

static void end(relmq__protocol *t, relmq_delivery *d, relmq__call_end how)
{
	t->open--;
	relmq__calls_end(t->calls, d, how);
}

static bool take_answer(relmq__protocol *t, const char *line, size_t len)
{
	json_error_t why;
	json_t *answer = json_loadb(line, len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &why);
	const json_t *id = json_object_get(answer, "id");
	uint64_t hash = json_is_string(id) ? relmq__hash(json_string_value(id), json_string_length(id)) : 0;
	relmq_delivery *d = find(t, id);
	bool ok = true;
	t->heard_ms = t->calls->now_ms;
	if (!json_is_object(answer)) {
		ok = fault_quoting(t, "wrote what is no answer", line, len);
		size_t used = strlen(t->fault);
		if (answer == NULL && len > QUOTED) /* the quoted part may look right */
			(void) snprintf(
			    t->fault + used, sizeof(t->fault) - used, " (invalid JSON at byte %d)", why.position);
	} else if (d != NULL) {
		relmq__answer_apply(d, answer);
		t->retries = d->verdict == RELMQ_DONE ? 0 : t->retries + (d->verdict == RELMQ_RETRY);
		adapt_window(t, d);
		end(t, d, RELMQ__CALL_ANSWERED);
	} else if (t->abandoned > 0) {
		t->abandoned--;
	} else if (hash != 0 && hash == t->last_id) {
		ok = fault_quoting(t, "answered twice for a message", line, len);
	} else {
		ok = fault_quoting(t, "answered for a message that it was not given", line, len);
	}
	t->last_id = hash;
	json_decref(answer);
	return ok;
}

/* Returns the first byte that is not blank, or NUL. */
static char first_of(const char *line)
{
	return line[strspn(line, " \t\r")];
}

/* Takes all complete lines. The remainder must be blank or the beginning of a JSON object. */
static bool take_lines(relmq__protocol *t)
{
	relmq__buf *b = &t->in;
	size_t start = 0;
	bool ok = true;
	while (ok) {
		char *end = memchr(b->data + t->searched, '\n', b->len - t->searched);
		if (end == NULL)
			break;
		*end = '\0';
		size_t len = (size_t) (end - b->data) - start;
		ok = first_of(b->data + start) == '\0' || take_answer(t, b->data + start, len);
		start += len + 1;
		t->searched = start;
	}
	if (start > 0)
		memmove(b->data, b->data + start, b->len - start + 1);
	b->len -= start;
	t->searched = b->len;
	if (ok && first_of(b->data) != '\0' && first_of(b->data) != '{')
		return fault_quoting(t, "wrote what is no answer", b->data, b->len);
	if (b->len == 0)
		relmq__buf_trim(b, KEEP_BYTES);
	return ok;
}

/* Reads once from the child's stdout, so that the worker can renew its leases between the parts of a long answer. */
static bool read_output(relmq__protocol *t)
{
	char *at = relmq__buf_reserve(&t->in, READ_BYTES);
	if (at == NULL)
		return fault(t, "wrote a line of more than %d MiB", LINE_MAX_BYTES >> 20);
	ssize_t n = read(t->from, at, READ_BYTES);
	if (n < 0)
		return errno == EAGAIN || errno == EINTR || fault(t, "cannot be read from");
	t->silent = n == 0;
	t->in.len += (size_t) n;
	t->in.data[t->in.len] = '\0';
	return n == 0 ? fault(t, "%s", "") : take_lines(t);
}

/* --- messages --------------------------------------------------------------------------------- */

bool relmq__protocol_has_room(const relmq__protocol *t)
{
	return t->open == 0 || (t->open < t->window && t->out.len < AHEAD_BYTES && !t->stdin_closed);
}

void relmq__protocol_begin(relmq__protocol *t, relmq_delivery *d)
{
	size_t before = t->out.len;
	d->call.with = t;
	d->call.begun_at = t->made;
	if (t->open++ == 0)
		t->heard_ms = d->call.begun_ms; /* no answer was due until now */
	relmq__delivery_json(&t->out, d);
	if (t->calls->bodies != NULL)
		relmq__bodies_store(t->calls->bodies, d);
	if (!t->out.failed) {
		t->made += t->out.len - before;
		return;
	}
	t->out.failed = false;
	t->out.len = before;
	relmq_delivery_reason(d, "the message is too large for one line of JSON");
	relmq__delivery_answer(d, RELMQ_RETRY);
	end(t, d, RELMQ__CALL_BAD_MESSAGE);
}

/* Writes to the child's stdin. A failed write is not yet a fault: a child that has stopped reading may still answer. */
static void write_input(relmq__protocol *t)
{
	if (t->written == t->out.len)
		return;
	ssize_t n = write(t->to, t->out.data + t->written, t->out.len - t->written);
	t->stdin_closed = n < 0 && errno != EAGAIN && errno != EINTR;
	if (n > 0) {
		t->written += (size_t) n;
		t->given += (size_t) n;
	}
	if (t->stdin_closed || t->written == t->out.len) {
		relmq__buf_trim(&t->out, KEEP_BYTES);
		t->written = 0;
	}
}

/* --- advancing, and time-outs ----------------------------------------------------------------- */

static int64_t time_left_ms(const relmq__protocol *t)
{
	return t->heard_ms + t->calls->queue->handler_timeout_ms - t->calls->now_ms;
}

static bool fault_late(relmq__protocol *t)
{
	char what[100];
	bool half = t->in.len > 0;
	(void) snprintf(what, sizeof(what), "gave no answer within %lld ms%s",
	    (long long) t->calls->queue->handler_timeout_ms, half ? ", but the beginning of one" : "");
	return half ? fault_quoting(t, what, t->in.data, t->in.len) : fault(t, "%s", what);
}

static bool is_asked_for(relmq__protocol *t)
{
	return t->open + t->abandoned > 0 || t->in.len == 0 || first_of(t->in.data) == '\0' ||
	    fault_quoting(t, "wrote while no message was in flight", t->in.data, t->in.len);
}

bool relmq__protocol_is_quiet(relmq__protocol *t)
{
	return read_output(t) && is_asked_for(t);
}

bool relmq__protocol_advance(relmq__protocol *t)
{
	write_input(t);
	return relmq__protocol_is_quiet(t) && (t->open == 0 || time_left_ms(t) > 0 || fault_late(t));
}

bool relmq__protocol_abandon(relmq__protocol *t, relmq_delivery *d)
{
	int64_t timeout_ms = t->calls->queue->handler_timeout_ms;
	if (time_left_ms(t) < timeout_ms / 2)
		return fault_late(t);
	if (t->abandoned == t->window)
		return fault(t, "left %zu messages unanswered", t->abandoned + 1);
	t->abandoned++;
	relmq_delivery_reason(d, "the handler gave no answer within %lld ms", (long long) timeout_ms);
	relmq__delivery_answer(d, RELMQ_RETRY);
	end(t, d, RELMQ__CALL_TIMED_OUT);
	return true;
}

int64_t relmq__protocol_watch(const relmq__protocol *t, struct pollfd *fds, size_t *count)
{
	fds[(*count)++] = (struct pollfd){ .fd = t->from, .events = POLLIN };
	if (t->written < t->out.len)
		fds[(*count)++] = (struct pollfd){ .fd = t->to, .events = POLLOUT };
	return time_left_ms(t);
}
