/* program/uncounted.h - what the log, status, `relmq waiting` and the page all say about messages whose failures cost
 * no attempts. */
#ifndef RELMQ_PROGRAM_UNCOUNTED_H
#define RELMQ_PROGRAM_UNCOUNTED_H

#include <stdint.h>

typedef struct relmq__uncounted_text {
	char text[1536]; /* has a queue's name, and a command between backticks: see program/proposal.h */
} relmq__uncounted_text;

/** The end of outage_limit in words, such as "2027-01-05 05:12 UTC (outage_limit)". `until_us` is as below. */
relmq__uncounted_text relmq__uncounted_end(int64_t until_us);
/** Says that no attempts are counted, why, until when, and how to park the messages. `until_us` is the end of
 *  outage_limit, since 1970; 0: it is not known, or no call has reached the service. */
relmq__uncounted_text relmq__uncounted_say(const char *queue, int64_t until_us);

#endif
