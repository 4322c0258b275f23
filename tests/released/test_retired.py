"""One version retires a queue, and the other's `relmq resend` knows from relmq_retired what became of its messages."""

from .old_and_new import NEW, OLD
from .subscribers import Subscribers, subscriber


class Retired(Subscribers):
    def rename(self, first, second):
        self.subscribe(first, subscriber("orders"))
        self.start(first / "relmq-publisher")
        consumer = self.start(first / "relmq-consumer")
        self.publish(1)
        self.until_effects("orders", [1])
        self.stop(consumer)

        self.publish(2)
        self.publish(3, exchange="", routing_key="orders")
        self.purge("orders")
        self.publish(4)

        self.subscribe(first, subscriber("sales", name="orders"))
        self.retire(first, "orders", "--to", "sales")
        self.assertEqual(self.sql("SELECT queue, inbox, renamed_to FROM relmq_retired"), "orders orders sales")

        self.set_up(second)
        self.start(second / "relmq-consumer")
        self.until_effects("sales", [4])
        self.assertIn("sends 2 message(s) again", self.resend(second, "--queue", "sales"))
        self.until_effects("sales", [4, 2, 3])

    def test_today_repairs_a_queue_that_the_release_has_renamed(self):
        self.rename(OLD, NEW)

    def test_the_release_repairs_a_queue_that_today_has_renamed(self):
        self.rename(NEW, OLD)

    def remove(self, first, second):
        """The inbox keeps the retired queue's id of the event. It must not count as an effect in the other queue."""
        self.subscribe(first, subscriber("orders"), subscriber("mails"))
        self.start(first / "relmq-publisher")
        self.publish(1)
        self.purge("orders")
        consumer = self.start(first / "relmq-consumer")
        self.until_effects("mails", [1])
        self.stop(consumer)

        self.subscribe(first, subscriber("orders"))
        self.retire(first, "mails")

        self.set_up(second)
        self.assertIn("sends 1 message(s) again", self.resend(second, "--queue", "orders"))
        self.start(second / "relmq-consumer")
        self.until_effects("orders", [1])

    def test_today_ignores_the_ids_of_a_queue_that_the_release_has_retired(self):
        self.remove(OLD, NEW)

    def test_the_release_ignores_the_ids_of_a_queue_that_today_has_retired(self):
        self.remove(NEW, OLD)
