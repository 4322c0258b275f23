/* consumer/threads/session_pool.c - counts the threads that ask for a session, and times their tries. */
#include "consumer/threads/session_pool.h"

#include "base/clock.h"
#include "base/contact.h"
#include "base/log.h"
#include "base/minmax.h"

enum {
	LOG_LIMIT_MS = 600000, /* between two warnings that the server allows too few sessions */
	BRIEF_LOCK_WAIT_S = 1, /* the shortest wait for a lock that MySQL allows */
	BUSY_RETRY_MS = 100,   /* between two tries to open a session, for a thread that has work */
	IDLE_RETRY_MS = 2000,  /* between two such tries, for a thread without work */
	RESERVED_MS = 5000,    /* after a request, threads without work leave free sessions alone */
	HANDOVER_MS = 300,     /* the time for one session to end, and the next thread to open one */
	IDLE_FIRST_MS = 300,   /* for idle threads to see a request, before a busy one releases its session */
	RECONNECT_MS = 10000,  /* after a server's start, until all live processes have a session again */
	STALL_LEAST_MS = 3000, /* a shorter silence of the database may be a wait for a lock */
	TURN_MS = 1000         /* a busy thread keeps its session at least this long */
};

static bool is_within(int64_t then_ms, int64_t span_ms, int64_t now_ms)
{
	return then_ms != 0 && now_ms - then_ms < span_ms;
}

void relmq__session_pool_request(relmq__session_pool *pool, int64_t now_ms)
{
	int64_t none = 0;
	atomic_store(&pool->requested_ms, now_ms);
	if (!is_within(atomic_load(&pool->released_ms), HANDOVER_MS, now_ms))
		(void) atomic_compare_exchange_strong(&pool->wanted_ms, &none, now_ms);
}

bool relmq__session_pool_rotates(const relmq__session_pool *pool, int64_t now_ms)
{
	return is_within(atomic_load(&pool->released_ms), RESERVED_MS, now_ms);
}

/* The workers that have their own session, and wait for a second one. */
static size_t count_half_served(const relmq__session_pool *pool)
{
	size_t count = 0;
	for (const relmq__worker *w = pool->workers; w < pool->workers + pool->worker_count; w++)
		count += !atomic_load(&w->lacks_session) && atomic_load(&w->lacks_second);
	return count;
}

int64_t relmq__session_wait_ms(
    const relmq__session_slot *slot, const relmq__session_pool *pool, bool has_work, int64_t now_ms)
{
	if (slot->refused_ms == 0)
		return 0;
	if (!has_work && is_within(atomic_load(&pool->requested_ms), RESERVED_MS, now_ms))
		return IDLE_RETRY_MS;

	/* A released session goes first to a worker that needs a second one. If any thread could take it, the sessions
	 * would go round, and no worker would ever have both. */
	int64_t at_ms = slot->refused_ms + (has_work ? BUSY_RETRY_MS : IDLE_RETRY_MS);
	if (count_half_served(pool) > 0)
		at_ms = relmq__max(at_ms, atomic_load(&pool->released_ms) + HANDOVER_MS);
	return relmq__max(at_ms - now_ms, 0);
}

int64_t relmq__session_second_wait_ms(const relmq__session_slot *slot, int64_t now_ms)
{
	return slot->refused_ms == 0 ? 0 : relmq__max(slot->refused_ms + BUSY_RETRY_MS - now_ms, 0);
}

/* Clears the open request for a session. Any other thread that still waits will ask again. */
void relmq__session_opened(relmq__session_slot *slot, relmq__session_pool *pool, int64_t now_ms)
{
	*slot = (relmq__session_slot){ .opened_ms = now_ms };
	atomic_store(&pool->wanted_ms, 0);
	atomic_store(&pool->requested_ms, 0);
}

bool relmq__session_should_release(relmq__session_slot *slot, relmq__session_pool *pool, bool has_work, int64_t now_ms)
{
	int64_t wanted_ms = atomic_load(&pool->wanted_ms);
	if (wanted_ms == 0)
		return false;
	if (has_work && (now_ms - wanted_ms < IDLE_FIRST_MS || now_ms - slot->opened_ms < TURN_MS))
		return false;

	if (!atomic_compare_exchange_strong(&pool->wanted_ms, &wanted_ms, 0))
		return false;

	atomic_store(&pool->released_ms, now_ms);
	slot->refused_ms = now_ms + HANDOVER_MS;
	return true;
}

/* --- opening --------------------------------------------------------------------------------- */

