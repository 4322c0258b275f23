/* admin/trace/rows_failed.c - a message's failures, its parking, and what operators have done with it. */
#include <string.h>

#include "admin/shell.h"
#include "admin/trace/rows.h"
#include "db/lock.h"
#include "records/action_table.h"
#include "records/erased.h"
#include "records/failure_table.h"

/* --- message_action ----------------------------------------------------------------------- */

enum { A_ROW = 2, A_QUEUE, A_ACTION, A_KIND, A_WHO, A_WHY, A_WHAT, A_STATE, A_CUT_SHORT, A_AT };

static void read_action_row(relmq__traced *m)
{
	const char *kind = text(m, A_KIND), *end = number(m, A_CUT_SHORT) != 0 ? ", which was cut short" : "";
	if (number(m, A_STATE) == RELMQ__ACTION_FAILED)
		end = ", which did not complete";
	event(m, A_AT, "action",
	    TEXT("%s by %s, in action %s%s%s%s%s", kind, text(m, A_WHO), text(m, A_ACTION), end,
	        strcmp(kind, relmq__action_names[RELMQ__ACT_REDIRECT]) == 0 ? TEXT(" (%s)", text(m, A_WHAT)) : "",
	        m->lengths[A_WHY] > 0 ? ": " : "", text(m, A_WHY)));
	m->acted_on = m->lengths[A_QUEUE] > 0 ? TEXT("%s", m->row[A_QUEUE]) : m->acted_on;
	if (strcmp(kind, relmq__action_names[RELMQ__ACT_DROP]) == 0 && m->drop_count < ROWS_MAX) {
		m->drops[m->drop_count].queue = TEXT("%s", m->row[A_QUEUE]);
		m->drops[m->drop_count++].row = text(m, A_ROW);
	}
	m->is_erased = m->is_erased || strcmp(kind, RELMQ__ERASE_KIND) == 0;
}

void relmq__trace_actions(relmq__traced *m)
{
	char is_free[RELMQ__LOCK_SQL_SIZE];
	relmq__trace_rows(m, read_action_row,
	    TEXT(
	        "SELECT '', '', t.id, t.subject, a.id, a.kind, a.who, a.why, a.what, a.state, a.state = %d AND %s, %s FROM"
	        " (SELECT id, action_id, subject, created_at FROM message_action FORCE INDEX (msg_id) WHERE msg_id = %s"
	        " ORDER BY id DESC LIMIT %d) t STRAIGHT_JOIN message_action a ON a.id = t.action_id ORDER BY t.id",
	        RELMQ__ACTION_RUNNING, relmq__lock_is_free(m->search->db, "a.run_lock", is_free), US("t.created_at"),
	        m->literal, ROWS_MAX));
}

/* A dry run that parks the message again; "" if the record has no copy from the current row's queue. */
static const char *import_command(const relmq__traced *m)
{
	relmq__buf command = { 0 };
	size_t i = m->drop_count;
	while (i > 0 && strcmp(m->drops[i - 1].queue, m->queue) != 0)
		i--;
	if (i == 0)
		return "";
	relmq__shell_mysql(&command, &m->search->settings->mysql, &m->search->db->hosts,
	    " --default-character-set=utf8mb4 -BNr",
	    TEXT("SELECT message FROM message_action WHERE id = %s", m->drops[i - 1].row));
	relmq__buf_adds(&command, " | relmq parked import -");
	return relmq__trace_take(m->trace, &command);
}

static void offer_dropped(relmq__traced *m)
{
	const char *command = m->is_erased ? "" : import_command(m);
	relmq__trace_offer(m, RELMQ__IS_DROPPED, "dropped",
	    m->is_erased ? "was erased, and no copy is kept"
	        : command[0] != '\0'
	        ? "was dropped; the record of actions has it"
	        : "was dropped; only the file that relmq parked drop saved has it, and relmq parked import takes that file",
	    command);
}

