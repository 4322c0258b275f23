"""What `relmq setup` refuses, `relmq status` finds when it comes about later; and setup refuses a faulty file."""

import json

from tests.rig import ENV, manage

from .fresh import Fresh

HANDLER = {"kind": "sql", "statements": ["DO :payload.n"]}
VERIFIED = "policy-missing", "queue-differs", "exchange-differs", "broker-unfit"


class Configured(Fresh):
    def setUp(self):
        super().setUp()
        del self.config["dlx"]
        self.entry = {"queue": self.queue, "handler": dict(HANDLER),
                      "bindings": [{"exchange": self.queue, "routing_key": "order.*"}]}
        self.configure(consumer={"queues": [self.entry]})


class LaterChanges(Configured):
    def setUp(self):
        super().setUp()
        self.setup()
        self.until(self.found, {})

    def found(self):
        said = json.loads(self.relmq("status", "--json", *VERIFIED, status=(0, 1)))
        return {problem["name"]: problem["sentence"] for problem in said["problems"]}

    def both_find(self, problem, words, setup_words=None, status=1):
        self.until(lambda: words in self.found().get(problem, ""))
        self.refused(setup_words or words, status=status)

    def without_api(self):
        del self.config["rabbitmq"]["management_url"]

    def declare_anew(self, name, **changes):
        arguments = self.listed("queues")[name]["arguments"] | changes
        manage("DELETE", f"queues/{self.vhost}/{name}")
        self.put("queues", name, {"durable": True, "arguments": {k: v for k, v in arguments.items() if v is not None}})

    def exchange_anew(self, kind):
        manage("DELETE", f"exchanges/{self.vhost}/{self.queue}")
        self.put("exchanges", self.queue, {"type": kind, "durable": True})
        manage("POST", f"bindings/{self.vhost}/e/{self.queue}/q/{self.queue}", {"routing_key": "order.*"})

    def test_a_work_queue_without_its_single_active_consumer(self):
        self.declare_anew(self.queue, **{"x-single-active-consumer": None})
        self.both_find("queue-differs", "x-single-active-consumer")

    def test_a_work_queue_with_a_single_active_consumer_too_many(self):
        self.entry["consumers"] = "all"
        self.both_find("queue-differs", "x-single-active-consumer")

    def test_a_parking_queue_whose_messages_expire(self):
        self.declare_anew(f"{self.queue}.parked", **{"x-message-ttl": 3600000})
        self.both_find("queue-differs", "x-message-ttl")
        self.without_api()
        self.both_find("queue-differs", "x-message-ttl")

    def test_arguments_that_relmq_does_not_give(self):
        for name, value in {"x-queue-leader-locator": "balanced", "x-quorum-initial-group-size": 1,
                            "x-max-in-memory-length": 5, "x-max-in-memory-bytes": 5}.items():
            with self.subTest(name):
                self.declare_anew(f"{self.queue}.parked", **{name: value})
                self.both_find("queue-differs", name, "inequivalent arg")
                self.declare_anew(f"{self.queue}.parked", **{name: None})

    def test_a_policy_with_another_priority(self):
        name = f"relmq.work.{self.queue}"
        self.put("policies", name, self.listed("policies")[name] | {"priority": 0})
        self.both_find("queue-differs", "another pattern or priority", "priority 0 -> 100")

    def test_a_queue_that_is_named_like_a_partition(self):
        self.entry["partitions"] = 2
        self.setup()
        self.declare(f"{self.queue}.p7")
        self.both_find("queue-differs", "is no partition")

    def test_a_classic_parking_queue(self):
        self.declare_anew(f"{self.queue}.parked", **{"x-queue-type": "classic", "x-delivery-limit": None})
        self.both_find("policy-missing", "classic queue", "x-queue-type")
        self.without_api()
        self.both_find("queue-differs", "x-queue-type")

    def test_a_policy_of_the_same_priority(self):
        self.policy(100, {"max-length": 9})
        self.until(lambda: "may at any time hide" in str(self.found()))
        self.refused("may at any time hide")

    def test_a_consumer_timeout_below_the_handlers(self):
        self.entry |= {"handler": {"kind": "exec", "command": ["true"]}, "handler_timeout": "10m", "on_retry": "pass"}
        self.setup()
        if manage("GET", "overview")["rabbitmq_version"] < "3.12":  # a policy has no such key there
            self.assertEqual(self.found(), {})
            return
        name = f"relmq.work.{self.queue}"
        policy = self.listed("policies")[name]
        self.put("policies", name, policy | {"definition": policy["definition"] | {"consumer-timeout": 300000}})
        self.until(lambda: "consumer-timeout must be above" in self.found().get("queue-differs", ""))
        self.setup()
        self.assertEqual(self.found(), {})

    def test_a_direct_exchange_for_a_pattern(self):
        self.exchange_anew("direct")
        self.both_find("exchange-differs", "a direct exchange knows no patterns")
        self.without_api()
        self.both_find("exchange-differs", "a direct exchange knows no patterns")

    def test_an_exchange_that_ignores_the_key(self):
        self.exchange_anew("fanout")
        self.both_find("exchange-differs", "a fanout exchange ignores routing_key", status=0)

    def test_an_account_that_may_not_configure_finds_nothing_wrong(self):
        watcher = f"{self.user}-watcher"
        manage("PUT", f"users/{watcher}", {"password": ENV["RELMQ_AMQP_PASSWORD"], "tags": ""})
        self.addCleanup(manage, "DELETE", f"users/{watcher}")
        manage("PUT", f"permissions/{self.vhost}/{watcher}", {"configure": "^$", "write": "^$", "read": ".*"})
        self.without_api()
        self.config["rabbitmq"]["user"] = watcher
        self.assertEqual(self.found(), {})


class FaultyFiles(Configured):
    def refusal_of_both(self, others=(["--dry-run"], ["--print", "sql"])):
        self.relmq("--check-config", status=2)
        refusal = self.stderr
        for words in [], *others:
            self.assertEqual(self.setup(*words, status=2), "")
            self.assertEqual(self.stderr, refusal)
        self.assertEqual((self.sql("SHOW TABLES"), self.listed("queues")), ("", {}))

    def test_text_that_cannot_be_parsed(self):
        good = dict(self.entry)
        for fault in ({"key_from": "nonsense"}, {"id_from": "payload..a"}, {"once_per": "x"},
                      {"handler": {"kind": "sql", "statements": ["DO :nonsense"]}}):
            with self.subTest(fault=fault):
                self.entry.clear()
                self.entry |= good | fault
                self.refusal_of_both()

    def test_a_public_page_without_a_password(self):
        self.configure(serve={"host": "0.0.0.0"})
        self.refusal_of_both([["--dry-run"]])  # a print needs no password

    def test_a_faulty_check(self):
        self.configure(checks=[{"name": "c", "expected": {"sql": "SELECT 1"}, "found": {"sql": "DELETE FROM t"}}])
        self.refusal_of_both()

    def test_this_machine_need_not_have_the_handlers_files(self):
        self.entry["handler"] = {"kind": "plugin", "path": "/nowhere/plugin.so"}
        self.setup()
        self.assertEqual(self.stderr, "")
