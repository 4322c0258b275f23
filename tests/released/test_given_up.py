"""With defaults 0.6, `relmq resend` leaves out what the other version has given up, unless it gets --given-up."""

from tests.rig import manage

from .old_and_new import NEW, OLD
from .subscribers import Subscribers, subscriber


class GivenUp(Subscribers):
    def expect_given_up(self, programs):
        """Messages 1 and 2 are given up. Message 3 is lost afterwards, and only that one is sent unasked."""
        self.set_up(programs)
        self.publish(3)
        self.purge("orders")

        said = self.resend(programs, "--queue", "orders")
        self.assertIn("2 are left alone", said)
        self.assertIn("sends 1 message(s) again", said)
        self.start(programs / "relmq-consumer")
        self.until_effects("orders", [3])

        self.assertIn("sends 2 message(s) again", self.resend(programs, "--queue", "orders", "--given-up"))
        self.until_effects("orders", [3, 1, 2])

    def give_up_a_lost_queue(self, first, second):
        self.subscribe(first, subscriber("orders"))
        self.start(first / "relmq-publisher")
        self.publish(1, 2)
        self.set_up(first)  # counts the queue's messages
        manage("DELETE", f"queues/{self.name}/orders")
        self.set_up(first)

        self.until_problem("queue-lost", second)
        self.call(first / "relmq", "acknowledge", "--queue", "orders", "--why", "outdated")
        self.status(second, "queue-lost")
        self.expect_given_up(second)

    def test_a_lost_queue_that_the_release_has_acknowledged(self):
        self.give_up_a_lost_queue(OLD, NEW)

    def test_a_lost_queue_that_today_has_acknowledged(self):
        self.give_up_a_lost_queue(NEW, OLD)

    def give_up_missing_messages(self, first, second):
        # The audit waits for one heartbeat interval before it calls a message missing.
        self.configure(audit=True, rabbitmq={"heartbeat": "5s"}, alerts={"interval": "1s"})
        self.subscribe(first, subscriber("orders"))
        self.start(first / "relmq-publisher")
        self.publish(1, 2, exchange="", routing_key="orders")
        self.purge("orders")

        running = [self.start(first / "relmq-consumer"), self.start(first / "relmq", "serve")]
        self.until_sql("SELECT missing FROM relmq_audit", 2)
        self.stop(*running)

        self.call(first / "relmq", "acknowledge", "--queue", "orders", "--why", "outdated")
        self.status(second, "messages-missing")
        self.expect_given_up(second)

    def test_missing_messages_that_the_release_has_acknowledged(self):
        self.give_up_missing_messages(OLD, NEW)

    def test_missing_messages_that_today_has_acknowledged(self):
        self.give_up_missing_messages(NEW, OLD)
