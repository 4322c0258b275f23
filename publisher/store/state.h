/* publisher/store/state.h - what the store thread knows. No other thread reads it. */
#ifndef RELMQ_PUBLISHER_STORE_STATE_H
#define RELMQ_PUBLISHER_STORE_STATE_H

#include "base/outage.h"
#include "needs/check.h"
#include "publisher/context.h"
#include "publisher/scan/schedule.h"
#include "publisher/scan/state.h"
#include "publisher/store/purge.h"
#include "publisher/store/report.h"
#include "publisher/store/settler.h"

typedef struct relmq__store {
	relmq__relay *relay;
	const relmq__publisher_settings *settings;
	relmq__mysql_settings mysql; /* with time-outs below the lease */
	relmq__db db;
	relmq__scan scan;
	relmq__schedule schedule;
	relmq__relay_reporter report;
	relmq__purge purge;
	relmq__outage outage;
	relmq__backoff conflicts; /* counts the failures in a row that have kept the session */
	int64_t retry_at_ms;      /* the end of the pause after a failure; no statement runs before it */
	relmq__settler settler;
	relmq__unrouted unrouted;
	relmq__needs needs;
	bool is_confirmed;  /* the file suits the database: see records/homes/upgrade.h */
	size_t outstanding; /* rows handed out and not yet settled */
	size_t with_wire;   /* outstanding rows that the wire thread still has */
	size_t unsignalled; /* rows for which the wire thread has not been woken */
	bool idle;
	bool lost;          /* the session has ended in an outage, and is not replaced yet */
	int64_t stop_by_ms; /* the deadline of the shutdown; 0: not stopping */
} relmq__store;

#endif
