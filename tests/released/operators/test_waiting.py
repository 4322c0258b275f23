"""Pausing a queue, and retrying or parking a message that holds up its key."""

from .harness import procedure
from .shop import CONSUMER, HOLDING, MAIL, ORDERS, Shop, WithoutBroker, queue


class Waiting(Shop):
    def begin(self):
        self.consume(queue(ORDERS, **HOLDING))
        self.install()
        self.launch()
        self.hold_key()

    @procedure
    def test_pause_a_queue_through_a_restart_and_resume_it(self):
        self.consume(queue(ORDERS), queue(MAIL))
        self.install()
        self.launch()
        self.settle()

        self.operate(f"relmq queue pause {ORDERS} --why 'moving the invoices table'")
        self.write("paused", 20)
        self.restart(CONSUMER)
        self.write("mail", 1, MAIL)
        self.until(lambda: MAIL in self.effects())
        self.expect("effects in the pause", self.effects(), {MAIL: "mail 1"})

        self.operate(f"relmq queue resume {ORDERS}")
        self.expect_effects({ORDERS: "paused 1-20", MAIL: "mail 1"})

    @procedure
    def test_retry_a_waiting_message(self):
        self.begin()
        self.expect("waiting messages", len(self.operate("relmq waiting list --json").splitlines()), 6)
        self.mend_handlers()
        self.operate("relmq waiting retry --key anna --yes")
        self.expect_effects({ORDERS: "failing 1, behind 1-5"})

    @procedure
    def test_park_a_waiting_message_and_replay_it(self):
        self.begin()
        self.operate("relmq waiting park failing-1 --yes")
        self.expect_effects({ORDERS: "behind 1-5"})
        self.expect_parked("failing 1")

        self.mend_handlers()
        self.operate("relmq parked replay --yes", added_today="--out-of-order")
        self.expect_effects({ORDERS: "behind 1-5, failing 1"})


class WaitingWithoutBroker(WithoutBroker, Waiting):
    pass
