/* db/cause.c - recognises an AUTO_INCREMENT column of MySQL that has run out.
 *
 * MySQL then gives each new row the highest value of the column's type, and reports only a duplicate key. In every
 * language of the server, that error quotes the value and then 'TABLE.INDEX'. A message can repeat the same value in
 * another column, so the schema must decide. The values of a key of several columns are joined by "-". */
#include "db/cause.h"

#include <string.h>

typedef struct integer_type {
	const char *highest;
	const char *name;
	bool is_unsigned;
} integer_type;

/* A BIGINT UNSIGNED has an error of its own. */
static const integer_type types[] = {
	{ "127", "tinyint", false },
	{ "255", "tinyint", true },
	{ "32767", "smallint", false },
	{ "65535", "smallint", true },
	{ "8388607", "mediumint", false },
	{ "16777215", "mediumint", true },
	{ "2147483647", "int", false },
	{ "4294967295", "int", true },
	{ "9223372036854775807", "bigint", false },
};

/* The start of the last quoted text, or NULL. */
static const char *find_key(const char *text)
{
	const char *closing = strrchr(text, '\'');
	const char *opening = closing != NULL ? memrchr(text, '\'', (size_t) (closing - text)) : NULL;
	return opening != NULL ? opening + 1 : NULL;
}

static bool has_value(const char *text, const char *value)
{
	for (const char *at = strstr(text, value); at != NULL; at = strstr(at + 1, value)) {
		char before = at > text ? at[-1] : ' ', behind = at[strlen(value)];
		if ((before == '\'' || before == '-') && (behind == '\'' || behind == '-'))
			return true;
	}
	return false;
}

/* `table` is the error from TABLE.INDEX on. The cause is not known if the schema cannot be read.
 * The error names no database, so another one answers only if the session's has no table of that name. */
static relmq__db_cause ask_schema(relmq__db *db, const integer_type *type, const char *table)
{
	const NET last = db->mysql->net;
	const relmq__db_class class = db->class;
	relmq__error ignored;
	int64_t has_run_out = 0;

	relmq_code code = relmq__db_number(db, 0, &has_run_out, &ignored,
	    "SELECT 1 FROM information_schema.COLUMNS c JOIN information_schema.STATISTICS s"
	    " USING (TABLE_SCHEMA, TABLE_NAME, COLUMN_NAME) WHERE TABLE_NAME = %.*s:text"
	    " AND LOCATE(CONCAT('.', s.INDEX_NAME, CHAR(39 USING utf8mb4)), %s:text) AND LOCATE('auto_increment', c.EXTRA)"
	    " AND c.DATA_TYPE = %s:text AND (LOCATE('unsigned', c.COLUMN_TYPE) > 0) = %d"
	    " AND (c.TABLE_SCHEMA = DATABASE() OR NOT EXISTS (SELECT 1 FROM information_schema.TABLES t"
	    " WHERE t.TABLE_SCHEMA = DATABASE() AND t.TABLE_NAME = c.TABLE_NAME)) LIMIT 1",
	    (int) strcspn(table, "."), table, table, type->name, type->is_unsigned);

	/* A lost session shows at the next statement. */
	if (db->mysql != NULL)
		relmq__db_put_error_back(db->mysql, &last);
	db->class = class;

	if (code != RELMQ_OK)
		return RELMQ__CAUSED_BY_UNKNOWN;
	return has_run_out != 0 ? RELMQ__CAUSED_BY_DATABASE : RELMQ__CAUSED_BY_MESSAGE;
}

relmq__db_cause relmq__db_find_cause(relmq__db *db, unsigned error_number, const char *sqlstate, const char *text)
{
	bool may_have_run_out = error_number == ER_DUP_ENTRY && !db->is_mariadb && !relmq__db_is_signal(sqlstate);
	const char *key = may_have_run_out ? find_key(text) : NULL;

	for (size_t i = 0; key != NULL && i < sizeof(types) / sizeof(types[0]); i++) {
		if (!has_value(text, types[i].highest))
			continue;
		relmq__db_cause cause = ask_schema(db, &types[i], key);
		if (cause != RELMQ__CAUSED_BY_MESSAGE)
			return cause;
	}
	return relmq__db_cause_of(error_number, sqlstate);
}
