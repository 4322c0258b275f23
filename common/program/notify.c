/* program/notify.c - see notify.h. */
#include "program/notify.h"

#include <errno.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

/* 0: the variable is no positive number. */
static int64_t number_in(const char *variable, int64_t if_unset)
{
	const char *text = getenv(variable);
	if (text == NULL)
		return if_unset;
	char *end;
	int64_t number = strtoll(text, &end, 10);
	return *end == '\0' && number > 0 ? number : 0;
}

/* An @ stands for the NUL that begins an abstract name. */
static void set_address(relmq__notify *n, const char *name)
{
	size_t len = strlen(name);
	if ((name[0] != '/' && name[0] != '@') || len >= sizeof(n->address.sun_path))
		return;
	n->address.sun_family = AF_UNIX;
	memcpy(n->address.sun_path, name, len + 1);
	if (name[0] == '@')
		n->address.sun_path[0] = '\0';
	n->address_len = (socklen_t) (offsetof(struct sockaddr_un, sun_path) + len);
}

bool relmq__notify_open(relmq__notify *n)
{
	static const struct timeval bound = { .tv_sec = 1 };
	const char *name = getenv("NOTIFY_SOCKET");
	bool named = name != NULL && name[0] != '\0';
	*n = (relmq__notify){ .fd = -1 };
	if (named) {
		set_address(n, name);
		n->fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	}
	if (n->fd >= 0)
		(void) setsockopt(n->fd, SOL_SOCKET, SO_SNDTIMEO, &bound, sizeof(bound));
	if (number_in("WATCHDOG_PID", getpid()) == getpid())
		n->watchdog_ms = number_in("WATCHDOG_USEC", 0) / 1000;
	(void) unsetenv("NOTIFY_SOCKET");
	(void) unsetenv("WATCHDOG_USEC");
	(void) unsetenv("WATCHDOG_PID");
	return named;
}

int relmq__notify_send(const relmq__notify *n, const char *text)
{
	if (n->address_len == 0 || n->fd < 0)
		return EAFNOSUPPORT;
	const struct sockaddr *to = (const struct sockaddr *) &n->address;
	return sendto(n->fd, text, strlen(text), MSG_NOSIGNAL, to, n->address_len) < 0 ? errno : 0;
}
