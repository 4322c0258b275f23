/* admin/health/rules/vhost.c - the rule that relays, participants and queues have the outbox's virtual host. */
#include <string.h>

#include "admin/health/rules/rule.h"

static void check_consumers(relmq__evaluation *e)
{
	const relmq__reports *all = &e->snapshot->consumers;
	for (size_t i = 0; i < all->process_count; i++) {
		const relmq__process_report *p = &all->processes[i];
		if (!p->live || !p->report.wants.holds_commands)
			continue;
		e->stands_still = true;
		relmq__evaluation_yes(e, 0,
		    "commands of a saga wait in queue %s of %s, because the outbox would send"
		    " the answers to another virtual host; " RELMQ__VHOST_REMEDY,
		    p->queue, p->report.wants.vhost);
	}
}

static bool is_left(const relmq__vhost_record *outbox, const char *vhost)
{
	return outbox->former[0] != '\0' && strcmp(vhost, outbox->former) == 0;
}

/* A queue that still has a consumer in the former virtual host misses what this database sends. */
static void check_left_consumers(relmq__evaluation *e, const relmq__vhost_record *outbox)
{
	const relmq__reports *all = &e->snapshot->consumers;
	for (const relmq__process_report *p = all->processes; p < all->processes + all->process_count; p++) {
		if (!p->live || !is_left(outbox, p->report.wants.vhost))
			continue;
		relmq__evaluation_yes(e, 0,
		    "the outbox has moved to %s, but queue %s is still in %s, and its consumer gets no messages from this"
		    " database; let it empty the queue, and move its file too; relmq setup --move-outbox with that file"
		    " takes an unwanted move back",
		    outbox->name, p->queue, outbox->former);
	}
}

static void check_queues(relmq__evaluation *e, const relmq__vhost_record *outbox)
{
	const relmq__queue_rows *rows = &e->snapshot->rows;
	for (size_t i = 0; i < rows->count; i++)
		if (is_left(outbox, rows->all[i].vhost))
			relmq__evaluation_yes(e, 0,
			    "the outbox has moved to %s, but queue %s is still in %s; let its consumers empty it, stop them,"
			    " and run `relmq setup` with their configuration and the new rabbitmq.vhost; if the move has"
			    " renamed the queue, retire it with the old virtual host instead",
			    outbox->name, rows->all[i].queue, outbox->former);
}

/* The first yes counts, so the reasons that lose or stop messages come first. */
void relmq__find_vhost_differs(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	const relmq__seen_relays *relays = &s->relays;
	if (!relmq__evaluation_knows(e, &relays->part) || s->choice.row.broker == RELMQ__BROKER_NONE)
		return;

	check_consumers(e);
	check_left_consumers(e, &relays->vhost);

	check_queues(e, &relays->vhost);
}
