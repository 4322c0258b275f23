"""Compares a handler's session with a new session, variable by variable."""

from tests.integration.interceptor import error, intercept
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
        self.sql("CREATE TABLE codes (code CHAR(4)); INSERT INTO codes VALUES ('a')")
        self.set_global("sql_mode", "PIPES_AS_CONCAT,ANSI_QUOTES,PAD_CHAR_TO_FULL_LENGTH")
        for kind in KINDS:
            said = self.use("INSERT INTO seen SELECT LENGTH(code) || :payload.n, @@sql_mode FROM codes", kind=kind)
            self.assertNotIn("sql_mode", said + self.run_one())
            self.assertRegex(self.sql("SELECT * FROM seen"), "^41 .*STRICT_ALL_TABLES")

    def test_a_c_handlers_statements_mean_what_they_mean_in_the_application(self):
        self.keep_session()
        modes = "ANSI_QUOTES,NO_BACKSLASH_ESCAPES,HIGH_NOT_PRECEDENCE"
        statements = ["INSERT INTO seen VALUES ('a', 'b')", 'UPDATE seen SET value = "name"',
                      r"UPDATE seen SET name = CONCAT(LENGTH('\n'), NOT 1 BETWEEN -5 AND 5)"]
        expected = "21 a"
        if "MariaDB" in self.sql("SELECT VERSION()"):
            modes, expected = modes + ",SIMULTANEOUS_ASSIGNMENT,MSSQL", "a 21"
            statements.append("UPDATE [seen] SET name = value, value = name")
        self.set_global("sql_mode", modes)

        for kind, batch_max in ("plugin", 1), ("plugin", 10), ("step", 1):
            self.use("DELETE FROM seen", *statements, kind=kind, workers=1, batch_max=batch_max,
                     once_per="business_key")
            self.sql("DELETE FROM message_inbox")
            self.write(*range(5))
            process = self.start("relmq", "run")
            self.until_done(5)
            self.stop(process)
            self.assertEqual(self.sql("SELECT * FROM seen"), expected, kind)
            self.assertNotIn("changes its session", process.log())

    def test_a_sql_handler_does_not_get_the_modes_of_a_c_handler_beside_it(self):
        self.keep_session()
        self.set_global("sql_mode", "NO_BACKSLASH_ESCAPES")
        store = "INSERT INTO seen VALUES ('{}', LOCATE('BACKSLASH', @@sql_mode) > 0)"
        self.use(store.format("c"), kind="plugin", workers=1)
        other = {"queue": "other", "handler": {"kind": "sql", "statements": [store.format("sql")]}}
        self.configure(consumer={"queues": [*self.config["consumer"]["queues"], other]})
        self.call("relmq", "setup")

        self.start("relmq", "run")
        for turn in range(3):
            self.write(turn)
            self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('other', '{}')")
            self.until_done(2 * turn + 2)
        self.assertEqual(self.sql("SELECT DISTINCT * FROM seen ORDER BY 1"), "c 1\nsql 0")

    def test_a_c_handler_is_refused_if_it_cannot_get_a_mode(self):
        if "MariaDB" not in self.sql("SELECT VERSION()"):
            return  # MySQL has neither mode
        self.keep_session()
        for mode in "ORACLE", "EMPTY_STRING_IS_NULL":
            self.set_global("sql_mode", mode)
            for said in self.use("DO 0", kind="plugin"), self.call("relmq-consumer", status=2):
                self.assertIn(f"queue q: a C handler cannot get the server's sql_mode {mode},", said)

    def test_a_statement_that_relies_on_a_mode_that_it_lacks_is_refused(self):
        self.keep_session()
        cases = [("ANSI_QUOTES", 'UPDATE seen SET value = "name"', 'UPDATE seen SET value = :payload."a b"'),
                 ("NO_BACKSLASH_ESCAPES", r"UPDATE seen SET value = 'c:\new'", "UPDATE seen SET value = 'new'"),
                 ("HIGH_NOT_PRECEDENCE", "DO NOT 1 BETWEEN -5 AND 5", "DO NOT (1 NOT IN (2)) AND 1 IS NOT NULL")]
        if "MariaDB" in self.sql("SELECT VERSION()"):
            cases += [("EMPTY_STRING_IS_NULL", "UPDATE seen SET value = ''", "UPDATE seen SET value = NULL"),
                      ("ORACLE", "UPDATE seen SET value = name || value", "UPDATE seen SET value = name"),
                      ("ORACLE", "UPDATE seen SET value = CONCAT(name, value)", "UPDATE seen SET value = UPPER(name)"),
                      ("ORACLE", "DO CAST(NOW() AS DATE)", "DO DATE(NOW())"),
                      ("SIMULTANEOUS_ASSIGNMENT", "UPDATE seen SET name = value, value = name",
                       "UPDATE seen SET value = name, name = 'a' WHERE value = 'b'")]

        for mode, relies, does_not in cases:
            self.set_global("sql_mode", mode)
            self.assertNotIn("something else", self.use(does_not), mode)
            self.use(relies)
            self.assertRegex(self.call("relmq-consumer", status=2), f"statement 1: .*something else.* {mode};")

    def test_what_init_connect_sets_is_named_too(self):
        self.set_global("init_connect", "SET sql_mode = 'ANSI_QUOTES', time_zone = '+02:00'")
        self.assertIn("time zone +02:00", self.use("DO 0"))
        self.assertIn("sql_mode ANSI_QUOTES", self.use('DO "a"', time_zone="UTC"))

    def test_a_set_reaches_no_later_message_although_a_proxy_hides_session_tracking(self):
        intercept(self, "mysql").at("session_track_state_change", error(), times=1000)
        self.sql("CREATE TRIGGER sets AFTER INSERT ON seen FOR EACH ROW SET div_precision_increment = 9;"
                 "CREATE TABLE plain LIKE seen")

        store = "INSERT INTO {} VALUES (:payload.n, @@div_precision_increment)"
        for table, more in ("seen", []), ("plain", ["SET @@div_precision_increment = 9"]):
            self.use(store.format(table), *more, workers=1, batch_max=10)
            self.sql("DELETE FROM message_inbox")
            self.write(*range(10))
            process = self.start("relmq", "run")
            self.until_done(10)
            self.stop(process)
            self.assertEqual(self.sql(f"SELECT DISTINCT value FROM {table}"), "4", table)
