/* consumer/failure/address.c - writes the parking queue and the ladder's headers into a failed message, and makes them
 * fit into one frame. */
#include <stdio.h>
#include <string.h>

#include "base/utf8.h"
#include "consumer/failure/parts.h"
#include "dlx/ladder/ladder.h"

enum { REASON_LEAST = 200 }; /* bytes of the reason that are kept even if a header must go */

static bool readdress(relmq_delivery *d)
{
	if (!relmq__ladder_to_parking(d->msg, d->queue, d->attempt, d->reason))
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
	return true;
}

bool relmq__failed_address(relmq_delivery *d, const relmq__sender *sender)
{
	size_t room = relmq__sender_room(sender);
	if (d->item.props == NULL && !readdress(d))
		return false;

	for (size_t size; (size = relmq__props_size(&d->msg->props)) > room;) {
		if (!shrink_headers(d, size - room))
			break;
		if (!readdress(d))
			break;
	}

	d->item.body = d->msg->body; /* the body may have been in a file since the last try */
	return true;
}
