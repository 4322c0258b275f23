/* admin/adopt/print.c - the dry run, and the script for a DBA. */
#include <stdio.h>
#include <string.h>

#include "admin/adopt/adopt.h"
#include "base/cell.h"
#include "outbox/status.h"

#define SAY(a, ...) relmq__adopt_say(relmq__adopt_text(a, __VA_ARGS__))

void relmq__adopt_say(const char *line)
{
	relmq__cell_print_whole(stdout, line, strlen(line));
	(void) putchar('\n');
	(void) fflush(stdout);
}

static void print_mapping(relmq__adoption *a)
{
	relmq__buf unused = { 0 };
	SAY(a, "Mapping of %s (change it with --map ROLE=COLUMN):", a->name);
	for (relmq__role r = 0; r < RELMQ__ROLES; r++) {
		if (a->constants[r] != NULL)
			SAY(a, "  %-15s'%s'", relmq__role_name(r), a->constants[r]);
		else if (a->roles[r] != NULL)
			SAY(a, "  %-15s%s%s", relmq__role_name(r), a->roles[r]->name,
			    r == RELMQ__AS_STATUS ? a->statuses : "");
	}
	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++) {
		bool used = c == a->row_id;
		for (relmq__role r = 0; r < RELMQ__ROLES; r++)
			used = used || a->roles[r] == c;
		if (!used)
			relmq__buf_addf(&unused, "%s%s", unused.len > 0 ? ", " : "", c->name);
	}
	if (unused.len > 0)
		SAY(a, "  %-15s%s", "not sent", relmq__adopt_keep(a, &unused));
}

static void print_messages(relmq__adoption *a, bool unsent)
{
	MYSQL_RES *res = relmq__adopt_ask(a, "SELECT %s, %s FROM %s AS NEW WHERE %s ORDER BY %s LIMIT 3", a->values,
	    a->fault, a->table, unsent ? a->unsent : "TRUE", unsent ? a->order : a->row_id->sql);
	for (MYSQL_ROW row; (row = relmq__adopt_row(res)) != NULL;) {
		(void) printf("\n%s row would become:\n", unsent ? "An unsent" : "Written now, an old");
		for (relmq__role r = 0; r <= RELMQ__AS_PAYLOAD + 1; r++) {
			if (row[r] == NULL || (mysql_fetch_lengths(res)[r] == 0 && r != RELMQ__AS_PAYLOAD))
				continue;
			(void) printf("  %-15s", r <= RELMQ__AS_PAYLOAD ? relmq__role_name(r) : "ABANDONED");
			relmq__cell_print_last(stdout, row[r], mysql_fetch_lengths(res)[r], 100);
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
			    strcmp(charset, "latin1") == 0
			        ? ""
			        : " A byte that is no character there fails the INSERT, or becomes '?'.");
		if (r[i] != NULL && i >= RELMQ__AS_STATUS && a->marks_new && *r[i]->constraints != '\0')
			SAY(a,
			    "- A constraint names %s. If it refuses a row that is marked as sent, the INSERT fails: see --no-mark.",
			    r[i]->name);
	}
	if (!a->marks_new)
		SAY(a, "- New rows stay as they are written, so an old relay that runs sends them too.");
	SAY(a, "- A NULL payload is sent as an empty one. An id or key of over 255 bytes becomes its SHA-256.");
	SAY(a,
	    "- Writers wait twice for about a second. A transaction that reads"
	    " the table before it writes can then get a deadlock error.");
	SAY(a, "- The triggers run as %s. INSERTs fail if that account loses its rights, or a mapped column goes.",
	    relmq__adopt_value(a, relmq__adopt_ask(a, "SELECT CURRENT_USER()")));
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
		SAY(a, "- %s old rows are unsent. They are taken over, and %s.", counts[0],
		    a->mark != NULL ? "marked as sent" : "DELETED from the table; --only-new leaves them alone");
		if (counts[1][0] != '0')
			SAY(a, "- %s of them cannot be sent, and wait in relmq's outbox as ABANDONED.", counts[1]);
		print_risks(a);
	}
	mysql_free_result(res);
}

/* The script cannot loop, so it does everything under one lock. The triggers keep the session's sql_mode. */
void relmq__adopt_print_sql(relmq__adoption *a)
{
	if (relmq__args_has(a->args, "--undo")) {
		(void) printf("SET NAMES utf8mb4, SESSION lock_wait_timeout = 1;\nLOCK TABLES %s WRITE;\n", a->table);
		for (int t = RELMQ__MARK; t >= RELMQ__STAGE; t--)
			if (a->triggers[t] != NULL)
				(void) printf("%s;\n", relmq__trigger_drop(a, (relmq__trigger) t));
		(void) printf("UNLOCK TABLES;\n%s;\n", relmq__adopt_forget(a));
		return;
	}
	(void) printf(
	    "-- Stop the old relay first. Writers wait while the unsent rows are copied. If the lock times out, run the\n"
	    "-- script again. The triggers run as the account that creates them.\n"
	    "SET NAMES utf8mb4, SESSION sql_mode = 'STRICT_ALL_TABLES', lock_wait_timeout = 1, autocommit = 0;\n"
	    "USE %s;\nLOCK TABLES %s WRITE, %s AS NEW WRITE, %s WRITE;\n",
	    a->schema, a->table, a->table, a->outbox);
	(void) printf("INSERT INTO %s\n  (" RELMQ__MESSAGE_COLUMNS ", status, last_error)\nSELECT\n  %s,\n"
	              "  IF(%s IS NULL, " RELMQ__SQL_PENDING ", " RELMQ__SQL_ABANDONED
	              "),\n  %s\nFROM %s AS NEW WHERE %s ORDER BY %s;\n%s WHERE %s;\nCOMMIT;\n%s;\n",
	    a->outbox, a->values, a->fault, a->fault, a->table, a->unsent, a->order, relmq__adopt_settle(a, ""),
	    a->unsent, relmq__trigger_create(a, RELMQ__SEND));
	if (a->marks_new)
		(void) printf("%s;\n", relmq__trigger_create(a, RELMQ__MARK));
	(void) printf(
	    "UNLOCK TABLES;\nSET SESSION autocommit = 1;\n%s;\n%s;\n", relmq__adopt_forget(a), relmq__adopt_record(a));
}
