/* admin/adopt/sent.c - decides which old rows are unsent, and how a row is marked as sent. Where the table gives no
 * evidence, the user must say. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "admin/adopt/adopt.h"

#define DIGITS "0123456789"

enum { STATUSES_MAX = 20 };
typedef enum meaning { UNKNOWN, UNSENT, SENT } meaning;

static const char *const sent_words[] = { "SENT", "PUBLISHED", "PROCESSED", "DONE", "DELIVERED", "COMPLETED", "SUCCESS",
	"SUCCEEDED", "CONFIRMED", "CONSUMED", "Y", "已发", "成功", "完成", "已确认", NULL };
static const char *const unsent_words[] = { "NEW", "PENDING", "CREATED", "INIT", "READY", "WAITING", "UNSENT",
	"SENDING", "PROCESSING", "RETRY", "FAILED", "ERROR", "NOT", "N", "待", "未", "失败", "发送中", "处理中", NULL };

/* Returns one of the words as `text` spells it, or NULL. */
static const char *word_in(relmq__adoption *a, const char *text, const char *const *words)
{
	for (; *words != NULL; words++) {
		size_t len = strlen(*words);
		for (const char *at = text; (at = strcasestr(at, *words)) != NULL; at++)
			if ((at == text || !isalpha((unsigned char) at[-1])) && !isalpha((unsigned char) at[len]))
				return relmq__adopt_text(a, "%.*s", (int) len, at);
	}
	return NULL;
}

static meaning meaning_of(relmq__adoption *a, const char *text)
{
	bool sent = word_in(a, text, sent_words) != NULL, unsent = word_in(a, text, unsent_words) != NULL;
	return sent == unsent ? UNKNOWN : sent ? SENT : UNSENT;
}

static bool is_digits(const char *text)
{
	text += *text == '-';
	return *text != '\0' && text[strspn(text, DIGITS)] == '\0';
}

/* Reads the words after a number, in a comment such as "0 new, 1 sent, -1 failed". In "new = 0, sent = 1" they would
 * be those of the next number. */
static meaning commented(relmq__adoption *a, const char *comment, const char *value)
{
	const char *at = comment + strcspn(comment, DIGITS);
	if (meaning_of(a, relmq__adopt_text(a, "%.*s", (int) (at - comment), comment)) != UNKNOWN)
		return UNKNOWN;
	for (char *words; *at != '\0'; at = words + strcspn(words, DIGITS))
		if (strtol(at - (at > comment && at[-1] == '-'), &words, 10) == strtol(value, NULL, 10))
			return meaning_of(a, relmq__adopt_text(a, "%.*s", (int) strcspn(words, DIGITS), words));
	return UNKNOWN;
}

/* `retried`: every row with this value was retried. */
static meaning guess(relmq__adoption *a, const relmq__old_column *c, const char *value, bool retried)
{
	if (strcmp(value, c->usual) == 0)
		return UNSENT;
	if (!is_digits(value))
		return meaning_of(a, value);
	meaning said = commented(a, c->comment, value);
	if (said != UNKNOWN)
		return said;
	if (strcmp(value, "0") == 0 || strcmp(value, "1") == 0)
		return *value == '0' ? UNSENT : SENT;
	return retried ? UNSENT : UNKNOWN;
}

/* For a table that has no sent row yet. */
static const char *guess_mark(relmq__adoption *a, const relmq__old_column *c)
{
	const relmq__old_column *at = a->roles[RELMQ__AS_SENT_AT];
	if (c->number) {
		for (int digit = 0; digit <= 9; digit++)
			if (guess(a, c, relmq__adopt_text(a, "%d", digit), false) == SENT)
				return relmq__adopt_text(a, "%d", digit);
		return "";
	}
	const char *word =
	    word_in(a, relmq__adopt_text(a, "%s %s %s", c->type, c->constraints, c->comment), sent_words);
	if (word != NULL)
		return word;
	return at != NULL && strncasecmp(at->name, "publish", 7) == 0 ? "PUBLISHED" : "SENT";
}

/* A mark that the column refuses would fail every INSERT. */
static bool can_hold(relmq__adoption *a, const relmq__old_column *c, const char *value)
{
	const char *quoted = relmq__adopt_text(a, "'%s'", value);
	if (c->number)
		return is_digits(value) && strtoul(value, NULL, 10) <= (strncmp(c->type, "bit", 3) == 0 ? 1U : 127U);
	if (strncmp(c->type, "enum", 4) == 0)
		return strcasestr(c->type, quoted) != NULL;
	return *value != '\0' && (long) strlen(value) <= c->length &&
	    (strstr(c->constraints, "CHECK (") == NULL || strstr(c->constraints, quoted) != NULL);
}

