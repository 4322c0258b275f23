/* mq/sender.c - matches acks, nacks, returns and closes to the items in flight. */
#include "mq/sender.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/hash.h"
#include "base/idset.h"
#include "base/log.h"
#include "base/minmax.h"
#include "mq/fields.h"
#include "mq/item.h"

enum {
	PUMP_BUDGET = 4096, /* frames a pump reads at most before the owner gets its turn */
	SLEEP_MAX_MS = 250, /* heartbeats and time-outs are checked this often */
	FRAME_OVERHEAD = 8, /* bytes of a frame that are not payload                      */
	SHORTSTR_MAX = 255
};

/* --- ids that closed a channel --------------------------------------------------------------- */

/* Which messages are sent only while nothing else is in flight.
 *
 * A closed channel does not name the message that caused it, and puts all messages in flight in doubt. So the sender
 * isolates what may be the cause, and the next failure has only one possible cause. One set holds hashes of message ids
 * and exchanges; an answer of the broker takes a hash out. A message that never comes back keeps no other message
 * waiting. No I/O. */

/* Why an item is isolated; bits. */
typedef enum relmq__isolation {
	ID_IN_DOUBT = 1,           /* the message was one of several in flight when a channel closed */
	ID_FAILED_ALONE = 2,       /* the message closed a channel */
	EXCHANGE_FAILED_ALONE = 4, /* the exchange is missing or forbidden: each of its messages closes a channel */
	RELMQ__ANY_ISOLATION = 7
} relmq__isolation;

enum { HASHES_MAX = 1 << 17 }; /* more than the largest window */

/* The reason is part of the hash, so an id that is also the name of an exchange does not isolate that exchange. */
static uint64_t hash_of(const relmq__item *item, unsigned reason)
{
	amqp_bytes_t name = reason == EXCHANGE_FAILED_ALONE ? item->exchange : item->props->message_id;
	const uint64_t parts[] = { reason, relmq__hash(name.bytes, name.len) };
	return relmq__hash(parts, sizeof(parts));
}

/* Adds the item to the isolated set; a full set is emptied first. A hash that is lost so, or for lack of memory, only
 * means that the item may close another channel, after which the other messages in flight are sent again. */
static void isolate(relmq__idset *set, const relmq__item *item, relmq__isolation reason)
{
	if (set->count >= HASHES_MAX)
		relmq__idset_clear(set);
	(void) relmq__idset_add(set, hash_of(item, reason));
}

/* The reasons that hold for this item; 0: the item may be in flight beside others. */
static unsigned isolation_of(const relmq__idset *set, const relmq__item *item)
{
	unsigned reasons = 0;
	for (unsigned reason = 1; set->count > 0 && reason < RELMQ__ANY_ISOLATION; reason *= 2)
		if (relmq__idset_has(set, hash_of(item, reason)))
			reasons |= reason;
	return reasons;
}

/* Removes the item's id and exchange from the isolated set, for the given reasons. */
static void isolation_end(relmq__idset *set, const relmq__item *item, unsigned reasons)
{
	for (unsigned reason = 1; set->count > 0 && reason <= reasons; reason *= 2)
		if ((reasons & reason) != 0)
			relmq__idset_remove(set, hash_of(item, reason));
}

/* --- outcomes -------------------------------------------------------------------------------- */

static void finish(relmq__sender *s, relmq__item *item, relmq__outcome outcome)
{
	s->bytes -= item->body.len;
	s->outcome(s->arg, item, outcome);
}

static void on_settled(void *arg, void *slot, bool ack)
{
	relmq__sender *s = arg;
	relmq__item *item = slot;
	isolation_end(&s->isolated, item, RELMQ__ANY_ISOLATION);

	/* A return precedes the ack and wins over it: the broker confirms what it threw away. */
	if (item->returned) {
		finish(s, item, RELMQ__REFUSED);
	} else if (ack) {
		s->answered_ms = relmq__now_ms();
		s->lost_connections = 0;
		finish(s, item, RELMQ__CONFIRMED);
	} else {
		item->refusal = RELMQ__REFUSED_NACK;
		(void) snprintf(item->reason, sizeof(item->reason),
		    "nack: a queue refused it (full with reject-publish, or unavailable)");
		finish(s, item, RELMQ__REFUSED);
	}
}

