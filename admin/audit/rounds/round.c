/* admin/audit/rounds/round.c - one round of the audit. For each queue, seeks the messages again that were not found
 * before, and then those that were sent between the cursor and the watermark. */
#include <stdlib.h>
#include <string.h>

#include "admin/audit/rounds/parts.h"
#include "admin/audit/services/summary.h"
#include "admin/health/inspect/obstacles.h"
#include "admin/lookup/where.h"
#include "base/clock.h"
#include "base/error.h"
#include "db/lock.h"
#include "db/times.h"
#include "records/message/inbox.h"

enum { LOCK_WAIT_S = 2, PAGE = 1000, SPAN_ROWS = 20 * PAGE };
enum { MSG_ID, WRITTEN, SENT, HAS_PRIORITY, MAY_VANISH, DUE, ROW_ID, EXCHANGE, ROUTING_KEY }; /* of both SELECTs */

typedef struct audit {
	const relmq__snapshot *s;
	relmq__round *round;
	relmq__db db;
	relmq__finder finder;

	/* The queue whose turn it is. */
	const relmq__seen_queue *q;
	int64_t deadline_ms;
	relmq__subscriber to;
	relmq__cursor cursor;
	bool may_be_parked; /* the parking queue may have all messages that are not found */
	bool has_given_up;  /* message_sought has messages of the queue that were given up */
	int64_t lost_us;    /* when the newest acknowledged loss of the queue was noticed */

	/* The page that is sought. */
	relmq__sought messages[PAGE];
	relmq__where places[PAGE];
	size_t count, changed; /* changed: those that are new, have moved, or get a new state */
} audit;

static bool is_remote(const audit *a)
{
	return a->to.answer.service != NULL;
}

/* --- what a queue expects -------------------------------------------------------------------- */

static relmq_code read_bindings(audit *a, relmq__error *err)
{
	if (!a->s->all_bindings.known)
		return relmq__fail(err, RELMQ_EDB, 0, "%s", a->s->all_bindings.why);
	return relmq__subscriber_read_bindings(&a->to, &a->db, a->s->settings, &a->s->bindings, err);
}

/* This database's relays must keep their rows, whoever consumes the queue. */
static relmq_code read_subscriber(audit *a, relmq__error *err)
{
	const relmq__watermark own = relmq__watermark_of(a->s, a->q);
	a->to.queue = a->q->name;
	a->to.inbox = a->q->inbox;
	a->to.watermark = own;

	if (!is_remote(a))
		return relmq__subscriber_read_inbox(&a->to, &a->db, a->s->settings, a->s->clock_us, err);

	relmq_code code = relmq__db_number(&a->db, 0, &a->to.failed.emptied_us, err,
	    "SELECT " RELMQ__EPOCH_US("emptied_at") " FROM relmq_audit WHERE queue = %s:bytes", a->q->name);
	if (code == RELMQ_OK)
		code = relmq__subscriber_ask(&a->to, &a->db, err);

	if (code != RELMQ_OK || own.begins_anew)
		a->to.watermark = (relmq__watermark){ .begins_anew = own.begins_anew, .obstacle = own.obstacle };
	return code;
}

/* --- seeking --------------------------------------------------------------------------------- */

/* The state that needs no further thought, or RELMQ__SOUGHT_ABSENT if the message is nowhere. A parked message is
 * followed, because it can still be lost: by a purge of the parking queue, or after its replay. */
