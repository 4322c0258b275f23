/* admin/messages/waiting/find.c - one SELECT for each place where a message can wait, all in one snapshot. They have
 * the same columns, whose names the filters use. */
#include <string.h>

#include "admin/messages/waiting/waiting.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/minmax.h"
#include "db/list.h"
#include "db/times.h"
#include "records/message/source.h"
#include "records/waiting/deferred_row.h"
#include "records/waiting/deferred_table.h"
#include "schema/migrate.h"
#include "settings/handler_kinds.h"

enum { INBOX_ROWS = 20000 }; /* the newest rows of the inbox, among which open calls are sought */
enum {
	STATE,
	ID,
	KEY,
	REASON,
	HOLDER,
	ATTEMPTS,
	AT,
	FAILED,
	POSITION,
	BORN,
	FIRST,
	NOW,
	FAILING,
	IS_BEHIND_PARKED,
	COLUMNS
};
typedef enum row_kind { CALLS, FIRST_ROWS, LATER_ROWS, ROW_KINDS } row_kind;

#define JOIN(table, a, b) \
	" LEFT JOIN message_" table " " a " ON " a ".consumer = " b ".consumer AND " a ".msg_id = " b ".msg_id"
#define IS_OPEN    RELMQ__SQL_CALL_IS_OPEN
#define IS_LEASED  RELMQ__SQL_DEFERRED_LEASED("d")
#define HAS_FAILED "(d.attempts > 0 OR d.judged_at IS NOT NULL)"

bool relmq__waiting_queue_of(const relmq__finder *f, const char *name, size_t index, relmq__waiting_queue *q)
{
	const relmq__dlx_settings *x = &f->settings->dlx;
	if (name == NULL && index >= (x->queue_count > 0 ? x->queue_count : f->queues.count))
		return false;

	if (name == NULL)
		name = x->queue_count > 0 ? x->queues[index].queue : f->queues.all[index].queue;
	const relmq__queue_row *row = relmq__queue_rows_find(&f->queues, name);
	const relmq__dlx_queue *ladder = relmq__settings_dlx(f->settings, name);
	const char *inbox = relmq__finder_inbox(f, name);

	*q = (relmq__waiting_queue){ f->settings, f->db, name, inbox != NULL ? inbox : name,
		.paused = row != NULL && row->pause.since_us != 0,
		.resumed_us = row != NULL ? row->pause.resumed_us : 0 };

	q->shares_name =
	    f->settings->broker != RELMQ__BROKER_NONE && relmq__queue_rows_sharer(&f->queues, name, q->inbox) != NULL;
	return row != NULL || ladder != NULL;
}

/* --- the statements -------------------------------------------------------------------------- */

static void add_ids(relmq__buf *sql, const char *column, const relmq__waiting_filter *f)
{
	for (size_t i = 0; i < f->id_count; i++)
		relmq__sql_addf(sql, "%s%s%s%s:bytes%s", i == 0 ? " AND " : "", i == 0 ? column : "",
		    i == 0 ? " IN (" : ",", f->ids[i], i + 1 == f->id_count ? ")" : "");
}

/* An open call whose message has a row in message_deferred is found with that row. The key of another is NULL,
 * unless the message has failed before. */
static const char *select_calls(relmq__buf *sql, const char *inbox, const relmq__waiting_filter *f)
{
	relmq__sql_addf(sql,
	    "SELECT %d AS st, i.msg_id AS id, m.business_key AS k, COALESCE(m.reason, '') AS why, '',"
	    " m.attempt, %s, 0, 0, 0, 0, %s, 0, 0"
	    " FROM (SELECT consumer, msg_id FROM message_inbox%s WHERE consumer = %s:bytes",
	    RELMQ__DEFERRED_RUNNING, RELMQ__EPOCH_US("i.processed_at"), RELMQ__EPOCH_US("NOW(6)"),
	    f->id_count > 0 ? "" : " IGNORE INDEX (PRIMARY)", inbox);
	add_ids(sql, "msg_id", f);

	relmq__sql_addf(sql,
	    " AND processed_at IS NOT NULL ORDER BY processed_at DESC LIMIT %d) n STRAIGHT_JOIN message_inbox i"
	    " FORCE INDEX (PRIMARY) ON i.consumer = n.consumer AND i.msg_id = n.msg_id%s WHERE " IS_OPEN
	    " AND d.position IS NULL",
	    INBOX_ROWS, JOIN("failure", "m", "i") JOIN("deferred", "d", "i"));
	return " ORDER BY i.processed_at";
}

