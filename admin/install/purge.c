/* admin/install/purge.c - `relmq purge`: deletes the old rows that no daemon purges. */
#include <string.h>

#include "admin/admin.h"
#include "base/error.h"
#include "db/purger.h"
#include "db/times.h"
#include "outbox/status.h"
#include "program/action.h"
#include "program/program.h"
#include "records/message/inbox.h"
#include "records/queues/queue_row.h"
#include "records/queues/queue_write.h"
#include "records/queues/retired.h"
#include "records/saga/transitions.h"
#include "schema/migrate.h"
#include "settings/settings.h"

typedef enum kind { SENT, UNPARKED, IDS, SAGAS } kind;

static const struct {
	const char *name, *table, *time;
	const char *condition; /* for ids and sagas, their NAME follows */
} kinds[] = {
	[SENT] = { "sent", "message_outbox", "updated_at", "status = " RELMQ__SQL_SENT },
	[UNPARKED] = { "unparked", "message_parked", "replayed_at", "TRUE" },
	[IDS] = { "ids", "message_inbox", "processed_at", "consumer = " },
	[SAGAS] = { "sagas", "message_saga", "state_at",
	    "state IN (" RELMQ__SQL_SAGA_DONE ", " RELMQ__SQL_SAGA_UNDONE ") AND name = " },
};

typedef struct selection {
	relmq__buf rows; /* a table with its WHERE; empty: no rows */
	int64_t count;   /* of the rows that were deleted, or would be */
} selection;

static relmq_code fail_in_use(const char *retention, relmq__error *err)
{
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "these rows are in use, and a daemon purges them: shorten %s, or retire their queue", retention);
}

static relmq_code check_sent(relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	int64_t keeps = 0;
	relmq_code code = relmq__db_number(db, 0, &keeps, err,
	    "SELECT COUNT(*) FROM outbox_relay WHERE expires_at > NOW(6) AND NOT"
	    " CAST(JSON_EXTRACT(IF(JSON_VALID(report), report, NULL), '$.keep_sent') AS SIGNED) <=> 0");

	if (code != RELMQ_OK || (keeps == 0 && !s->publisher.keep_sent))
		return code;
	return relmq__fail(err, RELMQ_EINVAL, 0, "%s: shorten publisher.sent_retention, or turn keep_sent off",
	    s->publisher.keep_sent ? "these rows are in use, and a daemon purges them"
	                           : "a running relay keeps these rows, or has not reported yet");
}

/* A queue whose name in the inbox is `inbox` also needs the claims of its handler's service. */
static relmq_code check_inbox(const char *inbox, const char *name, relmq__error *err)
{
	char claims[RELMQ__INBOX_TEXT_SIZE];
	if (!relmq__inbox_handler_name(claims, inbox))
		return relmq__fail_nomem(err);
	bool used = strcmp(name, inbox) == 0 || strcmp(name, claims) == 0;
	return used ? fail_in_use("consumer.inbox_retention", err) : RELMQ_OK;
}

static relmq_code check_ids(
    const relmq__settings *s, const relmq__queue_rows *rows, const char *name, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (const relmq__queue_row *q = rows->all; code == RELMQ_OK && q < rows->all + rows->count; q++)
		code = check_inbox(q->inbox[0] != '\0' ? q->inbox : q->queue, name, err);
	for (size_t i = 0; code == RELMQ_OK && i < s->consumer.queue_count; i++)
		code = check_inbox(s->consumer.queues[i].name, name, err);
	return code;
}

/* The kind may be another service's if its sagas name a queue that the database has, and this configuration lacks. */
static relmq_code check_sagas(
    relmq__db *db, const relmq__settings *s, const relmq__queue_rows *rows, const char *name, relmq__error *err)
{
	MYSQL_RES *queues = NULL;
	bool used = false;

	relmq_code code = relmq__db_askf(db, &queues, err,
	    "SELECT DISTINCT CAST(JSON_UNQUOTE(JSON_EXTRACT(plan, '$.queue')) AS BINARY) FROM message_saga"
	    " WHERE name = %s:bytes AND JSON_VALID(plan)",
	    name);

	for (MYSQL_ROW q; code == RELMQ_OK && !used && (q = mysql_fetch_row(queues)) != NULL;)
		used = q[0] != NULL && relmq__queue_rows_find(rows, q[0]) != NULL &&
		    relmq__settings_consumed(s, q[0]) == NULL;
	mysql_free_result(queues);

	for (size_t i = 0; i < s->saga_count; i++)
		used = used || strcmp(s->sagas[i].name, name) == 0;
	return code == RELMQ_OK && used ? fail_in_use("the saga's retention", err) : code;
}

/* Rows that a daemon purges are needed until it does: for a resend, or to recognize a late copy of a message. The
 * database is asked too, because that daemon may have another configuration. */
