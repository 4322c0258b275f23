/* db/doorbell.c - reads the log on the owner's server, rings, and starts over after any fault. */
#include "db/doorbell.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/minmax.h"
#include "base/outage.h"
#include "db/binlog_event.h"
#include "db/session.h"

/* Limits of `unseen_renewals`, the owner's writes that the binary log has not shown yet. One write may still be on its
 * way, so the log is distrusted at two. After three more the reader gives its connection up. */
enum { UNTRUSTED_AFTER = 2, GIVE_UP = UNTRUSTED_AFTER + 3 };

static const relmq__outage no_outage = { .subject = "doorbell", .backoff = { 100, 30000, 0 } };

typedef struct reader {
	relmq__doorbell *bell;
	relmq__binlog_table table;
	bool worked;
	unsigned session; /* the value of bell->sessions when this reader chose its server */
} reader;

/* --- reading the binary log ------------------------------------------------------------------ */

/* Turns a session into a reader of the server's binary log, from the log's present end. Keeps no position, so a purged
 * log does no harm. The events are raw, because neither client library can decode all events of the other server: see
 * db/binlog_event.h. */

/** `event` is borrowed for the call. False ends the reading. */
typedef bool (*relmq__event_fn)(void *arg, const unsigned char *event, size_t len);

enum { EVENT_MAX = 16 << 20, HEARTBEAT_MS = 1000 };

/* A packet begins with a byte that is 0 before an event. Any other packet ends the stream. */
#if defined(MARIADB_BASE_VERSION) || defined(LIBMARIADB)
#include <mariadb_rpl.h>

#define LIBRARY_READS_LOG true

static bool read_events(MYSQL *mysql, MYSQL_ROW end, uint32_t reader_id, relmq__event_fn fn, void *arg)
{
	MARIADB_RPL *rpl = mariadb_rpl_init(mysql);
	bool ok = rpl != NULL && mariadb_rpl_optionsv(rpl, MARIADB_RPL_FILENAME, end[0], strlen(end[0])) == 0 &&
	    mariadb_rpl_optionsv(rpl, MARIADB_RPL_START, strtoul(end[1], NULL, 10)) == 0 &&
	    mariadb_rpl_optionsv(rpl, MARIADB_RPL_SERVER_ID, reader_id) == 0;
	if (ok)
		ok = mariadb_rpl_open(rpl) == 0;
	mariadb_rpl_close(rpl);

	while (ok) {
		unsigned long len = mysql_net_read_packet(mysql);
		ok = len != packet_error && mysql->net.read_pos[0] == 0;
		if (ok && !fn(arg, mysql->net.read_pos + 1, len - 1))
			break;
	}
	return ok;
}
#else
/* libmysqlclient.so 8.0.33 declares these functions, but does not export them. */
#pragma weak mysql_binlog_open
#pragma weak mysql_binlog_fetch
#define LIBRARY_READS_LOG (mysql_binlog_open != NULL)

static bool read_events(MYSQL *mysql, MYSQL_ROW end, uint32_t reader_id, relmq__event_fn fn, void *arg)
{
	MYSQL_RPL rpl = { .file_name = end[0], .start_position = strtoull(end[1], NULL, 10), .server_id = reader_id };
	bool ok = mysql_binlog_open(mysql, &rpl) == 0;

	while (ok) {
		ok = mysql_binlog_fetch(mysql, &rpl) == 0 && rpl.size > 0;
		if (ok && !fn(arg, rpl.buffer + 1, rpl.size - 1))
			break;
	}
	return ok;
}
#endif

/* Asks for the file and position at which the binary log ends. MySQL 8.4 knows only SHOW BINARY LOG STATUS. */
static relmq_code ask_for_end(relmq__db *db, MYSQL_RES **res, relmq__error *err)
{
	static const char older[] = "SHOW MASTER STATUS", newer[] = "SHOW BINARY LOG STATUS";
	relmq_code code = relmq__db_askf(db, res, err, "%s", older);
	if (code != RELMQ_OK && err->native == ER_PARSE_ERROR)
		code = relmq__db_askf(db, res, err, "%s", newer);
	return code;
}

/* Without the checksum's name a server refuses the reader, and without the capability MariaDB rewrites its GTIDs into
 * statements. The heartbeat also lets the server notice a reader that has gone, and end that reader's thread. */
