/* admin/trace/timeline/trace.h - finds all messages of an id, a business key or a value of once_per, and reads their
 * timeline, for `relmq trace` and the page. A trace changes nothing, and shows no payload. */
#ifndef RELMQ_ADMIN_TRACE_TIMELINE_TRACE_H
#define RELMQ_ADMIN_TRACE_TIMELINE_TRACE_H

#include "admin/trace/timeline/timeline.h"
#include "db/session.h"

/* How a trace gets a session with the database. It holds none while it waits for other services, which may be asking
 * this one at the same moment. */
typedef struct relmq__trace_sessions {
	relmq_code (*open)(void *arg, relmq__db *db, relmq__error *err);
	void (*close)(void *arg, relmq__db *db); /* after each open() that has succeeded */
	void *arg;
} relmq__trace_sessions;

/* Free `t` also after a failure of these three functions. RELMQ_EINVAL: the question is malformed. */

/** Searches the database, the parking queues and all configured services. Waits for the services up to four times,
 *  each for the longest of their time-outs at most. */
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

#endif
