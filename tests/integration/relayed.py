"""The fixture of tests that send messages: each class has relmq's tables and a relay. The relay keeps its rows, so that
a test can read every message."""

import json
import secrets

from tests.rig import Case, literal


class Relayed(Case):
    shared = True
    with_relay = True

    def prepare(self):
        keep_sent = {"publisher": {"keep_sent": True}}  # which also gives the outbox the index msg_id
        self.call("relmq", "migrate", config=keep_sent)
        if self.with_relay:
            self.addCleanup(self.stop, self.start("relmq-publisher", config=keep_sent))

    def setUp(self):
        super().setUp()
        self.unique = secrets.token_hex(4)  # for the ids and names of this test

    def consumer(self, config, fail=""):
        process = self.start("relmq-consumer", config=config, fail=fail)
        self.addCleanup(self.stop, process)
        self.until_logged(process, "consuming")
        return process

    def send(self, msg_id, headers=None, queue="orders", payload="'{}'"):
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, content_type, headers, payload)"
                 f" VALUES ('{queue}', {literal(msg_id)}, 'k-{self.unique}', 'placed', 'text/plain',"
                 f" {literal(json.dumps(headers or {}))}, {payload})")
        return msg_id
