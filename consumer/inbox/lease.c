/* consumer/inbox/lease.c - the statements that take, renew, finish and release claims. */
#include "consumer/inbox/lease.h"

#include <endian.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/host.h"
#include "base/minmax.h"
#include "consumer/inbox/hashes.h"
#include "consumer/inbox/keys.h"
#include "consumer/inbox/once_per.h"
#include "db/list.h"
#include "db/literal.h"
#include "db/times.h"
#include "mq/fields.h"
#include "records/message/inbox.h"

#define OURS        "state = " RELMQ__SQL_INBOX_PROCESSING " AND epoch = %llu AND lease_owner LIKE %s:bytes"
#define DONE        "i.state = " RELMQ__SQL_INBOX_DONE ", i.processed_at = NOW(6), i.lease_until = NULL"
#define OWNERS_LOCK "SUBSTRING_INDEX(lease_owner, ':', -1)"

enum {
	UPSERT_BATCHES = 100,
	RENEWED_MS = 25000,   /* a living owner renews its lease within this time, however long the lease is */
	GRACE_CHECK_MS = 100, /* between two reads of a claim whose lease has run out, but counts still */
	RECHECK_MS = 1000     /* the longest pause between two reads of another worker's claim */
};

void relmq__claimer_init(relmq__claimer *c, relmq__db *db, int64_t lease_ms, const char *process, unsigned worker)
{
	*c = (relmq__claimer){ .db = db, .process = process, .worker = worker, .lease_ms = lease_ms };
}

/* lease_owner ends with the name of the worker's lock. Without a lock, its last part is only the worker's number:
 * other consumers would take a living worker for dead if its claims named a lock that it lacks. */
void relmq__claimer_opened(relmq__claimer *c)
{
	char host[33], prefix[RELMQ__LOCK_NAME_SIZE];
	bool has_lock = relmq__liveness_take(c->db, c->process, c->worker);
	c->renamed = c->renamed || has_lock != c->has_lock;
	c->has_lock = has_lock;

	relmq__host_name(host, sizeof(host));
	relmq__liveness_prefix(prefix, c->process);
	(void) snprintf(c->owner, sizeof(c->owner), "%s:%d:%s%c%u", host, (int) getpid(), prefix,
	    c->has_lock ? '.' : ':', c->worker);
	memcpy(c->any_owner, c->owner, sizeof(c->any_owner));
	*strrchr(c->any_owner, c->has_lock ? '.' : ':') = '_';
}

void relmq__claimer_free(relmq__claimer *c)
{
	relmq__buf_free(&c->sql);
}

/* --- taking ------------------------------------------------------------------------------ */

static void build_insert(relmq__claimer *c, relmq_delivery *const *sorted, size_t n)
{
	relmq__buf *b = &c->sql;
	bool has_steps = relmq__once_any_step(sorted, n);

	relmq__buf_reset(b);
	relmq__buf_addf(b,
	    "INSERT INTO message_inbox"
	    " (consumer, msg_id, payload_hash, type_hash, business_key_hash%s, state, processed_at, attempts, epoch,"
	    " lease_owner, lease_until) VALUES ",
	    has_steps ? ", step_hash, once_per_hash" : "");

	for (size_t i = 0; i < n; i++) {
		relmq__inbox_add_row(b, i, relmq__inbox_key_of(sorted[i]));
		relmq__hash_add_value(b, sorted[i]->inbox.payload_hash);
		relmq__hash_add_value(b, sorted[i]->inbox.type_hash);
		relmq__hash_add_value(b, sorted[i]->inbox.key_hash);
		if (has_steps) {
			relmq__hash_add_value(b, relmq__once_step_hash(sorted[i]));
			relmq__hash_add_value(b, sorted[i]->once.once_per_hash);
		}
		relmq__sql_addf(b, "," RELMQ__SQL_INBOX_PROCESSING ",NOW(6),1,1,%s:bytes," RELMQ__FROM_NOW ")",
		    c->owner, (long long) c->lease_ms * 1000);
	}
}

/* Ends a lease whose owner's named lock is free, but only if the batch has a redelivered message. A living worker may
 * lack its session for a moment; a redelivery shows that its process has lost the broker too. */
