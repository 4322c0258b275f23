"""consumer.queues[].bindings with RabbitMQ."""

import json
import re
import signal

from tests.rig import ENV, manage, quick

from .fresh import Fresh
from .test_no_broker import entry, missing_bindings


class Bindings(Fresh):
    def setUp(self):
        super().setUp()
        self.exchange, self.other = f"{self.queue}.events", f"{self.queue}b"

    def use(self, *keys, queue=None, exchange=None):
        queue = queue or self.queue
        self.config["consumer"] = {"queues": [entry(queue, *[(exchange or self.exchange, key) for key in keys])]}
        self.config["dlx"] = {"queues": [{"queue": queue, "tiers": ["1s"]}]}

    def bound(self):
        listed = manage("GET", f"bindings/{self.vhost}")
        return sorted((b["destination"], b["routing_key"]) for b in listed if b["source"] == self.exchange)

    def bind(self, queue, key):
        manage("POST", f"bindings/{self.vhost}/e/{self.exchange}/q/{queue}", {"routing_key": key})

    @quick
    def test_one_event_reaches_two_queues_and_status_names_a_binding_that_is_gone(self):
        def send(number):
            self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, payload)"
                     f" VALUES ('{self.exchange}', 'order.paid', 'm{number}', '')")

        def handled():
            return self.sql("SELECT consumer, msg_id FROM message_inbox ORDER BY 1, 2").splitlines()

        del self.config["dlx"]
        mine = entry(self.queue, (self.exchange, "order.*"), (self.exchange, "#.paid"))
        self.config["consumer"] = {"queues": [mine, entry(self.other, (self.exchange, "order.paid"))]}
        self.setup()
        self.start("relmq", "run")
        send(1)
        self.until(handled, [f"{self.queue} m1", f"{self.other} m1"])
        self.assertEqual(missing_bindings(self), {})

        manage("DELETE", f"bindings/{self.vhost}/e/{self.exchange}/q/{self.other}/order.paid")
        send(2)
        self.until(handled, [f"{self.queue} m1", f"{self.queue} m2", f"{self.other} m1"])
        self.assertEqual(list(found := missing_bindings(self)), [self.other])
        self.assertIn(f'exchange {self.exchange} with "order.paid"', found[self.other])
        theirs = self.config["consumer"]["queues"].pop()
        self.assertIn("its own configuration", missing_bindings(self)[self.other])
        self.config["consumer"]["queues"].append(theirs)
        self.setup()
        self.assertEqual(missing_bindings(self), {})

        del self.config["rabbitmq"]["management_url"]
        self.assertIn("binding-missing", self.relmq("status", "--json"))
        self.assertEqual(missing_bindings(self), {})
        manage("DELETE", f"exchanges/{self.vhost}/{self.exchange}")
        self.assertEqual(list(found := missing_bindings(self)), [self.queue, self.other])
        self.assertIn("and 1 more", found[self.queue])

    def test_it_says_what_it_changes(self):
        self.use("order.*", "ü/ \"x\"", "")
        plan = self.setup("--dry-run")
        self.assertEqual(self.listed("exchanges"), {})
        changes = [line for line in self.setup().splitlines() if "verified" not in line]
        self.assertEqual((changes, self.stderr), (plan.replace("would change: ", "").splitlines(), ""))
        made = self.listed("exchanges")[self.exchange]
        self.assertEqual((made["type"], made["durable"], made["auto_delete"]), ("topic", True, False))
        self.assertEqual(self.bound(), [(self.queue, key) for key in ("", "order.*", "ü/ \"x\"")])
        self.assertEqual(re.findall("binding .*: (.*)", self.setup()), ["verified"] * 3)

    def test_prune_removes_only_what_relmq_has_made_for_its_own_queue(self):
        self.use("#", queue=self.other)
        self.setup()
        self.use("old")
        self.setup(RELMQ_FAIL="setup.binding_recorded=kill", status=-signal.SIGKILL)
        self.setup()
        self.bind(self.queue, "by hand")
        self.use("new")
        self.refused('"old" -> ' + self.queue + " stays", status=0)
        self.assertEqual(len(self.bound()), 4)
        self.setup("--prune", RELMQ_FAIL="setup.unbound=kill", status=-signal.SIGKILL)
        self.assertIn("removed", self.setup("--prune"))
        self.assertEqual(self.bound(), [(self.queue, "by hand"), (self.queue, "new"), (self.other, "#")])
        self.assertEqual(self.sql("SELECT routing_key FROM relmq_binding").splitlines(), ["new", "#"])
        manage("DELETE", f"queues/{self.vhost}/{self.other}")
        self.refused(f"the broker lacks queue {self.other}", status=0)

    def test_bindings_that_cannot_work_change_nothing(self):
        self.put("exchanges", self.exchange, {"type": "direct", "durable": True})
        for _ in "with the management API", "without":
            for exchange, text in (None, "knows no patterns"), ("amq.mine", "for itself"), ("amq.default", "default"):
                self.use("order.#", exchange=exchange)
                self.refused(text)
            self.config["rabbitmq"].pop("management_url", None)
        self.assertEqual(self.listed("queues"), {})
        self.use("order#1")
        self.setup()
        self.assertEqual(self.listed("exchanges")[self.exchange]["type"], "direct")

    def test_a_routing_key_that_the_exchange_ignores_is_a_warning(self):
        for kind in "fanout", "headers", "topic":
            self.put("exchanges", f"{self.exchange}.{kind}", {"type": kind, "durable": True})
        exchanges = [f"{self.exchange}.{kind}" for kind in ("fanout", "headers", "topic")] + ["amq.match", "amq.topic"]
        self.use()
        self.config["consumer"]["queues"] = [
            entry(self.queue, *[(exchange, key) for exchange in exchanges for key in ("order.*", "#", "")])]
        for _ in "with the management API", "without":
            self.setup()
            self.assertEqual(re.findall(r'binding (\S+) "(.*)" .*: a (\w+) exchange ignores', self.stderr),
                             [("amq.match", "order.*", "headers"), (exchanges[0], "order.*", "fanout"),
                              (exchanges[1], "order.*", "headers")])
            self.config["rabbitmq"].pop("management_url", None)

    def test_declare_binds_with_the_account_of_the_script(self):
        def declare(status=0):
            return self.capture("relmq-test-declare", status=status)

        self.use("order.*", "x")
        self.script("provision.sh", "--passwords", self.folder, "--prefix", self.queue)
        for program in "publisher", "consumer", "dlx":
            self.addCleanup(manage, "DELETE", f"users/{self.queue}-{program}")
        relay = manage("GET", f"permissions/{self.vhost}/{self.queue}-publisher")
        self.assertRegex(self.exchange, relay["write"])
        consumer = manage("GET", f"permissions/{self.vhost}/{self.queue}-consumer")
        self.assertRegex(self.exchange, consumer["read"])
        self.assertRegex(self.queue, consumer["write"])
        self.config["rabbitmq"] |= {"user": f"{self.queue}-dlx", "password_file": f"{self.queue}-dlx"}
        del self.env["RELMQ_RABBITMQ_PASSWORD"]
        for _ in "new", "again":
            declare()
            self.assertEqual(self.bound(), [(self.queue, "order.*"), (self.queue, "x")])
        manage("DELETE", f"exchanges/{self.vhost}/{self.exchange}")
        self.put("exchanges", self.exchange, {"type": "direct", "durable": True})
        self.assertIn("knows no patterns", declare(1).stderr)

    @quick
    def test_the_definitions_make_the_same(self):
        self.put("exchanges", self.exchange, {"type": "fanout", "durable": True})
        self.use("a", "b")
        self.config["consumer"]["queues"][0]["bindings"] += [{"exchange": "amq.topic"}, {"exchange": self.other}]
        manage("POST", "definitions", json.loads(self.setup("--print", "definitions")))
        self.assertEqual({name: made["type"] for name, made in self.listed("exchanges").items()},
                         {self.exchange: "fanout", self.other: "topic"})
        self.assertNotIn("created", self.setup())
        self.assertEqual(self.sql("SELECT COUNT(*) FROM relmq_binding"), "4")

    @quick
    def test_the_named_rights_are_enough(self):
        user = self.config["rabbitmq"]["user"] = self.queue
        manage("PUT", f"users/{user}", {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": "policymaker"})
        self.addCleanup(manage, "DELETE", f"users/{user}")
        self.use("a", "b")
        self.refused("`relmq setup --print broker")
        manage("PUT", f"permissions/{self.vhost}/{user}", self.planned_rights())
        self.setup()
        self.use("a")
        self.setup("--prune")
        self.assertEqual(self.bound(), [(self.queue, "a")])
