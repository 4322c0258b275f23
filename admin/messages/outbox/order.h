/* admin/messages/outbox/order.h - whether an abandoned row can still go before the later rows of its key.
 *
 * The relay records nothing for this. Without keep_sent, all that a sent row leaves is a gap among the ids. So a row
 * counts as not overtaken only if every later id is still in the outbox, or sent rows have been kept since its time. */
#ifndef RELMQ_ADMIN_MESSAGES_OUTBOX_ORDER_H
#define RELMQ_ADMIN_MESSAGES_OUTBOX_ORDER_H

#include "db/session.h"
#include "records/actions/action.h"
#include "settings/settings.h"

enum { RELMQ__CHANGE_ROWS = 500 }; /* that are judged, and changed, together */

typedef enum relmq__row_order {
	RELMQ__ROW_IN_ORDER, /* also a row that has no key, or is not abandoned */
	RELMQ__ROW_OVERTAKEN,
	RELMQ__ROW_MAY_BE_OVERTAKEN,
	RELMQ__ROW_RACES, /* a relay may be sending a later row now */
	RELMQ__ROW_ORDERS
} relmq__row_order;

typedef struct relmq__judged_row {
	uint64_t id;
	uint32_t key_hash;
	relmq__row_order order;
	uint64_t failed_id; /* a later FAILED row of the key, which would go first unless it becomes PENDING; or 0 */
} relmq__judged_row;

typedef struct relmq__order_judge {
	/* Set by the owner; the rest starts as zero. */
	relmq__db *db;
	const relmq__settings *settings;
	relmq__action_kind kind;
	bool out_of_order; /* a person has allowed any order, so no row is judged */

	relmq__judged_row rows[RELMQ__CHANGE_ROWS]; /* the abandoned rows with a key that were judged last, by id */
	size_t count;
	uint64_t known_from, known_to; /* all such rows with these ids are in `rows` */
} relmq__order_judge;

/** Judges these rows now, at most RELMQ__CHANGE_ROWS. */
[[nodiscard]] relmq_code relmq__order_judge_rows(
    relmq__order_judge *j, const uint64_t *ids, size_t count, relmq__error *err);
/** The result for one of those rows; NULL: it needed no judgement. */
const relmq__judged_row *relmq__order_find(const relmq__order_judge *j, uint64_t id);
/** For a walk in the order of the ids: judges the next abandoned rows together with this one, and keeps the results.
 *  `status` is the text of the row's column. */
[[nodiscard]] relmq_code relmq__order_of(
    relmq__order_judge *j, uint64_t id, const char *status, relmq__row_order *order, relmq__error *err);

/** Why a row stays abandoned, and what to check. */
const char *relmq__order_text(relmq__row_order order);

#endif
