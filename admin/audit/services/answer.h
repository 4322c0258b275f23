/* admin/audit/services/answer.h - asks the `relmq serve` of other services, and checks what they answer. Any thread may
 * call these functions. An answer's texts come from another program: escape them before showing them. */
#ifndef RELMQ_ADMIN_AUDIT_SERVICES_ANSWER_H
#define RELMQ_ADMIN_AUDIT_SERVICES_ANSWER_H

#include <jansson.h>

#include "admin/health/inspect/snapshot.h"
#include "base/buf.h"
#include "settings/values.h"

#define RELMQ__SERVICE_ROUTES "/v1/"

enum {
	RELMQ__ANSWER_VERSION = 1,
	RELMQ__ANSWER_BAD_REQUEST = 400,
	RELMQ__ANSWER_BYTES = 1 << 20,
	/* The longest lists. A writer cuts its lists to these lengths, and a reader refuses longer ones. */
	RELMQ__ANSWER_PROBLEMS = 20,
	RELMQ__ANSWER_QUEUES = 512,
	RELMQ__ANSWER_BINDINGS = 1024, /* of all queues together */
	RELMQ__ANSWER_SENDS = 200,
	RELMQ__ANSWER_LINES = 1000, /* of each list of a trace */
	RELMQ__ANSWER_IDS = 2000
};

typedef enum relmq__question { RELMQ__ASK_STATUS, RELMQ__ASK_TRACE, RELMQ__ASK_QUEUE, RELMQ__ASK_IDS } relmq__question;

typedef struct relmq__service_answer {
	const relmq__service_settings *service;
	json_t
	    *json; /* has the shape that answer.c gives for the question; NULL: not known. Free it by json_decref(). */
	char why[200]; /* without `json`: the cause, as printable ASCII that continues "service NAME" */
	long status;   /* of HTTP; 0: there was no answer */
} relmq__service_answer;

/* --- answer.c -------------------------------------------------------------------------------- */

/** Sets `json` or `why` from an HTTP status code and a body. Does no I/O. */
void relmq__answer_read(relmq__service_answer *a, relmq__question question, long code, const char *body, size_t len);
/** Begins the object of an answer. */
void relmq__answer_begin(relmq__buf *out);

/* Members of a checked answer. `object` may be NULL. For null, they give "", -1 and false. */
const char *relmq__answer_text(const json_t *object, const char *name);
int64_t relmq__answer_number(const json_t *object, const char *name);
bool relmq__answer_is(const json_t *object, const char *name);
/** An item of the list `name`; NULL after the last. */
const json_t *relmq__answer_item(const json_t *object, const char *name, size_t index);

/* --- ask.c ----------------------------------------------------------------------------------- */

/** Asks the `service` of each of at most RELMQ__SERVICES_MAX answers, side by side, and sets the rest of the answer.
 *  Blocks for the longest of their time-outs at most. With a `form`, the request is a POST. */
void relmq__services_ask(relmq__service_answer *all, size_t count, relmq__question question, const relmq__buf *form);
/** The same for all configured services. */
void relmq__services_ask_all(
    relmq__service_answer *all, const relmq__settings *s, relmq__question question, const relmq__buf *form);
/** The fact for the problem service-down, from the outcome of RELMQ__ASK_STATUS. */
relmq__seen_service relmq__service_seen(const relmq__service_answer *a);
/** Asks all configured services for their status, and notes in the snapshot which of them answer. */
void relmq__inspect_services(relmq__snapshot *s);
/** Appends a field to a form. */
void relmq__services_field(relmq__buf *form, const char *name, const char *value);
/** Makes all running and later requests of this process fail at once. */
void relmq__services_stop(void);

#endif
