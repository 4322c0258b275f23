/* consumer/held_keys/lists_settle.c - records the outcomes of series in one transaction. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/idset.h"
#include "consumer/held_keys/lists.h"
#include "db/list.h"
#include "db/literal.h"

typedef enum row_outcome {
	GONE,     /* the message had its effect, or is parked */
	LATER,    /* RETRY */
	UNTOUCHED /* not begun */
} row_outcome;

static row_outcome outcome_of(const relmq_delivery *d)
{
	return d->state == RELMQ__DELIVERY_DROPPED ? UNTOUCHED : d->state == RELMQ__DELIVERY_DEFERRED ? LATER : GONE;
}

static amqp_bytes_t list_of(const relmq__series *s)
{
	return (amqp_bytes_t){ s->list_len, (void *) (uintptr_t) s->list };
}

/* An older consumer leases a row without naming a lock. */
static const char *set_unleased(const relmq__lists *h)
{
	return h->lock[0] != '\0' ? " SET d.starts = 0, d.lease_lock = NULL" : " SET d.starts = 0";
}

/* Names the rows with this outcome, each with its count of copies. */
static void name_rows(relmq__lists *h, const struct relmq__series_list *list, row_outcome outcome)
{
	const relmq__series *s;
	TAILQ_FOREACH(s, list, link)
	for (size_t i = 0; i < s->count; i++)
		if (outcome_of(s->ds[i]) == outcome)
			relmq__lists_name(h, s->ds[i]->row.position, s->ds[i]->row.copies);
}

/* A parked message may have been replayed by now, and its copy acked because this row stands for it. So a row that a
 * copy has joined stays, as a new message; if the inbox knows the id, the row goes next time. Its starts stay, too: the
 * copy may have come because the message killed a process, which must not repeat for ever. */
static void remove_gone(relmq__lists *h, const struct relmq__series_list *list, bool any_copies)
{
	name_rows(h, list, GONE);
	relmq__lists_write(h, "DELETE d FROM", " AND d.copies = j.n");
	if (!any_copies)
		return;
	name_rows(h, list, GONE);
	relmq__lists_write(h, "UPDATE",
	    " SET d.attempts = 0, d.reason = NULL,"
	    " d.next_attempt_at = CASE WHEN d.next_attempt_at IS NOT NULL THEN NOW(6) END");
}

/* The count is set and not raised, so that it may be written twice. A list of its own has the name of its message,
 * which must differ from the name of the list that it leaves. */
static void put_off(relmq__lists *h, const struct relmq__series_list *list)
{
	const relmq__series *s;
	relmq__buf rows = { 0 };
	bool any_leaves = false;
	TAILQ_FOREACH(s, list, link)
	for (size_t i = 0; i < s->count; i++) {
		const relmq_delivery *d = s->ds[i];
		if (outcome_of(d) != LATER)
			continue;
		relmq__list_row(&rows);
		relmq__list_number(&rows, d->row.position);
		relmq__list_number(&rows, d->attempt);
		relmq__list_number(&rows, (uint64_t) d->delay_ms * 1000);
		relmq__list_number(&rows, d->row.leaves);
		relmq__list_text(&rows, d->reason);
		any_leaves = any_leaves || d->row.leaves;
	}
	if (rows.len == 0 && !rows.failed)
		return;
	relmq__lists_begin(h, "");
	relmq__list_join(&h->sql, "UPDATE", &rows,
	    "p BIGINT UNSIGNED, tries INT UNSIGNED, us BIGINT, goes INT, why VARCHAR(1024) CHARACTER SET utf8mb4",
	    " STRAIGHT_JOIN message_deferred d FORCE INDEX (position) ON d.position = j.p");
	relmq__buf_addf(&h->sql,
	    "%s, d.attempts = j.tries, d.next_attempt_at = NOW(6) + INTERVAL j.us MICROSECOND, d.reason = j.why",
	    set_unleased(h));
	if (any_leaves)
		relmq__buf_adds(&h->sql,
		    ", d.business_key = CASE WHEN j.goes = 0 THEN d.business_key WHEN d.business_key <> d.msg_id"
		    " THEN d.msg_id ELSE CONCAT(LEFT(d.msg_id, 254), '/') END");
	relmq__buf_free(&rows);
	(void) relmq__trip_add(&h->trip, &h->sql, RELMQ__TRIP_PLAIN);
}

