/* records/reports/report_read.c - one statement reads the rows of processes and the sums, so that no count is seen
 * twice. */
#include "records/reports/report_read.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "db/times.h"

enum { QUEUE, REPORT, REPORTED_AT_MS, LIVE, ID };

#define REPORTED_MS RELMQ__EPOCH_MS("reported_at")

/* One statement sees both tables at one moment, so it counts a row that moves to the sums exactly once. */
static const char select_all[] =
    "SELECT queue, report, " REPORTED_MS ", " RELMQ__REPORT_LIVE ", id FROM relmq_consumer UNION ALL"
    " SELECT queue, report, " REPORTED_MS ", NULL, NULL FROM relmq_consumer_sum ORDER BY queue, id";

static size_t known_samples(const relmq__report *r)
{
	size_t n = 0;
	for (size_t i = 0; i < r->ready_count; i++)
		n += r->ready[i] >= 0;
	return n;
}

static void add_live(relmq__queue_report *q, const relmq__report *r)
{
	relmq__report *sum = &q->sum;
	q->live++;
	q->subscribed += r->subscribed;
	sum->subscribed = q->subscribed > 0;

	relmq__report_counts_add(&sum->recent, &r->recent);
	if (known_samples(r) >= known_samples(sum)) {
		memcpy(sum->ready, r->ready, sizeof(sum->ready));
		sum->ready_count = r->ready_count;
	}

	if (r->rate > 0 && (sum->rate == 0 || r->rate < sum->rate))
		sum->rate = r->rate;
	if (r->bottleneck.cause > sum->bottleneck.cause)
		sum->bottleneck = r->bottleneck;
	if (r->batch_gain_percent > sum->batch_gain_percent)
		sum->batch_gain_percent = r->batch_gain_percent;

	if (r->longest_ms > sum->longest_ms) {
		sum->longest_ms = r->longest_ms;
		sum->timeout_ms = r->timeout_ms;
		sum->pid = r->pid;
		memcpy(sum->longest_id, r->longest_id, sizeof(sum->longest_id));
		memcpy(sum->host, r->host, sizeof(sum->host));
	}
}

static bool add_row(relmq__reports *all, MYSQL_ROW row)
{
	relmq__process_report p = { .live = row[LIVE] != NULL && row[LIVE][0] == '1' };
	if (!relmq__report_from_json(&p.report, row[REPORT]))
		return false;

	relmq__report_copy_text(p.queue, sizeof(p.queue), row[QUEUE]);
	relmq__report_copy_text(p.id, sizeof(p.id), row[ID] != NULL ? row[ID] : "");
	p.reported_at_ms = relmq__field_number(row[REPORTED_AT_MS]);

	if (all->queue_count == 0 || strcmp(all->queues[all->queue_count - 1].queue, p.queue) != 0)
		memcpy(all->queues[all->queue_count++].queue, p.queue, sizeof(p.queue));
	relmq__queue_report *q = &all->queues[all->queue_count - 1];

	relmq__report_add_lasting(&q->sum, &p.report);
	if (p.reported_at_ms > q->reported_at_ms)
		q->reported_at_ms = p.reported_at_ms;
	if (p.live)
		add_live(q, &p.report);

	if (row[LIVE] != NULL)
		all->processes[all->process_count++] = p;
	return true;
}

const char *relmq__reports_remedy(const relmq__error *err)
{
	if (err->native == ER_NO_SUCH_TABLE)
		return "run `relmq migrate`";
	if (err->native == ER_TABLEACCESS_DENIED_ERROR || err->native == ER_COLUMNACCESS_DENIED_ERROR)
		return "run `relmq migrate`, and give the account rights to relmq_consumer and relmq_consumer_sum";
	return NULL;
}

relmq_code relmq__reports_read(relmq__db *db, relmq__reports *out, relmq__error *err)
{
	MYSQL_RES *rows;
	*out = (relmq__reports){ 0 };

	relmq_code code = relmq__db_askf(db, &rows, err, "%s", select_all);
	const char *remedy = code != RELMQ_OK && err != NULL ? relmq__reports_remedy(err) : NULL;
	if (remedy != NULL)
		return relmq__fail_from(err, RELMQ_ESCHEMA, 0, RELMQ_FROM_MYSQL, err->native,
		    "the reports of consumers cannot be read: %s", remedy);
	if (code != RELMQ_OK)
		return code;

	out->queues = calloc((size_t) mysql_num_rows(rows) + 1, sizeof(*out->queues));
	out->processes = calloc((size_t) mysql_num_rows(rows) + 1, sizeof(*out->processes));
	bool ok = out->queues != NULL && out->processes != NULL;
	for (MYSQL_ROW row; ok && (row = mysql_fetch_row(rows)) != NULL;)
		ok = add_row(out, row);

	mysql_free_result(rows);
	if (ok)
		return RELMQ_OK;
	relmq__reports_free(out);
	return relmq__fail_nomem(err);
}

const relmq__queue_report *relmq__reports_find(const relmq__reports *reports, const char *queue)
{
	for (size_t i = 0; i < reports->queue_count; i++)
		if (strcmp(reports->queues[i].queue, queue) == 0)
			return &reports->queues[i];
	return NULL;
}

void relmq__reports_free(relmq__reports *reports)
{
	free(reports->queues);
	free(reports->processes);
	*reports = (relmq__reports){ 0 };
}
