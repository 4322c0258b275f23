/* publisher/context.h - what the threads of a relay share. */
#ifndef RELMQ_PUBLISHER_CONTEXT_H
#define RELMQ_PUBLISHER_CONTEXT_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/clock.h"
#include "base/queue.h"
#include "db/doorbell.h"
#include "publisher/failures.h"
#include "publisher/lease.h"
#include "publisher/reader/reader.h"
#include "publisher/row.h"
#include "publisher/stats.h"
#include "settings/settings.h"

/* Rows that may be in flight at once, in windows. */
enum {
	RELMQ__READ_AHEAD = 2,  /* windows for destinations that answer in time: one sent, one read ahead */
	RELMQ__WINDOWS_MAX = 16 /* windows in all, with the rows of slow destinations */
};

typedef struct relmq__relay {
	const relmq__settings *settings;
	relmq__queue *to_wire;           /* relmq__row *, store -> wire */
	relmq__queue *to_store;          /* an address in relmq__row.news, wire -> store */
	_Atomic(relmq__queue *) to_wake; /* to_store once that queue exists, for relmq__relay_stop() */
	relmq__lease lease;              /* only the store thread uses it, except for stop_ms */
	atomic_bool stop;                /* the relay is asked to finish the rows in flight and return */
	atomic_bool is_admitted;         /* the relay has compared its virtual host, and was not refused */
	atomic_bool wire_up;             /* false: no broker, so no row is handed out */
	atomic_bool wire_quit;           /* tells the wire thread to give back its rows and end */
	/* Rises when the rows that the store thread has chosen so far must be chosen again: the wire thread has given
	 * back a row that must go first, or has news that changes their connection. Such rows come back unsent. */
	_Atomic uint32_t recalls;
	_Atomic size_t slow_rows, slow_bytes; /* in flight to slow destinations */
	relmq__doorbell doorbell;
	relmq__reader reader;
	relmq__relay_stats stats;
	relmq__relay_failures failures;
} relmq__relay;

/** True: the wire thread gives the row back unsent, and the store thread chooses again. The lease is checked here too,
 *  because the store thread may hang. */
static inline bool relmq__row_is_stale(const relmq__relay *r, const relmq__row *chosen)
{
	return atomic_load(&r->stop) || chosen->recalls != atomic_load(&r->recalls) ||
	    relmq__now_ms() >= atomic_load(&r->lease.stop_ms);
}

/* The wire thread: to RabbitMQ, or without a broker to message_deferred. */
void *relmq__wire_main(void *relay);
void *relmq__table_wire_main(void *relay);
/** The store thread is the caller. Runs until the relay stops, then ends and joins the thread `wire`. */
[[nodiscard]] relmq_code relmq__store_run(relmq__relay *r, pthread_t wire, relmq__error *err);

#endif
