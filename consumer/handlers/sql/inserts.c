/* consumer/handlers/sql/inserts.c - reads an INSERT's tokens, and looks its table up in information_schema. */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "consumer/handlers/sql/statement.h"
#include "db/literal.h"

/* Keywords and common built-in functions. Any other name before a "(" may be a stored function, which can lock rows. */
static const char built_in[] =
    "VALUES VALUE ROW PARTITION AND OR XOR NOT IN BETWEEN LIKE DIV MOD CASE WHEN THEN ELSE INTERVAL DEFAULT CAST"
    " CONVERT BINARY CHAR DECIMAL DATETIME COALESCE IF IFNULL NULLIF ISNULL GREATEST LEAST ELT FIELD ABS CEIL"
    " CEILING FLOOR ROUND TRUNCATE SIGN POW POWER SQRT RAND CONV CRC32 CONCAT CONCAT_WS LEFT RIGHT MID SUBSTR"
    " SUBSTRING SUBSTRING_INDEX TRIM LTRIM RTRIM LPAD RPAD LOWER UPPER REPLACE REPEAT REVERSE FORMAT LENGTH"
    " CHAR_LENGTH OCTET_LENGTH LOCATE INSTR REGEXP_REPLACE REGEXP_SUBSTR HEX UNHEX TO_BASE64 FROM_BASE64 MD5 SHA1"
    " SHA2 COMPRESS UUID UUID_SHORT UUID_TO_BIN BIN_TO_UUID INET_ATON INET6_ATON NOW SYSDATE CURDATE CURTIME"
    " CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP UTC_DATE UTC_TIME UTC_TIMESTAMP UNIX_TIMESTAMP FROM_UNIXTIME DATE"
    " TIME TIMESTAMP YEAR MONTH DAY HOUR MINUTE SECOND EXTRACT DATE_ADD DATE_SUB DATEDIFF TIMESTAMPADD TIMESTAMPDIFF"
    " DATE_FORMAT STR_TO_DATE CONVERT_TZ JSON_OBJECT JSON_ARRAY JSON_EXTRACT JSON_VALUE JSON_QUOTE JSON_UNQUOTE"
    " JSON_LENGTH JSON_TYPE JSON_VALID JSON_CONTAINS JSON_SET JSON_INSERT JSON_REPLACE JSON_REMOVE JSON_MERGE_PATCH"
    " POINT ST_GEOMFROMTEXT ST_GEOMFROMGEOJSON LAST_INSERT_ID CONNECTION_ID DATABASE USER CURRENT_USER SLEEP";

static relmq__sql_span find_target(const relmq__sql_tokens *s)
{
	return relmq__sql_name(s, 2 + relmq__sql_among(s, 2, "INTO"));
}

bool relmq__sql_is_unknown_call(const relmq__sql_tokens *s, int i)
{
	relmq__sql_token_kind kind = relmq__sql_at(s, i).token.kind;
	bool is_call = (kind == RELMQ__SQL_WORD || kind == RELMQ__SQL_QUOTED) && relmq__sql_among(s, i + 1, "(");
	return is_call && !relmq__sql_among(s, i, built_in);
}

static bool may_read_rows(const relmq__sql_tokens *s, int i)
{
	return relmq__sql_among(s, i, "SELECT TABLE UPDATE") || relmq__sql_is_unknown_call(s, i);
}

/* IGNORE is not plain, because the server locks each existing row that makes it skip a new one. */
bool relmq__sql_is_plain_insert(const relmq__sql_template *t)
{
	relmq__sql_tokens s;
	bool is_plain = relmq__sql_tokens_read(&s, t) && relmq__sql_among(&s, 1, "INSERT") &&
	    !relmq__sql_among(&s, 2, "IGNORE LOW_PRIORITY HIGH_PRIORITY DELAYED");

	int i = relmq__sql_seek(&s, find_target(&s).last + 1, 1, "VALUES VALUE SELECT SET TABLE");
	is_plain = is_plain && relmq__sql_among(&s, i, "VALUES VALUE");
	for (; is_plain && i <= s.count; i++)
		is_plain = !may_read_rows(&s, i);

	free(s.nodes);
	return is_plain;
}

