/* admin/trace/timeline/timeline.h - a trace as data. Knows no table. Without memory, a function sets `failed` and
 * returns "", so the caller checks once at the end.
 *
 * The trace owns all its texts. They are never NULL, and are printable UTF-8 in one line: other bytes show as \xNN.
 * They hold what users wrote, so HTML must escape them. */
#ifndef RELMQ_ADMIN_TRACE_TIMELINE_TIMELINE_H
#define RELMQ_ADMIN_TRACE_TIMELINE_TIMELINE_H

#include "admin/lookup/sagas.h"
#include "admin/lookup/state.h"
#include "base/buf.h"

#define RELMQ__TRACE_ASK_STATUS "relmq status --problems" /* the command of a message that may lie in a queue */

/* The names of the events for a step that is done, and for one that is not. */
#define RELMQ__TRACE_STEP       "step"
#define RELMQ__TRACE_STEP_BEGUN "begun"

enum { RELMQ__TRACE_MESSAGES_MAX = 100, RELMQ__TRACE_TIME_SIZE = 32 };

typedef struct relmq__trace_question {
	const char *value; /* 1 to 255 bytes; may be "" if there are `ids` */
	bool as_id;        /* a message's id; or, if it ends in '/', the prefix of ids */
	bool as_key;       /* a business key, or a value of once_per */
	const char *ids;   /* NULL, or further ids to trace: each in hex digits, and followed by a dot */
	int64_t since_ms;  /* finished messages are searched at least so far back, however long that takes */
	bool is_patient;   /* no request waits for the answer, so the bounds are wider */
} relmq__trace_question;

/* What can happen to a message in this database. The events of steps, sagas and other services have only a name. */
#define RELMQ__EVENT_LIST(X)      \
	X(WRITTEN, "written")     \
	X(REFUSED, "refused")     \
	X(SENT, "sent")           \
	X(ABANDONED, "abandoned") \
	X(QUEUED, "queued")       \
	X(HELD, "held")           \
	X(STARTED, "started")     \
	X(FAILED, "failed")       \
	X(PARKED, "parked")       \
	X(REPLAYED, "replayed")   \
	X(DROPPED, "dropped")     \
	X(ACTION, "action")       \
	X(CLAIMED, "claimed")     \
	X(REPLACED, "replaced")   \
	X(PREEMPTED, "preempted") \
	X(DUPLICATE, "duplicate") \
	X(DONE, "done")

/* clang-format off */
typedef enum relmq__event_kind {
	RELMQ__EVENT_OTHER,
#define X(constant, name) RELMQ__EVENT_##constant,
	RELMQ__EVENT_LIST(X)
#undef X
} relmq__event_kind;
/* clang-format on */

typedef struct relmq__trace_event {
	int64_t at_us;        /* since 1970, by the database's clock */
	const char *msg_id;   /* for a step that names no message: its entity */
	const char *consumer; /* "": the outbox */
	const char *name;     /* one word: "written", "failed", "done" ... */
	const char *text;
	const char *saga;    /* the kind of saga whose id is `msg_id`; "": the event is about a message */
	const char *service; /* that knows the event; NULL: this database */
	relmq__event_kind kind;
} relmq__trace_event;

/* What a message is doing now, in words. It has one state for each consumer that knows it. */
typedef struct relmq__trace_state {
	const char *msg_id, *consumer;
	const char *state; /* one word: see monitoring/README.md#trace-states */
	const char *text;
	const char *command;      /* for a shell; "": no command helps */
	const char *saga;         /* the kind of saga whose id is `msg_id`; "": this is a message's place */
	const char *service;      /* that knows the place, and where `command` is to be run; NULL: this database */
	const char *queue;        /* in which the message is parked or waits; NULL or "": not known */
	const char *duplicate_of; /* in the state "duplicate": the message that came first, or ""; otherwise NULL */
	relmq__message_state is;  /* what `state` words; UNKNOWN for a saga, and at another service */
	const char *advice; /* a sentence of base/sentence.h, which the added state has at the end of `text`; or NULL */
	const char *waits_for; /* the message of its key that must run first; or NULL */
} relmq__trace_state;

/* A queue that was searched, and where it finds a value in its messages. */
typedef struct relmq__trace_path {
	const char *queue;
	const char *from;    /* the text of its once_per, key_from or id_from; "": the entry only names the queue */
	const char *service; /* that has the queue; NULL: this one */
	bool is_new;         /* `from` is not empty, and no earlier path has it; set when the path is added */
} relmq__trace_path;

