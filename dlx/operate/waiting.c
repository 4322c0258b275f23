/* dlx/operate/waiting.c - retries, parks and reads messages that wait in message_deferred. Parking always
 * goes into message_parked. admin/messages/waiting/README.md says why this is safe beside consumers. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include <relmq/consumer.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "db/times.h"
#include "dlx/ladder/ladder.h"
#include "dlx/operate/operate.h"
#include "dlx/table/failure_updates.h"
#include "dlx/table/parked_json.h"
#include "dlx/table/parked_table.h"
#include "mq/encode.h"
#include "mq/fields.h"
#include "records/message/inbox.h"
#include "records/message/replay.h"
#include "records/message/source.h"
#include "records/waiting/deferred_row.h"
#include "records/waiting/deferred_table.h"
#include "records/waiting/failure_table.h"

enum { BATCH = 100, TRIES = 3 };
enum { KEY, ID, ATTEMPTS, REASON, PROPERTIES, HEADERS, PAYLOAD, IS_OPEN };

typedef struct moving {
	const relmq__waiting_queue *q;
	relmq__record *record; /* NULL: a message is only read */
	bool parks;
	relmq__parked_table table;
	relmq__buf failures; /* the rows of `table`, for message_failure */
	unsigned parked;     /* counts the messages in `failures` */
	relmq__buf ids;      /* of the messages that the open transaction has changed, each with a NUL */
} moving;

static void note(moving *m, const char *id)
{
	relmq__buf_add(&m->ids, id, strlen(id) + 1);
}

/* Records the noted messages if their change has `happened`, and forgets them. */
static void record(moving *m, bool happened)
{
	for (size_t at = 0; happened && at < m->ids.len;) {
		const relmq__touched t = { m->ids.data + at, .msg_id_len = strlen(m->ids.data + at) };
		(void) relmq__record_add(m->record, &t);
		m->record->done++;
		at += t.msg_id_len + 1;
	}

	relmq__buf_reset(&m->ids);
	relmq__buf_reset(&m->table.sql);
	relmq__buf_free(&m->failures);
	m->parked = 0;
}

static bool is_stopped(const relmq__waiting_queue *q)
{
	return (q->stop != NULL && *q->stop) || (q->catalog != NULL && relmq__catalog_is_stopped(q->catalog));
}

/* False: out of memory. */
static bool address_to_parking(const moving *m, relmq__msg *msg, int64_t attempts, const char *last)
{
	char reason[RELMQ_REASON_SIZE];
	(void) relmq__fit_text(reason, sizeof(reason), "parked by hand%s%s", last[0] != '\0' ? ": " : "", last);
	return relmq__ladder_to_parking(msg, m->q->queue, (unsigned) attempts, reason);
}

static relmq_code park(moving *m, relmq__msg *msg, int64_t attempts, const char *last, relmq__error *err)
{
	if (!address_to_parking(m, msg, attempts, last))
		return relmq__fail_nomem(err);
	return relmq__parked_table_add(&m->table, msg, m->q->queue, err);
}

static void copy_out(relmq__opened *out, const relmq__msg *msg)
{
	relmq__parked_props_write(&out->properties, &msg->props);
	relmq__parked_headers_write(&out->headers, msg);
	relmq__buf_add(&out->body, msg->body.bytes, msg->body.len);
}

/* --- message_deferred ------------------------------------------------------------------------ */

/* Reads and decodes a row. *msg is NULL if the row has gone, is parked or is damaged. The caller frees *res and *msg.
 * The column IS_OPEN is 1 during a call, 0 if the message is done, and otherwise NULL. */
static relmq_code read_row(
    const moving *m, const relmq__chosen *c, MYSQL_RES **res, MYSQL_ROW *row, relmq__msg **msg, relmq__error *err)
{
	relmq_code code = relmq__db_askf(m->q->db, res, err,
	    "SELECT business_key, msg_id, attempts, COALESCE(reason, ''), properties, headers, payload,"
	    " (SELECT i.state <> " RELMQ__SQL_INBOX_DONE " FROM message_inbox i"
	    " WHERE i.consumer = d.consumer AND i.msg_id = d.msg_id AND (i.state = " RELMQ__SQL_INBOX_DONE
	    " AND " RELMQ__SQL_NO_OTHER_PAYLOAD " OR i.lease_until > NOW(6)))"
	    " FROM message_deferred d FORCE INDEX (position) WHERE position = %llu AND %s = %llu AND NOT %s%s",
	    (unsigned long long) c->handle, RELMQ__BORN_US("created_at"), (unsigned long long) c->born_us,
	    RELMQ__SQL_IS_PLACEHOLDER("d"), m->record != NULL ? " FOR UPDATE" : "");

	*msg = NULL;
	if (code != RELMQ_OK)
		return code;
	*row = mysql_fetch_row(*res);
	if (*row == NULL)
		return RELMQ_OK;

	const unsigned long *len = mysql_fetch_lengths(*res);
	*msg = relmq__msg_new();
	if (*msg == NULL || !relmq__msg_set_body(*msg, (*row)[PAYLOAD], len[PAYLOAD]))
		return relmq__fail_nomem(err);

	if (!relmq__props_decode(*msg, (amqp_bytes_t){ len[PROPERTIES], (*row)[PROPERTIES] },
	        (amqp_bytes_t){ len[HEADERS], (*row)[HEADERS] })) {
		relmq__msg_free(*msg);
		*msg = NULL;
	}
	return RELMQ_OK;
}

