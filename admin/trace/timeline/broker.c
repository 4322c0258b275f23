/* admin/trace/timeline/broker.c - reads the parking queues, and counts the work queues, which cannot be read without
 * changing their order. No table knows a message that the broker has parked by itself, or a parked message's value of
 * once_per. */
#include <stdlib.h>
#include <string.h>

#include "admin/trace/timeline/search.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "db/times.h"
#include "dlx/operate/operate.h"
#include "mq/fields.h"
#include "mq/topology.h"
#include "records/actions/action_table.h"
#include "records/queues/ladder_names.h"
#include "records/queues/layout.h"
#include "records/reports/report_read.h"

enum {
	BOUND_MESSAGES = 20'000, /* of all parking queues together */
	BOUND_MS = 1500,         /* to connect, and again to read; a service has 5 s for its answer */
	PATIENCE = 10,
	LOCK_WAIT_S = 1,
	REASON_BYTES = 200, /* that are kept of a message which may not be shown at all */
	ARRIVAL_S = 60      /* a failure is recorded before its message reaches the parking queue */
};

typedef struct reading {
	relmq__trace_search *search;
	relmq__rabbitmq_settings broker; /* with a shorter connect_timeout */
	int64_t messages_left, deadline_ms;
	const char *queue; /* the work queue whose parking queue is read */
} reading;

static const char *printable(relmq__trace *t, const char *text)
{
	return relmq__trace_printable(t, text, strlen(text));
}

static bool add_gap(relmq__trace *t, const char *queue)
{
	return relmq__trace_add_gap(t, relmq__trace_format(t, "queue %s", printable(t, queue)));
}

/* --- a parking queue ------------------------------------------------------------------------- */

static relmq__decision note_letter(void *arg, relmq__msg *msg, const relmq__parked *what)
{
	reading *r = arg;
	relmq__trace *t = r->search->trace;
	relmq__trace_letters *letters = &r->search->letters;
	const relmq__trace_question *q = r->search->question;

	if (relmq__now_ms() >= r->deadline_ms)
		return RELMQ__ENOUGH;
	if (!relmq__array_make_room(&letters->all, letters->count, &letters->room, sizeof(*letters->all))) {
		t->failed = true;
		return RELMQ__ENOUGH;
	}

	const bool has_value = q->as_key && relmq__trace_has_value(t, r->queue, msg, q->value);
	size_t len = strlen(what->reason);
	if (!has_value && len > REASON_BYTES && strcmp(what->id, q->value) != 0)
		len = relmq__utf8_cut(what->reason, len, REASON_BYTES);

	letters->all[letters->count++] =
	    (relmq__trace_letter){ amqp_cstring_bytes(relmq__trace_format(t, "%s", what->id)), r->queue,
		    relmq__trace_format(t, "%.*s", (int) len, what->reason), what->dead_lettered_s, has_value };
	return RELMQ__KEEP;
}

/* NULL if all messages were read; otherwise the cause. A walk beside an action would hide messages from the action, so
 * it runs under the queue's lock. */
static const char *walk(reading *r, uint32_t ready)
{
	relmq__trace_search *s = r->search;
	relmq__error err = {};
	relmq__walk w = { &r->broker, r->queue, note_letter, .arg = r };
	bool is_locked = false;

	if (ready > r->messages_left || relmq__now_ms() >= r->deadline_ms)
		return relmq__trace_format(s->trace, "its %u message(s) are more than the trace could read", ready);

	if (relmq__subject_lock(s->db, r->queue, LOCK_WAIT_S, &is_locked, &err) != RELMQ_OK)
		return printable(s->trace, err.text);
	if (!is_locked)
		return "an action or another reader works on it";

	r->messages_left -= ready;
	relmq_code code = relmq__walk_unless_limited(&w, &err);
	relmq__subject_unlock(s->db, r->queue);

	if (code != RELMQ_OK)
		return printable(s->trace, err.text);
	if (w.enough)
		return "its messages are more than the trace could read in time";
	return w.shared || w.seen < w.there ? "another reader holds messages" : NULL;
}

static relmq_code read_parking_queue(reading *r, relmq__conn *c, bool *is_whole, relmq__error *err)
{
	relmq__trace *t = r->search->trace;
	relmq__queue_info info = {};
	char name[RELMQ__QUEUE_NAME_SIZE];
	const char *why = NULL;

	relmq__ladder_parked_name(name, r->queue);
	relmq_code code = relmq__queue_inspect(c, name, &info, err);
	if (code != RELMQ_OK && !relmq__queue_is_away(err) && err->native != AMQP_ACCESS_REFUSED)
		return code;

	if (code != RELMQ_OK && err->native != AMQP_NOT_FOUND)
		why = printable(t, err->text);
	else if (info.ready > 0)
		why = walk(r, info.ready);
	else if (info.consumers > 0)
		why = "another reader may hold messages";

	*is_whole = code == RELMQ_OK && why == NULL;
	if (why != NULL && add_gap(t, name))
		relmq__trace_add_note(t,
		    "queue %s was not searched: %s; only the ids and keys that its consumers have recorded are known",
		    printable(t, name), why);
	return RELMQ_OK;
}

