/* admin/recover/resend.c - `relmq resend`: makes the SENT rows PENDING whose messages never took effect.
 *
 * A message keeps its id, so the inbox drops the copy of one that was only late. That holds only while the inbox
 * remembers, so older rows are left alone. Each page of rows is one statement, and the command may be repeated. */
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/audit/audit.h"
#include "admin/recover/resend.h"
#include "base/cell.h"
#include "base/error.h"
#include "db/list.h"
#include "db/literal.h"
#include "outbox/edit.h"
#include "program/action.h"
#include "program/program.h"
#include "records/bindings.h"
#include "records/retention.h"

enum { LOCK_WAIT_S = 10, PAGE_ROWS = RELMQ__ANSWER_IDS, IDS_SHOWN = 10 };
enum { ID, MSG_ID, EXCHANGE, ROUTING_KEY, CHOSEN, CREATED_US, MISSED_BY, HAS_EXPIRED };

typedef struct receiver { /* a queue of this database */
	const char *queue;
	int64_t forgotten_us; /* a message that was written earlier may be done, although the inbox lacks its id */
	bool known;           /* the queue's retention is known; else forgotten_us is only what the inbox proves */
} receiver;

typedef struct search {
	const relmq__settings *settings;
	const char *queue, *exchange, *routing_key; /* filters; NULL: any */
	int64_t since_ms;                           /* 0: any time */
	bool all, changes;
	relmq__db db;
	relmq__record *record;
	relmq__finder finder;
	relmq__elsewhere elsewhere;
	relmq__buf chosen; /* the SQL condition for the rows that the options choose */
	relmq__buf missed; /* SQL for a queue that the audit finds to have missed the row's message; or NULL */
	relmq__bindings bindings;
	receiver *receivers;
	size_t receiver_count;
	int64_t now_us, redirected_us;
	const char *cause[VERDICTS]; /* the last queue that has caused TOO_OLD, or NOT_KNOWN; or NULL */
	unsigned long long counts[VERDICTS];
	relmq__sent_row rows[PAGE_ROWS];  /* the chosen rows of a page, except those without a queue */
	relmq__where messages[PAGE_ROWS]; /* one for each of `rows` */
	size_t count;
} search;

static void write_choice(search *s)
{
	if (s->settings->audit && s->exchange == NULL && !s->all)
		relmq__sql_addf(&s->missed,
		    "(SELECT MIN(m.queue) FROM message_sought m FORCE INDEX (msg_id)"
		    " WHERE m.msg_id = o.msg_id AND (o.exchange <> '' OR m.queue = o.routing_key) AND m.state >= %d"
		    " AND %s:bytes IN ('', m.queue))",
		    RELMQ__SOUGHT_ABSENT, s->queue != NULL ? s->queue : "");
	else
		relmq__buf_adds(&s->missed, "NULL");
	relmq__buf_adds(&s->chosen, "status = " RELMQ__SQL_SENT);
	if (s->exchange != NULL)
		relmq__sql_addf(&s->chosen, " AND exchange = %s:bytes", s->exchange);
	else if (s->queue != NULL)
		relmq__sql_addf(&s->chosen, " AND (exchange = '' AND routing_key = %s:bytes OR %s IS NOT NULL)",
		    s->queue, relmq__buf_text(&s->missed));
	if (s->routing_key != NULL)
		relmq__sql_addf(&s->chosen, " AND routing_key = %s:bytes", s->routing_key);
	if (s->since_ms > 0)
		relmq__buf_addf(&s->chosen, " AND updated_at >= NOW(6) - INTERVAL %lld SECOND",
		    (long long) (s->since_ms + 999) / 1000);
}

/* --- the verdict on a row -------------------------------------------------------------------- */

static int64_t forgotten_by_own_file(const search *s)
{
	int64_t ms = s->settings->consumer.inbox_retention_ms;
	return ms > 0 ? s->now_us - ms * 900 : 0;
}

