/* consumer/inbox/purge.h - which rows of message_inbox expire. Each function deletes one page inside the caller's
 * transaction, and page->name is the consumer's name. A row stays while its lease runs. */
#ifndef RELMQ_CONSUMER_INBOX_PURGE_H
#define RELMQ_CONSUMER_INBOX_PURGE_H

#include "db/expiry.h"

/** Deletes the consumer's ids that were finished, or last started, before the retention. */
RELMQ_CHECK relmq_code relmq__inbox_purge_ids(
    relmq__db *db, relmq__purger *p, relmq__expiry_page *page, relmq_error *err);
/** Deletes the consumer's shared starts (inbox.h) that were written before the retention: their messages never ran
 *  again. */
RELMQ_CHECK relmq_code relmq__inbox_purge_shared_starts(
    relmq__db *db, relmq__purger *p, relmq__expiry_page *page, relmq_error *err);
/** Deletes the expired claims of the service that the consumer's external handler calls, or called earlier. */
RELMQ_CHECK relmq_code relmq__inbox_purge_service(
    relmq__db *db, relmq__purger *p, relmq__expiry_page *page, relmq_error *err);

#endif
