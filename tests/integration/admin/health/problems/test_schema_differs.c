/* test_schema_differs.c - tables that are not as relmq needs them, through `relmq status` and `relmq migrate`. */
#include "integration/admin/health/problems/rig.h"
#include "support/outbox/testoutbox.h"

#define PROBLEM        "schema-differs"
#define COPY_OF(table) "CREATE TABLE copy AS SELECT * FROM " table "; DROP TABLE " table "; RENAME TABLE copy TO " table

static env e;
static char migrated[1 << 14]; /* the output of the last migration */

static void begin(void)
{
	env_open(&e);
	env_config(&e, "\"publisher\":{}");
}

static void end(void)
{
	env_close(&e);
}

TestSuite(schema_differs, .init = begin, .fini = end, .timeout = 240);

static void run_script(const char *script)
{
	for (const char *at = script; *at != '\0'; at += strspn(at, "; ")) {
		int len = (int) strcspn(at, ";");
		env_sql(&e, "%.*s", len, at);
		at += len;
	}
}

static void migrate_with(char *option, char *value, int status, const char *text)
{
	char *said = NULL;
	int got = env_run(&e, &said, "relmq", (char *[]){ "migrate", option, value, NULL });
	(void) snprintf(migrated, sizeof(migrated), "%s", said);
	free(said);
	cr_assert(got == status && strstr(migrated, text) != NULL, "status %d, or no '%s' in: %s", got, text, migrated);
}

static void migrate(int status, const char *text)
{
	migrate_with(NULL, NULL, status, text);
}

static void expect_fits(void)
{
	cr_assert_eq(problem_answer(&e, PROBLEM, NULL), NO, "%s", problem_output);
}

static void expect_differs(const char *table, const char *text)
{
	cr_assert_eq(problem_answer(&e, PROBLEM, table), YES, "%s: %s", text, problem_output);
	problem_says(text);
}

/* Every column, key and check of the database, as the server lists them. Free the result. */
static char *definitions(void)
{
	env_sql(&e, "SET SESSION group_concat_max_len = 1000000");
	return env_text(&e,
	    "SELECT GROUP_CONCAT(line ORDER BY line SEPARATOR '\\n') FROM ("
	    "SELECT CAST(CONCAT_WS(' ', table_name, column_name, column_type, is_nullable, column_default, extra,"
	    " generation_expression) AS BINARY) AS line FROM information_schema.columns"
	    " WHERE table_schema = DATABASE() AND table_name NOT LIKE '%%text' UNION ALL"
	    " SELECT CAST(CONCAT_WS(' ', table_name, index_name, seq_in_index, column_name, non_unique) AS BINARY)"
	    " FROM information_schema.statistics WHERE table_schema = DATABASE() UNION ALL"
	    " SELECT CAST(CONCAT_WS(' ', table_name, constraint_name) AS BINARY)"
	    " FROM information_schema.table_constraints WHERE table_schema = DATABASE() UNION ALL"
	    " SELECT CAST(CONCAT_WS(' ', table_name, engine) AS BINARY) FROM information_schema.tables"
	    " WHERE table_schema = DATABASE()) AS every");
}

/* Frees `before`. */
static void expect_definitions(char *before, const char *after_what)
{
	char *now = definitions();
	size_t same = 0;
	while (now[same] == before[same] && now[same] != '\0')
		same++;
	size_t from = same > 80 ? same - 80 : 0;
	cr_expect(now[same] == before[same], "%s:\n%.200s\nwas\n%.200s", after_what, now + from, before + from);
	free(now);
	free(before);
}

