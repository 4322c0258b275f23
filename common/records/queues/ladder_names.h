/* records/queues/ladder_names.h - the names of a work queue's parking queue and partitions. */
#ifndef RELMQ_RECORDS_QUEUES_LADDER_NAMES_H
#define RELMQ_RECORDS_QUEUES_LADDER_NAMES_H

#include <stdio.h>
#include <string.h>

#include "settings/values.h"

enum { RELMQ__QUEUE_NAME_SIZE = 256 };

/** A retry tier is a queue in which 0.7.0 let retries wait for the delay `tier`. It may still have messages. */
static inline void relmq__ladder_tier_name(char out[RELMQ__QUEUE_NAME_SIZE], const char *queue, const char *tier)
{
	(void) snprintf(out, RELMQ__QUEUE_NAME_SIZE, "%.224s.retry.%.24s", queue, tier);
}

static inline void relmq__ladder_parked_name(char out[RELMQ__QUEUE_NAME_SIZE], const char *queue)
{
	(void) snprintf(out, RELMQ__QUEUE_NAME_SIZE, "%.248s.parked", queue);
}

static inline bool relmq__ladder_is_parked_name(const char *name)
{
	const char *suffix = strrchr(name, '.');
	return suffix != NULL && strcmp(suffix, ".parked") == 0;
}

static inline void relmq__partition_name(char out[RELMQ__QUEUE_NAME_SIZE], const char *queue, unsigned partition)
{
	(void) snprintf(out, RELMQ__QUEUE_NAME_SIZE, "%s.p%u", queue, partition);
}

#endif
