/* delay.c - see delay.h. One thread waits in ppoll(), whose time-out is the timer: for a dozen sockets that takes fewer
 * system calls than epoll with a timerfd. Bytes are held from the time at which the kernel got them, so a proxy that
 * wakes late adds nothing.
 *
 * The database answers several statements with one small packet each, and a wake-up for each would cost more than the
 * statement. So its socket is not read while a small piece of it waits. A read has the time of its newest packet: the
 * end of an answer is on time, and its beginning may be late. */
#include "delay.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "basics.h"
#include "loopback.h"

enum { ENDS_MAX = 512, READ_MAX = 1 << 17, SMALL = 1 << 12, QUEUED_MAX = 1 << 24, LOOK_US = 100000 };

typedef struct piece {
	struct piece *next;
	int64_t came_us;
	size_t len, sent; /* a length of 0 is the end of the stream */
	char data[];
} piece;

/* A socket, and what waits to be written to it. The two ends of a connection are neighbours, the client's first. */
typedef struct end {
	int fd;
	bool counted;  /* a client of the database */
	bool gathered; /* the database itself */
	bool answered; /* it was written to since it last sent something */
	bool ended;    /* nothing more comes from it */
	bool full;     /* it takes no more for now */
	piece *first, *last;
	size_t queued;
} end;

struct bench_delay {
	int listeners[BENCH_ROUTES];
	int64_t ports[BENCH_ROUTES];
	_Atomic int64_t one_way_us;
	int64_t cpu_us;
	pthread_t thread;
	atomic_bool stop;
	_Atomic int64_t round_trips, pieces, held_us;
	size_t count;
	end ends[ENDS_MAX];
	char buffer[READ_MAX];
};

static void add_end(bench_delay *d, end e)
{
	int on = 1;
	if (d->count == ENDS_MAX)
		bench_die("the proxy has more than %d connections", ENDS_MAX / 2);
	(void) setsockopt(e.fd, SOL_SOCKET, SO_TIMESTAMP, &on, sizeof(on));
	d->ends[d->count++] = e;
}

static void drop_first(end *e)
{
	piece *p = e->first;
	e->first = p->next;
	e->queued -= p->len;
	free(p);
}

/* Moves the last connection into the place of the one that is closed. */
static void close_connection(bench_delay *d, size_t client)
{
	d->count -= 2;
	for (size_t i = 0; i < 2; i++) {
		end *e = &d->ends[client + i];
		while (e->first != NULL)
			drop_first(e);
		(void) close(e->fd);
		*e = d->ends[d->count + i];
	}
}

static int64_t arrival_us(struct msghdr *m)
{
	struct timeval at;
	const struct cmsghdr *c = CMSG_FIRSTHDR(m);
	if (c == NULL || c->cmsg_type != SCM_TIMESTAMP)
		return bench_wall_us();
	memcpy(&at, CMSG_DATA(c), sizeof(at));
	return (int64_t) at.tv_sec * 1000000 + at.tv_usec;
}

static void take_in(bench_delay *d, end *from, end *to)
{
	_Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(struct timeval))] = { 0 };
	struct iovec room = { d->buffer, READ_MAX };
	struct msghdr m = { .msg_iov = &room, .msg_iovlen = 1, .msg_control = control };
	m.msg_controllen = sizeof(control);
	ssize_t n = recvmsg(from->fd, &m, MSG_DONTWAIT);
	if (n < 0 && (errno == EAGAIN || errno == EINTR))
		return;
	size_t len = n > 0 ? (size_t) n : 0;
	piece *p = malloc(sizeof(*p) + len);
	if (p == NULL)
		bench_die("out of memory");
	*p = (piece){ .came_us = arrival_us(&m), .len = len };
	memcpy(p->data, d->buffer, len);
	*(to->first == NULL ? &to->first : &to->last->next) = p;
	to->last = p;
	to->queued += len;
	d->round_trips += from->counted && from->answered && len > 0;
	from->answered = false;
	from->ended = len == 0;
}

/* Writes what is due. False: the connection is over. */
static bool pass_on(bench_delay *d, end *to, int64_t now_us)
{
	to->full = false;
	for (piece *p; (p = to->first) != NULL && p->came_us + d->one_way_us <= now_us; drop_first(to)) {
		ssize_t n = send(to->fd, p->data + p->sent, p->len - p->sent, MSG_DONTWAIT | MSG_NOSIGNAL);
		if (p->len == 0 || (n < 0 && errno != EAGAIN))
			return false;
		p->sent += n > 0 ? (size_t) n : 0;
		to->answered = true;
		to->full = p->sent < p->len;
		if (to->full)
			break;
		d->pieces++;
		d->held_us += now_us - p->came_us;
	}
	return true;
}

