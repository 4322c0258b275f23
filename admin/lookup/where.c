/* admin/lookup/where.c - joins a list of questions, each a message id and a queue, to each of relmq's tables. Each row
 * that is found gives the message a state. The row with the highest rank counts, and of equal ranks the newest. */
#include "admin/lookup/where.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "db/list.h"
#include "db/times.h"
#include "outbox/indexes.h"
#include "outbox/status.h"
#include "records/losses/loss.h"
#include "records/message/erased.h"
#include "records/message/inbox.h"
#include "records/queues/retired.h"
#include "records/waiting/deferred_row.h"
#include "records/waiting/failure_table.h"
#include "schema/migrate.h"

/* Joins the questions `q` to the rows `t` that have their ids. */
#define FROM(table, index) "FROM q STRAIGHT_JOIN message_" table " t FORCE INDEX (" index ") ON t.msg_id = q.id"

enum { PAGE_IDS = 1000 };
/* The columns of each SELECT. */
enum { QUESTION, TABLE, STATE, SINCE, AT, FAILED, HANDLED, REDIRECTED, ATTEMPTED, PARKED_AT, DUPLICATE, HASH, COLUMNS };

typedef enum table { INBOX, DEFERRED, PARKED, FAILURE, ACTION, OUTBOX } table;
typedef enum rank {
	OF_NOTHING,
	OF_START,
	OF_ACTION,
	OF_PAST,
	OF_ABANDONED,
	OF_PARKED,
	OF_UNSENT,
	OF_DEFERRED,
	OF_INBOX
} rank;

relmq_code relmq__finder_open(relmq__finder *f, relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	*f = (relmq__finder){ .db = db, .settings = s };
	relmq_code code = relmq__schema_has(db, "message_failure", "state", &f->has_failures, err);
	if (code == RELMQ_OK)
		code = relmq__schema_has(db, "message_action", "run_lock", &f->has_actions, err);
	if (code == RELMQ_OK)
		code = relmq__schema_has(db, "relmq_loss", "noticed_at", &f->has_losses, err);
	if (code == RELMQ_OK)
		code = relmq__schema_has(db, "message_inbox", "duplicate_of", &f->has_duplicates, err);
	if (code == RELMQ_OK)
		code = relmq__deferred_sql_make(db, &f->deferred, err);
	if (code == RELMQ_OK)
		code = relmq__queue_rows_read(db, &f->queues, err);
	return f->queues.unreadable ? RELMQ_OK : code;
}

relmq_code relmq__finder_require_all(const relmq__finder *f, relmq__error *err)
{
	if (f->has_failures && f->has_actions && f->has_losses && !f->queues.unreadable)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ESCHEMA, 0,
	    "message_failure, message_action, relmq_loss or relmq_layout cannot be read: run `relmq setup`, and check"
	    " the account's rights");
}

void relmq__finder_free(relmq__finder *f)
{
	relmq__queue_rows_free(&f->queues);
	mysql_free_result(f->names);
	f->names = NULL;
}

const char *relmq__finder_inbox(const relmq__finder *f, const char *queue)
{
	const relmq__queue_row *row = relmq__queue_rows_find(&f->queues, queue);
	if (row != NULL && row->inbox[0] != '\0')
		return row->inbox;
	const relmq__consumer_queue *configured = relmq__settings_consumed(f->settings, queue);
	return configured != NULL ? configured->name : NULL;
}

/* Begins the statement with the table `q` of the wanted ids, queues and names in the inbox. Consumers before 0.4.0
 * did not record that name in relmq_layout, so message_failure is searched for the name too. */
static void add_questions(relmq__buf *sql, const relmq__finder *f, const relmq__where *all, size_t count)
{
	relmq__buf_addf(sql,
	    "WITH q AS (SELECT n, UNHEX(id) AS id, UNHEX(queue) AS queue,"
	    " COALESCE(UNHEX(NULLIF(inbox, '')), %s, UNHEX(queue)) AS inbox",
	    f->has_failures ? "(SELECT consumer FROM message_failure f FORCE INDEX (msg_id)"
	                      " WHERE f.msg_id = UNHEX(j.id) AND f.queue = UNHEX(j.queue) LIMIT 1)"
	                    : "NULL");

	relmq__list_begin(sql, " FROM");
	for (size_t i = 0; i < count; i++) {
		const char *inbox = all[i].inbox != NULL ? all[i].inbox : relmq__finder_inbox(f, all[i].queue);
		relmq__list_row(sql);
		relmq__list_number(sql, i);
		relmq__list_bytes(sql, all[i].id, all[i].id_len);
		relmq__list_bytes(sql, all[i].queue, strlen(all[i].queue));
		relmq__list_bytes(sql, inbox != NULL ? inbox : "", inbox != NULL ? strlen(inbox) : 0);
	}
	relmq__list_end(sql, "n INT, id VARCHAR(512), queue VARCHAR(510), inbox VARCHAR(510)", ") ");
}

