/* admin/trace/timeline/rows_failed.c - a message's failures, its parking, and what operators have done with it. */
#include <string.h>

#include "admin/shell.h"
#include "admin/trace/timeline/rows.h"
#include "db/lock.h"
#include "db/times.h"
#include "records/actions/action_table.h"
#include "records/message/erased.h"
#include "records/waiting/failure_table.h"

/* --- message_action ----------------------------------------------------------------------- */

enum { A_ROW = 2, A_QUEUE, A_ACTION, A_KIND, A_WHO, A_WHY, A_WHAT, A_STATE, A_CUT_SHORT, A_AT };

static void read_action_row(relmq__traced *traced)
{
	const char *kind = text(traced, A_KIND), *end = number(traced, A_CUT_SHORT) != 0 ? ", which was cut short" : "";
	if (number(traced, A_STATE) == RELMQ__ACTION_FAILED)
		end = ", which did not complete";

	relmq__trace_event_at(traced, A_AT, RELMQ__EVENT_ACTION,
	    TEXT("%s by %s, in action %s%s%s%s%s", kind, text(traced, A_WHO), text(traced, A_ACTION), end,
	        strcmp(kind, relmq__action_names[RELMQ__ACT_REDIRECT]) == 0 ? TEXT(" (%s)", text(traced, A_WHAT)) : "",
	        traced->lengths[A_WHY] > 0 ? ": " : "", text(traced, A_WHY)));

	traced->acted_on = traced->lengths[A_QUEUE] > 0 ? TEXT("%s", traced->row[A_QUEUE]) : traced->acted_on;
	if (strcmp(kind, relmq__action_names[RELMQ__ACT_DROP]) == 0 && traced->drop_count < ROWS_MAX) {
		traced->drops[traced->drop_count].queue = TEXT("%s", traced->row[A_QUEUE]);
		traced->drops[traced->drop_count++].row = text(traced, A_ROW);
	}
	traced->is_erased = traced->is_erased || strcmp(kind, RELMQ__ERASE_KIND) == 0;
}

void relmq__trace_actions(relmq__traced *traced)
{
	char is_free[RELMQ__LOCK_SQL_SIZE];
	relmq__trace_rows(traced, read_action_row,
	    TEXT(
	        "SELECT '', '', t.id, t.subject, a.id, a.kind, a.who, a.why, a.what, a.state, a.state = %d AND %s, %s FROM"
	        " (SELECT id, action_id, subject, created_at FROM message_action FORCE INDEX (msg_id) WHERE msg_id = %s"
	        " ORDER BY id DESC LIMIT %d) t STRAIGHT_JOIN message_action a ON a.id = t.action_id ORDER BY t.id",
	        RELMQ__ACTION_RUNNING, relmq__lock_is_free(traced->search->db, "a.run_lock", is_free),
	        RELMQ__TIMESTAMP_US("t.created_at"), traced->literal, ROWS_MAX));
}

/* A dry run that parks the message again; "" if the record has no copy from the current row's queue. */
static const char *import_command(const relmq__traced *traced)
{
	relmq__buf command = { 0 };
	size_t i = traced->drop_count;

	while (i > 0 && strcmp(traced->drops[i - 1].queue, traced->queue) != 0)
		i--;
	if (i == 0)
		return "";

	relmq__shell_mysql(&command, &traced->search->settings->mysql, &traced->search->db->hosts,
	    " --default-character-set=utf8mb4 -BNr",
	    TEXT("SELECT message FROM message_action WHERE id = %s", traced->drops[i - 1].row));
	relmq__buf_adds(&command, " | relmq parked import -");
	return relmq__trace_take(traced->trace, &command);
}

static void offer_dropped(relmq__traced *traced)
{
	const char *command = traced->is_erased ? "" : import_command(traced);

	const char *what;
	if (traced->is_erased)
		what = "was erased, and no copy is kept";
	else if (command[0] != '\0')
		what = "was dropped; the record of actions has it";
	else
		what = "was dropped; only the file that relmq parked drop saved has it,"
		       " and relmq parked import takes that file";

	relmq__trace_offer(traced, RELMQ__IS_DROPPED, "dropped", what, command);
}

void relmq__trace_offer_recorded(relmq__traced *traced)
{
	traced->consumer = "";
	traced->inbox = NULL;
	traced->queue = traced->acted_on;
	relmq__trace_offer(traced, RELMQ__IS_REPLAYED, "replayed", "was replayed, and has no outcome here since",
	    RELMQ__TRACE_ASK_STATUS);
	offer_dropped(traced);
}

