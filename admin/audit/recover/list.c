/* admin/audit/recover/list.c - walks the outbox's sent rows, and pairs each with the queues that should have got it. */
#include <stdlib.h>
#include <string.h>

#include "admin/audit/recover/resend.h"
#include "admin/audit/rounds/audit.h"
#include "base/error.h"
#include "db/literal.h"
#include "db/times.h"
#include "outbox/edit.h"
#include "records/routes/routes.h"

#define SENT_AT   "COALESCE(o.next_retry_at, o.updated_at)" /* with `audit`, the relay dates a sent row */
#define IN_PAGE   " o.id > %lld AND o.id <= %lld"
#define BY_NUMBER " FROM message_outbox o FORCE INDEX (PRIMARY)"
/* Whether another message has the id of the row `o`. A copy is no other message. */
#define SHARES_ID                                                                                                  \
	"(SELECT 1 FROM message_outbox same FORCE INDEX (msg_id) WHERE same.msg_id = o.msg_id AND same.id <> o.id" \
	" AND JSON_EXTRACT(same.properties, '$." RELMQ__RESENT_FROM "') IS NULL LIMIT 1)"

enum { ID, CHOSEN, MSG_ID, EXCHANGE, ROUTING_KEY, CREATED_US, SENT_US, HAS_EXPIRED, HAS_CC, WAS_DROPPED };
enum { NOTE_ROW, NOTE_QUEUE, NOTE_STATE, NOTE_GIVEN_UP, NOTE_SHARES_ID };

/* Appends the SQL condition for the rows that the options choose, except by their routing key. */
static void add_choice(relmq__buf *sql, const relmq__resender *r)
{
	relmq__buf_adds(sql, "o.status = " RELMQ__SQL_SENT);
	if (r->exchange != NULL)
		relmq__sql_addf(sql, " AND exchange = %s:bytes", r->exchange);
	if (r->since_ms > 0)
		relmq__buf_addf(
		    sql, " AND updated_at >= NOW(6) - INTERVAL %lld SECOND", (long long) (r->since_ms + 999) / 1000);
}

/* A copy passes no exchange, so relmq must know that the exchange would have routed the event to the queue. If the
 * queue is bound by hand, only the operator can say so. */
static relmq_code check_binding(relmq__resender *r, const relmq__buf *choice, relmq__error *err)
{
	if (r->exchange == NULL || r->queue == NULL)
		return RELMQ_OK;

	bool is_certain = false;
	if (r->routing_key != NULL || relmq__receiver_is_bound(&r->receivers[0], r->exchange, &is_certain))
		return RELMQ_OK;

	int64_t has_several = 0;
	relmq_code code = relmq__db_number(&r->db, 0, &has_several, err,
	    "SELECT MIN(routing_key) <> MAX(routing_key) FROM message_outbox o WHERE %s", relmq__buf_text(choice));
	if (code != RELMQ_OK || has_several == 0)
		return code;
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "the events have several routing keys, and no binding of the queue to that exchange is recorded:"
	    " give the binding's key or pattern with --routing-key");
}

typedef enum reach { NOT_FOR_QUEUE, FOR_QUEUE, NOT_KNOWN } reach;

/* With --exchange, the operator also asks for the events from before the queue's binding. */
static reach reach_of(const relmq__resender *r, const relmq__receiver *receiver, const relmq__sent_row *row)
{
	if (row->exchange[0] == '\0')
		return relmq__subscriber_is_named(&receiver->to, row->routing_key.bytes, row->sent_us) ? FOR_QUEUE
		                                                                                       : NOT_FOR_QUEUE;
	if (relmq__goes_through_exchange(r, row))
		return relmq__exchange_reaches(r, receiver, row) ? FOR_QUEUE : NOT_FOR_QUEUE;

	bool is_certain = false, is_asked = r->exchange != NULL;
	if (!relmq__receiver_is_bound(receiver, row->exchange, &is_certain))
		return is_asked ? FOR_QUEUE : NOT_FOR_QUEUE;

	int64_t sent_us = is_asked ? INT64_MAX : row->sent_us;
	bool matches = relmq__subscriber_expects(&receiver->to, row->exchange, row->routing_key, sent_us) != NULL;
	if (matches && (is_certain || is_asked))
		return FOR_QUEUE;
	return is_certain ? NOT_FOR_QUEUE : NOT_KNOWN;
}

