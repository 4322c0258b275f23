/* needs/check.c - prepares a statement for each table and right. The server checks both, although nothing runs. */
#include "needs/check.h"

#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/shipped.h"
#include "db/literal.h"
#include "schema/migrate.h"

enum { SELECT = 1, INSERT = 2, UPDATE = 4, DELETE = 8, DML = SELECT | INSERT | UPDATE | DELETE };

/* Who needs a table. */
enum { RELAY, RELAY_WITHOUT_BROKER, CONSUMER, CONSUMER_WITHOUT_BROKER, CONSUMER_WITH_BINDINGS, USERS };

typedef struct need {
	const char *table;
	const char *column; /* that of the table's last migration */
	unsigned rights[USERS];
} need;

static const need all_needs[] = {
	{ "relmq_schema", "version", { [RELAY] = SELECT, [CONSUMER] = SELECT } },
	{ "message_outbox", "status", { [RELAY] = DML } },
	{ "message_inbox", "type_hash", { [CONSUMER] = DML } },
	{ "outbox_lease", "confirmed_at", { [RELAY] = DML, [CONSUMER] = SELECT } },
	{ "outbox_relay", "report", { [RELAY] = DML } },
	{ "message_deferred", "type_hash", { [RELAY_WITHOUT_BROKER] = SELECT | INSERT | UPDATE, [CONSUMER] = DML } },
	{ "message_step", "step", { [CONSUMER] = DML } }, /* may be a user's view, with only the first columns */
	{ "message_failure", "copy_type_hash", { [CONSUMER] = DML } },
	{ "message_parked", "placeholder", { [CONSUMER_WITHOUT_BROKER] = SELECT | INSERT | UPDATE } },
	{ "relmq_layout", "takes_replies", { [RELAY] = SELECT, [CONSUMER] = DML } },
	{ "relmq_lease", "expires_at", { [CONSUMER] = DML } },
	{ "relmq_binding", "recorded_at", { [RELAY] = SELECT, [CONSUMER] = SELECT, [CONSUMER_WITH_BINDINGS] = DML } },
	{ "relmq_binding_guard", "consumed",
	    { [RELAY] = SELECT, [CONSUMER] = SELECT, [CONSUMER_WITH_BINDINGS] = DML } },
	{ "relmq_broker", "broker", { [RELAY] = SELECT | INSERT | UPDATE, [CONSUMER] = SELECT } },
	{ "relmq_consumer", "report", { [RELAY] = SELECT, [CONSUMER] = DML } },
	{ "relmq_consumer_sum", "report", { [RELAY] = SELECT, [CONSUMER] = DML } },
	{ "relmq_process", "server", { [RELAY] = DML, [CONSUMER] = DML } },
	{ "relmq_loss", "setting", { [RELAY] = DML, [CONSUMER] = DML } },
	{ "relmq_retired", "retired_at", { [CONSUMER] = SELECT } },
	{ "relmq_schema_addition", "version", { [CONSUMER] = SELECT } },
};

static bool has_bindings(const relmq__consumer_settings *c)
{
	for (size_t i = 0; i < c->queue_count; i++)
		if (c->queues[i].binding_count > 0)
			return true;
	return false;
}

static unsigned rights_of(const need *n, relmq__daemon daemon, const relmq__settings *s)
{
	bool is_relay = daemon == RELMQ__DAEMON_RELAY;
	unsigned rights = n->rights[is_relay ? RELAY : CONSUMER];

	if (s->broker == RELMQ__BROKER_NONE)
		rights |= n->rights[is_relay ? RELAY_WITHOUT_BROKER : CONSUMER_WITHOUT_BROKER];
	if (!is_relay && has_bindings(&s->consumer))
		rights |= n->rights[CONSUMER_WITH_BINDINGS];
	return rights;
}

/* Sets *refusal to the server's error, if the table, the column or the right is missing. Any other lasting error says
 * nothing about them: a view may take no UPDATE, and max_prepared_stmt_count may be 0. */
