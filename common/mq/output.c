/* mq/output.c - measures the room in the socket, and writes small messages in bursts and large ones in parts. */
#include "mq/output.h"

#include <assert.h>
#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "base/minmax.h"

enum {
	FRAME_OVERHEAD = 8, /* bytes of a frame that are not payload */
	FRAME_HEAD = 7,     /* bytes of a frame before its payload */
	METHOD_HEAD = 4,    /* bytes of a method frame's payload before the arguments */
	HEADER_HEAD = 12,   /* bytes of a header frame's payload before the properties */
	PUBLISH_BYTES = 9,  /* of basic.publish, without its two names */
	/* Linux calls a socket writable when a third of its buffer is free. Half of that third is left for the
	 * kernel's own records, for TLS and for heartbeats. */
	BUFFER_PART = 6
};

uint64_t relmq__output_begin(relmq__output *o, const relmq__item *item, size_t props_bytes)
{
	assert(!relmq__output_busy(o));

	o->exchange = item->exchange;
	o->routing_key = item->routing_key;
	o->mandatory = !item->not_mandatory;
	o->props = item->props;
	o->rest = item->body;
	o->head_bytes = 3 * FRAME_OVERHEAD + PUBLISH_BYTES + o->exchange.len + o->routing_key.len + props_bytes;

	return o->written + o->head_bytes + o->rest.len;
}

/* Sets o->room if the socket is writable. A broken socket counts as writable, so that the write reports the error. */
static bool find_room(relmq__output *o, const relmq__conn *conn)
{
	struct pollfd socket = { .fd = relmq__conn_fd(conn), .events = POLLOUT };
	int buffer = 0;
	socklen_t size = sizeof(buffer);
	if (poll(&socket, 1, 0) != 1)
		return false;

	(void) getsockopt(socket.fd, SOL_SOCKET, SO_SNDBUF, &buffer, &size);
	o->room = (size_t) buffer / BUFFER_PART + 1;
	return true;
}

static void count_written(relmq__output *o, size_t head, size_t body)
{
	o->room -= relmq__min(head + body, o->room);
	o->written += head + body;
	o->moved_ms = relmq__now_ms();

	o->head_bytes = 0;
	o->rest.len -= body;
	if (o->rest.len == 0)
		o->props = NULL;
	else
		o->rest.bytes = (char *) o->rest.bytes + body;
}

/* --- bursts -------------------------------------------------------------------------------- */

static unsigned char *put_number(unsigned char *at, uint64_t number, int bytes)
{
	while (bytes-- > 0)
		*at++ = (unsigned char) (number >> 8 * bytes);
	return at;
}

/* The free space of the burst, from `head` bytes into the next frame's payload. */
static amqp_bytes_t payload_from(relmq__burst *b, size_t head)
{
	size_t at = b->len + FRAME_HEAD + head;
	return (amqp_bytes_t){ sizeof(b->bytes) - at - 1, b->bytes + at };
}

/* Completes a frame whose `size` bytes of payload are already in the burst: writes the frame's head and end byte. */
static void end_frame(relmq__burst *b, uint8_t type, size_t size)
{
	unsigned char *at = put_number(b->bytes + b->len, type, 1);
	at = put_number(put_number(at, RELMQ__CHANNEL, 2), size, 4);
	at[size] = AMQP_FRAME_END;
	b->len += FRAME_OVERHEAD + size;
}

/* Appends the message's frames to the burst. The caller has checked with fits_burst() that they fit. */
static int add_to_burst(const relmq__output *o)
{
	relmq__burst *b = o->burst;
	amqp_basic_publish_t method = {
		.exchange = o->exchange, .routing_key = o->routing_key, .mandatory = o->mandatory
	};

	int size = amqp_encode_method(AMQP_BASIC_PUBLISH_METHOD, &method, payload_from(b, METHOD_HEAD));
	if (size < 0)
		return size;
	(void) put_number(payload_from(b, 0).bytes, AMQP_BASIC_PUBLISH_METHOD, METHOD_HEAD);
	end_frame(b, AMQP_FRAME_METHOD, METHOD_HEAD + (size_t) size);

	size = amqp_encode_properties(AMQP_BASIC_CLASS, (void *) (uintptr_t) o->props, payload_from(b, HEADER_HEAD));
	if (size < 0)
		return size;
	unsigned char *at = put_number(payload_from(b, 0).bytes, AMQP_BASIC_CLASS, 2);
	(void) put_number(put_number(at, 0, 2), o->rest.len, 8); /* a weight that AMQP does not use; the body's size */
	end_frame(b, AMQP_FRAME_HEADER, HEADER_HEAD + (size_t) size);

	if (o->rest.len > 0) {
		memcpy(payload_from(b, 0).bytes, o->rest.bytes, o->rest.len);
		end_frame(b, AMQP_FRAME_BODY, o->rest.len);
	}
	return AMQP_STATUS_OK;
}

static bool fits_burst(const relmq__output *o, size_t frame)
{
	size_t bytes = o->head_bytes + o->rest.len;
	return o->burst != NULL && o->head_bytes > 0 && o->rest.len <= frame && bytes <= o->room &&
	    bytes <= sizeof(o->burst->bytes) - o->burst->len;
}

/* The socket had room for the burst, so the send should not block. If the kernel is short of memory after all, the
 * watchdog bounds the wait. */
