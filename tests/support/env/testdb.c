/* support/env/testdb.c - creates and drops the process's database. */
#include "support/env/testdb.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

relmq__mysql_settings settings;
char database[64];
relmq__db db;
relmq__error err;
relmq_error api_err;

static char *variable(const char *name, char *otherwise)
{
	char *value = getenv(name);
	return value != NULL ? value : otherwise;
}

static void on_database(const char *what, const char *how)
{
	cr_assert_eq(relmq__db_runf(&db, NULL, &err, "%s %s %s", what, database, how), RELMQ_OK, "%s", err.text);
}

void create_database(void)
{
	(void) snprintf(database, sizeof(database), "relmq_t_%d", (int) getpid());
	settings = (relmq__mysql_settings){
		.host = variable("RELMQ_MYSQL_HOST", "127.0.0.1"),
		.port = strtol(variable("RELMQ_MYSQL_PORT", "3306"), NULL, 10),
		.user = variable("RELMQ_MYSQL_USER", "relmq"),
		.password = variable("RELMQ_MYSQL_PASSWORD", ""),
		.connect_timeout_ms = 5000,
		.read_timeout_ms = 20000,
		.write_timeout_ms = 20000,
	};
	cr_assert_eq(relmq__db_open(&db, &settings, LOCK_WAIT_S, &err), RELMQ_OK, "%s", err.text);
	on_database("DROP DATABASE IF EXISTS", ""); /* process ids are reused */
	on_database("CREATE DATABASE", "CHARACTER SET latin1");
	on_database("USE", "");
	settings.database = database;
}

void drop_database(void)
{
	cr_expect_eq(relmq__db_runf(&db, NULL, &err, "DROP DATABASE %s", database), RELMQ_OK, "%s", err.text);
	relmq__db_close(&db);
}

void run_sql(const char *sql)
{
	cr_assert_eq(relmq__db_runf(&db, NULL, &err, "%s", sql), RELMQ_OK, "%s: %s", sql, err.text);
}

int64_t number(const char *sql)
{
	int64_t n = 0;
	cr_assert_eq(relmq__db_number(&db, -1, &n, &err, "%s", sql), RELMQ_OK, "%s: %s", sql, err.text);
	return n;
}
