/* consumer/held_keys/deferred_keys_choose.c - finds the due lists of a take, and chooses their rows. */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "consumer/held_keys/deferred_keys.h"
#include "db/literal.h"
#include "db/times.h"

enum {
	TAKE_BYTES = 8 << 20, /* of payloads in one take; the first row is taken whatever its size */
	PROBE_ROWS = 500,     /* searched for a probe; rows that one statement has appended have the same due time */
	SPARE_ROWS = 100,     /* due rows that are listed beyond those wanted, because some may be locked */
	SCAN_PER_ROOM = 2     /* rows that read_as_one() may read for each row that can be taken */
};

enum { DUE_POSITION, DUE_KEY, DUE_FAILED, DUE_WAITS };
enum { FRONT_POSITION, FRONT_KEY, FRONT_STARTS, FRONT_LENGTH, FRONT_DUE, FRONT_ATTEMPTS, FRONT_IS_OWN };

typedef struct due_row {
	uint64_t position, hash;
	amqp_bytes_t key;
	struct due_row *list; /* the key's earliest due row, which alone uses the members below */
	size_t share;         /* the most rows to take of this key */
	size_t count;         /* of this key's rows in choosing.fronts */
	MYSQL_ROW_OFFSET front;
	uint64_t first_position;
} due_row;

typedef struct choosing {
	relmq__deferred_keys *keys;
	const char *consumer;
	relmq__next_due *next;
	const relmq__take *bounds;
	due_row *due;
	size_t due_count;
	MYSQL_RES *fronts;
	relmq__chosen_row *rows;
	size_t count, bytes;
} choosing;

static bool has_key(const due_row *d, amqp_bytes_t key)
{
	return d->key.len == key.len && memcmp(d->key.bytes, key.bytes, key.len) == 0;
}

static due_row *list_of(const choosing *c, amqp_bytes_t key)
{
	uint64_t hash = relmq__hash(key.bytes, key.len);
	for (due_row *d = c->due; d < c->due + c->due_count; d++)
		if (d->hash == hash && has_key(d, key))
			return d;
	return NULL;
}

static bool takes_waiting(const choosing *c)
{
	return c->bounds->kind == RELMQ__TAKE_OLDEST || c->bounds->kind == RELMQ__TAKE_UNCALLED;
}

/* Appends the condition that the row is for this queue's handler. */
static void add_is_own(const choosing *c)
{
	if (c->next->only_of != NULL)
		relmq__sql_addf(&c->keys->sql, RELMQ__SQL_IS_OWN_ROW("message_deferred"), c->next->only_of);
	else
		relmq__buf_adds(&c->keys->sql, "TRUE");
}

/* An open snapshot keeps deleted entries in the index. So the range begins at the row that the poll has found. */
static void add_due_range(const choosing *c, size_t limit)
{
	relmq__buf *sql = &c->keys->sql;
	relmq__sql_addf(sql,
	    " FROM message_deferred FORCE INDEX (due) WHERE next_attempt_at <= NOW(6) AND consumer = %s:bytes AND ",
	    c->consumer);
	add_is_own(c);
	if (!takes_waiting(c) && c->next->new_us != 0)
		relmq__buf_addf(sql, " AND next_attempt_at >= " RELMQ__TIME_AT("%lld"), (long long) c->next->new_us);
	relmq__buf_addf(
	    sql, " ORDER BY next_attempt_at%s LIMIT %zu", c->bounds->kind == RELMQ__TAKE_NEWEST ? " DESC" : "", limit);
}

static void begin_due_columns(const choosing *c, const char *hint)
{
	relmq__deferred_keys_begin(c->keys, "");
	relmq__buf_addf(&c->keys->sql,
	    "SELECT %s position, business_key, attempts > 0 OR strikes IS NOT NULL OR failing_since IS NOT NULL,"
	    " judged_at IS NOT NULL",
	    hint);
}

static relmq_code lock_range(const choosing *c, size_t most, MYSQL_RES **rows, relmq__error *err)
{
	begin_due_columns(c, RELMQ__ENDS_AT_RANGE);
	add_due_range(c, most);
	relmq__buf_adds(&c->keys->sql, " FOR UPDATE SKIP LOCKED");
	return relmq__deferred_keys_ask(c->keys, rows, err);
}

/* MariaDB ends a range only at a live entry. A locking read would lock each deleted entry up to there, such as the
 * leases that an open snapshot keeps, at fifty times the cost of passing it. So the due rows are listed without locks,
 * and locked by position. The range itself is locked only if all listed rows are locked and more are due. */
