/* admin/trace/message.c - turns the rows of one message id into events and places. Several tables may know a message.
 * Each row offers a place in words, and lookup/where.h says which offer is true for each consumer. */
#include "admin/trace/search.h"

#include <stdlib.h>
#include <string.h>

#include "admin/problems/no_route.h"
#include "base/cell.h"
#include "db/lock.h"
#include "records/action_table.h"
#include "records/deferred_row.h"
#include "records/failure_table.h"
#include "records/inbox.h"

#define US        RELMQ__TIMESTAMP_US
#define TEXT(...) relmq__trace_format(m->trace, __VA_ARGS__)

enum {
	ROWS_MAX = 20 /* rows of one id in the outbox, or in message_parked */,
	CONSUMERS_MAX = RELMQ__TRACE_CONSUMERS_MAX,
	OFFERS_MAX = 5 * CONSUMERS_MAX
};

static const char ask_status[] = RELMQ__TRACE_ASK_STATUS;

typedef struct message {
	relmq__trace_search *search;
	relmq__trace *trace;
	const char *id, *literal, *operand; /* the id for people, for SQL, and at the end of a command */
	MYSQL_ROW row;                      /* the row that is being read */
	const unsigned long *lengths;
	const char *consumer, *inbox, *queue; /* of `row`: the consumer as shown, its name in the inbox, its queue */
	bool sent;                            /* the outbox has a SENT row, and no consumer has a place yet */
	const char *dropped_as; /* id of the newest row of message_action that keeps the dropped message; or NULL */
	const char *acted_on;   /* the queue of the newest action; or NULL */
	relmq__where questions[CONSUMERS_MAX];
	struct offer {
		relmq__trace_place place;
		relmq__where_state state;
		size_t question;
	} offers[OFFERS_MAX];
	size_t question_count, offer_count;
} message;

static int64_t number(const message *m, int column)
{
	return m->row[column] != NULL ? strtoll(m->row[column], NULL, 10) : 0;
}

static const char *text(const message *m, int column)
{
	return relmq__trace_printable(m->trace, m->row[column], m->lengths[column]);
}

static const char *word(const message *m, int column)
{
	return relmq__trace_word(m->trace, m->row[column], m->lengths[column]);
}

static const char *operand(const message *m, const char *bytes, size_t len)
{
	return TEXT("%s%s", len > 0 && bytes[0] == '-' ? "-- " : "", relmq__trace_word(m->trace, bytes, len));
}

static bool without_broker(const message *m)
{
	return m->search->settings->broker == RELMQ__BROKER_NONE;
}

/* The command `relmq waiting WORDS` for the current row's queue. A row of message_deferred names only its consumer. */
static const char *waiting(const message *m, const char *words, const char *last)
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

static bool is_future(const message *m, int column)
{
	return number(m, column) > m->search->now_us;
}

/* The time in a column, relative to now: "in 5m" or "5m ago". */
static const char *when(const message *m, int column)
{
	char span[RELMQ__AGE_SIZE];
	relmq__age_text(llabs(number(m, column) - m->search->now_us) / 1000000, span);
	return is_future(m, column) ? TEXT("in %s", span) : TEXT("%s ago", span);
}

static const char *due(const message *m, int column)
{
	return TEXT("%s due %s", is_future(m, column) ? "is" : "was", when(m, column));
}

static void event(const message *m, int column, const char *name, const char *what)
{
	relmq__trace_add_event(
	    m->trace, &(relmq__trace_event){ number(m, column), m->id, m->consumer, name, what, "", NULL });
}

static void place(const message *m, const char *state, const char *what, const char *command)
{
	relmq__trace_add_place(m->trace, &(relmq__trace_place){ m->id, "", state, what, command, "", NULL });
}

static bool is_about(const relmq__where *w, const char *inbox, const char *queue)
{
	return (inbox == NULL || w->inbox == NULL || strcmp(w->inbox, inbox) == 0) &&
	    (queue[0] == '\0' || strcmp(w->queue, queue) == 0);
}

/* Notes the place to show for the current row's consumer, if relmq__where_find() later gives the state `is`. */
static void offer(message *m, relmq__where_state is, const char *state, const char *what, const char *command)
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

