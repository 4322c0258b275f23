/* admin/adopt/print.c - the dry run, and the script for a DBA. */
#include "admin/adopt/print.h"

#include <stdio.h>
#include <string.h>

#include "admin/adopt/mapping.h"
#include "admin/adopt/questions.h"
#include "admin/adopt/reading.h"
#include "admin/adopt/record.h"
#include "admin/adopt/sent.h"
#include "admin/adopt/session.h"
#include "admin/adopt/table.h"
#include "admin/adopt/triggers.h"
#include "admin/health/inspect/no_route.h"
#include "base/cell.h"
#include "outbox/columns.h"

#define SAY relmq__adopt_say

static void print_role(relmq__adoption *a, const char *role, const char *value)
{
	(void) printf("  %-15s", role);
	SAY(a, "%s", value);
}

static void print_mapping(relmq__adoption *a)
{
	relmq__buf unused = { 0 };
	SAY(a, "Mapping of %s (change it with --map ROLE=COLUMN):", a->name);
	for (relmq__role r = 0; r < RELMQ__ROLES; r++) {
		if (a->constants[r] != NULL)
			print_role(a, relmq__role_name(r), relmq__adopt_text(a, "'%s'", a->constants[r])); /* not SQL */
		else if (a->roles[r] != NULL)
			print_role(a, relmq__role_name(r),
			    relmq__adopt_text(a, "%s%s", a->roles[r]->name, r == RELMQ__AS_STATUS ? a->statuses : ""));
	}

	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++) {
		if (!relmq__adopt_uses(a, c, RELMQ__AS_ID))
			relmq__buf_addf(&unused, "%s%s", unused.len > 0 ? ", " : "", c->name);
	}

	if (*a->sets != '\0')
		print_role(a, "the mark sets", a->sets);
	if (unused.len > 0)
		print_role(a, "not sent", relmq__adopt_keep(a, &unused));
}

/* An id that differs from itself is drawn anew each time, so the one that this SELECT gets would never be sent. */
static void print_messages(relmq__adoption *a, bool unsent)
{
	enum { FAULT = RELMQ__AS_PAYLOAD + 1, ID_VARIES, FIRST_WIDTH = 8000, LATER_WIDTH = 100 };
	MYSQL_RES *res = relmq__adopt_ask(a, "SELECT %s, %s, %s <> %s FROM %s", unsent ? a->old_values : a->values,
	    a->fault, a->id, a->id,
	    relmq__adopt_in_order(a, unsent ? a->unsent : a->is_ours, unsent ? a->order : a->row_id->sql, 3));

	int width = FIRST_WIDTH;
	for (MYSQL_ROW row; (row = relmq__adopt_row(res)) != NULL; width = LATER_WIDTH) {
		(void) printf("\n%s row would become:\n", unsent ? "An unsent" : "Written now, an old");
		for (int r = 0; r <= FAULT; r++) {
			const char *text = row[r] != NULL ? row[r] : "";
			if (r == RELMQ__AS_ID && relmq__field_number(row[ID_VARIES]) == 1)
				text = "(not known yet: a new UUID; --map msg_id gives a lasting id)";
			if (r == RELMQ__AS_CONTENT_TYPE && strcmp(text, RELMQ__DEFAULT_CONTENT_TYPE) == 0)
				text = a->settings->publisher.default_content_type;

			size_t len = text == row[r] ? mysql_fetch_lengths(res)[r] : strlen(text);
			if (len == 0 && r != RELMQ__AS_PAYLOAD)
				continue;
			(void) printf("  %-15s", r < FAULT ? relmq__role_name((relmq__role) r) : "ABANDONED");
			relmq__cell_print_last(stdout, text, len, width);
		}
	}

	mysql_free_result(res);
}

