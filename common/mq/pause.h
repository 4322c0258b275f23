/* mq/pause.h - pauses one destination that refuses messages.
 *
 * After enough refusals in a row the destination is paused. When the pause is over, a message is sent as a probe.
 * A refused probe doubles the pause, and a confirm ends it. The relay, the failure publisher and the replay of parked
 * messages each bring their own rules, and keep the waiting messages themselves. One thread. No I/O. */
#ifndef RELMQ_MQ_PAUSE_H
#define RELMQ_MQ_PAUSE_H

#include <stdbool.h>
#include <stdint.h>

typedef struct relmq__pause_rules {
	uint64_t after;                      /* refusals in a row that begin the first pause */
	int64_t first_ms, max_ms;            /* the first pause and the longest */
	int shorter_percent, longer_percent; /* jitter: how far a pause may differ from its length */
	bool all_probe;                      /* after a pause every message is a probe, not only a chosen one */
} relmq__pause_rules;

/* Zero: the destination takes messages. */
typedef struct relmq__pause {
	bool paused;       /* until relmq__pause_resume(), also when a probe is due */
	bool probing;      /* the chosen probe is in flight */
	uint64_t probe;    /* the owner's number for that message */
	uint64_t refusals; /* in a row */
	int64_t length_ms; /* of the last pause, without jitter */
	int64_t until_ms;  /* when a probe is due; the owner may move this time */
} relmq__pause;

/** Count a refusal of `message`. True if a pause begins, the first or a longer one. The refusal of a message that was
 *  already in flight when the pause began makes the pause no longer. */
bool relmq__pause_refused(relmq__pause *p, const relmq__pause_rules *rules, uint64_t message);
/** The destination takes messages again: forget its refusals. */
void relmq__pause_resume(relmq__pause *p);

/** Time until a probe is due; 0 if one is due or the destination is not paused. */
int64_t relmq__pause_wait_ms(const relmq__pause *p);
/** May a message be sent now, as usual or as the probe? */
bool relmq__pause_admits(const relmq__pause *p);
/** An admitted message is sent. True if the message is the probe: no other is admitted until its outcome. */
bool relmq__pause_probe(relmq__pause *p, uint64_t message);
/** The outcome of `message` says nothing of the destination. If that was the probe, another probe is due at once. */
void relmq__pause_undecided(relmq__pause *p, uint64_t message);

#endif
