"""A queue's `name` is fixed once it is recorded."""

from tests.rig import Case, quick

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects VALUES (:payload.n)"]}


def consumer(queue, **keys):
    return {"consumer": {"queues": [{"queue": queue, "handler": HANDLER} | keys]}}


class WithBroker(Case):
    def prepare(self):
        self.sql("CREATE TABLE effects (n INT)")
        if "rabbitmq" not in self.servers:
            self.without_broker()

    def consume(self, config):
        self.call("relmq", "setup", config=config)
        daemon = self.start("relmq-consumer", config=config)
        self.until_logged(daemon, "consuming")
        self.stop(daemon)

    def refused(self, config, name):
        advice = f'keep the old one, "name": "{name}"'
        self.assertIn(advice, self.call("relmq", "setup", "--dry-run", config=config, status=1))
        self.assertIn(advice, self.call("relmq", "setup", config=config, status=1))
        self.assertIn(advice, self.call("relmq-consumer", config=config, status=2))
        self.assertEqual(self.sql("SELECT inbox FROM relmq_layout"), name)

    @quick
    def test_a_queue_cannot_get_a_name(self):
        self.consume(consumer("orders"))
        self.refused(consumer("orders", name="new"), "orders")
        self.consume(consumer("orders", name="orders"))

    def test_a_queue_cannot_lose_its_name(self):
        self.consume(consumer("orders", name="shop"))
        self.refused(consumer("orders"), "shop")

    def test_a_renamed_queue_keeps_the_name(self):
        self.consume(consumer("orders"))
        self.consume(consumer("sales", name="orders"))
        self.assertEqual(self.sql("SELECT queue, inbox FROM relmq_layout ORDER BY 1"), "orders orders\nsales orders")

    def test_a_second_queue_gets_another_queues_name_only_for_a_rename(self):
        self.consume(consumer("billing", name="app"))
        mail, refusal = consumer("mail", name="app"), 'queue billing has the "name" app too'
        self.assertIn(refusal, self.call("relmq", "setup", config=mail, status=1))
        self.call("relmq-test-declare", config=mail, status=0 if "rabbitmq" in self.servers else 1)
        self.assertIn(refusal, self.call("relmq-consumer", config=mail, status=2))

        self.call("relmq", "setup", "--share-name", config=mail)
        self.consume(mail)

    def test_a_retired_queue_can_be_made_anew_under_another_name(self):
        self.consume(consumer("orders", name="ordres"))
        self.call("relmq", "queue", "retire", "orders", "--yes")
        self.consume(consumer("orders"))
        self.assertEqual(self.sql("SELECT inbox FROM relmq_layout"), "orders")


class WithoutBroker(WithBroker):
    servers = ("mysql",)
