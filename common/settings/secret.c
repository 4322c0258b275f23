/* settings/secret.c - reads a secret from its file, the environment or a credential; see config.h. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "settings/config.h"

enum { PASSWORD_FILE_MAX = 4096 };

static relmq_code first_line(const char *path, relmq__buf *line, relmq_error *err)
{
	relmq_code rc = relmq__config_slurp(path, PASSWORD_FILE_MAX, line, err);
	if (rc != RELMQ_OK || line->len == 0)
		return rc;
	const char *end = memchr(line->data, '\n', line->len);
	if (end != NULL)
		line->len = (size_t) (end - line->data);
	if (end != NULL && line->len > 0 && line->data[line->len - 1] == '\r')
		line->len--;
	if (memchr(line->data, '\0', line->len) != NULL)
		return relmq__config_refuse(err, path, "has a NUL in its first line");
	return RELMQ_OK;
}

/* A refusal names the key as well as the file that it points to. */
static relmq_code name_key(const relmq_error *inner, const char *config, const char *key, relmq_error *err)
{
	if (inner->code != RELMQ_ECONFIG)
		return relmq__fail_nomem(err);
	(void) relmq__config_refuse(err, config, "%s: %s", key, inner->text);
	if (err != NULL) {
		err->origin = inner->origin;
		err->native = inner->native;
	}
	return RELMQ_ECONFIG;
}

static relmq_code set_secret(char **secret, const relmq__buf *text, relmq_error *err)
{
	free(*secret);
	*secret = text->len > 0 ? strndup(text->data, text->len) : strdup("");
	return *secret != NULL && !text->failed ? RELMQ_OK : relmq__fail_nomem(err);
}

static void wipe(relmq__buf *text)
{
	if (text->data != NULL)
		explicit_bzero(text->data, text->cap);
	relmq__buf_free(text);
}

relmq_code relmq__config_secret(
    char **secret, const char *file, const char *env, const char *config, const char *key, relmq_error *err)
{
	relmq__buf text = { 0 };
	relmq_error inner = RELMQ_ERROR_INIT;
	relmq_code rc = RELMQ_OK;
	if (file[0] != '\0')
		rc = first_line(file, &text, &inner);
	else if (env != NULL && getenv(env) != NULL)
		relmq__buf_adds(&text, getenv(env));
	rc = rc == RELMQ_OK ? set_secret(secret, &text, err) : name_key(&inner, config, key, err);
	wipe(&text);
	return rc;
}

const char *relmq__config_credentials(void)
{
	const char *folder = secure_getenv("CREDENTIALS_DIRECTORY");
	return folder != NULL && folder[0] != '\0' ? folder : NULL;
}

/* A unit makes a credential optional by an empty fallback. But a secret that slipped to the second line is a mistake,
 * which must not leave relmq serve without a password. */
static relmq_code read_credential(const char *path, relmq__buf *text, relmq_error *err)
{
	relmq_code rc = first_line(path, text, err);
	if (rc != RELMQ_OK)
		return err->origin == RELMQ_FROM_OS && err->native == ENOENT ? RELMQ_OK : rc;
	if (text->len == 0 && text->data != NULL && text->data[strspn(text->data, "\r\n")] != '\0')
		return relmq__config_refuse(err, path, "the first line is empty; write the secret there");
	return RELMQ_OK;
}

relmq_code relmq__config_credential(char **secret, const char *name, const char *config, relmq_error *err)
{
	const char *folder = relmq__config_credentials();
	if (folder == NULL)
		return RELMQ_OK;
	relmq__buf path = { 0 }, text = { 0 };
	relmq_error inner = RELMQ_ERROR_INIT;
	relmq__buf_addf(&path, "%s/%s", folder, name);
	relmq_code rc = path.failed ? relmq__fail_nomem(&inner) : read_credential(path.data, &text, &inner);
	if (rc != RELMQ_OK)
		rc = name_key(&inner, config, "credential", err);
	else if (text.len > 0)
		rc = set_secret(secret, &text, err);
	wipe(&text);
	relmq__buf_free(&path);
	return rc;
}
