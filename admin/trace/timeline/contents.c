/* admin/trace/timeline/contents.c - reads the unsent, waiting and parked messages of the tables, to find those that
 * have a value. It lists the rows by an index, and then reads them in pages, so that it can stop at its bounds. */
#include <string.h>

#include "admin/trace/timeline/search.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "dlx/table/parked_json.h"
#include "mq/encode.h"
#include "records/message/envelope.h"

enum { PAGE_ROWS = 100, BOUND_ROWS = 20'000 /* of each list */, BOUND_MS = 1000 /* of all */, PATIENCE = 10 };

enum { ROW, MSG_ID, QUEUE, PROPERTIES, HEADERS, PAYLOAD, EXCHANGE, KEY, REASON = EXCHANGE };

typedef struct list {
	const char *name;   /* for people */
	const char *rows;   /* the SELECT of the rows' numbers */
	const char *select; /* of the columns above, up to its IN */
	/** Fills `msg`, as far as the row can be read. Returns the queue that gets the message; NULL: any may. */
	const char *(*read)(const relmq__trace_search *s, MYSQL_ROW row, const unsigned long *lengths, relmq__msg *msg);
} list;

/* --- a row as a message ---------------------------------------------------------------------- */

static const char *read_unsent(
    const relmq__trace_search *s, MYSQL_ROW row, const unsigned long *lengths, relmq__msg *msg)
{
	relmq__item item = {};
	const relmq__row_columns columns = { .msg_id = { row[MSG_ID], lengths[MSG_ID] },
		.business_key = { row[KEY], lengths[KEY] },
		.exchange = { row[EXCHANGE], lengths[EXCHANGE] },
		.routing_key = { row[QUEUE], lengths[QUEUE] },
		.headers = { row[HEADERS], lengths[HEADERS] },
		.properties = { row[PROPERTIES], lengths[PROPERTIES] },
		.payload = { row[PAYLOAD], lengths[PAYLOAD] } };

	if (!relmq__envelope(&item, msg, &columns) && !relmq__msg_set_body(msg, row[PAYLOAD], lengths[PAYLOAD]))
		s->trace->failed = true;
	return lengths[EXCHANGE] == 0 ? row[QUEUE] : NULL;
}

static const char *read_waiting(
    const relmq__trace_search *s, MYSQL_ROW row, const unsigned long *lengths, relmq__msg *msg)
{
	const relmq__consumer_settings *c = &s->settings->consumer;

	(void) relmq__props_decode(msg, (amqp_bytes_t){ lengths[PROPERTIES], row[PROPERTIES] },
	    (amqp_bytes_t){ lengths[HEADERS], row[HEADERS] });
	if (!relmq__msg_set_body(msg, row[PAYLOAD], lengths[PAYLOAD]))
		s->trace->failed = true;

	for (const relmq__consumer_queue *q = c->queues; q < c->queues + c->queue_count; q++)
		if (strcmp(q->name, row[QUEUE]) == 0)
			return q->queue;
	return row[QUEUE];
}

static const char *read_parked(
    const relmq__trace_search *s, MYSQL_ROW row, const unsigned long *lengths, relmq__msg *msg)
{
	char why[100];
	json_t *properties = json_loadb(row[PROPERTIES], lengths[PROPERTIES], JSON_ALLOW_NUL, NULL);
	json_t *headers = json_loadb(row[HEADERS], lengths[HEADERS], JSON_ALLOW_NUL, NULL);

	(void) relmq__parked_props_read(msg, properties, headers, why, sizeof(why));
	if (!relmq__msg_set_body(msg, row[PAYLOAD], lengths[PAYLOAD]))
		s->trace->failed = true;

	json_decref(properties);
	json_decref(headers);
	return row[QUEUE];
}

#define SELECT_UNSENT                                                                          \
	"SELECT id, msg_id, routing_key, properties, headers, payload, exchange, business_key" \
	" FROM message_outbox FORCE INDEX (PRIMARY) WHERE id"
#define SELECT_PARKED \
	"SELECT id, msg_id, queue, properties, headers, payload, reason FROM message_parked FORCE INDEX (PRIMARY) WHERE"

static const list without_id = { "message_parked",
	"SELECT id FROM message_parked FORCE INDEX (msg_id) WHERE msg_id IS NULL AND replayed_at IS NULL",
	SELECT_PARKED " id", read_parked };
static const list parked = { "message_parked",
	"SELECT id FROM message_parked FORCE INDEX (replay) WHERE replayed_at IS NULL",
	SELECT_PARKED " msg_id IS NOT NULL AND id", read_parked };
static const list waiting = { "message_deferred", "SELECT position FROM message_deferred FORCE INDEX (position)",
	"SELECT position, msg_id, consumer, properties, headers, payload FROM message_deferred FORCE INDEX (position)"
	" WHERE position",
	read_waiting };
static const list refused = { "message_outbox",
	"SELECT id FROM message_outbox FORCE INDEX (ready)"
	" WHERE status IN (" RELMQ__SQL_FAILED ", " RELMQ__SQL_ABANDONED ")",
	SELECT_UNSENT, read_unsent };
static const list unsent = { "message_outbox",
	"SELECT id FROM message_outbox FORCE INDEX (ready)"
	" WHERE status IN (" RELMQ__SQL_PENDING ", " RELMQ__SQL_SCHEDULED ")",
	SELECT_UNSENT, read_unsent };

/* --- reading --------------------------------------------------------------------------------- */

static void judge_row(relmq__trace_search *s, const list *l, MYSQL_ROW row, const unsigned long *lengths)
{
	relmq__trace *t = s->trace;
	relmq__msg *msg = relmq__msg_new();
	if (msg == NULL) {
		t->failed = true;
		return;
	}

	const char *queue = l->read(s, row, lengths, msg);
	const bool has_value = relmq__trace_has_value(t, queue, msg, s->question->value);
	relmq__msg_free(msg);

	if (has_value && row[MSG_ID] != NULL)
		relmq__trace_add_id(s, row[MSG_ID], lengths[MSG_ID]);
	else if (has_value)
		relmq__trace_message_without_id(s, row[QUEUE],
		    relmq__trace_format(t, "row %s of message_parked", row[ROW]),
		    relmq__trace_printable(t, row[REASON], lengths[REASON]));
}

/* Reads the next rows that `numbers` names, one at a time, because each may be large. Returns how many it named. */
static int64_t read_page(relmq__trace_search *s, const list *l, MYSQL_RES *numbers, int64_t most)
{
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf sql = {};
	MYSQL_RES *res = NULL;
	int64_t count = 0;

	relmq__buf_addf(&sql, "%s IN (", l->select);
	for (MYSQL_ROW row; count < most && count < PAGE_ROWS && (row = mysql_fetch_row(numbers)) != NULL; count++)
		relmq__buf_addf(&sql, "%s%s", count > 0 ? "," : "", row[0]);
	relmq__buf_adds(&sql, ")");

	s->code = relmq__db_stream(s->db, &sql, &res, s->err);
	if (s->code != RELMQ_OK)
		return count;

	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;)
		judge_row(s, l, row, mysql_fetch_lengths(res));
	s->code = relmq__db_end(s->db, res, s->err);
	return count;
}

