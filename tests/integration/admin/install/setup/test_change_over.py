"""Two services with one database move to RabbitMQ, one deploy after the other."""

from tests.rig import KILLED, manage

from .services import Services

NONE = {"broker": "none"}
BROKER = "SELECT broker FROM relmq_broker"


class ChangeOver(Services):
    def prepare(self):
        super().prepare()
        self.mail, self.billing = self.service("mail", "order.#"), self.service("billing", "order.*")
        for service in self.mail, self.billing:
            self.call("relmq", "setup", config=service | NONE)

    def expect_events(self, count):
        self.write(count - self.written, "order.placed", "shop")
        self.until_sql("SELECT queue, COUNT(*) FROM effects GROUP BY 1 ORDER BY 1", f"billing {count}\nmail {count}")

    def expect_wait(self, config):
        relay = self.start("relmq-publisher", config=config)
        self.until_logged(relay, "waits for billing")
        self.assertEqual(self.sql(BROKER), "none")
        return relay

    def deploy_mail_first(self, old_program):
        old = self.start(*old_program, config=self.billing | NONE)
        self.assertIn("waits for billing", self.call("relmq", "setup", config=self.mail))
        first = self.start("relmq", "run", config=self.mail)
        self.until_logged(first, "waits for billing")
        self.expect_events(100)
        for config in self.mail, self.billing | NONE:
            self.until(lambda: "waits for billing" in self.problem("broker-differs", config))
        self.stop(old)
        self.assertIn("RabbitMQ is ready", self.call("relmq", "setup", config=self.billing))
        self.start("relmq-consumer", config=self.billing)
        self.until_sql(BROKER, "rabbitmq")
        self.expect_events(200)
        self.until(lambda: self.problem("broker-differs", self.mail), "")
        self.stop(first)

    def test_the_second_service_misses_no_event(self):
        self.deploy_mail_first(("relmq", "run"))

    def test_the_only_relay_sends_while_it_waits(self):
        self.deploy_mail_first(("relmq-consumer",))

    def test_a_queue_without_its_binding_is_not_enough(self):
        self.call("relmq", "setup", config=self.mail | {"dlx": {"queues": [{"queue": "mail"}, {"queue": "billing"}]}})
        self.stop(self.expect_wait(self.mail))
        self.call("relmq", "setup", config=self.billing)
        self.call("relmq", "setup", config=self.service("billing", "order.*", "refund.*") | NONE)
        self.stop(self.expect_wait(self.mail))
        self.call("relmq", "setup", config=self.billing, fail="setup.binding_recorded=kill", status=KILLED)
        self.expect_wait(self.mail)
        self.call("relmq", "setup", config=self.billing)  # whose file lacks a binding that is in force
        self.until_sql(BROKER, "rabbitmq")
        self.start("relmq-consumer", config=self.service("billing", "order.*", "refund.*"))
        self.write(1, "refund.made", "shop")
        self.until_sql("SELECT * FROM effects", "billing 0")

    def test_a_set_up_on_an_earlier_broker_does_not_count(self):
        self.call("relmq", "setup", config=self.billing)
        manage("DELETE", f"queues/{self.name}/billing")
        for declared in ["mail"], ["mail", "billing"]:
            ladders = {"dlx": {"queues": [{"queue": queue} for queue in declared]}}
            self.assertIn("waits for billing", self.call("relmq", "setup", config=self.mail | ladders))
        self.assertIn("RabbitMQ is ready", self.call("relmq", "setup", config=self.billing))

    def test_a_service_that_is_gone_is_retired(self):
        self.call("relmq", "setup", config=self.mail)
        self.expect_wait(self.mail)
        self.write(3, "order.placed", "shop")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 6)
        refusal = self.call("relmq", "queue", "retire", "billing", "--yes", config=self.mail, status=1)
        self.assertIn("--discard", refusal)
        self.call("relmq", "queue", "retire", "billing", "--discard", config=self.mail)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_deferred"), 6)
        self.call("relmq", "queue", "retire", "billing", "--discard", "--yes", config=self.mail)
        self.until_sql(BROKER, "rabbitmq")
        self.assertEqual(self.sql("SELECT consumer, COUNT(*) FROM message_deferred GROUP BY 1"), "mail 3")

    def test_a_forgotten_relay_does_not_undo_the_way_back(self):
        for service in self.mail, self.billing:
            self.call("relmq", "setup", config=service)
        relay = self.start("relmq-publisher", config=self.mail)
        self.until_sql(BROKER, "rabbitmq")
        self.stop(relay)
        self.call("relmq", "setup", config=self.mail | NONE)
        self.expect_wait(self.billing)
        for service in self.mail, self.billing:
            self.start("relmq-consumer", config=service | NONE)
        self.expect_events(10)
