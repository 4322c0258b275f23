/* admin/trace/timeline/parking_queues.c - reads the parking queues. No table knows a message that the broker has parked
 * by itself, or a parked message's value of once_per. */
#include <stdlib.h>
#include <string.h>

#include "admin/trace/timeline/search.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "base/idset.h"
#include "base/utf8.h"
#include "db/times.h"
#include "dlx/operate/operate.h"
#include "mq/topology.h"
#include "records/actions/action_table.h"
#include "records/queues/ladder_names.h"
#include "records/waiting/failure_table.h"

enum {
	BOUND_MESSAGES = 20'000, /* of all parking queues together */
	BOUND_MS = 1500,         /* a service has 5 s for its answer */
	LOCK_WAIT_S = 1,
	REASON_BYTES = 200, /* that are kept of a message which may not be shown at all */
	ARRIVAL_S = 60,     /* a failure is recorded before its message reaches the parking queue */
	UNSEEN_MAX = 100
};

static_assert(BOUND_MS * RELMQ__TRACE_PATIENCE < RELMQ__READING_WAIT_S * 1000, "a command must outwait a trace");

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

/* --- reading --------------------------------------------------------------------------------- */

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

	const bool has_value = q->as_key && relmq__trace_has_value(t, msg, q->value);
	size_t len = strlen(what->reason);
	if (!has_value && len > REASON_BYTES && strcmp(what->id, q->value) != 0)
		len = relmq__utf8_cut(what->reason, len, REASON_BYTES);

	letters->all[letters->count++] =
	    (relmq__trace_letter){ amqp_cstring_bytes(relmq__trace_format(t, "%s", what->id)), r->queue,
		    relmq__trace_format(t, "%.*s", (int) len, what->reason), what->dead_lettered_s, has_value };
	return RELMQ__KEEP;
}

/* NULL if all messages were read; otherwise the cause. */
static const char *walk(reading *r)
{
	relmq__error err = {};
	relmq__walk w = { &r->broker, r->queue, note_letter, .arg = r };

	if (relmq__walk_unless_limited(&w, &err) != RELMQ_OK)
		return printable(r->search->trace, err.text);
	if (w.enough)
		return "its messages are more than the trace could read in time";
	return w.shared || w.seen < w.there ? "another reader holds messages" : NULL;
}

/* The same. Two readers of a queue would hide messages from each other, and mix up their order. */
static const char *walk_alone(reading *r, uint32_t ready)
{
	relmq__trace_search *s = r->search;
	relmq__error err = {};
	const char *why = "an action or another reader works on it";
	bool is_locked = false;

	if (ready > r->messages_left || relmq__now_ms() >= r->deadline_ms)
		return relmq__trace_format(s->trace, "its %u message(s) are more than the trace could read", ready);

	if (relmq__subject_lock(s->db, r->queue, LOCK_WAIT_S, &is_locked, &err) != RELMQ_OK)
		return printable(s->trace, err.text);
	if (!is_locked)
		return why;

	if (relmq__reading_begin(s->db, r->queue, LOCK_WAIT_S)) {
		r->messages_left -= ready;
		why = walk(r);
		relmq__reading_end(s->db, r->queue);
	}
	relmq__subject_unlock(s->db, r->queue);
	return why;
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
		why = walk_alone(r, info.ready);
	else if (info.consumers > 0)
		why = "another reader may hold messages";

	*is_whole = code == RELMQ_OK && why == NULL;
	if (why != NULL && relmq__trace_add_queue_gap(t, name))
		relmq__trace_add_note(t,
		    "queue %s was not searched: %s; only the ids and keys that its consumers have recorded are known",
		    printable(t, name), why);
	return RELMQ_OK;
}

