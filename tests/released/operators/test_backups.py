"""The disasters of the page "Backups and disasters": a restored database, and a broker that comes back empty."""

import shlex

from tests.rig import stack

from .harness import procedure
from .release import lines
from .shop import BILLING, CONSUMER, MAIL, ORDERS, Shop, queue

PAGE = "guides/BACKUPS.md"


class Backups(Shop):
    def begin(self):
        """Five messages take effect, and twenty more wait in the broker. Only the relay still runs."""
        self.configure(publisher={"keep_sent": True})
        self.install()
        self.launch()
        self.write("done", 5)
        self.settle()

        self.halt(CONSUMER)
        self.write("lost", 20)
        self.until_sent()

    def back_up(self):
        line, = lines(PAGE, "What to back up", "mysqldump")
        _, *words = shlex.split(line.replace("shop", self.name))
        return stack("dump", "--loose-set-gtid-purged=OFF", *words).stdout  # as today's page says for GTIDs

    def restore(self, backup):
        self.sql(f"DROP DATABASE {self.name}; CREATE DATABASE {self.name}")
        stack("sql", self.name, input=backup)

    @procedure
    def test_restore_the_database(self):
        self.begin()
        backup = self.back_up()
        self.launch(CONSUMER)
        self.settle()
        self.halt()
        self.restore(backup)

        migrate, restored, *repair = lines(PAGE, "Restoring the database", "relmq")
        self.operate(migrate)
        self.operate(restored)
        self.launch()
        self.expect_effects({ORDERS: "done 1-5"})
        self.operate("relmq status database-went-back", 1)

        for line in repair:
            self.operate(line)
        self.expect_effects({ORDERS: "done 1-5, lost 1-20"})
        self.operate("relmq status database-went-back")

    @procedure
    def test_replace_the_broker(self):
        self.begin()
        self.halt()
        self.replace_broker()

        for line in lines(PAGE, "Replacing the broker", "relmq"):
            self.operate(line)
        self.launch()
        self.expect_effects({ORDERS: "done 1-5, lost 1-20"})
        self.operate("relmq status queue-lost")

    @procedure
    def test_replace_the_broker_in_which_events_waited(self):
        self.consume(queue(ORDERS), queue(BILLING, "order.placed"), queue(MAIL, "order.*"))
        self.begin()
        self.publish("event", 20)
        self.until_sent()
        self.halt()
        self.replace_broker()

        for line in lines(PAGE, "Replacing the broker", "relmq"):
            self.operate(line)
        self.launch()
        direct = {ORDERS: "done 1-5, lost 1-20"}
        repaired = direct | {BILLING: "event 1-20", MAIL: "event 1-20"}
        self.expect_effects(repaired)

    @procedure
    def test_replace_the_broker_with_imported_definitions(self):
        self.begin()
        self.purge(ORDERS)
        self.operate("relmq restored --broker")
        self.operate("relmq status queue-lost", 1)

        for line in lines(PAGE, "Replacing the broker", "relmq"):
            self.operate(line)
        self.launch(CONSUMER)
        self.expect_effects({ORDERS: "done 1-5, lost 1-20"})
        self.operate("relmq status queue-lost")

    @procedure
    def test_acknowledge_a_lost_broker_before_the_resend(self):
        self.begin()
        self.halt()
        self.replace_broker()
        self.install()
        self.launch()

        self.operate("relmq acknowledge --why 'seen'")
        self.operate("relmq resend --yes")
        self.expect_effects({ORDERS: "done 1-5"})
        self.operate("relmq resend --given-up --yes")
        self.expect_effects({ORDERS: "done 1-5, lost 1-20"})

    @procedure
    def test_a_lost_parked_message_comes_back_and_a_dropped_one_does_not(self):
        self.configure(publisher={"keep_sent": True})
        self.install()
        self.launch()
        self.park("dropped", 2)
        self.park("parked", 2)
        self.operate("relmq parked drop --key dropped --yes 2")
        self.halt()
        self.mend_handlers()
        self.replace_broker()

        for line in lines(PAGE, "Replacing the broker", "relmq"):
            self.operate(line)
        self.launch()
        self.settle("dropped")
        self.expect_effects({ORDERS: "parked 1-2"}, key="parked")