/* The header x-relmq-key of `d`, or NULL. AMQP writes the name's length, the name, a type, four bytes of length, and
 * the value. */
#define KEY_AT "NULLIF(LOCATE(CONCAT(X'0B', 'x-relmq-key'), d.headers), 0)"
#define KEY_IN_HEADERS                                                                                     \
	"IF(SUBSTRING(d.headers, " KEY_AT " + 12, 1) IN ('S', 'x'), SUBSTRING(d.headers, " KEY_AT " + 17," \
	" CAST(CONV(HEX(SUBSTRING(d.headers, " KEY_AT " + 13, 4)), 16, 10) AS UNSIGNED)), NULL)"

/* A list's name is not the key if the list is a message's own or the whole queue's, or if the key is too long. */
static const char *select_rows(
    relmq__buf *sql, const char *state, const relmq__waiting_queue *q, const relmq__waiting_filter *f, bool first)
{
	const char *index = first ? "due" : "PRIMARY";
	relmq__sql_addf(sql, "SELECT %s AS st, d.msg_id AS id,", state);
	relmq__sql_addf(sql,
	    " CASE WHEN d.business_key IN (d.msg_id, CONCAT(LEFT(d.msg_id, 254), '" RELMQ__DEFERRED_OWN_LIST "'),"
	    " '" RELMQ__WHOLE_QUEUE "') THEN COALESCE(" KEY_IN_HEADERS ", m.business_key, '')"
	    " WHEN LENGTH(d.business_key) = %d THEN COALESCE(" KEY_IN_HEADERS ", d.business_key)"
	    " ELSE d.business_key END AS k,",
	    RELMQ__DEFERRED_NAME_BYTES);
	relmq__sql_addf(sql,
	    " COALESCE(d.reason, '') AS why,"
	    " IF(f.position = d.position, '', f.msg_id), d.attempts, %s, %s, d.position, %s, f.position, %s",
	    RELMQ__EPOCH_US("CASE WHEN " IS_OPEN " THEN i.processed_at"
	                    " WHEN f.position = d.position AND NOT (" IS_LEASED ") THEN d.next_attempt_at END"),
	    HAS_FAILED, RELMQ__BORN_US("d.created_at"), RELMQ__EPOCH_US("NOW(6)"));
	relmq__sql_addf(sql, ", %s, " RELMQ__SQL_IS_PLACEHOLDER("f"),
	    RELMQ__EPOCH_US("IF(d.judged_at IS NULL, NULL, d.failing_since)"));

	relmq__sql_addf(sql,
	    " FROM message_deferred d FORCE INDEX (%s)" RELMQ__SQL_JOIN_FIRST_ROW RELMQ__SQL_JOIN_INBOX
	    "%s WHERE d.consumer = %s:bytes AND d.next_attempt_at IS %s AND " RELMQ__SQL_IS_NOT_DONE
	    " AND NOT " RELMQ__SQL_IS_PLACEHOLDER("d"),
	    f->id_count > 0 ? "msg_id" : index, JOIN("failure", "m", "d"), q->inbox, first ? "NOT NULL" : "NULL");

	if (q->shares_name)
		relmq__sql_addf(sql, " AND " RELMQ__SQL_IS_OWN_ROW("d"), q->queue);
	add_ids(sql, "d.msg_id", f);
	if (f->key != NULL)
		relmq__sql_addf(sql, " AND (d.business_key IN (%.*s:bytes, '" RELMQ__WHOLE_QUEUE "')%s)",
		    (int) strnlen(f->key, RELMQ__DEFERRED_NAME_BYTES), f->key, first ? " OR " HAS_FAILED : "");
	return first ? " ORDER BY d.next_attempt_at DESC" : " ORDER BY d.consumer, d.business_key, d.position";
}

