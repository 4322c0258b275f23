/* admin/outbox/change.c - `relmq outbox retry` and `skip`.
 *
 * A relay may have the same row in flight. So each change is one statement that names the old state, and a relay
 * records a refusal only if the row is still as the relay read it.
 *
 * retry makes a FAILED row due now and resets its attempts. The refusal of an attempt in flight then finds another
 * count and changes nothing, so the row is tried again at once.
 *
 * retry makes an ABANDONED row PENDING, not FAILED, because the scan relies on at most one FAILED row for each key.
 * The row is sent in id order among the rows of its key.
 *
 * skip makes a FAILED row ABANDONED. A later refusal finds another state and changes nothing. The key continues when
 * the attempt in flight has ended.
 *
 * A later confirm clears the row after any of these changes, because the broker has the message. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "admin/outbox/outbox.h"
#include "base/error.h"
#include "db/list.h"
#include "outbox/status.h"
#include "program/program.h"
#include "program/table.h"

enum { DEADLOCK = 1213, TRIES = 5, CHUNK_ROWS = 500, SAY_ROWS = 100, STATES = RELMQ__OUTBOX_STATES };

typedef struct change {
	const char *to;  /* what becomes of the row, for a person                   */
	const char *set; /* NULL: a row of this state is not changed, and `to` says why */
} change;

typedef struct verb {
	const char *name;
	change from[STATES];
} verb;

static const verb retry = { "retry",
	{
	    [RELMQ__PENDING] = { "is pending: it is sent without a retry, when its turn comes", NULL },
	    [RELMQ__SENT] = { "is already sent", NULL },
	    [RELMQ__FAILED] = { "failed -> due now", "o.retry_count = 0, o.next_retry_at = NOW(6)" },
	    [RELMQ__ABANDONED] = { "abandoned -> pending", "o.status = 0, o.retry_count = 0, o.next_retry_at = NULL" },
	    [RELMQ__SCHEDULED] = { "is scheduled: it is sent when its time has come", NULL },
	} };

static const verb skip = { "skip",
	{
	    [RELMQ__PENDING] = { "is pending, not failed: only failed rows are skipped", NULL },
	    [RELMQ__SENT] = { "is already sent", NULL },
	    [RELMQ__FAILED] = { "failed -> abandoned",
	        "o.status = 3, o.next_retry_at = NULL, o.last_error ="
	        " LEFT(CONCAT('skipped by a person; ', COALESCE(o.last_error, '')), 1024)" },
	    [RELMQ__ABANDONED] = { "is already abandoned", NULL },
	    [RELMQ__SCHEDULED] = { "is scheduled, not failed: only failed rows are skipped", NULL },
	} };

relmq_code relmq__outbox_update(relmq__db *db, const char *sql, uint64_t *changed, relmq_error *err)
{
	relmq_code code;
	unsigned tries = 0;
	do
		code = relmq__db_exec(db, sql, strlen(sql), changed, err);
	while (relmq__db_again(db, code, &tries, TRIES) && err->native == DEADLOCK); /* a lock wait is told at once */
	return code;
}

/* --- one row -------------------------------------------------------------------------- */

static int fail_row(uint64_t id, const char *text)
{
	return relmq__program_fail("row %llu %s", (unsigned long long) id, text);
}

static relmq_code read_state(relmq__db *db, uint64_t id, int64_t *state, relmq_error *err)
{
	char sql[96];
	(void) snprintf(sql, sizeof(sql), "SELECT status FROM message_outbox WHERE id = %llu", (unsigned long long) id);
	return relmq__db_number(db, sql, -1, state, err);
}

typedef struct job {
	relmq__db *db;
	const verb *verb;
} job;

