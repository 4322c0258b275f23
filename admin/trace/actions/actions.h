/* admin/trace/actions/actions.h - any action in three steps: preview, begin, run. Prints nothing. For any thread.
 *
 * A run has exactly the messages of its preview, or is refused: see records/actions/selection.h.
 * Actions on one queue, on the outbox, or on one kind of saga run one after the other, also across processes. Only
 * a pause and its end do not wait.
 *
 * RELMQ_EINVAL: the request is wrong, or nothing matches; the text is for the person who asked. */
#ifndef RELMQ_ADMIN_TRACE_ACTIONS_ACTIONS_H
#define RELMQ_ADMIN_TRACE_ACTIONS_ACTIONS_H

#include "dlx/operate/operate.h"

typedef struct relmq__action_run relmq__action_run;

/** Finds what the action would change, and changes nothing. Blocks as relmq__catalog_browse() does. */
[[nodiscard]] relmq_code relmq__action_preview(
    relmq__catalog *c, relmq__db *db, const relmq__action *a, relmq__preview *out, relmq__error *err);

/** Opens a session, and writes the action's row. `*run` is NULL if an action with this token has begun already, and
 *  `*id` is then that action's. Otherwise call relmq__action_finish(); `a` and `s` must live until it returns.
 *  @retval RELMQ_ESCHEMA message_action cannot be written, and nothing is done without a record */
[[nodiscard]] relmq_code relmq__action_begin(relmq__catalog *c, const relmq__settings *s, const relmq__action *a,
    uint64_t *id, relmq__action_run **out, relmq__error *err);

/** Does the work and frees `run`. May take hours; relmq__catalog_stop() ends it. Progress and outcome go into the
 *  record: see relmq__actions_read(). */
void relmq__action_finish(relmq__action_run *run);

/** Does the action send something that may fail again? */
static inline bool relmq__action_sends(relmq__action_kind kind)
{
	return kind != RELMQ__ACT_DROP && kind != RELMQ__ACT_PARK && kind != RELMQ__ACT_SKIP && kind < RELMQ__ACT_PAUSE;
}

/** For the finished actions, fills `since` with what became of their messages, and stores each outcome that is final.
 *  Stops after about a second. */
void relmq__actions_read_results(relmq__db *db, const relmq__settings *s, relmq__seen_action *actions, size_t count);
/** Stores the outcomes of the last week's newest actions, before the inbox forgets them. Also stops after about a
 *  second. `clock_us` is the database's time. */
void relmq__actions_follow(relmq__db *db, const relmq__settings *s, int64_t clock_us);

#endif
