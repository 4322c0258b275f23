/* db/timeout.c - the thread that bounds a session's waits, and the second session that finds and ends its statement. */
#include "db/timeout.h"

#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/queue.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/minmax.h"
#include "base/thread.h"
#include "db/lock.h"
#include "db/session.h"

enum {
	TICK_MS = 100,
	KILL_MS = 1000,
	MEMBER_TRIES = 16 /* second sessions, until a balancer leads one to the server of the first */
};

/* Tells a server from any other, and from itself before a restart: UUID_SHORT() begins with the time of the start. */
#define SERVER "CRC32(CONCAT(@@hostname, @@port, UUID_SHORT() >> 24))"

typedef enum finding {
	NO_ANSWER,
	IDLE,
	RUNNING,
	OTHER_SERVER, /* has answered at the same address: a balancer has chosen it, or it has taken over */
	OTHER_MEMBER  /* the same in a cluster with several writable members */
} finding;

struct relmq__timeout {
	const relmq__db *db;
	pthread_t thread;
	int stop, socket; /* an eventfd; a duplicate, because the client library closes its own after an error */
	pthread_mutex_t lock;
	relmq__time_limit limit;
	int64_t since_ms; /* when the wait began; 0: the session does not wait */
	atomic_bool exceeded;
	bool cut_handler; /* the statement that was given up is a handler's */
	LIST_ENTRY(relmq__timeout) link;
};

static pthread_mutex_t watches_lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(watches, relmq__timeout) watches;

/* Kills the session of `db` through the connection `second`. */
static void kill_session(const relmq__db *db, relmq__db *second, relmq__error *err)
{
	relmq_code code = relmq__db_runf(second, NULL, err, "KILL %lu", db->self.id);
	if (code != RELMQ_OK && err->native == ER_KILL_DENIED_ERROR)
		LOG_WARN("database",
		    "session %lu on %s has timed out in a routine or trigger of another account, and may go on: KILL it,"
		    " and give routines SQL SECURITY INVOKER; CONNECTION_ADMIN (MariaDB: CONNECTION ADMIN) would let relmq"
		    " kill it, but on MySQL also write to a read-only server",
		    db->self.id, db->hosts.text);
}

/* Asks on a second session whether `db` runs a statement, and ends it if `kills`. A session is hidden from its own
 * account while it runs a routine or trigger of another. A commit is never ended: one that waits for a replica would
 * become visible without it. But a running routine is shown in a commit after each of its statements, so in a handler
 * only the wait for the replica counts as one. */
static finding look_once(const relmq__db *db, bool in_handler, bool kills, int64_t wait_ms)
{
	relmq__db second;
	relmq__error err = {};
	relmq__mysql_settings s = *db->settings;
	int64_t running = 1; /* assumed behind a proxy that hides the session */

	s.host = (char *) db->hosts.name;
	s.port = db->hosts.port;
	s.host_count = 0;
	s.handler_timeout_ms = 0;
	s.connect_timeout_ms = s.read_timeout_ms = s.write_timeout_ms = wait_ms;

	relmq_code code = relmq__db_open_any(&second, &s, 1, false, &err);
	second.self.id = 0; /* or its own time-out would open a third session */

	if (code == RELMQ_OK && db->self.id != 0)
		code = relmq__db_number(&second, 0, &running, &err,
		    "SELECT IF(" SERVER
		    " <> %lld, -1, NOT EXISTS (SELECT 1 FROM information_schema.PROCESSLIST WHERE id = %lu"
		    " AND (command = 'Sleep' OR state REGEXP %s:text)))",
		    (long long) db->self.server, db->self.id, in_handler ? "semi-sync" : "[Cc]ommit|semi-sync");

	if (code == RELMQ_OK && running > 0 && kills)
		kill_session(db, &second, &err);

	relmq__primaries cluster = RELMQ__ONE_PRIMARY;
	if (code == RELMQ_OK && running < 0)
		code = relmq__db_cluster(&second, &cluster, &err);
	relmq__db_close(&second);

	if (code != RELMQ_OK) /* a server that refuses the login, as with an expired token, is not silent */
		return relmq__db_too_many_sessions(&err) || (err.flags & RELMQ_F_FATAL) != 0 ? RUNNING : NO_ANSWER;
	if (running < 0)
		return cluster == RELMQ__ONE_PRIMARY ? OTHER_SERVER : OTHER_MEMBER;
	return running > 0 ? RUNNING : IDLE;
}