/* Each outcome's constant, and its name in JSON. */
#define RELMQ__OUTCOME_LIST(X)    \
	X(NOT_FOUND, "not-found") \
	X(FAILED, "failed")       \
	X(WAITING, "waiting")     \
	X(NOT_KNOWN, "not-known") \
	X(UNDONE, "undone")       \
	X(DONE, "done")

/* clang-format off */
typedef enum relmq__trace_outcome { /* of all messages of a trace together: the first that holds for one of them */
#define X(constant, name) RELMQ__TRACED_##constant,
	RELMQ__OUTCOME_LIST(X)
#undef X
} relmq__trace_outcome;
/* clang-format on */

typedef struct relmq__trace {
	relmq__trace_event *events; /* oldest first */
	size_t event_count;
	relmq__trace_state *states; /* at least one: the state is "unknown" without a message or saga */
	size_t state_count;
	const char **notes; /* sentences about what the trace could not see */
	size_t note_count;
	const char **gaps; /* short names of the places that were not searched; a note says why */
	size_t gap_count;
	relmq__trace_path *paths;
	size_t path_count;
	size_t message_count, saga_count, step_count; /* all 0: nothing was found */
	relmq__trace_outcome outcome;
	const char *verdict;  /* the outcome, the places and the gaps, in one line */
	int64_t retention_ms; /* the shortest time for which this database keeps ids; 0: not known */
	bool more;            /* more messages match than the trace has */
	bool has_kept;        /* this service keeps unsent, waiting, parked or dropped messages */
	bool failed;          /* out of memory */
	struct relmq__trace_text *texts;
} relmq__trace;

void relmq__trace_free(relmq__trace *t);

/* Formats a text. The trace owns it, like the texts that the next functions return. */
const char *relmq__trace_format(relmq__trace *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/** Copies the buffer's text into the trace, and frees the buffer. */
const char *relmq__trace_take(relmq__trace *t, relmq__buf *buf);
/** Any bytes as printable text. */
const char *relmq__trace_printable(relmq__trace *t, const char *bytes, size_t len);
/** Any bytes as one word of a shell command. */
const char *relmq__trace_word(relmq__trace *t, const char *bytes, size_t len);
/** The same as a command's last operand, with the blank before it. */
const char *relmq__trace_operand(relmq__trace *t, const char *bytes, size_t len);
/** The command with this process's configuration. */
const char *relmq__trace_command(relmq__trace *t, const char *command);
/** Is the command RELMQ__TRACE_ASK_STATUS, for any configuration? */
bool relmq__trace_asks_status(const char *command);
/** Writes a time such as "2026-03-01 09:30:00.123", in UTC. */
void relmq__trace_time(int64_t at_us, char out[RELMQ__TRACE_TIME_SIZE]);
/** Prints the event's time, and its name in a column of `width`. The caller continues the line. */
void relmq__trace_begin_line(const relmq__trace_event *e, int width);

/** Keeps the events in the order of their times. */
void relmq__trace_add_event(relmq__trace *t, const relmq__trace_event *event);
/** The state's text quotes users' texts, so no command in it is advice. For a place of this database, `advice` is
 *  appended to the text, and this process's configuration is named in it and in the command. */
void relmq__trace_add_state(relmq__trace *t, const relmq__trace_state *state);
/** `fmt` is a format of base/sentence.h. */
void relmq__trace_add_note(relmq__trace *t, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/** Records that `place`, which the trace owns or which is static, was not searched. False: that is recorded already.
 *  The caller adds a note with the cause. */
bool relmq__trace_add_gap(relmq__trace *t, const char *place);
void relmq__trace_add_path(relmq__trace *t, relmq__trace_path path);

/* --- saga.c ---------------------------------------------------------------------------------- */

/** Puts a saga's row into words, for `relmq trace`, `relmq saga show` and the page. Adds an event for each entry of the
 *  history, named after the state that followed, and one place. */
void relmq__trace_saga(relmq__trace *t, const relmq__seen_saga *saga);

/* --- verdict.c ------------------------------------------------------------------------------- */

/** Sets `outcome` and `verdict` from the states and the gaps. `subject` is what was asked for, as printable text. */
void relmq__trace_judge(relmq__trace *t, const char *subject);

#endif
