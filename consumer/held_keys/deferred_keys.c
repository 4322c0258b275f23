/* consumer/held_keys/deferred_keys.c - takes the first rows of due keys, and leases them as key batches. */
#include "consumer/held_keys/deferred_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "db/list.h"
#include "db/times.h"
#include "mq/encode.h"

enum {
	STRIKES_MAX = 3,
	ATTEMPTS_MAX = 1'000'000 /* bounds `attempts`, which an operator may have set to anything */
};

void relmq__deferred_keys_free(relmq__deferred_keys *keys)
{
	relmq__buf_free(&keys->sql);
	relmq__multi_query_free(&keys->multi);
	relmq__buf_free(&keys->named);
	relmq__buf_free(&keys->woken);
}

void relmq__key_batch_free(relmq__key_batch *batch)
{
	for (size_t i = 0; i < batch->count; i++)
		relmq__delivery_free(batch->ds[i]);
	free(batch);
}

typedef struct taking {
	relmq__deferred_keys *keys;
	const relmq__next_due *due;
	int64_t asked_us; /* just before the rows were read */
	relmq__chosen_row *rows;
	size_t count;
} taking;

enum { ROW_INDEX, ROW_KEY, ROW_ID, ROW_ATTEMPTS, ROW_COPIES, ROW_REASON, ROW_PROPS, ROW_HEADERS, ROW_BODY };
enum { ROW_BORN = ROW_BODY + 1, ROW_DUE, ROW_DUE_US, ROW_JUDGED_AGO, ROW_FAILING_AGO, ROW_STRIKES };

#define JUDGED_AGO_US  "GREATEST(" RELMQ__AGE_US("d.judged_at") ", 0)"
#define FAILING_AGO_US "GREATEST(" RELMQ__AGE_US("d.failing_since") ", 0)"
#define ROW_COLUMNS                                                             \
	"SELECT j.n, d.business_key, d.msg_id, d.attempts, d.copies, d.reason," \
	" d.properties, d.headers, d.payload,"                                  \
	" " RELMQ__BORN_US("d.created_at") ", " RELMQ__MAY_BE_TAKEN ", " RELMQ__EPOCH_US("d.next_attempt_at")
#define HISTORY_COLUMNS ", " JUDGED_AGO_US ", " FAILING_AGO_US ", d.strikes"

static amqp_bytes_t column(MYSQL_ROW row, const unsigned long *len, int i)
{
	return (amqp_bytes_t){ row[i] != NULL ? len[i] : 0, row[i] };
}

/* Rejects a message whose properties or headers are damaged in its row. It is parked with its id, key and body. */
static bool reject_damaged(relmq_delivery *d, amqp_bytes_t id, amqp_bytes_t key)
{
	amqp_table_entry_t entry = { .key = amqp_cstring_bytes("x-relmq-key") };
	entry.value.kind = AMQP_FIELD_KIND_UTF8;
	entry.value.value.bytes = key;
	amqp_basic_properties_t props = { ._flags = AMQP_BASIC_MESSAGE_ID_FLAG | AMQP_BASIC_HEADERS_FLAG,
		.message_id = id,
		.headers = { 1, &entry } };

	relmq_delivery_reason(d, "message_deferred held its properties or headers damaged");
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	return relmq__msg_set_props(d->msg, &props);
}

/* A row without a failure history waits too if a failed probe has deferred it: see waits_before_us. Any answer lets it
 * run. */
static relmq__failure_history read_history(const taking *t, MYSQL_ROW row, int64_t due_us)
{
	relmq__failure_history history = { .waits = due_us != 0 && due_us < t->due->waits_before_us,
		.judged_us = RELMQ__NEVER };

	if (row[ROW_JUDGED_AGO] != NULL) {
		history.waits = true;
		history.judged_us = t->asked_us - relmq__field_number(row[ROW_JUDGED_AGO]);
		history.has_failed = row[ROW_STRIKES] != NULL;
		history.strikes = (unsigned) relmq__min(relmq__field_number(row[ROW_STRIKES]), STRIKES_MAX);
	}

	if (row[ROW_FAILING_AGO] != NULL)
		history.failing_us = (t->asked_us - relmq__field_number(row[ROW_FAILING_AGO])) | 1; /* never 0 */
	return history;
}

