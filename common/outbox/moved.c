/* outbox/moved.c - the statements for the sent rows of moved messages. */
#include "outbox/moved.h"

#include "db/list.h"
#include "outbox/edit.h"

#define SENT_ROWS(o) " message_outbox " o " FORCE INDEX (msg_id) "
#define IS_LISTED(o) o ".msg_id = UNHEX(j.id) AND " o ".status = " RELMQ__SQL_SENT
#define SENT_NOW     "IF(o.next_retry_at IS NULL, NULL, NOW(6))" /* only a relay with `audit` dates its rows */

relmq_code relmq__outbox_note_moved(
    relmq__db *db, const relmq__buf *ids, const char *from, const char *to, relmq__error *err)
{
	relmq__buf update = { 0 }, head = { 0 }, insert = { 0 };
	relmq__list_join(
	    &update, "UPDATE", ids, "id VARCHAR(510)", " STRAIGHT_JOIN" SENT_ROWS("o") "ON " IS_LISTED("o"));
	relmq__sql_addf(&update,
	    " AND o.exchange = '' AND o.routing_key = %s:bytes"
	    " SET o.routing_key = %s:bytes, o.next_retry_at = " SENT_NOW ", o.updated_at = NOW(6)",
	    from, to);

	relmq__sql_addf(&head,
	    "INSERT INTO message_outbox (status, next_retry_at, msg_id, business_key, routing_key, type, content_type,"
	    " headers, properties, payload, created_at) SELECT o.status, " SENT_NOW
	    ", o.msg_id, o.business_key, %s:bytes,"
	    " o.type, o.content_type, o.headers, JSON_INSERT(JSON_REMOVE(COALESCE(o.properties, '{}'), '$.mandatory'),"
	    " '$." RELMQ__RESENT_FROM
	    "', JSON_ARRAY(HEX(o.exchange), HEX(o.routing_key))), o.payload, o.created_at FROM",
	    to);
	insert.failed = head.failed;
	relmq__list_join(&insert, relmq__buf_text(&head), ids, "id VARCHAR(510)",
	    " STRAIGHT_JOIN" SENT_ROWS("o") "ON " IS_LISTED("o"));
	relmq__sql_addf(&insert,
	    " WHERE o.exchange <> '' AND (SELECT 1 FROM" SENT_ROWS("c") "WHERE " IS_LISTED(
	        "c") " AND c.exchange = '' AND c.routing_key = %s:bytes LIMIT 1) IS NULL ORDER BY o.id",
	    to);

	relmq_code code = relmq__db_run(db, &update, NULL, err);
	if (code == RELMQ_OK)
		code = relmq__db_run(db, &insert, NULL, err);

	relmq__buf_free(&update);
	relmq__buf_free(&head);
	relmq__buf_free(&insert);
	return code;
}
