/* program/table.c - pads and cuts each cell as it comes. */
#include "program/table.h"

#include <inttypes.h>
#include <string.h>

#include "base/cell.h"

static void print_cell(const relmq__table *t, const relmq__table_column *c, const char *text, size_t len)
{
	if (c == t->columns)
		(void) fprintf(t->out, "%*s", t->indent, "");
	if (c->hidden)
		return;

	int width = c->width;
	if (c->whole || c->right || c->open) {
		int needed = relmq__cell_width(text, len);
		if (c->right && needed < width)
			(void) fprintf(t->out, "%*s", width - needed, "");
		if (c->right || needed > width)
			width = needed;
	}

	if (c[1].title == NULL) {
		relmq__cell_print_last(t->out, text, len, width);
	} else {
		relmq__cell_print(t->out, text, len, width);
		if (!c->tight)
			(void) fputs(t->narrow ? " " : "  ", t->out);
	}
}

void relmq__table_bytes(relmq__table *t, const char *text, size_t len)
{
	if (!t->begun && t->columns[0].title[0] != '\0')
		for (const relmq__table_column *c = t->columns; c->title != NULL; c++)
			print_cell(t, c, c->title, strlen(c->title));
	t->begun = true;
	print_cell(t, &t->columns[t->next++], text, len);
	if (t->columns[t->next].title == NULL || t->columns[t->next].open)
		t->next = 0;
}

void relmq__table_text(relmq__table *t, const char *text)
{
	relmq__table_bytes(t, text, strlen(text));
}

void relmq__table_number(relmq__table *t, int64_t number)
{
	char text[sizeof("-9223372036854775808")];
	(void) snprintf(text, sizeof(text), "%" PRId64, number);
	relmq__table_text(t, text);
}

void relmq__table_age(relmq__table *t, int64_t s)
{
	relmq__table_text(t, relmq__age_of(s).text);
}

void relmq__table_fit(relmq__table_column *c, const char *text)
{
	int title = (int) strlen(c->title), needed = relmq__cell_width(text, strlen(text));
	if (c->width < title)
		c->width = title;
	if (c->width < needed)
		c->width = needed;
}
