/* admin/trace/timeline/trace.c - reads the parking queues, and then all tables in one snapshot. */
#include "admin/trace/timeline/trace.h"

#include <stdlib.h>
#include <string.h>

#include "admin/trace/timeline/search.h"
#include "base/error.h"
#include "db/times.h"
#include "outbox/indexes.h"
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
		code = relmq__schema_has(s->db, "message_saga", "state", &s->has_sagas, s->err);
	if (code == RELMQ_OK)
		code = check_inbox_and_steps(s);
	if (code == RELMQ_OK)
		code = relmq__db_number(s->db, 0, &s->now_us, s->err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));
	return code == RELMQ_OK ? relmq__db_begin_snapshot(s->db, true, s->err) : code;
}

/* --- what was not searched ------------------------------------------------------------------- */

static void add_gaps(const relmq__trace_search *s)
{
	relmq__trace *t = s->trace;
	if (!s->has_sagas && s->settings->saga_count > 0 && relmq__trace_add_gap(t, "sagas"))
		relmq__trace_add_note(t, RELMQ__SAGAS_UNREADABLE);
	if (!s->finder.has_failures && relmq__trace_add_gap(t, "failures"))
		relmq__trace_add_note(
		    t, "failures are not known, because message_failure cannot be read: run `relmq migrate`");
	if (s->question->as_key && !s->has_once_per && relmq__trace_add_gap(t, "finished messages"))
		relmq__trace_add_note(t,
		    "finished messages were not searched by their key, because message_inbox.business_key_hash"
		    " cannot be read: run `relmq migrate`");
	if (!s->has_steps && relmq__trace_add_gap(t, "steps"))
		relmq__trace_add_note(
		    t, "steps were not searched, because message_step cannot be read: grant SELECT on it");

	if (s->has_more_steps && relmq__trace_add_gap(t, "further steps"))
		relmq__trace_add_note(t, "only %zu steps are shown: trace one id or entity", t->step_count);
	if (t->more && relmq__trace_add_gap(t, "further messages"))
		relmq__trace_add_note(t, "only %zu messages are shown: trace one id%s", t->message_count,
		    s->question->as_id ? ", or a longer prefix" : "");
}

/* Only a queue's configuration says where its broker is, and what its once_per reads. */
static void add_foreign_queues(const relmq__trace_search *s)
{
	relmq__trace *t = s->trace;
	const relmq__queue_rows *rows = &s->finder.queues;

	for (const relmq__queue_row *q = rows->all; q < rows->all + rows->count; q++) {
		size_t i = 0;
		while (i < t->path_count && strcmp(t->paths[i].queue, q->queue) != 0)
			i++;

		const char *name = relmq__trace_printable(t, q->queue, strlen(q->queue));
		if (i == t->path_count && relmq__trace_add_gap(t, relmq__trace_format(t, "queue %s", name)))
			relmq__trace_add_note(t,
			    "queue %s was searched only by id and key in the tables, because it is not in this configuration:"
			    " use that of its consumer, or list its service",
			    name);
	}
}

/* No table says in which queue a message lies, so each paused queue gets a note. */
static void add_pauses(relmq__trace *t, const relmq__queue_rows *rows)
{
	for (const relmq__queue_row *q = rows->all; q < rows->all + rows->count; q++)
		if (q->pause.since_us != 0)
			relmq__trace_add_note(t, "queue %s is paused by hand, and its messages wait",
			    relmq__trace_printable(t, q->queue, strlen(q->queue)));
}

/* --- reading --------------------------------------------------------------------------------- */

static bool is_list_of_ids(const char *text)
{
	for (size_t len; *text != '\0'; text += len + 1) {
		len = strspn(text, "0123456789abcdefABCDEF");
		if (text[len] != '.' || len % 2 != 0 || len / 2 > RELMQ__TRACE_ID_MAX)
			return false;
	}
	return true;
}

relmq_code relmq__trace_check(const relmq__trace_question *q, relmq__error *err)
{
	const bool has_value = q->as_id || q->as_key;

	if (q->ids != NULL && !is_list_of_ids(q->ids))
		return relmq__fail(err, RELMQ_EINVAL, 0, "send each id in hex digits, and followed by a dot");
	if (has_value ? q->value[0] == '\0' || strlen(q->value) > RELMQ__TRACE_ID_MAX : q->ids == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "an id or key has 1 to %d bytes", RELMQ__TRACE_ID_MAX);
	return RELMQ_OK;
}

