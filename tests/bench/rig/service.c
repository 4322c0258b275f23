/* service.c - see service.h. All calls take equally long, so one list in the order of arrival is the timer. */
#include "service.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "loopback.h"

enum {
	HEAD_MAX = 2048,
	READ_MAX = 1 << 17,
	EVENTS_MAX = 256,
	IDLE_MS = 100,
	LOOK_MS = 10,
	SESSIONS_MS = 250,
	STANDSTILL_MS = 60000
};

typedef enum progress { UNSEEN, CALLED, ANSWERED } progress;

typedef struct caller {
	int fd;           /* -1: it has hung up during its call */
	size_t got, size; /* of the request; size is 0 until the head is read */
	uint64_t n;
	int64_t due_us;                /* 0: no call is open */
	struct caller *next_due, *all; /* the lists of open calls, and of all callers */
	char head[HEAD_MAX + 1];
} caller;

typedef struct key {
	uint64_t highest;
	int64_t open;
} key;

struct bench_service {
	const bench *b;
	int listener, events;
	char url[64], handler[128];
	pthread_t thread;
	atomic_bool stop;
	pthread_mutex_t lock; /* of `served` */
	bench_served served;
	int64_t most_sessions, sessions_at_ms; /* the caller's thread owns these */
	uint64_t count;
	progress *messages;
	key *keys;
	caller *first_due, *last_due, *all;
	char buffer[READ_MAX];
};

static void begin_call(bench_service *s, caller *c)
{
	bench_served *v = &s->served;
	key *k = &s->keys[bench_key_number(s->b, c->n)];
	v->doubled += s->messages[c->n] != UNSEEN;
	v->reordered += c->n < k->highest;
	v->overlapped += k->open++ > 0;
	if (++v->open > v->most_open)
		v->most_open = v->open;
	if (c->n > k->highest)
		k->highest = c->n;
	if (s->messages[c->n] == UNSEEN)
		s->messages[c->n] = CALLED;
	c->got = c->size = 0;
	c->due_us = relmq__now_us() + BENCH_SERVICE_MS * 1000;
	c->next_due = NULL;
	*(s->first_due == NULL ? &s->first_due : &s->last_due->next_due) = c;
	s->last_due = c;
}

static void end_call(bench_service *s, caller *c)
{
	s->keys[bench_key_number(s->b, c->n)].open--;
	s->served.open--;
}

static void answer_due(bench_service *s, int64_t now_us)
{
	static const char answer[] = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n";
	for (caller *c; (c = s->first_due) != NULL && c->due_us <= now_us; s->first_due = c->next_due) {
		c->due_us = 0;
		if (c->fd < 0)
			continue;
		end_call(s, c);
		s->served.answered += s->messages[c->n] != ANSWERED;
		s->messages[c->n] = ANSWERED;
		(void) send(c->fd, answer, sizeof(answer) - 1, MSG_DONTWAIT | MSG_NOSIGNAL);
	}
}

/* Waits until the body's first member is there too. */
static void read_head(const bench_service *s, caller *c)
{
	static const char start[] = "\r\n\r\n{\"n\":", length[] = "\r\nContent-Length:";
	const char *body = strstr(c->head, start);
	if (body == NULL || strchr(body, ',') == NULL) {
		if (c->got >= HEAD_MAX)
			bench_die("the service got a request that is not a benchmark's message");
		return;
	}
	const char *size = strcasestr(c->head, length);
	c->n = strtoull(body + sizeof(start) - 1, NULL, 10);
	if (size == NULL || c->n < 1 || c->n > s->count)
		bench_die("the service got a request without a length, or of an unknown message");
	c->size = (size_t) (body + 4 - c->head) + strtoull(size + sizeof(length) - 1, NULL, 10);
}

static void read_request(bench_service *s, caller *c)
{
	ssize_t n = recv(c->fd, s->buffer, READ_MAX, 0);
	if (n <= 0) {
		if (c->due_us != 0)
			end_call(s, c);
		(void) epoll_ctl(s->events, EPOLL_CTL_DEL, c->fd, NULL); /* a child may hold it until its exec */
		(void) close(c->fd);
		c->fd = -1;
		return;
	}
	size_t before = c->got;
	c->got += (size_t) n;
	if (c->size == 0) {
		size_t len = c->got < HEAD_MAX ? c->got : HEAD_MAX;
		memcpy(c->head + before, s->buffer, len - before);
		c->head[len] = '\0';
		read_head(s, c);
	}
	if (c->due_us != 0 || (c->size != 0 && c->got > c->size))
		bench_die("the service got a second request on a connection before it had answered the first");
	if (c->got == c->size)
		begin_call(s, c);
}

static void watch(const bench_service *s, int fd, caller *c)
{
	if (epoll_ctl(s->events, EPOLL_CTL_ADD, fd, &(struct epoll_event){ .events = EPOLLIN, .data.ptr = c }) != 0)
		bench_die("the service cannot watch a socket");
}

