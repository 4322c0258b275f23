"""A file with the release's `defaults` keeps its meaning: the same values, tables and treatment of messages."""

import http.server
import json
import unittest

from .old_and_new import NEW, OLD, VERSION, OldAndNew

SQL = {"kind": "sql", "statements": ["INSERT INTO effects (msg_id, n) VALUES (:msg_id, :payload.n)"]}
KINDS = [{"queue": "plain", "handler": SQL}, {"queue": "shared", "consumers": "all", "handler": SQL},
         {"queue": "foreign", "work_queue": "foreign", "handler": SQL},
         {"queue": "own", "on_retry": "pass", "on_error": "attempt", "handler": SQL | {"missing": "null"}}]
INDEXES = ("SELECT DISTINCT index_name FROM information_schema.statistics"
           " WHERE table_schema = DATABASE() AND table_name = 'message_outbox' ORDER BY 1")
EFFECTS = "SELECT GROUP_CONCAT(msg_id ORDER BY id) FROM effects"
RECOMMENDED = "0.6" if VERSION >= (0, 6) else "0.5"
CHOICES = [("0.4", "key"), ("0.5", "key"), ("0.5", "none")]  # of `defaults` and `publisher.ordering`
if VERSION >= (0, 6):
    CHOICES += [("0.6", "key"), ("0.6", "none")]
    KINDS += [{"queue": "once", "max_attempts": 1, "handler": SQL}]


class Refusing(http.server.BaseHTTPRequestHandler):
    """Answers the first call for a message with the status that its body names, and each later one with 204."""

    def do_POST(self):
        status = int(self.rfile.read(int(self.headers["Content-Length"])))
        is_first = status not in self.server.calls
        self.server.calls.append(status)

        self.send_response_only(status if is_first else 204)
        self.send_header("Content-Length", "0")
        self.end_headers()


class Defaults(OldAndNew):
    def expect_same_values(self):
        """Returns the lines that name `defaults` as a value's origin. A later key must not join them."""
        old, new = (self.capture(programs / "relmq", "--show-config") for programs in (OLD, NEW))
        self.expect_superset(json.loads(old.stdout), json.loads(new.stdout))
        chosen = [{line for line in shown.stderr.splitlines() if "from defaults" in line} for shown in (old, new)]
        self.assertEqual(*chosen)
        return chosen[0]

    def test_it_stands_for_the_same_values(self):
        for defaults, ordering in CHOICES:
            self.configure(defaults=defaults, publisher={"ordering": ordering}, consumer={"queues": KINDS})
            self.assertEqual(bool(self.expect_same_values()), defaults != "0.4")
        self.env["RELMQ_CONFIG"] = str(self.folder / "first.json")
        self.call(OLD / "relmq", "init", "--offline", f"mysql://u:p@127.0.0.1:{self.dead_port}/d")
        self.assertTrue(self.expect_same_values())

    def test_today_goes_on_holding_keys_and_parking_what_lacks_a_value(self):
        queue = KINDS[0] | {"tiers": ["200ms"], "max_attempts": 1000}
        self.configure(defaults=RECOMMENDED, consumer={"queues": [queue]})
        self.sql("CREATE TABLE known (n INT PRIMARY KEY); INSERT INTO known VALUES (0);"
                 "CREATE TABLE effects (id SERIAL PRIMARY KEY, msg_id VARCHAR(20), n INT,"
                 " FOREIGN KEY (n) REFERENCES known (n))")
        indexes = set()
        for n, programs in enumerate((OLD, NEW), 1):
            self.set_up(programs)
            indexes.add(self.sql(INDEXES))
            running = self.daemons(programs)
            self.send("plain", f"empty-{n}")
            self.until(self.parked, n)
            self.send("plain", f"head-{n}", json.dumps({"n": n}), f"key-{n}")  # fails while its number is not known
            self.send("plain", f"next-{n}", '{"n": 0}', f"key-{n}")
            self.until_sql("SELECT COUNT(*) FROM message_deferred", 2 * n)
            self.stop(*running)
        self.assertEqual((len(indexes), self.sql(EFFECTS)), (1, "NULL"))
        self.daemons(NEW)
        self.daemons(OLD)
        self.sql("INSERT INTO known VALUES (1)")
        self.until_sql(EFFECTS, "head-1,next-1")
        self.sql("INSERT INTO known VALUES (2)")
        self.until_sql(EFFECTS, "head-1,next-1,head-2,next-2")
        self.until(self.parked, 2)

    @unittest.skipIf(VERSION < (0, 6), "defaults 0.6 came with 0.6.0")
    def test_a_handler_gets_the_same_isolation_and_sql_mode(self):
        isolation = "tx_isolation" if "MariaDB" in self.sql("SELECT VERSION()") else "transaction_isolation"
        handler = {"kind": "sql", "statements": [f"INSERT INTO effects SELECT :msg_id, @@{isolation}, @@sql_mode"]}
        self.configure(defaults="0.6", consumer={"queues": [{"queue": "plain", "handler": handler}]})
        self.sql("CREATE TABLE effects (msg_id VARCHAR(20) PRIMARY KEY, level TEXT, mode TEXT)")
        self.set_up(OLD)

        for programs, msg_id in ((OLD, "old"), (NEW, "new")):
            self.send("plain", msg_id)
            self.call(programs / "relmq", "run", "--until-idle")

        (level, mode, messages), = self.rows("SELECT level, mode, COUNT(*) FROM effects GROUP BY 1, 2")
        self.assertEqual((level, messages), (self.sql(f"SELECT @@GLOBAL.{isolation}"), 2))
        self.assertIn("ERROR_FOR_DIVISION_BY_ZERO", mode)  # of the server's sql_mode

    @unittest.skipIf(VERSION < (0, 6), "defaults 0.6 came with 0.6.0")
    def test_the_same_answers_of_a_service_park_a_message(self):
        service = self.http_server(Refusing)
        queue = {"queue": "plain", "tiers": ["200ms"], "handler": {"kind": "http", "url": service.url}}
        self.configure(defaults="0.6", consumer={"queues": [queue]})
        self.set_up(OLD)

        for n, programs in enumerate((OLD, NEW), 1):
            service.calls = []
            running = self.daemons(programs)
            for status in (410, 422):
                self.send("plain", f"{status}-{n}", str(status))
            self.until(self.parked, 2 * n)

            for status in (401, 403, 404):  # one at a time, because an outage would keep them from being parked too
                self.send("plain", f"{status}-{n}", str(status))
                self.until(lambda status=status: service.calls.count(status), 2)

            self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1", 3 * n)
            self.stop(*running)
            self.assertEqual(sorted(service.calls), [401, 401, 403, 403, 404, 404, 410, 422])