static void print_risks(relmq__adoption *a)
{
	const relmq__old_column *const *r = a->roles;
	if (r[RELMQ__AS_KEY] == NULL)
		SAY(a, "- No column is the business_key, so the messages keep no order.");
	if (r[RELMQ__AS_ORDER] == NULL)
		SAY(a, "- No column tells the order of the old rows, so they go in the order of %s.", a->row_id->name);
	if (r[RELMQ__AS_ID] != NULL && r[RELMQ__AS_ID]->index == NULL)
		SAY(a, "- %s is not unique: of the rows that share a value, only one takes effect.",
		    r[RELMQ__AS_ID]->name);

	for (relmq__role i = 0; i < RELMQ__AS_RETRIES; i++) {
		const char *charset = i < RELMQ__AS_STATUS && r[i] != NULL ? r[i]->charset : "";
		if (*charset != '\0' && strncmp(charset, "utf", 3) != 0)
			SAY(a, "- %s is converted from %s to UTF-8.%s", r[i]->name, charset,
			    a->reads || strcmp(charset, "latin1") == 0
			        ? ""
			        : " A byte that is no character there fails the INSERT, or becomes '?'.");
		if (r[i] != NULL && i >= RELMQ__AS_STATUS && a->marks_new && !a->reads && *r[i]->constraints != '\0')
			SAY(a,
			    "- A constraint names %s. If it refuses a row that is marked as sent, the INSERT fails: see --no-mark.",
			    r[i]->name);
	}

	const relmq__old_column *headers = relmq__adopt_column(a, "headers");
	if (headers != NULL && r[RELMQ__AS_HEADERS] == NULL && !headers->ignored)
		SAY(a, "- %s is not sent. If it holds JSON, add --map headers=%s.", headers->name, headers->name);
	if (*a->expressions != '\0')
		SAY(a, "- If an expression fails, as on invalid JSON or a column that is too short, %s.",
		    a->reads ? "rows wait, and `relmq status` says why" : "the application's INSERT or UPDATE FAILS");

	SAY(a, "- The relay adds a timestamp, the id as correlation_id, and headers that begin with x-relmq-.");
	SAY(a, "- A NULL column makes an empty payload. An id or key of over 255 bytes becomes its SHA-256.");
	if (a->renamed != NULL)
		SAY(a, "- The table's triggers have moved to %s. They are dropped, so its new rows are not sent.",
		    a->renamed);
}

static void print_reading(relmq__adoption *a)
{
	const relmq__old_column *id = a->roles[RELMQ__AS_ID];
	const relmq__old_column *sent_column =
	    a->roles[a->roles[RELMQ__AS_STATUS] != NULL ? RELMQ__AS_STATUS : RELMQ__AS_SENT_AT];

	SAY(a, "- Stop the old job first. A row that its writer deletes, or writes as sent, is never sent.");
	SAY(a, "- %s",
	    strcmp(a->id, RELMQ__FRESH_ID) == 0
	        ? "Each message gets a new id, so a row that is set back to unsent takes effect again."
	        : "A row that is set back to unsent goes again with its id, which an inbox takes for a duplicate.");
	if (relmq__adopt_has_id(a) && id->nullable && id != &a->computed[RELMQ__AS_ID])
		SAY(a, "- But a row whose %s is NULL or empty gets a new id each time, and takes effect again.",
		    id->name);
	if (a->begins_generation)
		SAY(a,
		    "- The row ids have begun again, so the message ids get a new prefix."
		    " An unsent row that was sent before, as after a restore, takes effect twice: mark it first.");

	if (a->roles[RELMQ__AS_STATUS] != NULL)
		SAY(a, "- A row that gets any other status stays, and `relmq status` asks for --sent or --unsent.");

	SAY(a, "- The relay's account needs SELECT and %s on the table.", sent_column != NULL ? "UPDATE" : "DELETE");
	if (sent_column != NULL && !sent_column->leads_index)
		SAY(a,
		    "- Each poll reads the whole table, so the relay polls less often: ALTER TABLE %s ADD INDEX (%s:name)",
		    a->table, sent_column->name);
	if (!a->db.is_mariadb)
		SAY(a, "- A transaction that locks unsent rows through a secondary index can get a deadlock error.");
}

