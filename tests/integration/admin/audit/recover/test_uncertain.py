"""A message that counts as done, but may have had a wrong or partial effect, is named with the cure."""

import json
import socketserver
import threading

from tests.integration.handlers.calls.service import Service

from .shop import Shop


class Malformed(socketserver.StreamRequestHandler):
    def handle(self):
        while self.rfile.readline().strip():
            pass
        self.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: -1\r\nContent-Type: application/json\r\n\r\n{}")
        self.rfile.read()


class Uncertain(Shop):
    def handle(self, n, **how):
        self.send([n], **how)
        self.consume_until(f"message_inbox WHERE consumer = 'orders' AND msg_id = 'm{n}' AND state = 1", 1)
        return self.problems().get("effect-uncertain", {}).get("sentence", "")

    def test_the_lost_answer_of_an_earlier_handlers_service(self):
        self.sql("INSERT INTO message_inbox (consumer, msg_id, state, epoch)"
                 " VALUES ('orders', 'm1', 2, 1), ('orders/relmq-handler', 'm1', 1, 0)")
        self.assertRegex(self.handle(1), "m1: .*its answer was lost")
        self.assertEqual(self.count("effects"), 0)
        self.sql("UPDATE relmq_consumer_sum SET report ="
                 " JSON_SET(report, '$.uncertain.at_ms', (UNIX_TIMESTAMP() - 3700) * 1000)")
        self.assertNotIn("effect-uncertain", self.problems())

    def until_failed(self, n, reason):
        self.send([n])
        self.consume_until(f"message_failure WHERE msg_id = 'm{n}' AND LOCATE('{reason}', reason)", 1)
        self.assertEqual(self.count(f"message_inbox WHERE consumer = 'orders' AND msg_id = 'm{n}' AND state = 1"), 0)

    def test_an_unknown_member_of_emit_is_no_success(self):
        def emit(n, **members):
            answer = json.dumps({"id": f"m{n}", "verdict": "done", "emit": [{"routing_key": "mail"} | members]})
            command = ["sh", "-c", 'while read -r _; do printf "%s\\n" "$0"; done', answer]
            self.use("orders", handler={"kind": "exec", "command": command}, max_attempts=1)

        emit(1, body="hello", key="anna", mandatory=False, headers={}, note=None)
        self.assertEqual(self.handle(1), "")
        emit(2, payload="hello")
        self.until_failed(2, "emit[0].payload: is unknown")
        self.assertEqual(self.count("message_outbox WHERE routing_key = 'mail' AND payload = ''"), 0)

    def test_a_header_that_hides_the_body_is_no_success(self):
        web = self.enterContext(socketserver.TCPServer(("127.0.0.1", 0), Malformed))
        threading.Thread(target=web.serve_forever, args=[0.01]).start()
        self.addCleanup(web.shutdown)
        url = f"http://127.0.0.1:{web.server_address[1]}/"
        self.use("orders", handler={"kind": "http", "url": url}, max_attempts=1)
        self.until_failed(1, "a malformed header hides")

    def test_two_queues_with_one_name(self):
        services, files, consumers = {}, {}, {}
        for queue in "billing", "mail":
            services[queue] = Service("http")
            self.addCleanup(services[queue].close)
            entry = {"queue": queue, "name": "app", "handler": services[queue].handler()}
            files[queue] = {"consumer": {"queues": [entry]}}
            said = self.call("relmq", "setup", "--share-name", config=files[queue])
            self.assertEqual('queue billing has the same "name", app' in said, queue == "mail", said)
            consumers[queue] = self.start("relmq-consumer", config=files[queue], fail="agreement.round_ms=200")
            self.until_logged(consumers[queue], "consuming")
        for queue, other in ("billing", "mail"), ("mail", "billing"):
            self.until_logged(consumers[queue], f"queue {other} has the same")
            status = json.loads(self.call("relmq", "status", "--json", config=files[queue]))
            self.assertIn(f"queue {other} has the same",
                          {each["name"]: each["sentence"] for each in status["problems"]}["effect-uncertain"])

        billing = services["billing"]
        billing.follow(lambda _: 503)
        services["mail"].follow(lambda _: 200)
        self.start("relmq-publisher", config=files["billing"])
        self.sql("INSERT INTO message_outbox (msg_id, business_key, routing_key, payload)"
                 " VALUES ('a.0', 'a', 'billing', ''), ('b.0', 'b', 'billing', '')")
        self.until(lambda: len(billing.ids(503)) >= 3)
        billing.follow(lambda _: 200)
        self.until(lambda: sorted(billing.ids(200)), ["a.0", "b.0"])
        self.assertEqual(services["mail"].ids(), [])
