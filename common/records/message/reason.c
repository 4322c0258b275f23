/* records/message/reason.c - reduces a reason to the words that its group shares. */
#include "records/message/reason.h"

#include <stdio.h>
#include <string.h>

#include "base/fit.h"
#include "base/log_json.h"

enum { CODE_DIGITS = 4 };

/* Is the word an identifier, such as an order number? */
static bool is_identifier(const char *word, size_t len)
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
		else if (is_identifier(text, len))
			out[n++] = '#';
		else
			for (size_t i = 0; i < len && n < RELMQ__FOLDED_MAX; i++)
				out[n++] = text[i];
		text += len;
	}

	out[n] = '\0';
}

/* If the text begins like `form`, in which # stands for up to four digits, returns that beginning's length; else 0. */
static size_t fitting(const char *text, const char *form)
{
	size_t at = 0;
	for (; *form != '\0'; form++) {
		size_t len = *form == '#' ? strspn(text + at, "0123456789") : text[at] == *form;
		if (len == 0 || len > CODE_DIGITS)
			return 0;
		at += len;
	}
	return at;
}

const char *relmq__reason_logged(const char *reason)
{
	static const char *const kinds[] = { "HTTP # from the proxy", "HTTP #", "the client certificate expired",
		"statement #: error #", "statement # changed no row", "statement #", "payload is not JSON",
		"no statements for type", "the message has no message_id", "the handler gave no answer",
		"the handler's answer makes no sense", "the handler wrote what is no answer",
		"the handler ended with exit status #", "the consumer ended # times" };
	static _Thread_local char logged[80];
	size_t len = 0;
	if (!relmq__log_is_json() || reason[0] == '\0')
		return reason;

	for (size_t i = 0; len == 0 && i < sizeof(kinds) / sizeof(kinds[0]); i++)
		len = fitting(reason, kinds[i]);
	(void) relmq__fit_text(logged, sizeof(logged), "%.*s%ssee relmq trace", (int) len, reason, len > 0 ? "; " : "");
	return logged;
}
