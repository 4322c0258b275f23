/* consumer/inbox/once_per.c - the statements that claim, give back and look up the steps of once_per. */
#include "consumer/inbox/once_per.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/hash.h"
#include "base/uuid.h"
#include "consumer/inbox/hashes.h"
#include "consumer/inbox/keys.h"
#include "db/list.h"
#include "db/literal.h"
#include "mq/fields.h"
#include "records/message/step_row.h"
#include "schema/migrate.h"

/* The statements change no row, but the server checks their columns and rights all the same. */
relmq_code relmq__once_check(relmq__db *db, relmq__error *err)
{
	static const char *const probes[] = {
		"SELECT compare_hash FROM message_step FORCE INDEX (PRIMARY) LIMIT 0",
		"INSERT INTO message_step (consumer, entity, step) SELECT '', '', '' FROM DUAL WHERE FALSE",
		"DELETE FROM message_step WHERE consumer = '' AND entity = '' AND step = ''",
	};
	relmq__error why = {};
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; i < sizeof(probes) / sizeof(probes[0]) && code == RELMQ_OK; i++)
		code = relmq__db_runf(db, NULL, &why, "%s", probes[i]);

	if (code == RELMQ_OK)
		return RELMQ_OK;
	if (code != RELMQ_EDB || db->class != RELMQ__DB_PERMANENT) {
		*err = why;
		return code;
	}

	return relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
	    "once_per cannot use its tables (error %d): run `relmq setup`; message_step must be relmq's own table,"
	    " and not a view",
	    why.native);
}

/* --- lists of steps --------------------------------------------------------------------------- */

/* The list `j` has a delivery's step, its id, and a number whose meaning depends on the statement. */
static void list_step(relmq__buf *sql, const relmq_delivery *d, uint64_t number)
{
	amqp_bytes_t id = relmq__delivery_id_bytes(d);

	relmq__list_row(sql);
	relmq__list_bytes(sql, d->once.entity.bytes, d->once.entity.len);
	relmq__list_bytes(sql, d->once.step.bytes, d->once.step.len);
	relmq__list_bytes(sql, id.bytes, id.len);
	relmq__list_number(sql, number);
}

/* Ends the list, and joins it to the rows `s` of message_step. */
static void join_steps(relmq__buf *sql, const char *consumer)
{
	relmq__list_end(sql, "entity VARCHAR(510), step VARCHAR(510), id VARCHAR(510), n BIGINT UNSIGNED",
	    " STRAIGHT_JOIN message_step s FORCE INDEX (PRIMARY) ON s.entity = UNHEX(j.entity)");
	relmq__sql_addf(sql, " AND s.step = UNHEX(j.step) AND s.consumer = %s:bytes", consumer);
}

/* Appends a comma, and the bytes or NULL if there are none. */
static void add_optional(relmq__buf *sql, amqp_bytes_t value)
{
	relmq__buf_adds(sql, value.len > 0 ? "," : ",NULL");
	if (value.len > 0)
		relmq__sql_bytes(sql, value.bytes, value.len);
}

/* --- claiming --------------------------------------------------------------------------------- */

bool relmq__once_any_step(relmq_delivery *const *ds, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (relmq__delivery_has_step(ds[i]))
			return true;
	return false;
}

static int by_step(const void *a, const void *b)
{
	const relmq_delivery *x = *(relmq_delivery *const *) a, *y = *(relmq_delivery *const *) b;
	int order = relmq__bytes_compare(x->once.entity, y->once.entity);
	return order != 0 ? order : relmq__bytes_compare(x->once.step, y->once.step);
}

/* Builds the DELETE of the unfinished rows that the deliveries have seen. Each claim writes a new row, so the time of a
 * row tells whether another message has claimed the step since. That row stays, and fails the INSERT. False: no
 * delivery has seen a row. */
static bool build_replacement(relmq__buf *sql, relmq_delivery *const *ds, size_t n)
{
	bool any = false;
	relmq__buf_reset(sql);
	relmq__list_begin(sql, "DELETE s FROM");

	for (size_t i = 0; i < n; i++) {
		if (ds[i]->once.found.state != RELMQ__STEP_UNFINISHED)
			continue;
		list_step(sql, ds[i], ds[i]->once.found.born_us);
		any = true;
	}

	join_steps(sql, ds[0]->consumer);
	relmq__buf_adds(sql, " WHERE " RELMQ__BORN_US("s.created_at") " = j.n");
	return any;
}

