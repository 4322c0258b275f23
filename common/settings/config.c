/* settings/config.c - walks the JSON and the table of keys together, and checks and stores each value. */
#include "settings/config.h"

#include <jansson.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/utf8.h"
#include "settings/config_inside.h"
#include "json/text.h"

enum { FILE_MAX_BYTES = 1 << 20 };
constexpr double DOUBLE_ERROR = 1e-12; /* relative: a double has no exact 0.1 */

typedef struct reader {
	const char *file;
	const char *text; /* of the file */
	size_t len;
	char place[PATH_MAX + 16];
	const char *folder;                 /* where relative paths start */
	char path[RELMQ__CONFIG_PATH_SIZE]; /* of the current key: consumer.queues[0].queue */
	relmq__config_notes *notes;         /* or NULL */
	const relmq__config_key *root;      /* the table of the whole file */
	relmq__faults *faults;              /* NULL: the first error ends the reading */
	relmq__error *err;                  /* the latest error */
} reader;

static void free_value(const relmq__config_key *k, char *base);
static relmq_code go_on(reader *r, relmq_code rc, const relmq__config_key *k, void *at);
static relmq_code read_value(reader *r, const relmq__config_key *k, json_t *value, void *at);
static relmq_code read_object(reader *r, const relmq__config_key *table, json_t *object, char *base);

/* --- the current key, and refusals -------------------------------------------------- */

static size_t enter(reader *r, const char *key)
{
	size_t len = strlen(r->path);
	(void) snprintf(r->path + len, sizeof(r->path) - len, "%s%s", len > 0 ? "." : "", key);
	return len;
}

static size_t enter_item(reader *r, size_t index)
{
	size_t len = strlen(r->path);
	(void) snprintf(r->path + len, sizeof(r->path) - len, "[%zu]", index);
	return len;
}

static void leave(reader *r, size_t len)
{
	r->path[len] = '\0';
}

/* "FILE:LINE" of the current key, or of its member `key`. A text of one line gets no number. */
static const char *place(reader *r, const char *key)
{
	if (r->len == 0 || memchr(r->text, '\n', r->len - 1) == NULL)
		return r->file;
	int line = relmq__json_line_of(r->text, r->len, r->path, key);
	(void) snprintf(r->place, sizeof(r->place), "%s:%d", r->file, line);
	return r->place;
}

static relmq_code refuse(reader *r, const relmq__config_key *k, json_t *value)
{
	relmq__buf allowed = { 0 };
	char is[RELMQ__CONFIG_SHOWN_SIZE] = "not";
	relmq__config_allowed(k, &allowed);
	if ((k->flags & RELMQ__CONFIG_HIDDEN) == 0)
		relmq__config_describe(value, is);

	const char *advice = relmq__config_advice(k, value);
	relmq_code rc = relmq__config_refuse(r->err, place(r, NULL), "%s: must be %s, is %s%s%s", r->path,
	    allowed.failed ? "valid" : allowed.data, is, advice != NULL ? "; " : "", advice != NULL ? advice : "");
	relmq__buf_free(&allowed);
	return rc;
}

/* --- one value ---------------------------------------------------------------------- */

static bool in_range(const relmq__config_key *k, int64_t n)
{
	return n >= k->min && n <= k->max;
}

static relmq_code copy_text(reader *r, const char *text, char **at)
{
	*at = strdup(text);
	return *at != NULL ? RELMQ_OK : relmq__fail_nomem(r->err);
}

/* Returns NULL when the value is not a string or contains a NUL. */
static const char *text_of(json_t *value)
{
	const char *text = json_string_value(value);
	return text != NULL && strlen(text) == json_string_length(value) ? text : NULL;
}

static relmq_code read_lines(reader *r, const relmq__config_key *k, json_t *lines, char **at)
{
	relmq__buf joined = { 0 };
	size_t count = 0;
	for (const char *line; (line = text_of(json_array_get(lines, count))) != NULL; count++)
		relmq__buf_addf(&joined, "%s%s", count > 0 ? "\n" : "", line);

	*at = joined.data;
	if (joined.failed)
		return relmq__fail_nomem(r->err);
	if (count < json_array_size(lines) || joined.len == 0 || !in_range(k, (int64_t) joined.len))
		return relmq__config_refuse(r->err, place(r, NULL),
		    "%s: the %s must be strings, of 1 to %lld bytes together", r->path,
		    (k->flags & RELMQ__CONFIG_PARTS) != 0 ? "parts" : "lines", (long long) k->max);
	return RELMQ_OK;
}

