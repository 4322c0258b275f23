/* records/saga/transitions.h - the states of a saga, the events, and what each event does in each state. No I/O. */
#ifndef RELMQ_RECORDS_SAGA_TRANSITIONS_H
#define RELMQ_RECORDS_SAGA_TRANSITIONS_H

#include "records/saga/saga.h"

/* The states, in the order of their numbers in message_saga.state. NEW is never stored. */
#define RELMQ__SAGA_STATES(X) X(NEW) X(RUNNING) X(UNDOING) X(STUCK) X(DONE) X(UNDONE)

/* The events, with their names in the header saga-answer and in the history. An operator causes the last three. */
#define RELMQ__SAGA_EVENTS(X)                          \
	X(START, "start")                              \
	X(DONE, RELMQ__SAGA_ANSWER_DONE)               \
	X(FAILED, RELMQ__SAGA_ANSWER_FAILED)           \
	X(UNDONE, RELMQ__SAGA_ANSWER_UNDONE)           \
	X(UNDO_FAILED, RELMQ__SAGA_ANSWER_UNDO_FAILED) \
	X(LATE, "late")                                \
	X(UNDO_LATE, "undo-late")                      \
	X(RETRY, "retry")                              \
	X(SKIP, "skip")                                \
	X(UNDO, "undo")

#define RELMQ__SAGA_STATE_ID(id) RELMQ__SAGA_##id,
typedef enum relmq__saga_state { RELMQ__SAGA_STATES(RELMQ__SAGA_STATE_ID) } relmq__saga_state;
#define RELMQ__SQL_SAGA_STUCK          "3" /* in the text of a statement */
#define RELMQ__SQL_SAGA_DONE           "4"
#define RELMQ__SQL_SAGA_UNDONE         "5"

#define RELMQ__SAGA_EVENT_ID(id, name) RELMQ__SAGA_ON_##id,
typedef enum relmq__saga_event { RELMQ__SAGA_EVENTS(RELMQ__SAGA_EVENT_ID) } relmq__saga_event;

typedef enum relmq__saga_action {
	RELMQ__SAGA_IGNORE,
	RELMQ__SAGA_NEXT_COMMAND,  /* to RUNNING; after the last step to DONE, with the message `done` */
	RELMQ__SAGA_UNDO_THIS,     /* to UNDOING: send the undo of the awaited step */
	RELMQ__SAGA_UNDO_ALL,      /* to UNDOING: send the undo of the last step, even if its command was never sent */
	RELMQ__SAGA_UNDO_PREVIOUS, /* to UNDOING; after the first step the saga's own undo; then UNDONE */
	RELMQ__SAGA_CALL_OPERATOR  /* to STUCK */
} relmq__saga_action;

/* The step that an event is about. The first two describe the awaited step. */
typedef enum relmq__saga_step_kind {
	RELMQ__SAGA_OPTIONAL = 1,
	RELMQ__SAGA_REQUIRED = 2,
	RELMQ__SAGA_NOT_AWAITED = 4
} relmq__saga_step_kind;

relmq__saga_action relmq__saga_transition(relmq__saga_state state, relmq__saga_event event, relmq__saga_step_kind step);
/** "RUNNING" and so on; "UNKNOWN" for a number that is no state. */
const char *relmq__saga_state_name(relmq__saga_state state);
const char *relmq__saga_event_name(relmq__saga_event event);
/** Does a participant send this event? */
bool relmq__saga_is_answer(relmq__saga_event event);
bool relmq__saga_is_timeout(relmq__saga_event event);
/** Reads the header saga-answer. False: the value names neither an answer nor a time-out. */
bool relmq__saga_event_of_header(const char *value, relmq__saga_event *event);

#endif