static relmq__sought_state state_at(const audit *a, const relmq__where *place, int64_t written_us, int64_t overdue_us)
{
	/* Only this database's message_failure shows if a deferred message is parked later. */
	if (relmq__message_is_deferred(place->state))
		return is_remote(a) ? RELMQ__SOUGHT_PARKED : RELMQ__SOUGHT_NO_MORE;

	switch (place->state) {
	case RELMQ__IS_RUNNING:
		return RELMQ__SOUGHT_RETRYING;
	case RELMQ__IS_RETRYING_ELSEWHERE:
		return overdue_us > a->to.watermark.at_us ? RELMQ__SOUGHT_RETRYING : RELMQ__SOUGHT_ABSENT;
	case RELMQ__IS_REPLAYED:
	case RELMQ__IS_DROPPED:
		return (place->is_redirected || place->state == RELMQ__IS_DROPPED) &&
		        relmq__where_is_after(place, written_us)
		    ? RELMQ__SOUGHT_NO_MORE
		    : RELMQ__SOUGHT_ABSENT;
	case RELMQ__IS_PARKED:
		if (place->at_us > a->to.failed.emptied_us)
			return RELMQ__SOUGHT_PARKED;
		return place->is_redirected ? RELMQ__SOUGHT_NO_MORE : RELMQ__SOUGHT_ABSENT;
	case RELMQ__IS_PARKED_IN_TABLE:
	case RELMQ__IS_TO_BE_REPLAYED:
		return relmq__without_broker(a->s) ? RELMQ__SOUGHT_NO_MORE : RELMQ__SOUGHT_PARKED;
	default:
		return place->state > RELMQ__IS_PARKED ? RELMQ__SOUGHT_NO_MORE : RELMQ__SOUGHT_ABSENT;
	}
}

/* Whether the last search has not found the message either, and no table has had news of it since. A message that was
 * parked and replayed between two searches is absent at both, but it may still wait in the queue. */
static bool is_absent_again(const audit *a, const relmq__sought *m, const relmq__where *place)
{
	int64_t searched_us = m->due_us - RELMQ__AUDIT_GRACE_US(a->s->settings);
	return m->state == RELMQ__SOUGHT_ABSENT && place->at_us < searched_us;
}

/* Gives a message its next state, by what the tables say of it. False: it is not found, and cannot be judged. */
static bool judge(audit *a, relmq__sought *m, const relmq__where *place)
{
	int64_t overdue_us = place->at_us + a->s->settings->alerts.message_stuck_ms * 1000;
	relmq__sought_state found = state_at(a, place, m->written_us, overdue_us);

	bool came_again =
	    place->state == RELMQ__IS_RETRYING_ELSEWHERE ? overdue_us > a->s->clock_us : found != RELMQ__SOUGHT_ABSENT;
	if (m->state == RELMQ__SOUGHT_MISSING && !came_again)
		return true;

	/* A program may move or delete a row of message_parked without a word in message_failure. */
	if (place->state == RELMQ__IS_PARKED_IN_TABLE || place->state == RELMQ__IS_TO_BE_REPLAYED)
		m->may_vanish = true;
	else if (place->state == RELMQ__IS_REPLAYED)
		m->may_vanish = false;

	bool was_parked = m->state == RELMQ__SOUGHT_PARKED && place->state != RELMQ__IS_PARKED;
	bool may_be_on_its_way = place->at_us + RELMQ__AUDIT_LAG_US > a->to.watermark.at_us;

	if (found != RELMQ__SOUGHT_ABSENT) {
		m->state = found;
		m->retry_us = place->state == RELMQ__IS_RETRYING_ELSEWHERE ? overdue_us : 0;
	} else if (was_parked && place->state == RELMQ__IS_UNKNOWN) {
		m->state = RELMQ__SOUGHT_NO_MORE; /* its row of message_failure was purged for its age */
	} else if (was_parked && may_be_on_its_way) {
		m->state = RELMQ__SOUGHT_RETRYING;
	} else if (!relmq__where_is_seen_since(place, m->sent_us, a->lost_us)) {
		m->state = RELMQ__SOUGHT_NO_MORE; /* was given up with that loss */
	} else if (m->written_us < a->to.forgotten_us || (m->may_vanish && is_absent_again(a, m, place))) {
		m->state = RELMQ__SOUGHT_NO_MORE;
		return false;
	} else if (a->may_be_parked || (m->has_priority && !a->to.watermark.none_ready)) {
		m->state = RELMQ__SOUGHT_UNSURE;
	} else {
		m->state = is_absent_again(a, m, place) ? RELMQ__SOUGHT_MISSING : RELMQ__SOUGHT_ABSENT;
	}
	return true;
}

