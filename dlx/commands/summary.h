/* dlx/commands/summary.h - counts parked messages by reason, type, queue or key. Knows no connection. */
#ifndef RELMQ_DLX_COMMANDS_SUMMARY_H
#define RELMQ_DLX_COMMANDS_SUMMARY_H

#include <stdint.h>
#include <stdio.h>

#include "dlx/ladder/parked.h"

typedef struct relmq__group relmq__group;

typedef struct relmq__summary {
	unsigned by; /* the index of the choice of --by; the other members start as zero */
	void *index; /* of the groups, by their hashes */
	relmq__group **groups;
	size_t count, room;
	uint64_t others; /* messages of further groups, for which there was no room */
} relmq__summary;

/** False: out of memory. */
bool relmq__summary_add(relmq__summary *s, const relmq__parked *m);
/** Prints a table or one JSON object a line, the largest group first. False: out of memory. */
bool relmq__summary_print(relmq__summary *s, FILE *out, bool json);
void relmq__summary_free(relmq__summary *s);

#endif
