/* consumer/handlers/saga/parts.h - what the files of this folder offer each other, from the lowest file upwards. */
#ifndef RELMQ_CONSUMER_HANDLERS_SAGA_PARTS_H
#define RELMQ_CONSUMER_HANDLERS_SAGA_PARTS_H

#include <jansson.h>
#include <stdint.h>

#include <relmq/outbox.h>

#include "base/buf.h"
#include "consumer/delivery/delivery.h"
#include "db/multi_query.h"
#include "mq/amqp.h"
#include "records/saga/transitions.h"
#include "settings/values.h"

/* --- record.c -------------------------------------------------------------------------------- */

/* One saga during the transitions of a batch: what came, its row, and what is to be written.
 * consumer/handlers/saga/README.md describes the JSON. No I/O. */

enum { RELMQ__SAGA_AT_OWN_UNDO = -1, RELMQ__SAGA_AT_NONE = -2 }; /* as relmq__saga.at, in place of a step's index */
enum { RELMQ__SAGA_REASON_MAX = 500 };                           /* bytes that are kept of an answer's reason */

typedef struct relmq__saga_message {
	const char *queue; /* NULL: there is no message */
	char id[RELMQ_ID_SIZE];
	json_t *headers, *properties;
} relmq__saga_message;

/* One message or order for a saga. Texts are borrowed. */
typedef struct relmq__saga_input {
	const char *id, *name;
	relmq__saga_event event;
	const char *message_id, *step, *reply; /* NULL: none */
	char reason[RELMQ__SAGA_REASON_MAX + 1];
	bool unconfirmed; /* a skip that the participant is not asked to confirm */
	bool was_paused;  /* a time-out, but the awaited queue was paused by hand during the wait */
} relmq__saga_input;

/* One saga in memory. It owns its JSON. Texts and bytes are borrowed from the deliveries, the locked rows or the
 * JSON. */
typedef struct relmq__saga {
	const char *id, *name;
	relmq__saga_input input; /* what causes the current transition */

	bool has_row;
	relmq__saga_state state;          /* NEW: the saga has not begun */
	int at;                           /* the index of the awaited step, or one of RELMQ__SAGA_AT_* */
	int64_t now_us, state_us, due_us; /* by the database's clock; due_us 0: nothing is due */
	const char *timeout_id;
	json_t *plan, *progress, *history;
	amqp_bytes_t key, type, content_type;
	amqp_bytes_t payload; /* NULL: the payload is large, and was not read from the row */

	bool changed;
	bool failed;                     /* out of memory or random bytes: nothing may be written */
	const char *obsolete_timeout_id; /* a time-out to delete from the outbox; NULL: none */
	relmq__saga_message message;     /* the message that the current transition sends */
	relmq__saga_message timeout;     /* the new time-out, until it is written to the outbox */
} relmq__saga;

void relmq__saga_free(relmq__saga *s);
/** Frees the message's JSON, and marks it as absent. */
void relmq__saga_message_clear(relmq__saga_message *m);

/** A member of an object; "", 0 or false when the member or the object is missing. */
const char *relmq__saga_text(const json_t *object, const char *member);
int64_t relmq__saga_number(const json_t *object, const char *member);
bool relmq__saga_flag(const json_t *object, const char *member);
/** Sets a member, and takes `value`. After a failure, or for NULL, s->failed is true. */
void relmq__saga_set(relmq__saga *s, json_t *object, const char *member, json_t *value);
/** Sets a member to a text, as relmq__saga_set() does. NULL and "" set nothing. */
void relmq__saga_set_text(relmq__saga *s, json_t *object, const char *member, const char *text);

/** The object of a step in `plan` or `progress`, or NULL. */
json_t *relmq__saga_step_in(const json_t *column, int at);
/** The index of a step, or one of RELMQ__SAGA_AT_*. */
int relmq__saga_find(const relmq__saga *s, const char *step);
/** The name of the awaited step; "": none. */
const char *relmq__saga_awaited(const relmq__saga *s);

/* --- input.c --------------------------------------------------------------------------------- */

/* Reads what arrives in a saga's queue. No I/O. */

/** Fills a zeroed input; allocates nothing. Returns NULL, or why the message must be parked. */
const char *relmq__saga_read(relmq__saga_input *in, const relmq__saga_settings *kind, const relmq_delivery *d);
/** Fills a saga that has no row yet from the configuration and the start. */
void relmq__saga_begin(relmq__saga *s, const relmq__saga_settings *kind, const relmq_delivery *start);

/* --- step_span.c ----------------------------------------------------------------------------- */

/* The span of a step or of its undo: from the command to the answer or the time-out. It is a child of the traceparent
 * in the plan. Its id follows from the saga's row, so one coordinator can write the command and another end the span,
 * and nothing more is stored. */

/** Makes s->message a child of the awaited step's span, if there is one. */
void relmq__saga_step_span_set_parent(relmq__saga *s);
/** Encodes the awaited step's span as if s->input ended it now. Writes nothing if the step has no span. */
void relmq__saga_step_span_encode(const relmq__saga *s, relmq__buf *out);

/* --- apply.c --------------------------------------------------------------------------------- */

/* Carries out the actions of common/records/saga/transitions.h in memory. No I/O. */

/** The queue whose answer the saga cannot do without, borrowed; "" if it awaits none, or only an optional step's. */
const char *relmq__saga_needed_queue(const relmq__saga *s);
/** When the wait for the current time-out began, by the database's clock. */
int64_t relmq__saga_waits_since_us(const relmq__saga *s);
/** Applies s->input, once. False: the input was not awaited. The history still notes a participant's answer. Call
 *  relmq__saga_store_take() before the next call. */
bool relmq__saga_apply(relmq__saga *s);

/* --- store.c --------------------------------------------------------------------------------- */

/* The SQL of transitions, inside the caller's transaction. Any number of sagas and transitions takes two round trips:
 * one to lock, and one to write. After a failure the caller must roll back. */

typedef struct relmq__saga_store {
	relmq__db *db;
	relmq__saga *sagas; /* borrowed; no saga twice; locked in this order */
	size_t count;
	MYSQL_RES *rows;
	relmq__buf sql;
	relmq__buf messages; /* the INSERT into the outbox, with rows in the order of the transitions */
	relmq__multi_query multi;
} relmq__saga_store;

/** Locks and reads the row of each saga, by id and name. RELMQ_EINVAL: a row is damaged. */
[[nodiscard]] relmq_code relmq__saga_store_lock(relmq__saga_store *store, relmq__error *err);
/** Call after each transition: moves s->message to the rows for the outbox. No I/O. */
void relmq__saga_store_take(relmq__saga_store *store, relmq__saga *s);
/** Writes the changed rows, their messages and time-outs, and deletes obsolete time-outs. RELMQ_ETOOBIG: a statement
 *  exceeds max_allowed_packet. */
[[nodiscard]] relmq_code relmq__saga_store_write(relmq__saga_store *store, relmq__error *err);
/** Frees the store's buffers, and what each of its sagas owns. */
void relmq__saga_store_free(relmq__saga_store *store);

#endif
