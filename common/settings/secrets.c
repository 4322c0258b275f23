/* settings/secrets.c - reads the first line of a file, a variable or a credential, and wipes the copies. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "base/log.h"
#include "base/redact.h"
#include "settings/config.h"
#include "settings/hosts.h"
#include "settings/login.h"
#include "settings/renewed.h"
#include "settings/settings.h"
#include "settings/tls.h"

enum {
	PASSWORD_FILE_MAX = RELMQ__PASSWORD_MAX + 1024, /* with room for a byte order mark and line ends */
	SERVICE_SECRET_MIN = 16
};

/* --- one secret ------------------------------------------------------------------------------ */

static relmq_code first_line(const char *path, relmq__buf *line, relmq__error *err)
{
	relmq_code rc = relmq__config_file_text(path, PASSWORD_FILE_MAX, line, err);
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
static relmq_code name_key(const relmq__error *inner, const char *config, const char *key, relmq__error *err)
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

static relmq_code set_secret(char **secret, const relmq__buf *text, relmq__error *err)
{
	free(*secret);
	*secret = text->len > 0 ? strndup(text->data, text->len) : strdup("");
	if (*secret != NULL && !text->failed)
		return RELMQ_OK;
	(void) relmq__fail_nomem(err);
	return RELMQ_ENOMEM;
}

relmq_code relmq__config_secret(
    char **secret, const char *file, const char *env, const char *config, const char *key, relmq__error *err)
{
	relmq__buf text = { 0 };
	relmq__error inner = {};
	relmq_code rc = RELMQ_OK;

	if (file[0] != '\0')
		rc = first_line(file, &text, &inner);
	else if (env != NULL && getenv(env) != NULL)
		relmq__buf_adds(&text, getenv(env));

	rc = rc == RELMQ_OK ? set_secret(secret, &text, err) : name_key(&inner, config, key, err);
	relmq__buf_wipe(&text);
	return rc;
}

const char *relmq__config_credentials(void)
{
	const char *folder = secure_getenv("CREDENTIALS_DIRECTORY");
	return folder != NULL && folder[0] != '\0' ? folder : NULL;
}

/* A missing or empty credential is no error: a systemd unit makes one optional by an empty fallback. But a secret on
 * the second line is refused, or it would silently stay unused. */
static relmq_code read_credential(const char *path, relmq__buf *text, relmq__error *err)
{
	relmq_code rc = first_line(path, text, err);
	if (rc != RELMQ_OK)
		return err->origin == RELMQ_FROM_OS && err->native == ENOENT ? RELMQ_OK : rc;
	if (text->len == 0 && text->data != NULL && text->data[strspn(text->data, "\r\n")] != '\0')
		return relmq__config_refuse(err, path, "the first line is empty; write the secret there");
	return RELMQ_OK;
}

/* Replaces *secret by the first line of the credential `name`. A missing or empty credential changes nothing. */
static relmq_code take_credential(char **secret, const char *name, const char *config, relmq__error *err)
{
	const char *folder = relmq__config_credentials();
	if (folder == NULL)
		return RELMQ_OK;

	relmq__buf path = { 0 }, text = { 0 };
	relmq__error inner = {};
	relmq__buf_addf(&path, "%s/%s", folder, name);
	relmq_code rc = path.failed ? relmq__fail_nomem(&inner) : read_credential(path.data, &text, &inner);

	if (rc != RELMQ_OK)
		rc = name_key(&inner, config, "credential", err);
	else if (text.len > 0)
		rc = set_secret(secret, &text, err);

	relmq__buf_wipe(&text);
	relmq__buf_free(&path);
	return rc;
}

/* --- the secrets of the settings ------------------------------------------------------------- */

typedef struct source {
	const char *key, *variable, *credential;
} source;

static const source mysql = { "mysql.password_file", "RELMQ_MYSQL_PASSWORD", "relmq.mysql-password" };
static const source rabbitmq = { "rabbitmq.password_file", "RELMQ_RABBITMQ_PASSWORD", "relmq.rabbitmq-password" };
static const source serve = { "serve.password_file", NULL, "relmq.serve-password" };
static const source serve_secret = { "serve.secret_file", NULL, "relmq.serve-secret" };
static const source alerts = { "alerts.url_file", NULL, "relmq.alerts-url" };
static const source alerts_secret = { "alerts.secret_file", NULL, "relmq.alerts-secret" };

static relmq_code read_password(char **password, const char **credential, const char *file, const source *from,
    const char *config, relmq__error *err)
{
	if (file[0] == '\0' && (*password)[0] != '\0') /* from a URL or a variable */
		return RELMQ_OK;
	relmq_code rc = relmq__config_secret(password, file, from->variable, config, from->key, err);
	if (rc != RELMQ_OK || file[0] != '\0' || (*password)[0] != '\0')
		return rc;
	*credential = from->credential;
	return take_credential(password, from->credential, config, err);
}

static relmq_code read_alerts_url(relmq__alerts_settings *a, const char *config, relmq__error *err)
{
	bool from_file = a->url_file[0] != '\0';
	bool written = a->url[0] != '\0' && !relmq__config_is_placeholder(a->url);
	const char *origin = from_file ? "alerts.url_file" : "alerts.url";
	relmq_code rc = RELMQ_OK;

	if (from_file && written)
		return relmq__config_refuse(err, config, "alerts.url: not allowed with alerts.url_file; remove one");
	if (strstr(a->url_file, "://") != NULL)
		return relmq__config_refuse(
		    err, config, "alerts.url_file: must name a file; an address belongs in alerts.url");

	if (from_file) {
		rc = relmq__config_secret(&a->url, a->url_file, NULL, config, origin, err);
	} else if (!written) {
		a->url_credential = alerts.credential;
		rc = take_credential(&a->url, alerts.credential, config, err);
		if (rc != RELMQ_OK || a->url[0] == '\0')
			return rc;
		if (!relmq__config_is_placeholder(a->url))
			origin = "credential relmq.alerts-url";
	}

	if (rc == RELMQ_OK && !written)
		(void) relmq__config_trim(a->url);
	const char *wrong =
	    rc == RELMQ_OK ? relmq__uris_web_wrong(a->url, a->format == RELMQ__ALERT_ALERTMANAGER) : NULL;
	return wrong == NULL ? rc : relmq__config_refuse(err, config, "%s: the address %s", origin, wrong);
}

/* A secret of services goes into an HTTP header as it is. */
static bool is_service_secret(char *secret)
{
	size_t len = 0;
	for ((void) relmq__config_trim(secret); secret[len] > ' ' && secret[len] <= '~';)
		len++;
	return len >= SERVICE_SECRET_MIN && secret[len] == '\0';
}

/* `key` names the secret's file. */
static relmq_code check_service_secret(
    const relmq__settings *s, char *secret, const char *key, const char *config, relmq__error *err)
{
	if (!is_service_secret(secret))
		return relmq__config_refuse(err, config,
		    "%s: needs a secret of at least %d ASCII characters without blanks, as from `openssl rand -hex 16`",
		    key, SERVICE_SECRET_MIN);
	if (strcmp(secret, s->serve.password) == 0)
		return relmq__config_refuse(err, config,
		    "%s: the secret is also the password of the page, which allows more: choose another", key);
	return RELMQ_OK;
}

/* A missing secret is no error, because a relay or a consumer may have the same file and none of these secrets. */
static relmq_code read_serve_secret(relmq__settings *s, const char *config, relmq__error *err)
{
	relmq_code rc = read_password(
	    &s->serve.secret, &s->serve.secret_credential, s->serve.secret_file, &serve_secret, config, err);
	if (rc == RELMQ_OK && (s->serve.secret_file[0] != '\0' || s->serve.secret[0] != '\0'))
		rc = check_service_secret(s, s->serve.secret, serve_secret.key, config, err);
	return rc;
}

static relmq_code read_service_secret(relmq__settings *s, size_t i, const char *config, relmq__error *err)
{
	relmq__service_settings *each = &s->services[i];
	char key[64];
	(void) snprintf(key, sizeof(key), "services[%zu].secret_file", i);

	bool has_own = each->secret_file[0] != '\0';
	each->secret_from = has_own ? each->secret_file : s->serve.secret_file;
	each->credential = has_own ? NULL : s->serve.secret_credential;
	if (!has_own)
		return set_secret(&each->secret, &(relmq__buf){ s->serve.secret, .len = strlen(s->serve.secret) }, err);

	relmq_code rc = relmq__config_secret(&each->secret, each->secret_file, NULL, config, key, err);
	return rc == RELMQ_OK ? check_service_secret(s, each->secret, key, config, err) : rc;
}

/* A handler or a server may also quote a secret that this program never uses. */
static void note_all(const relmq__settings *s)
{
	relmq__login_note_mysql(&s->mysql, s->mysql.password);
	relmq__login_note_rabbitmq(&s->rabbitmq, s->rabbitmq.password);

	relmq__redact_note(serve.key, s->serve.password);
	relmq__redact_note(serve_secret.key, s->serve.secret);
	relmq__redact_note(alerts_secret.key, s->alerts.secret);
	relmq__redact_note_url(alerts.key, s->alerts.url);

	for (size_t i = 0; i < s->service_count; i++)
		relmq__redact_note(s->services[i].url, s->services[i].secret);
}

static void check_tls_files(const relmq__tls_settings *t, const char *section, relmq__faults *f)
{
	char why[RELMQ__TLS_TEXT_SIZE];
	if (!relmq__faults_touch(f, "%s.tls", section) && !relmq__tls_check(t, why))
		relmq__faults_refuse(f, "%s.tls.%s", section, why);
}

void relmq__settings_read_secrets(relmq__settings *s, relmq__faults *f)
{
	const struct {
		char **secret;
		const char **credential, *file;
		const source *from;
	} passwords[] = {
		{ &s->mysql.password, &s->mysql.credential, s->mysql.password_file, &mysql },
		{ &s->rabbitmq.password, &s->rabbitmq.credential, s->rabbitmq.password_file, &rabbitmq },
		{ &s->alerts.secret, &s->alerts.secret_credential, s->alerts.secret_file, &alerts_secret },
		{ &s->serve.password, &s->serve.password_credential, s->serve.password_file, &serve },
	};
	const relmq__tls_settings database_tls = relmq__tls_of_database(&s->mysql, NULL);
	relmq__error err = {};

	check_tls_files(&database_tls, "mysql", f);
	check_tls_files(&s->rabbitmq.tls, "rabbitmq", f);
	if (!relmq__faults_touch(f, "alerts.format alerts.url alerts.url_file"))
		relmq__faults_take(f, read_alerts_url(&s->alerts, f->file, &err), &err);

	for (size_t i = 0; i < sizeof(passwords) / sizeof(passwords[0]); i++) {
		relmq_code rc = read_password(
		    passwords[i].secret, passwords[i].credential, passwords[i].file, passwords[i].from, f->file, &err);
		relmq__faults_take(f, rc, &err);
	}
	if (f->lacks_memory) /* a secret may be NULL */
		return;

	(void) relmq__config_trim(s->alerts.secret); /* no alert service issues a secret with blanks */
	if (s->serve.password_file[0] != '\0' && s->serve.password[0] == '\0')
		relmq__faults_refuse(f, "serve.password_file: the first line is empty; write the password there");

	relmq__faults_take(f, read_serve_secret(s, f->file, &err), &err);
	for (size_t i = 0; !f->lacks_memory && i < s->service_count; i++)
		relmq__faults_take(f, read_service_secret(s, i, f->file, &err), &err);

	if (f->count == 0 && !f->lacks_memory)
		note_all(s);
}

/* --- the secrets as their files have them now ------------------------------------------------- */

static char *noted(const char *from, char *secret)
{
	relmq__redact_note(from, secret);
	return secret;
}

static bool is_any(char *secret)
{
	(void) relmq__config_trim(secret);
	return true;
}

static bool is_url(char *url)
{
	return is_any(url) && relmq__uris_web_wrong(url, false) == NULL;
}

static bool are_urls(char *urls)
{
	return is_any(urls) && relmq__uris_web_wrong(urls, true) == NULL;
}

/* Whoever empties or deletes the file means to revoke the secret. Takes `secret`. */
static char *unless_overdue(char *secret, const char *file, const char *credential)
{
	char joined[PATH_MAX];
	if (!relmq__file_is_overdue(relmq__secret_path(file, credential, joined)))
		return secret;

	relmq__secret_free(secret);
	return NULL;
}

char *relmq__serve_password_now(const relmq__serve_settings *s)
{
	char *password = relmq__secret_now(s->password, s->password_file, s->password_credential, NULL);
	return unless_overdue(noted(serve.key, password), s->password_file, s->password_credential);
}

char *relmq__serve_secret_now(const relmq__serve_settings *s)
{
	char *secret = relmq__secret_now(s->secret, s->secret_file, s->secret_credential, is_service_secret);
	return unless_overdue(noted(serve_secret.key, secret), s->secret_file, s->secret_credential);
}

char *relmq__service_secret_now(const relmq__service_settings *s)
{
	return noted(s->url, relmq__secret_now(s->secret, s->secret_from, s->credential, is_service_secret));
}

char *relmq__alerts_secret_now(const relmq__alerts_settings *s)
{
	return noted(alerts_secret.key, relmq__secret_now(s->secret, s->secret_file, s->secret_credential, is_any));
}

char *relmq__alerts_url_now(const relmq__alerts_settings *s)
{
	relmq__secret_check *check = s->format == RELMQ__ALERT_ALERTMANAGER ? are_urls : is_url;
	char *url = relmq__secret_now(s->url, s->url_file, s->url_credential, check);
	if (url != NULL)
		relmq__redact_note_url(alerts.key, url);
	return url;
}

/* --- empty secrets ---------------------------------------------------------------------------- */

/* Logs that a secret's file or credential is empty. A credential is the unit's empty fallback if its file is not in
 * /etc/credstore, and also in a container that clears LoadCredential=, as LXC does without nesting. */
static void tell_if_empty(
    const char *secret, const char *file, const source *from, relmq_log_level level, const char *result)
{
	char path[PATH_MAX];
	const char *folder = relmq__config_credentials();
	if (secret[0] != '\0')
		return;

	if (file[0] != '\0') {
		LOG_WARN("secrets", "%s: the first line of %s is empty, so %s", from->key, file, result);
		return;
	}

	if (folder == NULL || snprintf(path, sizeof(path), "%s/%s", folder, from->credential) >= PATH_MAX ||
	    access(path, F_OK) != 0)
		return;

	RELMQ_LOG(level, "secrets",
	    "credential %s is empty, so %s. If /etc/credstore has that secret, systemd did not load it,"
	    " as in an LXC container without nesting: allow nesting, or set %s",
	    from->credential, result, from->key);
}

void relmq__settings_tell_empty_secrets(const relmq__settings *s)
{
	size_t len = strlen(s->serve.password);
	if (len > 0 && strchr(" \t\r", s->serve.password[len - 1]) != NULL)
		LOG_WARN("secrets",
		    "the password of relmq serve ends in white space, which counts; remove it if it is a mistake");

	tell_if_empty(
	    s->mysql.password, s->mysql.password_file, &mysql, RELMQ_LOG_WARN, "the database gets no password");
	tell_if_empty(
	    s->rabbitmq.password, s->rabbitmq.password_file, &rabbitmq, RELMQ_LOG_WARN, "the broker gets no password");
	tell_if_empty(s->serve.password, s->serve.password_file, &serve, RELMQ_LOG_INFO, "the page stays closed");
	tell_if_empty(s->alerts.url, s->alerts.url_file, &alerts, RELMQ_LOG_INFO, "no alerts go to an address");
}
