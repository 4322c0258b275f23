"""A move to another virtual host. Before 0.6.0 it is a change of the file like any other: stop, set up, and start."""

from ..old_and_new import OLD
from .harness import procedure
from .release import since
from .shop import ORDERS, SALES, Shop, WithWholeDatabase, queue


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
        if since("0.6"):
            self.operate("relmq setup --move-outbox")
        else:
            self.install()
        self.launch()

    @procedure()
    def test_move(self):
        self.move(ORDERS)
        self.expect_effects({ORDERS: "first 1-5, waiting 1-20"})

    @procedure()
    def test_move_and_rename_the_queue(self):
        self.move(SALES)
        self.expect_effects({ORDERS: "first 1-5", SALES: "waiting 1-20"})

    @procedure()
    def test_upgrade_move_and_rename_in_one_deploy(self):
        self.move(SALES, former_programs=OLD)
        self.expect_effects({ORDERS: "first 1-5", SALES: "waiting 1-20"})
        if since("0.2"):
            self.operate("relmq status --problems", 1 if since("0.6") else 0)  # 0.6.0 reports the queue that is left


if since("0.4"):
    class VirtualHostsWithWholeDatabase(WithWholeDatabase, VirtualHosts):
        pass