static bool waits(const relmq__series *s)
{
	bool waits = false;
	for (size_t i = 0; i < s->count; i++)
		waits = waits || (outcome_of(s->ds[i]) == LATER && !s->ds[i]->row.leaves);
	return waits;
}

/* If no row was postponed, the key's next row is due at once. It is found first and then updated by position: an UPDATE
 * with that ORDER BY and LIMIT reads the whole list on one of the two servers. */
static void go_on(relmq__lists *h, const struct relmq__series_list *list)
{
	const relmq__series *s;
	relmq__lists_begin(h, "UPDATE (");
	size_t empty = h->sql.len;
	TAILQ_FOREACH(s, list, link)
	if (!waits(s))
		relmq__lists_add_front(h, s->ds[0]->consumer, list_of(s), "", 1);
	if (h->sql.len == empty && !h->sql.failed)
		return;
	relmq__buf_adds(&h->sql,
	    ") f STRAIGHT_JOIN message_deferred d FORCE INDEX (position) ON d.position = f.position"
	    " SET d.next_attempt_at = NOW(6)");
	(void) relmq__trip_add(&h->trip, &h->sql, RELMQ__TRIP_PLAIN);
}

/* --- what is locked ---------------------------------------------------------------------------- */

/* Reads all rows that may change: those of each series, and the next one of its key. The second column is the first
 * position of the series. */
static relmq_code read_fronts(relmq__lists *h, const struct relmq__series_list *list, MYSQL_RES **out, relmq_error *err)
{
	const relmq__series *s = NULL;
	relmq__lists_begin(h, "");
	TAILQ_FOREACH(s, list, link)
	{
		char first[32];
		(void) snprintf(first, sizeof(first), ", %llu", (unsigned long long) s->ds[0]->row.position);
		relmq__lists_add_front(h, s->ds[0]->consumer, list_of(s), first, s->count + 1);
	}
	return relmq__lists_ask(h, out, err);
}

static void move(struct relmq__series_list *from, struct relmq__series_list *to, uint64_t first_position)
{
	relmq__series *s = TAILQ_FIRST(from);
	while (s != NULL && s->ds[0]->row.position != first_position)
		s = TAILQ_NEXT(s, link);
	if (s == NULL)
		return; /* moved already, for another of its rows */
	TAILQ_REMOVE(from, s, link);
	TAILQ_INSERT_TAIL(to, s, link);
}

static relmq_code pass_by_locked(relmq__lists *h, struct relmq__series_list *list, struct relmq__series_list *locked,
    bool *any_copies, relmq_error *err)
{
	MYSQL_RES *fronts = NULL, *rows = NULL;
	relmq__idset acquired;
	relmq_code code = relmq__idset_init(&acquired, 0) ? read_fronts(h, list, &fronts, err) : relmq__fail_nomem(err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(fronts)) != NULL;)
		relmq__lists_name(h, strtoull(row[0], NULL, 10), 0);
	if (code == RELMQ_OK) {
		mysql_data_seek(fronts, 0);
		code = relmq__lists_lock(h, "SELECT d.position, d.copies > 0 FROM", &rows, err);
	}
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		*any_copies = *any_copies || row[1][0] == '1';
		code = relmq__idset_add(&acquired, strtoull(row[0], NULL, 10)) ? RELMQ_OK : relmq__fail_nomem(err);
	}
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(fronts)) != NULL;)
		if (!relmq__idset_has(&acquired, strtoull(row[0], NULL, 10)))
			move(list, locked, strtoull(row[1], NULL, 10));
	relmq__idset_free(&acquired);
	return code;
}

/* --- the transaction ---------------------------------------------------------------------- */

relmq_code relmq__lists_settle(
    relmq__lists *h, struct relmq__series_list *list, struct relmq__series_list *locked, relmq_error *err)
{
	bool any_copies = false;
	relmq__trip_begin(&h->trip);
	relmq_code code = pass_by_locked(h, list, locked, &any_copies, err);
	if (code == RELMQ_OK) {
		remove_gone(h, list, any_copies);
		put_off(h, list);
		name_rows(h, list, UNTOUCHED);
		relmq__lists_write(h, "UPDATE", set_unleased(h));
		go_on(h, list);
	}
	code = relmq__lists_commit(h, code, err);
	if (code == RELMQ_OK)
		RELMQ_FAIL_POINT("consumer.settled");
	return code;
}
