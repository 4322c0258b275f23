/* consumer/queue/breaker.h - decides whether a failed call is the fault of its message or of the service, which
 * messages may be called, and how many at once. One for each queue; any thread. Knows no handler, no database and no
 * clock, so tests/unit/consumer/test_outage_rule.c can drive it through simulated days. README.md has the rule. */
#ifndef RELMQ_CONSUMER_QUEUE_BREAKER_H
#define RELMQ_CONSUMER_QUEUE_BREAKER_H

#include <pthread.h>
#include <stdatomic.h>
#include <stddef.h>

#include "consumer/delivery/failure_history.h"

typedef enum relmq__call_end {
	/* After these three ends of a call, the handler's verdict counts as it is. */
	RELMQ__CALL_SUCCEEDED,   /* the service has done the message */
	RELMQ__CALL_ANSWERED,    /* the service works, but has not done the message */
	RELMQ__CALL_BAD_MESSAGE, /* the message cannot be sent, or its answer is too large */
	/* After these, the service may be at fault. */
	RELMQ__CALL_FAILED,       /* the service is overloaded or breaks off; a C handler asks for a pause */
	RELMQ__CALL_TIMED_OUT,    /* the service has not answered in time */
	RELMQ__CALL_CRASHED,      /* a program died while it had only this message */
	RELMQ__CALL_UNAUTHORIZED, /* HTTP 401 */
	RELMQ__CALL_FORBIDDEN,    /* HTTP 403 */
	RELMQ__CALL_REFUSED,      /* HTTP 404; or a plain error, unless "on_error" is "attempt" */
	/* This one costs an attempt only after outage_limit, whatever other messages get. */
	RELMQ__CALL_DATABASE_FAULT, /* the database refuses the handler's statement, whatever its values */
	/* These three never cost the message an attempt. */
	RELMQ__CALL_UNSENT, /* the service never had the message */
	RELMQ__CALL_LOST,   /* the service ended while it had several messages; none of them begins to wait */
	RELMQ__CALL_DENIED  /* a proxy refuses this client, or its certificate is out of date */
} relmq__call_end;

typedef struct relmq__ended_call {
	relmq__call_start start;
	relmq__call_end end;
	uint64_t id_hash; /* of the message */
	size_t messages;  /* that the call has finished: 1, or those of a batch in a transaction */
	size_t others;    /* calls that are still open in the same worker */
	int64_t pause_us; /* a C handler's pause, which replaces the pause before the next probe; 0: none */
} relmq__ended_call;

typedef enum relmq__cost {
	RELMQ__COSTS_VERDICT, /* the handler's verdict counts */
	RELMQ__COSTS_ATTEMPT, /* the failure counts as RETRY, also if the verdict is REJECT */
	RELMQ__COSTS_NOTHING  /* the verdict is void, and the message runs again */
} relmq__cost;

typedef struct relmq__judgement {
	relmq__cost cost;
	int64_t pause_ms;    /* with RELMQ__COSTS_NOTHING: the least time until the message runs again */
	int64_t probe_at_us; /* after a failure: when a waiting message may be the next probe */
	int64_t limit_at_us; /* after a failure: when outage_limit ends for the message; 0: its clock does not run */
	bool is_repeated;    /* the message had failed before */
	bool may_count_soon; /* the message has a strike, or too few others fail to suggest an outage */
	bool exceeds_limit;  /* the message has failed for longer than outage_limit */
	bool fails_again;    /* the last finished call had failed too */
	bool defers_earlier; /* the messages that arrived before this probe wait for the service too, uncalled */
	bool refuses_client; /* the service or its proxy seems to refuse this client, whatever the message */
} relmq__judgement;

constexpr int64_t RELMQ__AT_ONCE = INT64_MIN; /* as the earliest time of a call: there is no wait */

/* Which messages may be called. A copy of the breaker's, so that a worker can ask for many messages without a lock. */
typedef struct relmq__gate {
	bool paused;                 /* also a new message can only be a probe */
	int64_t answered_us;         /* the start of the last finished call, if that was answered; else RELMQ__NEVER */
	int64_t probe_at_us;         /* the earliest start of the next probe; INT64_MAX while a probe is open */
	int64_t waiting_probe_at_us; /* the same for a message that has failed; never earlier */
	int64_t failed_probe_us;     /* the start of the last probe that failed, or RELMQ__NEVER */
	int64_t defer_before_us;     /* while `paused`: the start of the last probe that deferred others */
	size_t waiting_room;         /* how many waiting messages are worth taking from message_deferred */
} relmq__gate;

