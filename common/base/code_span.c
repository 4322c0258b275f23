/* base/code_span.c - pairs backticks, and skips those that a command has between a shell's quotes. */
#include "base/code_span.h"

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

void relmq__code_unmark_commands(char *text)
{
	const char *open, *close;
	for (const char *at = text; (open = relmq__code_span(at, &close)) != NULL;) {
		bool is_name = memchr(open, ' ', (size_t) (close - open)) == NULL && !relmq__code_is_command(open + 1);
		if (is_name) {
			at = close + 1;
			continue;
		}

		/* A backtick between the command's own quotes may now open another piece of code. */
		text[open - text] = '\'';
		text[close - text] = '\'';
		at = open;
	}
}
