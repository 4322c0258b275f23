/* spans/span.c - encodes each span at once, into the batch that is being filled. */
#include "spans/span.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "spans/protobuf.h"

static _Atomic(relmq__queue *) full; /* NULL: spans are off */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static relmq__span_batch *filling; /* `lock` guards this and the two counts below */
static uint64_t recorded, without_room;
static const char *messaging_system = "rabbitmq";

const char *relmq__spans_system(void)
{
	return messaging_system;
}

void relmq__spans_set_system(const char *name)
{
	messaging_system = name;
}

bool relmq__spans_on(void)
{
	return atomic_load_explicit(&full, memory_order_relaxed) != NULL;
}

bool relmq__spans_wanted(const char *traceparent)
{
	return relmq__spans_on() && traceparent != NULL && relmq__context_is_valid(RELMQ__TRACEPARENT, traceparent) &&
	    relmq__context_is_sampled(traceparent);
}

/* --- a span around a message ---------------------------------------------------------------- */

void relmq__span_id(char out[RELMQ__SPAN_ID_LEN], uint64_t number)
{
	if (number == 0)
		number = 1 + relmq__random_below(UINT64_MAX);
	for (size_t i = 0; i < RELMQ__SPAN_ID_LEN; i++, number >>= 4)
		out[i] = "0123456789abcdef"[number % 16];
}

void relmq__span_open(relmq__open_span *s, const relmq__msg *m)
{
	char *header = relmq__spans_on() && s->traceparent == NULL ? relmq__context_of(m, RELMQ__TRACEPARENT) : NULL;
	if (header == NULL || !relmq__context_is_sampled(header))
		return;
	s->traceparent = header;
	s->began_us = relmq__now_us();
	memcpy(s->parent, header + RELMQ__SPAN_ID_AT, sizeof(s->parent));
	relmq__span_id(header + RELMQ__SPAN_ID_AT, 0);
}

void relmq__span_close(relmq__open_span *s)
{
	memcpy(s->traceparent + RELMQ__SPAN_ID_AT, s->parent, sizeof(s->parent));
	s->traceparent = NULL;
}

/* --- encoding -------------------------------------------------------------------------------- */

const char *relmq__span_destination(
    char out[RELMQ__DESTINATION_SIZE], const char *exchange, const char *routing_key, const char *queue)
{
	const char *parts[] = { exchange, routing_key, strcmp(queue, routing_key) != 0 ? queue : "" };
	char *at = out;

	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
		if (at > out && parts[i][0] != '\0')
			*at++ = ':';
		at = mempcpy(at, parts[i], strnlen(parts[i], UINT8_MAX));
	}

	*at = '\0';
	return out;
}

static unsigned digit_value(char digit)
{
	return (unsigned) (digit <= '9' ? digit - '0' : digit - 'a' + 10);
}

static void add_id(relmq__buf *b, int field, const char *digits, size_t len)
{
	unsigned char bytes[RELMQ__TRACE_ID_LEN / 2];
	for (size_t i = 0; i < len / 2; i++)
		bytes[i] = (unsigned char) (digit_value(digits[2 * i]) << 4 | digit_value(digits[2 * i + 1]));
	size_t opened = relmq__proto_open(b, field);
	relmq__buf_add(b, bytes, len / 2);
	relmq__proto_close(b, opened);
}

/* Fields of OTLP's ScopeSpans, of its Span, and of its Status. */
enum { SPANS = 2 };
enum { TRACE_ID = 1, SPAN_ID, TRACE_STATE, PARENT_SPAN_ID, NAME, KIND, START, END, ATTRIBUTES, STATUS = 15 };
enum { CODE = 3, CODE_ERROR = 2 };

static void add_name(relmq__buf *b, const relmq__span_facts *f)
{
	char name[RELMQ__DESTINATION_SIZE + 16];
	char *at = stpcpy(name, f->operation);
	if (f->subject[0] != '\0')
		*at++ = ' ';
	*(char *) mempcpy(at, f->subject, strnlen(f->subject, sizeof(name) - 1 - (size_t) (at - name))) = '\0';
	relmq__proto_text(b, NAME, name);
}

