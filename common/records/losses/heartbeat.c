/* records/losses/heartbeat.c - writes a heartbeat, and records a loss when an earlier one is missing. The loss is
 * committed first, because the next heartbeat would hide the gap. */
#include "records/losses/heartbeat.h"

#include "base/clock.h"
#include "base/error.h"
#include "db/times.h"
#include "records/losses/loss.h"

enum {
	GAP_MS = 900,       /* between two beats, at least */
	WITHOUT_MS = 10000, /* between two tries while the table or a right is missing */
	KEPT_DAYS = 30
};

#define BEAT_US RELMQ__EPOCH_US("beat_at")

/* Gives the time of the newest heartbeat if the appended condition holds, or no row if the programs had stopped
 * cleanly, as for a planned move. Gives -1 until all heartbeats have expired: a process that still runs finds any loss
 * by itself. */
#define SELECT_UNCLEAN                                                                                       \
	"SELECT IF(expires_at > NOW(6), -1, " BEAT_US ")"                                                    \
	" FROM (SELECT MAX(beat_at) AS beat_at, MAX(expires_at) AS expires_at FROM relmq_process) AS newest" \
	" WHERE expires_at >= beat_at AND "

/* Only for MySQL: MariaDB's create_time is the ctime of a file, which a chmod changes too. */
#define TABLE_IS_NEWER                                                                       \
	"(SELECT create_time FROM information_schema.tables WHERE table_schema = DATABASE()" \
	" AND table_name = 'relmq_process') BETWEEN beat_at AND NOW(6)"

/* The SQL for the server's identity. MariaDB's server_uid would change with the network address. */
static const char *server(const relmq__db *db)
{
	return db->is_mariadb ? "CONCAT(@@server_id)" : "@@server_uuid";
}

/* Sets *had_us as SELECT_UNCLEAN does, if the newest heartbeat is from another server. That says nothing in a cluster,
 * whose members have all commits. Rows that releases up to 0.4.0 have left name no server. */
static relmq_code find_other_server(relmq__db *db, int64_t *had_us, relmq__error *err)
{
	MYSQL_RES *cluster = NULL;
	relmq_code code = relmq__db_number(db, 0, had_us, err,
	    SELECT_UNCLEAN "(SELECT p.server FROM relmq_process p WHERE p.server IS NOT NULL"
	                   " AND IFNULL(p.expires_at, p.beat_at) >= newest.beat_at ORDER BY p.beat_at DESC LIMIT 1)"
	                   " <> CAST(%s AS BINARY)",
	    server(db));

	if (code == RELMQ_OK && *had_us != 0)
		code = relmq__db_askf(db, &cluster, err,
		    "SHOW VARIABLES WHERE Variable_name = 'group_replication_group_name' AND Value <> ''"
		    " OR Variable_name = 'wsrep_provider' AND Value NOT IN ('', 'none')");

	if (code != RELMQ_OK || (cluster != NULL && mysql_num_rows(cluster) > 0))
		*had_us = 0;
	mysql_free_result(cluster);
	return code;
}

static relmq_code record_loss(
    relmq__heartbeat *h, relmq__db *db, int64_t had_us, const char *evidence, relmq__error *err)
{
	relmq_code code = relmq__loss_of_commits(db, had_us, evidence, err);
	if (code == RELMQ_OK)
		*h = (relmq__heartbeat){ .beat_us = had_us, .went_back = true };
	return code;
}

/* Checks for a restore, purges old rows, and inserts this process's row. The row's id is new each time, so it collides
 * neither with an earlier INSERT whose outcome was unknown, nor with a dump that is being loaded. */
