"""Retiring and renaming a queue, and removing relmq."""

from .harness import procedure
from .release import lines
from .shop import CONSUMER, MAIL, ORDERS, RELAY, SALES, Shop, WithoutBroker, queue

PAGE = "guides/INSTALLING.md"


class Removals(Shop):
    def begin(self):
        self.consume(queue(ORDERS), queue(MAIL))
        self.install()
        self.launch()
        self.write("first", 5)
        self.settle()

    def leave_messages(self):
        self.halt(CONSUMER)
        self.write("left", 20)
        self.until_sent()
        self.halt()

    def rename(self, *routing_keys, status=0):
        """The manual keeps the queue's old name as its name in the inbox."""
        self.consume(queue(SALES, *routing_keys, name=ORDERS), queue(MAIL))
        self.operate("relmq setup")
        self.launch()

        line, = lines(PAGE, "Rename a queue", "relmq queue retire")
        self.operate(line.replace("sales", SALES), status)

    def uninstall(self, status=0):
        for line in lines(PAGE, "Uninstall", "relmq"):
            self.operate(line, status)

    def expect_tables(self, of_relmq):
        tables = set(self.sql("SHOW TABLES").split())
        self.expect("relmq has tables", tables != {"effects", "faults", "refusals"}, of_relmq)


class Queues(Removals):
    @procedure
    def test_retire_a_queue_once_its_messages_are_done(self):
        self.begin()
        self.leave_messages()
        self.consume(queue(MAIL))
        self.operate(f"relmq queue retire {ORDERS} --yes", 1)

        self.consume(queue(ORDERS), queue(MAIL))
        self.launch()
        self.expect_effects({ORDERS: "first 1-5, left 1-20"})

        self.consume(queue(MAIL))
        self.restart()
        self.operate(f"relmq queue retire {ORDERS}")
        self.operate(f"relmq queue retire {ORDERS} --yes")
        self.expect("queues in the broker", self.work_queues(), [] if "broker" in self.config else [MAIL])
        self.settle()
        self.operate("relmq status --problems")

    @procedure
    def test_rename_a_queue_in_which_messages_wait(self):
        self.begin()
        self.leave_messages()
        self.rename()
        self.write("late", 5, SALES)
        self.expect_effects({ORDERS: "first 1-5", SALES: "left 1-20, late 1-5"})
        self.operate("relmq status --problems")

    @procedure
    def test_rename_a_subscriber(self):
        self.consume(queue(ORDERS, "order.*"), queue(MAIL))
        self.install()
        self.launch(RELAY)
        self.publish("left", 20)
        self.until_sent()
        self.halt()

        self.rename("order.*")
        self.publish("late", 5)
        self.expect_effects({SALES: "left 1-20, late 1-5"})
        self.operate("relmq status --problems")

    @procedure
    def test_uninstall(self):
        self.begin()
        self.operate("relmq uninstall --yes", 1)
        self.expect_tables(of_relmq=True)

        self.halt()
        self.uninstall()
        self.expect_tables(of_relmq=False)
        self.expect("queues in the broker", self.work_queues(), [])
        self.expect("effects", self.effects(), {ORDERS: "first 1-5"})


class QueuesWithoutBroker(WithoutBroker, Queues):
    pass


class BesideAnOpenLoss(Removals):
    """The commands refuse while a loss is open."""

    def begin(self):
        super().begin()
        self.operate("relmq restored --broker")

    @procedure
    def test_retire(self):
        self.begin()
        self.consume(queue(MAIL))
        self.restart()
        self.operate(f"relmq queue retire {ORDERS} --yes", 1)
        self.expect("queues in the broker", self.work_queues(), [ORDERS, MAIL])

    @procedure
    def test_rename(self):
        self.begin()
        self.leave_messages()
        self.rename(status=1)
        self.expect_effects({ORDERS: "first 1-5"})

    @procedure
    def test_uninstall(self):
        self.begin()
        self.halt()
        self.uninstall(1)
        self.expect_tables(of_relmq=True)
