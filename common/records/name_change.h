/* records/name_change.h - whether a queue may get another `name`. The inbox knows none of the queue's earlier ids under
 * the new name, so nothing may be left that relies on them. */
#ifndef RELMQ_RECORDS_NAME_CHANGE_H
#define RELMQ_RECORDS_NAME_CHANGE_H

#include "records/queue_row.h"
#include "settings/values.h"

/** Checks that the queue may give up the name in its `row`. It may connect to the broker, to count the queue's
 *  messages. It does not see those that a consumer holds, nor the rows of message_deferred. `err` is required.
 *  @retval RELMQ_ECONFIG with RELMQ_F_FATAL: a saga or a message may need the ids under the old name
 *  @retval RELMQ_EINVAL with RELMQ_F_FATAL: the broker gives no answer, so a supervisor must try again */
RELMQ_CHECK relmq_code relmq__name_change_check(relmq__db *db, const relmq__settings *s, const relmq__consumer_queue *q,
    const relmq__queue_row *row, relmq_error *err);

#endif
