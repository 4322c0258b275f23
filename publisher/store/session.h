/* publisher/store/session.h - the store thread's database session, and the pause after a failure. */
#ifndef RELMQ_PUBLISHER_STORE_SESSION_H
#define RELMQ_PUBLISHER_STORE_SESSION_H

#include "publisher/store/state.h"

/** Derives the time-outs from the lease. Does not connect. */
void relmq__store_init_session(relmq__store *s);
/** Connects, checks the schema, and makes the renewal of the leases due. */
[[nodiscard]] relmq_code relmq__store_open_session(relmq__store *s, relmq__error *err);
/** Call after a failure: sets `retry_at_ms`, and may close the session. */
void relmq__store_recover(relmq__store *s, const relmq__error *err);
/** Call after a turn without a failure: ends an outage, and makes the pauses short again. */
void relmq__store_note_success(relmq__store *s);

#endif
