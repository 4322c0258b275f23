/* publisher/scan/query.c - builds one UNION of index ranges, and reads the candidates from its result.
 *
 * The query always starts at the lowest id: an id is given at INSERT and seen at COMMIT, so a cursor would pass rows
 * that are committed late. The keys that FAILED rows hold are read by the same statement as the ready rows and the
 * lease: between two statements another relay could fail a row and this one would send its successor. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "db/times.h"
#include "outbox/status.h"
#include "publisher/scan/state.h"

enum {
	NEED_LEAST = 8,    /* entries added to a shard's fair part */
	NEED_MORE = 32,    /* entries added to twice a shard's recent yield */
	SMALL_ROWS = 1000, /* a backlog under this is read in one range             */
	FAR_US = 1500,     /* after a slower query, saving a round trip is worth an extra statement */
	/* The column `kind` of the result is a status, a status plus DUE, or LEASE. */
	DUE = 8,
	LEASE = 16
};

/* Reads this relay's leases with the rows, which gives the epoch under which each row was read. */
static void leases(relmq__scan *s, const relmq__lease *lease)
{
	relmq__sql_addf(&s->sql,
	    "(SELECT shard AS id, 0 AS key_hash, epoch, %d AS kind FROM outbox_lease"
	    " WHERE owner = %s:text AND expires_at > NOW(6))",
	    LEASE, lease->owner);
}

/* An index range without a join, which costs the server a tenth of a joined range. */
static void range(relmq__scan *s, const char *kind, const char *status)
{
	relmq__buf_addf(&s->sql,
	    " UNION ALL (SELECT id, key_hash, 0, %s FROM message_outbox FORCE INDEX (ready) WHERE status %s", kind,
	    status);
}

static void range_of_due(relmq__scan *s, const char *status)
{
	relmq__buf_addf(&s->sql,
	    " UNION ALL (SELECT id, key_hash, CAST(%s AS UNSIGNED), status + %d"
	    " FROM message_outbox FORCE INDEX (%s) WHERE status %s AND next_retry_at <= NOW(6)",
	    RELMQ__DECIMAL_US("next_retry_at"), DUE, s->due_index.name, status);
}

static bool is_asked(const relmq__scan *s, const relmq__lease *lease, unsigned shard)
{
	return lease->shards[shard].held && (s->asked >> shard & 1U) != 0;
}

static void in_owned_shards(relmq__scan *s, const relmq__lease *lease)
{
	const char *before = " AND shard IN (";
	if (lease->held_count == RELMQ__SHARDS && s->asked == RELMQ__ALL_SHARDS)
		return; /* a list of all shards would only split the index range in sixteen */

	for (unsigned i = 0; i < RELMQ__SHARDS; i++) {
		if (!is_asked(s, lease, i))
			continue;
		relmq__buf_addf(&s->sql, "%s%u", before, i);
		before = ",";
	}
	relmq__buf_adds(&s->sql, ")");
}

/* The statement for the usual, small backlog. If a range reaches its limit, the result is an arbitrary part of the
 * backlog and must not be used. */
static void build_small(relmq__scan *s, const relmq__lease *lease)
{
	relmq__buf_reset(&s->sql);
	leases(s, lease);

	range(s, "status", s->by_key ? "IN (" RELMQ__SQL_PENDING "," RELMQ__SQL_FAILED ")" : "= " RELMQ__SQL_PENDING);
	in_owned_shards(s, lease);
	relmq__buf_addf(&s->sql, " LIMIT %d)", SMALL_ROWS);

	range_of_due(s, "IN (" RELMQ__SQL_FAILED "," RELMQ__SQL_SCHEDULED ")");
	in_owned_shards(s, lease);
	relmq__buf_addf(&s->sql, " LIMIT %d)", RELMQ__DUE_LIMIT);
}

/* A row that waits for its key or for a paused destination stays due, and thousands may stand before the rows that can
 * be sent. So each scan reads one page, from where the last page ended. */
