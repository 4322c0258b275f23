/* test_table.c - the table printer. */
#include <criterion/criterion.h>
#include <stdlib.h>

#include "program/table.h"

static void expect_printed(relmq__table t, const char *const *cells, const char *expected)
{
	char *text = NULL;
	size_t size = 0;
	t.out = open_memstream(&text, &size);
	cr_assert_not_null(t.out);
	for (; *cells != NULL; cells++)
		relmq__table_text(&t, *cells);
	(void) fclose(t.out);
	cr_expect_str_eq(text, expected);
	free(text);
}

Test(table, pads_and_cuts_by_characters)
{
	static const relmq__table_column columns[] = { { "ID", 3, .whole = true }, { "KEY", .width = 4 },
		{ "Q", 9, .hidden = true }, { "N", 2, .right = true }, { "WHY", .width = 5 }, { 0 } };
	expect_printed((relmq__table){ .columns = columns },
	    (const char *[]){ "é", "ééééé", "q", "1", "ok", "ééééé", "\x1b\xff", "q", "123", "a\nb c d", NULL },
	    "ID   KEY    N  WHY\n"
	    "é    éééé   1  ok\n"
	    "ééééé  .?    123  a.b c...\n");
	expect_printed((relmq__table){ .columns = columns }, (const char *[]){ NULL }, "");
}

Test(table, counts_the_columns_of_a_terminal)
{
	static const relmq__table_column columns[] = { { "KEY", .width = 5 }, { "N", .width = 1 }, { 0 } };
	expect_printed((relmq__table){ .columns = columns },
	    (const char *[]){ "订单", "1", "订单号", "2", "abcde\u0301", "3", NULL },
	    "KEY    N\n"
	    "订单   1\n"
	    "订单   2\n"
	    "abcde\u0301  3\n");
}

Test(table, leaves_an_open_column_to_the_caller)
{
	static const relmq__table_column titled[] = { { "A", .width = 2 }, { "REST", .open = true }, { 0 } };
	static const relmq__table_column bare[] = { { "", .width = 2 }, { "", 2, .right = true, .tight = true },
		{ "", .open = true }, { 0 } };
	expect_printed((relmq__table){ .columns = titled }, (const char *[]){ "a", "b", NULL }, "A   REST\na   b   ");
	expect_printed((relmq__table){ .columns = bare, .indent = 1, .narrow = true },
	    (const char *[]){ "a", "1", NULL }, " a   1");
}

Test(table, fits_a_column_to_its_title_and_longest_text)
{
	relmq__table_column column = { .title = "ID" };
	relmq__table_fit(&column, "a");
	cr_expect_eq(column.width, 2);
	relmq__table_fit(&column, "ééé");
	relmq__table_fit(&column, "");
	cr_expect_eq(column.width, 3);
}
