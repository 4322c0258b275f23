/* settings/uri.c - splits and percent-decodes an address, and puts its parts in place of the loaded settings. */
#include "settings/uri.h"

#include <arpa/inet.h>
#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/error.h"
#include "settings/config.h"
#include "settings/hosts.h"
#include "settings/tls.h"

enum { PART_MAX = 255, HOSTS_MAX = 32 };

typedef relmq__uri_parts parts;

static void free_list(char **list, size_t count)
{
	for (size_t i = 0; i < count; i++)
		free(list[i]);
	free(list);
}

static void free_parts(parts *p)
{
	char *texts[] = { p->user, p->password, p->host, p->path, p->socket, p->ca_file, p->cert_file, p->key_file,
		p->server_name, p->query_password, p->query_host, p->query_port, p->query_path, p->query_login };
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++) {
		if (texts[i] != NULL)
			explicit_bzero(texts[i], strlen(texts[i]));
		free(texts[i]);
	}

	free_list(p->hosts, p->host_count);
}

relmq_code relmq__uri_refuse(parts *p, const char *part, const char *why)
{
	return relmq__fail(p->err, RELMQ_ECONFIG, RELMQ_F_FATAL, "%s address: %s: %s", p->scheme, part, why);
}

/* --- one part ----------------------------------------------------------------------- */

