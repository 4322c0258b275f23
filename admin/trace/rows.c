/* admin/trace/rows.c - finds the consumer and the queue of a row, and collects the places that are offered. */
#include <string.h>

#include "admin/trace/rows.h"
#include "program/proposal.h"

/* The current row's queue, or "". A row of message_deferred names only its consumer. */
static const char *queue_of(const relmq__traced *m)
{
	const relmq__queue_rows *rows = &m->search->finder.queues;
	const relmq__consumer_settings *configured = &m->search->settings->consumer;
	if (m->queue[0] != '\0')
		return m->queue;
	for (size_t i = 0; i < configured->queue_count; i++)
		if (strcmp(configured->queues[i].name, m->inbox) == 0)
			return configured->queues[i].queue;
	for (size_t i = 0; i < rows->count; i++)
		if (strcmp(rows->all[i].inbox, m->inbox) == 0)
			return rows->all[i].queue;
	return "";
}

/* Without a queue, the command would take the messages of other queues that have the same id or key. */
const char *relmq__trace_waiting(const relmq__traced *m, const char *verb, const char *last)
{
	const char *queue = queue_of(m);
	return queue[0] != '\0' ? TEXT("relmq waiting %s --queue %s%s", verb, relmq__shell_quoted(queue).text, last)
	                        : RELMQ__TRACE_ASK_STATUS;
}

static bool is_about(const relmq__where *w, const char *inbox, const char *queue)
{
	return (inbox == NULL || w->inbox == NULL || strcmp(w->inbox, inbox) == 0) &&
	    (queue[0] == '\0' || strcmp(w->queue, queue) == 0);
}

void relmq__trace_offer(
    relmq__traced *m, relmq__where_state is, const char *state, const char *what, const char *command)
{
	size_t i = 0;
	while (i < m->question_count && !is_about(&m->questions[i], m->inbox, m->queue))
		i++;
	if (i == CONSUMERS_MAX || m->offer_count == OFFERS_MAX)
		return;
	if (i == m->question_count)
		m->questions[m->question_count++] = (relmq__where){ .queue = m->queue, .inbox = m->inbox };
	const char *queue = relmq__trace_printable(m->trace, queue_of(m), strlen(queue_of(m)));
	m->offers[m->offer_count++] =
	    (struct offer){ { m->id, m->consumer, state, what, command, "", NULL, queue }, is, i };
}

void relmq__trace_rows(relmq__traced *m, void (*read_row)(relmq__traced *m), const char *sql)
{
	MYSQL_RES *res = relmq__trace_ask(m->search, sql);
	while (res != NULL && (m->row = mysql_fetch_row(res)) != NULL) {
		const char *named =
		    m->row[0][0] != '\0' ? m->row[0] : relmq__finder_inbox(&m->search->finder, m->row[1]);
		m->lengths = mysql_fetch_lengths(res);
		m->queue = TEXT("%s", m->row[1]);
		m->inbox = named != NULL ? TEXT("%s", named) : m->queue;
		m->consumer = relmq__trace_printable(m->trace, m->inbox, strlen(m->inbox));
		read_row(m);
	}
	mysql_free_result(res);
}
