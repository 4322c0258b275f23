/* settings/config_file.c - reads a text file of bounded size, and parses its JSON without quoting a secret. Makes the
 * same JSON values of plain texts. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/utf8.h"
#include "settings/config.h"
#include "settings/config_inside.h"
#include "json/text.h"

enum { STEP_BYTES = 4096 };

static relmq_code cannot_read(relmq__error *err, const char *file, int why)
{
	relmq_code rc = relmq__config_refuse(err, file, "cannot read: %s", strerror(why));
	if (err != NULL) {
		err->origin = RELMQ_FROM_OS;
		err->native = why;
	}
	return rc;
}

/* Refuses UTF-16 and UTF-32, and removes a byte order mark. The file's bytes are those of `out` from `start` on. */
static relmq_code accept_text(const char *file, relmq__buf *out, size_t start, relmq__error *err)
{
	char *text = out->data + start;
	size_t len = out->len - start;
	const char *other = relmq__utf8_other_encoding(text, len);
	if (other != NULL)
		return relmq__config_refuse(err, file, "is %s text: save it as UTF-8", other);

	size_t bom = relmq__utf8_bom(text, len);
	memmove(text, text + bom, len - bom);
	out->len -= bom;
	out->data[out->len] = '\0';
	return RELMQ_OK;
}

relmq_code relmq__config_file_text(const char *file, size_t max, relmq__buf *out, relmq__error *err)
{
	int fd = open(file, O_RDONLY | O_CLOEXEC | O_NOCTTY);
	if (fd < 0)
		return cannot_read(err, file, errno);

	relmq_code rc = RELMQ_OK;
	size_t start = out->len;
	ssize_t n = 1;
	while (rc == RELMQ_OK && n > 0) {
		char *at = relmq__buf_reserve(out, STEP_BYTES);
		n = at != NULL ? read(fd, at, STEP_BYTES) : 0;
		if (n > 0)
			out->len += (size_t) n;

		if (at == NULL)
			rc = relmq__fail_nomem(err);
		else if (n < 0)
			rc = cannot_read(err, file, errno);
		else if (out->len > max)
			rc = relmq__config_refuse(err, file, "is larger than %zu bytes", max);
	}

	(void) close(fd);
	return rc == RELMQ_OK ? accept_text(file, out, start, err) : rc;
}

/* jansson says what it expected, and not what people usually forget there. */
static const char *syntax_advice(const char *mistake)
{
	if (strcmp(mistake, "invalid token") == 0 || strcmp(mistake, "string or '}' expected") == 0)
		return "; put keys and texts in double quotes";
	if (strcmp(mistake, "'}' expected") == 0 || strcmp(mistake, "']' expected") == 0)
		return "; a comma, a bracket or quotes may be missing";
	return strcmp(mistake, "invalid escape") == 0 ? "; write each backslash twice" : "";
}

/* jansson quotes the text around a mistake, and that text may be a misplaced password. The quote is kept only for a
 * duplicate key; line and column are enough for other mistakes. */
static relmq_code refuse_syntax(const char *file, json_error_t *e, relmq__error *err)
{
	enum json_error_code why = json_error_code(e);
	char *near = why != json_error_duplicate_key ? strstr(e->text, " near ") : NULL;
	if (near != NULL)
		*near = '\0';

	if (why == json_error_out_of_memory || e->text[0] == '\0')
		return relmq__fail_nomem(err);

	relmq__buf where = { 0 };
	relmq__buf_addf(&where, "%s:%d:%d", file, e->line, e->column);
	relmq_code rc = relmq__config_refuse(
	    err, where.failed ? file : where.data, "not valid JSON: %s%s", e->text, syntax_advice(e->text));
	relmq__buf_free(&where);
	return rc;
}

