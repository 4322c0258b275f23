/* dlx/table/row_replay.h - sends marked rows of message_parked back to their queues: lease for a minute, publish,
 * confirm, mark. After a crash between these steps the message is sent again with the same id. One thread. */
#ifndef RELMQ_DLX_TABLE_ROW_REPLAY_H
#define RELMQ_DLX_TABLE_ROW_REPLAY_H

#include "base/outage.h"
#include "dlx/parking/resend.h"
#include "dlx/table/parked_table.h"
#include "dlx/table/placeholder.h"

typedef struct relmq__row_replay {
	/* set by the caller */
	const relmq__settings *settings;
	const volatile sig_atomic_t *stop;
	relmq__parked_table *table;
	relmq__outage outage; /* of the broker or a work queue */
	/* private */
	relmq__resend out;
	int64_t sending_ms;
	volatile sig_atomic_t give_up;            /* ends the wait for the messages in flight */
	const relmq__parked_row *sending;         /* the leased rows; the resend's tag is an index */
	relmq__row_name arrived[RELMQ__TAKE_MAX]; /* rows that are confirmed and not yet marked */
	size_t arrived_count;
	relmq__placeholder placeholders[RELMQ__TAKE_MAX];   /* of the leased rows */
	relmq__placeholder arrived_places[RELMQ__TAKE_MAX]; /* of the confirmed rows */
	uint64_t replayed, logged;
} relmq__row_replay;

/** Replays all due rows. If a message is refused or blocked, or the outbox uses another broker, that is logged and
 *  the row is due again in a minute. Fails when the database fails. */
[[nodiscard]] relmq_code relmq__row_replay_run(relmq__row_replay *r, relmq__error *err);

#endif