/* The first two columns of every statement are the consumer and the queue, or ''. */
static void read_rows(message *m, void (*read_row)(message *m), const char *sql)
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

/* --- message_action ----------------------------------------------------------------------- */

enum { A_ROW = 2, A_QUEUE, A_ACTION, A_KIND, A_WHO, A_WHY, A_WHAT, A_STATE, A_CUT_SHORT, A_AT };

static void read_action_row(message *m)
{
	const char *kind = text(m, A_KIND), *end = number(m, A_CUT_SHORT) != 0 ? ", which was cut short" : "";
	if (number(m, A_STATE) == RELMQ__ACTION_FAILED)
		end = ", which did not complete";
	event(m, A_AT, "action",
	    TEXT("%s by %s, in action %s%s%s%s%s", kind, text(m, A_WHO), text(m, A_ACTION), end,
	        strcmp(kind, relmq__action_names[RELMQ__ACT_REDIRECT]) == 0 ? TEXT(" (%s)", text(m, A_WHAT)) : "",
	        m->lengths[A_WHY] > 0 ? ": " : "", text(m, A_WHY)));
	m->acted_on = m->lengths[A_QUEUE] > 0 ? TEXT("%s", m->row[A_QUEUE]) : m->acted_on;
	if (strcmp(kind, relmq__action_names[RELMQ__ACT_DROP]) == 0)
		m->dropped_as = text(m, A_ROW);
}

static void read_actions(message *m)
{
	char is_free[RELMQ__LOCK_SQL_SIZE];
	read_rows(m, read_action_row,
	    TEXT(
	        "SELECT '', '', t.id, t.subject, a.id, a.kind, a.who, a.why, a.what, a.state, a.state = %d AND %s, %s FROM"
	        " (SELECT id, action_id, subject, created_at FROM message_action FORCE INDEX (msg_id) WHERE msg_id = %s"
	        " ORDER BY id DESC LIMIT %d) t STRAIGHT_JOIN message_action a ON a.id = t.action_id ORDER BY t.id",
	        RELMQ__ACTION_RUNNING, relmq__lock_is_free(m->search->db, "a.run_lock", is_free), US("t.created_at"),
	        m->literal, ROWS_MAX));
}

static void offer_dropped(message *m)
{
	const char *database = m->search->settings->mysql.database;
	if (m->dropped_as == NULL)
		offer(m, RELMQ__IS_DROPPED, "dropped", "was dropped; only the file that relmq parked drop saved has it",
		    "relmq parked import FILE");
	else
		offer(m, RELMQ__IS_DROPPED, "dropped", "was dropped; the record of actions has it",
		    TEXT("mysql %s --default-character-set=utf8mb4"
		         " -BNre 'SELECT message FROM message_action WHERE id = %s' | relmq parked import -",
		        relmq__trace_word(m->trace, database, strlen(database)), m->dropped_as));
}

/* For a message that only the record of actions knows. */
static void offer_from_record(message *m)
{
	m->consumer = "";
	m->inbox = NULL;
	m->queue = m->acted_on;
	offer(m, RELMQ__IS_REPLAYED, "replayed", "was replayed, and has no outcome here since", ask_status);
	offer_dropped(m);
}

/* --- message_outbox ----------------------------------------------------------------------- */

enum { O_ROW = 2, O_STATUS, O_EXCHANGE, O_ROUTING, O_KEY, O_REFUSALS, O_ERROR, O_CREATED, O_UPDATED, O_NEXT, O_HOLDER };

static void place_behind(const message *m)
{
	MYSQL_RES *res = relmq__trace_ask(m->search,
	    TEXT("SELECT IF(status = %d, 'failed', 'pending'), msg_id FROM message_outbox WHERE id = %s", RELMQ__FAILED,
	        text(m, O_HOLDER)));
	MYSQL_ROW holder = res != NULL ? mysql_fetch_row(res) : NULL;
	if (holder != NULL)
		place(m, "behind",
		    TEXT("waits in the outbox behind the %s row %s of its key", holder[0], text(m, O_HOLDER)),
		    TEXT("relmq trace %s", operand(m, holder[1], mysql_fetch_lengths(res)[1])));
	mysql_free_result(res);
}

