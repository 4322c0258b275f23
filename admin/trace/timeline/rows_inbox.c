/* admin/trace/timeline/rows_inbox.c - a message's claims in message_inbox. */
#include <string.h>

#include "admin/trace/timeline/rows.h"
#include "db/times.h"
#include "records/message/inbox.h"

enum { I_STATE = 2, I_OWNER, I_CREATED, I_PROCESSED, I_LEASE, I_DUPLICATE_OF, I_IDEMPOTENCY_KEY };

/* A remark for a message that started a saga: the two share their id, and the message is done long before the saga
 * is. */
static const char *remark_on_start(const relmq__traced *traced)
{
	for (size_t i = 0; i < traced->trace->state_count; i++)
		if (traced->trace->states[i].saga[0] != '\0' &&
		    strcmp(traced->trace->states[i].msg_id, traced->id) == 0)
			return "; the saga that it started has a state of its own";
	return "";
}

static void read_replaced_row(relmq__traced *traced)
{
	size_t prefix = strlen(RELMQ__INBOX_REPLACED);
	relmq__trace_event_at(
	    traced, I_PROCESSED, RELMQ__EVENT_REPLACED, TEXT("%s claimed the id", text(traced, I_OWNER)));
	relmq__trace_offer(traced, RELMQ__IS_REPLACED, "replaced",
	    TEXT("will not run: %s stands in for it", text(traced, I_OWNER)),
	    trace_command(traced, traced->row[I_OWNER] + prefix, traced->lengths[I_OWNER] - prefix));
}

/* The row of a message that once_per has dropped. */
static void read_duplicate_row(relmq__traced *traced)
{
	const size_t len = traced->lengths[I_DUPLICATE_OF];
	const char *first = len > 0 ? text(traced, I_DUPLICATE_OF) : "an earlier message";

	relmq__trace_event_at(traced, I_PROCESSED, RELMQ__EVENT_DUPLICATE,
	    TEXT("once_per dropped the message, because %s had done its step", first));

	traced->duplicate_of = text(traced, I_DUPLICATE_OF);
	relmq__trace_offer(traced, RELMQ__IS_DONE, "duplicate",
	    TEXT("was dropped %s as a duplicate of %s", when(traced, I_PROCESSED), first),
	    len > 0 ? trace_command(traced, traced->row[I_DUPLICATE_OF], len) : "");
}

/* With once_per, an external handler gets an idempotency key in place of the id, and its service claims that key. All
 * messages of one step share the key, so the claim may come from the call for another of them. */
static void read_claim_of_key(relmq__traced *traced)
{
	char name[RELMQ__INBOX_TEXT_SIZE], key[RELMQ__INBOX_TEXT_SIZE];
	relmq__trace *t = traced->trace;

	if (!relmq__inbox_handler_name(name, traced->inbox) ||
	    !relmq__inbox_handler_id(key, traced->row[I_IDEMPOTENCY_KEY], traced->lengths[I_IDEMPOTENCY_KEY])) {
		t->failed = true;
		return;
	}

	/* A claim of the message's own id is among the rows of that id, and would show twice. */
	const char *literal = relmq__trace_literal(t, key, strlen(key));
	if (strcmp(literal, traced->literal) == 0)
		return;

	MYSQL_RES *res = relmq__trace_ask(traced->search,
	    TEXT(
	        "SELECT %s FROM message_inbox FORCE INDEX (PRIMARY) WHERE consumer = %s AND msg_id = %s AND state = %d",
	        RELMQ__TIMESTAMP_US("processed_at"), relmq__trace_literal(t, name, strlen(name)), literal,
	        RELMQ__INBOX_DONE));

	MYSQL_ROW claim = res != NULL ? mysql_fetch_row(res) : NULL;
	if (claim != NULL) {
		const char *what = TEXT("the handler claimed the idempotency key %s, and committed its effect", key);
		relmq__trace_add_event(t,
		    &(relmq__trace_event){ relmq__field_number(claim[0]), traced->id, traced->consumer, "claimed", what,
		        "", NULL, RELMQ__EVENT_CLAIMED });
	}
	mysql_free_result(res);
}

/* True for the row by which a handler has claimed the id itself. That gives only an event: the handler's answer may
 * have been lost, so the consumer's own row says where the message is. */
static bool read_handlers_row(relmq__traced *traced)
{
	int len = (int) strlen(traced->consumer) - (int) strlen(RELMQ__INBOX_HANDLER);
	if (len <= 0 || strcmp(traced->consumer + len, RELMQ__INBOX_HANDLER) != 0)
		return false;
	traced->consumer = TEXT("%.*s", len, traced->consumer);
	relmq__trace_event_at(
	    traced, I_PROCESSED, RELMQ__EVENT_CLAIMED, "the handler claimed the id, and committed its effect");
	return true;
}

static void read_inbox_row(relmq__traced *traced)
{
	if (read_handlers_row(traced))
		return;

	if (traced->row[I_IDEMPOTENCY_KEY] != NULL)
		read_claim_of_key(traced);

	if (strncmp(traced->row[I_OWNER], RELMQ__INBOX_REPLACED, strlen(RELMQ__INBOX_REPLACED)) == 0) {
		read_replaced_row(traced);
		return;
	}

	if (number(traced, I_STATE) == RELMQ__INBOX_DONE &&
	    strcmp(text(traced, I_OWNER), RELMQ__INBOX_PREEMPTED) == 0) {
		relmq__trace_event_at(traced, I_PROCESSED, RELMQ__EVENT_PREEMPTED,
		    "a saga's undo or relmq erase claimed the id, and no handler completed the message");
		relmq__trace_offer(traced, RELMQ__IS_PREEMPTED, "preempted",
		    "will not run: a saga's undo has claimed its id, or it was erased", "");
		return;
	}

	if (number(traced, I_STATE) == RELMQ__INBOX_DONE && traced->row[I_DUPLICATE_OF] != NULL) {
		read_duplicate_row(traced);
		return;
	}

	if (number(traced, I_STATE) == RELMQ__INBOX_DONE) {
		relmq__trace_event_at(traced, I_PROCESSED, RELMQ__EVENT_DONE, "the handler succeeded");
		relmq__trace_offer(traced, RELMQ__IS_DONE, "done",
		    TEXT("was done %s%s", when(traced, I_PROCESSED), remark_on_start(traced)), "");
		return;
	}

	relmq__trace_event_at(traced, I_CREATED, RELMQ__EVENT_STARTED, "a handler got the message");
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
	const char *of_once_per = traced->search->has_once_per ? "duplicate_of, idempotency_key" : "NULL, NULL";

	relmq__trace_rows(traced, read_inbox_row,
	    TEXT("SELECT consumer, '', state, lease_owner, %s, %s, %s, %s FROM message_inbox FORCE INDEX (PRIMARY)"
	         " WHERE consumer IN (%s) AND msg_id = %s",
	        RELMQ__TIMESTAMP_US("created_at"), RELMQ__TIMESTAMP_US("processed_at"),
	        RELMQ__TIMESTAMP_US("lease_until"), of_once_per, traced->search->consumers.list, traced->literal));
}
