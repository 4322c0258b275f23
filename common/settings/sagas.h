/* settings/sagas.h - completes and checks the keys `sagas` and `undoes`, and finds the saga of a queue. */
#ifndef RELMQ_SETTINGS_SAGAS_H
#define RELMQ_SETTINGS_SAGAS_H

#include <relmq/error.h>

#include "settings/values.h"

/** Checks, and adds each saga's queue to consumer.queues unless it is there. RELMQ_ECONFIG begins with `file`. */
RELMQ_CHECK relmq_code relmq__settings_complete_sagas(relmq__settings *s, const char *file, relmq_error *err);
/** The saga whose queue this is, or NULL. */
const relmq__saga_settings *relmq__settings_saga(const relmq__settings *s, const char *queue);

#endif
