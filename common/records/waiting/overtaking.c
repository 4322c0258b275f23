/* records/waiting/overtaking.c - reads dead letters, followers and effects into sorted arrays, and judges by them. */
#include "records/waiting/overtaking.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "db/list.h"
#include "db/literal.h"
#include "db/times.h"
#include "records/message/source.h"
#include "records/message/successes.h"

#define FINISHED_US RELMQ__TIMESTAMP_US("processed_at")

enum { SEARCH_ROWS = 100'000, SECOND_US = 1'000'000 };

/* SQL: when the message of the row `f` was parked; NULL: not known. Before 0.8.0 that was not recorded, and the first
 * failure stands in for it. A row without failures was written by a command, perhaps long after the parking. */
#define WAS_PARKED_BY_CONSUMER \
	"f.failures > 0 AND f.state IN (" RELMQ__SQL_FAILURE_PARKED ", " RELMQ__SQL_FAILURE_REPLAYED ")"
#define PARKED_US  RELMQ__TIMESTAMP_US("COALESCE(f.parked_at, IF(" WAS_PARKED_BY_CONSUMER ", f.first_failed_at, NULL))")

#define HAS_EFFECT RELMQ__SQL_SUCCEEDED " AND " RELMQ__SQL_NOT_DUPLICATE

/* SQL: the follower of the row `f` has taken effect. One that was done before the parking is only a late copy. */
#define FOLLOWER_IS_DONE                                                                                 \
	"(SELECT " HAS_EFFECT " AND processed_at > f.parked_at FROM message_inbox FORCE INDEX (PRIMARY)" \
	" WHERE consumer = f.consumer AND msg_id = f.followed_by)"
#define IS_DONE                                                                              \
	"(SELECT state = " RELMQ__SQL_INBOX_DONE " FROM message_inbox FORCE INDEX (PRIMARY)" \
	" WHERE consumer = f.consumer AND msg_id = f.msg_id)"

enum { ID, ORDER_HASH, PARKED, IS_OVERTAKEN, ID_IS_DONE, FOLLOWER, FOLLOWER_DONE };
#define COLUMNS                                                                              \
	"SELECT f.msg_id, f.order_hash, " PARKED_US ", f.overtaken_by IS NOT NULL, " IS_DONE \
	", f.followed_by, " FOLLOWER_IS_DONE " FROM"

typedef struct failure_row {
	uint64_t id_hash, order_hash;
	int64_t parked_us;
	bool is_overtaken, is_done;
} failure_row;

typedef struct effect {
	uint64_t key_hash;
	int64_t place_us; /* the latest place in the key's order of a message that has taken effect */
} effect;

/* --- sorted arrays ----------------------------------------------------------------------------- */

/* Each kind of element begins with its hash. */
static int by_hash(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *) a, y = *(const uint64_t *) b;
	return (x > y) - (x < y);
}

static void sort(relmq__buf *array, size_t size)
{
	if (array->len > 0)
		qsort(array->data, array->len / size, size, by_hash);
}

/* The first element with the hash, or NULL. */
static const void *find(const relmq__buf *array, size_t size, uint64_t hash)
{
	const char *found = array->len > 0 ? bsearch(&hash, array->data, array->len / size, size, by_hash) : NULL;
	while (found != NULL && found > array->data && by_hash(found - size, &hash) == 0)
		found -= size;
	return found;
}

static uint64_t hash_in(const char *field)
{
	return field != NULL ? strtoull(field, NULL, 10) : 0;
}

/* --- reading ----------------------------------------------------------------------------------- */

void relmq__overtaking_free(relmq__overtaking_facts *facts)
{
	relmq__buf_free(&facts->rows);
	relmq__buf_free(&facts->followers);
	relmq__buf_free(&facts->effects);
	*facts = (relmq__overtaking_facts){};
}

/* Frees `sql`, whose rows have COLUMNS. */
static relmq_code read_rows(relmq__overtaking_facts *facts, relmq__db *db, relmq__buf *sql, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	relmq__overtaking_free(facts);
	relmq_code code = relmq__db_ask(db, sql, &res, err);
	relmq__buf_free(sql);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;) {
		const unsigned long *len = mysql_fetch_lengths(res);
		const failure_row r = { .id_hash = relmq__hash(row[ID], len[ID]),
			.order_hash = hash_in(row[ORDER_HASH]),
			.parked_us = relmq__field_number(row[PARKED]),
			.is_overtaken = relmq__field_number(row[IS_OVERTAKEN]) != 0,
			.is_done = relmq__field_number(row[ID_IS_DONE]) != 0 };
		relmq__buf_add(&facts->rows, &r, sizeof(r));
		if (row[FOLLOWER] == NULL)
			continue;

		relmq__follower f = { r.order_hash, r.parked_us, relmq__field_number(row[FOLLOWER_DONE]) != 0,
			.id_len = relmq__min(len[FOLLOWER], sizeof(f.id)) };
		memcpy(f.id, row[FOLLOWER], f.id_len);
		relmq__buf_add(&facts->followers, &f, sizeof(f));
	}
	mysql_free_result(res);

	sort(&facts->rows, sizeof(failure_row));
	sort(&facts->followers, sizeof(relmq__follower));
	return facts->rows.failed || facts->followers.failed ? relmq__fail_nomem(err) : RELMQ_OK;
}

