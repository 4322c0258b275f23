"""relmq setup against apply.sh and verify.sh, which have the same rules in another language, and RabbitMQ's import."""

import itertools
import json
import re

from tests.rig import ALL_RIGHTS, ENV, SOON_S, SOURCE, manage, stack, stack_command

from .fresh import Fresh

EXEC = {"kind": "exec", "command": ["true"]}


class Scripts(Fresh):
    def configure_all_kinds(self):
        names = [self.queue + tail for tail in ("", '.(a+%20"订单\\ /?@QUEUE', "-held")]
        self.config["dlx"]["queues"] = [{"queue": name} for name in names]
        self.config["consumer"] = {"queues": [
            {"queue": names[0], "handler": EXEC, "handler_timeout": "20s", "concurrency": 150, "consumers": "all"},
            {"queue": names[1], "handler": EXEC, "partitions": 2, "on_retry": "pass"},
            {"queue": names[2], "handler": {"kind": "sql", "statements": ["DO 1"]}}]}

    def test_the_scripts_find_nothing_to_do(self):
        self.configure_all_kinds()
        self.setup()
        self.assertNotIn("would run", self.script("apply.sh", "--dry-run"))
        self.script("verify.sh")

    def test_setup_finds_nothing_to_do(self):
        self.configure_all_kinds()
        self.script("apply.sh", "--max-length", "500")
        self.capture("relmq-test-declare")
        self.assertNotRegex(self.setup(), "policy|created")
        printed = json.loads(self.setup("--print", "definitions"))["policies"]
        self.assertEqual({policy["name"]: policy for policy in printed}, self.listed("policies"))

    def test_both_blame_the_same_queues(self):
        quorum = {"queue_type": "quorum", "single_active_consumer": True}
        cases = [  # the arguments of a foreign work queue; another policy; the queues that are wrong
            (quorum, (99, {"expires": 3600000}), []),
            (quorum, (100, {"max-length": 5}), ["", ".parked"]),
            (quorum, (101, {"max-length": 5}, "policies", r"^(?=@)\w+\.parked"), [".parked"]),
            (quorum, (0, {"max-length": 5}, "operator-policies"), []),
            (quorum, (0, {"delivery-limit": 2}, "operator-policies", "^@$"), []),
            (quorum, (0, {"expires": 3600000}, "operator-policies"), [".parked"]),
            (quorum, (0, {"message-ttl": 500}, "operator-policies", "^@.parked"), [".parked"]),
            (quorum, (101, {"max-length": 5}, "policies", "^@$"), [""]),  # --force has set relmq's policy
            ({"queue_type": "quorum"}, None, []),
            (quorum | {"dead_letter_exchange": "", "dead_letter_routing_key": "elsewhere"}, None, []),
            (quorum | {"delivery_limit": 5}, None, []),
            (quorum | {"delivery_limit": 500, "overflow": "drop-head"}, None, []),
            (quorum | {"message_ttl": 3600000}, None, [])]
        self.config["publisher"] = {"ordering": "pipelined"}
        self.config["dlx"]["queues"], expected, first = [], set(), self.queue
        for number, (arguments, policy, wrong) in enumerate(cases):
            self.queue = f"{first}{number:x}"
            self.config["dlx"]["queues"].append({"queue": self.queue, "work_queue": "foreign"})
            self.declare(self.queue, **arguments)
            if policy:
                self.policy(*policy[:3], *[pattern.replace("@", self.queue) for pattern in policy[3:]])
            expected |= {self.queue + tail for tail in wrong}
        self.refused(arguments=["--force"])
        faults = [line for line in self.stderr.splitlines() if not re.search("hides your policy|warning", line)]
        self.assertEqual({line.split()[3][:-1] for line in faults}, expected)
        self.assertEqual({line.split(":")[0] for line in self.script("verify.sh", status=1).splitlines()}, expected)

    def test_partitions_for_one_who_has_the_policies_of_a_release(self):
        entry = {"queue": self.queue, "handler": EXEC}
        self.config["consumer"] = {"queues": [entry]}
        self.script("apply.sh", "--max-length", "500")
        entry["partitions"] = 2
        self.assertIn(f"{self.queue}.p1: queue: missing", self.script("verify.sh", status=1))
        self.capture("relmq-test-declare")
        self.assertCountEqual([line.split(",")[0] for line in self.script("verify.sh", status=1).splitlines()],
                              [f"{self.queue}.p{n}: policy: none applies" for n in range(2)])
        entry["partitions"] = 1  # they stay in use
        self.script("apply.sh")
        self.assertIn("with 2 partitions and its parking queue", self.script("verify.sh"))
        self.assertEqual(self.listed("policies")[f"relmq.work.{self.queue}"]["definition"]["max-length"], 500)
        entry["consumers"] = "all"
        self.assertIn("migrate-to-quorum.sh --consumers all", self.script("verify.sh", status=1))
        refusal = self.capture(SOURCE / "rabbit-policies/migrate-to-quorum.sh", "--vhost", self.vhost, "--stopped",
                               "--consumers", "all", self.queue, status=2, timeout=10 * SOON_S,
                               env={"RABBITMQCTL": " ".join(stack_command("ctl"))}).stderr
        self.assertIn("has partitions", refusal)
        self.declare(f"{self.queue}.p9", queue_type="quorum")
        self.assertIn(f"{self.queue}.p9: queue: is no partition", self.script("verify.sh", status=1))
        self.assertEqual(self.script("apply.sh", status=2), "")

    def test_provisioned_accounts_work_with_partitions(self):
        self.relmq("migrate")
        self.sql("CREATE TABLE seen (n INT NOT NULL)")
        self.config["consumer"] = {"queues": [{"queue": self.queue, "handler": {
            "kind": "sql", "statements": ["INSERT INTO seen VALUES (:payload.n)"]}}]}
        provision = ["provision.sh", "--prefix", self.queue, "--passwords", self.folder]
        self.script(*provision)
        for program in "publisher", "consumer", "dlx":
            self.addCleanup(manage, "DELETE", f"users/{self.queue}-{program}")
        self.assertNotIn("p[0-9]", str(manage("GET", f"users/{self.queue}-consumer/permissions")))
        self.capture("relmq-test-declare")
        self.config["consumer"]["queues"][0]["partitions"] = 2
        self.assertIn(f"rights of {self.queue}-consumer: set", self.script(*provision))
        self.config["rabbitmq"] |= {"user": f"{self.queue}-consumer",
                                    "password_file": str(self.folder / f"{self.queue}-consumer")}
        del self.env["RELMQ_RABBITMQ_PASSWORD"]
        self.start("relmq-consumer", config={})
        self.until(lambda: self.sql("SELECT partitions FROM relmq_layout"), "2")
        manage("POST", f"exchanges/{self.vhost}/amq.default/publish", {"routing_key": self.queue, "payload": '{"n": 7}',
               "payload_encoding": "string", "properties": {"message_id": "m"}})
        self.until(lambda: self.sql("SELECT n FROM seen"), "7")
        self.config["consumer"]["queues"][0]["partitions"] = 1  # they stay in use
        self.assertIn(f"rights of {self.queue}-consumer: unchanged", self.script(*provision))

    def test_it_needs_no_statistics(self):
        switch = "application:set_env(rabbitmq_management_agent, disable_metrics_collector, {})."
        self.addCleanup(stack, "ctl", "eval", switch.format("false"))
        stack("ctl", "eval", switch.format("true"))
        self.assertIn("verified", self.setup())
        self.policy(101, {"max-length": 5}, pattern=f"^(?={self.queue}$)")
        self.refused("(priority 101) hides")

    def test_the_policies_of_other_versions_and_of_clusters(self):
        self.config |= {"rabbitmq": {"port": 1}}
        for version, nodes in itertools.product(["3.10.8", "3.12.14", "3.13.7", "4.0.5", "4.3.6"], [1, 3]):
            self.configure_all_kinds()
            if nodes == 3:
                self.config["consumer"]["prefetch"] = 200
            answers = {"version": version, "policies": "[]", "queues": "[]", "timeout": "1800000",
                       "cluster": json.dumps({"disk_nodes": [f"rabbit@n{n}" for n in range(nodes)]})}
            for name, text in answers.items():
                (self.folder / name).write_text(text)
            self.script("apply.sh", ctl=[str(SOURCE / "tests/support/fakes/fakectl.sh"), str(self.folder)])
            printed = json.loads(self.setup("--print", "definitions", "--rabbitmq", version, "--nodes", str(nodes)))
            self.assertEqual(printed["policies"], json.loads((self.folder / "policies").read_text()), (version, nodes))

    def test_imported_definitions_carry_messages(self):
        self.vhost = self.config["rabbitmq"]["vhost"] = self.queue
        self.config["rabbitmq"]["user"] = ENV["RELMQ_AMQP_USER"]
        self.config["consumer"] = {"queues": [{"queue": self.queue, "max_attempts": 2, "handler": {
            "kind": "sql", "statements": ["INSERT INTO seen VALUES (:payload.n)"]}}]}
        version = manage("GET", "overview")["rabbitmq_version"]
        definitions = self.setup("--print", "definitions", "--rabbitmq", version, "--nodes", "1")
        if version.startswith("4.0."):  # its import_definitions may hang
            manage("POST", "definitions", json.loads(definitions))
        else:
            stack("ctl", "import_definitions", input=definitions)
        self.addCleanup(manage, "DELETE", f"vhosts/{self.vhost}")
        self.until(lambda: {"name": self.queue} in manage("GET", "queues?columns=name&disable_stats=true"))
        manage("PUT", f"permissions/{self.vhost}/{ENV['RELMQ_AMQP_USER']}", ALL_RIGHTS)
        self.until(lambda: [queue.get("state") in ("live", "running") for queue in self.listed("queues").values()],
                   [True] * 2)
        self.script("verify.sh")
        self.assertNotRegex(self.setup(), "policy|created")
        self.sql("CREATE TABLE seen (n INT NOT NULL); CREATE TRIGGER busy BEFORE INSERT ON seen FOR EACH ROW"
                 " SET NEW.n = IF(NEW.n = 2, NULL, NEW.n); INSERT INTO message_outbox (routing_key, payload) VALUES"
                 f""" ('{self.queue}', '{{"n": 1}}'), ('{self.queue}', '{{"n": 2}}')""")
        for program in "relmq-publisher", "relmq-consumer":
            self.start(program)
        self.until(lambda: self.sql("SELECT n FROM seen"), "1")
        self.until(lambda: "\n1 parked" in self.capture("relmq", "parked", "list").stdout)