static void due(relmq__scan *s, const relmq__lease *lease, const char *status, const relmq__due_cursor *from)
{
	range_of_due(s, status);

	if (from->at_us != 0 && s->asked == RELMQ__ALL_SHARDS) {
		relmq__sql_time(&s->sql, " AND (next_retry_at > ", (int64_t) from->at_us);
		relmq__sql_time(&s->sql, " OR (next_retry_at = ", (int64_t) from->at_us);
		relmq__buf_addf(&s->sql, " AND id > %llu))", (unsigned long long) from->id);
	}

	in_owned_shards(s, lease);
	relmq__buf_addf(&s->sql, " ORDER BY next_retry_at, id LIMIT %d)", RELMQ__DUE_LIMIT);
}

/* Sets where the next scan goes on among the due FAILED and SCHEDULED rows: after a full page at its end, otherwise at
 * the start. */
static void walk_on(relmq__scan *s, const relmq__query_result *v)
{
	static const relmq__due_cursor front = { 0, 0 };
	if (s->asked != RELMQ__ALL_SHARDS)
		return;
	s->due_failed = v->due_failed >= RELMQ__DUE_LIMIT ? v->last_failed : front;
	s->due_scheduled = v->due_scheduled >= RELMQ__DUE_LIMIT ? v->last_scheduled : front;
}

/* Leaves out the keys that had a FAILED row at the last scan: hundreds of thousands of their rows may stand before the
 * rows that can be sent. A key that becomes free is seen at most one scan late. Some scans also leave out the
 * keys that were busy at the last scan (see relmq__busy_filter), whether or not they are still in flight. */
static void leave_out(relmq__scan *s, unsigned shard)
{
	const relmq__noted_keys *failed = &s->failed[shard];
	const relmq__noted_keys *busy = &s->pass[shard].busy;
	const char *before = " AND key_hash NOT IN (";

	if (!s->by_key)
		return;

	for (size_t i = 0; failed->count <= RELMQ__KEYS_NOTED && i < failed->count; i++) {
		relmq__buf_addf(&s->sql, "%s%lu", before, (unsigned long) failed->hashes[i]);
		before = ",";
	}

	for (size_t i = 0; s->pass[shard].now && i < busy->count && i < RELMQ__KEYS_NOTED; i++) {
		if (!relmq__idset_has(&s->keys, busy->hashes[i]))
			s->freed |= 1U << shard; /* the key has become free, so the next scan starts at once */
		relmq__buf_addf(&s->sql, "%s%lu", before, (unsigned long) busy->hashes[i]);
		before = ",";
		s->waiting |= 1U << shard;
	}

	if (*before == ',')
		relmq__buf_adds(&s->sql, ")");
}

/* If a scan leaves out keys, its result does not show the size of the backlog. */
static bool leaves_out(const relmq__scan *s)
{
	bool any = false;
	for (unsigned i = 0; i < RELMQ__SHARDS; i++)
		any = any || s->failed[i].count > 0 || s->pass[i].now;
	return any;
}

/* Notes the keys of FAILED rows for the next scan. */
static void remember_failed(relmq__scan *s)
{
	for (unsigned i = 0; i < RELMQ__SHARDS; i++)
		if ((s->asked >> i & 1U) != 0)
			s->failed[i].count = s->pass[i].busy.count = 0;
	for (size_t i = 0; i < s->found_count; i++)
		if (s->found[i].status == RELMQ__FAILED)
			relmq__note_key(&s->failed[s->found[i].shard], s->found[i].key_hash);
}

/* How many rows to read in a shard: its part of `want` and of the free places for followers, but not much more than
 * twice what recent scans chose there. Reading further would only find more rows of the same keys. */
static size_t wanted_of(const relmq__scan *s, const relmq__lease *lease, unsigned shard, size_t want)
{
	size_t ahead = s->followers.max > s->followers.expected ? s->followers.max - s->followers.expected : 0;
	size_t part = (want + (relmq__max(ahead, want))) / lease->held_count + NEED_LEAST;
	size_t lately = s->yield[shard] * 2 + NEED_MORE;
	return relmq__min(part, lately);
}

