/* admin/install/setup/command.c - `relmq setup`: reads the options, and runs the database's part and then the
 * broker's. */
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/audit/rounds/audit.h"
#include "admin/health/inspect/durability.h"
#include "admin/install/handover/handover.h"
#include "admin/install/setup/broker.h"
#include "admin/install/setup/tables.h"
#include "admin/shell.h"
#include "base/error.h"
#include "base/shipped.h"
#include "needs/check.h"
#include "program/program.h"
#include "records/homes/upgrade.h"
#include "records/saga/saga_needs.h"

enum { RABBITMQ_OLDEST = 31000, PREVIEW_LOCK_WAIT_S = 10 };

/* The choices of --print. */
typedef enum mode { SET_UP = -1, PRINT_SQL, PRINT_DEFINITIONS, PRINT_GRANTS, PRINT_BROKER, PRINT_PLAN } mode;

/* Parses a version such as "4.1" or "4.1.2" into a number like that of relmq__conn_version(). 0: not valid. */
static unsigned version_of(const char *text)
{
	unsigned long parts[3] = { 0 };
	for (size_t i = 0; i < 3; i++) {
		size_t digits = strspn(text, "0123456789");
		if (digits < 1 || digits > 2)
			return 0;
		parts[i] = strtoul(text, NULL, 10);
		if (text[digits] != '.')
			return i > 0 && text[digits] == '\0' ? (unsigned) (parts[0] * 10000 + parts[1] * 100 + parts[2])
			                                     : 0;
		text += digits + 1;
	}
	return 0;
}

static const char *misuse_in(const relmq__args *a, mode m)
{
	const char *version = relmq__args_text(a, "--rabbitmq");
	bool names_accounts = relmq__args_has(a, "--each-program") || relmq__args_has(a, "--service");

	if (m != SET_UP && (relmq__args_has(a, "--dry-run") || relmq__args_has(a, "--force")))
		return "--print changes nothing, and takes neither --dry-run nor --force";
	if (m != SET_UP && (relmq__args_has(a, "--prune") || relmq__args_has(a, "--bind-now")))
		return "--print changes nothing, and does not take --prune or --bind-now";
	if (m != SET_UP && relmq__args_has(a, "--share-name"))
		return "--print changes nothing, and does not take --share-name";
	if (m != SET_UP && relmq__args_has(a, "--move-outbox"))
		return "--print changes nothing, and does not take --move-outbox";
	if ((m != SET_UP) + relmq__args_has(a, "--take-queues") + relmq__args_has(a, "--share-queues") > 1)
		return "give only one of --print, --take-queues and --share-queues";
	if (m != PRINT_SQL && relmq__args_has(a, "--from-nothing"))
		return "--from-nothing needs --print sql";
	if ((m == PRINT_SQL || m == PRINT_GRANTS) && relmq__args_has(a, "--nodes"))
		return "--print sql and --print grants do not take --nodes";
	if (m != PRINT_GRANTS && m != PRINT_BROKER && names_accounts)
		return "--each-program and --service need --print grants or --print broker";
	if (m != PRINT_DEFINITIONS && m != PRINT_BROKER && version != NULL)
		return "--rabbitmq needs --print broker or --print definitions";
	return version != NULL && version_of(version) < RABBITMQ_OLDEST
	    ? "--rabbitmq takes a version from 3.10 on, such as 4.1"
	    : NULL;
}

/* A key that cascades, or sets NULL, lets the relay delete. So does any key while the relay keeps its rows for ever. */
static relmq_code refuse_foreign_key(relmq__db *db, const relmq__publisher_settings *p, relmq__error *err)
{
	MYSQL_RES *keys = NULL;
	if (p->keep_sent && p->sent_retention_ms == 0)
		return RELMQ_OK;

	relmq_code code = relmq__db_askf(db, &keys, err,
	    "SELECT constraint_name, table_name FROM information_schema.referential_constraints"
	    " WHERE unique_constraint_schema = DATABASE()"
	    " AND referenced_table_name = 'message_outbox' AND delete_rule IN ('RESTRICT', 'NO ACTION') LIMIT 1");
	MYSQL_ROW key = code == RELMQ_OK ? mysql_fetch_row(keys) : NULL;
	if (key != NULL)
		code = relmq__fail(err, RELMQ_EINVAL, 0,
		    "the foreign key %s of table %s keeps the relay from deleting sent rows of message_outbox: drop that"
		    " key, and store the message's msg_id instead",
		    key[0], key[1]);

	mysql_free_result(keys);
	return code;
}

