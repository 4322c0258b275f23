/* program/proposal.c - writes words of a shell, and finds them again in commands and sentences. */
#include "program/proposal.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/code_span.h"
#include "base/utf8.h"

#define NAME_BYTES "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_."

static relmq__buf config_option, note; /* written only by relmq__proposal_setup() */
static const char *usual_file;

/* --- words ----------------------------------------------------------------------------------- */

void relmq__shell_word(relmq__buf *out, const char *word, size_t len)
{
	bool bare = len > 0 && !(len == 2 && memcmp(word, "--", 2) == 0), printable = true; /* see add_command() */

	if (len > 0 && memchr(word, '\0', len) != NULL) {
		relmq__buf_adds(out, "0x");
		relmq__buf_add_hex(out, word, len);
		return;
	}

	for (size_t at = 0, width; at < len && printable; at += width) {
		width = relmq__utf8_width(word + at, len - at);
		printable = relmq__utf8_plain(word + at, width);
		bare = bare && printable && strchr(NAME_BYTES "-/:", word[at]) != NULL;
	}

	if (bare) {
		relmq__buf_add(out, word, len);
		return;
	}

	relmq__buf_adds(out, printable ? "'" : "$'");
	for (size_t i = 0; i < len; i++) {
		if (!printable && (word[i] < ' ' || word[i] > '~' || word[i] == '\'' || word[i] == '\\'))
			relmq__buf_addf(out, "\\x%02x", (unsigned char) word[i]);
		else if (word[i] == '\'')
			relmq__buf_adds(out, "'\\''");
		else
			relmq__buf_add(out, &word[i], 1);
	}
	relmq__buf_adds(out, "'");
}

void relmq__shell_operand(relmq__buf *out, const char *word, size_t len)
{
	relmq__buf_adds(out, len > 0 && word[0] == '-' ? " -- " : " ");
	relmq__shell_word(out, word, len);
}

/* Without memory the word is an open quote, which no shell runs. */
static relmq__quoted quoted_by(void (*quote)(relmq__buf *, const char *, size_t), const char *name)
{
	relmq__quoted q;
	relmq__buf word = { .max = sizeof(q.text) - 1 };
	quote(&word, name, strlen(name));
	(void) snprintf(q.text, sizeof(q.text), "%s", word.failed ? "'" : word.data);
	relmq__buf_free(&word);
	return q;
}

relmq__quoted relmq__shell_quoted(const char *name)
{
	return quoted_by(relmq__shell_word, name);
}

relmq__quoted relmq__shell_last(const char *name)
{
	return quoted_by(relmq__shell_operand, name);
}

static bool begins(const char *text, const char *lead)
{
	return strncmp(text, lead, strlen(lead)) == 0;
}

/* --- the configuration ----------------------------------------------------------------------- */

static bool chooses_server(const char *variable)
{
	static const char *const ends[] = { "_URL", "_HOST", "_HOSTS", "_PORT", "_SOCKET", "_DATABASE", "_VHOST" };
	for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); i++)
		if (strcmp(strrchr(variable, '_'), ends[i]) == 0)
			return begins(variable, "RELMQ_MYSQL_") || begins(variable, "RELMQ_RABBITMQ_");
	return false;
}

bool relmq__proposal_setup(const char *file, const char *const *variables, size_t count)
{
	char folder[PATH_MAX], path[2 * PATH_MAX];
	relmq__buf_reset(&config_option);
	relmq__buf_reset(&note);

	if (file != NULL) {
		bool is_relative = file[0] != '/' && getcwd(folder, sizeof(folder)) != NULL;
		(void) snprintf(path, sizeof(path), "%s%s%s", is_relative ? folder : "", is_relative ? "/" : "", file);
		relmq__buf_adds(&config_option, " --config ");
		relmq__shell_word(&config_option, path, strlen(path));
	}

	for (size_t i = 0; i < count; i++) {
		bool is_new = variables[i] != NULL && chooses_server(variables[i]);
		for (size_t earlier = 0; is_new && earlier < i; earlier++)
			is_new = variables[earlier] != variables[i];
		if (is_new)
			relmq__buf_addf(&note, "%s%s",
			    note.len > 0 ? ", " : "the commands reach this installation only with the same ",
			    variables[i]);
	}

	return !config_option.failed && !note.failed;
}

void relmq__proposal_set_usual_file(const char *file)
{
	usual_file = file;
}

void relmq__proposal_script(relmq__buf *out, const char *path)
{
	relmq__shell_word(out, path, strlen(path));
	if (config_option.len > 0) {
		relmq__buf_add(out, config_option.data, config_option.len);
	} else if (usual_file != NULL) {
		relmq__buf_adds(out, " --config ");
		relmq__shell_word(out, usual_file, strlen(usual_file));
	}
}

const char *relmq__proposal_note(void)
{
	return note.len > 0 ? note.data : "";
}

/* --- commands and sentences ------------------------------------------------------------------ */

/* The option goes last, so that a reader sees the verb first; but it must stand before a bare "--". */
static void add_command(relmq__buf *out, const char *c, const char *end)
{
	bool lacks = relmq__code_is_command(c);
	while (c < end) {
		const char *next = relmq__code_find_unquoted(c + (*c == ' '), " `");
		next += next == c;
		relmq__buf_add(out, c, (size_t) (next - c));

		bool is_last = next >= end || begins(next, " && ") || begins(next, " | ");
		if (lacks && (is_last || begins(next, " -- "))) {
			relmq__buf_add(out, config_option.data, config_option.len);
			lacks = false;
		}

		lacks = lacks || begins(c, " && relmq") || begins(c, " | relmq");
		c = next;
	}
}