static void take_row(audit *a, MYSQL_ROW row, const unsigned long *lengths, relmq__sought_state state)
{
	a->places[a->count] =
	    (relmq__where){ .id = row[MSG_ID], .id_len = lengths[MSG_ID], .queue = a->q->name, .inbox = a->q->inbox };

	a->messages[a->count] = (relmq__sought){
		.id = row[MSG_ID],
		.id_len = lengths[MSG_ID],
		.state = state,
		.written_us = relmq__field_number(row[WRITTEN]),
		.sent_us = relmq__field_number(row[SENT]),
		.due_us = relmq__field_number(row[DUE]),
		.has_priority = row[HAS_PRIORITY][0] == '1',
		.may_vanish = row[MAY_VANISH][0] == '1',
	};
	a->count++;
}

static relmq_code seek(audit *a, bool are_new, relmq__error *err)
{
	int64_t unjudged = 0;
	relmq_code code = is_remote(a) ? relmq__subscriber_find(&a->to, a->places, a->count, NULL, err)
	                               : relmq__where_find(&a->finder, a->places, a->count, false, err);

	a->changed = 0;
	for (size_t i = 0; code == RELMQ_OK && i < a->count; i++) {
		relmq__sought_state before = a->messages[i].state;
		unjudged += !judge(a, &a->messages[i], &a->places[i]);
		a->changed += a->messages[i].state != before || a->messages[i].due_us == 0;
	}
	if (code != RELMQ_OK)
		return code;

	const relmq__sought_page page = { a->messages, a->count, are_new, .unjudged = unjudged, .cursor = a->cursor,
		.may_have_rows = !are_new || a->q->audit.missing > 0 || a->has_given_up };
	return relmq__sought_store(&a->db, a->s->settings, a->q->name, &page, err);
}

/* Whether to read another page, if one is left. */
static bool goes_on(audit *a, bool is_left)
{
	bool in_time = relmq__now_ms() < a->deadline_ms;
	a->round->behind = a->round->behind || (is_left && !in_time);
	return is_left && in_time;
}

/* Seeks the messages in a state again that are due before `until_us`. Each gets a later time, or leaves the table.
 * Parked and missing ones may stay for days, so their search ends with a page in which nothing has changed. */
static relmq_code seek_again(audit *a, relmq__sought_state state, int64_t until_us, relmq__error *err)
{
	bool may_stay = state == RELMQ__SOUGHT_PARKED || state == RELMQ__SOUGHT_MISSING;
	relmq_code code;
	do {
		MYSQL_RES *rows = NULL;
		code = relmq__db_askf(&a->db, &rows, err,
		    "SELECT msg_id, %s, %s, has_priority, may_vanish, %s FROM message_sought FORCE INDEX (due)"
		    " WHERE queue = %s:bytes AND state = %d AND due_at < " RELMQ__MOMENT " ORDER BY due_at LIMIT %d",
		    RELMQ__EPOCH_US("written_at"), RELMQ__EPOCH_US("sent_at"), RELMQ__EPOCH_US("due_at"), a->q->name,
		    state, (long long) until_us, PAGE);

		a->count = 0;
		for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
			take_row(a, row, mysql_fetch_lengths(rows), state);
		if (code == RELMQ_OK && a->count > 0)
			code = seek(a, false, err);

		mysql_free_result(rows);
	} while (code == RELMQ_OK && goes_on(a, a->count == PAGE && (!may_stay || a->changed > 0)));
	return code;
}