/* Begins the SELECT of one table, up to its column STATE. */
static void begin_select(relmq__buf *sql, table t)
{
	relmq__buf_addf(sql, "%sSELECT n, %d, ", t == INBOX ? "" : " UNION ALL ", t);
}

typedef struct times { /* the SQL of the columns after STATE; NULL: 0 */
	const char *since, *at, *failed, *handled, *redirected, *attempted, *parked, *is_duplicate, *payload_hash;
} times;

static void end_select(relmq__buf *sql, times t, const char *from)
{
	const char *columns[] = { t.since, t.at, t.failed, t.handled, t.redirected, t.attempted, t.parked,
		t.is_duplicate, t.payload_hash };
	for (size_t i = 0; i < sizeof(columns) / sizeof(columns[0]); i++)
		relmq__buf_addf(sql, ", %s", columns[i] != NULL ? columns[i] : "0");
	relmq__buf_addf(sql, " %s", from);
}

static void add_inbox(relmq__buf *sql, bool has_duplicates)
{
	const times t = {
		.at = RELMQ__TIMESTAMP_US("processed_at"),
		.handled = RELMQ__TIMESTAMP_US("COALESCE(lease_until, processed_at)"),
		.is_duplicate = has_duplicates ? "duplicate_of IS NOT NULL" : NULL,
		.payload_hash = has_duplicates ? "payload_hash >> 1" : NULL, /* the older of the two columns */
	};
	begin_select(sql, INBOX);
	relmq__state_in_inbox(sql);
	end_select(sql, t, FROM("inbox", "PRIMARY") " AND t.consumer = q.inbox");
}

static void add_deferred(relmq__buf *sql, const relmq__deferred_sql *deferred)
{
	begin_select(sql, DEFERRED);
	relmq__state_in_deferred(sql, deferred->state);
	end_select(sql, (times){},
	    "FROM q STRAIGHT_JOIN message_deferred d FORCE INDEX (msg_id) ON d.msg_id = q.id AND d.consumer = q.inbox");
	relmq__buf_adds(
	    sql, RELMQ__SQL_JOIN_FIRST_ROW RELMQ__SQL_JOIN_INBOX " WHERE NOT " RELMQ__SQL_IS_PLACEHOLDER("d"));
}

#define PARKED_US   RELMQ__TIMESTAMP_US("parked_at")
#define UNPARKED_US RELMQ__TIMESTAMP_US("COALESCE(replayed_at, parked_at)")

/* A replayed row is dated halfway between its parking and its replay. The failure that parked the message may be
 * recorded just after parked_at, and a new failure just before replayed_at. */
static void add_parked(relmq__buf *sql)
{
	const times t = {
		.since = "(" PARKED_US " + " UNPARKED_US ") DIV 2",
		.at = RELMQ__TIMESTAMP_US("replayed_at"),
		.parked = PARKED_US,
	};
	begin_select(sql, PARKED);
	relmq__state_in_parked(sql);
	end_select(sql, t, FROM("parked", "msg_id") " AND t.queue = q.queue");
}

#define FAILED_US    RELMQ__TIMESTAMP_US("failed_at")
#define STATE_US     RELMQ__TIMESTAMP_US("t.state_at")
#define NOTICED_US   RELMQ__EPOCH_US("l.noticed_at")
#define IS_PARKED    "state = " RELMQ__SQL_FAILURE_PARKED
#define AWAITS_RETRY "state IN (" RELMQ__SQL_FAILURE_RETRYING ", " RELMQ__SQL_FAILURE_HELD ")"
/* The last failure has parked the message, or ended a saga's command. A row that counts no failure was written later,
 * by a command or for a replay. */
