"""Each form of `relmq resend` that the manual lists, after somebody has purged a queue."""

from tests.rig import manage

from .accounts import EVENTS, NEW_NAME
from .harness import procedure
from .shop import BILLING, CONSUMER, MAIL, ORDERS, Shop, queue

BOTH = queue(BILLING, "order.placed"), queue(MAIL, "order.*")


def resend_events(to, routing_key="order.placed"):
    return f"relmq resend --queue {to} --exchange shop --routing-key {routing_key} --yes"


class Resend(Shop):
    def begin(self, *queues):
        """Only the relay runs, so that messages wait in the queues."""
        self.consume(*queues)
        self.configure(publisher={"keep_sent": True, "sent_retention": "60d"})
        self.install()
        self.launch()
        self.settle()
        self.halt(CONSUMER)

    def lose(self, *queues):
        self.until_sent()
        self.purge(*queues)
        self.launch(CONSUMER)
        self.settle()

    def bind_by_hand(self, name, *routing_keys):
        manage("PUT", f"exchanges/{self.name}/shop", {"type": "topic", "durable": True})
        for key in routing_keys:
            manage("POST", f"bindings/{self.name}/e/shop/q/{name}", {"routing_key": key})

    @procedure
    def test_a_dry_run_and_then_one_queue_after_the_other(self):
        self.begin(queue(ORDERS), queue(MAIL))
        self.write("lost", 20)
        self.write("mail", 20, MAIL)
        self.lose(ORDERS, MAIL)

        self.operate("relmq resend")
        self.expect_effects({})
        self.operate(f"relmq resend --queue {MAIL} --yes --why purged")
        self.expect_effects({MAIL: "mail 1-20"})
        for _ in range(2):
            self.operate("relmq resend --yes")
            self.expect_effects({ORDERS: "lost 1-20", MAIL: "mail 1-20"})

    @procedure
    def test_events_that_one_subscriber_lacks(self):
        self.begin(*BOTH)
        self.publish("lost", 20)
        self.lose(BILLING)
        self.expect_effects({MAIL: "lost 1-20"})

        self.operate(resend_events(BILLING))
        self.expect_effects({BILLING: "lost 1-20", MAIL: "lost 1-20"})

    @procedure
    def test_events_that_two_subscribers_lack(self):
        self.begin(*BOTH)
        self.publish("lost", 20)
        self.lose(BILLING, MAIL)

        self.operate(resend_events(BILLING))
        self.settle()
        self.operate(resend_events(MAIL))
        self.expect_effects({BILLING: "lost 1-20", MAIL: "lost 1-20"})

    @procedure
    def test_events_for_two_subscribers_before_the_relay_is_started(self):
        self.begin(*BOTH)
        self.publish("lost", 20)
        self.lose(BILLING, MAIL)
        self.halt()

        self.operate(resend_events(BILLING))
        self.operate(resend_events(MAIL))
        self.launch()
        self.expect_effects({BILLING: "lost 1-20", MAIL: "lost 1-20"})

    @procedure
    def test_events_that_another_subscriber_has_dropped(self):
        self.begin(*BOTH)
        self.break_handler("lost", MAIL)
        self.publish("lost", 2)
        self.lose(BILLING)
        self.until(lambda: len(self.parked()), 2)
        self.operate("relmq parked drop --all --yes 2")
        self.mend_handlers()

        self.operate(resend_events(BILLING))
        self.expect_effects({BILLING: "lost 1-2"})

    @procedure
    def test_events_from_before_the_binding(self):
        self.begin(queue(MAIL, "order.*"))
        self.publish("early", 20)
        self.until_sent()
        self.consume(*BOTH)
        self.install()
        self.launch(CONSUMER)
        self.expect_effects({MAIL: "early 1-20"})

        self.operate(f"relmq resend --queue {BILLING} --exchange shop --yes")
        self.expect_effects({BILLING: "early 1-20", MAIL: "early 1-20"})

    def lose_events_of_a_queue_that_is_bound_by_hand(self):
        self.uses.add(EVENTS)
        self.begin(queue(BILLING))
        self.bind_by_hand(BILLING, "order.placed", "order.paid")
        self.publish("placed", 10)
        self.publish("paid", 10, "order.paid")
        self.lose(BILLING)

    @procedure
    def test_a_queue_that_is_bound_by_hand_with_a_command_for_each_routing_key(self):
        self.lose_events_of_a_queue_that_is_bound_by_hand()
        self.operate(resend_events(BILLING))
        self.expect_effects({BILLING: "placed 1-10"})
        self.operate(resend_events(BILLING, "order.paid"))
        self.expect_effects({BILLING: "placed 1-10, paid 1-10"})

    @procedure
    def test_all_recent_events_with_the_file_of_the_writer(self):
        self.lose_events_of_a_queue_that_is_bound_by_hand()
        self.consume()
        self.operate(f"{resend_events(BILLING)} --all --since 6h")
        self.consume(queue(BILLING))
        self.expect_effects({BILLING: "placed 1-10"})

    @procedure
    def test_the_same_events_are_lost_a_second_time(self):
        self.begin(*BOTH)
        self.publish("lost", 20)
        self.lose(BILLING)
        self.halt(CONSUMER)
        self.operate(resend_events(BILLING))
        self.lose(BILLING)
        self.expect_effects({MAIL: "lost 1-20"})

        self.operate(resend_events(BILLING))
        self.expect_effects({BILLING: "lost 1-20", MAIL: "lost 1-20"})

    @procedure
    def test_all_recent_messages_with_the_file_of_the_writer(self):
        self.begin(queue(ORDERS))
        self.write("lost", 20)
        self.lose(ORDERS)
        self.write("done", 5)
        self.settle()

        self.consume()
        self.operate(f"relmq resend --all --since 6h --queue {ORDERS} --yes")
        self.consume(queue(ORDERS))
        self.expect_effects({ORDERS: "done 1-5, lost 1-20"})

    @procedure
    def test_all_recent_events(self):
        self.begin(*BOTH)
        self.publish("lost", 20)
        self.lose(BILLING)

        self.operate(f"{resend_events(BILLING)} --all --since 6h")
        self.expect_effects({BILLING: "lost 1-20", MAIL: "lost 1-20"})

    @procedure
    def test_rows_that_are_too_old_for_the_inbox_stay(self):
        self.begin(queue(ORDERS))
        self.write("old", 5)
        self.write("lost", 20)
        self.lose(ORDERS)
        self.sql("UPDATE message_outbox SET created_at = created_at - INTERVAL 40 DAY,"
                 " updated_at = updated_at - INTERVAL 40 DAY WHERE msg_id LIKE 'old-%'")

        self.operate("relmq resend --yes", 1)
        self.expect_effects({ORDERS: "lost 1-20"})

    @procedure
    def test_after_a_change_of_name(self):
        self.begin(queue(ORDERS))
        self.write("done", 5)
        self.launch(CONSUMER)
        self.settle()
        self.halt(CONSUMER)

        self.uses.add(NEW_NAME)
        if not self.is_release:  # only the release changes a name, and leaves this
            self.sql("UPDATE relmq_layout SET inbox = 'sales',"
                     " forgotten_until = (SELECT MAX(processed_at) FROM message_inbox)")
        self.consume(queue(ORDERS, name="sales"))
        self.install()
        self.launch(CONSUMER)
        self.until_sql("SELECT inbox FROM relmq_layout", "sales")  # it would refuse the name while a message waits
        self.settle()
        self.halt(CONSUMER)
        self.write("lost", 20)
        self.lose(ORDERS)

        self.operate("relmq resend --yes")
        self.expect_effects({ORDERS: "done 1-5, lost 1-20"})