/* Appends the SENT rows after the cursor and up to `end`, as one range of the index `due`. */
static void add_span(relmq__buf *sql, relmq__cursor from, relmq__cursor end)
{
	relmq__buf_addf(sql,
	    " FROM message_outbox o FORCE INDEX (due) WHERE status = " RELMQ__SQL_SENT
	    " AND (next_retry_at > " RELMQ__MOMENT " OR next_retry_at = " RELMQ__MOMENT " AND id > %lld)"
	    " AND (next_retry_at < " RELMQ__MOMENT " OR next_retry_at = " RELMQ__MOMENT " AND id <= %lld)",
	    (long long) from.at_us, (long long) from.at_us, (long long) from.id, (long long) end.at_us,
	    (long long) end.at_us, (long long) end.id);
}

/* Moves `end` back so that at most SPAN_ROWS rows, of any destination, lie between the cursor and `end`. */
static relmq_code bound_span(audit *a, relmq__cursor *end, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq__buf sql = { 0 };

	relmq__buf_adds(&sql, "SELECT " RELMQ__EPOCH_US("next_retry_at") ", id");
	add_span(&sql, a->cursor, *end);
	relmq__buf_addf(&sql, " ORDER BY next_retry_at, id LIMIT %d, 1", SPAN_ROWS - 1);

	relmq_code code = relmq__db_ask(&a->db, &sql, &rows, err);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	if (row != NULL)
		*end = (relmq__cursor){ relmq__field_number(row[0]), relmq__field_number(row[1]) };

	mysql_free_result(rows);
	relmq__buf_free(&sql);
	return code;
}

/* Reads the span's first rows that the queue may expect. The index alone rules out those for other destinations. Done
 * messages are left out, unless one of them may have been missing until now. */
static relmq_code read_span(audit *a, relmq__cursor end, MYSQL_RES **rows, relmq__error *err)
{
	relmq__buf sql = { 0 };

	relmq__buf_addf(&sql, "SELECT msg_id, %s, %s, %s, %s, 0, id, exchange, routing_key",
	    RELMQ__EPOCH_US("created_at"), RELMQ__EPOCH_US("next_retry_at"), RELMQ__HAS_PROPERTY("priority"),
	    RELMQ__HAS_PROPERTY("expiration"));
	add_span(&sql, a->cursor, end);

	relmq__sql_addf(&sql, " AND (exchange = '' AND routing_key = %s:bytes", a->q->name);
	for (size_t i = 0; i < a->to.former.count; i++)
		relmq__sql_addf(&sql, " OR exchange = '' AND routing_key = %s:bytes", a->to.former.all[i].queue);
	for (const relmq__expected *b = a->to.bindings; b < a->to.bindings + a->to.binding_count; b++)
		relmq__sql_addf(&sql, " OR exchange = %s:bytes", b->exchange);
	relmq__buf_adds(&sql, ")");

	if (a->q->audit.missing <= 0 && !is_remote(a))
		relmq__sql_addf(&sql,
		    " AND NOT (SELECT state FROM message_inbox i FORCE INDEX (PRIMARY) WHERE consumer = %s:bytes"
		    " AND i.msg_id = o.msg_id) <=> " RELMQ__SQL_INBOX_DONE,
		    a->q->inbox);

	relmq__buf_addf(&sql, " ORDER BY next_retry_at, id LIMIT %d", PAGE);
	relmq_code code = relmq__db_ask(&a->db, &sql, rows, err);
	relmq__buf_free(&sql);
	return code;
}

