/* consumer/admission/deferred.c - finds the deliveries whose key has a list, and inserts their rows. */
#include "consumer/admission/deferred.h"

#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "consumer/delivery/conflict.h"
#include "consumer/inbox/hashes.h"
#include "consumer/inbox/inbox.h"
#include "db/list.h"
#include "db/literal.h"
#include "dlx/ladder/ladder.h"
#include "mq/encode.h"
#include "mq/fields.h"
#include "records/waiting/deferred_row.h"

enum {
	STATEMENT_BYTES = 1 << 20, /* of an INSERT; a longer one is no faster */
	ROW_BYTES = 4096,          /* of SQL for a row, beside the message itself */
	PAUSE_MS = 20,             /* the shortest pause before a locked list is tried again */
	PAUSE_MAX_MS = 5000        /* the longest such pause */
};
constexpr int64_t behind = -1;        /* as a delay: the row has no due time, and waits behind its list */
constexpr int64_t if_leading = 0;     /* as a delay: the row is due at once if the delivery leads its key */
constexpr int64_t locked = INT64_MAX; /* as not_before_ms: the list is locked; back_off() sets a time */

void relmq__deferred_free(relmq__deferred *deferred)
{
	relmq__buf_free(&deferred->sql);
	relmq__deferred_table_free(&deferred->table);
	relmq__multi_query_free(&deferred->multi);
}

static void add_where(relmq__buf *sql, const relmq_delivery *d)
{
	relmq__buf_adds(sql, " WHERE consumer = ");
	relmq__sql_bytes(sql, d->consumer, strlen(d->consumer));
	relmq__buf_adds(sql, " AND business_key = ");
}

/* --- writing --------------------------------------------------------------------------------- */

/* Whether the later messages of its key must wait for a delivery that has failed. One that is parked gets a row only in
 * order to hold its key. */
static bool holds_key(const relmq_delivery *d)
{
	return d->key.on_retry == RELMQ__WAITS_WITH_KEY || d->worker.delay_ms == 0;
}

/* The name of the list of a retry that holds no key. The suffix keeps it apart from a key that equals the id. */
static amqp_bytes_t own_list(const relmq_delivery *d, char name[RELMQ__DEFERRED_NAME_BYTES])
{
	amqp_bytes_t id = relmq__delivery_id_bytes(d);
	size_t len = id.len < RELMQ__DEFERRED_NAME_BYTES ? id.len : RELMQ__DEFERRED_NAME_BYTES - 1;

	memcpy(name, id.bytes, len);
	name[len] = RELMQ__DEFERRED_OWN_LIST[0];
	return (amqp_bytes_t){ len + 1, name };
}

/* Adds the delivery to the INSERT. Reads a body from its file into a copy, because the body of an open call must stay
 * where it is. */
static void add_row(relmq__deferred *deferred, const relmq_delivery *d, int64_t delay_ms, bool with_history)
{
	bool tried = delay_ms > 0; /* false: the message has used no attempt, and only waits */
	bool leads = delay_ms == if_leading && d->deferral.leads;
	int64_t pause_ms = d->call.failed ? d->not_before_ms - relmq__now_ms() : 0;
	const relmq__deferred_history none = { 0 }, history = relmq__delivery_stored_history(d);

	bool in_file = d->body.storage == RELMQ__BODY_IN_FILE;
	size_t len = d->msg->body.len;
	char *copy = in_file ? malloc(len) : NULL;

	relmq__deferred_tries tries = { .attempts = tried ? d->attempt : d->attempt - 1 };
	tries.starts = delay_ms == if_leading && d->may_crash && !d->call.failed;
	if (tried || (with_history && d->history.has_failed))
		tries.reason = d->reason;
	if (with_history)
		tries.history = leads || d->history.has_failed ? &history : &none;

	/* A row that is known to stand behind others gets no due time, so the key scheduler runs its key in order. */
	int64_t due_in_ms = behind;
	if (tried)
		due_in_ms = delay_ms;
	else if (leads)
		due_in_ms = relmq__max(pause_ms, 0);

	char name[RELMQ__DEFERRED_NAME_BYTES];
	const relmq__deferred_row row = { .consumer = d->consumer,
		.key = tried && !holds_key(d) ? own_list(d, name) : relmq__delivery_list_key(d),
		.id = relmq__delivery_id_bytes(d),
		.body = { len, in_file ? copy : d->msg->body.bytes },
		.props = &d->msg->props,
		.due_in_ms = due_in_ms,
		.is_other_payload = d->deferral.is_other_payload,
		.tries = &tries };

	bool has_body = !in_file;
	if (copy != NULL)
		has_body = relmq__bodies_read(deferred->bodies, d, 0, copy, len);
	if (has_body)
		relmq__deferred_table_add(&deferred->table, &row);
	else
		deferred->table.sql.failed = true;
	free(copy);
}

