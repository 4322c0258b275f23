/* settings/login.c - reads a password's file again, and falls back to older passwords. */
#include "settings/login.h"

#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/base64.h"
#include "base/fallback.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/redact.h"
#include "settings/config.h"
#include "settings/expiry.h"
#include "settings/renewed.h"

enum { PATH_SHOWN = 60 }; /* an error shows only this many last bytes of a path */

#define FORMER_PASSWORD                                                                                      \
	"%s: the server refuses the new password of %s, so the former one stays in use; correct the file or" \
	" the account before the next start"

#define NO_PASSWORD                                                                                          \
	"%s: the server refuses both the new and the former password of %s, so only the open sessions work;" \
	" correct the file, or correct the account and restart"

void relmq__login_end(relmq__login *l)
{
	relmq__secret_free(l->read);
	relmq__secret_free(l->trimmed);
	l->read = l->trimmed = NULL;
	l->password = l->loaded;
}

static const char *or_empty(const char *text)
{
	return text != NULL ? text : "";
}

/* A password that is also the name of its account, database or virtual host is not noted. The server's errors quote
 * these names, and hiding them would give the password away. Notes the form of HTTP's Basic scheme too. */
static void note(const char *server, const char *user, const char *place, const char *password)
{
	char source[512];
	relmq__buf basic = { 0 }, forms = { 0 };
	if (password[0] == '\0' || strcmp(password, user) == 0 || strcmp(password, place) == 0)
		return;

	(void) snprintf(source, sizeof(source), "%s %s %s", server, user, place);
	relmq__buf_addf(&basic, "%s:%s", user, password);
	relmq__buf_addf(&forms, "%s\n", password);
	relmq__base64_add(&forms, basic.data, basic.len);

	relmq__redact_note(source, forms.failed ? password : forms.data);
	relmq__buf_wipe(&basic);
	relmq__buf_wipe(&forms);
}

void relmq__login_note_mysql(const relmq__mysql_settings *s, const char *password)
{
	note("mysql", or_empty(s->user), or_empty(s->database), password);
}

void relmq__login_note_rabbitmq(const relmq__rabbitmq_settings *s, const char *password)
{
	note("rabbitmq", or_empty(s->user), or_empty(s->vhost), password);
}

/* A hint for the error of a refused login, or "". An env file of Docker keeps quotes, and Kubernetes leaves a reference
 * to an unknown variable as it is. */
static const char *oddity(const char *password)
{
	size_t len = strlen(password);
	if (len > 1 && strchr("\"'", password[0]) != NULL && password[len - 1] == password[0])
		return " with a password that has quotes around it";
	return relmq__config_unreplaced(password) != NULL ? " with a password that names a variable" : "";
}

static void begin(relmq__login *l, const char *loaded, const char *file, const char *credential)
{
	char joined[PATH_MAX];
	char when[RELMQ__VALIDITY_SIZE];
	const char *path = relmq__secret_path(file, credential, joined);

	*l = (relmq__login){ .loaded = or_empty(loaded) };
	l->id = relmq__secret_id(l->loaded, path);
	l->password = l->read = relmq__secret_now(l->loaded, file, credential, NULL);
	if (l->read == NULL || strcmp(l->read, l->loaded) == 0)
		relmq__login_end(l);

	relmq__validity token = relmq__token_validity(l->password);
	if (relmq__is_invalid(token, 0))
		(void) relmq__fit_text(
		    l->remark, sizeof(l->remark), " with a token that %s", relmq__validity_text(token, when));
	else
		(void) relmq__fit_text(l->remark, sizeof(l->remark), "%s", oddity(l->password));

	if (l->password[0] != '\0')
		return;

	size_t cut = strlen(path) > PATH_SHOWN ? strlen(path) - PATH_SHOWN : 0;
	if (!relmq__file_is_regular(path))
		(void) snprintf(l->remark, sizeof(l->remark), " without a password");
	else if (path == joined)
		(void) relmq__fit_text(
		    l->remark, sizeof(l->remark), " without a password (credential %s is empty)", credential);
	else
		(void) relmq__fit_text(l->remark, sizeof(l->remark), " without a password (%s%.*s is empty)",
		    cut > 0 ? "..." : "", PATH_SHOWN, path + cut);
}

void relmq__login_mysql(relmq__login *l, const relmq__mysql_settings *s)
{
	begin(l, s->password, s->password_file, s->credential);
	l->section = "mysql";
	l->user = or_empty(s->user);
	relmq__login_note_mysql(s, l->password);
}

