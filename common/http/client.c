/* http/client.c - makes libcurl handles with relmq's rules for TLS, redirects, secrets and proxies, and reads
 * Retry-After. */
#include "http/client.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include <relmq/version.h>

#include "base/base64.h"
#include "base/decimal.h"
#include "base/fit.h"
#include "base/host.h"
#include "base/instant.h"
#include "base/minmax.h"
#include "base/redact.h"

/* --- secrets ---------------------------------------------------------------------------------- */

static bool begins_with(const char *text, const char *start)
{
	return strncasecmp(text, start, strlen(start)) == 0;
}

/* A short value, such as "true", counts only if the header's name suggests a secret. */
static bool may_be_secret(const char *line, const char *value)
{
	enum { LONG_VALUE = 12 };
	static const char *const plain[] = { "Accept", "Content-", "User-Agent:", "Host:", "ce-" };
	static const char *const hints[] = { "auth", "key", "token", "secret", "pass", "cookie", "sig", "cred",
		"session" };

	for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]); i++)
		if (begins_with(line, plain[i]))
			return false;

	for (size_t i = 0; i < sizeof(hints) / sizeof(hints[0]); i++)
		if (strcasestr(line, hints[i]) != NULL)
			return true;

	return strlen(value) >= LONG_VALUE;
}

/* Appends a line for each secret of a header. A scheme such as "Bearer" is none. A service may quote one value of a
 * list NAME=VALUE, or decode a Basic login. */
static void add_secret(relmq__buf *secrets, const char *line)
{
	const char *value = line + strcspn(line, ":");
	value += strspn(value, ": \t");
	if (!may_be_secret(line, value))
		return;

	for (const char *at = value; (at = strchr(at, '=')) != NULL; at += strcspn(at, ";,"))
		relmq__buf_addf(secrets, "%.*s\n", (int) strcspn(at, ";,"), at);

	const char *rest = value + strcspn(value, " ");
	rest += strspn(rest, " ");
	bool has_scheme =
	    *rest != '\0' && (strcasestr(line, "Authorization:") != NULL || begins_with(value, "Bearer "));
	relmq__buf_addf(secrets, "%s\n", has_scheme ? rest : value);

	relmq__buf login = { 0 };
	if (begins_with(value, "Basic ") && relmq__base64_read(&login, rest, strcspn(rest, " \t")) && login.len > 0) {
		const char *colon = strchr(login.data, ':'); /* without a password, the user's name is the key */
		relmq__buf_addf(secrets, "%s\n", colon != NULL && colon[1] != '\0' ? colon + 1 : login.data);
	}
	relmq__buf_wipe(&login);
}

void relmq__http_note_headers(const char *source, const struct curl_slist *lines)
{
	relmq__buf secrets = { 0 };
	for (; lines != NULL; lines = lines->next)
		add_secret(&secrets, lines->data);
	relmq__redact_note(source, secrets.len > 0 ? secrets.data : "");
	relmq__buf_wipe(&secrets);
}

/* --- proxies ---------------------------------------------------------------------------------- */

/* In the order in which libcurl reads them for https://. The last is only for http://. */
static const char *const proxy_variables[] = { "https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY", "http_proxy" };
enum { PROXY_VARIABLES = sizeof(proxy_variables) / sizeof(proxy_variables[0]) };

/* The variable's value behind its scheme, or "". */
static const char *proxy_of(const char *variable)
{
	const char *url = getenv(variable);
	if (url == NULL)
		return "";

	const char *scheme_end = strstr(url, "://");
	return scheme_end != NULL ? scheme_end + strlen("://") : url;
}

/* A proxy's error page may quote the request. */
static void note_proxy_logins(void)
{
	for (size_t i = 0; i < PROXY_VARIABLES; i++) {
		const char *proxy = proxy_of(proxy_variables[i]), *end = strrchr(proxy, '@');
		char *login = end != NULL ? curl_easy_unescape(NULL, proxy, (int) (end - proxy), NULL) : NULL;
		relmq__buf line = { 0 };
		if (login == NULL)
			continue;

		relmq__buf_adds(&line, "Proxy-Authorization: Basic ");
		relmq__base64_add(&line, login, strlen(login));
		if (!line.failed)
			relmq__http_note_headers(proxy_variables[i], &(struct curl_slist){ line.data, NULL });
		relmq__buf_wipe(&line);
		curl_free(login);
	}
}