static relmq_code check_unused(relmq__db *db, const relmq__settings *s, kind k, const char *name, relmq__error *err)
{
	if (k < IDS)
		return k == SENT ? check_sent(db, s, err) : RELMQ_OK;

	relmq__queue_rows rows;
	relmq_code code = relmq__queue_rows_read(db, &rows, err);
	if (rows.unreadable)
		code = relmq__fail(err, RELMQ_EINVAL, 0,
		    "cannot read relmq_layout, which tells what is in use: run `relmq migrate`, or grant SELECT on it");
	if (code == RELMQ_OK)
		code = k == IDS ? check_ids(s, &rows, name, err) : check_sagas(db, s, &rows, name, err);

	relmq__queue_rows_free(&rows);
	return code;
}

static bool is_of_handler(const char *name)
{
	return strstr(name, RELMQ__INBOX_HANDLER) != NULL;
}

static const char *queue_of(const relmq__arg *o)
{
	return strcmp(o->name, "--queue") == 0 ? o->text : NULL;
}

static relmq_code check_queues(relmq__db *db, const relmq__args *a, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; code == RELMQ_OK && i < a->option_count; i++) {
		const char *queue = queue_of(&a->options[i]);
		int64_t found = 0;
		if (queue == NULL)
			continue;

		code = relmq__db_number(db, 0, &found, err, "SELECT 1 FROM relmq_layout WHERE queue = %s:bytes", queue);
		if (code == RELMQ_OK && found == 0)
			code = relmq__fail(err, RELMQ_EINVAL, 0, "this database has no queue %s: check --queue", queue);
	}
	return code;
}

/* `relmq resend` also looks for a queue's ids under its earlier name, so the queue's row must say up to when they are
 * gone. Narrows `rows` to that time, because their age is counted anew at each page. */
static relmq_code record_forgotten(relmq__db *db, const relmq__args *a, relmq__buf *rows, relmq__error *err)
{
	int64_t until_us = 0;

	relmq_code code = relmq__db_number(
	    db, 0, &until_us, err, "SELECT " RELMQ__EPOCH_US("MAX(processed_at)") " FROM %s", rows->data);

	for (size_t i = 0; code == RELMQ_OK && i < a->option_count; i++)
		if (queue_of(&a->options[i]) != NULL)
			code = relmq__queue_forget_ids(db, a->options[i].text, until_us, err);

	relmq__buf_addf(rows, " AND processed_at <= " RELMQ__TIME_AT("%lld"), (long long) until_us);
	return code == RELMQ_OK && rows->failed ? relmq__fail_nomem(err) : code;
}

/* Says what a purge of these ids means for `relmq resend`, which looks under no handler's or retired queue's name. */
static relmq_code tell_of_resend(
    relmq__db *db, const relmq__args *a, const char *name, int64_t count, relmq__error *err)
{
	if (relmq__args_has(a, "--queue")) {
		(void) puts(count > 0
		        ? "for each --queue, `relmq resend` leaves alone what was sent before the newest of these ids"
		        : "no id is this old, so --queue has no effect: if an earlier purge lacked --queue,"
		          " `relmq resend` can repeat the effects of its ids");
		return RELMQ_OK;
	}

	if (count == 0 || relmq__args_has(a, "--yes"))
		return RELMQ_OK;

	bool is_anothers = is_of_handler(name);
	relmq_code code = is_anothers ? RELMQ_OK : relmq__retired_has_inbox(db, name, &is_anothers, err);
	if (code == RELMQ_OK && !is_anothers)
		(void) printf(
		    "give each queue that had this name before by --queue, or `relmq resend` can repeat its effects\n");
	return code;
}

/* Chooses the old rows that once_per has written to message_step under a name of the inbox. The steps of relmq/step.h
 * stay, because a program may rely on them for ever. `steps` stays empty if the account cannot read such rows. */
static relmq_code choose_steps(relmq__db *db, const char *name, int64_t age_s, selection *steps, relmq__error *err)
{
	bool is_readable = false;
	int64_t any = 0;
	relmq_code code = relmq__schema_has(db, "message_step", "msg_id", &is_readable, err);
	if (code != RELMQ_OK || !is_readable)
		return code;

	relmq__sql_addf(&steps->rows,
	    "%s WHERE created_at < NOW(6) - INTERVAL %lld SECOND AND consumer = %s:bytes AND msg_id IS NOT NULL",
	    "message_step", (long long) age_s, name);
	code = relmq__db_number(db, 0, &any, err, "SELECT 1 FROM %s LIMIT 1", relmq__buf_text(&steps->rows));

	if (any == 0) /* so only a user of once_per needs the right to delete them */
		relmq__buf_free(&steps->rows);
	return code;
}

static relmq_code count_rows(relmq__db *db, selection *s, relmq__error *err)
{
	if (s->rows.len == 0)
		return RELMQ_OK;
	return relmq__db_number(db, 0, &s->count, err, "SELECT COUNT(*) FROM %s", s->rows.data);
}