/* Seeks the next page of the outbox, and moves the cursor past it; to `end` after the last page. */
static relmq_code seek_page(audit *a, relmq__cursor end, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = read_span(a, end, &rows, err);
	if (code != RELMQ_OK)
		return code;

	a->count = 0;
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;) {
		const unsigned long *lengths = mysql_fetch_lengths(rows);
		amqp_bytes_t key = { lengths[ROUTING_KEY], row[ROUTING_KEY] };
		a->cursor = (relmq__cursor){ relmq__field_number(row[SENT]), relmq__field_number(row[ROW_ID]) };

		const relmq__expected *b = /* set-up records a binding first, and then makes it */
		    relmq__subscriber_expects(&a->to, row[EXCHANGE], key, a->cursor.at_us - RELMQ__AUDIT_LAG_US);
		if (lengths[EXCHANGE] == 0 ? relmq__subscriber_is_named(&a->to, row[ROUTING_KEY], a->cursor.at_us)
		                           : b != NULL)
			take_row(a, row, lengths, RELMQ__SOUGHT_UNSURE);
		if (b != NULL && !b->is_certain)
			a->messages[a->count - 1].may_vanish = true;
	}

	if (mysql_num_rows(rows) < PAGE)
		a->cursor = end;

	code = seek(a, true, err);
	mysql_free_result(rows);
	return code;
}

/* Takes up what message_failure tells of the time between the cursor and `until_us`. */
static relmq_code follow_failures(audit *a, int64_t until_us, relmq__error *err)
{
	relmq_code code = relmq__sought_add_failed(&a->db, a->q->name, a->cursor.at_us, until_us, err);
	if (code == RELMQ_OK)
		code = relmq__sought_note_moves(&a->db, a->q->name, a->cursor.at_us, until_us, err);
	return code;
}

static relmq_code seek_new(audit *a, int64_t until_us, relmq__error *err)
{
	relmq__cursor end = a->cursor;
	relmq_code code = is_remote(a) ? RELMQ_OK : read_bindings(a, err);
	do {
		if (code == RELMQ_OK && a->cursor.at_us == end.at_us && a->cursor.id == end.id) {
			end = (relmq__cursor){ until_us, 0 };
			code = bound_span(a, &end, err);
			if (code == RELMQ_OK && !relmq__without_broker(a->s) && !is_remote(a))
				code = follow_failures(a, end.at_us, err);
		}

		if (code == RELMQ_OK)
			code = seek_page(a, end, err);
	} while (code == RELMQ_OK && goes_on(a, a->cursor.at_us < until_us));
	return code;
}

/* No table tells which messages the broker itself has parked, or which ones another program has taken. But if more
 * messages are not found than the parking queue can explain, some are lost for certain, and that must be named. */
static relmq_code weigh_parking(audit *a, relmq__error *err)
{
	const relmq__failed *f = &a->to.failed;
	int64_t not_found = 0;

	a->may_be_parked = f->has_unrecorded;
	if (f->has_reader || f->unexplained <= 0)
		return RELMQ_OK;

	relmq_code code = relmq__db_number(&a->db, 0, &not_found, err,
	    "SELECT COUNT(*) FROM message_sought FORCE INDEX (due) WHERE queue = %s:bytes AND state >= %d", a->q->name,
	    RELMQ__SOUGHT_UNSURE);
	a->may_be_parked = not_found <= f->unexplained;
	return code;
}

static relmq_code seek_all(audit *a, relmq__error *err)
{
	int64_t until_us = a->to.watermark.at_us - RELMQ__AUDIT_LAG_US;
	relmq__failed *f = &a->to.failed;

	relmq_code code = is_remote(a)
	    ? relmq__audit_note_parking(&a->db, a->q->name, f->is_empty, a->to.watermark.at_us, &f->emptied_us, err)
	    : relmq__failed_read(&a->db, a->s, a->q, a->to.watermark.at_us, -1, f, err);

	if (code == RELMQ_OK)
		code = weigh_parking(a, err);
	if (code == RELMQ_OK)
		code = relmq__subscriber_given_up(&a->to, &a->db, false, &a->lost_us, err);
	if (code == RELMQ_OK)
		code = relmq__sought_purge(&a->db, a->q->name, &a->has_given_up, err);

	bool has_watermark = a->to.watermark.at_us != 0;
	for (int s = RELMQ__SOUGHT_ABSENT; code == RELMQ_OK && has_watermark && s > RELMQ__SOUGHT_PARKED; s--)
		code = seek_again(a, (relmq__sought_state) s, a->to.watermark.at_us, err);

	if (code == RELMQ_OK && until_us > a->cursor.at_us)
		code = seek_new(a, until_us, err);

	/* seek_new() makes failed messages due without seeking them, and one of them may be lost already. */
	if (code == RELMQ_OK && has_watermark)
		code = seek_again(a, RELMQ__SOUGHT_PARKED, a->to.watermark.at_us, err);

	return code == RELMQ_OK ? seek_again(a, RELMQ__SOUGHT_MISSING, a->s->clock_us, err) : code;
}