static const char *literal(relmq__adoption *a, const relmq__old_column *c, const char *value)
{
	if (c->number && !is_digits(value))
		relmq__adopt_refuse(a, "the column %s holds whole numbers, and '%s' is none", c->name, value);
	return c->number ? value : relmq__adopt_literal(a, value);
}

/* Appends the sent values to `list`, and returns the mark: the first of --sent, or else the most frequent. */
static const char *list_sent(relmq__adoption *a, const relmq__old_column *c, relmq__buf *list, bool *seen)
{
	const relmq__old_column *retries = a->roles[RELMQ__AS_RETRIES];
	const char *given = relmq__args_text(a->args, "--sent"), *mark = NULL;
	for (const char *at = given; at != NULL; at = strchr(at, ','), at += at != NULL) {
		const char *value = relmq__adopt_text(a, "%.*s", (int) strcspn(at, ","), at);
		relmq__buf_addf(list, "%s, ", literal(a, c, value));
		mark = mark != NULL ? mark : value;
	}
	MYSQL_RES *res = relmq__adopt_ask(a,
	    "SELECT %s%s, COUNT(*), MIN(COALESCE(%s, 0)) > 0, %s IN (%sNULL) FROM %s AS NEW WHERE %s IS NOT NULL"
	    " GROUP BY %s ORDER BY 2 DESC, 1 LIMIT %d",
	    c->sql, c->number ? " + 0" : "", retries != NULL ? retries->sql : "0", c->sql,
	    given != NULL ? list->data : "", a->table, c->sql, c->sql, STATUSES_MAX);
	for (MYSQL_ROW row; (row = relmq__adopt_row(res)) != NULL;) {
		meaning m = row[3] != NULL ? SENT : UNSENT;
		if (given == NULL && (m = guess(a, c, row[0], row[2][0] == '1')) == SENT)
			relmq__buf_addf(list, "%s, ", literal(a, c, row[0]));
		if (m == UNKNOWN || (given == NULL && mysql_num_rows(res) == STATUSES_MAX))
			relmq__adopt_refuse(a,
			    "cannot tell whether %s '%s' means sent: list the values that do in --sent", c->name,
			    row[0]);
		if (m == SENT && mark == NULL)
			mark = relmq__adopt_text(a, "%s", row[0]);
		*seen = *seen || (m == SENT && strcmp(mark, row[0]) == 0);
		a->statuses = relmq__adopt_text(
		    a, "%s; %s is %s (%s rows)", a->statuses, row[0], m == SENT ? "sent" : "unsent", row[1]);
	}
	mysql_free_result(res);
	return mark != NULL ? mark : guess_mark(a, c);
}

static void classify_column(relmq__adoption *a, const relmq__old_column *c)
{
	relmq__buf list = { 0 };
	bool seen = false;
	const char *mark = list_sent(a, c, &list, &seen);
	if (!seen && !can_hold(a, c, mark))
		relmq__adopt_refuse(a,
		    "the column %s may not take '%s' as the mark of a sent row: name a value in --sent", c->name, mark);
	a->statuses = relmq__adopt_text(a, "%s; the mark is %s", a->statuses, mark);
	mark = literal(a, c, mark);
	a->unsent =
	    relmq__adopt_text(a, "(%s IS NULL OR %s NOT IN (%s%s))", c->sql, c->sql, relmq__adopt_keep(a, &list), mark);
	a->mark = relmq__adopt_text(a, "%s = %s", c->sql, mark);
}

void relmq__adopt_classify_statuses(relmq__adoption *a)
{
	const relmq__old_column *status = a->roles[RELMQ__AS_STATUS], *at = a->roles[RELMQ__AS_SENT_AT];
	a->statuses = "";
	a->unsent = at != NULL ? relmq__adopt_text(a, "%s IS NULL", at->sql) : "TRUE";
	if (status != NULL)
		classify_column(a, status);
	else if (relmq__args_has(a->args, "--sent"))
		relmq__adopt_refuse(
		    a, "--sent: %s has no column that looks like a status: add --map status=COLUMN", a->name);
	if (at != NULL)
		a->mark = relmq__adopt_text(
		    a, "%s%s%s = NOW()", status != NULL ? a->mark : "", status != NULL ? ", " : "", at->sql);
	if (relmq__args_has(a->args, "--only-new"))
		a->unsent = "FALSE";
	a->marks_new = a->mark != NULL && !relmq__args_has(a->args, "--no-mark");
}

const char *relmq__adopt_settle(relmq__adoption *a, const char *hint)
{
	return a->mark != NULL ? relmq__adopt_text(a, "UPDATE %s AS NEW%s SET %s", a->table, hint, a->mark)
	                       : relmq__adopt_text(a, "DELETE NEW FROM %s AS NEW%s", a->table, hint);
}
