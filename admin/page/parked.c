/* admin/page/parked.c - the parked messages of each queue, by reason. */
#include <string.h>

#include "admin/page/parts.h"
#include "admin/page/reasons.h"
#include "admin/serve/figures.h"
#include "admin/shell.h"

static void write_groups(relmq__buf *out, const relmq__reasons *reasons, int64_t parked)
{
	RELMQ__HTML(out, "<ul class='rows reasons'>\n");
	for (size_t i = 0; i < reasons->count; i++) {
		const relmq__reason_group *group = &reasons->groups[i];
		RELMQ__HTML(out, "<li><b>%s</b><p><span>%s</span><small>%s ", relmq__label_count(group->count).text,
		    group->reason[0] != '\0' ? group->reason : "(no reason given)",
		    group->count > 1 ? "Trace the newest:" : "Trace:");
		relmq__page_trace_link(out, group->msg_id.text, group->msg_id.len);
		RELMQ__HTML(out, "</small></p></li>\n");
		parked -= group->count;
	}
	if (parked > 0)
		RELMQ__HTML(out,
		    "<li><b>%s</b><p class='quiet'>not grouped here; the command lists all reasons</p></li>\n",
		    relmq__label_count(parked).text);
	RELMQ__HTML(out, "</ul>\n");
}

static void write_commands(relmq__buf *out, const relmq__seen_queue *queue)
{
	if (queue->parking.ready > 0) {
		relmq__buf command = { 0 };
		relmq__buf_adds(&command, "relmq-dlx list --by reason --queue ");
		relmq__shell_word(&command, queue->name, strlen(queue->name));
		relmq__page_command(out, command.failed ? NULL : command.data);
		relmq__buf_free(&command);
	}
	if (queue->parked.count > 0)
		relmq__page_command(
		    out, "SELECT queue, reason, COUNT(*) FROM message_parked WHERE replayed_at IS NULL GROUP BY 1, 2;");
}

static void write_queue(relmq__buf *out, const relmq__seen_queue *queue, const relmq__reasons *reasons)
{
	const int64_t parked = relmq__reasons_parked(queue);
	RELMQ__HTML(out, "<article class='card'><div class='head'><h3>%s</h3><small>%s%s parked</small></div>\n",
	    queue->name, relmq__label_count(parked).text, queue->parked.count >= RELMQ__ROWS_SAMPLED ? " or more" : "");
	if (reasons != NULL && reasons->part.known)
		write_groups(out, reasons, parked);
	else
		relmq__page_not_known(
		    out, reasons != NULL ? reasons->part.why : "the reasons cannot be read from the database");
	write_commands(out, queue);
	RELMQ__HTML(out, "</article>\n");
}

void relmq__page_parked(relmq__buf *out, const relmq__view *view)
{
	const relmq__snapshot *snapshot = view->snapshot;
	int shown = 0, not_known = 0;
	RELMQ__HTML(out, "<section id='parked'><h2>Parked messages</h2>\n");
	for (size_t i = 0; i < snapshot->queue_count; i++) {
		const relmq__seen_queue *queue = &snapshot->queues[i];
		if (relmq__reasons_parked(queue) > 0) {
			write_queue(out, queue, view->reasons != NULL ? &view->reasons[i] : NULL);
			shown++;
		} else if (relmq__figures_of_queue(snapshot, queue).parked < 0) {
			not_known++;
		}
	}
	if (not_known > 0)
		RELMQ__HTML(
		    out, "<p class='quiet'>Not known for %d queue%s.</p>\n", not_known, not_known == 1 ? "" : "s");
	else if (shown == 0)
		RELMQ__HTML(out, "<p class='quiet'>%s</p>\n",
		    snapshot->queue_count > 0 ? "No message is parked." : "The configuration names no queue.");
	RELMQ__HTML(out, "</section>\n");
}