static void print_triggers(relmq__adoption *a)
{
	bool released = a->triggers[RELMQ__MARK] != NULL && a->triggers[RELMQ__CHANGE] == NULL;
	if (released)
		SAY(a,
		    "- The triggers are those of 0.3.0, whose dump feeds this outbox: to renew them, undo and adopt.");

	if (a->id_has_checksum)
		SAY(a, "- The id of a new row's message ends with a checksum, because TRUNCATE may give its %s again.",
		    a->row_id->name);
	else if (!relmq__adopt_has_id(a))
		SAY(a, "- A row that takes an old %s, as after TRUNCATE, looks like a duplicate: see --map msg_id.",
		    a->row_id->name);

	if (!a->marks_new)
		SAY(a, "- New rows stay as they are written, so an old relay that runs sends them too.");
	SAY(a, "- A trigger sends a row as it is inserted. %s",
	    a->marks_new && !released
	        ? "If an UPDATE changes its payload or resets it, that message waits as ABANDONED."
	        : "What an UPDATE or an upsert changes is not sent.");

	SAY(a,
	    "- Writers wait twice for about a second. A transaction that reads"
	    " the table before it writes can then get a deadlock error.");
	SAY(a, "- The triggers run as %s. INSERTs fail if that account loses its rights, or a mapped column goes.",
	    relmq__adopt_value(a, "SELECT CURRENT_USER()"));
}

bool relmq__adopt_could_read(const relmq__adoption *a)
{
	return !a->reads && a->marks_new && relmq__adopt_has_order(a) && relmq__adopt_changing_order(a) == NULL &&
	    !relmq__args_has(a->args, "--only-new");
}

/* The old relay may have let events without a subscriber pass. Of an exchange in a column, one value is the example. */
static void print_subscribers(relmq__adoption *a)
{
	const char *exchange = a->constants[RELMQ__AS_EXCHANGE], *key = a->constants[RELMQ__AS_ROUTING_KEY];
	relmq__bindings bindings = { 0 };
	relmq__error ignored = {};

	if (exchange == NULL && a->roles[RELMQ__AS_EXCHANGE] != NULL)
		exchange = relmq__adopt_value(
		    a, "SELECT %s FROM %s AS NEW LIMIT 1", a->roles[RELMQ__AS_EXCHANGE]->text, a->table);

	if (exchange == NULL || *exchange == '\0' || !relmq__adopt_ok(a))
		return;

	if (relmq__bindings_read(&a->db, a->settings, &bindings, &ignored) == RELMQ_OK)
		relmq__no_route_warn(stdout, a->settings, &bindings, exchange, key != NULL ? key : "#");
	relmq__bindings_free(&bindings);
}

static const char *what_old_rows_become(const relmq__adoption *a)
{
	if (a->set_sent != NULL)
		return "marked as sent";
	if (a->reads)
		return "DELETED from the table, as new rows are";
	return "DELETED from the table; --only-new leaves them alone";
}

static void print_other_rows(relmq__adoption *a)
{
	if (a->roles[RELMQ__AS_ONLY] == NULL)
		return;
	SAY(a,
	    "- But a row that does not meet `only` stays as it is, for the application. The table has %lld such rows.",
	    (long long) relmq__adopt_count(a, relmq__adopt_text(a, "NOT %s", a->is_ours)));
}