static void add_step_row(relmq__buf *sql, const relmq_delivery *d)
{
	relmq__sql_addf(sql, "(%s:bytes", d->consumer);
	add_optional(sql, d->once.entity);
	add_optional(sql, d->once.step);
	add_optional(sql, relmq__delivery_id_bytes(d));
	add_optional(sql, d->inbox.idempotency_key);
	relmq__hash_add_value(sql, d->inbox.payload_hash);
	relmq__hash_add_value(sql, d->once.once_per_hash);
	relmq__hash_add_value(sql, d->inbox.key_hash);
	relmq__hash_add_value(sql, d->once.compare_hash);
	relmq__buf_adds(sql, ")");
}

void relmq__once_add_claims(relmq__multi_query *multi, relmq__buf *sql, relmq_delivery *const *ds, size_t n)
{
	if (!relmq__once_any_step(ds, n))
		return;
	if (build_replacement(sql, ds, n))
		(void) relmq__multi_query_add(multi, sql, RELMQ__MULTI_PLAIN);

	relmq_delivery **sorted = relmq__inbox_begin_sorted(sql, ds, n, by_step);
	relmq__buf_adds(sql,
	    "INSERT INTO message_step (consumer, entity, step, msg_id, idempotency_key, payload_hash, once_per_hash,"
	    " business_key_hash, compare_hash) VALUES ");

	for (size_t i = 0, rows = 0; sorted != NULL && i < n; i++) {
		if (!relmq__delivery_has_step(sorted[i]))
			continue;
		relmq__buf_adds(sql, rows++ > 0 ? "," : "");
		add_step_row(sql, sorted[i]);
	}

	free(sorted);
	(void) relmq__multi_query_add(multi, sql, RELMQ__MULTI_PLAIN);
}

bool relmq__once_met_row(const relmq__error *failure, relmq_delivery *const *ds, size_t n)
{
	if (failure->code != RELMQ_EDB || failure->native != ER_DUP_ENTRY || !relmq__once_any_step(ds, n))
		return false;

	for (size_t i = 0; i < n; i++)
		ds[i]->once.must_look = relmq__delivery_has_step(ds[i]);
	return true;
}

/* --- the idempotency key ---------------------------------------------------------------------- */

amqp_bytes_t relmq__once_earlier_key(const relmq_delivery *d)
{
	return d->once.found.state == RELMQ__STEP_UNFINISHED ? d->once.found.idempotency_key : amqp_empty_bytes;
}

uint64_t relmq__once_step_hash(const relmq_delivery *d)
{
	const relmq__part parts[] = { { d->once.entity.bytes, d->once.entity.len },
		{ d->once.step.bytes, d->once.step.len } };
	unsigned char digest[RELMQ__DIGEST_SIZE];
	uint64_t hash = 0;
	if (!relmq__delivery_has_step(d) || !relmq__digest(digest, parts, 2))
		return 0;

	for (size_t i = 0; i < sizeof(hash); i++)
		hash = hash << 8 | digest[i];
	return hash;
}

static amqp_bytes_t new_key(relmq_delivery *d)
{
	char uuid[RELMQ__UUID_SIZE];
	bool has_uuid = relmq__uuid7(uuid) == 0;
	return has_uuid ? relmq__msg_bytes(d->msg, uuid, strlen(uuid)) : amqp_empty_bytes;
}

relmq_code relmq__once_read_calls(relmq_delivery *d, MYSQL_ROW row, const unsigned long *lengths, relmq__error *err)
{
	enum { KEY, STEP_HASH, SOURCE_HASH, UNTOUCHED_EPOCH };
	d->inbox.step_hash = relmq__hash_read(row[STEP_HASH]);
	d->inbox.once_per_hash = (uint32_t) relmq__hash_read(row[SOURCE_HASH]);
	d->inbox.untouched_epoch = (uint64_t) relmq__field_number(row[UNTOUCHED_EPOCH]);

	bool is_kept = relmq__delivery_keep(d, &d->inbox.idempotency_key, (amqp_bytes_t){ lengths[KEY], row[KEY] });
	return is_kept ? RELMQ_OK : relmq__fail_nomem(err);
}

