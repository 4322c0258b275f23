"""`relmq serve` keeps the release's routes, metrics and alerts, and closes the tickets that the release has opened."""

import contextlib
import http.client
import json
import re

from rig import ENV, NEW, OLD, SOON_S, SOURCE, VERSION, Case, documents

CHECK = {"name": "c", "grace": "0s", "expected": {"sql": "SELECT 1"}, "found": {"sql": "SELECT 2"}}
SHARING = {"partitions": 2} if VERSION >= (0, 3) else {}
SAGA = {"name": "s", "queue": "s", "steps": [{"name": "a", "command": "work", "optional": True}]}


class Watching(Case):
    def setUp(self):
        super().setUp()
        self.alerts = self.folder / "alerts"
        self.alerts.touch()
        self.today = self.call(NEW / "relmq", "--version").split()[1]
        self.configure({
            "consumer": {"report_interval": "100ms", "queues": [self.gated("work", **SHARING)]}, "sagas": [SAGA],
            "checks": [CHECK | {"every": "0s"}], "serve": {"port": 0, "cache": "0ms"},
            "alerts": {"interval": "200ms", "after": "0s", "command": ["sh", "-c", "cat >>alerts"]}})
        self.migrate(OLD)
        self.call(OLD / "relmq-dlx", "declare")

    def serve(self, programs):
        process = self.start_until("listening on", programs / "relmq", "serve")
        process.port = int(re.search(r"listening on http://127.0.0.1:(\d+)/", process.log)[1])
        return process

    def get(self, serve, path):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", serve.port, SOON_S)) as server:
            server.request("GET", path)
            answer = server.getresponse()
            return answer.status, answer.getheader("Content-Type"), answer.read().decode()

    def series(self, serve):
        """The type of each metric, and each series with its labels."""
        text = self.get(serve, "/metrics")[2].replace(self.today, ENV["RELEASED_VERSION"])
        return set(re.findall(r"^# TYPE .*|^relmq_.*(?= )", text, re.M))

    def told(self, event):
        lines = self.alerts.read_text().split("\n")[:-1]
        return {alert["key"]: alert for alert in map(json.loads, lines) if alert["event"] == event}

    def test_routes_and_metrics(self):
        self.migrate(NEW)
        for programs in (OLD, NEW):
            self.daemons(programs)
        self.send("work", "a", '"done"')
        self.send("s", "b", '"retry"')
        self.call(OLD / "relmq", "reconcile", status=1)
        old, new = self.serve(OLD), self.serve(NEW)
        named = set(re.findall(r"^\| `(relmq_\w+)`", (SOURCE / "docs/monitoring/METRICS.md").read_text(), re.M))
        self.assertGreater(len(named), 30)
        self.until(lambda: named - set(re.findall(r"relmq_\w+", " ".join(self.series(old)))), set())
        self.until(lambda: self.series(old) - self.series(new), set())
        for path in ("/", "/trace?id=a", "/trace?key=a", "/metrics", "/health", "/unknown"):
            self.expect_alike(lambda serve: [{path: list(self.get(serve, path)[:2])}], versions=(old, new))
        self.expect_alike(lambda serve: documents(self.get(serve, "/health")[2]), "since|sentence", (old, new))

    def test_a_ticket_of_the_release_is_closed_today(self):
        self.send("work", "a", '"done"')
        old = self.serve(OLD)
        self.until(lambda: "no-relay" in self.told("opened"), True)
        self.until_sql("SELECT COUNT(*) FROM relmq_problem WHERE command_told = 0 AND opened_at IS NOT NULL", 0)
        self.stop(old)
        self.migrate(NEW)
        self.compare("relmq", "status", "--history", "1h", "--json", varying="since$|until$")
        self.daemons(NEW)
        self.serve(NEW)
        self.until(lambda: "no-relay" in self.told("closed"), True)
        opened, closed = self.told("opened")["no-relay"], self.told("closed")["no-relay"]
        self.expect_superset(opened, closed, "event|text|until|closed_at|sentence")
        history, = documents(self.call(OLD / "relmq", "status", "--history", "1h", "--json"))
        self.assertEqual([ticket["closed_at"] for ticket in history["problems"] if ticket["name"] == "no-relay"],
                         [closed["closed_at"]])
