/* admin/show/serve/access.c - opens the listening socket, and checks the host, password, origin and token of a
 * request. */
#include "admin/show/serve/access.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "base/base64.h"
#include "base/error.h"
#include "base/hash.h"
#include "base/host.h"
#include "settings/renewed.h"

typedef struct address {
	char host[64], port[8];
} address;

/* An IPv4 address on an IPv6 socket is written as IPv4. */
static address as_text(const void *socket_address, socklen_t len)
{
	static const char mapped[] = "::ffff:";
	const size_t skip = sizeof(mapped) - 1;
	address a = { "", "" };

	(void) getnameinfo(
	    socket_address, len, a.host, sizeof(a.host), a.port, sizeof(a.port), NI_NUMERICHOST | NI_NUMERICSERV);
	if (strncmp(a.host, mapped, skip) == 0 && strchr(a.host, '.') != NULL)
		memmove(a.host, a.host + skip, sizeof(a.host) - skip);
	return a;
}

static address own_address(int fd)
{
	struct sockaddr_storage own = { 0 };
	socklen_t len = sizeof(own);
	(void) getsockname(fd, (struct sockaddr *) &own, &len);
	return as_text(&own, len);
}

static void join(address a, char where[RELMQ__ADDRESS_SIZE])
{
	(void) snprintf(where, RELMQ__ADDRESS_SIZE, strchr(a.host, ':') != NULL ? "[%s]:%s" : "%s:%s", a.host, a.port);
}

bool relmq__access_has_password(const relmq__serve_settings *s)
{
	return s->password != NULL && s->password[0] != '\0';
}

static bool is_loopback(address a)
{
	return relmq__host_is_loopback(a.host);
}

bool relmq__access_is_loopback(int fd)
{
	return is_loopback(own_address(fd));
}

/* Refuses actions, and an address beyond loopback, without a password. `at` is NULL for a name that was not
 * resolved. */
static relmq_code check_address(const relmq__serve_settings *s, const struct addrinfo *at, relmq__error *err)
{
	if (s->actions && !relmq__access_has_password(s))
		return relmq__fail(err, RELMQ_ECONFIG, 0,
		    "serve.actions needs a password, on loopback too: set serve.password_file or RELMQ_SERVE_PASSWORD");
	if (at == NULL || is_loopback(as_text(at->ai_addr, at->ai_addrlen)) || relmq__access_has_password(s))
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ECONFIG, 0,
	    "serve.host %s is beyond loopback: set serve.password_file or RELMQ_SERVE_PASSWORD", s->host);
}

relmq_code relmq__access_check(const relmq__settings *s, relmq__error *err)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST };
	struct addrinfo *found = NULL;
	if (getaddrinfo(s->serve.host, NULL, &hints, &found) != 0)
		return check_address(&s->serve, NULL, err);
	relmq_code code = check_address(&s->serve, found, err);
	freeaddrinfo(found);
	return code;
}

/* Returns 0, or the errno of the call that has failed. */
static int bind_and_listen(int fd, const struct addrinfo *at)
{
	int on = 1;
	if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0)
		return errno;
	if (bind(fd, at->ai_addr, at->ai_addrlen) != 0)
		return errno;
	if (listen(fd, SOMAXCONN) != 0)
		return errno;
	return 0;
}

static relmq_code listen_at(const struct addrinfo *at, int *fd, char *where, relmq__error *err)
{
	join(as_text(at->ai_addr, at->ai_addrlen), where);

	*fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	int error = *fd >= 0 ? bind_and_listen(*fd, at) : errno;
	if (error == 0) {
		join(own_address(*fd), where);
		return RELMQ_OK;
	}

	if (*fd >= 0)
		(void) close(*fd);
	return relmq__fail(err, RELMQ_EINTERNAL, 0, "cannot listen on %s: %s; check serve.host and serve.port", where,
	    strerror(error));
}

relmq_code relmq__access_listen(
    const relmq__serve_settings *s, int *fd, char where[RELMQ__ADDRESS_SIZE], relmq__error *err)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV };
	struct addrinfo *found = NULL;
	char port[24];
	(void) snprintf(port, sizeof(port), "%lld", (long long) s->port);

	int error = getaddrinfo(s->host, port, &hints, &found);
	if (error != 0)
		return relmq__fail(err, RELMQ_ECONFIG, 0, "serve.host %s: %s", s->host, gai_strerror(error));

	relmq_code code = check_address(s, found, err);
	if (code == RELMQ_OK)
		code = listen_at(found, fd, where, err);
	freeaddrinfo(found);
	return code;
}

static bool name_of(const char *text, char name[RELMQ__HOST_SIZE])
{
	int64_t port = 0;
	return text != NULL && relmq__host_parse(text, name, &port) == NULL;
}

bool relmq__access_host_is_local(int fd, const char *header)
{
	char name[RELMQ__HOST_SIZE];
	if (!name_of(header, name))
		return false;

	address own = own_address(fd);
	const char *const local[] = { "localhost", "127.0.0.1", "::1", own.host };
	for (size_t i = 0; i < sizeof(local) / sizeof(local[0]); i++)
		if (strcasecmp(name, local[i]) == 0)
			return true;
	return false;
}

bool relmq__access_host(const relmq__serve_settings *s, int fd, const char *header)
{
	char name[RELMQ__HOST_SIZE];
	char allowed[RELMQ__HOST_SIZE];
	if (!name_of(header, name))
		return false;
	if (relmq__access_host_is_local(fd, header) || strcasecmp(name, s->host) == 0)
		return true;

	for (size_t i = 0; i < s->name_count; i++)
		if (name_of(s->names[i], allowed) && strcasecmp(name, allowed) == 0)
			return true;
	return false;
}

