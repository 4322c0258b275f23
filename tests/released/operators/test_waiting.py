"""Pausing a queue, and retrying or parking a message that holds up its key."""

from .harness import procedure
from .release import since, statements
from .shop import CONSUMER, HOLDING, MAIL, ORDERS, Shop, WithoutBroker, queue


def updates_of_held_keys():
    """The manual's statements for a held key: the first tries its message now, and a second one parks it."""
    if since("0.4"):
        found = statements("guides/ORDER_AND_SCALE.md", "Inspect or release a held key", "UPDATE")
    elif since("0.2"):
        found = statements("HELD_KEYS.md", "Inspecting and releasing a key", "UPDATE")
    else:
        found = statements("OPERATING.md", "Held keys", "UPDATE")
    return [statement.replace("'accounts'", f"'{ORDERS}'") for statement in found]


class Waiting(Shop):
    def begin(self):
        self.consume(queue(ORDERS, **HOLDING))
        self.install()
        self.launch()
        self.hold_key()

    @procedure(since="0.4")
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

    @procedure(before="0.5")
    def test_retry_a_held_key_by_sql(self):
        self.begin()
        self.mend_handlers()
        self.sql(updates_of_held_keys()[0])
        self.expect_effects({ORDERS: "failing 1, behind 1-5"})

    @procedure(before="0.4")
    def test_park_the_first_message_of_a_held_key_by_sql(self):
        self.begin()
        self.sql(updates_of_held_keys()[1])
        self.expect_effects({ORDERS: "behind 1-5"})
        self.expect_parked("failing 1")

    @procedure(since="0.5")
    def test_retry_a_waiting_message(self):
        self.begin()
        self.expect("waiting messages", len(self.operate("relmq waiting list --json").splitlines()), 6)
        self.mend_handlers()
        self.operate("relmq waiting retry --key anna --yes")
        self.expect_effects({ORDERS: "failing 1, behind 1-5"})

    @procedure(since="0.5")
    def test_park_a_waiting_message_and_replay_it(self):
        self.begin()
        self.operate("relmq waiting park failing-1 --yes")
        self.expect_effects({ORDERS: "behind 1-5"})
        self.expect_parked("failing 1")

        self.mend_handlers()
        self.operate("relmq parked replay --yes")
        self.expect_effects({ORDERS: "behind 1-5, failing 1"})


if since("0.4"):
    class WaitingWithoutBroker(WithoutBroker, Waiting):
        pass
