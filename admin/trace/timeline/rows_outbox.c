/* admin/trace/timeline/rows_outbox.c - a message's rows in message_outbox, and what keeps them there. */
#include <string.h>

#include "admin/health/inspect/no_route.h"
#include "admin/trace/timeline/rows.h"
#include "base/clock.h"
#include "db/times.h"
#include "http/management.h"

enum {
	O_ROW = 2,
	O_ID,
	O_STATUS,
	O_EXCHANGE,
	O_ROUTING,
	O_KEY,
	O_REFUSALS,
	O_ERROR,
	O_CREATED,
	O_UPDATED,
	O_NEXT,
	O_HOLDER,
	O_HAS_DELAY
};

enum { ROUTE_MS = 1000 }; /* for the requests about one row */

static void place_behind(const relmq__traced *traced)
{
	MYSQL_RES *res = relmq__trace_ask(traced->search,
	    TEXT("SELECT IF(status = %d, 'failed', 'pending'), msg_id FROM message_outbox WHERE id = %s", RELMQ__FAILED,
	        text(traced, O_HOLDER)));

	MYSQL_ROW holder = res != NULL ? mysql_fetch_row(res) : NULL;
	if (holder != NULL)
		add_state(traced, RELMQ__IS_BEHIND, "behind",
		    TEXT("waits in the outbox behind the %s row %s of its key", holder[0], text(traced, O_HOLDER)),
		    trace_command(traced, holder[1], mysql_fetch_lengths(res)[1]));

	mysql_free_result(res);
}

/* A trace of many keys asks the broker nothing. */
static relmq__broker_route ask_route(const relmq__traced *traced)
{
	const relmq__settings *s = traced->search->settings;
	relmq__broker_route route = { .state = RELMQ__ROUTE_NOT_KNOWN };
	relmq__management api;

	bool has_api = s->broker != RELMQ__BROKER_NONE && s->rabbitmq.management_url[0] != '\0';
	if (!has_api || !traced->search->few_keys || traced->lengths[O_EXCHANGE] == 0)
		return route;

	relmq__management_open(&api, &s->rabbitmq, relmq__now_ms() + ROUTE_MS);
	route = relmq__broker_route_ask(&api, traced->row[O_EXCHANGE], traced->row[O_ROUTING]);
	relmq__management_close(&api);
	return route;
}

/* Proposes a retry for a refused row. For an abandoned one that is a dry run: a person may have skipped the row on
 * purpose. If the destination does not exist, a retry would be refused again, so the cause is explained instead. */
static void propose_retry(const relmq__traced *traced, const char *what)
{
	relmq__trace_search *s = traced->search;
	bool abandoned = number(traced, O_STATUS) == RELMQ__ABANDONED;
	relmq__message_state is = abandoned ? RELMQ__IS_ABANDONED : RELMQ__IS_REFUSED;
	const char *state = abandoned ? "abandoned" : "refused";
	const char *filters = TEXT(" --key %s --exchange %s --routing-key %s --msg-id %s", word(traced, O_KEY),
	    word(traced, O_EXCHANGE), word(traced, O_ROUTING), word(traced, O_ID));

	if (traced->row[O_ERROR] == NULL || !relmq__is_no_route(traced->row[O_ERROR]) || s->code != RELMQ_OK) {
		add_state(traced, is, state, what,
		    abandoned ? TEXT("relmq outbox retry --all --status abandoned%s", filters)
		              : TEXT("relmq outbox retry %s", text(traced, O_ROW)));
		return;
	}

	relmq__buf why = { 0 }, command = { 0 };
	relmq__bindings bindings;
	const relmq__broker_route route = ask_route(traced);
	const relmq__no_route n = { s->settings, &s->finder.queues, &bindings, traced->row[O_EXCHANGE],
		traced->row[O_ROUTING], traced->row[O_ERROR], filters, abandoned, number(traced, O_HAS_DELAY) > 0,
		&route };
	relmq_code code = relmq__bindings_read(s->db, s->settings, &bindings, s->err);
	s->code = bindings.unreadable ? RELMQ_OK : code;
	relmq__no_route_explain(&n, &why, &command);
	relmq__bindings_free(&bindings);

	const char *cause = relmq__trace_take(traced->trace, &why);
	const char *helps = command.len > 0 ? relmq__trace_take(traced->trace, &command)
	                                    : TEXT("relmq outbox show %s", text(traced, O_ROW));
	relmq__trace_add_state(traced->trace,
	    &(relmq__trace_state){ traced->id, "", state, what, helps, .saga = "", .is = is,
	        .advice = relmq__trace_printable(traced->trace, cause, strlen(cause)) });
}