/* One short range for each shard: a UNION ALL of those is read in milliseconds where one range over all shards would
 * sort the whole backlog. All FAILED rows are read, because each holds its key. */
static void build_large(relmq__scan *s, const relmq__lease *lease, size_t want, relmq__query_result *v)
{
	/* Each shard's range is extended by the held and locked rows, which stand at its front and spread about evenly
	 * over the shards. */
	size_t behind = 2 * (relmq__destinations_held(&s->destinations) + s->locked) / lease->held_count;

	relmq__buf_reset(&s->sql);
	leases(s, lease);

	for (unsigned i = 0; i < RELMQ__SHARDS; i++) {
		if (!is_asked(s, lease, i))
			continue;
		if (lease->shards[i].draining) {
			v->unread |= 1U << i;
			continue;
		}

		size_t need = wanted_of(s, lease, i, want) + lease->shards[i].in_flight + s->followers.of_shard[i];
		v->limit[i] = relmq__depth_limit(&s->depth, i, need) + behind;

		range(s, RELMQ__SQL_PENDING, "= " RELMQ__SQL_PENDING);
		relmq__buf_addf(&s->sql, " AND shard = %u", i);
		s->pass[i].now = s->pass[i].next;
		leave_out(s, i);
		relmq__buf_addf(&s->sql, " ORDER BY id LIMIT %zu)", v->limit[i]);
	}

	if (s->by_key) {
		range(s, RELMQ__SQL_FAILED, "= " RELMQ__SQL_FAILED);
		in_owned_shards(s, lease);
		relmq__buf_adds(&s->sql, ")");
	}

	due(s, lease, "= " RELMQ__SQL_FAILED, &s->due_failed);
	due(s, lease, "= " RELMQ__SQL_SCHEDULED, &s->due_scheduled);
}

static bool note(relmq__scan *s, const relmq__candidate *c)
{
	if (s->found_count == s->found_room) {
		size_t room = s->found_room != 0 ? s->found_room * 2 : 1024;
		relmq__candidate *found = realloc(s->found, room * sizeof(*found));
		if (found == NULL)
			return false;
		s->found = found;
		s->found_room = room;
	}

	s->found[s->found_count++] = *c;
	return true;
}

static void note_due(relmq__query_result *v, const relmq__candidate *c, uint64_t at_us)
{
	bool failed = c->status == RELMQ__FAILED;
	relmq__due_cursor *last = failed ? &v->last_failed : &v->last_scheduled;
	(*(failed ? &v->due_failed : &v->due_scheduled))++;
	if (at_us > last->at_us || (at_us == last->at_us && c->id > last->id))
		*last = (relmq__due_cursor){ at_us, c->id };
}

static bool note_row(relmq__scan *s, relmq__query_result *v, MYSQL_ROW row)
{
	unsigned kind = (unsigned) strtoul(row[3], NULL, 10);
	uint64_t id = strtoull(row[0], NULL, 10);

	if (kind == LEASE) {
		v->epoch[id % RELMQ__SHARDS] = strtoull(row[2], NULL, 10);
		return true;
	}

	relmq__candidate c = {
		.id = id,
		.key_hash = (uint32_t) strtoul(row[1], NULL, 10),
		.status = (uint8_t) (kind % DUE),
		.due = kind >= DUE || kind == RELMQ__PENDING,
	};
	c.shard = (uint8_t) (c.key_hash % RELMQ__SHARDS); /* as the table's column `shard` is computed */

	if (c.status == RELMQ__PENDING) {
		v->read[c.shard]++;
		if (id > v->reached[c.shard])
			v->reached[c.shard] = id;
	}
	if (kind >= DUE)
		note_due(v, &c, strtoull(row[2], NULL, 10));

	return note(s, &c);
}

static bool is_noted(const relmq__noted_keys *k, uint32_t key_hash)
{
	for (size_t i = 0; i < k->count && i < RELMQ__KEYS_NOTED; i++)
		if (k->hashes[i] == key_hash)
			return true;
	return false;
}

