/* settings/config_text.c - the texts of refusals: what was given, what is allowed, and what may have been meant. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/utf8.h"
#include "settings/config.h"
#include "settings/config_inside.h"
#include "json/text.h"

enum {
	VALUE_SHOWN = 40 /* bytes shown of a value or an unknown key */
};

/* --- what is allowed ---------------------------------------------------------------- */

static void allowed_text(const relmq__config_key *k, relmq__buf *out)
{
	if (k->min == 0)
		relmq__buf_addf(out, "text of at most %lld bytes", (long long) k->max);
	else
		relmq__buf_addf(out, "text of %lld to %lld bytes", (long long) k->min, (long long) k->max);
}

static void allowed_duration(const relmq__config_key *k, relmq__buf *out)
{
	char min[RELMQ__DURATION_SIZE], max[RELMQ__DURATION_SIZE];
	relmq__duration_text(k->min, min);
	relmq__duration_text(k->max, max);
	bool whole = (k->flags & RELMQ__CONFIG_WHOLE_SECONDS) != 0;
	relmq__buf_addf(
	    out, "a duration like \"5s\", from \"%s\" to \"%s\" (units %ss, m, h, d)", min, max, whole ? "" : "ms, ");
}

static void allowed_choice(const relmq__config_key *k, relmq__buf *out)
{
	for (size_t i = 0; k->choices[i] != NULL; i++) {
		const char *lead = "";
		if (i > 0)
			lead = k->choices[i + 1] == NULL ? " or " : ", ";
		relmq__buf_addf(out, "%s\"%s\"", lead, k->choices[i]);
	}
}

static void allowed_list(const relmq__config_key *k, relmq__buf *out)
{
	const char *items = "durations";
	if (k->sub->type == RELMQ__CONFIG_STRING)
		items = "texts";
	else if (k->sub->type == RELMQ__CONFIG_OBJECT)
		items = (k->sub->flags & RELMQ__CONFIG_OR_TEXT) != 0 ? "texts or objects" : "objects";
	relmq__buf_addf(out, "a list of %lld to %lld %s", (long long) k->min, (long long) k->max, items);
}

static void allowed_decimal(const relmq__config_key *k, relmq__buf *out)
{
	char min[RELMQ__CONFIG_DECIMAL_SIZE], max[RELMQ__CONFIG_DECIMAL_SIZE];
	relmq__buf_addf(out, "a number from %s to %s, with up to three decimals", relmq__config_decimal(k->min, min),
	    relmq__config_decimal(k->max, max));
}

void relmq__config_allowed(const relmq__config_key *k, relmq__buf *out)
{
	switch (k->type) {
	case RELMQ__CONFIG_STRING:
	case RELMQ__CONFIG_PATH:
		allowed_text(k, out);
		break;
	case RELMQ__CONFIG_SECRET:
		relmq__buf_adds(out, "left out");
		break;
	case RELMQ__CONFIG_BOOL:
		relmq__buf_adds(out, "true or false");
		break;
	case RELMQ__CONFIG_INT:
		relmq__buf_addf(out, "a whole number from %lld to %lld", (long long) k->min, (long long) k->max);
		break;
	case RELMQ__CONFIG_DECIMAL:
		allowed_decimal(k, out);
		break;
	case RELMQ__CONFIG_DURATION:
	case RELMQ__CONFIG_DURATION_TEXT:
		allowed_duration(k, out);
		break;
	case RELMQ__CONFIG_CHOICE:
		allowed_choice(k, out);
		break;
	case RELMQ__CONFIG_LIST:
		allowed_list(k, out);
		break;
	case RELMQ__CONFIG_OBJECT:
		relmq__buf_adds(out, "an object");
		break;
	}
}

/* --- the given value ---------------------------------------------------------------- */

/* An address that stands in the wrong place may have a password or a token in it. */
static bool may_hold_secret(const char *text)
{
	return strstr(text, "://") != NULL || strchr(text, '@') != NULL;
}

void relmq__config_describe(const json_t *value, char out[RELMQ__CONFIG_SHOWN_SIZE])
{
	if (json_is_object(value)) {
		(void) snprintf(out, RELMQ__CONFIG_SHOWN_SIZE, "an object");
		return;
	}
	if (json_is_array(value)) {
		(void) snprintf(out, RELMQ__CONFIG_SHOWN_SIZE, "a list of %zu", json_array_size(value));
		return;
	}

	if (json_is_string(value) && may_hold_secret(json_string_value(value))) {
		(void) snprintf(
		    out, RELMQ__CONFIG_SHOWN_SIZE, "a text that is not shown, because it may hold a secret");
		return;
	}

	char *text = json_dumps(value, JSON_ENCODE_ANY | JSON_REAL_PRECISION(6));
	const char *full = text != NULL ? text : "another";
	size_t len = strlen(full);
	size_t cut = relmq__utf8_cut(full, len, VALUE_SHOWN);
	(void) snprintf(out, RELMQ__CONFIG_SHOWN_SIZE, "%.*s%s", (int) cut, full, cut < len ? "..." : "");
	free(text);
}