static int hex_value(char c)
{
	if (c >= '0' && c <= '9')
		return c - '0';
	c = (char) tolower((unsigned char) c);
	return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

/* Decodes an escape such as "%41" at `s`. Returns 0 for a malformed escape and for NUL. */
static int decode_byte(const char *s, size_t left)
{
	int high = left >= 3 ? hex_value(s[1]) : -1;
	int low = left >= 3 ? hex_value(s[2]) : -1;
	return high >= 0 && low >= 0 ? high << 4 | low : 0;
}

static bool is_plain(char c)
{
	return (unsigned char) c > ' ' && c != 0x7f && strchr("/?#@[]%\"<>\\^`{|}", c) == NULL;
}

relmq_code relmq__uri_decode(parts *p, const char *part, const char *s, size_t n, bool in_query, char **out)
{
	free(*out);
	char *to = *out = calloc(1, n + 1);
	if (to == NULL)
		return relmq__fail_nomem(p->err);

	for (size_t i = 0; i < n; i++) {
		if (s[i] == '%') {
			*to = (char) decode_byte(s + i, n - i);
			if (*to == '\0')
				return relmq__uri_refuse(p, part,
				    "% must be followed by two hex digits, not 00; "
				    "write % itself as %25");
			to++;
			i += 2;
		} else if (in_query || is_plain(s[i])) {
			*to++ = s[i];
		} else {
			return relmq__uri_refuse(p, part,
			    "has a character that must be percent-encoded, "
			    "such as / (%2F), @ (%40), # (%23), ? (%3F)");
		}
	}
	return strlen(*out) <= PART_MAX ? RELMQ_OK : relmq__uri_refuse(p, part, "is longer than 255 bytes");
}

static relmq_code decode(parts *p, const char *part, const char *s, size_t n, char **out)
{
	return relmq__uri_decode(p, part, s, n, false, out);
}

/* --- the parts ---------------------------------------------------------------------- */

static relmq_code parse_user(parts *p, const char *s, size_t n)
{
	const char *end = s + n, *at = memchr(s, '@', n), *query = memchr(s, '?', n);
	if (query != NULL && memchr(query, '=', (size_t) (end - query)) != NULL)
		return relmq__uri_refuse(
		    p, "query", "has an @; write @ in a parameter as %40, and ? in a password as %3F");
	if (at != NULL &&
	    (memchr(at, ',', (size_t) (end - at)) != NULL || memchr(at, ';', (size_t) (end - at)) != NULL))
		return relmq__uri_refuse(p, "login",
		    "has a second @; a list of hosts has its login only once, as in USER:PASSWORD@HOST1,HOST2, and in a "
		    "password @ is %40");

	const char *colon = memchr(s, ':', n);
	size_t user = colon != NULL ? (size_t) (colon - s) : n;
	relmq_code rc = user > 0 ? decode(p, "user", s, user, &p->user) : relmq__uri_refuse(p, "user", "is empty");
	if (rc == RELMQ_OK && colon != NULL)
		rc = decode(p, "password", colon + 1, n - user - 1, &p->password);
	return rc;
}

static relmq_code parse_port(parts *p, const char *s, size_t n)
{
	int64_t port = 0;
	for (size_t i = 0; i < n && port <= 65535; i++)
		port = isdigit((unsigned char) s[i]) ? port * 10 + (s[i] - '0') : 65536;
	if (port < 1 || port > 65535)
		return relmq__uri_refuse(p, "port", "must be a whole number from 1 to 65535");
	p->port = port;
	return RELMQ_OK;
}

/* Parses "[address]" or "[address]:port"; `s` has `n` bytes and begins with '['. */
static relmq_code parse_ipv6(parts *p, const char *s, size_t n)
{
	unsigned char address[sizeof(struct in6_addr)];
	const char *end = memchr(s, ']', n);
	if (end == NULL)
		return relmq__uri_refuse(p, "host", "'[' without ']'");

	p->host = strndup(s + 1, (size_t) (end - s) - 1);
	if (p->host == NULL)
		return relmq__fail_nomem(p->err);
	if (inet_pton(AF_INET6, p->host, address) != 1)
		return relmq__uri_refuse(p, "host", "in brackets, but no IPv6 address");

	size_t rest = n - (size_t) (end - s) - 1;
	if (rest == 0)
		return RELMQ_OK;
	if (end[1] != ':')
		return relmq__uri_refuse(p, "host", "only a port may follow ']'");
	return parse_port(p, end + 2, rest - 1);
}

static relmq_code parse_host(parts *p, const char *s, size_t n)
{
	if (n > 0 && s[0] == '[')
		return parse_ipv6(p, s, n);

	if (strcspn(s, "(=; ") < n)
		return relmq__uri_refuse(p, "host", "must be NAME or NAME:PORT, with commas between several");

	const char *colon = memchr(s, ':', n);
	size_t host = colon != NULL ? (size_t) (colon - s) : n;
	if (colon != NULL && memchr(colon + 1, ':', n - host - 1) != NULL)
		return relmq__uri_refuse(p, "host", "an IPv6 address stands in brackets: [::1]:5672");

	relmq_code rc = host > 0 ? decode(p, "host", s, host, &p->host) : RELMQ_OK;
	if (rc == RELMQ_OK && colon != NULL)
		rc = parse_port(p, colon + 1, n - host - 1);
	return rc;
}

/* Moves the host and port that were parsed last to the list. */
static relmq_code list_host(parts *p)
{
	char name[RELMQ__HOST_SIZE];
	relmq__buf entry = { 0 };
	if (p->host == NULL || p->host_count == HOSTS_MAX)
		return relmq__uri_refuse(p, "host", "a list has up to 32 hosts, each with a name");

	bool ipv6 = strchr(p->host, ':') != NULL;
	relmq__buf_addf(&entry, "%s%s%s", ipv6 ? "[" : "", p->host, ipv6 ? "]" : "");
	if (p->port != 0)
		relmq__buf_addf(&entry, ":%d", (int) p->port);
	p->hosts[p->host_count++] = entry.data;
	if (entry.failed)
		return relmq__fail_nomem(p->err);

	const char *wrong = relmq__host_parse(entry.data, name, &p->port);
	free(p->host);
	p->host = NULL;
	p->port = 0;
	return wrong == NULL ? RELMQ_OK : relmq__uri_refuse(p, "host", wrong);
}

static relmq_code parse_hosts(parts *p, const char *s, size_t n)
{
	if (memchr(s, ',', n) == NULL)
		return parse_host(p, s, n);

	p->hosts = calloc(HOSTS_MAX, sizeof(*p->hosts));
	if (p->hosts == NULL)
		return relmq__fail_nomem(p->err);

	relmq_code rc = RELMQ_OK;
	for (size_t at = 0, len; rc == RELMQ_OK && at <= n; at += len + 1) {
		at += strspn(s + at, " ");
		len = strcspn(s + at, ",/?#");
		rc = parse_host(p, s + at, len);
		if (rc == RELMQ_OK)
			rc = list_host(p);
	}
	return rc;
}

/* The length of the first of `words` with which `text` begins, or 0. A blank follows each word. */
static size_t begins_with(const char *text, const char *words)
{
	for (size_t len; (len = strcspn(words, " ")) > 0; words += len + 1)
		if (strncasecmp(text, words, len) == 0)
			return len;
	return 0;
}

#define AMQP_SCHEMES  "amqp: pyamqp: librabbitmq: rabbitmq: "
#define AMQPS_SCHEMES "amqps: rabbitmqs: amqp+ssl: "

/* Returns what follows "://", or NULL. A database's scheme may name a driver, as in mysql2, mysql+pymysql and
 * jdbc:mariadb:sequential, but nothing that changes how the server is found or reached. */
static const char *after_scheme(const parts *p, const char *uri)
{
	char driver[32];
	const char *end = strstr(uri, "://");
	if (end == NULL)
		return NULL;

	if (!p->is_database)
		return uri + begins_with(uri, AMQP_SCHEMES AMQPS_SCHEMES) == end + 1 ? end + 3 : NULL;

	uri += begins_with(uri, "r2dbc:pool: r2dbc: aws-wrapper: pdo- pdo_ ");
	size_t len = begins_with(uri, "mysql-connector mysqlgis mysqli mysql mariadb trilogy ");
	if (len == 0 || uri + len == end)
		return len > 0 ? end + 3 : NULL;

	(void) snprintf(driver, sizeof(driver), "%.*s", (int) (end - uri - (ptrdiff_t) len), uri + len);
	bool fits = strchr("2+:", driver[0]) != NULL && strcasestr(driver, "srv") == NULL;
	return fits && !relmq__uri_is_about_tls(driver) ? end + 3 : NULL;
}

static bool is_jdbc(const parts *p, const char *uri)
{
	return p->is_database && strncasecmp(uri, "jdbc:", strlen("jdbc:")) == 0;
}

/* Returns where the hosts begin in `s`, which follows "://". The last '@' ends the user part. A bad character before
 * that '@' belongs to a user name or password that was not encoded, and must not be taken for a host and shown. Only
 * JDBC has its login, with any '@', in the query. */
static const char *find_hosts(const char *s, bool jdbc)
{
	const char *at = memrchr(s, '@', jdbc ? strcspn(s, "?") : strlen(s));
	return at != NULL ? at + 1 : s;
}

/* `s` has `n` bytes, and follows the slash after the hosts. */
static relmq_code parse_path(parts *p, const char *s, size_t n)
{
	const char *part = p->is_database ? "database" : "vhost";
	size_t first = strcspn(s, "/?#");
	bool has_parameters = strcspn(s, "&;") < n && strcspn(s, "=") < n;
	const char *password = strcasestr(s, "password=");

	if (has_parameters || (password != NULL && password < s + n))
		return relmq__uri_refuse(p, "query", "must begin with ?, and have & between its parameters");
	if (first == n)
		return decode(p, part, s, n, &p->path);
	if (p->is_database)
		return relmq__uri_refuse(p, part, "has a second /; the path is only the database's name, as in /shop");
	if (first == 0) /* Celery does not encode a vhost's slash */
		return relmq__uri_decode(p, part, s, n, true, &p->path);

	/* Symfony reads /shop/messages as a vhost and an exchange, and Celery as one vhost. Only an address that encodes a
	 * slash in its first segment shows that the plain slash is no part of the name. */
	const char *encoded = strcasestr(s, "%2f");
	if (encoded == NULL || encoded > s + first || p->report == NULL)
		return relmq__uri_refuse(p, part,
		    "has a second /; if an exchange or a queue follows, as in Symfony, end the path before that /; only "
		    "if it is part of the virtual host's name, write it as %2F");

	if (first + 1 < n)
		relmq__uri_note_unused(p, "the exchange after the virtual host");
	return decode(p, part, s, first, &p->path);
}

/* Drivers differ in whether a parameter or the part itself wins, so the two must agree. */
static relmq_code refuse_second(parts *p, const char *part)
{
	return relmq__uri_refuse(p, part, "is given twice, differently, before the ? and in a parameter; remove one");
}

static relmq_code settle_text(parts *p, const char *part, char **text, char **parameter)
{
	if (*parameter == NULL)
		return RELMQ_OK;
	if (**parameter == '\0')
		return relmq__uri_refuse(p, part, "is empty in a parameter; remove that");
	if (*text != NULL)
		return strcmp(*text, *parameter) == 0 ? RELMQ_OK : refuse_second(p, part);

	*text = *parameter;
	*parameter = NULL;
	return RELMQ_OK;
}

static relmq_code settle_server(parts *p)
{
	relmq_code rc = RELMQ_OK;
	int64_t port = p->port;

	if (p->is_database && p->query_host != NULL && p->query_host[0] == '/')
		rc = settle_text(p, "socket", &p->socket, &p->query_host);
	else if (p->is_database && p->host != NULL && p->host[0] == '/') /* as in Django's DATABASE_URL */
		rc = settle_text(p, "socket", &p->socket, &p->host);
	else if (p->query_host != NULL && p->host_count > 0)
		rc = refuse_second(p, "host");
	else if (p->query_host != NULL && strpbrk(p->query_host, ":,;/@ ") != NULL)
		rc =
		    relmq__uri_refuse(p, "host", "may be only a name in a parameter; write anything else after the //");
	else
		rc = settle_text(p, "host", &p->host, &p->query_host);

	if (rc == RELMQ_OK && p->query_port != NULL)
		rc = parse_port(p, p->query_port, strlen(p->query_port));
	if (rc == RELMQ_OK && port != 0 && port != p->port)
		rc = refuse_second(p, "port");

	if (rc == RELMQ_OK && p->socket != NULL && relmq__uri_wants_tls(p))
		rc = relmq__uri_refuse(p, "query", "asks for TLS over a socket, which never leaves this machine");
	return rc;
}

static relmq_code refuse_form(parts *p, const char *uri)
{
	const char *cause = "";
	if (strncasecmp(uri, "mysqlx:", strlen("mysqlx:")) == 0)
		cause = "; relmq does not speak the X protocol, so name the classic port too, usually 3306";
	else if (strstr(uri, "://") == NULL && strchr(uri, '=') != NULL)
		cause = "; relmq reads no list of NAME=VALUE, as PDO and .NET write it";

	return relmq__fail(p->err, RELMQ_ECONFIG, RELMQ_F_FATAL, "%s address: must begin with %s%s", p->scheme,
	    p->is_database ? "mysql://, mariadb:// or jdbc:mysql://, as in mysql://USER:PASSWORD@HOST:PORT/DATABASE"
	                   : "amqp:// or amqps://, as in amqp://USER:PASSWORD@HOST:PORT/VHOST",
	    cause);
}

static relmq_code parse_one(parts *p, const char *uri)
{
	bool jdbc = is_jdbc(p, uri);
	const char *login = after_scheme(p, jdbc ? uri + strlen("jdbc:") : uri);
	const char *s = find_hosts(login != NULL ? login : uri, jdbc);

	if (p->is_database && begins_with(s, "tcp( unix( ") > 0)
		return relmq__uri_refuse(p, "host",
		    "is written for Go's driver; write mysql://USER:PASSWORD@HOST:PORT/DATABASE, with the password "
		    "percent-encoded, and a socket as ?socket=PATH");
	if (login == NULL)
		return refuse_form(p, uri);

	relmq_code rc = s > login ? parse_user(p, login, (size_t) (s - login) - 1) : RELMQ_OK;
	size_t len = strcspn(s, "/?#");
	if (rc == RELMQ_OK)
		rc = parse_hosts(p, s, len);

	s += len;
	len = strcspn(s, "?#");
	if (rc == RELMQ_OK && len > 1)
		rc = parse_path(p, s + 1, len - 1);
	if (rc == RELMQ_OK)
		rc = relmq__uri_parse_query(p, s + len);

	if (rc == RELMQ_OK)
		rc = settle_text(p, "user", &p->user, &p->query_login);
	if (rc == RELMQ_OK)
		rc = settle_text(p, p->is_database ? "database" : "vhost", &p->path, &p->query_path);
	return rc == RELMQ_OK ? settle_server(p) : rc;
}

/* --- the text around an address ----------------------------------------------------- */

/* Ends `uri` before the next address of a list, and returns that address; or NULL. Celery writes ';' between the
 * addresses, and Spring ','. */
static char *cut_at_next(char *uri)
{
	static const char letters[] = "abcdefghijklmnopqrstuvwxyz+2";

	for (char *at = uri; (at = strpbrk(at, ";,")) != NULL; at++) {
		char *next = at + 1 + strspn(at + 1, " ");
		if (strncmp(next + strspn(next, letters), "://", strlen("://")) == 0) {
			*at = '\0';
			return next;
		}
	}
	return NULL;
}

/* Parses addresses that differ only in host and port as one address with all their hosts. */
static relmq_code parse_list(parts *p, char *first)
{
	char *next = is_jdbc(p, first) ? NULL : cut_at_next(first);
	if (next == NULL || after_scheme(p, first) == NULL)
		return parse_one(p, first);

	const char *hosts = find_hosts(after_scheme(p, first), false), *rest = hosts + strcspn(hosts, "/?#");
	size_t before = (size_t) (hosts - first);
	relmq__buf joined = { 0 };
	relmq__buf_add(&joined, first, (size_t) (rest - first));

	relmq_code rc = RELMQ_OK;
	for (char *uri = next; rc == RELMQ_OK && uri != NULL; uri = next) {
		next = cut_at_next(uri);
		bool begins_alike = strncmp(uri, first, before) == 0 && strchr(uri + before, '@') == NULL;
		size_t len = begins_alike ? strcspn(uri + before, "/?#") : 0;

		if (begins_alike && strcmp(uri + before + len, rest) == 0)
			relmq__buf_addf(&joined, ",%.*s", (int) len, uri + before);
		else
			rc = relmq__uri_refuse(p, "list",
			    "its URLs differ in more than host and port, but relmq has one scheme, login and path for all "
			    "servers; write one URL, as in //USER:PASSWORD@HOST1,HOST2/");
	}

	relmq__buf_adds(&joined, rest);
	if (rc == RELMQ_OK)
		rc = joined.failed ? relmq__fail_nomem(p->err) : parse_one(p, joined.data);
	relmq__buf_wipe(&joined);
	return rc;
}

/* Skips the blanks and the quote with which a line of an env file may begin a value. */
static const char *skip_opening(const char *text)
{
	text += strspn(text, " \t\r\n");
	return *text == '"' || *text == '\'' ? text + 1 : text;
}

/* A blank and a # begin a comment, except in a password: one before the @, or one in a parameter, where they need no
 * encoding. */
static bool has_comment(const char *uri)
{
	const char *login_end = memchr(uri, '@', strcspn(uri, "?"));

	for (const char *at = login_end != NULL ? login_end : uri; (at = strpbrk(at, " \t")) != NULL; at++) {
		const char *parameter = memrchr(uri, '&', (size_t) (at - uri));
		const char *password = strcasestr(parameter != NULL ? parameter : uri, "password=");
		if (at[1] == '#' && (password == NULL || password > at))
			return true;
	}
	return false;
}

/* An env file of Docker keeps the quotes around a value, the line end of Windows, and a comment after the value. */
static relmq_code parse(parts *p, const char *text)
{
	const char *begin = skip_opening(text), *end = begin + strlen(begin);
	while (end > begin && strchr(" \t\r\n", end[-1]) != NULL)
		end--;

	if (has_comment(begin))
		return relmq__uri_refuse(p, "end", "has a comment; put that on a line of its own");

	bool is_quoted = begin > text && strchr("\"'", begin[-1]) != NULL;
	if (is_quoted && (end == begin || end[-1] != begin[-1]))
		return relmq__uri_refuse(p, "end", "lacks the quote with which the address begins; remove that quote");

	relmq__buf uri = { 0 };
	relmq__buf_add(&uri, begin, (size_t) (end - begin) - is_quoted);
	relmq_code rc = uri.failed ? relmq__fail_nomem(p->err) : parse_list(p, uri.data);
	relmq__buf_wipe(&uri);

	/* The advice to encode a character would only turn a variable's name into a password. */
	const char *form = relmq__config_unreplaced(text);
	if (form != NULL && (rc == RELMQ_ECONFIG || strcmp(form, "${...}") == 0))
		return relmq__fail(
		    p->err, RELMQ_ECONFIG, RELMQ_F_FATAL, "%s address: " RELMQ__URI_UNREPLACED, p->scheme, form);
	return rc;
}

/* --- into the settings -------------------------------------------------------------- */

static void report(const parts *p, const char *key)
{
	if (p->report != NULL)
		relmq__buf_addf(&p->report->keys, " %s ", key);
}

static void take(const parts *p, const char *key, char **to, char **from)
{
	if (*from == NULL)
		return;
	free(*to);
	*to = *from;
	*from = NULL;
	report(p, key);
}

/* Takes the address's user and password. A new password also clears password_file and the credential, or the next login
 * would read the old password again. */
static void take_login(parts *p, char **user, char **password, char *file, const char **credential)
{
	take(p, "user", user, &p->user);
	if (p->password == NULL)
		return;

	if (file[0] != '\0')
		report(p, "password_file");
	take(p, "password", password, &p->password);
	file[0] = '\0';
	*credential = NULL;
}

static char *either(char *given, char *otherwise)
{
	return given != NULL ? given : otherwise;
}

static void take_tls_details(const parts *p, relmq__tls_settings *t)
{
	if ((p->tls_options & (RELMQ__URI_NAME | RELMQ__URI_ANY_NAME)) != 0) {
		t->any_name = (p->tls_options & RELMQ__URI_NAME) == 0 && t->ca_file[0] != '\0';
		report(p, "tls.any_name");
	}
	if ((p->tls_options & RELMQ__URI_TLS_1_3) != 0) {
		t->min_version = RELMQ__TLS_1_3;
		report(p, "tls.min_version");
	}
}

/* Applies the address's TLS options. Of options that contradict each other, the safer one holds. */
static relmq_code take_tls(parts *p, relmq__tls_settings *t)
{
	char why[RELMQ__TLS_TEXT_SIZE];
	relmq__tls_settings would = { .enabled = relmq__uri_wants_tls(p),
		.verify = t->verify,
		.any_name = t->any_name,
		.ca_file = either(p->ca_file, t->ca_file),
		.cert_file = either(p->cert_file, t->cert_file),
		.key_file = either(p->key_file, t->key_file) };
	bool file_has_tls = t->enabled || (t->enabled_unset && !t->verify_unset);
	bool cannot_verify = (p->tls_options & RELMQ__URI_ANY_SERVER) != 0 && !file_has_tls && would.ca_file[0] == '\0';

	bool opts_out = !would.enabled && (p->tls_options & RELMQ__URI_CLEAR) != 0;
	if (opts_out && t->enabled_unset) {
		t->enabled_unset = false;
		report(p, "tls.enabled");
	}

	if (!would.enabled)
		return RELMQ_OK;

	/* With a report, the caller goes on to load the settings, which reads the files if the command needs them. */
	bool passes = p->report != NULL ? relmq__tls_check_keys(&would, why) : relmq__tls_check(&would, why);
	if (!passes)
		return relmq__uri_refuse(p, "query", why);

	t->enabled = true;
	t->enabled_unset = false;
	report(p, "tls.enabled");
	if ((p->tls_options & (RELMQ__URI_VERIFY | RELMQ__URI_NO_VERIFY)) != 0 || cannot_verify) {
		t->verify = (p->tls_options & RELMQ__URI_VERIFY) != 0;
		t->verify_unset = false;
		report(p, "tls.verify");
	}

	take(p, "tls.ca_file", &t->ca_file, &p->ca_file);
	take(p, "tls.cert_file", &t->cert_file, &p->cert_file);
	take(p, "tls.key_file", &t->key_file, &p->key_file);
	return RELMQ_OK;
}

/* A host in the address replaces the whole list of hosts. */
static void take_servers(parts *p, char **host, char ***hosts, size_t *count, int64_t *port)
{
	if (p->port != 0) {
		*port = p->port;
		report(p, "port");
	}

	if (p->host == NULL && p->host_count == 0)
		return;

	if (*count > 0 || p->host_count > 0)
		report(p, "hosts");
	free_list(*hosts, *count);
	*hosts = p->hosts;
	*count = p->host_count;
	p->hosts = NULL;
	p->host_count = 0;

	report(p, "host");
	take(p, "host", host, &p->host);
}

static relmq_code apply_rabbitmq(const char *uri, relmq__rabbitmq_settings *s, relmq__uri_report *to, relmq__error *err)
{
	bool tls = begins_with(skip_opening(uri), AMQPS_SCHEMES) > 0;
	parts p = { .scheme = tls ? "amqps" : "amqp",
		.tls_options = tls ? RELMQ__URI_TLS : RELMQ__URI_CLEAR,
		.report = to,
		.err = err };

	relmq_code rc = parse(&p, uri);
	if (rc == RELMQ_OK && p.path == NULL) {
		p.path = strdup("/");
		if (p.path == NULL)
			rc = relmq__fail_nomem(err);
	}

	if (rc == RELMQ_OK && !tls && relmq__uri_wants_tls(&p))
		rc = relmq__uri_refuse(&p, "query", "is about TLS, which is amqps://");
	if (rc == RELMQ_OK && tls && (p.tls_options & RELMQ__URI_PLAIN) != 0)
		rc = relmq__uri_refuse(&p, "tls", "cannot be off with amqps://");

	if (rc == RELMQ_OK && p.port == 0 && tls && !s->tls.enabled)
		p.port = relmq__settings_amqp_port(tls);
	if (rc == RELMQ_OK)
		rc = take_tls(&p, &s->tls);

	if (rc == RELMQ_OK) {
		take_tls_details(&p, &s->tls);
		s->user_unset = s->user_unset && p.user == NULL;
		take_login(&p, &s->user, &s->password, s->password_file, &s->credential);
		take_servers(&p, &s->host, &s->hosts, &s->host_count, &s->port);
		take(&p, "server_name", &s->server_name, &p.server_name);
		take(&p, "vhost", &s->vhost, &p.path);
	}

	free_parts(&p);
	return rc;
}

static relmq_code apply_mysql(const char *uri, relmq__mysql_settings *s, relmq__uri_report *to, relmq__error *err)
{
	parts p = { .scheme = "mysql", .is_database = true, .report = to, .err = err };
	relmq_code rc = parse(&p, uri);

	if (p.ca_file == NULL && p.key_file == NULL &&
	    s->tls.key_file[0] == '\0') { /* Prisma's sslcert names a CA file */
		p.ca_file = p.cert_file;
		p.cert_file = NULL;
	}

	/* A host in a URL variable replaces a configured socket. In the C API (`to` is NULL) the socket wins, for
	 * compatibility. */
	bool replaces_socket = to != NULL && s->socket[0] != '\0' && (p.host != NULL || p.host_count > 0);
	if (rc == RELMQ_OK && replaces_socket && p.socket == NULL) {
		p.socket = strdup("");
		if (p.socket == NULL)
			rc = relmq__fail_nomem(err);
	}

	if (rc == RELMQ_OK)
		rc = take_tls(&p, &s->tls);
	if (rc == RELMQ_OK) {
		s->user_unset = s->user_unset && p.user == NULL;
		take_login(&p, &s->user, &s->password, s->password_file, &s->credential);
		take_servers(&p, &s->host, &s->hosts, &s->host_count, &s->port);
		take_tls_details(&p, &s->tls);
		take(&p, "socket", &s->socket, &p.socket);
		take(&p, "database", &s->database, &p.path);
	}

	free_parts(&p);
	return rc;
}

relmq_code relmq__uri_rabbitmq(const char *uri, relmq__rabbitmq_settings *s, relmq__error *err)
{
	return apply_rabbitmq(uri, s, NULL, err);
}

relmq_code relmq__uri_mysql(const char *uri, relmq__mysql_settings *s, relmq__error *err)
{
	return apply_mysql(uri, s, NULL, err);
}

relmq_code relmq__uri_apply(
    const char *uri, const char *section, relmq__settings *s, relmq__uri_report *to, relmq__error *err)
{
	relmq_code rc = strcmp(section, "mysql") == 0 ? apply_mysql(uri, &s->mysql, to, err)
	                                              : apply_rabbitmq(uri, &s->rabbitmq, to, err);
	return to->keys.failed || to->unused.failed ? relmq__fail_nomem(err) : rc;
}

relmq_code relmq__uri_configure(relmq__settings *s, const char *file, const char *text, const char *amqp_uri,
    const char *mysql_dsn, relmq__error *err)
{
	memset(s, 0, sizeof(*s));
	if (file != NULL && text != NULL)
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "opts: config_file and config are both set; give one of the two");

	relmq_code rc = text != NULL ? relmq__settings_parse(s, text, err) : relmq__settings_load(s, file, err);
	if (rc == RELMQ_OK && amqp_uri != NULL)
		rc = relmq__uri_rabbitmq(amqp_uri, &s->rabbitmq, err);
	if (rc == RELMQ_OK && mysql_dsn != NULL)
		rc = relmq__uri_mysql(mysql_dsn, &s->mysql, err);
	return rc == RELMQ_OK ? relmq__tls_check_broker(s, file, err) : rc;
}
