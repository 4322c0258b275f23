/* admin/trace/actions/targets.c - finds the rows or the saga of an action, and passes them to the commands'
 * functions. */
#include "admin/trace/actions/targets.h"

#include <stdlib.h>
#include <string.h>

#include "admin/messages/outbox/outbox.h"
#include "admin/messages/pause/pause.h"
#include "admin/messages/waiting/waiting.h"
#include "admin/trace/saga/command.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/hash.h"

enum { NAME_BYTES_MAX = 255 };

static void warn(const relmq__selection *selection, const char *text)
{
	if (selection->preview != NULL && selection->found.count > 0)
		(void) snprintf(selection->preview->warning, sizeof(selection->preview->warning), "%s", text);
}

/* --- rows of the outbox ----------------------------------------------------------------------- */

typedef struct target_search {
	relmq__selection *selection;
	relmq__db *db;
	const relmq__settings *settings;
	const relmq__action *action;
	relmq__bindings bindings; /* read only for a redirection */
	bool there_already;       /* a row already has the redirection's new destination */
	relmq__order_judge *judge;
	uint64_t stayed; /* abandoned rows that are left out, the last one for the cause `order` */
	relmq__row_order order;
	relmq__error failure;
} target_search;

static bool offer_row(void *arg, MYSQL_ROW row, const unsigned long *lengths)
{
	target_search *c = arg;
	const relmq__action *a = c->action;
	char line[700];
	relmq__outbox_effect effect = a->item_count > 0 ? relmq__outbox_effect_on_named(c->db, a->kind, row)
	                                                : relmq__outbox_effect_on(a->kind, row[RELMQ__CHANGE_STATUS]);

	bool direct = lengths[RELMQ__CHANGE_EXCHANGE] == 0;
	(void) snprintf(line, sizeof(line), "row %s for %s%.255s%s %.255s: %s", row[RELMQ__CHANGE_ID],
	    direct ? "queue" : "exchange ", row[RELMQ__CHANGE_EXCHANGE], direct ? "" : ", routing key",
	    row[RELMQ__CHANGE_ROUTING_KEY], effect.text);

	bool stays = a->kind == RELMQ__ACT_REDIRECT &&
	    (a->to_exchange == NULL || strcmp(a->to_exchange, row[RELMQ__CHANGE_EXCHANGE]) == 0) &&
	    (a->to_routing_key == NULL || strcmp(a->to_routing_key, row[RELMQ__CHANGE_ROUTING_KEY]) == 0);
	c->there_already = c->there_already || stays;

	uint64_t id = strtoull(row[RELMQ__CHANGE_ID], NULL, 10);
	relmq__row_order order;
	if (relmq__order_of(c->judge, id, row[RELMQ__CHANGE_STATUS], &order, &c->failure) != RELMQ_OK)
		return false;

	if (order != RELMQ__ROW_IN_ORDER) {
		c->stayed++;
		c->order = order;
	} else if (effect.changes && !stays) {
		(void) relmq__selection_offer(
		    c->selection, (relmq__chosen){ .handle = id }, row[RELMQ__CHANGE_MSG_ID], line);
	}

	const char *warning = relmq__outbox_drop_warning(c->settings, &c->bindings, a, row);
	if (warning != NULL)
		warn(c->selection, warning);
	return c->selection->found.count < RELMQ__SELECTION_MAX;
}

/* Offers the named rows to the selection, lowest id first: of two rows of one key, the earlier must be changed first,
 * or the later could overtake it. */
static relmq_code offer_named(relmq__db *db, const relmq__action *a, target_search *c, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;

	relmq__buf_adds(
	    &sql, "SELECT " RELMQ__CHANGE_COLUMNS " FROM message_outbox o FORCE INDEX (PRIMARY) WHERE o.id IN (");
	for (size_t i = 0; i < a->item_count; i++)
		relmq__buf_addf(&sql, "%s%llu", i > 0 ? "," : "", (unsigned long long) a->items[i]);
	relmq__buf_adds(&sql, ") ORDER BY o.id");

	relmq_code code = relmq__db_ask(db, &sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;)
		(void) offer_row(c, row, mysql_fetch_lengths(res));

	mysql_free_result(res);
	relmq__buf_free(&sql);
	return code;
}

