/* records/homes/upgrade.h - keeps an upgrade from giving waiting messages a new meaning.
 *
 * Before 0.8.0, a file without the key `defaults` had other values for five keys. So on a database of such a release,
 * a file must have that key. A daemon that has run with it records so for its own part: a consumer for its queues, a
 * relay for the outbox. From then on that part needs no key. Setup records nothing, because it sees only one of a
 * database's files. `err` is required everywhere. */
#ifndef RELMQ_RECORDS_HOMES_UPGRADE_H
#define RELMQ_RECORDS_HOMES_UPGRADE_H

#include "db/session.h"

/** For a daemon's start. `queues` is SQL: the names of a consumer's queues, with commas between them; NULL for a relay.
 *  A file is confirmed if one of its queues is, and no other has had a consumer. So a confirmed file may get new
 *  queues. If `*must_record` is set, call relmq__upgrade_record(), which marks the queues that have their rows.
 *  @retval RELMQ_ECONFIG with RELMQ_F_FATAL: the file has not confirmed today's defaults */
[[nodiscard]] relmq_code relmq__upgrade_check(
    relmq__db *db, const relmq__settings *s, const char *queues, bool *must_record, relmq__error *err);
[[nodiscard]] relmq_code relmq__upgrade_record(relmq__db *db, const char *queues, relmq__error *err);

/** For a daemon's start, if `*must_record` is set, because `relmq migrate` and a DBA's script pass no check of setup.
 *  Both fail with RELMQ_F_FATAL while a consumer before 0.7.0 runs. The relay's also fails for such a relay, and for a
 *  row that only a relay of 0.7.0 can finish. It reads all unsent rows until a relay has recorded its confirmation. */
[[nodiscard]] relmq_code relmq__upgrade_check_consumer(relmq__db *db, relmq__error *err);
[[nodiscard]] relmq_code relmq__upgrade_check_relay(relmq__db *db, relmq__error *err);

/** For setup, before it changes anything, on tables of any age. Checks the file as its consumer would, or without
 *  queues as its relay would. Also fails where relmq__upgrade_check_relay() does. */
[[nodiscard]] relmq_code relmq__upgrade_check_setup(relmq__db *db, const relmq__settings *s, relmq__error *err);

#endif