relmq_code relmq__once_preview_claim(relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "SELECT epoch + 1, " RELMQ__ONCE_CALL_COLUMNS " FROM message_inbox");
	relmq__inbox_add_where(sql, relmq__inbox_key_of(d));
	relmq__buf_adds(sql, " AND state = " RELMQ__SQL_INBOX_PROCESSING);

	relmq_code code = relmq__db_ask(db, sql, &res, err);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	if (row != NULL) {
		d->inbox.epoch = (uint64_t) relmq__field_number(row[0]);
		code = relmq__once_read_calls(d, row + 1, mysql_fetch_lengths(res) + 1, err);
	}

	mysql_free_result(res);
	return code;
}

/* Each claim raises the epoch by one, also in a consumer without once_per. */
bool relmq__once_may_have_had_effect(const relmq_delivery *d)
{
	return d->inbox.epoch > d->inbox.untouched_epoch + 1;
}

/* Whether the message's earlier calls were for another step, and may have had an effect. */
static bool has_other_step(const relmq_delivery *d)
{
	bool has_same_source = d->inbox.once_per_hash == d->once.once_per_hash;
	return relmq__once_may_have_had_effect(d) && has_same_source && d->inbox.step_hash != relmq__once_step_hash(d);
}

bool relmq__once_continues_calls(const relmq_delivery *d)
{
	return relmq__once_may_have_had_effect(d) && !(relmq__delivery_has_step(d) && has_other_step(d));
}

bool relmq__once_choose_key(relmq_delivery *d)
{
	if (!relmq__delivery_has_step(d))
		return false;

	/* A message that may have had its effect keeps its key, or that effect could repeat. */
	bool has_changed = has_other_step(d);
	d->once.keeps_key = relmq__once_continues_calls(d);
	amqp_bytes_t key = d->once.keeps_key ? amqp_empty_bytes : relmq__once_earlier_key(d);

	/* A message that was changed for another entity leaves its key to the next message of the former one. */
	if (has_changed && key.len == 0)
		key = new_key(d);

	bool is_new = key.len > 0 && !relmq__bytes_equal(key, relmq__delivery_idempotency_key(d));
	if (is_new)
		d->inbox.idempotency_key = key;

	bool has_same_source = d->inbox.once_per_hash == d->once.once_per_hash;
	return is_new || !has_same_source || d->inbox.step_hash != relmq__once_step_hash(d);
}

void relmq__once_build_key(relmq__buf *sql, relmq_delivery *d)
{
	amqp_bytes_t key = d->inbox.idempotency_key;

	relmq__buf_reset(sql);
	relmq__buf_addf(sql, "UPDATE message_inbox SET step_hash = %llu, once_per_hash = %u",
	    (unsigned long long) relmq__once_step_hash(d), d->once.once_per_hash);
	if (key.len > 0)
		relmq__sql_addf(sql, ", idempotency_key = %.*s:bytes", RELMQ__BYTES(key));
	relmq__inbox_add_where(sql, relmq__inbox_key_of(d));
}

/* --- giving back ------------------------------------------------------------------------------ */

void relmq__once_build_unclaims(relmq__buf *sql, relmq_delivery *const *ds, size_t n)
{
	relmq__buf_reset(sql);
	relmq__list_begin(sql, "DELETE s FROM");
	for (size_t i = 0; i < n; i++)
		if (relmq__delivery_has_step(ds[i]))
			list_step(sql, ds[i], ds[i]->inbox.epoch);

	join_steps(sql, ds[0]->consumer);
	relmq__buf_adds(sql,
	    RELMQ__SQL_JOIN_STEPS_MESSAGE " WHERE s.msg_id = UNHEX(j.id)"
	                                  " AND (i.state IS NULL OR i.state = " RELMQ__SQL_INBOX_PROCESSING
	                                  " AND i.epoch = j.n)");
}

/* --- looking ---------------------------------------------------------------------------------- */

/* The columns of a look. The holder is the message that the step's row names. */
enum {
	POSITION,
	HOLDER,
	BORN_US,
	PAYLOAD_HASH,
	COMPARE_HASH,
	ONCE_PER_HASH,
	IS_DONE,
	KEY_OF_CALLS,
	HOLDER_HAS_TOKEN,
	HOLDER_IS_RECENT,
	HOLDER_HAS_LEASE,
	HOLDER_IS_LEASED,
	OWN_IS_DONE,
	OWN_IS_LEASED
};

/* A lease whose start lies in the future does not run: the clock has gone back. */
#define LEASE_RUNS(row) "(NOW(6) BETWEEN " row "processed_at AND " row "lease_until) IS TRUE"

