/* test_db_statements.c - the text of formats and of joins from a list, repeated transactions, and a purge's rests. */
#include <criterion/criterion.h>

#include "base/clock.h"
#include "db/list.h"
#include "db/purger.h"

static relmq__buf sql, list;

static void stop(void)
{
	relmq__buf_free(&sql);
	relmq__buf_free(&list);
}

TestSuite(list, .fini = stop);

Test(list, ids)
{
	relmq__list_begin(&sql, "DELETE t FROM");
	relmq__list_number(&sql, 0);
	relmq__list_number(&sql, UINT64_MAX);
	relmq__list_end(&sql, RELMQ__LIST_ID, RELMQ__JOIN_BY_ID("things", "t"));
	cr_expect_str_eq(sql.data,
	    "DELETE t FROM JSON_TABLE('[0,18446744073709551615]', '$[*]' COLUMNS (id BIGINT UNSIGNED PATH '$')) j"
	    " STRAIGHT_JOIN things t FORCE INDEX (PRIMARY) ON t.id = j.id");
}

Test(list, rows_with_any_bytes)
{
	for (size_t i = 0; i < 2; i++) {
		relmq__list_row(&list);
		relmq__list_bytes(&list, "'[", 2 * i);
		relmq__list_number(&list, i);
	}
	relmq__list_join(&sql, "UPDATE", &list, "k VARCHAR(4), n INT", " SET");
	cr_expect_str_eq(sql.data,
	    "UPDATE JSON_TABLE('[[\"\",0],[\"275b\",1]]', '$[*]' COLUMNS (k VARCHAR(4) PATH '$[0]', n INT PATH '$[1]')) j"
	    " SET");
}

Test(list, no_rows)
{
	relmq__list_join(&sql, "", &list, "a INT, b INT", "");
	cr_expect_str_eq(sql.data, " JSON_TABLE('[]', '$[*]' COLUMNS (a INT PATH '$[0]', b INT PATH '$[1]')) j");
}

Test(list, text_cannot_end_the_literal)
{
	relmq__list_row(&list);
	relmq__list_text(&list, "'[");
	relmq__list_number(&list, 1);
	relmq__list_join(&sql, "", &list, "a TEXT, b INT", "");
	cr_expect_str_eq(sql.data, /* [["'[",1]] */
	    " JSON_TABLE(_utf8mb4 X'5b5b22275b222c315d5d', '$[*]' COLUMNS (a TEXT PATH '$[0]', b INT PATH '$[1]')) j");
}

Test(list, a_list_that_lost_a_row_fails_the_statement)
{
	list.max = 2;
	relmq__list_number(&list, 1);
	relmq__list_number(&list, 2);
	relmq__list_join(&sql, "", &list, RELMQ__LIST_ID, "");
	cr_expect(sql.failed);
}

Test(transaction, only_a_conflict_on_an_open_session_runs_again)
{
	static MYSQL connection;
	relmq__db db = { .mysql = &connection };
	for (relmq__db_class c = RELMQ__DB_OK; c <= RELMQ__DB_PERMANENT; c++) {
		db.class = c;
		cr_expect_eq(relmq__db_again(&db, RELMQ_EDB, &(unsigned){ 0 }, 3), c == RELMQ__DB_RETRY_TX);
	}
	unsigned tries = 0;
	db.class = RELMQ__DB_RETRY_TX;
	cr_expect_not(relmq__db_again(&db, RELMQ_OK, &tries, 2), "the class is that of an earlier failure");
	cr_expect(relmq__db_again(&db, RELMQ_EDB, &tries, 2));
	cr_expect_not(relmq__db_again(&db, RELMQ_EDB, &tries, 2));
	db.mysql = NULL;
	cr_expect_not(relmq__db_again(&db, RELMQ_EDB, &(unsigned){ 0 }, 3));
}

Test(purger, a_round_rests_for_a_tenth_of_the_retention_within_bounds)
{
	static const int64_t cases[][2] = { { 1, 100 }, { 50000, 5000 }, { 86400000, 60000 } };
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		int64_t before = relmq__now_ms();
		int64_t next_ms = relmq__purge_next_round_ms(cases[i][0]);
		cr_expect_geq(next_ms, before + cases[i][1]);
		cr_expect_leq(next_ms, relmq__now_ms() + cases[i][1]);
	}
}

Test(purger, a_conflict_is_tolerated_but_no_outage)
{
	static MYSQL connection;
	relmq__purger p = { 0 };
	relmq__error err = {};
	relmq__db db = { .mysql = &connection, .class = RELMQ__DB_RETRY_TX };
	cr_expect(relmq__purger_tolerates(&p, &db, RELMQ_EDB, &err, "test", "rows are"));
	db.class = RELMQ__DB_RECONNECT;
	cr_expect_not(relmq__purger_tolerates(&p, &db, RELMQ_EDB, &err, "test", "rows are"));
	db = (relmq__db){ .class = RELMQ__DB_RETRY_TX }; /* ROLLBACK has failed, too */
	cr_expect_not(relmq__purger_tolerates(&p, &db, RELMQ_EDB, &err, "test", "rows are"));
}

TestSuite(format, .fini = stop);

Test(format, quotes_by_the_word_after_the_conversion)
{
	relmq__sql_addf(
	    &sql, "%s:text %s:bytes %.*s:bytes %s:name %s %.*s", "a b", "q", 3, "a\0b", "x`y", "'z'", 1, "12");
	cr_expect_str_eq(sql.data, "'a b' X'71' X'610062' `x``y` 'z' 1");
}

Test(format, text_that_a_mode_could_misread_goes_in_hex)
{
	relmq__sql_addf(
	    &sql, "%s:text,%s:text,%s:text,%s:text,%.*s:text,%s:text", "a'", "a\\", "\xc3\xa4", "a\xff", 2, "a\0", "");
	cr_expect_str_eq(
	    sql.data, "_utf8mb4 X'6127',_utf8mb4 X'615c',_utf8mb4 X'c3a4',_utf8mb4 X'613f',_utf8mb4 X'6100',''");
}

Test(format, an_argument_is_never_read_as_a_format)
{
	relmq__sql_addf(&sql, "%s%s:text 100%%s:text", "%s:text", "%d");
	cr_expect_str_eq(sql.data, "%s:text'%d' 100%s:text");
}

Test(format, numbers_are_those_of_printf)
{
	relmq__sql_addf(&sql, "%d %03u %ld %llu %zu %.1f %c %x %s:text", -1, 7U, -5000000000L, 18446744073709551615ULL,
	    (size_t) 1 << 31, 0.25 + 1, 'c', 255U, "end");
	cr_expect_str_eq(sql.data, "-1 007 -5000000000 18446744073709551615 2147483648 1.2 c ff 'end'");
}

Test(format, a_failed_buffer_fails_the_statement_that_takes_its_text)
{
	relmq__sql_addf(&sql, "DO 1%s", relmq__buf_text(&list));
	cr_expect_str_eq(relmq__buf_text(&sql), "DO 1");
	list.failed = true;
	relmq__sql_addf(&sql, "%s", relmq__buf_text(&list));
	relmq__db closed = { 0 };
	cr_expect_eq(relmq__db_run(&closed, &sql, NULL, NULL), RELMQ_ENOMEM);
}
