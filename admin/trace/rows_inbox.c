/* admin/trace/rows_inbox.c - a message's claims in message_inbox. */
#include <string.h>

#include "admin/trace/rows.h"
#include "records/inbox.h"

enum { I_STATE = 2, I_OWNER, I_CREATED, I_PROCESSED, I_LEASE };

/* A remark for a message that started a saga: the two share their id, and the message is done long before the saga
 * is. */
static const char *remark_on_start(const relmq__traced *m)
{
	for (size_t i = 0; i < m->trace->place_count; i++)
		if (m->trace->places[i].saga[0] != '\0' && strcmp(m->trace->places[i].msg_id, m->id) == 0)
			return "; the saga that it started has a state of its own";
	return "";
}

static void read_replaced_row(relmq__traced *m)
{
	size_t prefix = strlen(RELMQ__INBOX_REPLACED);
	event(m, I_PROCESSED, "replaced", TEXT("%s claimed the id", text(m, I_OWNER)));
	relmq__trace_offer(m, RELMQ__IS_REPLACED, "replaced",
	    TEXT("will not run: %s stands in for it", text(m, I_OWNER)),
	    trace_command(m, m->row[I_OWNER] + prefix, m->lengths[I_OWNER] - prefix));
}

/* True for the row by which a handler has claimed the id itself. That gives only an event: the handler's answer may
 * have been lost, so the consumer's own row says where the message is. */
static bool read_handlers_row(relmq__traced *m)
{
	int len = (int) strlen(m->consumer) - (int) strlen(RELMQ__INBOX_HANDLER);
	if (len <= 0 || strcmp(m->consumer + len, RELMQ__INBOX_HANDLER) != 0)
		return false;
	m->consumer = TEXT("%.*s", len, m->consumer);
	event(m, I_PROCESSED, "claimed", "the handler claimed the id, and committed its effect");
	return true;
}

static void read_inbox_row(relmq__traced *m)
{
	if (read_handlers_row(m))
		return;
	if (strncmp(m->row[I_OWNER], RELMQ__INBOX_REPLACED, strlen(RELMQ__INBOX_REPLACED)) == 0) {
		read_replaced_row(m);
		return;
	}
	if (number(m, I_STATE) == RELMQ__INBOX_DONE && strcmp(text(m, I_OWNER), RELMQ__INBOX_PREEMPTED) == 0) {
		event(m, I_PROCESSED, "preempted",
		    "a saga's undo or relmq erase claimed the id, and no handler completed the message");
		relmq__trace_offer(m, RELMQ__IS_PREEMPTED, "preempted",
		    "will not run: a saga's undo has claimed its id, or it was erased", "");
		return;
	}
	if (number(m, I_STATE) == RELMQ__INBOX_DONE) {
		event(m, I_PROCESSED, "done", "the handler succeeded");
		relmq__trace_offer(
		    m, RELMQ__IS_DONE, "done", TEXT("was done %s%s", when(m, I_PROCESSED), remark_on_start(m)), "");
		return;
	}
	event(m, I_CREATED, "started", "a handler got the message");
	if (is_future(m, I_LEASE))
		relmq__trace_offer(m, RELMQ__IS_RUNNING, "running",
		    TEXT("is claimed for a handler by %s; the lease ends %s", text(m, I_OWNER), when(m, I_LEASE)), "");
	relmq__trace_offer(m, RELMQ__IS_STARTED, "started",
	    without_broker(m) ? "was started and has no outcome"
	                      : "was started and has no outcome: a handler or the broker has it",
	    RELMQ__TRACE_ASK_STATUS);
}

void relmq__trace_inbox(relmq__traced *m)
{
	relmq__trace_rows(m, read_inbox_row,
	    TEXT("SELECT consumer, '', state, lease_owner, %s, %s, %s FROM message_inbox FORCE INDEX (PRIMARY)"
	         " WHERE consumer IN (%s) AND msg_id = %s",
	        US("created_at"), US("processed_at"), US("lease_until"), m->search->consumers, m->literal));
}