static void read_tables(relmq__trace_search *s)
{
	relmq__trace_find(s);
	s->few_keys = !s->question->as_id || s->id_count <= FEW_MESSAGES;

	relmq__trace_add_sagas(s);
	for (size_t i = 0; i < s->id_count; i++)
		relmq__trace_message(s, &s->ids[i]);
	add_pauses(s->trace, &s->finder.queues);
	add_gaps(s);
}

static relmq_code end(relmq__trace_search *s)
{
	relmq__trace *t = s->trace;
	relmq__error ignored;
	relmq__retention shortest = {};

	relmq__finder_free(&s->finder);
	free(s->letters.all);
	free(s->letters.is_whole);
	if (s->code != RELMQ_OK)
		return relmq__db_give_up(s->db, s->code);

	if (t->message_count + t->saga_count == 0)
		(void) relmq__retention_read(s->db, s->settings, "", &shortest, &ignored);
	t->retention_ms = shortest.ms;
	return relmq__db_finish(s->db, RELMQ_OK, s->err);
}

relmq_code relmq__trace_add_own(relmq__trace *t, relmq__db *db, const relmq__settings *s,
    const relmq__trace_question *q, bool knows_all_paths, relmq__error *err)
{
	relmq__trace_search search = { .trace = t, .question = q, .db = db, .settings = s, .err = err };

	relmq__trace_add_own_paths(t, s);
	relmq__trace_read_letters(&search);
	if (search.code == RELMQ_OK)
		search.code = begin(&search);

	/* A message that the snapshot no longer has in the outbox is now in its work queue, or has gone further. */
	relmq__trace_count_work(&search);
	relmq__trace_check_letters(&search);
	read_tables(&search);
	if (knows_all_paths)
		add_foreign_queues(&search);
	return end(&search);
}

/* --- the conclusion -------------------------------------------------------------------------- */

/* No trace can rule out that a message was written, so this only lists where else it may be. */
static const char *other_places(const relmq__settings *s)
{
	const relmq__unroutable_settings *u = &s->publisher.unroutable;
	if (s->broker == RELMQ__BROKER_NONE)
		return "no queue may have wanted it";
	if (u->otherwise == RELMQ__UNROUTABLE_DROP || u->event_count > 0)
		return "a queue or a handler may have it, or it may have had no subscriber";
	return "a queue or a handler may have it, or another program may have taken it";
}

static void add_unknown(relmq__trace *t, const relmq__settings *s, const char *subject)
{
	char kept[RELMQ__DURATION_SIZE];
	relmq__duration_text(t->retention_ms, kept);
	const char *forgotten = t->retention_ms > 0 ? relmq__trace_format(t, "; ids are forgotten after %s", kept) : "";

	const char *text = t->step_count > 0
	    ? "has only steps: it is no message's id, or that message is unfinished or forgotten"
	    : relmq__trace_format(t, "is in no table that was searched: if it was sent, %s", other_places(s));

	relmq__trace_add_state(t,
	    &(relmq__trace_state){ subject, "", "unknown", relmq__trace_format(t, "%s%s", text, forgotten),
	        RELMQ__TRACE_ASK_STATUS, .saga = "" });
}

relmq_code relmq__trace_conclude(
    relmq__trace *t, const relmq__settings *s, const relmq__trace_question *q, relmq__error *err)
{
	const char *subject = relmq__trace_printable(t, q->value, strlen(q->value));

	if (t->message_count + t->saga_count == 0)
		add_unknown(t, s, subject);
	relmq__trace_judge(t, subject);
	return t->failed ? relmq__fail_nomem(err) : RELMQ_OK;
}

relmq_code relmq__trace_here(
    relmq__trace *t, relmq__db *db, const relmq__settings *s, const relmq__trace_question *q, relmq__error *err)
{
	*t = (relmq__trace){};
	relmq_code code = relmq__trace_check(q, err);
	if (code == RELMQ_OK)
		code = relmq__trace_add_own(t, db, s, q, false, err);
	return code == RELMQ_OK ? relmq__trace_conclude(t, s, q, err) : code;
}

relmq_code relmq__trace_id_in_tables(
    relmq__trace *t, relmq__db *db, const relmq__settings *s, const char *id, relmq__error *err)
{
	const relmq__trace_question q = { id, .as_id = true };
	relmq__trace_search search = { .trace = t, .question = &q, .db = db, .settings = s, .err = err };

	*t = (relmq__trace){};
	relmq_code code = relmq__trace_check(&q, err);
	if (code != RELMQ_OK)
		return code;

	search.code = begin(&search);
	read_tables(&search);
	code = end(&search);
	return code == RELMQ_OK ? relmq__trace_conclude(t, s, &q, err) : code;
}