/* Copies what the audit has noted about the pair. The notes are sorted like the rows, and *note is the next one. */
static void take_notes(
    relmq__pair *p, const relmq__resender *r, const relmq__receiver *receiver, MYSQL_RES *notes, MYSQL_ROW *note)
{
	for (; *note != NULL && relmq__field_number((*note)[NOTE_ROW]) <= p->row->id; *note = mysql_fetch_row(notes)) {
		if (relmq__field_number((*note)[NOTE_ROW]) < p->row->id ||
		    !relmq__subscriber_is_named(&receiver->to, (*note)[NOTE_QUEUE], p->row->sent_us))
			continue;
		p->is_given_up = (*note)[NOTE_GIVEN_UP][0] == '1';
		p->is_named = relmq__field_number((*note)[NOTE_STATE]) == RELMQ__SOUGHT_MISSING ||
		    (p->is_given_up && r->with_given_up);
		p->shares_id = relmq__field_number((*note)[NOTE_SHARES_ID]) != 0;
	}
}

/* An event that the audit names belongs to its queue even if the binding has gone since. But the audit names only an
 * id, which a message for another queue may have too. */
static void pair_with(relmq__resender *r, const relmq__receiver *receiver, MYSQL_RES *notes)
{
	mysql_data_seek(notes, 0);
	MYSQL_ROW note = mysql_fetch_row(notes);

	r->pair_count = 0;
	for (relmq__sent_row *row = r->rows; row < r->rows + r->row_count; row++) {
		relmq__pair p = { .row = row };
		take_notes(&p, r, receiver, notes, &note);

		reach its = p.is_named && !p.shares_id && !r->all && row->exchange[0] != '\0'
		    ? FOR_QUEUE
		    : reach_of(r, receiver, row);
		row->has_receiver = row->has_receiver || its != NOT_FOR_QUEUE;
		if (its == FOR_QUEUE && (p.is_named || p.is_given_up || !r->only_missing))
			r->pairs[r->pair_count++] = p;
		else if (its == NOT_KNOWN && !r->only_missing)
			r->counts[NOT_COMPARED]++;
	}
}

/* With RabbitMQ, another program may have got a row that is for no receiver. Without a broker, nobody else has. The
 * queues that a header names are never compared. */
static void pair_the_rest(relmq__resender *r)
{
	bool with_broker = r->settings->broker != RELMQ__BROKER_NONE;
	r->pair_count = 0;
	for (relmq__sent_row *row = r->rows; row < r->rows + r->row_count; row++)
		if (relmq__goes_through_exchange(r, row) ||
		    (!row->has_receiver && (row->exchange[0] == '\0' || (with_broker && !row->was_dropped))))
			r->pairs[r->pair_count++] = (relmq__pair){ .row = row };
		else if (row->has_cc && !r->all)
			r->counts[NOT_COMPARED]++;
}

static relmq_code judge_and_send(relmq__resender *r, relmq__receiver *receiver, relmq__error *err)
{
	relmq_code code = r->pair_count > 0 ? relmq__pairs_judge(r, receiver, err) : RELMQ_OK;
	return code == RELMQ_OK ? relmq__pairs_send(r, receiver, err) : code;
}

static relmq_code list_chosen(relmq__resender *r, int64_t after, int64_t last, relmq__error *err)
{
	MYSQL_RES *notes = NULL;
	relmq_code code = relmq__db_askf(&r->db, &notes, err,
	    "SELECT o.id, m.queue, m.state, " RELMQ__SQL_GIVEN_UP " AND " SENT_AT " <= m.sent_at, %s" BY_NUMBER
	    " STRAIGHT_JOIN message_sought m FORCE INDEX (msg_id) ON m.msg_id = o.msg_id WHERE" IN_PAGE
	    " ORDER BY o.id",
	    r->has_index ? SHARES_ID : "TRUE", (long long) after, (long long) last);

	for (relmq__receiver *receiver = r->receivers; code == RELMQ_OK && receiver < r->receivers + r->receiver_count;
	     receiver++) {
		if (!receiver->is_chosen)
			continue;
		pair_with(r, receiver, notes);
		code = judge_and_send(r, receiver, err);
	}

	mysql_free_result(notes);
	if (code != RELMQ_OK || r->queue != NULL || r->only_missing)
		return code;

	pair_the_rest(r);
	code = judge_and_send(r, NULL, err);
	return code == RELMQ_OK ? relmq__count_unknown_queues(r, err) : code;
}