static void add_end_of_dead_leases(relmq__claimer *c, relmq_delivery *const *ds, size_t n)
{
	char prefix[RELMQ__LOCK_NAME_SIZE];
	bool redelivered = false;
	for (size_t i = 0; i < n; i++)
		redelivered = redelivered || ds[i]->broker.delivered != RELMQ__DELIVERED_ONCE || ds[i]->may_crash;

	relmq__liveness_prefix(prefix, c->process);
	if (c->has_lock && redelivered && !c->in_grace)
		relmq__sql_addf(&c->sql,
		    " lease_until = IF(lease_until > NOW(6) AND " OWNERS_LOCK " LIKE '" RELMQ__LOCK_PREFIX
		    "%%' AND " OWNERS_LOCK " NOT LIKE CONCAT(%s:bytes, '.%%') AND IS_FREE_LOCK(" OWNERS_LOCK
		    "), NOW(6), lease_until),",
		    prefix);
}

#define HAD_NO_EFFECT "(payload_hash IS NULL OR epoch <= IFNULL(untouched_epoch, 0))"

/* Builds the upsert that takes free claims. A claim is free without a running lease, or if this worker owns it: a
 * worker runs an id only once at a time, so its own claim is left over from an aborted run. The columns that this
 * condition reads change last, because each assignment sees the earlier ones. A message with may_crash counts one more
 * start if a lease ran out: the message may have killed the owner. A released claim, or this worker's own, is no sign
 * of a crash.
 *
 * Another worker's lease is cut to what a living owner needs. So a dead owner's lease ends in time even if the
 * database's clock went back, which a processed_at in the future proves. */
static void build_take(relmq__claimer *c, relmq_delivery *const *sorted, size_t n)
{
	relmq__buf *b = &c->sql;
	long long lease_us = (long long) c->lease_ms * 1000;
	relmq__buf condition = { 0 };
	relmq__sql_addf(&condition,
	    "(state = " RELMQ__SQL_INBOX_PROCESSING " AND (lease_until IS NULL%s OR lease_owner LIKE %s:bytes))",
	    c->in_grace ? "" : " OR lease_until <= NOW(6)", c->any_owner);
	const char *is_free = relmq__buf_text(&condition);

	build_insert(c, sorted, n);
	relmq__buf_adds(b, " ON DUPLICATE KEY UPDATE");
	add_end_of_dead_leases(c, sorted, n);

	/* The row keeps the hashes of a message whose calls may have had an effect. */
	relmq__sql_addf(b,
	    " type_hash = CASE WHEN %s AND " HAD_NO_EFFECT " THEN VALUES(type_hash) ELSE type_hash END,"
	    " payload_hash = CASE WHEN %s AND " HAD_NO_EFFECT " THEN VALUES(payload_hash) ELSE payload_hash END,",
	    is_free, is_free);

	relmq__sql_addf(b, " attempts = CASE WHEN NOT %s THEN attempts", is_free);
	if (sorted[0]->may_crash)
		relmq__sql_addf(b,
		    " WHEN lease_until IS NULL OR lease_owner LIKE %s:bytes THEN attempts"
		    " ELSE attempts + 1 END,",
		    c->any_owner);
	else
		relmq__buf_adds(b, " ELSE 1 END,");

	relmq__sql_addf(b,
	    " processed_at = CASE WHEN %s THEN NOW(6) ELSE processed_at END,"
	    " epoch = CASE WHEN %s THEN epoch + 1 ELSE epoch END,"
	    " lease_owner = CASE WHEN %s THEN %s:bytes ELSE lease_owner END,"
	    " lease_until = CASE WHEN %s THEN " RELMQ__FROM_NOW
	    " ELSE LEAST(lease_until, " RELMQ__NOW_PLUS("IF(processed_at > NOW(6), %lld, %lld)") ") END",
	    is_free, is_free, is_free, c->owner, is_free, lease_us, lease_us,
	    c->lease_ms > RENEWED_MS ? lease_us : RENEWED_MS * 1000LL);

	relmq__buf_free(&condition);
}

static void build_read(relmq__claimer *c, relmq_delivery *const *ds, size_t n)
{
	relmq__buf *b = &c->sql;
	relmq__buf_reset(b);
	relmq__sql_addf(b,
	    "SELECT msg_id, state, epoch, attempts, lease_owner LIKE %s:bytes,"
	    " " RELMQ__UNTIL_US("lease_until") " DIV 1000, payload_hash, type_hash, %s"
	                                       " FROM message_inbox FORCE INDEX (PRIMARY)",
	    c->any_owner, RELMQ__ONCE_CALL_COLUMNS);
	relmq__inbox_add_where_in(b, ds, n);
}

