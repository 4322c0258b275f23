/* outbox/saga_rows.c - builds the INSERTs of commands and answers, and the DELETE of time-outs. */
#include "outbox/saga_rows.h"

#include <string.h>

#include "db/list.h"

/* Sets `status` explicitly, because MySQL can miscompute that column's default in a table that has a trigger. */
void relmq__outbox_add_command(relmq__buf *sql, const relmq__command_row *row)
{
	relmq__sql_addf(sql, "%s(%d,%s:bytes,%s:bytes,%.*s:bytes,%.*s:bytes,%.*s:bytes",
	    sql->len > 0 ? ","
	                 : "INSERT INTO message_outbox (status, msg_id, routing_key, business_key, type, content_type,"
	                   " next_retry_at, headers, properties, payload) VALUES ",
	    row->due_us != 0 ? RELMQ__SCHEDULED : RELMQ__PENDING, row->msg_id, row->queue, RELMQ__BYTES(row->key),
	    RELMQ__BYTES(row->type), RELMQ__BYTES(row->content_type));

	relmq__sql_time(sql, ",", row->due_us);
	relmq__sql_json(sql, ",", row->headers);
	if (row->properties != NULL)
		relmq__sql_json(sql, ",", row->properties);
	else
		relmq__buf_adds(sql, ",NULL");

	if (row->saga_id == NULL)
		relmq__sql_addf(sql, ",%.*s:bytes)", RELMQ__BYTES(row->payload));
	else
		relmq__sql_addf(sql,
		    ",(SELECT s.payload FROM message_saga s WHERE (s.id, s.name) = (%s:bytes,%s:bytes)))", row->saga_id,
		    row->saga_name);
}

void relmq__outbox_add_answer(relmq__buf *sql, const relmq__answer_row *row)
{
	const char *comma = "";
	relmq__buf_adds(sql,
	    sql->len > 0 ? ",("
	                 : "INSERT INTO message_outbox (msg_id, business_key, routing_key, payload, headers) VALUES (");

	if (row->msg_id != NULL)
		relmq__sql_bytes(sql, row->msg_id, strlen(row->msg_id));
	else
		relmq__buf_adds(sql, "DEFAULT");

	relmq__sql_addf(
	    sql, ",%.*s:bytes,%.*s:bytes,X'',JSON_OBJECT(", RELMQ__BYTES(row->key), RELMQ__BYTES(row->queue));

	for (const relmq__outbox_header *h = row->headers; h < row->headers + row->header_count; h++) {
		if (h->text == NULL)
			continue;
		relmq__sql_addf(
		    sql, "%s%s:text,%.*s:text", comma, h->name, (int) strnlen(h->text, row->header_bytes), h->text);
		comma = ",";
	}

	relmq__buf_adds(sql, "))");
}

void relmq__outbox_delete_timeouts(relmq__buf *sql, const relmq__buf *msg_ids)
{
	relmq__list_join(sql, "DELETE o FROM", msg_ids, "id VARCHAR(510)",
	    " STRAIGHT_JOIN message_outbox o FORCE INDEX (msg_id) ON o.msg_id = UNHEX(j.id)");
}
