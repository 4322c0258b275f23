/* frames.c - arbitrary frames from a broker to a publisher or a consumer. Each message that was handed over has exactly
 * one outcome, however the connection ends.
 *
 * The first byte chooses the client (bit 0: a consumer) and the format (bit 1: raw bytes). Without bit 1 each frame is
 * a byte for the kind, a byte for the length, and the contents, so that the fuzzer need not learn the framing. */
#include <sys/socket.h>
#include <unistd.h>

#include "consumer/delivery/delivery.h"
#include "fuzz/fuzz.h"
#include "mq/sender.h"

enum { ITEMS = 8, PUMPS_MAX = 1000, INPUT_MAX = 1 << 15, FRAME_MAX = 8192 };

typedef struct sent {
	relmq__item item; /* the first member: the callback gets its address */
	amqp_basic_properties_t props;
	char id[8];
	int outcomes;
} sent;

/* A broker may announce a body of 4 GiB, for which relmq reserves only addresses. The sanitizer would mark every byte,
 * so these options make such an allocation fail. */
const char *__asan_default_options(void);
const char *__asan_default_options(void)
{
	return "max_allocation_size_mb=256:allocator_may_return_null=1";
}

static relmq__rabbitmq_settings settings = { .host = (char *) "fuzz", .vhost = (char *) "/", .send_timeout_ms = 1000 };

/* --- the broker ---------------------------------------------------------------------------------------------- */

static const struct {
	unsigned char type, channel;
	uint32_t method; /* 0: no method, or the contents name the method */
} kinds[] = {
	{ AMQP_FRAME_METHOD, 1, AMQP_BASIC_ACK_METHOD },
	{ AMQP_FRAME_METHOD, 1, AMQP_BASIC_NACK_METHOD },
	{ AMQP_FRAME_METHOD, 1, AMQP_BASIC_RETURN_METHOD },
	{ AMQP_FRAME_METHOD, 1, AMQP_BASIC_DELIVER_METHOD },
	{ AMQP_FRAME_HEADER, 1, 0 },
	{ AMQP_FRAME_BODY, 1, 0 },
	{ AMQP_FRAME_METHOD, 1, AMQP_BASIC_CANCEL_METHOD },
	{ AMQP_FRAME_METHOD, 1, AMQP_CHANNEL_CLOSE_METHOD },
	{ AMQP_FRAME_METHOD, 1, AMQP_CHANNEL_OPEN_OK_METHOD },
	{ AMQP_FRAME_METHOD, 1, AMQP_CONFIRM_SELECT_OK_METHOD },
	{ AMQP_FRAME_METHOD, 0, AMQP_CONNECTION_CLOSE_METHOD },
	{ AMQP_FRAME_METHOD, 0, AMQP_CONNECTION_BLOCKED_METHOD },
	{ AMQP_FRAME_METHOD, 0, AMQP_CONNECTION_UNBLOCKED_METHOD },
	{ AMQP_FRAME_HEARTBEAT, 0, 0 },
	{ AMQP_FRAME_METHOD, 1, 0 },
	{ AMQP_FRAME_METHOD, 0, 0 },
};

static void add_number(relmq__buf *out, uint32_t n)
{
	const unsigned char bytes[] = { (unsigned char) (n >> 24), (unsigned char) (n >> 16), (unsigned char) (n >> 8),
		(unsigned char) n };
	relmq__buf_add(out, bytes, sizeof(bytes));
}

static void add_frames(relmq__buf *out, const uint8_t *data, size_t size)
{
	while (size >= 2) {
		size_t kind = data[0] % (sizeof(kinds) / sizeof(kinds[0]));
		size_t n = data[1] < size - 2 ? data[1] : size - 2;
		const unsigned char start[] = { kinds[kind].type, 0, kinds[kind].channel };
		relmq__buf_add(out, start, sizeof(start));
		add_number(out, (uint32_t) n + (kinds[kind].method != 0 ? 4 : 0));
		if (kinds[kind].method != 0)
			add_number(out, kinds[kind].method);
		relmq__buf_add(out, data + 2, n);
		relmq__buf_add(out, "\xce", 1);
		data += 2 + n;
		size -= 2 + n;
	}
}

