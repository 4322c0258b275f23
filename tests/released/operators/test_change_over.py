"""The change from "broker": "none" to RabbitMQ, and back."""

from .harness import procedure
from .shop import CONSUMER, ORDERS, RELAY, Shop

BROKER = "SELECT broker FROM relmq_broker"


class ChangeOver(Shop):
    def begin(self):
        self.install()
        self.launch()
        self.park("parked", 2)
        self.mend_handlers()
        self.write("before", 5)
        self.settle()

    def replay_from_the_table(self):
        self.operate("relmq parked replay --yes")
        self.expect_effects({ORDERS: "before 1-5, during 1-20, after 1-5, parked 1-2"}, key="parked")
        self.operate("relmq status --problems")

    @procedure
    def test_move_to_rabbitmq(self):
        self.use_no_broker()
        self.begin()

        del self.config["broker"]
        self.operate("relmq setup")
        self.halt(CONSUMER)
        self.write("during", 20)
        self.until_sent()
        self.launch(CONSUMER)
        self.restart(RELAY)
        self.until_sql(BROKER, "rabbitmq")

        self.write("after", 5)
        self.expect_effects({ORDERS: "before 1-5, during 1-20, after 1-5"})
        self.replay_from_the_table()

    @procedure
    def test_leave_rabbitmq(self):
        self.begin()
        self.halt()
        self.write("during", 20)
        self.launch("relmq parked watch")
        self.until_sql("SELECT COUNT(*) FROM message_parked", 2)
        self.halt()

        self.use_no_broker()
        self.operate("relmq setup")
        self.launch()
        self.write("after", 5)
        self.expect_effects({ORDERS: "before 1-5, during 1-20, after 1-5"})
        self.expect("broker", self.sql(BROKER), "none")
        self.replay_from_the_table()
