/* admin/install/remove/uninstall.c - `relmq uninstall`: retires all queues, and drops relmq's tables. */
#include <string.h>

#include "admin/admin.h"
#include "admin/install/remove/remove.h"
#include "base/error.h"
#include "db/table_lock.h"
#include "dlx/ladder/ladder.h"
#include "outbox/status.h"
#include "program/program.h"
#include "records/reports/adoption.h"
#include "records/reports/check_row.h"
#include "schema/compare.h"

/* What feeds the outbox. The inventory has all that depends on the queues. */
static const struct {
	const char *count, *what;
} obstacles[] = {
	{ "SELECT COUNT(*) FROM relmq_adoption",
	    "table(s) are adopted by reading: run relmq adopt --undo for each table" },
	{ "SELECT COUNT(*) FROM information_schema.triggers WHERE action_statement LIKE '%message_outbox%' AND"
	  " (trigger_schema = DATABASE()"
	  " OR INSTR(REPLACE(action_statement, '`', ''), CONCAT(' ', DATABASE(), '.message_outbox')))",
	    "trigger(s) write to message_outbox: run relmq adopt --undo for each table, or drop them" },
};

#define HIDDEN_TRIGGERS                                                                                       \
	"%s.%s is adopted by triggers that this account cannot see, and its INSERTs fail without the outbox:" \
	" use an account with the right TRIGGER; if the triggers are gone, run relmq adopt --undo"

/* The server hides triggers from an account without the right TRIGGER, but each adoption by triggers has a record.
 * Visible triggers are judged by their text instead: in a copy of the database, they feed the original's outbox. */
static relmq_code check_hidden_triggers(relmq__remover *r, int *found)
{
	MYSQL_RES *records = NULL;
	relmq_code code = relmq__db_askf(&r->db, &records, &r->err, "%s",
	    "SELECT JSON_UNQUOTE(" RELMQ__RECORD_DATABASE "), JSON_UNQUOTE(" RELMQ__RECORD_TABLE ")"
	    " FROM message_check WHERE " RELMQ__IS_RECORD);
	if (code == RELMQ_EDB && r->db.class == RELMQ__DB_PERMANENT) /* as after an uninstall that was interrupted */
		return RELMQ_OK;

	for (MYSQL_ROW table; code == RELMQ_OK && (table = mysql_fetch_row(records)) != NULL;) {
		int64_t visible = 0;
		code = relmq__db_number(
		    &r->db, 0, &visible, &r->err, "SELECT COUNT(*) FROM " RELMQ__OUR_TRIGGERS, table[0], table[1]);
		if (code != RELMQ_OK || visible > 0)
			continue;

		(void) printf(HIDDEN_TRIGGERS "\n", table[0], table[1]);
		(*found)++;
	}

	mysql_free_result(records);
	return code;
}

static relmq_code check_tables(relmq__remover *r, int *found)
{
	relmq__differences differences;
	relmq_code code = relmq__schema_compare(&r->db, &relmq__versions, &differences, &r->err);
	if (code == RELMQ_OK && relmq__differences_foreign(&differences) != NULL)
		code = relmq__fail(&r->err, RELMQ_ESCHEMA, 0,
		    "%s is not relmq's, so nothing was removed: check mysql.database",
		    relmq__differences_foreign(&differences)->table);
	relmq__differences_free(&differences);

	relmq__inventory all = { 0 };
	if (code == RELMQ_OK)
		code = relmq__inventory_take(r, &all);
	relmq__inventory_print(&all);
	*found += all.waiting + all.relays > 0 || relmq__inventory_is_needed(&all);

	for (size_t i = 0; code == RELMQ_OK && i < sizeof(obstacles) / sizeof(obstacles[0]); i++) {
		int64_t count = 0;
		code = relmq__remover_sql(r, obstacles[i].count, NULL, &count);
		if (count > 0)
			(void) printf("%lld %s\n", (long long) count, obstacles[i].what);
		*found += count > 0;
	}

	if (code == RELMQ_OK)
		code = check_hidden_triggers(r, found);
	return code;
}

/* Whether another service's work queue may be foreign, that is, declared by another program. Only that service's
 * configuration would tell, so the queue counts as relmq's only if it has the arguments that relmq declares. */
static bool may_be_foreign(relmq__remover *r, const relmq__inventory *inventory)
{
	relmq__dlx_queue one = { .queue = (char *) inventory->queue, .consumers = RELMQ__CONSUMERS_ONE }, all = one;
	all.consumers = RELMQ__CONSUMERS_ALL;

	for (size_t i = 0; i < inventory->member_count; i++) {
		if (strcmp(inventory->members[i].name, inventory->queue) != 0)
			continue;
		if (relmq__ladder_parks_itself(&r->conn, &one))
			return false;
		return !relmq__ladder_parks_itself(&r->conn, &all);
	}
	return false;
}

