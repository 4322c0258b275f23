/* base/code_span.c - pairs backticks, and skips those that a command has between a shell's quotes. */
#include "base/code_span.h"

#include <ctype.h>
#include <string.h>

static bool begins(const char *text, const char *lead)
{
	return strncmp(text, lead, strlen(lead)) == 0;
}

const char *relmq__code_find_unquoted(const char *code, const char *stops)
{
	const char *c = code;
	for (bool quoted = false; *c != '\0' && (quoted || strchr(stops, *c) == NULL); c++) {
		quoted = quoted != (*c == '\'');
		c += !quoted && c[0] == '\\' && c[1] != '\0';
	}
	return c;
}

/* SQL has its names between backticks too, and a database or an account is often called relmq, or like a program. */
bool relmq__code_is_command(const char *code)
{
	size_t len = strcspn(code, " `");
	bool is_daemon = (begins(code, "relmq-consumer") && len == strlen("relmq-consumer")) ||
	    (begins(code, "relmq-publisher") && len == strlen("relmq-publisher"));
	return begins(code, "relmq ") || (is_daemon && !begins(code + len, "`@"));
}

static bool opens(const char *text, const char *backtick)
{
	return backtick == text || backtick[-1] == ' ' || backtick[-1] == '(';
}

/* A backtick opens only at the beginning of a word, so that a single one in an id or a reason stays as it is. */
const char *relmq__code_span(const char *text, const char **close)
{
	for (const char *open = text; (open = strchr(open, '`')) != NULL; open++) {
		const char *code = open + 1;
		*close =
		    relmq__code_is_command(code) ? relmq__code_find_unquoted(code, "`") : code + strcspn(code, "`");
		if (opens(text, open) && **close == '`' && !opens(text, *close))
			return open;
	}
	return NULL;
}

/* The end of the single name, such as a table's, that the backtick opens; or NULL. */
static const char *end_of_name(const char *open)
{
	const char *c = open + 1;
	while (isalnum((unsigned char) *c) || (*c != '\0' && strchr("_-.", *c) != NULL))
		c++;
	return *c == '`' && c > open + 1 && !relmq__code_is_command(open + 1) ? c : NULL;
}

/* A backtick without a partner counts, because another text of the sentence may have one. A line break counts as a
 * blank, which it may become. */
bool relmq__code_may_mark_command(const char *text)
{
	for (const char *open = text; (open = strchr(open, '`')) != NULL; open++) {
		if (!opens(text, open) && !isspace((unsigned char) open[-1]))
			continue;

		open = end_of_name(open);
		if (open == NULL)
			return true;
		text = open + 1; /* the search for code starts anew there */
	}
	return false;
}

void relmq__code_unmark_commands(char *text)
{
	if (!relmq__code_may_mark_command(text))
		return;
	for (char *backtick = text; (backtick = strchr(backtick, '`')) != NULL;)
		*backtick = '\'';
}