/* The second part adds the followers of rows in other states, such as a message that was dropped. */
relmq_code relmq__overtaking_read_queue(
    relmq__overtaking_facts *facts, relmq__db *db, const char *queue, const char *consumer, relmq__error *err)
{
	relmq__buf sql = {};
	relmq__sql_addf(&sql,
	    COLUMNS " message_failure f FORCE INDEX (state) WHERE f.queue = %s:bytes"
	            " AND f.state IN (" RELMQ__SQL_FAILURE_PARKED ", " RELMQ__SQL_FAILURE_REPLAYED ")",
	    queue);
	relmq__sql_addf(&sql,
	    " UNION " COLUMNS " message_failure f FORCE INDEX (watched) WHERE f.consumer = %s:bytes"
	    " AND f.order_hash IS NOT NULL AND f.followed_by IS NOT NULL",
	    consumer);
	return read_rows(facts, db, &sql, err);
}

/* The hashes are constants of the statement, so that the server reads only the followed rows of each key. */
relmq_code relmq__overtaking_read_some(relmq__overtaking_facts *facts, relmq__db *db, const char *consumer,
    const relmq__buf *ids, const relmq__buf *order_hashes, relmq__error *err)
{
	relmq__buf sql = {};
	relmq__list_join(&sql, COLUMNS, ids, "id VARCHAR(510)",
	    " STRAIGHT_JOIN message_failure f FORCE INDEX (PRIMARY) ON f.msg_id = UNHEX(j.id)");
	relmq__sql_addf(&sql, " AND f.consumer = %s:bytes", consumer);

	if (order_hashes->len > 0)
		relmq__sql_addf(&sql,
		    " UNION " COLUMNS " message_failure f FORCE INDEX (watched) WHERE f.consumer = %s:bytes"
		    " AND f.followed_by IS NOT NULL AND f.order_hash IN (%s)",
		    consumer, order_hashes->data);
	sql.failed = sql.failed || order_hashes->failed;
	return read_rows(facts, db, &sql, err);
}

/* Keeps one element for each key, with its latest place. */
static void keep_latest(relmq__buf *effects)
{
	effect *all = (void *) effects->data;
	size_t kept = 0;

	sort(effects, sizeof(effect));
	for (size_t i = 0; i < effects->len / sizeof(effect); i++) {
		if (kept > 0 && all[kept - 1].key_hash == all[i].key_hash)
			all[kept - 1].place_us = relmq__max(all[kept - 1].place_us, all[i].place_us);
		else
			all[kept++] = all[i];
	}
	effects->len = kept * sizeof(effect);
}

/* A message that was replayed has the place at which it was parked, and any other the time of its effect. */
relmq_code relmq__overtaking_search_inbox(
    relmq__overtaking_facts *facts, relmq__db *db, const char *consumer, int64_t after_us, relmq__error *err)
{
	enum { KEY_HASH, FINISHED, COUNTS, WAS_PARKED };
	const int64_t most = RELMQ_FAIL_NUMBER("replay.search_rows", SEARCH_ROWS);
	MYSQL_RES *res = NULL;
	if (facts->has_effects)
		after_us = 0;

	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT business_key_hash, " FINISHED_US ", " HAS_EFFECT ", (SELECT " PARKED_US
	    " FROM message_failure f FORCE INDEX (PRIMARY) WHERE f.consumer = i.consumer AND f.msg_id = i.msg_id)"
	    " FROM message_inbox i FORCE INDEX (processed_at) WHERE consumer = %s:bytes"
	    " AND processed_at > " RELMQ__MOMENT " ORDER BY processed_at DESC LIMIT %lld",
	    consumer, (long long) relmq__max(after_us, RELMQ__PARKED_LONG_AGO_US), (long long) most);
	if (code != RELMQ_OK)
		return code;

	effect of_any_key = { .key_hash = relmq__business_key_hash(RELMQ__WHOLE_QUEUE, strlen(RELMQ__WHOLE_QUEUE)) };
	int64_t oldest_us = 0;
	relmq__buf_reset(&facts->effects);
	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;) {
		oldest_us = relmq__field_number(row[FINISHED]);
		if (relmq__field_number(row[COUNTS]) == 0)
			continue;

		const effect e = { hash_in(row[KEY_HASH]),
			row[WAS_PARKED] != NULL ? relmq__field_number(row[WAS_PARKED]) : oldest_us };
		relmq__buf_add(&facts->effects, &e, sizeof(e));
		of_any_key.place_us = relmq__max(of_any_key.place_us, e.place_us);
	}
	relmq__buf_add(&facts->effects, &of_any_key, sizeof(of_any_key));

	facts->effects_are_cut = (int64_t) mysql_num_rows(res) == most;
	facts->effects_after_us = facts->effects_are_cut ? oldest_us : after_us;
	mysql_free_result(res);

	keep_latest(&facts->effects);
	facts->has_effects = !facts->effects.failed;
	return facts->has_effects ? RELMQ_OK : relmq__fail_nomem(err);
}

