/* consumer/handlers/sql/types.c - builds the queries that reveal types, and reads their results. A column that is only
 * written is looked up with SHOW COLUMNS, which needs no SELECT privilege. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/error.h"
#include "consumer/handlers/sql/statement.h"
#include "db/literal.h"

enum {
	BINARY_SET = 63, /* the `charsetnr` of bytes */
	NOT_FIXED = 31   /* the `decimals` of a FLOAT or DOUBLE without a scale */
};

/* A query and its last result, which is kept because neighbouring parameters mostly need the same query. */
typedef struct question {
	relmq__buf sql;
	MYSQL_RES *answer;
} question;

typedef struct type_query {
	relmq__db *db;
	relmq__buf sql; /* the next query */
	question probe, columns, definition;
	bool no_table;
	relmq_code code;
	relmq__error *err;
} type_query;

/* Runs a->sql, unless `q` has its result already. NULL: the server refused the query, or a->code has an error. */
static MYSQL_RES *ask(type_query *a, question *q)
{
	if (a->code == RELMQ_OK && (a->sql.failed || q->sql.len == 0 || strcmp(a->sql.data, q->sql.data) != 0)) {
		relmq__error why = {};
		relmq__buf asked = a->sql;
		a->sql = q->sql;
		q->sql = asked;

		mysql_free_result(q->answer);
		q->answer = NULL;

		relmq_code code = relmq__db_ask(a->db, &q->sql, &q->answer, &why);
		bool refused = code == RELMQ_EDB && a->db->class == RELMQ__DB_PERMANENT;
		a->no_table = a->no_table || why.native == ER_NO_SUCH_TABLE;
		a->code = refused ? RELMQ_OK : code;
		if (a->code != RELMQ_OK && a->err != NULL)
			*a->err = why;
	}

	relmq__buf_reset(&a->sql);
	if (a->code != RELMQ_OK || q->answer == NULL)
		return NULL;
	mysql_data_seek(q->answer, 0);
	return q->answer;
}

/* --- two ways in which the servers name a type ---------------------------------------------------- */

static relmq__sql_family family_of_field(const MYSQL_FIELD *f)
{
	if ((f->flags & (ENUM_FLAG | SET_FLAG)) != 0)
		return RELMQ__FAMILY_CHOICE;

	switch ((int) f->type) {
	case MYSQL_TYPE_NULL:
	case MYSQL_TYPE_GEOMETRY:
		return RELMQ__FAMILY_UNKNOWN;
	case MYSQL_TYPE_JSON:
		return RELMQ__FAMILY_JSON;
	case MYSQL_TYPE_FLOAT:
		return RELMQ__FAMILY_FLOAT;
	case MYSQL_TYPE_DOUBLE:
		return RELMQ__FAMILY_DOUBLE;
	case MYSQL_TYPE_YEAR:
		return RELMQ__FAMILY_YEAR;
	case MYSQL_TYPE_DATE:
		return RELMQ__FAMILY_DATE;
	case MYSQL_TYPE_DATETIME:
	case MYSQL_TYPE_TIMESTAMP:
		return RELMQ__FAMILY_DATETIME;
	case MYSQL_TYPE_TIME:
		return RELMQ__FAMILY_TIME;
	default:
		return IS_NUM(f->type) || f->type == MYSQL_TYPE_BIT ? RELMQ__FAMILY_EXACT : RELMQ__FAMILY_TEXT;
	}
}

static relmq__sql_family family_of_name(const char *name)
{
	static const struct {
		const char *name;
		relmq__sql_family family;
	} names[] = { { "tinyint", RELMQ__FAMILY_EXACT }, { "smallint", RELMQ__FAMILY_EXACT },
		{ "mediumint", RELMQ__FAMILY_EXACT }, { "int", RELMQ__FAMILY_EXACT }, { "bigint", RELMQ__FAMILY_EXACT },
		{ "decimal", RELMQ__FAMILY_EXACT }, { "bit", RELMQ__FAMILY_EXACT }, { "float", RELMQ__FAMILY_FLOAT },
		{ "double", RELMQ__FAMILY_DOUBLE }, { "year", RELMQ__FAMILY_YEAR }, { "date", RELMQ__FAMILY_DATE },
		{ "datetime", RELMQ__FAMILY_DATETIME }, { "timestamp", RELMQ__FAMILY_DATETIME },
		{ "time", RELMQ__FAMILY_TIME }, { "enum", RELMQ__FAMILY_CHOICE }, { "set", RELMQ__FAMILY_CHOICE },
		{ "json", RELMQ__FAMILY_JSON } };

	size_t len = strcspn(name, "( ");
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		if (strlen(names[i].name) == len && strncasecmp(name, names[i].name, len) == 0)
			return names[i].family;
	return RELMQ__FAMILY_TEXT;
}