/* What is wrong with the request, or NULL. A redirection must name rows or their old destination, or it would take
 * every healthy row that is pending at this moment. */
static const char *mistake_in(const relmq__action *a)
{
	const char *exchange = a->to_exchange, *key = a->to_routing_key;
	if (a->kind == RELMQ__ACT_SKIP && a->item_count == 0 && a->routing_key == NULL)
		return "choose the rows to be skipped, or their destination";

	if (a->kind != RELMQ__ACT_REDIRECT)
		return NULL;

	if (a->item_count == 0 && a->exchange == NULL && a->routing_key == NULL)
		return "choose the rows to be redirected, or their old destination";
	if ((exchange == NULL && key == NULL) || (key != NULL && key[0] == '\0'))
		return "name the new queue, exchange or routing key";

	bool too_long =
	    (exchange != NULL && strlen(exchange) > NAME_BYTES_MAX) || (key != NULL && strlen(key) > NAME_BYTES_MAX);
	return too_long ? "an exchange or a routing key has at most 255 bytes" : NULL;
}

/* The page has no way to overrule the order. */
static relmq_code tell_of_order(uint64_t stayed, relmq__row_order order, relmq__error *err)
{
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "%llu row(s) stay abandoned: %s; relmq outbox retry with --out-of-order retries them",
	    (unsigned long long) stayed, relmq__order_text(order));
}

relmq_code relmq__choose_rows(
    relmq__catalog *catalog, relmq__db *db, const relmq__action *a, relmq__selection *selection, relmq__error *err)
{
	const relmq__outbox_filter filter = { .exchange = a->exchange, .routing_key = a->routing_key };
	relmq__order_judge judge = { db, relmq__catalog_settings(catalog), .kind = a->kind };
	target_search c = { selection, db, judge.settings, .action = a, .judge = &judge };
	if (mistake_in(a) != NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "%s", mistake_in(a));

	relmq_code code =
	    a->kind == RELMQ__ACT_REDIRECT ? relmq__bindings_read(db, c.settings, &c.bindings, err) : RELMQ_OK;
	if (code == RELMQ_OK)
		code = a->item_count > 0 ? offer_named(db, a, &c, err)
		                         : relmq__outbox_each_to_change(db, a->kind, filter, offer_row, &c, err);
	relmq__bindings_free(&c.bindings);

	if (code == RELMQ_OK && c.failure.code != RELMQ_OK) {
		*err = c.failure;
		return err->code;
	}
	if (code == RELMQ_OK && c.stayed > 0) {
		relmq_code refusal = tell_of_order(c.stayed, c.order, err);
		if (selection->found.count == 0)
			return refusal;
		warn(selection, err->text);
		err->code = RELMQ_OK;
	}

	if (code == RELMQ_OK && c.there_already && selection->found.count == 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "the rows have that destination already: name another one");
	if (a->kind == RELMQ__ACT_SKIP)
		warn(selection, "A skipped row is not sent, and the later rows of its key go on without it.");
	return code;
}

relmq_code relmq__act_on_rows(relmq__catalog *c, relmq__record *r, const relmq__selection *selection, relmq__error *err)
{
	const relmq__chosen *rows = (const void *) selection->chosen.data;
	relmq__order_judge judge = { r->db, relmq__catalog_settings(c), .kind = r->action->kind };
	uint64_t stayed[RELMQ__ROW_ORDERS] = { 0 };
	relmq_code code = RELMQ_OK;

	for (size_t at = 0; at < selection->found.count && code == RELMQ_OK && !relmq__catalog_is_stopped(c);) {
		uint64_t ids[RELMQ__CHANGE_ROWS];
		size_t n = 0;

		while (n < RELMQ__CHANGE_ROWS && at < selection->found.count)
			ids[n++] = rows[at++].handle;

		code = relmq__outbox_change(r, &judge, ids, n, stayed, err);
	}

	for (relmq__row_order order = RELMQ__ROW_OVERTAKEN; code == RELMQ_OK && order < RELMQ__ROW_ORDERS; order++)
		if (stayed[order] > 0)
			code = tell_of_order(stayed[order], order, err);
	return code;
}