/* --- the round ------------------------------------------------------------------------------- */

static relmq_code explain(relmq_code code, relmq__error *err)
{
	if (code == RELMQ_EDB &&
	    (err->native == RELMQ__ER_NO_SUCH_INDEX || err->native == ER_BAD_FIELD_ERROR ||
	        relmq__reports_remedy(err) != NULL))
		return relmq__fail(err, RELMQ_ESCHEMA, 0, RELMQ__OBSTACLE_OWN_TABLES);
	return code;
}

static const char *why_unsure(const audit *a, bool has_priority)
{
	if (a->to.failed.has_reader)
		return "messages are not found, but a reader of the parking queue may hold them: let it finish, or stop it";
	if (a->to.failed.has_unrecorded)
		return "messages are not found, but the parking queue has some that no table knows: "
		       "see `relmq parked list`";
	if (a->may_be_parked)
		return "messages are not found, and may be parked in place of some that another program has taken: "
		       "see `relmq parked list`";
	return has_priority ? RELMQ__OBSTACLE_PRIORITY : "messages are not found, and are sought again";
}

/* A failure becomes the queue's obstacle, if that can still be stored. */
static relmq_code audit_queue(audit *a, relmq__error *err)
{
	relmq__error failure = {};

	relmq_code code = read_subscriber(a, &failure);
	if (code == RELMQ_OK)
		code = relmq__cursor_open(&a->db, a->s->settings, &a->to, &a->cursor, &failure);
	if (code == RELMQ_OK)
		code = relmq__finder_require_all(&a->finder, &failure);

	if (code == RELMQ_OK)
		code = seek_all(a, &failure);

	int64_t unsure = 0;
	if (code == RELMQ_OK && a->to.watermark.at_us != 0)
		code = relmq__db_number(&a->db, 0, &unsure, &failure,
		    "SELECT 1 + has_priority FROM message_sought FORCE INDEX (due)"
		    " WHERE queue = %s:bytes AND state = %d LIMIT 1",
		    a->q->name, RELMQ__SOUGHT_UNSURE);

	const char *obstacle;
	if (explain(code, &failure) != RELMQ_OK)
		obstacle = failure.text;
	else if (unsure == 0)
		obstacle = a->to.watermark.obstacle;
	else
		obstacle = why_unsure(a, unsure == 2);

	bool lacks_parked = code == RELMQ_OK && a->to.failed.lacks_parked;
	if (lacks_parked && obstacle[0] == '\0')
		obstacle = "parked messages are gone, and no table tells which: replay or drop those that"
		           " `relmq parked list` shows, and the audit then names the others";

	if (a->db.mysql == NULL)
		return relmq__fail(err, RELMQ_EDB, 0, "%s", obstacle);
	return relmq__audit_sum_up(&a->db, a->q->name, obstacle, !lacks_parked, a->round->patience_ms, err);
}

