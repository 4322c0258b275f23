/* records/saga/transitions.c - the table of a saga's transitions, and the names of its states. */
#include "records/saga/transitions.h"

#include <string.h>

/* The steps that a row is about. */
enum {
	OPTIONAL = RELMQ__SAGA_OPTIONAL,
	REQUIRED = RELMQ__SAGA_REQUIRED,
	AWAITED = OPTIONAL | REQUIRED,
	ANY = AWAITED | RELMQ__SAGA_NOT_AWAITED
};

#define ROW(state, event, steps, action)                                                 \
	{                                                                                \
		RELMQ__SAGA_##state, RELMQ__SAGA_ON_##event, steps, RELMQ__SAGA_##action \
	}

/* An event that is not listed for a state changes nothing. A step that failed is undone too, because a copy of its
 * command may still run.
 *
 * A restore can remove steps and undos from a saga's row unnoticed. So all steps are undone unless a refusal shows that
 * no later step has run, and that step's undo keeps it so; every required step has an undo. An answer to an undo that
 * the row lacks shows a restore. */
static const struct {
	relmq__saga_state state;
	relmq__saga_event event;
	unsigned steps;
	relmq__saga_action action;
} transitions[] = {
	/* clang-format off */
	ROW(NEW,     START,       AWAITED,  NEXT_COMMAND),

	ROW(RUNNING, DONE,        AWAITED,  NEXT_COMMAND),
	ROW(RUNNING, FAILED,      OPTIONAL, NEXT_COMMAND),
	ROW(RUNNING, LATE,        OPTIONAL, NEXT_COMMAND),
	ROW(RUNNING, FAILED,      REQUIRED, UNDO_THIS),
	ROW(RUNNING, LATE,        REQUIRED, UNDO_ALL),
	ROW(RUNNING, UNDO,        AWAITED,  UNDO_ALL),
	ROW(RUNNING, UNDONE,      ANY,      UNDO_ALL),
	ROW(RUNNING, UNDO_FAILED, ANY,      UNDO_ALL),

	ROW(DONE,    UNDONE,      ANY,      UNDO_ALL),
	ROW(DONE,    UNDO_FAILED, ANY,      UNDO_ALL),

	ROW(UNDOING, UNDONE,      AWAITED,  UNDO_PREVIOUS),
	ROW(UNDOING, UNDO_FAILED, AWAITED,  CALL_OPERATOR),
	ROW(UNDOING, UNDO_LATE,   AWAITED,  CALL_OPERATOR),
	ROW(UNDOING, RETRY,       AWAITED,  UNDO_THIS),

	ROW(STUCK,   UNDONE,      AWAITED,  UNDO_PREVIOUS),
	ROW(STUCK,   RETRY,       AWAITED,  UNDO_THIS),
	ROW(STUCK,   SKIP,        AWAITED,  UNDO_THIS),
	/* clang-format on */
};

relmq__saga_action relmq__saga_transition(relmq__saga_state state, relmq__saga_event event, relmq__saga_step_kind step)
{
	for (size_t i = 0; i < sizeof(transitions) / sizeof(transitions[0]); i++)
		if (transitions[i].state == state && transitions[i].event == event &&
		    (transitions[i].steps & step) != 0)
			return transitions[i].action;
	return RELMQ__SAGA_IGNORE;
}

#define STATE_NAME(id)       #id,
#define EVENT_NAME(id, name) name,

const char *relmq__saga_state_name(relmq__saga_state state)
{
	static const char *const names[] = { RELMQ__SAGA_STATES(STATE_NAME) };
	return (size_t) state < sizeof(names) / sizeof(names[0]) ? names[state] : "UNKNOWN";
}

const char *relmq__saga_event_name(relmq__saga_event event)
{
	static const char *const names[] = { RELMQ__SAGA_EVENTS(EVENT_NAME) };
	return names[event];
}

bool relmq__saga_is_answer(relmq__saga_event event)
{
	return event >= RELMQ__SAGA_ON_DONE && event <= RELMQ__SAGA_ON_UNDO_FAILED;
}

bool relmq__saga_is_timeout(relmq__saga_event event)
{
	return event == RELMQ__SAGA_ON_LATE || event == RELMQ__SAGA_ON_UNDO_LATE;
}

bool relmq__saga_event_of_header(const char *value, relmq__saga_event *event)
{
	for (*event = RELMQ__SAGA_ON_DONE; *event <= RELMQ__SAGA_ON_UNDO_LATE; (*event)++)
		if (strcmp(value, relmq__saga_event_name(*event)) == 0)
			return true;
	return false;
}
