/* admin/trace/timeline/trace.h - finds all messages of an id, a business key or a value of once_per, and reads their
 * timeline, for `relmq trace` and the page. A trace changes nothing, and shows no payload. */
#ifndef RELMQ_ADMIN_TRACE_TIMELINE_TRACE_H
#define RELMQ_ADMIN_TRACE_TIMELINE_TRACE_H

#include "admin/lookup/sagas.h"
#include "admin/trace/timeline/timeline.h"
#include "db/session.h"

typedef struct relmq__trace_question {
	const char *value; /* 1 to 255 bytes; may be "" if there are `ids` */
	bool as_id;        /* a message's id; or, if it ends in '/', the prefix of ids */
	bool as_key;       /* a business key, or a value of once_per */
	const char *ids;   /* NULL, or further ids to trace: each in hex digits, and followed by a dot */
	int64_t since_ms;  /* finished messages are searched at least so far back, however long that takes */
	bool is_patient;   /* no request waits for the answer, so the bounds are wider */
} relmq__trace_question;

/* How a trace gets a session with the database. It holds none while it waits for other services, which may be asking
 * this one at the same moment. */
typedef struct relmq__trace_sessions {
	relmq_code (*open)(void *arg, relmq__db *db, relmq__error *err);
	void (*close)(void *arg, relmq__db *db); /* after each open() that has succeeded */
	void *arg;
} relmq__trace_sessions;

/* Free `t` also after a failure of these three functions. RELMQ_EINVAL: the question is not as described above. */

/** Searches the database, the parking queues and all configured services. Waits for the services twice, each time for
 *  the longest of their time-outs at most. */
[[nodiscard]] relmq_code relmq__trace_everywhere(relmq__trace *t, const relmq__settings *s,
    const relmq__trace_question *q, const relmq__trace_sessions *sessions, relmq__error *err);
/** Searches the database and the parking queues, for another service that has asked. */
[[nodiscard]] relmq_code relmq__trace_here(
    relmq__trace *t, relmq__db *db, const relmq__settings *s, const relmq__trace_question *q, relmq__error *err);
/** Reads only what the tables know of an id, and of the messages that follow from it. */
[[nodiscard]] relmq_code relmq__trace_id_in_tables(
    relmq__trace *t, relmq__db *db, const relmq__settings *s, const char *id, relmq__error *err);

/** `for_service`: as the answer to RELMQ__ASK_TRACE. */
void relmq__trace_json(const relmq__trace *t, bool for_service, relmq__buf *b);

/* --- saga.c ---------------------------------------------------------------------------------- */

/** Puts a saga's row into words, for `relmq trace`, `relmq saga show` and the page. Adds an event for each entry of the
 *  history, named after the state that followed, and one place. */
void relmq__trace_saga(relmq__trace *t, const relmq__seen_saga *saga);

#endif
