/* consumer/trial/trial.h - gives one message to a queue's handler, and prints what happens: for `relmq try`. A trial
 * claims no id and commits nothing. Needs libcurl, so it is no part of the library. One thread. */
#ifndef RELMQ_CONSUMER_TRIAL_TRIAL_H
#define RELMQ_CONSUMER_TRIAL_TRIAL_H

#include <relmq/outbox.h>

#include "consumer/external/twice.h"
#include "db/session.h"

typedef enum relmq__trial_end {
	RELMQ__TRIAL_DONE,
	RELMQ__TRIAL_FAILED, /* the handler says retry or reject */
	RELMQ__TRIAL_SHOWN,  /* the handler was not called */
	RELMQ__TRIAL_UNKNOWN /* the handler could not run to its end */
} relmq__trial_end;

typedef struct relmq__trial relmq__trial;

/** `queue` is one of s->consumer.queues. Without `may_act`, nothing runs whose effect could outlast a rollback.
 *  Contacts no server. Close the trial in any case. RELMQ_ECONFIG. */
[[nodiscard]] relmq_code relmq__trial_open(
    relmq__trial **out, const relmq__settings *s, const relmq__consumer_queue *queue, bool may_act, relmq__error *err);
void relmq__trial_close(relmq__trial *t);
/** For an external handler that may act: repeats a successful call, and lets `twice`, which is borrowed, judge the
 *  answers. */
void relmq__trial_call_twice(relmq__trial *t, relmq__twice *twice);

/** Runs the message, in the form in which the relay would send it. */
[[nodiscard]] relmq_code relmq__trial_run(
    relmq__trial *t, const relmq_msg *msg, relmq__trial_end *end, relmq__error *err);
/** Runs a record of `relmq parked export`, as a replay would send it. RELMQ_EINVAL: the record is wrong. */
[[nodiscard]] relmq_code relmq__trial_run_parked(
    relmq__trial *t, const char *record, size_t len, relmq__trial_end *end, relmq__error *err);

#endif