static void add_caller(bench_service *s)
{
	caller *c = bench_alloc(1, sizeof(*c));
	c->fd = bench_accept(s->listener);
	c->all = s->all;
	s->all = c;
	watch(s, c->fd, c);
}

static void *main_of_thread(void *arg)
{
	bench_service *s = arg;
	struct epoll_event ready[EVENTS_MAX];
	while (!s->stop) {
		int64_t wait_ms =
		    s->first_due != NULL ? (s->first_due->due_us - relmq__now_us() + 999) / 1000 : IDLE_MS;
		int n = epoll_wait(s->events, ready, EVENTS_MAX, wait_ms > 0 ? (int) wait_ms : 0);
		(void) pthread_mutex_lock(&s->lock);
		for (int i = 0; i < n; i++) {
			if (ready[i].data.ptr == NULL)
				add_caller(s);
			else
				read_request(s, ready[i].data.ptr);
		}
		answer_due(s, relmq__now_us());
		(void) pthread_mutex_unlock(&s->lock);
	}
	return NULL;
}

static void allow_many_sockets(void)
{
	struct rlimit files;
	if (getrlimit(RLIMIT_NOFILE, &files) != 0)
		return;
	files.rlim_cur = files.rlim_max;
	(void) setrlimit(RLIMIT_NOFILE, &files);
}

bench_service *bench_service_open(const bench *b, int64_t count)
{
	bench_service *s = bench_alloc(1, sizeof(*s));
	allow_many_sockets();
	s->b = b;
	s->count = (uint64_t) count;
	s->messages = bench_alloc(s->count + 1, sizeof(*s->messages));
	s->keys = bench_alloc((size_t) b->keys, sizeof(*s->keys));
	s->listener = bench_listen();
	s->events = epoll_create1(EPOLL_CLOEXEC);
	watch(s, s->listener, NULL);
	(void) snprintf(s->url, sizeof(s->url), "http://127.0.0.1:%d/", (int) bench_port(s->listener));
	(void) setenv("no_proxy", "127.0.0.1", 1);
	if (pthread_mutex_init(&s->lock, NULL) != 0 || pthread_create(&s->thread, NULL, main_of_thread, s) != 0)
		bench_die("the service has no thread");
	return s;
}

const char *bench_service_url(const bench_service *s)
{
	return s->url;
}

void bench_service_configure(bench *b, bench_service *s)
{
	(void) snprintf(s->handler, sizeof(s->handler), "{\"kind\":\"http\",\"url\":\"%s\"}", s->url);
	b->handler = s->handler;
	bench_configure(b, "", 0);
}

bench_served bench_service_read(bench_service *s)
{
	(void) pthread_mutex_lock(&s->lock);
	bench_served now = s->served;
	now.at_us = relmq__now_us();
	(void) pthread_mutex_unlock(&s->lock);
	now.most_sessions = s->most_sessions;
	return now;
}

static void count_sessions(bench *b, bench_service *s)
{
	char sql[256];
	if (relmq__now_ms() < s->sessions_at_ms)
		return;
	s->sessions_at_ms = relmq__now_ms() + SESSIONS_MS;
	(void) snprintf(sql, sizeof(sql), "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE user = '%s'",
	    b->settings.mysql.user);
	int64_t sessions = bench_number(b, sql);
	if (sessions > s->most_sessions)
		s->most_sessions = sessions;
}

bench_served bench_service_await(
    bench *b, bench_service *s, pid_t pid, const char *name, int64_t answered, int64_t until_ms)
{
	bench_served now = bench_service_read(s);
	for (int64_t moved_ms = relmq__now_ms();
	     now.answered < answered && (until_ms == 0 || relmq__now_ms() < until_ms);) {
		int64_t before = now.answered;
		bench_pause_ms(LOOK_MS);
		bench_check_alive(pid, name);
		count_sessions(b, s);
		now = bench_service_read(s);
		if (now.answered != before)
			moved_ms = relmq__now_ms();
		if (relmq__now_ms() - moved_ms > STANDSTILL_MS)
			bench_fail(name, "has not called the service with a new message for a minute");
	}
	return now;
}

double bench_served_rate(const bench_served *from, const bench_served *to)
{
	return (double) (to->answered - from->answered) * 1e6 / (double) (to->at_us - from->at_us);
}

void bench_service_close(bench *b, bench_service *s)
{
	b->handler = NULL;
	s->stop = true;
	(void) pthread_join(s->thread, NULL);
	for (caller *c; (c = s->all) != NULL; free(c)) {
		s->all = c->all;
		if (c->fd >= 0)
			(void) close(c->fd);
	}
	(void) close(s->events);
	(void) close(s->listener);
	(void) pthread_mutex_destroy(&s->lock);
	free(s->messages);
	free(s->keys);
	free(s);
}
