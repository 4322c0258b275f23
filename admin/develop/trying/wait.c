/* admin/develop/trying/wait.c - traces the message again and again, and makes one line of each queue's place. */
#include "admin/develop/trying/wait.h"

#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "admin/trace/timeline/trace.h"
#include "base/clock.h"
#include "base/hash.h"
#include "base/idset.h"
#include "base/minmax.h"
#include "program/program.h"
#include "program/proposal.h"
#include "records/queues/queue_row.h"
#include "records/reports/report_read.h"
#include "json/write.h"

#define TEXT(...) relmq__trace_format(&l->trace, __VA_ARGS__)

enum {
	FIRST_PAUSE_MS = 10,
	PAUSE_MAX_MS = 500,
	QUIET_MS = 1000 /* the cause of a shorter wait is not printed */,
	LOCK_WAIT_S = 5
};

static const char *const outcome_names[] = {
	[RELMQ__NO_ENDING] = "waiting",
	[RELMQ__ENDS_DONE] = "done",
	[RELMQ__ENDS_FAILED] = "failed",
};

typedef struct leg {       /* the message's progress towards one queue */
	const char *queue; /* "": the message is in the outbox, or no queue is known */
	relmq__ending outcome;
	const char *text, *command;
	const char *cause; /* why the message waits; unlike `text`, it does not change during that wait */
} leg;

typedef struct look { /* one reading of the message's state; `trace` owns the texts */
	const relmq__wait *wait;
	relmq__trace trace;
	const char *id; /* the message's id, escaped as in the trace */
	relmq__reports reports;
	bool has_reports;
	relmq__queue_rows rows;
	int64_t relays; /* live relays; -1: not known */
	leg *legs;
	size_t count;
	bool is_unread; /* the database has failed, and the one leg says so */
} look;

static bool equal(const char *word, const char *other)
{
	return strcmp(word, other) == 0;
}

static const char *printable(look *l, const char *text)
{
	return relmq__trace_printable(&l->trace, text, strlen(text));
}

/* --- one look -------------------------------------------------------------------------------- */

/* The message's last event with this consumer and kind since it was written; or NULL. */
static const relmq__trace_event *event_since(const look *l, const char *consumer, relmq__event_kind kind)
{
	const relmq__trace_event *found = NULL;
	for (const relmq__trace_event *e = l->trace.events; e < l->trace.events + l->trace.event_count; e++)
		if (e->at_us >= l->wait->written_us && equal(e->msg_id, l->id) && equal(e->consumer, consumer) &&
		    e->kind == kind)
			found = e;
	return found;
}

static bool is_own(const look *l, const relmq__trace_state *p)
{
	return p->saga[0] == '\0' && equal(p->msg_id, l->id);
}

static const relmq__trace_state *state_at(const look *l, const char *consumer)
{
	for (const relmq__trace_state *p = l->trace.states; p < l->trace.states + l->trace.state_count; p++)
		if (is_own(l, p) && equal(p->consumer, consumer))
			return p;
	return NULL;
}

/* Describes the wait in the outbox. False: the row has left the outbox. If several rows have the id, the newest
 * counts. */
static bool find_in_outbox(look *l, leg *out)
{
	const relmq__trace_state *p = state_at(l, "");
	if (p == NULL || event_since(l, "", RELMQ__EVENT_WRITTEN) == NULL ||
	    event_since(l, "", RELMQ__EVENT_SENT) != NULL)
		return false;

	const relmq__trace_event *why = NULL;
	if (p->is == RELMQ__IS_REFUSED)
		why = event_since(l, "", RELMQ__EVENT_REFUSED);
	else if (p->is == RELMQ__IS_ABANDONED)
		why = event_since(l, "", RELMQ__EVENT_ABANDONED);

	*out = (leg){ "", relmq__message_endings[p->is], p->text, p->command, p->state };
	if (why != NULL)
		out->text = TEXT("%s: %s", p->text, why->text);

	if (out->outcome == RELMQ__NO_ENDING && l->relays == 0)
		*out = (leg){ "", RELMQ__NO_ENDING, "no relay runs", relmq__trace_command(&l->trace, "relmq run"),
			"no relay" };
	return true;
}

/* Replaces the leg's text if the whole queue waits: it is paused, or has no consumer. */
static void explain_queue(look *l, leg *out)
{
	const relmq__queue_report *r = l->has_reports ? relmq__reports_find(&l->reports, out->queue) : NULL;
	const relmq__queue_row *row = relmq__queue_rows_find(&l->rows, out->queue);
	if (row != NULL && row->pause.since_us != 0)
		*out =
		    (leg){ out->queue, RELMQ__NO_ENDING, TEXT("%s has paused the queue", printable(l, row->pause.who)),
			    relmq__trace_command(
			        &l->trace, TEXT("relmq queue resume%s", relmq__shell_last(row->queue).text)),
			    "by hand" };
	else if (l->has_reports && (r == NULL || r->live == 0))
		*out = (leg){ out->queue, RELMQ__NO_ENDING, "no consumer runs",
			relmq__trace_command(&l->trace, "relmq run"), "no consumer" };
	else if (r != NULL && r->sum.bottleneck.cause >= RELMQ__CAUSE_PAUSE)
		*out = (leg){ out->queue, RELMQ__NO_ENDING,
			TEXT("the handler has paused the queue: %s", printable(l, r->sum.bottleneck.reason)), "",
			"pause" };
}

