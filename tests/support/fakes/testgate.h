/* support/fakes/testgate.h - a proxy in front of a server. A shut gate closes every connection; an open gate passes
 * bytes on. With a gate a test makes a server disappear and return without a restart, fall silent, or seem to lack a
 * feature. */
#ifndef RELMQ_TEST_GATE_H
#define RELMQ_TEST_GATE_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdint.h>

typedef enum gate_fault {
	GATE_FAIR,
	GATE_SILENT,     /* accepts clients and passes nothing on: a half-open peer */
	GATE_DEAF,       /* passes the server's bytes and drops the client's */
	GATE_SLOW,       /* the server gets 3 MB a second at most */
	GATE_CUT,        /* loses the next answer and its connection, once */
	GATE_NO_AHEAD,   /* drops a connection whose client sends a second request before the first answer */
	GATE_STRIP_TLS,  /* removes the TLS capability from a database's greeting */
	GATE_CUT_COMMIT, /* loses the answer to a worker's next COMMIT and its connection, once */
	GATE_OLD,        /* turns JSON_TABLE into JSON_TUBLE, to act like an old database */
	GATE_HALF,       /* passes half of a long answer, and loses the connection */
	GATE_NO_OPTION,  /* makes the command that switches multi-statements an unknown one */
	GATE_ONE_BY_ONE  /* lets that command succeed without an effect */
} gate_fault;

typedef struct gate {
	pthread_t thread;
	int listener;
	int64_t port;     /* to connect to */
	int64_t server;   /* the server's port on loopback */
	atomic_bool open; /* shut at first */
	atomic_bool quit;
	atomic_int fault;   /* gate_fault */
	atomic_int refused; /* clients that found the gate shut */
	atomic_int callers; /* clients that were accepted */
	atomic_int inside;  /* clients that are still connected */
	atomic_int trips;   /* round trips: requests that followed an answer */
	/* the first bytes from the clients, as many as fit */
	unsigned char heard[4096];
	atomic_size_t heard_len;
} gate;

void gate_start(gate *g, int64_t server_port);
/** Opens or shuts the gate. Shutting closes all connections. */
void gate_set(gate *g, bool open);
/** Sets the fault of an open gate. Bytes that a silence held back are passed on when the silence ends. */
void gate_misbehave(gate *g, gate_fault fault);
/** Did a client send this text? */
bool gate_heard(gate *g, const char *text);
void gate_stop(gate *g);

#endif
