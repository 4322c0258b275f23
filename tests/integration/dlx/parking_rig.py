"""Parks and reads messages of the queue `orders` through the management API."""

import base64
import json
import subprocess

from rig import ENV, SOON_S, SOURCE, Case, manage

CONFIG = {"dlx": {"queues": [{"queue": "orders", "tiers": ["1s"]}]}}


def erlang(text):
    return subprocess.run([SOURCE / "tests/support/stack.sh", "ctl", ENV["RELMQ_STACK_DIR"], "eval", text], check=True,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=SOON_S).stdout


class Parking(Case):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.call(CONFIG, "relmq-dlx", "declare")
        manage("DELETE", f"queues/{cls.name}/orders")  # the API cannot read a queue with a single active consumer
        manage("PUT", f"queues/{cls.name}/orders", {"durable": True})

    def park(self, msg_id, body, key="k", **properties):
        properties |= {"headers": {"x-relmq-key": key}} | ({"message_id": msg_id} if msg_id else {})
        manage("POST", f"exchanges/{self.name}/amq.default/publish", {
            "routing_key": "orders.parked", "properties": properties, "payload": base64.b64encode(body).decode(),
            "payload_encoding": "base64"})

    def take(self, queue="orders"):
        """Empties the queue, and returns the bodies."""
        answer = manage("POST", f"queues/{self.name}/{queue}/get",
                        {"count": 1000, "ackmode": "ack_requeue_false", "encoding": "base64"})
        return [base64.b64decode(message["payload"]) for message in json.loads(answer)]

    def dlx(self, *words, **options):
        return self.call(CONFIG, "relmq-dlx", *words, **options)
