/* mq/sender_overdue.c - confirms that do not come: how long the sender waits, and which destination is the cause. */
#include "mq/sender.h"

#include "base/clock.h"
#include "base/error.h"
#include "base/minmax.h"

/* Marks all items in flight as late, and counts those older than `limit_ms`. If the broker has confirmed anything since
 * an item was sent, the broker works and the item's destination is at fault. (A broker that freezes between two
 * confirms looks the same.) */
static size_t mark_overdue(relmq__sender *s, int64_t limit_ms)
{
	uint64_t tag = 0;
	size_t late = 0;
	bool silent = (s->window.count == 1 || s->one_destination) && s->has_breakers;
	int64_t before_ms = relmq__now_ms() - limit_ms;

	for (relmq__item *item; (item = relmq__confirms_next(&s->window, &tag)) != NULL;) {
		item->late = true;
		if (item->sent_ms > before_ms)
			continue;
		late++;
		item->silent = silent;
		item->overdue = silent || item->sent_ms <= s->answered_ms;
	}

	return late;
}

/* The error names the destination: nothing else tells a silent queue from a silent broker. */
static relmq_code fail_overdue(const relmq__sender *s, const relmq__item *oldest, int64_t limit_ms, const char *what,
    size_t late, relmq__error *err)
{
	char exchange[256];
	char routing_key[256];
	return relmq__fail(err, RELMQ_EBROKER, RELMQ_F_RETRY,
	    "rabbitmq %s: %s %lld ms for exchange \"%s\" routing key \"%s\" (%zu in"
	    " all)%s",
	    s->conn.hosts.text, what, (long long) limit_ms,
	    relmq__bytes_text(oldest->exchange, exchange, sizeof(exchange)),
	    relmq__bytes_text(oldest->routing_key, routing_key, sizeof(routing_key)), late,
	    oldest->overdue ? ": has its queue a leader?" : "");
}

int64_t relmq__sender_unconfirmed_ms(const relmq__sender *s)
{
	uint64_t tag = 0;
	const relmq__item *oldest = relmq__confirms_next(&s->window, &tag);
	if (oldest == NULL || s->blocked)
		return 0;
	return relmq__now_ms() - relmq__max(oldest->sent_ms, s->clock_from_ms);
}

int64_t relmq__sender_stalled_ms(const relmq__sender *s)
{
	return relmq__min(relmq__sender_unconfirmed_ms(s), relmq__now_ms() - s->advanced_ms);
}

void relmq__sender_give_up(relmq__sender *s)
{
	(void) mark_overdue(s, 0);
}

/* A broker also stops reading when a queue does not answer. So a socket that stays full for send_timeout is blamed on
 * the destination, like a missing confirm. */
relmq_code relmq__sender_check_overdue(relmq__sender *s, relmq__error *err)
{
	uint64_t tag = 0;
	const relmq__item *oldest = relmq__confirms_next(&s->window, &tag);
	if (oldest == NULL)
		return RELMQ_OK;

	bool in_transit = s->output.received < oldest->end;
	if (relmq__output_measure(&s->output, &s->conn) && in_transit && s->output.received < oldest->end)
		s->clock_from_ms = relmq__now_ms();

	int64_t limit_ms = s->confirm_timeout_ms;
	if (oldest->timeout_ms != 0)
		limit_ms = relmq__min(limit_ms, oldest->timeout_ms);
	if (relmq__sender_unconfirmed_ms(s) >= limit_ms)
		return fail_overdue(s, oldest, limit_ms, "no confirm within", mark_overdue(s, limit_ms), err);

	limit_ms = s->conn.settings->send_timeout_ms;
	if (relmq__output_busy(&s->output) && relmq__sender_stalled_ms(s) >= limit_ms &&
	    relmq__now_ms() - s->output.moved_ms >= limit_ms)
		return fail_overdue(
		    s, oldest, limit_ms, "no progress within send_timeout of", mark_overdue(s, limit_ms), err);
	return RELMQ_OK;
}
