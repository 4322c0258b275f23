/* records/message/successes.h - the messages that a queue's handler has finished last, from message_inbox. */
#ifndef RELMQ_RECORDS_MESSAGE_SUCCESSES_H
#define RELMQ_RECORDS_MESSAGE_SUCCESSES_H

#include "db/session.h"
#include "records/message/inbox.h"

/* The SQL condition that a handler has finished the message of a row of message_inbox. An id that an undo or a repair
 * has claimed is DONE too, but does not count. */
#define RELMQ__SQL_SUCCEEDED                                                                \
	"state = " RELMQ__SQL_INBOX_DONE " AND lease_owner <> '" RELMQ__INBOX_PREEMPTED "'" \
	" AND LEFT(lease_owner, LENGTH('" RELMQ__INBOX_REPLACED "')) <> '" RELMQ__INBOX_REPLACED "'"

/* The SQL condition that once_per has not dropped the message of such a row. A dropped message meets
 * RELMQ__SQL_SUCCEEDED, although no handler has run for it. */
#define RELMQ__SQL_NOT_DUPLICATE "duplicate_of IS NULL"

typedef struct relmq__success {
	char id[RELMQ__INBOX_TEXT_SIZE]; /* any bytes, and a NUL behind them */
	size_t id_len;
	int64_t at_us; /* since 1970, by the database's clock */
} relmq__success;

/** Fills at most `max` entries, newest first. `consumer` is the queue's name in the inbox. `marks_duplicates`: the
 *  inbox has the column duplicate_of. Takes no lock, and looks only among the newest 10,000 rows. */
[[nodiscard]] relmq_code relmq__successes_read(relmq__db *db, const char *consumer, bool marks_duplicates,
    relmq__success *out, size_t max, size_t *count, relmq__error *err);

#endif
