/* settings/defaults.c - the defaults of a queue that depend on other keys. */
#include "settings/settings.h"

/* A foreign queue may lack the single active consumer that hold_key needs. */
static bool keeps_order(const relmq__settings *s, const relmq__consumer_queue *q)
{
	const relmq__dlx_queue *ladder = relmq__settings_dlx(s, q->queue);
	return q->consumers != RELMQ__CONSUMERS_ALL && s->publisher.ordering != RELMQ__ORDER_NONE &&
	    (ladder == NULL || ladder->work_queue != RELMQ__QUEUE_FOREIGN);
}

void relmq__settings_apply_defaults(relmq__settings *s)
{
	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		relmq__consumer_queue *q = &s->consumer.queues[i];
		if (q->handler.missing_unset)
			q->handler.missing =
			    q->handler.kind == RELMQ__HANDLER_SQL ? RELMQ__MISSING_REJECT : RELMQ__MISSING_NULL;
		if (q->on_retry_unset)
			q->on_retry = keeps_order(s, q) ? RELMQ__RETRY_HOLD_KEY : RELMQ__RETRY_PASS;

		/* A queue with one attempt takes no error for an outage, in which the handler would run again. */
		if (q->on_error_unset)
			q->on_error = q->max_attempts > 1 ? RELMQ__ERROR_BY_CAUSE : RELMQ__ERROR_ATTEMPT;
	}
}