static void build_look(const relmq__once_look *look, relmq_delivery *const *ds, size_t n)
{
	relmq__buf *sql = look->sql;

	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "SELECT j.n, s.msg_id, " RELMQ__BORN_US("s.created_at") ", s.payload_hash,");
	relmq__buf_adds(sql, " s.compare_hash, s.once_per_hash, ");
	relmq__buf_adds(sql, RELMQ__SQL_STEP_IS_DONE);
	relmq__buf_adds(sql, ", IF(i." RELMQ__SQL_INBOX_WAS_EXTERNAL ", COALESCE(s.idempotency_key, s.msg_id), NULL)");
	relmq__buf_adds(sql, ", i.lease_owner LIKE '" RELMQ__INBOX_TXN_TOKEN "%'");
	relmq__buf_addf(sql, ", NOW(6) BETWEEN i.processed_at AND i.processed_at + INTERVAL %lld MICROSECOND",
	    (long long) look->handler_timeout_ms * 1000);
	relmq__buf_adds(sql, ", i.state = " RELMQ__SQL_INBOX_PROCESSING " AND i.lease_until IS NOT NULL");
	relmq__buf_adds(sql, ", " LEASE_RUNS("i.") ", own.state = " RELMQ__SQL_INBOX_DONE ", " LEASE_RUNS("own."));

	relmq__list_begin(sql, " FROM");
	for (size_t i = 0; i < n; i++)
		if (relmq__delivery_has_step(ds[i]))
			list_step(sql, ds[i], i);

	join_steps(sql, ds[0]->consumer);
	relmq__buf_adds(sql, RELMQ__SQL_JOIN_STEPS_MESSAGE);
	relmq__buf_adds(sql,
	    " LEFT JOIN message_inbox own FORCE INDEX (PRIMARY) ON own.consumer = s.consumer"
	    " AND own.msg_id = UNHEX(j.id)");
}

static bool is_true(const char *field)
{
	return field != NULL && field[0] == '1';
}

/* A row that another once_per has written may be about another thing, such as order 42 and not refund 42. Only the
 * same payload shows that it is not. */
static bool is_about_other_thing(const relmq_delivery *d, MYSQL_ROW row)
{
	bool has_other_source =
	    row[ONCE_PER_HASH] != NULL && relmq__hash_read(row[ONCE_PER_HASH]) != d->once.once_per_hash;
	return has_other_source && relmq__hash_read(row[PAYLOAD_HASH]) != d->inbox.payload_hash;
}

static relmq__step_state state_of(const relmq_delivery *d, MYSQL_ROW row, amqp_bytes_t holder)
{
	if (is_true(row[OWN_IS_DONE])) /* the claim of the id finds an ordinary duplicate */
		return RELMQ__STEP_UNKNOWN;
	if (relmq__bytes_equal(holder, relmq__delivery_id_bytes(d))) /* the claim of the id waits for any other copy */
		return RELMQ__STEP_UNFINISHED;

	if (is_true(row[IS_DONE]) && !is_about_other_thing(d, row))
		return is_true(row[OWN_IS_LEASED]) ? RELMQ__STEP_IN_PROGRESS : RELMQ__STEP_DONE;

	bool may_still_run = is_true(row[HOLDER_HAS_TOKEN]) && is_true(row[HOLDER_IS_RECENT]);
	return is_true(row[HOLDER_HAS_LEASE]) || may_still_run ? RELMQ__STEP_IN_PROGRESS : RELMQ__STEP_UNFINISHED;
}

/* Raises the epoch, so that a stalled worker of the holder cannot finish a step that another message has taken. No call
 * is made under the new epoch, so a holder that was untouched stays so. */
static relmq_code end_lease(const relmq__once_look *look, const char *consumer, amqp_bytes_t holder, relmq__error *err)
{
	relmq__buf_reset(look->sql);
	relmq__buf_adds(
	    look->sql, "UPDATE message_inbox SET epoch = epoch + 1, untouched_epoch = untouched_epoch + 1,");
	relmq__buf_adds(look->sql, " lease_until = NULL, lease_owner = ''");
	relmq__inbox_add_where(look->sql, (relmq__inbox_key){ .consumer = consumer, .id = holder });
	relmq__buf_adds(look->sql, " AND lease_until IS NOT NULL AND NOT " LEASE_RUNS(""));
	return relmq__db_run(look->db, look->sql, NULL, err);
}

