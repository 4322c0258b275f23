/* db/doorbell.h - a thread that follows the binary log, and tells its owner when a table is worth a look. The log
 * supplies no row, so a wrong or missing ring costs only time.
 *
 * The owner writes to the table's database regularly, and adds 1 to `unseen_renewals` before each such renewal. The log
 * is trusted only while it shows them, which covers a filtered log, a dead connection and a reader that is stuck. */
#ifndef RELMQ_DB_DOORBELL_H
#define RELMQ_DB_DOORBELL_H

#include <stdatomic.h>

#include "base/queue.h"
#include "db/session.h"
#include "settings/values.h"

/* A ring is the sum of what has happened since the last one was taken: MAYBE once, and each insert. */
enum { RELMQ__RING_MAYBE = 1, RELMQ__RING_INSERT = 2 };

typedef struct relmq__doorbell { /* the owner sets the first five members */
	const relmq__mysql_settings *mysql;
	const char *table;
	relmq__queue *owner; /* is woken by a ring */
	relmq__queue *wake;  /* of the thread; holds no item; NULL: the doorbell is off */
	_Atomic int socket;  /* -1, or a copy of the reader's, closed by the thread that takes it out */
	_Atomic unsigned ring, unseen_renewals;
	_Atomic unsigned sessions; /* that the owner has opened */
	_Atomic size_t server;     /* of the last one */
} relmq__doorbell;

/** Whether a doorbell could read the log of this session's server. The session can then only be closed. */
RELMQ_CHECK relmq_code relmq__doorbell_try(relmq__db *db, relmq_error *err);
/** The thread, which must block all signals. It connects after the first move. */
void *relmq__doorbell_main(void *doorbell);
/** Call for each new session of the owner, with its hosts.at. SIZE_MAX ends the thread: at once, unless it is
 *  connecting. */
void relmq__doorbell_move(relmq__doorbell *d, size_t server);
/** False: the doorbell is off or not trusted, and always rings with MAYBE. */
bool relmq__doorbell_works(const relmq__doorbell *d);
unsigned relmq__doorbell_ring(relmq__doorbell *d, bool take);

#endif