/* Prints what waits in one queue, and with `removes` removes the queue. A foreign work queue stays. */
static relmq_code visit_queue(relmq__remover *r, const char *queue, bool removes, int *found)
{
	const relmq__dlx_queue *ladder = relmq__settings_dlx(r->settings, queue);
	relmq__inventory inventory = { .queue = queue,
		.keeps_work = ladder != NULL && ladder->work_queue == RELMQ__QUEUE_FOREIGN };

	relmq_code code = relmq__inventory_take(r, &inventory);

	bool stays = false;
	if (code == RELMQ_OK && ladder == NULL)
		stays = may_be_foreign(r, &inventory);
	if (stays) {
		if (removes)
			(void) printf("queue %s stays, because another program may have declared it\n", queue);
		inventory = (relmq__inventory){ .queue = queue, .keeps_work = true };
		code = relmq__inventory_take(r, &inventory);
	}
	if (code != RELMQ_OK)
		return code;

	relmq__inventory_print(&inventory);
	*found += inventory.waiting > 0 || relmq__inventory_is_needed(&inventory);
	return removes && *found == 0 ? relmq__inventory_remove(r, &inventory) : RELMQ_OK;
}

static relmq_code visit_queues(relmq__remover *r, bool removes, int *found)
{
	const relmq__dlx_settings *dlx = &r->settings->dlx;
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; code == RELMQ_OK && i < dlx->queue_count; i++)
		code = visit_queue(r, dlx->queues[i].queue, removes, found);
	for (size_t i = 0; code == RELMQ_OK && i < r->rows.count; i++)
		if (relmq__settings_dlx(r->settings, r->rows.all[i].queue) == NULL)
			code = visit_queue(r, r->rows.all[i].queue, removes, found);

	if (code == RELMQ_OK && *found > 0)
		return relmq__fail(
		    &r->err, RELMQ_EINVAL, 0, "relmq is still in use: deal with the lines above, and try again");
	return code;
}

/* Tests the right LOCK TABLES before anything is removed. It is the only right that uninstalling needs beyond those
 * that made the tables. */
static relmq_code try_lock(relmq__remover *r)
{
	relmq_code code = relmq__remover_sql(r, "LOCK TABLES relmq_schema READ", NULL, NULL);
	if (code == RELMQ_EDB && r->err.native == ER_DBACCESS_DENIED_ERROR)
		return relmq__fail(&r->err, RELMQ_EINVAL, 0,
		    "nothing was removed: grant the account LOCK TABLES on %s.*, and try again",
		    r->db.settings->database);
	return code == RELMQ_OK ? relmq__remover_sql(r, "UNLOCK TABLES", NULL, NULL) : code;
}

/* The lock keeps an application from committing a row between the count and the DROP. After a failure, the end of the
 * session releases the lock. */
static relmq_code drop_outbox(relmq__remover *r)
{
	int64_t unsent = 0;

	relmq_code code =
	    relmq__db_run_exclusive(&r->db, "message_outbox", "LOCK TABLES message_outbox WRITE", &r->err);

	if (code == RELMQ_OK)
		code = relmq__remover_sql(
		    r, "SELECT COUNT(*) FROM message_outbox WHERE status <> " RELMQ__SQL_SENT, NULL, &unsent);
	if (unsent > 0)
		return relmq__fail(&r->err, RELMQ_EINVAL, 0,
		    "an application still writes to message_outbox: the tables stay, and `relmq setup` brings the queues back");

	if (code == RELMQ_OK)
		code = relmq__remover_sql(r, "DROP TABLE message_outbox", NULL, NULL);
	return code == RELMQ_OK ? relmq__remover_sql(r, "UNLOCK TABLES", NULL, NULL) : code;
}

static relmq_code drop(relmq__remover *r, const char *kind, const char *name)
{
	char sql[80];
	int64_t exists = 0;

	relmq_code code = relmq__db_number(&r->db, 0, &exists, &r->err,
	    "SELECT 1 FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name = %s:text", name);
	if (code != RELMQ_OK || exists == 0)
		return code;

	(void) snprintf(sql, sizeof(sql), "DROP %s %s", kind, name);
	if (r->changes)
		code = strcmp(name, "message_outbox") == 0 ? drop_outbox(r)
		                                           : relmq__db_run_exclusive(&r->db, name, sql, &r->err);

	if (code == RELMQ_OK)
		relmq__remover_say(r, kind, name);
	return code;
}

static relmq_code drop_tables(relmq__remover *r)
{
	relmq__ddl_statement s;
	relmq_code code = RELMQ_OK;
	for (const char *at = relmq__tables_sql; code == RELMQ_OK && relmq__ddl_next_statement(&at, &s);)
		if (s.kind != RELMQ__DDL_ROWS)
			code = drop(r, s.kind == RELMQ__DDL_VIEW ? "view" : "table", relmq__ddl_name_of(s.table).text);
	return code;
}

int relmq__admin_uninstall(const relmq__settings *s, const relmq__args *a)
{
	int found = 0;
	relmq__remover r = { .settings = s, .changes = relmq__args_has(a, "--yes") };

	relmq_code code = relmq__remover_open(&r);
	if (code == RELMQ_OK)
		code = check_tables(&r, &found);
	if (code == RELMQ_OK)
		code = visit_queues(&r, false, &found);

	if (code == RELMQ_OK && r.changes)
		code = try_lock(&r);
	if (code == RELMQ_OK)
		code = visit_queues(&r, true, &found);

	if (code == RELMQ_OK)
		code = drop_tables(&r);
	if (code == RELMQ_OK) /* relmq_lock and relmq_migration_lock exist only in a cluster */
		code = drop(&r, "table", "relmq_lock");
	if (code == RELMQ_OK)
		code = drop(&r, "table", "relmq_migration_lock");
	return relmq__remover_close(&r, "uninstall", code);
}
