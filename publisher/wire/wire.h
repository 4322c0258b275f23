/* publisher/wire/wire.h - the wire thread: the broker side of the relay. */
#ifndef RELMQ_PUBLISHER_WIRE_WIRE_H
#define RELMQ_PUBLISHER_WIRE_WIRE_H

#include "publisher/context.h"

/** The thread's main function. `arg` is the relmq__relay. */
void *relmq__wire_main(void *arg);

#endif
