"""A move to another virtual host."""

from ..old_and_new import OLD
from .harness import procedure
from .shop import ORDERS, SALES, Shop, queue


class VirtualHosts(Shop):
    def move(self, new_name, former_programs=None):
        programs = self.programs
        self.programs = former_programs or programs
        self.install()
        self.launch()
        self.write("first", 5)
        self.settle()
        self.halt()
        self.programs = programs

        self.create_vhost(f"{self.name}_new")
        self.configure(rabbitmq={"vhost": f"{self.name}_new"})
        self.consume(queue(new_name))
        self.write("waiting", 20, new_name)
        self.operate("relmq setup --move-outbox")
        self.launch()

    @procedure
    def test_move(self):
        self.move(ORDERS)
        self.expect_effects({ORDERS: "first 1-5, waiting 1-20"})

    @procedure
    def test_move_and_rename_the_queue(self):
        self.move(SALES)
        self.expect_effects({ORDERS: "first 1-5", SALES: "waiting 1-20"})

    @procedure
    def test_upgrade_move_and_rename_in_one_deploy(self):
        self.move(SALES, former_programs=OLD)
        self.expect_effects({ORDERS: "first 1-5", SALES: "waiting 1-20"})
        self.operate("relmq status --problems", 1)  # reports the queue that is left
