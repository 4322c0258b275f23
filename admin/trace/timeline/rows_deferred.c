/* admin/trace/timeline/rows_deferred.c - a message's rows in message_deferred, with their state in words. */
#include <string.h>

#include "admin/trace/timeline/rows.h"
#include "db/times.h"
#include "records/waiting/deferred_row.h"

enum { D_KEY = 2, D_REASON, D_CREATED, D_NEXT, D_APPENDED, D_FIRST, D_STATE, D_HOLDS, D_OWN_LIST, D_IS };

/* Offers the place of a row that is the first of its key. "holding" is the released name, in a trace, for a row that is
 * retrying or due again while it holds a key. */
static void offer_first_row(relmq__traced *traced, relmq__deferred_state state, relmq__message_state is)
{
	const char *name = relmq__deferred_state_names[state];
	const char *command = state == RELMQ__DEFERRED_RETRYING ? relmq__trace_waiting(traced, "retry", traced->operand)
	                                                        : RELMQ__TRACE_ASK_STATUS;

	if (state == RELMQ__DEFERRED_SERVICE)
		relmq__trace_offer(traced, is, name,
		    TEXT("waits for the handler's service%s%s", traced->lengths[D_REASON] > 0 ? ", which failed: " : "",
		        text(traced, D_REASON)),
		    command);
	else if (number(traced, D_HOLDS) != 0 && number(traced, D_OWN_LIST) == 0)
		relmq__trace_offer(traced, is, "holding",
		    TEXT("holds its key %s; the next attempt %s", text(traced, D_KEY), due(traced, D_NEXT)), command);
	else if (state == RELMQ__DEFERRED_RETRYING)
		relmq__trace_offer(
		    traced, is, name, TEXT("waits for a retry; the next attempt %s", due(traced, D_NEXT)), command);
	else
		relmq__trace_offer(
		    traced, is, name, TEXT("waits for a consumer; queued %s", when(traced, D_CREATED)), command);
}

static void read_deferred_row(relmq__traced *traced)
{
	const relmq__deferred_state state = (relmq__deferred_state) number(traced, D_STATE);
	const relmq__message_state is = (relmq__message_state) number(traced, D_IS);
	const char *key = text(traced, D_KEY), *first = text(traced, D_FIRST);

	if (state == RELMQ__DEFERRED_PLACEHOLDER) { /* the message's row of message_parked says where it is */
		relmq__trace_event_at(traced, D_CREATED, RELMQ__EVENT_HELD,
		    TEXT("holds its key %s until it is replayed or dropped", key));
		return;
	}

	const char *name = relmq__deferred_state_names[state];
	if (number(traced, D_OWN_LIST) != 0)
		relmq__trace_event_at(traced, D_CREATED, RELMQ__EVENT_QUEUED, "in message_deferred");
	else if (without_broker(traced) || number(traced, D_APPENDED) != 0)
		relmq__trace_event_at(traced, D_CREATED, RELMQ__EVENT_QUEUED,
		    strcmp(key, traced->id) != 0 ? TEXT("in message_deferred, with key %s", key)
		                                 : "in message_deferred");
	else
		relmq__trace_event_at(traced, D_CREATED, RELMQ__EVENT_HELD,
		    TEXT("with key %s%s%s", key, traced->lengths[D_REASON] > 0 ? ": " : "", text(traced, D_REASON)));

	if (state != RELMQ__DEFERRED_RUNNING && strcmp(first, traced->id) != 0)
		traced->waits_for = first;

	if (state == RELMQ__DEFERRED_RUNNING)
		relmq__trace_offer(
		    traced, is, name, TEXT("is taken by a consumer; the lease ends %s", when(traced, D_NEXT)), "");
	else if (strcmp(first, traced->id) == 0)
		offer_first_row(traced, state, is);
	else if (state == RELMQ__DEFERRED_HELD)
		relmq__trace_offer(traced, is, name, TEXT("is held behind message %s of key %s", first, key),
		    relmq__trace_waiting(traced, "list", TEXT(" --key %s", word(traced, D_KEY))));
	else
		relmq__trace_offer(traced, is, name, TEXT("waits for its turn, after message %s of key %s", first, key),
		    trace_command(traced, traced->row[D_FIRST], traced->lengths[D_FIRST]));
}

/* If the first row of the key has x-relmq-exchange and has not failed, the rows are from a time without a broker. */
void relmq__trace_deferred(relmq__traced *traced)
{
	const relmq__deferred_sql *sql = &traced->search->finder.deferred;
	relmq__buf is = {};
	relmq__state_in_deferred(&is, sql->state);
	relmq__trace_rows(traced, read_deferred_row,
	    TEXT(
	        "SELECT d.consumer, '', d.business_key, d.reason, %s, %s, f.attempts = 0 AND %s, f.msg_id, %s, %s, %s, %s"
	        " FROM message_deferred d FORCE INDEX (msg_id)" RELMQ__SQL_JOIN_FIRST_ROW RELMQ__SQL_JOIN_INBOX
	        " WHERE d.consumer IN (%s) AND d.msg_id = %s LIMIT %d",
	        RELMQ__TIMESTAMP_US("d.created_at"), RELMQ__TIMESTAMP_US("COALESCE(d.next_attempt_at, NOW(6))"),
	        RELMQ__SQL_DEFERRED_HAS_EXCHANGE("f.headers"), sql->state, sql->holds_key, RELMQ__SQL_IN_OWN_LIST,
	        relmq__trace_take(traced->trace, &is), traced->search->consumers.list, traced->literal,
	        CONSUMERS_MAX + 1));
}
