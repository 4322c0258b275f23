/* admin/trace/rows.c - finds the consumer and the queue of a row, and collects the places that are offered. */
#include <string.h>

#include "admin/trace/rows.h"

/* A row of message_deferred names only its consumer. */
const char *relmq__trace_waiting(const relmq__traced *m, const char *words, const char *last)
{
	const relmq__queue_rows *rows = &m->search->finder.queues;
	const char *queue = m->queue;
	for (size_t i = 0; i < rows->count && queue[0] == '\0'; i++)
		if (strcmp(rows->all[i].inbox, m->inbox) == 0)
			queue = rows->all[i].queue;
	return TEXT("relmq waiting %s %s%s%s%s", words, queue[0] != '\0' ? "--queue " : "",
	    queue[0] != '\0' ? relmq__trace_word(m->trace, queue, strlen(queue)) : "", queue[0] != '\0' ? " " : "",
	    last);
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
	m->offers[m->offer_count++] = (struct offer){ { m->id, m->consumer, state, what, command, "", NULL }, is, i };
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