static int compare_id(const void *key, const void *element)
{
	amqp_bytes_t id = relmq__delivery_id_bytes(*(relmq_delivery *const *) element);
	return relmq__bytes_compare(*(const amqp_bytes_t *) key, id);
}

/* When to read another worker's claim again: at its lease's end, but soon anyway, as that worker may finish early. */
static int64_t recheck_at_ms(const char *left)
{
	int64_t ms = left != NULL ? strtoll(left, NULL, 10) : 0;
	if (ms < 0)
		return relmq__now_ms() + GRACE_CHECK_MS;
	return relmq__now_ms() + relmq__min(ms + 1, RECHECK_MS);
}

/* For a claim that this worker took, an unchanged epoch shows that it was not taken over, even after a release. */
static relmq__claim read_claim(relmq_delivery *d, MYSQL_ROW row)
{
	uint64_t epoch = strtoull(row[2], NULL, 10);
	unsigned attempts = (unsigned) strtoul(row[3], NULL, 10);
	d->inbox.known = relmq__hashes_read_known(row + 6);

	if (strtoul(row[1], NULL, 10) == RELMQ__INBOX_DONE)
		return RELMQ__CLAIM_DONE;

	/* Each take-over raises the epoch. A delivery that has no epoch yet knows its claim by the owner. */
	bool is_ours = d->inbox.epoch != 0 ? d->inbox.epoch == epoch : row[4][0] != '0';
	if (!is_ours) {
		d->not_before_ms = recheck_at_ms(row[5]);
		return RELMQ__CLAIM_OTHERS;
	}

	d->inbox.epoch = epoch;
	d->inbox.starts = attempts > 0 ? attempts - 1 : 0;
	return RELMQ__CLAIM_OURS;
}

static relmq_code read_claims(
    relmq__claimer *c, relmq_delivery **sorted, size_t n, relmq__claim *claims, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	build_read(c, sorted, n);
	relmq_code code = relmq__db_ask(c->db, &c->sql, &res, err);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		amqp_bytes_t id = { mysql_fetch_lengths(res)[0], row[0] };
		relmq_delivery **at = bsearch(&id, sorted, n, sizeof(*sorted), compare_id);
		if (at == NULL)
			continue;
		claims[at - sorted] = read_claim(*at, row);
		code = relmq__once_read_calls(*at, row + 8, mysql_fetch_lengths(res) + 8, err);
	}
	mysql_free_result(res);

	return code;
}

/* Usually all ids are new, and one plain INSERT claims them. Known ids come in bursts, so after that INSERT has met
 * one, the next batches go straight to the upsert. */
static relmq_code take_fresh(relmq__claimer *c, relmq_delivery **sorted, size_t n, bool *taken, relmq__error *err)
{
	*taken = false;
	if (c->upsert_batches > 0 || sorted[0]->may_crash) {
		if (c->upsert_batches > 0)
			c->upsert_batches--;
		return RELMQ_OK;
	}

	build_insert(c, sorted, n);
	relmq_code code = relmq__db_run(c->db, &c->sql, NULL, err);
	*taken = code == RELMQ_OK;

	if (code != RELMQ_EDB || mysql_errno(c->db->mysql) != ER_DUP_ENTRY)
		return code;
	c->upsert_batches = UPSERT_BATCHES;
	return RELMQ_OK;
}

static relmq_code take(relmq__claimer *c, relmq_delivery **sorted, size_t n, relmq__claim *claims, relmq__error *err)
{
	bool taken;
	relmq_code code = take_fresh(c, sorted, n, &taken, err);

	for (size_t i = 0; i < n; i++) {
		claims[i] = taken ? RELMQ__CLAIM_OURS : RELMQ__CLAIM_OTHERS;
		sorted[i]->inbox.epoch = taken; /* the first epoch is 1 */
		sorted[i]->inbox.starts = 0;
		if (!taken)
			continue;

		sorted[i]->inbox.idempotency_key = amqp_empty_bytes;
		sorted[i]->inbox.untouched_epoch = 0;
		sorted[i]->inbox.step_hash = relmq__once_step_hash(sorted[i]);
		sorted[i]->inbox.once_per_hash = sorted[i]->once.once_per_hash;
	}
	if (code != RELMQ_OK || taken)
		return code;

	build_take(c, sorted, n);
	code = relmq__db_run(c->db, &c->sql, NULL, err);
	return code == RELMQ_OK ? read_claims(c, sorted, n, claims, err) : code;
}

