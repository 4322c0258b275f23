/* mq/secret_update.c - writes the request, and finds its answer among the incoming frames. */
#include "mq/secret_update.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "base/minmax.h"

enum {
	UPDATE_SECRET = 0x000A0046,
	FRAME_HEAD = 7,    /* bytes of a frame before its payload */
	PEEK_BYTES = 4096, /* of a frame at a time; the application's thread may have a small stack */
	NAP_MS = 50        /* the longest sleep between two looks at the heartbeats and at the socket's room */
};

static const char reason[] = "relmq has a new token";
static const unsigned char answer[RELMQ__UPDATE_ANSWER_BYTES] = { AMQP_FRAME_METHOD, 0, 0, 0, 0, 0, 4, 0, 10, 0, 71,
	AMQP_FRAME_END };

/* --- the socket ------------------------------------------------------------------------------ */

/* Turns the result of recv() or send() into a count of bytes, 0 if the socket is not ready, or a status below 0. */
static int count_or_status(ssize_t result)
{
	if (result > 0)
		return (int) result;
	if (result == 0)
		return AMQP_STATUS_CONNECTION_CLOSED;
	return errno == EAGAIN || errno == EINTR ? 0 : AMQP_STATUS_SOCKET_ERROR;
}

static int read_bytes(relmq__secret_update *u, void *bytes, size_t len, bool peeks)
{
	if (u->tls != NULL)
		return relmq__tls_read(u->tls, bytes, len, peeks);
	return count_or_status(recv(amqp_get_sockfd(u->state), bytes, len, MSG_DONTWAIT | (peeks ? MSG_PEEK : 0)));
}

static int write_bytes(relmq__secret_update *u, const void *bytes, size_t len)
{
	if (u->tls != NULL)
		return relmq__tls_write(u->tls, bytes, len);
	return count_or_status(send(amqp_get_sockfd(u->state), bytes, len, MSG_DONTWAIT | MSG_NOSIGNAL));
}

static bool is_ready(const relmq__secret_update *u, short event, int64_t wait_ms)
{
	struct pollfd socket = { .fd = amqp_get_sockfd(u->state), .events = event };
	return poll(&socket, 1, (int) wait_ms) == 1;
}

/* --- the request ----------------------------------------------------------------------------- */

static void add_number(relmq__buf *frame, size_t number, int bytes)
{
	while (bytes-- > 0) {
		unsigned char byte = (unsigned char) (number >> 8 * bytes);
		relmq__buf_add(frame, &byte, 1);
	}
}

bool relmq__update_begin(relmq__secret_update *u, amqp_connection_state_t state, const relmq__tls_session *tls,
    const char *token, size_t frame_max)
{
	assert(!relmq__update_is_in_flight(u));

	add_number(&u->request, AMQP_FRAME_METHOD, 1);
	add_number(&u->request, 0, 2); /* the channel */
	add_number(&u->request, 4 + 4 + strlen(token) + 1 + strlen(reason), 4);

	add_number(&u->request, UPDATE_SECRET, 4);
	add_number(&u->request, strlen(token), 4);
	relmq__buf_adds(&u->request, token);
	add_number(&u->request, strlen(reason), 1);
	relmq__buf_adds(&u->request, reason);
	add_number(&u->request, AMQP_FRAME_END, 1);

	if (u->request.failed || u->request.len > frame_max) {
		relmq__update_end(u);
		return false;
	}

	u->state = state;
	u->tls = tls;
	u->token = relmq__token_validity(token);
	u->began_ms = relmq__now_ms();
	return true;
}

void relmq__update_end(relmq__secret_update *u)
{
	relmq__buf_wipe(&u->request);
	*u = (relmq__secret_update){ 0 };
}

/* A frame cannot be split, so a token that exceeds the socket's room may block; the watchdog bounds that wait. */
static int send_request(relmq__secret_update *u)
{
	for (size_t sent = 0; sent < u->request.len;) {
		int n = write_bytes(u, u->request.data + sent, u->request.len - sent);
		if (n < 0)
			return n;
		if (n == 0)
			(void) is_ready(u, POLLOUT, NAP_MS);
		sent += (size_t) n;
	}

	relmq__buf_wipe(&u->request);
	u->heard_ms = u->beat_ms = relmq__now_ms();
	return AMQP_STATUS_OK;
}

/* --- the answer ------------------------------------------------------------------------------ */

/* Reads the start of a frame, and keeps it back while it may be the answer. Reads no byte of the next frame: a frame
 * whose first FRAME_HEAD bytes are the answer's also has the answer's length. Returns like read_bytes(). */
