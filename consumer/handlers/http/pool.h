/* consumer/handlers/http/pool.h - runs many libcurl transfers on one thread, and keeps their connections. Knows no
 * message. Nothing here blocks, except the end of a transfer that still looks a name up.
 *
 * libcurl searches all connections of a multi handle for each transfer. So the transfers are split into groups with a
 * multi handle each, and one epoll instance watches the sockets of all. A transfer then costs the same at any size. */
#ifndef RELMQ_CONSUMER_HANDLERS_HTTP_POOL_H
#define RELMQ_CONSUMER_HANDLERS_HTTP_POOL_H

#include <curl/curl.h>
#include <stdint.h>

typedef struct relmq__http_group relmq__http_group;

typedef struct relmq__http_pool {
	int epoll; /* readable when relmq__http_pool_advance() has something to do */
	size_t slots, group_count;
	relmq__http_group *groups;
} relmq__http_pool;

/** `request` is the transfer's CURLOPT_PRIVATE. */
typedef void relmq__http_done_fn(void *arg, void *request, CURLcode result);

/** For `slots` transfers at once. False: out of memory or of descriptors; free the pool all the same. */
bool relmq__http_pool_init(relmq__http_pool *p, size_t slots);
void relmq__http_pool_free(relmq__http_pool *p);
/** The multi handle for the transfer with this number, from 0. NULL: out of memory or of descriptors. */
CURLM *relmq__http_pool_multi(relmq__http_pool *p, size_t slot);

/** Sends and receives what it can, and calls `done` for each transfer that has ended. */
void relmq__http_pool_advance(relmq__http_pool *p, relmq__http_done_fn *done, void *arg);
/** The time until relmq__http_pool_advance() is due, unless `epoll` becomes readable first. */
int64_t relmq__http_pool_wait_ms(const relmq__http_pool *p);

#endif
