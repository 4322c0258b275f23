/* settings/faults.c - keeps the list of errors, and compares paths of keys. */
#include "settings/faults.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/fit.h"
#include "base/utf8.h"
#include "settings/key.h"

/* --- keys in doubt ------------------------------------------------------------------ */

static bool is_end(char c)
{
	return c == '\0' || c == ' ';
}

/* Are the paths equal, or is one the start of the other? Each ends at a blank or a NUL. */
static bool overlap(const char *a, const char *b)
{
	while (!is_end(*a) && *a == *b) {
		bool is_any_item = *a == '[' && (a[1] == ']' || b[1] == ']');
		a += is_any_item ? strcspn(a, "] ") : 1;
		b += is_any_item ? strcspn(b, "] ") : 1;
	}

	if (is_end(*a))
		return is_end(*b) || *b == '.' || *b == '[';
	return is_end(*b) && (*a == '.' || *a == '[');
}

static const char *next_path(const char *path)
{
	path += strcspn(path, " ");
	return path + strspn(path, " ");
}

void relmq__faults_doubt(relmq__faults *f, const char *path)
{
	relmq__buf_addf(&f->doubted, "%s ", path);
	if (f->doubted.failed)
		f->lacks_memory = true;
}

bool relmq__faults_touch(const relmq__faults *f, const char *fmt, ...)
{
	char paths[4 * RELMQ__CONFIG_PATH_SIZE];
	if (f->lacks_memory || f->doubted.len == 0)
		return f->lacks_memory;

	va_list args;
	va_start(args, fmt);
	(void) vsnprintf(paths, sizeof(paths), fmt, args);
	va_end(args);

	for (const char *path = paths; *path != '\0'; path = next_path(path))
		for (const char *doubted = f->doubted.data; *doubted != '\0'; doubted = next_path(doubted))
			if (overlap(path, doubted))
				return true;
	return false;
}

/* --- errors ------------------------------------------------------------------------- */

/* Text quoted from a file must not end the line or change the direction of text. */
static void make_line(char *text)
{
	size_t len = strlen(text);
	for (size_t i = 0, width; i < len; i += width) {
		width = relmq__utf8_width(text + i, len - i);
		bool plain = relmq__utf8_plain(text + i, width);
		width = width > 0 ? width : 1;
		if (!plain)
			memset(text + i, '?', width);
	}
}

relmq_code relmq__config_refuse(relmq__error *err, const char *file, const char *fmt, ...)
{
	char text[RELMQ__ERROR_TEXT_SIZE];
	va_list args;
	va_start(args, fmt);
	(void) relmq__fit_vtext(text, sizeof(text), fmt, args);
	va_end(args);

	(void) relmq__fit_text(text, sizeof(text), "%s: %s", file, text);
	make_line(text);
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "%s", text);
}

void relmq__faults_add(relmq__faults *f, const char *path, const relmq__error *err)
{
	if (err->code != RELMQ_ECONFIG) {
		f->lacks_memory = true;
		return;
	}

	if (path != NULL)
		relmq__faults_doubt(f, path);
	for (size_t i = 0; i < f->count; i++)
		if (strcmp(f->errors[i].text, err->text) == 0)
			return;

	if (f->count == RELMQ__FAULTS_MAX)
		f->has_more = true;
	else if (relmq__array_extend(&f->errors, f->count, sizeof(*f->errors)))
		f->errors[f->count++] = *err;
	else
		f->lacks_memory = true;
}

/* `what` begins with the key's path. */
static void add_unless_doubted(relmq__faults *f, const char *what, const relmq__error *err)
{
	char path[RELMQ__CONFIG_PATH_SIZE];
	(void) snprintf(path, sizeof(path), "%.*s", (int) strcspn(what, ": "), what);
	if (!relmq__faults_touch(f, "%s", path))
		relmq__faults_add(f, path, err);
}

void relmq__faults_take(relmq__faults *f, relmq_code code, const relmq__error *err)
{
	size_t len = strlen(f->file);
	if (code == RELMQ_OK)
		return;

	if (code != RELMQ_ECONFIG)
		f->lacks_memory = true;
	else if (strncmp(err->text, f->file, len) == 0 && strncmp(err->text + len, ": ", 2) == 0)
		add_unless_doubted(f, err->text + len + 2, err);
	else /* the file's name was shortened */
		relmq__faults_add(f, NULL, err);
}

void relmq__faults_refuse(relmq__faults *f, const char *fmt, ...)
{
	char what[RELMQ__ERROR_TEXT_SIZE];
	relmq__error err = {};
	va_list args;
	va_start(args, fmt);
	(void) relmq__fit_vtext(what, sizeof(what), fmt, args);
	va_end(args);

	(void) relmq__config_refuse(&err, f->file, "%s", what);
	add_unless_doubted(f, what, &err);
}

relmq_code relmq__faults_sum_up(const relmq__faults *f, relmq__error *err)
{
	if (f->lacks_memory)
		return relmq__fail_nomem(err);
	if (f->count == 0)
		return RELMQ_OK;
	if (err == NULL)
		return RELMQ_ECONFIG;

	*err = f->errors[0];
	if (f->count > 1)
		(void) relmq__fit_text(err->text, sizeof(err->text), "%s (the first of %s%zu errors)",
		    f->errors[0].text, f->has_more ? "over " : "", f->count);
	return RELMQ_ECONFIG;
}

relmq_code relmq__faults_end(relmq__faults *f, relmq__error *err)
{
	relmq_code code = relmq__faults_sum_up(f, err);
	relmq__faults_free(f);
	return code;
}

void relmq__faults_free(relmq__faults *f)
{
	free(f->errors);
	relmq__buf_free(&f->doubted);
	*f = (relmq__faults){ .file = f->file };
}