/* Suggests a retry for a refused row. For an abandoned one that is a dry run: a person may have skipped the row on
 * purpose. If the destination does not exist, a retry would be refused again, so the cause is explained instead. */
static void place_refused_row(const message *m, const char *state, const char *what)
{
	relmq__trace_search *s = m->search;
	bool abandoned = number(m, O_STATUS) == RELMQ__ABANDONED;
	const char *retry = !abandoned
	    ? TEXT("relmq outbox retry %s", text(m, O_ROW))
	    : TEXT("relmq outbox retry --all --status abandoned --key %s --exchange %s --routing-key %s",
	          word(m, O_KEY), word(m, O_EXCHANGE), word(m, O_ROUTING));
	if (m->row[O_ERROR] == NULL || !relmq__is_no_route(m->row[O_ERROR]) || s->code != RELMQ_OK) {
		place(m, state, what, retry);
		return;
	}
	relmq__buf why = { 0 }, command = { 0 };
	relmq__bindings bindings;
	const relmq__no_route n = { s->settings, &s->finder.queues, &bindings, m->row[O_EXCHANGE], m->row[O_ROUTING],
		m->row[O_ERROR], retry, abandoned };
	s->code = relmq__bindings_read(s->db, s->settings, &bindings, s->err);
	relmq__no_route_explain(&n, &why, &command);
	relmq__bindings_free(&bindings);
	const char *cause = relmq__trace_take(m->trace, &why);
	place(m, state, TEXT("%s; %s", what, relmq__trace_printable(m->trace, cause, strlen(cause))),
	    relmq__trace_take(m->trace, &command));
}

static void read_outbox_row(message *m)
{
	const char *to = m->lengths[O_EXCHANGE] > 0 ? TEXT("exchange %s, routing key", text(m, O_EXCHANGE)) : "queue";
	event(m, O_CREATED, "written",
	    TEXT("outbox row %s for %s %s%s%s", text(m, O_ROW), to, text(m, O_ROUTING),
	        m->lengths[O_KEY] > 0 ? ", key " : "", text(m, O_KEY)));
	int64_t status = number(m, O_STATUS);
	if (status == RELMQ__FAILED)
		event(m, O_UPDATED, "refused", TEXT("%s time(s): %s", text(m, O_REFUSALS), text(m, O_ERROR)));
	if (m->row[O_HOLDER] != NULL && m->search->settings->publisher.ordering != RELMQ__ORDER_NONE) {
		place_behind(m);
	} else if (status == RELMQ__SENT && strcmp(text(m, O_ERROR), RELMQ__DROPPED_ERROR) == 0) {
		place(m, "dropped", "had no subscriber, and was dropped as publisher.unroutable says", "");
	} else if (status == RELMQ__SENT) {
		event(m, O_UPDATED, "sent",
		    without_broker(m) ? "the relay passed the message on" : "the broker confirmed the message");
		m->sent = true;
	} else if (status == RELMQ__FAILED) {
		place_refused_row(
		    m, "refused", TEXT("waits in the outbox after a refusal; the next attempt %s", due(m, O_NEXT)));
	} else if (status == RELMQ__ABANDONED) {
		event(m, O_UPDATED, "abandoned", text(m, O_ERROR));
		place_refused_row(m, "abandoned", "is abandoned in the outbox; no relay will send it");
	} else if (status == RELMQ__SCHEDULED) {
		place(m, "scheduled", TEXT("is scheduled in the outbox, and %s", due(m, O_NEXT)),
		    is_future(m, O_NEXT) ? "" : ask_status);
	} else if (relmq__destination_is_paused(m->search->db, m->row[O_EXCHANGE], m->row[O_ROUTING])) {
		place(m, "paused", "waits in the outbox, because the relay has paused its destination", ask_status);
	} else {
		place(
		    m, "pending", TEXT("waits in the outbox for a relay; written %s", when(m, O_CREATED)), ask_status);
	}
}

