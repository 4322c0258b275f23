/* db/literal.c - writes values in hex, so that nothing needs an escape. */
#include "db/literal.h"

#include "base/utf8.h"

void relmq__sql_bytes(relmq__buf *b, const void *bytes, size_t n)
{
	relmq__buf_adds(b, "X'");
	relmq__buf_add_hex(b, bytes, n);
	relmq__buf_adds(b, "'");
}

void relmq__sql_text(relmq__buf *b, const char *utf8, size_t n)
{
	relmq__buf_adds(b, "_utf8mb4 ");
	relmq__sql_bytes(b, utf8, n);
}

void relmq__sql_any_text(relmq__buf *b, const char *bytes, size_t n)
{
	relmq__buf_adds(b, "_utf8mb4 X'");
	for (size_t width; n > 0; bytes += width, n -= width) {
		width = relmq__utf8_width(bytes, n);
		relmq__buf_add_hex(b, width > 0 ? bytes : "?", width > 0 ? width : 1);
		width = width > 0 ? width : 1;
	}
	relmq__buf_adds(b, "'");
}

void relmq__sql_backticks(relmq__buf *b, const char *name)
{
	relmq__buf_adds(b, "`");
	for (; *name != '\0'; name++)
		relmq__buf_addf(b, "%c%s", *name, *name == '`' ? "`" : "");
	relmq__buf_adds(b, "`");
}

void relmq__sql_table(relmq__buf *b, const char *database, const char *table)
{
	relmq__sql_backticks(b, database);
	relmq__buf_adds(b, ".");
	relmq__sql_backticks(b, table);
}
