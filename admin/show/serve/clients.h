/* admin/show/serve/clients.h - a deadline for each connection. The time-out of libmicrohttpd starts again with every
 * byte, so it never ends a client that sends or reads slowly. Any thread may call these functions. */
#ifndef RELMQ_ADMIN_SHOW_SERVE_CLIENTS_H
#define RELMQ_ADMIN_SHOW_SERVE_CLIENTS_H

#include <pthread.h>
#include <stdint.h>

enum { RELMQ__CLIENTS_MAX = 320 };

typedef enum relmq__client_state {
	RELMQ__CLIENT_NONE,
	RELMQ__CLIENT_SENDING, /* the client sends its request */
	RELMQ__CLIENT_WAITING, /* the client waits for the server, so it has no deadline */
	RELMQ__CLIENT_READING, /* the client reads the answer */
	RELMQ__CLIENT_DROPPED
} relmq__client_state;

typedef struct relmq__client {
	relmq__client_state state;
	int fd;
	int64_t since_ms; /* when the client entered this state */
} relmq__client;

typedef struct relmq__clients {
	pthread_mutex_t lock;
	relmq__client slots[RELMQ__CLIENTS_MAX];
} relmq__clients;

/** When the table is nearly full, the client that has been sending for longest is dropped. NULL: the table is full,
 *  and the new client was dropped. */
relmq__client *relmq__clients_add(relmq__clients *all, int fd);
/** Move a client to RELMQ__CLIENT_NONE before its socket is closed. `client` may be NULL. */
void relmq__clients_move(relmq__clients *all, relmq__client *client, relmq__client_state state);
/** Drops the clients that have been sending or reading for `timeout_ms`. */
void relmq__clients_expire(relmq__clients *all, int64_t timeout_ms);

#endif