/* Adds a queue, with the time before which its inbox may have forgotten ids. If no retention is recorded, the
 * configured one applies to a queue in consumer.queues; with --all to every queue, as the operator vouches for
 * --since. */
static relmq_code add_receiver(search *s, const char *queue, relmq_error *err)
{
	const char *inbox = relmq__finder_inbox(&s->finder, queue);
	bool own = s->all;
	relmq__retention r;
	for (size_t i = 0; i < s->settings->consumer.queue_count; i++)
		own = own || strcmp(s->settings->consumer.queues[i].queue, queue) == 0;
	relmq_code code = relmq__retention_read(&s->db, s->settings, queue, &r, err);
	if (code == RELMQ_OK && !own)
		code = relmq__retention_prove(&s->db, queue, inbox != NULL ? inbox : queue, &r, err);
	else if (!r.recorded && r.forgotten_us < forgotten_by_own_file(s))
		r.forgotten_us = forgotten_by_own_file(s);
	s->receivers[s->receiver_count++] = (receiver){ queue, r.forgotten_us, r.recorded || own };
	return code;
}

static relmq_code read_receivers(search *s, relmq_error *err)
{
	const relmq__consumer_settings *c = &s->settings->consumer;
	const relmq__queue_rows *rows = &s->finder.queues;
	s->receivers = calloc(rows->count + c->queue_count + 1, sizeof(*s->receivers));
	if (s->receivers == NULL)
		return relmq__fail_nomem(err);
	relmq_code code = relmq__bindings_read(&s->db, s->settings, &s->bindings, err);
	for (size_t i = 0; code == RELMQ_OK && i < rows->count; i++)
		code = add_receiver(s, rows->all[i].queue, err);
	for (size_t i = 0; code == RELMQ_OK && i < c->queue_count; i++)
		if (relmq__queue_rows_find(rows, c->queues[i].queue) == NULL)
			code = add_receiver(s, c->queues[i].queue, err);
	return code;
}

/* Whether the row's copy may reach the queue. In RabbitMQ, a queue without known bindings may be bound by hand. */
static bool may_reach(const search *s, MYSQL_ROW row, const char *queue)
{
	bool bound_by_hand = s->settings->broker != RELMQ__BROKER_NONE;
	if (row[EXCHANGE][0] == '\0')
		return strcmp(row[ROUTING_KEY], queue) == 0;
	for (const relmq__queue_binding *b = s->bindings.all; b < s->bindings.all + s->bindings.count; b++) {
		if (strcmp(b->queue, queue) == 0 && strcmp(b->exchange, row[EXCHANGE]) == 0)
			return true;
		bound_by_hand = bound_by_hand && strcmp(b->queue, queue) != 0;
	}
	return bound_by_hand || (s->queue != NULL && strcmp(s->queue, queue) == 0);
}

/* Judges an outbox row whose message no table knows. A resend is safe only if no queue that the row may reach can have
 * purged the id from its inbox. */
static verdict judge_age(search *s, MYSQL_ROW row)
{
	int64_t created_us = strtoll(row[CREATED_US], NULL, 10);
	bool leaves_database =
	    s->all && (row[EXCHANGE][0] != '\0' || relmq__finder_inbox(&s->finder, row[ROUTING_KEY]) == NULL);
	for (const receiver *r = s->receivers; r < s->receivers + s->receiver_count; r++) {
		if (created_us >= r->forgotten_us || !may_reach(s, row, r->queue))
			continue;
		verdict v = r->known ? TOO_OLD : NOT_KNOWN;
		s->cause[v] = r->queue;
		return v;
	}
	return leaves_database && created_us < forgotten_by_own_file(s) ? TOO_OLD : MISSING;
}

/* Has the message arrived, so that no resend is needed? With RabbitMQ a RUNNING message has not: the external handler
 * may still fail, and the broker, which must then deliver the message again, may have lost it. Only the audit
 * knows that a PARKED message has left the parking queue. */
