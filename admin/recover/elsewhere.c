/* admin/recover/elsewhere.c - asks other services which sent messages have reached their queues, and whether their
 * inboxes would still drop a copy. */
#include <stdlib.h>
#include <string.h>

#include "admin/recover/resend.h"
#include "admin/services/summary.h"
#include "base/error.h"

typedef struct page {
	relmq__db *db;
	relmq__sent_row *rows;
	const relmq__where *messages;
	size_t count;
	relmq__subscriber to;
	relmq__where asked[RELMQ__ANSWER_IDS];
	bool renamed[RELMQ__ANSWER_IDS];
} page;

void relmq__elsewhere_open(relmq__elsewhere *e, const relmq__settings *s)
{
	if (s->broker == RELMQ__BROKER_NONE)
		return;
	relmq__services_ask_all(e->services, s, RELMQ__ASK_STATUS, NULL);
	for (relmq__service_answer *a = e->services; a < e->services + s->service_count; a++) {
		if (a->json != NULL && !relmq__answer_is(a->json, "all_queues"))
			(void) snprintf(a->why, sizeof(a->why), "cannot list its queues: see its page");
		if (a->json == NULL || relmq__summary_shares_broker(a->json, s))
			e->services[e->count++] = *a;
		else
			json_decref(a->json);
	}
}

void relmq__elsewhere_free(relmq__elsewhere *e)
{
	for (size_t i = 0; i < e->count; i++)
		json_decref(e->services[i].json);
}

bool relmq__elsewhere_consumes(const relmq__elsewhere *e, const char *queue)
{
	for (size_t i = 0; i < e->count; i++)
		if (relmq__summary_queue(e->services[i].json, queue) >= 0)
			return true;
	return false;
}

/* A queue without known bindings may be bound by hand. */
static bool may_be_bound(const json_t *summary, const char *queue, const char *exchange)
{
	const json_t *b;
	bool by_hand = true;
	for (size_t i = 0; (b = relmq__answer_item(summary, "bindings", i)) != NULL; i++) {
		if (strcmp(relmq__answer_text(b, "queue"), queue) != 0)
			continue;
		if (strcmp(relmq__answer_text(b, "exchange"), exchange) == 0)
			return true;
		by_hand = false;
	}
	return by_hand || relmq__answer_item(summary, "bindings", RELMQ__ANSWER_BINDINGS - 1) != NULL;
}

static bool is_compared(const page *p, size_t i)
{
	return strcmp(p->messages[i].queue, p->to.queue) == 0;
}

/* Whether the row is to be resent, and its copy may reach the queue. */
static bool gets_copy(const page *p, const json_t *summary, size_t i)
{
	const char *exchange = p->rows[i].exchange;
	return p->rows[i].verdict == MISSING &&
	    (is_compared(p, i) || (exchange[0] != '\0' && may_be_bound(summary, p->to.queue, exchange)));
}

/* Also asks about the events that another queue lacks: this one may have done them under an earlier name. */
static relmq_code find_arrivals(page *p, const json_t *summary, relmq_error *err)
{
	size_t count = 0;
	for (size_t i = 0; i < p->count; i++)
		if (is_compared(p, i) || gets_copy(p, summary, i))
			p->asked[count++] = p->messages[i];
	relmq_code code = relmq__subscriber_find(&p->to, p->asked, count, p->renamed, err);
	for (size_t i = 0, n = 0; code == RELMQ_OK && i < p->count; i++) {
		if (!is_compared(p, i) && !gets_copy(p, summary, i))
			continue;
		if (p->asked[n].state == RELMQ__IS_REPLAYED && p->to.answer.json == NULL)
			code = relmq__subscriber_ask(&p->to, p->db, err);
		if (is_compared(p, i))
			relmq__sent_row_judge(&p->rows[i], &p->asked[n], p->to.failed.redirected_us, true);
		if (p->renamed[n] && p->rows[i].verdict == MISSING)
			p->rows[i].verdict = RENAMED;
		n++;
	}
	return code;
}

/* Leaves a missing row alone if its copy may reach the queue, and the queue may have forgotten the id. */
static relmq_code check_memory(page *p, const json_t *summary, relmq_error *err)
{
	for (size_t i = 0; i < p->count; i++) {
		relmq__sent_row *row = &p->rows[i];
		if (!gets_copy(p, summary, i))
			continue;
		relmq_code code = p->to.answer.json == NULL ? relmq__subscriber_ask(&p->to, p->db, err) : RELMQ_OK;
		if (code != RELMQ_OK)
			return code;
		if (row->created_us < p->to.forgotten_us)
			row->verdict = TOO_OLD;
		else if (p->to.watermark.begins_anew && is_compared(p, i))
			row->verdict =
			    NOT_COMPARED; /* another database, or another name in the inbox, may have done it */
	}
	return RELMQ_OK;
}

static void compare_with(page *p, relmq__service_answer *summary)
{
	const json_t *q;
	relmq_error failure = RELMQ_ERROR_INIT;
	for (size_t i = 0; summary->why[0] == '\0' && (q = relmq__answer_item(summary->json, "queues", i)) != NULL;
	     i++) {
		p->to = (relmq__subscriber){ relmq__answer_text(q, "queue"), "", .answer.service = summary->service };
		if (find_arrivals(p, summary->json, &failure) != RELMQ_OK ||
		    check_memory(p, summary->json, &failure) != RELMQ_OK)
			(void) snprintf(summary->why, sizeof(summary->why), "%.199s",
			    p->to.answer.why[0] != '\0' ? p->to.answer.why : failure.text);
		json_decref(p->to.answer.json);
	}
	for (size_t i = 0; summary->why[0] != '\0' && i < p->count; i++)
		if (p->rows[i].verdict == MISSING &&
		    (p->rows[i].exchange[0] != '\0' || relmq__summary_queue(summary->json, p->messages[i].queue) >= 0))
			p->rows[i].verdict = UNANSWERED;
}

relmq_code relmq__elsewhere_compare(relmq__elsewhere *e, relmq__db *db, relmq__sent_row *rows,
    const relmq__where *messages, size_t count, relmq_error *err)
{
	if (e->count == 0 || count == 0)
		return RELMQ_OK;
	page *p = malloc(sizeof(*p));
	if (p == NULL)
		return relmq__fail_nomem(err);
	*p = (page){ db, rows, messages, .count = count };
	for (size_t i = 0; i < e->count; i++)
		compare_with(p, &e->services[i]);
	free(p);
	return RELMQ_OK;
}
