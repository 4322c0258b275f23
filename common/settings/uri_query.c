/* settings/uri_query.c - the parameters of an address, as the common drivers spell them. Names and words are compared
 * in lower case, without - and _: ssl-mode, ssl_mode and sslMode are one name. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "settings/uri_parts.h"

enum { WORD_SIZE = 48 };

#define MODE   " tls ssl usessl requiressl sslmode "
#define VERIFY " verify verifyservercertificate sslverifycert sslverifyidentity sslverifyservercert sslaccept "
#define TRUST  " trustservercertificate "

static const struct {
	const char *names, *words;
	unsigned tls_options;
} meanings[] = {
	{ MODE, " on true 1 ", RELMQ__URI_TLS },
	{ MODE, " off false 0 disabled disable ", RELMQ__URI_PLAIN },
	{ MODE, " required require preferred prefer ", RELMQ__URI_TLS | RELMQ__URI_ANY_SERVER },
	{ MODE, " verifyca verifyidentity verifyfull {\"rejectunauthorized\":true} ",
	    RELMQ__URI_TLS | RELMQ__URI_VERIFY },
	{ MODE, " skipverify trust {\"rejectunauthorized\":false} ", RELMQ__URI_TLS | RELMQ__URI_NO_VERIFY },
	{ VERIFY, " verifypeer true 1 strict ", RELMQ__URI_VERIFY },
	{ VERIFY, " verifynone false 0 acceptinvalidcerts ", RELMQ__URI_NO_VERIFY },
	{ TRUST, " true ", RELMQ__URI_NO_VERIFY },
	{ TRUST, " false ", RELMQ__URI_VERIFY },
};

/* Writes the word between blanks, as the lists have it. */
static void simplify(const char *s, size_t n, char word[WORD_SIZE])
{
	size_t len = 0;
	word[len++] = ' ';
	for (size_t i = 0; i < n && len < WORD_SIZE - 2; i++)
		if (strchr("-_ ", s[i]) == NULL)
			word[len++] = (char) tolower((unsigned char) s[i]);
	memcpy(word + len, " ", 2);
}

bool relmq__uri_is_about_tls(const char *name)
{
	static const char *const signs[] = { "ssl", "tls", "cert", "verify", "trust", "keystore", "secur", "crypt",
		"cipher", "servername", "authmechanism" };
	for (size_t i = 0; i < sizeof(signs) / sizeof(signs[0]); i++)
		if (strcasestr(name, signs[i]) != NULL)
			return true;
	return false;
}

/* Drivers write useSSL=false&verifyServerCertificate=false, and useSSL=true&requireSSL=false. */
bool relmq__uri_wants_tls(const relmq__uri_parts *p)
{
	return (p->tls_options & RELMQ__URI_TLS) != 0 ||
	    (p->tls_options != 0 && (p->tls_options & RELMQ__URI_PLAIN) == 0) || p->ca_file != NULL ||
	    p->cert_file != NULL || p->key_file != NULL;
}

static char **text_part(relmq__uri_parts *p, const char *name)
{
	const struct {
		const char *names;
		char **part;
	} known[] = {
		{ " user username ", &p->user },
		{ " password ", &p->password },
		{ " cacertfile sslca sslrootcert serversslcert ", &p->ca_file },
		{ " certfile sslcert ", &p->cert_file },
		{ " keyfile sslkey ", &p->key_file },
		{ p->is_database ? " socket unixsocket socketpath " : "", &p->socket },
	};
	for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++)
		if (strstr(known[i].names, name) != NULL)
			return known[i].part;
	return NULL;
}

static relmq_code parse_tls_option(relmq__uri_parts *p, const char *name, const char *shown, const char *s, size_t n)
{
	char *value = NULL, word[WORD_SIZE] = "?";
	relmq_code rc = relmq__uri_decode(p, shown, s, n, true, &value);
	if (rc == RELMQ_OK)
		simplify(value, strlen(value), word);
	free(value);
	for (size_t i = 0; rc == RELMQ_OK && i < sizeof(meanings) / sizeof(meanings[0]); i++)
		if (strstr(meanings[i].names, name) != NULL && strstr(meanings[i].words, word) != NULL) {
			p->tls_options |= meanings[i].tls_options;
			return RELMQ_OK;
		}
	return rc != RELMQ_OK ? rc : relmq__uri_refuse(p, shown, "has a value that relmq does not know; try true");
}

/* What follows a password may be the rest of it, after an & that was not encoded. So that name is not shown. */
static relmq_code parse_parameter(relmq__uri_parts *p, const char *s, size_t n)
{
	char name[WORD_SIZE], shown[WORD_SIZE] = "a parameter after password";
	const char *equals = memchr(s, '=', n);
	if (equals == NULL || equals == s)
		return relmq__uri_refuse(
		    p, "query", "must be NAME=VALUE, with & between; in a part ? is %3F and & is %26");
	size_t len = (size_t) (equals - s);
	simplify(s, len, name);
	if (!p->password_in_query)
		(void) snprintf(shown, sizeof(shown), "%.*s", (int) len, s);
	char **part = text_part(p, name);
	p->password_in_query |= part == &p->password;
	if (part != NULL)
		return relmq__uri_decode(p, shown, equals + 1, n - len - 1, true, part);
	if (strstr(MODE VERIFY TRUST, name) != NULL && name[1] != ' ')
		return parse_tls_option(p, name, shown, equals + 1, n - len - 1);
	if (relmq__uri_is_about_tls(name))
		return relmq__uri_refuse(
		    p, shown, "relmq cannot obey this parameter about TLS; remove it, and use the keys of tls");
	if (p->report == NULL)
		return relmq__uri_refuse(p, "query", "may have only parameters for the login and for TLS");
	relmq__buf_addf(&p->report->unused, "%s%s", p->report->unused.len > 0 ? ", " : "", shown);
	return RELMQ_OK;
}

relmq_code relmq__uri_parse_query(relmq__uri_parts *p, const char *s)
{
	relmq_code rc = RELMQ_OK;
	if (*s == '#')
		return relmq__uri_refuse(p, "fragment", "there is none here; # is %23 in a part");
	while (rc == RELMQ_OK && *s != '\0') {
		size_t n = strcspn(++s, "&");
		rc = parse_parameter(p, s, n);
		s += n;
	}
	if (rc == RELMQ_OK && p->socket != NULL && relmq__uri_wants_tls(p))
		return relmq__uri_refuse(p, "query", "asks for TLS over a socket, which never leaves this machine");
	return rc;
}
