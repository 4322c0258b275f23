/* admin/install/handover/grants.c - prints the accounts and GRANTs of a service.
 *
 * Like the script of the tables, this one must pass through any tool, so its own comments have no quote and no
 * semicolon. Every statement may be repeated, and only adds: no other service can lose a right by it. */
#include <ctype.h>
#include <string.h>

#include <relmq/version.h>

#include "admin/install/handover/handover.h"
#include "base/sentence.h"
#include "db/literal.h"
#include "needs/tables.h"
#include "program/program.h"

enum { MYSQL_USER_MAX = 32 };

/* A name stands in comments too, which a line break would end. */
static bool has_control_character(const char *name)
{
	for (; *name != '\0'; name++)
		if (iscntrl((unsigned char) *name))
			return true;
	return false;
}

static const char *purpose_of(unsigned programs)
{
	switch (programs) {
	case RELMQ__FOR_RELAY:
		return "relmq-publisher";
	case RELMQ__FOR_CONSUMER:
		return "relmq-consumer";
	case RELMQ__FOR_SERVE:
		return "relmq serve";
	case RELMQ__FOR_ADMIN:
		return "relmq setup, and the commands of operators";
	default:
		return "relmq run, relmq setup, and the commands of operators";
	}
}

/* These rights reach beyond the service's database, and the programs work without them, so the DBA decides. */
static void add_server_rights(relmq__buf *sql, const relmq__settings *s, const relmq__account *account)
{
	bool relays = (account->programs & RELMQ__FOR_RELAY) != 0;
	bool is_daemon = relays || (account->programs & RELMQ__FOR_CONSUMER) != 0;

	if (relays && s->publisher.doorbell)
		relmq__sql_addf(sql,
		    "-- publisher.doorbell works only with this right, which shows every change on the server:\n"
		    "--   GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO %s:name@`%%`\n",
		    account->name);
	if (is_daemon && s->mysql.minimal_row_images)
		relmq__sql_addf(sql,
		    "-- mysql.minimal_row_images works only with this right (BINLOG ADMIN on MariaDB), which also allows\n"
		    "-- writing without the binary log:\n"
		    "--   GRANT SESSION_VARIABLES_ADMIN ON *.* TO %s:name@`%%`\n",
		    account->name);
}

static void add_account(relmq__buf *sql, const relmq__settings *s, const relmq__account *account)
{
	relmq__sql_addf(sql, "\n-- For %s.\nCREATE USER IF NOT EXISTS %s:name@`%%` ACCOUNT LOCK;\n",
	    purpose_of(account->programs), account->name);

	relmq__table_need need;
	for (size_t at = 0; relmq__table_needs_next(account->programs, s, &at, &need);) {
		relmq__table_need_add_grant(sql, &need, s->mysql.database, account->name, "%");
		relmq__buf_adds(sql, ";\n");
	}

	add_server_rights(sql, s, account);
}

/* Only the service's developers know these tables and accounts. */
static void add_own_rights(relmq__buf *sql, const relmq__settings *s, const relmq__accounts *accounts)
{
	bool calls_out = false;
	relmq__buf_adds(sql, "\n-- relmq cannot know the rest. Ask the developers of the service for it:\n");

	for (const relmq__account *a = accounts->items; a < accounts->items + accounts->count; a++) {
		if ((a->programs & RELMQ__FOR_CONSUMER) != 0)
			relmq__sql_addf(sql,
			    "-- * Handlers in SQL or C run as %s:name, which needs rights on the tables that they use.\n",
			    a->name);
		if ((a->programs & RELMQ__FOR_ADMIN) != 0 && s->check_count > 0)
			relmq__sql_addf(sql,
			    "-- * Checks run as %s:name, which needs SELECT on the tables that they compare.\n",
			    a->name);
	}

	relmq__sql_addf(
	    sql, "-- * The application needs INSERT on %s:name.message_outbox to send messages.\n", s->mysql.database);
	for (size_t i = 0; i < s->consumer.queue_count; i++)
		if (relmq__handler_kind_is_external(s->consumer.queues[i].handler.kind))
			calls_out = true;
	if (calls_out)
		relmq__sql_addf(sql,
		    "-- * The service behind an http or exec handler needs INSERT on %s:name.message_inbox to claim them.\n",
		    s->mysql.database);
}

int relmq__handover_print_grants(const relmq__settings *s, const relmq__args *a)
{
	const relmq__accounts accounts = relmq__accounts_of(s, a, s->mysql.user_unset ? NULL : s->mysql.user);
	for (const relmq__account *one = accounts.items; one < accounts.items + accounts.count; one++) {
		if (has_control_character(one->name) || has_control_character(s->mysql.database))
			return relmq__program_misuse(
			    "setup: the name of the account or the database has a control character");
		if (accounts.count > 1 && strlen(one->name) > MYSQL_USER_MAX)
			return relmq__program_misuse("setup: %s",
			    relmq__sentence_of(
			        "the account %s would be longer than the %d characters that MySQL allows: give"
			        " the service a shorter name with --service",
			        one->name, MYSQL_USER_MAX)
			        .text);
	}

	relmq__buf sql = { 0 };
	relmq__sql_addf(&sql,
	    "-- relmq " RELMQ_VERSION
	    ": the accounts for the database %s:name, and their rights on the tables of relmq.\n"
	    "-- Run this after the script that creates the tables. It may be run again, and takes no right away.\n"
	    "-- An account that is new stays locked until it gets a password:\n"
	    "--   ALTER USER account IDENTIFIED BY password ACCOUNT UNLOCK\n"
	    "-- To admit only some hosts, replace the host %% throughout.\n",
	    s->mysql.database);
	for (size_t i = 0; i < accounts.count; i++)
		add_account(&sql, s, &accounts.items[i]);
	add_own_rights(&sql, s, &accounts);

	int status = sql.failed ? relmq__program_fail("setup: out of memory") : RELMQ__EXIT_OK;
	if (status == RELMQ__EXIT_OK) {
		(void) fputs(sql.data, stdout);
		relmq__accounts_tell_of_name(&accounts, "mysql.user");
	}
	relmq__buf_free(&sql);
	return status;
}
