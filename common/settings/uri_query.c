/* settings/uri_query.c - the parameters of an address, as the common drivers spell them. Names and words are compared
 * in lower case, without - and _: ssl-mode, ssl_mode and sslMode are one name. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "settings/uri_parts.h"

enum { WORD_SIZE = 48 };

#define MODE      " tls ssl usessl requiressl sslmode "
#define VERIFY    " verify verifyservercertificate sslverifycert sslverifyservercert sslaccept "
#define TRUST     " trustservercertificate noverifyssl "
#define NAME      " sslcheckhostname "
#define NO_NAME   " disablesslhostnameverification "
#define IDENTITY  " sslverifyidentity "
#define NO_TLS    " ssldisabled "
#define MECHANISM " authmechanism saslmethod loginmethod "
#define VERSIONS  " enabledtlsprotocols enabledsslprotocolsuites tlsversion tlsversions "
#define TLS_NAMES MODE VERIFY TRUST NAME NO_NAME IDENTITY NO_TLS MECHANISM VERSIONS
#define YES       " true on yes 1 "
#define NO        " false off no 0 "

static const struct {
	const char *names, *words;
	unsigned tls_options;
} meanings[] = {
	{ MODE, YES, RELMQ__URI_TLS },
	{ " requiressl ", NO, RELMQ__URI_PLAIN }, /* JDBC then still uses TLS if the server offers it */
	{ MODE, NO "disabled disable none ", RELMQ__URI_PLAIN | RELMQ__URI_CLEAR },
	{ MODE, " required require preferred prefer ", RELMQ__URI_TLS | RELMQ__URI_ANY_SERVER },
	{ MODE, " verifyca ", RELMQ__URI_TLS | RELMQ__URI_VERIFY | RELMQ__URI_ANY_NAME },
	{ MODE, " verifyidentity verifyfull {\"rejectunauthorized\":true} ",
	    RELMQ__URI_TLS | RELMQ__URI_VERIFY | RELMQ__URI_NAME },
	{ MODE, " skipverify trust {\"rejectunauthorized\":false} ", RELMQ__URI_TLS | RELMQ__URI_NO_VERIFY },
	{ VERIFY, " verifypeer true 1 strict ", RELMQ__URI_VERIFY },
	{ VERIFY, " verifynone false 0 acceptinvalidcerts ", RELMQ__URI_NO_VERIFY },
	{ IDENTITY, YES "verifypeer strict ", RELMQ__URI_VERIFY | RELMQ__URI_NAME },
	{ IDENTITY, NO "verifynone acceptinvalidcerts ", RELMQ__URI_NO_VERIFY | RELMQ__URI_ANY_NAME },
	{ TRUST, YES, RELMQ__URI_NO_VERIFY }, { TRUST, NO, RELMQ__URI_VERIFY }, { NAME, YES, RELMQ__URI_NAME },
	{ NAME, NO, RELMQ__URI_ANY_NAME }, { NO_NAME, YES, RELMQ__URI_ANY_NAME }, { NO_NAME, NO, 0 },
	{ NO_TLS, YES, RELMQ__URI_PLAIN | RELMQ__URI_CLEAR }, { NO_TLS, NO, 0 },
	{ MECHANISM, " plain amqplain 0 ", 0 }, /* 0 is PLAIN in PHP */
};

/* Parameters by which a driver would reach another server, or by another way, or with another login. */
static const struct {
	const char *names;
	const char *values; /* the parameter matters only if its value contains one of these words; NULL: always */
	const char *why;
} not_obeyed[] = {
	{ " socketfactory cloudsqlinstance unixsocketpath proxy proxyhost socksproxyhost sshhost sshhostname ", NULL,
	    "relmq connects only directly; remove it, and name the host or socket of a proxy or tunnel that you run" },
	{ " hosts addresses alternates brokerlist dnssrv ", NULL,
	    "relmq takes no list of servers from here; remove it, and write them as in //HOST1:PORT,HOST2:PORT/" },
	{ " pipe namedpipe namedpipepath sharedmemory sharedmemoryname ", NULL,
	    "relmq connects only by TCP or a Unix socket; remove it" },
	{ " protocol ", "pipe memory ", "relmq connects only by TCP or a Unix socket; remove it" },
	{ " bindaddress localaddress localsocketaddress ", NULL,
	    "relmq cannot choose the address from which it connects; remove it" },
	{ " readdefaultfile readdefaultgroup defaultfile defaultgroup defaultsfile optionfiles loginpath ", NULL,
	    "relmq reads no option file of MySQL; remove it, and write the file's host and login into the URL" },
	{ " serverpubkey serverpublickey serverpublickeypath serverrsapublickeyfile ", NULL,
	    "relmq cannot check the server by its RSA key; remove it, and use ssl-mode=VERIFY_CA with ssl-ca" },
	{ " credentialtype password2 password3 ", NULL,
	    "relmq logs in only with one password or token; remove it, and put that into password_file" },
	{ " wrapperplugins ", "iam secret auth okta ",
	    "relmq fetches no password or token itself; remove it, and put that into password_file" },
};

