/* dlx/ladder/ladder.c - rewrites the headers and the address of a message for parking, a partition or a replay. */
#include "dlx/ladder/ladder.h"

#include <string.h>

#include "dlx/ladder/parked.h"
#include "mq/fields.h"
#include "records/message/replay.h"

/* Headers that a copy loses. relmq writes its own again, and keeps the first destination in them. The broker's
 * headers must go: 3.x counts a client's x-death (4.x ignores it), and drops a message whose x-death shows a cycle.
 * CC and BCC would send more copies to the queues of the first publish. */
static const char *const dropped[] = { "x-relmq-exchange", "x-relmq-routing-key", "x-relmq-queue",
	RELMQ__REPLAY_H_REPLAYED, RELMQ__REPLAY_H_MOVED, "x-relmq-attempt", "x-relmq-reason", "x-death",
	"x-first-death-exchange", "x-first-death-queue", "x-first-death-reason", "x-last-death-exchange",
	"x-last-death-queue", "x-last-death-reason", "x-delivery-count", "x-acquired-count", "CC", "BCC" };
/* The first ORIGIN of `dropped` name the origin; the first OWN are relmq's. */
enum { DROPPED = sizeof(dropped) / sizeof(dropped[0]), ORIGIN = 3, OWN = 7 };

/* The properties of the first publish must not expire the copy, route it elsewhere, or be checked against relmq's
 * account. They move into headers that handlers and people can read and that no broker obeys. */
static bool neutralise(relmq__msg *m)
{
	amqp_table_entry_t kept[3];
	size_t n = 0;
	const amqp_field_value_t *cc = relmq__msg_header(m, "CC");

	if ((m->props._flags & AMQP_BASIC_EXPIRATION_FLAG) != 0)
		kept[n++] = relmq__entry_text("x-relmq-expiration", m->props.expiration);
	if ((m->props._flags & AMQP_BASIC_USER_ID_FLAG) != 0)
		kept[n++] = relmq__entry_text("x-relmq-user-id", m->props.user_id);
	if (cc != NULL)
		kept[n++] = (amqp_table_entry_t){ amqp_cstring_bytes("x-relmq-cc"), .value = *cc };

	m->props._flags &= ~(amqp_flags_t) (AMQP_BASIC_EXPIRATION_FLAG | AMQP_BASIC_USER_ID_FLAG);
	m->props._flags |= AMQP_BASIC_DELIVERY_MODE_FLAG;
	m->props.delivery_mode = AMQP_DELIVERY_PERSISTENT;
	return n == 0 || relmq__msg_edit_headers(m, NULL, 0, kept, n);
}

/* Fills three headers in `added`: the message's first exchange and routing key, and the queue in which it has just
 * failed. */
static void describe_origin(const relmq__msg *m, const char *queue, amqp_table_entry_t *added)
{
	bool known = relmq__msg_header(m, "x-relmq-exchange") != NULL;
	added[0] =
	    relmq__entry_text("x-relmq-exchange", known ? relmq__msg_header_bytes(m, "x-relmq-exchange") : m->exchange);
	added[1] = relmq__entry_text(
	    "x-relmq-routing-key", known ? relmq__msg_header_bytes(m, "x-relmq-routing-key") : m->routing_key);
	added[2] = relmq__entry_text("x-relmq-queue", amqp_cstring_bytes(queue));
}

bool relmq__ladder_note_origin(relmq__msg *m, const char *queue)
{
	amqp_table_entry_t added[ORIGIN];
	describe_origin(m, queue, added);
	return relmq__msg_edit_headers(m, dropped, ORIGIN, added, ORIGIN);
}

/* The default exchange sends a message straight to the queue that its routing key names. */
static bool address_to_queue(relmq__msg *m, amqp_bytes_t queue)
{
	m->exchange = amqp_empty_bytes;
	m->routing_key = relmq__msg_bytes(m, queue.bytes, queue.len);
	return m->routing_key.bytes != NULL;
}

