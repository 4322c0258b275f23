/* records/queues/replies.h - which replies a work queue takes, by its configuration and by relmq_layout. */
#ifndef RELMQ_RECORDS_QUEUES_REPLIES_H
#define RELMQ_RECORDS_QUEUES_REPLIES_H

#include "db/session.h"
#include "records/queues/ladder_names.h"

typedef enum relmq__takes_replies { /* the numbers are stored */
	RELMQ__TAKES_UNKNOWN = 0,   /* no file of this database is known to consume the queue */
	RELMQ__TAKES_NO_REPLIES = 1,
	RELMQ__TAKES_ANY_REPLY = 2,
	RELMQ__TAKES_SAGA_ANSWERS = 3
} relmq__takes_replies;

typedef struct relmq__reply_target {
	char queue[RELMQ__QUEUE_NAME_SIZE];
	relmq__takes_replies takes;
} relmq__reply_target;

/** Does a SQL statement of the entry's handler use :reply_to? What other handlers do with it is not known. */
bool relmq__entry_uses_reply_to(const relmq__consumer_queue *entry);
relmq__takes_replies relmq__entry_takes_replies(const relmq__consumer_queue *entry);
/** Reads all recorded queues with one statement, which takes no lock. The caller frees *out. */
[[nodiscard]] relmq_code relmq__reply_targets_read(
    relmq__db *db, relmq__reply_target **out, size_t *count, relmq__error *err);

#endif