/* Writes `s` in lower case, without '-', '_' and blanks, between two blanks, as this file's lists have their words. */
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

/* An option about verifying asks for TLS unless TLS is switched off, and "on" wins over "off": drivers write
 * useSSL=false&verifyServerCertificate=false, and useSSL=true&requireSSL=false. */
bool relmq__uri_wants_tls(const relmq__uri_parts *p)
{
	return (p->tls_options & RELMQ__URI_TLS) != 0 ||
	    ((p->tls_options & (RELMQ__URI_VERIFY | RELMQ__URI_NO_VERIFY)) != 0 &&
	        (p->tls_options & RELMQ__URI_PLAIN) == 0) ||
	    p->ca_file != NULL || p->cert_file != NULL || p->key_file != NULL;
}

static char **text_part(relmq__uri_parts *p, const char *name)
{
	const struct {
		const char *names;
		char **part;
	} known[] = {
		{ " user username ", &p->user },
		{ " login userid uid ", &p->query_login },
		{ " password password1 passwd pwd pass ", &p->query_password },
		{ " host hostname server ", &p->query_host },
		{ " port ", &p->query_port },
		{ p->is_database ? " database databasename dbname db " : " vhost virtualhost ", &p->query_path },
		{ " cacertfile cacert cafile sslcacerts sslca sslrootcert serversslcert ", &p->ca_file },
		{ " certfile sslcertfile sslcert ", &p->cert_file },
		{ " keyfile sslkeyfile sslkey ", &p->key_file },
		{ p->is_database ? "" : " cert ", &p->cert_file },
		{ p->is_database ? "" : " key ", &p->key_file },
		{ p->is_database ? " socket unixsocket socketpath localsocket " : "", &p->socket },
		{ p->is_database ? "" : " servernameindication ", &p->server_name },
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

	if (strstr(VERSIONS, name) != NULL) {
		p->tls_options |= strstr(word, "1.2") == NULL ? RELMQ__URI_TLS_1_3 : 0;
		bool is_recent = strstr(word, "1.2") != NULL || strstr(word, "1.3") != NULL;
		return is_recent || rc != RELMQ_OK ? rc
		                                   : relmq__uri_refuse(p, shown, "must include TLSv1.2 or TLSv1.3");
	}

	for (size_t i = 0; rc == RELMQ_OK && i < sizeof(meanings) / sizeof(meanings[0]); i++)
		if (strstr(meanings[i].names, name) != NULL && strstr(meanings[i].words, word) != NULL) {
			p->tls_options |= meanings[i].tls_options;
			return RELMQ_OK;
		}

	if (rc != RELMQ_OK)
		return rc;
	if (strstr(MECHANISM, name) != NULL)
		return relmq__uri_refuse(p, shown, "relmq logs in only with a password; remove it");
	return relmq__uri_refuse(p, shown, "has a value that relmq does not know; try true");
}

static bool contains_any(const char *value, size_t n, const char *words)
{
	for (size_t len; (len = strcspn(words, " ")) > 0; words += len + 1)
		for (size_t at = 0; at + len <= n; at++)
			if (strncasecmp(value + at, words, len) == 0)
				return true;
	return false;
}

/* Why relmq refuses a parameter that it has no part and no TLS option for. NULL: relmq may ignore it. */
static const char *why_not_obeyed(const char *name, const char *value, size_t n)
{
	for (size_t i = 0; i < sizeof(not_obeyed) / sizeof(not_obeyed[0]); i++) {
		const char *values = not_obeyed[i].values;
		if (strstr(not_obeyed[i].names, name) != NULL && (values == NULL || contains_any(value, n, values)))
			return not_obeyed[i].why;
	}

	if (relmq__uri_is_about_tls(name))
		return "relmq cannot obey this parameter about TLS; remove it, and use the keys of tls";
	return NULL;
}

/* Whether a value has swallowed a parameter that matters, as in "?charset=utf8?ssl=true"; with `any`, whichever. */
static bool hides_parameter(relmq__uri_parts *p, const char *value, size_t n, bool any)
{
	for (size_t at = 0; at < n; at++) {
		if (value[at] != '?' && value[at] != ';')
			continue;

		char name[WORD_SIZE];
		const char *next = value + at + 1;
		size_t len = strcspn(next, "=?;&");
		if (next[len] != '=')
			continue;

		simplify(next, len, name);
		if (any || text_part(p, name) != NULL || strstr(MECHANISM, name) != NULL)
			return true;
		if (why_not_obeyed(name, next + len, strcspn(next + len, "?;&")) != NULL)
			return true;
	}
	return false;
}

void relmq__uri_note_unused(relmq__uri_parts *p, const char *what)
{
	relmq__buf_addf(&p->report->unused, "%s%s", p->report->unused.len > 0 ? ", " : "", what);
}

/* As in JDBC, `user` replaces the user before the @, and the last `password` holds. */
static relmq_code parse_text(relmq__uri_parts *p, const char *shown, const char *s, size_t n, char **part)
{
	char *former = NULL;
	if (part != &p->user && part != &p->query_password) {
		former = *part;
		*part = NULL;
	}

	relmq_code rc = relmq__uri_decode(p, shown, s, n, true, part);
	if (rc == RELMQ_OK && former != NULL && strcmp(former, *part) != 0)
		rc = relmq__uri_refuse(p, shown, "is given twice, differently; remove one");
	free(former);
	return rc;
}

/* A parameter after `password` may be the rest of the password, behind an & that was not encoded. So errors do not show
 * that parameter's name. */
static relmq_code parse_parameter(relmq__uri_parts *p, const char *s, size_t n)
{
	char name[WORD_SIZE], shown[WORD_SIZE] = "a parameter after password";
	const char *equals = memchr(s, '=', n);
	if (equals == NULL || equals == s)
		return relmq__uri_refuse(
		    p, "query", "must be NAME=VALUE, with & between; in a part ? is %3F and & is %26");

	size_t len = (size_t) (equals - s);
	simplify(s, len, name);
	if (p->query_password == NULL)
		(void) snprintf(shown, sizeof(shown), "%.*s", (int) len, s);

	char **part = text_part(p, name);
	p->user_in_query |= part == &p->user || part == &p->query_login;

	/* A name is shown in logs and alerts, so it must not swallow "password=". A password may look like anything. */
	bool is_name = part != NULL && part != &p->query_password;
	if (hides_parameter(p, equals + 1, n - len - 1, is_name))
		return relmq__uri_refuse(p, shown,
		    "has another parameter in its value; write & between parameters, and ; as %3B in a value");
	if (part != NULL)
		return parse_text(p, shown, equals + 1, n - len - 1, part);

	if (strstr(TLS_NAMES, name) != NULL && name[1] != ' ')
		return parse_tls_option(p, name, shown, equals + 1, n - len - 1);
	if (strcmp(name, " failifnopeercert ") == 0) /* an option of servers, which RabbitMQ's examples of URIs have */
		return RELMQ_OK;

	const char *why = why_not_obeyed(name, equals + 1, n - len - 1);
	if (why != NULL)
		return relmq__uri_refuse(p, shown, why);

	if (p->report == NULL)
		return relmq__uri_refuse(p, "query", "may have only parameters for the server, the login and TLS");
	relmq__uri_note_unused(p, shown);
	return RELMQ_OK;
}

/* In RabbitMQ's URIs `password` is the passphrase of the TLS key, which must not go to the broker. It is the login's
 * password only beside `user`, or where nothing else can be meant. */
static bool is_login(const relmq__uri_parts *p)
{
	return p->is_database || (p->password == NULL && (p->user_in_query || !relmq__uri_wants_tls(p)));
}

static void interpret(relmq__uri_parts *p)
{
	if (p->query_password != NULL && is_login(p)) {
		char *replaced = p->password;
		p->password = p->query_password;
		p->query_password = replaced;
	} else if (p->query_password != NULL && p->report != NULL) {
		relmq__uri_note_unused(p, "password (a key's passphrase)");
	}

	if (p->server_name != NULL && strcmp(p->server_name, "disable") == 0) {
		p->server_name[0] = '\0';
		p->tls_options |= RELMQ__URI_ANY_NAME;
	}
}

relmq_code relmq__uri_parse_query(relmq__uri_parts *p, const char *s)
{
	relmq_code rc = RELMQ_OK;
	if (*s == '#')
		return relmq__uri_refuse(p, "fragment", "there is none here; # is %23 in a part");

	while (rc == RELMQ_OK && *s != '\0') {
		s += strncmp(s, "&amp;", strlen("&amp;")) == 0 ? strlen("&amp;") : 1; /* copied from an XML file */
		size_t n = strcspn(s, "&");
		rc = n > 0 ? parse_parameter(p, s, n) : RELMQ_OK;
		s += n;
	}

	interpret(p);
	return rc;
}
