/* db/list.c - writes the list as a JSON array, which the server reads with JSON_TABLE. */
#include "db/list.h"

#include <assert.h>
#include <string.h>

/* Is the next value the first of its list or row? */
static bool is_first(const relmq__buf *list)
{
	return list->len == 0 || list->data[list->len - 1] == '[';
}

static void separate(relmq__buf *list)
{
	if (!is_first(list))
		relmq__buf_add(list, ",", 1);
}

/* Closes the previous row and opens the next. relmq__list_end() or relmq__list_join() closes the last row. */
void relmq__list_row(relmq__buf *list)
{
	relmq__buf_adds(list, is_first(list) ? "[" : "],[");
}

void relmq__list_number(relmq__buf *list, uint64_t value)
{
	separate(list);
	relmq__buf_addu(list, value);
}

void relmq__list_name(relmq__buf *list, relmq__row_name name)
{
	relmq__list_row(list);
	relmq__list_number(list, name.id);
	relmq__list_number(list, name.born_us);
}

void relmq__list_bytes(relmq__buf *list, const void *bytes, size_t n)
{
	separate(list);
	relmq__buf_add(list, "\"", 1);
	relmq__buf_add_hex(list, bytes, n);
	relmq__buf_add(list, "\"", 1);
}

void relmq__list_text(relmq__buf *list, const char *text)
{
	assert(list->failed || (list->len > 0 && list->data[0] == '[')); /* in SQL, a quote would end the literal */
	separate(list);
	relmq__buf_add_json(list, text, strlen(text));
}

static bool has_rows(const char *columns)
{
	return strchr(columns, ',') != NULL;
}

static void add_columns(relmq__buf *sql, const char *columns, const char *tail)
{
	relmq__buf_adds(sql, ", '$[*]' COLUMNS (");

	if (has_rows(columns)) {
		for (unsigned i = 0; *columns != '\0'; i++) {
			size_t n = strcspn(columns + 1, ",") + 1; /* one column, with the comma before it */
			relmq__buf_addf(sql, "%.*s PATH '$[%u]'", (int) n, columns, i);
			columns += n;
		}
	} else {
		relmq__buf_addf(sql, "%s PATH '$'", columns);
	}

	relmq__buf_adds(sql, ")) j");
	relmq__buf_adds(sql, tail);
}

void relmq__list_begin(relmq__buf *sql, const char *head)
{
	relmq__buf_adds(sql, head);
	relmq__buf_adds(sql, " JSON_TABLE('[");
}

void relmq__list_end(relmq__buf *sql, const char *columns, const char *tail)
{
	relmq__buf_adds(sql, has_rows(columns) && !is_first(sql) ? "]]'" : "]'");
	add_columns(sql, columns, tail);
}

void relmq__list_join(relmq__buf *sql, const char *head, const relmq__buf *list, const char *columns, const char *tail)
{
	if (list->len == 0 || strspn(list->data, "0123456789abcdef,\"[]") == list->len) {
		relmq__list_begin(sql, head);
		relmq__buf_add(sql, list->data, list->len);
		relmq__list_end(sql, columns, tail);
	} else { /* text goes into a hex literal, which no sql_mode can break */
		relmq__buf_addf(sql, "%s JSON_TABLE(_utf8mb4 X'", head);
		relmq__buf_add_hex(sql, "[", 1);
		relmq__buf_add_hex(sql, list->data, list->len);
		relmq__buf_add_hex(sql, "]]", has_rows(columns) ? 2 : 1);
		relmq__buf_adds(sql, "'");
		add_columns(sql, columns, tail);
	}

	sql->failed = sql->failed || list->failed;
}