static void on_confirm(void *arg, uint64_t tag, bool multiple, bool ack)
{
	relmq__sender *s = arg;
	uint64_t oldest = s->window.base;

	if (relmq__output_busy(&s->output)) { /* the newest item is half written: ignore its confirm */
		uint64_t newest = s->window.next - 1;
		if (tag == 0 && multiple)
			tag = newest - 1;
		if (tag == 0 || tag >= newest)
			return;
	}

	relmq__confirms_settle(&s->window, tag, multiple, ack, on_settled, s);
	if (s->window.base != oldest)
		s->advanced_ms = relmq__now_ms();
}

static bool is_same_message(const relmq__item *item, const relmq__msg *msg)
{
	return relmq__bytes_equal(item->props->message_id, msg->props.message_id) &&
	    relmq__bytes_equal(item->exchange, msg->exchange) &&
	    relmq__bytes_equal(item->routing_key, msg->routing_key);
}

/* A return carries no tag: it is matched by id and destination, oldest first, which is
 * the order in which the broker returns. */
static void on_returned(void *arg, int code, amqp_bytes_t text, const relmq__msg *msg)
{
	relmq__sender *s = arg;
	char reason[256];
	uint64_t tag = 0;

	for (relmq__item *item; (item = relmq__confirms_next(&s->window, &tag)) != NULL;) {
		if (item->returned || item->not_mandatory || !is_same_message(item, msg))
			continue;

		item->returned = true;
		item->refusal = RELMQ__REFUSED_RETURNED;
		item->code = code;
		(void) relmq__fit_text(item->reason, sizeof(item->reason), "returned: %d %s", code,
		    relmq__bytes_text(text, reason, sizeof(reason)));
		return;
	}

	LOG_WARN(s->subject, "a message was returned that is not in flight: %d %s", code,
	    relmq__bytes_text(text, reason, sizeof(reason)));
}

static void on_blocked(void *arg, bool blocked, amqp_bytes_t reason)
{
	relmq__sender *s = arg;
	char text[256];
	s->blocked = blocked;
	s->clock_from_ms = relmq__now_ms();

	if (blocked)
		LOG_WARN(s->subject,
		    "rabbitmq blocks publishers (%s): messages wait, and lose no attempt;"
		    " free memory or disk space on the broker",
		    relmq__bytes_text(reason, text, sizeof(text)));
	else
		LOG_INFO(s->subject, "rabbitmq accepts messages again");
}

/* Every item in flight becomes UNKNOWN, except those that were already returned. */
static void finish_in_flight(relmq__sender *s)
{
	uint64_t tag = 0;
	relmq__confirms old = s->window;
	for (relmq__item *item; (item = relmq__confirms_next(&old, &tag)) != NULL;)
		finish(s, item, item->returned ? RELMQ__REFUSED : RELMQ__UNKNOWN);
	relmq__confirms_reset(&s->window);
}

/* Finds the item that made the broker close the channel or the connection: the close names no message. A single item in
 * flight is the cause, and is refused. Several items are all isolated, and handed back as UNKNOWN. */
static void find_cause(relmq__sender *s)
{
	uint64_t tag = 0;

	if (s->window.count > 1) {
		LOG_WARN(s->subject,
		    "rabbitmq closed the channel (%d %s) with %zu messages in flight:"
		    " sending them one at a time to find which it was",
		    s->closed_code, s->closed_text, s->window.count);
		for (const relmq__item *item; (item = relmq__confirms_next(&s->window, &tag)) != NULL;)
			if (!item->returned)
				isolate(&s->isolated, item, ID_IN_DOUBT);
		finish_in_flight(s);
		s->searches++;
		return;
	}

	relmq__item *item = relmq__confirms_next(&s->window, &tag);
	if (item != NULL && !item->returned) {
		item->code = s->closed_code;
		item->refusal = RELMQ__REFUSED_CHANNEL;
		/* Usually the message is too large for this broker. */
		item->permanent = item->code == AMQP_PRECONDITION_FAILED;
		item->returned = true; /* so that finish_in_flight() reports a refusal */

		if (item->code != 0)
			(void) relmq__fit_text(
			    item->reason, sizeof(item->reason), "channel closed: %d %s", item->code, s->closed_text);
		else
			(void) snprintf(item->reason, sizeof(item->reason),
			    "the connection breaks each time this message is sent: see the broker's log");

		isolation_end(&s->isolated, item, ID_IN_DOUBT);
		isolate(&s->isolated, item, ID_FAILED_ALONE);
		if (item->code == AMQP_NOT_FOUND || item->code == AMQP_ACCESS_REFUSED)
			isolate(&s->isolated, item, EXCHANGE_FAILED_ALONE);
		s->lost_connections = s->crashes = 0; /* the cause is found, so the count starts anew */
	}

	finish_in_flight(s);
}

