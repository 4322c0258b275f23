/* consumer/handlers/http/headers_file.c - parses headers_file, at the start and after each change. */
#include "consumer/handlers/http/headers_file.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

#include "base/error.h"
#include "base/log.h"
#include "consumer/handlers/http/headers.h"
#include "http/client.h"
#include "settings/config.h"
#include "settings/login.h"

enum { FILE_MAX = 2 * RELMQ__PASSWORD_MAX };

/* Whether relmq sets this header itself, to describe the message or the request. headers_file must not override it. */
static bool is_taken(const char *name, size_t len)
{
	static const char *const taken[] = { "Content-Type", "Content-Length", "Transfer-Encoding", "Connection",
		"Expect", "Idempotency-Key", "traceparent" };
	for (size_t i = 0; i < sizeof(taken) / sizeof(taken[0]); i++)
		if (strlen(taken[i]) == len && strncasecmp(name, taken[i], len) == 0)
			return true;
	return len >= 8 && strncasecmp(name, "X-Relmq-", 8) == 0;
}

/* What is wrong with a line of headers_file; NULL: nothing. */
static const char *what_is_wrong(const char *line)
{
	size_t name = 0;
	while (relmq__http_is_token(line[name]))
		name++;

	const char *value = line + name + (line[name] == ':');
	value += strspn(value, " \t");
	if (name == 0 || line[name] != ':' || *value == '\0')
		return "is not of the form Name: value";

	for (; *value != '\0'; value++)
		if (iscntrl((unsigned char) *value) && *value != '\t')
			return "has a control character";
	return is_taken(line, name) ? "has a header that relmq-consumer sets itself" : NULL;
}

static relmq_code read_line(struct curl_slist **list, const char *file, size_t number, char *line, relmq__error *err)
{
	size_t len = strlen(line);
	if (len > 0 && line[len - 1] == '\r')
		line[len - 1] = '\0';

	if (line[strspn(line, " \t")] == '\0' || line[0] == '#')
		return RELMQ_OK;

	const char *wrong = what_is_wrong(line);
	if (wrong != NULL)
		return relmq__config_refuse(err, file, "line %zu %s", number, wrong);
	return relmq__http_headers_append(list, line) ? RELMQ_OK : relmq__fail_nomem(err);
}

relmq_code relmq__http_headers_read(struct curl_slist **list, const char *file, relmq__error *err)
{
	relmq__buf text = { 0 };
	relmq_code code = relmq__config_file_text(file, FILE_MAX, &text, err);
	if (code == RELMQ_OK && text.len > 0 && memchr(text.data, '\0', text.len) != NULL)
		code = relmq__config_refuse(err, file, "has a NUL inside");

	relmq__buf_add(&text, "", 1);
	if (code == RELMQ_OK && text.failed)
		code = relmq__fail_nomem(err);

	char *rest = text.data, *line;
	for (size_t number = 1; code == RELMQ_OK && (line = strsep(&rest, "\n")) != NULL; number++)
		code = read_line(list, file, number, line, err);
	if (code == RELMQ_OK)
		relmq__http_note_headers(file, *list);

	relmq__buf_wipe(&text);
	return code;
}

static bool are_equal(const struct curl_slist *a, const struct curl_slist *b)
{
	for (; a != NULL && b != NULL && strcmp(a->data, b->data) == 0; b = b->next)
		a = a->next;
	return a == NULL && b == NULL;
}

void relmq__http_headers_wipe(struct curl_slist *list)
{
	for (struct curl_slist *line = list; line != NULL; line = line->next)
		explicit_bzero(line->data, strlen(line->data));
	curl_slist_free_all(list);
}

bool relmq__headers_file_init(relmq__headers_file *f, const char *path, const struct curl_slist *lines)
{
	*f = (relmq__headers_file){ .path = path };
	while (lines != NULL && relmq__http_headers_append(&f->lines, lines->data))
		lines = lines->next;
	return lines == NULL;
}

static void read_again(relmq__headers_file *f)
{
	struct curl_slist *lines = NULL;
	relmq__error err;

	relmq_code code = relmq__http_headers_read(&lines, f->path, &err);
	f->is_damaged = code != RELMQ_OK || lines == NULL;
	if (code != RELMQ_OK)
		LOG_WARN("http", "headers_file: %s; the calls wait until it is corrected", err.text);
	if (code == RELMQ_ENOMEM || (code != RELMQ_OK && err.origin == RELMQ_FROM_OS))
		f->file = (relmq__file_version){ 0 }; /* the next look tries again */

	if (f->is_damaged || are_equal(lines, f->lines)) {
		relmq__http_headers_wipe(lines);
		return;
	}

	LOG_INFO("http", "using the new content of %s", f->path);
	relmq__http_headers_wipe(f->lines);
	f->lines = lines;
	f->version++;
}

bool relmq__headers_file_is_unusable(const relmq__headers_file *f)
{
	return f->lines != NULL && (f->file.is_gone || f->is_damaged);
}

void relmq__headers_file_update(relmq__headers_file *f)
{
	if (relmq__file_changed(&f->file, f->path))
		read_again(f);
	if (f->lines != NULL)
		relmq__file_note_use(f->path, relmq__headers_file_is_unusable(f));
}

void relmq__headers_file_free(relmq__headers_file *f)
{
	relmq__http_headers_wipe(f->lines);
}
