/* db/send_ahead.c - the calls of the client library that send a request without waiting for its answer. */
#include "db/send_ahead.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "base/log.h"

enum { REFUSED_MS = 3'600'000 }; /* the proxy may be replaced meanwhile */

static _Atomic int64_t refused_until_ms;
static atomic_bool is_in_doubt; /* a session was lost while it sent ahead, and none was tested since */

bool relmq__send_ahead_is_possible(const relmq__db *db)
{
	if (db->mysql == NULL || db->settings == NULL)
		return false;
	return db->self.id != 0 && relmq__now_ms() >= atomic_load(&refused_until_ms);
}

/* A Unix socket refuses the option, and needs none. */
static void hold_back(const relmq__db *db, int on)
{
	(void) setsockopt(db->mysql->net.fd, IPPROTO_TCP, TCP_CORK, &on, sizeof(on));
}

void relmq__send_ahead_begin(relmq__db *db)
{
	hold_back(db, 1);
}

bool relmq__send_ahead_add(relmq__db *db, const char *sql, size_t len)
{
	return mysql_send_query(db->mysql, sql, (unsigned long) len) == 0;
}

/* After a failed write, the client library has closed the socket, whose number may be another thread's by now. */
void relmq__send_ahead_flush(relmq__db *db)
{
	if (mysql_errno(db->mysql) == 0)
		hold_back(db, 0);
}

/* The packets of each answer are numbered from 1, but the client library counts on from the answer before. */
bool relmq__send_ahead_await(relmq__db *db)
{
	db->mysql->net.pkt_nr = 1;
	relmq__db_announce_wait(db);
	return !mysql_read_query_result(db->mysql);
}

void relmq__send_ahead_end(bool is_lost)
{
	if (is_lost)
		atomic_store(&is_in_doubt, true);
}

/* The session has just answered, and the requests wait for nothing. So a loss here is no KILL and no restart. */
static bool takes_requests(relmq__db *db)
{
	enum { REQUESTS = 3 };
	static const char harmless[] = "DO 0";
	bool works = true;

	relmq__send_ahead_begin(db);
	for (int i = 0; works && i < REQUESTS; i++)
		works = relmq__send_ahead_add(db, harmless, strlen(harmless));
	relmq__send_ahead_flush(db);

	for (int i = 0; works && i < REQUESTS; i++)
		works = relmq__send_ahead_await(db);
	relmq__db_end_wait(db);
	return works;
}

relmq_code relmq__send_ahead_test(relmq__db *db, relmq__error *err)
{
	if (!atomic_load(&is_in_doubt))
		return RELMQ_OK;

	relmq_code code = relmq__db_runf(db, NULL, err, "DO 0");
	if (code != RELMQ_OK)
		return code;

	bool works = takes_requests(db);
	atomic_store(&is_in_doubt, false);
	relmq__db_note_feature(!works, "drops requests that are sent ahead, so a C handler takes eight round trips");
	if (works)
		return RELMQ_OK;

	atomic_store(&refused_until_ms, relmq__now_ms() + REFUSED_MS);
	LOG_INFO("database", "%s has dropped requests that were sent ahead; for an hour, each waits for the one before",
	    db->hosts.text);
	return relmq__db_fail(db, "send requests ahead", err);
}
