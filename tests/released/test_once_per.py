"""The release replaces a consumer that has `once_per`, or is replaced by one, while a call's answer is lost."""

import http.server
import signal

from .old_and_new import NEW, OLD, OldAndNew


class OncePer(OldAndNew):
    def prepare(self):
        super().prepare()
        if "rabbitmq" not in self.servers:
            self.without_broker()
        self.keys = keys = []
        case = self

        class Service(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                keys.append((self.headers["Idempotency-Key"], self.headers["X-Relmq-Inbox-Id"]))
                if len(keys) == 1:
                    case.first.kill()
                    return
                self.send_response_only(204)
                self.end_headers()

        queue = {"queue": "work", "handler": {"kind": "http", "url": self.http_server(Service).url}}
        self.with_key = {"consumer": {"queues": [queue | {"once_per": "payload.order"}]}}
        self.configure(defaults="0.6", consumer={"queues": [queue], "lease": "2s"})
        self.set_up(NEW)
        self.start(OLD / "relmq-publisher")

    def consumer(self, programs):
        return self.start(programs / "relmq-consumer", config=self.with_key if programs == NEW else None)

    def lose_answer(self, first, second):
        """Both calls have the same key, so the service has one effect. Today's consumer then drops a repeat."""
        self.first = self.consumer(first)
        self.send("work", "a", '{"order": 42}')
        self.ends(self.first, -signal.SIGKILL)
        consumer = self.consumer(second)
        self.until_sql("SELECT state FROM message_inbox", 1)
        self.stop(consumer)

        self.consumer(NEW)
        self.send("work", "b", '{"order": 42}')
        self.until_sql("SELECT duplicate_of FROM message_inbox WHERE msg_id = 'b'", "a")
        self.assertEqual(self.keys, [("a", "a")] * 2)  # effects
        self.assertIn("was done", self.call(OLD / "relmq", "trace", "b"))

    def test_the_release_is_replaced(self):
        self.lose_answer(OLD, NEW)

    def test_the_release_comes_back(self):
        self.lose_answer(NEW, OLD)


class OncePerWithoutBroker(OncePer):
    servers = ("mysql",)