/* Reads a type from its name, such as "decimal(10,2) unsigned" or "datetime(6)". */
static void read_name(type_query *a, const char *name, relmq__sql_type *type)
{
	type->family = family_of_name(name);
	type->is_binary =
	    type->family == RELMQ__FAMILY_TEXT && (strstr(name, "blob") != NULL || strstr(name, "binary") != NULL);

	type->is_instant = strncasecmp(name, "timestamp", strlen("timestamp")) == 0;

	bool is_time = type->family == RELMQ__FAMILY_DATETIME || type->family == RELMQ__FAMILY_TIME;
	bool is_real = type->family == RELMQ__FAMILY_FLOAT || type->family == RELMQ__FAMILY_DOUBLE;
	const char *places = strchr(name, is_time ? '(' : ',');
	if (places != NULL)
		type->places = (int) strtol(places + 1, NULL, 10);
	else
		type->places = is_real ? -1 : 0;

	if (type->family == RELMQ__FAMILY_CHOICE) {
		type->members = strdup(name);
		if (type->members == NULL)
			a->code = relmq__fail_nomem(a->err);
	}
}

/* --- questions -------------------------------------------------------------------------------- */

/* Whether a LONGTEXT column has the constraint json_valid(), which is how MariaDB stores the type JSON. */
static bool is_checked_as_json(type_query *a, const char *table, const char *column)
{
	relmq__buf_addf(&a->sql, "SHOW CREATE TABLE %s", table);
	MYSQL_RES *res = ask(a, &a->definition);
	MYSQL_ROW row = res != NULL ? mysql_fetch_row(res) : NULL;
	relmq__sql_addf(&a->sql, "CHECK (json_valid(%s:name))", column);
	bool found = row != NULL && row[1] != NULL && !a->sql.failed && strstr(row[1], a->sql.data) != NULL;
	relmq__buf_reset(&a->sql);
	return found;
}

static void ask_column(type_query *a, const char *table, const char *column, int position, relmq__sql_type *type)
{
	enum { NAME, TYPE, EXTRA = 5 };
	relmq__buf_addf(&a->sql, "SHOW COLUMNS FROM %s", table);
	MYSQL_RES *res = ask(a, &a->columns);

	for (MYSQL_ROW row; res != NULL && (row = mysql_fetch_row(res)) != NULL;) {
		bool visible = row[EXTRA] == NULL || strstr(row[EXTRA], "INVISIBLE") == NULL;
		bool is_wanted = column != NULL ? strcasecmp(row[NAME], column) == 0 : visible && position <= 0;
		if (visible)
			position--;
		if (!is_wanted)
			continue;

		read_name(a, row[TYPE], type);
		if (a->db->is_mariadb && strcmp(row[TYPE], "longtext") == 0) {
			if (is_checked_as_json(a, table, row[NAME]))
				type->family = RELMQ__FAMILY_JSON;
		}
		return;
	}
}

static void ask_argument(type_query *a, const relmq__sql_use *use, relmq__sql_type *type)
{
	relmq__buf_adds(&a->sql,
	    "SELECT ORDINAL_POSITION, DTD_IDENTIFIER FROM information_schema.PARAMETERS"
	    " WHERE ROUTINE_TYPE = 'PROCEDURE' AND SPECIFIC_NAME = ");
	relmq__sql_text(&a->sql, use->table, strlen(use->table));
	relmq__buf_adds(&a->sql, " AND SPECIFIC_SCHEMA = ");
	if (use->schema != NULL)
		relmq__sql_text(&a->sql, use->schema, strlen(use->schema));
	else
		relmq__buf_adds(&a->sql, "DATABASE()");

	MYSQL_RES *res = ask(a, &a->columns);
	for (MYSQL_ROW row;
	     res != NULL && type->family == RELMQ__FAMILY_UNKNOWN && (row = mysql_fetch_row(res)) != NULL;)
		if (row[1] != NULL && strtol(row[0], NULL, 10) == use->position + 1)
			read_name(a, row[1], type);
}

