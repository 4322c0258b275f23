/* records/actions/selection.h - binds the run of an action to its preview, across processes and without stored state.
 *
 * Preview and run make the same search, and offer each message to a selection. The preview's selection becomes a short
 * text: first how many messages, then a checksum of their handles and ids, the highest row id, and the newest row of
 * message_action.
 *
 * The run's selection passes over later rows and over messages that other actions have touched since, takes as many as
 * were shown, and compares the checksum. So a run has exactly the messages of its preview, or is refused. */
#ifndef RELMQ_RECORDS_ACTIONS_SELECTION_H
#define RELMQ_RECORDS_ACTIONS_SELECTION_H

#include "base/idset.h"
#include "db/session.h"
#include "records/actions/action.h"

constexpr uint64_t RELMQ__NO_ROW = UINT64_C(1) << 63; /* set in a handle that is no row id */

enum { RELMQ__SELECTION_MAX = 1'000'000 }; /* messages of one action */

typedef struct relmq__chosen {
	uint64_t handle, size;
	uint64_t born_us; /* when the row of message_parked was created: see db/list.h */
} relmq__chosen;

typedef struct relmq__selection {
	relmq__preview *preview; /* the preview that the search fills; NULL while the action itself runs */
	struct {
		uint64_t count, sum, last_row, last_touch;
	} found, shown;
	relmq__idset touched; /* hashes of the ids that other actions have touched since the preview */
	relmq__buf chosen;    /* of a run: `found.count` times relmq__chosen */
} relmq__selection;

/** The id of the newest row of message_action that lists a message of `subject`; 0: none, or the table is missing. */
[[nodiscard]] relmq_code relmq__selection_last_touch(
    relmq__db *db, const char *subject, uint64_t *last_touch, relmq__error *err);

/** Call before the search: with `preview` for a preview, or for a run with the preview's selection as `text`. Free `f`
 *  also after a failure. */
[[nodiscard]] relmq_code relmq__selection_open(relmq__selection *f, relmq__db *db, const char *subject,
    relmq__preview *preview, const char *text, relmq__error *err);
/** Offers a message to the selection; preview and run must offer in the same order. `line` describes the message in a
 *  preview. True: the message is chosen. */
bool relmq__selection_offer(relmq__selection *f, relmq__chosen c, const char *msg_id, const char *line);
/** Ends the search. RELMQ_EINVAL: a preview has found nothing, or a run other messages than its preview. */
[[nodiscard]] relmq_code relmq__selection_close(relmq__selection *f, relmq__error *err);
void relmq__selection_free(relmq__selection *f);

/** Appends each filter of the action in words, such as ` with the key "44"`, for its preview and its record. */
void relmq__selection_describe(relmq__buf *out, const relmq__action *a);

#endif
