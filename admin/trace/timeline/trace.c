/* admin/trace/timeline/trace.c - reads all tables in one snapshot; then counts the queues in which a message may
 * lie. */
#include "admin/trace/timeline/trace.h"

#include <stdlib.h>
#include <string.h>

#include "admin/trace/timeline/search.h"
#include "base/error.h"
#include "db/times.h"
#include "mq/topology.h"
#include "outbox/indexes.h"
#include "records/queues/ladder_names.h"
#include "records/queues/retention.h"
#include "schema/migrate.h"

enum { FEW_MESSAGES = 20 };

/* The database may lack the columns of once_per, and the account may have no right to message_step. */
static relmq_code check_inbox_and_steps(relmq__trace_search *s)
{
	relmq_code code = relmq__schema_has(
	    s->db, "message_inbox", "duplicate_of, idempotency_key, business_key_hash", &s->has_once_per, s->err);
	if (code != RELMQ_OK)
		return code;

	const char *columns = relmq__trace_format(s->trace, "consumer, entity, step, created_at%s",
	    s->has_once_per ? ", msg_id, payload_hash, idempotency_key, business_key_hash" : "");
	if (s->trace->failed)
		return relmq__fail_nomem(s->err);
	return relmq__schema_has(s->db, "message_step", columns, &s->has_steps, s->err);
}

/* All tables are read in one snapshot, so a message that moves from one table to another is not missed. */
static relmq_code begin(relmq__trace_search *s)
{
	s->msg_id_index = relmq__index_to_force(s->db, RELMQ__INDEX_MSG_ID);
	relmq_code code = relmq__finder_open(&s->finder, s->db, s->settings, s->err);

	if (code == RELMQ_OK)
		code = relmq__schema_has(s->db, "message_sought", "state", &s->has_sought, s->err);
	if (code == RELMQ_OK)
		code = check_inbox_and_steps(s);
	if (code == RELMQ_OK)
		code = relmq__db_number(s->db, 0, &s->now_us, s->err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));
	return code == RELMQ_OK ? relmq__db_begin_snapshot(s->db, true, s->err) : code;
}

static void add_sagas(relmq__trace_search *s, const char *what, bool by_key)
{
	relmq__sagas found = { 0 };
	relmq__trace_find_sagas(s, what, by_key, &found);

	for (size_t i = 0; i < found.count && i < RELMQ__TRACE_SAGAS_MAX; i++)
		relmq__trace_saga(s->trace, &found.items[i]);
	if (found.count > RELMQ__TRACE_SAGAS_MAX)
		relmq__trace_add_note(s->trace,
		    relmq__trace_format(s->trace, "only %d sagas are shown: trace one id", RELMQ__TRACE_SAGAS_MAX));

	relmq__sagas_free(&found);
}

/* The other reasons why a message can be in no table, as the end of a sentence. */
static const char *other_causes(const relmq__settings *s)
{
	const relmq__unroutable_settings *u = &s->publisher.unroutable;
	if (s->broker == RELMQ__BROKER_NONE)
		return ", or no queue wanted it";
	if (u->otherwise == RELMQ__UNROUTABLE_DROP || u->event_count > 0)
		return ", had no subscriber, or is in a queue or a handler";
	return ", is in a queue or a handler, or another program took it";
}

static void add_unknown(relmq__trace *t, relmq__db *db, const relmq__settings *s, const char *what, bool by_key)
{
	relmq__error ignored;
	relmq__retention shortest;
	(void) relmq__retention_read(db, s, "", &shortest, &ignored);

	char kept[RELMQ__DURATION_SIZE];
	relmq__duration_text(shortest.ms, kept);
	const char *forgotten = shortest.ms > 0 ? relmq__trace_format(t, "; ids are forgotten after %s", kept) : "";

	const char *text;
	if (by_key)
		text = "is the key of no waiting, failed or finished message that was found";
	else if (t->step_count > 0)
		text = "has only steps: it is no message's id, or that message is unfinished or forgotten";
	else
		text = relmq__trace_format(t, "is in no table: it was never committed%s", other_causes(s));

	const relmq__trace_state place = { relmq__trace_printable(t, what, strlen(what)), "", "unknown",
		relmq__trace_format(t, "%s%s", text, forgotten), RELMQ__TRACE_ASK_STATUS, .saga = "" };
	relmq__trace_add_state(t, &place);
	t->in_broker = true;
}

static void add_notes(const relmq__trace_search *s, bool by_key)
{
	relmq__trace *t = s->trace;
	if (!s->finder.has_failures)
		relmq__trace_add_note(
		    t, "failures are not known, because message_failure cannot be read: run `relmq migrate`");
	if (by_key && !s->has_once_per)
		relmq__trace_add_note(t,
		    "finished messages were not searched by their key, because message_inbox.business_key_hash"
		    " cannot be read: run `relmq migrate`");
	if (!s->has_steps)
		relmq__trace_add_note(
		    t, "steps were not searched, because message_step cannot be read: grant SELECT on it");

	if (s->has_more_steps)
		relmq__trace_add_note(t, "only %zu steps are shown: trace one id or entity", t->step_count);
	if (t->more)
		relmq__trace_add_note(t, "only %zu messages are shown: trace one id%s", t->message_count,
		    by_key ? "" : ", or a longer prefix");
}

