/* consumer/failure/address.c - writes the next queue and the ladder's headers into a failed message, and makes them fit
 * into one frame. */
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"
#include "consumer/failure/parts.h"
#include "dlx/ladder/ladder.h"
#include "mq/priority.h"

enum { REASON_LEAST = 200 }; /* bytes of the reason that are kept even if a header must go */

bool relmq__goes_to_parking(const relmq_delivery *d)
{
	return d->verdict == RELMQ_REJECT;
}

/* From RabbitMQ 4.0 to 4.2 a message expires only when it is next to be delivered. Messages with a priority go first,
 * so the others would stay in the retry tier for as long as such messages arrive. */
static bool expires_by_priority(const relmq__sender *sender)
{
	unsigned version = relmq__conn_version(&sender->conn);
	return version >= 40000 && version < 40300;
}

/* Gives the message the address and the headers for its next queue. */
static bool readdress(relmq_delivery *d, const relmq__dlx_queue *ladder, const relmq__sender *sender)
{
	static atomic_bool priority_told;
	if (!relmq__goes_to_parking(d) && expires_by_priority(sender))
		relmq__msg_remove_priority(d->msg, &priority_told, d->queue,
		    "on RabbitMQ 4.0 to 4.2, it would keep other retries in their tier");

	bool ok = relmq__goes_to_parking(d)
	    ? relmq__ladder_to_parking(d->msg, d->queue, d->attempt, d->reason)
	    : relmq__ladder_to_tier(d->msg, ladder, d->attempt, d->handler.retry_after_ms, d->reason);
	if (!ok)
		return false;

	d->item.exchange = d->msg->exchange;
	d->item.routing_key = d->msg->routing_key;
	d->item.props = &d->msg->props;
	return true;
}

/* Frees `excess` bytes when the ladder's headers do not fit into the frame. Cuts the reason, if that is enough.
 * Otherwise the message, which could never be sent whole, is parked without its longest header, and the reason says
 * so. */
static bool shrink_headers(relmq_delivery *d, size_t excess)
{
	char was[REASON_LEAST + 1], name[256];
	size_t len = strlen(d->reason);

	if (len >= excess + REASON_LEAST) {
		d->reason[relmq__utf8_cut(d->reason, len, len - excess)] = '\0';
		return true;
	}

	amqp_bytes_t header = relmq__ladder_drop_longest_header(d->msg);
	if (header.bytes == NULL)
		return false;

	(void) snprintf(was, sizeof(was), "%.*s", REASON_LEAST, d->reason);
	relmq_delivery_reason(d, "its header %s was left out, there is no room for it: %s",
	    relmq__bytes_text(header, name, sizeof(name)), was);
	if (d->state == RELMQ__DELIVERY_FOR_TIER)
		relmq__delivery_move(d, RELMQ__DELIVERY_FOR_PARKING);
	return true;
}

bool relmq__failed_address(relmq_delivery *d, const relmq__dlx_queue *ladder, const relmq__sender *sender)
{
	size_t room = relmq__sender_room(sender);
	if (d->item.props == NULL && !readdress(d, ladder, sender))
		return false;

	for (size_t size; (size = relmq__props_size(&d->msg->props)) > room;) {
		if (!shrink_headers(d, size - room))
			break;
		if (!readdress(d, ladder, sender))
			break;
	}

	d->item.body = d->msg->body; /* the body may have been in a file since the last try */
	return true;
}
