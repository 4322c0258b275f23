/* consumer/handlers/exec/talk.c - polls both pipes, and keeps count of the messages in flight. */
#include "consumer/handlers/exec/talk.h"

#include <errno.h>
#include <jansson.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "consumer/handlers/exec/answer.h"
#include "consumer/handlers/exec/delivery_json.h"

enum {
	AHEAD_BYTES = 1 << 16,     /* of lines prepared at once; the pipe holds at least as much */
	READ_BYTES = 1 << 16,      /* per read() */
	LINE_MAX_BYTES = 32 << 20, /* of an answer: enough to emit 16 MiB as base64 */
	KEEP_BYTES = 1 << 20,      /* of each buffer between two calls                       */
	SLOW_MS = 1000,            /* the child should answer all messages in flight within this time */
	POLL_MS = 100,             /* between two ticks                                      */
	ASLEEP_MS = 1000,          /* a longer gap between two polls is the worker's delay, not the child's */
	QUOTED = 60,               /* bytes of a bad answer that are quoted */
};

void relmq__talk_init(relmq__talk *t, int64_t timeout_ms)
{
	memset(t, 0, sizeof(*t));
	t->timeout_ms = timeout_ms;
	t->window = 1;
	t->in.max = LINE_MAX_BYTES;
}

void relmq__talk_free(relmq__talk *t)
{
	relmq__buf_free(&t->out);
	relmq__buf_free(&t->in);
}

void relmq__talk_open(relmq__talk *t, relmq_delivery **ds, size_t n, const relmq__external_call *call)
{
	t->call = call;
	t->ds = ds;
	t->n = n;
	t->begun = t->answered = t->oldest = 0;
	t->made = t->given = 0;
	t->silent = false;
	t->fault[0] = '\0';
}

void relmq__talk_close(relmq__talk *t)
{
	relmq__buf_trim(&t->out, KEEP_BYTES);
	relmq__buf_trim(&t->in, KEEP_BYTES);
	t->written = t->searched = 0;
}

static bool fault(relmq__talk *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
static bool fault(relmq__talk *t, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	(void) vsnprintf(t->fault, sizeof(t->fault), fmt, args);
	va_end(args);
	return false;
}

/* Like fault(), and quotes the beginning of the child's output. */
static bool fault_quoting(relmq__talk *t, const char *what, const char *text, size_t len)
{
	char begin[QUOTED + 1], escaped[4 * QUOTED + 8];
	size_t n = len < QUOTED ? len : QUOTED;
	for (size_t i = 0; i < n; i++)
		begin[i] = text[i] != '\0' ? text[i] : '?';
	begin[n] = '\0';
	relmq__log_escape(begin, escaped, sizeof(escaped));
	return fault(t, "%s: %.150s%s", what, escaped, n < len ? "..." : "");
}

/* --- answers ---------------------------------------------------------------------------------- */

/* Finds a begun delivery by id. The search starts at the oldest unanswered one, which is the usual match. */
static relmq_delivery *find(relmq__talk *t, const json_t *id)
{
	const char *text = json_string_value(id);
	while (t->oldest < t->begun && t->ds[t->oldest]->verdict != 0)
		t->oldest++;
	for (size_t i = 0; text != NULL && i < t->begun; i++) {
		relmq_delivery *d = t->ds[(t->oldest + i) % t->begun];
		if (relmq__delivery_json_is(d, text, json_string_length(id)))
			return d;
	}
	return NULL;
}

/* Adapts the window to what the child answers within SLOW_MS. The window doubles with each round of timely answers,
 * and is halved once for all the answers that were late together. */
static void learn_window(relmq__talk *t, const relmq_delivery *d)
{
	if (t->heard_ms - d->begun_ms < SLOW_MS) {
		t->window += t->window < t->n;
	} else if (d->begun_ms >= t->shrunk_ms) {
		t->window = (t->window + 1) / 2;
		t->shrunk_ms = t->heard_ms;
	}
}

static bool take_answer(relmq__talk *t, const char *line, size_t len)
{
	json_error_t ignored;
	json_t *answer = json_loadb(line, len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &ignored);
	relmq_delivery *d = find(t, json_object_get(answer, "id"));
	bool ok = true;
	if (!json_is_object(answer)) {
		ok = fault_quoting(t, "wrote what is no answer", line, len);
	} else if (d == NULL) {
		ok = fault_quoting(t, "answered for a message that it was not given", line, len);
	} else if (d->verdict != 0) {
		ok = fault_quoting(t, "answered twice for a message", line, len);
	} else {
		relmq__answer_apply(d, answer);
		t->answered++;
		t->heard_ms = relmq__now_ms();
		learn_window(t, d);
	}
	json_decref(answer);
	return ok;
}

/* Returns the first byte that is not blank, or NUL. */
static char first_of(const char *line)
{
	return line[strspn(line, " \t\r")];
}

/* Takes all complete lines. The remainder must be blank or the beginning of a JSON object. */
static bool take_lines(relmq__talk *t)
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
	return ok;
}