bool relmq__ladder_to_parking(relmq__msg *m, const char *queue, unsigned attempt, const char *reason)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	amqp_table_entry_t added[ORIGIN + 2];

	relmq__ladder_parked_name(name, queue);
	describe_origin(m, queue, added);
	added[ORIGIN] = relmq__entry_int("x-relmq-attempt", attempt);
	added[ORIGIN + 1] = relmq__entry_text("x-relmq-reason", amqp_cstring_bytes(reason));

	/* The flags of a replay do not count for the next one. */
	return neutralise(m) && relmq__replay_set_flags(m, (relmq__replay_flags){}) &&
	    relmq__msg_edit_headers(m, dropped, DROPPED, added, ORIGIN + 2) &&
	    address_to_queue(m, amqp_cstring_bytes(name));
}

bool relmq__ladder_to_partition(relmq__msg *m, const char *queue, unsigned partition)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq__partition_name(name, queue, partition);
	return relmq__ladder_note_origin(m, queue) && neutralise(m) &&
	    relmq__msg_edit_headers(m, dropped + OWN, DROPPED - OWN, NULL, 0) &&
	    address_to_queue(m, amqp_cstring_bytes(name));
}

amqp_bytes_t relmq__ladder_drop_longest_header(relmq__msg *m)
{
	return relmq__msg_cut_longest(m, dropped, DROPPED);
}

bool relmq__ladder_rewrites(const char *header)
{
	for (size_t i = 0; i < DROPPED; i++)
		if (strcmp(header, dropped[i]) == 0)
			return true;
	return false;
}

/* Fills at most two headers in `added`, and returns their number. */
static size_t describe_replay(const relmq__msg *m, const relmq__parked *what, amqp_table_entry_t *added)
{
	added[0] =
	    (amqp_table_entry_t){ amqp_cstring_bytes(RELMQ__REPLAY_H_REPLAYED), { AMQP_FIELD_KIND_I32, { .i32 = 1 } } };
	if (what->dead_lettered_s < 0 || relmq__msg_header(m, RELMQ__REPLAY_H_DEAD_LETTERED) != NULL)
		return 1;

	added[1] = relmq__entry_int(RELMQ__REPLAY_H_DEAD_LETTERED, what->dead_lettered_s);
	return 2;
}

bool relmq__ladder_note_return(relmq__msg *m, const char *queue)
{
	static const char *const replaced[] = { RELMQ__REPLAY_H_REPLAYED, RELMQ__REPLAY_H_MOVED };
	amqp_table_entry_t added[2];
	relmq__parked what;
	if (!relmq__parked_comes_back(m, queue))
		return true;

	relmq__parked_read(m, queue, &what);
	return relmq__msg_edit_headers(m, replaced, 2, added, describe_replay(m, &what, added));
}

bool relmq__ladder_leave(relmq__msg *m, amqp_bytes_t exchange, amqp_bytes_t routing_key)
{
	relmq__parked what;
	amqp_table_entry_t added[4];
	relmq__parked_read(m, "", &what);
	size_t count = describe_replay(m, &what, added);

	/* The message's own two headers stay as they are: a routing key may contain a NUL. */
	size_t kept = relmq__msg_header(m, "x-relmq-exchange") != NULL ? 2 : 0;
	if (kept == 0 && what.exchange != NULL && what.routing_key != NULL) {
		added[count++] = relmq__entry_text("x-relmq-exchange", amqp_cstring_bytes(what.exchange));
		added[count++] = relmq__entry_text("x-relmq-routing-key", amqp_cstring_bytes(what.routing_key));
	}
	if (!neutralise(m) || !relmq__msg_edit_headers(m, dropped + kept, DROPPED - kept, added, count))
		return false;

	m->exchange = relmq__msg_bytes(m, exchange.bytes, exchange.len);
	m->routing_key = relmq__msg_bytes(m, routing_key.bytes, routing_key.len);
	return m->exchange.bytes != NULL && m->routing_key.bytes != NULL;
}

bool relmq__ladder_move(relmq__msg *m, amqp_bytes_t queue)
{
	const amqp_table_entry_t moved = relmq__entry_int(RELMQ__REPLAY_H_MOVED, 1);
	size_t count = relmq__is_replay(m) ? 0 : 1;
	return relmq__ladder_leave(m, amqp_empty_bytes, queue) && relmq__msg_edit_headers(m, NULL, 0, &moved, count);
}

bool relmq__ladder_park_again(relmq__msg *m, amqp_bytes_t parking_queue)
{
	static const char *const copying[] = { "CC", "BCC" };
	return neutralise(m) && relmq__msg_edit_headers(m, copying, 2, NULL, 0) && address_to_queue(m, parking_queue);
}
