/* base/nearest.c - the edit distance of two names, and the choice of the nearest. */
#include "base/nearest.h"

#include <ctype.h>
#include <stdint.h>
#include <string.h>
#include <strings.h>

#include "base/minmax.h"

enum { NAME_MAX_BYTES = 255, START_MIN = 3 };

static bool same(char a, char b)
{
	return tolower((unsigned char) a) == tolower((unsigned char) b);
}

size_t relmq__distance(const char *a, const char *b)
{
	size_t rows[3][NAME_MAX_BYTES + 1] = { { 0 } }; /* the last three rows of the table of distances */
	size_t m = strlen(a), n = strlen(b);
	if (m > NAME_MAX_BYTES || n > NAME_MAX_BYTES)
		return SIZE_MAX;

	for (size_t j = 0; j <= n; j++)
		rows[0][j] = j;

	for (size_t i = 1; i <= m; i++) {
		size_t *row = rows[i % 3];
		const size_t *above = rows[(i + 2) % 3], *two_above = rows[(i + 1) % 3];
		row[0] = i;
		for (size_t j = 1; j <= n; j++) {
			row[j] =
			    relmq__min(above[j - 1] + !same(a[i - 1], b[j - 1]), relmq__min(above[j], row[j - 1]) + 1);
			if (i > 1 && j > 1 && same(a[i - 1], b[j - 2]) && same(a[i - 2], b[j - 1]))
				row[j] = relmq__min(row[j], two_above[j - 2] + 1);
		}
	}

	return rows[m % 3][n];
}

void relmq__nearest_offer(relmq__nearest *n, const char *name)
{
	size_t len = strlen(n->word), distance = relmq__distance(n->word, name);
	if (distance > 1 && len >= START_MIN && strncasecmp(n->word, name, len) == 0)
		distance = 1; /* a name whose end was left out counts as one typing error */
	if (len > 0 && distance <= len / 3 + 1 && (n->best == NULL || distance < n->distance)) {
		n->best = name;
		n->distance = distance;
	}
}
