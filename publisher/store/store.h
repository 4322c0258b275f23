/* publisher/store/store.h - the store thread: the database side of the relay. */
#ifndef RELMQ_PUBLISHER_STORE_STORE_H
#define RELMQ_PUBLISHER_STORE_STORE_H

#include <pthread.h>

#include "publisher/context.h"

/** Runs on the calling thread until the relay stops, then ends and joins the thread `wire`. */
RELMQ_CHECK relmq_code relmq__store_run(relmq__relay *r, pthread_t wire, relmq_error *err);

#endif
