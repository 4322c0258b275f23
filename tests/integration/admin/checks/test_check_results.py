"""What the runs of `relmq reconcile` become: problems, tickets, alerts, status and metrics."""

import json
import sys
import time

from tests.rig import SOON_S, Case, quick

YES, NO, NOT_KNOWN = "yes", "no", "not known"
CHECK = {"name": "points", "grace": "0s", "time_zone": "+08:00",
         "expected": {"sql": "SELECT k, v FROM orders"}, "found": {"sql": "SELECT k, v FROM private_points"}}
LOSE = "DELETE FROM private_points WHERE k = 'private-1'"
MEND = "DELETE FROM private_points; INSERT INTO private_points SELECT * FROM orders"


class Results(Case):
    def setUp(self):
        super().setUp()
        self.configure(dlx={"queues": []}, serve={"cache": "0s"}, alerts={"interval": "100ms", "after": "0s"})
        self.check()
        self.call("relmq", "migrate")
        self.sql("CREATE TABLE orders (k TEXT, v TEXT); CREATE TABLE private_points LIKE orders;"
                 "INSERT INTO orders VALUES " + ",".join(f"('private-{n}', 'private')" for n in range(9)) + ";" + MEND)

    def check(self, **keys):
        self.configure(checks=[CHECK | keys])

    def reconcile(self, status):
        self.call("relmq", "reconcile", status=status)

    def fail_once(self):
        self.sql("RENAME TABLE private_points TO away")
        self.reconcile(1)
        self.sql("RENAME TABLE away TO private_points")

    def age(self, minutes):
        self.sql(f"UPDATE message_check SET started_at = started_at - INTERVAL {minutes} MINUTE,"
                 f" ended_at = ended_at - INTERVAL {minutes} MINUTE")

    def status(self, *options):
        said = self.capture("relmq", "status", *options, status=(0, 1)).stdout
        return json.loads(said) if "--json" in options else said

    def answers(self):
        """The answers of check-differs and check-late. Keeps their entries in self.entries."""
        status = self.status("--problems", "--json")
        self.entries = {entry["name"]: entry | {"answer": answer}
                        for member, answer in (("problems", YES), ("not_known", NOT_KNOWN)) for entry in status[member]}
        return tuple(self.entries.get(name, {"answer": NO})["answer"] for name in ("check-differs", "check-late"))

    def expect(self, differs, late):
        self.assertEqual(self.answers(), (differs, late), self.entries)

    def shown(self, name, fault):
        print(f"{name}: shown {(time.monotonic() - fault) * 1000:.0f} ms after the fault", file=sys.stderr)
        self.assertEqual(self.entries[name]["command"], f"relmq reconcile points --config {self.file}")

    def test_a_difference_lasts_until_a_run_finds_none(self):
        self.sql(LOSE)
        fault = time.monotonic()
        self.reconcile(1)
        self.expect(YES, NO)
        self.shown("check-differs", fault)
        self.fail_once()
        self.expect(YES, NO)
        self.assertRegex(self.entries["check-differs"]["sentence"], "differ: 1 missing, as of .*the last run failed")
        self.age(3000)
        self.sql(MEND)
        self.expect(YES, YES)
        self.reconcile(0)
        self.expect(NO, NO)
        self.fail_once()
        self.expect(NOT_KNOWN, NO)

    @quick
    def test_a_difference_dates_from_the_first_run_after_the_last_equal_one(self):
        for change, status in (LOSE, 1), (MEND, 0), (LOSE, 1), (LOSE, 1), (LOSE, 1):
            self.sql(change)
            self.reconcile(status)
            self.age(10)
        self.expect(YES, NO)
        ends = self.sql("SELECT DATE_FORMAT(ended_at, '%Y-%m-%dT%TZ') FROM message_check ORDER BY id").split()
        self.assertEqual(self.entries["check-differs"]["since"], ends[2])

    def test_a_written_repair_ends_no_difference(self):
        self.check(repair={"repeatable": True, "sql": "INSERT INTO message_outbox (msg_id, routing_key, payload)"
                                                      " VALUES (:repair_id, 'points', JSON_ARRAY(:key))"})
        self.sql(LOSE)
        self.call("relmq", "reconcile", "--repair", "--yes", status=1)
        self.expect(YES, NO)
        self.assertIn("repairs were written", self.entries["check-differs"]["sentence"])
        self.assertEqual(self.status("--json")["checks"][0]["repaired"], 1)

    def test_a_side_that_is_emptied_between_the_looks_ends_no_difference(self):
        self.sql(LOSE)
        self.reconcile(1)
        self.check(expected={"command": ["sh", "-c", "[ $RELMQ_LOOK = 2 ] || seq -f '[%g, 1]' 9"]}, only="missing")
        self.start("relmq", "reconcile").wait(SOON_S)
        self.expect(NOT_KNOWN, NO)
        self.assertIn("less than half", self.entries["check-differs"]["reason"])

    def test_a_check_is_late_without_a_result_and_when_the_runs_stop(self):
        self.expect(NOT_KNOWN, YES)
        self.fail_once()
        self.expect(NOT_KNOWN, YES)
        self.reconcile(0)
        fault = time.monotonic() + 1  # when the next run is due
        self.expect(NO, NO)
        self.check(every="1s")
        self.until(lambda: self.answers() == (NOT_KNOWN, YES))
        self.shown("check-late", fault)
        self.check(every="0s")
        self.expect(NO, NO)
        self.check(every="0s", name="other")
        self.expect(NOT_KNOWN, NO)

    def test_a_daily_run_may_start_later_and_take_longer_than_the_last(self):
        self.reconcile(0)
        self.age(26 * 60 + 14)
        self.expect(NO, NO)
        self.age(20)
        self.expect(NOT_KNOWN, YES)
        self.check(grace="20m")
        self.expect(NO, NO)
        self.age(80)
        self.expect(NOT_KNOWN, YES)
        self.sql("UPDATE message_check SET started_at = started_at - INTERVAL 20 MINUTE")
        self.expect(NO, NO)
        self.age(80)
        self.fail_once()
        self.expect(NOT_KNOWN, YES)
        self.reconcile(0)
        self.expect(NO, NO)

    def test_nothing_is_known_without_the_table_or_the_database(self):
        self.sql("DROP TABLE message_check")
        self.sql("DELETE FROM relmq_schema_addition WHERE version >= 7")  # as if it had never been migrated
        self.expect(NOT_KNOWN, NOT_KNOWN)
        self.assertIn("relmq migrate", self.entries["check-late"]["reason"])
        self.assertEqual(set(self.status("--json")["checks"][0].values()), {"points", False, None})
        self.configure(checks=[])
        self.assertNotRegex(self.status("--all"), r"check\b")
        self.check()
        self.configure(mysql={"port": self.dead_port})
        self.expect(NOT_KNOWN, NOT_KNOWN)
        self.assertEqual(self.entries["check-late"]["hidden_by"], "database-down")

    def test_counts_are_everywhere_and_users_data_is_not_served(self):
        self.serve()
        self.assertEqual([series for series in self.metrics() if series.startswith("check_")], [])
        self.sql(f"{LOSE}; UPDATE private_points SET v = NULL WHERE k IN ('private-2', 'private-3');"
                 "INSERT INTO private_points SELECT CONCAT(k, 'x'), v FROM orders LIMIT 3;"
                 "INSERT INTO private_points SELECT * FROM orders WHERE k > 'private-4'")
        self.reconcile(1)
        self.fail_once()
        kinds = {"missing": 1, "different": 2, "extra": 3, "twice": 4}
        entry, = self.status("--json")["checks"]
        self.assertEqual(entry, entry | kinds | {"expected_rows": 9, "found_rows": 15, "moving": 0, "known": True})
        self.assertIn("private_points", entry["error"])
        self.assertRegex(self.status(), r"(?s)1 missing, 2 different, 3 extra, 4 twice.*failed: .*private_points")
        series = {f'check_findings{{check="points",kind="{kind}"}}': count for kind, count in kinds.items()}
        series |= {'check_rows{check="points",side="found"}': 15, 'check_failed{check="points"}': 1, "standstill": 0,
                   'problem{problem="check-differs",subject="points"}': 1,
                   'problem{problem="check-late",subject="points"}': 0}
        self.until(lambda: series.items() <= self.metrics().items())
        self.assertAlmostEqual(self.metrics()['check_result_timestamp_seconds{check="points"}'], time.time(), delta=600)
        for path in "/", "/metrics", "/health":
            answer = self.get(path)
            self.assertEqual((answer.status, "check-differs" in answer.text), (200, True))
            self.assertNotIn("private", answer.text)

    def test_tickets_open_and_close_and_other_instances_leave_them_alone(self):
        alerts = self.folder / "alerts"
        alerts.touch()

        def told(key):
            lines = map(json.loads, alerts.read_text().split("\n")[:-1])
            return [alert["event"] for alert in lines if alert["key"] == key]

        self.configure(alerts={"command": ["sh", "-c", 'cat >> "$0"', str(alerts)]}, checks=[])
        self.serve()  # would close and reopen the tickets if it answered for a check that it does not know
        self.check()
        self.serve()
        self.until(lambda: told("check-late:points") == ["opened"])
        self.sql(LOSE)
        self.reconcile(1)
        self.until(lambda: told("check-late:points") == ["opened", "closed"])
        self.until(lambda: told("check-differs:points") == ["opened"])
        self.sql(MEND)
        self.reconcile(0)
        self.until(lambda: told("check-differs:points") == ["opened", "closed"])
        self.assertEqual(sorted(ticket["name"] for ticket in self.status("--history", "1h", "--json")["problems"]),
                         ["check-differs", "check-late"])
        self.assertNotIn("private", alerts.read_text())
