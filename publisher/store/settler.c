/* publisher/store/settler.c - keeps lists of confirmed and refused rows, and a list of locked rows beside each. */
#include "publisher/store/settler.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/minmax.h"
#include "publisher/store/settle.h"
#include "spans/context.h"
#include "json/write.h"

enum {
	BATCH_ROWS = RELMQ__SETTLE_MAX,
	ENOUGH_ROWS = 500,     /* a batch of this size waits for no further rows */
	WAIT_MS = 20,          /* the longest wait for a batch to fill, if the relay owns all shards */
	AROUND_MS = 10000,     /* for this long after meeting a lock, each batch checks for locks first */
	AROUND_PAUSE_MS = 100, /* pause after a batch whose rows were all locked */
	LOCKED_MAX = 100000,   /* locked rows in a list, half a KiB each; further rows keep their room in the window */
};

enum { CONFIRMED, REFUSED, LOCKED }; /* indexes of `lists`; LOCKED + CONFIRMED is the list of locked confirmed rows */

bool relmq__settler_init(relmq__settler *s, relmq__relay *relay, size_t room, relmq__settled_fn settled,
    relmq__settled_fn set_aside, void *arg)
{
	memset(s, 0, sizeof(*s));

	s->relay = relay;
	s->settled = settled;
	s->arg = arg;
	s->set_aside = set_aside;
	relmq__repeats_init(&s->failed, RELMQ_LOG_WARN, "store");
	relmq__repeats_init(&s->abandoned, RELMQ_LOG_ERROR, "store");

	for (int i = 0; i < RELMQ__LISTS; i++) {
		relmq__settle_list *p = &s->lists[i];
		p->confirmed = i % LOCKED == CONFIRMED;
		p->aside = i < LOCKED ? &s->lists[i + LOCKED] : NULL;
		p->rows = calloc(i < LOCKED ? room : LOCKED_MAX, sizeof(relmq__row *));
		if (p->rows == NULL)
			return false;
	}
	return true;
}

void relmq__settler_free(relmq__settler *s)
{
	for (relmq__settle_list *p = s->lists; p < s->lists + RELMQ__LISTS; p++) {
		for (size_t i = 0; i < p->count; i++)
			s->settled(s->arg, p->rows[i]);
		free(p->rows);
		*p = (relmq__settle_list){ 0 };
	}

	relmq__buf_free(&s->sql);
	relmq__repeats_end(&s->failed);
	relmq__repeats_end(&s->abandoned);
}

void relmq__settler_log(relmq__settler *s)
{
	relmq__repeats_tick(&s->failed);
	relmq__repeats_tick(&s->abandoned);
}

void relmq__settler_add(relmq__settler *s, relmq__row *row)
{
	relmq__settle_list *p = &s->lists[row->outcome == RELMQ__CONFIRMED ? CONFIRMED : REFUSED];
	row->outcome_ms = relmq__now_ms();
	if (p->count == 0)
		p->since_ms = row->outcome_ms;
	p->rows[p->count++] = row;
}

/* --- one batch, the front of a list --------------------------------------------------- */

static relmq_code write_batch(relmq__settler *s, const relmq__settle_list *p, relmq__db *db, size_t n, bool by_ranges,
    uint64_t *settled, relmq__error *err)
{
	const relmq__publisher_settings *settings = &s->relay->settings->publisher;
	const relmq__lease *lease = &s->relay->lease;

	/* A row leaves the outbox only as CONFIRMED, which an event that is dropped as unroutable also counts as. Only a
	 * refusal costs a row an attempt. */
	for (size_t i = 0; i < n; i++)
		assert(p->rows[i]->outcome == (p->confirmed ? RELMQ__CONFIRMED : RELMQ__REFUSED));
	if (p->confirmed) {
		RELMQ_FAIL_POINT("publisher.acked");
		return relmq__settle_confirmed(
		    db, lease, &s->sql, p->rows, n, s->relay->settings, by_ranges, settled, err);
	}

	RELMQ_FAIL_POINT("publisher.refused");
	return relmq__settle_refused(db, lease, &s->sql, p->rows, n, settings, settled, err);
}

/* Counts and logs a refused row. The line names the destination, where a typing error is likely, and says whether later
 * rows wait. */
