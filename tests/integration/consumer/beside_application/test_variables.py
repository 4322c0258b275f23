"""Compares a handler's session with a new session, variable by variable."""

from tests.rig import SOURCE

from .shop import KINDS, Shop

# These differ between any two sessions, or between two statements.
CHANGING = {"timestamp", "pseudo_thread_id", "rand_seed1", "rand_seed2", "statement_id", "in_transaction", "last_gtid",
            "warning_count", "original_commit_timestamp", "original_server_version", "immediate_server_version",
            "gtid_executed"}


class Variables(Shop):
    servers = ("mysql",)

    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE seen (name VARCHAR(64), value TEXT)")

    def run_one(self):
        """Returns the consumer's log."""
        self.sql("DELETE FROM seen; DELETE FROM message_inbox")
        self.write(1)
        process = self.start("relmq", "run")
        self.until_done(1)
        self.stop(process)
        return process.log()

    def test_the_guide_and_the_header_name_each_difference(self):
        names = {name for name, _ in self.rows("SHOW SESSION VARIABLES")} - CHANGING
        select = " UNION ALL ".join(f"SELECT '{name}', HEX(@@{name})" for name in sorted(names))
        self.sql(f"CREATE TABLE new_session LIKE seen; INSERT INTO new_session {select}")
        for kind in KINDS:
            self.use(f"INSERT INTO seen {select}", kind=kind)
            self.run_one()
            different = self.sql("SELECT name FROM seen a JOIN new_session b USING (name)"
                                 " WHERE NOT a.value <=> b.value").split()
            self.assertIn("wait_timeout", different)
            for file in "docs/reference/SQL_HANDLERS.md", "include/relmq/consumer.h":
                text = (SOURCE / file).read_text()
                self.assertEqual([name for name in different if name not in text and
                                  not (name.startswith("session_track_") and "session_track_*" in text)], [], file)

    def test_a_handler_follows_the_sql_mode_and_stays_strict(self):
        self.set_global("sql_mode", "PIPES_AS_CONCAT,ANSI_QUOTES")
        for kind in KINDS:
            self.assertIn("ANSI_QUOTES;", self.use("INSERT INTO seen VALUES (2 || :payload.n, @@sql_mode)", kind=kind))
            self.assertIn("ANSI_QUOTES;", self.run_one())
            self.assertRegex(self.sql("SELECT * FROM seen"), "^21 .*STRICT_ALL_TABLES")

    def test_a_statement_that_relies_on_a_mode_that_it_lacks_is_refused(self):
        self.keep_session()
        cases = [("ANSI_QUOTES", 'UPDATE seen SET value = "name"', 'UPDATE seen SET value = :payload."a b"'),
                 ("NO_BACKSLASH_ESCAPES", r"UPDATE seen SET value = 'c:\new'", "UPDATE seen SET value = 'new'"),
                 ("HIGH_NOT_PRECEDENCE", "DO NOT 1 BETWEEN -5 AND 5", "DO NOT (1 NOT IN (2)) AND 1 IS NOT NULL")]
        if "MariaDB" in self.sql("SELECT VERSION()"):
            cases += [("EMPTY_STRING_IS_NULL", "UPDATE seen SET value = ''", "UPDATE seen SET value = NULL"),
                      ("ORACLE", "UPDATE seen SET value = name || value", "UPDATE seen SET value = name"),
                      ("SIMULTANEOUS_ASSIGNMENT", "UPDATE seen SET name = value, value = name",
                       "UPDATE seen SET value = name, name = 'a' WHERE value = 'b'")]

        for mode, relies, does_not in cases:
            self.set_global("sql_mode", mode)
            self.assertNotIn("something else", self.use(does_not), mode)
            self.use(relies)
            self.assertRegex(self.call("relmq-consumer", status=2), f"statement 1: .*something else.* {mode};")

    def test_what_init_connect_sets_is_named_too(self):
        self.set_global("init_connect", "SET sql_mode = 'ANSI_QUOTES', time_zone = '+02:00'")
        self.assertRegex(self.use("DO 0"), r"time zone \+02:00.*\n.*sql_mode ANSI_QUOTES")