/* Comes after the tables, in which a person's acknowledgement is kept, and before the queues, so that no message flows
 * in a new installation. */
static relmq_code refuse_unsafe_settings(relmq__db *db, relmq__error *err)
{
	relmq__unsafe_settings all;
	size_t count = 0;
	if (db->read_only)
		return RELMQ_OK;

	relmq_code code = relmq__unsafe_settings_read(db, &all, err);
	(void) fflush(stdout);
	for (const relmq__unsafe_setting *s = all.items; s < all.items + all.count; s++) {
		if (s->is_acknowledged)
			continue;
		(void) relmq__program_fail(
		    "setup: the database has %s: " RELMQ__UNSAFE_SETTING, s->subject, s->risk, s->remedy, s->subject);
		count++;
	}

	if (count == 0)
		return code;
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "the queues are not set up, because a crash of the database could lose messages: change or accept the"
	    " setting(s) above, and run this again");
}

static int set_up_tables(const relmq__settings *s, bool changes)
{
	relmq__db db;
	relmq__error err = {};
	relmq__mysql_settings long_timeouts = s->mysql;

	relmq_code code = changes ? relmq__migrate_open(&db, &long_timeouts, &err)
	                          : relmq__db_open_any(&db, &s->mysql, PREVIEW_LOCK_WAIT_S, false, &err);
	if (code == RELMQ_OK && changes) /* a table without rights would look like a missing one */
		code = relmq__rights_check(RELMQ__FOR_ADMIN, &db, s, &err);
	if (code == RELMQ_OK)
		code = relmq__upgrade_check_setup(&db, s, &err);
	if (code == RELMQ_OK)
		code = changes ? relmq__tables_set_up(&db, s, &err) : relmq__tables_preview(&db, s, false, &err);

	if (code == RELMQ_OK)
		code = refuse_unsafe_settings(&db, &err);
	if (code == RELMQ_OK)
		code = refuse_foreign_key(&db, &s->publisher, &err);

	return relmq__tables_close(&db, "setup", &s->mysql, code, &err);
}

/* To an account without rights on relmq's tables, any database looks new. */
static bool can_ask(relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	if (relmq__db_open_any(db, &s->mysql, PREVIEW_LOCK_WAIT_S, false, err) != RELMQ_OK)
		return false;

	int64_t unused;
	relmq_code code = relmq__db_number(db, 0, &unused, err, "SELECT version FROM relmq_schema LIMIT 0");
	return code == RELMQ_OK || err->native != ER_TABLEACCESS_DENIED_ERROR;
}

/* Before the hand-over there is no account to ask with, so the script is for a new database. On tables that exist, that
 * script stops with an error before it records anything. */
static int print_sql(const relmq__settings *s, bool from_nothing)
{
	relmq__db db = { 0 };
	relmq__error err = {};
	const char *obstacle = relmq__program_unread_secret();

	bool asks = !from_nothing && obstacle == NULL;
	if (asks && !can_ask(&db, s, &err)) {
		obstacle = err.text;
		asks = false;
	}
	if (obstacle != NULL)
		(void) relmq__program_fail(
		    "setup: this script is for a new database; for that of an upgrade, relmq must be able to look: %s",
		    obstacle);

	relmq_code code = relmq__tables_preview(asks ? &db : NULL, s, true, &err);
	if (code == RELMQ_EDB && err.native == ER_TABLEACCESS_DENIED_ERROR)
		code =
		    relmq__fail(&err, RELMQ_EDB, 0, "%s; use an account that may read all of relmq's tables", err.text);
	return relmq__tables_close(&db, "setup", &s->mysql, code, &err);
}

static bool print_definitions(relmq__setup *setup, const char *version)
{
	if (version != NULL)
		setup->cluster.version = version_of(version);
	else if (!relmq__setup_connect(setup))
		return false;
	if (setup->cluster.nodes == 0)
		(void) relmq__program_fail("setup: these definitions are for one node; for a cluster give --nodes 3");
	return relmq__setup_print_definitions(setup, version != NULL);
}

static void print_script_call(const relmq__args *a)
{
	relmq__buf file = { 0 };
	const char *named = relmq__args_text(a, "--config"), *config = named != NULL ? named : getenv("RELMQ_CONFIG");
	config = config != NULL ? config : a->program->default_config;
	if (config != NULL)
		relmq__shell_word(&file, config, strlen(config));

	(void) relmq__program_fail(
	    "setup: policies were neither set nor verified: unless the script of `relmq setup --print broker` has set "
	    "them, set rabbitmq.management_url, or run on a "
	    "node of the broker: %s --config %s",
	    relmq__shell_quoted(relmq__shipped("rabbit-policies/apply.sh").path).text,
	    file.len > 0 ? file.data : "FILE");
	relmq__buf_free(&file);
}

