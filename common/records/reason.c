/* records/reason.c - reduces a reason to the words that its group shares. */
#include "records/reason.h"

#include <stdbool.h>
#include <string.h>

enum { CODE_DIGITS = 4 };

/* Is the word an identifier, such as an order number? */
static bool is_name(const char *word, size_t len)
{
	size_t digits = 0;
	for (size_t i = 0; i < len; i++)
		digits += word[i] >= '0' && word[i] <= '9';
	return digits > 0 && (digits < len || len > CODE_DIGITS);
}

void relmq__reason_fold(const char *text, char out[RELMQ__FOLDED_MAX + 1])
{
	static const char word[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_";
	size_t n = 0;
	while (*text != '\0' && n < RELMQ__FOLDED_MAX) {
		size_t len = strspn(text, word);
		if (len == 0)
			out[n++] = *text++;
		else if (is_name(text, len))
			out[n++] = '#';
		else
			for (size_t i = 0; i < len && n < RELMQ__FOLDED_MAX; i++)
				out[n++] = text[i];
		text += len;
	}
	out[n] = '\0';
}
