/* publisher/scan/scan.h - a scan finds the rows that may be sent now by one statement, and reads their contents
 * by a second. Tracks the ids and keys in flight, so that none is handed out twice. Knows no AMQP connection. */
#ifndef RELMQ_PUBLISHER_SCAN_SCAN_H
#define RELMQ_PUBLISHER_SCAN_SCAN_H

#include "publisher/scan/state.h"

typedef void (*relmq__hand_out_fn)(void *arg, relmq__row *row);

bool relmq__scan_init(relmq__scan *s, const relmq__publisher_settings *settings);
void relmq__scan_free(relmq__scan *s);

/** Finds at most `want` rows in `shards` (a bit each) and hands each to `fn`, which takes the row. Stops at `room`
 *  bytes of payload, but the first row and the first large row always go. A row that AMQP cannot carry is handed out
 *  with outcome REFUSED and item.reason filled. `*moved` counts the rows that were handed out, read ahead, newly held
 *  for their destination, or released from such a hold. */
[[nodiscard]] relmq_code relmq__scan_run(relmq__scan *s, relmq__db *db, relmq__lease *lease, uint32_t shards,
    size_t want, size_t room, relmq__hand_out_fn fn, void *arg, size_t *moved, relmq__error *err);
/** Must follow each relmq__scan_run(), whose result is `code`. That function has kept the due SCHEDULED rows back. This
 *  one takes them (take.c), hands each taken row to `fn`, and forgets the others. */
[[nodiscard]] relmq_code relmq__scan_finish(relmq__scan *s, relmq__db *db, relmq__lease *lease, relmq_code code,
    relmq__hand_out_fn fn, void *arg, relmq__error *err);
/** Shards in which a row waited for its key and a key has come free: they are worth a scan at once. */
static inline uint32_t relmq__scan_freed_shards(const relmq__scan *s)
{
	return s->waiting & s->freed;
}

/** `row` is confirmed. Returns the next row of its key, if that was read ahead and may be sent now, `pipelined` or
 * alone. The key stays reserved until the caller frees it. */
relmq__row *relmq__scan_next_of_key(relmq__scan *s, relmq__lease *lease, const relmq__row *row, bool pipelined);
/** Frees the key after an outcome, so that later rows may be sent unless `row` is FAILED now. Drops the key's
 * followers: the next scan decides which row is next. */
void relmq__scan_free_key(relmq__scan *s, const relmq__row *row);
/** For a sent row that another session has locked: the id stays reserved, but the row no longer takes room or keeps its
 *  shard from being released. */
void relmq__scan_set_aside(relmq__scan *s, relmq__lease *lease, const relmq__row *row);
/** Releases the row's id and room once its outcome is committed or unknown, so a scan may find the row again. */
void relmq__scan_forget(relmq__scan *s, relmq__lease *lease, const relmq__row *row);

#endif
