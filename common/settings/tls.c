/* settings/tls.c - applies the rule of loopback, reads the TLS files, and looks for the system's authorities. */
#include "settings/tls.h"

#include <openssl/x509.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/fit.h"
#include "base/host.h"
#include "settings/config.h"

enum { PEM_MAX = 1 << 20 };

/* --- whether a connection has TLS ----------------------------------------------------------- */

static bool is_set(const char *text)
{
	return text != NULL && text[0] != '\0';
}

bool relmq__tls_has_keys(const relmq__tls_settings *t)
{
	return !t->verify_unset || t->any_name || t->min_version != RELMQ__TLS_1_2 || is_set(t->ca_file) ||
	    is_set(t->cert_file) || is_set(t->key_file);
}

relmq__tls_settings relmq__tls_of_database(const relmq__mysql_settings *s, const char *host)
{
	relmq__tls_settings t = s->tls;
	if (t.enabled || !t.enabled_unset || is_set(s->socket))
		return t;

	bool is_local = host == NULL || relmq__host_is_loopback(host);
	t.enabled = !is_local || relmq__tls_has_keys(&t);
	if (t.verify_unset) /* most servers have a certificate that they have made themselves */
		t.verify = is_set(t.ca_file);
	return t;
}

bool relmq__tls_leaves_loopback(const relmq__servers *servers)
{
	relmq__hosts each = { 0 };
	for (size_t i = 0; i == 0 || i < servers->count; i++) {
		relmq__hosts_pick(&each, servers, false);
		if (!relmq__host_is_loopback(each.name))
			return true;
		relmq__hosts_leave(&each);
	}
	return false;
}

relmq_code relmq__tls_check_broker(const relmq__settings *s, const char *file, relmq__error *err)
{
	const relmq__rabbitmq_settings *r = &s->rabbitmq;
	if (s->broker == RELMQ__BROKER_NONE || r->tls.enabled || !r->tls.enabled_unset)
		return RELMQ_OK;

	const char *why = NULL;
	bool keys_are_for_api = strncasecmp(r->management_url, "https:", strlen("https:")) == 0;
	if (relmq__tls_leaves_loopback(&(relmq__servers){ r->hosts, r->host_count, r->host, r->port }))
		why = "the broker is beyond loopback";
	else if (is_set(r->server_name) || (relmq__tls_has_keys(&r->tls) && !keys_are_for_api))
		why = "other keys of TLS are set";
	if (why == NULL)
		return RELMQ_OK;

	return relmq__config_refuse(err, file != NULL ? file : "configuration",
	    "rabbitmq.tls.enabled: is missing, and %s; set true (or amqps://) for TLS, or false (or amqp://) to send "
	    "password and payloads in the clear",
	    why);
}

/* --- the files ------------------------------------------------------------------------------ */

static bool readable(const char *key, const char *path, relmq__buf *text, char *why)
{
	relmq__error err = {};
	if (path == NULL || path[0] == '\0')
		return true;
	if (relmq__config_file_text(path, PEM_MAX, text, &err) == RELMQ_OK)
		return true;

	(void) relmq__fit_text(why, RELMQ__TLS_TEXT_SIZE, "%s: %s", key, err.text);
	return false;
}

/* PEM marks an encrypted key in the first line (newer form) or in a header (older form). */
static bool encrypted(const relmq__buf *key)
{
	static const char newer[] = "-----BEGIN ENCRYPTED PRIVATE KEY-----";
	static const char older[] = "Proc-Type: 4,ENCRYPTED";
	return key->len > 0 &&
	    (memmem(key->data, key->len, newer, sizeof(newer) - 1) != NULL ||
	        memmem(key->data, key->len, older, sizeof(older) - 1) != NULL);
}

static bool check_files(const relmq__tls_settings *t, relmq__buf *key, char *why)
{
	relmq__buf other = { 0 };
	bool ok = readable("ca_file", t->ca_file, &other, why);
	if (ok)
		ok = readable("cert_file", t->cert_file, &other, why);
	if (ok)
		ok = readable("key_file", t->key_file, key, why);
	relmq__buf_free(&other);

	if (ok && encrypted(key)) {
		(void) relmq__fit_text(why, RELMQ__TLS_TEXT_SIZE,
		    "key_file: %s: is encrypted, which is not supported; give a key without "
		    "passphrase and mode 0600",
		    t->key_file);
		ok = false;
	}
	return ok;
}

bool relmq__tls_check_keys(const relmq__tls_settings *t, char why[RELMQ__TLS_TEXT_SIZE])
{
	if (!t->enabled)
		return true;

	if (t->any_name && t->verify && t->ca_file[0] == '\0') {
		(void) snprintf(why, RELMQ__TLS_TEXT_SIZE,
		    "any_name: needs ca_file, because the system's authorities sign for everybody");
		return false;
	}
	if ((t->cert_file[0] != '\0') != (t->key_file[0] != '\0')) {
		(void) relmq__fit_text(why, RELMQ__TLS_TEXT_SIZE,
		    "%s: is missing; cert_file and key_file "
		    "belong together",
		    t->key_file[0] == '\0' ? "key_file" : "cert_file");
		return false;
	}
	return true;
}

bool relmq__tls_check(const relmq__tls_settings *t, char why[RELMQ__TLS_TEXT_SIZE])
{
	if (!t->enabled)
		return true;
	if (!relmq__tls_check_keys(t, why))
		return false;

	relmq__buf key = { 0 };
	bool ok = check_files(t, &key, why);
	relmq__buf_wipe(&key);
	return ok;
}

static const char *there(const char *variable, const char *otherwise)
{
	const char *named = getenv(variable);
	const char *path = named != NULL && named[0] != '\0' ? named : otherwise;
	return access(path, R_OK) == 0 ? path : NULL;
}

const char *relmq__tls_system_file(void)
{
	return there(X509_get_default_cert_file_env(), X509_get_default_cert_file());
}

const char *relmq__tls_system_folder(void)
{
	return there(X509_get_default_cert_dir_env(), X509_get_default_cert_dir());
}
