/* admin/install/erase/remove.c - deletes the messages that were found, and empties the rows that must stay. Each
 * statement names its rows by a unique key, so it locks no other row and no gap. */
#include <string.h>

#include "admin/install/erase/erasure.h"
#include "base/failpoint.h"
#include "mq/fields.h"
#include "records/waiting/deferred_row.h"
#include "records/waiting/deferred_table.h"
#include "records/waiting/failure_table.h"

enum { BATCH = 100, TRIES = 3 };

static relmq_code run(relmq__erasure *e, relmq__buf *sql, relmq__error *err)
{
	unsigned tries = 0;
	relmq_code code = RELMQ_OK;

	do
		code = e->changes ? relmq__db_run(&e->db, sql, NULL, err) : RELMQ_OK;
	while (relmq__db_again(&e->db, code, &tries, TRIES));

	relmq__buf_reset(sql);
	RELMQ_FAIL_POINT("erase.changed");
	return code == RELMQ_OK ? relmq__erasure_tick(e, err) : code;
}

/* --- the audit ------------------------------------------------------------------------------- */

/* Another key's message may have the same id in another queue. A SENT row names no queue, but its time of writing. */
#define JOIN_SOUGHT                                                                      \
	" STRAIGHT_JOIN message_sought s FORCE INDEX (msg_id) ON s.msg_id = UNHEX(j.id)" \
	" AND (s.queue = UNHEX(j.queue) OR " RELMQ__IS_BORN("s.written_at") ")"

/* The audit would go on asking for a message that nobody can send again. */
static relmq_code end_searches(relmq__erasure *e, relmq__error *err)
{
	relmq__buf ids = { 0 }, sql = { 0 };
	relmq_code code = RELMQ_OK;

	for (size_t at = 0; code == RELMQ_OK && at < e->count;) {
		int64_t count = 0;
		relmq__erasure_list_ids(e, &at, &ids);
		relmq__list_join(&sql, "SELECT COUNT(DISTINCT s.queue, s.msg_id) FROM", &ids, RELMQ__ERASURE_ID_COLUMNS,
		    JOIN_SOUGHT);
		code = relmq__db_number(&e->db, 0, &count, err, "%s", relmq__buf_text(&sql));
		relmq__buf_reset(&sql);
		if (code != RELMQ_OK || count == 0)
			continue;

		relmq__list_join(&sql, "DELETE s FROM", &ids, RELMQ__ERASURE_ID_COLUMNS, JOIN_SOUGHT);
		code = run(e, &sql, err);
		e->counts[RELMQ__IN_SOUGHT] += code == RELMQ_OK ? (uint64_t) count : 0;
	}

	relmq__buf_free(&ids);
	relmq__buf_free(&sql);
	return code;
}

/* --- rows ------------------------------------------------------------------------------------ */

typedef struct statement { /* a list of rows stands between the head and the tail */
	relmq__erase_store store;
	const char *head, *tail;
} statement;

#define JOIN_NAMED(table, alias, created) RELMQ__JOIN_BY_ID(table, alias) " AND " RELMQ__IS_BORN(alias "." created)
#define IS_LIVE \
	"f.state IN (" RELMQ__SQL_FAILURE_RETRYING ", " RELMQ__SQL_FAILURE_PARKED ", " RELMQ__SQL_FAILURE_HELD ")"

static const statement failures = { RELMQ__IN_FAILURE, "UPDATE",
	" STRAIGHT_JOIN message_failure f FORCE INDEX (PRIMARY) ON f.consumer = UNHEX(j.c) AND f.msg_id = UNHEX(j.id)"
	" SET f.reason = " RELMQ__SQL_ERASED ", f.first_reason = " RELMQ__SQL_ERASED ","
	" f.state_at = IF(" IS_LIVE ", NOW(6), f.state_at), f.state = IF(" IS_LIVE ", " RELMQ__SQL_FAILURE_DROPPED
	", f.state)" };