/* Behind a balancer, a second session may reach another member, or one that is down. Begins no try after `wait_ms`.
 * The pauses differ, or two threads could take turns at a round-robin balancer and each get the other's member. */
static finding look(const relmq__db *db, bool in_handler, bool kills, int64_t wait_ms)
{
	int64_t end_ms = relmq__now_ms() + wait_ms;
	finding best = NO_ANSWER;

	for (int tries = 0; tries < MEMBER_TRIES && relmq__now_ms() < end_ms; tries++) {
		finding found = look_once(db, in_handler, kills, wait_ms);
		if (found == IDLE || found == RUNNING)
			return found;

		best = found != NO_ANSWER ? found : best;
		(void) poll(NULL, 0, (int) relmq__jitter_ms(tries + 1));
	}
	return best;
}

/* Call with the lock, when the wait has lasted for the read time-out or the limit. If no second session reaches the
 * statement's member, as when a balancer drains it, the statement gets its time. After that time the member
 * counts as lost, which costs the message no attempt. */
static void judge(struct relmq__timeout *w, finding found)
{
	if (found == OTHER_SERVER || found == OTHER_MEMBER)
		found = found == OTHER_MEMBER && relmq__now_ms() - w->since_ms < w->limit.ms ? RUNNING : IDLE;

	bool may_compute = w->limit.kind != RELMQ__LIMIT_STATEMENT && found == IDLE;
	w->exceeded = relmq__now_ms() - w->since_ms >= w->limit.ms &&
	    (found == RUNNING || (may_compute && w->limit.kind == RELMQ__LIMIT_CALL));

	if (w->exceeded ? w->limit.kind != RELMQ__LIMIT_LIBRARY : found != RUNNING && !may_compute) {
		(void) shutdown(w->socket, SHUT_RDWR);
		w->since_ms = 0;
	}
}

static void *watch_main(void *arg)
{
	struct relmq__timeout *w = arg;
	const relmq__mysql_settings *s = w->db->settings;
	int64_t looked_ms = 0;

	while (poll(&(struct pollfd){ .fd = w->stop, .events = POLLIN }, 1, TICK_MS) <= 0) {
		(void) pthread_mutex_lock(&w->lock);
		int64_t since_ms = w->since_ms, limit_ms = w->limit.ms;
		int64_t due_ms = relmq__max(looked_ms, since_ms) + s->read_timeout_ms;
		if (limit_ms > 0 && looked_ms < since_ms + limit_ms)
			due_ms = relmq__min(due_ms, since_ms + limit_ms);

		if (since_ms != 0 && relmq__now_ms() >= due_ms) {
			(void) pthread_mutex_unlock(&w->lock);
			looked_ms = relmq__now_ms();
			finding found = limit_ms > 0 ? look(w->db, true, false, s->connect_timeout_ms) : NO_ANSWER;

			if (found == OTHER_MEMBER)
				LOG_WARN("database",
				    "%s leads to other members than the one with a handler's statement, which has until"
				    " handler_timeout to answer; if that member is gone, restart the consumer",
				    w->db->hosts.text);

			(void) pthread_mutex_lock(&w->lock);
			if (w->since_ms == since_ms)
				judge(w, found);
		}
		(void) pthread_mutex_unlock(&w->lock);
	}

	mysql_thread_end();
	return NULL;
}

void relmq__timeout_wait(const relmq__db *db, bool waits)
{
	if (db->watch == NULL)
		return;
	(void) pthread_mutex_lock(&db->watch->lock);
	db->watch->since_ms = waits ? relmq__now_ms() : 0;
	(void) pthread_mutex_unlock(&db->watch->lock);
}

static bool change_limit(struct relmq__timeout *w, relmq__time_limit limit)
{
	(void) pthread_mutex_lock(&w->lock);
	bool exceeded = w->exceeded;
	w->exceeded = false;
	w->limit = limit;
	w->since_ms = limit.kind != RELMQ__LIMIT_STATEMENT ? relmq__now_ms() : 0;
	(void) pthread_mutex_unlock(&w->lock);
	return exceeded;
}

