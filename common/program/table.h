/* program/table.h - the table printer: aligns untrusted text in columns (base/cell.h), and keeps no row in memory.
 *
 *      const relmq__table_column columns[] = { { "ID", 8, .whole = true }, { "REASON", .width = 80 }, { 0 } };
 *      relmq__table t = { stdout, .columns = columns };
 *      relmq__table_text(&t, id);        the heading comes before the first cell
 *      relmq__table_text(&t, reason);    the last cell ends the line; it is not padded, and "..." marks a cut */
#ifndef RELMQ_PROGRAM_TABLE_H
#define RELMQ_PROGRAM_TABLE_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

typedef struct relmq__table_column {
	const char *title; /* "" in the first column: no heading. NULL ends the columns */
	int width;         /* on the terminal; a longer text is cut */
	bool whole;        /* never cut: a longer text pushes the rest of its line to the right */
	bool right;        /* aligned at the right, and never cut */
	bool hidden;       /* its cells are taken but not printed; not for the last column */
	bool tight;        /* no space follows its cells */
	bool open; /* only the last column: takes no cell. The caller prints the rest of the line, and its end */
} relmq__table_column;

typedef struct relmq__table {
	FILE *out;
	const relmq__table_column *columns;
	int indent;  /* spaces before each line */
	bool narrow; /* one space between the columns instead of two */
	bool begun;  /* `begun` and `next` are the printer's own state */
	size_t next;
} relmq__table;

/* Each call prints the next cell. */
void relmq__table_bytes(relmq__table *t, const char *text, size_t len);
void relmq__table_text(relmq__table *t, const char *text);
void relmq__table_number(relmq__table *t, int64_t number);
/** Prints an age of `s` seconds, in the form of relmq__age_text(). */
void relmq__table_age(relmq__table *t, int64_t s);

/** Widens the column to hold its title and `text`. For a caller that knows all rows before it prints the first. */
void relmq__table_fit(relmq__table_column *c, const char *text);

#endif
