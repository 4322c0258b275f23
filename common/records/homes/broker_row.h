/* records/homes/broker_row.h - the one row of relmq_broker, which says where the outbox's messages go. All relays must
 * agree on that, or a key's messages would wait in two places and overtake each other.
 *
 * The first relay with RabbitMQ changes the row to "rabbitmq" before it takes a shard, once RabbitMQ has all
 * recorded queues and bindings. Each append reads the row under a shared lock, so no append commits after that change.
 * Only `relmq setup` changes the row back. */
#ifndef RELMQ_RECORDS_HOMES_BROKER_ROW_H
#define RELMQ_RECORDS_HOMES_BROKER_ROW_H

#include "db/session.h"

#define RELMQ__BROKER_ROW_SHARED "SELECT broker = 'none' FROM relmq_broker WHERE id = 1 LOCK IN SHARE MODE"

typedef struct relmq__broker_row {
	bool unreadable; /* after a failure: the table is missing, or the account may not read it */
	bool chosen;     /* false: there is no row, and no relay has ever run */
	int broker;      /* relmq__broker; RabbitMQ unless the row says otherwise */
} relmq__broker_row;

/** Reads relmq_broker with one statement, which takes no lock. */
[[nodiscard]] relmq_code relmq__broker_row_read(relmq__db *db, relmq__broker_row *out, relmq__error *err);
/** Asks relmq_broker alone, for an account without the right to outbox_lease. So it misses a relay before 0.4.0. */
[[nodiscard]] relmq_code relmq__broker_row_read_alone(relmq__db *db, relmq__broker_row *out, relmq__error *err);
/** Writes `broker` if none is chosen yet, and reads the row under a shared lock. */
[[nodiscard]] relmq_code relmq__broker_row_offer(relmq__db *db, int broker, relmq__broker_row *out, relmq__error *err);
/** For tables that were emptied: writes "none" if the row is missing, even though a relay has run. */
[[nodiscard]] relmq_code relmq__broker_row_refill(relmq__db *db, relmq__error *err);
/** In a transaction: reads the row of relmq_broker, waits for the appends in flight, and keeps new appends waiting. */
[[nodiscard]] relmq_code relmq__broker_row_lock(relmq__db *db, relmq__broker_row *out, relmq__error *err);
/** Writes relmq_broker. Waits for the appends in flight; inside a transaction, also keeps new appends waiting. */
[[nodiscard]] relmq_code relmq__broker_row_set(relmq__db *db, int broker, relmq__error *err);

enum { RELMQ__AWAITED_SIZE = 256 };
#define RELMQ__AWAITED_REMEDY \
	"run `relmq setup` for RabbitMQ with the configuration of each, or retire a queue whose service is gone"

/** Names the first queues that keep the outbox from changing to RabbitMQ: no set-up or consumer has found them in
 *  `vhost`, or their bindings may be missing. Those queues would miss events without an error, because an event counts
 *  as sent when any queue has it. `out` is empty if no queue is awaited, or the outbox uses RabbitMQ. */
[[nodiscard]] relmq_code relmq__broker_row_awaited(
    relmq__db *db, const char *vhost, char out[RELMQ__AWAITED_SIZE], relmq__error *err);

/** For a process with "broker": "none", before it writes messages: records "none" in relmq_broker unless a broker is
 *  chosen already.
 *  @retval RELMQ_ECONFIG the outbox uses RabbitMQ, or the table is unreadable; the text says what to do */
[[nodiscard]] relmq_code relmq__broker_row_require_none(relmq__db *db, relmq__error *err);
/** Fails with RELMQ_ECONFIG: the configuration says "broker": "none", but the outbox uses RabbitMQ. */
relmq_code relmq__broker_row_differs(relmq__error *err);

#endif
