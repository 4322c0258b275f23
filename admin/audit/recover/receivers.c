/* admin/audit/recover/receivers.c - the queues whose messages `relmq resend` compares, each with its bindings and the
 * memory of its inbox. */
#include <stdlib.h>
#include <string.h>

#include "admin/audit/recover/resend.h"
#include "admin/audit/services/summary.h"
#include "base/error.h"
#include "db/times.h"

/* Sets *out to a new receiver, or to NULL if the queue has one already or is not listed. */
static relmq_code add(relmq__resender *r, const char *queue, relmq__receiver **out, relmq__error *err)
{
	bool is_chosen = r->queue == NULL || strcmp(r->queue, queue) == 0;
	bool is_new = is_chosen || r->has_others;
	*out = NULL;

	for (size_t i = 0; is_new && i < r->receiver_count; i++)
		is_new = strcmp(r->receivers[i].to.queue, queue) != 0;
	if (!is_new)
		return RELMQ_OK;

	relmq__receiver *all = realloc(r->receivers, (r->receiver_count + 1) * sizeof(*all));
	if (all == NULL)
		return relmq__fail_nomem(err);
	r->receivers = all;

	*out = &all[r->receiver_count++];
	**out = (relmq__receiver){ .to.queue = queue, .is_chosen = is_chosen };
	return RELMQ_OK;
}

static relmq_code add_own(relmq__resender *r, const char *queue, relmq__error *err)
{
	relmq__receiver *receiver;
	relmq_code code = add(r, queue, &receiver, err);
	if (receiver == NULL)
		return code;

	receiver->to.inbox = relmq__finder_inbox(&r->finder, queue);
	if (receiver->to.inbox != NULL)
		code = relmq__subscriber_read_inbox(&receiver->to, &r->db, r->settings, r->now_us, err);
	if (code == RELMQ_OK && receiver->to.inbox != NULL)
		code = relmq__db_number(&r->db, 0, &receiver->first_id_us, err,
		    "SELECT %s FROM message_inbox FORCE INDEX (processed_at) WHERE consumer = %s:bytes",
		    RELMQ__TIMESTAMP_US("MIN(processed_at)"), receiver->to.inbox);

	if (code == RELMQ_OK)
		code = relmq__subscriber_read_bindings(&receiver->to, &r->db, r->settings, &r->bindings, err);
	if (code == RELMQ_OK)
		code = relmq__subscriber_given_up(
		    &receiver->to, &r->db, receiver->to.inbox != NULL, &receiver->given_up_us, err);
	return code;
}

/* A queue about which the service does not answer stays in the list, so that its messages count as left alone. */
static relmq_code add_service(relmq__resender *r, relmq__service_answer *summary, relmq__error *err)
{
	const json_t *item;
	relmq_code code = RELMQ_OK;

	if (summary->json != NULL && !relmq__answer_is(summary->json, "all_queues"))
		(void) snprintf(summary->why, sizeof(summary->why), "cannot list its queues: see its page");
	if (!relmq__summary_shares_broker(summary->json, r->settings))
		return RELMQ_OK;

	for (size_t i = 0; code == RELMQ_OK && (item = relmq__answer_item(summary->json, "queues", i)) != NULL; i++) {
		relmq__receiver *receiver;
		relmq__error failure = {};
		code = add(r, relmq__answer_text(item, "queue"), &receiver, err);
		if (receiver == NULL)
			continue;

		receiver->to.answer = *summary;
		receiver->to.answer.json = NULL;
		if (relmq__subscriber_ask(&receiver->to, &r->db, &failure) == RELMQ_OK)
			continue;

		memcpy(
		    summary->why, receiver->to.answer.why, sizeof(summary->why)); /* "": only this queue was refused */
		if (receiver->to.answer.why[0] == '\0')
			(void) snprintf(receiver->to.answer.why, sizeof(receiver->to.answer.why),
			    "refuses to tell about one of its queues");
	}
	return code;
}