static void build(
    relmq__buf *sql, const char *state, const relmq__waiting_queue *q, const relmq__waiting_filter *f, row_kind p)
{
	const char *order =
	    p == CALLS ? select_calls(sql, q->inbox, f) : select_rows(sql, state, q, f, p == FIRST_ROWS);

	relmq__sql_addf(sql, " HAVING (1 << st) & %u", f->states != 0 ? f->states : ~0U);
	if (f->key != NULL)
		relmq__sql_addf(sql, " AND (k = %s:bytes OR k IS NULL)", f->key);
	if (f->reason != NULL)
		relmq__sql_addf(sql, " AND LOCATE(%s:bytes, CAST(why AS BINARY))", f->reason);

	/* The calls of an unknown key are only counted, and must not use up the limit. */
	const bool is_limited = f->limit > 0 && (p != CALLS || f->key == NULL);
	relmq__sql_addf(sql, "%s LIMIT %lld", order, (long long) (is_limited ? f->limit : RELMQ__SELECTION_MAX));
}

/* --- the rows -------------------------------------------------------------------------------- */

static relmq__waiter read_waiter(const relmq__waiting_queue *q, MYSQL_ROW row, const unsigned long *len)
{
	int64_t n[COLUMNS];
	for (int i = 0; i < COLUMNS; i++)
		n[i] = relmq__field_number(row[i]);

	relmq__chosen name = { (uint64_t) n[POSITION], (uint64_t) n[FIRST], (uint64_t) n[BORN] };
	relmq__waiter w = { (relmq__deferred_state) n[STATE], name, row[ID], row[KEY] != NULL ? row[KEY] : "",
		row[REASON], row[HOLDER], len[ID], len[KEY], n[ATTEMPTS], n[AT], (n[AT] - n[NOW]) / 1000,
		n[FAILED] != 0, .is_behind_parked = n[IS_BEHIND_PARKED] != 0 };

	const relmq__consumer_queue *entry = relmq__settings_consumed(q->settings, q->queue);
	if (entry != NULL && n[FAILING] != 0) {
		int64_t since_us = relmq__max(n[FAILING], q->resumed_us);
		w.counts_from_us = since_us + entry->outage_limit_ms * 1000;
	}

	bool is_in_outage = w.state == RELMQ__DEFERRED_SERVICE || n[FAILING] != 0;
	bool has_failed_freely = w.failed && is_in_outage && w.state != RELMQ__DEFERRED_RETRYING;
	w.is_uncounted = has_failed_freely && (w.counts_from_us == 0 || w.counts_from_us > n[NOW]);
	return w;
}

static bool may_have(row_kind p, const relmq__waiting_filter *f)
{
	const unsigned states = f->states != 0 ? f->states : ~0U;
	const unsigned only_first = 1U << RELMQ__DEFERRED_RETRYING | 1U << RELMQ__DEFERRED_SERVICE;
	if (p == CALLS)
		return (states & 1U << RELMQ__DEFERRED_RUNNING) != 0;
	return p == FIRST_ROWS || (!f->only_first && (states & ~only_first) != 0);
}

/* Asks whether the inbox has got more rows than select_calls() reads, within the time that a call may take. */
static relmq_code may_have_older_calls(const relmq__waiting_queue *q, bool *may, relmq__error *err)
{
	const relmq__consumer_queue *entry = relmq__settings_consumed(q->settings, q->queue);
	if (entry == NULL || !relmq__handler_kind_is_external(entry->handler.kind))
		return RELMQ_OK;

	int64_t found = 0;
	relmq_code code = relmq__db_number(q->db, 0, &found, err,
	    "SELECT 1 FROM message_inbox IGNORE INDEX (PRIMARY) WHERE consumer = %s:bytes"
	    " AND processed_at > " RELMQ__NOW_MINUS("%lld") " LIMIT %d, 1",
	    q->inbox, (long long) entry->handler_timeout_ms * 1000, INBOX_ROWS);
	*may = found != 0;
	return code;
}

