/* admin/serve/access.c - opens the listening socket, and checks the Host header and the password of a request. */
#include "admin/serve/access.h"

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

static bool has_password(const relmq__serve_settings *s)
{
	return s->password != NULL && s->password[0] != '\0';
}

static relmq_code check_address(const relmq__serve_settings *s, const struct addrinfo *at, relmq_error *err)
{
	address a = as_text(at->ai_addr, at->ai_addrlen);
	if (strncmp(a.host, "127.", 4) == 0 || strcmp(a.host, "::1") == 0 || has_password(s))
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ECONFIG, 0, "serve.host %s is beyond loopback: set serve.password_file", s->host);
}

relmq_code relmq__access_check(const relmq__settings *s, relmq_error *err)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST };
	struct addrinfo *found = NULL;
	if (getaddrinfo(s->serve.host, NULL, &hints, &found) != 0)
		return RELMQ_OK;
	relmq_code code = check_address(&s->serve, found, err);
	freeaddrinfo(found);
	return code;
}

static relmq_code listen_at(const struct addrinfo *at, int *fd, char *where, relmq_error *err)
{
	join(as_text(at->ai_addr, at->ai_addrlen), where);
	int on = 1;
	*fd = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (*fd >= 0 && setsockopt(*fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) == 0 &&
	    bind(*fd, at->ai_addr, at->ai_addrlen) == 0 && listen(*fd, SOMAXCONN) == 0) {
		join(own_address(*fd), where);
		return RELMQ_OK;
	}
	int error = errno;
	if (*fd >= 0)
		(void) close(*fd);
	return relmq__fail(err, RELMQ_EINTERNAL, 0, "cannot listen on %s: %s; check serve.host and serve.port", where,
	    strerror(error));
}

relmq_code relmq__access_listen(
    const relmq__serve_settings *s, int *fd, char where[RELMQ__ADDRESS_SIZE], relmq_error *err)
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

bool relmq__access_host(const relmq__serve_settings *s, int fd, const char *header)
{
	char name[RELMQ__HOST_SIZE];
	char allowed[RELMQ__HOST_SIZE];
	if (!name_of(header, name))
		return false;
	address own = own_address(fd);
	const char *const always[] = { "localhost", "127.0.0.1", "::1", own.host, s->host };
	for (size_t i = 0; i < sizeof(always) / sizeof(always[0]); i++)
		if (strcasecmp(name, always[i]) == 0)
			return true;
	for (size_t i = 0; i < s->name_count; i++)
		if (name_of(s->names[i], allowed) && strcasecmp(name, allowed) == 0)
			return true;
	return false;
}

/* Compares digests, so that the time tells neither a matching prefix nor the length. */
static bool is_same_secret(relmq__part a, relmq__part b)
{
	unsigned char of_a[RELMQ__DIGEST_SIZE];
	unsigned char of_b[RELMQ__DIGEST_SIZE];
	return relmq__digest(of_a, &a, 1) && relmq__digest(of_b, &b, 1) && CRYPTO_memcmp(of_a, of_b, sizeof(of_a)) == 0;
}

bool relmq__access_password(const relmq__serve_settings *s, const char *header)
{
	static const char scheme[] = "Basic ";
	if (!has_password(s))
		return true;
	if (header == NULL || strncasecmp(header, scheme, strlen(scheme)) != 0)
		return false;
	const char *encoded = header + strlen(scheme);
	relmq__buf login = { 0 };
	const char *colon = NULL;
	if (relmq__base64_read(&login, encoded, strlen(encoded)) && login.len > 0)
		colon = memchr(login.data, ':', login.len);
	bool right = colon != NULL &&
	    is_same_secret((relmq__part){ colon + 1, login.len - (size_t) (colon + 1 - login.data) },
	        (relmq__part){ s->password, strlen(s->password) });
	relmq__buf_free(&login);
	return right;
}