static int read_head(relmq__secret_update *u, amqp_frame_t *frame)
{
	size_t wanted = u->head_len < FRAME_HEAD ? FRAME_HEAD : sizeof(answer);

	int n = read_bytes(u, u->head + u->head_len, wanted - u->head_len, false);
	if (n <= 0)
		return n;
	u->head_len += (size_t) n;

	if (memcmp(u->head, answer, u->head_len) != 0) {
		amqp_bytes_t head = { u->head_len, u->head };
		u->head_len = 0;
		return amqp_handle_input(u->state, head, frame);
	}

	if (u->head_len == sizeof(answer))
		*frame =
		    (amqp_frame_t){ .frame_type = AMQP_FRAME_METHOD, .payload.method.id = RELMQ__UPDATE_SECRET_OK };
	return n;
}

/* Goes on with a frame that rabbitmq-c has begun. Only rabbitmq-c knows where that frame ends, so the bytes leave the
 * socket after it has said how many it takes. Returns like read_bytes(). */
static int read_rest(relmq__secret_update *u, amqp_frame_t *frame)
{
	char bytes[PEEK_BYTES];

	int n = read_bytes(u, bytes, sizeof(bytes), true);
	if (n <= 0)
		return n;

	int taken = amqp_handle_input(u->state, (amqp_bytes_t){ (size_t) n, bytes }, frame);
	if (taken <= 0)
		return taken;
	return read_bytes(u, bytes, (size_t) taken, false) == taken ? taken : AMQP_STATUS_SOCKET_ERROR;
}

/* rabbitmq-c sends and expects heartbeats only in its own reads. During an alarm the answer can take hours. */
static int keep_heartbeats(relmq__secret_update *u)
{
	const amqp_frame_t heartbeat = { .frame_type = AMQP_FRAME_HEARTBEAT };
	int64_t every_ms = (int64_t) amqp_get_heartbeat(u->state) * 1000;
	int64_t now_ms = relmq__now_ms();

	if (every_ms == 0 || now_ms - u->beat_ms < every_ms / 2)
		return AMQP_STATUS_OK;
	if (now_ms - u->heard_ms > 2 * every_ms)
		return AMQP_STATUS_HEARTBEAT_TIMEOUT;

	u->beat_ms = now_ms;
	return amqp_send_frame(u->state, &heartbeat);
}

/* rabbitmq-c has not seen the frames arrive, and would take the broker for dead. Tuning restarts its clocks. */
static int restart_heartbeat_clocks(amqp_connection_state_t state)
{
	return amqp_tune_connection(
	    state, amqp_get_channel_max(state), amqp_get_frame_max(state), amqp_get_heartbeat(state));
}

/* Does not wait. AMQP_STATUS_TIMEOUT: no whole frame has come. */
static int read_past_library(relmq__secret_update *u, amqp_frame_t *frame)
{
	do {
		bool is_between_frames = amqp_release_buffers_ok(u->state);
		frame->frame_type = 0;

		int n = is_between_frames ? read_head(u, frame) : read_rest(u, frame);
		if (n < 0)
			return n;
		if (n == 0) {
			int status = keep_heartbeats(u);
			return status == AMQP_STATUS_OK ? AMQP_STATUS_TIMEOUT : status;
		}
		u->heard_ms = relmq__now_ms();
	} while (frame->frame_type == 0);

	return restart_heartbeat_clocks(u->state);
}

/* The request leaves only while rabbitmq-c has no input in memory. Otherwise rabbitmq-c would read on to complete a
 * frame, and could meet the answer. */
static int read_now(relmq__secret_update *u, amqp_frame_t *frame)
{
	const struct timeval no_wait = { 0 };
	bool library_has_input = amqp_frames_enqueued(u->state) || amqp_data_in_buffer(u->state);

	if (u->request.len > 0 && !library_has_input && is_ready(u, POLLOUT, 0)) {
		int status = send_request(u);
		if (status != AMQP_STATUS_OK)
			return status;
	}

	if (u->request.len > 0 || library_has_input)
		return amqp_simple_wait_frame_noblock(u->state, frame, &no_wait);
	return read_past_library(u, frame);
}

int relmq__update_read_frame(relmq__secret_update *u, amqp_frame_t *frame, int64_t wait_ms)
{
	int64_t end_ms = relmq__now_ms() + wait_ms;

	for (;;) {
		int status = read_now(u, frame);
		/* A heartbeat is not returned, because it would renew the caller's time-out for ever. */
		if (status == AMQP_STATUS_OK && frame->frame_type == AMQP_FRAME_HEARTBEAT)
			continue;

		int64_t left_ms = end_ms - relmq__now_ms();
		if (status != AMQP_STATUS_TIMEOUT || left_ms <= 0)
			return status;
		(void) is_ready(u, POLLIN, relmq__min(left_ms, NAP_MS));
	}
}
