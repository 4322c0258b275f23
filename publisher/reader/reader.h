/* publisher/reader/reader.h - the thread that moves the rows of adopted tables into message_outbox. It has a session
 * only while a table is adopted by reading. */
#ifndef RELMQ_PUBLISHER_READER_READER_H
#define RELMQ_PUBLISHER_READER_READER_H

#include <stdatomic.h>

#include "base/queue.h"
#include "db/session.h"

typedef struct relmq__reader {
	const relmq__settings *settings;
	const atomic_bool *stop;
	relmq__queue *wake; /* only wakes the reader; holds no item */
	atomic_bool needed;
} relmq__reader;

/** The reader thread, which must block all signals. After `stop` and a wake-up, it finishes its transaction and
 *  ends. */
void *relmq__reader_main(void *reader);
/** Asks on another thread's session whether a table is adopted, and wakes the reader. Only an outage is a failure. */
[[nodiscard]] relmq_code relmq__reader_look(relmq__reader *r, relmq__db *db, relmq__error *err);

#endif
