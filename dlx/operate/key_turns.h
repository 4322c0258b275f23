/* dlx/operate/key_turns.h - replays the dead letters of a key in their order, even if they lie in another. A message
 * that is replayed and fails again is parked behind the later ones of its key, which would then overtake it.
 *
 * A walk holds back each message that comes before its turn, and further walks replay those. That needs one more walk
 * for each time that a key's order jumps back, and 50 bytes for each dead letter with a key. One thread. */
#ifndef RELMQ_DLX_OPERATE_KEY_TURNS_H
#define RELMQ_DLX_OPERATE_KEY_TURNS_H

#include "base/buf.h"
#include "db/session.h"

typedef struct relmq__key_turns { /* zero: no message is held back. The members are private. */
	relmq__buf letters, by_id;
} relmq__key_turns;

/** Adds the dead letters of a queue whose order is on record. Call once for each queue, before its
 *  first message is offered. */
[[nodiscard]] relmq_code relmq__key_turns_read(
    relmq__key_turns *t, relmq__db *db, const char *queue, relmq__error *err);

/** Call for a message that is to be replayed. False: an earlier one of its key may still come, so it is held back. */
bool relmq__key_turns_take(relmq__key_turns *t, const char *queue, const char *id);
/** For a further walk: whether the message has yet to be replayed. */
bool relmq__key_turns_was_held(const relmq__key_turns *t, const char *queue, const char *id);
/** Call after each walk. True: messages are held back, and the next walk must offer only those. */
bool relmq__key_turns_need_walk(relmq__key_turns *t);

void relmq__key_turns_free(relmq__key_turns *t);

#endif
