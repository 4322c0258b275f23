/* consumer/handlers/http/pool.c - connects libcurl's socket interface to epoll. */
#include "consumer/handlers/http/pool.h"

#include <stdlib.h>
#include <sys/epoll.h>
#include <unistd.h>

#include "base/minmax.h"

enum : long {
	GROUP = 64, /* transfers of one multi handle; an HTTP/2 connection mostly allows 100 */
	EVENTS = 256
};

struct relmq__http_group {
	relmq__http_pool *pool;
	CURLM *multi; /* NULL: this group and all later ones are not needed yet */
};

/* An event carries the group's number and the socket. A socket that cannot be watched makes its call time out. */
static int on_socket(CURL *easy, curl_socket_t fd, int what, void *arg, void *known)
{
	relmq__http_group *g = arg;
	struct epoll_event event = { .data.u64 = (uint64_t) (g - g->pool->groups) << 32 | (uint32_t) fd };
	(void) easy;

	event.events = ((what & CURL_POLL_IN) != 0 ? EPOLLIN : 0U) | ((what & CURL_POLL_OUT) != 0 ? EPOLLOUT : 0U);
	if (what == CURL_POLL_REMOVE)
		(void) epoll_ctl(g->pool->epoll, EPOLL_CTL_DEL, fd, NULL);
	else if (known != NULL)
		(void) epoll_ctl(g->pool->epoll, EPOLL_CTL_MOD, fd, &event);
	else if (epoll_ctl(g->pool->epoll, EPOLL_CTL_ADD, fd, &event) == 0)
		(void) curl_multi_assign(g->multi, fd, g);
	return 0;
}

bool relmq__http_pool_init(relmq__http_pool *p, size_t slots)
{
	p->slots = slots;
	p->group_count = 0;
	p->epoll = epoll_create1(EPOLL_CLOEXEC);
	p->groups = calloc((slots + GROUP - 1) / GROUP, sizeof(*p->groups));
	return p->epoll >= 0 && p->groups != NULL;
}

void relmq__http_pool_free(relmq__http_pool *p)
{
	for (size_t i = 0; i < p->group_count; i++)
		(void) curl_multi_cleanup(p->groups[i].multi);
	if (p->epoll >= 0)
		(void) close(p->epoll);
	free(p->groups);
}

CURLM *relmq__http_pool_multi(relmq__http_pool *p, size_t slot)
{
	relmq__http_group *g = &p->groups[slot / GROUP];
	if (g->multi != NULL)
		return g->multi;

	size_t left = p->slots - slot;
	g->pool = p;
	g->multi = curl_multi_init();
	if (g->multi == NULL)
		return NULL;

	(void) curl_multi_setopt(g->multi, CURLMOPT_SOCKETFUNCTION, on_socket);
	(void) curl_multi_setopt(g->multi, CURLMOPT_SOCKETDATA, g);
	(void) curl_multi_setopt(g->multi, CURLMOPT_MAXCONNECTS, left < GROUP ? (long) left : GROUP);
	p->group_count++;
	return g->multi;
}

static int64_t wait_ms(const relmq__http_group *g)
{
	long ms = -1;
	(void) curl_multi_timeout(g->multi, &ms);
	return ms >= 0 ? ms : INT64_MAX;
}

int64_t relmq__http_pool_wait_ms(const relmq__http_pool *p)
{
	int64_t least_ms = INT64_MAX;
	for (size_t i = 0; i < p->group_count && least_ms > 0; i++) {
		int64_t ms = wait_ms(&p->groups[i]);
		least_ms = relmq__min(ms, least_ms);
	}
	return least_ms;
}

static void act(const relmq__http_group *g, curl_socket_t fd, uint32_t events, relmq__http_done_fn *done, void *arg)
{
	int ignored;
	int mask = ((events & (EPOLLIN | EPOLLHUP | EPOLLERR)) != 0 ? CURL_CSELECT_IN : 0) |
	    ((events & EPOLLOUT) != 0 ? CURL_CSELECT_OUT : 0);

	(void) curl_multi_socket_action(g->multi, fd, mask, &ignored);
	for (const CURLMsg *msg; (msg = curl_multi_info_read(g->multi, &ignored)) != NULL;) {
		char *request = NULL;
		(void) curl_easy_getinfo(msg->easy_handle, CURLINFO_PRIVATE, &request);
		done(arg, request, msg->data.result);
	}
}

/* Reads all input before the caller looks for time-outs. The rounds are bounded, as a server may never stop sending. */
void relmq__http_pool_advance(relmq__http_pool *p, relmq__http_done_fn *done, void *arg)
{
	struct epoll_event events[EVENTS];
	int n = EVENTS;

	for (size_t i = 0; i < p->group_count; i++)
		if (wait_ms(&p->groups[i]) == 0)
			act(&p->groups[i], CURL_SOCKET_TIMEOUT, 0, done, arg);

	for (size_t round = 0; n == EVENTS && round <= p->slots / EVENTS; round++) {
		n = epoll_wait(p->epoll, events, EVENTS, 0);
		for (int i = 0; i < n; i++) {
			uint64_t data = events[i].data.u64;
			act(&p->groups[data >> 32], (curl_socket_t) (uint32_t) data, events[i].events, done, arg);
		}
	}
}
