"""The release retires a queue, and today's `relmq resend` knows from relmq_retired what became of its messages."""

from .old_and_new import NEW, OLD
from .subscribers import Subscribers, subscriber


class Retired(Subscribers):
    def test_today_repairs_a_queue_that_the_release_has_renamed(self):
        self.subscribe(OLD, subscriber("orders"))
        relay = self.start(OLD / "relmq-publisher")
        consumer = self.start(OLD / "relmq-consumer")
        self.publish(1)
        self.until_effects("orders", [1])
        self.stop(consumer)

        self.publish(2)
        self.publish(3, exchange="", routing_key="orders")
        self.purge("orders")
        self.publish(4)

        self.subscribe(OLD, subscriber("sales", name="orders"))
        self.retire(OLD, "orders", "--to", "sales")
        self.assertEqual(self.sql("SELECT queue, inbox, renamed_to FROM relmq_retired"), "orders orders sales")

        self.stop(relay)
        self.upgrade()
        self.start(NEW / "relmq-publisher")
        self.start(NEW / "relmq-consumer")

        # The release has marked m4 as a replay. It is parked if m1 took effect in the second in which m4 was written.
        self.until(lambda: self.call("relmq", "parked", "replay", "--yes", "--out-of-order")
                   and self.sql("SELECT 1 FROM message_inbox WHERE msg_id = 'm4' AND state = 1"))
        self.until_effects("sales", [4])
        self.assertIn("sends 2 message(s) again", self.resend(NEW, "--queue", "sales"))
        self.until_effects("sales", [4, 2, 3])

    def test_today_ignores_the_ids_of_a_queue_that_the_release_has_retired(self):
        """The inbox keeps the retired queue's id of the event. It must not count as an effect in the other queue."""
        self.subscribe(OLD, subscriber("orders"), subscriber("mails"))
        relay = self.start(OLD / "relmq-publisher")
        self.publish(1)
        self.purge("orders")
        consumer = self.start(OLD / "relmq-consumer")
        self.until_effects("mails", [1])
        self.stop(consumer)

        self.subscribe(OLD, subscriber("orders"))
        self.retire(OLD, "mails")

        self.stop(relay)
        self.upgrade()
        self.start(NEW / "relmq-publisher")
        self.assertIn("sends 1 message(s) again", self.resend(NEW, "--queue", "orders"))
        self.start(NEW / "relmq-consumer")
        self.until_effects("orders", [1])