/* Reads the state, and changes the row if it still has that state. Otherwise starts again. */
static int change_row(void *arg, uint64_t id)
{
	const job *j = arg;
	relmq__db *db = j->db;
	const verb *v = j->verb;
	relmq_error err = RELMQ_ERROR_INIT;
	char sql[320];
	for (int i = 0; i < TRIES; i++) {
		int64_t state;
		uint64_t changed = 0;
		if (read_state(db, id, &state, &err) != RELMQ_OK)
			return relmq__program_fail("outbox %s: %s", v->name, err.text);
		if (state < 0 || state >= STATES)
			return fail_row(id, "is gone: it was sent and deleted, or never was");
		const change *c = &v->from[state];
		if (c->set == NULL)
			return fail_row(id, c->to);
		(void) snprintf(sql, sizeof(sql), "UPDATE message_outbox o SET %s WHERE o.id = %llu AND o.status = %d",
		    c->set, (unsigned long long) id, (int) state);
		if (relmq__outbox_update(db, sql, &changed, &err) != RELMQ_OK)
			return relmq__program_fail(
			    "outbox %s: row %llu was not changed: %s", v->name, (unsigned long long) id, err.text);
		if (changed == 1) {
			(void) printf("row %llu: %s\n", (unsigned long long) id, c->to);
			return RELMQ__EXIT_OK;
		}
	}
	return fail_row(id, "keeps changing under relays at work and was not changed: try again");
}

static void add_id(relmq__buf *ids, uint64_t id)
{
	relmq__buf_add(ids, &id, sizeof(id));
}

/* Appends the ids of the rows that `ref` names. */
static int find_ids(relmq__db *db, const char *command, const relmq__outbox_ref *ref, relmq__buf *ids)
{
	char name[300];
	relmq_error err = RELMQ_ERROR_INIT;
	MYSQL_RES *res = NULL;
	int status = RELMQ__EXIT_OK;
	if (ref->msg_id == NULL) {
		add_id(ids, ref->id);
		return status;
	}
	relmq__outbox_name(ref, name, sizeof(name));
	if (relmq__outbox_named(db, ref, "o.id", RELMQ__OUTBOX_IDS_MAX + 1, &res, &err) != RELMQ_OK)
		return relmq__program_fail("outbox %s: %s", command, err.text);
	if (mysql_num_rows(res) == 0)
		status = relmq__program_fail("no %s: it was sent and deleted, or never was", name);
	else if (mysql_num_rows(res) > RELMQ__OUTBOX_IDS_MAX)
		status = relmq__program_fail(
		    "more than %d rows have msg_id %s: name them by row id", RELMQ__OUTBOX_IDS_MAX, ref->msg_id);
	else
		for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;)
			add_id(ids, strtoull(row[0], NULL, 10));
	mysql_free_result(res);
	return status;
}

static int by_value(const void *a, const void *b)
{
	const uint64_t *x = a;
	const uint64_t *y = b;
	return *x < *y ? -1 : *x > *y;
}

int relmq__outbox_each_named(
    relmq__db *db, const char *command, const relmq__outbox_request *r, int (*fn)(void *arg, uint64_t id), void *arg)
{
	relmq__buf ids = { 0 };
	int status = RELMQ__EXIT_OK; /* becomes 1 if any row fails */
	for (int i = 0; i < r->ref_count; i++)
		status |= find_ids(db, command, &r->refs[i], &ids);
	size_t count = ids.len / sizeof(uint64_t);
	if (ids.failed) {
		status = relmq__program_fail("outbox %s: out of memory", command);
		count = 0;
	}
	if (count > 1)
		qsort(ids.data, count, sizeof(uint64_t), by_value);
	uint64_t last = 0; /* no row has the id 0 */
	for (size_t i = 0; i < count; i++) {
		uint64_t id;
		memcpy(&id, ids.data + i * sizeof(id), sizeof(id));
		if (id != last)
			status |= fn(arg, id);
		last = id;
	}
	relmq__buf_free(&ids);
	return status;
}

static int change_refs(relmq__db *db, const verb *v, const relmq__outbox_request *r)
{
	return relmq__outbox_each_named(db, v->name, r, change_row, &(job){ db, v });
}

/* --- all rows --------------------------------------------------------------------------- */

typedef struct chunk { /* ids of one state */
	relmq__buf ids;
	size_t count;
} chunk;

typedef struct walk {
	relmq__db *db;
	const relmq__outbox_request *request;
	chunk chunks[STATES];
	int64_t found, changed;
	relmq_code code;
	relmq_error *err;
} walk;

