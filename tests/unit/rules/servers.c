/* rules/servers.c - the cases of the rules about the servers and the schema. */
#include <string.h>

#include "unit/rules/cases.h"

static relmq__buf words(char *text)
{
	return (relmq__buf){ .data = text, .len = strlen(text) };
}

static void table_differs(const char *table)
{
	s->differences.count = 1;
	TEXT(the.difference.table, table);
	the.difference.fixable = words("lacks the index due");
	the.subject = table;
}

static void tables_unusable(void)
{
	MISSING(s->tables);
	s->tables_differ = true;
}

RULE(schema_differs, "")
{
	relmq__difference *d = &the.difference;
	GIVEN(table_differs("message_outbox"));
	YES("message_outbox ... lacks the index due", .command = "relmq migrate", .flow = MOVES);
	YES_IF((d->unusable = true), "message_outbox", .flow = STANDS_STILL);
	YES_IF((table_differs("message_saga"), d->unusable = true), "message_saga", .flow = MOVES);
	YES_IF((table_differs("message_saga"), tables_unusable()), "message_saga", .flow = STANDS_STILL);
	YES_IF((d->gone = true), "restore it ... creates it empty", .command = MYSQL_RUNS("SHOW TABLES"));
	NO_IF(the.subject = "message_inbox");
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->schema));

	GIVEN(table_differs("message_inbox"), d->by_hand = words("has another type of msg_id"));
	YES("another type of msg_id ... alter yourself ... lacks the index due",
	    .command = MYSQL_RUNS("SHOW CREATE TABLE message_inbox"));
	YES_IF((d->fixable.len = 0), "another type of msg_id ... alter yourself");
	YES_IF((d->foreign = true), "another program's ... rename it");
}

RULE(schema_behind, "")
{
	static relmq__seen_process newer = { "relay", true, "web-1", "9.0.0", 7, .additions = 900 };
	NO_IF(s->differences.additions++);
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->processes.part));
	NOT_KNOWN_IF("grant this account", s->differences.additions = -1);

	GIVEN(s->differences.additions = 16);
	YES("lacks additions 17 to ... do not start", .command = "relmq setup", .flow = MOVES);
	YES_IF((table_differs("message_inbox"), the.difference.gone = true, the.subject = ""), "additions 17 to",
	    .command = "");
	YES_IF((MISSING(s->processes.part)), "additions 17 to");
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->schema));
	HIDDEN_IF("database-read-only", read_only());

	GIVEN(s->differences.additions = 899, s->processes.items = &newer, s->processes.count = 1);
	YES("lacks addition 900, ... 9.0.0 ... relay, process 7 on web-1 ... with that version");
	NO_IF(s->differences.additions = 900);
}

RULE(setting_unsafe, "sync_binlog=0")
{
	relmq__unsafe_settings *all = &s->durability.unsafe;
	const relmq__unsafe_setting unsafe = { "sync_binlog=0", .risk = "a power cut loses", .remedy = "set it to 1" };
	GIVEN(all->items[0] = unsafe, all->count = 1);
	YES("sync_binlog=0 ... a power cut loses; set it to 1, ... relmq acknowledge --setting sync_binlog=0",
	    .command = MYSQL_RUNS("SELECT @@innodb_flush_log_at_trx_commit, @@sync_binlog, @@innodb_doublewrite,"
	                          " @@innodb_flush_method"),
	    .flow = MOVES);
	NO_IF(all->items[0].is_acknowledged = true);
	NO_IF(TEXT(all->items[0].subject, "sync_binlog=100"));
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->durability.part));
}

RULE(fallback, "former-password")
{
	static relmq__seen_process relay;
	relay = (relmq__seen_process){ "relay", true, "web-1", "0.7.0", 7,
		.fallbacks = { { { "former-password", "mysql: it is refused", 1, true } }, 1 } };
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->processes.part));

	GIVEN(s->processes.items = &relay, s->processes.count = 1);
	YES("former-password: mysql: it is refused (relay, process 7 on web-1)", .command = "", .flow = MOVES);
	NO_IF(the.subject = "unusable-file");
	NO_IF(relay.fallbacks.items[0].is_problem = false);
}

RULE(database_down, "")
{
	rule_is_always_known();
	NO_IF(read_only());
	GIVEN(MISSING(s->tables));
	YES(UNREADABLE, .command = "relmq --show-config", .flow = STANDS_STILL);
	NO_IF(s->database_login.is_refused = true);
	YES_IF((s->wrong_schema = true), UNREADABLE, .command = "relmq setup");
	YES_IF((s->no_session = true), "the server runs ... raise the limit, or lower consumer.workers",
	    .command = MYSQL_RUNS("SELECT @@max_connections, @@max_user_connections; SHOW PROCESSLIST"));
	HIDDEN_IF("schema-differs", table_differs("message_outbox"), tables_unusable(), the.subject = "");
	YES_IF((table_differs("message_outbox"), the.difference.unusable = true, the.subject = ""), UNREADABLE);
}

RULE(database_login_refused, "")
{
	NO_IF(MISSING(s->tables));
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->database));
	GIVEN(MISSING(s->database), s->database_login.is_refused = true);
	YES(UNREADABLE, .command = "relmq --show-config", .flow = STANDS_STILL);
	YES_IF((s->database_login.blames_file = true, s->database_login.file_age_s = 5),
	    "written 5s ago, is newer than the server's password");
}

RULE(database_read_only, "")
{
	YES_IF((read_only()), "read-only ... relays and consumers wait",
	    .command = MYSQL_RUNS("SELECT @@hostname, @@read_only, @@innodb_read_only"), .flow = STANDS_STILL);
	NO_IF(MISSING(s->tables));
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->database));
}

RULE(broker_down, "")
{
	rule_is_always_known();
	GIVEN(broker_down());
	YES(BROKER_IS_DOWN, .command = "rabbitmq-diagnostics status", .flow = STANDS_STILL);
	NO_IF(s->broker.known = true);
	NO_IF(s->broker_login.is_refused = true);
	NO_IF(without_broker());
}

RULE(broker_login_refused, "")
{
	NO_IF(without_broker());
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
	GIVEN(broker_down(), s->broker_login.is_refused = true);
	YES(BROKER_IS_DOWN, .command = "relmq --show-config", .flow = STANDS_STILL);
	YES_IF((s->broker_login.blames_file = true), "is newer than the server's password");
}
