"""The row that the release's `relmq resend` writes for a lost event takes today's relay to that queue alone, and the
handler sees the event's first exchange and routing key."""

from tests.rig import manage

from .old_and_new import NEW, OLD
from .subscribers import Subscribers, subscriber


class Resent(Subscribers):
    def copies_for_a_plain_client(self):
        """Takes the messages of a queue whose consumer has no inbox, and counts them."""
        request = {"count": 100, "ackmode": "ack_requeue_false", "encoding": "auto"}
        return len(manage("POST", f"queues/{self.name}/plain/get", request))

    def test_today_sends_the_rows_of_the_release(self):
        self.subscribe(OLD, subscriber("orders"))
        manage("PUT", f"queues/{self.name}/plain", {"durable": True})
        manage("POST", f"bindings/{self.name}/e/shop/q/plain", {"routing_key": "#"})
        relay = self.start(OLD / "relmq-publisher")
        self.publish(1)
        self.publish(2, routing_key="order.paid")
        self.stop(relay)
        self.purge("orders")

        self.assertIn("sends 2 message(s) again", self.resend(OLD, "--queue", "orders"))
        self.upgrade()
        self.start(NEW / "relmq-publisher")
        self.until_sent()
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox WHERE LOCATE('resent_from', properties)"), 2)

        # Today's command finds two rows for each event, and must take them for one message.
        self.purge("orders")
        self.assertIn("sends 2 message(s) again", self.resend(NEW, "--queue", "orders"))
        self.until_sent()

        self.start(NEW / "relmq-consumer")
        self.until_sql("SELECT n, exchange, routing_key FROM effects ORDER BY id",
                       "1 shop order.placed\n2 shop order.paid")
        self.assertEqual(self.copies_for_a_plain_client(), 2)
        self.assertIn("sends 0 message(s) again", self.resend(NEW, "--queue", "orders"))
