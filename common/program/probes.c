/* program/probes.c - answers /live and /ready with minimal HTTP, on plain sockets that never block, so that every
 * daemon can answer and no client can delay the watchdog. An answer tells no secret, so neither a password nor the Host
 * header is checked. */
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/log.h"
#include "program/service.h"
#include "program/usage.h"

enum { CLIENTS = 32 }; /* a further client replaces the oldest, so silent clients need no time-out */

typedef struct client {
	bool open;
	int fd;
	char start[32]; /* of the request */
	size_t len;
	int line_ends; /* in a row; two end the request */
} client;

static int listener = -1;
static bool cannot_accept;
static client clients[CLIENTS];
static size_t oldest;

static int listen_at(const struct addrinfo *at)
{
	int on = 1;
	listener = socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
	if (listener < 0)
		return errno;

	if (setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on)) != 0)
		return errno;
	if (bind(listener, at->ai_addr, at->ai_addrlen) != 0)
		return errno;
	return listen(listener, SOMAXCONN) == 0 ? 0 : errno;
}

int relmq__probes_listen(const relmq__probes_settings *s)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICSERV };
	struct addrinfo *found = NULL;
	char port[24];

	(void) snprintf(port, sizeof(port), "%lld", (long long) s->port);
	int error = getaddrinfo(s->host, port, &hints, &found);
	if (error != 0) {
		LOG_ERROR("probes", "probes.host %s: %s", s->host, gai_strerror(error));
		return RELMQ__EXIT_USAGE;
	}

	error = listen_at(found);
	freeaddrinfo(found);
	if (error != 0)
		LOG_ERROR("probes", "cannot listen on %s, port %s: %s; check probes.host and probes.port", s->host,
		    port, strerror(error));
	return error == 0 ? RELMQ__EXIT_OK : RELMQ__EXIT_FAILED;
}

static void drop(client *c)
{
	if (c->open)
		(void) close(c->fd);
	*c = (client){ 0 };
}

static void accept_client(void)
{
	int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
	cannot_accept = fd < 0;
	if (fd < 0)
		return;
	drop(&clients[oldest]);
	clients[oldest] = (client){ .open = true, .fd = fd };
	oldest = (oldest + 1) % CLIENTS;
}

/* Does the request ask for `path`? Any method counts, because load balancers use different ones. */
static bool asks_for(const client *c, const char *path)
{
	const char *space = strchr(c->start, ' ');
	size_t len = strlen(path);
	return space != NULL && strcspn(space + 1, " ?\r\n") == len && strncmp(space + 1, path, len) == 0;
}

static void answer(const client *c, bool live, bool ready)
{
	const char *status = "404 Not Found";
	if (asks_for(c, "/live") || asks_for(c, "/ready")) {
		bool is_well = asks_for(c, "/live") ? live : ready;
		status = is_well ? "200 OK" : "503 Service Unavailable";
	}

	char text[128];
	int len = snprintf(text, sizeof(text), "HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", status);
	(void) send(c->fd, text, (size_t) len, MSG_NOSIGNAL);
}

/* Reads the request to its end: a close with unread bytes resets the connection, and the answer may be lost. */
static void serve(client *c, bool live, bool ready)
{
	char bytes[4096];
	ssize_t got = recv(c->fd, bytes, sizeof(bytes), 0);

	for (ssize_t i = 0; i < got && c->line_ends < 2; i++) {
		if (c->len < sizeof(c->start) - 1)
			c->start[c->len++] = bytes[i];
		if (bytes[i] != '\r')
			c->line_ends = bytes[i] == '\n' ? c->line_ends + 1 : 0;
	}

	if (c->line_ends == 2)
		answer(c, live, ready);
	if (c->line_ends == 2 || got == 0 || (got < 0 && errno != EAGAIN))
		drop(c);
}

void relmq__probes_wait(int wake_fd, int ms, bool live, bool ready)
{
	enum { LISTENER = CLIENTS, WAKE, FDS };
	struct pollfd fds[FDS];

	for (size_t i = 0; i < CLIENTS; i++)
		fds[i] = (struct pollfd){ .fd = clients[i].open ? clients[i].fd : -1, .events = POLLIN };
	/* After a failed accept(), as without a free descriptor, the listener stays readable. Leaving it out of one
	 * poll() avoids a busy loop. */
	fds[LISTENER] = (struct pollfd){ .fd = cannot_accept ? -1 : listener, .events = POLLIN };
	fds[WAKE] = (struct pollfd){ .fd = wake_fd, .events = POLLIN };

	cannot_accept = false;
	if (poll(fds, FDS, ms) <= 0)
		return;

	for (size_t i = 0; i < CLIENTS; i++)
		if (fds[i].revents != 0)
			serve(&clients[i], live, ready);
	if (fds[LISTENER].revents != 0)
		accept_client();
}