static void add_times(relmq__buf *b, const relmq__span_facts *f)
{
	struct timespec wall;
	(void) clock_gettime(CLOCK_REALTIME, &wall);
	int64_t ahead_us = (int64_t) wall.tv_sec * 1'000'000 + wall.tv_nsec / 1000 - relmq__now_us();
	relmq__proto_fixed64(b, START, (uint64_t) (relmq__min(f->began_us, f->ended_us) + ahead_us) * 1000);
	relmq__proto_fixed64(b, END, (uint64_t) (f->ended_us + ahead_us) * 1000);
}

void relmq__span_encode(relmq__buf *out, const relmq__span_facts *f)
{
	size_t span = relmq__proto_open(out, SPANS);
	add_id(out, TRACE_ID, f->traceparent + RELMQ__TRACE_ID_AT, RELMQ__TRACE_ID_LEN);
	add_id(out, SPAN_ID, f->id, RELMQ__SPAN_ID_LEN);
	if (f->tracestate != NULL)
		relmq__proto_text(out, TRACE_STATE, f->tracestate);
	add_id(out, PARENT_SPAN_ID, f->parent, RELMQ__SPAN_ID_LEN);

	add_name(out, f);
	relmq__proto_number(out, KIND, f->kind);
	add_times(out, f);

	for (const relmq__attribute *a = f->attributes; a < f->attributes + RELMQ__SPAN_ATTRIBUTES; a++)
		if (a->text != NULL ? a->text[0] != '\0' : a->number > 0)
			relmq__proto_attribute(out, ATTRIBUTES, a->key, a->text, a->number);

	if (f->error != NULL) {
		relmq__proto_attribute(out, ATTRIBUTES, "error.type", f->error, 0);
		size_t status = relmq__proto_open(out, STATUS);
		relmq__proto_number(out, CODE, CODE_ERROR);
		relmq__proto_close(out, status);
	}

	relmq__proto_close(out, span);
}

/* --- the buffer ------------------------------------------------------------------------------- */

/* The callers of hand_over(), has_room() and append() hold `lock`. */
static void hand_over(void)
{
	if (filling == NULL)
		return;
	if (relmq__queue_push(atomic_load(&full), filling))
		filling = NULL;
}

static bool has_room(void)
{
	if (filling != NULL && filling->spans.len >= RELMQ__BATCH_BYTES)
		hand_over();
	if (filling == NULL)
		filling = calloc(1, sizeof(*filling));
	return filling != NULL && filling->spans.len < RELMQ__BATCH_BYTES;
}

/* Adds a span to the batch that is being filled. False: out of memory, and the batch is as before. */
static bool append(const relmq__span_facts *f, const relmq__buf *encoded)
{
	relmq__buf *b = &filling->spans;
	size_t before = b->len;
	if (f != NULL)
		relmq__span_encode(b, f);
	else
		relmq__buf_add(b, encoded->data, encoded->len);

	bool ok = !b->failed && !encoded->failed;
	b->len = ok ? b->len : before;
	b->failed = false;
	filling->count += ok;
	return ok;
}

static void record(const relmq__span_facts *f, const relmq__buf *encoded)
{
	(void) pthread_mutex_lock(&lock);
	recorded++;
	bool is_kept = false;
	if (has_room())
		is_kept = append(f, encoded);
	if (!is_kept)
		without_room++;
	(void) pthread_mutex_unlock(&lock);
}

void relmq__span_record(const relmq__span_facts *f)
{
	static const relmq__buf none;
	record(f, &none);
}

void relmq__span_record_encoded(const relmq__buf *span)
{
	record(NULL, span);
}

void relmq__spans_turn_on(relmq__queue *batches)
{
	atomic_store(&full, batches);
}

void relmq__spans_flush(void)
{
	(void) pthread_mutex_lock(&lock);
	hand_over();
	(void) pthread_mutex_unlock(&lock);
}

uint64_t relmq__spans_count(uint64_t *dropped)
{
	(void) pthread_mutex_lock(&lock);
	uint64_t count = recorded;
	*dropped = without_room;
	(void) pthread_mutex_unlock(&lock);
	return count;
}

void relmq__span_batch_free(relmq__span_batch *b)
{
	if (b != NULL)
		relmq__buf_free(&b->spans);
	free(b);
}
