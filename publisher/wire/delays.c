/* publisher/wire/delays.c - a message that the delayed-message plugin may have kept is never sent a second time.
 *
 * The question goes over a connection of its own, because each refusal closes the channel, and with it the confirms of
 * the rows in flight. */
#include "publisher/wire/delays.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/fit.h"
#include "base/log.h"

enum { ANSWER_LASTS_MS = 10000, ASK_AGAIN_MS = 1000 /* while the broker has given no answer */ };

static relmq__delaying ask(const relmq__rabbitmq_settings *broker, const relmq__hosts *hosts, const char *exchange)
{
	relmq__conn conn = { .hosts = *hosts };
	relmq__error err = {};

	if (relmq__conn_open(&conn, broker, "relmq-publisher, asking for an exchange's type", &err) != RELMQ_OK)
		return RELMQ__DELAYING_NOT_KNOWN;

	relmq__delaying delaying = relmq__exchange_delays(&conn, exchange);
	relmq__conn_close(&conn, delaying != RELMQ__DELAYING_NOT_KNOWN && delaying != RELMQ__DELAYING_NO_PLUGIN);
	return delaying;
}

/* The exchange's entry, or else the oldest one, emptied. */
static struct relmq__delaying_answer *entry_for(relmq__delays *d, uint64_t exchange)
{
	struct relmq__delaying_answer *oldest = d->answers;

	for (struct relmq__delaying_answer *a = d->answers; a < d->answers + RELMQ__DELAYING_EXCHANGES; a++) {
		if (a->exchange == exchange)
			return a;
		if (a->asked_ms < oldest->asked_ms)
			oldest = a;
	}

	*oldest = (struct relmq__delaying_answer){ .exchange = exchange };
	return oldest;
}

static void tell_of_change(const char *exchange, relmq__delaying now)
{
	if (now == RELMQ__DELAYING_YES)
		LOG_INFO("wire",
		    "exchange %s delays messages with x-delay, so they count as sent although it returns them",
		    exchange);
}

static relmq__delaying find_out(
    relmq__delays *d, const relmq__rabbitmq_settings *broker, const relmq__hosts *hosts, amqp_bytes_t exchange)
{
	struct relmq__delaying_answer *known = entry_for(d, relmq__exchange_hash(exchange));
	int64_t lasts_ms = known->delaying == RELMQ__DELAYING_NOT_KNOWN ? ASK_AGAIN_MS : ANSWER_LASTS_MS;
	char name[256];

	if (known->asked_ms != 0 && relmq__now_ms() - known->asked_ms < lasts_ms)
		return known->delaying;

	(void) snprintf(name, sizeof(name), "%.*s", (int) exchange.len, (const char *) exchange.bytes);
	relmq__delaying answer = ask(broker, hosts, name);
	known->asked_ms = relmq__now_ms();

	/* Without an answer, the earlier one is the best that is known. */
	if (answer != RELMQ__DELAYING_NOT_KNOWN && answer != known->delaying) {
		known->delaying = answer;
		tell_of_change(name, answer);
	}
	return known->delaying;
}

/* The row stays in the table, so nothing is lost if the message was dropped after all. */
static void set_aside(relmq__item *item, const char *advice)
{
	item->permanent = true;
	(void) relmq__fit_text(item->reason, sizeof(item->reason),
	    "set aside: 312 NO_ROUTE, but an exchange may have kept it for its x-delay%s", advice);
}

void relmq__delays_judge(relmq__delays *d, const relmq__settings *s, const relmq__hosts *hosts, relmq__row *row)
{
	relmq__item *item = &row->item;
	row->delay_ms = 0;

	bool is_returned = row->outcome == RELMQ__REFUSED && item->refusal == RELMQ__REFUSED_RETURNED;
	if (!is_returned || item->code != AMQP_NO_ROUTE || item->exchange.len == 0)
		return;

	int64_t delay_ms = relmq__msg_delay_ms(row->msg);
	if (delay_ms == 0)
		return;

	relmq__delaying delaying = find_out(d, &s->rabbitmq, hosts, item->exchange);
	if (delaying == RELMQ__DELAYING_YES) {
		row->outcome = RELMQ__CONFIRMED;
		row->delay_ms = delay_ms;
		return;
	}

	if (delaying == RELMQ__DELAYING_OTHER_TYPE)
		set_aside(item, "");
	else if (delaying == RELMQ__DELAYING_NO_RIGHT)
		set_aside(item, "; to find that out, the relay's account needs the right configure on the exchange");
	else if (delaying == RELMQ__DELAYING_NOT_KNOWN)
		set_aside(item, "; to find that out, the relay needs one more connection to the broker");
}