/* --- judging ----------------------------------------------------------------------------------- */

const relmq__follower *relmq__overtaking_followers(
    const relmq__overtaking_facts *facts, uint64_t order_hash, size_t *count)
{
	const relmq__follower *first = find(&facts->followers, sizeof(*first), order_hash);
	*count = 0;
	if (first == NULL)
		return NULL;

	const relmq__follower *end = (const void *) (facts->followers.data + facts->followers.len);
	while (first + *count < end && first[*count].order_hash == order_hash)
		(*count)++;
	return first;
}

static bool is_overtaken_by_follower(const relmq__overtaking_facts *facts, const failure_row *row)
{
	size_t count;
	const relmq__follower *followers = relmq__overtaking_followers(facts, row->order_hash, &count);
	for (size_t i = 0; i < count; i++)
		if (followers[i].is_done && followers[i].parked_us >= row->parked_us)
			return true;
	return false;
}

/* The message was parked between order->parked_us and `latest_us`. An effect in between may be of an earlier
 * message. */
static void judge_unwatched(
    const relmq__overtaking_facts *facts, const relmq__dead_letter *letter, int64_t latest_us, relmq__overtaking *order)
{
	const effect *e = find(&facts->effects, sizeof(*e), letter->order_hash);
	int64_t place_us = e != NULL ? e->place_us : 0;
	bool is_searched = facts->has_effects && facts->effects_after_us <= order->parked_us;

	if (place_us > latest_us) {
		order->verdict = RELMQ__OVERTAKEN;
	} else if (place_us > order->parked_us || !is_searched) {
		order->verdict = RELMQ__ORDER_UNKNOWN;
		order->needs_search = !is_searched && !facts->effects_are_cut;
	}
}

relmq__overtaking relmq__overtaking_of(const relmq__overtaking_facts *facts, const relmq__dead_letter *letter)
{
	static const failure_row no_row = {};
	const failure_row *row = find(&facts->rows, sizeof(*row), relmq__hash(letter->id.bytes, letter->id.len));
	if (row == NULL)
		row = &no_row;

	relmq__overtaking order = { .parked_us = row->parked_us };
	if (letter->order_hash == 0)
		return order;
	if (row->is_done) {
		order.was_overtaken = row->is_overtaken || is_overtaken_by_follower(facts, row);
		return order;
	}

	/* An edit or a change of key_from may have given the message another key than the one that was watched. */
	order.is_unwatched = !row->is_overtaken && row->order_hash != letter->order_hash;
	if (!order.is_unwatched) {
		if (row->is_overtaken || is_overtaken_by_follower(facts, row))
			order.verdict = RELMQ__OVERTAKEN;
		return order;
	}

	/* The broker's time has whole seconds. */
	int64_t latest_us = letter->dead_lettered_s >= 0 ? (letter->dead_lettered_s + 1) * SECOND_US : INT64_MAX;
	if (row->parked_us > RELMQ__PARKED_LONG_AGO_US && row->parked_us < latest_us)
		latest_us = row->parked_us;
	else
		order.parked_us = relmq__max(
		    SECOND_US * relmq__max(letter->written_s, letter->dead_lettered_s), RELMQ__PARKED_LONG_AGO_US);
	judge_unwatched(facts, letter, latest_us, &order);
	return order;
}

/* --- watching ---------------------------------------------------------------------------------- */