static leg leg_to(look *l, const char *queue, const char *consumer)
{
	const relmq__trace_state *p = state_at(l, consumer);
	const relmq__ending ending = p != NULL ? relmq__message_endings[p->is] : RELMQ__NO_ENDING;

	if (ending == RELMQ__ENDS_DONE && p->duplicate_of != NULL) {
		const char *first = p->duplicate_of[0] != '\0' ? p->duplicate_of : "an earlier message";
		return (leg){ queue, ending, TEXT("dropped as a duplicate of %s", first), p->command, "" };
	}
	if (ending == RELMQ__ENDS_DONE) {
		bool is_new = event_since(l, consumer, RELMQ__EVENT_DONE) != NULL;
		return (leg){ queue, ending, is_new ? "done" : "a duplicate: this id was done before", "", "" };
	}
	if (p != NULL && p->is >= RELMQ__IS_REPLACED)
		return (leg){ queue, ending, p->text, p->command, "" };

	/* Without a failure since the message was written, an ending is that of an earlier message with this id. */
	const relmq__trace_event *failure = event_since(l, consumer, RELMQ__EVENT_FAILED);
	if (failure == NULL)
		failure = event_since(l, consumer, RELMQ__EVENT_PARKED);

	leg out = { queue, RELMQ__NO_ENDING, "is in the queue, or a handler has it", "", "sent" };
	if (p != NULL && failure != NULL)
		out = (leg){ queue, ending, TEXT("%s; it %s", failure->text, p->text), p->command, failure->text };
	else if (p != NULL && ending == RELMQ__NO_ENDING)
		out = (leg){ queue, ending, p->text, p->command, p->state };

	if (out.outcome == RELMQ__NO_ENDING)
		explain_queue(l, &out);
	return out;
}

static bool has_reached(const look *l, const char *consumer)
{
	return event_since(l, consumer, RELMQ__EVENT_DONE) != NULL ||
	    event_since(l, consumer, RELMQ__EVENT_DUPLICATE) != NULL ||
	    event_since(l, consumer, RELMQ__EVENT_FAILED) != NULL ||
	    event_since(l, consumer, RELMQ__EVENT_STARTED) != NULL;
}

/* With RabbitMQ, a binding that relmq does not know may have taken the message to further queues. */
static void find_legs(look *l)
{
	const relmq__routes *r = l->wait->routes;
	if (find_in_outbox(l, &l->legs[0])) {
		l->count = 1;
		return;
	}

	for (const relmq__route_queue *q = r->queues; q < r->queues + r->queue_count; q++) {
		const char *consumer = printable(l, q->consumer);
		if (q->chosen || has_reached(l, consumer))
			l->legs[l->count++] = leg_to(l, printable(l, q->queue), consumer);
	}

	if (l->count == 0)
		l->legs[l->count++] =
		    (leg){ "", RELMQ__NO_ENDING, "was sent, and no consumer of this database has had it", "", "sent" };
}

/* Reads what may explain a wait: reports, queues' rows and relays. Errors are ignored, so an account without these
 * rights only gets fewer explanations. */
static void read_causes(look *l)
{
	static const char relays[] = "SELECT COUNT(*) FROM outbox_relay WHERE expires_at > NOW(6)";
	relmq__error ignored;
	l->has_reports = relmq__reports_read(l->wait->db, &l->reports, &ignored) == RELMQ_OK;
	if (relmq__queue_rows_read(l->wait->db, &l->rows, &ignored) != RELMQ_OK)
		relmq__queue_rows_free(&l->rows);
	if (relmq__db_number(l->wait->db, 0, &l->relays, &ignored, "%s", relays) != RELMQ_OK)
		l->relays = -1;
}

static void free_look(look *l)
{
	relmq__trace_free(&l->trace);
	relmq__reports_free(&l->reports);
	relmq__queue_rows_free(&l->rows);
	free(l->legs);
}