/* A count of 0 may also come from a queue without a leader, so it is confirmed. */
bool relmq__trace_is_missing(
    const relmq__trace_search *s, const char *queue, const relmq__trace_id *id, int64_t parked_us)
{
	const relmq__dlx_queue *q = relmq__settings_dlx(s->settings, queue);
	const relmq__trace_letters *letters = &s->letters;
	bool has_others = false;

	if (q == NULL || letters->is_whole == NULL || !letters->is_whole[q - s->settings->dlx.queues] ||
	    parked_us > letters->read_us - ARRIVAL_S * INT64_C(1'000'000) || memchr(id->bytes, '\0', id->len) != NULL)
		return false;

	for (const relmq__trace_letter *l = letters->all; l < letters->all + letters->count; l++) {
		if (l->queue == q->queue && l->id.len == id->len && memcmp(l->id.bytes, id->bytes, id->len) == 0)
			return false;
		has_others = has_others || l->queue == q->queue;
	}

	char name[RELMQ__QUEUE_NAME_SIZE];
	uint64_t ready = 0;
	relmq__error unread;
	relmq__ladder_parked_name(name, queue);
	return has_others ||
	    (relmq__parking_count(&s->settings->rabbitmq, name, &ready, &unread) == RELMQ_OK && ready == 0);
}

/* --- a work queue ---------------------------------------------------------------------------- */

static relmq_code count_queue(relmq__trace *t, relmq__conn *c, const char *queue, bool is_partition, relmq__error *err)
{
	relmq__queue_info info;
	const char *name = printable(t, queue);
	relmq_code code = relmq__queue_inspect(c, queue, &info, err);
	if (code != RELMQ_OK && !relmq__queue_is_away(err) && err->native != AMQP_ACCESS_REFUSED)
		return code;

	if (code == RELMQ_OK && info.ready > 0 && add_gap(t, queue))
		relmq__trace_add_note(t, "queue %s reports %u ready message(s)%s; a work queue cannot be searched",
		    name, info.ready, !is_partition && info.consumers == 0 ? " and no consumer" : "");
	else if (code != RELMQ_OK && err->native != AMQP_NOT_FOUND && add_gap(t, queue))
		relmq__trace_add_note(t, "queue %s %s, so its messages are not known", name,
		    err->native == RELMQ__QUEUE_DOWN ? "is down" : "may not be counted by this account");
	else if (code != RELMQ_OK && !is_partition)
		relmq__trace_add_note(t, "queue %s does not exist", name);
	return RELMQ_OK;
}

static relmq_code count_with_partitions(
    relmq__trace *t, relmq__conn *c, const char *queue, unsigned partitions, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq_code code = count_queue(t, c, queue, false, err);

	for (unsigned i = 0; i < partitions && code == RELMQ_OK; i++) {
		relmq__partition_name(name, queue, i);
		code = count_queue(t, c, name, true, err);
	}
	return code;
}

/* The broker does not count what it has delivered, so a consumer that stands still would hide up to its prefetch. */
static void count_fetched(relmq__trace_search *s)
{
	relmq__reports reports;
	relmq__error unread;
	if (relmq__reports_read(s->db, &reports, &unread) != RELMQ_OK)
		return;

	for (const relmq__process_report *p = reports.processes; p < reports.processes + reports.process_count; p++)
		if (p->live && p->report.wants.unacked_count > 0 && add_gap(s->trace, p->queue))
			relmq__trace_add_note(s->trace,
			    "a consumer of queue %s had fetched %lld unfinished message(s) at its last report;"
			    " they cannot be searched",
			    printable(s->trace, p->queue), (long long) p->report.wants.unacked_count);
	relmq__reports_free(&reports);
}

/* --- all queues ------------------------------------------------------------------------------ */

static relmq_code read_queues(relmq__trace_search *s, const relmq__layouts *layouts, relmq__error *err)
{
	const relmq__dlx_settings *dlx = &s->settings->dlx;
	const int64_t factor = s->question->is_patient ? PATIENCE : 1, bound_ms = RELMQ_FAIL_PATIENT(BOUND_MS) * factor;
	reading r = { s, s->settings->rabbitmq,
		.messages_left = RELMQ_FAIL_NUMBER("trace.bound_messages", BOUND_MESSAGES) * factor };
	relmq__conn conn = {};

	r.broker.connect_timeout_ms = relmq__min(r.broker.connect_timeout_ms, bound_ms);
	relmq_code code = relmq__conn_open_any(&conn, &r.broker, "relmq trace", err);
	r.deadline_ms = relmq__now_ms() + bound_ms;

	for (size_t i = 0; i < dlx->queue_count && code == RELMQ_OK; i++) {
		r.queue = dlx->queues[i].queue;
		code = count_with_partitions(
		    s->trace, &conn, r.queue, relmq__layouts_find(layouts, r.queue)->highest, err);
		if (code == RELMQ_OK)
			code = read_parking_queue(&r, &conn, &s->letters.is_whole[i], err);
	}

	relmq__conn_close(&conn, code == RELMQ_OK);
	return code;
}

void relmq__trace_read_broker(relmq__trace_search *s)
{
	relmq__trace *t = s->trace;
	relmq__layouts layouts = {};
	relmq__error err = {};

	if (s->code != RELMQ_OK || s->settings->broker == RELMQ__BROKER_NONE || s->settings->dlx.queue_count == 0)
		return;

	s->letters.is_whole = calloc(s->settings->dlx.queue_count, sizeof(bool));
	if (s->letters.is_whole == NULL) {
		t->failed = true;
		return;
	}

	s->code = relmq__layouts_read(s->db, &layouts, s->err);
	if (s->code == RELMQ_OK || layouts.unreadable)
		s->code =
		    relmq__db_number(s->db, 0, &s->letters.read_us, s->err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));

	if (s->code == RELMQ_OK && read_queues(s, &layouts, &err) != RELMQ_OK && relmq__trace_add_gap(t, "the broker"))
		relmq__trace_add_note(t, "the queues cannot be counted or searched: %s", printable(t, err.text));
	if (s->code == RELMQ_OK)
		count_fetched(s);
	relmq__layouts_free(&layouts);
}
