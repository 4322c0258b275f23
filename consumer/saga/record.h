/* consumer/saga/record.h - one saga during one transition: what came, its row, and what is to be written.
 * consumer/saga/README.md describes the JSON. No I/O. */
#ifndef RELMQ_CONSUMER_SAGA_RECORD_H
#define RELMQ_CONSUMER_SAGA_RECORD_H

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

/* JSON is owned. Texts and bytes are borrowed from the delivery, the locked rows or the JSON. */
typedef struct relmq__saga {
	const char *id, *name;
	struct {
		relmq__saga_event event;
		const char *message_id, *step, *reply; /* NULL: none */
		char reason[RELMQ__SAGA_REASON_MAX + 1];
		bool unconfirmed; /* a skip that the participant is not asked to confirm */
	} input;

	relmq__saga_state state;          /* NEW: there is no row */
	int at;                           /* the awaited step */
	int64_t now_us, state_us, due_us; /* by the database's clock; due_us 0: nothing is due */
	const char *timeout_id;
	json_t *plan, *progress, *history;
	amqp_bytes_t key, type, content_type;
	amqp_bytes_t payload; /* NULL: large, and only in the row */

	bool changed;
	bool failed;                     /* out of memory or random bytes: nothing may be written */
	const char *obsolete_timeout_id; /* NULL: none */
	relmq__saga_message message, timeout;
} relmq__saga;

void relmq__saga_free(relmq__saga *s);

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
