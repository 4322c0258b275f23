/* publisher/store/delayed.c - a short list of destinations, ordered by nothing. */
#include "publisher/store/delayed.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/utf8.h"
#include "json/write.h"

static bool is_text(amqp_bytes_t name)
{
	return name.len == 0 || (relmq__utf8_ok(name.bytes, name.len) && memchr(name.bytes, '\0', name.len) == NULL);
}

/* The bindings of a destination say nothing about a message with further routing keys. */
static bool can_be_looked_up(const relmq__row *row)
{
	return is_text(row->item.exchange) && is_text(row->item.routing_key) &&
	    relmq__msg_header(row->msg, "CC") == NULL && relmq__msg_header(row->msg, "BCC") == NULL;
}

static void copy_name(char to[256], amqp_bytes_t name)
{
	(void) snprintf(to, 256, "%.*s", (int) name.len, name.len > 0 ? (const char *) name.bytes : "");
}

static struct relmq__delayed_destination *entry_for(relmq__delayed *d, const relmq__row *row)
{
	struct relmq__delayed_destination *oldest = d->items;

	for (struct relmq__delayed_destination *at = d->items; at < d->items + RELMQ__DELAYED_TOLD; at++) {
		if (at->destination == row->destination)
			return at;
		if (at->sent_ms < oldest->sent_ms)
			oldest = at;
	}

	*oldest = (struct relmq__delayed_destination){ .destination = row->destination };
	copy_name(oldest->exchange, row->item.exchange);
	copy_name(oldest->routing_key, row->item.routing_key);
	return oldest;
}

void relmq__delayed_note(relmq__delayed *d, const relmq__row *row)
{
	if (!can_be_looked_up(row))
		return;

	struct relmq__delayed_destination *entry = entry_for(d, row);
	entry->rows++;
	entry->sent_ms = relmq__now_ms();
	if (entry->due_ms < entry->sent_ms + row->delay_ms)
		entry->due_ms = entry->sent_ms + row->delay_ms;
}

void relmq__delayed_json(const relmq__delayed *d, relmq__buf *out, int64_t clock_us)
{
	if (d->items[0].rows == 0)
		return;

	relmq__json_array(out, "delayed");
	for (const struct relmq__delayed_destination *at = d->items; at < d->items + RELMQ__DELAYED_TOLD; at++) {
		if (at->rows == 0)
			continue;

		relmq__json_object(out, NULL);
		relmq__json_string(out, "exchange", at->exchange);
		relmq__json_string(out, "routing_key", at->routing_key);
		relmq__json_uint(out, "rows", at->rows);
		relmq__json_int(out, "due_us", clock_us + (at->due_ms - relmq__now_ms()) * 1000);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);
}
