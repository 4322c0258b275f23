"""The command line, the configuration, the history of runs, and the terminal."""

import json
import os
import select

from tests.rig import SOON_S, quick

from .checks import Checks

ROWS = [[n] for n in range(4)]
REPAIR = {"sql": "INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES (:repair_id, 'points', :key)",
          "repeatable": True}


class Runs(Checks):
    def terminal(self):
        self.keyboard, device = os.openpty()
        self.addCleanup(os.close, self.keyboard)
        self.addCleanup(os.close, device)
        return {"stdin": device, "stderr": device}

    def await_screen(self, text):
        screen = b""
        while text not in screen:
            self.assertTrue(select.select([self.keyboard], [], [], SOON_S)[0], screen)
            screen += os.read(self.keyboard, 4096)

    @quick
    def test_bad_usage(self):
        self.reconcile(status=2)
        self.reconcile("--due", status=0)
        self.check([], [])
        for arguments in "--yes", "--limit", "--limit -1", "--fix", "points point":
            self.reconcile(*arguments.split(), status=2)
        self.assertIn('no check is named "point"; the configuration has points', self.stderr)
        self.assertEqual(self.runs("id"), [])

    def test_bad_configuration(self):
        for found, keys, why in [
                ({}, {}, "found: needs either sql or command"),
                ({"sql": "SELECT 1", "command": ["true"]}, {}, "found: needs either"),
                ({"command": [""]}, {}, "found.command:"),
                ({"command": ["true"], "server": "x"}, {}, "found.server: only"),
                ({"sql": "SELECT 1", "server": "x"}, {}, "found.server: no entry"),
                ({"sql": "SELECT 1", "directory": "x"}, {}, "found.directory:"),
                ("SELECT :key", {}, "found.sql: takes no parameters"),
                ([], {"name": "it's"}, "name:"),
                *(([], {"time_zone": zone}, "time_zone:") for zone in ["Asia/Beijing", "Asia", "UTC+8", "+15:00"])]:
            self.check([], found, **keys)
            self.finish(self.begin("--check-config"), 2)
            self.assertIn("checks[0]." + why, self.stderr)
        self.check([], [])
        self.config["checks"] *= 2
        self.reconcile(status=2)
        self.assertIn("is there twice", self.stderr)

    def test_the_shown_configuration_loads_again(self):
        self.check("SELECT 1", [[1]])
        self.config = json.loads(self.finish(self.begin("--show-config"), 0))
        self.reconcile(status=0)

    def test_a_failed_check_does_not_stop_the_next(self):
        self.check([], [])
        self.config["checks"].insert(0, self.config["checks"][0] | {"name": "bad", "time_zone": "Mars"})
        self.assertEqual([json.loads(line)["outcome"] for line in self.reconcile("--json", status=1).splitlines()],
                         ["failed", "equal"])
        self.reconcile("points", status=0)
        self.assertEqual(self.runs("name, outcome"), [("bad", 3), ("points", 1), ("points", 1)])

    def test_without_the_table(self):
        self.sql("RENAME TABLE message_check TO a")
        self.addCleanup(self.sql, "RENAME TABLE a TO message_check")
        self.check([], [])
        self.reconcile(status=1)
        self.assertIn("message_check cannot be read: run `relmq migrate", self.stderr)

    @quick
    def test_retention_keeps_the_last_complete_run(self):
        for name, outcome, days in [("other", 1, 99), ("points", 1, 99), ("points", 2, 98), ("points", 3, 91),
                                    ("points", 3, 89)]:
            self.sql(f"INSERT INTO message_check SET name = '{name}', outcome = {outcome}, found_rows = {days},"
                     f" started_at = NOW() - INTERVAL {days} DAY, ended_at = started_at")
        old = "('points', 3, NOW() - INTERVAL 95 DAY, NOW() - INTERVAL 95 DAY)"  # more of them than two pages hold
        self.sql("INSERT INTO message_check (name, outcome, started_at, ended_at) VALUES " + ",".join([old] * 2001))
        self.check([], b"?")
        self.fails("no row")
        self.assertEqual(self.runs("name, found_rows"), [("other", 99), ("points", 98), ("points", 89), ("points", 0)])

    def test_a_side_that_shrank_is_repaired_only_after_a_yes(self):
        self.compare(ROWS, ROWS, {})
        self.check(ROWS, (ROWS + [[9]], []))
        self.assertRegex(self.reconcile(status=1), "4 missing, 1 moving.*\n.*less than half")
        self.check(ROWS, [], repair=REPAIR)
        for _ in range(2):
            self.reconcile("--repair", "--yes", status=1)
            self.assertIn("--accept-shrunk", self.stderr)
        for answer, written in (b"\n", 0), (b"y\n", 4):
            process = self.begin("reconcile", "--repair", "--yes", **self.terminal())
            self.await_screen(b"Repair anyway? [y/N]")
            os.write(self.keyboard, answer)
            self.finish(process, 1)
            self.assertEqual(self.rows("SELECT COUNT(*) FROM message_outbox"), [(written,)])
        self.assertEqual(self.runs("repaired, usual_found")[-2:], [(0, 4), (4, 0)])

    def test_a_smaller_size_becomes_usual_when_accepted_or_when_the_sides_agree(self):
        self.compare(ROWS, ROWS, {})
        self.check(ROWS[:1], ROWS)
        self.assertIn("less than half", self.reconcile(status=1))
        self.reconcile("--accept-shrunk", status=1)
        self.compare([], [], {})
        self.assertEqual(self.runs("usual_expected, usual_found"), [(4, 4), (4, 4), (1, 4), (0, 0)])

    def test_a_new_check_with_an_empty_side_asks_too(self):
        self.check([[n] for n in range(100)], [], repair=REPAIR)
        for _ in range(2):
            self.reconcile("--repair", "--yes", status=1)
            self.assertIn("nothing was repaired", self.stderr)

    @quick
    def test_progress_on_a_terminal(self):
        self.check(ROWS, [], grace="1m")
        process = self.begin("reconcile", **self.terminal())
        self.await_screen(b"\rpoints: differences: 4; second look in ")
        process.terminate()
        self.await_screen(b"\r\x1b[Krelmq: reconcile points: a signal stopped the run")
        self.finish(process, 3)
