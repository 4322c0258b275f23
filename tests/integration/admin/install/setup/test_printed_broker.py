"""`relmq setup --print broker`: services that share a virtual host, and have only what their scripts gave them."""

import json
import urllib.parse

from tests.rig import ALL_RIGHTS, ENV, SOON_S, SOURCE, Case, manage, stack_command

PASSWORD = ENV["RELMQ_AMQP_PASSWORD"]
API = f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"
HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects VALUES (:payload.n)"]}


def consumes(*queues, **keys):
    return {"consumer": {"queues": [{"queue": queue, "handler": HANDLER, "max_attempts": 1, **keys}
                                    for queue in queues]}}


# Plays the rabbitmqctl of an empty broker, and notes the policies.
FAKE_CTL = """case "$*" in
*cluster_status*) cat cluster ;;
*"$FAILS"*) exit 69 ;;
set_policy*) printf '{"name": "%s", "priority": %s, "apply-to": "%s", "definition": %s}\\n' "$9" "$5" "$7" "${11}" ;;
esac >&$([ "$1" = -q ] && echo 1 || echo 2)"""


class OtherBrokers(Case):
    servers = ()

    def run_script(self, *versions, fails="none", status=0):
        """The versions are those of the nodes; None: the node is down."""
        nodes = {f"rabbit@n{i}": version for i, version in enumerate(versions)}
        (self.folder / "cluster").write_text(json.dumps({"disk_nodes": list(nodes), "versions": {
            name: {"rabbitmq_version": version} for name, version in nodes.items() if version}}))
        (self.folder / "ctl").write_text(FAKE_CTL)
        self.configure(rabbitmq={"user": "shop"}, **consumes("orders"))
        (self.folder / "broker.sh").write_text(self.capture("relmq", "setup", "--print", "broker").stdout)
        return self.capture("sh", "broker.sh", input="secret", env={"RABBITMQCTL": "bash ctl", "FAILS": fails},
                            status=status).stderr

    def test_the_policies_are_those_of_setup_for_the_oldest_node(self):
        for oldest, others in (("3.10.8", []), ("3.12.14", []), ("3.13.7", ["4.0.5"] * 2), ("4.2.5", []),
                               ("4.3.6", ["4.10.0"] * 2)):
            found = [json.loads(line) for line in self.run_script(*others, oldest).splitlines()]
            wanted = json.loads(self.capture("relmq", "setup", "--print", "definitions", "--rabbitmq", oldest,
                                             "--nodes", str(len(others) + 1)).stdout)["policies"]
            self.assertEqual(found, [{key: policy[key] for key in found[0]} for policy in wanted])

    def test_what_is_not_known_is_refused(self):
        self.assertIn("a node does not say its version", self.run_script("4.1.0", None, "4.1.0", status=2))
        self.assertIn("needs RabbitMQ 3.10", self.run_script("3.9.1", status=2))
        self.assertNotIn("{", self.run_script("4.1.0", fails="list_users", status=2))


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
        self.env["RELMQ_SERVE_PASSWORD"] = self.page_password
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
            status = self.capture("relmq", "status", "--json", config=self.as_program(ledger, program),
                                  status=(0, 1, 3))
            self.assertNotRegex(status.stdout, "ACCESS_REFUSED|HTTP 401|unguarded|policy-")
        daemons.append(self.start("relmq", "serve", config=self.as_program(ledger, "serve") | {"serve": {"port": 0}}))
        self.await_page(daemons[-1])
        self.assertRegex(self.get("/metrics").text, r'(?m)^relmq_queue_parked_messages\{queue="ledger"\} 1$')
        books.sql("ALTER TABLE effects MODIFY n INT")
        self.call("relmq", "parked", "replay", "--yes", config=self.as_program(ledger, "serve"))  # as the page does
        self.until(lambda: books.sql("SELECT COUNT(*) FROM effects"), "2")
        for daemon in daemons:
            self.stop(daemon)
            self.assertNotIn("ACCESS_REFUSED", daemon.log())

        # A retry tier of 0.7.0, and its policy.
        manage("PUT", f"permissions/{self.vhost}/{manage('GET', 'whoami')['name']}", ALL_RIGHTS)
        manage("PUT", f"queues/{self.vhost}/ledger.retry.5s",
               {"durable": True, "arguments": {"x-queue-type": "quorum"}})
        manage("PUT", f"policies/{self.vhost}/relmq.tier.ledger",
               {"pattern": "^none$", "definition": {"max-length": 1}})
        books.sql("UPDATE relmq_layout SET tiers = '5s', confirmed_at = NOW()")
        said = self.call("relmq", "setup", config=admin)
        self.assertIn("queue ledger.retry.5s: deleted", said)
        self.assertIn(f"rabbitmqctl clear_policy -p {self.vhost} relmq.tier.ledger", said)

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
        manage("PUT", f"users/{user}",
               {"password": PASSWORD, "tags": manage("GET", f"users/{user}")["tags"] + ["mine"]})

        keys |= consumes("orders", partitions=2, bindings=[{"exchange": "orders"}])
        self.assertIn("`relmq setup --print broker", self.call("relmq", "setup", config=keys, status=1))
        manage("PUT", path, policy | {"priority": 7, "definition": policy["definition"] | {"delivery-limit": 3}})
        self.refused("has priority 7, delivery-limit 3: run this with --force", keys)
        self.assertIn("keeps its password", self.hand_over(keys, run_with=["--force"], passwords=0))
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
        self.refused("would also open the queue orders",
                     second | consumes("invoices", bindings=[{"exchange": "orders"}]))
        self.refused("could use the queue events", second | consumes("events"))
        self.refused(f"queue orders belongs to the service {self.name}_first",
                     second | {"dlx": {"queues": [{"queue": "orders"}]}}, run_with=["--same-name"])
        self.hand_over(first | consumes("orders", "events", bindings=[{"exchange": "events"}]))  # its own exchange

    def make_vhost(self):
        manage("PUT", f"vhosts/{self.vhost}")
        manage("PUT", f"permissions/{self.vhost}/{manage('GET', 'whoami')['name']}", ALL_RIGHTS)

    def make_account(self, name, pattern, tags=""):
        manage("PUT", f"users/{name}", {"password": PASSWORD, "tags": tags})
        if pattern is not None:
            manage("PUT", f"permissions/{self.vhost}/{name}", dict.fromkeys(ALL_RIGHTS, pattern))

    def make_policy(self, name, pattern, priority, definition, kind="policies"):
        manage("PUT", f"{kind}/{self.vhost}/{name}",
               {"pattern": pattern, "priority": priority, "definition": definition, "apply-to": "queues"})

    def test_real_names_are_tried_on_real_patterns(self):
        keys, _ = self.service("shop")
        self.make_vhost()
        self.make_policy("relmq.work.jobs.p5", r"^jobs\.p5$", 100, {"delivery-limit": 50})
        self.make_policy("relmq.work.books", r"^books(\.p[0-9]+)?$", 100, {"delivery-limit": 50})
        self.make_policy("house", r"^(?!amq\.)\w+\.parked$", 200, {"message-ttl": 2000})
        self.make_policy("cap", "^capped", 0, {"expires": 9000}, "operator-policies")
        self.make_account(self.name + "-old", r"^(a\x20b\x7cc|e-v)$")

        self.refused("policy house would hide relmq.parked.orders on the queue orders.parked: lower its priority",
                     keys | consumes("orders"))
        manage("DELETE", f"policies/{self.vhost}/house")
        self.refused('operator policy cap sets "expires":9000', keys | consumes("capped"))
        self.refused("queue jobs.p5 is not this service's", keys | consumes("jobs", partitions=2))
        self.refused("queue books.p7 is named like a partition of books", keys | consumes("books.p7"))
        self.refused("could use the queue a b|c", keys | consumes("a b|c"))

        self.make_account(keys["rabbitmq"]["user"], None, "administrator")
        self.refused("exists, but not for the virtual host", keys | consumes("orders"))

    def resize(self, keys, database, partitions):
        consumer = self.start("relmq-consumer", config=keys)
        self.until(lambda: database.sql("SELECT partitions FROM relmq_layout"), str(partitions))
        self.stop(consumer)

    def test_partitions_are_retired_before_their_permissions_go(self):
        keys, database = self.service("shop", consumes("orders", partitions=2))
        self.make_account(keys["rabbitmq"]["user"], None)
        self.hand_over(keys, run_with=["--adopt"])
        self.set_up(keys)
        self.resize(keys, database, 2)

        keys |= consumes("orders")
        self.refused("queue orders still has partitions", keys, run_with=["--narrow"])
        self.resize(keys, database, 1)
        self.call("relmq", "queue", "retire", "orders", "--partitions", "--yes", config=keys)
        self.hand_over(keys, run_with=["--narrow"])
        self.call("relmq", "setup", config=keys)

    def test_a_queue_of_dlx_queues_can_be_consumed(self):
        keys, _ = self.service("shop", {"dlx": {"queues": [{"queue": "orders"}]}})
        self.hand_over(keys, "--each-program")
        self.set_up(self.as_program(keys, "admin"))
        self.until_logged(self.start("relmq-consumer", config=self.as_program(keys, "consumer") | consumes("orders")),
                          "consuming")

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
        self.make_vhost()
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

    def provision(self, *arguments, keys=None, status=0):
        if keys is not None:
            (self.folder / "service.json").write_text(json.dumps(keys))
            arguments += "--config", "service.json"
        env = {"RABBITMQCTL": " ".join(stack_command("ctl")), "PATH": f"{self.programs}:{ENV['PATH']}"}
        return self.call(SOURCE / "rabbit-policies/provision.sh", "--passwords", "passwords", *arguments, env=env,
                         status=status, timeout=10 * SOON_S)

    def test_provision_leaves_the_first_service_alone(self):
        first, _ = self.service("first", consumes("orders", "a.b"))
        second, _ = self.service("second", consumes("invoices"))

        # As 0.7.0 made them, and before any queue exists.
        manage("PUT", f"vhosts/{self.vhost}")
        work, home = r"^(orders|a\.b)", r"|^(orders|a\.b)\.relmq-home"
        manage("PUT", f"users/{self.vhost}-consumer", {"password": PASSWORD, "tags": ""})
        manage("PUT", f"permissions/{self.vhost}/{self.vhost}-consumer",
               {"configure": work + r"(\.retry\.[0-9]+[a-z]+|\.parked)?$" + home, "write": r"^amq\.default$" + home,
                "read": work + "$" + home})

        before = self.state()
        self.assertIn("would lose its permissions on a.b, orders:",
                      self.provision("--vhost", self.vhost, "invoices", status=2))
        self.assertEqual(self.state(), before)
        self.assertFalse((self.folder / "passwords").exists())

        said = self.provision(keys=second)
        self.assertIn(f"rights of {self.name}_second-consumer: set", said)
        self.assertNotIn(f"{self.vhost}-consumer", said)
        self.assertIn("would lose", self.provision(keys=second | consumes("other"), status=2))
        self.assertIn("-dlx: would run", self.provision("--narrow", "--dry-run", keys=second | consumes("other")))
        self.assertIn("serves another virtual host",
                      self.provision("--vhost", self.name + "-staging", keys=second, status=2))

        self.assertIn(f"rights of {self.vhost}-consumer: set", self.provision(keys=first))

    def test_provision_takes_and_opens_nothing_of_another_service(self):
        self.make_vhost()
        self.make_account(f"{self.vhost}-consumer", r"^orders$|^orders\.parked$|^events$", "relmq-service-shop")
        other = "--vhost", self.vhost, "--prefix", self.name + "-other"
        keys, _ = self.service("other", consumes("invoices", bindings=[{"exchange": "orders"}]))
        before = self.state()

        self.assertIn("-consumer belongs to the service shop",
                      self.provision("--vhost", self.vhost, "orders", status=2))
        self.assertIn("queue orders belongs to the service shop", self.provision(*other, "orders", status=2))
        self.assertIn("could use the queue events", self.provision(*other, "events", status=2))
        self.assertIn("would also open the queue orders", self.provision(keys=keys, status=2))
        self.assertIn("would run", self.provision(*other, "--dry-run", "a", "b", "a"))
        self.assertIn("service.json names no queue", self.provision(keys={}, status=2))
        self.assertEqual(self.state(), before)
