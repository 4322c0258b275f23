/* dlx/table/placeholder.h - what a replay or a drop does to the key that a parked message holds. With "on_park":
 * "hold_key", such a message has a row in message_parked, and a placeholder in its key's list in message_deferred.
 * dlx/README.md says what a kill between the steps leaves. Knows no broker. No transaction may be open. */
#ifndef RELMQ_DLX_TABLE_PLACEHOLDER_H
#define RELMQ_DLX_TABLE_PLACEHOLDER_H

#include "db/list.h"
#include "db/session.h"
#include "mq/message.h"
#include "settings/settings.h"

typedef struct relmq__placeholder {
	uint64_t position;  /* in message_deferred; 0: the parked message holds no key */
	uint64_t parked_id; /* of the parked message's row */
} relmq__placeholder;

/** Sets found[i] for the row names[i] of message_parked. Waits up to 3 s while a consumer has one of the keys, as it
 *  has for a moment after it has parked the message.
 *  @retval RELMQ_EDB native RELMQ__PARKING_BUSY: a consumer still has such a key */
[[nodiscard]] relmq_code relmq__placeholders_find(
    relmq__db *db, const relmq__row_name *names, size_t count, relmq__placeholder *found, relmq__error *err);

/** Asks whether the placeholder's list is one of the work queue `queue`. */
[[nodiscard]] relmq_code relmq__placeholder_is_of(
    relmq__db *db, const relmq__settings *s, relmq__placeholder p, const char *queue, bool *is_of, relmq__error *err);

/** Puts `msg` in the placeholder's place as a replay, so that it runs before the later messages of its key. Rewrites
 *  the headers of `msg` as a replay does. *done is false if the placeholder has gone, or a consumer has its key. */
[[nodiscard]] relmq_code relmq__placeholder_replay(
    relmq__db *db, relmq__placeholder p, relmq__msg *msg, const char *queue, bool *done, relmq__error *err);

/** Deletes placeholders, so that the later messages of their keys go on. Leaves out one that has gone, that stands for
 *  another row of message_parked by now, or whose key a consumer has. Call it before the parked rows are marked or
 *  deleted, so that a kill leaves no key held by a message that nobody can see. */
[[nodiscard]] relmq_code relmq__placeholders_remove(
    relmq__db *db, const relmq__placeholder *all, size_t count, relmq__error *err);

#endif