static relmq_code set_reader_variables(relmq__db *db, relmq__error *err)
{
	long long ns = relmq__min(HEARTBEAT_MS, db->settings->read_timeout_ms / 2) * 1'000'000;
	return relmq__db_runf(db, NULL, err,
	    "SET @master_binlog_checksum = @@global.binlog_checksum, @source_binlog_checksum = @@global.binlog_checksum,"
	    " @master_heartbeat_period = %lld, @source_heartbeat_period = %lld, @mariadb_slave_capability = 4",
	    ns, ns);
}

/* Since 11.4 MariaDB keeps expired logs while too few replicas are connected, and it counts every reader as one. */
static relmq_code refuse_if_counted_as_replica(relmq__db *db, relmq__error *err)
{
	int64_t counts = 0;
	relmq_code code = relmq__db_number(db, 0, &counts, err,
	    "SELECT @@slave_connections_needed_for_purge > 0"
	    " AND (@@binlog_expire_logs_seconds > 0 OR @@max_binlog_total_size > 0)");
	if (code != RELMQ_OK)
		return err->native == ER_UNKNOWN_SYSTEM_VARIABLE ? RELMQ_OK : code;
	if (counts == 0)
		return RELMQ_OK;

	return relmq__fail(err, RELMQ_EDB, 0,
	    "%s would count the doorbell as a replica, and purge logs that a stopped replica needs:"
	    " set slave_connections_needed_for_purge = 0, or leave publisher.doorbell off",
	    db->hosts.text);
}

static relmq_code read_from(
    relmq__db *db, MYSQL_RES *res, uint32_t reader_id, relmq__event_fn fn, void *arg, relmq__error *err)
{
	MYSQL_ROW end = mysql_num_fields(res) >= 2 ? mysql_fetch_row(res) : NULL;
	if (end == NULL || end[0] == NULL || end[1] == NULL)
		return relmq__fail_from(err, RELMQ_EDB, 0, RELMQ_FROM_MYSQL, ER_NO_BINARY_LOGGING,
		    "the binary log of %s is off: start the server with log_bin", db->hosts.text);

	db->mysql->net.max_packet_size = EVENT_MAX;
	if (read_events(db->mysql, end, reader_id, fn, arg))
		return RELMQ_OK;
	return relmq__db_fail(db, "read the binary log", err);
}

/* Calls `fn` for each event, and for a heartbeat after each second without one. Succeeds when `fn` returns false. Fails
 * after mysql.read_timeout of silence, when another thread shuts the socket down, and at an event of over 16 MiB, which
 * the library would keep in memory as a whole. The session can then only be closed.
 *
 * The server ends an earlier reader that has the same `reader_id`, even a replica. If the log is off or a right is
 * missing, `err` says what to do. */
static relmq_code binlog_follow(relmq__db *db, uint32_t reader_id, relmq__event_fn fn, void *arg, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	if (!LIBRARY_READS_LOG)
		return relmq__fail(err, RELMQ_EINVAL, 0,
		    "libmysqlclient %s cannot read the binary log: build relmq with 8.4 or with libmariadb",
		    mysql_get_client_info());

	relmq_code code = set_reader_variables(db, err);
	if (code == RELMQ_OK)
		code = ask_for_end(db, &res, err);
	if (code == RELMQ_OK && db->is_mariadb && mysql_num_rows(res) > 0)
		code = refuse_if_counted_as_replica(db, err);
	if (code == RELMQ_OK)
		code = read_from(db, res, reader_id, fn, arg, err);
	mysql_free_result(res);

	if (code == RELMQ_OK || err->native != ER_SPECIFIC_ACCESS_DENIED_ERROR)
		return code;
	return relmq__fail_from(err, RELMQ_EDB, 0, RELMQ_FROM_MYSQL, ER_SPECIFIC_ACCESS_DENIED_ERROR,
	    "%s may not read the binary log of %s: GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* to it",
	    db->settings->user, db->hosts.text);
}

/* A random server id from 2^31 on, far above the ids that people give to replicas: an equal id would end the replica's
 * connection. */
static uint32_t new_reader_id(void)
{
	return (uint32_t) (1U << 31 | relmq__random_below(1U << 31));
}

static bool stop_at_once(void *arg, const unsigned char *event, size_t len)
{
	(void) arg;
	(void) event;
	(void) len;
	return false;
}