/* Finds the deliveries that were copies of existing rows. Such a delivery does not count as overtaken, because the row
 * has kept its message's place. */
static relmq_code note_copies(relmq__deferred *deferred, relmq_delivery *const *ds, size_t n, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	relmq__buf_reset(&deferred->sql);

	for (size_t i = 0; i < n; i++) {
		amqp_bytes_t id = relmq__delivery_id_bytes(ds[i]);
		relmq__buf_addf(&deferred->sql,
		    "%sSELECT %zu FROM message_deferred WHERE copies > 0 AND consumer = ", i > 0 ? " UNION ALL " : "",
		    i);
		relmq__sql_bytes(&deferred->sql, ds[i]->consumer, strlen(ds[i]->consumer));
		relmq__buf_adds(&deferred->sql, " AND msg_id = ");
		relmq__sql_bytes(&deferred->sql, id.bytes, id.len);
	}

	relmq_code code = relmq__db_ask(deferred->db, &deferred->sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		size_t i = strtoul(row[0], NULL, 10);
		if (i < n)
			ds[i]->broker.overtaken = false;
	}
	mysql_free_result(res);
	return code;
}

/* For a delivery that has joined the row of its message. If that row is another queue's, the message has come to both
 * queues, and either may run it. So the row gets headers that name no queue. */
static relmq_code share_row(relmq__deferred *deferred, relmq_delivery *d, relmq__error *err)
{
	static const char *const owner[] = { "x-relmq-queue" };

	d->deferral.prepared = false;
	if (!relmq__msg_edit_headers(d->msg, owner, 1, NULL, 0))
		return relmq__fail_nomem(err);

	const relmq__deferred_row row = {
		.consumer = d->consumer, .id = relmq__delivery_id_bytes(d), .props = &d->msg->props
	};
	return relmq__deferred_table_share(deferred->db, &row, d->inbox.payload_hash, d->queue, err);
}

/* Inserts the rows. A copy of an existing row only raises `copies`: see held_keys/deferred_keys_settle.c. A message
 * with the id of a row and another payload fails its statement. The rows are then inserted one by one, and that message
 * gets a row of its own. Whether it is a conflict shows when its turn comes.
 *
 * During a rename, the other queue's consumer may be inserting the same messages. An INSERT of several rows reserves
 * all its positions first, so one of its rows could get a lower position than an earlier message that the other
 * consumer inserts meanwhile. Each row then gets a statement of its own. */
static relmq_code insert(
    relmq__deferred *deferred, relmq_delivery *const *ds, size_t n, int64_t delay_ms, relmq__error *err)
{
	relmq__buf *sql = &deferred->table.sql;
	relmq_code code = RELMQ_OK;
	bool shares_name = n > 0 && ds[n - 1]->shares_name;
	size_t most_bytes = shares_name ? 0 : STATEMENT_BYTES;

	bool with_history = false;
	for (size_t i = 0; i < n && !with_history; i++)
		with_history = ds[i]->history.waits;

	for (size_t i = 0; i < n && code == RELMQ_OK;) {
		size_t from = i;
		uint64_t affected = 0; /* the upsert counts a copy of an existing row as two */

		relmq__buf_reset(sql);
		for (; i < n && (i == from || sql->len + 2 * ds[i]->msg->body.len < most_bytes); i++)
			add_row(deferred, ds[i], delay_ms, with_history);

		relmq__deferred_table_or_join(&deferred->table);
		code = relmq__db_run_short_wait(deferred->db, sql, &affected, err);
		bool met_other_payload = code == RELMQ_EDB && err->native == ER_DATA_OUT_OF_RANGE;
		if (met_other_payload && (i - from > 1 || !ds[from]->deferral.is_other_payload)) {
			ds[from]->deferral.is_other_payload |= i - from == 1;
			most_bytes = 0;
			i = from;
			code = RELMQ_OK;
			continue;
		}
		if (code != RELMQ_OK || affected <= i - from)
			continue;

		code = note_copies(deferred, ds + from, i - from, err);
		if (code == RELMQ_OK && shares_name)
			code = share_row(deferred, ds[from], err);
	}

	relmq__buf_trim(sql, STATEMENT_BYTES);
	return code;
}