static void note_refused(relmq__settler *s, const relmq__row *row)
{
	const relmq__publisher_settings *settings = &s->relay->settings->publisher;
	bool abandoned = relmq__settle_abandons(row, settings);
	bool by_key = settings->ordering != RELMQ__ORDER_NONE;
	char exchange[256], key[256], to[600];
	unsigned attempt = (unsigned) row->retry_count + 1;

	(void) relmq__fit_text(to, sizeof(to), "row %llu to exchange \"%s\" routing key \"%s\"",
	    (unsigned long long) row->id, relmq__bytes_text(row->item.exchange, exchange, sizeof(exchange)),
	    relmq__bytes_text(row->item.routing_key, key, sizeof(key)));

	s->relay->stats.abandoned += abandoned;

	relmq__context_log(row->msg, exchange[0] == '\0' ? key : NULL);
	if (abandoned)
		relmq__repeats_log(
		    &s->abandoned, "%s is ABANDONED after %u attempts: %s", to, attempt, row->item.reason);
	else
		relmq__repeats_log(&s->failed, "%s failed (attempt %u): %s%s", to, attempt, row->item.reason,
		    by_key && relmq__msg_header_bytes(row->msg, "x-relmq-key").len > 0 ? "; later rows of its key wait"
		                                                                       : "");
	relmq__context_log(NULL, NULL);
}

static void note_gone(relmq__settler *s, size_t n, uint64_t settled)
{
	if (settled >= n)
		return;
	s->relay->stats.gone += n - settled;
	LOG_WARN("store", "%llu of %zu rows were already gone, changed, or another relay's when settled",
	    (unsigned long long) (n - settled), n);
}

static void drop_batch(relmq__settler *s, relmq__settle_list *p, size_t n, uint64_t settled)
{
	if (p->confirmed)
		RELMQ_FAIL_POINT("publisher.settled");

	note_gone(s, n, settled);
	for (size_t i = 0; i < n; i++) {
		if (!p->confirmed)
			note_refused(s, p->rows[i]);
		s->settled(s->arg, p->rows[i]);
	}

	memmove(p->rows, p->rows + n, (p->count - n) * sizeof(*p->rows));
	p->count -= n;
	p->since_ms = relmq__now_ms();
}

/* --- around the locks of others -------------------------------------------------------- */

/* Moves a locked row to `aside`, without its payload. A refused row keeps the rest of its message, because its log line
 * needs the destination and key. */
static void set_aside(relmq__settler *s, relmq__settle_list *aside, relmq__row *row)
{
	s->set_aside(s->arg, row);
	row->locked = true;
	relmq__msg_body_unload(row->msg);

	if (aside->confirmed) {
		relmq__msg_free(row->msg);
		row->msg = NULL;
	}

	aside->rows[aside->count++] = row;
}

/* Of the first `n` rows, those that can be settled now stay at the front; returns their number. The locked ones
 * are set aside, or go to the end of the list. */
static size_t pass_locked(relmq__settler *s, relmq__settle_list *p, size_t n, const bool *locked)
{
	relmq__row *kept[BATCH_ROWS] = { NULL };
	size_t free_count = 0;
	size_t kept_count = 0;

	for (size_t i = 0; i < n; i++) {
		if (!locked[i])
			p->rows[free_count++] = p->rows[i];
		else if (p->aside != NULL && p->aside->count < LOCKED_MAX)
			set_aside(s, p->aside, p->rows[i]);
		else
			kept[kept_count++] = p->rows[i];
	}

	memmove(p->rows + free_count, p->rows + n, (p->count - n) * sizeof(*p->rows));
	p->count -= n - free_count - kept_count;
	memcpy(p->rows + p->count - kept_count, kept, kept_count * sizeof(*kept));

	if (free_count == 0 && kept_count > 0)
		p->not_before_ms = relmq__now_ms() + AROUND_PAUSE_MS;
	return free_count;
}

/* Finds the locked rows and settles the others in one transaction, which never waits for the broker. */
static relmq_code settle_around(relmq__settler *s, relmq__settle_list *p, relmq__db *db, size_t n, relmq__error *err)
{
	bool locked[BATCH_ROWS];
	uint64_t settled = 0;

	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = relmq__settle_find_locked(db, &s->sql, p->rows, n, locked, err);
	if (code != RELMQ_OK)
		return relmq__db_give_up(db, code);

	size_t free_count = pass_locked(s, p, n, locked);
	if (free_count < n)
		s->around_until_ms = relmq__now_ms() + AROUND_MS;

	n = free_count;
	if (n > 0)
		code = write_batch(s, p, db, n, false, &settled, err);
	code = relmq__db_finish(db, code, err);
	if (code == RELMQ_OK)
		drop_batch(s, p, n, settled);
	return code;
}