relmq_code relmq__waiting_each(const relmq__waiting_queue *q, const relmq__waiting_filter *filter,
    void (*fn)(void *arg, const relmq__waiter *w), void *arg, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__unjudged_calls unjudged = {};
	relmq__deferred_sql deferred;
	relmq_code code = relmq__deferred_sql_make(q->db, &deferred, err);
	if (code == RELMQ_OK)
		code = relmq__db_begin_snapshot(q->db, true, err);

	for (row_kind p = CALLS; p < ROW_KINDS && code == RELMQ_OK; p++) {
		MYSQL_RES *res = NULL;
		if (!may_have(p, filter))
			continue;

		relmq__buf_reset(&sql);
		build(&sql, deferred.state, q, filter, p);
		code = relmq__db_stream(q->db, &sql, &res, err);
		if (code != RELMQ_OK)
			break;

		for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;) {
			const relmq__waiter w = read_waiter(q, row, mysql_fetch_lengths(res));
			if (filter->key != NULL && row[KEY] == NULL)
				unjudged.keyless++;
			else
				fn(arg, &w);
		}
		code = relmq__db_end(q->db, res, err);
	}

	if (code == RELMQ_OK && filter->unjudged != NULL && filter->id_count == 0 && may_have(CALLS, filter))
		code = may_have_older_calls(q, &unjudged.may_be_more, err);
	if (filter->unjudged != NULL)
		*filter->unjudged = unjudged;

	relmq__buf_free(&sql);
	return relmq__db_finish(q->db, code, err);
}

relmq__unjudged_text relmq__unjudged_say(const relmq__unjudged_calls *calls)
{
	relmq__unjudged_text say = { "" };
	size_t n = 0;

	if (calls->keyless > 0)
		n = relmq__fit_text(say.text, sizeof(say.text),
		    "%llu open call(s) are left out, because the database has the key only of a message that has failed",
		    (unsigned long long) calls->keyless);
	if (calls->may_be_more)
		(void) relmq__fit_text(say.text + n, sizeof(say.text) - n,
		    "%sopen calls that began before the queue's newest %d messages are left out, unless you give their ids",
		    n > 0 ? "; " : "", INBOX_ROWS);
	return say;
}

const char *relmq__waiter_awaits(const relmq__waiting_queue *q, const relmq__waiter *w)
{
	if (w->state == RELMQ__DEFERRED_RUNNING)
		return "its handler";
	if (w->holder[0] != '\0')
		return w->is_behind_parked ? "parked message " : "message ";
	if (w->state == RELMQ__DEFERRED_RETRYING)
		return "its delay";
	if (q->paused)
		return "the end of the pause";
	return w->state == RELMQ__DEFERRED_SERVICE ? "the service" : "a consumer";
}

void relmq__uncounted_note(relmq__uncounted *all, const relmq__waiter *w)
{
	if (!w->is_uncounted)
		return;
	all->any = true;
	if (w->counts_from_us != 0 && (all->until_us == 0 || w->counts_from_us < all->until_us))
		all->until_us = w->counts_from_us;
}

/* A leased row is chosen all the same, and checked when it is changed. Otherwise each probe of a failing service would
 * make a preview invalid. */
const char *relmq__waiter_refusal(const relmq__waiter *w, relmq__action_kind kind)
{
	if (w->state == RELMQ__DEFERRED_RUNNING && (w->name.handle == 0 || (kind != RELMQ__ACT_PARK && !w->failed)))
		return "is being handled";
	if (kind == RELMQ__ACT_PARK)
		return NULL;
	if (w->is_behind_parked)
		return "cannot pass the parked message of its key: replay or drop that one, ";
	if (w->holder[0] != '\0')
		return "cannot pass the first message of its key: retry or park that one, ";
	return w->state == RELMQ__DEFERRED_WAITING ? "is due already" : NULL;
}
