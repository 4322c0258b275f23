/* support/fakes/testgate.c - the proxy: one thread and poll(). */
#include "support/fakes/testgate.h"

#include <arpa/inet.h>
#include <criterion/criterion.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

enum { PAIRS = 16, TICK_MS = 20, SLOW_BYTES_A_MS = 3000, LONG_ANSWER = 8000 };

/* fds[0] is the listener. Each client has two more: its own socket, and the socket to the server. */
typedef struct gate_state {
	struct pollfd fds[1 + 2 * PAIRS];
	bool fresh[PAIRS];       /* the server has not said anything yet */
	bool has_claimed[PAIRS]; /* the session has written a message's row, as a reporter never does */
	bool is_doomed[PAIRS];   /* its next answer is lost */
	bool answered[PAIRS];    /* the server spoke last */
} gate_state;

static struct sockaddr_in loopback(int64_t port)
{
	struct sockaddr_in at = { .sin_family = AF_INET, .sin_port = htons((uint16_t) port) };
	at.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
	return at;
}

static void hang_up(gate_state *s, int pair)
{
	for (int i = 1 + 2 * pair; i <= 2 + 2 * pair; i++) {
		if (s->fds[i].fd >= 0)
			(void) close(s->fds[i].fd);
		s->fds[i].fd = -1;
	}
}

static void admit(gate *g, gate_state *s)
{
	/* A program that starts later must not inherit the socket. */
	int caller = accept4(g->listener, NULL, NULL, SOCK_CLOEXEC);
	struct sockaddr_in at = loopback(g->server);
	int pair = 0;
	while (pair < PAIRS && s->fds[1 + 2 * pair].fd >= 0)
		pair++;
	int server = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	if (caller < 0 || pair == PAIRS || !atomic_load(&g->open) ||
	    connect(server, (struct sockaddr *) &at, sizeof(at)) != 0) {
		atomic_fetch_add(&g->refused, 1);
		(void) close(caller);
		(void) close(server);
		return;
	}

	/* As in any real proxy. Otherwise each answer to statements that were sent together waits 40 ms for an ACK. */
	const int on = 1;
	(void) setsockopt(caller, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
	(void) setsockopt(server, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));

	atomic_fetch_add(&g->callers, 1);
	s->fresh[pair] = true;
	s->has_claimed[pair] = s->is_doomed[pair] = false;
	s->fds[1 + 2 * pair].fd = caller;
	s->fds[2 + 2 * pair].fd = server;
}

static bool send_all(int to, const char *bytes, size_t n)
{
	for (ssize_t m; n > 0; bytes += m, n -= (size_t) m)
		if ((m = send(to, bytes, n, MSG_NOSIGNAL)) <= 0)
			return false;
	return true;
}

static void make_old(char *bytes, size_t n)
{
	static const char word[] = "JSON_TABLE";
	for (char *at = bytes; (at = memmem(at, (size_t) (bytes + n - at), word, 10)) != NULL; at += 10)
		at[6] = 'U';
}

static void spoil_option(char *bytes, size_t n, int fault)
{
	enum { COMMAND = 4, OPTION = 5, UNKNOWN = 0x1d, OFF = 1 };
	if (n != 7 || memcmp(bytes, "\x03\0\0\0\x1b", 5) != 0)
		return;
	if (fault == GATE_NO_OPTION)
		bytes[COMMAND] = UNKNOWN;
	if (fault == GATE_ONE_BY_ONE)
		bytes[OPTION] = OFF;
}

/* A packet begins with three bytes of length, and its number. */
static bool has_second_request(const unsigned char *bytes, size_t n)
{
	enum { HEAD = 4 };
	return n > HEAD && HEAD + (size_t) (bytes[0] | bytes[1] << 8 | bytes[2] << 16) < n;
}

static bool pass_request(gate *g, gate_state *s, int i)
{
	int from = s->fds[1 + 2 * i].fd, to = s->fds[2 + 2 * i].fd;
	char bytes[65536];
	ssize_t n = recv(from, bytes, sizeof(bytes), MSG_DONTWAIT);
	size_t room = sizeof(g->heard) - g->heard_len;
	if (n <= 0)
		return false;
	if (atomic_load(&g->fault) == GATE_NO_AHEAD && has_second_request((unsigned char *) bytes, (size_t) n))
		return false;
	atomic_fetch_add(&g->trips, s->answered[i]);
	s->answered[i] = false;
	spoil_option(bytes, (size_t) n, atomic_load(&g->fault));
	size_t kept = (size_t) n < room ? (size_t) n : room;
	memcpy(g->heard + g->heard_len, bytes, kept);
	g->heard_len += kept;
	int cuts = GATE_CUT_COMMIT;
	s->has_claimed[i] |= memmem(bytes, (size_t) n, "INTO message_", strlen("INTO message_")) != NULL;
	if (s->has_claimed[i] && memmem(bytes, (size_t) n, "COMMIT", strlen("COMMIT")) != NULL)
		s->is_doomed[i] |= atomic_compare_exchange_strong(&g->fault, &cuts, GATE_FAIR);
	if (atomic_load(&g->fault) == GATE_OLD)
		make_old(bytes, (size_t) n);
	if (atomic_load(&g->fault) == GATE_SLOW) {
		int buffer = sizeof(bytes) * 2; /* a slow network buffers little */
		(void) setsockopt(from, SOL_SOCKET, SO_RCVBUF, &buffer, sizeof(buffer));
		(void) poll(NULL, 0, (int) (n / SLOW_BYTES_A_MS));
	}
	return atomic_load(&g->fault) == GATE_DEAF || send_all(to, bytes, (size_t) n);
}

