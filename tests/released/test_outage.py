"""Rows that wait for their service under the release wait on today, and cost no attempt. When the service is back,
each takes effect once and in its key's order."""

import http.server
import json

from .comparing import documents
from .old_and_new import NEW, OLD, OldAndNew, WithoutBroker

KEYS = ("anna", "ben", "cleo", "dora")
ROWS = "SELECT msg_id, business_key, payload, attempts FROM message_deferred"
LONG_FAILING = "SELECT msg_id FROM message_deferred WHERE failing_since < UTC_TIMESTAMP() - INTERVAL 1 HOUR"


class Service(http.server.BaseHTTPRequestHandler):
    """Answers with the server's `status`. The path of a call names its consumer."""

    def do_POST(self):
        body, status = json.loads(self.rfile.read(int(self.headers["Content-Length"]))), self.server.status
        self.server.calls.append({"by": self.path[1:], "status": status, **body})
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


class Outage(OldAndNew):
    def use(self, name):
        """With one attempt, a failure that counts parks its message."""
        handler = {"kind": "http", "url": f"{self.service.url}/{name}"}
        return {"consumer": {"queues": [{"queue": "work", "max_attempts": 1, "handler": handler}]}}

    def write(self, n):
        for key in KEYS:
            self.send("work", f"{key}/{n}", json.dumps({"key": key, "n": n}), key)

    def done(self):
        calls = [call for call in self.service.calls if call["status"] == 200]
        return {key: [call["n"] for call in calls if call["key"] == key] for key in KEYS}

    def test_today_finishes_those_of_the_release(self):
        self.service = self.http_server(Service)
        self.service.status, self.service.calls = 503, []
        self.configure(**self.use("first"))
        self.install()
        self.write(0)
        self.write(1)
        running = self.daemons(OLD)
        self.until_sql("SELECT COUNT(*), COUNT(failing_since) >= 2 FROM message_deferred", f"{2 * len(KEYS)} 1")
        self.stop(*running)
        self.sql("UPDATE message_deferred SET failing_since = failing_since - INTERVAL 2 HOUR")  # the outage lasts
        rows, failing = self.rows(ROWS), self.rows(LONG_FAILING)

        self.upgrade()
        self.compare("waiting", "list", "--json")
        waiting = documents(self.output(NEW / "relmq", "waiting", "list", "--json", "--state", "service"))
        self.assertGreaterEqual(len(waiting), len(failing))
        self.start(NEW / "relmq-consumer", config=self.use("second"))
        self.until(lambda: sum(call["by"] == "second" for call in self.service.calls) >= 2)
        self.assertCountEqual(self.rows(ROWS), rows)
        self.assertCountEqual(self.rows(LONG_FAILING), failing, "outage_limit counts from the first failure")

        self.start(NEW / "relmq-publisher")
        self.write(2)
        self.service.status = 200
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1", 3 * len(KEYS))
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 0)
        self.assertEqual((self.done(), self.parked()), (dict.fromkeys(KEYS, [0, 1, 2]), 0))


class OutageWithoutBroker(WithoutBroker, Outage):
    pass
