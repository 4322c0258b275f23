/* consumer/worker/peers.c - reads the reports with one statement, and sums them up. */
#include "consumer/worker/peers.h"

#include <string.h>

#include "base/error.h"
#include "db/literal.h"
#include "records/report_read.h"

/* Derives the prefetch of a consumer of 0.3.0 or earlier from the limit that its report names as bottleneck. 0: not
 * known. */
static int64_t implied_prefetch(const relmq__consumer_settings *own, const relmq__report_bottleneck *b)
{
	relmq__consumer_settings its = *own;

	if (b->limit <= 0 || b->limit > UINT16_MAX)
		return 0;
	if (b->cause == RELMQ__CAUSE_PREFETCH)
		return b->limit;

	if (b->cause == RELMQ__CAUSE_WORKERS)
		its.workers = b->limit;
	return relmq__settings_prefetch(&its, b->cause == RELMQ__CAUSE_WORKERS ? 0 : b->limit);
}

static void add(relmq__peers *p, const relmq__settings *s, const relmq__work_queue *q, const relmq__report *r)
{
	char vhost[RELMQ__REPORT_NAME_SIZE], inbox[RELMQ__REPORT_NAME_SIZE];
	const relmq__report_wants *w = &r->wants;
	bool older = w->prefetch == 0;

	relmq__report_copy_text(vhost, sizeof(vhost), s->rabbitmq.vhost);
	relmq__report_copy_text(inbox, sizeof(inbox), q->consumer);
	bool both_have_vhost = !older && !w->without_broker && !q->without_broker;
	if (both_have_vhost && strcmp(w->vhost, vhost) != 0)
		return;

	bool alike = w->without_broker == q->without_broker; /* if not, the peer gets other messages */
	int64_t prefetch = 0;
	if (older)
		prefetch = implied_prefetch(&s->consumer, &r->bottleneck);
	else if (alike)
		prefetch = w->prefetch;
	bool subscribed = r->subscribed || r->partitions.subscribed != 0;

	p->count++;
	if (prefetch > p->prefetch && prefetch <= UINT16_MAX)
		p->prefetch = prefetch;
	if (w->unacked_count > p->unacked)
		p->unacked = w->unacked_count;
	p->subscribed |= r->partitions.subscribed;
	p->holds_keys = p->holds_keys || w->holds_keys;
	if (!older && subscribed) { /* older ones charge attempts in outages */
		p->can_work = p->can_work || (alike && !w->failing);
		p->other_inbox = p->other_inbox || strcmp(w->inbox, inbox) != 0;
	}
	p->older = p->older || older;
	p->lacks_lease = p->lacks_lease || !w->records_retention; /* both came with 0.5.0 */
	p->older_works = p->older_works || (older && r->recent.done > 0);
}

relmq_code relmq__peers_read(relmq__db *db, const relmq__settings *s, const char *process,
    const relmq__work_queue *queues, size_t count, relmq__peers *out, relmq_error *err)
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