typedef relmq_code asking(relmq__claimer *, relmq_delivery **, size_t, relmq__claim *, relmq__error *);

/* Calls `ask` with the deliveries sorted by id, so that two workers cannot deadlock. `claims` has the order of `ds`. */
static relmq_code ask_sorted(
    relmq__claimer *c, asking *ask, relmq_delivery *const *ds, size_t n, relmq__claim *claims, relmq__error *err)
{
	relmq_delivery **sorted = malloc(n * sizeof(*sorted));
	relmq__claim *found = calloc(n, sizeof(*found));
	relmq_code code = RELMQ_ENOMEM;

	if (sorted != NULL && found != NULL) {
		memcpy(sorted, ds, n * sizeof(*sorted));
		qsort(sorted, n, sizeof(*sorted), relmq__delivery_by_id);
		code = ask(c, sorted, n, found, err);
	} else {
		(void) relmq__fail_nomem(err);
	}

	for (size_t i = 0; i < n && code == RELMQ_OK; i++) {
		relmq_delivery **at = bsearch(&ds[i], sorted, n, sizeof(*sorted), relmq__delivery_by_id);
		claims[i] = found[at - sorted];
	}

	free(sorted);
	free(found);
	return code;
}

relmq_code relmq__claim_take(
    relmq__claimer *c, relmq_delivery *const *ds, size_t n, relmq__claim *claims, relmq__error *err)
{
	return ask_sorted(c, take, ds, n, claims, err);
}

relmq_code relmq__claim_read(
    relmq__claimer *c, relmq_delivery *const *ds, size_t n, relmq__claim *claims, relmq__error *err)
{
	return ask_sorted(c, read_claims, ds, n, claims, err);
}

/* Uses NOWAIT, because SKIP LOCKED could not tell a missing row from one that an open transaction has inserted. On
 * MySQL, NOWAIT still waits for a lock on the whole table; that wait is returned as a failure. */
relmq_code relmq__claim_find_locked(relmq__claimer *c, relmq_delivery *const *ds, size_t n, relmq__error *err)
{
	for (size_t at = 0, part = n; at < n;) {
		MYSQL_RES *res = NULL;

		part = relmq__min(part, n - at);
		build_read(c, ds + at, part);
		relmq__buf_adds(&c->sql, " FOR UPDATE NOWAIT");
		relmq_code code = relmq__db_ask(c->db, &c->sql, &res, err);
		mysql_free_result(res);

		bool locked = code == RELMQ_EDB &&
		    err->native == (c->db->is_mariadb ? ER_LOCK_WAIT_TIMEOUT : RELMQ__ER_MYSQL_LOCK_NOWAIT);
		if (code != RELMQ_OK && !locked)
			return code;

		if (locked && part > 1) {
			part /= 2;
			continue;
		}

		for (size_t end = at + part; at < end; at++)
			ds[at]->inbox.locked = locked;
		part *= locked ? 1 : 2;
	}
	return RELMQ_OK;
}

/* --- this worker's claims ----------------------------------------------------------------- */

static relmq_code change(
    relmq__claimer *c, relmq_delivery *const *ds, size_t n, const char *set, uint64_t *changed, relmq__error *err)
{
	relmq__buf *b = &c->sql;
	relmq__buf_reset(b);
	relmq__list_begin(b, "UPDATE");

	for (size_t i = 0; i < n; i++) {
		amqp_bytes_t id = relmq__delivery_id_bytes(ds[i]);
		uint64_t hash = htobe64(ds[i]->inbox.payload_hash);
		relmq__list_row(b);
		relmq__list_bytes(b, id.bytes, id.len);
		relmq__list_number(b, ds[i]->inbox.epoch);
		relmq__list_bytes(b, &hash, sizeof(hash));
		relmq__list_number(b, ds[i]->inbox.is_untouched);
	}

	relmq__list_end(b, "id VARCHAR(510), epoch BIGINT UNSIGNED, hash VARCHAR(16), untouched INT",
	    " STRAIGHT_JOIN message_inbox i FORCE INDEX (PRIMARY) ON i.consumer = ");
	relmq__sql_bytes(b, ds[0]->consumer, strlen(ds[0]->consumer));
	relmq__sql_addf(b,
	    " AND i.msg_id = UNHEX(j.id) AND i.epoch = j.epoch SET %s"
	    " WHERE i.state = " RELMQ__SQL_INBOX_PROCESSING " AND i.lease_owner LIKE %s:bytes",
	    set, c->any_owner);

	return relmq__db_run(c->db, &c->sql, changed, err);
}

