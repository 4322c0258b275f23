/* records/waiting/overtaking.h - whether a later message of its key has taken effect since a message was parked.
 *
 * From its parking on, a dead letter is *watched*: its row in message_failure has the hash of its key. Before a later
 * message of that key runs, it becomes the *follower* of the newest dead letter before it. If the inbox then has the
 * follower as done, that dead letter and all earlier ones are *overtaken*. A follower is written before its effect, so
 * no crash hides an effect. The messages of a key run one at a time, so a key needs only one follower.
 *
 * A message is not watched if a later one could run without a note: the broker or an earlier release has parked it,
 * such a release runs beside, or a command has parked it while a consumer gets its key from the broker. For such a
 * message, the newest rows of the inbox are searched.
 *
 * All statements run outside a transaction. `consumer` is a queue's name in the inbox. */
#ifndef RELMQ_RECORDS_WAITING_OVERTAKING_H
#define RELMQ_RECORDS_WAITING_OVERTAKING_H

#include "base/idset.h"
#include "db/session.h"
#include "records/waiting/failure_table.h"

typedef struct relmq__dead_letter { /* what a parked message says of itself */
	amqp_bytes_t id;
	uint64_t order_hash;     /* relmq__business_key_hash() of the key within which it keeps its order; 0: none */
	int64_t written_s;       /* since 1970; -1: not known */
	int64_t dead_lettered_s; /* when the broker parked it, since 1970; -1: it has not, or that is not known */
	bool is_conflict;        /* and no replay was forced since */
} relmq__dead_letter;

/* --- the facts --------------------------------------------------------------------------------- */

typedef struct relmq__follower {
	uint64_t order_hash;
	int64_t parked_us; /* of the dead letter that it follows */
	bool is_done;
	size_t id_len;
	char id[UINT8_MAX];
} relmq__follower;

typedef struct relmq__overtaking_facts { /* zero: nothing is read yet. The members are private. */
	relmq__buf rows, followers, effects;
	bool has_effects;
	int64_t effects_after_us; /* `effects` has all that was finished after this time */
	bool effects_are_cut;     /* the search has met its bound, so no other would reach further back */
} relmq__overtaking_facts;

/** Replaces the facts by those for all dead letters of a queue. */
[[nodiscard]] relmq_code relmq__overtaking_read_queue(
    relmq__overtaking_facts *facts, relmq__db *db, const char *queue, const char *consumer, relmq__error *err);
/** Replaces the facts by those for some dead letters and keys. `ids` is a list (db/list.h) of bytes, and
 *  `order_hashes` has numbers with commas between them. Either may be empty. */
[[nodiscard]] relmq_code relmq__overtaking_read_some(relmq__overtaking_facts *facts, relmq__db *db,
    const char *consumer, const relmq__buf *ids, const relmq__buf *order_hashes, relmq__error *err);
/** Searches the inbox for what has been finished after `after_us`, as far as the bound of 100,000 rows allows. A second
 *  search always goes back to that bound, so there is no third. */
[[nodiscard]] relmq_code relmq__overtaking_search_inbox(
    relmq__overtaking_facts *facts, relmq__db *db, const char *consumer, int64_t after_us, relmq__error *err);
void relmq__overtaking_free(relmq__overtaking_facts *facts);

typedef enum relmq__overtaking_verdict {
	RELMQ__IN_ORDER,
	RELMQ__OVERTAKEN,
	RELMQ__ORDER_UNKNOWN
} relmq__overtaking_verdict;

typedef struct relmq__overtaking {
	relmq__overtaking_verdict verdict;
	bool is_unwatched;  /* only the inbox can give the verdict */
	bool needs_search;  /* the verdict is UNKNOWN only for lack of relmq__overtaking_search_inbox() */
	bool was_overtaken; /* its id is done, but perhaps by a later message with that id, and it was overtaken */
	int64_t parked_us;  /* its place in the order of its key; if that is not known, the earliest possible one */
} relmq__overtaking;

/** Does no I/O. A message without a key, or whose id is done, is in order. */
relmq__overtaking relmq__overtaking_of(const relmq__overtaking_facts *facts, const relmq__dead_letter *letter);

/** The followers that the facts have for a key. That is at most one, unless a key's messages run side by side. */
const relmq__follower *relmq__overtaking_followers(
    const relmq__overtaking_facts *facts, uint64_t order_hash, size_t *count);

/* --- watching, by consumers -------------------------------------------------------------------- */

/** Adds those of the list (db/list.h) `order_hashes` to `watched` whose key has a watched dead letter. Waits at most a
 *  second for a locked table. */
[[nodiscard]] relmq_code relmq__overtaking_find_watched(
    relmq__db *db, const char *consumer, const relmq__buf *order_hashes, relmq__idset *watched, relmq__error *err);

/** Call when a key's next message is about to run, and so its follower does not run. Marks the dead letters that the
 *  follower has overtaken, which ends their watch. A follower that is not done is forgotten. */
[[nodiscard]] relmq_code relmq__overtaking_settle_follower(
    relmq__db *db, const char *consumer, const relmq__follower *f, relmq__error *err);
/** Makes the message `id` the follower of the key's newest dead letter, if there is one. For a replay, `before_us` is
 *  its own parked_us, and otherwise 0. */
[[nodiscard]] relmq_code relmq__overtaking_follow(
    relmq__db *db, const char *consumer, uint64_t order_hash, amqp_bytes_t id, int64_t before_us, relmq__error *err);

/** Appends the row that records the place of a replay which nobody has watched. If it is in order, it is watched from
 *  then on. `rows` starts as zero. No I/O. */
void relmq__overtaking_add_unwatched(relmq__buf *rows, const char *consumer, const char *queue,
    amqp_bytes_t business_key, const relmq__dead_letter *letter, const relmq__overtaking *order);
[[nodiscard]] relmq_code relmq__overtaking_write_unwatched(relmq__db *db, const relmq__buf *rows, relmq__error *err);

#endif
