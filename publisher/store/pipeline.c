/* publisher/store/pipeline.c - keeps the rows in a list, and finds those that later rows have passed. */
#include "publisher/store/pipeline.h"

#include "base/log.h"

void relmq__pipeline_add(relmq__pipeline *p, relmq__row *row)
{
	*(p->count++ == 0 ? &p->first : &p->last->next) = row;
	p->last = row;
	p->in_flight++;
	row->pipeline = p;
}

relmq__row *relmq__pipeline_take(relmq__pipeline *p)
{
	relmq__row *row = p->first;
	if (row == NULL || !row->back)
		return NULL;
	if (row->outcome != RELMQ__CONFIRMED && p->in_flight > 0)
		return NULL;
	p->first = row->next;
	p->count--;
	return row;
}

/* May `later` have arrived before `row`? A row with an unknown outcome may have arrived or been refused, but two such
 * rows keep their order: a channel loses only its last messages. item.refusal shows a refusal even if the outcome was
 * changed to unknown. */
static bool may_pass(const relmq__row *later, const relmq__row *row)
{
	if (later->outcome == RELMQ__CONFIRMED)
		return row->outcome != RELMQ__CONFIRMED;
	return row->item.refusal != RELMQ__REFUSED_LOCAL && later->item.refusal == RELMQ__REFUSED_LOCAL &&
	    later->item.sent_ms != 0;
}

size_t relmq__pipeline_overtaken(const relmq__row *first)
{
	char id[256], exchange[256], routing_key[256];
	size_t count = 0;

	for (const relmq__row *row = first; row != NULL; row = row->next) {
		const relmq__row *later = row->next;
		while (later != NULL && !may_pass(later, row))
			later = later->next;
		if (later == NULL)
			continue;

		count++;
		bool has_reason = row->item.reason[0] != '\0';
		bool is_certain = later->outcome == RELMQ__CONFIRMED && has_reason;
		LOG_WARN("order",
		    "message \"%s\" to exchange \"%s\" routing key \"%s\" %s overtaken by row %llu of its key: %s",
		    relmq__bytes_text(row->item.props->message_id, id, sizeof(id)),
		    relmq__bytes_text(row->item.exchange, exchange, sizeof(exchange)),
		    relmq__bytes_text(row->item.routing_key, routing_key, sizeof(routing_key)),
		    is_certain ? "was" : "may have been", (unsigned long long) later->id,
		    has_reason ? row->item.reason : "no confirm");
	}
	return count;
}
