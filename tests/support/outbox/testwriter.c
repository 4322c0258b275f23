/* support/outbox/testwriter.c - opens the application's connection and its writer. */
#include "support/outbox/testwriter.h"

#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "schema/migrate.h"

MYSQL *app;
relmq_outbox *outbox;

void app_connect(void)
{
	cr_assert_not_null(mysql_real_connect(app, settings.host, settings.user, settings.password, database,
	                       (unsigned) settings.port, NULL, 0),
	    "%s", mysql_error(app));
}

void writer_open(void)
{
	unsigned tcp = MYSQL_PROTOCOL_TCP;
	int from, to;
	create_database();
	cr_assert_eq(relmq__migrate(&db, &from, &to, &err), RELMQ_OK, "%s", err.text);
	run_sql("CREATE TABLE business (n INT)");
	app = mysql_init(NULL);
	(void) mysql_options(app, MYSQL_OPT_PROTOCOL, &tcp);
	app_connect();
	cr_assert_eq(relmq_outbox_open(&outbox, app, NULL, &api_err), RELMQ_OK, "%s", api_err.text);
}

void writer_close(void)
{
	relmq_outbox_close(outbox);
	mysql_close(app);
	drop_database();
}

void app_run(const char *sql)
{
	cr_assert_eq(mysql_query(app, sql), 0, "%s: %s", sql, mysql_error(app));
}

void app_refused(const char *sql)
{
	cr_expect_neq(mysql_query(app, sql), 0, "was accepted: %s", sql);
}

int64_t rows(void)
{
	return number("SELECT COUNT(*) FROM message_outbox");
}

/* First column of the first row, as the bytes that the server has. */
void expect_bytes(const char *sql, const void *expected, size_t n)
{
	MYSQL_RES *res = NULL;
	cr_assert_eq(relmq__db_askf(&db, &res, &err, "%s", sql), RELMQ_OK, "%s", err.text);
	MYSQL_ROW row = mysql_fetch_row(res);
	cr_assert_not_null(row, "%s", sql);
	cr_assert_not_null(row[0], "%s", sql);
	cr_expect_eq(mysql_fetch_lengths(res)[0], n, "%s: %lu bytes, not %zu", sql, mysql_fetch_lengths(res)[0], n);
	cr_expect_eq(memcmp(row[0], expected, n), 0, "%s: %.*s", sql, 60, row[0]);
	mysql_free_result(res);
}

void expect_text(const char *sql, const char *expected)
{
	expect_bytes(sql, expected, strlen(expected));
}

relmq_msg message(const char *body)
{
	relmq_msg m = RELMQ_MSG_INIT;
	m.routing_key = "order.placed";
	m.body = body;
	m.body_len = strlen(body);
	return m;
}

void add(const relmq_msg *m, char id[RELMQ_ID_SIZE])
{
	cr_assert_eq(relmq_outbox_add(outbox, m, id, &api_err), RELMQ_OK, "%s", api_err.text);
}

void expect_refused(const relmq_msg *m, relmq_code code)
{
	relmq_code got = relmq_outbox_add(outbox, m, NULL, &api_err);
	cr_expect_eq(got, code, "%s, not %s: %s", relmq_code_name(got), relmq_code_name(code), api_err.text);
	cr_expect_eq(api_err.code, code);
	cr_expect_eq(api_err.flags & RELMQ_F_TX_LOST, 0);
}
