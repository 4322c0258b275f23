"""A `sql` handler changes its session, or is slow. transaction/test_session_changes.c has each kind of change."""

import os
import signal
from pathlib import Path

from tests.rig import ENV, Case, quick

SESSIONS = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE db = DATABASE()"
RUNNING = SESSIONS + " AND info LIKE 'DO %'"
UNTIL_AN_EFFECT = "WHILE NOT EXISTS (SELECT * FROM effects) DO DO SLEEP(0.1); END WHILE"


class HandlerSession(Case):
    servers = ("mysql",)

    def setUp(self):
        super().setUp()
        self.without_broker()
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, n INT)")

    def use(self, body, security="INVOKER", **keys):
        self.sql(f"CREATE PROCEDURE take (n INT) SQL SECURITY {security} BEGIN {body}; END")
        self.use_statements("CALL take(:payload.n)", **keys)

    def use_statements(self, *statements, **keys):
        handler = {"kind": "sql", "statements": statements}
        self.configure(consumer={"workers": 1, "queues": [{"queue": "orders", "handler": handler} | keys]},
                       dlx={"queues": [{"queue": "orders", "tiers": ["100ms"]}]})
        self.call("relmq", "setup")

    def write(self, *numbers):
        for n in numbers:
            self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES (%s, 'orders', %s)",
                     f"m{n}", f'{{"n": {n}}}')

    def drains(self):
        self.until_sql("SELECT (SELECT COUNT(*) FROM message_outbox) + (SELECT COUNT(*) FROM message_deferred)", 0)

    def effects_of(self, *numbers):
        self.write(*numbers)
        process = self.start("relmq", "run")
        self.drains()
        self.stop(process)
        return self.sql("SELECT n FROM effects ORDER BY id").split()

    @quick
    def test_parking_is_committed_after_a_procedure_has_switched_autocommit_off(self):
        self.use("SET autocommit = 0, timestamp = 1000; INSERT INTO effects (n) VALUES (n);"
                 "IF n > 2 THEN SIGNAL SQLSTATE '45000'; END IF", max_attempts=1)
        self.write(1, 2, 3, 4, 5, 6)
        process = self.start("relmq", "run")
        self.drains()
        self.stop(process)
        self.assertEqual(self.sql("SELECT n FROM effects ORDER BY n").split(), ["1", "2"])
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_parked WHERE parked_at > '2020-01-01'"), 4)
        self.assertEqual(process.log().count("changes its session"), 1)

    def test_a_statement_sees_no_id_that_an_earlier_message_inserted(self):
        self.use_statements("INSERT INTO effects (n) VALUES (LAST_INSERT_ID() + :payload.n)")
        self.assertEqual(self.effects_of(1, 2, 3), ["1", "2", "3"])

    def test_a_procedure_sees_no_id_that_an_earlier_message_inserted(self):
        self.use("INSERT INTO effects (n) VALUES (LAST_INSERT_ID() + n)")
        self.assertEqual(self.effects_of(1, 2, 3), ["1", "2", "3"])

    def test_a_trigger_sees_no_id_that_an_earlier_message_inserted(self):
        self.sql("CREATE TRIGGER adds BEFORE INSERT ON effects FOR EACH ROW SET NEW.n = NEW.n + LAST_INSERT_ID()")
        self.use_statements("INSERT INTO effects (n) SELECT :payload.n")
        self.assertEqual(self.effects_of(1, 2, 3), ["1", "2", "3"])

    def test_a_system_variable_behind_a_user_variable_does_not_last(self):
        self.use_statements("INSERT INTO effects (n) VALUES (@@div_precision_increment)",
                            "SET @old = @@div_precision_increment, div_precision_increment = 9")
        self.assertEqual(self.effects_of(1, 2, 3), ["4", "4", "4"])

    def test_what_init_connect_has_set_outlasts_a_failed_message(self):
        self.sql("SET GLOBAL init_connect = 'SET @tenant = 7'")
        self.addCleanup(self.sql, "SET GLOBAL init_connect = DEFAULT")
        self.use("IF n = 2 THEN SIGNAL SQLSTATE '45000'; END IF; INSERT INTO effects (n) VALUES (@tenant)",
                 max_attempts=1)
        self.assertEqual(self.effects_of(1, 2, 3, 4), ["7", "7", "7"])

    def test_a_string_that_the_server_lists_without_its_escapes_is_no_variable(self):
        self.sql("CREATE PROCEDURE note (a TEXT, b TEXT) DO 0")
        self.sql(r"CREATE TRIGGER notes AFTER INSERT ON effects FOR EACH ROW CALL note('\\', '@')")
        self.use_statements("INSERT INTO effects (n) VALUES (:payload.n)", max_attempts=1)
        self.assertEqual(self.effects_of(1, 2), ["1", "2"])

    def test_try_shows_the_emits_of_a_procedure_that_changes_its_session(self):
        self.use("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES ('caused', 'mails', '');"
                 "SET sql_select_limit = 0, timestamp = 1000")
        self.assertIn("emits message caused", self.call("relmq", "try", "--call", "orders", '{"n": 1}'))

    def test_a_statement_may_outlast_the_read_time_out(self):
        self.configure(mysql={"read_timeout": "2s"})
        self.use("DO SLEEP(4.5); INSERT INTO effects (n) VALUES (n)", "DEFINER", max_attempts=1)
        self.write(1)
        process = self.start("relmq", "run")
        self.until_sql("SELECT n FROM effects", 1)
        self.stop(process)

    def test_a_statement_that_outlasts_the_handlers_time_out_costs_attempts_and_is_ended(self):
        self.use("WHILE n = 2 DO DO SLEEP(0.5); END WHILE; INSERT INTO effects (n) VALUES (n)",
                 max_attempts=2, handler_timeout="2s")
        self.write(1, 2, 3)
        process = self.start("relmq", "run")
        self.drains()
        self.stop(process)
        self.assertEqual(self.sql("SELECT n FROM effects ORDER BY n").split(), ["1", "3"])
        self.assertIn("handler_timeout", self.sql("SELECT reason FROM message_parked"))
        self.until_sql(RUNNING, 0)
        self.assertIn("handler_timeout", self.call("relmq", "try", "--call", "orders", '{"n": 2}', status=4))
        self.until_sql(RUNNING, 0)

    def test_a_slow_procedure_that_often_commits_runs_once_and_is_ended(self):
        """The server often shows its session in a commit."""
        self.configure(mysql={"read_timeout": "1s"})
        self.sql("CREATE TABLE turns (n INT); INSERT INTO turns VALUES (0)")
        self.use("INSERT INTO effects (n) VALUES (n); LOOP UPDATE turns SET turns.n = turns.n + 1; COMMIT; END LOOP",
                 max_attempts=1, handler_timeout="4s")
        self.assertEqual(self.effects_of(1), ["1"])
        self.until_sql(SESSIONS, 1)

    def test_a_statement_that_outlasts_the_stop_is_ended(self):
        self.configure(consumer={"shutdown_timeout": "100ms"})
        self.use(UNTIL_AN_EFFECT, handler_timeout="1h")
        self.addCleanup(self.sql, "INSERT INTO effects (n) VALUES (0)")
        self.write(1)
        process = self.start("relmq", "run")
        self.until_sql(RUNNING, 1)
        process.terminate()
        self.ends(process, 1)
        self.until_sql(SESSIONS, 1)

    def test_a_statement_within_its_time_out_is_no_standstill(self):
        self.configure(alerts={"message_stuck": "1s"}, consumer={"report_interval": "200ms"})
        self.use("DO GET_LOCK(DATABASE(), 3600)", handler_timeout="1h")
        gate = self.session()
        gate.sql("DO GET_LOCK(DATABASE(), 0)")
        self.write(1)
        process = self.start("relmq", "run")
        self.until_sql("SELECT MAX(JSON_EXTRACT(report, '$.longest_ms') + 0) > 2000 FROM relmq_consumer", 1)
        try:
            self.serve()
            health = self.get("/health")
        finally:
            gate.sql("DO RELEASE_LOCK(DATABASE())")
        self.assertEqual(health.status, 200, health.text)
        self.stop(process)

    def test_a_slow_procedure_of_another_account_costs_an_attempt_too(self):
        """relmq's account may neither see nor end its session meanwhile. MariaDB ends the statement itself."""
        self.configure(mysql={"read_timeout": "2s"})
        ends_itself = "MariaDB" in self.sql("SELECT VERSION()")
        self.use("DO BENCHMARK(1e15, MD5(RAND()))" if ends_itself else "DO SLEEP(3600)", "DEFINER", max_attempts=1,
                 handler_timeout="1s")
        self.write(1)
        process = self.start("relmq", "run")
        self.drains()
        self.stop(process)
        self.assertRegex(self.sql("SELECT reason FROM message_parked"), "handler_timeout|max_statement_time")
        self.until_sql(RUNNING, 0)

    def test_a_server_that_falls_silent_during_a_statement_costs_no_attempt(self):
        self.configure(mysql={"connect_timeout": "1s"})
        self.use(UNTIL_AN_EFFECT, max_attempts=1, handler_timeout="4s")
        self.write(1)
        process = self.start("relmq", "run", fail="db.idle_ms=3000")  # the statement outlasts it
        self.until_sql(RUNNING, 1)
        server = int((Path(ENV["RELMQ_STACK_DIR"]) / "run/mysqld.pid").read_text().split()[0])
        os.kill(server, signal.SIGSTOP)
        try:
            self.until_logged(process, "handler: error 2013")
        finally:
            os.kill(server, signal.SIGCONT)
            self.sql("INSERT INTO effects (n) VALUES (0)")
        self.drains()
        self.stop(process)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_parked"), 0)