static void read_list(relmq__trace_search *s, const list *l, int64_t deadline_ms)
{
	relmq__trace *t = s->trace;
	const int64_t bound =
	    RELMQ_FAIL_NUMBER("trace.bound_messages", BOUND_ROWS) * (s->question->is_patient ? PATIENCE : 1);
	MYSQL_RES *numbers =
	    relmq__trace_ask(s, relmq__trace_format(t, "%s LIMIT %lld", l->rows, (long long) bound + 1));
	const int64_t there = numbers != NULL ? (int64_t) mysql_num_rows(numbers) : 0;
	int64_t done = 0;

	while (s->code == RELMQ_OK && done < there && done < bound && relmq__now_ms() < deadline_ms)
		done += read_page(s, l, numbers, bound - done);
	mysql_free_result(numbers);

	if (done < there && relmq__trace_add_gap(t, relmq__trace_format(t, "a part of %s", l->name)))
		relmq__trace_add_note(t,
		    "only %lld messages of %s were searched for a value in their contents, and the others by id and key",
		    (long long) done, l->name);
}

void relmq__trace_find_in_contents(relmq__trace_search *s)
{
	relmq__trace *t = s->trace;
	const int64_t deadline_ms =
	    relmq__now_ms() + RELMQ_FAIL_PATIENT(BOUND_MS) * (s->question->is_patient ? PATIENCE : 1);
	bool has_paths = false;

	for (size_t i = 0; i < t->path_count; i++)
		has_paths = has_paths || t->paths[i].from[0] != '\0';

	read_list(s, &without_id, deadline_ms);
	if (has_paths) {
		read_list(s, &parked, deadline_ms);
		read_list(s, &refused, deadline_ms);
		read_list(s, &waiting, deadline_ms);
		read_list(s, &unsent, deadline_ms);
	}

	MYSQL_RES *any = relmq__trace_ask(
	    s, relmq__trace_format(t, "(%s LIMIT 1) UNION ALL (%s LIMIT 1)", refused.rows, unsent.rows));
	t->has_unsent = any != NULL && mysql_num_rows(any) > 0;
	mysql_free_result(any);
}
