/* consumer/inbox/purge.c - describes the expiring rows of message_inbox to db/expiry.h. */
#include "consumer/inbox/purge.h"

#include "records/message/inbox.h"

/* Keeps the purge away from a row with a running lease, whose message an external handler has. */
#define NO_LEASE " AND (state = " RELMQ__SQL_INBOX_DONE " OR lease_until IS NULL OR lease_until < NOW(6))"

const relmq__expiring relmq__inbox_expiring_ids = { "message_inbox", "processed_at", "processed_at",
	"t.consumer = ", "msg_id", NULL, NO_LEASE, .takes_ranges = true };
/* A batch's start (inbox.h) has no processed_at, so that column's index finds those few rows among all ids. */
const relmq__expiring relmq__inbox_expiring_starts = { "message_inbox", "processed_at", "created_at",
	"t.consumer = ", "msg_id", NULL, .only = " AND processed_at IS NULL" NO_LEASE };