static relmq_code lock_listed(const choosing *c, size_t most, MYSQL_RES **rows, relmq__error *err)
{
	MYSQL_RES *more = NULL;
	size_t listed = c->next->arrived > 0 ? c->next->arrived : most + SPARE_ROWS;

	begin_due_columns(c, "");
	relmq__buf_adds(&c->keys->sql, " FROM (SELECT position AS id");
	add_due_range(c, listed);
	relmq__buf_addf(&c->keys->sql,
	    ") j" RELMQ__JOIN_BY_POSITION " WHERE next_attempt_at <= NOW(6) LIMIT %zu FOR UPDATE SKIP LOCKED", most);
	relmq_code code = relmq__deferred_keys_ask(c->keys, rows, err);
	if (code != RELMQ_OK || mysql_num_rows(*rows) > 0 || c->next->arrived > 0)
		return code;

	relmq__deferred_keys_begin(c->keys, "SELECT 1");
	add_due_range(c, 1);
	relmq__buf_addf(&c->keys->sql, " OFFSET %zu", listed);
	code = relmq__deferred_keys_ask(c->keys, &more, err);
	return code == RELMQ_OK && mysql_num_rows(more) > 0 ? lock_range(c, most, rows, err) : code;
}

/* Locks the due rows, and skips those that another session has locked and so works on. A row that has failed before is
 * taken without the later rows of its key, which would mostly be taken in vain. Waiting rows are left out here and not
 * by the server, whose scan would have no bound. */
static relmq_code find_due(choosing *c, size_t most, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	bool seeks_probe = c->bounds->kind == RELMQ__TAKE_NEWEST || c->bounds->kind == RELMQ__TAKE_UNCALLED;
	size_t wanted = seeks_probe ? PROBE_ROWS : most;
	relmq_code code =
	    c->keys->db->is_mariadb ? lock_listed(c, wanted, &res, err) : lock_range(c, wanted, &res, err);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		amqp_bytes_t key = { mysql_fetch_lengths(res)[DUE_KEY], row[DUE_KEY] };
		uint64_t position = strtoull(row[DUE_POSITION], NULL, 10);
		size_t share = row[DUE_FAILED][0] == '0' ? c->bounds->rows / (size_t) mysql_num_rows(res) : 0;

		if (row[DUE_WAITS][0] == '1' && !takes_waiting(c)) {
			if (c->next->waits_before_us == 0)
				c->next->waits_before_us = RELMQ__BEFORE_ALL_ROWS_US;
			continue;
		}
		if (c->bounds->kind == RELMQ__TAKE_UNCALLED && (row[DUE_FAILED][0] != '0' || c->due_count == most))
			continue;
		if (c->due_count == most && position < c->due[most - 1].position) /* only the newest row is wanted */
			continue;

		if (share > c->bounds->per_key)
			share = c->bounds->per_key;
		if (share == 0)
			share = 1;

		if (c->due_count < most)
			c->due_count++;
		due_row *d = &c->due[c->due_count - 1];
		*d = (due_row){
			.position = position, .hash = relmq__hash(key.bytes, key.len), .key = key, .share = share
		};
		d->list = list_of(c, key);
	}

	return code;
}

/* --- the first rows of the due lists, read again now that one row of each is locked --------- */

/* Appends a SELECT of the consumer's rows, which further conditions may follow. */
static void add_fronts_select(const choosing *c)
{
	relmq__buf_adds(&c->keys->sql,
	    "SELECT position, business_key, starts, OCTET_LENGTH(payload), " RELMQ__MAY_BE_TAKEN ", attempts, ");
	add_is_own(c);
	relmq__sql_addf(
	    &c->keys->sql, " FROM message_deferred FORCE INDEX (PRIMARY) WHERE consumer = %s:bytes", c->consumer);
}

static relmq_code read_as_one(choosing *c, size_t most, relmq__error *err)
{
	relmq__buf *sql = &c->keys->sql;
	relmq__deferred_keys_begin(c->keys, "");
	add_fronts_select(c);

	for (const due_row *d = c->due; d < c->due + c->due_count; d++) {
		if (d->list != d)
			continue;
		relmq__buf_adds(sql, d == c->due ? " AND (business_key = " : " OR business_key = ");
		relmq__sql_bytes(sql, d->key.bytes, d->key.len);
		if (d->share == 1)
			relmq__buf_addf(sql, " AND position <= %llu", (unsigned long long) d->position);
	}

	relmq__buf_addf(sql, ") ORDER BY business_key, position LIMIT %zu", most);
	return relmq__deferred_keys_ask(c->keys, &c->fronts, err);
}

static relmq_code read_each(choosing *c, relmq__error *err)
{
	relmq__buf *sql = &c->keys->sql;
	relmq__deferred_keys_begin(c->keys, "");

	for (const due_row *d = c->due; d < c->due + c->due_count; d++) {
		if (d->list != d)
			continue;
		relmq__buf_adds(sql, d == c->due ? "(" : " UNION ALL (");
		add_fronts_select(c);
		relmq__buf_adds(sql, " AND business_key = ");
		relmq__sql_bytes(sql, d->key.bytes, d->key.len);
		relmq__buf_addf(sql, " ORDER BY position LIMIT %zu)", d->share);
	}

	return relmq__deferred_keys_ask(c->keys, &c->fronts, err);
}