#define WAS_GIVEN_UP "failures > 0 AND state <> " RELMQ__SQL_FAILURE_DONE " AND NOT " AWAITS_RETRY
#define FIRST_LOSS_US                                                                                       \
	"(SELECT MIN(" NOTICED_US ") FROM relmq_loss l WHERE l.queue = t.queue AND " RELMQ__SQL_TOOK_PARKED \
	" AND " NOTICED_US " > " STATE_US ")"

/* A parked message is lost with the first later loss of its parking queue, and gets the time of that loss. The state_at
 * of a retry lies ahead, so that row is as old as its failure. */
static void add_failures(relmq__buf *sql, bool has_losses)
{
	const times t = {
		.since = "IF(" AWAITS_RETRY ", " FAILED_US ", " STATE_US ")",
		.at = has_losses ? "COALESCE(IF(" IS_PARKED ", " FIRST_LOSS_US ", NULL), " STATE_US ")" : STATE_US,
		.failed = FAILED_US,
		.attempted = "IF(failures > 0, " FAILED_US ", 0)",
		.parked = "IF(" WAS_GIVEN_UP ", " FAILED_US ", 0)",
	};
	begin_select(sql, FAILURE);
	relmq__state_in_failure(sql, has_losses ? FIRST_LOSS_US " IS NOT NULL" : "FALSE");
	end_select(sql, t, FROM("failure", "msg_id") " AND (t.consumer = q.inbox OR t.queue = q.queue)");
}

#define ACTED_US RELMQ__TIMESTAMP_US("t.created_at")

/* Finds drops, erasures and replays in message_action. No other table knows a message that the broker itself has
 * parked, or one whose row of message_failure was purged. Only a replay's command line tells that it had another
 * destination, which counts also if the replay was cut short. */
static void add_actions(relmq__buf *sql)
{
	const times t = {
		.since = "t.id",
		.at = ACTED_US,
		.redirected = "IF(a.kind IN ('replay', 'edit') AND LOCATE(' --to ', a.what) > 0, " ACTED_US ", 0)",
	};
	begin_select(sql, ACTION);
	relmq__state_in_action(sql);
	end_select(sql, t, FROM("action", "msg_id") " AND t.subject = q.queue");
	relmq__buf_adds(sql,
	    " STRAIGHT_JOIN message_action a FORCE INDEX (PRIMARY) ON a.id = t.action_id"
	    " AND a.kind IN ('drop', '" RELMQ__ERASE_KIND "', 'replay', 'edit')");
}

/* Finds unsent rows of the outbox. A row for an exchange matches every queue, since it may reach any. A refused row
 * that an operator has made due counts as unsent. */
static void add_outbox(relmq__buf *sql, const char *index)
{
	begin_select(sql, OUTBOX);
	relmq__state_in_outbox(sql, "next_retry_at > updated_at", "FALSE");
	end_select(sql, (times){ .since = "t.id" }, "");
	relmq__buf_addf(sql, FROM("outbox", "%s"), index);
	relmq__buf_adds(
	    sql, " AND status <> " RELMQ__SQL_SENT " AND (q.queue = '' OR q.queue = routing_key OR exchange <> '')");
}

static rank rank_of(table t, relmq__message_state state)
{
	switch (t) {
	case INBOX:
		return state == RELMQ__IS_STARTED ? OF_START : OF_INBOX;
	case DEFERRED:
		return OF_DEFERRED;
	case OUTBOX:
		return state == RELMQ__IS_ABANDONED ? OF_ABANDONED : OF_UNSENT;
	case PARKED:
		return state == RELMQ__IS_REPLAYED ? OF_PAST : OF_PARKED;
	case FAILURE:
		return OF_PAST;
	case ACTION:
	default:
		return state == RELMQ__IS_UNKNOWN ? OF_NOTHING : OF_ACTION;
	}
}

static void take_row(relmq__where *all, MYSQL_ROW row)
{
	int64_t n[COLUMNS];
	for (int i = 0; i < COLUMNS; i++)
		n[i] = relmq__field_number(row[i]);

	relmq__where *w = &all[n[QUESTION]];
	w->failed_us = relmq__max(n[FAILED], w->failed_us);
	w->handled_us = relmq__max(n[HANDLED], w->handled_us);
	w->attempted_us = relmq__max(n[ATTEMPTED], w->attempted_us);
	w->parked_us = relmq__max(n[PARKED_AT], w->parked_us);
	w->redirected_us = relmq__max(n[REDIRECTED], w->redirected_us);
	w->is_redirected = w->redirected_us > w->failed_us;

	relmq__message_state state = (relmq__message_state) n[STATE];
	rank r = rank_of((table) n[TABLE], state);
	if (r == OF_NOTHING || r < w->rank || (r == w->rank && n[SINCE] <= w->since_us))
		return;

	w->rank = r;
	w->since_us = n[SINCE];
	w->state = state;
	w->at_us = n[AT];
	w->is_duplicate = state == RELMQ__IS_DONE && n[DUPLICATE] != 0;
	w->payload_hash = n[HASH];
}