/* Does this close code concern the connection, the user or the broker, rather than a message? */
static bool is_outage(const relmq__sender *s, int code)
{
	if (code == AMQP_ACCESS_REFUSED)
		return !s->has_breakers || relmq__conn_token_has_expired(&s->conn);
	return code == AMQP_CONNECTION_FORCED || code == AMQP_NOT_ALLOWED || code == AMQP_INTERNAL_ERROR ||
	    code == AMQP_RESOURCE_ERROR;
}

/* Should the lost connection be blamed on a message in flight? A message can crash the broker's channel (541, as for
 * the broker's own troubles), or the connection or node (no close frame). So a message is suspected only when three
 * connections in a row end like this over the same items. A single item that has not failed alone before gets six. */
static bool is_crash(relmq__sender *s)
{
	uint64_t tag = 0;
	const relmq__item *oldest = relmq__confirms_next(&s->window, &tag);
	uint64_t id = relmq__hash(oldest->props->message_id.bytes, oldest->props->message_id.len);
	bool failed_alone = (s->isolation & (ID_FAILED_ALONE | EXCHANGE_FAILED_ALONE)) != 0;
	bool decides_sooner = s->window.count > 1 || failed_alone || s->has_own_timeout;
	unsigned enough = decides_sooner ? 3 : 6;
	bool closed_silently = s->closed_code == 0 && s->broke && !s->blocked;

	if (s->closed_code != AMQP_INTERNAL_ERROR && !closed_silently) {
		s->crashes = 0;
		return false;
	}

	s->crashes = s->lost_connections > 1 || id == s->crashed_id ? s->crashes + 1 : 1;
	s->crashed_id = id;

	if (closed_silently)
		(void) snprintf(s->closed_text, sizeof(s->closed_text), "without a word");
	return s->crashes % enough == 0;
}

/* Notes whether a failed read or write means that the peer broke the connection, and returns `code`. A shutdown by the
 * watchdog does not count: a time-out says nothing about a message. */
static relmq_code note_break(relmq__sender *s, relmq_code code, const relmq__error *err)
{
	if (code != RELMQ_OK && err != NULL && !atomic_load(&s->conn.watch.fired))
		s->broke = err->native == AMQP_STATUS_CONNECTION_CLOSED || err->native == AMQP_STATUS_SOCKET_ERROR ||
		    err->native == AMQP_STATUS_SSL_ERROR;
	return code;
}

static void on_connection_closed(void *arg, int code, amqp_bytes_t text)
{
	relmq__sender *s = arg;
	if (s->channel_dead && relmq__output_busy(&s->output))
		return; /* a second close, over a half-written message: keep the first one's reason */
	s->closed_code = code;
	(void) relmq__bytes_text(text, s->closed_text, sizeof(s->closed_text));
	if (!is_outage(s, code))
		find_cause(s);
}

static void on_channel_closed(void *arg, int code, amqp_bytes_t text)
{
	relmq__sender *s = arg;
	/* Find the cause now: the connection may close too before the channel is open again. */
	on_connection_closed(s, code, text);
	s->channel_dead = true;
}

static const relmq__events sender_events = {
	.confirm = on_confirm,
	.returned = on_returned,
	.channel_closed = on_channel_closed,
	.connection_closed = on_connection_closed,
	.blocked = on_blocked,
};

bool relmq__sender_init(relmq__sender *s)
{
	memset(&s->conn, 0, sizeof(s->conn));
	memset(&s->output, 0, sizeof(s->output));
	s->bytes = 0;
	s->sent = 0;
	s->answered_ms = 0;
	s->isolation = s->searches = s->lost_connections = s->crashes = 0;
	s->blocked = s->broke = s->channel_dead = s->is_outdated = s->has_own_timeout = false;

	relmq__dispatcher_init(&s->dispatcher, &s->conn, &sender_events, s);
	bool ok = relmq__idset_init(&s->isolated, 64);
	return relmq__confirms_init(&s->window, s->max_count) && ok;
}