/* Compares digests, so that the time taken reveals neither a matching prefix nor the length. Frees `secret`. */
static bool matches_taken(relmq__part sent, char *secret)
{
	unsigned char of_sent[RELMQ__DIGEST_SIZE];
	unsigned char of_secret[RELMQ__DIGEST_SIZE];
	bool right = secret != NULL && relmq__digest(of_sent, &sent, 1) &&
	    relmq__digest(of_secret, &(relmq__part){ secret, strlen(secret) }, 1) &&
	    CRYPTO_memcmp(of_sent, of_secret, sizeof(of_sent)) == 0;
	relmq__secret_free(secret);
	return right;
}

const char *relmq__access_login(const char *header, const char *scheme)
{
	size_t len = strlen(scheme);
	return header != NULL && strncasecmp(header, scheme, len) == 0 ? header + len : NULL;
}

bool relmq__access_password(const relmq__serve_settings *s, const char *header, char user[RELMQ__USER_SIZE])
{
	const char *encoded = relmq__access_login(header, "Basic ");
	if (!relmq__access_has_password(s) || encoded == NULL)
		return false;

	relmq__buf login = { 0 };
	const char *colon = NULL;
	if (relmq__base64_read(&login, encoded, strlen(encoded)) && login.len > 0)
		colon = memchr(login.data, ':', login.len);

	bool right = false;
	if (colon != NULL) {
		const relmq__part sent = { colon + 1, login.len - (size_t) (colon + 1 - login.data) };
		right = matches_taken(sent, relmq__serve_password_now(s));
	}
	if (right)
		(void) snprintf(user, RELMQ__USER_SIZE, "%.*s", (int) (colon - login.data), login.data);

	relmq__buf_free(&login);
	return right;
}

bool relmq__access_secret(const relmq__serve_settings *s, const char *header)
{
	const char *sent = relmq__access_login(header, "Bearer ");
	if (s->secret[0] == '\0' || sent == NULL)
		return false;

	return matches_taken((relmq__part){ sent, strlen(sent) }, relmq__serve_secret_now(s));
}

/* Browsers send Sec-Fetch-Site only over TLS and to loopback. Unlike in the Host header, the port counts here, because
 * another port is another program. A proxy that changes the Host header has its public name in serve.names. */
bool relmq__access_origin(const relmq__serve_settings *s, const char *site, const char *origin, const char *host)
{
	if (site != NULL)
		return strcmp(site, "same-origin") == 0;

	const char *name = origin != NULL ? strstr(origin, "://") : NULL;
	if (name == NULL)
		return false;

	name += strlen("://");
	for (size_t i = 0; i < s->name_count; i++)
		if (strcasecmp(name, s->names[i]) == 0)
			return true;
	return host != NULL && strcasecmp(name, host) == 0;
}

/* False: `text` is no address. Some proxies write an address with its port, which each connection changes. */
static bool write_source(const char *text, char source[RELMQ__SOURCE_SIZE])
{
	char host[RELMQ__HOST_SIZE];
	struct in_addr four;
	struct in6_addr six;
	if (inet_pton(AF_INET6, text, &six) != 1 && name_of(text, host))
		text = host;

	if (inet_pton(AF_INET, text, &four) == 1)
		return inet_ntop(AF_INET, &four, source, RELMQ__SOURCE_SIZE) != NULL;
	if (inet_pton(AF_INET6, text, &six) != 1)
		return false;

	if (!IN6_IS_ADDR_V4MAPPED(&six) && !IN6_IS_ADDR_LOOPBACK(&six))
		memset(&six.s6_addr[8], 0, 8);
	return inet_ntop(AF_INET6, &six, source, RELMQ__SOURCE_SIZE) != NULL;
}

void relmq__access_source(int fd, const char *forwarded_for, char source[RELMQ__SOURCE_SIZE])
{
	struct sockaddr_storage peer = { 0 };
	socklen_t len = sizeof(peer);
	(void) getpeername(fd, (struct sockaddr *) &peer, &len);
	const address a = as_text(&peer, len);

	if (forwarded_for != NULL && is_loopback(a)) {
		const char *comma = strrchr(forwarded_for, ','); /* the client may have forged earlier entries */
		const char *client = comma != NULL ? comma + 1 : forwarded_for;
		if (write_source(client + strspn(client, " "), source))
			return;
	}

	if (!write_source(a.host, source))
		(void) snprintf(source, RELMQ__SOURCE_SIZE, "%s", a.host);
}

/* The signature includes the passwords of the database and the broker, so a leaked token is of no use for guessing the
 * page's password offline. */
relmq__token relmq__access_sign(const relmq__settings *s, const char *user, const char *text)
{
	char *password = relmq__serve_password_now(&s->serve);
	const char *const texts[] = { user, text, password, s->mysql.password, s->rabbitmq.password,
		s->mysql.database };
	relmq__part parts[sizeof(texts) / sizeof(texts[0])];
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		parts[i] = (relmq__part){ texts[i], texts[i] != NULL ? strlen(texts[i]) : 0 };

	relmq__token token = { "" };
	unsigned char digest[RELMQ__DIGEST_SIZE];
	if (password != NULL && relmq__digest(digest, parts, sizeof(parts) / sizeof(parts[0])))
		for (size_t i = 0; i < sizeof(token.text) / 2; i++)
			(void) snprintf(token.text + 2 * i, 3, "%02x", digest[i]);

	relmq__secret_free(password);
	return token;
}

bool relmq__access_signed(const relmq__settings *s, const char *user, const char *text, const char *token)
{
	const relmq__token right = relmq__access_sign(s, user, text);
	return token != NULL && right.text[0] != '\0' && strlen(token) == sizeof(right.text) - 1 &&
	    CRYPTO_memcmp(token, right.text, sizeof(right.text)) == 0;
}
