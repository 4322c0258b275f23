/* bare.c - the messages of the benchmarks, and the bare publisher that the relay is measured against: confirms
 * and a window, and nothing else. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "bench.h"
#include "collector.h"

enum { BURST = 64, ANSWER_S = 30 };

uint64_t bench_mix(uint64_t x) /* splitmix64 */
{
	x += 0x9e3779b97f4a7c15U;
	x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9U;
	x = (x ^ (x >> 27)) * 0x94d049bb133111ebU;
	return x ^ (x >> 31);
}

void bench_body(char body[BENCH_BODY], uint64_t n)
{
	int at = snprintf(body, BENCH_BODY, "{\"n\":%llu,\"pad\":\"", (unsigned long long) n);
	uint64_t bits = 0;
	for (int i = at; i < BENCH_BODY - 2; i++) {
		if ((i - at) % 12 == 0)
			bits = bench_mix(n * BENCH_BODY + (uint64_t) i);
		body[i] = (char) ('A' + (bits & 15));
		bits >>= 5;
	}
	body[BENCH_BODY - 2] = '"'; /* bytes, not a string: no NUL */
	body[BENCH_BODY - 1] = '}';
}

uint64_t bench_key_number(const bench *b, uint64_t n)
{
	return bench_mix(n) % (uint64_t) b->keys;
}

void bench_key(const bench *b, char key[16], uint64_t n)
{
	(void) snprintf(key, 16, "key-%03u", (unsigned) bench_key_number(b, n));
}

/* Confirms that may come out of order and for many at once: a byte a message. */
typedef struct bare {
	const bench *b;
	const char *queue;
	const bench_id *ids;
	amqp_connection_state_t state;
	unsigned char *settled;
	char *body; /* the message, and spaces up to its size */
	size_t size;
	uint64_t sent, base, open;
} bare;

static void publish_one(bare *p, uint64_t n)
{
	char id[RELMQ__UUID_SIZE];
	char key[16], traceparent[BENCH_TRACEPARENT_SIZE] = "";
	amqp_table_entry_t headers[] = { { .key = amqp_cstring_bytes("x-relmq-key") },
		{ .key = amqp_cstring_bytes("traceparent") } };
	amqp_basic_properties_t props = { ._flags = AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_MESSAGE_ID_FLAG |
		    AMQP_BASIC_HEADERS_FLAG,
		.delivery_mode = AMQP_DELIVERY_PERSISTENT };
	if (p->ids == NULL && relmq__uuid7(id) != 0)
		bench_die("no random bytes");
	bench_body(p->body, n);
	bench_key(p->b, key, n);
	if (p->b->traced)
		bench_traceparent(traceparent, n);
	headers[0].value.kind = headers[1].value.kind = AMQP_FIELD_KIND_UTF8;
	headers[0].value.value.bytes = amqp_cstring_bytes(key);
	headers[1].value.value.bytes = amqp_cstring_bytes(traceparent);
	props.message_id = amqp_cstring_bytes(p->ids != NULL ? p->ids[n - 1].text : id);
	props.headers = (amqp_table_t){ p->b->traced ? 2 : 1, headers };
	int rc = amqp_basic_publish(p->state, RELMQ__CHANNEL, amqp_empty_bytes, amqp_cstring_bytes(p->queue), 1, 0,
	    &props, (amqp_bytes_t){ p->size, p->body });
	if (rc != AMQP_STATUS_OK)
		bench_die("publish: %s", amqp_error_string2(rc));
	p->sent++;
	p->open++;
}

static void settle(bare *p, uint64_t tag)
{
	p->open -= !p->settled[tag];
	p->settled[tag] = 1;
}

/* Reads all confirms that have arrived. Waits at most `seconds` for the first. */
static void read_confirms(bare *p, long seconds)
{
	amqp_frame_t frame;
	struct timeval wait = { seconds, 0 };
	for (;; wait.tv_sec = 0) {
		int rc = amqp_simple_wait_frame_noblock(p->state, &frame, &wait);
		if (rc == AMQP_STATUS_TIMEOUT && wait.tv_sec == 0)
			break;
		if (rc != AMQP_STATUS_OK)
			bench_die("confirms: %s", amqp_error_string2(rc));
		if (frame.frame_type != AMQP_FRAME_METHOD)
			continue;
		if (frame.payload.method.id != AMQP_BASIC_ACK_METHOD)
			bench_die("confirms: unexpected %s", amqp_method_name(frame.payload.method.id));
		const amqp_basic_ack_t *ack = frame.payload.method.decoded;
		while (ack->multiple && p->base <= ack->delivery_tag)
			settle(p, p->base++);
		settle(p, ack->delivery_tag);
	}
	amqp_maybe_release_buffers(p->state);
}

void bench_publish(bench *b, int64_t count, size_t size)
{
	bench_publish_as(b, count, size, NULL);
}

void bench_publish_as(bench *b, int64_t count, size_t size, const bench_id *ids)
{
	bench_publish_to(b, BENCH_QUEUE, count, size, ids);
}

void bench_publish_to(bench *b, const char *queue, int64_t count, size_t size, const bench_id *ids)
{
	relmq__conn conn;
	uint64_t total = (uint64_t) count;
	uint64_t window = (uint64_t) b->settings.publisher.window;
	bench_connect(b, &conn, "bench bare publisher");
	bare p = { .b = b, .queue = queue, .ids = ids, .state = conn.state, .base = 1, .size = size };
	p.settled = bench_alloc(total + 1, 1);
	p.body = bench_alloc(size, 1);
	memset(p.body, ' ', size);
	if (amqp_confirm_select(p.state, RELMQ__CHANNEL) == NULL)
		bench_die("confirm.select failed");
	while (p.sent < total || p.open > 0) {
		for (int i = 0; i < BURST && p.sent < total && p.open < window; i++)
			publish_one(&p, p.sent + 1);
		read_confirms(&p, p.sent < total && p.open < window ? 0 : ANSWER_S);
	}
	relmq__conn_close(&conn, true);
	free(p.settled);
	free(p.body);
}
