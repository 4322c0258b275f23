/* admin/show/serve/browsing.c - reads what an action can be chosen from: messages, rows of the outbox, and sagas. */
#include <stdlib.h>
#include <string.h>

#include "admin/messages/outbox/outbox.h"
#include "admin/show/page/acting.h"
#include "admin/show/page/plan.h"
#include "admin/show/serve/routes.h"
#include "admin/trace/saga/command.h"
#include "admin/trace/timeline/trace.h"
#include "base/error.h"
#include "outbox/status.h"

relmq_code relmq__route_parked(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	if (relmq__plan_check_fields(&r->form, " queue search group offset ", err) != RELMQ_OK)
		return err->code;

	relmq__browse *b = calloc(1, sizeof(*b));
	if (b == NULL)
		return relmq__fail_nomem(err);

	b->queue = relmq__form_text(&r->form, "queue");
	b->search = relmq__form_text(&r->form, "search");
	b->group = relmq__form_group(&r->form);
	b->offset = relmq__form_number(&r->form, "offset");

	relmq_code code = relmq__catalog_browse(routes->jobs.catalog, db, b, err);
	if (code == RELMQ_OK)
		relmq__page_browse(&r->body, b);
	free(b);
	return code;
}

static relmq_code show_message(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, const char *queue,
    uint64_t item, relmq__error *err)
{
	relmq__opened message = { 0 };
	relmq__trace trace = { 0 };
	relmq_code code = relmq__catalog_open(routes->jobs.catalog, db, queue, item, NULL, &message, err);
	if (code == RELMQ_OK) {
		bool traced =
		    relmq__trace_id_in_tables(&trace, db, routes->jobs.settings, message.entry.id, err) == RELMQ_OK;
		relmq__page_message(&r->body, &message, traced ? &trace : NULL, err->text);
	}

	relmq__trace_free(&trace);
	relmq__opened_free(&message);
	return code;
}

/* Only a queue and an item together name one copy. Any other address opens a message only if it is known to fit no
 * other: an id may be parked in several queues, in the table and in the broker, or twice. */
relmq_code relmq__route_message(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	if (relmq__plan_check_fields(&r->form, " queue item id ", err) != RELMQ_OK)
		return err->code;

	const uint64_t item = relmq__form_number(&r->form, "item");
	const char *id = relmq__form_text(&r->form, "id"), *queue = relmq__form_text(&r->form, "queue");
	if (item == 0 && id == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "this address names no message");
	if (item != 0 && queue != NULL)
		return show_message(routes, db, r, queue, item, err);

	relmq__same_id *copies = calloc(1, sizeof(*copies));
	if (copies == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = relmq__catalog_same_id(routes->jobs.catalog, db, queue, item, id, copies, err);
	const bool is_complete = copies->note[0] == '\0';

	if (code == RELMQ_OK && copies->count == 0)
		code =
		    relmq__fail(err, RELMQ_EINVAL, 0, "%s", is_complete ? "no such message is parked" : copies->note);
	else if (code == RELMQ_OK && copies->count == 1 && is_complete)
		code = show_message(routes, db, r, copies->first[0].queue, copies->first[0].handle, err);
	else if (code == RELMQ_OK)
		relmq__page_choose_copy(&r->body, copies);

	free(copies);
	return code;
}

relmq_code relmq__route_waiting(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	if (relmq__plan_check_fields(&r->form, " queue id key reason ", err) != RELMQ_OK)
		return err->code;

	relmq__finder finder;
	const char *only = relmq__form_text(&r->form, "queue");
	relmq__page_waiting page = { &r->body, .id = relmq__form_text(&r->form, "id"),
		.key = relmq__form_text(&r->form, "key"), .search = relmq__form_text(&r->form, "reason") };
	char *const ids[] = { (char *) page.id };
	const relmq__waiting_filter filter = { ids, page.id != NULL ? 1 : 0, page.key, .reason = page.search,
		.limit = RELMQ__PAGE_ROWS + 1, .unjudged = &page.unjudged };

	relmq_code code = relmq__finder_open(&finder, db, routes->inspector->settings, err);
	if (code == RELMQ_OK && only != NULL && !relmq__waiting_queue_of(&finder, only, 0, &page.queue))
		code = relmq__fail(err, RELMQ_EINVAL, 0, "there is no queue %s", only);

	relmq__page_waiting_begin(&page, only);
	for (size_t i = 0;
	     code == RELMQ_OK && (only == NULL || i == 0) && relmq__waiting_queue_of(&finder, only, i, &page.queue);
	     i++) {
		code = relmq__waiting_each(&page.queue, &filter, relmq__page_waiter, &page, err);
		relmq__page_waiting_queue_end(&page);
	}

	relmq__page_waiting_end(&page);
	relmq__finder_free(&finder);
	return code;
}

relmq_code relmq__route_outbox(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	if (relmq__plan_check_fields(&r->form, " exchange routing_key offset ", err) != RELMQ_OK)
		return err->code;

	const relmq__field *exchange = relmq__form_find(&r->form, "exchange");
	const relmq__field *routing_key = relmq__form_find(&r->form, "routing_key");
	relmq__page_outbox page = { &r->body, .offset = relmq__form_number(&r->form, "offset") };
	relmq__outbox_filter filter = { .states = 1U << RELMQ__FAILED | 1U << RELMQ__ABANDONED };

	if ((exchange == NULL) != (routing_key == NULL))
		return relmq__fail(err, RELMQ_EINVAL, 0, "a destination needs both exchange and routing_key");

	page.ordered = routes->inspector->settings->publisher.ordering != RELMQ__ORDER_NONE;
	if (exchange != NULL && routing_key != NULL) {
		page.exchange = filter.exchange = exchange->value;
		page.routing_key = filter.routing_key = routing_key->value;
		filter.states |= 1U << RELMQ__PENDING;
	}

	relmq__page_outbox_begin(&page);
	relmq_code code =
	    relmq__outbox_each(db, &filter, relmq__page_outbox_columns, relmq__page_outbox_row, &page, err);
	relmq__page_outbox_end(&page);
	return code;
}

relmq_code relmq__route_sagas(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	(void) routes;
	if (relmq__plan_check_fields(&r->form, " saga state ", err) != RELMQ_OK)
		return err->code;

	const char *state = relmq__form_text(&r->form, "state");
	relmq__sagas_request wanted = { .name = relmq__form_text(&r->form, "saga"), .limit = RELMQ__PAGE_ROWS };
	for (relmq__saga_state s = RELMQ__SAGA_RUNNING; state != NULL && s < RELMQ__SAGA_STUCK; s++)
		if (strcmp(state, relmq__sagas_state_word(s)) == 0)
			wanted.state = s;
	wanted.stuck = wanted.state == RELMQ__SAGA_NEW;
	if (wanted.stuck && state != NULL && strcmp(state, relmq__sagas_state_word(RELMQ__SAGA_STUCK)) != 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "this page lists no sagas in the state %s", state);

	relmq__sagas found = { 0 };
	bool more = false;
	relmq_code code = relmq__sagas_find(db, &wanted, &found, &more, err);
	if (code == RELMQ_OK)
		relmq__page_saga_list(
		    &r->body, wanted.name, wanted.stuck ? RELMQ__SAGA_STUCK : wanted.state, &found, more);

	relmq__sagas_free(&found);
	return code;
}