const char *relmq__http_proxy(char out[RELMQ__HTTP_SERVER_SIZE])
{
	const char *proxy = "";
	for (size_t i = 0; i + 1 < PROXY_VARIABLES && proxy[0] == '\0'; i++)
		proxy = proxy_of(proxy_variables[i]);
	const char *login_end = strrchr(proxy, '@'), *host = login_end != NULL ? login_end + 1 : proxy;
	(void) snprintf(out, RELMQ__HTTP_SERVER_SIZE, "%.*s", (int) strcspn(host, "/"), host);
	return out;
}

long relmq__http_proxy_refusal(CURL *easy)
{
	long status = 0;
	(void) curl_easy_getinfo(easy, CURLINFO_HTTP_CONNECTCODE, &status);
	return status >= 300 ? status : 0;
}

const char *relmq__http_failure(CURL *easy, CURLcode result, char out[RELMQ__HTTP_FAILURE_SIZE])
{
	char proxy[RELMQ__HTTP_SERVER_SIZE];
	long status = relmq__http_proxy_refusal(easy);
	if (status != 0)
		(void) relmq__fit_text(out, RELMQ__HTTP_FAILURE_SIZE,
		    "HTTP %ld from the proxy %s, which refuses CONNECT", status, relmq__http_proxy(proxy));
	else
		(void) snprintf(out, RELMQ__HTTP_FAILURE_SIZE, "%s", curl_easy_strerror(result));
	return out;
}

/* --- handles ---------------------------------------------------------------------------------- */

bool relmq__http_set_text(CURL *easy, CURLoption option, const char *text)
{
	return curl_easy_setopt(easy, option, text != NULL && text[0] != '\0' ? text : NULL) == CURLE_OK;
}

/* With ca_file only those authorities are trusted; by default libcurl would add the system's folder. */
static bool set_tls(CURL *easy, const relmq__tls_settings *t)
{
	bool own = t->ca_file[0] != '\0';
#if LIBCURL_VERSION_NUM >= 0x075700
	(void) RELMQ__HTTP_SET(easy, CA_CACHE_TIMEOUT, 0L); /* each new connection reads the authorities again */
#endif

	return RELMQ__HTTP_SET(easy, SSLVERSION,
	           (long) (t->min_version == RELMQ__TLS_1_3 ? CURL_SSLVERSION_TLSv1_3 : CURL_SSLVERSION_TLSv1_2)) &&
	    RELMQ__HTTP_SET(easy, SSL_VERIFYPEER, (long) t->verify) &&
	    RELMQ__HTTP_SET(easy, SSL_VERIFYHOST, t->verify && !t->any_name ? 2L : 0L) &&
	    relmq__http_set_text(easy, CURLOPT_CAINFO, own ? t->ca_file : relmq__tls_system_file()) &&
	    relmq__http_set_text(easy, CURLOPT_CAPATH, own ? NULL : relmq__tls_system_folder()) &&
	    relmq__http_set_text(easy, CURLOPT_SSLCERT, t->cert_file) &&
	    relmq__http_set_text(easy, CURLOPT_SSLKEY, t->key_file);
}

/* Parsing the system's CA file costs more than the handshake. libcurl caches no CA certificates while a CA folder is
 * set, so the folder is unset: it has the same certificates as the file, unless SSL_CERT_DIR names another. */
void relmq__http_keep_authorities(CURL *easy, const relmq__tls_settings *tls, long seconds)
{
#if LIBCURL_VERSION_NUM >= 0x075700
	if (RELMQ__HTTP_SET(easy, CA_CACHE_TIMEOUT, seconds) && tls->ca_file[0] == '\0' &&
	    relmq__tls_system_file() != NULL && getenv("SSL_CERT_DIR") == NULL)
		(void) relmq__http_set_text(easy, CURLOPT_CAPATH, NULL);
#else
	(void) easy;
	(void) tls;
	(void) seconds;
#endif
}

/* A redirect could send a password or a token to another server, or to an address without TLS. */
CURL *relmq__http_new(const relmq__tls_settings *tls)
{
	static pthread_once_t noted = PTHREAD_ONCE_INIT;
	CURL *easy = curl_easy_init();
	(void) pthread_once(&noted, note_proxy_logins);

	if (easy != NULL && RELMQ__HTTP_SET(easy, NOSIGNAL, 1L) && RELMQ__HTTP_SET(easy, FOLLOWLOCATION, 0L) &&
	    RELMQ__HTTP_SET(easy, USERAGENT, "relmq/" RELMQ_VERSION) && (tls == NULL || set_tls(easy, tls)))
		return easy;

	curl_easy_cleanup(easy);
	return NULL;
}

/* libcurl has the host in its usual spelling, with brackets around an address of IPv6. A name below localhost counts
 * too, because no proxy could reach it. */
