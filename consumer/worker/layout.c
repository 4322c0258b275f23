/* consumer/worker/layout.c - lets workers run a queue for RELMQ__DIRECT_MS after reading "no partitions". */
#include "base/clock.h"
#include "consumer/worker/parts.h"

static bool is_direct(const relmq_delivery *d)
{
	return d->row.key_batch == NULL && d->broker.path != RELMQ__PARTITION_TO_WORKER &&
	    relmq__state_is_pending(d->state);
}

/* If `picked` is not NULL, this worker has deliveries of that queue. They are recalled if the queue has partitions. */
static relmq_code read_layouts(
    const relmq__worker_env *e, relmq__db *db, const relmq__partitioning *picked, relmq__error *err)
{
	relmq__layouts layouts = { 0 };
	int64_t until_ms = relmq__now_ms() + RELMQ__DIRECT_MS;

	relmq_code code = relmq__layouts_read(db, &layouts, err);
	if (code != RELMQ_OK)
		return code;

	bool news = false;

	for (size_t i = 0; i < e->queue_count; i++) {
		relmq__partitioning *p = &e->queues[i].partitioning;
		const relmq__layout *l = relmq__layouts_find(&layouts, e->queues[i].settings->queue);
		bool direct = l->count == 1 && !relmq__layout_resizes(l);

		if ((l->highest > 0 || !direct) && !atomic_exchange(&p->in_use, true))
			news = true;
		relmq__work_queue_resizes(&e->queues[i], relmq__layout_resizes(l));
		if (direct)
			atomic_store(&p->direct_until_ms, until_ms);
		else if (p == picked)
			atomic_store(&p->recalled, true);
	}

	relmq__layouts_free(&layouts);
	if (news)
		relmq__queue_wake(e->mailboxes->to_router);
	return RELMQ_OK;
}

relmq_code relmq__worker_read_layouts(const relmq__worker_env *e, relmq__db *db, relmq__error *err)
{
	return read_layouts(e, db, NULL, err);
}

/* A read of the layout that began after the deliveries arrived lets them run, even if it outlasted RELMQ__DIRECT_MS. */
relmq_code relmq__worker_check_layout(
    const relmq__worker_env *e, relmq__db *db, relmq_delivery *const *ds, size_t n, bool *may_run, relmq__error *err)
{
	const relmq__partitioning *p = &e->queues[ds[0]->queue_index].partitioning;
	bool any = false;

	for (size_t i = 0; i < n && !any; i++)
		any = is_direct(ds[i]);
	bool expired = any && relmq__now_ms() >= atomic_load(&p->direct_until_ms);
	relmq_code code = expired ? read_layouts(e, db, p, err) : RELMQ_OK;

	bool recalled = any && atomic_load(&p->recalled);
	if (recalled)
		relmq__mailboxes_wake_all(e->mailboxes);
	*may_run = code == RELMQ_OK && !recalled;
	return code;
}

bool relmq__worker_must_return(const relmq__worker_env *e, const relmq_delivery *d)
{
	return atomic_load(&e->queues[d->queue_index].partitioning.recalled) && is_direct(d);
}
