/* admin/health/inspect/partitions.c - finds each queue's partitions by its layout, and who holds them. */
#include "admin/health/inspect/parts.h"
#include "base/error.h"

void relmq__inspect_layouts(relmq__db *db, relmq__snapshot *s)
{
	relmq__error err = {};
	relmq__layouts layouts = { 0 };

	relmq_code code = relmq__layouts_read(db, &layouts, &err);
	s->layouts_unreadable = layouts.unreadable;
	if (layouts.unreadable)
		code = relmq__fail(&err, RELMQ_ESCHEMA, 0,
		    "relmq_layout cannot be read: run `relmq migrate`, and check the account's rights");
	(void) relmq__known_set(&s->layouts, code, &err);

	relmq__seen_queue *q;
	for (size_t n = 0; s->layouts.known && (q = relmq__snapshot_queue(s, n)) != NULL; n++)
		q->layout = *relmq__layouts_find(&layouts, q->name);

	relmq__layouts_free(&layouts);
}

/* Makes `p` the *best report if it `fits` and is newer: a killed process's report lingers beside its successor's. */
static void prefer(const relmq__process_report **best, const relmq__process_report *p, bool fits)
{
	if (fits && (*best == NULL || p->reported_at_ms > (*best)->reported_at_ms))
		*best = p;
}

static void find_holders(const relmq__reports *all, relmq__seen_queue *q)
{
	const relmq__process_report *active[RELMQ__PARTITIONS_MAX] = { 0 };

	for (const relmq__process_report *p = all->processes; p < all->processes + all->process_count; p++) {
		const relmq__report_partitions *r = &p->report.partitions;
		if (!p->live || strcmp(p->queue, q->name) != 0)
			continue;

		prefer(&q->router, p, r->routes);
		for (unsigned i = 0; i < q->partition_count; i++) {
			prefer(&active[i], p, r->active >> i & 1);
			prefer(&q->partitions[i].holder, p, (r->owned & r->subscribed) >> i & 1);
		}
	}

	for (unsigned i = 0; i < q->partition_count; i++)
		if (active[i] != NULL)
			q->partitions[i].holder = active[i];
}

/* If relmq_layout cannot be read, the configuration's number of partitions is the best guess. */
static bool add_partitions(const relmq__snapshot *s, relmq__seen_queue *q)
{
	unsigned configured =
	    q->consumer != NULL && q->consumer->partitions > 1 ? (unsigned) q->consumer->partitions : 0;
	unsigned count = s->layouts.known ? q->layout.highest : configured;
	if (count == 0)
		return true;

	q->partitions = calloc(count, sizeof(*q->partitions));
	q->partition_count = q->partitions != NULL ? count : 0;
	for (unsigned i = 0; i < q->partition_count; i++)
		relmq__partition_name(q->partitions[i].queue.name, q->name, i);

	if (s->reports.known)
		find_holders(&s->consumers, q);
	return q->partitions != NULL;
}

bool relmq__inspect_partitions(relmq__snapshot *s)
{
	relmq__seen_queue *q;

	for (size_t n = 0; (q = relmq__snapshot_queue(s, n)) != NULL; n++) {
		if (!add_partitions(s, q))
			return false;
	}
	return true;
}
