/* admin/lookup/state.c - for each table, a list of conditions. The first that holds for a row gives its state. */
#include "admin/lookup/state.h"

#include "outbox/status.h"
#include "records/actions/action_table.h"
#include "records/message/inbox.h"
#include "records/waiting/deferred_state.h"
#include "records/waiting/failure_table.h"

#define ENDING(constant, ending, name) RELMQ__##ending,
#define NAME(constant, ending, name)   name,

const relmq__ending relmq__message_endings[] = { RELMQ__MESSAGE_STATE_LIST(ENDING) };
const char *const relmq__message_state_names[] = { RELMQ__MESSAGE_STATE_LIST(NAME) };

typedef struct rule {
	const char *condition; /* NULL: any other row; this ends the list */
	relmq__message_state state;
	const char *and_condition; /* or NULL */
} rule;

static void add_case(relmq__buf *sql, const rule *r)
{
	relmq__buf_adds(sql, "CASE");
	for (; r->condition != NULL; r++) {
		relmq__buf_addf(sql, " WHEN (%s)", r->condition);
		if (r->and_condition != NULL)
			relmq__buf_addf(sql, " AND (%s)", r->and_condition);
		relmq__buf_addf(sql, " THEN %d", r->state);
	}
	relmq__buf_addf(sql, " ELSE %d END", r->state);
}

void relmq__state_in_outbox(relmq__buf *sql, const char *is_delayed, const char *is_behind)
{
	const rule rules[] = {
		{ "status = " RELMQ__SQL_ABANDONED, .state = RELMQ__IS_ABANDONED },
		{ "status = " RELMQ__SQL_FAILED, .state = RELMQ__IS_REFUSED, .and_condition = is_delayed },
		{ "status = " RELMQ__SQL_SCHEDULED, .state = RELMQ__IS_SCHEDULED, .and_condition = is_delayed },
		{ is_behind, .state = RELMQ__IS_BEHIND },
		{ .state = RELMQ__IS_UNSENT },
	};
	add_case(sql, rules);
}

void relmq__state_in_deferred(relmq__buf *sql, const char *deferred_state)
{
	relmq__buf_addf(sql, "CASE %s", deferred_state);
	relmq__buf_addf(sql, " WHEN %d THEN %d", RELMQ__DEFERRED_RUNNING, RELMQ__IS_LEASED);
	relmq__buf_addf(sql, " WHEN %d THEN %d", RELMQ__DEFERRED_SERVICE, RELMQ__IS_AWAITING_SERVICE);
	relmq__buf_addf(sql, " WHEN %d THEN %d", RELMQ__DEFERRED_HELD, RELMQ__IS_HELD);
	relmq__buf_addf(sql, " WHEN %d THEN", RELMQ__DEFERRED_RETRYING);
	relmq__buf_addf(sql, " IF(f.attempts > 0, %d, %d)", RELMQ__IS_RETRYING, RELMQ__IS_DELAYED);
	relmq__buf_addf(sql, " ELSE %d END", RELMQ__IS_WAITING);
}

void relmq__state_in_inbox(relmq__buf *sql)
{
	static const rule rules[] = {
		{ "state <> " RELMQ__SQL_INBOX_DONE " AND lease_until > NOW(6)", .state = RELMQ__IS_RUNNING },
		{ "state <> " RELMQ__SQL_INBOX_DONE, .state = RELMQ__IS_STARTED },
		{ "lease_owner LIKE '" RELMQ__INBOX_REPLACED "%'", .state = RELMQ__IS_REPLACED },
		{ "lease_owner = '" RELMQ__INBOX_PREEMPTED "'", .state = RELMQ__IS_PREEMPTED },
		{ .state = RELMQ__IS_DONE },
	};
	add_case(sql, rules);
}

void relmq__state_in_parked(relmq__buf *sql)
{
	static const rule rules[] = {
		{ "replayed_at IS NOT NULL", .state = RELMQ__IS_REPLAYED },
		{ "replay_at IS NOT NULL", .state = RELMQ__IS_TO_BE_REPLAYED },
		{ .state = RELMQ__IS_PARKED_IN_TABLE },
	};
	add_case(sql, rules);
}

void relmq__state_in_failure(relmq__buf *sql, const char *is_lost)
{
	const rule rules[] = {
		{ "state = " RELMQ__SQL_FAILURE_PARKED, .state = RELMQ__IS_LOST, .and_condition = is_lost },
		{ "state = " RELMQ__SQL_FAILURE_PARKED, .state = RELMQ__IS_PARKED },
		{ "state = " RELMQ__SQL_FAILURE_DONE, .state = RELMQ__IS_DONE },
		{ "state = " RELMQ__SQL_FAILURE_REPLAYED, .state = RELMQ__IS_REPLAYED },
		{ "state = " RELMQ__SQL_FAILURE_DROPPED, .state = RELMQ__IS_DROPPED },
		{ "state = " RELMQ__SQL_FAILURE_ANSWERED, .state = RELMQ__IS_ANSWERED },
		{ .state = RELMQ__IS_RETRYING_ELSEWHERE },
	};
	add_case(sql, rules);
}

void relmq__state_in_action(relmq__buf *sql)
{
	static const rule rules[] = {
		{ "a.state <> " RELMQ__SQL_ACTION_DONE, .state = RELMQ__IS_UNKNOWN },
		{ "a.kind IN ('replay', 'edit')", .state = RELMQ__IS_REPLAYED },
		{ .state = RELMQ__IS_DROPPED },
	};
	add_case(sql, rules);
}