static bool set_up_without_broker(relmq__setup *setup)
{
	relmq__error err = {};
	relmq_code code = relmq__setup_without_broker(setup, &err);
	return relmq__tables_close(&setup->db, "setup", &setup->settings->mysql, code, &err) == RELMQ__EXIT_OK;
}

static bool read_rows(relmq__setup *setup)
{
	relmq__error err = {};
	relmq_code code = relmq__setup_session(setup, &err);
	if (code == RELMQ_OK)
		code = relmq__setup_unless_unmigrated(
		    setup, relmq__broker_row_read(&setup->db, &setup->choice, &err), &err);
	if (code == RELMQ_OK)
		code = relmq__setup_read_rows(setup, &err);
	if (code == RELMQ_OK)
		return true;

	(void) relmq__program_fail("setup: %s", err.text);
	return false;
}

/* Does the file suit the sagas and the messages that exist? */
static bool suits_open_work(relmq__setup *setup)
{
	relmq__error err = {};
	relmq_code code = relmq__setup_session(setup, &err);
	if (code == RELMQ_OK)
		code = relmq__sagas_fit(&setup->db, setup->settings, false, &err);
	if (code == RELMQ_OK)
		code = relmq__setup_check_names(setup, &err);
	if (code == RELMQ_OK)
		code = relmq__setup_check_saga_retentions(setup, &err);
	if (code == RELMQ_OK)
		return true;

	(void) relmq__program_fail("setup: %s", err.text);
	return false;
}

static bool begin_audit(relmq__setup *setup)
{
	const relmq__consumer_settings *c = &setup->settings->consumer;
	relmq__error err = {};
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; code == RELMQ_OK && setup->settings->audit && !setup->dry_run && i < c->queue_count; i++)
		code = relmq__audit_begin(&setup->db, c->queues[i].queue, c->queues[i].name, &err);
	if (code == RELMQ_OK)
		return true;

	return relmq__tables_close(&setup->db, "setup", &setup->settings->mysql, code, &err) == RELMQ__EXIT_OK;
}

static bool check_and_connect(relmq__setup *setup)
{
	if (!read_rows(setup))
		return false;
	if (!relmq__setup_check_vhost(setup))
		return false;
	if (!begin_audit(setup))
		return false;
	return relmq__setup_connect(setup);
}

static bool set_up_queues(relmq__setup *setup)
{
	if (!relmq__setup_check_homes(setup))
		return false;
	if (!relmq__setup_note_late_queues(setup))
		return false;
	if (!relmq__setup_rows(setup, false))
		return false;

	if (!relmq__setup_broker(setup))
		return false;

	if (!relmq__setup_rows(setup, true))
		return false;
	if (!relmq__setup_record_homes(setup))
		return false;
	if (!relmq__setup_record_shared_names(setup))
		return false;
	return relmq__setup_bindings(setup);
}

static bool set_up(relmq__setup *setup, const relmq__args *a)
{
	const relmq__settings *s = setup->settings;
	if (set_up_tables(s, !setup->dry_run) != RELMQ__EXIT_OK)
		return false;
	(void) fflush(stdout);

	if (!suits_open_work(setup))
		return false;

	if (s->broker == RELMQ__BROKER_NONE) {
		if (!begin_audit(setup))
			return false;
		return set_up_without_broker(setup);
	}
	if (s->dlx.queue_count == 0 && !setup->moves_outbox) {
		if (printf("broker: the configuration names no queue\n") <= 0)
			return false;
		if (!relmq__setup_record_vhost(setup))
			return false;
		if (s->publisher.exchange_count == 0)
			return true;
		if (!relmq__setup_connect(setup))
			return false;
		return relmq__setup_exchanges(setup);
	}

	if (!check_and_connect(setup))
		return false;
	if (s->dlx.queue_count == 0) {
		if (!relmq__setup_exchanges(setup))
			return false;
		return relmq__setup_vhost(setup);
	}

	if (!set_up_queues(setup))
		return false;
	if (setup->faults > 0)
		return false;
	if (!relmq__setup_vhost(setup))
		return false;
	if (!relmq__setup_tell_of_others(setup))
		return false;

	relmq__setup_delete_old_tiers(setup);
	if (s->rabbitmq.management_url[0] == '\0')
		print_script_call(a);
	return true;
}

