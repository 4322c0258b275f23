/* admin/develop/trying/finished.c - reads ranges of the index on a consumer's times, in message_inbox or
 * message_failure. */
#include "admin/develop/trying/finished.h"

#include <stdlib.h>
#include <string.h>

#include "admin/lookup/state.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "base/idset.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "db/times.h"
#include "records/losses/loss.h"
#include "records/message/successes.h"

enum {
	OVERLAP_US = 500000,   /* looks overlap by this much, for a statement that runs during one */
	AGAIN_US = 15'000'000, /* each range is read again after this time, which exceeds a worker's lock wait */
	OPEN_MAX = 1000
};
enum { ID, AT, STATE, ATTEMPT, KEY, REASON };

typedef relmq__finished_source source;

typedef struct row_key {
	uint64_t hash;
	int64_t at_us;
} row_key;

typedef struct look {
	source *source;
	relmq__db *db;
	int64_t now_us;
	relmq__idset found; /* the hashes of source->found */
	relmq__error *err;
} look;

static int64_t again_us(void)
{
	return RELMQ_FAIL_NUMBER("tail.again_us", AGAIN_US);
}

static const char *time_column(const source *s)
{
	return s->failures ? "failed_at" : "processed_at";
}

static row_key key_of(MYSQL_RES *res, MYSQL_ROW row)
{
	int64_t at_us = strtoll(row[AT], NULL, 10);
	return (row_key){ relmq__hash(row[ID], mysql_fetch_lengths(res)[ID]) * 31 + (uint64_t) at_us, at_us };
}

/* --- statements ------------------------------------------------------------------------------ */

static void add_from(relmq__buf *sql, const source *s)
{
	relmq__sql_addf(sql, " FROM %s WHERE consumer = %s:bytes",
	    s->failures ? "message_failure FORCE INDEX (failed_at)" : "message_inbox IGNORE INDEX (PRIMARY)",
	    s->consumer);
}

static void add_range(relmq__buf *sql, const source *s, const char *before, int64_t from_us, int64_t to_us)
{
	relmq__buf_addf(sql, "%s%s BETWEEN " RELMQ__MOMENT " AND " RELMQ__MOMENT, before, time_column(s),
	    (long long) from_us, (long long) to_us);
}

static relmq_code read_rows(const look *l, const char *isolation, MYSQL_RES **out)
{
	const source *s = l->source;
	const int64_t *open = (const int64_t *) (const void *) s->open.data;

	relmq__buf sql = { 0 };
	relmq__buf_addf(&sql, "SELECT msg_id, " RELMQ__EPOCH_US("%s"), time_column(s));
	if (s->failures) {
		relmq__buf_adds(&sql, ", ");
		relmq__state_in_failure(&sql, "FALSE");
		relmq__buf_adds(&sql, ", attempt, business_key, reason");
	}
	add_from(&sql, s);
	add_range(&sql, s, " AND (", relmq__max(s->floor_us, s->looked_us - OVERLAP_US), l->now_us);
	if (l->now_us - again_us() >= s->floor_us)
		add_range(&sql, s, " OR ", relmq__max(s->floor_us, s->looked_us - again_us()), l->now_us - again_us());
	for (size_t i = 0; i < s->open.len / sizeof(*open); i++)
		add_range(&sql, s, " OR ", open[i], open[i]);
	relmq__buf_adds(&sql, ")");

	if (!s->failures)
		relmq__buf_adds(&sql, " AND " RELMQ__SQL_SUCCEEDED);
	if (!s->failures && s->marks_duplicates)
		relmq__buf_adds(&sql, " AND " RELMQ__SQL_NOT_DUPLICATE);
	relmq__buf_addf(&sql, " ORDER BY %s DESC LIMIT %d", time_column(s), RELMQ__FINISHED_MAX);

	relmq_code code = relmq__db_runf(l->db, NULL, l->err, "SET SESSION TRANSACTION ISOLATION LEVEL %s", isolation);
	if (code == RELMQ_OK)
		code = relmq__db_ask(l->db, &sql, out, l->err);

	relmq__buf_free(&sql);
	return code;
}

