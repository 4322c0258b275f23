/* consumer/inbox/purge.h - which rows of message_inbox expire. A row stays while its lease runs. */
#ifndef RELMQ_CONSUMER_INBOX_PURGE_H
#define RELMQ_CONSUMER_INBOX_PURGE_H

#include "db/expiry.h"

/** The ids that were finished, or last started, before the retention: a consumer's, or the claims of its service. */
extern const relmq__expiring relmq__inbox_expiring_ids;
/** The shared starts (inbox.h) that were written before the retention: their messages never ran again. */
extern const relmq__expiring relmq__inbox_expiring_starts;

#endif