static bool has_arrived(const relmq__sent_row *row, relmq__where_state state, bool with_broker)
{
	if (state == RELMQ__IS_PARKED)
		return !row->is_missed;
	return state == RELMQ__IS_RUNNING ? !with_broker : state >= RELMQ__IS_PARKED;
}

/* The broker parks an expired message without a word in any table. A message that has begun no longer expires. */
void relmq__sent_row_judge(relmq__sent_row *row, const relmq__where *place, int64_t redirected_us, bool with_broker)
{
	if (has_arrived(row, place->state, with_broker))
		row->verdict = ARRIVED;
	else if (place->state == RELMQ__IS_UNKNOWN && row->has_expired)
		row->verdict = EXPIRED;
	else if (place->state == RELMQ__IS_REPLAYED && place->at_us <= redirected_us)
		row->verdict = REDIRECTED;
}

/* With --exchange, the operator says that all chosen rows reach --queue. A row for an unknown queue is never resent,
 * but it is looked up: a retired queue may have done it, and then nobody must be told to use --all. */
static void take_row(search *s, MYSQL_ROW row, const unsigned long *lengths)
{
	const char *queue = s->exchange != NULL ? s->queue : lengths[EXCHANGE] == 0 ? row[ROUTING_KEY] : row[MISSED_BY];
	if (!s->all && queue == NULL) {
		s->counts[NOT_COMPARED]++;
		return;
	}
	bool is_known =
	    s->all || relmq__finder_inbox(&s->finder, queue) != NULL || relmq__elsewhere_consumes(&s->elsewhere, queue);
	s->messages[s->count] = (relmq__where){ .id = row[MSG_ID], .id_len = lengths[MSG_ID], .queue = queue };
	s->rows[s->count++] = (relmq__sent_row){ strtoll(row[ID], NULL, 10),
		is_known ? judge_age(s, row) : NOT_COMPARED, strtoll(row[CREATED_US], NULL, 10), row[EXCHANGE],
		row[MISSED_BY] != NULL, row[HAS_EXPIRED] != NULL };
}

/* Looks for the page's messages, and then again under each name of the inbox that no queue has now: a message that a
 * queue has done under an earlier name would take effect again under its present one. */
static relmq_code compare(search *s, relmq_error *err)
{
	bool renamed[PAGE_ROWS];
	relmq_code code = relmq__where_find(&s->finder, s->messages, s->count, false, err);
	for (size_t i = 0; i < s->count; i++)
		relmq__sent_row_judge(
		    &s->rows[i], &s->messages[i], s->redirected_us, s->settings->broker != RELMQ__BROKER_NONE);
	if (code == RELMQ_OK)
		code = relmq__where_renamed(&s->finder, s->messages, s->count, renamed, err);
	for (size_t i = 0; code == RELMQ_OK && i < s->count; i++)
		if ((s->rows[i].verdict == MISSING || s->rows[i].verdict == NOT_COMPARED) && renamed[i])
			s->rows[i].verdict = RENAMED;
	return code == RELMQ_OK ? relmq__elsewhere_compare(&s->elsewhere, &s->db, s->rows, s->messages, s->count, err)
	                        : code;
}

/* --- the command ----------------------------------------------------------------------------- */

