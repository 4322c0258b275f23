/* admin/checks/repair/attempt.c - decides about one finding, and writes its repair. A dry run does the same, and
 * rolls back. */
#include <stdio.h>
#include <string.h>

#include "admin/checks/repair/parts.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/utf8.h"
#include "outbox/edit.h"
#include "records/queues/retention.h"

typedef struct attempt {
	relmq__repairer *r;
	const relmq__check_repair *settings;
	const relmq__check_finding *finding;
	const char *statement;
	relmq__repair_entry last, next;
	unsigned long long outbox_row;
	relmq__repair_outcome outcome;
} attempt;

/* Copies the original message's id, if it is UTF-8 without a NUL: it has to travel in the outbox's JSON headers. */
static void take_original(attempt *a)
{
	relmq__check_value id = a->finding->msg_id;
	if (id.bytes != NULL && id.len < sizeof(a->next.original) && relmq__utf8_ok(id.bytes, id.len) &&
	    memchr(id.bytes, '\0', id.len) == NULL)
		memcpy(a->next.original, id.bytes, id.len);
}

static relmq__repair_outcome check_kind(attempt *a)
{
	relmq__check_kind kind = a->finding->kind;
	a->statement = kind == RELMQ__CHECK_EXTRA ? a->settings->extra_sql : a->settings->sql;
	if (kind == RELMQ__CHECK_TWICE || a->statement[0] == '\0') {
		relmq__buf_adds(&a->r->detail, relmq__check_kind_name(kind));
		return RELMQ__REPAIR_NO_STATEMENT;
	}

	if (a->settings->repeatable)
		return RELMQ__REPAIR_NEW;
	if (kind != RELMQ__CHECK_MISSING)
		return RELMQ__REPAIR_UNSAFE;
	return a->next.original[0] != '\0' ? RELMQ__REPAIR_NEW : RELMQ__REPAIR_NO_ID;
}

static void leave(attempt *a, relmq__repair_outcome outcome, const char *role, const char *id)
{
	a->outcome = outcome;
	relmq__buf_reset(&a->r->detail);
	relmq__buf_addf(&a->r->detail, "%s %s", role, id);
}

/* Writes no repair if the message at `place` may still have its effect, or had it too recently for the check to see. */
static void leave_to_message(attempt *a, relmq__repair_standing standing, const char *role, const char *id)
{
	if (standing == RELMQ__STANDS_ON_ITS_WAY)
		leave(a, RELMQ__REPAIR_ON_ITS_WAY, role, id);
	else if (standing == RELMQ__STANDS_PARKED)
		leave(a, RELMQ__REPAIR_PARKED, role, id);
	else if (standing == RELMQ__STANDS_RECENT)
		leave(a, RELMQ__REPAIR_RECENT, role, id);
}

/* Whether the inbox may have forgotten the last repair's id, so that a repeat could have a second effect. True after
 * half of the queue's retention, which leaves the other half for the repeat to arrive. */
static bool may_be_forgotten(const attempt *a, const relmq__retention *kept)
{
	return a->last.written_us < kept->forgotten_us ||
	    (kept->ms > 0 && a->last.written_us < a->r->result->started_us - kept->ms * 1000 / 2);
}

/* Adds `id` to the key's earlier repairs. The oldest id drops out of a full list. */
static void add_earlier(relmq__repair_entry *entry, const char *id)
{
	enum { ID = RELMQ__UUID_SIZE - 1, KEPT = (RELMQ__REPAIR_EARLIER_MAX - 1) * RELMQ__UUID_SIZE - 1 };
	const relmq__repair_entry old = *entry;
	if (strlen(id) == ID && strstr(old.earlier, id) == NULL)
		(void) snprintf(entry->earlier, sizeof(entry->earlier), "%.*s%s%.*s", ID, id,
		    old.earlier[0] != '\0' ? " " : "", KEPT, old.earlier);
}

/* --- the steps of the transaction --------------------------------------------------------- */

/* Under REPEATABLE READ, the repair's INSERT .. SELECT locks the rows that it reads. So an application's newer message
 * cannot get in front of a repair with the older value. */
static relmq_code begin(attempt *a, relmq__error *err)
{
	relmq_code code = relmq__db_begin_snapshot(a->r->db, false, err);
	return code == RELMQ_OK ? relmq__ledger_read(a->r, a->finding->key, &a->last, err) : code;
}

