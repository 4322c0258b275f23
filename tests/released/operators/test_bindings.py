"""Adding and removing a binding, and a subscriber."""

from .harness import procedure
from .shop import BILLING, CONSUMER, MAIL, RELAY, Shop, WithoutBroker, queue

# The queue for mail takes every event, so that no event lacks a subscriber.
PLACED = queue(BILLING, "order.placed"), queue(MAIL, "order.*")
PLACED_AND_PAID = queue(BILLING, "order.placed", "order.paid"), queue(MAIL, "order.*")


class Bindings(Shop):
    def begin(self, queues):
        self.consume(*queues)
        self.configure(consumer={"report_interval": "500ms"})
        self.install()
        self.launch()
        self.settle()

    @procedure
    def test_add_a_binding_by_a_deploy_and_then_setup(self):
        self.begin(PLACED)
        self.publish("early", 5, "order.paid")
        self.settle()

        self.consume(*PLACED_AND_PAID)
        self.restart()
        self.settle()
        self.operate("relmq setup")
        self.until(lambda: "binding-missing" not in self.problems())
        self.publish("paid", 5, "order.paid")
        self.expect_effects({BILLING: "paid 1-5", MAIL: "early 1-5, paid 1-5"})

    @procedure
    def test_add_a_binding_by_setup_and_then_a_deploy(self):
        self.begin(PLACED)
        self.consume(*PLACED_AND_PAID)
        self.operate("relmq setup")
        self.publish("early", 5, "order.paid")
        self.expect_effects({MAIL: "early 1-5"})

        self.restart()
        self.until(lambda: "binding-missing" not in self.problems())
        self.publish("paid", 5, "order.paid")
        self.expect_effects({BILLING: "paid 1-5", MAIL: "early 1-5, paid 1-5"})

    @procedure
    def test_add_a_binding_at_once(self):
        self.begin(PLACED)
        self.consume(*PLACED_AND_PAID)
        self.operate("relmq setup --bind-now")
        self.restart(RELAY)
        self.publish("paid", 5, "order.paid")
        self.expect_effects({BILLING: "paid 1-5", MAIL: "paid 1-5"})

    def remove_a_binding_while_its_events_wait(self):
        self.halt(CONSUMER)
        self.publish("waiting", 20, "order.paid")
        self.until_sent()

        self.consume(*PLACED)
        self.operate("relmq setup --prune")
        self.halt()
        self.launch()
        self.publish("late", 5, "order.paid")

        self.expect_effects({MAIL: "waiting 1-20, late 1-5"})
        self.expect_parked("waiting 1-20")

    @procedure
    def test_remove_a_binding_that_the_queue_always_had(self):
        self.begin(PLACED_AND_PAID)
        self.remove_a_binding_while_its_events_wait()

    def add_a_binding(self):
        self.begin(PLACED)
        self.consume(*PLACED_AND_PAID)
        self.restart()
        self.settle()
        self.operate("relmq setup")
        self.until(lambda: "binding-missing" not in self.problems())

    @procedure
    def test_remove_a_binding_that_was_added_later(self):
        self.add_a_binding()
        self.remove_a_binding_while_its_events_wait()

    @procedure
    def test_roll_a_binding_back_and_replay_its_events_later(self):
        self.add_a_binding()
        self.consume(*PLACED)
        self.restart(CONSUMER)
        self.publish("paid", 5, "order.paid")
        self.expect_effects({MAIL: "paid 1-5"})
        self.until(lambda: len(self.parked()), 5)

        self.consume(*PLACED_AND_PAID)
        self.restart(CONSUMER)
        self.operate("relmq parked replay --yes", added_today="--out-of-order")  # a marker has their key
        self.expect_effects({BILLING: "paid 1-5", MAIL: "paid 1-5"})

    @procedure
    def test_remove_a_subscriber(self):
        self.begin(PLACED)
        self.publish("first", 5)
        self.settle()

        self.consume(queue(BILLING), queue(MAIL, "order.*"))
        self.operate("relmq setup --prune")
        self.consume(queue(MAIL, "order.*"))
        self.restart()
        self.operate(f"relmq queue retire {BILLING} --yes")
        self.publish("late", 5)
        self.expect_effects({BILLING: "first 1-5", MAIL: "first 1-5, late 1-5"})
        self.operate("relmq status --problems")


class BindingsWithoutBroker(WithoutBroker, Bindings):
    pass
