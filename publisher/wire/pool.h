/* publisher/wire/pool.h - the relay's connections to the broker: opens, reads and closes them.
 *
 * Usually there is one. A short-lived thread opens each, so that a host that does not answer keeps no open
 * connection waiting. Wire's thread calls everything here. Does not know which row goes where: routing.h does. */
#ifndef RELMQ_PUBLISHER_WIRE_POOL_H
#define RELMQ_PUBLISHER_WIRE_POOL_H

#include <pthread.h>

#include "base/outage.h"
#include "publisher/row.h"
#include "publisher/wire/delays.h"

enum {
	RELMQ__LINKS = 32,
	RELMQ__LATE_MS = 1000 /* a confirm is late after this time; a false alarm only costs a connection */
};

typedef enum relmq__link_use {
	RELMQ__LINK_CLOSED,
	RELMQ__LINK_SPARE,  /* open, nothing in flight */
	RELMQ__LINK_SHARED, /* for all destinations that confirm in time; one link at most */
	RELMQ__LINK_OWN,    /* for one destination, until nothing is in flight */
	RELMQ__LINK_MIXED   /* was shared until a confirm was late; takes no more rows */
} relmq__link_use;

/* One connection, and what it is used for. */
typedef struct relmq__link {
	struct relmq__pool *pool; /* NULL until the link is first needed */
	relmq__sender sender;     /* while the link is CLOSED, the thread that opens it owns the sender */
	relmq__link_use use;
	int64_t since_ms;            /* when `use` was last set */
	size_t answers;              /* from the broker, since `use` was last set */
	uint64_t destination, group; /* of the rows on a link in use OWN; see relmq__row */
	int64_t told_ms;             /* in use OWN: when the store thread was last told of a late confirm */
	bool named;                  /* in use OWN: the log has named the silent destination */
	bool yields;                 /* in use OWN: takes no more rows, because another destination waits for a link */
	int64_t refused_ms;          /* first nack on this connection; 0: none */
	uint64_t sequence;           /* the number of the channel's last message: see records/message/sequence.h */
	bool renews;                 /* the connection is to be replaced once nothing is in flight */
} relmq__link;

typedef struct relmq__pool {
	/* The wire thread sets these four; the rest starts as zero. */
	const relmq__settings *settings;
	void (*news)(void *arg, relmq__row *row, relmq__news news); /* takes the row if the news is its outcome */
	void (*recall)(void *arg); /* makes all rows that the store thread has chosen so far stale */
	void *arg;

	relmq__link links[RELMQ__LINKS];
	bool up;            /* the broker can be reached, as far as the pool knows */
	size_t failures;    /* openings in a row that failed */
	relmq__hosts hosts; /* where the next connection is opened */
	relmq__outage outage;
	relmq__delays delays;
	int64_t shared_wanted_ms; /* since when a row waits for a shared link; 0: none waits */
	struct {
		relmq__link *link; /* that is being opened; NULL: no thread is opening one */
		pthread_t thread;
		atomic_bool done;
		relmq_code code;
		relmq__error err;
	} opening;
} relmq__pool;

void relmq__pool_init(relmq__pool *p);
/** Closes all connections; rows in flight become UNKNOWN. Waits for a connection that is being opened, at most
 *  connect_timeout. */
void relmq__pool_free(relmq__pool *p);

/** Reads every connection without waiting; keeps one open, and closes those that are not needed. */
void relmq__pool_pump(relmq__pool *p);
/** The first link in this use, or NULL. */
relmq__link *relmq__pool_find(relmq__pool *p, relmq__link_use use);
/** Ask for one more spare link. False: none will come, since all are in use or no host accepts another. */
bool relmq__pool_grow(relmq__pool *p);
/** Sleeps until relmq__pool_pump() has work, `max_ms` is over, or `fd` is readable. True: `fd` is readable. */
bool relmq__pool_wait(const relmq__pool *p, int fd, int64_t max_ms);

void relmq__link_use_for(relmq__link *l, relmq__link_use use);
/** Numbers and publishes the row. Its outcome comes by the pool's news(), also when the connection breaks. */
void relmq__link_publish(relmq__link *l, relmq__row *row);
/** Sends the rows that the link's sender has gathered, unless the link has closed meanwhile. */
void relmq__link_flush(relmq__link *l);
/** Closes the link without waiting for its confirms. Its rows become UNKNOWN, and on a link of one destination also
 *  `overdue`. */
void relmq__link_give_up(relmq__link *l);

#endif
