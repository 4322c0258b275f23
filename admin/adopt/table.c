/* admin/adopt/table.c - reads the old table's columns, keys and triggers. */
#include "admin/adopt/table.h"

#include <stdlib.h>
#include <string.h>

#include "admin/adopt/session.h"
#include "base/error.h"

/* Reads a name up to a dot. As in SQL, a name in backticks may hold anything. */
static const char *next_name(relmq__adoption *a, const char **at)
{
	relmq__buf name = { 0 };
	const char *c = *at;
	bool quoted = *c == '`';

	for (c += quoted; *c != '\0'; c++) {
		if (!quoted && *c == '.')
			break;
		if (quoted && *c == '`') {
			c++;
			if (*c != '`') /* two backticks stand for one */
				break;
		}
		relmq__buf_add(&name, c, 1);
	}

	*at = c;
	return relmq__adopt_keep(a, &name);
}

static void set_names(relmq__adoption *a, const char *schema, const char *table)
{
	const char *home = relmq__adopt_text(a, "%s:name", relmq__adopt_value(a, "SELECT DATABASE()"));

	a->schema_name = relmq__adopt_text(a, "%s", schema);
	a->table_name = relmq__adopt_text(a, "%s", table);
	a->name = relmq__adopt_text(a, "%s.%s", schema, table);
	a->schema = relmq__adopt_text(a, "%s:name", schema);
	a->table = relmq__adopt_text(a, "%s:name.%s:name", schema, table);
	a->outbox = relmq__adopt_text(a, "%s.`message_outbox`", home);
	a->records = relmq__adopt_text(a, "%s.`message_check`", home);
	a->tag = relmq__adopt_text(a, RELMQ__ADOPTION_TAG "%s ", relmq__adopt_digest(a, a->table));
	a->beside_outbox = strcmp(home, a->schema) == 0;
}

/* Finds the table, and takes the server's spelling of its names, on which a->tag and the default message ids depend. */
static void find_table(relmq__adoption *a, const char *operand)
{
	const char *at = operand, *schema = next_name(a, &at);
	at += *at == '.';
	const char *table = next_name(a, &at);

	if (*at != '\0' || *schema == '\0' || *table == '\0')
		relmq__adopt_refuse(a, "write the table as DATABASE.TABLE, and a name with a dot in backticks");

	a->where = relmq__adopt_text(a, "TABLE_SCHEMA = %s:text AND TABLE_NAME = %s:text", schema, table);
	MYSQL_RES *res = relmq__adopt_ask(a,
	    "SELECT TABLE_SCHEMA, TABLE_NAME, COALESCE(ENGINE, 'a view') FROM information_schema.TABLES WHERE %s",
	    a->where);
	MYSQL_ROW row = relmq__adopt_row(res);

	a->gone = row == NULL;
	set_names(a, row != NULL ? row[0] : schema, row != NULL ? row[1] : table);
	if (row != NULL && strcmp(row[2], "InnoDB") != 0)
		relmq__adopt_refuse(a, "%s is %s, but only an InnoDB table can be adopted", a->name, row[2]);
	if (strcmp(a->table, a->outbox) == 0)
		relmq__adopt_refuse(a, "%s is relmq's own outbox: give relmq a database of its own", a->name);

	mysql_free_result(res);
}

static const char *constraints_of(relmq__adoption *a, const char *definition, const char *column)
{
	relmq__buf found = { 0 };
	for (const char *line = definition, *end; (end = strchr(line, '\n')) != NULL; line = end + 1) {
		size_t len = (size_t) (end - line);
		if (memmem(line, len, column, strlen(column)) != NULL &&
		    (memmem(line, len, "CHECK (", 7) != NULL || strncmp(line, "  CONSTRAINT ", 13) == 0 ||
		        strncmp(line, "  UNIQUE KEY ", 13) == 0))
			relmq__buf_add(&found, line, len);
	}
	return relmq__adopt_keep(a, &found);
}

static void read_column(relmq__adoption *a, relmq__old_column *c, MYSQL_ROW row, const char *definition)
{
	enum { NAME, TYPE, CHARSET, COMMENT, DEFAULT, LENGTH, NULLABLE, COUNTS_UP, NUMBER, BINARY, TIME, ON_UPDATE };
	const char **texts[] = { &c->name, &c->type, &c->charset, &c->comment, &c->usual };
	for (int i = NAME; i <= DEFAULT; i++)
		*texts[i] = relmq__adopt_text(a, "%s", row[i] != NULL ? row[i] : "");

	bool *flags[] = { &c->nullable, &c->counts_up, &c->number, &c->binary, &c->time, &c->on_update };
	for (int i = NULLABLE; i <= ON_UPDATE; i++)
		*flags[i - NULLABLE] = row[i][0] == '1';

	const char *quoted = relmq__adopt_text(a, "%s:name", c->name);
	c->length = row[LENGTH] != NULL ? strtol(row[LENGTH], NULL, 10) : 0;
	c->constraints = constraints_of(a, definition, quoted);
	c->json = strcmp(c->type, "json") == 0 ||
	    strstr(c->constraints, relmq__adopt_text(a, "CHECK (json_valid(%s))", quoted)) != NULL;
	c->flag = strcmp(c->type, "bit(1)") == 0 || strncmp(c->type, "tinyint(1)", 10) == 0;

	c->text = c->sql = relmq__adopt_text(a, "NEW.%s", quoted);
	if (strcmp(c->type, "binary(16)") == 0)
		c->text = relmq__adopt_text(a,
		    "LOWER(INSERT(INSERT(INSERT(INSERT(HEX(%s), 21, 0, '-'), 17, 0, '-'), 13, 0, '-'), 9, 0, '-'))",
		    c->sql);
	else if (!c->binary)
		c->text = relmq__adopt_text(
		    a, "CONVERT(%s%s USING utf8mb4)", c->sql, strncmp(c->type, "bit", 3) == 0 ? " + 0" : "");
}

