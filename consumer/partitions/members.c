/* consumer/partitions/members.c - reads the reports of a queue's processes: the number that they agree on, and who is
 * to consume which partition. A wrong view of the members costs time, but never the order. */
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/partitions/route.h"
#include "db/literal.h"
#include "db/times.h"
#include "records/reports/report_read.h"

enum { ID, REPORT, AGE_MS };
enum {
	REFRESH_MS = 500,
	MEMBER_MS = 4000, /* four reports: a process that is silent for longer loses its partitions */
	MEMBERS_MAX = RELMQ__PARTITIONS_MAX + 1 /* further processes are neither owner nor backup */
};

typedef struct members {
	struct {
		relmq__partition_set subscribed;
		int64_t reported_ms;
	} all[MEMBERS_MAX]; /* the processes, in the order of their ids, and so of their starts */
	size_t count;
	size_t self;   /* this process's index in `all`; SIZE_MAX: not placed yet */
	int64_t other; /* the lowest differing `partitions` of another process; -1: none */
	char wanted_by[RELMQ__REPORT_NAME_SIZE + 32];
} members;

static void add(members *m, relmq__partition_set subscribed, int64_t reported_ms)
{
	if (m->count < MEMBERS_MAX) {
		m->all[m->count].subscribed = subscribed;
		m->all[m->count].reported_ms = reported_ms;
	}
	m->count++;
}

/* This process is a member also before its first report. */
static void add_self(members *m)
{
	if (m->self != SIZE_MAX)
		return;
	m->self = m->count;
	add(m, 0, 0);
}

static bool add_row(members *m, const relmq__queue_router *r, MYSQL_ROW row, int64_t asked_ms)
{
	relmq__report report;
	const relmq__report_partitions *p = &report.partitions;
	int order = strcmp(row[ID], relmq__reporter_id(r->env->reporter));

	if (order >= 0)
		add_self(m);
	if (order == 0)
		return true;

	if (!relmq__report_from_json(&report, row[REPORT]))
		return false;
	if (p->wanted != r->queue->settings->partitions && (m->other < 0 || p->wanted < m->other)) {
		m->other = p->wanted;
		(void) snprintf(m->wanted_by, sizeof(m->wanted_by), "%lld on %s", (long long) report.pid, report.host);
	}

	int64_t age_ms = strtoll(row[AGE_MS], NULL, 10);
	if (p->wanted > 0 && age_ms < MEMBER_MS && (report.subscribed || p->subscribed != 0))
		add(m, p->subscribed, asked_ms - (relmq__max(age_ms, 0)));
	return true;
}

static relmq_code read_members(members *m, const relmq__queue_router *r, relmq__db *db, relmq__error *err)
{
	MYSQL_RES *rows;
	char queue[RELMQ__REPORT_NAME_SIZE];
	int64_t asked_ms = relmq__now_ms();
	relmq__report_copy_text(queue, sizeof(queue), r->name);

	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT id, report, %s DIV 1000 FROM relmq_consumer"
	    " WHERE " RELMQ__REPORT_LIVE " AND queue = %s:bytes ORDER BY id",
	    RELMQ__AGE_US("reported_at"), queue);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
		if (!add_row(m, r, row, asked_ms))
			code = relmq__fail_nomem(err);
	mysql_free_result(rows);

	add_self(m);
	return code;
}

/* Partition i belongs to member i mod n, and the next member stands by. */
static void assign(relmq__queue_router *r, const members *m)
{
	relmq__partitioning *p = &r->queue->partitioning;
	relmq__partition_set owned = 0, backed = 0;

	for (unsigned i = 0; i < RELMQ__PARTITIONS_MAX; i++) {
		size_t owner = i % m->count;
		int64_t seen_ms =
		    (m->all[owner].subscribed & relmq__partition_bit(i)) != 0 ? m->all[owner].reported_ms : 0;
		atomic_store(&p->all[i].owner_seen_ms, i < r->layout.highest ? seen_ms : relmq__now_ms());
		owned |= owner == m->self ? relmq__partition_bit(i) : 0;
		backed |= (owner + 1) % m->count == m->self ? relmq__partition_bit(i) : 0;
	}

	atomic_store(&p->owned, owned & relmq__partitions_below(r->layout.highest));
	atomic_store(&p->backed, backed & relmq__partitions_below(r->layout.highest));
	relmq__mailboxes_wake_receiver(r->env->mailboxes);
}

/* Sets the number of partitions that all processes want. That is 1 while a process ignores the layout, because it would
 * run a key's later messages while earlier ones wait in a partition. */
static void agree(relmq__queue_router *r, const members *m)
{
	char line[RELMQ_REASON_SIZE] = "";
	int64_t own = r->queue->settings->partitions;
	if (m->other < 0)
		r->agreed = (unsigned) own;
	else
		r->agreed = m->other == 0 ? 1 : 0;

	if (m->other == 0 && (own > 1 || r->layout.count > 1))
		(void) relmq__fit_text(line, sizeof(line),
		    "queue %s works without partitions while process %s runs: upgrade that process, or let it read "
		    "relmq_layout",
		    r->name, m->wanted_by);
	else if (m->other > 0)
		(void) relmq__fit_text(line, sizeof(line),
		    "queue %s keeps its layout until all its processes have the same \"partitions\": this one has %lld, "
		    "process %s has %lld",
		    r->name, (long long) own, m->wanted_by, (long long) m->other);

	if (m->other > 0) /* while the numbers differ no resize is tried, so none is blocked */
		r->resize_error.code = RELMQ_OK;

	uint64_t hash = relmq__hash(line, strlen(line));
	if (line[0] != '\0' && hash != r->logged_hash)
		LOG_WARN("router", "%s", line);
	r->logged_hash = hash;
}

relmq_code relmq__members_refresh(relmq__queue_router *r, relmq__db *db, relmq__error *err)
{
	members m = { .self = SIZE_MAX, .other = -1 };
	if (relmq__now_ms() < r->refresh_at_ms)
		return RELMQ_OK;

	relmq_code code = read_members(&m, r, db, err);
	if (code != RELMQ_OK)
		return code;

	r->refresh_at_ms = relmq__now_ms() + relmq__min(r->env->settings->consumer.report_interval_ms, REFRESH_MS);
	assign(r, &m);
	agree(r, &m);

	return RELMQ_OK;
}