/* A prefix may match a hundred keys, so only a trace of few keys seeks PENDING holders. */
static void read_outbox(message *m)
{
	read_rows(m, read_outbox_row,
	    TEXT(
	        "SELECT '', '', id, status, exchange, routing_key, business_key, retry_count, last_error, %s, %s, %s, %s"
	        " FROM message_outbox o FORCE INDEX (%s) WHERE msg_id = %s ORDER BY id DESC LIMIT %d",
	        US("created_at"), US("updated_at"), US("next_retry_at"),
	        m->search->few_keys ? RELMQ__HOLDER("TRUE") : RELMQ__HOLDER("FALSE"), m->search->msg_id_index,
	        m->literal, ROWS_MAX));
}

/* --- message_failure ---------------------------------------------------------------------- */

enum {
	F_QUEUE = 1,
	F_STATE,
	F_ATTEMPT,
	F_FAILURES,
	F_REASON,
	F_FIRST_REASON,
	F_FAILED,
	F_FIRST_FAILED,
	F_STATE_AT,
	F_IN_TABLE
};

static void offer_retry(message *m)
{
	const char *next = TEXT("attempt %lld %s", (long long) number(m, F_ATTEMPT) + 1, due(m, F_STATE_AT));
	const relmq__dlx_queue *ladder = relmq__settings_dlx(m->search->settings, m->queue);
	if (is_future(m, F_STATE_AT))
		offer(m, RELMQ__IS_RETRYING, "retrying",
		    TEXT("waits for a retry in queue %s; %s", text(m, F_QUEUE), next),
		    ladder != NULL && ladder->retry == RELMQ__RETRY_NATIVE ? "" : waiting(m, "retry", m->operand));
	else
		offer(m, RELMQ__IS_RETRYING, "due", TEXT("should be back in queue %s; %s", text(m, F_QUEUE), next),
		    ask_status);
}

static void read_failure_row(message *m)
{
	const char *parking = without_broker(m) ? "message_parked" : TEXT("%s.parked", text(m, F_QUEUE));
	bool in_table = without_broker(m) || number(m, F_IN_TABLE) != 0; /* the row there gives the events */
	if (number(m, F_FAILURES) > 1)
		event(m, F_FIRST_FAILED, "failed",
		    TEXT("first of %s failures: %s", text(m, F_FAILURES), text(m, F_FIRST_REASON)));
	event(m, F_FAILED, "failed", TEXT("attempt %s: %s", text(m, F_ATTEMPT), text(m, F_REASON)));
	switch (number(m, F_STATE)) {
	case RELMQ__FAILURE_PARKED:
		if (!in_table)
			event(m, F_STATE_AT, "parked", TEXT("in %s", parking));
		offer(m, RELMQ__IS_PARKED, "parked", TEXT("is parked in %s", parking),
		    TEXT("relmq parked replay --queue %s %s", word(m, F_QUEUE), m->operand));
		offer(m, RELMQ__IS_LOST, "lost",
		    TEXT("was parked in %s.parked, which the broker may have lost with the work queue",
		        text(m, F_QUEUE)),
		    "relmq resend");
		break;
	case RELMQ__FAILURE_DONE:
		offer(m, RELMQ__IS_DONE, "done", TEXT("was done %s", when(m, F_STATE_AT)), "");
		break;
	case RELMQ__FAILURE_REPLAYED:
		if (!in_table)
			event(m, F_STATE_AT, "replayed", TEXT("from %s", parking));
		offer(m, RELMQ__IS_REPLAYED, "replayed",
		    TEXT("was replayed %s, and has no outcome here since", when(m, F_STATE_AT)), ask_status);
		break;
	case RELMQ__FAILURE_DROPPED:
		event(m, F_STATE_AT, "dropped", TEXT("from %s", parking));
		offer_dropped(m);
		break;
	case RELMQ__FAILURE_ANSWERED:
		offer(m, RELMQ__IS_ANSWERED, "answered",
		    "was given up and not parked; its saga got the answer `failed`", "");
		break;
	default:
		offer_retry(m);
	}
}

