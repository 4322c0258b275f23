/* consumer/queue/reply_guard.c - looks a request's reply_to up among the queues of the file and of the database. */
#include "consumer/queue/reply_guard.h"

#include <stdlib.h>

relmq_code relmq__reply_guard_renew(
    relmq__reply_guard *guard, relmq__db *db, const relmq__queue_rows *rows, relmq__error *err)
{
	bool has_others = false;
	for (size_t i = 0; i < rows->count && !has_others; i++)
		has_others = relmq__settings_consumed(guard->settings, rows->all[i].queue) == NULL;

	relmq__reply_target *recorded = NULL;
	size_t count = 0;
	relmq_code code = has_others ? relmq__reply_targets_read(db, &recorded, &count, err) : RELMQ_OK;
	if (code != RELMQ_OK)
		return code;

	(void) pthread_mutex_lock(&guard->lock);
	free(guard->recorded);
	guard->recorded = recorded;
	guard->count = count;
	(void) pthread_mutex_unlock(&guard->lock);
	return RELMQ_OK;
}

/* False: neither the file nor the database has a work queue of that name. */
static bool find(relmq__reply_guard *guard, const char *queue, relmq__takes_replies *takes)
{
	const relmq__consumer_queue *entry = relmq__settings_consumed(guard->settings, queue);
	if (entry != NULL) {
		*takes = relmq__entry_takes_replies(entry);
		return true;
	}

	bool found = false;
	(void) pthread_mutex_lock(&guard->lock);
	for (size_t i = 0; i < guard->count && !found; i++) {
		found = strcmp(guard->recorded[i].queue, queue) == 0;
		if (found)
			*takes = guard->recorded[i].takes;
	}
	(void) pthread_mutex_unlock(&guard->lock);
	return found;
}

/* Cuts the name of a parking queue, a partition or a retry tier of 0.7.0 to that of its work queue. False: `name` has
 * none of those forms. */
static bool cut_to_work_queue(char *name)
{
	static const char tier[] = ".retry";
	char *dot = strrchr(name, '.');
	if (dot == NULL)
		return false;

	bool is_partition = dot[1] == 'p' && dot[2] != '\0' && dot[2 + strspn(dot + 2, "0123456789")] == '\0';
	bool is_parking = relmq__ladder_is_parked_name(name);
	*dot = '\0';
	if (is_partition || is_parking)
		return true;

	dot = strrchr(name, '.');
	if (dot == NULL || strcmp(dot, tier) != 0)
		return false;
	*dot = '\0';
	return true;
}

/* Why the request must not name `reply_to`; NULL: it may. */
static const char *objection(relmq__reply_guard *guard, const relmq_delivery *d, const char *reply_to)
{
	relmq__takes_replies takes = RELMQ__TAKES_UNKNOWN;
	if (!find(guard, reply_to, &takes)) {
		char name[RELMQ__QUEUE_NAME_SIZE];
		(void) snprintf(name, sizeof(name), "%s", reply_to);
		bool is_companion = cut_to_work_queue(name) && find(guard, name, &takes);
		return is_companion ? "a partition or another companion of a work queue: name a queue of replies"
		                    : NULL;
	}

	if (takes == RELMQ__TAKES_NO_REPLIES)
		return "a work queue that takes no replies: name a queue that has \"id_from\": \"correlation_id\", and"
		       " answers no calls";

	if (takes == RELMQ__TAKES_SAGA_ANSWERS && d->saga.role == RELMQ__ROLE_NONE)
		return "the queue of a saga, where a reply would start one: name a queue of replies";
	return NULL;
}

/* relmq answers a saga's command. Any other message can get a reply only from a handler that sees its reply_to. */
static bool may_get_reply(const relmq__consumer_queue *entry, const relmq_delivery *d)
{
	if (d->saga.role != RELMQ__ROLE_NONE)
		return true;
	if (entry->handler.kind == RELMQ__HANDLER_SQL)
		return relmq__entry_uses_reply_to(entry);
	return entry->handler.kind != RELMQ__HANDLER_SAGA;
}

void relmq__reply_guard_judge(relmq__reply_guard *guard, const relmq__consumer_queue *entry, relmq_delivery *d)
{
	/* A handler in C sees only what precedes a NUL, so this compares the same. */
	const char *reply_to = d->msg->props.reply_to.len > 0 ? d->msg->props.reply_to.bytes : "";
	if (reply_to[0] == '\0' || !may_get_reply(entry, d))
		return;
	if (relmq__delivery_id_bytes(d).len == 0) /* such a message is parked anyway, with its own reason */
		return;

	const char *why = objection(guard, d, reply_to);
	if (why == NULL)
		return;

	d->saga.role = RELMQ__ROLE_NONE;
	if (d->state == RELMQ__DELIVERY_QUEUED) {
		relmq_delivery_reason(d, "its reply_to is refused: %s is %s", reply_to, why);
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	}
}

void relmq__reply_guard_end(relmq__reply_guard *guard)
{
	free(guard->recorded);
	(void) pthread_mutex_destroy(&guard->lock);
}