/* Makes a relative path absolute. Outside systemd, a path that begins with $CREDENTIALS_DIRECTORY/ stays as written, so
 * that only a program that reads the file fails. */
static relmq_code place_path(reader *r, const char *text, char **at)
{
	static const char prefix[] = "$CREDENTIALS_DIRECTORY/";
	bool is_credential = strncmp(text, prefix, sizeof(prefix) - 1) == 0;
	const char *folder = is_credential ? relmq__config_credentials() : r->folder;
	if (folder == NULL)
		return copy_text(r, text, at);

	relmq__buf joined = { 0 };
	relmq__buf_addf(&joined, "%s/%s", folder, is_credential ? text + sizeof(prefix) - 1 : text);
	*at = joined.data;
	return joined.failed ? relmq__fail_nomem(r->err) : RELMQ_OK;
}

static relmq_code read_string(reader *r, const relmq__config_key *k, json_t *value, char **at)
{
	if ((k->flags & (RELMQ__CONFIG_LINES | RELMQ__CONFIG_PARTS)) != 0 && json_is_array(value))
		return read_lines(r, k, value, at);

	const char *text = text_of(value);
	if (text == NULL && json_is_string(value))
		return relmq__config_refuse(r->err, place(r, NULL), "%s: has a NUL inside", r->path);
	if (text == NULL || !in_range(k, (int64_t) strlen(text)))
		return refuse(r, k, value);

	if (k->type != RELMQ__CONFIG_PATH || text[0] == '/' || text[0] == '\0')
		return copy_text(r, text, at);
	return place_path(r, text, at);
}

static relmq_code refuse_hidden_url(reader *r, const char *text)
{
	if (!relmq__config_has_hidden_url(text))
		return RELMQ_OK;
	return relmq__config_refuse(r->err, place(r, NULL),
	    "%s: --show-config has put (hidden) in place of a part of the URL; write that part there", r->path);
}

/* Returns milliseconds, or -1 when the value is not a duration that the key allows. */
static int64_t duration_of(const relmq__config_key *k, json_t *value)
{
	const char *text = text_of(value);
	int64_t ms = text != NULL ? relmq__duration_ms(text) : -1;
	bool whole = (k->flags & RELMQ__CONFIG_WHOLE_SECONDS) == 0 || ms % 1000 == 0;
	return ms >= 0 && whole && in_range(k, ms) ? ms : -1;
}

static relmq_code read_duration(reader *r, const relmq__config_key *k, json_t *value, void *at)
{
	int64_t ms = duration_of(k, value);
	if (ms < 0)
		return refuse(r, k, value);

	if (k->type == RELMQ__CONFIG_DURATION_TEXT) { /* one text for one duration, because texts are compared */
		char shortest[RELMQ__DURATION_SIZE];
		relmq__duration_text(ms, shortest);
		return copy_text(r, shortest, at);
	}

	*(int64_t *) at = ms;
	return RELMQ_OK;
}

static relmq_code read_decimal(reader *r, const relmq__config_key *k, json_t *value, int64_t *at)
{
	double thousandths = json_number_value(value) * 1000;
	if (!json_is_number(value) || thousandths < (double) k->min || thousandths > (double) k->max)
		return refuse(r, k, value);
	*at = (int64_t) (thousandths * (1 + DOUBLE_ERROR));
	return (double) *at >= thousandths * (1 - DOUBLE_ERROR) ? RELMQ_OK : refuse(r, k, value);
}

static void note_unset(const relmq__config_key *k, void *at, bool unset)
{
	if (k->unset_offset != 0)
		*(bool *) ((char *) at - k->offset + k->unset_offset) = unset;
}

static relmq_code read_choice(reader *r, const relmq__config_key *k, json_t *value, int *at)
{
	const char *text = text_of(value);
	for (int i = 0; text != NULL && k->choices[i] != NULL; i++)
		if (strcmp(text, k->choices[i]) == 0) {
			*at = i;
			return RELMQ_OK;
		}

	const char *step = text != NULL && k->key != NULL ? relmq__config_removed(k->key, text) : NULL;
	if (step != NULL)
		return relmq__config_refuse(r->err, place(r, NULL), "%s: \"%s\" is gone: %s", r->path, text, step);
	return refuse(r, k, value);
}