relmq_code relmq__doorbell_try(relmq__db *db, relmq__error *err)
{
	return binlog_follow(db, new_reader_id(), stop_at_once, NULL, err);
}

/* --- the thread ------------------------------------------------------------------------------ */

static void shut_reader_socket(relmq__doorbell *d)
{
	int fd = atomic_exchange(&d->socket, -1);
	if (fd >= 0) {
		(void) shutdown(fd, SHUT_RDWR);
		(void) close(fd);
	}
}

void relmq__doorbell_move(relmq__doorbell *d, size_t server)
{
	if (d->wake == NULL)
		return;
	d->server = server;
	d->sessions++;
	shut_reader_socket(d);
	relmq__queue_wake(d->wake);
}

bool relmq__doorbell_works(const relmq__doorbell *d)
{
	return d->socket >= 0 && d->unseen_renewals < UNTRUSTED_AFTER;
}

unsigned relmq__doorbell_ring(relmq__doorbell *d, bool take)
{
	return (take ? atomic_exchange(&d->ring, 0) : d->ring) | (relmq__doorbell_works(d) ? 0 : RELMQ__RING_MAYBE);
}

/* Rings for an event that concerns the table. The owner is woken only by the first ring of each kind. */
static bool on_event(void *arg, const unsigned char *event, size_t len)
{
	reader *r = arg;
	unsigned news = relmq__binlog_event(&r->table, event, len);

	if ((news & RELMQ__EVENT_DATABASE) != 0) {
		r->bell->unseen_renewals = 0;
		if (!r->worked)
			LOG_INFO("doorbell", "the binary log wakes this relay");
		r->worked = true;
	}

	bool wakes = false;
	if ((news & RELMQ__EVENT_INSERT) != 0)
		wakes = atomic_fetch_add(&r->bell->ring, RELMQ__RING_INSERT) < RELMQ__RING_INSERT;
	if (!wakes && (news & RELMQ__EVENT_MAYBE) != 0)
		wakes = atomic_fetch_or(&r->bell->ring, RELMQ__RING_MAYBE) == 0;
	if (wakes)
		relmq__queue_wake(r->bell->owner);

	return r->bell->unseen_renewals < GIVE_UP;
}

static void listen_once(reader *r, size_t server, uint32_t id, relmq__error *err)
{
	const relmq__mysql_settings *mysql = r->bell->mysql;
	relmq__db db = { 0 };
	relmq__hosts_return(&db.hosts, server);
	if (relmq__db_open(&db, mysql, 1, err) != RELMQ_OK)
		return;

	r->table = (relmq__binlog_table){ .database = mysql->database, .table = r->bell->table };
	r->bell->unseen_renewals = UNTRUSTED_AFTER;
	r->bell->socket = fcntl(db.mysql->net.fd, F_DUPFD_CLOEXEC, 0);

	if (r->bell->socket < 0) {
		(void) relmq__fail_nomem(err);
	} else if (r->session == r->bell->sessions) {
		relmq_code code = binlog_follow(&db, id, on_event, r, err);
		if (code == RELMQ_OK)
			(void) relmq__fail(err, RELMQ_EDB, 0,
			    "the binary log of %s has not shown the relay's renewals: the reader has fallen behind, or"
			    " binlog_do_db or binlog_ignore_db leaves out %s",
			    db.hosts.text, mysql->database);
	}

	shut_reader_socket(r->bell);
	relmq__queue_wake(r->bell->owner);
	relmq__db_close(&db);
}

/* The reader's server id stays the same, so that the server ends an earlier reader whose connection has died. A reader
 * that has worked reconnects without a delay: it may only have met an event that was too large. */
void *relmq__doorbell_main(void *doorbell)
{
	reader r = { .bell = doorbell };
	relmq__outage outage = no_outage;
	uint32_t id = new_reader_id();

	for (;;) {
		relmq__error err;
		relmq__queue_wait(r.bell->wake, r.session == 0 ? -1 : (int) relmq__outage_wait_ms(&outage));
		r.session = r.bell->sessions;
		size_t server = r.bell->server;
		if (server == SIZE_MAX)
			return NULL;

		r.worked = false;
		listen_once(&r, server, id, &err);

		if (r.worked || r.session != r.bell->sessions)
			outage = no_outage;
		else
			relmq__outage_failed(&outage, &err);
	}
}