/* Reads one part at a time, so that the leases are renewed in between. */
static bool listen_to(relmq__talk *t)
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

static bool may_begin(const relmq__talk *t)
{
	if (t->begun == t->n)
		return false;
	return t->begun == 0 ||
	    (t->begun - t->answered < t->window && t->out.len < AHEAD_BYTES && t->call->more(t->call->arg));
}

static void begin(relmq__talk *t, relmq_delivery *d)
{
	size_t before = t->out.len;
	d->begun_at = t->made;
	d->begun_ms = relmq__now_ms();
	if (t->begun++ == t->answered)
		t->heard_ms = t->polled_ms = d->begun_ms; /* no answer was due until now */
	relmq__delivery_json(&t->out, d);
	t->made += t->out.len - before;
	if (!t->out.failed)
		return;
	t->made = d->begun_at;
	t->out.failed = false;
	t->out.len = before;
	relmq_delivery_reason(d, "the message is too large for one line of JSON");
	relmq__delivery_answer(d, RELMQ_RETRY);
	t->answered++;
}

/* A failed write is not yet a fault: a child that has stopped reading may still answer. */
static void speak(relmq__talk *t)
{
	if (t->written == t->out.len) {
		relmq__buf_reset(&t->out);
		t->written = 0;
		while (may_begin(t))
			begin(t, t->ds[t->begun]);
	}
	if (t->written == t->out.len)
		return;
	ssize_t n = write(t->to, t->out.data + t->written, t->out.len - t->written);
	if (n > 0) {
		t->written += (size_t) n;
		t->given += (size_t) n;
	} else if (n < 0 && errno != EAGAIN && errno != EINTR) {
		t->written = t->out.len;
		t->n = t->begun;
	}
}

/* --- both ------------------------------------------------------------------------------------- */

/* Time in which the worker did not poll (the process was stopped, or the database was slow) does not count. */
static bool is_late(relmq__talk *t)
{
	int64_t now = relmq__now_ms();
	if (now - t->polled_ms > ASLEEP_MS)
		t->heard_ms += now - t->polled_ms;
	t->polled_ms = now;
	return (t->begun > t->answered || t->written < t->out.len) && now - t->heard_ms >= t->timeout_ms;
}

static bool fault_late(relmq__talk *t)
{
	char what[100];
	bool half = t->in.len > 0;
	(void) snprintf(what, sizeof(what), "gave no answer within %lld ms%s", (long long) t->timeout_ms,
	    half ? ", but the beginning of one" : "");
	return half ? fault_quoting(t, what, t->in.data, t->in.len) : fault(t, "%s", what);
}

/* Writes, waits and reads once. Returns false when the child has failed. */
static bool turn(relmq__talk *t)
{
	speak(t);
	struct pollfd fds[2] = { { .fd = t->from, .events = POLLIN },
		{ .fd = t->written < t->out.len ? t->to : -1, .events = POLLOUT } };
	(void) poll(fds, 2, POLL_MS);
	if (fds[0].revents != 0 && !listen_to(t))
		return false;
	if (is_late(t))
		return fault_late(t);
	t->call->tick(t->call->arg);
	return true;
}

static bool is_asked_for(relmq__talk *t)
{
	return t->in.len == 0 || first_of(t->in.data) == '\0' ||
	    fault_quoting(t, "wrote while no message was in flight", t->in.data, t->in.len);
}

bool relmq__talk_is_quiet(relmq__talk *t)
{
	struct pollfd output = { .fd = t->from, .events = POLLIN };
	return poll(&output, 1, 0) == 0 || (listen_to(t) && is_asked_for(t));
}

bool relmq__talk_run(relmq__talk *t)
{
	while (t->answered < t->begun || t->written < t->out.len || may_begin(t))
		if (!turn(t))
			return false;
	return is_asked_for(t);
}