/** True if the message may be called at once. Any other message can only be the probe. */
bool relmq__gate_passes(const relmq__gate *g, const relmq__failure_history *history);
/** When the message may be called, as the probe if need be; or RELMQ__AT_ONCE. */
int64_t relmq__gate_opens_us(const relmq__gate *g, const relmq__failure_history *history);

enum { RELMQ__SEVERAL = 3 }; /* if so many different messages are refused, the service is the likely cause */

typedef struct relmq__service_health { /* of a service, as this process sees it; a time of 0 means never */
	uint64_t successes;            /* counts the successful calls */
	unsigned failures;             /* since the last answer */
	unsigned first_failures;       /* those of them that were the first of their message */
	int64_t since_us, failed_us;   /* the earliest of those; the last failure of any kind */
	int64_t reached_us;            /* the last failure that reached the service, since the last success */
	unsigned refused;              /* different messages that were refused since the last success, at most 3 */
	unsigned new_refusals;         /* first refusals since the last success, which the queue's row lacks */
} relmq__service_health;

typedef struct relmq__breaker {
	size_t concurrency; /* 0: not configured, and `window` is not used */
	int64_t outage_limit_us;
	_Atomic size_t allowed;               /* with `concurrency`: how many calls may be open now */
	_Atomic int64_t retry_after_until_ms; /* the end of a pause that the service has asked for */
	pthread_mutex_t lock;                 /* guards the members below */
	uint64_t begun, probe;                /* the number of the newest call; of the open probe, or 0 */
	double window, threshold; /* open calls allowed; doubles each round up to `threshold`, then grows slowly */
	bool recovers;            /* a call has succeeded since the window last shrank */
	uint64_t shrunk_at;       /* the number of the last call begun before the window shrank */
	relmq__gate gate;         /* as it would be without the open probe */
	int64_t succeeded_us;     /* for relmq__call_start */
	int64_t failed_again_us;  /* the start of the newest call that failed again, and was no probe */
	unsigned recovering;      /* so many further successes are no evidence against a message */
	unsigned probes_needed;   /* answered probes that end the next pause; 0: one, and no pause was ended in vain */
	unsigned probes_answered; /* in this pause */
	size_t answers;           /* messages that were answered since the last failure */
	relmq__service_health health;
	uint64_t refused_ids[RELMQ__SEVERAL];
	int64_t refused_us;       /* when health.refused last grew */
	unsigned shared_refusals; /* first refusals since the last success, as the queue's row has them */
	int64_t resumed_us;       /* the end of a pause by hand, before which no failure counts for outage_limit */
} relmq__breaker;

void relmq__breaker_init(relmq__breaker *b, size_t concurrency, int64_t outage_limit_ms);
void relmq__breaker_free(relmq__breaker *b);

relmq__gate relmq__breaker_gate(relmq__breaker *b);
/** Call before the handler gets a message. A batch in a transaction is one call. False: the gate is closed for it. */
bool relmq__breaker_begin(
    relmq__breaker *b, const relmq__failure_history *history, int64_t now_us, relmq__call_start *start);
/** Judges an ended call, and updates the failure history of its message. */
relmq__judgement relmq__breaker_end(
    relmq__breaker *b, const relmq__ended_call *call, relmq__failure_history *history, int64_t now_us);
/** For a message that is retried although its REJECT has counted: one strike will do for its next attempt. Each strike
 *  needs another message's success, so thousands of refused messages would otherwise hold their keys for long. */
void relmq__breaker_keep_strikes(relmq__failure_history *history);
/** For a call that has begun, and may have ended without a judgement, as for a duplicate: allows the next probe. */
void relmq__breaker_release(relmq__breaker *b, const relmq__call_start *start);
/** Notes that this process could not even begin a call, because the database refuses its statements. */
void relmq__breaker_unable(relmq__breaker *b, int64_t now_us);

relmq__service_health relmq__breaker_health(relmq__breaker *b);
/** Call when the queue's row has taken in the new refusals of `seen`, and so counts `total` in all processes. */
void relmq__breaker_share_refusals(relmq__breaker *b, const relmq__service_health *seen, unsigned total);
/** Forgets the failures in a row, which are too old to say anything about the service. */
void relmq__breaker_forget(relmq__breaker *b);
/** For a pause by hand that lasts or has ended at `at_us`: forgets what happened before. */
void relmq__breaker_resume(relmq__breaker *b, int64_t at_us);

#endif