bool relmq__http_is_on_loopback(const char *url)
{
	char *host = NULL;
	CURLU *parts = curl_url();
	bool has_host = parts != NULL && curl_url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK &&
	    curl_url_get(parts, CURLUPART_HOST, &host, 0) == CURLUE_OK;

	bool is_local = false;
	if (has_host) {
		const char *dot = strrchr(host, '.');
		host[strcspn(host, "]")] = '\0';
		is_local = relmq__host_is_loopback(host + strspn(host, "[")) ||
		    (dot != NULL && strcasecmp(dot, ".localhost") == 0);
	}

	curl_free(host);
	curl_url_cleanup(parts);
	return is_local;
}

bool relmq__http_set_url(CURL *easy, const char *url)
{
	return RELMQ__HTTP_SET(easy, URL, url) &&
	    relmq__http_set_text(easy, CURLOPT_NOPROXY, relmq__http_is_on_loopback(url) ? "*" : NULL);
}

bool relmq__http_server(const char *url, char out[RELMQ__HTTP_SERVER_SIZE])
{
	char *scheme = NULL, *host = NULL, *port = NULL;
	CURLU *parts = curl_url();
	bool ok = parts != NULL && curl_url_set(parts, CURLUPART_URL, url, 0) == CURLUE_OK &&
	    curl_url_get(parts, CURLUPART_SCHEME, &scheme, 0) == CURLUE_OK &&
	    curl_url_get(parts, CURLUPART_HOST, &host, 0) == CURLUE_OK &&
	    curl_url_get(parts, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT) == CURLUE_OK;

	if (ok)
		(void) snprintf(out, RELMQ__HTTP_SERVER_SIZE, "%s://%s:%s", scheme, host, port);

	curl_free(scheme);
	curl_free(host);
	curl_free(port);
	curl_url_cleanup(parts);
	return ok;
}

/* Large answers over HTTP/2 stalled with libcurl 7.88. The version that fixed this is not known, so the bound leaves a
 * margin. */
bool relmq__http2_is_sound(void)
{
	return curl_version_info(CURLVERSION_NOW)->version_num >= 0x080500;
}

/* --- Retry-After ------------------------------------------------------------------------------ */

/* An HTTP date, or one of RFC 3339. -1: neither. */
static time_t read_date(const char *value)
{
	relmq__instant t;
	size_t len = strcspn(value, ",\r\n"); /* the header may stand twice in one line */
	while (len > 0 && value[len - 1] == ' ')
		len--;

	if (relmq__instant_read(&t, value, len) && t.has_zone)
		return (time_t) (t.us / 1'000'000);
	return curl_getdate(value, NULL); /* knows all forms of HTTP */
}

/* Beyond the standard, services send a fraction, the unit, the header twice in one line, or seconds since 1970. */
int64_t relmq__http_retry_after_ms(const char *value)
{
	enum : int64_t { WAIT_MAX_S = 30 * 86400, YEAR_2001_S = 1'000'000'000, SECONDS_DIGITS = 12 };
	relmq__decimal number;

	value += strspn(value, " \t");
	const char *end = value + relmq__decimal_take(&number, value, strlen(value));
	const char *unit = end + strspn(end, " \t");
	bool is_number = end > value && (strchr(",;\r\n", unit[*unit == 's']) != NULL || strncmp(unit, "sec", 3) == 0);

	int64_t ms = 0;
	if (!is_number) {
		ms = (read_date(value) - time(NULL)) * 1000;
	} else if (!number.negative) {
		long digits = relmq__min(relmq__decimal_whole_digits(&number), SECONDS_DIGITS) + 3;
		for (long i = 0; i < digits; i++)
			ms = ms * 10 + (relmq__decimal_digit(&number, i) - '0');
		if (ms >= YEAR_2001_S * 1000)
			ms -= time(NULL) * 1000;
	}
	return relmq__min(relmq__max(ms, 0), WAIT_MAX_S * 1000);
}

static size_t on_header(const char *line, size_t size, size_t n, void *wait_ms)
{
	static const char name[] = "Retry-After:";
	char text[128] = "";
	memcpy(text, line, size * n < sizeof(text) ? size * n : sizeof(text) - 1);
	if (strncasecmp(text, name, strlen(name)) == 0)
		*(int64_t *) wait_ms = relmq__http_retry_after_ms(text + strlen(name));
	return size * n;
}

bool relmq__http_watch_retry_after(CURL *easy, int64_t *wait_ms)
{
	return RELMQ__HTTP_SET(easy, HEADERFUNCTION, on_header) && RELMQ__HTTP_SET(easy, HEADERDATA, wait_ms);
}
