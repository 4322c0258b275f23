/* admin/audit/rounds/services.c - which queues of another service are audited. Each gets a row in relmq_audit, so it is
 * still listed, with the cause, while the service does not answer. */
#include <stdlib.h>
#include <string.h>

#include "admin/audit/rounds/parts.h"
#include "admin/audit/services/summary.h"
#include "base/error.h"
#include "db/literal.h"

enum { GONE_S = 3600 };

/* Services that share a database name the same queues, so a queue stays with its service while the configuration lists
 * that. A queue that changes to this service gets the inbox '', so its audit begins anew. A service that keeps naming
 * new queues gets no more rows than one answer may list. */
static relmq_code add_rows(
    relmq__db *db, const relmq__snapshot *s, const relmq__service_answer *from, relmq__error *err)
{
	const json_t *q;
	const char *service = from->service->name;
	int64_t count = 0;
	relmq__buf stays = { 0 };

	for (size_t i = 0; i < s->settings->service_count; i++)
		relmq__sql_addf(&stays, "%sservice = %s:bytes", i > 0 ? " OR " : "", s->settings->services[i].name);

	relmq_code code =
	    relmq__db_number(db, 0, &count, err, "SELECT COUNT(*) FROM relmq_audit WHERE service = %s:bytes", service);

	for (size_t i = 0; code == RELMQ_OK && (q = relmq__answer_item(from->json, "queues", i)) != NULL; i++) {
		const char *queue = relmq__answer_text(q, "queue");
		uint64_t changed = 0;
		if (count < RELMQ__ANSWER_QUEUES && queue[0] != '\0' && relmq__consumed_queue(s, queue) == NULL)
			code = relmq__db_runf(db, &changed, err,
			    "INSERT INTO relmq_audit (queue, inbox, service, began_at, cursor_at)"
			    " VALUES (%s:bytes, '', %s:bytes, NOW(6), NOW(6))"
			    " ON DUPLICATE KEY UPDATE inbox = IF(%s, inbox, ''), service = IF(%s, service, %s:bytes)",
			    queue, service, relmq__buf_text(&stays), relmq__buf_text(&stays), service);
		count += changed > 0;
	}

	relmq__buf_free(&stays);
	return code;
}

/* A queue that the service has not listed for an hour is given up, unless it has messages to acknowledge. */
relmq_code relmq__audit_list_service(relmq__db *db, const relmq__snapshot *s, const relmq__service_answer *from,
    relmq__seen_queue **out, size_t *count, relmq__error *err)
{
	enum { QUEUE, MISSING, MAY_GO };
	MYSQL_RES *rows = NULL;

	bool shares = relmq__summary_shares_broker(from->json, s->settings);
	relmq_code code = shares ? add_rows(db, s, from, err) : RELMQ_OK;
	if (code == RELMQ_OK)
		code = relmq__db_askf(db, &rows, err,
		    "SELECT queue, missing, missing + unjudged = 0 AND cursor_at < NOW(6) - INTERVAL %d SECOND"
		    " FROM relmq_audit WHERE service = %s:bytes",
		    GONE_S, from->service->name);

	if (code == RELMQ_OK) {
		*out = calloc((size_t) mysql_num_rows(rows) + 1, sizeof(**out));
		if (*out == NULL)
			code = relmq__fail_nomem(err);
	}

	for (MYSQL_ROW row; code == RELMQ_OK && *out != NULL && (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__seen_queue *q = &(*out)[*count];
		if (row[MAY_GO][0] == '1' && relmq__answer_is(from->json, "all_queues") &&
		    !(shares && relmq__summary_queue(from->json, row[QUEUE]) >= 0)) {
			code = relmq__audit_delete(db, row[QUEUE], err);
		} else if (relmq__consumed_queue(s, row[QUEUE]) == NULL) {
			(void) snprintf(q->work.name, sizeof(q->work.name), "%s", row[QUEUE]);
			q->name = q->inbox = q->work.name;
			q->audit.missing = relmq__field_number(row[MISSING]);
			++*count;
		}
	}

	mysql_free_result(rows);
	return code;
}