static bool is_duration(const relmq__config_key *k)
{
	return k->type == RELMQ__CONFIG_DURATION || k->type == RELMQ__CONFIG_DURATION_TEXT;
}

static const char *duration_advice(const relmq__config_key *k, const json_t *value)
{
	int64_t ms = -1;
	if (json_is_number(value))
		return "write it in quotes, with a unit";
	if (!json_is_string(value))
		return NULL;

	const char *why = relmq__duration_parse(json_string_value(value), &ms);
	if (why == NULL && (k->flags & RELMQ__CONFIG_WHOLE_SECONDS) != 0 && ms % 1000 != 0)
		return "it is no whole number of seconds";
	return why;
}

/* Sizes and rates take no unit: an MB has two sizes, and all rates are per second. */
static const char *number_advice(const relmq__config_key *k, const char *text)
{
	const char *rest = text + strspn(text, k->type == RELMQ__CONFIG_INT ? "-0123456789" : ".0123456789");
	if (*rest == '\0')
		return "write the number without quotes";
	if (rest == text)
		return NULL;

	rest += strspn(rest, "0123456789., ");
	if (strchr(rest, '/') != NULL)
		return "write the number per second, without a unit";
	if (strpbrk(rest, "kKMGbB") != NULL && k->max >= 1 << 20)
		return "write the number without a unit, such as 8388608 for 8 MiB";
	return "write a plain number, without a unit or a separator";
}

const char *relmq__config_advice(const relmq__config_key *k, const json_t *value)
{
	const char *text = json_string_value(value);
	if (is_duration(k))
		return duration_advice(k, value);
	if (k->type == RELMQ__CONFIG_INT && json_is_real(value))
		return "write digits only";
	if (k->type == RELMQ__CONFIG_OBJECT && json_is_boolean(value) && strcmp(k->sub->key, "enabled") == 0)
		return json_is_true(value) ? "write {\"enabled\": true}" : "write {\"enabled\": false}";
	if (text == NULL || text[0] == '\0')
		return NULL;

	if (k->type == RELMQ__CONFIG_INT || k->type == RELMQ__CONFIG_DECIMAL)
		return number_advice(k, text);
	if (k->type == RELMQ__CONFIG_LIST && is_duration(k->sub))
		return "write a list, such as [\"5s\", \"1h30m\"]";
	if (k->type == RELMQ__CONFIG_BOOL && (strcmp(text, "true") == 0 || strcmp(text, "false") == 0))
		return "write it without quotes";
	for (size_t i = 0; k->type == RELMQ__CONFIG_CHOICE && k->choices[i] != NULL; i++)
		if (strcasecmp(text, k->choices[i]) == 0)
			return "write it in lower case";
	return NULL;
}

void relmq__config_unknown(
    const relmq__config_key *table, const char *key, const relmq__config_meant *meant, relmq__buf *out)
{
	size_t len = strlen(key);
	size_t cut = relmq__utf8_cut(key, len, VALUE_SHOWN);

	if (may_hold_secret(key)) {
		relmq__buf_adds(out, "unknown key, which is not shown because it may hold a secret");
	} else {
		relmq__buf_adds(out, "unknown key ");
		relmq__buf_add_json(out, key, cut);
		relmq__buf_adds(out, cut < len ? "..." : "");
	}

	bool is_beside = meant->count == 1 && meant->is_inside && strchr(meant->paths[0], '.') == NULL;
	if (is_beside && strcasecmp(key, meant->paths[0]) == 0) {
		relmq__buf_addf(out, "; keys are in lower case: write \"%s\"", meant->paths[0]);
		return;
	}

	for (size_t i = 0; i < meant->count; i++) {
		const char *path = meant->paths[i], *last = strrchr(path, '.');
		relmq__buf_adds(out, i == 0 ? "; did you mean " : " or ");
		relmq__buf_addf(out, "\"%s\"", last != NULL ? last + 1 : path);
		if (last != NULL)
			relmq__buf_addf(out, " inside %.*s", (int) (last - path), path);
		else if (!meant->is_inside)
			relmq__buf_adds(out, " at the top of the file");
	}

	relmq__buf_adds(out, meant->count > 0 ? "?" : "");
	if (meant->note != NULL)
		relmq__buf_addf(out, " %s", meant->note);
	if (meant->count > 0 && !meant->is_typing_error)
		return;

	relmq__buf_adds(out, meant->count == 0 ? "; allowed here: " : " Allowed here: ");
	for (const relmq__config_key *k = table; k->key != NULL; k++)
		if (k->type != RELMQ__CONFIG_SECRET)
			relmq__buf_addf(out, "%s%s", k == table ? "" : ", ", k->key);
}