static relmq_code begin(relmq__heartbeat *h, relmq__db *db, int64_t lifetime_us, relmq__error *err)
{
	int64_t had_us = 0;
	const char *evidence = "it only may have: the programs last ran on another server, and did not stop cleanly";
	relmq_code code = h->beat_us == 0 ? find_other_server(db, &had_us, err) : RELMQ_OK;
	if (code == RELMQ_OK && h->beat_us == 0 && had_us == 0 && !db->is_mariadb) {
		evidence = "the tables were loaded from a backup of running programs";
		code = relmq__db_number(db, 0, &had_us, err, SELECT_UNCLEAN TABLE_IS_NEWER);
	}

	h->undecided = had_us < 0;
	if (h->undecided)
		return code;

	if (code == RELMQ_OK && had_us > 0)
		code = record_loss(h, db, had_us, evidence, err);
	if (code == RELMQ_OK && relmq__uuid7(h->id) != 0)
		code = relmq__fail(err, RELMQ_EINTERNAL, 0, "the kernel gives no random bytes");

	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err,
		    "DELETE FROM relmq_process WHERE beat_at < NOW(6) - INTERVAL %d DAY"
		    " OR (" RELMQ__SQL_STOPPED_CLEANLY
		    " AND beat_at < NOW(6) - INTERVAL 1 HOUR) ORDER BY id LIMIT 1000",
		    KEPT_DAYS);
	if (code != RELMQ_OK)
		return code;

	return relmq__db_runf(db, NULL, err,
	    "INSERT INTO relmq_process (id, beats, beat_at, expires_at)"
	    " VALUES (%s:text, 1, NOW(6), " RELMQ__NOW_PLUS("NULLIF(%lld, 0)") ")",
	    h->id, (long long) lifetime_us);
}

/* Raises the count in this process's row. A missing count is a loss only if the next heartbeat misses it too: a node of
 * a cluster may still be applying the last commits. */
static relmq_code beat(relmq__heartbeat *h, relmq__db *db, int64_t lifetime_us, bool lacks_commit, relmq__error *err)
{
	uint64_t found = 0;
	relmq_code code = RELMQ_OK;
	if (h->beats > 0 && !lacks_commit)
		code = relmq__db_runf(db, &found, err,
		    "UPDATE relmq_process SET beats = %lld, beat_at = NOW(6),"
		    " expires_at = " RELMQ__NOW_PLUS("NULLIF(%lld, 0)") " WHERE id = %s:text AND beats >= %lld",
		    (long long) h->beats + 1, (long long) lifetime_us, h->id, (long long) h->beats);
	if (code != RELMQ_OK)
		return code;

	bool misses = h->beats > 0 && found == 0;
	if (misses && !h->undecided && lifetime_us > 0) {
		h->undecided = true;
		return RELMQ_OK;
	}

	if (misses)
		code = record_loss(h, db, h->beat_us, "a running process misses what it had committed", err);
	if (code == RELMQ_OK && h->beats == 0)
		code = begin(h, db, lifetime_us, err);
	if (code != RELMQ_OK || (h->beats == 0 && h->undecided))
		return code;

	h->undecided = false;
	h->beats++;

	int64_t now_us = 0;
	code =
	    relmq__db_runf(db, NULL, err, "UPDATE relmq_process SET server = %s WHERE id = %s:text", server(db), h->id);
	if (code == RELMQ_OK)
		code = relmq__db_number(db, 0, &now_us, err, "SELECT " RELMQ__EPOCH_US("NOW(6)"));
	h->beat_us = code == RELMQ_OK ? now_us : h->beat_us;
	return code;
}

relmq_code relmq__heartbeat_write(
    relmq__heartbeat *h, relmq__db *db, int64_t interval_ms, bool lacks_commit, relmq__error *err)
{
	relmq__error failure = {};
	if (interval_ms > 0 ? relmq__now_ms() < h->next_ms : h->beats == 0)
		return RELMQ_OK;

	int64_t lifetime_ms = interval_ms > 0 ? interval_ms + 2 * (int64_t) GAP_MS : 0;
	relmq_code code = beat(h, db, lifetime_ms * 1000, lacks_commit, &failure);
	if (code == RELMQ_EDB && (db->class == RELMQ__DB_RECONNECT || db->class == RELMQ__DB_FAIL_OVER)) {
		if (err != NULL)
			*err = failure;
		return code;
	}

	h->next_ms = relmq__now_ms() + (code != RELMQ_OK && h->beat_us == 0 ? WITHOUT_MS : GAP_MS);
	return RELMQ_OK;
}