static int send_burst(relmq__burst *b, relmq__conn *conn)
{
	struct pollfd socket = { .fd = relmq__conn_fd(conn), .events = POLLOUT };
	size_t sent = 0, len = b->len;

	b->len = 0;
	relmq__conn_begin(conn);
	while (sent < len) {
		ssize_t n = send(socket.fd, b->bytes + sent, len - sent, MSG_NOSIGNAL);
		if (n >= 0)
			sent += (size_t) n;
		else if (errno == EAGAIN)
			(void) poll(&socket, 1, (int) conn->settings->send_timeout_ms);
		else if (errno != EINTR)
			break;
	}

	relmq__conn_end(conn);
	return sent == len ? AMQP_STATUS_OK : AMQP_STATUS_SOCKET_ERROR;
}

/* With TLS no burst can be written, because a burst goes straight to the socket. A cork at least fills packets. */
void relmq__output_gather(relmq__output *o, const relmq__conn *conn, relmq__burst *burst)
{
	burst->len = 0;
	if (conn->settings->tls.enabled)
		relmq__conn_cork(conn, true);
	else
		o->burst = burst;
}

relmq_code relmq__output_flush(relmq__output *o, relmq__conn *conn, relmq__error *err)
{
	int status = AMQP_STATUS_OK;
	if (o->burst == NULL)
		relmq__conn_cork(conn, false);
	else
		status = send_burst(o->burst, conn);
	o->burst = NULL;
	return status == AMQP_STATUS_OK ? RELMQ_OK : relmq__conn_fail_status(conn, status, "publish", err);
}

/* --- one message --------------------------------------------------------------------------- */

static int write_whole(relmq__output *o, amqp_connection_state_t state)
{
	int status =
	    amqp_basic_publish(state, RELMQ__CHANNEL, o->exchange, o->routing_key, o->mandatory, 0, o->props, o->rest);
	count_written(o, o->head_bytes, o->rest.len);
	return status;
}

/* A header frame cannot be split, so one that exceeds the socket's room may block; the watchdog bounds that wait. */
static int write_head(relmq__output *o, amqp_connection_state_t state)
{
	amqp_basic_publish_t method = {
		.exchange = o->exchange, .routing_key = o->routing_key, .mandatory = o->mandatory
	};
	amqp_basic_properties_t props = *o->props;
	amqp_frame_t header = { .frame_type = AMQP_FRAME_HEADER, .channel = RELMQ__CHANNEL };
	header.payload.properties.class_id = AMQP_BASIC_CLASS;

	header.payload.properties.body_size = o->rest.len;
	header.payload.properties.decoded = &props;

	int status = amqp_send_method(state, RELMQ__CHANNEL, AMQP_BASIC_PUBLISH_METHOD, &method);
	if (status == AMQP_STATUS_OK)
		status = amqp_send_frame(state, &header);
	count_written(o, o->head_bytes, 0);
	return status;
}

static int write_body(relmq__output *o, amqp_connection_state_t state, size_t bytes)
{
	amqp_frame_t body = { .frame_type = AMQP_FRAME_BODY, .channel = RELMQ__CHANNEL };
	body.payload.body_fragment = (amqp_bytes_t){ bytes, o->rest.bytes };
	count_written(o, 0, bytes);
	return amqp_send_frame(state, &body);
}

/* A body that fills a frame never goes by amqp_basic_publish(): that function sends a full frame with MSG_MORE
 * even when the frame is the last one, and the kernel then keeps it back for 200 ms. */
static int write_part(relmq__output *o, relmq__conn *conn, size_t part, size_t frame)
{
	int status;
	relmq__conn_begin(conn);
	if (o->head_bytes == 0)
		status = write_body(o, conn->state, relmq__min(part, o->room));
	else if (part < frame && o->head_bytes + part <= o->room)
		status = write_whole(o, conn->state);
	else
		status = write_head(o, conn->state);
	relmq__conn_end(conn);
	return status;
}

relmq_code relmq__output_write(relmq__output *o, relmq__conn *conn, relmq__error *err)
{
	size_t frame = (size_t) amqp_get_frame_max(conn->state) - FRAME_OVERHEAD;
	int status = AMQP_STATUS_OK;

	while (status == AMQP_STATUS_OK && relmq__output_busy(o)) {
		size_t part = relmq__min(o->rest.len, frame);
		if (fits_burst(o, frame)) {
			status = add_to_burst(o);
			count_written(o, o->head_bytes, o->rest.len);
		} else if (o->burst != NULL && o->burst->len > 0) {
			status = send_burst(o->burst, conn);
		} else {
			bool has_room = o->head_bytes + part <= o->room;
			if (!has_room)
				has_room = find_room(o, conn);
			if (!has_room)
				break;

			if (!fits_burst(o, frame)) /* otherwise the next turn adds it to the burst */
				status = write_part(o, conn, part, frame);
		}
	}

	return status == AMQP_STATUS_OK ? RELMQ_OK : relmq__conn_fail_status(conn, status, "publish", err);
}

/* The socket's queue also holds heartbeats and the overhead of TLS, so `received` may lag a little. */
bool relmq__output_measure(relmq__output *o, const relmq__conn *conn)
{
	int queued = 0; /* TIOCOUTQ is SIOCOUTQ, by the name that needs no headers of the kernel */
	if (o->received == o->written || ioctl(relmq__conn_fd(conn), TIOCOUTQ, &queued) != 0 ||
	    (uint64_t) queued >= o->written - o->received)
		return false;
	o->received = o->written - (uint64_t) queued;
	o->moved_ms = relmq__now_ms();
	return true;
}