Test(schema_differs, what_a_copy_can_lose_is_named_and_fixed)
{
	static const struct {
		const char *script, *table, *text;
	} cases[] = {
		{ "DELETE FROM outbox_lease WHERE shard > 2", "outbox_lease", "lacks 13 of its 16 rows" },
		{ "DROP VIEW message_parked_text", "message_parked_text", "is missing" },
		{ "DROP TABLE message_inbox", "message_inbox", "only a backup" },
		{ "DROP TABLE outbox_lease", "outbox_lease", "stands_still=true" },
		{ "DROP TABLE relmq_minute", "relmq_minute", "stands_still=\n" },
		{ "ALTER TABLE message_outbox DROP KEY ready", "message_outbox", "lacks the index ready" },
		{ "ALTER TABLE message_outbox DROP KEY due", "message_outbox", "lacks the index due" },
		{ "ALTER TABLE message_inbox DROP PRIMARY KEY", "message_inbox", "lacks the index PRIMARY" },
		{ "ALTER TABLE message_step DROP KEY created_at, ADD KEY created_at (created_at)", "message_step",
		    "has an old index created_at" },
		{ "ALTER TABLE outbox_relay DROP COLUMN report", "outbox_relay", "lacks the column report" },
		{ "ALTER TABLE message_outbox ALTER status SET DEFAULT 0", "message_outbox",
		    "status without its default" },
		{ "ALTER TABLE relmq_consumer ENGINE=MyISAM", "relmq_consumer", "uses MyISAM" },
		{ COPY_OF("message_outbox"), "message_outbox", "id without AUTO_INCREMENT" },
		{ COPY_OF("message_inbox"), "message_inbox", "lacks 5 CHECK constraints" },
		{ COPY_OF("message_deferred"), "message_deferred", "lacks the index msg_id" },
		{ COPY_OF("relmq_problem"), "relmq_problem", "is_open without its formula" },
	};
	outbox_row(&e, "kept", e.queue, "business_key", "'a'");
	env_sql(&e, "ALTER TABLE message_outbox FORCE"); /* at the first ALTER, MySQL 8 respells msg_id's default */
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		char *whole = definitions();
		run_script(cases[i].script);
		expect_differs(cases[i].table, cases[i].text);
		bool lost = strcmp(cases[i].text, "only a backup") == 0; /* migrate would create it empty */
		problem_says(lost ? " -e 'SHOW TABLES'\n" : "command=relmq migrate --config /");
		cr_expect_null(strstr(problem_output, "\"name\":\"database-down\",\"subject\":\"\",\"since\""));
		migrate(0, "fixed: ");
		expect_definitions(whole, cases[i].script);
	}
	expect_fits();
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox_text WHERE msg_id = 'kept'"), 1);
}

Test(schema_differs, a_relay_sends_once_a_copy_of_the_structure_is_fixed, QUICK)
{
	char *said = NULL;
	env_declare(&e, e.queue, NULL);
	run_script("DELETE FROM outbox_lease");
	outbox_row(&e, "waits", e.queue, "business_key", "'a'");
	proc relay = relay_start(&e, NULL);
	expect_differs("outbox_lease", "stands_still=true");
	cr_expect_eq(env_run(&e, &said, "relmq", (char *[]){ "status", "--json", NULL }), 0);
	cr_expect_not_null(strstr(said, "\"free_shards\":16"), "%s", said);
	free(said);
	migrate(0, "outbox_lease lacks 16 of its 16 rows");
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1);
	proc_kill(&relay);
}

Test(schema_differs, a_copy_without_keys_and_without_the_record_of_migrations_is_fixed)
{
	char *whole = definitions();
	run_script(COPY_OF("message_inbox") "; " COPY_OF(
	    "outbox_lease") "; DELETE FROM outbox_lease;"
	                    "DELETE FROM relmq_schema; DROP TABLE relmq_schema_addition");
	migrate(0, "version 0 -> 6");
	expect_definitions(whole, "a copy");
	expect_fits();
}

Test(schema_differs, a_foreign_table_is_named_before_anything_changes)
{
	static const struct {
		const char *script, *table, *text;
	} cases[] = {
		{ "CREATE TABLE message_inbox (id INT PRIMARY KEY, processed_at DATETIME, KEY processed_at (processed_at))",
		    "message_inbox", "lacks relmq's columns consumer, msg_id" },
		{ "CREATE TABLE message_outbox (id INT PRIMARY KEY, `a,'(b` TEXT COMMENT 'it''s, (')", "message_outbox",
		    "routing_key, type" },
		{ "CREATE TABLE message_step (consumer INT, entity INT, step INT, created_at DATE)", "message_step",
		    "consumer as VARBINARY(1024)" },
		{ "CREATE TABLE message_check (id INT)", "message_check", "name, outcome" },
		{ "CREATE TABLE relmq_schema (id INT)", "relmq_schema", "lacks relmq's columns version" },
		{ "CREATE TABLE message_parked_text (id INT)", "message_parked_text", "is a table" },
		{ "CREATE VIEW message_outbox_text AS SELECT 1 AS id", "message_outbox_text", "other columns" },
		{ "CREATE VIEW message_saga AS SELECT 1 AS id", "message_saga", "is not a table" },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		env_sql(&e, "DROP DATABASE %s", e.name);
		env_sql(&e, "CREATE DATABASE %s", e.name);
		env_sql(&e, "USE %s", e.name);
		run_script(cases[i].script);
		char *before = definitions();
		migrate(1, cases[i].text);
		cr_expect_not_null(strstr(migrated, "nothing was changed"), "%s", migrated);
		expect_definitions(before, cases[i].script);
		expect_differs(cases[i].table, cases[i].text);
		cr_expect_eq(problem_answer(&e, "database-down", NULL), NOT_KNOWN, "%s", problem_output);
	}
}

