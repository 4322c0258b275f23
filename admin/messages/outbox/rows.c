/* admin/messages/outbox/rows.c - finds the rows that a person asks for, by a filter or by name. */
#include <stdio.h>
#include <stdlib.h>

#include "admin/messages/outbox/outbox.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/minmax.h"
#include "db/list.h"
#include "db/literal.h"

enum {
	PAGE_ROWS = 500, /* rows read by one statement */
	DEPTH_MIN = 25,  /* ids read from each index range at first; doubles up to DEPTH_MAX */
	DEPTH_MAX = 400,
	SHARDS = RELMQ__SHARDS,
	RANGES_MAX = SHARDS * RELMQ__OUTBOX_STATES
};

const char *const relmq__outbox_states[RELMQ__OUTBOX_STATES] = { "pending", "sent", "failed", "abandoned",
	"scheduled" };

const char *relmq__outbox_state_of(const char *status)
{
	return relmq__outbox_states[strtoul(status, NULL, 10) % RELMQ__OUTBOX_STATES];
}

/* --- by filter ---------------------------------------------------------------------- */

typedef struct walk { /* a walk in ascending id order */
	const relmq__outbox_filter *filter;
	const char *columns;
	uint64_t after; /* all ids up to here were seen */
	size_t depth;
	bool more, enough;
	uint64_t *ids; /* the ids whose rows are read next */
	size_t count;
	relmq__buf *sql;
} walk;

static bool by_hash(const relmq__outbox_filter *f)
{
	return f->key != NULL && f->key[0] != '\0'; /* a row without a key has the key_hash of its msg_id */
}

/* The lowest ids of one state in one shard, from the covering index alone. */
static void add_range(const walk *w, unsigned state, int shard, int number)
{
	const relmq__outbox_filter *f = w->filter;
	relmq__buf *sql = w->sql;

	relmq__buf_addf(sql, "%s(SELECT id, %d FROM message_outbox FORCE INDEX (ready) WHERE status = %u AND shard = ",
	    number > 0 ? " UNION ALL " : "", number, state);
	if (by_hash(f))
		relmq__sql_addf(sql, "CRC32(%s:bytes) MOD %d AND key_hash = CRC32(%s:bytes)", f->key, SHARDS, f->key);
	else
		relmq__buf_addf(sql, "%d", shard);

	relmq__buf_addf(sql, " AND id > %llu", (unsigned long long) w->after);
	if (f->up_to != 0)
		relmq__buf_addf(sql, " AND id <= %llu", (unsigned long long) f->up_to);
	relmq__buf_addf(sql, " ORDER BY id LIMIT %zu)", w->depth);
}

static void build_ranges(const walk *w)
{
	int number = 0;
	relmq__buf_reset(w->sql);
	for (unsigned state = 0; state < RELMQ__OUTBOX_STATES; state++)
		for (int shard = 0; shard < (by_hash(w->filter) ? 1 : SHARDS); shard++)
			if ((w->filter->states & 1U << state) != 0)
				add_range(w, state, shard, number++);
}

int relmq__outbox_compare_ids(const void *a, const void *b)
{
	const uint64_t *x = a;
	const uint64_t *y = b;
	return *x < *y ? -1 : *x > *y;
}

/* Drops the ids that may have gaps before them. An index range that reached its LIMIT may have more ids, so the list is
 * complete only up to the lowest end of such a range. */
static void keep_known(walk *w, const size_t *read, const uint64_t *last)
{
	uint64_t end = UINT64_MAX;
	size_t kept = 0;

	for (int i = 0; i < RANGES_MAX; i++)
		if (read[i] == w->depth && last[i] < end)
			end = last[i];

	for (size_t i = 0; i < w->count; i++)
		if (w->ids[i] <= end)
			w->ids[kept++] = w->ids[i];
	w->count = kept;

	w->more = end != UINT64_MAX;
	w->after = end;
	if (kept > 0)
		qsort(w->ids, kept, sizeof(w->ids[0]), relmq__outbox_compare_ids);
}