static relmq_code check_last_repair(attempt *a, relmq__error *err)
{
	relmq__repair_standing standing = RELMQ__STANDS_UNKNOWN;
	if (a->last.id[0] == '\0')
		return RELMQ_OK;

	relmq_code code = relmq__repair_find(a->r, a->last.queue, a->last.id, &standing, err);
	leave_to_message(a, standing, "repair", a->last.id);

	bool same_loss = !a->last.closed && strcmp(a->last.original, a->next.original) == 0;
	if (code != RELMQ_OK || a->outcome != RELMQ__REPAIR_NEW || !same_loss)
		return code;

	relmq__retention kept;
	code = relmq__retention_read(a->r->db, a->r->settings, a->last.queue, &kept, err);
	if (a->settings->repeatable)
		a->outcome = a->last.written_us < a->r->settled_us ? RELMQ__REPAIR_NEW : RELMQ__REPAIR_REPEATED;
	else if (standing == RELMQ__STANDS_DONE || may_be_forgotten(a, &kept))
		leave(a, RELMQ__REPAIR_IN_VAIN, "repair", a->last.id);
	else
		a->outcome = RELMQ__REPAIR_REPEATED;
	return code;
}

static relmq_code choose_id(attempt *a, relmq__error *err)
{
	if (a->outcome == RELMQ__REPAIR_REPEATED) {
		a->next = a->last;
		return RELMQ_OK;
	}

	memcpy(a->next.earlier, a->last.earlier, sizeof(a->next.earlier));
	add_earlier(&a->next, a->last.id);
	if (relmq__uuid7(a->next.id) != 0)
		return relmq__fail(err, RELMQ_EINTERNAL, 0, "the kernel gives no random bytes for an id");
	return RELMQ_OK;
}

static relmq_code run_statement(attempt *a, relmq__error *err)
{
	uint64_t rows = 0;

	relmq__buf_reset(&a->r->sql);
	relmq__repair_render(&a->r->sql, a->statement, a->finding, a->next.id);
	relmq_code code = relmq__db_run(a->r->db, &a->r->sql, &rows, err);

	if (code != RELMQ_OK)
		return code;
	if (rows > 1)
		return relmq__fail(err, RELMQ_EINVAL, 0,
		    "the statement writes %llu rows for one key; make it write one", (unsigned long long) rows);

	if (rows == 0)
		a->outcome = RELMQ__REPAIR_NO_ROW;
	a->outbox_row = mysql_insert_id(a->r->db->mysql);
	return RELMQ_OK;
}

static relmq_code read_message(attempt *a, relmq__error *err)
{
	enum { ID, EXCHANGE, QUEUE, PAYLOAD };
	MYSQL_RES *res = NULL;

	relmq_code code = relmq__db_askf(a->r->db, &res, err,
	    "SELECT msg_id, exchange, routing_key, LEFT(payload, %d) FROM message_outbox WHERE id = %llu",
	    RELMQ__REPAIR_TEXT_MAX, a->outbox_row);
	if (code != RELMQ_OK)
		return code;

	MYSQL_ROW row = mysql_fetch_row(res);
	if (row == NULL || strcmp(row[ID], a->next.id) != 0) {
		code = relmq__fail(err, RELMQ_EINVAL, 0, "msg_id must be exactly :repair_id");
	} else if (row[EXCHANGE][0] != '\0') {
		code = relmq__fail(err, RELMQ_EINVAL, 0,
		    "an exchange would repeat the effect at its other consumers; name only the queue, as routing_key");
	} else {
		(void) snprintf(a->next.queue, sizeof(a->next.queue), "%s", row[QUEUE]);
		if (a->r->writes)
			relmq__buf_addf(&a->r->detail, "%s ", a->next.id);
		relmq__buf_addf(&a->r->detail, "to queue %s: ", a->next.queue);
		relmq__buf_add(&a->r->detail, row[PAYLOAD], mysql_fetch_lengths(res)[PAYLOAD]);
	}

	mysql_free_result(res);
	return code;
}

/* Only relmq's consumer drops an original that comes after its repair. If the check finds the effects elsewhere, the
 * consumer may report to another database, and nothing is known of it. */
static relmq_code check_consumer(attempt *a, relmq__error *err)
{
	const relmq__check_side *found = &a->r->result->check->found;
	bool is_elsewhere = found->server[0] != '\0' || found->command_count > 0;
	if (a->settings->repeatable || is_elsewhere || relmq__finder_inbox(&a->r->finder, a->next.queue) != NULL)
		return RELMQ_OK;

	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "no relmq consumer of queue %s is known here, so a late original could take effect too: if it has another"
	    " database, give `found` a server; if the handler is idempotent, set repair.repeatable",
	    a->next.queue);
}

