"""The way from RabbitMQ to no broker and back, and what removes a queue in either state."""

from tests.rig import KILLED, SOON_S, manage, quick, stack

from .shop import Shop

DEFERRED = ("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload)"
            " VALUES ('orders', 'k', 'm', '', '', '')")


class Brokers(Shop):
    def choice(self):
        return self.sql("SELECT COALESCE(MAX(broker), 'rabbitmq') FROM relmq_broker").split()

    def stays(self, text, *arguments):
        """The refusal changes nothing, not even a lease."""
        before = self.sql("SELECT epoch FROM outbox_lease").split()
        self.configure(broker="none")
        self.refused(text, "setup", *arguments)
        self.configure(broker="rabbitmq")
        self.assertEqual((self.choice(), self.sql("SELECT epoch FROM outbox_lease").split()), (["rabbitmq"], before))

    def bound(self):
        return "shop" in stack("ctl", "-s", "-p", self.name, "list_bindings").stdout

    def test_the_way_back_needs_an_idle_and_empty_broker(self):
        self.use("orders", bindings=[{"exchange": "shop"}], partitions=2)
        relay = self.start("relmq-publisher")
        self.until_count("outbox_lease WHERE owner <> ''", 16)
        self.stays("1 relay(s) with RabbitMQ run", "--force")
        self.stop(relay)
        self.send([1])
        self.stays("1 message(s) are in orders", "--force")
        consumer = self.start("relmq-consumer")
        self.until_count("effects", 1)
        self.until(lambda: self.count("relmq_consumer WHERE expires_at > NOW(6)"))
        self.stays("a consumer of orders runs")
        self.stop(consumer)
        self.sql("DELETE FROM relmq_binding")
        self.use("orders")
        self.stays('add exchange "shop" with routing_key "#"')
        self.use("orders", bindings=[{"exchange": "shop"}])

        self.configure(broker="none")
        self.refused("go through RabbitMQ", "uninstall")
        self.assertIn("would change: broker RabbitMQ: left", self.relmq("setup", "--dry-run"))
        self.relmq("setup", fail="setup.broker_counted=kill", status=KILLED)
        self.assertEqual(self.choice(), ["rabbitmq"])
        epochs = self.number("SELECT SUM(epoch) FROM outbox_lease")
        self.assertIn("RabbitMQ: left", self.relmq("setup"))
        self.assertEqual(self.sql("SELECT broker FROM relmq_broker; SELECT SUM(epoch) FROM outbox_lease;"
                                  " SELECT partitions, counted_at FROM relmq_layout").split(),
                         ["none", str(epochs + 16), "1", "NULL"])

    def test_the_way_back_keeps_the_listed_services_if_it_cannot_see_their_bindings(self):
        self.use("orders")
        self.relmq("setup")
        self.sql("REPLACE INTO relmq_broker VALUES (1, 'rabbitmq', NOW())")
        secret = self.folder / "services.secret"
        secret.write_text("0123456789abcdef0123456789abcdef")
        self.configure(rabbitmq={"management_url": ""}, services=[
            {"name": "mail", "url": f"http://127.0.0.1:{self.dead_port}", "secret_file": str(secret)}])
        self.stays("the other `services` would miss")
        self.configure(broker="none")
        self.assertIn("RabbitMQ: left", self.relmq("setup", "--force"))

    def test_the_way_back_keeps_a_subscriber_of_another_database(self):
        self.use("orders", bindings=[{"exchange": "shop", "routing_key": "anna.order.*"}])
        self.relmq("setup")
        self.sql("REPLACE INTO relmq_broker VALUES (1, 'rabbitmq', NOW())")

        def subscribe(queue, key):
            manage("PUT", f"queues/{self.name}/{queue}", {"durable": True})
            manage("POST", f"bindings/{self.name}/e/shop/q/{queue}", {"routing_key": key})

        for key in "bert.#", "anna.order", "anna.order.placed.late", "*.visit.*":
            subscribe("unrelated", key)
        for key in "*.order.placed", "#", "anna.order.placed.#":
            subscribe("mail", key)
            self.stays("mail is no queue of this database")
            manage("DELETE", f"queues/{self.name}/mail")
        self.configure(broker="none")
        self.assertIn("RabbitMQ: left", self.relmq("setup", "--dry-run"))
        subscribe("mail", "#")
        self.assertIn("RabbitMQ: left", self.relmq("setup", "--force"))

    def test_the_way_back_keeps_a_subscriber_whose_events_would_be_dropped(self):
        self.sql("REPLACE INTO relmq_broker VALUES (1, 'rabbitmq', NOW())")
        manage("PUT", f"queues/{self.name}/mail", {"durable": True})
        manage("POST", f"bindings/{self.name}/e/amq.topic/q/mail", {"routing_key": "order.*"})

        def rules(default, key, then):
            events = [{"exchange": "amq.topic", "routing_key": key, "then": then}]
            self.configure(publisher={"unroutable": {"default": default, "events": events}})

        for each in ("wait", "*.placed", "drop"), ("drop", "visit.#", "wait"):
            rules(*each)
            self.stays("mail is no queue of this database")
        self.configure(broker="none")
        for each in ("wait", "visit.#", "drop"), ("wait", "#", "set_aside"):
            rules(*each)
            self.assertIn("RabbitMQ: left", self.relmq("setup", "--dry-run"))

    def test_the_way_back_says_that_it_cannot_see_bindings(self):
        self.sql("REPLACE INTO relmq_broker VALUES (1, 'rabbitmq', NOW())")
        self.configure(broker="none", rabbitmq={"management_url": ""})
        self.assertIn("bindings that were made by hand cannot be seen", self.relmq("setup", "--dry-run"))

    @quick
    def test_resend_sends_only_what_a_lost_queue_had(self):
        self.send([1])
        self.consume_until("effects", 1)
        self.send([2, 3])
        manage("DELETE", f"queues/{self.name}/orders")
        self.relmq("setup")
        self.assertIn("queue orders", self.relmq("restored", "--broker"))
        self.assertIn("2 of 3", self.relmq("resend", "--yes"))
        self.start("relmq-publisher")
        self.consume_until("effects", 3)

    def test_a_broker_that_is_gone_is_a_loss(self):
        self.send([1])
        self.relmq("setup")
        manage("DELETE", f"vhosts/{self.name}")
        manage("PUT", f"vhosts/{self.name}")
        self.stays("this broker lacks orders")
        self.configure(rabbitmq={"port": self.dead_port})
        self.stays("--force says that it is gone")
        self.configure(broker="none")
        self.assertIn("orders: recorded as lost", self.relmq("setup", "--force"))
        self.assertIn("1 message(s) waited", self.problems()["queue-lost"]["sentence"])
        self.assertIn("sends 1 message(s) again", self.relmq("resend", "--yes"))
        self.refused("needs a broker", "restored", "--broker")

    def test_the_way_to_rabbitmq_names_the_queues_that_are_not_ready(self):
        self.configure(broker="none")
        self.use("sales")
        self.configure(broker="rabbitmq")
        self.use("mail")
        said = self.relmq("setup")
        self.assertIn("the broker lacks queue sales", said)
        self.assertIn("the change to RabbitMQ waits for sales", said)
        self.assertEqual((self.choice(), self.count("relmq_loss")), (["none"], 0))

    def test_a_retired_queue_loses_its_bindings_before_its_messages_move(self):
        self.use("orders", bindings=[{"exchange": "shop"}])
        self.send([1])
        self.use("sales")
        self.refused("1 message(s) of orders wait", "queue", "retire", "orders", "--yes")
        self.assertTrue(self.bound())
        retire = ("queue", "retire", "orders", "--to", "sales", "--yes")
        self.relmq(*retire, fail="transfer.confirmed=kill", status=KILLED)
        self.assertEqual((self.bound(), self.count("relmq_binding")), (False, 0))
        self.relmq(*retire)

    def test_removing_without_a_broker(self):
        self.configure(broker="none", rabbitmq={"port": self.dead_port, "management_url": ""})
        self.use("orders", bindings=[{"exchange": "shop"}])
        self.use("sales", bindings=[{"exchange": "shop"}])
        hold = self.folder / "hold"
        hold.touch()
        self.env["RELMQ_FAIL"] = f"remove.before_rows=hold:{hold}"
        retire = self.start("relmq", "queue", "retire", "orders", "--yes")
        self.until(hold.read_bytes)
        self.sql(DEFERRED)
        hold.unlink()
        self.assertEqual((retire.wait(SOON_S), self.count("relmq_layout")), (1, 2), retire.log())
        self.refused("no queue typo", "queue", "retire", "orders", "--to", "typo", "--yes")
        self.refused("wait in message_deferred", "uninstall", "--yes")
        self.sql("DELETE FROM message_deferred")
        self.relmq("queue", "retire", "orders", "--yes")
        self.assertEqual(self.sql("SELECT queue FROM relmq_layout; SELECT queue FROM relmq_binding").split(),
                         ["sales"] * 2)
        self.assertNotIn("rabbit", self.relmq("uninstall", "--yes").lower())
        self.assertEqual(self.sql("SHOW TABLES"), "effects")
