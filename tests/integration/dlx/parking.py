"""Parks and reads messages of the queue `orders` through the management API."""

import base64

from tests.integration.relayed import Relayed
from tests.rig import manage, stack

CONFIG = {"dlx": {"queues": [{"queue": "orders", "tiers": ["1s"]}]}}


def erlang(text):
    return stack("ctl", "eval", text).stdout


class Parking(Relayed):
    def prepare(self):
        super().prepare()
        self.call("relmq-test-declare", config=CONFIG)
        manage("DELETE", f"queues/{self.name}/orders")  # the API cannot read a queue with a single active consumer
        manage("PUT", f"queues/{self.name}/orders", {"durable": True})

    def park(self, msg_id, body, key="k", **properties):
        properties |= {"headers": {"x-relmq-key": key}} | ({"message_id": msg_id} if msg_id else {})
        manage("POST", f"exchanges/{self.name}/amq.default/publish", {
            "routing_key": "orders.parked", "properties": properties, "payload": base64.b64encode(body).decode(),
            "payload_encoding": "base64"})

    def take(self, queue="orders"):
        """Empties the queue, and returns the bodies."""
        answer = manage("POST", f"queues/{self.name}/{queue}/get",
                        {"count": 1000, "ackmode": "ack_requeue_false", "encoding": "base64"})
        return [base64.b64decode(message["payload"]) for message in answer]

    def dlx(self, *words, **options):
        return self.call("relmq", "parked", *words, config=CONFIG, **options)
