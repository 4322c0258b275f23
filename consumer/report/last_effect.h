/* consumer/report/last_effect.h - a consumer's heartbeat, and the last message that it has committed. A replica that
 * lagged by a second may have every heartbeat. So after a lost session, that message is looked up in the inbox. */
#ifndef RELMQ_CONSUMER_REPORT_LAST_EFFECT_H
#define RELMQ_CONSUMER_REPORT_LAST_EFFECT_H

#include <pthread.h>

#include "consumer/delivery/delivery.h"
#include "records/losses/heartbeat.h"

typedef struct relmq__effect {
	char consumer[256], id[256];
	size_t id_len;
	int64_t at_ms; /* when the message was committed; 0: there is none */
} relmq__effect;

enum { RELMQ__UNVERIFIED_MAX = 8 };

typedef struct relmq__unverified_effects { /* the last message before the end of each session, oldest first */
	relmq__effect items[RELMQ__UNVERIFIED_MAX];
	size_t count;
} relmq__unverified_effects;

typedef struct relmq__last_effect {
	pthread_mutex_t lock; /* never held during I/O */
	relmq__effect newest; /* the last message committed since the last heartbeat, unless it is in `unverified` */
	relmq__unverified_effects unverified;
} relmq__last_effect;

/** Notes that a delivery is COMMITTED. For any thread. */
void relmq__last_effect_note(relmq__last_effect *l, const relmq_delivery *d);
/** Notes that a session has ended, so the next may be on a server that lacks the last message. For any thread. */
void relmq__last_effect_session_ended(relmq__last_effect *l);
bool relmq__last_effect_is_unverified(relmq__last_effect *l);
/** Looks in message_inbox for the unverified messages, and passes the result to relmq__heartbeat_write(). */
[[nodiscard]] relmq_code relmq__last_effect_beat(relmq__last_effect *l, relmq__heartbeat *h, relmq__db *db,
    int64_t interval_ms, int64_t retention_ms, relmq__error *err);

#endif