static relmq_delivery *read_row(const taking *t, const relmq__chosen_row *c, MYSQL_ROW row, const unsigned long *len)
{
	relmq__msg *msg = relmq__msg_new();
	relmq_delivery *d = msg != NULL ? relmq__delivery_new(msg) : NULL;
	if (d == NULL)
		return NULL;

	unsigned long attempts = strtoul(row[ROW_ATTEMPTS], NULL, 10);
	amqp_bytes_t body = column(row, len, ROW_BODY);
	d->consumer = t->due->consumer;
	d->row.due_us = relmq__field_number(row[ROW_DUE_US]);
	d->history = read_history(t, row, d->row.due_us);

	d->row.position = c->position;
	d->row.born_us = strtoull(row[ROW_BORN], NULL, 10);
	d->may_crash = c->may_crash;
	d->row.copies = strtoull(row[ROW_COPIES], NULL, 10);
	d->attempt = 1 + (unsigned) relmq__min(attempts, ATTEMPTS_MAX);
	if (row[ROW_REASON] != NULL)
		relmq_delivery_reason(d, "%s", row[ROW_REASON]);

	bool ok = relmq__msg_set_body(msg, body.bytes, body.len);
	if (ok && !relmq__props_decode(msg, column(row, len, ROW_PROPS), column(row, len, ROW_HEADERS)))
		ok = reject_damaged(d, column(row, len, ROW_ID), column(row, len, ROW_KEY));
	if (!ok) {
		relmq__delivery_free(d);
		return NULL;
	}
	return d;
}

/* Makes a delivery of each chosen row that no other session has locked or deleted. Checks each list's first row again:
 * if the due row was a later one, another process may have leased the first row since it was chosen. */
static relmq_code lock_and_read(taking *t, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	if (t->count == 0)
		return RELMQ_OK;

	for (size_t i = 0; i < t->count; i++)
		relmq__deferred_keys_name(t->keys, t->rows[i].position, i);
	t->asked_us = relmq__now_us();

	relmq_code code = relmq__deferred_keys_lock(t->keys, ROW_COLUMNS HISTORY_COLUMNS " FROM", &res, err);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		relmq__chosen_row *c = &t->rows[strtoul(row[ROW_INDEX], NULL, 10) % t->count];
		/* The due time is read again under the lock: another process may have leased the key meanwhile. */
		if (c->first && row[ROW_DUE][0] != '1')
			continue;
		c->d = read_row(t, c, row, mysql_fetch_lengths(res));
		code = c->d != NULL ? RELMQ_OK : relmq__fail_nomem(err);
	}
	return code;
}

/* Makes a key batch of each key's rows, up to the first row that could not be read, and leases each key batch. */
static relmq_code lease(taking *t, struct relmq__key_batch_list *out, relmq__error *err)
{
	relmq__buf how = { 0 };
	int64_t now_ms = relmq__now_ms(), until_ms = relmq__deferred_keys_set_lease(t->keys, now_ms, &how);

	for (size_t i = 0, end; i < t->count; i = end) {
		for (end = i + 1; end < t->count && !t->rows[end].first;)
			end++;
		if (t->rows[i].d == NULL)
			continue;

		relmq__key_batch *batch = calloc(1, sizeof(*batch) + (end - i) * sizeof(relmq_delivery *));
		if (batch == NULL) {
			relmq__buf_free(&how);
			return relmq__fail_nomem(err);
		}
		TAILQ_INSERT_TAIL(out, batch, link);

		batch->taken_ms = now_ms;
		batch->leased_until_ms = until_ms;
		batch->waits = t->rows[i].d->history.waits;
		batch->list_len = relmq__min(t->rows[i].list.len, sizeof(batch->list));
		memcpy(batch->list, t->rows[i].list.bytes, batch->list_len);

		relmq__deferred_keys_name(t->keys, t->rows[i].position, 0);
		for (relmq__chosen_row *c = t->rows + i; c < t->rows + end && c->d != NULL; c++) {
			c->d->row.key_batch = batch;
			batch->ds[batch->count++] = c->d;
			c->d = NULL;
		}
	}

	relmq__buf_adds(&how, ", d.starts = d.starts + 1");
	relmq__deferred_keys_write(t->keys, "UPDATE", relmq__buf_text(&how));
	relmq__buf_free(&how);
	return RELMQ_OK;
}

relmq_code relmq__deferred_keys_take(relmq__deferred_keys *keys, relmq__next_due *due, const relmq__take *bounds,
    struct relmq__key_batch_list *out, relmq__error *err)
{
	taking t = { .keys = keys, .due = due, .rows = calloc(bounds->rows, sizeof(*t.rows)) };
	if (t.rows == NULL)
		return relmq__fail_nomem(err);

	relmq__multi_query_begin(&keys->multi);
	relmq_code code = relmq__deferred_keys_choose(keys, due, bounds, t.rows, &t.count, err);
	if (code == RELMQ_OK)
		code = lock_and_read(&t, err);
	if (code == RELMQ_OK)
		code = lease(&t, out, err);
	code = relmq__deferred_keys_commit(keys, code, err);

	if (code == RELMQ_OK)
		RELMQ_FAIL_POINT("consumer.taken");

	for (size_t i = 0; i < t.count; i++)
		relmq__delivery_free(t.rows[i].d);
	free(t.rows);
	return code;
}