/* An edit's command line may have the values of headers. " --to " stays, which tells relmq__where_redirected() that the
 * message went to another queue. */
static const statement actions = { RELMQ__IN_ACTION, "UPDATE",
	JOIN_NAMED("message_action", "t",
	    "created_at") " LEFT JOIN message_action a FORCE INDEX (PRIMARY) ON a.id = t.action_id"
	                  " SET t.message = NULL, t.new_body = NULL, a.what = IF(a.kind <> 'edit', a.what,"
	                  " CONCAT(" RELMQ__SQL_ERASED
	                  ", IF(LOCATE(' --to ', a.what) > 0, '; had --to and a destination', '')))" };
static const statement outbox = { RELMQ__IN_OUTBOX, "DELETE o FROM", JOIN_NAMED("message_outbox", "o", "created_at") };
static const statement parked = { RELMQ__IN_PARKED, "DELETE p FROM", JOIN_NAMED("message_parked", "p", "parked_at") };

static void list_row(relmq__buf *list, const relmq__stored *m)
{
	if (m->store != RELMQ__IN_FAILURE) {
		relmq__list_name(list, m->row);
		return;
	}
	relmq__list_row(list);
	relmq__list_bytes(list, m->inbox, strlen(m->inbox));
	relmq__list_bytes(list, m->id.bytes, m->id.len);
}

/* Goes from the last row to the first. If the FAILED row that holds a key went first, a relay would send the others. */
static relmq_code change_rows(relmq__erasure *e, const statement *s, relmq__error *err)
{
	relmq__buf list = { 0 }, sql = { 0 };
	relmq_code code = RELMQ_OK;
	uint64_t listed_row = 0;

	for (size_t at = e->count; code == RELMQ_OK && at > 0;) {
		size_t count = 0;
		for (relmq__buf_reset(&list); at > 0 && count < BATCH; at--) {
			const relmq__stored *m = &e->stored[at - 1];
			if (m->store != s->store || relmq__stored_runs(e, m) ||
			    (m->row.id != 0 && m->row.id == listed_row))
				continue;
			list_row(&list, m);
			listed_row = m->row.id;
			count++;
		}

		if (count == 0)
			break;

		relmq__list_join(&sql, s->head, &list,
		    s == &failures ? "c VARCHAR(510), id VARCHAR(510)" : RELMQ__LIST_NAMES, s->tail);
		code = run(e, &sql, err);
		e->counts[s->store] += code == RELMQ_OK ? count : 0;
	}

	relmq__buf_free(&list);
	relmq__buf_free(&sql);
	return code;
}

/* --- message_deferred ------------------------------------------------------------------------ */

/* Deletes rows of the list of `m`, and makes its next row due, in one transaction. Leaves a leased list alone: its key
 * scheduler counts on the rows. */
static relmq_code delete_from_list(
    relmq__erasure *e, const relmq__stored *m, const relmq__buf *rows, bool *leased, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__list_join(&sql, "DELETE d FROM", rows, RELMQ__LIST_NAMES,
	    RELMQ__JOIN_BY_POSITION " AND " RELMQ__IS_BORN("d.created_at"));

	relmq_code code = relmq__db_begin(&e->db, err);
	if (code == RELMQ_OK)
		code = relmq__deferred_table_lock_list(&e->db, m->inbox, m->list, leased, err);
	if (code == RELMQ_OK && !*leased)
		code = relmq__db_run(&e->db, &sql, NULL, err);
	if (code == RELMQ_OK && !*leased)
		code = relmq__deferred_table_resume_list(&e->db, m->inbox, m->list, err);

	relmq__buf_free(&sql);
	return relmq__db_finish(&e->db, code, err);
}

static bool is_deferred(const relmq__erasure *e, const relmq__stored *m)
{
	return m->store == RELMQ__IN_DEFERRED && !relmq__stored_runs(e, m);
}