/* Makes a connection that counts as logged in. The peer later sends all its bytes at once and closes. */
static int connect_to(relmq__conn *c)
{
	static char greeting[] = { 'A', 'M', 'Q', 'P', 0, 0, 9, 1 }; /* needed before tuning */
	int ends[2];
	amqp_frame_t frame;
	FUZZ_CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0, "no sockets");
	c->settings = &settings;
	c->state = amqp_new_connection();
	amqp_socket_t *socket = amqp_tcp_socket_new(c->state);
	FUZZ_CHECK(socket != NULL, "no memory");
	amqp_tcp_socket_set_sockfd(socket, ends[0]);
	(void) amqp_handle_input(c->state, (amqp_bytes_t){ sizeof(greeting), greeting }, &frame);
	FUZZ_CHECK(amqp_tune_connection(c->state, 0, FRAME_MAX, 0) == AMQP_STATUS_OK, "not tuned");
	return ends[1];
}

static void say(int broker, const uint8_t *data, size_t size, bool raw)
{
	relmq__buf talk = { 0 };
	if (raw)
		relmq__buf_add(&talk, data, size);
	else
		add_frames(&talk, data, size);
	ssize_t taken = send(broker, talk.data, talk.len, MSG_NOSIGNAL | MSG_DONTWAIT);
	FUZZ_CHECK(taken == (ssize_t) talk.len, "too much at once");
	(void) shutdown(broker, SHUT_WR);
	relmq__buf_free(&talk);
}

/* --- the publisher -------------------------------------------------------------------------------------------- */

static void on_outcome(void *arg, relmq__item *item, relmq__outcome outcome)
{
	sent *one = (sent *) item;
	(void) arg;
	one->outcomes++;
	FUZZ_CHECK(one->outcomes == 1, "%s has a second outcome, %d", one->id, (int) outcome);
	FUZZ_CHECK(outcome != RELMQ__REFUSED || item->reason[0] != '\0', "refused without a reason");
}

static void publish_all(relmq__sender *s, sent *items)
{
	relmq__error err;
	for (int i = 0; i < ITEMS; i++) {
		sent *one = &items[i];
		(void) snprintf(one->id, sizeof(one->id), "%d", i);
		one->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG;
		one->props.message_id = amqp_cstring_bytes(one->id);
		one->item.routing_key = amqp_cstring_bytes("q");
		one->item.props = &one->props;
		FUZZ_CHECK(relmq__sender_publish(s, &one->item, &err) == RELMQ_OK, "%s", err.text);
	}
}

static void publish(const uint8_t *data, size_t size, bool raw)
{
	relmq__error err;
	sent items[ITEMS] = { 0 };
	relmq__sender s = { .max_count = ITEMS,
		.max_bytes = SIZE_MAX,
		.confirm_timeout_ms = 60000,
		.outcome = on_outcome,
		.subject = "fuzz" };
	FUZZ_CHECK(relmq__sender_init(&s), "no memory");
	int broker = connect_to(&s.conn);
	publish_all(&s, items);
	say(broker, data, size, raw);
	for (int i = 0; relmq__sender_pump(&s, &err) == RELMQ_OK; i++)
		FUZZ_CHECK(i < PUMPS_MAX, "the connection does not end");
	relmq__sender_lost(&s);
	for (int i = 0; i < ITEMS; i++)
		FUZZ_CHECK(items[i].outcomes == 1, "%s has no outcome", items[i].id);
	FUZZ_CHECK(s.bytes == 0 && s.window.count == 0, "something is left");
	relmq__sender_free(&s);
	(void) close(broker);
}

/* --- the consumer ---------------------------------------------------------------------------------------------- */

static void on_deliver(void *arg, relmq__msg *msg, amqp_bytes_t consumer_tag, uint64_t tag, bool redelivered)
{
	(void) arg;
	(void) consumer_tag;
	(void) tag;
	(void) redelivered;
	relmq_delivery *d = relmq__delivery_new(msg);
	FUZZ_CHECK(relmq_delivery_attempt(d) >= 1, "attempt 0");
	relmq__delivery_free(d);
}

static void consume(const uint8_t *data, size_t size, bool raw)
{
	static const relmq__events events = { .deliver = on_deliver };
	relmq__error err;
	relmq__conn c = { 0 };
	relmq__dispatcher d;
	relmq__dispatcher_init(&d, &c, &events, NULL);
	int broker = connect_to(&c);
	say(broker, data, size, raw);
	for (int i = 0; relmq__dispatch(&d, PUMPS_MAX, &err) == RELMQ_OK; i++)
		FUZZ_CHECK(i < PUMPS_MAX, "the connection does not end");
	relmq__dispatcher_reset(&d);
	relmq__conn_close(&c, false);
	(void) close(broker);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	if (size < 1 || size > INPUT_MAX)
		return 0;
	bool raw = (data[0] & 2) != 0;
	if ((data[0] & 1) == 0)
		publish(data + 1, size - 1, raw);
	else
		consume(data + 1, size - 1, raw);
	return 0;
}
