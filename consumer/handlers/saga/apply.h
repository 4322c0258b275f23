/* consumer/handlers/saga/apply.h - carries out the actions of common/records/transitions.h in memory. No I/O. */
#ifndef RELMQ_CONSUMER_HANDLERS_SAGA_APPLY_H
#define RELMQ_CONSUMER_HANDLERS_SAGA_APPLY_H

#include "consumer/handlers/saga/record.h"

/** Applies s->input, once. False: the input was not awaited. The history still notes a participant's answer.
 *  Take s->message before the next call. */
bool relmq__saga_apply(relmq__saga *s);

#endif