static bool may_read(const end *from, const end *to)
{
	bool small_piece_waits = to->first != NULL && to->last->len < SMALL;
	return !from->ended && to->queued < QUEUED_MAX && !(from->gathered && small_piece_waits);
}

/* Fills `fds` with the ends and then the listeners, and waits for one of them or for the next piece that is due. */
static void await_work(const bench_delay *d, struct pollfd *fds)
{
	int64_t now_us = bench_wall_us(), wait_us = LOOK_US;
	for (size_t i = 0; i < d->count; i++) {
		const end *e = &d->ends[i];
		int events = (may_read(e, &d->ends[i ^ 1]) ? POLLIN : 0) | (e->full ? POLLOUT : 0);
		fds[i] = (struct pollfd){ events != 0 ? e->fd : -1, (short) events, 0 };
		if (e->first != NULL && !e->full && e->first->came_us + d->one_way_us - now_us < wait_us)
			wait_us = e->first->came_us + d->one_way_us - now_us;
	}
	for (size_t i = 0; i < BENCH_ROUTES; i++)
		fds[d->count + i] = (struct pollfd){ d->listeners[i], POLLIN, 0 };
	struct timespec wait = { 0, wait_us > 0 ? wait_us * 1000 : 0 };
	(void) ppoll(fds, d->count + BENCH_ROUTES, &wait, NULL);
}

static void step(bench_delay *d)
{
	struct pollfd fds[ENDS_MAX + BENCH_ROUTES];
	size_t count = d->count;
	await_work(d, fds);
	for (size_t i = 0; i < count; i++)
		if ((fds[i].events & POLLIN) != 0 && (fds[i].revents & ~POLLOUT) != 0)
			take_in(d, &d->ends[i], &d->ends[i ^ 1]);
	int64_t now_us = bench_wall_us();
	for (size_t i = count; i > 0; i -= 2)
		if (!pass_on(d, &d->ends[i - 2], now_us) || !pass_on(d, &d->ends[i - 1], now_us))
			close_connection(d, i - 2);
	for (size_t i = 0; i < BENCH_ROUTES; i++) {
		if (fds[count + i].revents == 0)
			continue;
		add_end(d, (end){ .fd = bench_accept(d->listeners[i]), .counted = i == BENCH_TO_DATABASE });
		add_end(d, (end){ .fd = bench_dial(d->ports[i]), .gathered = i == BENCH_TO_DATABASE });
	}
}

static void *main_of_thread(void *arg)
{
	bench_delay *d = arg;
	/* A network does not wait for a free core. Without the right to this, the delay is longer, and is printed so. */
	(void) pthread_setschedparam(pthread_self(), SCHED_FIFO, &(struct sched_param){ .sched_priority = 1 });
	(void) prctl(PR_SET_TIMERSLACK, 1);
	while (!d->stop)
		step(d);
	while (d->count > 0)
		close_connection(d, 0);
	return NULL;
}

void bench_delay_change(bench_delay *d, int64_t round_trip_ms)
{
	d->one_way_us = round_trip_ms * 500;
}

bench_delay *bench_delay_open(const int64_t ports[BENCH_ROUTES], int64_t round_trip_ms)
{
	bench_delay *d = bench_alloc(1, sizeof(*d));
	bench_delay_change(d, round_trip_ms);
	for (int i = 0; i < BENCH_ROUTES; i++) {
		d->ports[i] = ports[i];
		d->listeners[i] = bench_listen();
	}
	if (pthread_create(&d->thread, NULL, main_of_thread, d) != 0)
		bench_die("the proxy has no thread");
	return d;
}

int64_t bench_delay_port(const bench_delay *d, bench_route route)
{
	return bench_port(d->listeners[route]);
}

bench_delayed bench_delay_take(bench_delay *d)
{
	clockid_t clock;
	struct timespec used = { 0 };
	int64_t before_us = d->cpu_us;
	if (pthread_getcpuclockid(d->thread, &clock) == 0)
		(void) clock_gettime(clock, &used);
	d->cpu_us = (int64_t) used.tv_sec * 1000000 + used.tv_nsec / 1000;
	return (bench_delayed){ atomic_exchange(&d->round_trips, 0), atomic_exchange(&d->pieces, 0),
		atomic_exchange(&d->held_us, 0), d->cpu_us - before_us };
}

double bench_delay_ms(const bench_delayed *passed)
{
	return 2 * (double) passed->held_us / 1000 / (double) passed->pieces;
}

void bench_delay_close(bench_delay *d)
{
	if (d == NULL)
		return;
	d->stop = true;
	(void) pthread_join(d->thread, NULL);
	for (int i = 0; i < BENCH_ROUTES; i++)
		(void) close(d->listeners[i]);
	free(d);
}