/* A greeting holds four bytes of length and number, the protocol version, the server version as a string, the thread
 * id, half a scramble, a zero, and then the capabilities. */
static void strip_tls(char *bytes, size_t n)
{
	enum { HEAD = 5, BEHIND_VERSION = 1 + 4 + 8 + 1, TLS_BIT = 0x08 };
	size_t at = HEAD + strnlen(bytes + HEAD, n - HEAD) + BEHIND_VERSION + 1;
	if (at < n)
		bytes[at] = (char) (bytes[at] & ~TLS_BIT);
}

static bool pass_answer(gate *g, int from, int to, bool *fresh)
{
	char bytes[65536];
	ssize_t n = recv(from, bytes, sizeof(bytes), MSG_DONTWAIT);
	int cut = GATE_CUT;
	if (n <= 0 || atomic_compare_exchange_strong(&g->fault, &cut, GATE_FAIR))
		return false;
	int fault = atomic_load(&g->fault); /* with TLS there would be nothing to read or change */
	if (*fresh && fault >= GATE_STRIP_TLS)
		strip_tls(bytes, (size_t) n);
	*fresh = false;
	bool halves = fault == GATE_HALF && n >= LONG_ANSWER;
	return send_all(to, bytes, (size_t) (halves ? n / 2 : n)) && !halves;
}

static void serve(gate *g, gate_state *s, int i)
{
	struct pollfd *pair = &s->fds[1 + 2 * i];
	bool ok = atomic_load(&g->open);
	if (ok && pair[0].fd >= 0 && pair[0].revents != 0)
		ok = pass_request(g, s, i);
	if (ok && pair[1].fd >= 0 && pair[1].revents != 0) {
		s->answered[i] = true;
		ok = !s->is_doomed[i] && pass_answer(g, pair[1].fd, pair[0].fd, &s->fresh[i]);
	}
	if (!ok)
		hang_up(s, i);
}

static int count_inside(const gate_state *s)
{
	int n = 0;
	for (int i = 0; i < PAIRS; i++)
		n += s->fds[1 + 2 * i].fd >= 0;
	return n;
}

static void *gate_main(void *arg)
{
	gate *g = arg;
	gate_state s = { 0 };
	for (int i = 0; i <= 2 * PAIRS; i++)
		s.fds[i] = (struct pollfd){ .fd = i == 0 ? g->listener : -1, .events = POLLIN };
	while (!atomic_load(&g->quit)) {
		bool silent = atomic_load(&g->open) && atomic_load(&g->fault) == GATE_SILENT;
		(void) poll(s.fds, silent ? 1 : 1 + 2 * PAIRS, TICK_MS);
		if ((s.fds[0].revents & POLLIN) != 0)
			admit(g, &s);
		for (int i = 0; i < PAIRS && !silent; i++)
			serve(g, &s, i);
		atomic_store(&g->inside, count_inside(&s));
	}
	for (int i = 0; i < PAIRS; i++)
		hang_up(&s, i);
	return NULL;
}

void gate_start(gate *g, int64_t server_port)
{
	struct sockaddr_in at = loopback(0);
	socklen_t size = sizeof(at);
	memset(g, 0, sizeof(*g));
	g->server = server_port;
	g->listener = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
	cr_assert_eq(bind(g->listener, (struct sockaddr *) &at, sizeof(at)), 0);
	cr_assert_eq(listen(g->listener, PAIRS), 0);
	cr_assert_eq(getsockname(g->listener, (struct sockaddr *) &at, &size), 0);
	g->port = ntohs(at.sin_port);
	cr_assert_eq(pthread_create(&g->thread, NULL, gate_main, g), 0);
}

void gate_set(gate *g, bool open)
{
	atomic_store(&g->open, open);
}

void gate_misbehave(gate *g, gate_fault fault)
{
	atomic_store(&g->fault, (int) fault);
}

bool gate_heard(gate *g, const char *text)
{
	return memmem(g->heard, g->heard_len, text, strlen(text)) != NULL;
}

void gate_stop(gate *g)
{
	atomic_store(&g->quit, true);
	(void) pthread_join(g->thread, NULL);
	(void) close(g->listener);
}