/* The placeholders of relmq__config_show() are allowed, because they are not secrets. */
static relmq_code read_secret(reader *r, json_t *value, char **at)
{
	const char *text = text_of(value);
	if (text != NULL && (text[0] == '\0' || relmq__config_is_placeholder(text)))
		return copy_text(r, "", at);
	return relmq__config_refuse(
	    r->err, place(r, NULL), "%s: a secret does not belong here; see the key %s_file", r->path, r->path);
}

/* --- lists -------------------------------------------------------------------------- */

/* The count is set before the items are read, so that a partly read list can be freed. */
static relmq_code read_list(reader *r, const relmq__config_key *k, json_t *value, char *base)
{
	size_t count = json_array_size(value);
	if (!json_is_array(value) || !in_range(k, (int64_t) count))
		return refuse(r, k, value);

	char *items = calloc(count > 0 ? count : 1, k->size);
	if (items == NULL)
		return relmq__fail_nomem(r->err);
	*(void **) (void *) (base + k->offset) = items;
	*(size_t *) (void *) (base + k->count_offset) = count;

	relmq_code rc = RELMQ_OK;
	for (size_t i = 0; rc == RELMQ_OK && i < count; i++) {
		size_t len = enter_item(r, i);
		rc = read_value(r, k->sub, json_array_get(value, i), items + i * k->size);
		rc = go_on(r, rc, k->sub, items + i * k->size);
		leave(r, len);
	}
	return rc;
}

/* --- objects ------------------------------------------------------------------------ */

static relmq_code read_short_form(reader *r, const relmq__config_key *table, json_t *value, char *base)
{
	relmq_code rc = read_value(r, table, value, base + table->offset);
	return rc == RELMQ_OK ? read_object(r, table + 1, NULL, base) : rc;
}

/* Deals with an unreplaced reference such as ${NAME} in a value. In a text or path it may be a name that works, so only
 * --check-config fails for it. For a key of another type it is refused. */
static relmq_code remark_reference(reader *r, const relmq__config_key *k, json_t *value)
{
	char name[RELMQ__VARIABLE_SIZE], line[PATH_MAX];
	const char *text = text_of(value), *form = text != NULL ? relmq__config_unreplaced(text) : NULL;
	if (r->notes == NULL || form == NULL || k->type == RELMQ__CONFIG_OBJECT || (k->flags & RELMQ__CONFIG_CODE) != 0)
		return RELMQ_OK;

	bool has_variable = r->len > 0 && relmq__config_variable(r->path, name);
	(void) relmq__fit_text(line, sizeof(line), "%s: relmq does not replace %s; %s%s", r->path, form,
	    has_variable ? "remove the key, and set the variable " : "write the value itself",
	    has_variable ? name : "");

	if (k->type != RELMQ__CONFIG_STRING && k->type != RELMQ__CONFIG_PATH)
		return relmq__config_refuse(r->err, place(r, NULL), "%s", line);
	relmq__config_remark(r->notes, RELMQ_LOG_ERROR, "%s: %s", place(r, NULL), line);
	return RELMQ_OK;
}

/* A name may begin or end with a blank, so relmq cannot refuse or trim one. But it usually comes from pasting. */
static void remark_blanks(reader *r, const relmq__config_key *k, json_t *value)
{
	const char *text = text_of(value);
	bool is_name = k->type == RELMQ__CONFIG_STRING || k->type == RELMQ__CONFIG_PATH;
	if (r->notes == NULL || !is_name || (k->flags & RELMQ__CONFIG_CODE) != 0 || text == NULL || text[0] == '\0')
		return;

	if (text[0] == ' ' || text[strlen(text) - 1] == ' ')
		relmq__config_remark(r->notes, RELMQ_LOG_WARN,
		    "%s: %s: begins or ends with a blank, which counts; remove it if it is a mistake", place(r, NULL),
		    r->path);
}

