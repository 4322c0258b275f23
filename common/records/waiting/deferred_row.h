/* records/waiting/deferred_row.h - the special values in a row of message_deferred. */
#ifndef RELMQ_RECORDS_WAITING_DEFERRED_ROW_H
#define RELMQ_RECORDS_WAITING_DEFERRED_ROW_H

#include "db/times.h"
#include "records/message/inbox.h"

/* The SQL condition that a key scheduler has leased the row with the alias `row`. next_attempt_at is then the end of
 * the lease, and no due time. */
#define RELMQ__SQL_DEFERRED_LEASED(row) row ".starts > 0 AND " row ".next_attempt_at > NOW(6)"
/* The SQL condition that a list's first row is neither leased nor waiting for a retry. */
#define RELMQ__MAY_BE_TAKEN "next_attempt_at IS NULL OR next_attempt_at <= NOW(6)"

/* A placeholder keeps the place of a parked message in its key's list, and names that message in parked_id. Its due
 * time is this one, so that no consumer takes it, also none that does not know the column. The index `due` finds a
 * queue's placeholders by that time. */
#define RELMQ__SQL_NEVER_DUE           "TIMESTAMP '2038-01-17 00:00:00'"
#define RELMQ__SQL_IS_PLACEHOLDER(row) row ".next_attempt_at <=> " RELMQ__SQL_NEVER_DUE

/* relmq__payload_hash() of the row, as a SQL expression. */
#define RELMQ__PAYLOAD_HASH_SQL "CONV(LEFT(SHA2(payload, 256), 16), 16, 10)"

/* The SQL condition that the row `i` of message_inbox has no other payload or type than the row `d`; never NULL. */
#define RELMQ__SQL_NO_OTHER_PAYLOAD                                                     \
	"(IFNULL(i.payload_hash = CAST(" RELMQ__PAYLOAD_HASH_SQL " AS UNSIGNED), TRUE)" \
	" AND IFNULL(i.type_hash = d.type_hash, TRUE))"
/* The SQL condition that the message of the row `d` is done. A conflict is not, although its id is. */
#define RELMQ__SQL_DEFERRED_IS_DONE                                                    \
	"(SELECT i.state = " RELMQ__SQL_INBOX_DONE " AND " RELMQ__SQL_NO_OTHER_PAYLOAD \
	" FROM message_inbox i WHERE i.consumer = d.consumer AND i.msg_id = d.msg_id)"

/* The time that lies `age_us` back, or NULL for an age of 0. */
#define RELMQ__SQL_AGO(age_us) RELMQ__NOW_MINUS("NULLIF(" age_us ", 0)")

/* Joins a list (db/list.h) whose column `id` has positions to the rows, which get the alias `d`. */
#define RELMQ__JOIN_BY_POSITION " STRAIGHT_JOIN message_deferred d FORCE INDEX (position) ON d.position = j.id"

/* The SQL condition that `headers`, as AMQP encodes them, have a header with a text of up to 255 bytes. All three
 * are SQL. */
#define RELMQ__SQL_HAS_HEADER(headers, name, text) \
	"LOCATE(CONCAT(" name ", 'S', X'000000', CHAR(LENGTH(" text ")), " text "), " headers ") > 0"

/* The SQL condition that `row` is not left to another queue. As a format, it takes the name of a work queue. During a
 * rename, two queues have their rows under one name. A row is then left to the queue that its message came to, which
 * the header x-relmq-queue names. Consumers renew retention_at each minute, so the rows of a queue without consumers
 * are taken over, and no key stands still. */
#define RELMQ__SQL_IS_OWN_ROW(row)                                                                           \
	"(SELECT 1 FROM relmq_layout other WHERE other.inbox = " row ".consumer AND other.queue <> %s:bytes" \
	" AND other.retention_at > NOW(6) - INTERVAL 2 MINUTE"                                               \
	" AND " RELMQ__SQL_HAS_HEADER(row ".headers", "'x-relmq-queue'", "other.queue") " LIMIT 1) IS NULL"

/* The header that keeps a message's exchange, which has no column. An append without a broker adds it, so `relmq` also
 * takes it as the sign of such an append. */
#define RELMQ__DEFERRED_EXCHANGE                  "x-relmq-exchange"
#define RELMQ__SQL_DEFERRED_HAS_EXCHANGE(headers) "LOCATE('" RELMQ__DEFERRED_EXCHANGE "', " headers ") > 0"

/* The list of a retry that holds no key is named by its message's id and this suffix. A message without a key that gets
 * its row before it has failed has just its id as business_key. */
#define RELMQ__DEFERRED_OWN_LIST "/"
/* The SQL condition that the list of the row `f` is named after its message, and not after a key. A key may equal the
 * id, so the header x-relmq-key is looked for. */
#define RELMQ__SQL_IN_OWN_LIST                                                                           \
	"(f.business_key IN (f.msg_id, CONCAT(LEFT(f.msg_id, 254), '" RELMQ__DEFERRED_OWN_LIST "')) AND" \
	" NOT " RELMQ__SQL_HAS_HEADER("f.headers", "'x-relmq-key'", "f.business_key") ")"
/* The format of the suffix of msg_id, if the id has a row with another payload or type. Takes a hash of both. */
#define RELMQ__DEFERRED_OTHER_PAYLOAD "#%016llx"

#endif
