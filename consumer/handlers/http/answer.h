/* consumer/handlers/http/answer.h - reads an HTTP server's answer, keeps only the needed parts, and derives the
 * outcome. This file knows no connection.
 *
 *   2xx                      DONE; the messages of `emit` in a JSON body are sent too (emit.h). RETRY if the
 *                            body cannot be read, or has another verdict. REJECT if it is too large.
 *   408, 409, 425, 429, 5xx  RETRY, not before the time of Retry-After
 *   other 4xx                REJECT
 *   3xx, invalid status      RETRY: the address is wrong, or another service answers there
 *
 * With "verdict": "required", DONE and REJECT also need the handler's own word: see relmq__http_answer_distrust().
 */
#ifndef RELMQ_CONSUMER_HANDLERS_HTTP_ANSWER_H
#define RELMQ_CONSUMER_HANDLERS_HTTP_ANSWER_H

#include "base/buf.h"
#include "consumer/delivery/delivery.h"
#include "json/stream.h"

enum { RELMQ__HTTP_LOCATION_SIZE = 256, RELMQ__HTTP_QUOTED_MAX = 400 };

typedef struct relmq__http_body { /* what is kept of a 2xx answer's body */
	relmq__json_stream members;
	char head[16];      /* the first bytes, without blanks and quotes */
	char first;         /* the first byte that is no blank; NUL: none has come */
	relmq__buf wrapper; /* the body from that byte on, if it is a JSON string or array that may hold the object */

	char quoted[RELMQ__HTTP_QUOTED_MAX]; /* the first bytes as they are, for a reason */
	size_t quoted_len;
} relmq__http_body;

typedef struct relmq__http_answer {
	int status;             /* 0: no status received */
	bool typed, json;       /* a Content-Type has come; that type is JSON */
	bool html;              /* that type is text/html */
	bool in_body;           /* the headers are over */
	bool delimited;         /* the body has a length or chunks, so a cut-off one can be told */
	char encoding[64];      /* the values of Content-Encoding, each with a comma after it */
	int64_t retry_after_ms; /* relative to now; 0: no Retry-After */
	char location[RELMQ__HTTP_LOCATION_SIZE];
	size_t header_bytes, body_bytes; /* received so far */
	relmq__buf body;                 /* a 2xx answer that is compressed, or the beginning of a failure's body */
	relmq__http_body read;           /* of a 2xx answer that is not compressed */
	bool enough;   /* reading stopped within the body, because the rest is not needed or too long */
	bool too_much; /* reading stopped at the headers' limit */
} relmq__http_answer;

/** Prepares for the next answer and keeps the memory. */
void relmq__http_answer_reset(relmq__http_answer *a);
void relmq__http_answer_free(relmq__http_answer *a);

/** Each takes one header line, or a piece of the body. False: stop reading. */
bool relmq__http_answer_header(relmq__http_answer *a, const char *line, size_t n);
bool relmq__http_answer_body(relmq__http_answer *a, const char *bytes, size_t n);

/** Whether an answer that libcurl did not read to its end gives the outcome all the same. `interrupted`: the connection
 *  broke or the time ran out, so the same request may get a whole answer. */
bool relmq__http_answer_suffices(const relmq__http_answer *a, bool interrupted);
/** Whether an answer that libcurl takes for whole gives the outcome. libcurl does so also when the service dies and its
 *  socket is closed. `emits`: the service is known to send `emit`. */
bool relmq__http_answer_is_whole(const relmq__http_answer *a, bool emits);
/** Sets d's outcome, reason, emit and retry_after_ms from an answer that is whole, or suffices. */
void relmq__http_answer_apply(const relmq__http_answer *a, relmq_delivery *d);

/** Whether the handler itself has given this `verdict` on d: the body is a JSON object with that member, and with the
 *  request's X-Relmq-Inbox-Id as `inbox_id`. Without the id, a cache or an echo of the request could pass for it. */
bool relmq__http_answer_has_verdict(const relmq__http_answer *a, const relmq_delivery *d, const char *verdict);
/** True: the status would finish or park d, but the handler's verdict is missing. The outcome is then RETRY, with a
 *  reason, and the answer must not be applied. */
bool relmq__http_answer_distrust(const relmq__http_answer *a, relmq_delivery *d);

#endif
