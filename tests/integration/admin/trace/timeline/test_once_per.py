"""Trace, send, tail, audit and resend after a real consumer has run steps and dropped duplicates."""

import http.server
import json

from tests.integration.admin.audit.rounds.test_audit import Audited
from tests.integration.admin.develop.trying.desk import sql_queue
from tests.rig import BUILD, quick

from .tracing import Tracing

EFFECT = "INSERT INTO effects VALUES (:payload.order)"
ORDER = '{"order": 4711}'


class WithoutBroker(Tracing):
    def run_with(self, queue):
        self.sql("CREATE TABLE effects (n INT)")
        self.set_up(queue)
        self.start("relmq", "run")

    def send(self, msg_id, *arguments, payload=ORDER, **options):
        return self.relmq("send", "--wait", "--id", msg_id, *arguments, "orders", payload, **options)

    def outcomes(self, *question):
        """Leaves out the way to the consumer, whose rows may still be there."""
        return [event for event in self.events(*question) if event[0] not in ("written", "sent", "queued")]

    @quick
    def test_an_order_is_placed_twice_and_then_paid(self):
        self.run_with(sql_queue("orders", EFFECT, once_per="payload.order"))
        self.send("first", "--key", "anna", "--type", "placed")
        said = self.send("second", "--key", "anna", "--type", "placed")
        self.assertIn("orders: dropped as a duplicate of first\n    relmq trace first", said)
        self.send("third", "--key", "anna", "--type", "paid")
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), 2)

        self.assertEqual(self.states("--key", "anna"), {"first": "done", "second": "duplicate", "third": "done"})
        self.assertCountEqual(self.outcomes("--key", "anna"), [
            ("step", "first"), ("done", "first"), ("duplicate", "second"), ("step", "third"), ("done", "third")])
        self.assertEqual(self.states("--key", "4711"), {"first": "done", "second": "duplicate", "third": "done"})

        shown = [json.loads(line)["msg_id"] for line in self.relmq("tail", "--once", "--json").splitlines()]
        self.assertEqual(shown, ["first", "third"])

        said = json.loads(self.send("fourth", "--json", "--type", "paid"))
        self.assertEqual((said["outcome"], said["queues"][0]["text"]), ("done", "dropped as a duplicate of third"))

    def test_a_key_finds_the_steps_of_a_c_handler(self):
        plugin = {"kind": "plugin", "path": str(BUILD / "tests/sql_plugin.so"), "argument": "step"}
        self.run_with({"queue": "orders", "handler": plugin})
        statement = self.folder / "statement"
        statement.write_text("INSERT INTO effects VALUES (1)")
        for msg_id, key in ("annas", "anna"), ("bobs", "bob"):
            self.send(msg_id, "--key", key, "--content-type", "text/plain", payload=str(statement))

        self.assertCountEqual(self.outcomes("--key", "anna"), [("step", "annas"), ("done", "annas")])
        self.assertIn("step lines for annas is done", self.relmq("trace", "annas"))

        # The step has the key itself, so it is found after its message's id is forgotten.
        self.sql("DELETE FROM message_inbox")
        self.assertEqual(self.outcomes("--key", "anna"), [("step", "annas")])

    def test_a_service_claims_the_key_of_the_first_message(self):
        case, statuses = self, [500, 200]

        class Service(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                case.sql("INSERT IGNORE INTO message_inbox (consumer, msg_id) VALUES (%s, %s)",
                         self.headers["X-Relmq-Inbox"], self.headers["X-Relmq-Inbox-Id"])
                self.send_response(statuses.pop(0))
                self.end_headers()

            def log_message(self, *_):
                pass

        self.run_with({"queue": "orders", "once_per": "payload.order", "max_attempts": 1,
                       "handler": {"kind": "http", "url": self.http_server(Service).url}})
        self.send("the first", status=4)
        self.assertIn(("begun", "the first"), self.events("--key", "4711"))

        self.send("second")
        self.assertIn("claimed the idempotency key the%20first", self.relmq("trace", "second"))
        self.assertCountEqual(self.outcomes("--key", "4711"),
                              [("started", "the first"), ("failed", "the first"), ("parked", "the first"),
                               ("claimed", "second"), ("step", "second"), ("done", "second")])


class WithBroker(Audited):
    def test_audit_and_resend_take_a_duplicate_for_done(self):
        self.configure(publisher={"keep_sent": True})
        self.queues({"queue": "orders", "once_per": "payload.n"})
        self.watch_for_alarms()
        self.run_all()

        self.write([1, 2], key="anna", body='{"n": 7}')
        self.until_count("message_inbox WHERE duplicate_of = 'm1'", 1)
        self.until_sent()
        self.until_audited()

        self.assertRegex(self.relmq("trace", "--key", "anna"), r"now: m2 \(orders\) was dropped .* duplicate of m1")
        self.assertIn("0 of 2 sent message(s) have not taken effect", self.relmq("resend", "--queue", "orders"))
