/* consumer/worker/peers.c - reads the reports with one statement, and sums them up. */
#include "consumer/worker/peers.h"

#include <string.h>

#include "base/error.h"
#include "db/literal.h"
#include "records/reports/report_read.h"

static void add(relmq__peers *p, const relmq__settings *s, const relmq__work_queue *q, const relmq__report *r)
{
	char vhost[RELMQ__REPORT_NAME_SIZE], inbox[RELMQ__REPORT_NAME_SIZE];
	const relmq__report_wants *w = &r->wants;

	relmq__report_copy_text(vhost, sizeof(vhost), s->rabbitmq.vhost);
	relmq__report_copy_text(inbox, sizeof(inbox), q->consumer);
	bool both_have_vhost = !w->without_broker && !q->without_broker;
	if (both_have_vhost && strcmp(w->vhost, vhost) != 0)
		return;

	bool alike = w->without_broker == q->without_broker; /* if not, the peer gets other messages */
	int64_t prefetch = alike ? w->prefetch : 0;
	bool subscribed = r->subscribed || r->partitions.subscribed != 0;

	p->count++;
	if (prefetch > p->prefetch && prefetch <= UINT16_MAX)
		p->prefetch = prefetch;
	if (w->unacked_count > p->unacked)
		p->unacked = w->unacked_count;
	p->subscribed |= r->partitions.subscribed;
	p->holds_keys = p->holds_keys || w->holds_keys;
	p->is_older = p->is_older || strverscmp(r->version, "0.8.0") < 0;
	if (subscribed) {
		p->can_work = p->can_work || (alike && !w->failing);
		p->other_inbox = p->other_inbox || strcmp(w->inbox, inbox) != 0;
	}
}

relmq_code relmq__peers_read(relmq__db *db, const relmq__settings *s, const char *process,
    const relmq__work_queue *queues, size_t count, relmq__peers *out, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq__buf sql = { 0 };

	memset(out, 0, count * sizeof(*out));
	relmq__sql_addf(
	    &sql, "SELECT queue, report FROM relmq_consumer WHERE id <> %s:text AND " RELMQ__REPORT_LIVE, process);
	for (size_t i = 0; i < count; i++) {
		relmq__sql_addf(&sql, "%s%s:bytes", i > 0 ? "," : " AND queue IN (", queues[i].settings->queue);
	}
	relmq__buf_adds(&sql, ")");

	relmq_code code = relmq__db_ask(db, &sql, &rows, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__report report;
		code = relmq__report_from_json(&report, row[1]) ? RELMQ_OK : relmq__fail_nomem(err);
		for (size_t i = 0; i < count && code == RELMQ_OK; i++)
			if (strcmp(row[0], queues[i].settings->queue) == 0)
				add(&out[i], s, &queues[i], &report);
	}

	mysql_free_result(rows);
	relmq__buf_free(&sql);
	return code;
}