/* No table says in which queue a message lies, so each paused queue gets a note. */
static void add_pauses(relmq__trace *t, const relmq__queue_rows *rows)
{
	for (const relmq__queue_row *q = rows->all; q < rows->all + rows->count; q++)
		if (q->pause.since_us != 0)
			relmq__trace_add_note(t, "queue %s is paused by hand, and its messages wait",
			    relmq__trace_printable(t, q->queue, strlen(q->queue)));
}

static relmq_code read_trace(relmq__trace *t, relmq__db *db, const relmq__settings *s, const char *what, bool by_key,
    int64_t since_ms, relmq__error *err)
{
	*t = (relmq__trace){ 0 };
	if (what[0] == '\0' || strlen(what) > RELMQ__TRACE_ID_MAX)
		return relmq__fail(err, RELMQ_EINVAL, 0, "an id or key has 1 to %d bytes", RELMQ__TRACE_ID_MAX);

	relmq__trace_search search = { .trace = t, .db = db, .settings = s, .err = err, .since_ms = since_ms };
	search.code = begin(&search);
	relmq__trace_find(&search, what, by_key);
	search.few_keys = by_key || search.id_count <= FEW_MESSAGES;

	add_sagas(&search, what, by_key);
	for (size_t i = 0; i < search.id_count; i++)
		relmq__trace_message(&search, &search.ids[i]);
	add_pauses(t, &search.finder.queues);
	relmq__finder_free(&search.finder);

	if (search.code != RELMQ_OK)
		return relmq__db_give_up(db, search.code);

	if (t->message_count + t->saga_count == 0)
		add_unknown(t, db, s, what, by_key);
	add_notes(&search, by_key);

	relmq_code code = relmq__db_finish(db, RELMQ_OK, err);
	if (code == RELMQ_OK && t->in_broker)
		code = relmq__layouts_read(db, &t->layouts, err);
	if (t->layouts.unreadable)
		code = RELMQ_OK;
	return t->failed ? relmq__fail_nomem(err) : code;
}

relmq_code relmq__trace_read(
    relmq__trace *t, relmq__db *db, const relmq__settings *s, const char *what, bool by_key, relmq__error *err)
{
	return read_trace(t, db, s, what, by_key, 0, err);
}

relmq_code relmq__trace_read_key(
    relmq__trace *t, relmq__db *db, const relmq__settings *s, const char *key, int64_t since_ms, relmq__error *err)
{
	return read_trace(t, db, s, key, true, since_ms, err);
}

/* Adds a note with the queue's ready messages: always for a work queue, and for the rest of its ladder only if there
 * are any. */
static relmq_code count_queue(relmq__trace *t, relmq__conn *c, const char *queue, bool is_work, relmq__error *err)
{
	relmq__queue_info info;
	const char *name = relmq__trace_printable(t, queue, strlen(queue));
	relmq_code code = relmq__queue_inspect(c, queue, &info, err);
	if (code != RELMQ_OK && !relmq__queue_is_away(err))
		return code;

	if (code != RELMQ_OK && err->native == RELMQ__QUEUE_DOWN)
		relmq__trace_add_note(t, "queue %s is down, so its messages are not known", name);
	else if (code != RELMQ_OK && is_work)
		relmq__trace_add_note(t, "queue %s does not exist", name);
	if (code == RELMQ_OK && (is_work || info.ready > 0))
		relmq__trace_add_note(t, "queue %s reports %u ready message(s)%s", name, info.ready,
		    is_work && info.consumers == 0 ? " and no consumer" : "");
	return RELMQ_OK;
}

static relmq_code count_ladder(relmq__trace *t, relmq__conn *c, const relmq__dlx_queue *q, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq_code code = count_queue(t, c, q->queue, true, err);

	for (unsigned i = 0; i < relmq__layouts_find(&t->layouts, q->queue)->highest && code == RELMQ_OK; i++) {
		relmq__partition_name(name, q->queue, i);
		code = count_queue(t, c, name, false, err);
	}

	relmq__ladder_parked_name(name, q->queue);
	return code == RELMQ_OK ? count_queue(t, c, name, false, err) : code;
}

void relmq__trace_count_queues(relmq__trace *t, const relmq__settings *s)
{
	relmq__conn conn = { 0 };
	relmq__error err = {};

	if (!t->in_broker || s->broker == RELMQ__BROKER_NONE || s->dlx.queue_count == 0)
		return;

	relmq_code code = relmq__conn_open_any(&conn, &s->rabbitmq, "relmq trace", &err);
	for (size_t i = 0; i < s->dlx.queue_count && code == RELMQ_OK; i++)
		code = count_ladder(t, &conn, &s->dlx.queues[i], &err);

	if (code != RELMQ_OK)
		relmq__trace_add_note(
		    t, "the queues cannot be counted: %s", relmq__trace_printable(t, err.text, strlen(err.text)));
	relmq__conn_close(&conn, code == RELMQ_OK);
}
