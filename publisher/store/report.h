/* publisher/store/report.h - writes the relay's state into the log every stats_interval, and into its row of
 * outbox_relay, where `relmq status` reads it, at every renewal of the lease. */
#ifndef RELMQ_PUBLISHER_STORE_REPORT_H
#define RELMQ_PUBLISHER_STORE_REPORT_H

#include "publisher/context.h"
#include "publisher/store/delayed.h"
#include "publisher/store/destinations.h"
#include "publisher/store/settler.h"
#include "publisher/store/unroutable.h"
#include "records/losses/heartbeat.h"

typedef struct relmq__relay_reporter {
	relmq_publisher_stats logged; /* the statistics at the last log line */
	relmq_publisher_stats told;   /* the statistics at the last report in outbox_relay */
	int64_t logged_ms;            /* the time of the last log line, or of the start */
	int64_t check_passwords_ms;   /* see relmq__passwords_check() */
	int64_t overtaken_us;         /* the database's clock at the last report of an overtaken row; 0: none */
	struct {                      /* a key whose old rows are sent one after another */
		uint32_t key_hash;
		int64_t since_ms, last_ms; /* its first and its last confirm, with no long gap between */
		char key[256];
	} hot;
	relmq__delayed delayed;
	relmq__heartbeat heartbeat;
	const relmq__unrouted *unrouted;
} relmq__relay_reporter;

/** Call when `row` could be sent only because its key's previous row has been confirmed, and few keys are in flight. */
void relmq__relay_report_key_waited(relmq__relay_reporter *r, const relmq__relay *relay, const relmq__row *row);
/** Logs the statistics if stats_interval has passed. */
void relmq__relay_report_log(relmq__relay_reporter *r, const relmq__relay *relay);
/** True if the broker has connected, disconnected, blocked or unblocked since the last report, or a row was overtaken.
 * Without a new report, `relmq status` would say that a relay that has just started has no broker. */
bool relmq__relay_report_outdated(const relmq__relay_reporter *r, const relmq__relay *relay);
/** Reads the backlog's age and the database's clock, and writes the report to outbox_relay. */
[[nodiscard]] relmq_code relmq__relay_report_save(relmq__relay_reporter *r, relmq__relay *relay, relmq__db *db,
    const relmq__destinations *destinations, const relmq__settler *settler, relmq__error *err);
/** Writes the heartbeat. `interval_ms` 0: the relay stops. */
[[nodiscard]] relmq_code relmq__relay_report_beat(
    relmq__relay_reporter *r, relmq__db *db, int64_t interval_ms, relmq__error *err);

#endif
