/* consumer/handlers/exec/protocol.h - sends messages to a child and reads its answers, one JSON object per line.
 *
 * Without `concurrency`, only as many calls are open as the child answers within a second, so that little work is
 * repeated when the child dies or the consumer stops. Neither pipe ever blocks, so neither side can block the other.
 * This file knows pipes and no process.
 */
#ifndef RELMQ_CONSUMER_HANDLERS_EXEC_PROTOCOL_H
#define RELMQ_CONSUMER_HANDLERS_EXEC_PROTOCOL_H

#include <jansson.h>

#include "base/buf.h"
#include "consumer/delivery/delivery.h"
#include "consumer/external/calls.h"

typedef struct relmq__protocol {
	relmq__calls *calls; /* an open call of this child has this struct as its `call.with` */
	size_t window;       /* calls that may be open */
	int64_t shrunk_ms;
	relmq__buf out, in;
	/* The members below are reset for each new child. */
	int to, from;             /* the child's stdin and stdout; non-blocking, and not owned */
	size_t written, searched; /* how far `out` is written, and `in` is searched for a newline */
	size_t open;
	size_t abandoned;     /* calls that timed out, and that the child may still answer */
	size_t retries;       /* answers "retry" since the last "done" */
	bool has_done;        /* this child has answered "done" */
	uint64_t made, given; /* bytes of input prepared, and bytes written to the pipe */
	uint64_t last_id;     /* the hash of the last answer's id */
	int64_t heard_ms;     /* the child's last answer, or the start of a call while none was open */
	bool stdin_closed;    /* the child has closed its stdin */
	bool silent;          /* the child has closed its stdout */
	bool said_too_much;   /* the child has written a line that is too long */
	char fault[240];      /* what the child did wrong; "" if it only closed its stdout */
} relmq__protocol;

void relmq__protocol_init(relmq__protocol *protocol, relmq__calls *calls);
void relmq__protocol_free(relmq__protocol *protocol);
/** Starts anew with the pipes of another child. Keeps the window. */
void relmq__protocol_open(relmq__protocol *protocol, int to, int from);

bool relmq__protocol_has_room(const relmq__protocol *protocol);
void relmq__protocol_begin(relmq__protocol *protocol, relmq_delivery *d);
/** Writes and reads once, and ends the calls that are answered. Returns false when the child has failed. */
bool relmq__protocol_advance(relmq__protocol *protocol);
/** Call when no call is open. Returns false, and sets `fault`, if the child wrote or closed its stdout meanwhile. */
bool relmq__protocol_is_quiet(relmq__protocol *protocol);
/** For an overdue call: fails only that call if the child answers others. Otherwise returns false: the child has
 *  failed. */
bool relmq__protocol_abandon(relmq__protocol *protocol, relmq_delivery *d);
/** Appends at most two descriptors. Returns the time until the child's silence is a failure. */
int64_t relmq__protocol_watch(const relmq__protocol *protocol, struct pollfd *fds, size_t *count);

/* --- delivery_json.c ------------------------------------------------------------------------- */

/* A delivery as one line of JSON, for the child.
 *
 *   {"id":"..","key":"..","type":"..","exchange":"..","routing_key":"..","queue":"..","headers":{..},"attempt":1,
 *    "content_type":"..","correlation_id":"..","created_us":1760000000000000,"body":".."}
 *
 * A missing value is "", except that correlation_id and created_us are left out. A body that is not UTF-8, or contains
 * a NUL, is sent as "body_base64"; other text that is not UTF-8 is sent as "base64:...". Headers have the form that
 * mq/table.h describes.
 */

/** Appends the delivery as one JSON object, and a newline. */
void relmq__delivery_json(relmq__buf *out, const relmq_delivery *d);
/** Whether `id` equals the member "id" of d's object. */
bool relmq__delivery_json_is(const relmq_delivery *d, const char *text, size_t len);

/* --- answer.c -------------------------------------------------------------------------------- */

/* The child's answer for one message, a JSON object.
 *
 *   {"verdict": "done" | "retry" | "reject", "reason": "text", "emit": [ ... ]}
 *
 * `reason` goes with retry and reject, `emit` (see emit.h) with done. Unknown members are ignored.
 */

/** Sets d's outcome, reason and emit. An invalid answer does not show that the message was handled, so the outcome is
 *  RETRY, with a reason that names the mistake. */
void relmq__answer_apply(relmq_delivery *d, const json_t *answer);

#endif
