/* admin/adopt/sent.c - decides which old rows are unsent, and how a row is marked as sent. Where the table gives no
 * evidence, the user must say. */
#include "admin/adopt/sent.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "admin/adopt/mapping.h"
#include "admin/adopt/session.h"
#include "admin/adopt/table.h"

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
	if (sent == unsent)
		return UNKNOWN;
	return sent ? SENT : UNSENT;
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

static bool is_named_unsent(relmq__adoption *a, const char *value)
{
	const char *given = relmq__args_text(a->args, "--unsent");
	return given != NULL &&
	    strcasestr(relmq__adopt_text(a, ",%s,", given), relmq__adopt_text(a, ",%s,", value)) != NULL;
}

/* Guesses whether the status `value` means sent. `retried`: every row with this value was retried. */
static meaning guess(relmq__adoption *a, const relmq__old_column *c, const char *value, bool retried)
{
	if (strcmp(value, c->usual) == 0 || is_named_unsent(a, value))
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

/* Guesses the status of a sent row from the column's definition, for a table that has no sent row yet. */
static const char *guess_sent_status(relmq__adoption *a, const relmq__old_column *c)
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

/* Can the column take `value`? A sent status that the column refuses would fail every INSERT of the application. */
static bool can_hold(relmq__adoption *a, const relmq__old_column *c, const char *value)
{
	const char *quoted = relmq__adopt_text(a, "'%s'", value); /* not SQL */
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

/* Appends the values of an option to `list`, each with a comma, and returns the first. */
static const char *list_option(relmq__adoption *a, const relmq__old_column *c, const char *option, relmq__buf *list)
{
	const char *first = NULL;
	for (const char *at = relmq__args_text(a->args, option); at != NULL; at = strchr(at, ','), at += at != NULL) {
		const char *value = relmq__adopt_text(a, "%.*s", (int) strcspn(at, ","), at);
		relmq__buf_addf(list, "%s, ", literal(a, c, value));
		first = first != NULL ? first : value;
	}
	return first;
}

/* The meaning of a status that --sent does not list: unsent. But for a table that is already read, the repeated command
 * may be older than the status, so a status that does not look unsent is unknown. */
static meaning beside_sent(relmq__adoption *a, const relmq__old_column *c, const char *value)
{
	return !a->is_read || guess(a, c, value, false) == UNSENT ? UNSENT : UNKNOWN;
}

/* Appends the sent values to `list`, and returns the one to write: the first of --sent, or else the most frequent. */
static const char *list_sent(relmq__adoption *a, const relmq__old_column *c, relmq__buf *list, bool *seen)
{
	const relmq__old_column *retries = a->roles[RELMQ__AS_RETRIES];
	const char *given = relmq__args_text(a->args, "--sent"), *unknown = NULL, *words = "";
	const char *sent_status = list_option(a, c, "--sent", list);

	MYSQL_RES *res = relmq__adopt_ask(a,
	    "SELECT %s%s, COUNT(*), MIN(COALESCE(%s, 0)) > 0, %s IN (%sNULL) FROM %s AS NEW WHERE %s IS NOT NULL"
	    " GROUP BY %s ORDER BY 2 DESC, 1 LIMIT %d",
	    c->sql, c->number ? " + 0" : "", retries != NULL ? retries->sql : "0", c->sql,
	    given != NULL ? list->data : "", a->table, c->sql, c->sql, STATUSES_MAX);

	for (MYSQL_ROW row; (row = relmq__adopt_row(res)) != NULL;) {
		meaning m = row[3] != NULL ? SENT : beside_sent(a, c, row[0]);
		if (given == NULL)
			m = guess(a, c, row[0], row[2][0] == '1');
		if (given == NULL && m == SENT)
			relmq__buf_addf(list, "%s, ", literal(a, c, row[0]));
		if (m == UNKNOWN || (given == NULL && mysql_num_rows(res) == STATUSES_MAX))
			unknown = unknown != NULL ? unknown : relmq__adopt_text(a, "%s", row[0]);

		if (m == SENT)
			words = relmq__adopt_text(a, "%s,%s", words, row[0]);
		if (m == SENT && sent_status == NULL)
			sent_status = relmq__adopt_text(a, "%s", row[0]);
		*seen = *seen || (m == SENT && strcmp(sent_status, row[0]) == 0);

		a->statuses = relmq__adopt_text(
		    a, "%s; %s is %s (%s rows)", a->statuses, row[0], m == SENT ? "sent" : "unsent", row[1]);
	}
	mysql_free_result(res);

	if (unknown != NULL) {
		const char *advice = "";
		if (a->is_read)
			advice = relmq__adopt_text(a, "; if it does not, `--unsent %s`", relmq__adopt_word(a, unknown));
		else if (*words != '\0' && !c->number)
			advice = relmq__adopt_text(a, "; if it does not, `--sent %s`", relmq__adopt_word(a, words + 1));
		relmq__adopt_refuse(a, "cannot tell whether %s '%s' means sent: list the values that do in --sent%s",
		    c->name, unknown, advice);
	}

	return sent_status != NULL ? sent_status : guess_sent_status(a, c);
}

const char *relmq__adopt_options_for_sent_at(relmq__adoption *a, const relmq__old_column *at)
{
	const relmq__old_column *c = a->roles[RELMQ__AS_STATUS];
	const char *values = relmq__adopt_value(a,
	    "SELECT IF(MIN(always), GROUP_CONCAT(v ORDER BY n DESC), '') FROM (SELECT %s AS v, COUNT(%s) AS n,"
	    " COUNT(%s) = COUNT(*) AS always FROM %s AS NEW GROUP BY 1) s WHERE v IS NOT NULL AND n > 0",
	    c->text, at->sql, at->sql, a->table);
	return *values != '\0' ? relmq__adopt_text(a, "--sent %s", relmq__adopt_word(a, values)) : "--map status=";
}

/* Whether a row's status and its sent_at disagree. A guessed sent_at that no row has set does not count. */
static bool sent_at_disagrees(relmq__adoption *a, const relmq__old_column *at)
{
	if (at == NULL)
		return false;

	bool is_used = a->by_hand[RELMQ__AS_SENT_AT];
	if (!is_used)
		is_used = relmq__adopt_has_row(a, relmq__adopt_text(a, "%s IS NOT NULL", at->sql));
	if (!is_used)
		return false;

	return relmq__adopt_has_row(a, relmq__adopt_text(a, "%s <> (%s IS NULL)", a->says_unsent, at->sql));
}

/* Whether the column's type, default, comment or rows support the guess that 1 means sent. */
static bool one_means_sent(relmq__adoption *a, const relmq__old_column *c)
{
	if (c->flag || strcmp(c->usual, "0") == 0 || commented(a, c->comment, "1") == SENT)
		return true;
	return relmq__adopt_has_row(a, relmq__adopt_text(a, "%s = 0", c->sql));
}

/* Refuses a guessed status for "sent" that the table contradicts or does not support. Names can mislead: PUBLISHED may
 * be a row's first state, and so may 1. */
static void check_guess(relmq__adoption *a, const relmq__old_column *c, const char *sent_status, bool seen)
{
	const relmq__old_column *at = a->roles[RELMQ__AS_SENT_AT];
	if (sent_at_disagrees(a, at))
		relmq__adopt_refuse(a,
		    "%s and %s disagree on which rows are sent: if %s is right, add `%s`; otherwise "
		    "list the sent statuses in --sent",
		    c->name, at->name, at->name, relmq__adopt_options_for_sent_at(a, at));

	if (strcmp(sent_status, "1") == 0 && (seen ? at == NULL : a->reads)) {
		if (!one_means_sent(a, c))
			relmq__adopt_refuse(
			    a, "cannot tell whether %s '1' means sent: list the values that do in --sent", c->name);
	}

	/* A guessed word is no safe sent status: the application may read the status into an enum that lacks it, or
	 * use a word for "sent" that no row shows yet. */
	if (a->reads && !seen && !c->number &&
	    strcasestr(relmq__adopt_text(a, "%s%s%s", c->type, c->constraints, c->comment), sent_status) == NULL)
		relmq__adopt_refuse(a, "no row shows what %s says when it is sent: name that value in --sent", c->name);
}

static void ask_if_unseen(relmq__adoption *a, const relmq__old_column *c, const char *value, const char *sent_status)
{
	if (strcasecmp(value, sent_status) != 0 && strstr(a->statuses, relmq__adopt_text(a, "; %s is ", value)) == NULL)
		relmq__adopt_refuse(
		    a, "cannot tell whether %s '%s' means sent: list the values that do in --sent", c->name, value);
}

/* Returns the member of an ENUM at or behind `*at`, and moves on. NULL at the end. */
static const char *next_member(relmq__adoption *a, const char **at)
{
	const char *begin = strchr(*at, '\''), *end = begin != NULL ? strchr(begin + 1, '\'') : NULL;
	*at = end != NULL ? end + 1 : "";
	return end != NULL ? relmq__adopt_text(a, "%.*s", (int) (end - begin - 1), begin + 1) : NULL;
}

static const char *members_of(const relmq__old_column *c)
{
	return strncmp(c->type, "enum", 4) == 0 ? c->type : "";
}

/* Asks about each status that no row has, but that the column's ENUM or comment declares and that may mean sent. A row
 * may get it later. */
static void check_declared(relmq__adoption *a, const relmq__old_column *c, const char *sent_status)
{
	for (int digit = 0; c->number && digit <= 9; digit++)
		if (commented(a, c->comment, relmq__adopt_text(a, "%d", digit)) == SENT)
			ask_if_unseen(a, c, relmq__adopt_text(a, "%d", digit), sent_status);
	for (const char *at = members_of(c), *member; (member = next_member(a, &at)) != NULL;)
		if (guess(a, c, member, false) != UNSENT)
			ask_if_unseen(a, c, member, sent_status);
}

/* Limits the reader to the statuses that the user, the rows or the column's definition have named: a row may go on from
 * SENT to ARCHIVED, and must not be sent again. `relmq status` reports other statuses. `list` may have sent statuses
 * too. */
static void leave_unknown_statuses(relmq__adoption *a, const relmq__old_column *c)
{
	relmq__buf list = { 0 };

	(void) list_option(a, c, "--unsent", &list);
	if (*c->usual != '\0' && (!c->number || is_digits(c->usual)))
		relmq__buf_addf(&list, "%s, ", literal(a, c, c->usual));
	for (int digit = 0; c->number && digit <= 9; digit++)
		if (guess(a, c, relmq__adopt_text(a, "%d", digit), false) == UNSENT)
			relmq__buf_addf(&list, "%d, ", digit);
	for (const char *at = members_of(c), *member; (member = next_member(a, &at)) != NULL;)
		relmq__buf_addf(&list, "%s, ", literal(a, c, member));

	MYSQL_RES *res = relmq__adopt_ask(a, "SELECT DISTINCT %s%s FROM %s AS NEW WHERE %s LIMIT %d", c->sql,
	    c->number ? " + 0" : "", a->table, a->says_unsent, STATUSES_MAX);
	for (MYSQL_ROW row; (row = relmq__adopt_row(res)) != NULL;)
		relmq__buf_addf(&list, "%s, ", row[0] != NULL ? literal(a, c, row[0]) : "NULL");
	mysql_free_result(res);

	if (list.len == 0)
		relmq__adopt_refuse(
		    a, "no row shows what %s says before it is sent: name those values in --unsent", c->name);

	const char *known =
	    relmq__adopt_text(a, "(%s IS NULL OR %s IN (%sNULL))", c->sql, c->sql, relmq__adopt_keep(a, &list));
	a->unknown = relmq__adopt_text(a, "%s AND %s IS NOT TRUE", relmq__adopt_if_ours(a, a->says_unsent), known);
	a->unsent = relmq__adopt_text(a, "%s AND %s", a->unsent, known);
}

static void classify_column(relmq__adoption *a, const relmq__old_column *c)
{
	const relmq__old_column *at = a->roles[RELMQ__AS_SENT_AT];
	relmq__buf list = { 0 };
	bool seen = false;

	const char *sent_status = list_sent(a, c, &list, &seen);
	if (!seen && !can_hold(a, c, sent_status))
		relmq__adopt_refuse(a,
		    "the column %s may not take '%s' as the mark of a sent row: name a value in --sent", c->name,
		    sent_status);

	a->statuses = relmq__adopt_text(a, "%s; the mark is %s", a->statuses, sent_status);
	relmq__adopt_add_sent_value(a, c, literal(a, c, sent_status));
	a->says_unsent = relmq__adopt_text(a, "(%s IS NULL%s OR %s IS NOT NULL AND %s NOT IN (%s%s))", c->sql,
	    at != NULL ? relmq__adopt_text(a, " AND %s IS NULL", at->sql) : "", c->sql, c->sql,
	    relmq__adopt_keep(a, &list), c->sent_value);

	if (!relmq__args_has(a->args, "--sent") && !relmq__adopt_has_triggers(a))
		check_guess(a, c, sent_status, seen);
	if (!relmq__args_has(a->args, "--sent") && a->reads)
		check_declared(a, c, sent_status);
}

const char *relmq__adopt_now(relmq__adoption *a, const relmq__old_column *c)
{
	const char *zone = relmq__args_text(a->args, "--time-zone");
	if (strncmp(c->type, "datetime", 8) != 0)
		return c->number ? "UNIX_TIMESTAMP()" : "NOW(6)";

	const char *now = relmq__adopt_text(
	    a, "CONVERT_TZ(NOW(6), '+00:00', %s)", zone != NULL ? relmq__adopt_literal(a, zone) : "@@global.time_zone");
	if (zone == NULL)
		return now;

	if (relmq__adopt_number(a, "SELECT %s IS NULL", now) == 1)
		relmq__adopt_refuse(
		    a, "the server does not know the time zone %s: give an offset such as +01:00", zone);
	return now;
}

/* Leaves out the rows that are not yet due, or on hold. A numeric due time is in seconds since 1970, or in milliseconds
 * if it is too large for that. */
static void leave_waiting_rows(relmq__adoption *a)
{
	const relmq__old_column *due = a->roles[RELMQ__AS_DUE], *hold = a->roles[RELMQ__AS_HOLD];

	if (!a->reads && (due != NULL || hold != NULL))
		relmq__adopt_refuse(
		    a, "a trigger sends each row at once, so the roles due and hold need `--by reading`");
	if (due != NULL && strncmp(due->type, "datetime", 8) == 0 && !relmq__args_has(a->args, "--time-zone"))
		relmq__adopt_refuse(
		    a, "%s has no time zone: name the application's, such as `--time-zone +00:00`", due->name);

	if (due != NULL)
		a->unsent = relmq__adopt_text(a, "%s AND (%s IS NULL OR %s <= %s%s)", a->unsent, due->sql, due->sql,
		    relmq__adopt_now(a, due),
		    due->number ? relmq__adopt_text(a, " * IF(%s > 1e11, 1000, 1)", due->sql) : "");
	if (hold != NULL)
		a->unsent =
		    relmq__adopt_text(a, "%s AND COALESCE(%s, '') IN ('', '0', 'N', 'false')", a->unsent, hold->text);
}

void relmq__adopt_classify_statuses(relmq__adoption *a)
{
	const relmq__old_column *status = a->roles[RELMQ__AS_STATUS], *at = a->roles[RELMQ__AS_SENT_AT];

	a->statuses = "";
	a->says_unsent = at != NULL ? relmq__adopt_text(a, "%s IS NULL", at->sql) : "TRUE";
	if (status != NULL)
		classify_column(a, status);
	else if (relmq__args_has(a->args, "--sent"))
		relmq__adopt_refuse(
		    a, "--sent: %s has no column that looks like a status: add --map status=COLUMN", a->name);

	if (at != NULL)
		relmq__adopt_add_sent_value(a, at, a->reads || at->number ? relmq__adopt_now(a, at) : "NOW()");
	if (a->set_sent != NULL && relmq__args_has(a->args, "--all-unsent"))
		relmq__adopt_refuse(
		    a, "--all-unsent: a column of %s says which rows are sent: leave the option out", a->name);

	a->unsent = relmq__args_has(a->args, "--only-new") ? "FALSE" : relmq__adopt_if_ours(a, a->says_unsent);
	if (a->reads && status != NULL)
		leave_unknown_statuses(a, status);
	leave_waiting_rows(a);

	a->marks_new = a->set_sent != NULL && !relmq__args_has(a->args, "--no-mark");
	/* With a BEFORE INSERT trigger, MySQL computes a DEFAULT before the columns that it reads have their values. */
	for (size_t i = 0; a->marks_new && !a->reads && !a->db.is_mariadb && i < a->column_count; i++)
		if (strchr(a->columns[i].usual, '`') != NULL)
			(relmq__adopt_has_triggers(a) ? relmq__adopt_say : relmq__adopt_refuse)(a,
			    "a trigger that marks rows makes MySQL compute a wrong DEFAULT for %s: adopt --by reading",
			    a->columns[i].name);
}

const char *relmq__adopt_settle_sql(relmq__adoption *a, const char *hint)
{
	return a->set_sent != NULL ? relmq__adopt_text(a, "UPDATE %s AS NEW%s SET %s", a->table, hint, a->set_sent)
	                           : relmq__adopt_text(a, "DELETE NEW FROM %s AS NEW%s", a->table, hint);
}
