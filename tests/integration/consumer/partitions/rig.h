/* rig.h - consumers of one queue with partitions, their layout and their reports. The env is that of testapp.h. */
#ifndef RELMQ_TEST_PARTITIONS_RIG_H
#define RELMQ_TEST_PARTITIONS_RIG_H

#include <criterion/criterion.h>

#include "support/consumer/testapp.h"

/* What start() adds to; a test sets it first. `consumer` and `queue` end with a comma. */
extern setup base;
extern bool has_retries; /* otherwise start() leaves no room in message_deferred, not even for a retry */

/** A TestSuite's .init and .fini. */
void rig_open(void);
void rig_close(void);

/** Starts a consumer that has this number, and waits until it consumes; 0: it has no such key. */
proc start(int partitions, const char *fail);
/** `relmq parked declare`, with the configuration of the last start. */
void declare(void);
/** Are these the layout's numbers? */
bool layout_is(int count, int wanted);
const char *partition(int number);
/** How many partitions the process reports in this list, e.g. "subscribed". */
int64_t reports(const proc *p, const char *list);
/** Starts a consumer, and waits until it has all of so many partitions. */
proc start_with_all(int partitions, const char *fail);

/** The plugin pauses at a message with the order "pause", until this is called. */
void end_the_pause(void);
/** Waits for the numbered messages from 0: each has one effect, and each key is in order. */
void all_done(int count);
/** Messages that are ready in the first so many partitions. */
int64_t ready_in_partitions(int count);

#endif
