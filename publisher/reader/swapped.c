/* publisher/reader/swapped.c - finds unsent rows that RENAME TABLE has taken away from an adopted table. The server
 * does not tell a table's earlier name, so any new table counts whose columns the adopted table has too. */
#include "publisher/reader/parts.h"

#define COLUMNS_OF \
	"SELECT COLUMN_NAME FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = %s:text AND TABLE_NAME = %s:text"

/* Has the table `name` unsent rows that the adopted table lacks? A row that both tables have was copied, and is sent
 * from the adopted table. */
static relmq_code has_rows(
    relmq__db *db, const relmq__adopted *adopted, const char *name, bool *found, relmq__error *err)
{
	MYSQL_RES *res;

	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT 1 FROM (SELECT %s AS id, %s AS payload FROM %s:name.%s:name"
	    " AS NEW WHERE %s) o LEFT JOIN %s AS NEW ON %s = o.id AND CRC32(%s) <=> CRC32(o.payload) WHERE %s IS NULL"
	    " AND NOT EXISTS (" COLUMNS_OF " AND COLUMN_NAME NOT IN (" COLUMNS_OF ")) LIMIT 1",
	    adopted->row_id, adopted->payload, adopted->database, name, adopted->unsent, adopted->table,
	    adopted->row_id, adopted->payload, adopted->row_id, adopted->database, name, adopted->database,
	    adopted->name);

	*found = code == RELMQ_OK && mysql_num_rows(res) > 0;
	mysql_free_result(res);
	return code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT ? RELMQ_OK : code; /* its columns do not fit */
}

/* Tables named _*_gho and _*_new are left out: gh-ost and pt-online-schema-change are still filling them. */
relmq_code relmq__reader_find_swapped(relmq__db *db, const relmq__adopted *adopted, relmq__buf *name, relmq__error *err)
{
	MYSQL_RES *res;
	MYSQL_ROW row = NULL;
	bool found = false;

	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT TABLE_NAME FROM information_schema.TABLES, relmq_adoption a WHERE TABLE_SCHEMA = %s:text"
	    " AND a.id = %s AND TABLE_NAME NOT REGEXP '^_.*_(gho|new)$'"
	    " AND NOT JSON_CONTAINS(a.known_tables, CONCAT(CRC32(TABLE_NAME))) AND CRC32(TABLE_NAME) NOT IN"
	    " (SELECT CRC32(name) FROM relmq_adoption WHERE in_database = a.in_database)",
	    adopted->database, adopted->id);

	while (code == RELMQ_OK && !found && (row = mysql_fetch_row(res)) != NULL)
		code = has_rows(db, adopted, row[0], &found, err);
	relmq__buf_adds(name, found ? row[0] : "");
	mysql_free_result(res);
	return code;
}
