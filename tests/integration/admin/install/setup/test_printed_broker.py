"""`relmq setup --print broker`: services that share a virtual host, and have only what their scripts gave them."""

import json
import urllib.parse

from tests.rig import ENV, SOON_S, Case, manage, stack_command

PASSWORD = ENV["RELMQ_AMQP_PASSWORD"]
API = f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"
HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects VALUES (:payload.n)"]}


def consumes(*queues, **keys):
    return {"consumer": {"queues": [{"queue": queue, "handler": HANDLER, "max_attempts": 1, **keys}
                                    for queue in queues]}}


class PrintedBroker(Case):
    def setUp(self):
        super().setUp()
        self.vhost = self.name + "-shared"  # the first script makes it
        self.addCleanup(self.tidy)

    def tidy(self):
        for resource in "users", "vhosts":
            for entry in manage("GET", resource):
                if entry["name"].startswith(self.name + "-") or entry["name"].startswith(self.name + "_"):
                    manage("DELETE", f"{resource}/{urllib.parse.quote(entry['name'], safe='')}")

    def service(self, name, *sections, api=False):
        """Returns the keys of a service with a database of its own, and that database."""
        schema = f"{self.name}_{name}"
        database = self.create_database(schema)
        database.sql("CREATE TABLE effects (n INT NOT NULL)")
        keys = {"mysql": {"database": schema},
                "rabbitmq": {"vhost": self.vhost, "user": schema, "management_url": API if api else ""}}
        for section in sections:
            keys |= section
        return keys, database

    @staticmethod
    def as_program(keys, program):
        return keys | {"rabbitmq": keys["rabbitmq"] | {"user": f"{keys['mysql']['database']}-{program}"}}

    def hand_over(self, keys, *options, run_with=(), status=0, passwords=4):
        """Prints the script, runs it, and returns what it has said."""
        script = self.capture("relmq", "setup", "--print", "broker", *options, config=keys).stdout
        self.assertNotIn(PASSWORD, script.replace(self.name, "").replace("relmq", ""))
        (self.folder / "broker.sh").write_text(script)
        return self.call("sh", "broker.sh", *run_with, input=f"{PASSWORD}\n" * passwords, status=status,
                         env={"RABBITMQCTL": " ".join(stack_command("ctl"))}, timeout=10 * SOON_S)

    def state(self):
        return [[entry for entry in manage("GET", resource) if self.name in json.dumps(entry)]
                for resource in ("users", "permissions", "policies")]

    def refused(self, text, keys, *options, **more):
        before = self.state()
        self.assertIn(text, self.hand_over(keys, *options, status=2, **more))
        self.assertEqual(self.state(), before)

    def set_up(self, keys):
        said = self.call("relmq", "setup", config=keys)
        self.assertNotRegex(said, "warning|(?m:^policy)")
        return said

    def queues(self):
        return {queue["name"] for queue in manage("GET", f"queues/{self.vhost}?disable_stats=true")}

    def test_two_services_work_with_what_was_printed(self):
        gateway, outbox = self.service("gateway", {"publisher": {"exchanges": ["payments"], "keep_sent": True}})
        ledger, books = self.service("ledger", consumes("ledger", partitions=2, bindings=[{"exchange": "payments"}]),
                                     {"serve": {"actions": True}}, api=True)
        self.env["RELMQ_SERVE_PASSWORD"] = "the password of the page"
        admin = self.as_program(ledger, "admin")
        self.hand_over(gateway)
        self.hand_over(ledger, "--each-program")
        self.assertIn("exchange payments: created", self.set_up(gateway))
        self.assertIn("queue ledger: verified", self.set_up(admin))

        daemons = [self.start("relmq-publisher", config=gateway),
                   self.start("relmq-consumer", config=self.as_program(ledger, "consumer"))]
        outbox.sql("INSERT INTO message_outbox (exchange, routing_key, payload) VALUES ('payments', 'a', '{\"n\": 1}'),"
                   " ('payments', 'a', '{\"n\": null}')")
        self.until(lambda: books.sql("SELECT n FROM effects"), "1")
        self.until(lambda: "is parked" in daemons[1].log())
        for program in "serve", "admin":
            status = self.capture("relmq", "status", "--json", config=self.as_program(ledger, program), status=(0, 1, 3))
            self.assertNotRegex(status.stdout, "ACCESS_REFUSED|HTTP 401|unguarded|policy-")
        books.sql("ALTER TABLE effects MODIFY n INT")
        self.call("relmq", "parked", "replay", "--yes", config=admin)
        self.until(lambda: books.sql("SELECT COUNT(*) FROM effects"), "2")
        for daemon in daemons:
            self.stop(daemon)
            self.assertNotIn("ACCESS_REFUSED", daemon.log())

        stranger = ledger | {"rabbitmq": gateway["rabbitmq"]}
        self.assertIn("403", self.call("relmq", "parked", "list", config=stranger, status=1))

        # The queue is replaced: its permissions stay until it is retired.
        renamed = ledger | consumes("books")
        self.refused("would lose its permissions on ^ledger$", renamed, "--each-program")
        self.hand_over(renamed, "--each-program", run_with=["--keep"], passwords=0)
        self.set_up(self.as_program(renamed, "admin"))
        said = self.call("relmq", "queue", "retire", "ledger", "--yes", config=self.as_program(renamed, "admin"))
        self.assertIn(f"rabbitmqctl clear_policy -p {self.vhost} relmq.work.ledger", said)
        self.assertEqual(self.queues(), {"books", "books.parked"})
        self.hand_over(renamed, "--each-program", run_with=["--narrow"], passwords=0)
        self.assertNotIn("^ledger", json.dumps(self.state()[1]))

    def test_a_second_run_adds_a_feature_and_keeps_what_is_yours(self):
        keys, _ = self.service("shop", consumes("orders"), api=True)
        user = keys["rabbitmq"]["user"]
        self.refused("needs a password", keys, passwords=0)
        self.refused("this script is for RabbitMQ 9.1", keys, "--rabbitmq", "9.1")
        self.hand_over(keys)
        self.set_up(keys)

        path = f"policies/{self.vhost}/relmq.work.orders"
        policy = manage("GET", path)
        policy["definition"] |= {"max-length": 500}
        manage("PUT", path, policy)
        manage("PUT", f"users/{user}", {"password": PASSWORD, "tags": manage("GET", f"users/{user}")["tags"] + ["mine"]})

        keys |= consumes("orders", partitions=2, bindings=[{"exchange": "orders"}])
        self.assertIn("`relmq setup --print broker", self.call("relmq", "setup", config=keys, status=1))
        self.assertIn("keeps its password", self.hand_over(keys, passwords=0))
        self.set_up(keys)
        self.assertEqual(manage("GET", path)["definition"], policy["definition"])
        self.assertCountEqual(manage("GET", f"users/{user}")["tags"], ["mine", "monitoring", f"relmq-service-{user}"])

    def test_no_script_takes_or_opens_what_is_another_services(self):
        first, _ = self.service("first", consumes("orders", bindings=[{"exchange": "events"}]))
        second, _ = self.service("second", consumes("invoices"))
        self.hand_over(first)

        same_user = second | {"rabbitmq": first["rabbitmq"]}
        self.refused(f"belongs to the service {self.name}_first", same_user, run_with=["--narrow"])
        self.refused("would lose its permissions on ^orders$", first | consumes("invoices"))
        self.refused("would also open the queue orders", second | consumes("invoices", bindings=[{"exchange": "orders"}]))
        self.refused("could use the queue events", second | consumes("events"))

    def test_names_stay_text(self):
        queue = "a|b $(touch ran) `touch ran` 'c' \"d\" \\e, é"
        keys, _ = self.service("odd", consumes(queue), api=True)
        for _ in range(2):
            self.hand_over(keys, "--service", "a b'$(touch ran)")
            self.set_up(keys)
        self.assertEqual(self.queues(), {queue, queue + ".parked"})
        self.assertFalse((self.folder / "ran").exists())

        said = self.call("relmq", "setup", "--print", "broker", config=keys | consumes("a\nb"), status=2)
        self.assertNotIn("#!/bin/sh", said)

    def test_a_foreign_queue_keeps_its_own_settings(self):
        keys, _ = self.service("shop", consumes("classic", "plain", "limited", work_queue="foreign"), api=True)
        manage("PUT", f"vhosts/{self.vhost}")
        owner = manage("GET", "whoami")["name"]
        manage("PUT", f"permissions/{self.vhost}/{owner}", dict.fromkeys(("configure", "write", "read"), ".*"))
        for name, arguments in (("classic", {}), ("plain", {"x-queue-type": "quorum"}),
                                ("limited", {"x-queue-type": "quorum", "x-max-length": 5})):
            manage("PUT", f"queues/{self.vhost}/{name}", {"durable": True, "arguments": arguments})

        self.refused("classic is a classic queue", keys | consumes("classic"))
        self.assertIn('"relmq.work.limited" is not set', self.hand_over(keys))
        self.assertNotRegex(self.call("relmq", "setup", config=keys), "(?m)^policy")

    def test_a_missing_permission_leads_to_the_script(self):
        keys, database = self.service("shop", consumes("orders"))
        self.hand_over(keys)
        self.set_up(keys)

        relay = self.start("relmq-publisher", config=keys)
        database.sql("INSERT INTO message_outbox (exchange, routing_key, payload) VALUES ('amq.topic', 'a', '{}')")
        self.until_logged(relay, "name it in publisher.exchanges")
        self.until(lambda: "publisher.exchanges" in self.call("relmq", "status", config=keys, status=(0, 1, 3)))
        self.stop(relay)

        path = f"permissions/{self.vhost}/{keys['rabbitmq']['user']}"
        manage("PUT", path, manage("GET", path) | {"write": r"^orders\.relmq-home"})
        self.until_logged(self.start("relmq-consumer", config=keys), "no message can be parked in the broker")
