/* consumer/handlers/sql/warnings.c - reads the server's warnings, and picks those about a changed value. */
#include "consumer/handlers/sql/warnings.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"

static bool changes_a_value(long number)
{
	static const long numbers[] = {
		ER_BAD_NULL_ERROR, /* NULL became 0 or '' */
		ER_WARN_NULL_TO_NOTNULL,
		ER_WARN_DATA_OUT_OF_RANGE,
		WARN_DATA_TRUNCATED,
		ER_TRUNCATED_WRONG_VALUE,
		ER_TRUNCATED_WRONG_VALUE_FOR_FIELD,
		ER_ILLEGAL_VALUE_FOR_TYPE,
		ER_DATA_TOO_LONG,
		ER_DATETIME_FUNCTION_OVERFLOW,
		ER_WRONG_VALUE,
		RELMQ__ER_MARIADB_DATA_OVERFLOW,
		RELMQ__ER_MARIADB_BAD_DATA,
	};
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		if (numbers[i] == number)
			return true;
	return false;
}

/* A note tells of a result that the statement computed and the column rounded, which is the statement's aim. */
relmq_code relmq__sql_judge_warnings(MYSQL_RES *rows, relmq_error *err)
{
	enum { LEVEL, NUMBER, TEXT };
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;)
		if (strcmp(row[LEVEL], "Note") != 0 && changes_a_value(strtol(row[NUMBER], NULL, 10)))
			return relmq__fail(
			    err, RELMQ_EINVAL, 0, "the server changed a value, warning %s: %s", row[NUMBER], row[TEXT]);
	return RELMQ_OK;
}
