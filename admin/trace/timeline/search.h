/* admin/trace/timeline/search.h - finds the ids that a trace covers, and reads their rows. Every statement reads a
 * bounded range of an index, except in an outbox whose index `msg_id` was dropped, and in the search for a row's
 * holder. */
#ifndef RELMQ_ADMIN_TRACE_TIMELINE_SEARCH_H
#define RELMQ_ADMIN_TRACE_TIMELINE_SEARCH_H

#include "admin/lookup/sagas.h"
#include "admin/lookup/where.h"
#include "admin/trace/timeline/timeline.h"
#include "mq/connection.h"
#include "mq/message.h"
#include "records/waiting/deferred_state.h"

enum {
	RELMQ__TRACE_PATIENCE = 10, /* a patient question multiplies the bounds on reading messages by this */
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

typedef struct relmq__trace_letter { /* a message in a parking queue; the trace owns the bytes */
	amqp_bytes_t id;             /* empty: it has none */
	const char *queue, *reason;
	int64_t dead_lettered_s; /* see ladder/parked.h */
	bool has_value;          /* that the question asks for, as its key or for once_per */
} relmq__trace_letter;

typedef struct relmq__trace_letters { /* all that were read */
	relmq__trace_letter *all;
	size_t count, room;
	int64_t read_us; /* before the first was read, by the database's clock */
	bool *is_whole;  /* for each of dlx.queues: its parking queue has no other messages; NULL: none was read */
} relmq__trace_letters;

typedef struct relmq__trace_search {
	relmq__trace *trace;
	const relmq__trace_question *question;
	relmq__db *db;
	const relmq__settings *settings;
	relmq_code code; /* the first failure, after which no statement is sent */
	relmq__error *err;
	relmq__finder finder;
	const char *msg_id_index; /* the index of message_outbox to force for msg_id; see outbox/indexes.h */
	int64_t now_us;
	relmq__trace_names consumers;      /* in message_inbox and message_deferred */
	relmq__trace_names step_consumers; /* in message_step; none if that table cannot be read */
	relmq__trace_id ids[RELMQ__TRACE_MESSAGES_MAX];
	size_t id_count;
	relmq__trace_letters letters;
	bool lacks_broker;   /* it has failed, and is not asked again */
	bool has_sagas;      /* message_saga can be read */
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
/** Sets the names, and the `ids` that the question stands for: those that match, those of their sagas, and all that
 *  follow from these. For a key, also adds its steps to the trace. */
void relmq__trace_find(relmq__trace_search *s);
/** Adds the sagas that the messages of `ids` have started to the trace. */
void relmq__trace_add_sagas(relmq__trace_search *s);
/** Turns the rows of one id into events and places. Adds nothing if no table knows the id. */
void relmq__trace_message(relmq__trace_search *s, const relmq__trace_id *id);

/** Adds the place of a parked message that has no id, and so no rows. `place` and `reason` are printable. */
void relmq__trace_message_without_id(relmq__trace_search *s, const char *queue, const char *place, const char *reason);

/* --- trace.c --------------------------------------------------------------------------------- */

/** RELMQ_EINVAL: the question is not as timeline.h describes it. */
[[nodiscard]] relmq_code relmq__trace_check(const relmq__trace_question *q, relmq__error *err);
/** Adds what the database and the parking queues know to a trace, which may have the paths of other services. With
 *  `knows_all_paths`, a queue of the database that no path names is a gap. */
[[nodiscard]] relmq_code relmq__trace_add_own(relmq__trace *t, relmq__db *db, const relmq__settings *s,
    const relmq__trace_question *q, bool knows_all_paths, relmq__error *err);
/** Ends a trace: adds the state "unknown" if nothing was found, and the verdict. RELMQ_ENOMEM. */
[[nodiscard]] relmq_code relmq__trace_conclude(
    relmq__trace *t, const relmq__settings *s, const relmq__trace_question *q, relmq__error *err);

/* --- paths.c --------------------------------------------------------------------------------- */

/** Adds the configured queues and their paths to the trace. */
void relmq__trace_add_own_paths(relmq__trace *t, const relmq__settings *s);
bool relmq__trace_has_paths(const relmq__trace *t);
/** Whether the message has the value as its business key, or where any queue's path leads: a queue without once_per may
 *  get the same payments as one with it. Each part of a once_per counts, and so does the whole. */
bool relmq__trace_has_value(const relmq__trace *t, relmq__msg *msg, const char *value);

/* --- contents.c ------------------------------------------------------------------------------ */

/** Reads the messages that a table keeps, and adds those that have the question's value to `ids`. Adds a gap for a
 *  table with too many. */
void relmq__trace_find_in_contents(relmq__trace_search *s);

/* --- work_queues.c --------------------------------------------------------------------------- */

/** Adds a gap for each work queue with messages, and for each whose consumers may have some. */
void relmq__trace_count_work(relmq__trace_search *s);
/** Connects with a time-out that fits the question, which `broker` then has too. A failure adds a gap. */
bool relmq__trace_connect(relmq__trace_search *s, relmq__conn *conn, relmq__rabbitmq_settings *broker);
/** Closes the connection. After a failure `err`, adds a gap. */
void relmq__trace_disconnect(relmq__trace_search *s, relmq__conn *conn, const relmq__error *err);
/** As relmq__trace_add_gap(), for a queue's name of any bytes. */
bool relmq__trace_add_queue_gap(relmq__trace *t, const char *queue);

/* --- parking_queues.c ------------------------------------------------------------------------ */

/** Reads the parking queues into `letters`, and gives all messages back. Adds a gap for each that was not read whole.
 *  Call outside a transaction. */
void relmq__trace_read_letters(relmq__trace_search *s);
/** Adds a gap for each parking queue that should have messages which were not among `letters`. */
void relmq__trace_check_letters(relmq__trace_search *s);
/** Is it certain that the parking queue of `queue` lacks a message that was parked at `parked_us`? */
bool relmq__trace_is_missing(
    const relmq__trace_search *s, const char *queue, const relmq__trace_id *id, int64_t parked_us);

/* --- history.c ------------------------------------------------------------------------------- */

/** Adds the key's finished messages to `ids`, and the steps of its messages to the trace. Also adds the messages that
 *  once_per has dropped for one of `ids`. Adds a gap if older rows were not searched. Needs `has_once_per` and the
 *  names. */
void relmq__trace_find_in_history(relmq__trace_search *s, const char *key);
/** Likewise adds the steps whose entity has several parts, of which one is `part`, and their messages. */
void relmq__trace_find_part_in_history(relmq__trace_search *s, const char *part);

/* --- steps.c --------------------------------------------------------------------------------- */

/* Each adds an event for each step that the trace does not have yet, up to RELMQ__TRACE_STEPS_MAX in all. */

/** The steps whose entity is the id, as is the default in relmq/step.h. */
void relmq__trace_steps_of_id(relmq__trace_search *s, const relmq__trace_id *id);
/** The steps of an entity. Adds the messages that they name to `ids`. */
void relmq__trace_steps_of_entity(relmq__trace_search *s, const relmq__trace_id *entity);
/** Those steps of an entity that messages with the key have taken. Adds these messages to `ids`. */
void relmq__trace_steps_with_key(relmq__trace_search *s, const relmq__trace_id *entity, const char *key);

#endif