/* As an earlier `relmq migrate` left it. */
Test(schema_differs, a_foreign_table_is_named_although_the_migrations_are_recorded)
{
	run_script("DROP TABLE message_inbox; CREATE TABLE message_inbox (consumer INT, processed_at DATETIME);"
	           "DELETE FROM outbox_lease");
	expect_differs("message_inbox", "rename it");
	migrate(1, "message_inbox is not relmq's");
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM outbox_lease"), 0);
	run_script("RENAME TABLE message_inbox TO their_inbox");
	migrate(0, "fixed: message_inbox is missing");
	expect_fits();
}

Test(schema_differs, what_cannot_be_fixed_is_named_and_left)
{
	static const struct {
		const char *script, *table, *text, *undo;
	} cases[] = {
		{ "ALTER TABLE message_inbox MODIFY msg_id VARCHAR(255) NOT NULL", "message_inbox",
		    "msg_id as varchar(255)", "DROP TABLE message_inbox" },
		{ "ALTER TABLE message_saga MODIFY payload BLOB NOT NULL", "message_saga", "and not as LONGBLOB",
		    "DROP TABLE message_saga" },
		{ "ALTER TABLE message_failure CONVERT TO CHARACTER SET latin1", "message_failure", "reason in latin1",
		    "ALTER TABLE message_failure CONVERT TO CHARACTER SET utf8mb4" },
		{ "ALTER TABLE message_inbox DROP PRIMARY KEY, ADD PRIMARY KEY (consumer, msg_id, created_at)",
		    "message_inbox", "index PRIMARY that does not serve",
		    "ALTER TABLE message_inbox DROP PRIMARY KEY" },
		{ "ALTER TABLE message_inbox DROP PRIMARY KEY, ADD PRIMARY KEY (consumer, msg_id(8))", "message_inbox",
		    "index PRIMARY that does not serve", "ALTER TABLE message_inbox DROP PRIMARY KEY" },
		{ "ALTER TABLE message_inbox DROP PRIMARY KEY;"
		  "INSERT INTO message_inbox (consumer, msg_id) VALUES ('c', 'twice'), ('c', 'twice')",
		    "message_inbox", "lacks the index PRIMARY", "DELETE FROM message_inbox LIMIT 1" },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		run_script(cases[i].script);
		char *before = definitions();
		expect_differs(cases[i].table, cases[i].text);
		migrate(1, cases[i].text);
		expect_definitions(before, cases[i].script);
		run_script(cases[i].undo);
		migrate(0, "already at 6");
	}
	expect_fits();
}

Test(schema_differs, a_large_table_is_not_closed_to_writers)
{
	run_script("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload)"
	           " VALUES ('c', 'k', 'a', '', '', ''), ('c', 'k', 'b', '', '', '');"
	           "ALTER TABLE message_deferred DROP KEY due, DROP CONSTRAINT deferred_msg_id_1_to_255_bytes");
	proc p = env_start(&e, "relmq", "schema.few_rows=1", (char *[]){ "migrate", NULL });
	bool copies_online = e.db.is_mariadb && mysql_get_server_version(e.db.mysql) >= 110200;
	cr_expect_eq(proc_wait(&p, SOON_MS), copies_online ? 0 : 1);
	if (copies_online) {
		expect_fits();
		return;
	}
	cr_expect(proc_said(&p, "left to do: ALTER TABLE message_deferred ADD CONSTRAINT deferred_msg_id"));
	expect_differs("message_deferred", "it lacks 1 CHECK constraint\n");
}

Test(schema_differs, extended_tables_and_fewer_indexes_are_no_difference)
{
	run_script(
	    "ALTER TABLE message_outbox ADD COLUMN `key` INT NULL COMMENT 'NOT NULL, (', ADD KEY mine (`key`),"
	    " ADD CONSTRAINT positive CHECK (`key` > 0), ALTER content_type SET DEFAULT 'application/json',"
	    " MODIFY retry_count BIGINT NOT NULL DEFAULT 0, MODIFY last_error TEXT NULL,"
	    " DROP KEY msg_id, ADD UNIQUE KEY msg_id (msg_id), DROP PRIMARY KEY, ADD PRIMARY KEY (id, created_at);"
	    "ALTER TABLE message_inbox DROP KEY processed_at, ADD KEY processed_at (consumer, processed_at, state);"
	    "CREATE TABLE copy LIKE message_step; DROP TABLE message_step; RENAME TABLE copy TO message_step");
	char *extended = definitions();
	expect_fits();
	migrate(0, "already at 6");
	expect_definitions(extended, "extensions");
	migrate_with("--indexes", "needed", 0, "msg_id: dropped");
	expect_fits();
	migrate_with("--to", "7", 0, "6 -> 7");
	migrate_with("--indexes", "needed", 0, "due: dropped");
	char *lean = definitions();
	expect_fits();
	migrate(0, "already at 7");
	expect_definitions(lean, "version 7");
}
