/* admin/show/page/difference.c - compares two bodies line by line, by their longest common subsequence. */
#include <stdlib.h>
#include <string.h>

#include "admin/show/page/body.h"
#include "admin/show/page/html.h"
#include "base/minmax.h"

/* If comparing needs more than CELLS_MAX pairs of lines, all lines between the first and last change are shown. */
enum { CONTEXT = 3, CELLS_MAX = 1 << 20 };

typedef struct side {
	relmq__buf text;
	size_t *starts; /* offset of each line in `text`, and of the end of the last line */
	size_t count;
} side;

typedef struct comparison {
	side old, now;
	size_t first, rows, columns; /* the lines between the common beginning and the common end */
	uint16_t *common;            /* for each pair of lines, the longest common subsequence from there on; or NULL */
} comparison;

static bool split(side *s)
{
	relmq__buf_adds(&s->text, "\n");
	s->starts = s->text.failed ? NULL : calloc(s->text.len + 1, sizeof(*s->starts));
	for (size_t i = 0; s->starts != NULL && i < s->text.len; i++)
		if (s->text.data[i] == '\n')
			s->starts[++s->count] = i + 1;
	return s->starts != NULL;
}

static bool same(const comparison *c, size_t i, size_t j)
{
	if (i >= c->old.count || j >= c->now.count)
		return false;
	const size_t len = c->old.starts[i + 1] - c->old.starts[i];
	return len == c->now.starts[j + 1] - c->now.starts[j] &&
	    memcmp(c->old.text.data + c->old.starts[i], c->now.text.data + c->now.starts[j], len) == 0;
}

static uint16_t common_from(const comparison *c, size_t i, size_t j)
{
	return c->common != NULL && i < c->rows && j < c->columns ? c->common[i * c->columns + j] : 0;
}

/* The number of common lines from (i, j) on. The cells below and to the right must be filled. */
static uint16_t count_common(const comparison *c, size_t i, size_t j)
{
	const uint16_t down = common_from(c, i + 1, j), right = common_from(c, i, j + 1);
	if (same(c, c->first + i, c->first + j))
		return (uint16_t) (common_from(c, i + 1, j + 1) + 1);
	return (uint16_t) relmq__max(down, right);
}

static void compare(comparison *c)
{
	while (same(c, c->first, c->first))
		c->first++;

	c->rows = c->old.count - c->first;
	c->columns = c->now.count - c->first;
	for (; c->rows > 0 && c->columns > 0 && same(c, c->first + c->rows - 1, c->first + c->columns - 1); c->rows--)
		c->columns--;

	if (c->rows * c->columns <= CELLS_MAX)
		c->common = calloc(c->rows * c->columns + 1, sizeof(*c->common));
	if (c->common == NULL)
		return;

	for (size_t row = c->rows; row > 0; row--)
		for (size_t column = c->columns; column > 0; column--)
			c->common[(row - 1) * c->columns + column - 1] = count_common(c, row - 1, column - 1);
}

static void write_line(relmq__buf *out, const char *tag, const side *s, size_t i)
{
	const char *line = s->text.data + s->starts[i];
	RELMQ__HTML(out, "<%s>", tag);
	relmq__html_lines(out, line, s->starts[i + 1] - s->starts[i]);
	RELMQ__HTML(out, "</%s>", tag);
}

/* Writes a run of equal lines, but only the CONTEXT lines next to a change. */
static void write_equal(relmq__buf *out, const side *s, size_t from, size_t to, bool first, bool last)
{
	bool skipping = false;
	for (size_t i = from; i < to; i++) {
		const bool near = (!first && i < from + CONTEXT) || (!last && i + CONTEXT >= to);
		if (near)
			write_line(out, "span", s, i);
		else if (!skipping)
			RELMQ__HTML(out, "<span class='quiet'>…\n</span>");
		skipping = !near;
	}
}

static void write_lines(relmq__buf *out, const comparison *c)
{
	size_t equal_from = 0;

	RELMQ__HTML(out, "<pre class='difference'>");
	for (size_t i = 0, j = 0; i < c->rows || j < c->columns;) {
		if (i < c->rows && j < c->columns && same(c, c->first + i, c->first + j)) {
			i++;
			j++;
			continue;
		}

		write_equal(out, &c->old, equal_from, c->first + i, i + j == 0, false);
		if (j == c->columns || (i < c->rows && common_from(c, i + 1, j) >= common_from(c, i, j + 1)))
			write_line(out, "del", &c->old, c->first + i++);
		else
			write_line(out, "ins", &c->now, c->first + j++);
		equal_from = c->first + i;
	}

	write_equal(out, &c->old, equal_from, c->old.count, false, true);
	RELMQ__HTML(out, "</pre>");
}

static bool is_comparable(const char *bytes, size_t len)
{
	return len <= RELMQ__BODY_SHOWN && relmq__body_is_text(bytes, len);
}

void relmq__page_difference(relmq__buf *out, const char *old, size_t old_len, const char *now, size_t now_len)
{
	if (!is_comparable(old, old_len) || !is_comparable(now, now_len)) {
		RELMQ__HTML(out, "<p class='quiet'>Before</p>");
		relmq__page_body(out, old, old_len, old_len);
		RELMQ__HTML(out, "<p class='quiet'>After</p>");
		relmq__page_body(out, now, now_len, now_len);
		return;
	}

	comparison c = { 0 };
	/* Compare the bodies as indented JSON, unless one is no JSON, or only white space differs, which indenting
	 * would hide. */
	bool are_json = relmq__body_indent(&c.old.text, old, old_len);
	if (are_json)
		are_json = relmq__body_indent(&c.now.text, now, now_len);
	if (!are_json || strcmp(c.old.text.data, c.now.text.data) == 0) {
		relmq__buf_reset(&c.old.text);
		relmq__buf_reset(&c.now.text);
		relmq__buf_add(&c.old.text, old_len > 0 ? old : "", old_len);
		relmq__buf_add(&c.now.text, now_len > 0 ? now : "", now_len);
	}

	if (split(&c.old) && split(&c.now)) {
		compare(&c);
		write_lines(out, &c);
	} else {
		out->failed = true;
	}

	relmq__buf_free(&c.old.text);
	relmq__buf_free(&c.now.text);
	free(c.old.starts);
	free(c.now.starts);
	free(c.common);
}