static bool is_range_cut(const relmq__query_result *v, unsigned shard)
{
	return v->limit[shard] > 0 && v->read[shard] >= v->limit[shard];
}

/* A due SCHEDULED row is found whatever its id. If the scan may have missed earlier PENDING rows of the same key, the
 * row must wait for a scan that reads them. */
static bool may_overtake(const relmq__scan *s, const relmq__query_result *v, const relmq__candidate *c)
{
	const relmq__busy_filter *pass = &s->pass[c->shard];

	if (!s->by_key || c->status != RELMQ__SCHEDULED)
		return false;
	if ((v->unread >> c->shard & 1U) != 0) /* the shard was draining, though a renewal may have ended that */
		return true;
	if (v->limit[c->shard] == 0)
		return false;

	if (is_range_cut(v, c->shard) && c->id > v->reached[c->shard])
		return true;
	return is_noted(&s->failed[c->shard], c->key_hash) || (pass->now && is_noted(&pass->busy, c->key_hash));
}

/* A scan past millions of rows can use up the lease, and the wire thread sends nothing near the expiry. The tick stays
 * due, so that store.c still writes its report. */
static relmq_code renew_if_due(relmq__scan *s, relmq__lease *lease, relmq__db *db, relmq__error *err)
{
	RELMQ_FAIL_POINT("publisher.scanned");
	if (relmq__now_ms() < lease->next_tick_ms)
		return RELMQ_OK;
	s->new_rows = NULL; /* the renewal takes time, so rows read with the query would be outdated */
	relmq_code code = relmq__lease_tick(lease, db, err);
	lease->next_tick_ms = relmq__now_ms();
	return code;
}

/* Drops the rows of shards whose lease has changed owner since the read, and rows that might overtake. */
static void keep_owned(relmq__scan *s, const relmq__lease *lease, const relmq__query_result *v)
{
	size_t kept = 0;

	for (size_t i = 0; i < s->found_count; i++) {
		relmq__candidate c = s->found[i];
		const relmq__lease_shard *shard = &lease->shards[c.shard];
		c.epoch = relmq__lease_epoch(lease, c.shard, v->epoch[c.shard]);
		/* The epoch was read by the same statement as the row, so the shard was this relay's at that moment. */
		if (shard->held && c.epoch == shard->epoch && !may_overtake(s, v, &c))
			s->found[kept++] = c;
	}

	s->found_count = kept;
}

static relmq_code read_found(relmq__scan *s, relmq__db *db, relmq__query_result *v, relmq__error *err)
{
	MYSQL_RES *res;
	bool ok = !s->sql.failed;

	s->found_count = 0;
	if (!ok)
		return relmq__fail_nomem(err);

	relmq_code code = relmq__db_stream(db, &s->sql, &res, err);
	if (code != RELMQ_OK)
		return code;
	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;)
		ok = ok && note_row(s, v, row);
	code = relmq__db_end(db, res, err);
	return code == RELMQ_OK && !ok ? relmq__fail_nomem(err) : code;
}

/* Should the newest rows be read in the query's round trip? A relay that keeps up chooses a few rows, nearly always the
 * newest, so with a distant server that saves a round trip. They are read after the query, like any chosen row. */
static bool reads_new_rows(const relmq__scan *s, const relmq__db *db, const relmq__lease *lease)
{
	return s->query_us > RELMQ_FAIL_NUMBER("publisher.far_us", FAR_US) && s->newest_id != 0 &&
	    s->moved <= RELMQ__NEW_ROWS / 2 && lease->held_count == RELMQ__SHARDS && !db->together.refused;
}

static relmq_code read_found_and_new(relmq__scan *s, relmq__db *db, relmq__query_result *v, relmq__error *err)
{
	relmq__multi_query_reset(&s->multi);
	size_t found = relmq__multi_query_add(&s->multi, &s->sql, RELMQ__MULTI_ROWS);
	relmq__scan_build_new_rows(s);
	size_t newest = relmq__multi_query_add(&s->multi, &s->sql, RELMQ__MULTI_ROWS);

	relmq_code code = relmq__multi_query_run(db, &s->multi, err);
	s->found_count = 0;
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(s->multi.results[found].rows)) != NULL;)
		code = note_row(s, v, row) ? RELMQ_OK : relmq__fail_nomem(err);
	s->new_rows = code == RELMQ_OK ? s->multi.results[newest].rows : NULL;
	return code;
}

