/* mq/priority.h - removes a message's priority, and does not do so in silence. */
#ifndef RELMQ_MQ_PRIORITY_H
#define RELMQ_MQ_PRIORITY_H

#include <stdatomic.h>

#include "mq/message.h"

/** Does nothing to a message without a priority. Warns under the log's `subject`, with the reason `why`, unless `*told`
 *  is set, and sets it. */
void relmq__msg_remove_priority(relmq__msg *m, atomic_bool *told, const char *subject, const char *why);

#endif