void relmq__login_rabbitmq(relmq__login *l, const relmq__rabbitmq_settings *s)
{
	begin(l, s->password, s->password_file, s->credential);
	l->section = "rabbitmq";
	l->user = or_empty(s->user);
	relmq__login_note_rabbitmq(s, l->password);
}

static bool try_trimmed(relmq__login *l)
{
	static atomic_bool told;
	if (l->trimmed != NULL)
		return false;

	l->trimmed = strdup(l->password);
	if (l->trimmed == NULL)
		return false;
	bool had_blanks = relmq__config_trim(l->trimmed);
	if (!had_blanks || l->trimmed[0] == '\0')
		return false;

	if (!atomic_exchange(&told, true))
		LOG_WARN("secrets",
		    "a refused password begins or ends with a blank or a line end; trying without that. "
		    "Remove it from the file or the variable");
	l->password = l->trimmed;
	return true;
}

static bool may_work(const char *password)
{
	return password != NULL && password[0] != '\0' && !relmq__is_invalid(relmq__token_validity(password), 0);
}

static bool try_last_accepted(relmq__login *l)
{
	char *accepted = l->is_older ? NULL : relmq__secret_last_accepted(l->id);
	l->is_older = true;

	if (!may_work(accepted) || strcmp(accepted, l->password) == 0 || strcmp(accepted, l->loaded) == 0) {
		relmq__secret_free(accepted);
		return false;
	}

	relmq__login_end(l);
	l->password = l->read = accepted;
	return true;
}

bool relmq__login_next(relmq__login *l)
{
	if (try_trimmed(l) || try_last_accepted(l))
		return true;
	bool other = l->read != NULL && may_work(l->loaded);
	relmq__login_end(l);
	return other;
}

static void name_account(const relmq__login *l, char account[RELMQ__FALLBACK_TEXT_SIZE])
{
	(void) snprintf(account, RELMQ__FALLBACK_TEXT_SIZE, "%s %s", l->section, l->user);
}

void relmq__login_note_refusal(const relmq__login *l)
{
	char account[RELMQ__FALLBACK_TEXT_SIZE];
	name_account(l, account);

	if (relmq__fallback_note(RELMQ__FALLBACK_FORMER_PASSWORD, account, NO_PASSWORD, l->section, l->user))
		LOG_WARN("secrets", NO_PASSWORD, l->section, l->user);
}

void relmq__login_note_success(const relmq__login *l)
{
	char account[RELMQ__FALLBACK_TEXT_SIZE];
	name_account(l, account);
	relmq__secret_note_accepted(l->id, l->password);

	if (!l->is_older) {
		relmq__fallback_end(RELMQ__FALLBACK_FORMER_PASSWORD, account);
		return;
	}

	if (relmq__fallback_note(RELMQ__FALLBACK_FORMER_PASSWORD, account, FORMER_PASSWORD, l->section, l->user))
		LOG_WARN("secrets", FORMER_PASSWORD, l->section, l->user);
}

/* The white space is left out because a login tries that too. */
bool relmq__login_has_worked(const relmq__login *l)
{
	char *accepted = relmq__secret_last_accepted(l->id), *trimmed = strdup(l->password);
	const char *last = accepted != NULL ? accepted : l->loaded;
	if (trimmed != NULL)
		(void) relmq__config_trim(trimmed);

	bool has_worked = strcmp(l->password, last) == 0 || (trimmed != NULL && strcmp(trimmed, last) == 0);
	relmq__secret_free(accepted);
	relmq__secret_free(trimmed);
	return has_worked;
}

void relmq__login_blame_certificate(const relmq__tls_settings *t, const char *section, relmq__error *err)
{
	char when[RELMQ__VALIDITY_SIZE];
	relmq__buf chain = { 0 }, key = { 0 }, text = { 0 };
	if (!t->enabled || err == NULL)
		return;

	relmq__validity v = relmq__certificate_read(t->cert_file, t->key_file, &chain, &key);
	if (relmq__is_invalid(v, 0))
		relmq__buf_addf(
		    &text, "%s.tls.cert_file %s: renew it; %s", section, relmq__validity_text(v, when), err->text);
	if (text.len > 0)
		(void) relmq__fit_text(err->text, sizeof(err->text), "%s", text.data);

	relmq__buf_free(&text);
	relmq__buf_free(&chain);
	relmq__buf_wipe(&key);
}