static relmq_code flush(walk *s, int state)
{
	chunk *c = &s->chunks[state];
	relmq__buf sql = { 0 };
	uint64_t changed = 0;
	relmq_code code;
	if (c->count == 0)
		return RELMQ_OK;
	relmq__list_join(&sql, "UPDATE", &c->ids, RELMQ__LIST_ID, RELMQ__JOIN_BY_ID("message_outbox", "o"));
	relmq__buf_addf(&sql, " AND o.status = %d SET %s", state, retry.from[state].set);
	if (sql.failed)
		code = relmq__fail_nomem(s->err);
	else
		code = relmq__outbox_update(s->db, sql.data, &changed, s->err);
	if (code == RELMQ_OK)
		s->changed += (int64_t) changed;
	relmq__buf_free(&sql);
	relmq__buf_reset(&c->ids);
	c->count = 0;
	return code;
}

static void say_row(const walk *s, MYSQL_ROW row, const unsigned long *lengths, int state)
{
	static const relmq__table_column layout[] = { { "", .whole = true }, { "", 8, .whole = true },
		{ "", .width = 36 }, { "", .whole = true }, { 0 } };
	relmq__table t = { stdout, .columns = layout };
	if (s->found == SAY_ROWS)
		(void) printf("...\n");
	if (s->found >= SAY_ROWS)
		return;
	relmq__table_text(&t, "would retry");
	relmq__table_text(&t, row[0]);
	relmq__table_bytes(&t, row[1], lengths[1]);
	relmq__table_text(&t, retry.from[state].to);
}

static bool walk_one(void *arg, MYSQL_ROW row, const unsigned long *lengths)
{
	walk *s = arg;
	int state = (int) strtol(row[2], NULL, 10);
	chunk *c = &s->chunks[state];
	if (!s->request->yes)
		say_row(s, row, lengths, state);
	s->found++;
	if (s->request->yes) {
		relmq__list_number(&c->ids, strtoull(row[0], NULL, 10));
		if (++c->count == CHUNK_ROWS)
			s->code = flush(s, state);
	}
	return s->code == RELMQ_OK && (s->request->limit == 0 || s->found < s->request->limit);
}

static void say_sum(const walk *s)
{
	if (!s->request->yes)
		(void) printf(
		    "%" PRId64 " row(s) would be retried%s\n", s->found, s->found > 0 ? "; add --yes to do it" : "");
	else if (s->changed == s->found)
		(void) printf("%" PRId64 " row(s) retried\n", s->changed);
	else
		(void) printf("%" PRId64 " of %" PRId64 " row(s) retried; the others had changed "
		              "meanwhile\n",
		    s->changed, s->found);
}

/* Bounded by the rows that are there at the start: what fails again is not retried again. */
static int retry_all(relmq__db *db, const relmq__outbox_request *r)
{
	relmq_error err = RELMQ_ERROR_INIT;
	walk s = { .db = db, .request = r, .code = RELMQ_OK, .err = &err };
	relmq__outbox_filter filter = r->filter;
	int64_t last = 0;
	if (filter.states == 0)
		filter.states = 1U << RELMQ__FAILED | 1U << RELMQ__ABANDONED;
	relmq_code code = relmq__db_number(db, "SELECT MAX(id) FROM message_outbox", 0, &last, &err);
	filter.up_to = (uint64_t) last;
	if (code == RELMQ_OK && last > 0)
		code = relmq__outbox_each(db, &filter, "o.id, o.msg_id, o.status", walk_one, &s, &err);
	if (code == RELMQ_OK)
		code = s.code;
	for (int i = 0; i < STATES; i++) {
		if (code == RELMQ_OK)
			code = flush(&s, i);
		relmq__buf_free(&s.chunks[i].ids);
	}
	if (code == RELMQ_OK || s.changed > 0)
		say_sum(&s);
	return code == RELMQ_OK ? RELMQ__EXIT_OK : relmq__program_fail("outbox retry: %s", err.text);
}

int relmq__outbox_retry(relmq__db *db, const relmq__outbox_request *r)
{
	return r->all ? retry_all(db, r) : change_refs(db, &retry, r);
}

int relmq__outbox_skip(relmq__db *db, const relmq__outbox_request *r)
{
	return change_refs(db, &skip, r);
}
