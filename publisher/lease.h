/* publisher/lease.h - which shards are this relay's, and until when.
 *
 * A relay registers in outbox_relay and takes its share of the 16 shards, expired leases only. Expiry is written and
 * compared by the database's clock; the process clock only makes the relay stop earlier. Knows nothing of rows and
 * nothing of AMQP. */
#ifndef RELMQ_PUBLISHER_LEASE_H
#define RELMQ_PUBLISHER_LEASE_H

#include <stdatomic.h>

#include "db/session.h"
#include "publisher/emptied.h"
#include "publisher/owner.h"
#include "records/homes/broker_row.h"
#include "settings/settings.h"

typedef struct relmq__lease_shard {
	bool held;
	bool draining;           /* the relay has more than its share: no new rows; released when in_flight is 0 */
	uint64_t epoch;          /* raised by the database at every change of owner           */
	uint64_t previous_epoch; /* this relay's previous epoch, if no other owner came between; else 0 */
	size_t in_flight;        /* rows handed out and not settled                           */
} relmq__lease_shard;

typedef struct relmq__lease {
	char owner[RELMQ__OWNER_SIZE]; /* this relay's name (owner.h), new at each start */
	int64_t lease_ms;
	bool without_broker; /* the relay appends to message_deferred; set by relay.c, like the next two */
	const relmq__settings *settings;
	const char *vhost;                 /* NULL: the configuration has no broker */
	char awaited[RELMQ__AWAITED_SIZE]; /* the queues for which the change to RabbitMQ waits */
	bool turns;                        /* the relay must begin anew, with `without_broker` inverted */
	bool has_compared_vhost;
	bool must_record_vhost; /* the relay sends nothing until it has reached its virtual host, and recorded it */
	relmq__emptied emptied;
	relmq__lease_shard shards[RELMQ__SHARDS];
	unsigned held_count;
	unsigned relays;            /* live relays, including this relay */
	bool waiting;               /* the relay owns no shard and has logged that */
	int64_t no_broker_since_ms; /* since when the relay cannot reach its broker; 0: it can */
	bool makes_way;          /* leaves all shards to relays that reach their broker, and does not count as live */
	int64_t next_tick_ms;    /* when relmq__lease_tick() is due         */
	_Atomic int64_t stop_ms; /* the wire thread publishes nothing after this moment */
} relmq__lease;

void relmq__lease_init(relmq__lease *l, int64_t lease_ms);
/** Takes the epochs of this relay's leases as a scan has read them. If all are gone, the next tick comes early. */
void relmq__lease_note_scan(relmq__lease *l, const uint64_t epochs[RELMQ__SHARDS]);
/** Call whenever the relay may have gained or lost its broker. */
void relmq__lease_note_broker(relmq__lease *l, bool up);
/** Renew, count the live relays, claim or drain towards the fair share. A few short
 *  transactions. With a claim, a relay with RabbitMQ makes that the outbox's broker: see records/homes/broker_row.h.
 *  @retval RELMQ_ECONFIG the outbox has another broker or virtual host than this relay; or `turns` was set */
[[nodiscard]] relmq_code relmq__lease_tick(relmq__lease *l, relmq__db *db, relmq__error *err);
/** Stores this relay's report in its row of outbox_relay. */
[[nodiscard]] relmq_code relmq__lease_write_report(
    const relmq__lease *l, relmq__db *db, const relmq__buf *json, relmq__error *err);
/** Releases all shards, so that another relay need not wait for the expiry. */
[[nodiscard]] relmq_code relmq__lease_release_all(relmq__lease *l, relmq__db *db, relmq__error *err);
/** The settings for a relay's database session, with time-outs that end a hung session well before the lease ends.
 *  Borrows the texts of `s`. */
relmq__mysql_settings relmq__lease_bound_session(const relmq__settings *s, unsigned lock_wait_s);
/** The epoch under which a row read under `epoch` may be settled now. */
uint64_t relmq__lease_epoch(const relmq__lease *l, unsigned shard, uint64_t epoch);

#endif