/* Appends the condition that the columns `schema` and `table` name the target of the INSERT. */
static void add_is_target(relmq__buf *sql, const char *schema, const char *table, const relmq__sql_statement *insert)
{
	relmq__sql_tokens s;
	sql->failed |= !relmq__sql_tokens_read(&s, &insert->text);
	relmq__sql_span name = find_target(&s);

	relmq__buf_addf(sql, "(%s = ", schema);
	if (name.first < name.last)
		relmq__sql_add_name(sql, &s, name.first);
	else
		relmq__buf_adds(sql, "DATABASE()");
	relmq__buf_addf(sql, " AND %s = ", table);
	relmq__sql_add_name(sql, &s, name.last);
	relmq__buf_adds(sql, ")");

	free(s.nodes);
}

static void add_search(relmq__buf *sql, const relmq__sql_statement *all, size_t index)
{
	relmq__buf_adds(sql, "SELECT 1 FROM information_schema.TABLES WHERE TABLE_TYPE = 'VIEW' AND ");
	add_is_target(sql, "TABLE_SCHEMA", "TABLE_NAME", &all[index]);

	relmq__buf_adds(
	    sql, " UNION SELECT 1 FROM information_schema.TRIGGERS WHERE EVENT_MANIPULATION = 'INSERT' AND ");
	add_is_target(sql, "EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE", &all[index]);

	relmq__buf_adds(sql,
	    " UNION SELECT 1 FROM information_schema.KEY_COLUMN_USAGE WHERE REFERENCED_TABLE_NAME IS NOT NULL AND ");
	add_is_target(sql, "TABLE_SCHEMA", "TABLE_NAME", &all[index]);
	for (size_t i = 0; i < index; i++) {
		relmq__buf_adds(sql, " AND NOT ");
		add_is_target(sql, "REFERENCED_TABLE_SCHEMA", "REFERENCED_TABLE_NAME", &all[i]);
	}
}

void relmq__sql_add_hides_triggers(relmq__buf *sql)
{
	relmq__buf_adds(sql,
	    "NOT EXISTS ("
	    "SELECT 1 FROM (SELECT GRANTEE, PRIVILEGE_TYPE, '%' AS s, '%' AS n FROM information_schema.USER_PRIVILEGES"
	    " UNION SELECT GRANTEE, PRIVILEGE_TYPE, TABLE_SCHEMA, '%' FROM information_schema.SCHEMA_PRIVILEGES"
	    " UNION SELECT GRANTEE, PRIVILEGE_TYPE, TABLE_SCHEMA, TABLE_NAME FROM information_schema.TABLE_PRIVILEGES"
	    ") p WHERE PRIVILEGE_TYPE = 'TRIGGER' AND REPLACE(GRANTEE, '''', '') = CURRENT_USER()"
	    " AND t.TABLE_SCHEMA LIKE CAST(s AS BINARY) AND t.TABLE_NAME LIKE CAST(n AS BINARY))");
}

/* MySQL hides a table's triggers from an account without the right TRIGGER, so such a table may have one. */
static void add_hidden_triggers(relmq__buf *sql, const relmq__sql_statement *insert)
{
	relmq__buf_adds(
	    sql, " UNION SELECT 1 FROM information_schema.TABLES t WHERE TABLE_NAME <> 'message_outbox' AND ");
	relmq__sql_add_hides_triggers(sql);
	relmq__buf_adds(sql, " AND ");
	add_is_target(sql, "TABLE_SCHEMA", "TABLE_NAME", insert);
}

relmq_code relmq__sql_inserts_find_locks(
    relmq__db *db, const relmq__sql_statement *all, size_t count, bool *locks, relmq__error *err)
{
	for (size_t i = 0; i < count && !*locks; i++) {
		relmq__buf sql = { 0 };
		MYSQL_RES *rows = NULL;

		add_search(&sql, all, i);
		if (!db->is_mariadb)
			add_hidden_triggers(&sql, &all[i]);

		relmq_code code = relmq__db_ask(db, &sql, &rows, err);
		relmq__buf_free(&sql);
		if (code != RELMQ_OK && (code != RELMQ_EDB || db->class != RELMQ__DB_PERMANENT))
			return code;

		*locks = rows == NULL || mysql_num_rows(rows) > 0; /* a refused search rules nothing out */
		mysql_free_result(rows);
	}
	return RELMQ_OK;
}