typedef struct list { /* the list whose first row the transaction has locked */
	char key[RELMQ__DEFERRED_NAME_BYTES];
	amqp_bytes_t name; /* points to `key`; empty: no list yet */
	bool leased;       /* or a row is in an open call: a replay would reverse the rows if later ones went first */
} list;

/* The hash of the key that consumers must watch once the message is parked. */
static uint64_t key_to_watch(const list *l, const relmq__msg *msg)
{
	amqp_bytes_t key =
	    relmq__bytes_are(l->name, RELMQ__WHOLE_QUEUE) ? l->name : relmq__msg_header_bytes(msg, "x-relmq-key");
	return relmq__business_key_hash(key.bytes, key.len);
}

/* Asks whether the message will hold its key: its queue has "on_park": "hold_key", and it is first in that key's
 * list. */
static relmq_code will_hold_key(
    const moving *m, const list *l, uint64_t position, const relmq__msg *msg, bool *holds, relmq__error *err)
{
	const relmq__consumer_queue *entry = relmq__settings_consumed(m->q->settings, m->q->queue);
	bool is_list_of_key = relmq__bytes_are(l->name, RELMQ__WHOLE_QUEUE) ||
	    relmq__bytes_equal(l->name, relmq__msg_header_bytes(msg, "x-relmq-key"));
	int64_t first = 0;
	relmq_code code = RELMQ_OK;

	if (entry != NULL && entry->on_park == RELMQ__PARK_HOLD_KEY && is_list_of_key)
		code = relmq__db_number(m->q->db, 0, &first, err,
		    "SELECT MIN(position) FROM message_deferred WHERE consumer = %s:bytes AND business_key = %.*s:bytes",
		    m->q->inbox, RELMQ__BYTES(l->name));

	*holds = (uint64_t) first == position;
	return code;
}

/* Parks the message, and leaves its row as its placeholder. */
static relmq_code park_in_place(const moving *m, uint64_t position, MYSQL_ROW row, relmq__msg *msg, relmq__error *err)
{
	uint64_t parked_id = 0;
	if (!address_to_parking(m, msg, relmq__field_number(row[ATTEMPTS]), row[REASON]))
		return relmq__fail_nomem(err);

	relmq_code code = relmq__parked_table_insert(m->q->db, msg, m->q->queue, position, &parked_id, err);
	return code == RELMQ_OK ? relmq__deferred_table_keep_place(m->q->db, position, parked_id, err) : code;
}

static relmq_code park_row(
    moving *m, list *l, const relmq__chosen *c, MYSQL_ROW row, size_t key_len, relmq__msg *msg, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	if (l->name.len == 0 && key_len <= sizeof(l->key)) {
		l->name = (amqp_bytes_t){ key_len, memcpy(l->key, row[KEY], key_len) };
		code = relmq__deferred_table_lock_list(m->q->db, m->q->inbox, l->name, &l->leased, err);
	}

	l->leased = l->leased || relmq__field_number(row[IS_OPEN]) != 0;
	if (code != RELMQ_OK || l->leased || row[IS_OPEN] != NULL || key_len != l->name.len ||
	    memcmp(row[KEY], l->key, key_len) != 0)
		return code;

	relmq__failure failure = { m->q->inbox, m->q->queue, .state = RELMQ__FAILURE_PARKED,
		.order_hash = key_to_watch(l, msg), .parked_before = m->parked++, .is_replay = relmq__is_replay(msg) };
	bool holds = false;
	code = will_hold_key(m, l, c->handle, msg, &holds, err);
	if (code == RELMQ_OK && holds)
		code = park_in_place(m, c->handle, row, msg, err);
	else if (code == RELMQ_OK)
		code = park(m, msg, relmq__field_number(row[ATTEMPTS]), row[REASON], err);

	/* The list may end here. A consumer then runs the key's next message from the broker at once, before it has
	 * read that the key is watched. */
	failure.is_unwatched = !holds && m->q->settings->broker != RELMQ__BROKER_NONE;

	note(m, row[ID]);
	relmq__failure_note(&m->failures, msg, failure);
	return code == RELMQ_OK && !holds ? relmq__deferred_table_delete(m->q->db, c->handle, err) : code;
}