/* Reads the first rows of each due list. A LIMIT for each list needs a branch of a UNION, which costs the server as
 * much as thirty rows. So all lists are first read whole, and one by one only if they are too long for that. */
static relmq_code read_fronts(choosing *c, relmq__error *err)
{
	size_t most = SCAN_PER_ROOM * c->bounds->rows;
	relmq_code code = c->due_count > 1 ? read_as_one(c, most, err) : RELMQ_OK;
	if (code == RELMQ_OK && (c->fronts == NULL || mysql_num_rows(c->fronts) == most))
		code = read_each(c, err);

	due_row *d = NULL;
	for (size_t left = code == RELMQ_OK ? mysql_num_rows(c->fronts) : 0; left > 0; left--) {
		MYSQL_ROW_OFFSET at = mysql_row_tell(c->fronts);
		MYSQL_ROW row = mysql_fetch_row(c->fronts);
		amqp_bytes_t key = { mysql_fetch_lengths(c->fronts)[FRONT_KEY], row[FRONT_KEY] };
		if (d == NULL || !has_key(d, key))
			d = list_of(c, key);
		if (d == NULL)
			continue;

		d->count++;
		if (d->count > 1)
			continue;
		d->front = at;
		d->first_position = strtoull(row[FRONT_POSITION], NULL, 10);
	}

	return code;
}

/* --- choosing ------------------------------------------------------------------------------- */

/* Takes a list from its first row on, or not at all. A recorded start of that row gives may_crash to the whole
 * key batch. */
static void choose(choosing *c, const due_row *d)
{
	bool may_crash = false;
	(void) mysql_row_seek(c->fronts, d->front);

	for (size_t i = 0; i < d->count && i < d->share && c->count < c->bounds->rows; i++) {
		MYSQL_ROW row = mysql_fetch_row(c->fronts);
		size_t bytes = strtoul(row[FRONT_LENGTH], NULL, 10);
		if (i == 0 && row[FRONT_DUE][0] != '1')
			return;
		if (row[FRONT_IS_OWN][0] != '1')
			return;
		if (c->count > 0 && c->bytes + bytes > TAKE_BYTES)
			return;

		may_crash = may_crash || strcmp(row[FRONT_STARTS], "0") != 0;
		c->bytes += bytes;
		c->rows[c->count++] = (relmq__chosen_row){ .position = strtoull(row[FRONT_POSITION], NULL, 10),
			.first = i == 0,
			.may_crash = may_crash,
			.list = d->key };

		if (strcmp(row[FRONT_ATTEMPTS], "0") != 0)
			return;
	}
}

/* A row can be due without being the first of its key: it was appended while the list was in flight, an operator
 * changed it, or two consumers began the list at once. Such a row waits for its turn. Its time is cleared only under
 * the lock of the first row, or a transaction that is just removing that row would leave the list without a time. */
static relmq_code clear_misplaced_due_times(choosing *c, relmq__error *err)
{
	MYSQL_RES *locked = NULL;

	for (const due_row *d = c->due; d < c->due + c->due_count; d++)
		if (d->list->count > 0 && d->list->first_position != d->position)
			relmq__deferred_keys_name(c->keys, d->list->first_position, d->position);
	if (c->keys->named.len == 0 && !c->keys->named.failed)
		return RELMQ_OK;

	relmq_code code = relmq__deferred_keys_lock(c->keys, "SELECT j.n FROM", &locked, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(locked)) != NULL;)
		relmq__deferred_keys_name(c->keys, strtoull(row[0], NULL, 10), 0);
	relmq__deferred_keys_write(c->keys, "UPDATE", " SET d.next_attempt_at = NULL");
	return code;
}

static relmq_code choose_among_due(choosing *c, relmq__error *err)
{
	relmq_code code = read_fronts(c, err);
	for (const due_row *d = c->due; code == RELMQ_OK && d < c->due + c->due_count; d++)
		if (d->count > 0)
			choose(c, d);
	RELMQ_FAIL_POINT("consumer.chosen");
	return code == RELMQ_OK ? clear_misplaced_due_times(c, err) : code;
}

relmq_code relmq__deferred_keys_choose(relmq__deferred_keys *keys, relmq__next_due *due, const relmq__take *bounds,
    relmq__chosen_row *rows, size_t *count, relmq__error *err)
{
	size_t max_keys = relmq__min(bounds->rows, bounds->keys);
	choosing c = { .keys = keys, .consumer = due->consumer, .next = due, .bounds = bounds, .rows = rows };
	c.due = calloc(max_keys, sizeof(*c.due));
	relmq_code code = c.due != NULL ? find_due(&c, max_keys, err) : relmq__fail_nomem(err);

	if (code == RELMQ_OK && c.due_count > 0)
		code = choose_among_due(&c, err);

	free(c.due);
	*count = c.count;
	return code;
}
