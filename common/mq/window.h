/* mq/window.h - how many messages one destination may have in flight now.
 *
 *   open    no limit but that of the connection
 *   narrow  after a late confirm: a few messages, and one more for each answer
 *   0       paused, after enough refusals in a row or a silence
 *   1       the pause is over, and one message is the probe. Its refusal doubles the pause; a confirm ends the pause.
 *
 * The relay, the failure publisher and replays each keep their waiting messages themselves. One thread. No I/O. */
#ifndef RELMQ_MQ_WINDOW_H
#define RELMQ_MQ_WINDOW_H

#include <stddef.h>
#include <stdint.h>

typedef struct relmq__pause_rules {
	uint64_t after;                      /* refusals in a row that begin the first pause */
	int64_t first_ms, max_ms;            /* the first pause and the longest */
	int shorter_percent, longer_percent; /* jitter: how far a pause may differ from its length */
} relmq__pause_rules;

/* A zeroed struct is an open window. */
typedef struct relmq__window {
	size_t in_flight;  /* messages; the owner keeps this count */
	size_t narrow;     /* the size while the window is narrow; else 0 */
	bool paused;       /* until relmq__window_resume(), also when a probe is due */
	uint64_t refusals; /* in a row */
	int64_t pause_ms;  /* the length of the last pause, without jitter */
	int64_t until_ms;  /* when a probe is due; the owner may move this time */
} relmq__window;

/** How many more messages may be sent now; SIZE_MAX if the window is open. */
size_t relmq__window_room(const relmq__window *w);
/** Time until a probe is due; 0 if one is due or the destination is not paused. */
int64_t relmq__window_wait_ms(const relmq__window *w);

/** Counts a refusal. True if a pause begins: the first, or a longer one after a `probe`. During a pause, the refusal of
 *  any other message changes nothing: that message was in flight before the pause began. */
bool relmq__window_refused(relmq__window *w, const relmq__pause_rules *rules, bool probe);
/** The destination takes messages again: forgets its refusals. A narrow window stays narrow. */
void relmq__window_resume(relmq__window *w);

#endif