void relmq__deferred_refuse(relmq_delivery *d, const char *why)
{
	char was[RELMQ__REASON_MAX / 2];
	d->deferral.is_refused = true;

	(void) strncpy(was, d->reason, sizeof(was) - 1);
	was[sizeof(was) - 1] = '\0';
	relmq_delivery_reason(d, "%s: %s%s%s", holds_key(d) ? "its key cannot be held" : "it cannot wait for a retry",
	    why, was[0] != '\0' ? "; " : "", was);
	if (d->state != RELMQ__DELIVERY_REJECT)
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
}

relmq_code relmq__deferred_prepare(relmq__deferred *deferred, relmq_delivery *d, relmq__error *err)
{
	size_t size = 2 * (d->msg->body.len + relmq__props_size(&d->msg->props) + RELMQ__REASON_MAX) + ROW_BYTES;
	relmq_code code = relmq__db_check_size(deferred->db, size, err);
	if (code != RELMQ_OK || d->deferral.prepared)
		return code;
	d->deferral.prepared = relmq__ladder_note_origin(d->msg, d->queue);
	return d->deferral.prepared ? code : relmq__fail_nomem(err);
}

relmq_code relmq__deferred_write(relmq__deferred *deferred, relmq_delivery *const *ds, size_t n, relmq__error *err)
{
	relmq_code code = relmq__db_begin(deferred->db, err);
	if (code == RELMQ_OK)
		code = insert(deferred, ds, n, if_leading, err);
	return relmq__db_finish(deferred->db, code, err);
}

/* --- scanning -------------------------------------------------------------------------------- */

bool relmq__deferred_may_follow(const relmq_delivery *d)
{
	return d->row.key_batch == NULL && relmq__delivery_order_key(d).len > 0;
}

relmq_code relmq__deferred_count(
    relmq__deferred *deferred, const char *consumer, int64_t max, int64_t *rows, relmq__error *err)
{
	relmq__buf_reset(&deferred->sql);
	relmq__buf_addf(&deferred->sql,
	    "%sSELECT 1 FROM message_deferred WHERE consumer = ", max > 1 ? "SELECT COUNT(*) FROM (" : "");
	relmq__sql_bytes(&deferred->sql, consumer, strlen(consumer));
	relmq__buf_addf(&deferred->sql, " LIMIT %lld%s", (long long) max, max > 1 ? ") d" : "");
	return relmq__db_number(deferred->db, 0, rows, err, "%s", relmq__buf_text(&deferred->sql));
}

relmq_code relmq__deferred_count_lists(
    relmq__deferred *deferred, const char *consumer, int64_t max, int64_t *lists, relmq__error *err)
{
	return relmq__db_number(deferred->db, 0, lists, err,
	    "SELECT COUNT(*) FROM (SELECT 1 FROM message_deferred FORCE INDEX (due) WHERE consumer = %s:bytes"
	    " AND next_attempt_at < " RELMQ__SQL_NEVER_DUE " LIMIT %lld) d",
	    consumer, (long long) max);
}

relmq_code relmq__deferred_count_retries(
    relmq__deferred *deferred, const char *consumer, int64_t max, int64_t *retries, relmq__error *err)
{
	return relmq__db_number(deferred->db, 0, retries, err,
	    "SELECT COUNT(*) FROM (SELECT 1 FROM message_deferred FORCE INDEX (due) WHERE consumer = %s:bytes"
	    " AND next_attempt_at < " RELMQ__SQL_NEVER_DUE " AND attempts > 0 LIMIT %lld) d",
	    consumer, (long long) max);
}