static void read_failures(message *m)
{
	read_rows(m, read_failure_row,
	    TEXT("SELECT consumer, queue, state, attempt, failures, reason, first_reason, %s, %s, %s,"
	         " EXISTS (SELECT 1 FROM message_parked p FORCE INDEX (msg_id) WHERE p.msg_id = f.msg_id"
	         " AND p.queue = f.queue AND parked_at <= state_at AND COALESCE(replayed_at, failed_at) >= failed_at)"
	         " FROM message_failure f FORCE INDEX (msg_id) WHERE msg_id = %s LIMIT %d",
	        US("failed_at"), US("first_failed_at"), US("state_at"), m->literal, CONSUMERS_MAX));
}

/* --- message_parked ----------------------------------------------------------------------- */

enum { P_QUEUE = 1, P_ROW, P_REASON, P_PARKED, P_REPLAY, P_REPLAYED };

static void read_parked_row(message *m)
{
	const char *row = TEXT("row %s of message_parked", text(m, P_ROW));
	event(m, P_PARKED, "parked", TEXT("in %s: %s", row, text(m, P_REASON)));
	if (m->row[P_REPLAYED] != NULL) {
		event(m, P_REPLAYED, "replayed", TEXT("from %s", row));
		offer(m, RELMQ__IS_REPLAYED, "replayed",
		    TEXT("was replayed %s, and has no outcome here since", when(m, P_REPLAYED)), ask_status);
	} else if (m->row[P_REPLAY] != NULL) {
		offer(m, RELMQ__IS_TO_BE_REPLAYED, "parked",
		    TEXT("is parked in %s; its replay %s", row, due(m, P_REPLAY)),
		    is_future(m, P_REPLAY) ? "" : "relmq parked watch");
	} else {
		offer(m, RELMQ__IS_PARKED_IN_TABLE, "parked", TEXT("is parked in %s", row),
		    TEXT("relmq parked replay %s--queue %s %s", without_broker(m) ? "" : "--from table ",
		        word(m, P_QUEUE), m->operand));
	}
}

/* message_parked names only the queue. The consumer's name comes from message_failure, or else from the
 * queue. */
static void read_parked(message *m)
{
	static const char consumer[] = "COALESCE((SELECT f.consumer FROM message_failure f FORCE INDEX (msg_id)"
	                               " WHERE f.msg_id = p.msg_id AND f.queue = p.queue LIMIT 1), '')";
	read_rows(m, read_parked_row,
	    TEXT("SELECT %s, queue, id, reason, %s, %s, %s FROM message_parked p FORCE INDEX (msg_id)"
	         " WHERE msg_id = %s ORDER BY id DESC LIMIT %d",
	        m->search->finder.has_failures ? consumer : "''", US("parked_at"), US("replay_at"), US("replayed_at"),
	        m->literal, ROWS_MAX));
}

/* --- message_deferred --------------------------------------------------------------------- */

enum { D_KEY = 2, D_REASON, D_CREATED, D_NEXT, D_APPENDED, D_FIRST, D_STATE, D_HOLDS, D_OWN_LIST };

/* Offers the place of a row that is the first of its key. "holding" is the released name, in a trace, for a row that is
 * retrying or due again while it holds a key. */
static void offer_first_row(message *m, relmq__deferred_state state)
{
	const char *name = relmq__deferred_state_names[state];
	const char *command = state == RELMQ__DEFERRED_RETRYING ? waiting(m, "retry", m->operand) : ask_status;
	if (state == RELMQ__DEFERRED_SERVICE)
		offer(m, RELMQ__IS_DEFERRED, name,
		    TEXT("waits for the handler's service%s%s", m->lengths[D_REASON] > 0 ? ", which failed: " : "",
		        text(m, D_REASON)),
		    command);
	else if (number(m, D_HOLDS) != 0 && number(m, D_OWN_LIST) == 0)
		offer(m, RELMQ__IS_DEFERRED, "holding",
		    TEXT("holds its key %s; the next attempt %s", text(m, D_KEY), due(m, D_NEXT)), command);
	else if (state == RELMQ__DEFERRED_RETRYING)
		offer(m, RELMQ__IS_DEFERRED, name, TEXT("waits for a retry; the next attempt %s", due(m, D_NEXT)),
		    command);
	else
		offer(
		    m, RELMQ__IS_DEFERRED, name, TEXT("waits for a consumer; queued %s", when(m, D_CREATED)), command);
}