relmq_code relmq__where_find(const relmq__finder *f, relmq__where *all, size_t count, bool in_outbox, relmq__error *err)
{
	const char *outbox_index = in_outbox ? relmq__index_to_force(f->db, RELMQ__INDEX_MSG_ID) : NULL;
	relmq__buf sql = { 0 };
	relmq_code code = RELMQ_OK;

	for (relmq__where *w = all; w < all + count; w++)
		*w = (relmq__where){ .id = w->id, .id_len = w->id_len, .queue = w->queue, .inbox = w->inbox };

	for (size_t first = 0; first < count && code == RELMQ_OK; first += PAGE_IDS) {
		MYSQL_RES *rows = NULL;
		relmq__buf_reset(&sql);
		add_questions(&sql, f, all + first, relmq__min(count - first, PAGE_IDS));
		add_inbox(&sql, f->has_duplicates);
		add_deferred(&sql, &f->deferred);
		add_parked(&sql);
		if (f->has_failures)
			add_failures(&sql, f->has_losses);
		if (f->has_actions)
			add_actions(&sql);
		if (in_outbox)
			add_outbox(&sql, outbox_index);

		code = relmq__db_ask(f->db, &sql, &rows, err);
		for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
			take_row(all + first, row);
		mysql_free_result(rows);
	}

	relmq__buf_free(&sql);
	return code;
}

static bool is_former_name(const relmq__finder *f, const char *name)
{
	bool in_use = strstr(name, RELMQ__INBOX_HANDLER) != NULL;
	for (size_t i = 0; i < f->queues.count; i++)
		in_use = in_use || strcmp(f->queues.all[i].inbox, name) == 0;
	for (size_t i = 0; i < f->settings->consumer.queue_count; i++)
		in_use = in_use || strcmp(f->settings->consumer.queues[i].name, name) == 0;
	return !in_use;
}

relmq_code relmq__where_renamed(
    relmq__finder *f, const relmq__where *all, size_t count, unsigned *names, relmq__error *err)
{
	relmq__where *again = calloc(count + 1, sizeof(*again));
	relmq_code code = again != NULL ? RELMQ_OK : relmq__fail_nomem(err);

	if (code == RELMQ_OK && f->names == NULL)
		code = relmq__db_askf(f->db, &f->names, err, "SELECT DISTINCT consumer FROM message_inbox");
	if (code == RELMQ_OK)
		mysql_data_seek(f->names, 0);
	memset(names, 0, count * sizeof(*names));

	for (MYSQL_ROW name; again != NULL && code == RELMQ_OK && (name = mysql_fetch_row(f->names)) != NULL;) {
		bool is_anothers = !is_former_name(f, name[0]);
		if (!is_anothers)
			code = relmq__retired_has_inbox(f->db, name[0], &is_anothers, err);
		if (code != RELMQ_OK || is_anothers)
			continue;

		for (size_t i = 0; i < count; i++)
			again[i] = (relmq__where){ all[i].id, all[i].id_len, "", .inbox = name[0] };
		code = relmq__where_find(f, again, count, false, err);
		for (size_t i = 0; i < count; i++)
			names[i] += again[i].state >= RELMQ__IS_REPLACED;
	}

	free(again);
	return code;
}

bool relmq__destination_is_paused(relmq__db *db, const char *exchange, const char *routing_key)
{
	relmq__error ignored = {};
	int64_t relays = 0;
	relmq_code code = relmq__db_number(db, 0, &relays, &ignored,
	    "SELECT COUNT(*) FROM outbox_relay WHERE expires_at > NOW(6) AND"
	    " (JSON_CONTAINS(report, JSON_OBJECT('exchange', %s:text, 'routing_key', %s:text), '$.breakers')"
	    " OR JSON_CONTAINS(report, JSON_OBJECT('exchange', %s:text, 'routing_key', NULL), '$.breakers'))",
	    exchange, routing_key, exchange);
	return code == RELMQ_OK && relays > 0;
}
