/* admin/develop/idle/idle.h - the main thread of `relmq run --until-idle`. Knows the relay and the consumer only by
 * what they write, so it treats those of other processes alike. */
#ifndef RELMQ_ADMIN_DEVELOP_IDLE_IDLE_H
#define RELMQ_ADMIN_DEVELOP_IDLE_IDLE_H

#include <stdatomic.h>

#include "settings/settings.h"

typedef struct relmq__idle_options {
	int64_t timeout_ms;
	int64_t within_ms; /* what is due so soon counts as due */
	const atomic_bool *stop;
} relmq__idle_options;

/** The settings for such a run, whose waits end soon after its time-out. Borrows the texts and lists of `s`. */
relmq__settings relmq__idle_settings(const relmq__settings *s, const relmq__idle_options *options);
/** Calls `start`, which returns an errno, once the tables are usable. Waits until nothing is due, prints what is left,
 *  and returns the exit status. */
int relmq__idle_run(const relmq__settings *s, const relmq__idle_options *options, int (*start)(void));

#endif