/* --- waiting messages ------------------------------------------------------------------------- */

static void offer_waiter(void *arg, const relmq__waiter *w)
{
	const target_search *c = arg;
	char line[700];
	bool chosen = c->action->item_count == 0;
	for (size_t i = 0; i < c->action->item_count; i++)
		chosen = chosen || c->action->items[i] == w->name.handle;

	const char *refusal = relmq__waiter_refusal(w, c->action->kind);
	if (chosen && refusal != NULL && c->selection->preview != NULL &&
	    (c->action->item_count > 0 || w->name.handle == 0))
		(void) relmq__fit_text(c->selection->preview->warning, sizeof(c->selection->preview->warning),
		    "Message %s %s%s.", w->id, refusal, w->holder);
	if (!chosen || refusal != NULL)
		return;

	(void) relmq__fit_text(line, sizeof(line), "%s%s%s%s%s", relmq__deferred_state_names[w->state],
	    w->key_len > 0 ? ", key " : "", w->key, w->reason[0] != '\0' ? ": " : "", w->reason);
	(void) relmq__selection_offer(c->selection, w->name, w->id, line);
}

/* Free `f` also after a failure. */
static relmq_code find_queue(relmq__catalog *c, relmq__db *db, const relmq__action *a, relmq__finder *f,
    relmq__waiting_queue *q, relmq__error *err)
{
	relmq_code code = relmq__finder_open(f, db, relmq__catalog_settings(c), err);
	if (code == RELMQ_OK && (a->queue == NULL || !relmq__waiting_queue_of(f, a->queue, 0, q)))
		return relmq__fail(err, RELMQ_EINVAL, 0, "there is no such queue");
	q->catalog = c;
	return code;
}

relmq_code relmq__choose_waiting(
    relmq__catalog *catalog, relmq__db *db, const relmq__action *a, relmq__selection *selection, relmq__error *err)
{
	relmq__finder finder;
	relmq__waiting_queue q;
	relmq__unjudged_calls unjudged = {};
	char *const ids[] = { (char *) a->msg_id };
	const relmq__waiting_filter filter = { ids, a->msg_id != NULL ? 1 : 0, a->key, .reason = a->search,
		.only_first = a->kind == RELMQ__ACT_RETRY_NOW && a->item_count == 0 && a->msg_id == NULL,
		.unjudged = a->key != NULL ? &unjudged : NULL };

	relmq_code code = find_queue(catalog, db, a, &finder, &q, err);
	if (code == RELMQ_OK)
		code =
		    relmq__waiting_each(&q, &filter, offer_waiter, &(target_search){ selection, db, .action = a }, err);
	if (unjudged.keyless > 0)
		warn(selection, relmq__unjudged_say(&unjudged).text);
	relmq__finder_free(&finder);
	return code;
}

relmq_code relmq__act_on_waiting(
    relmq__catalog *c, relmq__record *r, const relmq__selection *selection, relmq__error *err)
{
	relmq__finder finder;
	relmq__waiting_queue q;
	relmq_code code = find_queue(c, r->db, r->action, &finder, &q, err);
	if (code == RELMQ_OK)
		code = relmq__waiting_change(&q, r, (void *) selection->chosen.data, selection->found.count, err);
	relmq__finder_free(&finder);
	return code;
}

/* --- a saga ----------------------------------------------------------------------------------- */

/* Binds a preview to the saga's state and step. A running saga's step does not count: an undo is meant for whichever
 * step it has reached. */
static uint64_t handle_of(const relmq__seen_saga *s)
{
	const char *step = s->state == RELMQ__SAGA_RUNNING ? "" : s->step;
	return (relmq__hash(step, strlen(step)) + s->state) | RELMQ__NO_ROW;
}

