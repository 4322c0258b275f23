"""A new installation gets its final tables at once, and they equal what the migrations make."""

import re

from tests.integration.interceptor import cut, intercept
from tests.rig import SOURCE, Case, quick

QUEUE = {"queue": "pay", "handler": {"kind": "sql", "statements": ["DO 1"]}}
STEP = {"name": "pay", "command": "pay", "optional": True}
SAGAS = {"sagas": [{"name": "order", "queue": "order.saga", "steps": [STEP]}]}
FIRST_MIGRATION = SOURCE / "common/schema/0001_contract_v1.sql"
LEAN = "migrate --to 7 --indexes needed"
INCIDENTAL = r" AUTO_INCREMENT=\d+| DEFINER=\S+| /\*!50100 TABLESPACE \S+ \*/"
ROWS = ("SELECT GROUP_CONCAT(version ORDER BY version) FROM relmq_schema;"
        "SELECT GROUP_CONCAT(version ORDER BY version) FROM relmq_schema_addition; SELECT * FROM outbox_lease")


class Schemas(Case):
    servers = ("mysql",)

    def prepare(self):
        self.without_broker()
        self.configure(consumer={"queues": [QUEUE]})

    def empty(self):
        self.sql(f"DROP DATABASE {self.name}; CREATE DATABASE {self.name}")

    def schema(self):
        """The server's definition of each table and view, and the rows that belong to the schema."""
        with self.session() as db:
            db.sql("ALTER TABLE message_outbox FORCE")  # at the first ALTER, MySQL 8 respells msg_id's default
            tables = {name: db.rows(f"SHOW CREATE TABLE {name}")[0][1] for (name,) in db.rows("SHOW TABLES")}
            return {name: re.sub(INCIDENTAL, "", text).splitlines()
                    for name, text in tables.items()} | {"rows": db.sql(ROWS)}


