/* consumer/delivery/saga_answer.h - recognises a saga's commands and undos, and writes a participant's answers to
 * message_outbox. Knows no handler. */
#ifndef RELMQ_CONSUMER_DELIVERY_SAGA_ANSWER_H
#define RELMQ_CONSUMER_DELIVERY_SAGA_ANSWER_H

#include <jansson.h>

#include "consumer/delivery/delivery.h"
#include "db/multi_query.h"

/** Applications may have `saga-` headers of their own. So a message has a role only if it has reply_to, and its id is
 *  the one that a coordinator makes of those headers. */
relmq__saga_role relmq__participant_role(const relmq_delivery *d);

/** Keeps a copy of the `reply` that an external handler returned for a command; NULL and null mean none. Ignores the
 *  value for any other message. RELMQ_EINVAL: the value is not text of at most 1 KiB. */
[[nodiscard]] relmq_code relmq__participant_take_reply(relmq_delivery *d, const json_t *reply, relmq__error *err);

/* The functions below write a saga participant's answers into message_outbox, in the session's transaction if one is
 * open. A message that is no command or undo of a saga gets no answer. An answer always fits the table, whatever its
 * command holds, so RELMQ_EDB is a failure of the database and must not count against the message. */

/** Writes the answer `done` or `undone` for each command or undo among `ds`. */
[[nodiscard]] relmq_code relmq__participant_succeeded(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, relmq__error *err);
/** Adds the statements of relmq__participant_succeeded() to a multi-query. */
void relmq__participant_add_answers(relmq__multi_query *multi, relmq__buf *sql, relmq_delivery *const *ds, size_t n);
/** Answers `failed` or `undo-failed`, with the delivery's reason. */
[[nodiscard]] relmq_code relmq__participant_failed(
    relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq__error *err);

#endif