/* Deletes in pages, and keeps the action's record alive. */
static relmq_code delete_rows(relmq__command_action *c, selection *s, bool is_recorded, relmq__error *err)
{
	relmq_code code = RELMQ_OK;

	for (uint64_t page = RELMQ__PAGE_ROWS; code == RELMQ_OK && page == RELMQ__PAGE_ROWS;) {
		relmq__record_tick(&c->record);
		code = relmq__record_check(&c->record, err);
		if (code == RELMQ_OK)
			code = relmq__db_runf(
			    c->record.db, &page, err, "DELETE FROM %s LIMIT %d", s->rows.data, RELMQ__PAGE_ROWS);

		if (code == RELMQ_OK)
			s->count += (int64_t) page;
		if (is_recorded)
			c->record.done = (uint64_t) s->count;
	}
	return code;
}

/* Deletes as one recorded action, whose subject is `table`, and which counts only that table's rows. */
static relmq_code purge(
    relmq__db *db, const relmq__args *a, const char *table, selection *old, selection *steps, relmq__error *err)
{
	relmq__command_action c;

	relmq__command_action_init(&c, RELMQ__ACT_UNKNOWN, relmq__args_text(a, "--why"), a);
	c.record.db = db;
	c.record.kind = "purge";
	c.record.subject = table;
	(void) relmq__record_begin(&c.record);

	relmq_code code = delete_rows(&c, old, true, err);
	if (code == RELMQ_OK && steps->rows.len > 0)
		code = delete_rows(&c, steps, false, err);

	(void) relmq__command_action_end(&c, code == RELMQ_OK ? RELMQ__EXIT_OK : RELMQ__EXIT_FAILED, err);
	return code;
}

int relmq__admin_purge(const relmq__settings *s, const relmq__args *a)
{
	kind k = SENT;
	while (k < SAGAS && strcmp(kinds[k].name, a->subcommand->name) != 0)
		k++;

	int64_t age_ms = relmq__args_number(a, "--older-than", -1);
	if (age_ms < 0 || a->operand_count != (k >= IDS ? 1U : 0U))
		return relmq__program_misuse(
		    "purge %s needs %s--older-than", kinds[k].name, k >= IDS ? "one NAME and " : "");

	bool has_queues = relmq__args_has(a, "--queue");
	if (has_queues && k != IDS)
		return relmq__program_misuse("purge %s takes no --queue", kinds[k].name);
	if (has_queues && is_of_handler(a->operands[0]))
		return relmq__program_misuse("`relmq resend` does not read a handler's claims: leave out --queue");

	relmq__db db;
	selection old = { 0 }, steps = { 0 };
	relmq__error err = {};
	relmq__mysql_settings long_timeouts = s->mysql;
	const char *name = k >= IDS ? a->operands[0] : "";
	bool yes = relmq__args_has(a, "--yes");
	int64_t age_s = (age_ms + 999) / 1000;

	relmq__sql_addf(&old.rows, "%s WHERE %s < NOW(6) - INTERVAL %lld SECOND AND %s", kinds[k].table, kinds[k].time,
	    (long long) age_s, kinds[k].condition);
	if (k >= IDS)
		relmq__sql_bytes(&old.rows, name, strlen(name));

	relmq_code code = relmq__migrate_open(&db, &long_timeouts, &err);
	if (code == RELMQ_OK)
		code = old.rows.failed ? relmq__fail_nomem(&err) : check_unused(&db, s, k, name, &err);
	if (code == RELMQ_OK)
		code = check_queues(&db, a, &err);
	if (code == RELMQ_OK && k == IDS && !is_of_handler(name))
		code = choose_steps(&db, name, age_s, &steps, &err);

	if (code == RELMQ_OK && has_queues && yes)
		code = record_forgotten(&db, a, &old.rows, &err);
	if (code == RELMQ_OK)
		code = yes ? purge(&db, a, kinds[k].table, &old, &steps, &err) : count_rows(&db, &old, &err);
	if (code == RELMQ_OK && !yes)
		code = count_rows(&db, &steps, &err);

	if (code == RELMQ_OK && k == IDS)
		code = tell_of_resend(&db, a, name, old.count, &err);

	/* Scripts read the last line, or look for its words, so the line about steps comes before it and has others. */
	if (code == RELMQ_OK && steps.count > 0)
		(void) printf("the name's %lld old step(s) of once_per %s\n", (long long) steps.count,
		    yes ? "are gone too" : "would go too");
	if (code == RELMQ_OK)
		(void) printf("%s %lld row(s) of %s%s\n", yes ? "deleted" : "would delete", (long long) old.count,
		    kinds[k].table, yes ? "" : "; this was a dry run: add --yes");

	relmq__buf_free(&old.rows);
	relmq__buf_free(&steps.rows);
	relmq__db_close(&db);
	if (code == RELMQ_OK)
		return RELMQ__EXIT_OK;

	bool lacks_table = err.origin == RELMQ_FROM_MYSQL && err.native == ER_NO_SUCH_TABLE;
	return relmq__program_fail("purge: %s%s", err.text, lacks_table ? "; run `relmq migrate` first" : "");
}
