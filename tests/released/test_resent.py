"""The row that one version's `relmq resend` writes for a lost event takes the other's relay to that queue alone, and
the handler sees the event's first exchange and routing key."""

from tests.rig import manage

from .old_and_new import NEW, OLD
from .subscribers import Subscribers, subscriber


class Resent(Subscribers):
    def copies_for_a_plain_client(self):
        """Takes the messages of a queue whose consumer has no inbox, and counts them."""
        request = {"count": 100, "ackmode": "ack_requeue_false", "encoding": "auto"}
        return len(manage("POST", f"queues/{self.name}/plain/get", request))

    def repair(self, resending, relaying):
        self.subscribe(resending, subscriber("orders"))
        manage("PUT", f"queues/{self.name}/plain", {"durable": True})
        manage("POST", f"bindings/{self.name}/e/shop/q/plain", {"routing_key": "#"})
        self.start(relaying / "relmq-publisher")
        self.publish(1)
        self.publish(2, routing_key="order.paid")
        self.purge("orders")

        self.assertIn("sends 2 message(s) again", self.resend(resending, "--queue", "orders"))
        self.until_sent()
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox WHERE LOCATE('resent_from', properties)"), 2)

        # The other version finds two rows for each event, and must take them for one message.
        self.purge("orders")
        self.assertIn("sends 2 message(s) again", self.resend(relaying, "--queue", "orders"))
        self.until_sent()

        self.start(resending / "relmq-consumer")
        self.until_sql("SELECT n, exchange, routing_key FROM effects ORDER BY id",
                       "1 shop order.placed\n2 shop order.paid")
        self.assertEqual(self.copies_for_a_plain_client(), 2)
        for programs in (OLD, NEW):
            self.assertIn("sends 0 message(s) again", self.resend(programs, "--queue", "orders"))

    def test_today_sends_the_rows_of_the_release(self):
        self.repair(OLD, NEW)

    def test_the_release_sends_the_rows_of_today(self):
        self.repair(NEW, OLD)