/* One index lookup for each key, however many dead letters it has. */
relmq_code relmq__overtaking_find_watched(
    relmq__db *db, const char *consumer, const relmq__buf *order_hashes, relmq__idset *watched, relmq__error *err)
{
	relmq__buf sql = {};
	MYSQL_RES *res = NULL;

	relmq__failure_begin_select(db, &sql);
	relmq__list_join(&sql, " j.id FROM", order_hashes, RELMQ__LIST_ID, "");
	relmq__sql_addf(&sql,
	    " WHERE (SELECT 1 FROM message_failure f FORCE INDEX (watched) WHERE f.consumer = %s:bytes"
	    " AND f.order_hash = j.id LIMIT 1) = 1",
	    consumer);
	relmq_code code = relmq__db_ask(db, &sql, &res, err);
	relmq__buf_free(&sql);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;)
		if (!relmq__idset_add(watched, hash_in(row[0])))
			code = relmq__fail_nomem(err);
	mysql_free_result(res);
	return code;
}

/* Frees `sql`. */
static relmq_code change(relmq__db *db, relmq__buf *sql, relmq__error *err)
{
	relmq_code code = relmq__db_run_short_wait(db, sql, NULL, err);
	relmq__buf_free(sql);
	return code;
}

static void add_rows_of_key(relmq__buf *sql, const char *consumer, uint64_t order_hash)
{
	relmq__sql_addf(
	    sql, " WHERE consumer = %s:bytes AND order_hash = %llu", consumer, (unsigned long long) order_hash);
}

relmq_code relmq__overtaking_settle_follower(
    relmq__db *db, const char *consumer, const relmq__follower *f, relmq__error *err)
{
	relmq__buf sql = {};
	relmq__buf_adds(&sql, "UPDATE message_failure FORCE INDEX (watched) SET followed_by = NULL");
	if (f->is_done)
		relmq__sql_addf(&sql, ", order_hash = NULL, overtaken_by = %.*s:bytes", (int) f->id_len, f->id);

	add_rows_of_key(&sql, consumer, f->order_hash);
	if (f->is_done)
		relmq__buf_addf(&sql, " AND parked_at <= " RELMQ__MOMENT, (long long) f->parked_us);
	else
		relmq__sql_addf(&sql, " AND followed_by = %.*s:bytes", (int) f->id_len, f->id);
	return change(db, &sql, err);
}

relmq_code relmq__overtaking_follow(
    relmq__db *db, const char *consumer, uint64_t order_hash, amqp_bytes_t id, int64_t before_us, relmq__error *err)
{
	relmq__buf sql = {};
	relmq__sql_addf(
	    &sql, "UPDATE message_failure FORCE INDEX (watched) SET followed_by = %.*s:bytes", RELMQ__BYTES(id));
	add_rows_of_key(&sql, consumer, order_hash);
	relmq__buf_adds(&sql, " AND followed_by IS NULL");
	if (before_us != 0)
		relmq__buf_addf(&sql, " AND parked_at < " RELMQ__MOMENT, (long long) before_us);
	relmq__buf_adds(&sql, " ORDER BY followed_by DESC, parked_at DESC LIMIT 1"); /* the order of the index */
	return change(db, &sql, err);
}

/* A business key that is longer than its column is stored as empty. */
void relmq__overtaking_add_unwatched(relmq__buf *rows, const char *consumer, const char *queue,
    amqp_bytes_t business_key, const relmq__dead_letter *letter, const relmq__overtaking *order)
{
	if (business_key.len > UINT8_MAX)
		business_key.len = 0;

	relmq__sql_addf(rows,
	    "%s(%s:bytes,%.*s:bytes,%s:bytes,%.*s:bytes,0," RELMQ__SQL_FAILURE_REPLAYED "," RELMQ__MOMENT,
	    rows->len > 0 ? "," : "", consumer, RELMQ__BYTES(letter->id), queue, RELMQ__BYTES(business_key),
	    (long long) order->parked_us);
	if (order->verdict == RELMQ__IN_ORDER)
		relmq__buf_addf(rows, ",%llu)", (unsigned long long) letter->order_hash);
	else
		relmq__buf_adds(rows, ",NULL)");
}

relmq_code relmq__overtaking_write_unwatched(relmq__db *db, const relmq__buf *rows, relmq__error *err)
{
	relmq__buf sql = { .failed = rows->failed };
	relmq__buf_adds(&sql,
	    "INSERT INTO message_failure (consumer, msg_id, queue, business_key, failures, state, parked_at, order_hash)"
	    " VALUES ");
	relmq__buf_add(&sql, rows->data, rows->len);
	relmq__buf_adds(&sql,
	    " ON DUPLICATE KEY UPDATE parked_at = VALUES(parked_at), order_hash = VALUES(order_hash), followed_by = NULL");
	return change(db, &sql, err);
}
