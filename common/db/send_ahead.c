/* db/send_ahead.c - the calls of the client library that send a request without waiting for its answer. */
#include "db/send_ahead.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "base/log.h"

/* A chance outage that looks like dropped requests must not slow the process for good. */
enum { REFUSED_MS = 3'600'000 };

static _Atomic int64_t refused_until_ms;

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

void relmq__send_ahead_end(relmq__db *db, bool is_lost, bool was_answered)
{
	bool has_dropped_some = is_lost && was_answered;
	if (db->together.has_sent_ahead && !has_dropped_some)
		return;

	db->together.has_sent_ahead = !is_lost;
	relmq__db_note_feature(is_lost, "drops requests that are sent ahead, so a C handler takes eight round trips");
	if (!is_lost)
		return;

	atomic_store(&refused_until_ms, relmq__now_ms() + REFUSED_MS);
	LOG_INFO("database", "%s has dropped requests that were sent ahead; for an hour, each waits for the one before",
	    db->hosts.text);
}