void relmq__sender_free(relmq__sender *s)
{
	relmq__sender_lost(s);
	relmq__confirms_free(&s->window);
	relmq__idset_free(&s->isolated);
}

static relmq_code start_confirms(relmq__sender *s, relmq__error *err)
{
	relmq__conn_begin(&s->conn);
	bool selected = amqp_confirm_select(s->conn.state, RELMQ__CHANNEL) != NULL;
	relmq__conn_end(&s->conn);
	if (!selected)
		return relmq__conn_fail_reply(&s->conn, amqp_get_rpc_reply(s->conn.state), "confirm.select", err);

	relmq__confirms_reset(&s->window);
	s->channel_dead = false;
	s->closed_code = 0;
	s->clock_from_ms = relmq__now_ms();
	return RELMQ_OK;
}

relmq_code relmq__sender_open(
    relmq__sender *s, const relmq__rabbitmq_settings *settings, const char *name, relmq__error *err)
{
	relmq_code code = relmq__conn_open(&s->conn, settings, name, err);
	s->blocked = s->is_outdated = false;
	s->name = name;

	if (code == RELMQ_OK) {
		relmq__conn_allow_full_socket(&s->conn);
		code = start_confirms(s, err);
	}

	if (code != RELMQ_OK)
		relmq__sender_lost(s);
	return code;
}

bool relmq__sender_is_open(const relmq__sender *s)
{
	return s->conn.state != NULL;
}

bool relmq__sender_ready(const relmq__sender *s)
{
	if (s->conn.state == NULL || s->channel_dead || s->is_outdated)
		return false;
	if (s->blocked || relmq__output_busy(&s->output) || relmq__confirms_full(&s->window))
		return false;
	if (s->isolation != 0 || s->has_own_timeout)
		return s->window.count == 0;
	return s->window.count < s->max_count && (s->bytes < s->max_bytes || s->window.count == 0);
}

bool relmq__sender_takes(const relmq__sender *s, const relmq__item *item)
{
	return s->window.count == 0 || (item->timeout_ms == 0 && isolation_of(&s->isolated, item) == 0);
}

size_t relmq__sender_room(const relmq__sender *s)
{
	return (size_t) amqp_get_frame_max(s->conn.state) - FRAME_OVERHEAD;
}

/* Refuses an item that would make the broker close the channel, or would break the frame stream: rabbitmq-c notices a
 * header table over the frame size only after it has sent the method frame. */
static bool refuse_locally(relmq__sender *s, relmq__item *item, size_t header)
{
	size_t frame = relmq__sender_room(s);

	if (item->exchange.len > SHORTSTR_MAX || item->routing_key.len > SHORTSTR_MAX)
		(void) snprintf(item->reason, sizeof(item->reason), "exchange or routing key over 255 bytes");
	else if (header > frame)
		(void) snprintf(
		    item->reason, sizeof(item->reason), "headers take %zu bytes, a frame carries %zu", header, frame);
	else
		return false;

	item->permanent = true;
	return true;
}

relmq_code relmq__sender_publish(relmq__sender *s, relmq__item *item, relmq__error *err)
{
	size_t header = relmq__props_size(item->props);

	item->returned = item->permanent = item->late = item->overdue = item->silent = false;
	item->code = 0;
	item->refusal = RELMQ__REFUSED_LOCAL;
	item->reason[0] = '\0';

	item->sent_ms = relmq__now_ms();
	s->bytes += item->body.len;

	if (refuse_locally(s, item, header)) {
		finish(s, item, RELMQ__REFUSED);
		return RELMQ_OK;
	}

	/* The item enters the window before its first byte leaves, so it gets an outcome even if the send fails. */
	(void) relmq__confirms_add(&s->window, item);
	s->isolation = isolation_of(&s->isolated, item);
	s->has_own_timeout = item->timeout_ms != 0;
	s->sent++;

	item->end = relmq__output_begin(&s->output, item, header);
	return note_break(s, relmq__output_write(&s->output, &s->conn, err), err);
}

void relmq__sender_gather(relmq__sender *s, relmq__burst *burst)
{
	relmq__output_gather(&s->output, &s->conn, burst);
}

relmq_code relmq__sender_flush(relmq__sender *s, relmq__error *err)
{
	return note_break(s, relmq__output_flush(&s->output, &s->conn, err), err);
}

