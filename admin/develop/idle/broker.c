/* admin/develop/idle/broker.c - finds what is left in a work queue's ladder and partitions. The broker does not count
 * the messages that it has delivered, so each of its consumers must report that it has none. */
#include "admin/develop/idle/parts.h"
#include "base/error.h"

static bool was_idle(const relmq__idle *idle, const relmq__report *r)
{
	return r->unacked.is_idle && r->unacked.at_ms > idle->calm_us / 1000 + 1;
}

static bool is_first_idle_report(const relmq__idle *idle, const relmq__process_report *p)
{
	for (const relmq__process_report *earlier = idle->reports.processes; earlier < p; earlier++)
		if (was_idle(idle, &earlier->report) && strcmp(earlier->id, p->id) == 0)
			return false;
	return was_idle(idle, &p->report);
}

static relmq_code count_running(relmq__idle *idle, int64_t *count)
{
	MYSQL_RES *rows = NULL;
	relmq__buf sql = { 0 };

	for (int i = 0; i < RELMQ__RUNNING_LOCKS; i++)
		relmq__buf_addf(&sql, "%s IS_USED_LOCK(" RELMQ__RUNNING_LOCK ")", i > 0 ? "," : "SELECT", i);

	relmq_code code = relmq__db_ask(&idle->servers.db, &sql, &rows, &idle->servers.err);
	MYSQL_ROW holders = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	for (int i = 0; holders != NULL && i < RELMQ__RUNNING_LOCKS; i++) {
		*count += holders[i] != NULL;
		relmq__buf_addf(&idle->left.activity, " %lld", (long long) relmq__field_number(holders[i]));
	}

	mysql_free_result(rows);
	relmq__buf_free(&sql);
	return code;
}

/* The broker does not count the consumers that stand by, so its count cannot tell whether the active one has reported.
 * Every running process must. A report from before this run may be a killed process's, so it counts only if the
 * process would hold no lock. */
relmq_code relmq__idle_read_consumers(relmq__idle *idle)
{
	int64_t running = 0, idle_count = 0;
	relmq_code code = count_running(idle, &running);

	for (size_t i = 0; i < idle->reports.process_count; i++) {
		const relmq__process_report *p = &idle->reports.processes[i];
		bool may_run = p->reported_at_ms >= idle->began_us / 1000 || p->report.version[0] == '\0' ||
		    !idle->trusts_locks || running == RELMQ__RUNNING_LOCKS;
		if (p->live && may_run && !p->report.wants.without_broker && !was_idle(idle, &p->report))
			idle->left.is_unconfirmed = true;

		idle_count += is_first_idle_report(idle, p);
		relmq__buf_addf(&idle->left.activity, " %lld:%lld", (long long) p->report.pid,
		    (long long) p->report.unacked.changes);
	}

	idle->left.is_unconfirmed = idle->left.is_unconfirmed || idle_count < running;
	return code;
}

/* Counts the subscribers that were idle after calm_us. A killed process still has a report, but never counts.
 * `partition` is negative for the work queue. */
static int64_t count_idle(const relmq__idle *idle, const relmq__idle_queue *q, int64_t partition)
{
	int64_t count = 0;
	for (size_t i = 0; i < idle->reports.process_count; i++) {
		const relmq__report *r = &idle->reports.processes[i].report;
		if (strcmp(idle->reports.processes[i].queue, q->name) != 0 ||
		    strcmp(r->wants.vhost, idle->settings->rabbitmq.vhost) != 0)
			continue;

		bool subscribed = partition < 0 ? r->subscribed : (r->partitions.subscribed >> partition & 1) != 0;
		count += subscribed && was_idle(idle, r);
	}
	return count;
}

/* A quorum queue whose leader is missing or slow counts no messages and no consumers. So the count is not believed
 * while it lacks this process. */
static void judge_consumed(
    relmq__idle *idle, const relmq__idle_queue *q, const struct relmq__member *m, int64_t partition)
{
	bool in_use = partition < (int64_t) relmq__layouts_find(&idle->servers.layouts, q->name)->highest;
	int64_t idle_count = count_idle(idle, q, partition);
	relmq__buf_addf(&idle->left.activity, " %s=%lld", m->name, (long long) m->consumers);

	if (m->ready > 0 && m->consumers == 0 && q->obstacle != NULL)
		relmq__left_add(&idle->left, RELMQ__LEFT_WAITS, "%lld message(s) in %s are not handled: %s",
		    (long long) m->ready, m->name, q->obstacle);
	else if (m->ready > 0)
		relmq__left_add(&idle->left, RELMQ__LEFT_DUE, "%lld message(s) in %s are not handled yet",
		    (long long) m->ready, m->name);
	else if (m->consumers == 0 && q->is_own && in_use)
		relmq__left_add(&idle->left, RELMQ__LEFT_DUE, "queue %s has no consumer yet", m->name);

	if (q->is_reported && idle_count < m->consumers)
		idle->left.is_unconfirmed = true;
}

static relmq_code judge_ladder(relmq__idle *idle, const relmq__idle_queue *q, const relmq__inventory *inventory)
{
	int64_t parked = 0;
	bool exists = false;

	for (const struct relmq__member *m = inventory->members; m < inventory->members + inventory->member_count;
	     m++) {
		bool is_work = strcmp(m->name, q->name) == 0;
		int64_t partition = relmq__partition_number(m->name, q->name);
		exists = exists || is_work;
		if (is_work || partition >= 0)
			judge_consumed(idle, q, m, partition);
		else if (m->parks)
			parked = m->ready;
		else if (m->ready > 0)
			relmq__left_add(&idle->left, RELMQ__LEFT_FAILED,
			    "%lld message(s) wait in %s, a retry tier of 0.7.0", (long long) m->ready, m->name);
	}

	if (!exists && q->is_own)
		return relmq__fail(&idle->servers.err, RELMQ_EBROKER, RELMQ_F_FATAL,
		    "there is no queue %s: run `relmq setup`", q->name);

	relmq_code code = relmq__idle_read_parked(idle, q, &parked);
	if (parked > 0)
		relmq__left_add(&idle->left, RELMQ__LEFT_PARKED,
		    "%lld message(s) in the parking queue of %s, without a row in message_failure", (long long) parked,
		    q->name);
	return code;
}

relmq_code relmq__idle_read_broker(relmq__idle *idle, const relmq__idle_queue *q)
{
	relmq__remover *r = &idle->servers;
	relmq__inventory inventory = { .queue = q->name };
	relmq_code code = relmq__inventory_of_broker(r, &inventory);
	return code == RELMQ_OK ? judge_ladder(idle, q, &inventory) : code;
}