/* newest_id may fall, because ids begin again after TRUNCATE. */
static void remember_newest(relmq__scan *s)
{
	uint64_t newest = 0;
	for (size_t i = 0; i < s->found_count; i++)
		if (s->found[i].status == RELMQ__PENDING && s->found[i].id > newest)
			newest = s->found[i].id;
	s->newest_id = newest != 0 ? newest : s->newest_id;
}

static bool is_cut(const relmq__query_result *v)
{
	bool cut = v->due_failed >= RELMQ__DUE_LIMIT || v->due_scheduled >= RELMQ__DUE_LIMIT;
	for (unsigned i = 0; i < RELMQ__SHARDS; i++)
		cut = cut || is_range_cut(v, i);
	return cut;
}

/* Uses the statement for a small backlog while its result is complete. An incomplete result is discarded. */
relmq_code relmq__query(
    relmq__scan *s, relmq__db *db, relmq__lease *lease, size_t want, relmq__query_result *v, relmq__error *err)
{
	memset(v, 0, sizeof(*v));
	s->new_rows = NULL;

	if (!s->large) {
		build_small(s, lease);
		relmq_code code =
		    reads_new_rows(s, db, lease) ? read_found_and_new(s, db, v, err) : read_found(s, db, v, err);
		if (code != RELMQ_OK)
			return code;
		size_t due = v->due_failed + v->due_scheduled;
		s->large = s->found_count - due >= SMALL_ROWS || due >= RELMQ__DUE_LIMIT;
	}

	if (s->large) {
		memset(v, 0, sizeof(*v));
		s->new_rows = NULL;
		build_large(s, lease, want, v);
		relmq_code code = read_found(s, db, v, err);
		if (code != RELMQ_OK)
			return code;

		walk_on(s, v);
		if (s->asked == RELMQ__ALL_SHARDS)
			s->large = s->found_count > SMALL_ROWS / 2 || is_cut(v) || leaves_out(s);
	}

	relmq_code code = renew_if_due(s, lease, db, err);
	keep_owned(s, lease, v);
	remember_failed(s);
	remember_newest(s);
	return code;
}

bool relmq__query_begin(relmq__scan *s, const relmq__lease *lease, uint32_t shards)
{
	bool any = false;
	s->asked = shards;
	s->waiting &= ~shards;
	s->freed &= ~shards;
	for (unsigned i = 0; i < RELMQ__SHARDS; i++)
		any = any || is_asked(s, lease, i);
	return any;
}

/* An idle relay polls all day, and the server's time goes into planning. MIN() of an index needs no plan, and costs
 * about half as much as the ranges. But it only tells whether the outbox is empty. With FORCE INDEX, MySQL would
 * not count the ranges' rows, and read the whole index. */
relmq_code relmq__query_probe(relmq__scan *s, relmq__db *db, int64_t ahead_ms, bool *any, relmq__error *err)
{
	int64_t status = -1;

	bool by_ranges = ahead_ms > 0 || s->has_resting_rows;
	relmq_code code = by_ranges
	    ? relmq__db_number(db, -1, &status, err,
	          "SELECT status FROM message_outbox USE INDEX (%s) WHERE status = " RELMQ__SQL_PENDING
	          " OR status IN (" RELMQ__SQL_FAILED "," RELMQ__SQL_SCHEDULED ")"
	          " AND next_retry_at <= " RELMQ__FROM_NOW " LIMIT 1",
	          s->due_index.name, (long long) ahead_ms * 1000)
	    : relmq__db_number(db, -1, &status, err, "SELECT MIN(status) FROM message_outbox");

	s->has_resting_rows = s->has_resting_rows || status > RELMQ__PENDING;
	*any = status >= 0;
	return code;
}
