/* records/actions/action.h - an action that an operator asks for, and the preview that says what it would touch. */
#ifndef RELMQ_RECORDS_ACTIONS_ACTION_H
#define RELMQ_RECORDS_ACTIONS_ACTION_H

#include <stddef.h>
#include <stdint.h>

enum { RELMQ__PREVIEW_LINES = 20, RELMQ__SEAL_SIZE = 128 };

typedef enum relmq__action_kind {
	RELMQ__ACT_REPLAY, /* of parked messages */
	RELMQ__ACT_EDIT,   /* edit a parked message, and replay it */
	RELMQ__ACT_DROP,
	RELMQ__ACT_RETRY_NOW, /* of waiting messages */
	RELMQ__ACT_PARK,
	RELMQ__ACT_RETRY, /* of rows of the outbox */
	RELMQ__ACT_REDIRECT,
	RELMQ__ACT_SKIP,
	RELMQ__ACT_SAGA_RETRY,
	RELMQ__ACT_SAGA_SKIP,
	RELMQ__ACT_SAGA_UNDO,
	RELMQ__ACT_PAUSE, /* of a queue */
	RELMQ__ACT_RESUME,
	RELMQ__ACT_KINDS,
	RELMQ__ACT_UNKNOWN = RELMQ__ACT_KINDS /* in the record: a newer version has written the action */
} relmq__action_kind;

/** "replay" ... "resume", as the record spells them. */
extern const char *const relmq__action_names[RELMQ__ACT_KINDS];

/** True for pause and resume, which act on a queue and touch no message. */
static inline bool relmq__action_is_on_queue(relmq__action_kind kind)
{
	return kind == RELMQ__ACT_PAUSE || kind == RELMQ__ACT_RESUME;
}

static inline bool relmq__action_is_on_waiting(relmq__action_kind kind)
{
	return kind == RELMQ__ACT_RETRY_NOW || kind == RELMQ__ACT_PARK;
}

/* An action as an operator asks for it. Borrows all it points to. Zero and NULL mean "any", or "not given". */
typedef struct relmq__action {
	relmq__action_kind kind;
	const char *who, *why;
	const char *token; /* up to 64 bytes; a second action with the same token never begins */
	const char *seal;  /* the preview's selection as text; named like the page's form field */

	/* These members choose the messages. With `items` the filters are ignored. An edit needs one item, a skip at
	 * least one. */
	const uint64_t *items; /* handles of messages, or ids of rows of the outbox */
	size_t item_count;
	const char *queue;        /* the work queue; required for parked and waiting messages, and for a pause */
	uint64_t group;           /* parked messages: see records/message/pattern.h */
	const char *pattern;      /* of that group, as the preview has found it; it selects nothing */
	const char *search;       /* a part of a parked message, or of a waiting message's reason */
	const char *msg_id, *key; /* waiting messages: the whole value */
	const char *exchange, *routing_key; /* rows: failed and abandoned ones; to redirect: all unsent ones */
	const char *saga, *saga_id;

	int64_t rate;     /* replays a second */
	const char *body; /* of an edit */
	size_t body_len;
	const char *to_exchange, *to_routing_key; /* for a redirect; NULL: each row keeps its own */
	bool forced; /* an edit's body is not checked; a saga's skip does not ask the participant */
} relmq__action;

/* What an action would touch. The texts come from users: escape them before showing them. */
typedef struct relmq__preview {
	uint64_t count; /* at least 1 */
	struct {
		char msg_id[256], text[256];
	} lines[RELMQ__PREVIEW_LINES]; /* the first of the `count` messages */
	size_t line_count;
	char warning[320];           /* a sentence about what may follow; or "" */
	char pattern[1024];          /* of the action's group; or "" */
	char seal[RELMQ__SEAL_SIZE]; /* digits and dots */
} relmq__preview;

#endif
