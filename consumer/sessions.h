/* consumer/sessions.h - how a consumer's threads get along when the database allows fewer sessions than they
 * want.
 *
 * New keys go to workers that have a session, so mostly the others just wait. But a thread without a session may have
 * work: a worker that lost its session, the key scheduler, a handler's step. That thread asks, and a thread with a
 * session closes it: an idle one at once, a busy one after its turn. No delivery changes its worker, so each key stays
 * in order. Opens and closes nothing itself. */
#ifndef RELMQ_CONSUMER_SESSIONS_H
#define RELMQ_CONSUMER_SESSIONS_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

typedef struct relmq__sessions {            /* zero at first; any thread; a time of 0 means never */
	_Atomic int64_t wanted_ms;          /* since when a request is open */
	_Atomic int64_t asked_ms, given_ms; /* the last request, and the last answer */
} relmq__sessions;

typedef struct relmq__seat { /* one thread's part; zero at first */
	int64_t opened_ms;
	int64_t refused_ms; /* 0: the thread does not wait for the server's limit */
} relmq__seat;

/** A thread that has work was refused because of the server's limit. */
void relmq__sessions_ask(relmq__sessions *all, int64_t now_ms);
/** Has a thread given its session up lately? Then a refusal is no outage, even if no worker has a session. */
bool relmq__sessions_in_turns(const relmq__sessions *all, int64_t now_ms);

/** The time until the thread may try to open its session; 0: now. */
int64_t relmq__seat_wait_ms(const relmq__seat *seat, const relmq__sessions *all, bool has_work, int64_t now_ms);
void relmq__seat_opened(relmq__seat *seat, relmq__sessions *all, int64_t now_ms);
/** The server's limit has refused the thread. */
void relmq__seat_refused(relmq__seat *seat, relmq__sessions *all, bool has_work, int64_t now_ms);
/** Call outside a transaction. True: close the session now. Only one thread is told so for a request. */
bool relmq__seat_gives_way(relmq__seat *seat, relmq__sessions *all, bool has_work, int64_t now_ms);

#endif
