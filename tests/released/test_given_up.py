"""`relmq resend` leaves out what the release has given up, unless it gets --given-up."""

from tests.rig import manage

from .old_and_new import NEW, OLD
from .subscribers import Subscribers, subscriber


class GivenUp(Subscribers):
    def expect_given_up(self, problem):
        """Messages 1 and 2 are given up. Message 3 is lost afterwards, and only that one is sent unasked."""
        self.upgrade()
        self.status(NEW, problem)
        self.start(NEW / "relmq-publisher")
        self.publish(3)
        self.purge("orders")

        said = self.resend(NEW, "--queue", "orders")
        self.assertIn("2 are left alone", said)
        self.assertIn("sends 1 message(s) again", said)
        self.start(NEW / "relmq-consumer")
        self.until_effects("orders", [3])

        self.assertIn("sends 2 message(s) again", self.resend(NEW, "--queue", "orders", "--given-up"))
        self.until_effects("orders", [3, 1, 2])

    def test_a_lost_queue_that_the_release_has_acknowledged(self):
        self.subscribe(OLD, subscriber("orders"))
        relay = self.start(OLD / "relmq-publisher")
        self.publish(1, 2)
        self.stop(relay)
        self.set_up(OLD)  # counts the queue's messages
        manage("DELETE", f"queues/{self.name}/orders")
        self.set_up(OLD)

        self.until_problem("queue-lost", OLD)
        self.call(OLD / "relmq", "acknowledge", "--queue", "orders", "--why", "outdated")
        self.expect_given_up("queue-lost")

    def test_missing_messages_that_the_release_has_acknowledged(self):
        # The audit waits for one heartbeat interval before it calls a message missing.
        self.configure(audit=True, rabbitmq={"heartbeat": "5s"}, alerts={"interval": "1s"})
        self.subscribe(OLD, subscriber("orders"))
        relay = self.start(OLD / "relmq-publisher")
        self.publish(1, 2, exchange="", routing_key="orders")
        self.stop(relay)
        self.purge("orders")

        running = [self.start(OLD / "relmq-consumer"), self.start(OLD / "relmq", "serve")]
        self.until_sql("SELECT missing FROM relmq_audit", 2)
        self.stop(*running)

        self.call(OLD / "relmq", "acknowledge", "--queue", "orders", "--why", "outdated")
        self.expect_given_up("messages-missing")