/* --- remarks ------------------------------------------------------------------------ */

void relmq__config_remark(relmq__config_notes *notes, relmq_log_level level, const char *fmt, ...)
{
	char text[RELMQ__ERROR_TEXT_SIZE];
	va_list args;
	va_start(args, fmt);
	(void) relmq__fit_vtext(text, sizeof(text), fmt, args);
	va_end(args);
	relmq__buf_addf(&notes->remarks, "%c%s%c", (int) level, text, '\0');
}

int relmq__config_line(const relmq__config_notes *notes, const char *path)
{
	char section[RELMQ__VARIABLE_SIZE];
	const relmq__buf *t = &notes->text;
	(void) snprintf(section, sizeof(section), "%.*s", (int) strcspn(path, ".["), path);
	if (json_object_get(notes->file, section) == NULL || t->len == 0 || memchr(t->data, '\n', t->len - 1) == NULL)
		return 0;
	return relmq__json_line_of(t->data, t->len, path, NULL);
}

void relmq__config_remark_at(relmq__config_notes *notes, relmq_log_level level, const char *path, const char *text)
{
	int line = relmq__config_line(notes, path);
	if ((level == RELMQ_LOG_ERROR && notes->only_doubts) || relmq__faults_touch(&notes->faults, "%s", path))
		return;
	if (line > 0)
		relmq__config_remark(notes, level, "%s:%d: %s", notes->name, line, text);
	else
		relmq__config_remark(notes, level, "%s", text);
}

const char *relmq__config_next_error(const relmq__config_notes *notes, const char *after)
{
	const relmq__buf *all = &notes->remarks;
	size_t at = after != NULL ? (size_t) (after - all->data) + strlen(after) + 1 : 0;

	for (; at < all->len; at += strlen(all->data + at + 1) + 2)
		if ((relmq_log_level) all->data[at] == RELMQ_LOG_ERROR)
			return all->data + at + 1;
	return NULL;
}

void relmq__config_notes_free(relmq__config_notes *notes)
{
	relmq__buf_free(&notes->text);
	json_decref(notes->file);
	notes->file = NULL;
	relmq__buf_free(&notes->remarks);
	relmq__faults_free(&notes->faults);
}

/* --- texts in values ---------------------------------------------------------------- */

bool relmq__config_trim(char *text)
{
	static const char blanks[] = " \t\r\n";
	size_t all = strlen(text), before = strspn(text, blanks), len = all - before;
	while (len > 0 && strchr(blanks, text[before + len - 1]) != NULL)
		len--;
	memmove(text, text + before, len);
	memset(text + len, 0, all - len);
	return len < all;
}

/* A generated password may contain $ and parentheses, so $(NAME) and $NAME count only with a well-formed name. */
const char *relmq__config_unreplaced(const char *text)
{
	static const char capitals[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ_";
	static const char name[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ_abcdefghijklmnopqrstuvwxyz0123456789.-";
	static const char *const pairs[][3] = { { "${", "}", "${...}" }, { "{{", "}}", "{{...}}" },
		{ "%env(", ")%", "%env(...)%" } };

	for (size_t i = 0; i < sizeof(pairs) / sizeof(pairs[0]); i++) {
		const char *begin = strstr(text, pairs[i][0]);
		if (begin != NULL && strstr(begin, pairs[i][1]) != NULL)
			return pairs[i][2];
	}

	for (const char *at = text; (at = strchr(at, '$')) != NULL; at++) {
		if (at[1] == '(' && at[2] != ')' && at[2 + strspn(at + 2, name)] == ')')
			return "$(...)";

		size_t len = strspn(at + 1, capitals);
		bool whole_part =
		    (at == text || strchr(":/@=", at[-1]) != NULL) && strchr(":/@?&", at[1 + len]) != NULL;
		if (len > 1 && whole_part && strncmp(at, "$CREDENTIALS_DIRECTORY", len + 1) != 0)
			return "$NAME";
	}
	return NULL;
}