static bool has_claiming_pair(const relmq__resender *r)
{
	for (const relmq__sent_row *row = r->rows; row < r->rows + r->row_count; row++)
		if (row->claiming_pairs > 0)
			return true;
	return false;
}

static relmq_code list_page(relmq__resender *r, int64_t after, int64_t last, relmq__error *err)
{
	relmq_code code = list_chosen(r, after, last, err);
	if (code == RELMQ_OK && has_claiming_pair(r))
		code = relmq__ask_all_queues(r, err);

	relmq__count_claims(r);
	return code;
}

/* Lists one page of rows after the id *after, and moves *after on; to `end` when no row is left. */
static relmq_code read_page(
    relmq__resender *r, const relmq__buf *choice, int64_t *after, int64_t end, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	int64_t first = *after;

	relmq_code code = relmq__db_askf(&r->db, &rows, err,
	    "SELECT id, %s, msg_id, exchange, routing_key, %s, %s,"
	    " %s > 1000 * NULLIF(JSON_UNQUOTE(JSON_EXTRACT(properties, '$.expiration')), 'null'),"
	    " JSON_CONTAINS_PATH(headers, 'one', '$.CC', '$.BCC') AND JSON_EXTRACT(properties, '$." RELMQ__RESENT_FROM
	    "') IS NULL,"
	    " last_error IS NOT NULL" BY_NUMBER " WHERE" IN_PAGE " ORDER BY id LIMIT %d",
	    relmq__buf_text(choice), RELMQ__TIMESTAMP_US("created_at"), RELMQ__TIMESTAMP_US(SENT_AT),
	    RELMQ__AGE_US("updated_at"), (long long) first, (long long) end, RELMQ__RESEND_PAGE);

	*after = end;
	r->row_count = 0;
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		const unsigned long *lengths = mysql_fetch_lengths(rows);
		*after = relmq__field_number(row[ID]);
		amqp_bytes_t key = { lengths[ROUTING_KEY], row[ROUTING_KEY] };
		if (row[CHOSEN][0] == '1' &&
		    (r->routing_key == NULL || relmq__topic_matches(amqp_cstring_bytes(r->routing_key), key)))
			r->rows[r->row_count++] = (relmq__sent_row){ .id = *after,
				.created_us = relmq__field_number(row[CREATED_US]),
				.sent_us = relmq__field_number(row[SENT_US]),
				.msg_id = { lengths[MSG_ID], row[MSG_ID] },
				.routing_key = key,
				.exchange = row[EXCHANGE],
				.has_expired = relmq__field_number(row[HAS_EXPIRED]) > 0,
				.has_cc = relmq__field_number(row[HAS_CC]) > 0,
				.was_dropped = relmq__field_number(row[WAS_DROPPED]) > 0 };
	}

	if (code == RELMQ_OK && r->row_count > 0)
		code = list_page(r, first, *after, err);

	mysql_free_result(rows);
	return code;
}

/* Counts the messages that the audit names, and whose rows the relay has purged since. */
static relmq_code count_without_row(relmq__resender *r, relmq__error *err)
{
	int64_t count = 0;

	if (!r->has_index)
		return RELMQ_OK;

	relmq_code code = relmq__db_number(&r->db, 0, &count, err,
	    "SELECT COUNT(*) FROM message_sought m WHERE state = %d AND %s:bytes IN ('', queue) AND (SELECT 1"
	    " FROM message_outbox o FORCE INDEX (msg_id) WHERE o.msg_id = m.msg_id LIMIT 1) IS NULL",
	    RELMQ__SOUGHT_MISSING, r->queue != NULL ? r->queue : "");
	if (r->exchange != NULL || r->routing_key != NULL || r->since_ms > 0)
		r->unjudged = (unsigned long long) count;
	else
		r->counts[NO_ROW] = (unsigned long long) count;
	return code;
}

/* The rows that the walk itself adds lie after `end`. */
relmq_code relmq__resend_list(relmq__resender *r, relmq__error *err)
{
	int64_t end = 0;
	relmq__buf choice = { 0 };
	add_choice(&choice, r);

	relmq_code code = choice.failed ? relmq__fail_nomem(err) : check_binding(r, &choice, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(&r->db, 0, &end, err, "SELECT MAX(id) FROM message_outbox");
	for (int64_t after = 0; code == RELMQ_OK && after < end;)
		code = read_page(r, &choice, &after, end, err);
	relmq__buf_free(&choice);
	return code == RELMQ_OK ? count_without_row(r, err) : code;
}