static relmq_code read_row(
    const relmq__once_look *look, relmq_delivery *d, MYSQL_ROW row, const unsigned long *lengths, relmq__error *err)
{
	relmq__found_step *found = &d->once.found;
	amqp_bytes_t holder = { lengths[HOLDER], row[HOLDER] };
	amqp_bytes_t key = { is_about_other_thing(d, row) ? 0 : lengths[KEY_OF_CALLS], row[KEY_OF_CALLS] };

	found->state = state_of(d, row, holder);
	if (found->state == RELMQ__STEP_IN_PROGRESS) {
		bool has_run_out = is_true(row[HOLDER_HAS_LEASE]) && !is_true(row[HOLDER_IS_LEASED]);
		return has_run_out && !look->keeps_leases ? end_lease(look, d->consumer, holder, err) : RELMQ_OK;
	}
	if (found->state == RELMQ__STEP_UNKNOWN)
		return RELMQ_OK;

	found->born_us = strtoull(row[BORN_US], NULL, 10);
	found->payload_hash = relmq__hash_read(row[PAYLOAD_HASH]);
	found->compare_hash = relmq__hash_read(row[COMPARE_HASH]);
	found->has_token = is_true(row[HOLDER_HAS_TOKEN]);

	bool is_kept = relmq__delivery_keep(d, &found->holder, holder);
	if (!is_kept || !relmq__delivery_keep(d, &found->idempotency_key, key))
		return relmq__fail_nomem(err);
	return RELMQ_OK;
}

relmq_code relmq__once_look_up(const relmq__once_look *look, relmq_delivery *const *ds, size_t n, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	for (size_t i = 0; i < n; i++)
		ds[i]->once.found.state = RELMQ__STEP_UNKNOWN;

	build_look(look, ds, n);
	relmq_code code = relmq__db_ask(look->db, look->sql, &rows, err);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		size_t position = strtoul(row[POSITION], NULL, 10);
		assert(position < n);
		code = read_row(look, ds[position], row, mysql_fetch_lengths(rows), err);
	}

	mysql_free_result(rows);
	return code;
}

/* --- duplicates ------------------------------------------------------------------------------- */

/* An assignment of an upsert that leaves a DONE row as it is. */
#define UNLESS_DONE(column, value) column " = IF(state = " RELMQ__SQL_INBOX_DONE ", " column ", " value "), "

relmq_code relmq__once_record_duplicates(
    relmq__db *db, relmq__buf *sql, relmq_delivery *const *ds, size_t n, relmq__error *err)
{
	size_t rows = 0;
	relmq_delivery **sorted = relmq__inbox_begin_sorted(sql, ds, n, relmq__delivery_by_id);
	if (sorted == NULL)
		return relmq__fail_nomem(err);

	relmq__buf_adds(sql,
	    "INSERT INTO message_inbox (consumer, msg_id, payload_hash, type_hash, business_key_hash, duplicate_of)"
	    " VALUES ");
	for (size_t i = 0; i < n; i++) {
		relmq_delivery *d = sorted[i];
		if (d->once.found.state != RELMQ__STEP_DONE)
			continue;

		relmq__inbox_add_row(sql, rows++, relmq__inbox_key_of(d));
		relmq__hash_add_value(sql, d->inbox.payload_hash);
		relmq__hash_add_value(sql, d->inbox.type_hash);
		relmq__hash_add_value(sql, d->inbox.key_hash);
		relmq__buf_adds(sql, ",");
		relmq__sql_bytes(sql, d->once.found.holder.bytes, d->once.found.holder.len);
		relmq__buf_adds(sql, ")");
	}
	free(sorted);

	/* A message that has failed or crashed may have a row. `state` changes last, because the others read it. */
	relmq__buf_adds(sql, " ON DUPLICATE KEY UPDATE ");
	relmq__buf_adds(sql, UNLESS_DONE("duplicate_of", "VALUES(duplicate_of)"));
	relmq__buf_adds(sql, UNLESS_DONE("payload_hash", "VALUES(payload_hash)"));
	relmq__buf_adds(sql, UNLESS_DONE("type_hash", "VALUES(type_hash)"));
	relmq__buf_adds(sql, UNLESS_DONE("business_key_hash", "VALUES(business_key_hash)"));
	relmq__buf_adds(sql, UNLESS_DONE("processed_at", "NOW(6)") UNLESS_DONE("lease_owner", "''"));
	relmq__buf_adds(sql, "lease_until = NULL, state = " RELMQ__SQL_INBOX_DONE);

	return rows > 0 ? relmq__db_run(db, sql, NULL, err) : RELMQ_OK;
}
