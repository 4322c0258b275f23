/* admin/health/inspect/durability.c - reads the server's variables, and judges them as the servers' manuals do.
 *
 * Each variable has its own statement, because a server may lack any of them, and SHOW VARIABLES reads all 700. */
#include "admin/health/inspect/durability.h"

#include <string.h>
#include <strings.h>

#include "base/error.h"

#define OF_MACHINE "a power cut, or a crash of the operating system,"
#define LOSES      "loses the last commits, and so messages and effects that were acknowledged"
#define DAMAGES    "can damage the tables, and so lose messages and effects that were acknowledged"

typedef struct reading {
	relmq__db *db;
	relmq__unsafe_settings *out;
	relmq_code code; /* of the first failure, after which no statement runs */
	relmq__error *err;
} reading;

typedef struct value {
	char text[40]; /* "": the server has no such value */
} value;

static bool is_absent(const relmq__error *err)
{
	return err->native == ER_UNKNOWN_SYSTEM_VARIABLE || err->native == ER_NO_SUCH_TABLE ||
	    err->native == ER_TABLEACCESS_DENIED_ERROR;
}

static value select_value(reading *r, const char *lead, const char *rest)
{
	value v = { "" };
	MYSQL_RES *res = NULL;
	if (r->code != RELMQ_OK)
		return v;

	relmq_code code = relmq__db_askf(r->db, &res, r->err, "SELECT %s%s", lead, rest);
	r->code = code == RELMQ_EDB && is_absent(r->err) ? RELMQ_OK : code;

	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	if (row != NULL && row[0] != NULL)
		(void) snprintf(v.text, sizeof(v.text), "%s", row[0]);
	mysql_free_result(res);
	return v;
}

static value variable(reading *r, const char *name)
{
	return select_value(r, "@@GLOBAL.", name);
}

static bool is(value v, const char *text)
{
	return strcasecmp(v.text, text) == 0;
}

static bool is_on(value v)
{
	return is(v, "1") || is(v, "ON");
}

static bool is_off(value v)
{
	return is(v, "0") || is(v, "OFF");
}

/* A member of Galera or Group Replication gets back from the others what it has lost. */
static bool is_in_cluster(reading *r)
{
	value provider = variable(r, "wsrep_provider");
	if (!is(provider, "") && !is(provider, "none")) {
		if (!is_off(variable(r, "wsrep_on")))
			return true;
	}
	return !is(variable(r, "group_replication_group_name"), "");
}

static void add(reading *r, const char *name, value v, const char *event, const char *effect, const char *remedy)
{
	relmq__unsafe_setting *s = &r->out->items[r->out->count++];
	bool in_cluster = is_in_cluster(r);

	s->remedy = remedy;
	(void) snprintf(s->subject, sizeof(s->subject), "%s=%s", name, v.text);
	(void) snprintf(s->recorded, sizeof(s->recorded), "%s=%s%s", name, v.text, in_cluster ? " in a cluster" : "");
	(void) snprintf(s->risk, sizeof(s->risk), "%s %s%s", event, effect,
	    in_cluster ? ", if it hits all members of the cluster at once" : "");

	if (r->code == RELMQ_OK)
		r->code = relmq__loss_is_accepted(r->db, s->recorded, &s->is_acknowledged, &s->acknowledgement, r->err);
}

/* With a binary log, InnoDB syncs only a transaction's prepare, and recovery rolls back what the binary log lacks.
 * MariaDB's value 3 syncs the commit too. A binary log that MariaDB keeps in InnoDB needs no sync of its own. */
static void judge_commits(reading *r)
{
	value flush = variable(r, "innodb_flush_log_at_trx_commit"), sync = variable(r, "sync_binlog");
	if (is(flush, "0") || is(flush, "2"))
		add(r, "innodb_flush_log_at_trx_commit", flush, is(flush, "0") ? "any crash of the server" : OF_MACHINE,
		    LOSES, "set it to 1");

	if (is(sync, "1") || is(sync, "") || is(flush, "3"))
		return;
	if (!is_on(variable(r, "log_bin")))
		return;
	if (is(variable(r, "binlog_storage_engine"), ""))
		add(r, "sync_binlog", sync, OF_MACHINE, LOSES, "set it to 1");
}

/* Aurora's storage has no torn pages. MariaDB's "fast" does not sync the data files, and MySQL's DETECT_ONLY keeps no
 * copy of a page. */
static void judge_files(reading *r)
{
	value method = variable(r, "innodb_flush_method"), twice = variable(r, "innodb_doublewrite");
	if (is(method, "nosync") || is(method, "littlesync"))
		add(r, "innodb_flush_method", method, OF_MACHINE, DAMAGES, "set it to O_DIRECT");

	if (is_off(twice))
		twice = (value){ "OFF" };
	if (is(twice, "OFF") || is(twice, "DETECT_ONLY")) {
		if (is(variable(r, "aurora_version"), ""))
			add(r, "innodb_doublewrite", twice, "unless the storage writes pages atomically, " OF_MACHINE,
			    DAMAGES, "set it to ON");
	} else if (is(twice, "fast")) {
		add(r, "innodb_doublewrite", twice, OF_MACHINE, DAMAGES, "set it to ON");
	}

	if (r->db->is_mariadb)
		return;

	value redo = select_value(r, "variable_value FROM performance_schema.global_status",
	    " WHERE variable_name = 'Innodb_redo_log_enabled'");
	if (is_off(redo))
		add(r, "Innodb_redo_log_enabled", redo, "any crash of the server", "loses the whole database",
		    "run ALTER INSTANCE ENABLE INNODB REDO_LOG");
}

relmq_code relmq__unsafe_settings_read(relmq__db *db, relmq__unsafe_settings *out, relmq__error *err)
{
	reading r = { db, out, RELMQ_OK, err };
	*out = (relmq__unsafe_settings){ .count = 0 };
	judge_commits(&r);
	judge_files(&r);
	if (r.code != RELMQ_OK)
		out->count = 0;
	return r.code;
}

relmq_code relmq__unsafe_setting_find(relmq__db *db, const char *subject, relmq__unsafe_setting *out, relmq__error *err)
{
	relmq__unsafe_settings all;
	relmq_code code = relmq__unsafe_settings_read(db, &all, err);

	for (size_t i = 0; i < all.count; i++)
		if (strcasecmp(all.items[i].subject, subject) == 0) {
			*out = all.items[i];
			return RELMQ_OK;
		}

	if (code != RELMQ_OK)
		return code;
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "the server has no unsafe setting %s: give NAME=VALUE as `relmq status` shows it now", subject);
}
