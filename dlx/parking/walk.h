/* dlx/parking/walk.h - goes once through the parked messages of a queue, and asks a function whether to keep, replay
 * or drop each. Every command that reads parked messages is such a walk. One thread. Knows no database.
 *
 * A walk takes as many messages as were parked at its start, and passes over those that it has replayed itself and that
 * have failed again. Kept messages keep their place.
 * After a crash a message is parked, or at the place where it was sent or saved, or (before the ack) in both places
 * under one id. No message is lost.
 *
 * A walk may take hours. The broker closes a channel that holds messages too long (consumer_timeout), so the walk
 * gives its messages back every few minutes and then continues. */
#ifndef RELMQ_DLX_PARKING_WALK_H
#define RELMQ_DLX_PARKING_WALK_H

#include <signal.h>

#include "dlx/parking/limit.h"
#include "dlx/parking/target.h"
#include "settings/settings.h"

typedef enum relmq__decision {
	RELMQ__KEEP,   /* the message stays parked */
	RELMQ__REPLAY, /* sent to `to` with the same id and reset counters; acked after the confirm */
	RELMQ__DROP,   /* acked as soon as save() has returned */
	RELMQ__ENOUGH  /* this message and all later ones stay; the walk ends */
} relmq__decision;

typedef struct relmq__walk {
	const relmq__rabbitmq_settings *settings;
	const char *queue; /* the work queue */
	/** Called once for each message, and may change it before a replay. `what` points into the message. */
	relmq__decision (*decide)(void *arg, relmq__msg *msg, const relmq__parked *what);
	/** Makes durable what decide() has written about dropped messages. May be NULL. After a failure these
	 *  messages stay parked and the walk ends. */
	relmq_code (*save)(void *arg, relmq__error *err);
	/** The broker has confirmed a replayed message. May be NULL. */
	void (*arrived)(void *arg, const relmq__msg *msg);
	/** Called between two messages, and several times a second during a wait. May be NULL. */
	void (*meanwhile)(void *arg);
	void *arg;
	relmq__target to;                  /* where replays go; zero: to the work queue */
	int64_t rate;                      /* replays a second; 0: no limit    */
	const volatile sig_atomic_t *stop; /* when true, the walk ends cleanly and soon; may be NULL */
	relmq__limit limit;
	uint64_t row;       /* during decide(): the id of the message's row in message_parked; 0: it is in the queue */
	uint64_t parked_us; /* during decide(): that row's parked_at, since 1970; 0: the message is in the queue */
	int64_t run;        /* private: marks the messages that this walk has replayed; 0: there are none */
	/* Results so far. They are never cleared, so several walks add up. */
	uint64_t there, seen, replayed, dropped;
	uint64_t refused; /* by the destination; these messages stay parked */
	bool shared;      /* another reader may have held messages that `there` leaves out */
	bool enough;      /* decide() has answered ENOUGH, or a stop was asked for */
	bool refusals;    /* the walk failed only through refusals, so another queue may succeed */
} relmq__walk;

/** Blocks until the last message is decided and settled. After a refusal the walk goes on, and fails at the end with
 *  the first refusal's reason. A destination that refuses ten messages in a row gets no more. */
[[nodiscard]] relmq_code relmq__walk_run(relmq__walk *w, relmq__error *err);

/** For the walks over a queue and over rows: asks decide(), and marks a message that is to be replayed. */
relmq__decision relmq__walk_decide(relmq__walk *w, relmq__msg *msg, const relmq__parked *what);
/** Whether this walk has replayed the message, which has been parked again since. */
bool relmq__walk_has_replayed(const relmq__walk *w, const relmq__msg *msg);

#endif
