/* admin/trace/timeline/contents.c - reads the messages that the tables keep, to find those that have a value. It lists
 * the rows by an index, and then reads them in pages, so that it can stop at its bounds. */
#include <string.h>

#include "admin/trace/timeline/search.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "db/literal.h"
#include "dlx/table/parked_json.h"
#include "mq/encode.h"
#include "records/message/envelope.h"

enum { PAGE_ROWS = 100, BOUND_ROWS = 20'000 /* of each list */, BOUND_MS = 1000 /* of all */ };

enum { ROW, MSG_ID, PAYLOAD, QUEUE, PROPERTIES, HEADERS, EXCHANGE, KEY, REASON = EXCHANGE };

typedef struct list {
	const char *name;   /* for people */
	const char *rows;   /* the SELECT of the rows' keys */
	const char *select; /* of the columns above that `read` needs, up to its IN */
	/** The message, as far as the row can be read. NULL: out of memory. */
	relmq__msg *(*read)(MYSQL_ROW row, const unsigned long *lengths);
	bool has_text_keys;
} list;

/* --- a row as a message ---------------------------------------------------------------------- */

static relmq__msg *read_payload(MYSQL_ROW row, const unsigned long *lengths)
{
	relmq__msg *msg = relmq__msg_new();
	if (msg != NULL && relmq__msg_set_body(msg, row[PAYLOAD], lengths[PAYLOAD]))
		return msg;

	relmq__msg_free(msg);
	return NULL;
}

static relmq__msg *read_unsent(MYSQL_ROW row, const unsigned long *lengths)
{
	relmq__item item = {};
	const relmq__row_columns columns = { .msg_id = { row[MSG_ID], lengths[MSG_ID] },
		.business_key = { row[KEY], lengths[KEY] },
		.exchange = { row[EXCHANGE], lengths[EXCHANGE] },
		.routing_key = { row[QUEUE], lengths[QUEUE] },
		.headers = { row[HEADERS], lengths[HEADERS] },
		.properties = { row[PROPERTIES], lengths[PROPERTIES] },
		.payload = { row[PAYLOAD], lengths[PAYLOAD] } };

	relmq__msg *msg = relmq__msg_new();
	if (msg != NULL && relmq__envelope(&item, msg, &columns))
		return msg;

	relmq__msg_free(msg);
	return read_payload(row, lengths);
}

static relmq__msg *read_waiting(MYSQL_ROW row, const unsigned long *lengths)
{
	relmq__msg *msg = read_payload(row, lengths);
	if (msg != NULL)
		(void) relmq__props_decode(msg, (amqp_bytes_t){ lengths[PROPERTIES], row[PROPERTIES] },
		    (amqp_bytes_t){ lengths[HEADERS], row[HEADERS] });
	return msg;
}

static relmq__msg *read_parked(MYSQL_ROW row, const unsigned long *lengths)
{
	char why[100];
	json_t *properties = json_loadb(row[PROPERTIES], lengths[PROPERTIES], JSON_ALLOW_NUL, NULL);
	json_t *headers = json_loadb(row[HEADERS], lengths[HEADERS], JSON_ALLOW_NUL, NULL);

	relmq__msg *msg = read_payload(row, lengths);
	if (msg != NULL)
		(void) relmq__parked_props_read(msg, properties, headers, why, sizeof(why));

	json_decref(properties);
	json_decref(headers);
	return msg;
}

static relmq__msg *read_dropped(MYSQL_ROW row, const unsigned long *lengths)
{
	char why[100];
	const char *queue;
	relmq__msg *msg = relmq__parked_from_json(row[PAYLOAD], lengths[PAYLOAD], &queue, why, sizeof(why));
	return msg != NULL ? msg : relmq__msg_new();
}

#define SELECT_UNSENT                                                                          \
	"SELECT id, msg_id, payload, routing_key, properties, headers, exchange, business_key" \
	" FROM message_outbox FORCE INDEX (PRIMARY) WHERE id"
#define SELECT_PARKED \
	"SELECT id, msg_id, payload, queue, properties, headers, reason FROM message_parked FORCE INDEX (PRIMARY) WHERE"
#define SELECT_SAGAS "SELECT id, id, payload FROM message_saga FORCE INDEX (PRIMARY) WHERE id"

static const list without_id = { "message_parked",
	"SELECT id FROM message_parked FORCE INDEX (msg_id) WHERE msg_id IS NULL AND replayed_at IS NULL",
	SELECT_PARKED " id", .read = read_parked };
static const list parked = { "message_parked",
	"SELECT id FROM message_parked FORCE INDEX (replay) WHERE replayed_at IS NULL",
	SELECT_PARKED " msg_id IS NOT NULL AND id", .read = read_parked };
static const list waiting = { "message_deferred", "SELECT position FROM message_deferred FORCE INDEX (position)",
	"SELECT position, msg_id, payload, '', properties, headers FROM message_deferred FORCE INDEX (position)"
	" WHERE position",
	.read = read_waiting };
static const list refused = { "message_outbox",
	"SELECT id FROM message_outbox FORCE INDEX (ready)"
	" WHERE status IN (" RELMQ__SQL_FAILED ", " RELMQ__SQL_ABANDONED ")",
	SELECT_UNSENT, .read = read_unsent };
static const list unsent = { "message_outbox",
	"SELECT id FROM message_outbox FORCE INDEX (ready)"
	" WHERE status IN (" RELMQ__SQL_PENDING ", " RELMQ__SQL_SCHEDULED ")",
	SELECT_UNSENT, .read = read_unsent };
static const list dropped = { "message_action",
	"SELECT t.id FROM message_action a FORCE INDEX (action_id) STRAIGHT_JOIN message_action t FORCE INDEX (action_id)"
	" ON t.action_id = a.id WHERE a.action_id IS NULL AND a.kind = 'drop'",
	"SELECT id, msg_id, message FROM message_action FORCE INDEX (PRIMARY)"
	" WHERE msg_id IS NOT NULL AND message IS NOT NULL AND id",
	.read = read_dropped };
/* RELMQ__SAGA_DONE is 4. */
static const list sagas_not_done = { "message_saga", "SELECT id FROM message_saga FORCE INDEX (state) WHERE state <> 4",
	SELECT_SAGAS, read_payload, true };
static const list sagas_done = { "message_saga", "SELECT id FROM message_saga FORCE INDEX (state) WHERE state = 4",
	SELECT_SAGAS, read_payload, true };
static_assert(RELMQ__SAGA_DONE == 4);

/* --- reading --------------------------------------------------------------------------------- */

static void judge_row(relmq__trace_search *s, const list *l, MYSQL_ROW row, const unsigned long *lengths)
{
	relmq__trace *t = s->trace;
	relmq__msg *msg = l->read(row, lengths);
	if (msg == NULL) {
		t->failed = true;
		return;
	}

	const bool has_value = relmq__trace_has_value(t, msg, s->question->value);
	relmq__msg_free(msg);

	if (has_value && row[MSG_ID] != NULL)
		relmq__trace_add_id(s, row[MSG_ID], lengths[MSG_ID]);
	else if (has_value)
		relmq__trace_message_without_id(s, row[QUEUE],
		    relmq__trace_format(t, "row %s of message_parked", row[ROW]),
		    relmq__trace_printable(t, row[REASON], lengths[REASON]));
}

/* Reads the next rows that `keys` names, one at a time, because each may be large. Returns how many it named. */
static int64_t read_page(relmq__trace_search *s, const list *l, MYSQL_RES *keys, int64_t most)
{
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf sql = {};
	MYSQL_RES *res = NULL;
	int64_t count = 0;

	relmq__buf_addf(&sql, "%s IN (", l->select);
	for (MYSQL_ROW row; count < most && count < PAGE_ROWS && (row = mysql_fetch_row(keys)) != NULL; count++) {
		relmq__buf_adds(&sql, count > 0 ? "," : "");
		if (l->has_text_keys)
			relmq__sql_bytes(&sql, row[0], mysql_fetch_lengths(keys)[0]);
		else
			relmq__buf_adds(&sql, row[0]);
	}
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
	const int64_t bound = RELMQ_FAIL_NUMBER("trace.bound_messages", BOUND_ROWS) *
	    (s->question->is_patient ? RELMQ__TRACE_PATIENCE : 1);
	MYSQL_RES *keys = relmq__trace_ask(s, relmq__trace_format(t, "%s LIMIT %lld", l->rows, (long long) bound + 1));
	const int64_t there = keys != NULL ? (int64_t) mysql_num_rows(keys) : 0;
	int64_t done = 0;

	while (s->code == RELMQ_OK && done < there && done < bound && relmq__now_ms() < deadline_ms)
		done += read_page(s, l, keys, bound - done);
	mysql_free_result(keys);

	if (done < there && relmq__trace_add_gap(t, relmq__trace_format(t, "a part of %s", l->name)))
		relmq__trace_add_note(t,
		    "only %lld messages of %s were searched for a value in their contents, and the others by id and key",
		    (long long) done, l->name);
}

static bool has_rows(relmq__trace_search *s, const list *l)
{
	MYSQL_RES *res = relmq__trace_ask(s, relmq__trace_format(s->trace, "%s LIMIT 1", l->rows));
	const bool has_some = res != NULL && mysql_num_rows(res) > 0;
	mysql_free_result(res);
	return has_some;
}

/* A user expects the once_per of a step's queue to know the values of its commands, but it does not apply to them. */
static bool has_step_with_path(const relmq__trace_search *s)
{
	const relmq__trace *t = s->trace;

	for (const relmq__saga_settings *g = s->settings->sagas; g < s->settings->sagas + s->settings->saga_count; g++)
		for (const relmq__saga_step *step = g->steps; step < g->steps + g->step_count; step++)
			for (const relmq__trace_path *p = t->paths; p < t->paths + t->path_count; p++)
				if (p->from[0] != '\0' && strcmp(p->queue, step->command) == 0)
					return true;
	return false;
}

void relmq__trace_find_in_contents(relmq__trace_search *s)
{
	relmq__trace *t = s->trace;
	const int64_t deadline_ms =
	    relmq__now_ms() + RELMQ_FAIL_PATIENT(BOUND_MS) * (s->question->is_patient ? RELMQ__TRACE_PATIENCE : 1);
	const list *const kept[] = { &parked, &refused, s->finder.has_actions ? &dropped : NULL, &waiting, &unsent,
		s->has_sagas ? &sagas_not_done : NULL };

	read_list(s, &without_id, deadline_ms);
	t->has_kept = s->letters.count > 0;

	for (size_t i = 0; i < sizeof(kept) / sizeof(kept[0]); i++) {
		if (kept[i] == NULL)
			continue;
		t->has_kept = t->has_kept || has_rows(s, kept[i]);
		if (relmq__trace_has_paths(t))
			read_list(s, kept[i], deadline_ms);
	}

	if (s->has_sagas && has_step_with_path(s))
		read_list(s, &sagas_done, deadline_ms);
}
