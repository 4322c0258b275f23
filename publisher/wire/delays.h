/* publisher/wire/delays.h - decides what it means when the broker returns a message that has the header x-delay. See
 * mq/delayed.h. Only the wire thread calls this. */
#ifndef RELMQ_PUBLISHER_WIRE_DELAYS_H
#define RELMQ_PUBLISHER_WIRE_DELAYS_H

#include "mq/delayed.h"
#include "publisher/row.h"

enum { RELMQ__DELAYING_EXCHANGES = 32 };

/** The broker's latest answers; starts as zeros. */
typedef struct relmq__delays {
	struct relmq__delaying_answer {
		uint64_t exchange; /* relmq__exchange_hash(); 0: the entry is free */
		relmq__delaying delaying;
		int64_t asked_ms;
	} answers[RELMQ__DELAYING_EXCHANGES];
} relmq__delays;

/** Changes a row's outcome if it is such a return: to CONFIRMED if the exchange has kept the message, and to a
 *  permanent refusal if it may have. To ask the broker at `hosts`, it opens a connection, and so blocks like
 *  relmq__conn_open(), for each exchange once in 10 s, or each second until it has an answer. */
void relmq__delays_judge(relmq__delays *d, const relmq__settings *s, const relmq__hosts *hosts, relmq__row *row);

#endif