/* Opens a new connection to the same host. */
static relmq_code replace_connection(relmq__sender *s, relmq__error *err)
{
	relmq__hosts same = s->conn.hosts;
	relmq__sender_close(s);
	s->conn.hosts = same;
	return relmq__sender_open(s, s->conn.settings, s->name, err);
}

static relmq_code reopen_channel(relmq__sender *s, relmq__error *err)
{
	char when[RELMQ__VALIDITY_SIZE];
	if (s->closed_code == AMQP_ACCESS_REFUSED && relmq__conn_token_has_expired(&s->conn))
		return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, s->closed_code,
		    "rabbitmq %s refuses a connection with a token that %s: write a new one into rabbitmq.password_file",
		    s->conn.hosts.text, relmq__validity_text(s->conn.login.token, when));

	if (is_outage(s, s->closed_code))
		return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, s->closed_code,
		    "rabbitmq %s closed the channel: %d %s", s->conn.hosts.text, s->closed_code, s->closed_text);

	/* After half a message, the broker would accept no channel.open. And rabbitmq-c, which opens the channel, must not
	 * read during an update of the token. */
	if (relmq__output_busy(&s->output) || relmq__update_is_in_flight(&s->conn.update))
		return replace_connection(s, err);

	relmq_code code = relmq__conn_reopen_channel(&s->conn, err);
	return code == RELMQ_OK ? start_confirms(s, err) : code;
}

/* True: the connection must be replaced. An expired token is not updated: a 403 for a message that was sent with it
 * could come after the broker's answer, and would then be blamed on the message. */
static bool follow_credentials(relmq__sender *s)
{
	relmq__conn *c = &s->conn;
	relmq__conn_follow_files(c, !relmq__conn_token_has_expired(c));
	if (!relmq__update_is_in_flight(&c->update))
		return relmq__conn_is_outdated(c);

	int64_t asked_ms = relmq__max(c->update.began_ms, s->clock_from_ms);
	return relmq__now_ms() - asked_ms > c->settings->connect_timeout_ms;
}

relmq_code relmq__sender_pump(relmq__sender *s, relmq__error *err)
{
	if (s->conn.update.request.len > 0) /* the read sends that request, which uses up room in the socket */
		s->output.room = 0;

	relmq_code code = note_break(s, relmq__dispatch(&s->dispatcher, PUMP_BUDGET, err), err);
	if (s->channel_dead && (code == RELMQ_OK || relmq__output_busy(&s->output)))
		code = reopen_channel(s, err);

	if (code == RELMQ_OK)
		code = note_break(s, relmq__output_write(&s->output, &s->conn, err), err);
	if (code == RELMQ_OK)
		code = relmq__sender_check_overdue(s, err);

	s->is_outdated = false;
	if (code == RELMQ_OK && !s->blocked)
		s->is_outdated = follow_credentials(s);

	/* A connection with new credentials takes over only when no outcome would be lost with the old one. */
	if (s->is_outdated && s->window.count == 0)
		return replace_connection(s, err);
	return code;
}

void relmq__sender_lost(relmq__sender *s)
{
	relmq__dispatcher_reset(&s->dispatcher);
	relmq__conn_close(&s->conn, false);
	memset(&s->output, 0, sizeof(s->output));

	/* The broker may or may not have the items in flight. Each gets an outcome, and none of them is CONFIRMED. */
	if (s->window.count > 0) {
		s->lost_connections++;
		if (is_crash(s))
			find_cause(s);
		else
			finish_in_flight(s);
	}
	assert(s->window.count == 0);

	s->blocked = s->broke = s->channel_dead = false;
}

void relmq__sender_close(relmq__sender *s)
{
	relmq__conn_close(&s->conn, !s->blocked && !relmq__output_busy(&s->output));
	relmq__sender_lost(s);
}

/* The longer a socket has been full, the later the next write is tried. */
int relmq__sender_sleep_ms(const relmq__sender *s)
{
	if (s->conn.state != NULL && relmq__conn_has_buffered(&s->conn))
		return 0;
	if (!relmq__output_busy(&s->output))
		return SLEEP_MAX_MS;
	return (int) relmq__min((relmq__now_ms() - s->output.moved_ms) / 2 + 1, SLEEP_MAX_MS);
}