void relmq__session_pool_note_outage(relmq__session_pool *pool, relmq__db *db, bool was_away)
{
	relmq__error ignored; /* a lost session fails the next statement too */
	MYSQL_RES *rows = NULL;
	int64_t none = 0, until_ms = 1;

	if (was_away)
		atomic_store(&pool->grace_until_ms, relmq__now_ms() + pool->lease_ms);
	if (atomic_load(&pool->grace_until_ms) != 0)
		return;

	relmq_code code = relmq__db_askf(db, &rows, &ignored, "SHOW GLOBAL STATUS LIKE 'Uptime'");
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;

	int64_t left_ms =
	    row != NULL ? relmq__min(pool->lease_ms, RECONNECT_MS) - relmq__field_number(row[1]) * 1000 : 0;
	until_ms = left_ms > 0 ? relmq__now_ms() + left_ms : until_ms;
	(void) atomic_compare_exchange_strong(&pool->grace_until_ms, &none, until_ms);

	mysql_free_result(rows);
}

void relmq__session_pool_note_stall(relmq__session_pool *pool, int64_t asked_ms)
{
	int64_t now_ms = relmq__now_ms();
	if (now_ms - asked_ms > STALL_LEAST_MS && now_ms - asked_ms > pool->lease_ms / 2)
		atomic_store(&pool->grace_until_ms, now_ms + pool->lease_ms);
}

bool relmq__session_pool_ready(const relmq__session_pool *pool)
{
	size_t up = atomic_load(&pool->workers_up), lacking = 0;
	for (size_t i = 0; i < pool->worker_count; i++)
		lacking += atomic_load(&pool->workers[i].lacks_session);
	return atomic_load(&pool->checked) && up > 0 && up + lacking >= pool->worker_count;
}

static void log_limit(relmq__session_pool *pool, const relmq__error *err, int64_t now_ms)
{
	int64_t at_ms = atomic_load(&pool->log_limit_at_ms);
	unsigned up = atomic_load(&pool->workers_up);
	if (now_ms >= at_ms && up > 0 && relmq__session_pool_ready(pool) &&
	    atomic_compare_exchange_strong(&pool->log_limit_at_ms, &at_ms, now_ms + LOG_LIMIT_MS))
		LOG_WARN("consumer",
		    "the database allows too few sessions, so a thread waits, and %u of %lld workers have one: %s;"
		    " raise the server's limit, or lower consumer.workers",
		    up, (long long) pool->worker_count, err->text);
}

bool relmq__session_pool_at_limit(
    relmq__session_pool *pool, relmq__db *db, relmq__session_slot *slot, bool has_work, const relmq__error *err)
{
	int64_t now_ms = relmq__now_ms();
	slot->refused_ms = 0;
	if (!relmq__db_too_many_sessions(err))
		return false;

	slot->refused_ms = now_ms;
	if (has_work)
		relmq__session_pool_request(pool, now_ms);
	relmq__reporter_refused(pool->reporter, err);

	if (atomic_load(&pool->workers_up) == 0 && !relmq__session_pool_rotates(pool, now_ms))
		return false;

	relmq__hosts_return(&db->hosts, atomic_load(&pool->server_at));
	relmq__contact_made(RELMQ__WITH_DATABASE);
	log_limit(pool, err, now_ms);
	return true;
}

/* To the reporter, a thread that waits for a session counts like a worker without one. */
static void set_waiting(relmq__session_pool *pool, bool *waiting, bool now)
{
	if (*waiting != now)
		relmq__reporter_worker_up(pool->reporter, !now);
	*waiting = now;
}

bool relmq__session_pool_open(
    relmq__session_pool *pool, relmq__db *db, relmq__session_slot *slot, relmq__outage *outage, bool *waiting)
{
	relmq__error err;

	bool some_worker_can_work = atomic_load(&pool->workers_up) > count_half_served(pool);
	if (db->mysql != NULL && !some_worker_can_work &&
	    relmq__session_should_release(slot, pool, true, relmq__now_ms()))
		relmq__db_close(db);
	relmq__db_close_if_dropped(db);
	if (db->mysql != NULL)
		return true;

	set_waiting(pool, waiting, true);
	if (relmq__outage_wait_ms(outage) > 0 || relmq__session_wait_ms(slot, pool, true, relmq__now_ms()) > 0)
		return false;

	if (relmq__db_open(db, pool->mysql, BRIEF_LOCK_WAIT_S, &err) != RELMQ_OK) {
		if (!relmq__session_pool_at_limit(pool, db, slot, true, &err))
			relmq__outage_failed(outage, &err);
		return false;
	}

	relmq__db_log_less(db);
	relmq__session_pool_note_outage(pool, db, outage->down);
	relmq__outage_over(outage);
	relmq__session_opened(slot, pool, relmq__now_ms());
	set_waiting(pool, waiting, false);
	return true;
}