void relmq__settler_locked_json(const relmq__settler *s, relmq__buf *out)
{
	int64_t now = relmq__now_ms();
	int64_t oldest_ms = now;
	uint64_t id = 0;
	size_t count = 0;

	for (const relmq__settle_list *p = s->lists + LOCKED; p < s->lists + RELMQ__LISTS; p++) {
		count += p->count;
		for (size_t i = 0; i < p->count; i++)
			if (id == 0 || p->rows[i]->outcome_ms < oldest_ms) {
				oldest_ms = p->rows[i]->outcome_ms;
				id = p->rows[i]->id;
			}
	}

	relmq__json_object(out, NULL);
	relmq__json_uint(out, "rows", count);
	relmq__json_int(out, "oldest_ms", now - oldest_ms);
	relmq__json_uint(out, "id", id);
	relmq__json_end_object(out);
}

/* --- when to settle --------------------------------------------------------------------- */

/* A cancellation that came too late has counted no row, but keeps its lock on the row until its transaction ends. */
static bool has_scheduled(const relmq__settle_list *p, size_t n)
{
	for (size_t i = 0; i < n; i++)
		if (p->rows[i]->status == RELMQ__SCHEDULED)
			return true;
	return false;
}

static relmq_code settle_batch(relmq__settler *s, relmq__settle_list *p, relmq__db *db, relmq__error *err)
{
	relmq__error local = {};
	size_t most = p->confirmed ? BATCH_ROWS : ENOUGH_ROWS; /* a refusal adds its reason to the statement */
	size_t n = relmq__min(p->count, most);
	uint64_t settled = 0;

	if (p->aside == NULL || relmq__now_ms() < s->around_until_ms || has_scheduled(p, n))
		return settle_around(s, p, db, n, err);

	/* After a failure the rows stay in the list. Settling them twice is harmless, and a crash only sends them
	 * again. */
	relmq_code code = write_batch(s, p, db, n, true, &settled, &local);
	if (code == RELMQ_OK) {
		drop_batch(s, p, n, settled);
		return code;
	}

	/* With a short lease the session may time out before the lock wait does, so any error may mean a lock. */
	s->around_until_ms = relmq__now_ms() + AROUND_MS;
	if (local.native == ER_LOCK_WAIT_TIMEOUT) {
		LOG_WARN("store", "%s: another session has locked rows that were sent; the others are settled first",
		    local.text);
		code = RELMQ_OK;
	} else if (err != NULL) {
		*err = local;
	}
	return code;
}

/* A relay among three gets a third of the rows, so it waits three times as long for a batch of the same size. A refused
 * row holds its key meanwhile, and does not wait longer. */
static int64_t due_ms(const relmq__settler *s, const relmq__settle_list *p)
{
	unsigned held = s->relay->lease.held_count;
	int64_t wait_ms = p->confirmed && held > 0
	    ? RELMQ_FAIL_NUMBER("publisher.settle_ms", WAIT_MS) * RELMQ__SHARDS / held
	    : WAIT_MS;

	if (p->count == 0)
		return INT64_MAX;
	int64_t due = p->count >= ENOUGH_ROWS ? 0 : p->since_ms + wait_ms;
	return relmq__max(due, p->not_before_ms);
}

int64_t relmq__settler_due_ms(const relmq__settler *s)
{
	int64_t due = INT64_MAX;
	for (int i = 0; i < RELMQ__LISTS; i++)
		due = relmq__min(due, due_ms(s, &s->lists[i]));
	return due;
}

/* A fuller batch is worth a wait, because each statement costs a write to the server's disk. The keys of confirmed
 * rows are free meanwhile. */
static bool batch_is_due(const relmq__settler *s, const relmq__settle_list *p, bool last)
{
	int64_t now = relmq__now_ms();
	return last ? p->count > 0 && now >= p->not_before_ms : due_ms(s, p) <= now;
}

/* Without a broker, a confirm is a COMMIT in this database, and a new session may be on a replica that lacks that
 * COMMIT. So a row that was appended before the session was replaced stays in the outbox, and is sent again. */
static void leave_earlier_appends(relmq__settler *s, relmq__settle_list *p)
{
	size_t kept = 0;

	for (size_t i = 0; i < p->count; i++) {
		if (p->rows[i]->item.sent_ms < s->regained_ms)
			s->settled(s->arg, p->rows[i]);
		else
			p->rows[kept++] = p->rows[i];
	}
	p->count = kept;
}

relmq_code relmq__settler_run(relmq__settler *s, relmq__db *db, bool last, relmq__error *err)
{
	relmq_code code = RELMQ_OK;

	for (relmq__settle_list *p = s->lists; p < s->lists + RELMQ__LISTS; p++) {
		if (p->confirmed && s->relay->lease.without_broker && batch_is_due(s, p, last))
			leave_earlier_appends(s, p);
		while (code == RELMQ_OK && batch_is_due(s, p, last)) {
			code = settle_batch(s, p, db, err);
			if (p->aside == NULL)
				/* one batch of locked rows a turn: a long list must not delay the leases' renewal */
				break;
		}
	}
	return code;
}