relmq_code relmq__claim_renew(relmq__claimer *c, relmq_delivery *const *ds, size_t n, relmq__error *err)
{
	relmq__buf set = { 0 };
	relmq__sql_addf(&set, "i.lease_until = " RELMQ__FROM_NOW ", i.lease_owner = %s:bytes",
	    (long long) c->lease_ms * 1000, c->owner);
	relmq_code code = change(c, ds, n, relmq__buf_text(&set), NULL, err);
	relmq__buf_free(&set);
	return code;
}

/* Marks claims of one epoch DONE by an upsert, which touches no other row and costs half of change(). A claim that was
 * deleted is inserted as DONE, which is true. Each changed row counts as two. */
static relmq_code finish_alike(relmq__claimer *c, relmq_delivery *const *ds, size_t n, bool *all, relmq__error *err)
{
	uint64_t affected = 0;
	unsigned long long epoch = ds[0]->inbox.epoch;
	relmq__buf *b = &c->sql;

	relmq__buf_reset(b);
	relmq__buf_adds(b, "INSERT INTO message_inbox (consumer, msg_id, payload_hash, epoch) VALUES ");
	for (size_t i = 0; i < n; i++) {
		relmq__inbox_add_row(b, i, relmq__inbox_key_of(ds[i]));
		relmq__hash_add_value(b, ds[i]->inbox.payload_hash);
		relmq__sql_addf(b, ",%llu)", epoch);
	}

	relmq__buf_adds(b, " ON DUPLICATE KEY UPDATE");
	relmq__sql_addf(b, " payload_hash = CASE WHEN " OURS " THEN VALUES(payload_hash) ELSE payload_hash END,", epoch,
	    c->any_owner);
	relmq__sql_addf(b,
	    " processed_at = CASE WHEN " OURS " THEN NOW(6) ELSE processed_at END,"
	    " lease_until = CASE WHEN " OURS " THEN NULL ELSE lease_until END,"
	    " state = CASE WHEN " OURS " THEN " RELMQ__SQL_INBOX_DONE " ELSE state END",
	    epoch, c->any_owner, epoch, c->any_owner, epoch, c->any_owner);

	relmq_code code = relmq__db_run(c->db, &c->sql, &affected, err);
	*all = n == 1 ? affected > 0 : affected == 2 * n;
	return code;
}

relmq_code relmq__claim_finish(relmq__claimer *c, relmq_delivery *const *ds, size_t n, bool *all, relmq__error *err)
{
	uint64_t marked = 0;
	size_t alike = 1;
	while (alike < n && ds[alike]->inbox.epoch == ds[0]->inbox.epoch)
		alike++;

	if (alike == n) /* the usual case: all claims have the same epoch */
		return finish_alike(c, ds, n, all, err);

	relmq_code code = change(c, ds, n, DONE ", i.payload_hash = NULLIF(CONV(j.hash, 16, 10), '0')", &marked, err);
	*all = marked == n;
	return code;
}

relmq_code relmq__claim_note_untouched(relmq__claimer *c, relmq_delivery *const *ds, size_t n, relmq__error *err)
{
	return change(c, ds, n, "i.untouched_epoch = i.epoch", NULL, err);
}

relmq_code relmq__claim_release(relmq__claimer *c, relmq_delivery *const *ds, size_t n, bool *all, relmq__error *err)
{
	uint64_t released = 0;
	relmq_code code = change(c, ds, n,
	    "i.lease_until = NULL, i.lease_owner = '', i.untouched_epoch = IF(j.untouched, i.epoch, i.untouched_epoch)",
	    &released, err);
	*all = released == n;
	return code;
}