void relmq__timeout_begin(relmq__db *db, relmq__time_limit limit)
{
	if (db->watch != NULL)
		(void) change_limit(db->watch, limit);
}

bool relmq__timeout_exceeded(const relmq__db *db)
{
	return db->watch != NULL && db->watch->exceeded;
}

/* The ping finds a socket that was shut down after the handler's last statement. */
bool relmq__timeout_end(relmq__db *db)
{
	if (db->watch == NULL || !change_limit(db->watch, (relmq__time_limit){ 0 }))
		return false;

	if (mysql_errno(db->mysql) == 0) {
		relmq__db_announce_wait(db);
		(void) mysql_ping(db->mysql);
		relmq__db_end_wait(db);
	}

	db->timed_out = relmq__db_classify(mysql_errno(db->mysql)) == RELMQ__DB_RECONNECT;
	db->watch->cut_handler = db->timed_out;
	return db->timed_out;
}

void relmq__timeout_end_running(const relmq__mysql_settings *s)
{
	(void) pthread_mutex_lock(&watches_lock);
	for (struct relmq__timeout *w = LIST_FIRST(&watches); w != NULL; w = LIST_NEXT(w, link)) {
		(void) pthread_mutex_lock(&w->lock);
		bool waits = w->since_ms != 0, in_handler = w->limit.ms > 0;
		(void) pthread_mutex_unlock(&w->lock);

		if (!waits || !in_handler || w->db->settings->database != s->database || w->db->self.id == 0)
			continue;
		if (look(w->db, true, true, KILL_MS) == NO_ANSWER)
			break;
	}
	(void) pthread_mutex_unlock(&watches_lock);
}

static void free_watch(struct relmq__timeout *w)
{
	(void) close(w->stop);
	(void) close(w->socket);
	free(w);
}

relmq_code relmq__timeout_open(relmq__db *db, relmq__error *err)
{
	unsigned long id = mysql_thread_id(db->mysql);
	relmq_code code =
	    relmq__db_number(db, -1, &db->self.server, err, "SELECT IF(CONNECTION_ID() = %lu, " SERVER ", NULL)", id);
	if (code != RELMQ_OK && db->class == RELMQ__DB_RECONNECT)
		return code;

	db->self.id = code == RELMQ_OK && db->self.server >= 0 ? id : 0;
	db->class = RELMQ__DB_OK;

	if (db->settings->handler_timeout_ms == 0)
		return RELMQ_OK;

	struct relmq__timeout *w = malloc(sizeof(*w));
	if (w != NULL) {
		*w = (struct relmq__timeout){ .db = db, .lock = PTHREAD_MUTEX_INITIALIZER };
		w->stop = eventfd(0, EFD_CLOEXEC);
		w->socket = fcntl(db->mysql->net.fd, F_DUPFD_CLOEXEC, 0);
		if (w->stop >= 0 && w->socket >= 0 &&
		    relmq__thread_start_masked(&w->thread, "db-timer", watch_main, w) == 0)
			db->watch = w;
		else
			free_watch(w);
	}

	if (db->watch != NULL) {
		(void) pthread_mutex_lock(&watches_lock);
		LIST_INSERT_HEAD(&watches, db->watch, link);
		(void) pthread_mutex_unlock(&watches_lock);
		return RELMQ_OK;
	}

	db->class = RELMQ__DB_BACK_OFF;
	return relmq__fail(err, RELMQ_ENOMEM, RELMQ_F_RETRY, "no memory, file or thread for a session's time-out");
}

void relmq__timeout_close(relmq__db *db)
{
	bool in_handler = db->watch != NULL && db->watch->cut_handler;

	if (db->watch != NULL) {
		(void) pthread_mutex_lock(&watches_lock);
		LIST_REMOVE(db->watch, link);
		(void) pthread_mutex_unlock(&watches_lock);
		(void) eventfd_write(db->watch->stop, 1);
		(void) pthread_join(db->watch->thread, NULL);
		free_watch(db->watch);
		db->watch = NULL;
	}

	if (db->timed_out && db->self.id != 0)
		(void) look(db, in_handler, true, KILL_MS);
}
