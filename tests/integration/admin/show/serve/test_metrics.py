"""Metrics, health and the rows of the charts on real servers; the rules, the board and the manual against them."""

import json
import re
import subprocess
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

from tests.rig import SOURCE, Case
from tests.support import manual

QUEUE = '订单 "a"'
LABEL = r'queue="订单 \"a\""'
DONE = f'consumed_messages_total{{{LABEL},outcome="done"}}'


class Metrics(Case):
    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE effects (n INT NOT NULL)")
        handler = {"kind": "sql", "statements": ["INSERT INTO effects VALUES (:payload.n)"]}
        self.configure(
            consumer={"report_interval": "200ms", "queues": [{"queue": QUEUE, "max_attempts": 1, "handler": handler}]},
            dlx={"queues": [{"queue": QUEUE, "tiers": ["1s"]}]}, serve={"cache": "100ms"}, alerts={"interval": "300ms"})
        self.call("relmq-test-declare")

    def send(self, msg_id, payload='{"n": 1}'):
        self.sql(f"INSERT INTO message_outbox (routing_key, msg_id, payload)"
                 f" VALUES ('{QUEUE}', '{msg_id}', '{payload}')")

    def health(self):
        answer = self.get("/health")
        problems = json.loads(answer.text)["problems"]
        self.assertEqual(answer.status == 503, any(problem["stands_still"] for problem in problems), answer.text)
        return answer.status, {problem["name"] for problem in problems} - {"latency"}

    def test_health_and_counters_follow_the_daemons(self):
        highest = {}

        def counters():
            now = self.metrics()
            for series in filter(re.compile(r"\w+_(total|bucket|count|sum)\{").match, now):
                self.assertGreaterEqual(now[series], highest.get(series, 0), series)
                highest[series] = now[series]
            return now

        self.call("relmq", "migrate")
        side = {"sql": "SELECT 1"}
        self.configure(checks=[{"name": "a", "expected": side, "found": side}])
        self.call("relmq", "reconcile")
        self.send("bad", '{"private-payload": 1}')
        self.serve()
        self.until(lambda: self.health() == (503, {"no-relay", "no-consumer"}))
        self.assertNotIn(DONE, counters())
        self.start("relmq-publisher")
        for number, end in enumerate([self.stop, subprocess.Popen.kill, lambda _: None], 1):
            consumer = self.start("relmq-consumer")
            self.send(f"good-{number}")
            self.until(lambda: counters().get(DONE) == number)
            end(consumer)
            self.health()
        self.until(lambda: self.health() == (200, {"parked"}))
        expected = {DONE: 3, f'consumed_messages_total{{{LABEL},outcome="parked"}}': 1, "standstill": 0, "relays": 1,
                    f"queue_parked_messages{{{LABEL}}}": 1, f"queue_ready_messages{{{LABEL}}}": 0,
                    f"latency_seconds_count{{{LABEL}}}": 3, f'latency_seconds_bucket{{{LABEL},le="+Inf"}}': 3}
        self.until(lambda: expected.items() <= counters().items())
        self.until(lambda: [value for name, value in counters().items() if "relay_confirmed" in name] == [4])
        for path in "/queue?name=" + urllib.parse.quote(QUEUE), "/trace?id=bad":
            self.until(lambda: "is missing" in self.get(path).text)  # the reason
            self.assertNotIn("private-payload", self.get(path).text)
        for path in "/metrics", "/health":
            self.assertNotRegex(self.get(path).text, r"is missing|\bbad\b|good-|relmq parked")
        self.assertEqual(self.get("/trace?id=" + "a" * 256).status, 400)
        with ThreadPoolExecutor(8) as pool:
            self.assertEqual(set(pool.map(lambda _: self.get("/trace?id=good-1").status, range(8))), {200})
        self.check_sagas()
        self.check_partitions_left_over()
        self.check_shipped_files()

    def check_sagas(self):
        old = "NOW() - INTERVAL 2 HOUR"
        rows = [(1, old, old), (3, old, "NULL"), (3, old, "NULL"), (4, old, "NULL"), (4, "NOW()", "NULL")]
        self.sql("INSERT INTO message_saga (id, name, state, state_at, due_at, plan, progress, history, payload) VALUES"
                 + ",".join(f"({n}, 'a', {state}, {since}, {due}, '', '', '', '')"
                            for n, (state, since, due) in enumerate(rows)))
        expected = {'sagas_open{saga="a",state="running"}': 1, 'sagas_open{saga="a",state="stuck"}': 2,
                    'sagas_recently_ended{saga="a",state="done"}': 1, 'sagas_overdue{saga="a"}': 1,
                    'problem{problem="saga-stuck",subject="a"}': 1, "standstill": 0}
        self.until(lambda: expected.items() <= self.metrics().items())

    def check_partitions_left_over(self):
        handler = {"kind": "sql", "statements": ["DO 1"]}
        self.configure(consumer={"queues": [{"queue": QUEUE, "partitions": 2, "handler": handler}]})
        self.call("relmq-test-declare")
        self.sql(f"REPLACE INTO relmq_layout (queue, highest, changed_at) VALUES ('{QUEUE}', 2, NOW())")
        expected = {f"queue_partitions{{{LABEL}}}": 1, f'partition_ready_messages{{{LABEL},partition="1"}}': 0}
        self.until(lambda: expected.items() <= self.metrics().items())

    def check_shipped_files(self):
        rules, board = ((SOURCE / f"monitoring/relmq.{end}").read_text() for end in ("rules.yml", "grafana.json"))
        for file in rules, board:
            used = set(re.findall(r"(?<![\w:])relmq_\w+", file))
            self.assertTrue(used)
            # An inspection leaves out what a busy server has not told it in time.
            self.until(lambda: used <= set(re.findall(r"(?m)^relmq_\w+", self.get("/metrics").text)))
        text = self.get("/metrics").text
        self.call("promtool", "check", "metrics", input=text)
        queries = [{"record": f"panel{panel['id']}{query['refId']}",
                    "expr": query["expr"].replace("$__rate_interval", "1m")}
                   for panel in json.loads(board)["panels"] for query in panel["targets"]]
        (self.folder / "board.yml").write_text(json.dumps({"groups": [{"name": "board", "rules": queries}]}))
        self.call("promtool", "check", "rules", self.folder / "board.yml")
        timeline, = (panel for panel in json.loads(board)["panels"] if panel["type"] == "state-timeline")
        cases = [{"input_series": [{"series": 'relmq_problem{job="$job", problem="parked"}', "values": given}],
                  "promql_expr_test": [{"expr": timeline["targets"][0]["expr"],
                                        "exp_samples": [{"labels": '{problem="any problem"}', "value": shown}]}]}
                 for given, shown in [("0", 0), ("_", -1)]]  # Grafana shows an error for a timeline without a series
        (self.folder / "timeline.yml").write_text(json.dumps({"tests": cases}))
        self.call("promtool", "test", "rules", self.folder / "timeline.yml")
        table = manual.section("monitoring/README.md", "Metrics")
        self.assertEqual(re.findall(r"(?m)^\| `(relmq_\w+)` \| (\w+)", table), re.findall(r"# TYPE (\w+) (\w+)", text))

    def test_two_instances_write_one_row_a_minute_and_delete_old_rows(self):
        self.call("relmq", "migrate")
        self.send("waits")
        self.sql("INSERT INTO relmq_minute (minute, queue, taken_ms) VALUES"
                 " (UNIX_TIMESTAMP() DIV 60 - 61, 'old', 0), (UNIX_TIMESTAMP() DIV 60 - 50, 'kept', 0)")
        instances = [self.serve(retention="1h") for _ in range(2)]
        self.until_sql("SELECT queue FROM relmq_minute WHERE taken_ms = 0", "kept")
        self.assertEqual(self.sql("SELECT queue = '', done, latency_ms IS NULL FROM relmq_minute"
                                  " WHERE taken_ms > 0 ORDER BY minute, queue LIMIT 2").split(),
                         "1 0 0 0 NULL 1".split())
        self.metrics()
        for instance in instances:
            self.stop(instance)
            self.assertNotIn("charts", instance.log())

    def test_a_chart_has_no_rate_across_a_gap_or_a_fall(self):
        self.call("relmq", "migrate")
        rows = [(20, 0, 100), (19, 30, 400), (17, 0, 9000), (16, 0, 5), (15, 0, "NULL"), (14, 0, 700),
                (13, 55, 700), (12, 0, 850)]  # 150 in five seconds are not 1,800 a minute
        self.sql("SET @now = UNIX_TIMESTAMP() DIV 60; INSERT INTO relmq_minute (minute, queue, taken_ms, done) VALUES "
                 + ",".join(f"(@now - {ago}, '{QUEUE}', (@now - {ago}) * 60000 + {second}000, {total})"
                            for ago, second, total in rows))
        self.serve()
        for chosen in "1h", "3h", "24h", "7d":
            page = self.get(f"/queue?name={urllib.parse.quote(QUEUE)}&range={chosen}").text
            self.assertEqual(set(re.findall(r"peak (\d+)", page)) - {"0"}, {"200"}, chosen)

    def test_a_problem_without_a_time_takes_that_of_its_ticket(self):
        self.call("relmq", "migrate")
        self.configure(rabbitmq={"port": self.dead_port}, alerts={"after": "0s"})
        self.serve()
        self.until(lambda: self.sql("SELECT 1 FROM relmq_problem WHERE name = 'broker-down' AND opened_at IS NOT NULL"))
        self.sql("UPDATE relmq_problem SET since = '2020-02-03 04:05:06'")
        self.until(lambda: "2020-02-03T04:05:06" in self.get("/health").text)

    def test_missing_tables_are_not_known_and_logged_once(self):
        process = self.serve()
        self.assertNotIn("relays", self.metrics())
        self.call("relmq", "migrate")
        self.until(lambda: self.metrics().get("relays") == 0)
        self.stop(process)
        self.sql("RENAME TABLE relmq_minute TO away; DROP TABLE relmq_consumer, relmq_problem, message_failure")
        process = self.serve()
        self.until_logged(process, "the charts get no new numbers")
        later = self.metrics()["inspection_timestamp_seconds"] + 1
        self.until(lambda: self.metrics()["inspection_timestamp_seconds"] > later)
        self.assertEqual(self.get("/").status, 200)
        self.sql("DELETE FROM away; RENAME TABLE away TO relmq_minute")
        self.until(lambda: self.sql("SELECT 1 FROM relmq_minute"))
        self.assertEqual(process.log().count("charts"), 1)