void relmq__trace_read_letters(relmq__trace_search *s)
{
	const relmq__dlx_settings *dlx = &s->settings->dlx;
	const int64_t factor = s->question->is_patient ? RELMQ__TRACE_PATIENCE : 1;
	reading r = { s, .messages_left = RELMQ_FAIL_NUMBER("trace.bound_messages", BOUND_MESSAGES) * factor };
	relmq__conn conn = {};
	relmq__error err = {};

	if (!relmq__trace_connect(s, &conn, &r.broker))
		return;

	s->letters.is_whole = calloc(dlx->queue_count, sizeof(bool));
	s->code = s->letters.is_whole == NULL
	    ? relmq__fail_nomem(s->err)
	    : relmq__db_number(s->db, 0, &s->letters.read_us, s->err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));
	r.deadline_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(BOUND_MS) * factor;

	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < dlx->queue_count && code == RELMQ_OK && s->code == RELMQ_OK; i++) {
		r.queue = dlx->queues[i].queue;
		code = read_parking_queue(&r, &conn, &s->letters.is_whole[i], &err);
	}

	relmq__trace_disconnect(s, &conn, code != RELMQ_OK ? &err : NULL);
	RELMQ_FAIL_POINT("trace.letters_read");
}

/* --- what the queues lack -------------------------------------------------------------------- */

/* The number of the queue's messages that are recorded as parked in the broker, and were not read, up to UNSEEN_MAX. */
static size_t count_unseen(relmq__trace_search *s, const char *queue, const relmq__idset *seen)
{
	relmq__trace *t = s->trace;
	relmq__where unseen[UNSEEN_MAX];
	size_t asked = 0, count = 0;

	MYSQL_RES *res = relmq__trace_ask(s,
	    relmq__trace_format(t,
	        "SELECT msg_id FROM message_failure FORCE INDEX (state) WHERE queue = %s AND state = %d"
	        " ORDER BY state_at DESC LIMIT %zu",
	        relmq__trace_literal(t, queue, strlen(queue)), RELMQ__FAILURE_PARKED, seen->count + UNSEEN_MAX));

	for (MYSQL_ROW row; res != NULL && asked < UNSEEN_MAX && (row = mysql_fetch_row(res)) != NULL;)
		if (!relmq__idset_has(seen, relmq__hash(row[0], mysql_fetch_lengths(res)[0])))
			unseen[asked++] = (relmq__where){ row[0], mysql_fetch_lengths(res)[0], .queue = queue };

	if (s->code == RELMQ_OK)
		s->code = relmq__where_find(&s->finder, unseen, asked, false, s->err);
	for (size_t i = 0; i < asked && s->code == RELMQ_OK; i++)
		count += unseen[i].state == RELMQ__IS_PARKED || unseen[i].state == RELMQ__IS_LOST;

	mysql_free_result(res);
	return count;
}

static void check_queue(relmq__trace_search *s, const char *queue)
{
	relmq__trace *t = s->trace;
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq__idset seen;

	bool has_room = relmq__idset_init(&seen, 0);
	for (const relmq__trace_letter *l = s->letters.all; has_room && l < s->letters.all + s->letters.count; l++)
		has_room = l->queue != queue || relmq__idset_add(&seen, relmq__hash(l->id.bytes, l->id.len));
	t->failed = t->failed || !has_room;

	relmq__ladder_parked_name(name, queue);
	const size_t count = has_room ? count_unseen(s, queue, &seen) : 0;
	if (count > 0 && relmq__trace_add_queue_gap(t, name))
		relmq__trace_add_note(t,
		    "%s%zu message(s) of queue %s were searched only by id and key: they were parked while the trace ran,"
		    " or another tool has taken them",
		    count == UNSEEN_MAX ? "at least " : "", count, printable(t, name));
	relmq__idset_free(&seen);
}

void relmq__trace_check_letters(relmq__trace_search *s)
{
	if (s->letters.is_whole == NULL || !s->finder.has_failures || !s->question->as_key ||
	    !relmq__trace_has_paths(s->trace))
		return;

	for (size_t i = 0; i < s->settings->dlx.queue_count; i++)
		if (s->letters.is_whole[i])
			check_queue(s, s->settings->dlx.queues[i].queue);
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