/* --- the parking queues ------------------------------------------------------------------- */

static const char *replay_command(const relmq__traced *traced)
{
	return TEXT("relmq parked replay --queue %s%s",
	    relmq__trace_word(traced->trace, traced->queue, strlen(traced->queue)), traced->operand);
}

void relmq__trace_dead_letters(relmq__traced *traced)
{
	relmq__trace *t = traced->trace;
	const relmq__trace_letters *letters = &traced->search->letters;
	const relmq__trace_id *id = traced->raw_id;

	for (const relmq__trace_letter *l = letters->all; l < letters->all + letters->count; l++) {
		if (l->id.len != id->len || memcmp(l->id.bytes, id->bytes, id->len) != 0)
			continue;

		traced->letter = l;
		relmq__trace_turn_to(traced, "", l->queue);
		relmq__trace_offer(traced, RELMQ__IS_PARKED, "parked",
		    TEXT("is parked in %s.parked%s%s", relmq__trace_printable(t, l->queue, strlen(l->queue)),
		        l->reason[0] != '\0' ? ": " : "", relmq__trace_printable(t, l->reason, strlen(l->reason))),
		    replay_command(traced));
	}
	traced->letter = NULL;
}

/* --- message_failure ---------------------------------------------------------------------- */

enum {
	F_QUEUE = 1,
	F_STATE,
	F_ATTEMPT,
	F_FAILURES,
	F_REASON,
	F_FIRST_REASON,
	F_FAILED,
	F_FIRST_FAILED,
	F_STATE_AT,
	F_IN_TABLE
};

/* Counts only if the message has no row in message_deferred, as when a consumer of 0.7.0 has left it to the broker. */
static void offer_retry(relmq__traced *traced)
{
	const char *next = TEXT("attempt %lld %s", (long long) number(traced, F_ATTEMPT) + 1, due(traced, F_STATE_AT));

	if (is_future(traced, F_STATE_AT))
		relmq__trace_offer(traced, RELMQ__IS_RETRYING_ELSEWHERE, "retrying",
		    TEXT("waits for a retry in queue %s; %s", text(traced, F_QUEUE), next), "");
	else
		relmq__trace_offer(traced, RELMQ__IS_RETRYING_ELSEWHERE, "due",
		    TEXT("should be back in queue %s; %s", text(traced, F_QUEUE), next), RELMQ__TRACE_ASK_STATUS);
}

static void read_failure_row(relmq__traced *traced)
{
	const char *parking = without_broker(traced) ? "message_parked" : TEXT("%s.parked", text(traced, F_QUEUE));
	bool in_table = without_broker(traced) || number(traced, F_IN_TABLE) != 0; /* the row there gives the events */

	if (number(traced, F_FAILURES) > 1)
		relmq__trace_event_at(traced, F_FIRST_FAILED, RELMQ__EVENT_FAILED,
		    TEXT("first of %s failures: %s", text(traced, F_FAILURES), text(traced, F_FIRST_REASON)));
	if (number(traced, F_FAILURES) > 0) /* 0: a command has parked the message */
		relmq__trace_event_at(traced, F_FAILED, RELMQ__EVENT_FAILED,
		    TEXT("attempt %s: %s", text(traced, F_ATTEMPT), text(traced, F_REASON)));

	switch (number(traced, F_STATE)) {
	case RELMQ__FAILURE_PARKED:
		if (!in_table)
			relmq__trace_event_at(traced, F_STATE_AT, RELMQ__EVENT_PARKED, TEXT("in %s", parking));
		if (!in_table &&
		    relmq__trace_is_missing(traced->search, traced->queue, traced->raw_id, number(traced, F_STATE_AT)))
			relmq__trace_offer(traced, RELMQ__IS_PARKED, "missing",
			    TEXT(
			        "was parked in %s, and is no longer there; no replay or drop is recorded, so another tool"
			        " may have taken it",
			        parking),
			    RELMQ__TRACE_ASK_STATUS);
		else
			relmq__trace_offer(traced, RELMQ__IS_PARKED, "parked", TEXT("is parked in %s", parking),
			    replay_command(traced));
		relmq__trace_offer(traced, RELMQ__IS_LOST, "lost",
		    TEXT("was parked in %s.parked, which the broker may have lost with the work queue",
		        text(traced, F_QUEUE)),
		    TEXT("relmq resend --queue %s", word(traced, F_QUEUE)));
		break;
	case RELMQ__FAILURE_DONE:
		relmq__trace_offer(traced, RELMQ__IS_DONE, "done", TEXT("was done %s", when(traced, F_STATE_AT)), "");
		break;
	case RELMQ__FAILURE_REPLAYED:
		if (!in_table)
			relmq__trace_event_at(traced, F_STATE_AT, RELMQ__EVENT_REPLAYED, TEXT("from %s", parking));
		relmq__trace_offer(traced, RELMQ__IS_REPLAYED, "replayed",
		    TEXT("was replayed %s, and has no outcome here since", when(traced, F_STATE_AT)),
		    RELMQ__TRACE_ASK_STATUS);
		break;
	case RELMQ__FAILURE_DROPPED:
		relmq__trace_event_at(traced, F_STATE_AT, RELMQ__EVENT_DROPPED, TEXT("from %s", parking));
		offer_dropped(traced);
		break;
	case RELMQ__FAILURE_ANSWERED:
		relmq__trace_offer(traced, RELMQ__IS_ANSWERED, "answered",
		    "was given up and not parked; its saga got the answer `failed`", "");
		break;
	default:
		offer_retry(traced);
	}
}