/* A user who allows one attempt expects one call. A file that sets "on_error": "by_cause" asks for more. */
static void tell_of_repeats(const relmq__setup *setup, const relmq__consumer_queue *q)
{
	bool expects_one_call = q->max_attempts == 1 && q->on_error == RELMQ__ERROR_ATTEMPT;
	if (expects_one_call && q->outage_limit_ms > 0 && relmq__handler_kind_is_external(q->handler.kind))
		relmq__setup_say(setup, false, "note: queue", q->queue,
		    "even one attempt repeats its call after a time-out, a crash of the service, or HTTP 401, 403, 404,"
		    " 429 or 502 to 504; \"outage_limit\": \"0s\" stops that");
}

int relmq__admin_setup(const relmq__settings *s, const relmq__args *a)
{
	mode m = (mode) relmq__args_number(a, "--print", SET_UP);
	const char *misuse = misuse_in(a, m);
	if (misuse != NULL)
		return relmq__program_misuse("setup: %s", misuse);

	if (m == PRINT_SQL)
		return print_sql(s, relmq__args_has(a, "--from-nothing"));
	if (m == PRINT_GRANTS)
		return relmq__handover_print_grants(s, a);
	if (m == PRINT_PLAN)
		return relmq__policy_print_plan(s);
	if (m == PRINT_BROKER) {
		const char *version = relmq__args_text(a, "--rabbitmq");
		return relmq__handover_print_broker(s, a, version != NULL ? version_of(version) : 0);
	}

	if (s->broker == RELMQ__BROKER_NONE && (m == PRINT_DEFINITIONS || relmq__args_has(a, "--nodes")))
		return relmq__program_misuse("setup: %s needs a broker, but broker is \"none\"",
		    m == PRINT_DEFINITIONS ? "--print definitions" : "--nodes");
	if (s->broker == RELMQ__BROKER_NONE && relmq__args_has(a, "--move-outbox"))
		return relmq__program_misuse("setup: --move-outbox needs a broker, but broker is \"none\"");
	if (m == PRINT_DEFINITIONS && s->dlx.queue_count == 0)
		return relmq__program_misuse("setup: the configuration names no queue, so there are no definitions");

	relmq__dlx_queue ladders[2 * RELMQ__QUEUES_MAX]; /* each saga can add a queue */
	relmq__settings own = *s;
	own.dlx.queues = ladders;
	for (size_t i = 0; i < s->dlx.queue_count; i++)
		ladders[i] = s->dlx.queues[i];

	relmq__setup setup = { .settings = &own,
		.ladders = ladders,
		.dry_run = relmq__args_has(a, "--dry-run"),
		.force = relmq__args_has(a, "--force"),
		.prune = relmq__args_has(a, "--prune"),
		.binds_now = relmq__args_has(a, "--bind-now"),
		.moves_outbox = relmq__args_has(a, "--move-outbox"),
		.shares_name = relmq__args_has(a, "--share-name"),
		.wish = RELMQ__HOME_KEEP,
		.homes = calloc(s->consumer.queue_count + 1, sizeof(relmq__home)),
		.cluster.nodes = (size_t) relmq__args_number(a, "--nodes", 0) };
	if (setup.homes == NULL)
		return relmq__program_fail("setup: out of memory");
	if (relmq__args_has(a, "--take-queues"))
		setup.wish = RELMQ__HOME_TAKE;
	else if (relmq__args_has(a, "--share-queues"))
		setup.wish = RELMQ__HOME_SHARE;

	bool ok = m == SET_UP ? set_up(&setup, a) : print_definitions(&setup, relmq__args_text(a, "--rabbitmq"));
	relmq__setup_tell_of_names(&setup);
	if (ok && setup.prune && setup.bindings.removed > 0) {
		relmq__conn_close(
		    &setup.conn, true); /* the inventory opens its own, and the broker may limit their number */
		relmq__setup_review_guards(&setup);
	}

	for (size_t i = 0; ok && m == SET_UP && i < s->consumer.queue_count; i++)
		tell_of_repeats(&setup, &s->consumer.queues[i]);
	relmq__setup_close(&setup);

	if (ok && m == SET_UP && !setup.dry_run)
		relmq__setup_statements(s);
	return ok ? RELMQ__EXIT_OK : RELMQ__EXIT_FAILED;
}
