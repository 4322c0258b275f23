"""A new binding never reaches a handler that is older than the binding, in any order of a deploy."""

import json
import signal

from tests.rig import ENV, manage

from .services import Services

OLD, NEW = Services.service("ship", "order.placed"), Services.service("ship", "order.placed", "order.cancelled")
RECORDED = "SELECT routing_key FROM relmq_binding WHERE queue = 'ship' ORDER BY 1"


class NewBindings(Services):
    def prepare(self):
        super().prepare()
        if "rabbitmq" not in self.servers:
            self.without_broker()
        self.env["RELMQ_FAIL"] = "agreement.round_ms=100"
        self.configure(consumer={"report_interval": "5s"})  # a consumer whose report has expired postpones nothing
        self.call("relmq", "setup", config=self.service("all", "#"))  # so that no event waits in the outbox

    def consumer(self, config, **options):
        process = self.start("relmq-consumer", config=config, **options)
        self.until_sql(f"SELECT COUNT(*) FROM relmq_consumer WHERE JSON_EXTRACT(report, '$.pid') = {process.pid}", 1)
        return process

    def events(self):
        """Sends a cancellation, and waits for the effect of a later order. Tells whether the first had an effect."""
        self.write(1, "order.cancelled", "shop")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.write(1, "order.placed", "shop")
        self.until_sql(f"SELECT COUNT(*) FROM effects WHERE n = {self.written - 1}", 1)
        return self.number(f"SELECT COUNT(*) FROM effects WHERE n = {self.written - 2}") == 1

    def parked(self, config):
        exported = self.capture("relmq", "parked", "export", config=config).stdout
        return [json.loads(line) for line in exported.splitlines()]

    def begin(self, config):
        """With one worker, effects keep their order. The relay has the new file from the start."""
        self.configure(consumer={"workers": 1})
        self.call("relmq", "setup", config=config)
        old = self.consumer(config)
        self.start("relmq-publisher", config=NEW)
        return old

    def test_the_library_makes_no_binding_that_a_consumer_lacks(self):
        old = self.begin(OLD)
        self.call("relmq-test-declare", config=OLD)
        if "rabbitmq" in self.servers:
            self.assertIn("a running consumer lacks the binding", self.call("relmq-test-declare", config=NEW, status=1))
            self.assertFalse(self.events())
            self.call("relmq", "setup", config=NEW)

        self.call("relmq-test-declare", config=NEW)
        self.assertFalse(self.events())
        self.assertEqual(self.parked(OLD), [])

        self.consumer(NEW)
        self.stop(old)
        self.until_sql(RECORDED, "order.cancelled\norder.placed")
        self.until(self.events)

    def test_setup_first_and_a_rollback(self):
        old = self.begin(OLD)
        self.assertFalse(self.events())
        self.assertIn("postponed", self.call("relmq", "setup", "--dry-run", config=NEW))
        self.assertEqual(self.number("SELECT SUM(postponed) FROM relmq_binding_guard"), 0)
        for _ in range(2):
            self.assertIn(f"postponed, because the consumer pid {old.pid}", self.call("relmq", "setup", config=NEW))
        new = self.consumer(NEW)
        self.until_sql("SELECT consumed FROM relmq_binding_guard WHERE postponed", 1)
        self.assertFalse(self.events())
        for config in NEW, self.service("all", "#"):
            self.assertIn(f"restart pid {old.pid}", self.problem("binding-missing", config))
        self.assertEqual(self.parked(OLD), [])

        self.stop(old)
        self.until_logged(new, '"order.cancelled" -> ship is in force')
        self.assertTrue(self.events())
        self.assertEqual(self.problem("binding-missing", NEW), "")

        self.stop(new)
        self.assertIn("park its events", self.call("relmq", "setup", config=OLD))
        old = self.consumer(OLD)
        self.assertFalse(self.events())
        self.assertIn("lacks this event's binding", self.until(lambda: self.parked(OLD))[0]["reason"])
        self.stop(old)
        self.consumer(NEW)
        self.call("relmq", "parked", "replay", "--queue", "ship", "--yes", config=NEW)
        self.until_sql(f"SELECT COUNT(*) FROM effects WHERE n = {self.written - 2}", 1)

    def test_the_upgrade_first(self):
        old = self.begin(OLD)
        self.consumer(NEW)
        self.assertFalse(self.events())
        self.stop(old)
        self.assertNotIn("postponed", self.call("relmq", "setup", config=NEW))
        self.assertTrue(self.events())
        self.assertEqual(self.parked(NEW), [])

    def test_prune_withdraws_a_postponed_binding_and_bind_now_does_not_wait(self):
        self.begin(OLD)
        self.call("relmq", "setup", config=NEW)
        self.assertIn("stays postponed", self.call("relmq", "setup", config=OLD))
        self.assertEqual((self.sql(RECORDED), self.problem("binding-missing", OLD)), ("order.placed", ""))
        self.assertIn("removed", self.call("relmq", "setup", "--prune", config=OLD))
        self.assertEqual(self.number("SELECT SUM(postponed) FROM relmq_binding_guard"), 0)
        self.assertIn("created", self.call("relmq", "setup", "--bind-now", config=NEW))
        self.assertTrue(self.events())

    def test_bind_now_holds_before_the_consumers_next_round(self):
        self.configure(consumer={"workers": 1})
        self.call("relmq", "setup", config=OLD)
        first = self.consumer(OLD)
        self.assertIn("postponed", self.call("relmq", "setup", config=NEW))
        self.stop(first)
        self.consumer(OLD, fail="agreement.round_ms=600000")  # its only round finds the guard

        self.assertIn("created", self.call("relmq", "setup", "--bind-now", config=NEW))
        self.start("relmq-publisher", config=NEW)
        self.assertTrue(self.events())

    def test_prune_keeps_a_binding_while_its_replacement_is_postponed(self):
        old, wider = self.begin(OLD), self.service("ship", "order.*")
        self.assertIn("stays while a new one is postponed", self.call("relmq", "setup", "--prune", config=wider))
        self.assertFalse(self.events())
        self.stop(old)
        self.until_logged(self.consumer(wider), '"order.*" -> ship is in force')
        said = self.call("relmq", "setup", "--prune", config=wider)
        self.assertIn("removed", said)
        self.assertIn("restart the relays whose file has it", said)
        self.assertEqual((self.sql(RECORDED), self.events()), ("order.*", True))

    def test_prune_keeps_a_binding_that_moves_to_another_services_queue(self):
        self.begin(OLD)
        self.call("relmq", "setup", config=self.service("refund", "order.cancelled"))
        self.assertIn("postponed", self.call("relmq", "setup", config=NEW))
        without = self.service("refund", "order.returned")
        self.assertRegex(self.call("relmq", "setup", "--prune", config=without),
                         "stays while a new one is postponed: restart the consumers of ship, .* park its events")
        self.assertIn("order.cancelled", self.sql("SELECT routing_key FROM relmq_binding WHERE queue = 'refund'"))

    def test_a_kill_while_the_binding_is_made(self):
        old = self.begin(OLD)
        self.call("relmq", "setup", config=NEW)
        self.stop(old)
        killed = self.start("relmq-consumer", config=NEW, fail="agreement.round_ms=100,consumer.bound=kill")
        self.ends(killed, -signal.SIGKILL)
        self.consumer(NEW)
        self.until_sql(RECORDED, "order.cancelled\norder.placed")
        self.assertTrue(self.events())

    def test_a_file_without_bindings_is_older_only_after_a_consumer_has_had_them(self):
        self.call("relmq", "setup", config=NEW)
        self.configure(consumer={"workers": 1})
        self.start("relmq-publisher")
        bare = self.consumer(self.service("ship"))
        self.assertTrue(self.events())
        new = self.consumer(NEW)
        self.until_sql("SELECT MIN(consumed) FROM relmq_binding_guard WHERE queue = 'ship'", 1)
        self.stop(bare, new)
        self.consumer(self.service("ship"))
        self.write(1, "order.placed", "shop")
        self.until(lambda: len(self.parked(NEW)), 1)

    def test_a_consumer_without_bindings_postpones_one(self):
        old = self.begin(self.service("ship"))
        self.assertIn(f"postponed, because the consumer pid {old.pid}", self.call("relmq", "setup", config=NEW))

    def test_a_consumer_that_may_not_bind_says_so(self):
        del self.config["rabbitmq"]["management_url"]
        old = self.begin(OLD)
        manage("PUT", f"users/{self.name}", {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": ""})
        self.addCleanup(manage, "DELETE", f"users/{self.name}")
        manage("PUT", f"permissions/{self.name}/{self.name}",
               {"configure": "^ship", "write": "^amq\\.default$|relmq-home", "read": "^ship"})
        self.call("relmq", "setup", config=NEW)
        new = self.consumer(NEW | {"rabbitmq": {"user": self.name}})
        self.stop(old)
        self.until_logged(new, "cannot complete a new binding, so run `relmq setup`")
        self.assertIn("order.cancelled", self.problem("binding-missing", NEW))
        self.call("relmq", "setup", config=NEW)
        self.assertTrue(self.events())
        self.assertEqual(self.problem("binding-missing", NEW), "")


class WithoutBroker(NewBindings):
    servers = ("mysql",)

    test_a_consumer_that_may_not_bind_says_so = None

    def test_a_relay_routes_by_bindings_that_only_its_file_has(self):
        self.call("relmq", "setup", config=self.service("ship"))
        self.start("relmq-publisher", config=NEW)
        self.write(1, "order.cancelled", "shop")
        self.until_sql("SELECT consumer FROM message_deferred ORDER BY 1", "all\nship")