static relmq_code read_value(reader *r, const relmq__config_key *k, json_t *value, void *at)
{
	if (remark_reference(r, k, value) != RELMQ_OK)
		return RELMQ_ECONFIG;
	remark_blanks(r, k, value);
	note_unset(k, at, false);

	switch (k->type) {
	case RELMQ__CONFIG_STRING:
	case RELMQ__CONFIG_PATH: {
		relmq_code rc = read_string(r, k, value, at);
		return rc == RELMQ_OK ? refuse_hidden_url(r, *(char **) at) : rc;
	}
	case RELMQ__CONFIG_SECRET:
		return read_secret(r, value, at);
	case RELMQ__CONFIG_BOOL:
		*(bool *) at = json_is_true(value);
		return json_is_boolean(value) ? RELMQ_OK : refuse(r, k, value);
	case RELMQ__CONFIG_INT:
		*(int64_t *) at = json_integer_value(value);
		return json_is_integer(value) && in_range(k, *(int64_t *) at) ? RELMQ_OK : refuse(r, k, value);
	case RELMQ__CONFIG_DECIMAL:
		return read_decimal(r, k, value, at);
	case RELMQ__CONFIG_DURATION:
	case RELMQ__CONFIG_DURATION_TEXT:
		return read_duration(r, k, value, at);
	case RELMQ__CONFIG_CHOICE:
		return read_choice(r, k, value, at);
	case RELMQ__CONFIG_LIST:
		return read_list(r, k, value, (char *) at - k->offset);
	case RELMQ__CONFIG_OBJECT:
		if ((k->flags & RELMQ__CONFIG_OR_TEXT) != 0 && !json_is_object(value))
			return read_short_form(r, k->sub, value, at);
		return json_is_object(value) ? read_object(r, k->sub, value, at) : refuse(r, k, value);
	}
	return relmq__fail(r->err, RELMQ_EINTERNAL, 0, "%s: no such type", r->path);
}

/* A default is read like a value from the file, so its range is checked too. */
static relmq_code read_fallback(reader *r, const relmq__config_key *k, void *at)
{
	if (k->type == RELMQ__CONFIG_OBJECT)
		return read_object(r, k->sub, NULL, at);

	json_t *value = k->fallback == NULL && k->type == RELMQ__CONFIG_LIST
	    ? json_array()
	    : relmq__config_value(k, k->fallback != NULL ? k->fallback : "");
	relmq_code rc = value != NULL ? read_value(r, k, value, at) : relmq__fail_nomem(r->err);

	note_unset(k, at, true);
	json_decref(value);
	return rc;
}

/* Gives a refused key a value that the checks across keys can read: its default, or else an empty one. */
static relmq_code put_stand_in(reader *r, const relmq__config_key *k, void *at)
{
	if (k->fallback != NULL)
		return read_fallback(r, k, at);

	relmq_code rc = RELMQ_OK;
	switch (k->type) {
	case RELMQ__CONFIG_STRING:
	case RELMQ__CONFIG_PATH:
	case RELMQ__CONFIG_SECRET:
	case RELMQ__CONFIG_DURATION_TEXT:
		return copy_text(r, "", at);
	case RELMQ__CONFIG_OBJECT:
		for (const relmq__config_key *member = k->sub; rc == RELMQ_OK && member->key != NULL; member++)
			rc = put_stand_in(r, member, (char *) at + member->offset);
		break;
	case RELMQ__CONFIG_BOOL:
	case RELMQ__CONFIG_INT:
	case RELMQ__CONFIG_DECIMAL:
	case RELMQ__CONFIG_DURATION:
	case RELMQ__CONFIG_CHOICE:
	case RELMQ__CONFIG_LIST:
		break;
	}
	return rc;
}

/* Follows the reading of the current key, whose result is `rc`. Notes a refusal, and replaces the value. Anything but
 * RELMQ_OK ends the reading. */
static relmq_code go_on(reader *r, relmq_code rc, const relmq__config_key *k, void *at)
{
	if (rc != RELMQ_ECONFIG || r->faults == NULL || relmq__faults_are_final(r->faults))
		return rc;

	relmq__faults_add(r->faults, r->path, r->err);
	free_value(k, (char *) at - k->offset);
	return relmq__faults_are_final(r->faults) ? rc : put_stand_in(r, k, at);
}

static relmq_code refuse_missing(reader *r, const relmq__config_key *k, void *at)
{
	if (r->faults != NULL && relmq__faults_touch(r->faults, "%s", r->path)) /* an unknown key stands for it */
		return put_stand_in(r, k, at);

	relmq__buf allowed = { 0 };
	relmq__config_allowed(k, &allowed);
	relmq_code rc = relmq__config_refuse(
	    r->err, place(r, NULL), "%s: is missing; must be %s", r->path, allowed.failed ? "there" : allowed.data);
	relmq__buf_free(&allowed);
	return rc;
}