static relmq_code send_again(search *s, const relmq__buf *ids, relmq_error *err)
{
	uint64_t changed = 0;
	relmq__outbox_edit resend = { .kind = RELMQ__EDIT_RESEND };
	(void) relmq__record_write(s->record);
	relmq_code code = ids->failed ? relmq__fail_nomem(err) : relmq__record_check(s->record, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_edit_rows(&s->db, resend, ids, &changed, err);
	s->record->done += changed;
	return code;
}

static void note_missing(search *s, const char *id, size_t len)
{
	if (s->changes)
		(void) relmq__record_add(s->record, &(relmq__touched){ .msg_id = id, .msg_id_len = len });
	if (s->counts[MISSING] < IDS_SHOWN) {
		relmq__cell_print_whole(stdout, id, len);
		(void) printf("\n");
	} else if (s->counts[MISSING] == IDS_SHOWN) {
		(void) printf("...\n");
	}
}

/* Searches one page of rows after the id *after, and moves *after on; to `end` when no row is left. */
static relmq_code search_page(search *s, int64_t *after, int64_t end, relmq_error *err)
{
	MYSQL_RES *rows = NULL;
	relmq__buf ids = { 0 };
	relmq_code code = relmq__db_askf(&s->db, &rows, err,
	    "SELECT id, msg_id, exchange, routing_key, %s, %s, %s, IF(TIMESTAMPDIFF(MICROSECOND, updated_at, NOW(6))"
	    " > 1000 * NULLIF(JSON_UNQUOTE(JSON_EXTRACT(properties, '$.expiration')), 'null'), 1, NULL)"
	    " FROM message_outbox o FORCE INDEX (PRIMARY) WHERE id > %lld AND id <= %lld ORDER BY id LIMIT %d",
	    relmq__buf_text(&s->chosen), RELMQ__TIMESTAMP_US("created_at"), relmq__buf_text(&s->missed),
	    (long long) *after, (long long) end, PAGE_ROWS);
	*after = end;
	s->count = 0;
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		*after = strtoll(row[ID], NULL, 10);
		if (row[CHOSEN][0] == '1')
			take_row(s, row, mysql_fetch_lengths(rows));
	}
	if (code == RELMQ_OK && !s->all)
		code = compare(s, err);
	for (size_t i = 0; code == RELMQ_OK && i < s->count; i++) {
		if (s->rows[i].verdict == MISSING) {
			note_missing(s, s->messages[i].id, s->messages[i].id_len);
			relmq__list_number(&ids, (uint64_t) s->rows[i].id);
		}
		s->counts[s->rows[i].verdict]++;
	}
	if (code == RELMQ_OK && s->changes && (ids.len > 0 || ids.failed))
		code = send_again(s, &ids, err);
	mysql_free_result(rows);
	relmq__buf_free(&ids);
	return code;
}

static const char *const left_alone[VERDICTS] = {
	[UNANSWERED] = "they may reach a service that has not answered",
	[RENAMED] = "the inbox has them under a name that no queue has now, so --all would repeat their effects",
	[EXPIRED] = "their expiration has passed; `relmq parked list` shows those that the broker has parked",
	[REDIRECTED] = "they may have been replayed to another queue; `relmq trace ID` shows where",
};

static relmq_code print_counts(const search *s, relmq_error *err)
{
	const unsigned long long *n = s->counts;
	unsigned long long rows = 0;
	for (int v = 0; v < VERDICTS; v++)
		rows += n[v];
	if (rows == 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "no sent row matches, so nothing is known: %s",
		    s->settings->publisher.keep_sent ? "check the options, and publisher.sent_retention"
		                                     : "the relay keeps such rows only with publisher.keep_sent");
	if (!s->all)
		(void) printf(
		    "%llu of %llu sent message(s) have not taken effect\n", n[MISSING], n[MISSING] + n[ARRIVED]);
	if (n[TOO_OLD] > 0) {
		const char *queue = s->cause[TOO_OLD] != NULL ? s->cause[TOO_OLD] : "";
		(void) printf("%llu are left alone: the inbox may have forgotten them (consumer.inbox_retention%s",
		    n[TOO_OLD], *queue != '\0' ? " of queue " : "");
		relmq__cell_print_whole(stdout, queue, strlen(queue));
		(void) printf(")\n");
	}
	if (n[NOT_KNOWN] > 0) {
		(void) printf("%llu are left alone: it is not known how long queue ", n[NOT_KNOWN]);
		relmq__cell_print_whole(stdout, s->cause[NOT_KNOWN], strlen(s->cause[NOT_KNOWN]));
		(void) printf(" keeps ids; run this with that queue's configuration\n");
	}
	if (n[NOT_COMPARED] > 0)
		(void) printf("%llu were not compared%s: for an exchange give --exchange and --queue%s\n",
		    n[NOT_COMPARED], s->settings->audit ? ", and the audit does not miss them" : "",
		    s->settings->broker == RELMQ__BROKER_NONE
		        ? ""
		        : ", and for a consumer with another database `services` or --all; never --all for a retired queue");
	for (int v = 0; v < VERDICTS; v++)
		if (n[v] > 0 && left_alone[v] != NULL)
			(void) printf("%llu are left alone: %s\n", n[v], left_alone[v]);
	if (s->changes)
		(void) printf("the relay sends %llu message(s) again\n", (unsigned long long) s->record->done);
	else if (n[MISSING] > 0)
		(void) printf("this was a dry run: --yes sends %llu message(s) again\n", n[MISSING]);
	for (const relmq__service_answer *a = s->elsewhere.services; a < s->elsewhere.services + s->elsewhere.count;
	     a++)
		if (a->why[0] != '\0')
			return relmq__fail(
			    err, RELMQ_ETIMEDOUT, 0, "not known: service %s %s", a->service->name, a->why);
	return RELMQ_OK;
}