static void read_deferred_row(message *m)
{
	const relmq__deferred_state state = (relmq__deferred_state) number(m, D_STATE);
	const char *name = relmq__deferred_state_names[state], *key = text(m, D_KEY), *first = text(m, D_FIRST);
	if (without_broker(m) || number(m, D_APPENDED) != 0)
		event(m, D_CREATED, "queued",
		    strcmp(key, m->id) != 0 ? TEXT("in message_deferred, with key %s", key) : "in message_deferred");
	else
		event(m, D_CREATED, "held",
		    TEXT("with key %s%s%s", key, m->lengths[D_REASON] > 0 ? ": " : "", text(m, D_REASON)));
	if (state == RELMQ__DEFERRED_RUNNING)
		offer(m, RELMQ__IS_DEFERRED, name, TEXT("is taken by a consumer; the lease ends %s", when(m, D_NEXT)),
		    "");
	else if (strcmp(first, m->id) == 0)
		offer_first_row(m, state);
	else if (state == RELMQ__DEFERRED_HELD)
		offer(m, RELMQ__IS_DEFERRED, name, TEXT("is held behind message %s of key %s", first, key),
		    waiting(m, "list", TEXT("--key %s", word(m, D_KEY))));
	else
		offer(m, RELMQ__IS_DEFERRED, name, TEXT("waits for its turn, after message %s of key %s", first, key),
		    TEXT("relmq trace %s", operand(m, m->row[D_FIRST], m->lengths[D_FIRST])));
}

/* If the first row of the key has x-relmq-exchange and has not failed, the rows are left from a time without a broker. */
static void read_deferred(message *m)
{
	const relmq__deferred_sql *sql = &m->search->deferred;
	read_rows(m, read_deferred_row,
	    TEXT("SELECT d.consumer, '', d.business_key, d.reason, %s, %s, f.attempts = 0 AND %s, f.msg_id, %s, %s, %s"
	         " FROM message_deferred d FORCE INDEX (msg_id)" RELMQ__SQL_JOIN_FIRST_ROW RELMQ__SQL_JOIN_INBOX
	         " WHERE d.consumer IN (%s) AND d.msg_id = %s LIMIT %d",
	        US("d.created_at"), US("COALESCE(d.next_attempt_at, NOW(6))"),
	        RELMQ__SQL_DEFERRED_HAS_EXCHANGE("f.headers"), sql->state, sql->holds_key, RELMQ__SQL_IN_OWN_LIST,
	        m->search->consumers, m->literal, CONSUMERS_MAX + 1));
}

/* --- message_inbox ------------------------------------------------------------------------ */

enum { I_STATE = 2, I_OWNER, I_CREATED, I_PROCESSED, I_LEASE };

/* A remark for a message that started a saga: the two share their id, and the message is done long before the saga
 * is. */
static const char *remark_on_start(const message *m)
{
	for (size_t i = 0; i < m->trace->place_count; i++)
		if (m->trace->places[i].saga[0] != '\0' && strcmp(m->trace->places[i].msg_id, m->id) == 0)
			return "; the saga that it started has a state of its own";
	return "";
}

static void read_replaced_row(message *m)
{
	size_t prefix = strlen(RELMQ__INBOX_REPLACED);
	event(m, I_PROCESSED, "replaced", TEXT("%s claimed the id", text(m, I_OWNER)));
	offer(m, RELMQ__IS_REPLACED, "replaced", TEXT("will not run: %s stands in for it", text(m, I_OWNER)),
	    TEXT("relmq trace %s", operand(m, m->row[I_OWNER] + prefix, m->lengths[I_OWNER] - prefix)));
}

/* True for the row by which a handler has claimed the id itself. That gives only an event: the handler's answer may
 * have been lost, so the consumer's own row says where the message is. */
static bool read_handlers_row(message *m)
{
	int len = (int) strlen(m->consumer) - (int) strlen(RELMQ__INBOX_HANDLER);
	if (len <= 0 || strcmp(m->consumer + len, RELMQ__INBOX_HANDLER) != 0)
		return false;
	m->consumer = TEXT("%.*s", len, m->consumer);
	event(m, I_PROCESSED, "claimed", "the handler claimed the id, and committed its effect");
	return true;
}