/* ~0 + TRUE overflows, which is an error in every sql_mode. */
void relmq__deferred_build_guard(relmq__buf *sql, const relmq_delivery *d)
{
	amqp_bytes_t key = relmq__delivery_list_key(d);
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "SELECT ~0 + EXISTS (SELECT 1 FROM message_deferred FORCE INDEX (PRIMARY)");
	add_where(sql, d);
	relmq__sql_bytes(sql, key.bytes, key.len);
	relmq__sql_addf(sql, ") FROM message_deferred WHERE consumer = %s:bytes LIMIT 1", d->consumer);
}

/* One index lookup for each key, however long its list is. */
static void build_find(relmq__deferred *deferred, relmq_delivery *const *ds, size_t n)
{
	relmq__buf_reset(&deferred->sql);
	relmq__list_begin(&deferred->sql, "SELECT j.i FROM");
	for (size_t i = 0; i < n; i++) {
		amqp_bytes_t key = relmq__delivery_list_key(ds[i]);
		if (!relmq__deferred_may_follow(ds[i]))
			continue;
		relmq__list_row(&deferred->sql);
		relmq__list_number(&deferred->sql, i);
		relmq__list_bytes(&deferred->sql, key.bytes, key.len);
	}

	relmq__list_end(
	    &deferred->sql, "i INT, k VARCHAR(510)", " WHERE (SELECT 1 FROM message_deferred d FORCE INDEX (PRIMARY)");
	add_where(&deferred->sql, ds[0]);
	relmq__buf_adds(&deferred->sql, "UNHEX(j.k) LIMIT 1) = 1 ORDER BY j.i");
}

/* Lists, in order, the deliveries whose key seems to have a list, and moves them to JOINING. */
static relmq_code find_held(relmq__deferred *deferred, relmq_delivery *const *ds, size_t n, relmq_delivery **found,
    size_t *count, relmq__error *err)
{
	MYSQL_RES *res = NULL;

	build_find(deferred, ds, n);
	relmq_code code = relmq__db_ask(deferred->db, &deferred->sql, &res, err);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		size_t i = strtoul(row[0], NULL, 10);
		if (i >= n || *count == n)
			continue;
		relmq__delivery_move(ds[i], RELMQ__DELIVERY_JOINING);
		found[(*count)++] = ds[i];
	}

	mysql_free_result(res);
	return code;
}

/* --- appending ------------------------------------------------------------------------------- */

static int by_key(const void *a, const void *b)
{
	amqp_bytes_t x = relmq__delivery_list_key(*(relmq_delivery *const *) a);
	amqp_bytes_t y = relmq__delivery_list_key(*(relmq_delivery *const *) b);
	size_t common = relmq__min(x.len, y.len);
	int order = memcmp(x.bytes, y.bytes, common);
	if (order != 0)
		return order;
	return x.len < y.len ? -1 : x.len > y.len;
}

/* Asks in one round trip whether each key of the sorted deliveries has a row. `how` is the SELECT's locking clause, or
 * "". Moves the deliveries for which no row is found to the front, and counts them in *n. */
static relmq_code find_rows(
    relmq__deferred *deferred, relmq_delivery **sorted, size_t *n, const char *how, relmq__error *err)
{
	size_t next = deferred->multi.count, missing = 0;

	for (size_t i = 0; i < *n; i++) {
		amqp_bytes_t key = relmq__delivery_list_key(sorted[i]);
		if (i > 0 && by_key(&sorted[i - 1], &sorted[i]) == 0)
			continue;

		relmq__buf_reset(&deferred->sql);
		relmq__buf_adds(&deferred->sql, "SELECT 1 FROM message_deferred");
		add_where(&deferred->sql, sorted[i]);
		relmq__sql_bytes(&deferred->sql, key.bytes, key.len);
		relmq__buf_addf(&deferred->sql, " ORDER BY position DESC LIMIT 1%s", how);
		(void) relmq__multi_query_add(&deferred->multi, &deferred->sql, RELMQ__MULTI_ROWS);
	}

	relmq_code code = relmq__multi_query_run(deferred->db, &deferred->multi, err);

	bool there = false;
	relmq_delivery *before = NULL;
	for (size_t i = 0; i < *n && code == RELMQ_OK; i++) {
		relmq_delivery *d = sorted[i];
		if (before == NULL || by_key(&before, &d) != 0)
			there = mysql_num_rows(deferred->multi.results[next++].rows) > 0;
		before = d;

		if (there)
			continue;
		sorted[i] = sorted[missing];
		sorted[missing++] = d;
	}

	*n = missing;
	return code;
}