static relmq_code read_ids(walk *w, relmq__db *db, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	size_t read[RANGES_MAX] = { 0 };
	uint64_t last[RANGES_MAX] = { 0 };

	build_ranges(w);
	w->count = 0;

	relmq_code code = relmq__db_ask(db, w->sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		unsigned long range = strtoul(row[1], NULL, 10) % RANGES_MAX;
		uint64_t id = strtoull(row[0], NULL, 10);
		read[range]++;
		last[range] = relmq__max(id, last[range]);
		if (w->count < (size_t) RANGES_MAX * DEPTH_MAX)
			w->ids[w->count++] = id;
	}
	mysql_free_result(res);

	if (code == RELMQ_OK)
		keep_known(w, read, last);
	return code;
}

static void add_equal(relmq__buf *sql, const char *column, const char *value)
{
	if (value != NULL)
		relmq__sql_addf(sql, " AND o.%s = %s:bytes", column, value);
}

static void build_rows(const walk *w, size_t from, size_t n)
{
	relmq__buf_reset(w->sql);
	relmq__buf_addf(w->sql, "SELECT %s", w->columns);
	relmq__list_begin(w->sql, " FROM");
	for (size_t i = from; i < from + n; i++)
		relmq__list_number(w->sql, w->ids[i]);
	relmq__list_end(w->sql, RELMQ__LIST_ID, RELMQ__JOIN_BY_ID("message_outbox", "o"));

	relmq__outbox_add_states(w->sql, w->filter->states);
	add_equal(w->sql, "business_key", w->filter->key);
	add_equal(w->sql, "msg_id", w->filter->msg_id);
	add_equal(w->sql, "exchange", w->filter->exchange);
	add_equal(w->sql, "routing_key", w->filter->routing_key);
	relmq__buf_adds(w->sql, " ORDER BY o.id");
}

/* Reads the rows of `n` ids, and calls `fn` for each row that still passes the filter. */
static relmq_code read_rows(
    walk *w, relmq__db *db, size_t from, size_t n, relmq__outbox_row_fn fn, void *arg, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	build_rows(w, from, n);
	relmq_code code = relmq__db_ask(db, w->sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && !w->enough && (row = mysql_fetch_row(res)) != NULL;)
		w->enough = !fn(arg, row, mysql_fetch_lengths(res));
	mysql_free_result(res);
	return code;
}

relmq_code relmq__outbox_each(relmq__db *db, const relmq__outbox_filter *filter, const char *columns,
    relmq__outbox_row_fn fn, void *arg, relmq__error *err)
{
	relmq__buf sql = { 0 };
	walk w = { .filter = filter, .columns = columns, .sql = &sql, .depth = DEPTH_MIN };
	relmq_code code = RELMQ_OK;

	w.ids = malloc(sizeof(w.ids[0]) * RANGES_MAX * DEPTH_MAX);
	if (w.ids == NULL)
		return relmq__fail_nomem(err);

	do {
		code = read_ids(&w, db, err);
		for (size_t at = 0; code == RELMQ_OK && !w.enough && at < w.count; at += PAGE_ROWS) {
			size_t left = w.count - at;
			code = read_rows(&w, db, at, relmq__min(left, PAGE_ROWS), fn, arg, err);
		}
		w.depth = relmq__min(w.depth * 2, DEPTH_MAX);
	} while (code == RELMQ_OK && w.more && !w.enough);

	free(w.ids);
	relmq__buf_free(&sql);
	return code;
}

/* --- by name ------------------------------------------------------------------------ */

relmq_code relmq__outbox_named(
    relmq__db *db, const relmq__outbox_ref *ref, const char *columns, int limit, MYSQL_RES **out, relmq__error *err)
{
	if (ref->msg_id != NULL)
		return relmq__db_askf(db, out, err,
		    "SELECT %s FROM message_outbox o WHERE o.msg_id = %s:bytes ORDER BY o.id LIMIT %d", columns,
		    ref->msg_id, limit);
	return relmq__db_askf(
	    db, out, err, "SELECT %s FROM message_outbox o WHERE o.id = %llu", columns, (unsigned long long) ref->id);
}

void relmq__outbox_name(const relmq__outbox_ref *ref, char *out, size_t size)
{
	if (ref->msg_id != NULL)
		(void) relmq__fit_text(out, size, "row with msg_id %s", ref->msg_id);
	else
		(void) snprintf(out, size, "row %llu", (unsigned long long) ref->id);
}