static relmq_code read_saga(relmq__db *db, const relmq__action *a, relmq__sagas *found, relmq__error *err)
{
	const relmq__saga_order order = relmq__sagas_order(a);
	relmq_code code =
	    relmq__sagas_with_id(db, a->saga_id != NULL ? a->saga_id : "", a->saga != NULL ? a->saga : "", found, err);
	if (code == RELMQ_OK && found->count > 0 && relmq__saga_order_applies(&order, found->items[0].state))
		return RELMQ_OK;

	if (code == RELMQ_OK && found->count == 0)
		(void) relmq__fail(err, RELMQ_EINVAL, 0, "there is no such saga");
	else if (code == RELMQ_OK)
		(void) relmq__fail(err, RELMQ_EINVAL, 0, "the saga is %s now, which allows no %s",
		    relmq__sagas_state_word(found->items[0].state), relmq__saga_event_name(order.event));
	return code == RELMQ_OK ? RELMQ_EINVAL : code;
}

relmq_code relmq__choose_saga(
    relmq__catalog *c, relmq__db *db, const relmq__action *a, relmq__selection *selection, relmq__error *err)
{
	char line[512];
	relmq__sagas found = { 0 };
	(void) c;

	relmq_code code = read_saga(db, a, &found, err);
	if (code == RELMQ_OK) {
		const relmq__seen_saga *s = &found.items[0];
		(void) relmq__fit_text(line, sizeof(line), "%s at step %s%s%s", relmq__sagas_state_word(s->state),
		    s->step, s->reason[0] != '\0' ? ": " : "", s->reason);
		(void) relmq__selection_offer(selection, (relmq__chosen){ .handle = handle_of(s) }, s->id, line);
	}

	if (a->kind == RELMQ__ACT_SAGA_SKIP)
		warn(selection,
		    "The step is not undone. Wait until the saga has moved on, and then undo by hand what is left.");
	relmq__sagas_free(&found);
	return code;
}

relmq_code relmq__act_on_saga(relmq__catalog *c, relmq__record *r, const relmq__selection *selection, relmq__error *err)
{
	(void) c;
	const relmq__chosen *chosen = (const void *) selection->chosen.data;
	relmq__sagas found = { 0 };
	relmq__saga_change change = { 0 };

	relmq_code code = read_saga(r->db, r->action, &found, err);
	if (code == RELMQ_OK && handle_of(&found.items[0]) == chosen->handle)
		code = relmq__sagas_act(r, &found.items[0], true, &change, err);
	relmq__sagas_free(&found);

	if (code == RELMQ_OK && !change.changed)
		return relmq__fail(err, RELMQ_EINVAL, 0, "nothing was done: the saga has moved on; look again");
	return code;
}

/* --- a queue ---------------------------------------------------------------------------------- */

/* Offers the queue to the selection. Its handle changes with each pause and resume, so an old preview cannot end a
 * later pause. */
relmq_code relmq__choose_queue(
    relmq__catalog *c, relmq__db *db, const relmq__action *a, relmq__selection *selection, relmq__error *err)
{
	char line[600] = "is not paused by hand";
	relmq__queue_row row;
	(void) c;

	relmq_code code = relmq__pause_read(db, a->queue != NULL ? a->queue : "", &row, err);
	if (code != RELMQ_OK)
		return code;

	const relmq__hand_pause *p = &row.pause;
	if (p->since_us != 0)
		(void) relmq__fit_text(
		    line, sizeof(line), "was paused by %s%s%s", p->who, p->why[0] != '\0' ? ": " : "", p->why);
	if ((p->since_us != 0) == (a->kind == RELMQ__ACT_PAUSE))
		return relmq__fail(err, RELMQ_EINVAL, 0, "there is nothing to do: the queue %s", line);

	uint64_t handle = (uint64_t) (p->since_us != 0 ? p->since_us : p->resumed_us) | RELMQ__NO_ROW;
	(void) relmq__selection_offer(selection, (relmq__chosen){ .handle = handle }, row.queue, line);
	return RELMQ_OK;
}

relmq_code relmq__act_on_queue(
    relmq__catalog *c, relmq__record *r, const relmq__selection *selection, relmq__error *err)
{
	(void) c;
	(void) selection;
	return relmq__pause_switch(r, err);
}
