/* admin/trace/rows_inbox.c - a message's claims in message_inbox. */
#include <string.h>

#include "admin/trace/rows.h"
#include "db/times.h"
#include "records/inbox.h"

enum { I_STATE = 2, I_OWNER, I_CREATED, I_PROCESSED, I_LEASE };

/* A remark for a message that started a saga: the two share their id, and the message is done long before the saga
 * is. */
static const char *remark_on_start(const relmq__traced *traced)
{
	for (size_t i = 0; i < traced->trace->place_count; i++)
		if (traced->trace->places[i].saga[0] != '\0' &&
		    strcmp(traced->trace->places[i].msg_id, traced->id) == 0)
			return "; the saga that it started has a state of its own";
	return "";
}

static void read_replaced_row(relmq__traced *traced)
{
	size_t prefix = strlen(RELMQ__INBOX_REPLACED);
	event(traced, I_PROCESSED, "replaced", TEXT("%s claimed the id", text(traced, I_OWNER)));
	relmq__trace_offer(traced, RELMQ__IS_REPLACED, "replaced",
	    TEXT("will not run: %s stands in for it", text(traced, I_OWNER)),
	    trace_command(traced, traced->row[I_OWNER] + prefix, traced->lengths[I_OWNER] - prefix));
}

/* True for the row by which a handler has claimed the id itself. That gives only an event: the handler's answer may
 * have been lost, so the consumer's own row says where the message is. */
static bool read_handlers_row(relmq__traced *traced)
{
	int len = (int) strlen(traced->consumer) - (int) strlen(RELMQ__INBOX_HANDLER);
	if (len <= 0 || strcmp(traced->consumer + len, RELMQ__INBOX_HANDLER) != 0)
		return false;
	traced->consumer = TEXT("%.*s", len, traced->consumer);
	event(traced, I_PROCESSED, "claimed", "the handler claimed the id, and committed its effect");
	return true;
}

static void read_inbox_row(relmq__traced *traced)
{
	if (read_handlers_row(traced))
		return;

	if (strncmp(traced->row[I_OWNER], RELMQ__INBOX_REPLACED, strlen(RELMQ__INBOX_REPLACED)) == 0) {
		read_replaced_row(traced);
		return;
	}

	if (number(traced, I_STATE) == RELMQ__INBOX_DONE &&
	    strcmp(text(traced, I_OWNER), RELMQ__INBOX_PREEMPTED) == 0) {
		event(traced, I_PROCESSED, "preempted",
		    "a saga's undo or relmq erase claimed the id, and no handler completed the message");
		relmq__trace_offer(traced, RELMQ__IS_PREEMPTED, "preempted",
		    "will not run: a saga's undo has claimed its id, or it was erased", "");
		return;
	}

	if (number(traced, I_STATE) == RELMQ__INBOX_DONE) {
		event(traced, I_PROCESSED, "done", "the handler succeeded");
		relmq__trace_offer(traced, RELMQ__IS_DONE, "done",
		    TEXT("was done %s%s", when(traced, I_PROCESSED), remark_on_start(traced)), "");
		return;
	}

	event(traced, I_CREATED, "started", "a handler got the message");
	if (is_future(traced, I_LEASE))
		relmq__trace_offer(traced, RELMQ__IS_RUNNING, "running",
		    TEXT("is claimed for a handler by %s; the lease ends %s", text(traced, I_OWNER),
		        when(traced, I_LEASE)),
		    "");
	relmq__trace_offer(traced, RELMQ__IS_STARTED, "started",
	    without_broker(traced) ? "was started and has no outcome"
	                           : "was started and has no outcome: a handler or the broker has it",
	    RELMQ__TRACE_ASK_STATUS);
}

void relmq__trace_inbox(relmq__traced *traced)
{
	relmq__trace_rows(traced, read_inbox_row,
	    TEXT("SELECT consumer, '', state, lease_owner, %s, %s, %s FROM message_inbox FORCE INDEX (PRIMARY)"
	         " WHERE consumer IN (%s) AND msg_id = %s",
	        RELMQ__TIMESTAMP_US("created_at"), RELMQ__TIMESTAMP_US("processed_at"),
	        RELMQ__TIMESTAMP_US("lease_until"), traced->search->consumers, traced->literal));
}