/* Reads the message's state once. A failure of the database becomes a leg that says so. False: out of memory. */
static bool take_look(look *l, const relmq__wait *w)
{
	relmq__error err = {};
	*l = (look){ .wait = w, .legs = calloc(w->routes->queue_count + 1, sizeof(leg)) };
	relmq_code code = RELMQ_OK;

	if (w->db->mysql == NULL)
		code = relmq__db_open_any(w->db, &w->settings->mysql, LOCK_WAIT_S, false, &err);
	if (code == RELMQ_OK)
		code = relmq__trace_id_in_tables(&l->trace, w->db, w->settings, w->id, &err);
	if (l->legs == NULL)
		return false;

	if (code != RELMQ_OK) {
		relmq__ending next = w->db->class == RELMQ__DB_PERMANENT ? RELMQ__ENDS_FAILED : RELMQ__NO_ENDING;
		l->legs[l->count++] =
		    (leg){ "", next, TEXT("cannot be followed: %s", printable(l, err.text)), "", "unknown" };
		l->is_unread = true;
		relmq__db_close(w->db);
		return !l->trace.failed;
	}

	l->id = printable(l, w->id);
	read_causes(l);
	find_legs(l);
	return !l->trace.failed;
}

/* --- the wait -------------------------------------------------------------------------------- */

static void print_leg(FILE *out, const char *lead, const leg *g)
{
	(void) fprintf(out, "%s%s: %s\n", lead, g->queue[0] != '\0' ? g->queue : "the message", g->text);
	if (g->command[0] != '\0' && (g->outcome == RELMQ__ENDS_FAILED || !relmq__trace_asks_status(g->command)))
		(void) fprintf(out, "    %s\n", g->command);
	(void) fflush(out);
}

/* Prints each outcome, and with `with_waits` each cause of a wait, once. */
static void tell_news(const look *l, relmq__idset *told, bool with_waits)
{
	for (const leg *g = l->legs; g < l->legs + l->count; g++) {
		uint64_t news =
		    relmq__hash(g->queue, strlen(g->queue)) * 31 + relmq__hash(g->cause, strlen(g->cause)) + g->outcome;
		if (relmq__idset_has(told, news) ||
		    (g->outcome == RELMQ__NO_ENDING ? !with_waits : l->wait->json != NULL))
			continue;

		(void) relmq__idset_add(told, news);
		print_leg(g->outcome == RELMQ__NO_ENDING ? stderr : stdout,
		    g->outcome == RELMQ__NO_ENDING ? "waiting for " : "", g);
	}
}

static size_t count_of(const look *l, relmq__ending o)
{
	size_t n = 0;
	for (size_t i = 0; i < l->count; i++)
		n += l->legs[i].outcome == o;
	return n;
}

static void add_json(relmq__buf *b, const look *l, relmq__ending whole)
{
	relmq__json_string(b, "outcome", outcome_names[whole]);
	relmq__json_array(b, "queues");

	for (const leg *g = l->legs; g < l->legs + l->count; g++) {
		relmq__json_object(b, NULL);
		relmq__json_string(b, "queue", g->queue[0] != '\0' ? g->queue : NULL);
		relmq__json_string(b, "outcome", outcome_names[g->outcome]);
		relmq__json_string(b, "text", g->text);
		relmq__json_end_object(b);
	}
	relmq__json_end_array(b);
}

static int conclude(look *l)
{
	relmq__ending whole = RELMQ__NO_ENDING;
	if (count_of(l, RELMQ__ENDS_FAILED) > 0 && !l->is_unread)
		whole = RELMQ__ENDS_FAILED;
	else if (count_of(l, RELMQ__ENDS_DONE) == l->count)
		whole = RELMQ__ENDS_DONE;

	if (l->wait->json != NULL)
		add_json(l->wait->json, l, whole);
	if (whole != RELMQ__NO_ENDING)
		return whole == RELMQ__ENDS_DONE ? RELMQ__EXIT_OK : RELMQ__EXIT_MESSAGE_FAILED;

	(void) relmq__program_fail(
	    "send: the message is written, and has no outcome yet; follow it with `relmq trace%s`",
	    relmq__shell_last(l->wait->id).text);
	return RELMQ__EXIT_STOPPED;
}

int relmq__wait_for_message(const relmq__wait *w)
{
	const volatile sig_atomic_t *stop = relmq__program_catch_stop();
	int64_t began_ms = relmq__now_ms();
	relmq__idset told;
	int status = relmq__idset_init(&told, 0) ? -1 : relmq__program_fail("out of memory");

	for (int64_t pause_ms = FIRST_PAUSE_MS; status < 0; pause_ms = relmq__min(pause_ms * 3 / 2, PAUSE_MAX_MS)) {
		look l;
		(void) poll(NULL, 0, (int) pause_ms);

		int64_t waited_ms = relmq__now_ms() - began_ms;
		bool is_last = waited_ms >= w->timeout_ms || *stop;

		if (take_look(&l, w)) {
			tell_news(&l, &told, is_last || waited_ms >= QUIET_MS);
			status = is_last || count_of(&l, RELMQ__NO_ENDING) == 0 ? conclude(&l) : -1;
		} else {
			status = relmq__program_fail("send: the message is written, but memory ran out");
		}
		free_look(&l);
	}

	relmq__idset_free(&told);
	return status;
}