void relmq__adopt_print_plan(relmq__adoption *a)
{
	MYSQL_RES *res =
	    relmq__adopt_ask(a, "SELECT COUNT(*), COUNT(%s) FROM %s AS NEW WHERE %s", a->fault, a->table, a->unsent);
	MYSQL_ROW counts = relmq__adopt_row(res);
	if (counts != NULL) {
		print_mapping(a);
		print_messages(a, counts[0][0] != '0');

		(void) printf("\n- Each new row becomes a message%s.\n", a->marks_new ? ", and is marked as sent" : "");
		print_other_rows(a);
		SAY(a, "- %s old rows are unsent. They are taken over, and %s.", counts[0], what_old_rows_become(a));
		if (counts[1][0] != '0')
			SAY(a, "- %s of them cannot be sent, and wait in relmq's outbox as ABANDONED.", counts[1]);

		print_risks(a);
		(a->reads ? print_reading : print_triggers)(a);
		if (relmq__adopt_could_read(a))
			SAY(a,
			    "- Recommended: stop the old job and use --by reading, which needs no trigger and no table lock.");
		print_subscribers(a);
	}
	mysql_free_result(res);
}

static void print_drops(relmq__adoption *a, const char *table_name)
{
	const char *names[RELMQ__TRIGGERS] = { 0 }, *table = relmq__adopt_text(a, "%s.%s:name", a->schema, table_name);
	relmq__adopt_read_triggers(a, table_name, names);
	(void) printf("SET NAMES utf8mb4, SESSION lock_wait_timeout = 1;\nLOCK TABLES %s WRITE;\n", table);
	for (int t = RELMQ__MARK; t >= RELMQ__STAGE; t--)
		if (names[t] != NULL)
			(void) printf("%s;\n", relmq__trigger_drop_sql(a, names[t]));
	(void) printf("UNLOCK TABLES;\n");
}

/* Prints the script for a DBA. A script cannot loop over batches, so it does everything under one lock. It sets
 * sql_mode, because triggers keep the mode in which they were created. The hypergraph optimizer of MySQL 9 would
 * copy the rows out of order. */
void relmq__adopt_print_sql(relmq__adoption *a)
{
	if (a->renamed != NULL)
		print_drops(a, a->renamed);
	if (a->begins_generation)
		(void) printf("%s;\n", relmq__adopt_new_generation_sql(a));

	if (relmq__args_has(a->args, "--undo")) {
		if (!a->gone)
			print_drops(a, a->table_name);
		(void) printf("%s;\n", relmq__adopt_delete_record_sql(a));
		return;
	}

	(void) printf(
	    "-- Stop the old relay first. Writers wait while the unsent rows are copied. If the lock times out, run the\n"
	    "-- script again. The triggers run as the account that creates them.\n"
	    "SET NAMES utf8mb4, SESSION sql_mode = 'STRICT_ALL_TABLES', lock_wait_timeout = 1, autocommit = 0\n"
	    "  /*!90000 , optimizer_switch = 'hypergraph_optimizer=off' */;\n"
	    "USE %s;\nLOCK TABLES %s WRITE, %s AS NEW WRITE, %s AS ids READ, %s WRITE;\n",
	    a->schema, a->table, a->table, a->table, a->outbox);

	(void) printf("INSERT INTO %s\n  (" RELMQ__MESSAGE_COLUMNS ", status, last_error)\nSELECT\n  %s,\n"
	              "  %s\nFROM %s;\n%s WHERE %s;\nCOMMIT;\n%s;\n",
	    a->outbox, a->old_values, relmq__adopt_state(a, a->fault),
	    relmq__adopt_in_order(a, a->unsent, a->order, INT64_MAX), relmq__adopt_settle_sql(a, ""), a->unsent,
	    relmq__trigger_create_sql(a, RELMQ__SEND));
	if (a->marks_new)
		(void) printf("%s;\n%s;\n", relmq__trigger_create_sql(a, RELMQ__CHANGE),
		    relmq__trigger_create_sql(a, RELMQ__MARK));

	(void) printf("UNLOCK TABLES;\nSET SESSION autocommit = 1;\n%s;\n%s;\n", relmq__adopt_delete_record_sql(a),
	    relmq__adopt_insert_record_sql(a));
}