/* Notes the error, and puts the keys that may be meant in doubt. */
static void refuse_unknown(reader *r, const relmq__config_key *table, const char *key)
{
	relmq__buf text = { 0 };
	relmq__config_meant meant;
	relmq__config_find_meant(r->root, table, r->path, key, &meant);

	const char *step = relmq__config_removed(key, NULL);
	if (step != NULL)
		relmq__buf_addf(&text, "the key \"%s\" is gone: %s", key, step);
	else
		relmq__config_unknown(table, key, &meant, &text);

	(void) relmq__config_refuse(r->err, place(r, key), "%s%s%s", r->path, r->path[0] != '\0' ? ": " : "",
	    text.failed ? "unknown key" : text.data);
	relmq__buf_free(&text);
	relmq__faults_add(r->faults, NULL, r->err);

	for (size_t i = 0; i < meant.count; i++) {
		size_t len = enter(r, meant.paths[i]);
		relmq__faults_doubt(r->faults, meant.is_inside ? r->path : meant.paths[i]);
		leave(r, len);
	}
}

static relmq_code refuse_unknown_keys(reader *r, const relmq__config_key *table, json_t *object)
{
	for (void *iter = json_object_iter(object); iter != NULL; iter = json_object_iter_next(object, iter)) {
		const char *key = json_object_iter_key(iter);
		const relmq__config_key *k = table;
		while (k->key != NULL && strcmp(k->key, key) != 0)
			k++;

		if (k->key == NULL)
			refuse_unknown(r, table, key);
		if (relmq__faults_are_final(r->faults))
			return RELMQ_ECONFIG;
	}
	return RELMQ_OK;
}

/* Refuses a key beside the list that replaces it, such as `host` beside `hosts`. */
static relmq_code refuse_both(reader *r, const relmq__config_key *k)
{
	int section = (int) (strlen(r->path) - strlen(k->key));
	return relmq__config_refuse(r->err, place(r, NULL),
	    "%s: cannot stand together with %.*s%s; give one of the two", r->path, section, r->path, k->instead);
}

/* `value` is NULL when the object lacks the key. */
static relmq_code read_member(reader *r, const relmq__config_key *k, json_t *object, json_t *value, void *at)
{
	if (value == NULL && object != NULL && (k->flags & RELMQ__CONFIG_LATE) != 0) {
		if (k->type == RELMQ__CONFIG_CHOICE)
			*(int *) at = -1;
		return RELMQ_OK;
	}

	if (value == NULL && (k->flags & RELMQ__CONFIG_REQUIRED) == 0)
		return read_fallback(r, k, at);
	if (value == NULL)
		return object != NULL ? refuse_missing(r, k, at) : RELMQ_OK;

	bool empty = json_is_string(value) && json_string_length(value) == 0;
	if (k->instead != NULL && !empty && json_array_size(json_object_get(object, k->instead)) > 0)
		return refuse_both(r, k);
	return read_value(r, k, value, at);
}

/* With `object` NULL, all keys get their defaults and required keys stay zero. */
static relmq_code read_object(reader *r, const relmq__config_key *table, json_t *object, char *base)
{
	relmq_code rc = refuse_unknown_keys(r, table, object);
	for (const relmq__config_key *k = table; rc == RELMQ_OK && k->key != NULL; k++) {
		size_t len = enter(r, k->key);
		rc = read_member(r, k, object, json_object_get(object, k->key), base + k->offset);
		rc = go_on(r, rc, k, base + k->offset);
		leave(r, len);
	}
	return rc;
}

/* --- whole files -------------------------------------------------------------------- */

relmq_code relmq__config_default(const relmq__config_key *table, void *out, relmq__error *err)
{
	reader r = { .file = "defaults", .err = err };
	relmq_code rc = read_object(&r, table, NULL, out);
	if (rc != RELMQ_OK)
		relmq__config_free(table, out);
	return rc;
}

/* Parses the text and reads its keys. */
static relmq_code read_root(reader *r, relmq__buf *text, void *out)
{
	json_t *root = NULL;
	relmq_code rc = relmq__config_json(r->file, text, &root, r->err);
	if (rc != RELMQ_OK)
		return rc;

	if (json_is_string(json_object_get(root, "$schema"))) /* only editors use this key */
		(void) json_object_del(root, "$schema");
	if (r->notes != NULL)
		r->notes->file = json_incref(root);

	r->text = text->data;
	r->len = text->len;
	rc = r->folder != NULL ? read_object(r, r->root, root, out) : relmq__fail_nomem(r->err);
	json_decref(root);
	return rc;
}

