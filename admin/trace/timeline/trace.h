/* admin/trace/timeline/trace.h - reads the timeline of a message, for `relmq trace` and the page. A trace reads bounded
 * ranges of indexes, reads no payload, and takes no message from the broker. */
#ifndef RELMQ_ADMIN_TRACE_TIMELINE_TRACE_H
#define RELMQ_ADMIN_TRACE_TIMELINE_TRACE_H

#include "admin/lookup/sagas.h"
#include "admin/trace/timeline/timeline.h"
#include "db/session.h"

/** Traces a business key, or else an id with the messages that its handlers wrote, or else (`what` ends in '/') all ids
 *  with that prefix. Free `t` also after a failure. RELMQ_EINVAL: `what` does not have 1 to 255 bytes. */
[[nodiscard]] relmq_code relmq__trace_read(
    relmq__trace *t, relmq__db *db, const relmq__settings *s, const char *what, bool by_key, relmq__error *err);
/** The same for a business key. The search for its finished messages and steps has a bound, but goes back at least
 *  `since_ms`, however long that takes. relmq__trace_read() passes 0. */
[[nodiscard]] relmq_code relmq__trace_read_key(
    relmq__trace *t, relmq__db *db, const relmq__settings *s, const char *key, int64_t since_ms, relmq__error *err);
/** Optional. If `in_broker`, connects to the broker and adds a note with the ready messages of each work queue. */
void relmq__trace_count_queues(relmq__trace *t, const relmq__settings *s);
/** Optional, before relmq__trace_count_queues(). Adds what the configured services know, or a note for each that does
 *  not answer. Blocks for the longest of their time-outs at most. */
void relmq__trace_ask_services(relmq__trace *t, const relmq__settings *s, const char *what, bool by_key);
/** `for_service`: as the answer to RELMQ__ASK_TRACE. */
void relmq__trace_json(const relmq__trace *t, bool for_service, relmq__buf *b);

/* --- saga.c ---------------------------------------------------------------------------------- */

/** Puts a saga's row into words, for `relmq trace`, `relmq saga show` and the page. Adds an event for each entry of the
 *  history, named after the state that followed, and one place. */
void relmq__trace_saga(relmq__trace *t, const relmq__seen_saga *saga);

#endif
