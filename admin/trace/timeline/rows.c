/* admin/trace/timeline/rows.c - finds the consumer and the queue of a row, and collects the places that are offered. */
#include <string.h>

#include "admin/trace/timeline/rows.h"
#include "program/proposal.h"

/* The current row's queue, or "". A row of message_deferred names only its consumer. */
static const char *queue_of(const relmq__traced *traced)
{
	const relmq__queue_rows *rows = &traced->search->finder.queues;
	const relmq__consumer_settings *configured = &traced->search->settings->consumer;

	if (traced->queue[0] != '\0')
		return traced->queue;

	for (size_t i = 0; i < configured->queue_count; i++)
		if (strcmp(configured->queues[i].name, traced->inbox) == 0)
			return configured->queues[i].queue;

	for (size_t i = 0; i < rows->count; i++)
		if (strcmp(rows->all[i].inbox, traced->inbox) == 0)
			return rows->all[i].queue;
	return "";
}

/* Without a queue, the command would take the messages of other queues that have the same id or key. */
const char *relmq__trace_waiting(const relmq__traced *traced, const char *verb, const char *last)
{
	const char *queue = queue_of(traced);
	return queue[0] != '\0' ? TEXT("relmq waiting %s --queue %s%s", verb, relmq__shell_quoted(queue).text, last)
	                        : RELMQ__TRACE_ASK_STATUS;
}

static bool is_about(const relmq__where *w, const char *inbox, const char *queue)
{
	return (inbox == NULL || w->inbox == NULL || strcmp(w->inbox, inbox) == 0) &&
	    (queue[0] == '\0' || strcmp(w->queue, queue) == 0);
}

void relmq__trace_offer(
    relmq__traced *traced, relmq__message_state is, const char *state, const char *what, const char *command)
{
	size_t i = 0;
	while (i < traced->question_count && !is_about(&traced->questions[i], traced->inbox, traced->queue))
		i++;
	if (i == CONSUMERS_MAX || traced->offer_count == OFFERS_MAX)
		return;

	if (i == traced->question_count)
		traced->questions[traced->question_count++] =
		    (relmq__where){ .queue = traced->queue, .inbox = traced->inbox };

	const char *queue = relmq__trace_printable(traced->trace, queue_of(traced), strlen(queue_of(traced)));
	const relmq__trace_state offered = { traced->id, traced->consumer, state, what, command, "", NULL, queue,
		traced->duplicate_of, .is = is, .waits_for = traced->waits_for };
	traced->offers[traced->offer_count++] = (struct offer){ offered, i, traced->letter };
}

void relmq__trace_event_at(const relmq__traced *traced, int column, relmq__event_kind kind, const char *what)
{
#define NAME(constant, name) [RELMQ__EVENT_##constant] = name,
	static const char *const names[] = { RELMQ__EVENT_LIST(NAME) };
	relmq__trace_add_event(traced->trace,
	    &(relmq__trace_event){
	        number(traced, column), traced->id, traced->consumer, names[kind], what, "", NULL, kind });
}

void relmq__trace_turn_to(relmq__traced *traced, const char *inbox, const char *queue)
{
	const char *named = inbox[0] != '\0' ? inbox : relmq__finder_inbox(&traced->search->finder, queue);

	traced->queue = TEXT("%s", queue);
	traced->inbox = named != NULL ? TEXT("%s", named) : traced->queue;
	traced->consumer = relmq__trace_printable(traced->trace, traced->inbox, strlen(traced->inbox));
}

void relmq__trace_rows(relmq__traced *traced, void (*read_row)(relmq__traced *traced), const char *sql)
{
	MYSQL_RES *res = relmq__trace_ask(traced->search, sql);
	while (res != NULL && (traced->row = mysql_fetch_row(res)) != NULL) {
		traced->lengths = mysql_fetch_lengths(res);
		relmq__trace_turn_to(traced, traced->row[0], traced->row[1]);
		read_row(traced);
		traced->duplicate_of = traced->waits_for = NULL;
	}
	mysql_free_result(res);
}
