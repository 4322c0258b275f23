/* admin/install/erase/cancel.c - claims the id of each unfinished message in message_inbox, as a saga's undo does. From
 * then on every copy of the message is a duplicate, for the consumers of every release. */
#include "admin/install/erase/erasure.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "consumer/inbox/preempt.h"
#include "program/table.h"

enum { BATCH = 100, SHOWN = 100 };

typedef struct batch {
	relmq__erasure *e;
	const relmq__stored *messages[BATCH];
	relmq__preemption claims[BATCH], *sorted[BATCH];
	size_t count;
	relmq__buf sql;
} batch;

/* Lists a message in the action's record, once. */
static void record(relmq__erasure *e, const relmq__stored *m)
{
	const char *subject = e->record->subject;
	if (!e->changes ||
	    (!relmq__erasure_note(e, &e->recorded, relmq__stored_name(m->is_live ? m->queue : "", m->id)) &&
	        m->id.len > 0))
		return;

	e->record->subject = m->is_live ? m->queue : "";
	(void) relmq__record_add(e->record, &(relmq__touched){ m->id.bytes, .msg_id_len = m->id.len });
	e->record->subject = subject;
	e->record->done++;
}

static void count_cancelled(relmq__erasure *e, const relmq__stored *m)
{
	static const relmq__table_column columns[] = { { "", .whole = true }, { "", 12, .whole = true },
		{ "", .whole = true }, { 0 } };
	relmq__table t = { stdout, .columns = columns };

	if (!relmq__erasure_note(e, &e->cancelled, relmq__stored_name(m->queue, m->id)) && m->id.len > 0)
		return;

	if (e->cancelled_count == SHOWN)
		(void) printf("...\n");
	e->cancelled_count++;
	if (e->cancelled_count > SHOWN)
		return;

	relmq__table_text(&t, e->changes ? "cancelled" : "would cancel");
	relmq__table_text(&t, m->queue);
	relmq__table_bytes(&t, m->id.bytes, m->id.len);
}

static bool is_open(const relmq__preemption *p)
{
	return p->found != RELMQ__ID_LEASED && p->found != RELMQ__ID_DONE && !p->has_effect;
}

/* Claims `count` ids from `first` on, or none. The record has each message before its claim is committed: a consumer
 * may then drop the message at once, and after a kill nothing else would show it. */
static relmq_code claim(batch *b, size_t first, size_t count, relmq__error *err)
{
	relmq__erasure *e = b->e;

	for (size_t i = 0; i < count; i++)
		b->sorted[i] = &b->claims[first + i];
	relmq_code code = relmq__preempt_read(&e->db, &b->sql, b->sorted, count, err);
	if (code != RELMQ_OK || !e->changes)
		return code;

	for (size_t i = first; i < first + count; i++)
		if (b->claims[i].found != RELMQ__ID_LEASED)
			record(e, b->messages[i]);
	if (!relmq__record_write(e->record))
		return relmq__record_check(e->record, err);

	code = relmq__db_begin(&e->db, err);
	if (code == RELMQ_OK)
		code = relmq__preempt_write(&e->db, &b->sql, b->sorted, count, err);
	return relmq__db_finish(&e->db, code, err);
}

static bool is_conflict(const relmq__erasure *e, relmq_code code)
{
	unsigned tries = 0;
	return e->record->failure.code == RELMQ_OK && relmq__db_again(&e->db, code, &tries, 2);
}

/* After a conflict the ids are claimed one by one. One that conflicts again is in a handler's open transaction. */
static relmq_code claim_batch(batch *b, relmq__error *err)
{
	relmq__erasure *e = b->e;
	relmq_code code = claim(b, 0, b->count, err);
	const bool one_by_one = is_conflict(e, code);
	code = one_by_one ? RELMQ_OK : code;

	for (size_t i = 0; code == RELMQ_OK && i < b->count; i++) {
		const relmq__stored *m = b->messages[i];
		code = one_by_one ? claim(b, i, 1, err) : RELMQ_OK;

		if (is_conflict(e, code) || (code == RELMQ_OK && b->claims[i].found == RELMQ__ID_LEASED))
			(void) relmq__erasure_note(e, &e->running, relmq__id_hash(m->id));
		else if (code != RELMQ_OK)
			break;
		else if (is_open(&b->claims[i]))
			count_cancelled(e, m);
		code = relmq__erasure_tick(e, err);
	}

	b->count = 0;
	return code;
}

static relmq_code claim_all(batch *b, relmq__idset *listed, relmq__error *err)
{
	relmq__erasure *e = b->e;
	relmq_code code = RELMQ_OK;

	for (const relmq__stored *m = e->stored; code == RELMQ_OK && m < e->stored + e->count; m++) {
		if (!m->is_live || m->inbox == NULL || m->id.len == 0)
			continue;
		(void) relmq__erasure_note(e, &e->settled, relmq__stored_name(m->queue, m->id));
		if (!relmq__erasure_note(e, listed, relmq__stored_name(m->inbox, m->id)))
			continue;

		b->messages[b->count] = m;
		b->claims[b->count++] = (relmq__preemption){ { .consumer = m->inbox, .id = m->id }, .wanted = true };
		if (b->count == BATCH)
			code = claim_batch(b, err);
	}

	return code == RELMQ_OK && b->count > 0 ? claim_batch(b, err) : code;
}

/* A message without an id, or for a queue of another database, has no claim: its removal cancels it. */
relmq_code relmq__erase_cancel(relmq__erasure *e, relmq__error *err)
{
	batch b = { .e = e };
	relmq__idset listed;

	relmq_code code = relmq__idset_init(&listed, 0) ? claim_all(&b, &listed, err) : relmq__fail_nomem(err);
	RELMQ_FAIL_POINT("erase.claimed");

	for (const relmq__stored *m = e->stored; code == RELMQ_OK && m < e->stored + e->count; m++) {
		if (relmq__stored_runs(e, m))
			continue;
		record(e, m);
		if (m->is_live && (m->inbox == NULL || m->id.len == 0))
			count_cancelled(e, m);
	}

	(void) relmq__record_write(e->record);
	relmq__idset_free(&listed);
	relmq__buf_free(&b.sql);
	return code == RELMQ_OK ? relmq__erasure_tick(e, err) : code;
}