/* Begins the transaction, and locks one row of each list, so that the list cannot end before COMMIT: the last free row,
 * because the key scheduler wants the first ones. Locks in the order of the keys, as all workers do.
 *
 * A delivery whose list has ended is QUEUED again. If all rows are locked, another session is removing them or was left
 * open. Then the delivery tries again later, and other keys go on. */
static relmq_code hold_lists(relmq__deferred *deferred, relmq_delivery *const *found, size_t n, relmq__error *err)
{
	relmq_delivery **sorted = malloc(n * sizeof(*sorted));
	if (sorted == NULL)
		return relmq__fail_nomem(err);

	memcpy(sorted, found, n * sizeof(*sorted));
	qsort(sorted, n, sizeof(*sorted), by_key);
	relmq__multi_query_begin(&deferred->multi);

	size_t unlocked = n;
	relmq_code code = find_rows(deferred, sorted, &unlocked, " FOR UPDATE SKIP LOCKED", err);
	size_t ended = unlocked;
	if (code == RELMQ_OK)
		code = find_rows(deferred, sorted, &ended, "", err);

	for (size_t i = 0; i < unlocked && code == RELMQ_OK; i++) {
		relmq__delivery_move(sorted[i], RELMQ__DELIVERY_QUEUED);
		if (i < ended)
			continue;
		sorted[i]->not_before_ms = locked;
		RELMQ_FAIL_POINT("consumer.list_locked");
	}

	relmq__multi_query_reset(&deferred->multi);
	free(sorted);
	return code;
}

/* Prepares ds[0] for its row. If the table cannot take the message, it is parked if its key is held. Otherwise it waits
 * in the worker until its key's list has ended, and so do the later messages of its key. */
static relmq_code prepare_first(relmq__deferred *deferred, relmq_delivery **ds, size_t n, relmq__error *err)
{
	bool holds = ds[0]->key.on_retry == RELMQ__WAITS_WITH_KEY;
	relmq_code code = deferred->full && !holds ? RELMQ_ETOOBIG : relmq__deferred_prepare(deferred, ds[0], err);
	if (code != RELMQ_ETOOBIG)
		return code;

	if (holds)
		relmq__deferred_refuse(ds[0], err->text);

	for (size_t i = 0; i < n && !holds; i++) {
		if (ds[i]->state != RELMQ__DELIVERY_JOINING || by_key(&ds[0], &ds[i]) != 0)
			continue;
		relmq__delivery_move(ds[i], RELMQ__DELIVERY_QUEUED);
		ds[i]->not_before_ms = locked;
		ds[i]->deferral.awaits_list = true;
	}
	return RELMQ_OK;
}

static relmq_code append(relmq__deferred *deferred, relmq_delivery **found, size_t n, relmq__error *err)
{
	size_t count = 0;
	relmq_code code = hold_lists(deferred, found, n, err);

	for (size_t i = 0; i < n && code == RELMQ_OK; i++) {
		if (found[i]->state != RELMQ__DELIVERY_JOINING)
			continue;
		code = prepare_first(deferred, found + i, n - i, err);
		if (found[i]->state == RELMQ__DELIVERY_JOINING)
			found[count++] = found[i];
	}

	if (code == RELMQ_OK)
		code = insert(deferred, found, count, behind, err);
	code = relmq__db_finish(deferred->db, code, err);

	/* DEFERRED gets an ack, so it comes only after the COMMIT of the rows. */
	for (size_t i = 0; i < count && code == RELMQ_OK; i++)
		relmq__delivery_move(found[i], RELMQ__DELIVERY_DEFERRED);
	return code;
}