static void read_outbox_row(relmq__traced *traced)
{
	const char *to =
	    traced->lengths[O_EXCHANGE] > 0 ? TEXT("exchange %s, routing key", text(traced, O_EXCHANGE)) : "queue";

	relmq__trace_event_at(traced, O_CREATED, RELMQ__EVENT_WRITTEN,
	    TEXT("outbox row %s for %s %s%s%s", text(traced, O_ROW), to, text(traced, O_ROUTING),
	        traced->lengths[O_KEY] > 0 ? ", key " : "", text(traced, O_KEY)));
	int64_t status = number(traced, O_STATUS);
	if (status == RELMQ__FAILED)
		relmq__trace_event_at(traced, O_UPDATED, RELMQ__EVENT_REFUSED,
		    TEXT("%s time(s): %s", text(traced, O_REFUSALS), text(traced, O_ERROR)));

	if (traced->row[O_HOLDER] != NULL && traced->search->settings->publisher.ordering != RELMQ__ORDER_NONE) {
		place_behind(traced);
	} else if (status == RELMQ__SENT && strcmp(text(traced, O_ERROR), RELMQ__DROPPED_ERROR) == 0) {
		add_state(traced, RELMQ__IS_DROPPED, "dropped",
		    "had no subscriber, and was dropped as publisher.unroutable says", "");
	} else if (status == RELMQ__SENT) {
		relmq__trace_event_at(traced, O_UPDATED, RELMQ__EVENT_SENT,
		    without_broker(traced) ? "the relay passed the message on" : "the broker confirmed the message");
		traced->sent = true;
	} else if (status == RELMQ__FAILED) {
		propose_retry(
		    traced, TEXT("waits in the outbox after a refusal; the next attempt %s", due(traced, O_NEXT)));
	} else if (status == RELMQ__ABANDONED) {
		relmq__trace_event_at(traced, O_UPDATED, RELMQ__EVENT_ABANDONED, text(traced, O_ERROR));
		propose_retry(traced, "is abandoned in the outbox; no relay will send it");
	} else if (status == RELMQ__SCHEDULED) {
		add_state(traced, RELMQ__IS_SCHEDULED, "scheduled",
		    TEXT("is scheduled in the outbox, and %s", due(traced, O_NEXT)),
		    is_future(traced, O_NEXT) ? "" : RELMQ__TRACE_ASK_STATUS);
	} else if (relmq__destination_is_paused(traced->search->db, traced->row[O_EXCHANGE], traced->row[O_ROUTING])) {
		add_state(traced, RELMQ__IS_BEHIND, "paused",
		    "waits in the outbox, because the relay has paused its destination", RELMQ__TRACE_ASK_STATUS);
	} else {
		add_state(traced, RELMQ__IS_UNSENT, "pending",
		    TEXT("waits in the outbox for a relay; written %s", when(traced, O_CREATED)),
		    RELMQ__TRACE_ASK_STATUS);
	}
}

/* A prefix may match a hundred keys, so only a trace of few keys seeks PENDING holders. */
void relmq__trace_outbox(relmq__traced *traced)
{
	relmq__trace_rows(traced, read_outbox_row,
	    TEXT("SELECT '', '', id, msg_id, status, exchange, routing_key, business_key, retry_count, last_error,"
	         " %s, %s, %s, %s, " RELMQ__ROW_HAS_DELAY
	         " FROM message_outbox o FORCE INDEX (%s) WHERE msg_id = %s ORDER BY id DESC LIMIT %d",
	        RELMQ__TIMESTAMP_US("created_at"), RELMQ__TIMESTAMP_US("updated_at"),
	        RELMQ__TIMESTAMP_US("next_retry_at"),
	        traced->search->few_keys ? RELMQ__HOLDER("TRUE") : RELMQ__HOLDER("FALSE"), traced->search->msg_id_index,
	        traced->literal, ROWS_MAX));
}