void relmq__proposal_command(relmq__buf *out, const char *command)
{
	add_command(out, command, command + strlen(command));
}

static bool speaks_of_another(const char *clause)
{
	size_t len = strcspn(clause, ",;`");
	return begins(clause, " there") || memmem(clause, len, "configuration", strlen("configuration")) != NULL ||
	    memmem(clause, len, "service", strlen("service")) != NULL;
}

void relmq__proposal_sentence(relmq__buf *out, const char *text)
{
	for (const char *open, *close; (open = relmq__code_span(text, &close)) != NULL; text = close + 1) {
		relmq__buf_add(out, text, (size_t) (open - text));
		if (relmq__code_is_command(open + 1) && speaks_of_another(close + 1)) {
			relmq__buf_add(out, open + 1, (size_t) (close - open - 1));
			continue;
		}

		relmq__buf_adds(out, "`");
		add_command(out, open + 1, close);
		relmq__buf_adds(out, "`");
	}

	relmq__buf_adds(out, text);
}

static void add_without_backticks(relmq__buf *out, const char *c, const char *end)
{
	for (; c < end; c++)
		relmq__buf_add(out, c, *c != '`');
}

/* A single name between backticks is a key of the configuration, or a table in an error of the database. */
static bool is_name(const char *open, const char *close)
{
	for (const char *c = open + 1; c < close; c++) {
		bool is_ascii = (unsigned char) *c < 0x80;
		if (is_ascii && strchr(NAME_BYTES "-", *c) == NULL)
			return false;
	}
	return !relmq__code_is_command(open + 1);
}

/* The end of a command's words, if it has no operand and no option but --config. Otherwise NULL. */
static const char *end_of_plain_command(const char *open, const char *close)
{
	static const char *const plain[] = { "relmq setup", "relmq migrate", "relmq status", "relmq serve",
		"relmq audit", "relmq acknowledge", "relmq parked list", "relmq waiting list" };

	for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]); i++) {
		if (!begins(open + 1, plain[i]))
			continue;

		const char *end = open + 1 + strlen(plain[i]);
		const char *rest = end;
		if (begins(end, " --config "))
			rest = relmq__code_find_unquoted(end + strlen(" --config "), " `");
		return rest == close ? end : NULL;
	}
	return NULL;
}

/* A clause begins with its separator, which is "; ", ": " or the bracket before a piece of code. */
static const char *end_of_clause(const char *clause)
{
	const char *close = NULL;
	const char *open = relmq__code_span(clause, &close);
	const char *c = clause;

	for (; *c != '\0'; c++) {
		if (c > clause && (begins(c, "; ") || begins(c, ": ") || begins(c, " (`")))
			break;
		if (c != open)
			continue;
		if (begins(clause, " (`") && close[1] == ')')
			return close + 2;

		c = close;
		open = relmq__code_span(close + 1, &close);
	}
	return c;
}

/* False: the clause has code that cannot be passed on, and nothing was appended. */
static bool add_clause(relmq__buf *out, const char *clause, const char *end)
{
	const char *open, *close;
	for (const char *c = clause; (open = relmq__code_span(c, &close)) != NULL && open < end; c = close + 1)
		if (!is_name(open, close) && end_of_plain_command(open, close) == NULL)
			return false;

	for (; (open = relmq__code_span(clause, &close)) != NULL && open < end; clause = close + 1) {
		const char *command_end = end_of_plain_command(open, close);
		add_without_backticks(out, clause, command_end != NULL ? command_end : close);
		if (command_end != NULL)
			relmq__buf_adds(out, " at that service");
	}

	add_without_backticks(out, clause, end);
	return true;
}

void relmq__proposal_omit(relmq__buf *out, const char *text, const char *instead)
{
	const size_t begun = out->len;
	bool has_left_out = false;

	for (const char *clause = text; *clause != '\0';) {
		const char *end = end_of_clause(clause);
		if (out->len == begun && has_left_out)
			clause += strspn(clause, ";: ");
		if (clause < end && !add_clause(out, clause, end))
			has_left_out = true;
		clause = end;
	}

	if (has_left_out && instead != NULL)
		relmq__buf_addf(out, "%s%s", out->len > begun ? "; " : "", instead);
}

size_t relmq__proposal_cut(const char *text, size_t max)
{
	const char *end = text + relmq__utf8_cut(text, strlen(text), max);
	for (const char *open, *close, *at = text; (open = relmq__code_span(at, &close)) != NULL; at = close + 1)
		if (open < end && close >= end)
			end = open;
	return (size_t) (end - text);
}

void relmq__proposal_copy(char *to, size_t size, const char *text)
{
	relmq__buf whole = { 0 };
	relmq__proposal_sentence(&whole, text);
	text = whole.failed ? text : relmq__buf_text(&whole);
	size_t len = relmq__proposal_cut(text, size - 1);
	memmove(to, text, len);
	to[len] = '\0';
	relmq__buf_free(&whole);
}
