"""`relmq serve` keeps the release's routes, metrics and alerts, and closes the tickets that the release has opened."""

import json
import re
from http.server import BaseHTTPRequestHandler

from tests.rig import ENV

from .comparing import documents
from .old_and_new import NEW, OLD, OLD_SOURCE, OldAndNew

CHECK = {"name": "c", "grace": "0s", "expected": {"sql": "SELECT 1"}, "found": {"sql": "SELECT 2"}}
PATHS = ["/", "/trace?id=a", "/trace?key=a", "/metrics", "/health", "/unknown", "/queue?name=work",
         "/queue?name=unknown", "/style.css", "/live.js"]
GONE = {f'relmq_problem{{problem="{name}",subject="{subject}"}}'
        for name, subject in (("priority-overtakes", ""), ("ids-reused", "work"), ("ids-reused", "s"),
                              ("former-credentials", "work"), ("former-credentials", "s"))}
SAGA = {"name": "s", "queue": "s", "steps": [{"name": "a", "command": "work", "optional": True}]}


class Watching(OldAndNew):
    def prepare(self):
        super().prepare()
        self.alerts = self.folder / "alerts"
        self.alerts.touch()
        self.today = self.output(NEW / "relmq", "--version").split()[1]
        self.configure(
            consumer={"report_interval": "100ms", "queues": [self.gated("work")]}, sagas=[SAGA],
            checks=[CHECK | {"every": "0s"}], serve={"cache": "0ms"},
            alerts={"interval": "200ms", "after": "0s", "command": ["sh", "-c", "cat >>alerts"]})
        self.install()

    def watch(self, programs):
        process = self.await_page(self.start(programs / "relmq", "serve"))
        process.port = self.port
        return process

    def ask(self, serve, path):
        self.port = serve.port
        answer = self.get(path)
        return answer.status, answer.getheader("Content-Type"), answer.text

    def health(self, serve):
        """Without the members that may quote a payload, which have an upgrade step."""
        def bare(members):
            return {name: value for name, value in members.items() if name not in ("sentence", "command", "reason")}

        return [json.loads(self.ask(serve, "/health")[2], object_hook=bare)]

    def series(self, serve):
        """The type of each metric, and each series with its labels."""
        text = self.ask(serve, "/metrics")[2].replace(self.today, ENV["RELEASED_VERSION"])
        return set(re.findall(r"^# TYPE .*|^relmq_.*(?= )", text, re.M))

    def told(self, event):
        lines = self.alerts.read_text().split("\n")[:-1]
        return {alert["key"]: alert for alert in map(json.loads, lines) if alert["event"] == event}


class Routes(Watching):
    def test_routes_and_metrics(self):
        self.configure(consumer={"queues": [self.gated("work", partitions=2)]})
        self.upgrade()
        for programs in (OLD, NEW):
            self.daemons(programs)
        self.send("work", "a", '"done"')
        self.send("s", "b", '"retry"')
        self.call(OLD / "relmq", "reconcile", status=1)
        old, new = self.watch(OLD), self.watch(NEW)
        named = set(re.findall(r"^\| `(relmq_\w+)`", (OLD_SOURCE / "monitoring/README.md").read_text(), re.M))
        self.assertGreater(len(named), 30)
        self.until(lambda: named - set(re.findall(r"relmq_\w+", " ".join(self.series(old)))), set())
        self.until(lambda: self.series(old) - self.series(new), GONE)
        for path in PATHS:
            self.expect_alike(lambda serve: [{path: list(self.ask(serve, path)[:2])}], (old, new))
        self.expect_alike(self.health, (old, new), "since")


class PagerDuty(BaseHTTPRequestHandler):
    def do_POST(self):
        event = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if event["event_action"] == "resolve":
            self.server.open.pop(event["dedup_key"], None)
        else:
            self.server.open[event["dedup_key"]] = event["payload"]["class"]

        answer = b'{"status": "success"}'
        self.send_response(202)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_):
        pass


class Keys(Watching):
    """An alert is closed under the key with which it was opened, whichever release does either."""

    def prepare(self):
        super().prepare()
        self.web = self.http_server(PagerDuty)
        self.web.open = {}
        self.env["no_proxy"] = "*"
        (self.folder / "key").write_text("a" * 32)
        self.configure(alerts={"url": self.web.url, "format": "pagerduty", "secret_file": "key"})

    def until_open(self, count):
        self.until(lambda: list(self.web.open.values()).count("no-relay"), count)

    def test_today_closes_an_alert_of_the_release(self):
        self.send("work", "a", '"done"')
        old = self.watch(OLD)
        self.until_open(1)
        self.stop(old)
        self.upgrade()
        self.daemons(NEW)
        self.watch(NEW)
        self.until_open(0)

    def test_a_ticket_has_no_place_while_the_release_watches(self):
        self.upgrade()
        self.watch(OLD)
        self.until_sql("SELECT COUNT(report) FROM relmq_watch", 1)
        new = self.watch(NEW)
        self.until_sql("SELECT COUNT(report) FROM relmq_watch", 2)
        self.send("work", "a", '"done"')
        self.until_open(1)
        self.assertEqual(self.number("SELECT COUNT(*) FROM relmq_problem WHERE place <> ''"), 0)
        self.stop(new)
        self.daemons(NEW)
        self.until_open(0)


class Tickets(Watching):
    def test_a_ticket_of_the_release_is_closed_today(self):
        self.send("work", "a", '"done"')
        old = self.watch(OLD)
        self.until(lambda: "no-relay" in self.told("opened"), True)
        self.until_sql("SELECT COUNT(*) FROM relmq_problem WHERE command_told = 0 AND opened_at IS NOT NULL", 0)
        self.stop(old)
        self.upgrade()
        self.compare("status", "--history", "1h", "--json", varying="since$|until$")
        self.daemons(NEW)
        self.watch(NEW)
        self.until(lambda: "no-relay" in self.told("closed"), True)
        opened, closed = self.told("opened")["no-relay"], self.told("closed")["no-relay"]
        self.expect_superset(opened, closed, "event|text|until|closed_at|sentence|command")
        history, = documents(self.output(NEW / "relmq", "status", "--history", "1h", "--json"))
        self.assertEqual([ticket["closed_at"] for ticket in history["problems"] if ticket["name"] == "no-relay"],
                         [closed["closed_at"]])
