"""Today's consumer knows the values of `once_per` that the release has stored, also that of a call whose answer
was lost."""

import http.server
import signal

from .old_and_new import NEW, OLD, OldAndNew, WithoutBroker


class OncePer(OldAndNew):
    def prepare(self):
        super().prepare()
        self.keys = keys = []
        case = self

        class Service(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                self.rfile.read(int(self.headers["Content-Length"]))
                keys.append((self.headers["Idempotency-Key"], self.headers["X-Relmq-Inbox-Id"]))
                if len(keys) == 2:
                    case.consumer.kill()
                    return
                self.send_response_only(204)
                self.end_headers()

        handler = {"kind": "http", "url": self.http_server(Service).url}
        self.configure(consumer={"lease": "2s",
                                 "queues": [{"queue": "work", "once_per": "payload.order", "handler": handler}]})

    def test_the_open_call_is_repeated_with_its_key_and_repeats_are_dropped(self):
        self.install()
        relay, self.consumer = self.daemons(OLD)
        self.send("work", "a", '{"order": 41}')
        self.until_sql("SELECT state FROM message_inbox", 1)
        self.send("work", "b", '{"order": 42}')
        self.ends(self.consumer, -signal.SIGKILL)
        self.stop(relay)

        self.upgrade()
        self.daemons(NEW)
        self.until_sql("SELECT state FROM message_inbox WHERE msg_id = 'b'", 1)
        self.send("work", "c", '{"order": 41}')
        self.send("work", "d", '{"order": 42}')
        self.until_sql("SELECT msg_id, duplicate_of FROM message_inbox WHERE msg_id > 'b' ORDER BY 1", "c a\nd b")
        self.assertEqual(self.keys[2:], [self.keys[1]])  # effects


class OncePerWithoutBroker(WithoutBroker, OncePer):
    pass