/* Counts the rows up to `to_us` that no look has reported. Counting reads only the index. */
static relmq_code count_skipped(const look *l, int64_t to_us, int64_t *skipped)
{
	const source *s = l->source;
	const row_key *found = (const row_key *) (const void *) s->found.data;
	int64_t from_us = relmq__max(s->floor_us, s->looked_us - OVERLAP_US);
	from_us = relmq__min(to_us, from_us); /* the rows of a slow statement are older than the last look */

	relmq__buf sql = { 0 };
	relmq__buf_adds(&sql, "SELECT COUNT(*)");
	add_from(&sql, s);
	add_range(&sql, s, " AND ", from_us, to_us);
	relmq_code code = relmq__db_number(l->db, 0, skipped, l->err, "%s", relmq__buf_text(&sql));

	for (size_t i = 0; i < s->found.len / sizeof(*found); i++)
		*skipped -= found[i].at_us >= from_us && found[i].at_us <= to_us;

	relmq__buf_free(&sql);
	return code;
}

/* --- rows ------------------------------------------------------------------------------------ */

/* The outcome that the failure had, from the state of its message, which may have moved on since. */
static const char *outcome_of(relmq__message_state state)
{
	switch (state) {
	case RELMQ__IS_PARKED:
	case RELMQ__IS_REPLAYED:
	case RELMQ__IS_DROPPED:
		return "parked";
	case RELMQ__IS_ANSWERED:
		return "failed";
	default:
		return "retry";
	}
}

static void report(const source *s, MYSQL_ROW row, const unsigned long *lengths, int64_t at_us, relmq__buf *out)
{
	relmq__finished f = { at_us, s->queue, "done", .id_len = lengths[ID] };
	relmq__buf texts = { 0 };

	relmq__buf_add(&texts, row[ID], lengths[ID] + 1);
	if (s->failures) {
		relmq__buf_add(&texts, row[KEY], lengths[KEY] + 1);
		relmq__buf_add(&texts, row[REASON], lengths[REASON] + 1);
	}

	if (s->failures && !texts.failed) {
		f.outcome = outcome_of((relmq__message_state) relmq__field_number(row[STATE]));
		f.attempt = strtoll(row[ATTEMPT], NULL, 10);
		f.key = texts.data + f.id_len + 1;
		f.key_len = lengths[KEY];
		f.reason = f.key + f.key_len + 1;
	}
	f.id = texts.data;

	out->failed = out->failed || texts.failed;
	relmq__buf_add(out, &f, sizeof(f));
	if (out->failed)
		relmq__buf_free(&texts);
}

static void report_new(look *l, MYSQL_RES *committed, relmq__buf *out)
{
	for (MYSQL_ROW row; (row = mysql_fetch_row(committed)) != NULL;) {
		row_key key = key_of(committed, row);
		if (relmq__idset_has(&l->found, key.hash))
			continue;

		out->failed = out->failed || !relmq__idset_add(&l->found, key.hash);
		relmq__buf_add(&l->source->found, &key, sizeof(key));
		report(l->source, row, mysql_fetch_lengths(committed), key.at_us, out);
	}
}

/* Lists the times of the rows that were not reported. The rows of one statement share their time. */
static void list_unreported(const look *l, MYSQL_RES *rows, relmq__buf *times)
{
	int64_t last_us = 0;
	mysql_data_seek(rows, 0);

	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL && times->len < OPEN_MAX * sizeof(last_us);) {
		row_key key = key_of(rows, row);
		if (key.at_us == last_us || relmq__idset_has(&l->found, key.hash))
			continue;
		last_us = key.at_us;
		relmq__buf_add(times, &last_us, sizeof(last_us));
	}
}

static bool is_open(const source *s, int64_t at_us)
{
	const int64_t *open = (const int64_t *) (const void *) s->open.data;
	for (size_t i = 0; i < s->open.len / sizeof(*open); i++)
		if (open[i] == at_us)
			return true;
	return false;
}

