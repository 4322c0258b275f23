/* consumer/api/setup.h - declares work queues for an application, on its own thread. */
#ifndef RELMQ_CONSUMER_API_SETUP_H
#define RELMQ_CONSUMER_API_SETUP_H

#include "settings/settings.h"

/** Does what relmq_declare() does, for the given queues. */
[[nodiscard]] relmq_code relmq__setup_declare(
    const relmq__settings *s, const relmq__dlx_queue *queues, size_t count, relmq__error *err);

#endif