static const MYSQL_FIELD *ask_probes(type_query *a, char *const probes[RELMQ__SQL_PROBES_MAX])
{
	MYSQL_RES *res = NULL;
	for (size_t i = 0; res == NULL && i < RELMQ__SQL_PROBES_MAX && probes[i] != NULL; i++) {
		relmq__buf_adds(&a->sql, probes[i]);
		res = ask(a, &a->probe);
	}
	return res != NULL ? mysql_fetch_field_direct(res, 0) : NULL;
}

/* Looks up the type of the probe's column in its own table: an UPDATE may have several tables. */
static void ask_origin(type_query *a, const MYSQL_FIELD *f, relmq__sql_type *type)
{
	relmq__buf table = { 0 };
	relmq__sql_table(&table, f->db, f->org_table);
	if (table.failed)
		a->code = relmq__fail_nomem(a->err);
	else
		ask_column(a, table.data, f->org_name, 0, type);
	relmq__buf_free(&table);
}

static bool rounds_times(const relmq__db *db)
{
	if (db->is_mariadb)
		return strstr(db->server_defaults.sql_mode, "TIME_ROUND_FRACTIONAL") != NULL;
	return strstr(db->server_defaults.sql_mode, "TIME_TRUNCATE_FRACTIONAL") == NULL;
}

/* The rows of a table that the handler fills itself have the times as it has cut them. */
static bool is_filled_by_handler(const relmq__sql_use *use, const MYSQL_FIELD *f)
{
	const relmq__buf *tables = use->filled_tables;

	for (size_t at = 0; tables != NULL && at < tables->len; at += strlen(tables->data + at) + 1) {
		const char *dot = strrchr(tables->data + at, '.');
		const char *name = dot != NULL ? dot + 1 : tables->data + at;
		name += strspn(name, " `");
		if (strcspn(name, " `") == f->org_table_length && memcmp(name, f->org_table, f->org_table_length) == 0)
			return true;
	}
	return false;
}

static void ask_use(type_query *a, const relmq__sql_use *use, relmq__sql_type *type)
{
	if (ask_probes(a, use->shadows) != NULL)
		return;

	const MYSQL_FIELD *f = ask_probes(a, use->probes);
	/* Ignore a carrier's type of length 0: a probe has NULL for each parameter, which a derived table makes
	 * BINARY(0). */
	if (f != NULL && (f->length > 0 || !use->is_carrier)) {
		type->family = family_of_field(f);
		type->places = f->decimals < NOT_FIXED ? (int) f->decimals : -1;
		type->is_binary = f->charsetnr == BINARY_SET && type->family == RELMQ__FAMILY_TEXT;
		type->is_instant = f->type == MYSQL_TYPE_TIMESTAMP;
		type->rounds = rounds_times(a->db) && !is_filled_by_handler(use, f);
		type->is_column = f->db_length > 0 && f->org_table_length > 0;
		type->as_doubles = !a->db->is_mariadb;
	}

	if (use->role == RELMQ__SQL_PASSED)
		ask_argument(a, use, type);
	else if (use->role == RELMQ__SQL_STORED && f == NULL)
		ask_column(a, use->table, use->column, use->position, type);
	else if (use->role == RELMQ__SQL_STORED && f->db_length > 0 && f->org_table_length > 0)
		ask_origin(a, f, type);
}

static void forget(question *q)
{
	relmq__buf_free(&q->sql);
	mysql_free_result(q->answer);
}

relmq_code relmq__sql_types_ask(
    relmq__db *db, const relmq__sql_use *uses, size_t count, relmq__sql_type **out, bool *lasting, relmq__error *err)
{
	type_query a = { .db = db, .err = err };
	relmq__sql_type *types = calloc(count, sizeof(*types));
	if (types == NULL)
		return relmq__fail_nomem(err);

	for (size_t i = 0; i < count && a.code == RELMQ_OK; i++)
		ask_use(&a, &uses[i], &types[i]);
	*lasting = !a.no_table;

	forget(&a.probe);
	forget(&a.columns);
	forget(&a.definition);
	relmq__buf_free(&a.sql);

	if (a.code == RELMQ_OK)
		*out = types;
	else
		relmq__sql_types_free(types, count);
	return a.code;
}

void relmq__sql_types_free(relmq__sql_type *types, size_t count)
{
	for (size_t i = 0; types != NULL && i < count; i++)
		free(types[i].members);
	free(types);
}
