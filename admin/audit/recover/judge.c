/* admin/audit/recover/judge.c - decides whether a queue lacks a sent message, and whether sending it again is safe. */
#include <string.h>

#include "admin/audit/recover/resend.h"

/* Whether the queue needs no copy, by the place of its message. With RabbitMQ a RUNNING message needs one: the external
 * handler may still fail, and the broker, which must then deliver the message again, may have lost it. Only the audit
 * knows that a PARKED message has left the parking queue. */
static bool has_arrived(const relmq__resender *r, const relmq__pair *p, const relmq__where *place)
{
	if (place->state == RELMQ__IS_DROPPED)
		return relmq__where_is_after(place, p->row->created_us);
	if (r->all)
		return false;
	if (place->state == RELMQ__IS_PARKED)
		return !p->is_named;
	if (place->state == RELMQ__IS_RUNNING)
		return r->settings->broker == RELMQ__BROKER_NONE;
	return place->state > RELMQ__IS_PARKED;
}

/* The broker parks an expired message without a word in any table. A message that has begun no longer expires. */
static relmq__resend_verdict by_place(const relmq__resender *r, const relmq__pair *p, const relmq__where *place)
{
	if (relmq__message_awaits_relay(place->state) || place->state == RELMQ__IS_REFUSED)
		return UNSENT;

	if (place->is_redirected && place->state == RELMQ__IS_REPLAYED &&
	    relmq__where_is_after(place, p->row->created_us))
		return REDIRECTED;

	if (has_arrived(r, p, place))
		return ARRIVED;
	return place->state == RELMQ__IS_UNKNOWN && p->row->has_expired ? EXPIRED : MISSING;
}

/* With --all, the operator says that a consumer which relmq cannot ask remembers ids as long as this file says. */
static int64_t forgotten_by(const relmq__resender *r, const relmq__receiver *receiver)
{
	int64_t ms = r->settings->consumer.inbox_retention_ms;
	if (receiver != NULL && receiver->to.inbox != NULL && !(r->all && receiver->to.lacks_retention))
		return receiver->to.forgotten_us;
	return ms > 0 ? r->now_us - ms * 900 : 0;
}

/* Judges a message that no table has as finished. That proves a loss only if the inbox would have the id. */
static relmq__resend_verdict by_memory(
    const relmq__resender *r, const relmq__receiver *receiver, const relmq__pair *p, const relmq__where *place)
{
	const relmq__sent_row *row = p->row;
	bool is_given_up = p->is_given_up ||
	    (receiver != NULL && !p->is_named &&
	        !relmq__where_is_seen_since(place, row->sent_us, receiver->given_up_us));

	if (is_given_up && !r->with_given_up)
		return GIVEN_UP;

	bool has_inbox = receiver != NULL && receiver->to.inbox != NULL;
	if (!r->all && (!has_inbox || receiver->to.watermark.begins_anew))
		return NOT_COMPARED;
	if (!has_inbox && relmq__receivers_unanswered(r) != NULL) /* the queue may be the silent service's */
		return UNANSWERED;

	if (row->created_us < forgotten_by(r, receiver))
		return receiver != NULL && receiver->to.lacks_retention && !r->all ? NO_RETENTION : TOO_OLD;
	return receiver == NULL && row->harms_a_queue ? WITHHELD : MISSING;
}

/* With --all, a row can go to a queue that relmq does not compare. If that queue was retired after the row was sent,
 * then whoever has the queue's name now does not know what the retired queue has done. */
static relmq_code leave_retired(relmq__resender *r, relmq__error *err)
{
	relmq__former_queues retired = { 0 };
	const char *asked = NULL;

	for (relmq__pair *p = r->pairs; p < r->pairs + r->pair_count; p++) {
		const char *queue = r->places[p - r->pairs].queue;
		if (p->verdict != MISSING || queue[0] == '\0')
			continue;

		if (asked == NULL || strcmp(asked, queue) != 0) {
			relmq_code code = relmq__retired_read(&r->db, queue, &retired, err);
			if (code != RELMQ_OK)
				return code;
			asked = queue;
		}
		if (p->row->sent_us <= retired.own_until_us)
			p->verdict = TOO_OLD;
	}
	return RELMQ_OK;
}

/* A service's failure is no failure: the messages of its queue are left alone. */
static void ask_service(relmq__resender *r, relmq__receiver *receiver, unsigned *names)
{
	relmq__error failure = {};
	bool knows = false;
	if (receiver->to.answer.why[0] == '\0')
		knows = relmq__subscriber_find(&receiver->to, r->places, r->pair_count, names, &failure) == RELMQ_OK;
	if (!knows && receiver->to.answer.why[0] == '\0')
		(void) snprintf(
		    receiver->to.answer.why, sizeof(receiver->to.answer.why), "does not tell where its messages are");

	for (size_t i = 0; i < r->pair_count; i++)
		if (r->pairs[i].verdict == MISSING || r->pairs[i].verdict == EXPIRED)
			r->pairs[i].verdict = knows ? by_place(r, &r->pairs[i], &r->places[i]) : UNANSWERED;
}

/* This database's tables are asked about every queue: it may have consumed the queue earlier, and its outbox may have
 * the copy already. A message that a queue has done under an earlier `name` would take effect again. */
relmq_code relmq__pairs_judge(relmq__resender *r, relmq__receiver *receiver, relmq__error *err)
{
	unsigned names[RELMQ__RESEND_PAGE] = { 0 };

	for (size_t i = 0; i < r->pair_count; i++) {
		const relmq__sent_row *row = r->pairs[i].row;
		const char *queue = row->exchange[0] == '\0' ? row->routing_key.bytes : "";
		r->places[i] = (relmq__where){ .id = row->msg_id.bytes,
			.id_len = row->msg_id.len,
			.queue = receiver != NULL ? receiver->to.queue : queue };
	}

	/* A copy that waits for one queue does not replace an event's passage through its exchange. */
	bool counts_copies = r->has_index && !(r->all && r->queue == NULL);
	relmq_code code = relmq__where_find(&r->finder, r->places, r->pair_count, counts_copies, err);

	for (size_t i = 0; i < r->pair_count; i++)
		r->pairs[i].verdict = by_place(r, &r->pairs[i], &r->places[i]);
	if (code == RELMQ_OK && receiver != NULL && receiver->to.answer.service != NULL)
		ask_service(r, receiver, r->all ? NULL : names);
	else if (code == RELMQ_OK && !r->all)
		code = relmq__where_renamed(&r->finder, r->places, r->pair_count, names, err);

	for (size_t i = 0; i < r->pair_count; i++) {
		relmq__pair *p = &r->pairs[i];
		if (p->verdict != MISSING)
			continue;

		bool has_queue = r->places[i].queue[0] != '\0';
		bool is_renamed = names[i] > 0 && has_queue && !p->is_named;
		p->verdict = is_renamed ? RENAMED : by_memory(r, receiver, p, &r->places[i]);
		if (names[i] > p->row->earlier_names)
			p->row->earlier_names = names[i];
	}

	bool has_inbox = receiver != NULL && receiver->to.inbox != NULL;
	if (code == RELMQ_OK && !has_inbox)
		code = leave_retired(r, err);
	return code;
}
