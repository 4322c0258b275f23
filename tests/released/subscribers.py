"""Numbered events for queues that subscribe to them, with the release's defaults and kept rows."""

import json

from tests.rig import manage

from .old_and_new import RECOMMENDED, OldAndNew

NOTE = "INSERT INTO effects (queue, n, exchange, routing_key) VALUES (:queue, :payload.n, :exchange, :routing_key)"


def subscriber(queue, **keys):
    return {"queue": queue, "bindings": [{"exchange": "shop", "routing_key": "order.*"}],
            "handler": {"kind": "sql", "statements": [NOTE]}} | keys


class Subscribers(OldAndNew):
    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, queue VARCHAR(20), n INT, exchange VARCHAR(20),"
                 " routing_key VARCHAR(20))")
        self.configure(defaults=RECOMMENDED, publisher={"keep_sent": True})

    def subscribe(self, programs, *queues):
        self.configure(consumer={"queues": list(queues)})
        self.set_up(programs)

    def publish(self, *numbers, exchange="shop", routing_key="order.placed"):
        """A relay must be running. It has sent the messages on return."""
        for n in numbers:
            self.sql("INSERT INTO message_outbox (exchange, routing_key, business_key, msg_id, payload)"
                     " VALUES (%s, %s, 'anna', %s, %s)", exchange, routing_key, f"m{n}", json.dumps({"n": n}))
        self.until_sent()

    def until_sent(self):
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status <> 1", 0)

    def purge(self, queue):
        manage("DELETE", f"queues/{self.name}/{queue}/contents")

    def until_effects(self, queue, numbers):
        """Waits until exactly these messages have taken effect in the queue, in this order."""
        effects = "SELECT n FROM effects WHERE queue = %s ORDER BY id"
        self.until(lambda: [n for n, in self.rows(effects, queue)], numbers)

    def resend(self, programs, *words):
        return self.call(programs / "relmq", "resend", "--yes", *words)

    def retire(self, programs, *words):
        self.call(programs / "relmq", "queue", "retire", "--yes", *words, config=self.as_owner())