static relmq_code try_right(relmq__db *db, const need *n, unsigned right, unsigned *refusal, relmq__error *err)
{
	char sql[128];
	if (right == SELECT)
		(void) snprintf(sql, sizeof(sql), "SELECT %s FROM %s", n->column, n->table);
	else if (right == INSERT)
		(void) snprintf(sql, sizeof(sql), "INSERT INTO %s (%s) VALUES (?)", n->table, n->column);
	else if (right == UPDATE)
		(void) snprintf(sql, sizeof(sql), "UPDATE %s SET %s = ? WHERE FALSE", n->table, n->column);
	else
		(void) snprintf(sql, sizeof(sql), "DELETE FROM %s WHERE FALSE", n->table);

	MYSQL_STMT *statement = mysql_stmt_init(db->mysql);
	if (statement == NULL)
		return relmq__fail_nomem(err);

	relmq__db_announce_wait(db);
	bool is_prepared = mysql_stmt_prepare(statement, sql, strlen(sql)) == 0;
	relmq_code code = is_prepared ? RELMQ_OK : relmq__db_fail(db, "check the account's rights", err);
	(void) mysql_stmt_close(statement);
	relmq__db_end_wait(db);

	if (code == RELMQ_OK || db->class != RELMQ__DB_PERMANENT)
		return code;
	if (relmq__db_is_refusal((unsigned) err->native))
		*refusal = (unsigned) err->native;
	return RELMQ_OK;
}

static relmq_code refuse_account(
    relmq__db *db, const need *n, unsigned rights, unsigned tables, unsigned flags, relmq__error *err)
{
	static const char *const names[] = { "SELECT", "INSERT", "UPDATE", "DELETE" };
	relmq__buf grant = { 0 };
	MYSQL_RES *res = NULL;

	/* Only the server knows the account's host. */
	relmq_code code = relmq__db_askf(db, &res, err, "SELECT SUBSTRING_INDEX(CURRENT_USER(), '@', -1)");
	if (code != RELMQ_OK)
		return code;
	MYSQL_ROW host = mysql_fetch_row(res);

	for (unsigned i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if ((rights & 1U << i) != 0)
			relmq__buf_addf(&grant, "%s%s", grant.len > 0 ? ", " : "GRANT ", names[i]);
	relmq__sql_addf(&grant, " ON %s:name.%s TO %s:name@%s:name", db->settings->database, n->table,
	    db->settings->user, host != NULL && host[0] != NULL ? host[0] : "%");
	mysql_free_result(res);

	if (tables > 1)
		code = relmq__fail(err, RELMQ_ESCHEMA, flags,
		    "the account lacks rights on %u tables, which %s lists; begin with: %s", tables,
		    relmq__shipped("docs/reference/RIGHTS.md").path, relmq__buf_text(&grant));
	else
		code = relmq__fail(err, RELMQ_ESCHEMA, flags, "the account lacks a right: %s", relmq__buf_text(&grant));
	relmq__buf_free(&grant);
	return code;
}

relmq_code relmq__needs_check(
    relmq__needs *needs, relmq__daemon daemon, relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	uint64_t passed_at = atomic_load(&needs->passed_at), now = 1 + relmq__db_refusals();
	if (passed_at == now)
		return RELMQ_OK;

	unsigned flags = passed_at == 0 ? RELMQ_F_FATAL : RELMQ_F_RETRY, denied_tables = 0;
	const need *first_denied = NULL;

	for (const need *n = all_needs; n < all_needs + sizeof(all_needs) / sizeof(all_needs[0]); n++) {
		unsigned rights = rights_of(n, daemon, s), refusal = 0;
		for (unsigned right = SELECT; right <= DELETE && refusal == 0; right *= 2) {
			relmq_code code = (rights & right) != 0 ? try_right(db, n, right, &refusal, err) : RELMQ_OK;
			if (code != RELMQ_OK)
				return code;
		}

		if (refusal == ER_NO_SUCH_TABLE)
			return relmq__fail(err, RELMQ_ESCHEMA, flags,
			    "database %s has no table %s: run `relmq setup`, but if the table was lost, restore it first",
			    db->settings->database, n->table);
		if (refusal == ER_BAD_FIELD_ERROR)
			return relmq__fail(err, RELMQ_ESCHEMA, flags,
			    "database %s has the table %s of an earlier release: run `relmq setup`",
			    db->settings->database, n->table);

		denied_tables += refusal != 0;
		if (refusal != 0 && first_denied == NULL)
			first_denied = n;
	}

	if (first_denied != NULL)
		return refuse_account(db, first_denied, rights_of(first_denied, daemon, s), denied_tables, flags, err);

	atomic_store(&needs->passed_at, now);
	return RELMQ_OK;
}

relmq_code relmq__needs_check_session(relmq__needs *needs, relmq__daemon daemon, relmq__db *db,
    const relmq__settings *s, bool has_passed, relmq__error *err)
{
	relmq_code code = relmq__schema_check_version(db, has_passed, err);
	if (code != RELMQ_OK && err->native != ER_TABLEACCESS_DENIED_ERROR)
		return code;

	relmq_code named = relmq__needs_check(needs, daemon, db, s, err); /* after a refusal, it has the GRANT */
	return named != RELMQ_OK ? named : code;
}