relmq_code relmq__config_json(const char *file, relmq__buf *written, json_t **root, relmq__error *err)
{
	json_error_t e;
	relmq__json_blank_comments(written);
	const char *text = written->len > 0 ? written->data : "";
	size_t len = written->len;

	/* NUL is allowed here, so that config.c can refuse the string and name its key. */
	*root = json_loadb(text, len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &e);
	if (*root == NULL) {
		(void) relmq__json_explain_blanked(text, len, &e);
		return refuse_syntax(file, &e, err);
	}

	if (json_is_object(*root))
		return RELMQ_OK;

	json_decref(*root);
	*root = NULL;
	return relmq__config_refuse(err, file, "must be a JSON object");
}

static json_t *words_json(const char *words, const char *separators)
{
	json_t *list = json_array();
	words += strspn(words, ", ");
	while (list != NULL && *words != '\0') {
		size_t len = strcspn(words, separators);
		if (json_array_append_new(list, json_stringn_nocheck(words, len)) != 0) {
			json_decref(list);
			return NULL;
		}
		words += len + strspn(words + len, ", ");
	}
	return list;
}

/* A blank may stand inside a duration, as in "90 s", and also between two, as in "5s 30s". An item that can be read in
 * both ways, such as "1h 30m", makes the result a string. */
static json_t *durations_json(const char *text)
{
	json_t *items = words_json(text, ","), *list = json_array();
	bool is_whole = items != NULL && list != NULL, is_ambiguous = false;

	for (size_t i = 0; is_whole && i < json_array_size(items); i++) {
		json_t *item = json_array_get(items, i), *words = words_json(json_string_value(item), " ");
		bool is_one = relmq__duration_ms(json_string_value(item)) >= 0;
		bool are_several = json_array_size(words) > 1;
		for (size_t j = 0; j < json_array_size(words); j++)
			if (relmq__duration_ms(json_string_value(json_array_get(words, j))) < 0)
				are_several = false;

		if (is_one && are_several)
			is_ambiguous = true;
		int failed = are_several ? json_array_extend(list, words) : json_array_append(list, item);
		is_whole = failed == 0 && words != NULL;
		json_decref(words);
	}

	json_decref(items);
	if (is_whole && !is_ambiguous)
		return list;
	json_decref(list);
	return is_whole ? json_string_nocheck(text) : NULL;
}

/* Reads a list as JSON, or else as words between commas or blanks. A list of objects needs JSON, and so does a command,
 * whose arguments may hold blanks. */
static json_t *list_json(const relmq__config_key *k, const char *text)
{
	if (text[0] == '[') {
		relmq__buf copy = { 0 };
		relmq__buf_adds(&copy, text);
		if (copy.failed)
			return NULL;

		relmq__json_blank_comments(&copy);
		json_t *list = json_loadb(copy.data, copy.len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, NULL);
		relmq__buf_free(&copy);
		if (list != NULL)
			return list;
	}

	if (k->sub->type == RELMQ__CONFIG_DURATION || k->sub->type == RELMQ__CONFIG_DURATION_TEXT)
		return durations_json(text);
	bool plain = k->sub->type != RELMQ__CONFIG_OBJECT && (k->sub->flags & RELMQ__CONFIG_CODE) == 0;
	return plain ? words_json(text, ", ") : json_string("no JSON list");
}

json_t *relmq__config_value(const relmq__config_key *k, const char *text)
{
	char *end = NULL;
	long long number = strtoll(text, &end, 10);
	bool yes = strcasecmp(text, "true") == 0 || strcmp(text, "1") == 0;

	if ((k->type == RELMQ__CONFIG_INT || k->type == RELMQ__CONFIG_DECIMAL) && end != text && *end == '\0')
		return json_integer(number);
	if (k->type == RELMQ__CONFIG_BOOL && (yes || strcasecmp(text, "false") == 0 || strcmp(text, "0") == 0))
		return json_boolean(yes);
	return k->type == RELMQ__CONFIG_LIST ? list_json(k, text) : json_string_nocheck(text);
}
