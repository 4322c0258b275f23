/* consumer/inbox/purge.c - describes the expiring rows of message_inbox to db/expiry.h. */
#include "consumer/inbox/purge.h"

#include "base/error.h"
#include "records/inbox.h"

/* Keeps the purge away from a row with a running lease, whose message an external handler has. */
#define NO_LEASE " AND (state = " RELMQ__SQL_INBOX_DONE " OR lease_until IS NULL OR lease_until < NOW(6))"

static const relmq__expiring ids = { "message_inbox", "processed_at", "processed_at", "t.consumer = ", "msg_id", NULL,
	NO_LEASE };
/* A batch's start (inbox.h) has no processed_at, so that column's index finds those few rows among all ids. */
static const relmq__expiring notes = { "message_inbox", "processed_at", "created_at", "t.consumer = ", "msg_id", NULL,
	" AND processed_at IS NULL" NO_LEASE };

relmq_code relmq__inbox_purge_ids(relmq__db *db, relmq__purger *p, relmq__expiry_page *page, relmq_error *err)
{
	return relmq__expiry_delete(db, p, &ids, page, err);
}

relmq_code relmq__inbox_purge_shared_starts(relmq__db *db, relmq__purger *p, relmq__expiry_page *page, relmq_error *err)
{
	return relmq__expiry_delete(db, p, &notes, page, err);
}

relmq_code relmq__inbox_purge_service(relmq__db *db, relmq__purger *p, relmq__expiry_page *page, relmq_error *err)
{
	char service[RELMQ__INBOX_TEXT_SIZE];
	const char *consumer = page->name;
	if (!relmq__inbox_handler_name(service, consumer))
		return relmq__fail_nomem(err);
	page->name = service;
	relmq_code code = relmq__expiry_delete(db, p, &ids, page, err);
	page->name = consumer;
	return code;
}
