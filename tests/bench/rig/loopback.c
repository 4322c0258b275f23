/* loopback.c - see loopback.h. */
#include "loopback.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>

#include "basics.h"

static struct sockaddr_in address(int64_t port)
{
	return (struct sockaddr_in){
		.sin_family = AF_INET, .sin_port = htons((uint16_t) port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)
	};
}

static int must(int result, const char *call)
{
	if (result < 0)
		bench_die("%s on loopback: %s", call, strerror(errno));
	return result;
}

static int without_nagle(int fd)
{
	int on = 1;
	(void) setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	return fd;
}

int bench_listen(void)
{
	struct sockaddr_in any = address(0);
	int fd = must(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), "socket");
	(void) must(bind(fd, (struct sockaddr *) &any, sizeof(any)), "bind");
	(void) must(listen(fd, SOMAXCONN), "listen");
	return fd;
}

int64_t bench_port(int listener)
{
	struct sockaddr_in at = { 0 };
	socklen_t len = sizeof(at);
	(void) must(getsockname(listener, (struct sockaddr *) &at, &len), "getsockname");
	return ntohs(at.sin_port);
}

int bench_accept(int listener)
{
	return without_nagle(must(accept4(listener, NULL, NULL, SOCK_CLOEXEC), "accept"));
}

int bench_dial(int64_t port)
{
	struct sockaddr_in to = address(port);
	int fd = must(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), "socket");
	(void) must(connect(fd, (struct sockaddr *) &to, sizeof(to)), "connect");
	return without_nagle(fd);
}
