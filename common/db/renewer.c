/* db/renewer.c - the thread that renews leases. A lease is six times RENEW_MS long, so a few renewals may fail. */
#include "db/renewer.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/failpoint.h"
#include "base/queue.h"
#include "base/thread.h"
#include "base/uuid.h"
#include "db/session.h"

enum { RENEW_MS = 5000, LOCK_WAIT_S = 2, TRIES = 3 };

struct relmq__renewer {
	const relmq__mysql_settings *settings;
	const char *table, *at_stop;
	char owner[RELMQ__UUID_SIZE];
	pthread_t thread;
	relmq__queue *wake;
	atomic_bool stopping;
};

static void write_leases(const relmq__renewer *r, relmq__db *db, bool stopping)
{
	relmq__error ignored;
	unsigned tries = 0;
	relmq_code code =
	    db->mysql != NULL ? RELMQ_OK : relmq__db_open_any(db, r->settings, LOCK_WAIT_S, true, &ignored);
	if (code != RELMQ_OK)
		return;

	do
		code = stopping
		    ? relmq__db_runf(db, NULL, &ignored, "%s WHERE owner = %s:bytes", r->at_stop, r->owner)
		    : relmq__db_runf(db, NULL, &ignored,
		          "UPDATE %s SET expires_at = " RELMQ__LEASE_END " WHERE owner = %s:bytes", r->table, r->owner);
	while (relmq__db_again(db, code, &tries, TRIES));

	if (code != RELMQ_OK || stopping)
		relmq__db_close(db);
}

static void *renew(void *arg)
{
	relmq__renewer *r = arg;
	relmq__db db = { 0 };
	for (bool stopping = false; !stopping;) {
		relmq__queue_wait(r->wake, (int) RELMQ_FAIL_NUMBER("db.renew_ms", RENEW_MS));
		stopping = atomic_load(&r->stopping);
		write_leases(r, &db, stopping);
	}

	mysql_thread_end();
	return NULL;
}

relmq__renewer *relmq__renewer_start(const relmq__mysql_settings *settings, const char *table, const char *at_stop)
{
	relmq__renewer *r = malloc(sizeof(*r));
	if (r == NULL)
		return NULL;

	*r = (relmq__renewer){ .settings = settings, .table = table, .at_stop = at_stop, .wake = relmq__queue_new(1) };
	bool started = r->wake != NULL && relmq__uuid7(r->owner) == 0 &&
	    relmq__thread_start_masked(&r->thread, "db-locks", renew, r) == 0;
	if (started)
		return r;

	relmq__queue_free(r->wake);
	free(r);
	return NULL;
}

const char *relmq__renewer_owner(const relmq__renewer *r)
{
	return r->owner;
}

void relmq__renewer_stop(relmq__renewer *r)
{
	if (r == NULL)
		return;
	atomic_store(&r->stopping, true);
	relmq__queue_wake(r->wake);
	(void) pthread_join(r->thread, NULL);
	relmq__queue_free(r->wake);
	free(r);
}