static relmq_code audit_queues(audit *a, relmq__error *err)
{
	relmq__service_answer *service = a->round->service;
	relmq__seen_queue *remote = NULL;
	size_t count = service == NULL ? a->s->queue_count + a->s->other_count : 0;
	int64_t end_ms = relmq__now_ms() + RELMQ_FAIL_NUMBER("audit.round_ms", a->round->budget_ms);

	relmq_code code = relmq__finder_open(&a->finder, &a->db, a->s->settings, err);

	if (code == RELMQ_OK && service != NULL) {
		a->to.answer = *service; /* after a failure, the service is not asked again in this round */
		a->to.answer.json = NULL;
		if (service->json != NULL && !relmq__summary_shares_broker(service->json, a->s->settings))
			(void) snprintf(a->to.answer.why, sizeof(a->to.answer.why), "no longer uses this virtual host");
		code = relmq__audit_list_service(&a->db, a->s, service, &remote, &count, err);
	}

	for (size_t i = 0; code == RELMQ_OK && i < count; i++) {
		a->q = service != NULL ? &remote[i] : relmq__snapshot_queue(a->s, i);
		a->deadline_ms = relmq__now_ms() + (end_ms - relmq__now_ms()) / (int64_t) (count - i);
		if (service != NULL || relmq__is_audited(a->s, a->q))
			code = audit_queue(a, err);
	}

	if (service != NULL && relmq__summary_shares_broker(service->json, a->s->settings))
		memcpy(service->why, a->to.answer.why, sizeof(service->why));
	json_decref(a->to.answer.json);
	free(remote);
	relmq__finder_free(&a->finder);
	return code;
}

relmq_code relmq__audit_round(const relmq__snapshot *s, relmq__round *round, relmq__error *err)
{
	bool mine = false;
	round->behind = false;
	if (!s->tables.known)
		return relmq__fail(err, RELMQ_EDB, 0, "%s", s->tables.why);

	audit *a = calloc(1, sizeof(*a));
	if (a == NULL)
		return relmq__fail_nomem(err);
	a->s = s;
	a->round = round;

	relmq__buf name = { 0 };
	const char *lock =
	    round->service != NULL ? relmq__audit_lock_of(&name, round->service->service->name) : RELMQ__AUDIT_LOCK;

	relmq_code code = relmq__db_open_any(&a->db, &s->settings->mysql, LOCK_WAIT_S, true, err);
	if (code == RELMQ_OK)
		code = relmq__lock_take(&a->db, lock, 0, &mine, err);
	round->skipped = !mine;
	if (code == RELMQ_OK && mine)
		code = audit_queues(a, err);

	if (mine && a->db.mysql != NULL)
		relmq__lock_release(&a->db, lock);

	relmq__buf_free(&name);
	relmq__db_close(&a->db);
	free(a);
	return explain(code, err);
}

/* Whether this database's relays keep their rows is nothing to the sender, so the watermark is taken without them. */
relmq_code relmq__audit_tell(
    const relmq__snapshot *s, const relmq__seen_queue *q, int64_t emptied_ago_us, relmq__buf *out, relmq__error *err)
{
	relmq__snapshot without_relays = *s;
	without_relays.relays.count = 0;

	audit *a = calloc(1, sizeof(*a));
	if (a == NULL)
		return relmq__fail_nomem(err);
	a->s = &without_relays;
	a->q = q;

	relmq_code code = relmq__db_open_any(&a->db, &s->settings->mysql, LOCK_WAIT_S, false, err);
	if (code == RELMQ_OK)
		code = read_subscriber(a, err);
	if (code == RELMQ_OK)
		code = read_bindings(a, err);

	int64_t now_us = s->clock_us + (relmq__now_ms() - s->began_ms) * 1000;
	int64_t emptied_us = emptied_ago_us > 0 && emptied_ago_us < now_us ? now_us - emptied_ago_us : 0;
	if (code == RELMQ_OK)
		code = relmq__failed_read(&a->db, s, q, a->to.watermark.at_us, emptied_us, &a->to.failed, err);
	if (code == RELMQ_OK)
		code = relmq__subscriber_write(out, &a->db, &a->to, err);

	relmq__db_close(&a->db);
	free(a);
	return explain(code, err);
}
