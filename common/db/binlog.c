/* db/binlog.c - asks for the log's end, and for the events from there on, with either client library. */
#include "db/binlog.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"

enum { EVENT_MAX = 16 << 20, HEARTBEAT_MS = 1000 };

/* A packet begins with a byte that is 0 before an event. Any other packet ends the stream. */
#if defined(MARIADB_BASE_VERSION) || defined(LIBMARIADB)
#include <mariadb_rpl.h>

static bool read_events(MYSQL *mysql, MYSQL_ROW end, uint32_t reader_id, relmq__event_fn fn, void *arg)
{
	MARIADB_RPL *rpl = mariadb_rpl_init(mysql);
	bool ok = rpl != NULL && mariadb_rpl_optionsv(rpl, MARIADB_RPL_FILENAME, end[0], strlen(end[0])) == 0 &&
	    mariadb_rpl_optionsv(rpl, MARIADB_RPL_START, strtoul(end[1], NULL, 10)) == 0 &&
	    mariadb_rpl_optionsv(rpl, MARIADB_RPL_SERVER_ID, reader_id) == 0 && mariadb_rpl_open(rpl) == 0;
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

/* MySQL 8.4 knows only the second statement. */
static relmq_code ask_for_end(relmq__db *db, MYSQL_RES **res, relmq_error *err)
{
	static const char older[] = "SHOW MASTER STATUS", newer[] = "SHOW BINARY LOG STATUS";
	relmq_code code = relmq__db_query(db, older, sizeof(older) - 1, res, err);
	if (code != RELMQ_OK && err->native == ER_PARSE_ERROR)
		code = relmq__db_query(db, newer, sizeof(newer) - 1, res, err);
	return code;
}

/* Without the checksum's name a server refuses the reader, and without the capability MariaDB rewrites its GTIDs into
 * statements. A failed heartbeat also ends the server's thread for a reader that has gone. */
static relmq_code introduce(relmq__db *db, relmq_error *err)
{
	long long ns = relmq__earlier(HEARTBEAT_MS, db->settings->read_timeout_ms / 2) * 1000000;
	return relmq__db_execf(db, NULL, err,
	    "SET @master_binlog_checksum = @@global.binlog_checksum, @source_binlog_checksum = @@global.binlog_checksum,"
	    " @master_heartbeat_period = %lld, @source_heartbeat_period = %lld, @mariadb_slave_capability = 4",
	    ns, ns);
}

static relmq_code read_from(
    relmq__db *db, MYSQL_RES *res, uint32_t reader_id, relmq__event_fn fn, void *arg, relmq_error *err)
{
	MYSQL_ROW end = mysql_num_fields(res) >= 2 ? mysql_fetch_row(res) : NULL;
	if (end == NULL || end[0] == NULL || end[1] == NULL)
		return relmq__fail_from(err, RELMQ_EDB, 0, RELMQ_FROM_MYSQL, ER_NO_BINARY_LOGGING,
		    "the binary log of %.80s is off: start the server with log_bin", db->hosts.text);
	db->mysql->net.max_packet_size = EVENT_MAX;
	if (read_events(db->mysql, end, reader_id, fn, arg))
		return RELMQ_OK;
	return relmq__db_fail(db, "read the binary log", err);
}

relmq_code relmq__binlog_follow(relmq__db *db, uint32_t reader_id, relmq__event_fn fn, void *arg, relmq_error *err)
{
	MYSQL_RES *res = NULL;
	relmq_code code = introduce(db, err);
	if (code == RELMQ_OK)
		code = ask_for_end(db, &res, err);
	if (code == RELMQ_OK)
		code = read_from(db, res, reader_id, fn, arg, err);
	mysql_free_result(res);
	if (code == RELMQ_OK || err->native != ER_SPECIFIC_ACCESS_DENIED_ERROR)
		return code;
	return relmq__fail_from(err, RELMQ_EDB, 0, RELMQ_FROM_MYSQL, ER_SPECIFIC_ACCESS_DENIED_ERROR,
	    "%.40s may not read the binary log of %.80s: GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* to it",
	    db->settings->user, db->hosts.text);
}