void relmq__trace_offer_recorded(relmq__traced *m)
{
	m->consumer = "";
	m->inbox = NULL;
	m->queue = m->acted_on;
	relmq__trace_offer(
	    m, RELMQ__IS_REPLAYED, "replayed", "was replayed, and has no outcome here since", RELMQ__TRACE_ASK_STATUS);
	offer_dropped(m);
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

static void offer_retry(relmq__traced *m)
{
	const char *next = TEXT("attempt %lld %s", (long long) number(m, F_ATTEMPT) + 1, due(m, F_STATE_AT));
	const relmq__dlx_queue *ladder = relmq__settings_dlx(m->search->settings, m->queue);
	if (is_future(m, F_STATE_AT))
		relmq__trace_offer(m, RELMQ__IS_RETRYING, "retrying",
		    TEXT("waits for a retry in queue %s; %s", text(m, F_QUEUE), next),
		    ladder != NULL && ladder->retry == RELMQ__RETRY_NATIVE
		        ? ""
		        : relmq__trace_waiting(m, "retry", m->operand));
	else
		relmq__trace_offer(m, RELMQ__IS_RETRYING, "due",
		    TEXT("should be back in queue %s; %s", text(m, F_QUEUE), next), RELMQ__TRACE_ASK_STATUS);
}

static void read_failure_row(relmq__traced *m)
{
	const char *parking = without_broker(m) ? "message_parked" : TEXT("%s.parked", text(m, F_QUEUE));
	bool in_table = without_broker(m) || number(m, F_IN_TABLE) != 0; /* the row there gives the events */
	if (number(m, F_FAILURES) > 1)
		event(m, F_FIRST_FAILED, "failed",
		    TEXT("first of %s failures: %s", text(m, F_FAILURES), text(m, F_FIRST_REASON)));
	if (number(m, F_FAILURES) > 0) /* 0: a command has parked the message */
		event(m, F_FAILED, "failed", TEXT("attempt %s: %s", text(m, F_ATTEMPT), text(m, F_REASON)));
	switch (number(m, F_STATE)) {
	case RELMQ__FAILURE_PARKED:
		if (!in_table)
			event(m, F_STATE_AT, "parked", TEXT("in %s", parking));
		relmq__trace_offer(m, RELMQ__IS_PARKED, "parked", TEXT("is parked in %s", parking),
		    TEXT("relmq parked replay --queue %s%s", word(m, F_QUEUE), m->operand));
		relmq__trace_offer(m, RELMQ__IS_LOST, "lost",
		    TEXT("was parked in %s.parked, which the broker may have lost with the work queue",
		        text(m, F_QUEUE)),
		    TEXT("relmq resend --queue %s", word(m, F_QUEUE)));
		break;
	case RELMQ__FAILURE_DONE:
		relmq__trace_offer(m, RELMQ__IS_DONE, "done", TEXT("was done %s", when(m, F_STATE_AT)), "");
		break;
	case RELMQ__FAILURE_REPLAYED:
		if (!in_table)
			event(m, F_STATE_AT, "replayed", TEXT("from %s", parking));
		relmq__trace_offer(m, RELMQ__IS_REPLAYED, "replayed",
		    TEXT("was replayed %s, and has no outcome here since", when(m, F_STATE_AT)),
		    RELMQ__TRACE_ASK_STATUS);
		break;
	case RELMQ__FAILURE_DROPPED:
		event(m, F_STATE_AT, "dropped", TEXT("from %s", parking));
		offer_dropped(m);
		break;
	case RELMQ__FAILURE_ANSWERED:
		relmq__trace_offer(m, RELMQ__IS_ANSWERED, "answered",
		    "was given up and not parked; its saga got the answer `failed`", "");
		break;
	default:
		offer_retry(m);
	}
}

void relmq__trace_failures(relmq__traced *m)
{
	relmq__trace_rows(m, read_failure_row,
	    TEXT("SELECT consumer, queue, state, attempt, failures, reason, first_reason, %s, %s, %s,"
	         " EXISTS (SELECT 1 FROM message_parked p FORCE INDEX (msg_id) WHERE p.msg_id = f.msg_id"
	         " AND p.queue = f.queue AND parked_at <= state_at AND COALESCE(replayed_at, failed_at) >= failed_at)"
	         " FROM message_failure f FORCE INDEX (msg_id) WHERE msg_id = %s LIMIT %d",
	        US("failed_at"), US("first_failed_at"), US("state_at"), m->literal, CONSUMERS_MAX));
}

/* --- message_parked ----------------------------------------------------------------------- */

enum { P_QUEUE = 1, P_ROW, P_REASON, P_PARKED, P_REPLAY, P_REPLAYED };

static void read_parked_row(relmq__traced *m)
{
	const char *row = TEXT("row %s of message_parked", text(m, P_ROW));
	event(m, P_PARKED, "parked", TEXT("in %s: %s", row, text(m, P_REASON)));
	if (m->row[P_REPLAYED] != NULL) {
		event(m, P_REPLAYED, "replayed", TEXT("from %s", row));
		relmq__trace_offer(m, RELMQ__IS_REPLAYED, "replayed",
		    TEXT("was replayed %s, and has no outcome here since", when(m, P_REPLAYED)),
		    RELMQ__TRACE_ASK_STATUS);
	} else if (m->row[P_REPLAY] != NULL) {
		relmq__trace_offer(m, RELMQ__IS_TO_BE_REPLAYED, "parked",
		    TEXT("is parked in %s; its replay %s", row, due(m, P_REPLAY)),
		    is_future(m, P_REPLAY) ? "" : TEXT("relmq parked watch --queue %s", word(m, P_QUEUE)));
	} else {
		relmq__trace_offer(m, RELMQ__IS_PARKED_IN_TABLE, "parked", TEXT("is parked in %s", row),
		    TEXT("relmq parked replay %s--queue %s%s", without_broker(m) ? "" : "--from table ",
		        word(m, P_QUEUE), m->operand));
	}
}

/* message_parked names only the queue. The consumer's name comes from message_failure, or else from the
 * queue. */
void relmq__trace_parked(relmq__traced *m)
{
	static const char consumer[] = "COALESCE((SELECT f.consumer FROM message_failure f FORCE INDEX (msg_id)"
	                               " WHERE f.msg_id = p.msg_id AND f.queue = p.queue LIMIT 1), '')";
	relmq__trace_rows(m, read_parked_row,
	    TEXT("SELECT %s, queue, id, reason, %s, %s, %s FROM message_parked p FORCE INDEX (msg_id)"
	         " WHERE msg_id = %s ORDER BY id DESC LIMIT %d",
	        m->search->finder.has_failures ? consumer : "''", US("parked_at"), US("replay_at"), US("replayed_at"),
	        m->literal, ROWS_MAX));
}