void relmq__trace_failures(relmq__traced *traced)
{
	relmq__trace_rows(traced, read_failure_row,
	    TEXT("SELECT consumer, queue, state, attempt, failures, reason, first_reason, %s, %s, %s,"
	         " EXISTS (SELECT 1 FROM message_parked p FORCE INDEX (msg_id) WHERE p.msg_id = f.msg_id"
	         " AND p.queue = f.queue AND parked_at <= state_at AND COALESCE(replayed_at, failed_at) >= failed_at)"
	         " FROM message_failure f FORCE INDEX (msg_id) WHERE msg_id = %s LIMIT %d",
	        RELMQ__TIMESTAMP_US("failed_at"), RELMQ__TIMESTAMP_US("first_failed_at"),
	        RELMQ__TIMESTAMP_US("state_at"), traced->literal, CONSUMERS_MAX));
}

/* --- message_parked ----------------------------------------------------------------------- */

enum { P_QUEUE = 1, P_ROW, P_REASON, P_PARKED, P_REPLAY, P_REPLAYED };

static void read_parked_row(relmq__traced *traced)
{
	const char *row = TEXT("row %s of message_parked", text(traced, P_ROW));
	relmq__trace_event_at(traced, P_PARKED, RELMQ__EVENT_PARKED, TEXT("in %s: %s", row, text(traced, P_REASON)));

	if (traced->row[P_REPLAYED] != NULL) {
		relmq__trace_event_at(traced, P_REPLAYED, RELMQ__EVENT_REPLAYED, TEXT("from %s", row));
		relmq__trace_offer(traced, RELMQ__IS_REPLAYED, "replayed",
		    TEXT("was replayed %s, and has no outcome here since", when(traced, P_REPLAYED)),
		    RELMQ__TRACE_ASK_STATUS);
	} else if (traced->row[P_REPLAY] != NULL) {
		relmq__trace_offer(traced, RELMQ__IS_TO_BE_REPLAYED, "parked",
		    TEXT("is parked in %s; its replay %s", row, due(traced, P_REPLAY)),
		    is_future(traced, P_REPLAY) ? "" : TEXT("relmq parked watch --queue %s", word(traced, P_QUEUE)));
	} else {
		relmq__trace_offer(traced, RELMQ__IS_PARKED_IN_TABLE, "parked", TEXT("is parked in %s", row),
		    TEXT("relmq parked replay %s--queue %s%s", without_broker(traced) ? "" : "--from table ",
		        word(traced, P_QUEUE), traced->operand));
	}
}

/* message_parked names only the queue. The consumer's name comes from message_failure, or else from the
 * queue. */
void relmq__trace_parked(relmq__traced *traced)
{
	static const char consumer[] = "COALESCE((SELECT f.consumer FROM message_failure f FORCE INDEX (msg_id)"
	                               " WHERE f.msg_id = p.msg_id AND f.queue = p.queue LIMIT 1), '')";
	relmq__trace_rows(traced, read_parked_row,
	    TEXT("SELECT %s, queue, id, reason, %s, %s, %s FROM message_parked p FORCE INDEX (msg_id)"
	         " WHERE msg_id = %s ORDER BY id DESC LIMIT %d",
	        traced->search->finder.has_failures ? consumer : "''", RELMQ__TIMESTAMP_US("parked_at"),
	        RELMQ__TIMESTAMP_US("replay_at"), RELMQ__TIMESTAMP_US("replayed_at"), traced->literal, ROWS_MAX));
}
