/* records/message/pattern.h - tells which reasons of failed messages belong together. The page and the commands all
 * group by this function.
 *
 * A reason's pattern has a * for each value of the message: "order * has no customer". Names and codes stay, such as
 * address1, error 1062 and HTTP 503. If a word may be either, it stays: a group is dropped as a whole, so two small
 * groups do less harm than one with two causes. */
#ifndef RELMQ_RECORDS_MESSAGE_PATTERN_H
#define RELMQ_RECORDS_MESSAGE_PATTERN_H

#include <stdint.h>

enum { RELMQ__PATTERN_SIZE = 1024 };

typedef struct relmq__pattern {
	uint64_t group;                 /* a hash of the whole pattern, of 63 bits; never 0 */
	char text[RELMQ__PATTERN_SIZE]; /* ends with "..." if it is cut */
} relmq__pattern;

relmq__pattern relmq__pattern_of(const char *reason);
/** Keeps `name` true of all messages of a group, when one more joins it: the name is their reason while they all have
 *  the same, and then their pattern. */
void relmq__pattern_name_group(
    char name[RELMQ__PATTERN_SIZE], bool is_first, const char *reason, const relmq__pattern *pattern);

#endif