/* Takes the duplicates out of `found`: a message whose id is DONE needs no place in a list. */
static relmq_code leave_out_known(relmq__deferred *deferred, relmq_delivery **found, size_t *n, relmq__error *err)
{
	size_t count = 0;
	relmq__inbox_state *states = malloc(*n * sizeof(*states));
	if (states == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = relmq__inbox_known(deferred->db, &deferred->sql, found, *n, states, err);
	for (size_t i = 0; i < *n && code == RELMQ_OK; i++) {
		if (states[i] == RELMQ__INBOX_DONE && !relmq__conflict_reuses_id(found[i]))
			relmq__delivery_move(found[i], RELMQ__DELIVERY_DUPLICATE);
		else
			found[count++] = found[i];
	}

	free(states);
	*n = count;
	return code;
}

static bool is_settled(const relmq_delivery *d)
{
	return d->state != RELMQ__DELIVERY_QUEUED;
}

/* Clears the reasons that an aborted run has left. True: some delivery could belong to a held key. */
static bool clear_reasons(relmq_delivery *const *ds, size_t n)
{
	bool any = false;
	for (size_t i = 0; i < n; i++) {
		if (!relmq__deferred_may_follow(ds[i]))
			continue;
		any = true;
		ds[i]->reason[0] = '\0';
	}
	return any;
}

static bool may_run(const relmq_delivery *d)
{
	return d->not_before_ms != locked;
}

/* Moves the matching deliveries to the front. Both groups keep their order. */
static size_t to_front(relmq_delivery **ds, size_t n, bool (*is_one)(const relmq_delivery *))
{
	size_t count = 0;
	for (size_t i = 0; i < n; i++) {
		relmq_delivery *d = ds[i];
		if (!is_one(d))
			continue;

		memmove(ds + count + 1, ds + count, (i - count) * sizeof(*ds));
		ds[count++] = d;
	}
	return count;
}

static relmq_code follow(relmq__deferred *deferred, relmq_delivery **ds, size_t n, relmq__error *err)
{
	size_t count = 0;
	relmq_delivery **found = malloc(n * sizeof(*found));
	if (found == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = find_held(deferred, ds, n, found, &count, err);
	if (code == RELMQ_OK && count > 0)
		code = leave_out_known(deferred, found, &count, err);
	if (code == RELMQ_OK && count > 0)
		code = append(deferred, found, count, err);

	free(found);
	return code;
}

/* Delays the deliveries that met a locked list or a conflict. The pause starts now, and is as long as all such tries
 * have cost since other deliveries last ran. Otherwise one of them would always be due, and no other would run. */
static void back_off(relmq__deferred *deferred, relmq_delivery **ds, size_t n, bool conflict)
{
	int64_t pause_ms = deferred->cost_ms + PAUSE_MS;
	if (pause_ms > PAUSE_MAX_MS)
		pause_ms = PAUSE_MAX_MS;
	for (size_t i = 0; i < n; i++)
		if (!may_run(ds[i]) || (conflict && ds[i]->state == RELMQ__DELIVERY_JOINING))
			ds[i]->not_before_ms = relmq__now_ms() + relmq__jitter_ms(pause_ms);
}

relmq_code relmq__deferred_follow(
    relmq__deferred *deferred, relmq_delivery **ds, size_t n, size_t *settled, size_t *unheld, relmq__error *err)
{
	int64_t rows = 0, began_ms = relmq__now_ms();
	*settled = 0;
	*unheld = n;

	if (!clear_reasons(ds, n))
		return RELMQ_OK;

	relmq_code code = relmq__deferred_count(deferred, ds[0]->consumer, 1, &rows, err);
	deferred->saw_no_lists = code == RELMQ_OK && rows == 0;
	if (code != RELMQ_OK || rows == 0) /* usually no key is held, and one short query shows that */
		return code;

	code = follow(deferred, ds, n, err);
	bool conflict = code == RELMQ_EDB && deferred->db->class == RELMQ__DB_RETRY_TX;

	if (code == RELMQ_OK)
		*settled = to_front(ds, n, is_settled);
	*unheld = code == RELMQ_OK ? to_front(ds + *settled, n - *settled, may_run) : 0;

	deferred->cost_ms = relmq__now_ms() - began_ms + deferred->cost_ms / (*settled + *unheld > 0 ? 2 : 1);
	back_off(deferred, ds, n, conflict);

	for (size_t i = 0; i < n && code != RELMQ_OK; i++)
		if (ds[i]->state == RELMQ__DELIVERY_JOINING || ds[i]->state == RELMQ__DELIVERY_REJECT)
			relmq__delivery_move(ds[i], RELMQ__DELIVERY_QUEUED);
	return conflict ? RELMQ_OK : code;
}

/* --- beginning ------------------------------------------------------------------------------- */

relmq_code relmq__deferred_prepare_failed(relmq__deferred *deferred, relmq_delivery *d, relmq__error *err)
{
	if (holds_key(d) && relmq__delivery_order_key(d).len > RELMQ__DEFERRED_NAME_BYTES)
		return relmq__fail(err, RELMQ_ETOOBIG, 0, "it is longer than 255 bytes");
	return relmq__deferred_prepare(deferred, d, err);
}

relmq_code relmq__deferred_has_list(
    relmq__deferred *deferred, const relmq_delivery *d, bool *has_list, relmq__error *err)
{
	amqp_bytes_t key = relmq__delivery_list_key(d);
	int64_t found = 0;
	relmq_code code = relmq__db_number(deferred->db, 0, &found, err,
	    "SELECT 1 FROM message_deferred WHERE consumer = %s:bytes AND business_key = %.*s:bytes LIMIT 1",
	    d->consumer, RELMQ__BYTES(key));
	*has_list = found != 0;
	return code;
}

relmq_code relmq__deferred_write_failed(
    relmq__deferred *deferred, relmq_delivery *d, uint64_t *position, relmq__error *err)
{
	enum { ANY_DELAY_MS = 1 }; /* a row with a delay stores the attempt and its reason */
	amqp_bytes_t id = relmq__delivery_id_bytes(d), key = relmq__delivery_list_key(d);
	int64_t found = 0;

	relmq_code code = insert(deferred, &d, 1, ANY_DELAY_MS, err);
	if (code == RELMQ_OK && !d->deferral.is_other_payload)
		code = relmq__db_number(deferred->db, 0, &found, err,
		    "SELECT position FROM message_deferred WHERE consumer = %s:bytes AND msg_id = %.*s:bytes"
		    " AND business_key = %.*s:bytes AND copies = 0",
		    d->consumer, RELMQ__BYTES(id), RELMQ__BYTES(key));

	*position = (uint64_t) found;
	return code;
}

/* The row gets a due time even if another consumer has just begun a list for the key. The key scheduler then clears
 * that time, and the row waits for its turn. */
relmq_code relmq__deferred_begin(relmq__deferred *deferred, relmq_delivery *d, int64_t delay_ms, relmq__error *err)
{
	relmq__inbox_state state = RELMQ__INBOX_NONE;
	relmq_code code = relmq__deferred_prepare_failed(deferred, d, err);
	if (code == RELMQ_ETOOBIG)
		relmq__deferred_refuse(d, err->text);
	if (code != RELMQ_OK)
		return code == RELMQ_ETOOBIG ? RELMQ_OK : code;

	/* Another copy may have taken effect meanwhile. A row that holds no key can wait for its retry to show that. */
	if (holds_key(d))
		code = relmq__inbox_known(deferred->db, &deferred->sql, &d, 1, &state, err);
	bool duplicate = state == RELMQ__INBOX_DONE && !relmq__conflict_reuses_id(d);
	if (code == RELMQ_OK && !duplicate)
		code = insert(deferred, &d, 1, delay_ms, err);

	if (code == RELMQ_OK)
		relmq__delivery_move(d, duplicate ? RELMQ__DELIVERY_DUPLICATE : RELMQ__DELIVERY_DEFERRED);
	return code;
}