static relmq_code run(search *s, relmq_error *err)
{
	int64_t end = 0;
	relmq_code code = relmq__db_open_any(&s->db, &s->settings->mysql, LOCK_WAIT_S, s->changes, err);
	if (code == RELMQ_OK)
		code = relmq__finder_open(&s->finder, &s->db, s->settings, err);
	if (code == RELMQ_OK && !s->all && !(s->finder.has_failures && s->finder.has_losses))
		return relmq__fail(err, RELMQ_ESCHEMA, 0,
		    "message_failure or relmq_loss cannot be read: run `relmq migrate` first, and check the account's rights");
	if (code == RELMQ_OK && !s->all)
		relmq__elsewhere_open(&s->elsewhere, s->settings);
	if (code == RELMQ_OK)
		code = relmq__db_number(&s->db, 0, &s->now_us, err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));
	if (code == RELMQ_OK && !s->all && s->finder.has_actions)
		code = relmq__where_redirected(&s->db, &s->redirected_us, err);
	if (code == RELMQ_OK)
		code = read_receivers(s, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(&s->db, 0, &end, err, "SELECT MAX(id) FROM message_outbox");
	for (int64_t after = 0; code == RELMQ_OK && after < end;)
		code = search_page(s, &after, end, err);
	return code == RELMQ_OK ? print_counts(s, err) : code;
}

int relmq__admin_resend(const relmq__settings *settings, const relmq__args *a)
{
	relmq__command_action action;
	relmq_error err = RELMQ_ERROR_INIT;
	search s = { settings, relmq__args_text(a, "--queue"), relmq__args_text(a, "--exchange"),
		relmq__args_text(a, "--routing-key"), relmq__args_number(a, "--since", 0), relmq__args_has(a, "--all"),
		relmq__args_has(a, "--yes"), .record = &action.record };
	if (s.all && s.since_ms == 0)
		return relmq__program_misuse(
		    "resend: --all needs --since, which must be shorter than the consumers remember ids");
	if (s.exchange != NULL && s.queue == NULL && !s.all)
		return relmq__program_misuse("resend: --exchange needs the --queue that its messages reach, or --all");
	relmq__command_action_init(&action, RELMQ__ACT_RETRY, relmq__args_text(a, "--why"), a);
	action.record.db = &s.db;
	write_choice(&s);
	int status = run(&s, &err) == RELMQ_OK
	    ? RELMQ__EXIT_OK
	    : relmq__program_fail(
	          "resend: %s%s", err.text, err.native == ER_NO_SUCH_TABLE ? "; run `relmq migrate` first" : "");
	status = relmq__command_action_end(&action, status, &err);
	relmq__elsewhere_free(&s.elsewhere);
	relmq__buf_free(&s.chosen);
	relmq__buf_free(&s.missed);
	relmq__finder_free(&s.finder);
	relmq__bindings_free(&s.bindings);
	free(s.receivers);
	relmq__db_close(&s.db);
	return status;
}
