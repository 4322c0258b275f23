/* admin/install/setup/old_tiers.c - deletes the retry tiers of 0.7.0, the queues in which that release let retries
 * wait.
 *
 * A tier returns its messages to the work queue by itself, and only a consumer of 0.7.0 fills it. So an empty tier
 * stays empty once no such consumer is left. The queue's row names the tiers until the last of them and their policy
 * are gone, so the next run finishes one that was killed. */
#include <string.h>

#include "admin/install/remove/remove.h"
#include "admin/install/setup/broker.h"
#include "base/fit.h"
#include "program/program.h"
#include "records/queues/queue_write.h"
#include "records/reports/report_read.h"
#include "records/waiting/failure_table.h"
#include "settings/settings.h"

static bool is_tier(const relmq__inventory *inventory, const struct relmq__member *m)
{
	bool is_work_queue = strcmp(m->name, inventory->queue) == 0;
	return !m->parks && !is_work_queue && relmq__partition_number(m->name, inventory->queue) < 0;
}

/* Why a consumer may still publish to the queue's tiers; or NULL. Only its report tells a consumer's release. One of
 * 0.7.0 may be only stopped, and would wait for its tiers, so it counts as left until today's `has_taken_over`. */
static const char *find_user(const relmq__inventory *inventory, const relmq__reports *reports, bool has_taken_over)
{
	int64_t consumers = 0;
	for (const struct relmq__member *m = inventory->members; m < inventory->members + inventory->member_count; m++)
		if (!m->parks && m->consumers > consumers)
			consumers = m->consumers;

	for (size_t i = 0; i < reports->process_count; i++) {
		const relmq__process_report *p = &reports->processes[i];
		if (!p->live || strcmp(p->queue, inventory->queue) != 0)
			continue;
		if (strverscmp(p->report.version, "0.8.0") < 0)
			return "a consumer of 0.7.0 runs";
		has_taken_over = true;
		consumers--;
	}

	if (consumers > 0)
		return "it has a consumer that does not report to this database";
	return has_taken_over ? NULL : "no consumer of this release has run for it with this database";
}

/* In a database of an earlier release, today's consumer confirms its queue at its first start. */
static relmq_code read_is_confirmed(const relmq__setup *setup, relmq__remover *r, const char *queue, int64_t *confirmed)
{
	relmq_code code = relmq__db_number(&r->db, 0, confirmed, &r->err,
	    "SELECT confirmed_at IS NOT NULL FROM relmq_layout WHERE queue = %s:bytes", queue);
	return relmq__setup_unless_unmigrated(setup, code, &r->err);
}

/* Deletes the empty tiers. Sets *obstacle if a tier stays. */
static relmq_code delete_tiers(const relmq__setup *setup, relmq__remover *r, const relmq__queue_row *row,
    const relmq__reports *reports, const char **obstacle)
{
	relmq__inventory inventory = { .queue = row->queue };
	int64_t overdue = 0, confirmed = 0;

	/* The broker does not count a message that has expired, but that the work queue has not accepted yet. Its row in
	 * message_failure is read after the count, so that a message which expires in between is not missed. */
	relmq_code code = relmq__inventory_of_broker(r, &inventory);
	if (code == RELMQ_OK)
		code = relmq__failure_count_in_broker(&r->db, row->queue, RELMQ__RETRIES_DUE, &overdue, &r->err);
	if (code == RELMQ_OK)
		code = read_is_confirmed(setup, r, row->queue, &confirmed);

	const char *keeps_all = find_user(&inventory, reports, confirmed != 0);
	if (keeps_all == NULL && overdue > 0)
		keeps_all = "a retry is on its way back (if it was purged, delete them yourself)";

	for (size_t i = 0; code == RELMQ_OK && i < inventory.member_count; i++) {
		const struct relmq__member *m = &inventory.members[i];
		if (!is_tier(&inventory, m))
			continue;

		if (keeps_all != NULL || m->ready > 0) {
			*obstacle = keeps_all != NULL ? keeps_all : "retries still wait there";
			continue;
		}

		if (r->changes)
			code = relmq__remover_delete_queue(r, m->name);
		if (code == RELMQ_OK)
			relmq__setup_say(setup, true, "queue", m->name, "deleted, because no retry waits in RabbitMQ");
	}
	return code;
}

static relmq_code tidy_queue(
    const relmq__setup *setup, relmq__remover *r, const relmq__queue_row *row, const relmq__reports *reports)
{
	char note[RELMQ__ERROR_TEXT_SIZE];
	const char *obstacle = NULL;

	relmq_code code = delete_tiers(setup, r, row, reports, &obstacle);
	if (code == RELMQ_OK && obstacle != NULL) {
		(void) relmq__fit_text(
		    note, sizeof(note), "its retry tiers stay, because %s: run `relmq setup` again later", obstacle);
		relmq__setup_say(setup, false, "note: queue", row->queue, note);
		return RELMQ_OK;
	}

	if (code == RELMQ_OK && r->api.broker != NULL)
		code = relmq__remover_remove_policies(r, row->queue, (const char *[]){ "tier", NULL });
	if (code == RELMQ_OK && r->changes)
		code = relmq__queue_row_forget_tiers(&r->db, row->queue, &r->err);
	return code;
}

static bool has_tiers(const relmq__setup *setup, const relmq__queue_row *row)
{
	return row->tiers[0] != '\0' && relmq__settings_dlx(setup->settings, row->queue) != NULL &&
	    relmq__setup_owns_row(setup, row->queue);
}

void relmq__setup_delete_old_tiers(relmq__setup *setup)
{
	relmq__remover r = { .settings = setup->settings, .changes = !setup->dry_run };
	relmq__reports reports = { 0 };

	size_t first = 0;
	while (first < setup->rows.count && !has_tiers(setup, &setup->rows.all[first]))
		first++;
	if (first == setup->rows.count)
		return;

	relmq__conn_close(&setup->conn, true); /* the remover opens its own, and the broker may limit their number */
	relmq_code code = relmq__remover_open(&r);
	if (code == RELMQ_OK)
		code = relmq__conn_open_any(&r.conn, &setup->settings->rabbitmq, "relmq setup", &r.err);
	if (code == RELMQ_OK)
		code = relmq__reports_read(&r.db, &reports, &r.err);

	for (size_t i = first; code == RELMQ_OK && i < setup->rows.count; i++)
		if (has_tiers(setup, &setup->rows.all[i]))
			code = tidy_queue(setup, &r, &setup->rows.all[i], &reports);

	if (code != RELMQ_OK)
		(void) relmq__program_fail("setup: warning: the retry tiers of 0.7.0 stay: %s", r.err.text);
	relmq__reports_free(&reports);
	relmq__remover_free(&r);
}
