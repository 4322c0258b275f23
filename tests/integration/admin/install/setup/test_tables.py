"""The database's part of relmq setup, and its options. tests/migrators gives the printed SQL to real tools."""

import re

from tests.rig import ENV, quick

from .fresh import Fresh


class Tables(Fresh):
    def setUp(self):
        super().setUp()
        del self.config["dlx"]

    def account(self, rights):
        user = f"{self.schema}@'127.0.0.1'"
        self.sql(f"CREATE USER {user} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}';"
                 + (f"GRANT {rights} ON {self.schema}.* TO {user}" if rights else ""))
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.config["mysql"]["user"] = self.schema

    def expect_complete(self):
        self.assertRegex(self.relmq("migrate"), r"\Aschema: already at [67]\n\Z")  # the migrations end at 6
        self.assertIn("-- Nothing is missing.", self.setup("--print", "sql"))

    @quick
    def test_a_foreign_table_is_named_before_anything_changes(self):
        self.config["dlx"] = {"queues": [{"queue": self.queue}]}
        self.sql("CREATE TABLE message_outbox (id INT PRIMARY KEY, payload TEXT)")
        for command in ["setup"], ["setup", "--dry-run"], ["setup", "--print", "sql"], ["migrate"]:
            self.assertEqual(self.relmq(*command, status=1), "")
            self.assertRegex(self.stderr, "message_outbox is not relmq's.* a database of its own")
        self.assertEqual(self.sql("SHOW TABLES"), "message_outbox")
        self.assertEqual(self.listed("queues") | self.listed("policies"), {})

    def test_the_named_grant_is_enough(self):
        self.account(None)
        self.refused("GRANT")
        grant = re.search("GRANT .*", self.stderr)[0]
        self.sql(f"GRANT SELECT, INSERT, CREATE ON {self.schema}.* TO {self.schema}@'127.0.0.1'")
        self.refused("denied", "relmq setup --print sql", grant)
        self.sql(grant)
        self.assertIn("schema: version 0 -> 7", self.setup())

    def test_a_missing_database_is_named(self):
        self.config["mysql"]["database"] += "`x"
        self.refused(f"CREATE DATABASE `{self.schema}``x`")

    def test_an_administrator_runs_the_printed_statements(self):
        self.account("SELECT, INSERT, UPDATE, DELETE")
        self.assertIn("would change: schema: version 0 -> 7", self.setup("--dry-run"))
        script = self.setup("--print", "sql")
        self.assertEqual(self.sql("SHOW TABLES"), "")
        self.config["mysql"]["port"] = 1
        self.assertEqual(self.setup("--print", "sql", "--from-nothing"), script)
        self.config["mysql"]["port"] = int(ENV["RELMQ_MYSQL_PORT"])
        self.sql(f"SET sql_mode = CONCAT(@@sql_mode, ',IGNORE_SPACE');\n{script}")
        self.assertEqual(self.setup(), "schema: already at 7\nbroker: the configuration names no queue\n")
        self.expect_complete()

    def test_the_statements_finish_what_a_person_began(self):
        self.setup()
        self.sql("DELETE FROM relmq_schema; DELETE FROM relmq_schema_addition;"
                 "ALTER TABLE message_outbox ALTER COLUMN msg_id SET DEFAULT (CONCAT('own-', UUID()))")
        self.sql(self.setup("--print", "sql"))
        self.assertIn("own-", self.sql("SHOW CREATE TABLE message_outbox"))
        self.sql("DELETE FROM outbox_lease WHERE shard = 3; ALTER TABLE message_parked DROP KEY replay")
        self.assertIn("would change: schema: message_parked lacks the index replay", self.setup("--dry-run"))
        self.sql(self.setup("--print", "sql"))
        self.expect_complete()
        self.sql("ALTER TABLE message_parked MODIFY attempts TINYINT")
        self.refused("message_parked has attempts as tinyint", arguments=["--print", "sql"])
        self.sql("INSERT INTO relmq_schema (version) VALUES (99)")
        self.assertEqual(self.refused("newer than this program's", arguments=["--print", "sql"]), "")

    def test_wrong_options(self):
        self.config["dlx"] = {"queues": [{"queue": self.queue}]}
        versions = [f"--print definitions --rabbitmq={text}" for text in ",4,4.,3.9,4.1.x,4.1.1.1,-4.1".split(",")]
        for line in ["now", "--print", "--print yaml", "--print sql --dry-run", "--print definitions --force",
                     "--from-nothing", "--rabbitmq 4.1", "--print sql --nodes 3", "--nodes 0", *versions]:
            self.assertEqual(self.refused(arguments=line.split(), status=2), "", line)
            self.assertEqual(self.stderr.count("\n"), 1, line)
        del self.config["dlx"]
        self.refused("names no queue", arguments=["--print", "definitions"], status=2)
        self.assertEqual(self.sql("SHOW TABLES"), "")
