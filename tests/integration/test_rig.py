"""tests/rig itself: what it returns, and that it lets a test fail."""

import socket
import unittest

import pymysql

from tests.rig import Case, Database, literal, stack, until


class WithoutServers(Case):
    servers = ()

    def test_until_returns_the_value_or_fails_with_the_last_one(self):
        self.assertEqual(until(iter(["", [], "x"]).__next__), "x")
        self.assertEqual(until(iter([1, 0]).__next__, 0), 0)
        self.assertRaisesRegex(AssertionError, r"still gives \[\]", until, list, within_s=0)
        self.assertRaisesRegex(AssertionError, "'a' != True", until, lambda: "a", True, within_s=0)
        self.assertRaisesRegex(TypeError, "use number", until, lambda: "0")

    def test_an_unexpected_status_or_a_missing_program_fails(self):
        command = "sh", "-c", "cat; echo err >&2; exit 3"
        self.assertEqual(self.call(*command, input="in\r\n", status=3), "in\r\nerr\n")
        self.assertEqual(self.capture(*command, status=(1, 3)).stderr, "err\n")
        self.assertRaisesRegex(AssertionError, "ended with 3, not 0:\nerr", self.call, *command)
        self.assertRaises(FileNotFoundError, self.call, "relmq-absent")
        self.assertRaisesRegex(AssertionError, "before the end", self.until_logged, self.start(*command), "ready")

    def test_a_crash_or_a_report_fails_a_test_that_ignores_the_status(self):
        class Careless(Case):
            servers = ()

            def runTest(self):
                self.start("sh", "-c", script).wait()

        for script, said in ("kill -SEGV $$", "CRASH!"), ("echo WARNING: ThreadSanitizer: race", "a sanitizer has"):
            self.assertRaisesRegex(AssertionError, said, self.call, "sh", "-c", script, status=(0, -11))
            self.assertIn(said, Careless().run(unittest.TestResult()).failures[0][1])

    def test_a_program_gets_the_changed_configuration_and_its_own_keys(self):
        show = "sh", "-c", 'jq -c "[.mysql.port, .mysql.user]" "$RELMQ_CONFIG"'
        self.assertEqual(self.call(*show, config={"mysql": {"user": "a"}}), f'[{self.dead_port},"a"]\n')
        self.config["mysql"]["port"] = 7
        self.assertEqual(self.call(*show), "[7,null]\n")


class OnServers(Case):
    def test_the_three_forms_of_an_answer(self):
        script = f"SELECT 1.50, NULL, {literal('é')}; DO 0; SELECT X'61' UNION ALL SELECT X'62'"
        self.assertEqual(self.sql(script), "1.50 NULL é\na\nb")
        self.assertEqual(self.rows(script), [(1.5, None, "é"), (b"a",), (b"b",)])
        self.assertEqual((self.number("SELECT %s + 1", 6), self.sql("DO 0")), (7, ""))
        self.assertRaises(pymysql.MySQLError, self.sql, "DO 0; SELECT absent")

    def test_a_dump_that_fails_is_no_empty_dump(self):
        self.assertRaisesRegex(AssertionError, "dump .* ended with", stack, "dump", "absent")

    def test_a_failed_test_leaves_nothing(self):
        class Failing(Case):
            def runTest(self):
                self.process = self.start("tail", "-f", "/dev/null")
                self.without_broker()
                socket.create_connection(("127.0.0.1", self.config["rabbitmq"]["port"])).close()

        result = (case := Failing()).run(unittest.TestResult())
        self.assertIn("BlockingIOError not raised", result.failures[0][1])
        self.assertEqual((case.process.poll(), case.folder.exists()), (-9, False))
        self.assertEqual(Database.of_stack().sql("SHOW DATABASES LIKE %s", case.name), "")
        self.assertNotIn(case.name, stack("ctl", "-s", "list_vhosts").stdout)
