/* outage_world.h - a queue, its consumers and their service in simulated time. The throttles are the product's own.
 *
 * Only the first message of each key can be called. One process at a time gets the broker's messages, and all take
 * waiting ones. The database takes no time. Not simulated: partitions, batches, leases and Retry-After. */
#ifndef RELMQ_TESTS_OUTAGE_WORLD_H
#define RELMQ_TESTS_OUTAGE_WORLD_H

#include <stddef.h>

typedef enum answer {
	OK,
	REFUSED,
	TIME_OUT,
	HTTP_401,
	HTTP_404,
	HTTP_500,
	HTTP_503,
	SLOW_503,
	/* SQL errors, with "on_error": "by_cause" */
	BAD_DATA,
	NO_TABLE
} answer;

typedef struct flow { /* `count` messages, `gap` seconds apart */
	size_t count;
	double gap, start;
	answer bad;        /* what a healthy service answers */
	size_t keys;       /* 0: each message has its own */
	size_t good_every; /* every so manyth message is good all the same; 0: none */
	int spared;        /* the messages are of a type that does not meet the fault */
} flow;

typedef struct fault { /* the service gives this answer to every message that is not spared; times in seconds */
	answer answer;
	double from, until;
	double period;  /* the fault returns after this time; 0: never */
	double chance;  /* of each call to meet the fault; 0: all do */
	int only_first; /* only the first process meets it */
} fault;

typedef struct scenario {
	flow flows[2];
	fault fault;
	size_t concurrency, consumers; /* 0: 10, and 1 */
	double restart;                /* mean seconds between two restarts, each with a hand-over; 0: none */
	unsigned max_attempts;         /* 0: 5 */
	double limit;                  /* outage_limit in seconds; 0: six hours */
} scenario;

typedef struct result {
	size_t good_parked;
	double good_delay; /* the longest, from a message's arrival or the fault's end; infinite if one is never done */
	size_t dead_calls; /* that met the fault */
	double bad_life;   /* the longest time until a bad message was parked; infinite if one never is */
	size_t bad_calls;  /* the most of one bad message */
	double spared_delay;    /* the longest of a good message that is spared, from its arrival */
	double bad_life_least;  /* the shortest time until a bad message was parked; infinite if none is */
	double good_life_least; /* the same for a good message */
	double good_life;       /* the longest time until a good message was parked */
} result;

/** Runs until no message is left, or for 48 hours. Asserts that each key keeps its order. */
result simulate(const scenario *s, unsigned seed);

#endif