static void read_columns(relmq__adoption *a)
{
	MYSQL_RES *created = relmq__adopt_ask(a, "SHOW CREATE TABLE %s", a->table);
	MYSQL_ROW definition = relmq__adopt_row(created);

	MYSQL_RES *res = relmq__adopt_ask(a,
	    "SELECT COLUMN_NAME, COLUMN_TYPE, CHARACTER_SET_NAME, COLUMN_COMMENT,"
	    " TRIM(BOTH '''' FROM TRIM(LEADING 'b''' FROM NULLIF(COLUMN_DEFAULT, 'NULL'))), CHARACTER_MAXIMUM_LENGTH,"
	    " IS_NULLABLE = 'YES', EXTRA LIKE '%%auto_increment%%',"
	    " DATA_TYPE IN ('bit', 'tinyint', 'smallint', 'mediumint', 'int', 'bigint', 'decimal'),"
	    " DATA_TYPE LIKE '%%binary' OR DATA_TYPE LIKE '%%blob', DATA_TYPE IN ('datetime', 'timestamp'),"
	    " LOWER(EXTRA) LIKE '%%on update%%'"
	    " FROM information_schema.COLUMNS WHERE %s ORDER BY ORDINAL_POSITION",
	    a->where);

	a->columns = calloc(res != NULL ? mysql_num_rows(res) + 1 : 1, sizeof(*a->columns));
	if (a->columns == NULL)
		(void) relmq__fail_nomem(&a->err);
	for (MYSQL_ROW row; a->columns != NULL && definition != NULL && (row = relmq__adopt_row(res)) != NULL;)
		read_column(a, &a->columns[a->column_count++], row, definition[1]);

	mysql_free_result(res);
	mysql_free_result(created);
}

/* An AUTO_INCREMENT column counts as unique also as the first of several in a key, as in a partitioned table. */
static void read_keys(relmq__adoption *a)
{
	MYSQL_RES *res = relmq__adopt_ask(a,
	    "SELECT MAX(IF(SEQ_IN_INDEX = 1, COLUMN_NAME, NULL)), INDEX_NAME, COUNT(*) = 1 AND MAX(NON_UNIQUE) = 0"
	    " FROM information_schema.STATISTICS WHERE %s GROUP BY INDEX_NAME"
	    " ORDER BY INDEX_NAME = 'PRIMARY' DESC, INDEX_NAME",
	    a->where);

	for (MYSQL_ROW row; (row = relmq__adopt_row(res)) != NULL;) {
		for (relmq__old_column *c = a->columns; row[0] != NULL && c < a->columns + a->column_count; c++) {
			c->leads_index = c->leads_index || strcmp(c->name, row[0]) == 0;
			if (c->index != NULL || strcmp(c->name, row[0]) != 0 || (row[2][0] != '1' && !c->counts_up))
				continue;
			c->index = relmq__adopt_text(a, "%s:name", row[1]);
			if (c->counts_up || (a->row_id == NULL && !c->nullable))
				a->row_id = c;
		}
	}
	mysql_free_result(res);
}

void relmq__adopt_read_table(relmq__adoption *a, const char *operand)
{
	find_table(a, operand);
	if (!relmq__adopt_ok(a) || a->gone)
		return;
	read_columns(a);
	read_keys(a);
}

void relmq__adopt_read_triggers(relmq__adoption *a, const char *table_name, const char *names[RELMQ__TRIGGERS])
{
	MYSQL_RES *res = relmq__adopt_ask(a,
	    "SELECT TRIGGER_NAME, FIELD(SUBSTRING(TRIGGER_NAME, 24), 'stage', 'send', 'change', 'mark')"
	    " FROM " RELMQ__OUR_TRIGGERS,
	    a->schema_name, table_name);

	for (MYSQL_ROW row; (row = relmq__adopt_row(res)) != NULL;)
		if (row[1][0] != '0')
			names[row[1][0] - '1'] = relmq__adopt_text(a, "%s", row[0]);
	mysql_free_result(res);
}

bool relmq__adopt_has_triggers(const relmq__adoption *a)
{
	return a->triggers[RELMQ__STAGE] != NULL || a->triggers[RELMQ__SEND] != NULL;
}

relmq__old_column *relmq__adopt_column(const relmq__adoption *a, const char *name)
{
	for (size_t i = 0; i < a->column_count; i++)
		if (strcasecmp(a->columns[i].name, name) == 0)
			return &a->columns[i];
	return NULL;
}