class NewTables(Schemas):
    def expect_like_migrations(self, command, config, *upgrade):
        """`command` alters nothing, and leaves what the first migration and then the commands `upgrade` leave."""
        self.empty()
        self.sql(FIRST_MIGRATION.read_text() + "INSERT INTO relmq_schema (version) VALUES (1)")
        for each in upgrade:
            self.call("relmq", *each.split(), config=config | {"defaults": "0.7"})
        migrated = self.schema()
        self.empty()
        self.proxy.forget()
        self.proxy.at("^ALTER", lambda _: True)
        said = self.call("relmq", *command.split(), config=config)
        self.assertFalse(self.proxy.used_up(), "an ALTER was sent")
        self.assertIn("schema: version 0 -> ", said)
        self.assertEqual(self.schema(), migrated)

    def setUp(self):
        super().setUp()
        self.proxy = intercept(self, "mysql")

    @quick
    def test_they_equal_those_of_the_migrations(self):
        self.expect_like_migrations("migrate", {}, LEAN)

    def test_the_printed_script_makes_them_too(self):
        self.call("relmq", "setup")
        whole = self.schema()
        self.empty()
        script = self.call("relmq", "setup", "--print", "sql", "--from-nothing")
        self.assertNotRegex(script, "(?m)^(ALTER|UPDATE|DROP)")
        self.sql(script)
        self.assertEqual(self.schema(), whole)

    def test_the_outbox_has_at_once_the_indexes_that_it_needs(self):
        self.expect_like_migrations("migrate --indexes all", {}, "migrate --to 7")
        for keys in {}, {"publisher": {"keep_sent": True}}, {"audit": True}, SAGAS:
            with self.subTest(keys):
                self.expect_like_migrations("setup", keys, LEAN, "setup")

    def test_after_an_interruption_the_next_setup_finishes_them(self):
        self.call("relmq", "setup")
        whole = self.schema()
        statements = len(whole) + 2  # one for each table and view, one for the shards, and two records
        for nth in 2, 3, 5, 6, 13, statements - 2, statements - 1, statements:
            with self.subTest(nth):
                self.empty()
                self.proxy.at("^(CREATE|INSERT)", cut, nth=nth)
                self.assertIn("Lost connection", self.call("relmq", "setup", status=1))
                self.call("relmq", "setup")
                self.assertEqual(self.schema(), whole)

    def test_a_copy_of_the_structure_as_rails_makes_it_is_mended(self):
        """tests/migrators has the same with the real Active Record."""
        self.call("relmq", "setup")
        whole = self.schema()
        self.sql("""
            DROP VIEW message_outbox_text, message_parked_text;
            DELETE FROM relmq_schema; DELETE FROM relmq_schema_addition; DELETE FROM outbox_lease;
            ALTER TABLE message_outbox ALTER msg_id SET DEFAULT 'uuid()', ALTER status SET DEFAULT 0,
                ALTER content_type SET DEFAULT '0x6170706C69636174696F6E2F6F637465742D73747265616D',
                MODIFY updated_at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6),
                MODIFY next_retry_at TIMESTAMP NULL;
            ALTER TABLE message_inbox ALTER processed_at SET DEFAULT NULL, MODIFY payload_hash BIGINT UNSIGNED;
            ALTER TABLE relmq_layout MODIFY vhost VARBINARY(255), MODIFY key_from VARBINARY(1024);
            ALTER TABLE message_repair MODIFY key_digest VARBINARY(32) NOT NULL""")
        self.assertIn("fixed: message_repair has key_digest without its fixed length", self.call("relmq", "setup"))
        self.assertEqual(self.schema(), whole)

    def test_an_upgrade_sends_no_statement_that_ends_maxwell(self):
        self.call("relmq", "migrate", "--indexes", "all")  # as a dropped outbox comes back
        self.call("relmq", "setup")
        whole = self.schema()
        self.proxy.at("SET DEFAULT", lambda _: True)
        for change in ("DROP TABLE message_outbox", "ALTER TABLE message_outbox ALTER msg_id SET DEFAULT (UUID());"
                                                    "DELETE FROM relmq_schema_addition WHERE version >= 9"):
            self.sql(change)
            self.call("relmq", "setup")
            self.assertEqual(self.schema(), whole)
        self.assertFalse(self.proxy.used_up(), "SET DEFAULT was sent")

    def test_an_upgrade_lowers_the_merge_threshold_and_keeps_a_users_comment(self):
        self.call("relmq", "setup")
        innodb = "information_schema.innodb_" + ("sys_" if "MariaDB" in self.sql("SELECT VERSION()") else "")
        state = ("SELECT table_comment FROM information_schema.tables"
                 " WHERE table_schema = DATABASE() AND table_name = '{0}';"
                 f"SELECT DISTINCT merge_threshold FROM {innodb}indexes JOIN {innodb}tables t USING (table_id)"
                 " WHERE t.name = CONCAT(DATABASE(), '/{0}')").format
        for plain, percent, own in ("message_outbox", 10, "message_inbox"), ("message_inbox", 1, "message_outbox"):
            expected = f"MERGE_THRESHOLD={percent}\n{percent}\nit's ours\n50"
            old = (f"ALTER TABLE {plain} COMMENT '', FORCE; ALTER TABLE {own} COMMENT 'it''s ours', FORCE;"
                   "DELETE FROM relmq_schema_addition WHERE version >= 34")
            self.sql(old)
            said = self.call("relmq", "setup")
            self.assertEqual(re.findall(r"(\w+) gets no MERGE_THRESHOLD", said), [own])
            self.assertEqual(self.sql(f"{state(plain)}; {state(own)}"), expected)

            self.sql(old)
            self.sql(self.call("relmq", "setup", "--print", "sql"))
            self.assertEqual(self.sql(f"{state(plain)}; {state(own)}"), expected)

        self.sql("ALTER TABLE message_outbox COMMENT 'MERGE_THRESHOLD=50';"
                 "DELETE FROM relmq_schema_addition WHERE version >= 34")
        self.assertNotIn("MERGE_THRESHOLD", self.call("relmq", "setup"))
        self.assertEqual(self.sql(state("message_outbox")), "MERGE_THRESHOLD=50\n50")

    def test_an_upgrade_keeps_the_type_of_msg_id_and_copies_no_large_outbox(self):
        self.call("relmq", "setup")
        column = ("SELECT column_type, column_comment, column_default LIKE 'uuid()' FROM information_schema.columns"
                  " WHERE table_schema = DATABASE() AND table_name = 'message_outbox' AND column_name = 'msg_id'")
        old = ("ALTER TABLE message_outbox MODIFY msg_id VARBINARY(2000) NOT NULL DEFAULT (UUID()) COMMENT 'it''s';"
               "DELETE FROM relmq_schema_addition WHERE version >= 9")
        self.sql(old)
        self.call("relmq", "migrate")
        self.assertEqual(self.sql(column), "varbinary(2000) it's 0")
        self.sql(old + "; INSERT INTO message_outbox (routing_key, payload) VALUES " + ",".join(["('q', '')"] * 1001))
        copies = "MariaDB" not in self.sql("SELECT VERSION()")
        self.assertEqual("keeps the default UUID()" in self.call("relmq", "migrate"), copies)
        self.assertEqual(self.sql(column), f"varbinary(2000) it's {copies:d}")
        self.assertEqual(self.call("relmq", "migrate"), "schema: already at 7\n")