bool relmq__config_read(
    const relmq__config_key *table, const char *text, void *out, relmq__config_notes *notes, relmq__faults *f)
{
	relmq__error err = {};
	relmq__buf whole = { 0 };
	relmq_code rc = RELMQ_OK;
	if (text == NULL)
		rc = relmq__config_file_text(f->file, FILE_MAX_BYTES, &whole, &err);
	else
		relmq__buf_adds(&whole, text + relmq__utf8_bom(text, strlen(text)));

	char *folder = text == NULL ? relmq__config_folder(f->file) : realpath(".", NULL);
	reader r = { .file = f->file, .folder = folder, .notes = notes, .root = table, .faults = f, .err = &err };
	if (rc == RELMQ_OK)
		rc = whole.failed ? relmq__fail_nomem(&err) : read_root(&r, &whole, out);
	free(folder);

	if (notes != NULL) {
		notes->text = whole;
		notes->name = f->file;
	} else {
		relmq__buf_free(&whole);
	}

	if (rc != RELMQ_OK)
		relmq__faults_add(f, NULL, &err);
	bool is_read = rc == RELMQ_OK && !relmq__faults_are_final(f);
	if (!is_read)
		relmq__config_free(table, out);
	return is_read;
}

relmq_code relmq__config_read_text(
    const relmq__config_key *table, const char *name, const char *text, void *out, relmq__error *err)
{
	relmq__faults f = { .file = name };
	if (relmq__config_read(table, text, out, NULL, &f) && f.count > 0)
		relmq__config_free(table, out);
	return relmq__faults_end(&f, err);
}

static void free_value(const relmq__config_key *k, char *base)
{
	char **text = (char **) (void *) (base + k->offset);

	switch (k->type) {
	case RELMQ__CONFIG_SECRET:
		if (*text != NULL)
			explicit_bzero(*text, strlen(*text));
		[[fallthrough]];
	case RELMQ__CONFIG_STRING:
	case RELMQ__CONFIG_PATH:
	case RELMQ__CONFIG_DURATION_TEXT:
		free(*text);
		*text = NULL;
		break;
	case RELMQ__CONFIG_LIST: {
		size_t *count = (size_t *) (void *) (base + k->count_offset);

		for (size_t i = 0; i < *count; i++)
			free_value(k->sub, *text + i * k->size);
		free(*text);
		*text = NULL;
		*count = 0;
		break;
	}
	case RELMQ__CONFIG_OBJECT:
		relmq__config_free(k->sub, base + k->offset);
		break;
	case RELMQ__CONFIG_BOOL:
	case RELMQ__CONFIG_INT:
	case RELMQ__CONFIG_DECIMAL:
	case RELMQ__CONFIG_DURATION:
	case RELMQ__CONFIG_CHOICE:
		break;
	}
}

void relmq__config_free(const relmq__config_key *table, void *out)
{
	for (const relmq__config_key *k = table; k->key != NULL; k++)
		free_value(k, out);
}

static relmq_code read_variable(reader *r, const relmq__config_key *key, const char *text, void *at)
{
	if (text == NULL)
		return read_fallback(r, key, at);
	if (key->type == RELMQ__CONFIG_SECRET)
		return copy_text(r, text, at);

	json_t *value = relmq__config_value(key, text);
	relmq_code rc = value != NULL ? read_value(r, key, value, at) : relmq__fail_nomem(r->err);
	json_decref(value);
	return rc;
}

void relmq__config_set(const relmq__config_key *root, const relmq__config_key *key, const char *path, const char *text,
    void *base, relmq__config_notes *notes)
{
	char name[RELMQ__VARIABLE_SIZE], here[PATH_MAX];
	relmq__error err = {};
	void *at = (char *) base + key->offset;
	(void) relmq__config_variable(path, name);
	reader r = { .file = name,
		.folder = getcwd(here, sizeof(here)),
		.notes = notes,
		.root = root,
		.faults = &notes->faults,
		.err = &err };
	(void) enter(&r, path);

	free_value(key, base);
	if (go_on(&r, read_variable(&r, key, text, at), key, at) != RELMQ_OK)
		relmq__faults_add(r.faults, NULL, &err);
}
