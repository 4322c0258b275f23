/* admin/trace/timeline/search.h - finds the ids that a trace covers, and reads their rows. Every statement reads a
 * bounded range of an index, except in an outbox whose index `msg_id` was dropped, and in the search for a row's
 * holder. */
#ifndef RELMQ_ADMIN_TRACE_TIMELINE_SEARCH_H
#define RELMQ_ADMIN_TRACE_TIMELINE_SEARCH_H

#include "admin/lookup/sagas.h"
#include "admin/lookup/where.h"
#include "admin/trace/timeline/timeline.h"
#include "records/waiting/deferred_state.h"

enum {
	RELMQ__TRACE_ID_MAX = 255,
	RELMQ__TRACE_CONSUMERS_MAX = 200,
	RELMQ__TRACE_SAGAS_MAX = 20,
	RELMQ__TRACE_STEPS_MAX = 200
};

typedef struct relmq__trace_id {
	char bytes[RELMQ__TRACE_ID_MAX];
	size_t len;
} relmq__trace_id;

typedef struct relmq__trace_name {
	const char *shown, *literal; /* for people, and for SQL */
} relmq__trace_name;

typedef struct relmq__trace_names { /* of consumers */
	relmq__trace_name all[RELMQ__TRACE_CONSUMERS_MAX];
	size_t count;
	const char *list; /* for SQL's IN */
} relmq__trace_names;

typedef struct relmq__trace_search {
	relmq__trace *trace;
	relmq__db *db;
	const relmq__settings *settings;
	relmq_code code; /* the first failure, after which no statement is sent */
	relmq__error *err;
	relmq__finder finder;
	const char *msg_id_index; /* the index of message_outbox to force for msg_id; see outbox/indexes.h */
	int64_t now_us;
	int64_t since_ms;                  /* see relmq__trace_read_key() */
	relmq__trace_names consumers;      /* in message_inbox and message_deferred */
	relmq__trace_names step_consumers; /* in message_step; none if that table cannot be read */
	relmq__trace_id ids[RELMQ__TRACE_MESSAGES_MAX];
	size_t id_count;
	bool has_sought;     /* message_sought can be read */
	bool has_once_per;   /* the columns of addition 32 can be read in message_inbox */
	bool has_steps;      /* message_step can be read */
	bool has_more_steps; /* than the trace shows */
	bool few_keys;       /* the trace is of one key, or of few messages */
} relmq__trace_search;

/** The result of a statement, to be freed; NULL after a failure. */
MYSQL_RES *relmq__trace_ask(relmq__trace_search *s, const char *sql);
/** Any bytes as an SQL literal, which the trace owns. */
const char *relmq__trace_literal(relmq__trace *t, const char *bytes, size_t len);
/** Adds an id to `ids`, unless it is there. Sets the trace's `more` if there is no room. */
void relmq__trace_add_id(relmq__trace_search *s, const char *bytes, size_t len);
/** Finds the ids that the id, prefix or key `what` stands for, and sets the names and `ids`. For a key, also adds
 *  its steps to the trace. `what` has 1 to RELMQ__TRACE_ID_MAX bytes. */
void relmq__trace_find(relmq__trace_search *s, const char *what, bool by_key);
/** Appends the sagas whose id, prefix or key is `what`, and the saga to which a message with the id `what` belongs.
 *  Stops at one more than RELMQ__TRACE_SAGAS_MAX. */
void relmq__trace_find_sagas(relmq__trace_search *s, const char *what, bool by_key, relmq__sagas *out);
/** Turns the rows of one id into events and places. Adds nothing if no table knows the id. */
void relmq__trace_message(relmq__trace_search *s, const relmq__trace_id *id);

/* --- history.c ------------------------------------------------------------------------------- */

/** Adds the key's finished messages to `ids`, and the steps of its messages to the trace. Also adds the messages that
 *  once_per has dropped for one of `ids`. Adds a note if older rows were not searched. Needs `has_once_per` and the
 *  names. */
void relmq__trace_find_in_history(relmq__trace_search *s, const char *key);

/* --- steps.c --------------------------------------------------------------------------------- */

/* Each adds an event for each step that the trace does not have yet, up to RELMQ__TRACE_STEPS_MAX in all. */

/** The steps whose entity is the id, as is the default in relmq/step.h. */
void relmq__trace_steps_of_id(relmq__trace_search *s, const relmq__trace_id *id);
/** The steps whose entity is the key. Adds the messages that they name to `ids`. */
void relmq__trace_steps_of_key(relmq__trace_search *s, const char *key);
/** Those steps of an entity that messages with the key have taken. Adds these messages to `ids`. */
void relmq__trace_steps_with_key(relmq__trace_search *s, const relmq__trace_id *entity, const char *key);

#endif