static void read_inbox_row(message *m)
{
	if (read_handlers_row(m))
		return;
	if (strncmp(m->row[I_OWNER], RELMQ__INBOX_REPLACED, strlen(RELMQ__INBOX_REPLACED)) == 0) {
		read_replaced_row(m);
		return;
	}
	if (number(m, I_STATE) == RELMQ__INBOX_DONE && strcmp(text(m, I_OWNER), RELMQ__INBOX_PREEMPTED) == 0) {
		event(
		    m, I_PROCESSED, "preempted", "a saga's undo claimed the id, and no handler completed the message");
		offer(m, RELMQ__IS_PREEMPTED, "preempted", "will not run: a saga's undo has claimed its id", "");
		return;
	}
	if (number(m, I_STATE) == RELMQ__INBOX_DONE) {
		event(m, I_PROCESSED, "done", "the handler succeeded");
		offer(m, RELMQ__IS_DONE, "done", TEXT("was done %s%s", when(m, I_PROCESSED), remark_on_start(m)), "");
		return;
	}
	event(m, I_CREATED, "started", "a handler got the message");
	if (is_future(m, I_LEASE))
		offer(m, RELMQ__IS_RUNNING, "running",
		    TEXT("is claimed for a handler by %s; the lease ends %s", text(m, I_OWNER), when(m, I_LEASE)), "");
	offer(m, RELMQ__IS_STARTED, "started",
	    without_broker(m) ? "was started and has no outcome"
	                      : "was started and has no outcome: a handler or the broker has it",
	    ask_status);
}

static void read_inbox(message *m)
{
	read_rows(m, read_inbox_row,
	    TEXT("SELECT consumer, '', state, lease_owner, %s, %s, %s FROM message_inbox FORCE INDEX (PRIMARY)"
	         " WHERE consumer IN (%s) AND msg_id = %s",
	        US("created_at"), US("processed_at"), US("lease_until"), m->search->consumers, m->literal));
}

/* Adds to the trace, for each consumer, the first offered place whose state is the one that relmq__where_find()
 * gives. */
static void choose_places(message *m, const relmq__trace_id *id)
{
	relmq__trace_search *s = m->search;
	for (size_t i = 0; i < m->question_count; i++) {
		m->questions[i].id = id->bytes;
		m->questions[i].id_len = id->len;
	}
	if (s->code == RELMQ_OK)
		s->code = relmq__where_find(&s->finder, m->questions, m->question_count, false, s->err);
	for (size_t i = 0; i < m->question_count; i++) {
		const struct offer *o = m->offers, *end = m->offers + m->offer_count;
		while (o < end && (o->question != i || o->state != m->questions[i].state))
			o++;
		if (o == end)
			continue;
		relmq__trace_add_place(m->trace, &o->place);
		m->trace->in_broker = m->trace->in_broker || o->place.command == ask_status;
		m->sent = false;
	}
}

void relmq__trace_message(relmq__trace_search *s, const relmq__trace_id *id)
{
	relmq__trace *t = s->trace;
	size_t places_before = t->place_count;
	message m = { .search = s, .trace = t };
	m.id = relmq__trace_printable(t, id->bytes, id->len);
	m.literal = relmq__trace_literal(t, id->bytes, id->len);
	m.operand = operand(&m, id->bytes, id->len);
	if (s->finder.has_actions)
		read_actions(&m);
	read_outbox(&m);
	if (s->finder.has_failures)
		read_failures(&m);
	read_parked(&m);
	read_deferred(&m);
	read_inbox(&m);
	if (m.acted_on != NULL)
		offer_from_record(&m);
	choose_places(&m, id);
	if (m.sent) {
		place(&m, "sent",
		    without_broker(&m) ? "was sent, and no queue has a record of it any more"
		                       : "was sent: it lies in a queue, a handler has it, or another program took it",
		    ask_status);
		t->in_broker = true;
	}
	t->message_count += t->place_count > places_before;
}