/* Retries or parks rows of one list, in the open transaction. */
static relmq_code change_list(moving *m, const relmq__chosen *rows, size_t count, relmq__error *err)
{
	list l = { .leased = false };
	relmq_code code = RELMQ_OK;

	for (const relmq__chosen *c = rows; c < rows + count && code == RELMQ_OK && !l.leased; c++) {
		MYSQL_RES *res = NULL;
		MYSQL_ROW row = NULL;
		relmq__msg *msg;
		bool changed = false;

		code = read_row(m, c, &res, &row, &msg, err);
		if (code == RELMQ_OK && msg != NULL && m->parks)
			code = park_row(m, &l, c, row, mysql_fetch_lengths(res)[KEY], msg, err);
		else if (code == RELMQ_OK && row != NULL && !m->parks)
			code = relmq__deferred_table_retry(m->q->db, c->handle, &changed, err);
		if (changed)
			note(m, row[ID]);

		relmq__msg_free(msg);
		mysql_free_result(res);
	}

	return code == RELMQ_OK && l.name.len > 0
	    ? relmq__deferred_table_resume_list(m->q->db, m->q->inbox, l.name, err)
	    : code;
}

/* Changes whole lists in one transaction, until it has BATCH rows, and counts those rows in *taken. If a list were
 * split, a consumer could run the rest of it before the next transaction. */
static relmq_code change_batch(moving *m, const relmq__chosen *rows, size_t count, size_t *taken, relmq__error *err)
{
	relmq_code code = relmq__db_begin(m->q->db, err);
	for (size_t end = *taken = 0; code == RELMQ_OK && end < count && end < BATCH; *taken = end) {
		while (end < count && rows[end].size == rows[*taken].size)
			end++;
		code = change_list(m, rows + *taken, end - *taken, err);
	}

	if (code == RELMQ_OK)
		code = m->ids.failed ? relmq__fail_nomem(err) : relmq__parked_table_write(&m->table, err);
	if (code == RELMQ_OK)
		code = relmq__failure_write_moved(m->q->db, &m->failures, RELMQ__FAILURE_PARKED, true, err);

	RELMQ_FAIL_POINT("waiting.changed");
	code = relmq__db_finish(m->q->db, code, err);

	record(m, code == RELMQ_OK);
	return code;
}

/* --- the actions ----------------------------------------------------------------------------- */

/* By list and position. */
static int by_list(const void *a, const void *b)
{
	const relmq__chosen *x = a, *y = b;
	return x->size != y->size ? (x->size > y->size) - (x->size < y->size)
	                          : (x->handle > y->handle) - (x->handle < y->handle);
}

relmq_code relmq__waiting_change(
    const relmq__waiting_queue *q, relmq__record *r, relmq__chosen *chosen, size_t count, relmq__error *err)
{
	moving m = { q, r, .parks = r->action->kind == RELMQ__ACT_PARK, .table.db = q->db };
	relmq_code code = RELMQ_OK;

	qsort(chosen, count, sizeof(*chosen), by_list);
	(void) relmq__record_begin(r);

	for (size_t at = 0, taken = 0; code == RELMQ_OK; at += taken) {
		relmq__record_tick(r);
		code = relmq__record_check(r, err);
		if (code != RELMQ_OK || at == count || is_stopped(q))
			break;

		unsigned tries = 0;
		do
			code = change_batch(&m, chosen + at, count - at, &taken, err);
		while (relmq__db_again(q->db, code, &tries, TRIES));
	}

	if (m.parks && r->done > 0) /* afterwards each consumer drops a copy of these messages */
		(void) poll(NULL, 0, RELMQ__PARKED_IDS_MS);

	relmq__parked_table_free(&m.table);
	relmq__buf_free(&m.ids);
	return code;
}

relmq_code relmq__waiting_open(const relmq__waiting_queue *q, relmq__chosen c, relmq__opened *out, relmq__error *err)
{
	moving m = { .q = q };
	MYSQL_RES *res = NULL;
	MYSQL_ROW row;
	relmq__msg *msg = NULL;

	relmq_code code = read_row(&m, &c, &res, &row, &msg, err);
	if (code == RELMQ_OK && msg != NULL)
		copy_out(out, msg);

	relmq__msg_free(msg);
	mysql_free_result(res);

	if (code == RELMQ_OK && (out->properties.failed || out->headers.failed || out->body.failed))
		return relmq__fail_nomem(err);
	return code == RELMQ_OK && out->headers.len == 0
	    ? relmq__fail(err, RELMQ_EINVAL, 0, "its payload cannot be read: the message has moved on, or is damaged")
	    : code;
}
