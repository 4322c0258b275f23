/* consumer/handlers/saga/record.h - one saga during the transitions of a batch: what came, its row, and what is to be
 * written. consumer/handlers/saga/README.md describes the JSON. No I/O. */
#ifndef RELMQ_CONSUMER_HANDLERS_SAGA_RECORD_H
#define RELMQ_CONSUMER_HANDLERS_SAGA_RECORD_H

#include <jansson.h>
#include <stdint.h>

#include <relmq/outbox.h>

#include "mq/amqp.h"
#include "records/transitions.h"

enum { RELMQ__SAGA_AT_OWN_UNDO = -1, RELMQ__SAGA_AT_NONE = -2 }; /* in place of the index of a step */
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
} relmq__saga_input;

/* JSON is owned. Texts and bytes are borrowed from the deliveries, the locked rows or the JSON. */
typedef struct relmq__saga {
	const char *id, *name;
	relmq__saga_input input; /* of the current transition */

	bool has_row;
	relmq__saga_state state;          /* NEW: it has not begun */
	int at;                           /* the awaited step */
	int64_t now_us, state_us, due_us; /* by the database's clock; due_us 0: nothing is due */
	const char *timeout_id;
	json_t *plan, *progress, *history;
	amqp_bytes_t key, type, content_type;
	amqp_bytes_t payload; /* NULL: large, and only in the row */

	bool changed;
	bool failed;                     /* out of memory or random bytes: nothing may be written */
	const char *obsolete_timeout_id; /* in the outbox; NULL: none */
	relmq__saga_message message;     /* of the current transition */
	relmq__saga_message timeout;     /* not written yet */
} relmq__saga;

void relmq__saga_free(relmq__saga *s);
/** Frees the JSON, and leaves no message. */
void relmq__saga_message_clear(relmq__saga_message *m);

/** A member of an object; "", 0 or false when the member or the object is missing. */
const char *relmq__saga_text(const json_t *object, const char *member);
int64_t relmq__saga_number(const json_t *object, const char *member);
bool relmq__saga_flag(const json_t *object, const char *member);
/** Sets a member, and takes `value`. After a failure, or for NULL, s->failed is true. */
void relmq__saga_set(relmq__saga *s, json_t *object, const char *member, json_t *value);
/** The same for a text. NULL and "" set nothing. */
void relmq__saga_set_text(relmq__saga *s, json_t *object, const char *member, const char *text);

/** The object of a step in `plan` or `progress`, or NULL. */
json_t *relmq__saga_step_in(const json_t *column, int at);
/** The index of a step, or one of RELMQ__SAGA_AT_*. */
int relmq__saga_find(const relmq__saga *s, const char *step);
/** The name of the awaited step; "": none. */
const char *relmq__saga_awaited(const relmq__saga *s);

#endif