/* Goes from the last row to the first, so that no row of the key becomes due. */
static relmq_code remove_deferred(relmq__erasure *e, relmq__error *err)
{
	relmq__buf rows = { 0 };
	relmq_code code = RELMQ_OK;

	for (size_t at = e->count; code == RELMQ_OK && at > 0;) {
		const relmq__stored *last = &e->stored[--at];
		size_t count = 1;
		unsigned tries = 0;
		bool leased = false;
		if (!is_deferred(e, last))
			continue;

		relmq__buf_reset(&rows);
		relmq__list_name(&rows, last->row);
		for (; at > 0 && count < BATCH && is_deferred(e, &e->stored[at - 1]) &&
		     strcmp(e->stored[at - 1].inbox, last->inbox) == 0 &&
		     relmq__bytes_equal(e->stored[at - 1].list, last->list);
		     count++)
			relmq__list_name(&rows, e->stored[--at].row);

		do
			code = e->changes ? delete_from_list(e, last, &rows, &leased, err) : RELMQ_OK;
		while (relmq__db_again(&e->db, code, &tries, TRIES));
		RELMQ_FAIL_POINT("erase.changed");

		if (code != RELMQ_OK)
			break;

		*(leased ? &e->left : &e->counts[RELMQ__IN_DEFERRED]) += count;
		code = relmq__erasure_tick(e, err);
	}

	relmq__buf_free(&rows);
	return code;
}

/* --- the broker ------------------------------------------------------------------------------ */

/* A message that has come since the search has no claim yet, and stays for the next round. */
static bool drops(relmq__erasure *e, const relmq__route_queue *queue, relmq__msg *msg)
{
	amqp_bytes_t id = relmq__id_of(msg);
	if (!relmq__erasure_covers(e, msg, queue) || relmq__idset_has(&e->running, relmq__id_hash(id)))
		return false;
	bool is_settled = id.len == 0 || relmq__idset_has(&e->settled, relmq__stored_name(queue->queue, id));
	*(is_settled ? &e->counts[RELMQ__IN_PARKING] : &e->left) += 1;
	return is_settled;
}

/* A message that has gone since the search may now be in message_parked, so it counts as left. */
static relmq_code remove_from_broker(relmq__erasure *e, const relmq__route_queue *queue, relmq__error *err)
{
	uint64_t *counts = e->counts, expected = counts[RELMQ__IN_PARKING];

	for (const relmq__stored *m = e->stored; m < e->stored + e->count; m++) {
		if (m->store != RELMQ__IN_PARKING || relmq__stored_runs(e, m) || strcmp(m->queue, queue->queue) != 0)
			continue;
		expected++;
		counts[m->store] += !e->changes;
	}

	if (expected > counts[RELMQ__IN_PARKING])
		relmq__erasure_walk(e, queue, drops);
	if (expected > counts[RELMQ__IN_PARKING])
		e->left += expected - counts[RELMQ__IN_PARKING];

	return relmq__erasure_tick(e, err);
}

/* The rows that are found only by a message's id go first, so that after a kill the message still leads to them. */
relmq_code relmq__erase_remove(relmq__erasure *e, relmq__error *err)
{
	static const statement *const statements[] = { &failures, &outbox, &actions, &parked };
	relmq_code code = end_searches(e, err);

	for (const relmq__stored *m = e->stored; m < e->stored + e->count; m++)
		e->left += relmq__stored_runs(e, m);

	for (size_t i = 0; code == RELMQ_OK && i < sizeof(statements) / sizeof(statements[0]); i++)
		code = change_rows(e, statements[i], err);
	if (code == RELMQ_OK)
		code = remove_deferred(e, err);
	for (size_t i = 0; code == RELMQ_OK && i < e->routes.queue_count; i++)
		code = remove_from_broker(e, &e->routes.queues[i], err);
	return code;
}