/* Looks for the original message. That comes after the user's statement, because only the row that it inserts names the
 * queue. */
static relmq_code check_original(attempt *a, relmq__error *err)
{
	relmq__repair_standing standing = RELMQ__STANDS_UNKNOWN;
	if (a->next.original[0] == '\0')
		return RELMQ_OK;

	relmq__retention kept;
	relmq_code code = relmq__retention_read(a->r->db, a->r->settings, a->next.queue, &kept, err);
	if (code == RELMQ_OK && kept.ms > 0 && a->settings->settle_ms > kept.ms)
		return relmq__fail(err, RELMQ_EINVAL, 0,
		    "repair.settle must not exceed the inbox_retention of queue %s, or a recent original would be forgotten",
		    a->next.queue);

	if (code == RELMQ_OK)
		code = relmq__repair_find(a->r, a->next.queue, a->next.original, &standing, err);
	leave_to_message(a, standing, "original", a->next.original);
	return code;
}

/* Leaves the finding to another check that has an open repair of the same original: an hourly and a nightly check find
 * the same loss, and so does a check that was renamed. */
static relmq_code check_other_repairs(attempt *a, relmq__error *err)
{
	enum { NAME, ID, CLOSED_AT };
	MYSQL_RES *res = NULL;
	if (a->settings->repeatable || a->outcome == RELMQ__REPAIR_REPEATED)
		return RELMQ_OK;

	relmq_code code = relmq__ledger_others(a->r, &a->next, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		if (row[CLOSED_AT] == NULL)
			leave(a, RELMQ__REPAIR_OTHER_CHECK, "check", row[NAME]);
		add_earlier(&a->next, row[ID]);
	}

	mysql_free_result(res);
	return code;
}

/* Without the header, a queue with once_per would drop the repair as a repeat. The queue's entry may be in another
 * file, so a repair that cannot be marked always fails. */
static relmq_code mark_repeatable(attempt *a, relmq__error *err)
{
	const relmq__outbox_header header = { RELMQ__REPAIR_H_REPEATABLE, .text = a->next.id };
	return relmq__outbox_add_headers(a->r->db, a->outbox_row, &header, 1, err);
}

static relmq_code name_original(attempt *a, relmq__error *err)
{
	const relmq__outbox_header headers[] = { { RELMQ__REPAIR_H_ID, .text = a->next.id },
		{ RELMQ__REPAIR_H_ORIGINAL, .text = a->next.original },
		{ RELMQ__REPAIR_H_EARLIER, .text = a->next.earlier },
		{ RELMQ__REPAIR_H_SETTLED_US, .number = a->r->settled_us } };
	if (a->next.original[0] == '\0')
		return mark_repeatable(a, err);
	return relmq__outbox_add_headers(a->r->db, a->outbox_row, headers, sizeof(headers) / sizeof(headers[0]), err);
}

static relmq_code remember(attempt *a, relmq__error *err)
{
	return a->outcome == RELMQ__REPAIR_NEW ? relmq__ledger_write(a->r, a->finding->key, &a->next, err) : RELMQ_OK;
}

static relmq_code transact(attempt *a, relmq__error *err)
{
	typedef relmq_code step(attempt *, relmq__error *);
	static step *const steps[] = { begin, check_last_repair, choose_id, run_statement, read_message, check_consumer,
		check_original, check_other_repairs, name_original, remember, NULL };
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; steps[i] != NULL && code == RELMQ_OK && relmq__repair_sends(a->outcome); i++)
		code = steps[i](a, err);
	if (code != RELMQ_OK)
		return code;

	if (!a->r->writes || !relmq__repair_sends(a->outcome))
		return relmq__db_runf(a->r->db, NULL, err, "ROLLBACK");

	RELMQ_FAIL_POINT("repair.writing");
	code = relmq__db_runf(a->r->db, NULL, err, "COMMIT");
	RELMQ_FAIL_POINT("repair.written");
	return code;
}

relmq_code relmq__repair_attempt(
    relmq__repairer *r, const relmq__check_finding *f, relmq__repair_outcome *outcome, relmq__error *err)
{
	attempt a = { .r = r, .settings = &r->result->check->repair, .finding = f };
	relmq__buf_reset(&r->detail);
	take_original(&a);
	a.outcome = check_kind(&a);
	relmq_code code = relmq__repair_sends(a.outcome) ? transact(&a, err) : RELMQ_OK;
	*outcome = a.outcome;
	return code == RELMQ_OK ? code : relmq__db_give_up(r->db, code);
}
