/* admin/show/serve/clients.c - a fixed table of connections; a slow client is dropped by shutting its socket down. */
#include "admin/show/serve/clients.h"

#include <sys/socket.h>

#include "base/clock.h"

enum { ACTIVE_MAX = 256 }; /* the other slots are for dropped clients whose threads still run */

/* The connection's thread sees the end of the stream, and libmicrohttpd closes the socket. */
static void drop(relmq__client *client)
{
	(void) shutdown(client->fd, SHUT_RDWR);
	client->state = RELMQ__CLIENT_DROPPED;
}

relmq__client *relmq__clients_add(relmq__clients *all, int fd)
{
	relmq__client *slot = NULL;
	relmq__client *slowest = NULL;
	int connected = 0;

	(void) pthread_mutex_lock(&all->lock);
	for (relmq__client *c = all->slots; c < all->slots + RELMQ__CLIENTS_MAX; c++) {
		if (c->state == RELMQ__CLIENT_NONE)
			slot = c;
		else if (c->state != RELMQ__CLIENT_DROPPED)
			connected++;
		if (c->state == RELMQ__CLIENT_SENDING && (slowest == NULL || c->since_ms < slowest->since_ms))
			slowest = c;
	}

	if (connected >= ACTIVE_MAX && slowest != NULL)
		drop(slowest);
	if (slot != NULL)
		*slot = (relmq__client){ RELMQ__CLIENT_SENDING, fd, relmq__now_ms() };
	else
		(void) shutdown(fd, SHUT_RDWR);

	(void) pthread_mutex_unlock(&all->lock);
	return slot;
}

void relmq__clients_move(relmq__clients *all, relmq__client *client, relmq__client_state state)
{
	if (client == NULL)
		return;
	(void) pthread_mutex_lock(&all->lock);
	client->state = state;
	client->since_ms = relmq__now_ms();
	(void) pthread_mutex_unlock(&all->lock);
}

void relmq__clients_expire(relmq__clients *all, int64_t timeout_ms)
{
	int64_t limit_ms = relmq__now_ms() - timeout_ms;
	(void) pthread_mutex_lock(&all->lock);
	for (relmq__client *c = all->slots; c < all->slots + RELMQ__CLIENTS_MAX; c++)
		if ((c->state == RELMQ__CLIENT_SENDING || c->state == RELMQ__CLIENT_READING) && c->since_ms <= limit_ms)
			drop(c);
	(void) pthread_mutex_unlock(&all->lock);
}
