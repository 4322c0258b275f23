"""Parked messages in message_parked. With NoBroker, every program has "broker": "none", and the broker's port is one
that the test holds, so that a connection shows."""

import json

from tests.integration.relayed import Relayed

from .parking import CONFIG

WAITING = "SELECT msg_id FROM message_parked WHERE replayed_at IS NULL ORDER BY id"


class Rows:
    def put(self, *ids, reason="timeout", body="@", queue="orders", key="k"):
        headers = json.dumps({"x-relmq-reason": reason, "x-relmq-key": key, "x-relmq-attempt": 3,
                              "x-relmq-exchange": "shop", "x-relmq-routing-key": "order.paid"})
        rows = ",".join(f"('{queue}', '{i}', '{reason}', '{{}}', '{headers}', '{body.replace('@', i)}',"
                        " UNHEX(REPLACE(UUID(), '-', '')))" for i in ids)
        self.sql(f"INSERT INTO message_parked (queue, msg_id, reason, properties, headers, payload, digest)"
                 f" VALUES {rows}")

    def waiting(self):
        return self.sql(WAITING).split()

    def choose(self, broker):
        self.sql(f"REPLACE INTO relmq_broker VALUES (1, '{broker}', NOW())")


class NoBroker(Relayed):
    servers = ("mysql",)

    def prepare(self):
        self.call("relmq", "migrate")

    def setUp(self):
        Relayed.setUp(self)  # not that of a fixture with a broker, which a test may have as well
        self.without_broker()
        tables = "action", "parked", "deferred", "outbox", "inbox", "failure"
        self.sql("".join(f"DELETE FROM message_{name};" for name in tables)
                 + "REPLACE INTO relmq_broker VALUES (1, 'none', NOW())")

    def dlx(self, *words, config=CONFIG, **options):
        return self.call("relmq", "parked", *words, config=config, **options)

    def take(self, queue="orders"):
        """Empties the queue's lists, and returns the bodies."""
        where = f"FROM message_deferred WHERE consumer = '{queue}'"
        return [bytes.fromhex(body) for body in
                self.sql(f"SELECT HEX(payload) {where} ORDER BY position; DELETE {where}").split()]