/* A silent service fails the command, so the services are asked only if they may consume a message that is sent. */
static bool needs_services(const relmq__resender *r)
{
	if (r->settings->broker == RELMQ__BROKER_NONE)
		return false;
	return r->queue == NULL || r->receiver_count == 0;
}

/* The first source that names a queue counts: a queue that has moved to a service may have left its row here. */
static relmq_code add_all(relmq__resender *r, relmq__error *err)
{
	const relmq__settings *s = r->settings;
	const relmq__queue_rows *rows = &r->finder.queues;
	bool with_broker = s->broker != RELMQ__BROKER_NONE;
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; code == RELMQ_OK && i < s->consumer.queue_count; i++)
		code = add_own(r, s->consumer.queues[i].queue, err);

	if (code == RELMQ_OK && r->service_count == 0 && needs_services(r)) {
		relmq__services_ask_all(r->services, s, RELMQ__ASK_STATUS, NULL);
		r->service_count = s->service_count;
	}
	for (size_t i = 0; code == RELMQ_OK && i < r->service_count; i++)
		code = add_service(r, &r->services[i], err);

	for (const relmq__queue_row *row = rows->all; code == RELMQ_OK && row < rows->all + rows->count; row++)
		if (!with_broker || row->vhost[0] == '\0' || strcmp(row->vhost, s->rabbitmq.vhost) == 0)
			code = add_own(r, row->queue, err);
	return code == RELMQ_OK && r->queue != NULL ? add_own(r, r->queue, err) : code;
}

relmq_code relmq__receivers_read(relmq__resender *r, relmq__error *err)
{
	relmq_code code = relmq__bindings_read(&r->db, r->settings, &r->bindings, err);
	return code == RELMQ_OK ? add_all(r, err) : code;
}

relmq_code relmq__receivers_add_others(relmq__resender *r, relmq__error *err)
{
	if (r->queue == NULL || r->has_others)
		return RELMQ_OK;

	r->has_others = true;
	return add_all(r, err);
}

const relmq__service_answer *relmq__receivers_unanswered(const relmq__resender *r)
{
	for (const relmq__receiver *receiver = r->receivers; receiver < r->receivers + r->receiver_count; receiver++)
		if (receiver->to.answer.why[0] != '\0' && receiver->is_chosen)
			return &receiver->to.answer;

	if (r->queue != NULL && r->receivers[0].to.inbox != NULL)
		return NULL;
	for (const relmq__service_answer *a = r->services; a < r->services + r->service_count; a++)
		if (a->why[0] != '\0')
			return a;
	return NULL;
}

void relmq__receivers_free(relmq__resender *r)
{
	for (size_t i = 0; i < r->receiver_count; i++)
		json_decref(r->receivers[i].to.answer.json);
	for (size_t i = 0; i < r->service_count; i++)
		json_decref(r->services[i].json);
	free(r->receivers);
	relmq__bindings_free(&r->bindings);
}

bool relmq__receiver_is_bound(const relmq__receiver *receiver, const char *exchange, bool *is_certain)
{
	for (const relmq__expected *b = receiver->to.bindings; b < receiver->to.bindings + receiver->to.binding_count;
	     b++)
		if (strcmp(b->exchange, exchange) == 0) {
			*is_certain = b->is_certain;
			return true;
		}
	return false;
}

/* A queue without any known binding may be bound by hand. */
bool relmq__exchange_reaches(const relmq__resender *r, const relmq__receiver *receiver, const relmq__sent_row *row)
{
	bool is_certain = false;
	if (relmq__subscriber_expects(&receiver->to, row->exchange, row->routing_key, INT64_MAX) != NULL)
		return true;
	if (relmq__receiver_is_bound(receiver, row->exchange, &is_certain))
		return !is_certain;
	return receiver->to.binding_count == 0 && r->settings->broker != RELMQ__BROKER_NONE;
}
