/* outbox/edit.c - the UPDATE or DELETE for each kind of edit. */
#include "outbox/edit.h"

#include "base/error.h"
#include "db/list.h"

#define IS_FAILED    "o.status = " RELMQ__SQL_FAILED
#define IS_SCHEDULED "o.status = " RELMQ__SQL_SCHEDULED

/* For each kind of edit: the states that it changes, and its SET clause. One statement serves all those states, because
 * a relay may make a row FAILED after the row was found. */
static const struct {
	unsigned states;
	const char *set; /* NULL: the row is deleted */
} edits[] = {
	[RELMQ__EDIT_RETRY] = { 1 << RELMQ__FAILED | 1 << RELMQ__ABANDONED,
	    "o.next_retry_at = IF(" IS_FAILED ", NOW(6), NULL), o.retry_count = 0,"
	    " o.status = IF(" IS_FAILED ", " RELMQ__SQL_FAILED ", " RELMQ__SQL_PENDING ")" },
	[RELMQ__EDIT_REDIRECT] = { RELMQ__OUTBOX_UNSENT,
	    "o.next_retry_at = IF(" IS_SCHEDULED " OR " RELMQ__IS_TAKEN ", o.next_retry_at, NULL),"
	    " o.retry_count = 0, o.updated_at = NOW(6),"
	    " o.status = IF(" IS_SCHEDULED ", " RELMQ__SQL_SCHEDULED ", " RELMQ__SQL_PENDING ")" },
	[RELMQ__EDIT_YIELD] = { 1 << RELMQ__FAILED, "o.status = " RELMQ__SQL_PENDING ", o.next_retry_at = NULL" },
	[RELMQ__EDIT_SKIP] = { 1 << RELMQ__PENDING | 1 << RELMQ__FAILED,
	    "o.status = " RELMQ__SQL_ABANDONED ", o.next_retry_at = NULL,"
	    " o.last_error = LEFT(CONCAT('skipped by a person; ', COALESCE(o.last_error, '')), 1024)" },
	[RELMQ__EDIT_RESEND] = { 1 << RELMQ__SENT,
	    "o.status = " RELMQ__SQL_PENDING ", o.retry_count = 0, o.next_retry_at = NULL, o.last_error = NULL" },
	[RELMQ__EDIT_WITHDRAW] = { RELMQ__OUTBOX_UNSENT, NULL },
};

unsigned relmq__outbox_edited_states(relmq__edit_kind kind)
{
	return edits[kind].states;
}

void relmq__outbox_add_states(relmq__buf *sql, unsigned states)
{
	const char *before = " AND o.status IN (";
	for (unsigned i = 0; i < RELMQ__OUTBOX_STATES; i++) {
		if ((states & 1U << i) == 0)
			continue;
		relmq__buf_addf(sql, "%s%u", before, i);
		before = ",";
	}

	relmq__buf_adds(sql, ")");
}

relmq_code relmq__outbox_edit_rows(
    relmq__db *db, relmq__outbox_edit edit, const relmq__buf *ids, uint64_t *changed, relmq__error *err)
{
	relmq__buf sql = { 0 };
	const char *set = edits[edit.kind].set;
	relmq__list_join(&sql, set != NULL ? "UPDATE" : "DELETE o FROM", ids, RELMQ__LIST_ID,
	    RELMQ__JOIN_BY_ID("message_outbox", "o"));

	relmq__outbox_add_states(&sql, edits[edit.kind].states);
	if (set != NULL)
		relmq__buf_addf(&sql, " SET %s", set);
	if (edit.exchange != NULL)
		relmq__sql_addf(&sql, ", o.exchange = %s:bytes", edit.exchange);
	if (edit.routing_key != NULL)
		relmq__sql_addf(&sql, ", o.routing_key = %s:bytes", edit.routing_key);

	relmq_code code = relmq__db_run(db, &sql, changed, err);
	relmq__buf_free(&sql);
	return code;
}

/* Without `mandatory`, the broker would drop the copy in silence if the queue is missing. */
relmq_code relmq__outbox_copy_rows(
    relmq__db *db, const relmq__buf *ids, const char *queue, uint64_t *copied, relmq__error *err)
{
	relmq__buf head = { 0 }, sql = { 0 };
	relmq__sql_addf(&head,
	    "INSERT INTO message_outbox (msg_id, business_key, routing_key, type, content_type, headers, properties,"
	    " payload, created_at) SELECT o.msg_id, o.business_key, %s:bytes, o.type, o.content_type, o.headers,"
	    " JSON_INSERT(JSON_REMOVE(COALESCE(o.properties, '{}'), '$.mandatory'), '$." RELMQ__RESENT_FROM "',"
	    " JSON_ARRAY(HEX(o.exchange), HEX(o.routing_key))), o.payload, o.created_at FROM",
	    queue);

	relmq__list_join(&sql, relmq__buf_text(&head), ids, RELMQ__LIST_ID,
	    RELMQ__JOIN_BY_ID("message_outbox", "o") " AND o.status = " RELMQ__SQL_SENT " ORDER BY o.id");

	relmq_code code = head.failed ? relmq__fail_nomem(err) : relmq__db_run(db, &sql, copied, err);
	relmq__buf_free(&head);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__outbox_change_queue(relmq__db *db, const char *from, const char *to, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE message_outbox SET routing_key = %s:bytes"
	    " WHERE status <> " RELMQ__SQL_SENT " AND exchange = '' AND routing_key = %s:bytes",
	    to, from);
}

relmq_code relmq__outbox_add_headers(
    relmq__db *db, uint64_t id, const relmq__outbox_header *headers, size_t count, relmq__error *err)
{
	relmq__buf values = { 0 };
	for (const relmq__outbox_header *h = headers; h < headers + count; h++) {
		relmq__sql_addf(&values, ", CONCAT('$.', JSON_QUOTE(%s:text)), ", h->name);
		if (h->text != NULL)
			relmq__sql_addf(&values, "%s:text", h->text);
		else
			relmq__buf_addf(&values, "%lld", (long long) h->number);
	}

	relmq_code code = relmq__db_runf(db, NULL, err,
	    "UPDATE message_outbox SET headers = JSON_SET(COALESCE(headers, '{}')%s) WHERE id = %llu",
	    relmq__buf_text(&values), (unsigned long long) id);
	relmq__buf_free(&values);
	return code;
}