/* Keeps only the open times before `cut_us`: a result that was cut at its LIMIT says nothing about older rows. */
static void keep_open_up_to(source *s, int64_t cut_us)
{
	int64_t *open = (int64_t *) (void *) s->open.data;
	size_t kept = 0;
	for (size_t i = 0; i < s->open.len / sizeof(*open); i++)
		if (open[i] < cut_us)
			open[kept++] = open[i];
	s->open.len = kept * sizeof(*open);
}

static void forget_old(source *s)
{
	row_key *found = (row_key *) (void *) s->found.data;
	size_t kept = 0;
	for (size_t i = 0; i < s->found.len / sizeof(*found); i++)
		if (found[i].at_us >= relmq__max(s->floor_us, s->looked_us - again_us()) || is_open(s, found[i].at_us))
			found[kept++] = found[i];
	s->found.len = kept * sizeof(*found);
}

/* --- a look ---------------------------------------------------------------------------------- */

/* The time of the oldest row of a result that was cut; 0: it is whole. */
static int64_t cut_at(MYSQL_RES *rows)
{
	if (rows == NULL || mysql_num_rows(rows) < RELMQ__FINISHED_MAX)
		return 0;
	mysql_data_seek(rows, RELMQ__FINISHED_MAX - 1);
	return strtoll(mysql_fetch_row(rows)[AT], NULL, 10);
}

static relmq_code read_twice(look *l, relmq__buf *out, int64_t *skipped)
{
	source *s = l->source;
	MYSQL_RES *written = NULL, *committed = NULL;
	relmq__buf open = { 0 };

	relmq_code code = read_rows(l, "READ UNCOMMITTED", &written);
	if (code == RELMQ_OK)
		list_unreported(l, written, &open);

	if (code == RELMQ_OK && open.len > 0)
		code = read_rows(l, "READ COMMITTED", &committed);
	if (committed != NULL)
		report_new(l, committed, out);

	int64_t cut_us = relmq__max(cut_at(written), cut_at(committed));
	/* If only the uncommitted result was cut at its LIMIT, the skipped rows cannot be counted yet, so the next look
	 * reads this range again. */
	bool goes_on = committed == NULL || cut_us == 0 || cut_at(committed) != 0;
	if (code == RELMQ_OK && goes_on && cut_us >= s->floor_us)
		code = count_skipped(l, cut_us, skipped);

	if (code == RELMQ_OK && goes_on) {
		keep_open_up_to(s, cut_us);
		list_unreported(l, written, &s->open);
		s->floor_us = relmq__max(s->floor_us, cut_us + 1);
		s->looked_us = l->now_us;
		forget_old(s);
	}

	out->failed = out->failed || open.failed || s->open.failed || s->found.failed;
	relmq__buf_free(&open);
	mysql_free_result(written);
	mysql_free_result(committed);
	return code;
}

relmq_code relmq__finished_look(
    source *s, relmq__db *db, int64_t now_us, relmq__buf *out, int64_t *skipped, relmq__error *err)
{
	const row_key *found = (const row_key *) (const void *) s->found.data;
	size_t count = s->found.len / sizeof(*found);
	look l = { s, db, now_us, .err = err };

	*skipped = 0;
	if (now_us < s->looked_us) { /* the clock has gone back */
		s->looked_us = now_us;
		s->floor_us = relmq__min(now_us, s->floor_us);
	}

	bool has_memory = relmq__idset_init(&l.found, count);
	for (size_t i = 0; i < count && has_memory; i++)
		has_memory = relmq__idset_add(&l.found, found[i].hash);

	relmq_code code = has_memory ? read_twice(&l, out, skipped) : RELMQ_OK;
	relmq__idset_free(&l.found);
	return has_memory && !out->failed ? code : relmq__fail_nomem(err);
}

void relmq__finished_source_free(source *s)
{
	relmq__buf_free(&s->found);
	relmq__buf_free(&s->open);
}
