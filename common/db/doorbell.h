/* db/doorbell.h - a thread that follows the binary log, and tells its owner when a table is worth a scan. The log
 * supplies no row, so a wrong or missing ring costs only time.
 *
 * The owner writes to the table's database regularly, and adds 1 to `unseen_renewals` before each such renewal. The log
 * is trusted only while it shows those writes, which detects a filtered log, a dead connection and a reader that is
 * stuck. */
#ifndef RELMQ_DB_DOORBELL_H
#define RELMQ_DB_DOORBELL_H

#include <stdatomic.h>

#include "base/queue.h"
#include "db/session.h"
#include "settings/values.h"

/* A ring sums up the events since the owner last took it: bit 0 is MAYBE, and each insert adds RELMQ__RING_INSERT. */
enum { RELMQ__RING_MAYBE = 1, RELMQ__RING_INSERT = 2 };

typedef struct relmq__doorbell { /* the owner sets the first five members */
	const relmq__mysql_settings *mysql;
	const char *table;
	relmq__queue *owner; /* a ring wakes this queue */
	relmq__queue *wake;  /* wakes the doorbell's thread, and holds no item; NULL: the doorbell is off */
	_Atomic int socket;  /* a dup() of the log reader's socket, or -1; whoever swaps in -1 closes it */
	_Atomic unsigned ring, unseen_renewals;
	_Atomic unsigned sessions; /* how many sessions the owner has opened */
	_Atomic size_t server;     /* the index of the server of the owner's newest session */
} relmq__doorbell;

/** Whether a doorbell could read the log of this session's server. The session can then only be closed. */
[[nodiscard]] relmq_code relmq__doorbell_try(relmq__db *db, relmq__error *err);
/** The doorbell's thread, which must block all signals. It connects after the first relmq__doorbell_move(). */
void *relmq__doorbell_main(void *doorbell);
/** Points the doorbell at a server. Call for each new session of the owner, with that session's hosts.at. SIZE_MAX ends
 *  the doorbell's thread: at once, unless the thread is connecting. */
void relmq__doorbell_move(relmq__doorbell *d, size_t server);
/** False: the doorbell is off or not trusted, and always rings with MAYBE. */
bool relmq__doorbell_works(const relmq__doorbell *d);
unsigned relmq__doorbell_ring(relmq__doorbell *d, bool take);

#endif
