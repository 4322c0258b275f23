/* records/waiting/arrivals.c - the list of listeners. */
#include "records/waiting/arrivals.h"

#include <pthread.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(listeners, relmq__listener) listeners = LIST_HEAD_INITIALIZER(listeners);

void relmq__arrivals_listen(relmq__listener *l)
{
	(void) pthread_mutex_lock(&lock);
	LIST_INSERT_HEAD(&listeners, l, link);
	(void) pthread_mutex_unlock(&lock);
}

void relmq__arrivals_leave(relmq__listener *l)
{
	(void) pthread_mutex_lock(&lock);
	LIST_REMOVE(l, link);
	(void) pthread_mutex_unlock(&lock);
}

void relmq__arrivals_announce(void)
{
	(void) pthread_mutex_lock(&lock);
	for (const relmq__listener *l = LIST_FIRST(&listeners); l != NULL; l = LIST_NEXT(l, link))
		relmq__queue_wake(l->wake);
	(void) pthread_mutex_unlock(&lock);
}
