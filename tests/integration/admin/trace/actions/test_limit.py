"""No number of looks deletes a message from a parking queue that has the default delivery limit of RabbitMQ 4.

An older broker gets that limit as an argument, and the programs take it for RabbitMQ 4."""

import json
from unittest import mock

from tests.integration.dlx.parking import CONFIG
from tests.rig import ALL_RIGHTS, ENV, KILLED, manage

from .actions import Actions

AS_4 = "dlx.limited_since=0"
LOOKS = 23


class Limit(Actions):
    def setUp(self):
        super().setUp()
        self.is_4 = int(manage("GET", "overview")["rabbitmq_version"].split(".")[0]) >= 4
        self.declare({} if self.is_4 else {"x-delivery-limit": 20})

    def declare(self, arguments):
        path = f"queues/{self.name}/orders.parked"
        manage("DELETE", path)
        manage("PUT", path, {"durable": True, "arguments": {"x-queue-type": "quorum"} | arguments})

    def with_api(self):
        return mock.patch.dict(self.env, RELMQ_RABBITMQ_MANAGEMENT_URL=f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}")

    def wear(self, times):
        """As an earlier version did, which only gave the messages back."""
        self.assertEqual(self.looks(times, fail="dlx.limited_since=999999")[-1]["note"], "")

    def looks(self, times, fail=AS_4):
        return self.answers(self.begin(*[{"do": "browse"}] * times, fail=fail))

    def listed(self, *words):
        lines = self.dlx("list", "--json", *words, fail=AS_4).splitlines()
        messages = [json.loads(line) for line in lines if line.startswith('{"id"')]
        return [(m["id"], m["reason"]) for m in messages], "".join(line for line in lines if "orders.parked" in line)

    def test_commands_renew_the_queue_and_say_so(self):
        self.in_queue(*(f"m{n}" for n in range(70)))  # more than the first block
        death = {"x-death": [{"reason": "maxlen", "queue": "orders", "count": 1}]}
        manage("POST", f"exchanges/{self.name}/amq.default/publish", {
            "routing_key": "orders.parked", "properties": {"message_id": "dead", "headers": death}, "payload": "",
            "payload_encoding": "string"})
        before, _ = self.listed()
        self.assertEqual((len(before), before[-1]), (71, ("dead", "maxlen: its queue was full")))  # none is lost
        warnings = [self.listed("--limit", "1")[1] for _ in range(LOOKS)]
        self.assertEqual(self.listed(), (before, ""))
        self.assertEqual(sum("71 message(s) were parked again" in warning for warning in warnings), 2, warnings)

    def test_a_message_at_the_limit_is_not_given_back(self):
        self.in_queue("a", "b")
        self.wear(20)
        self.assertEqual([msg_id for msg_id, _ in self.listed()[0]], ["a", "b"])
        self.assertEqual(len(self.take("orders.parked")), 2)

    def test_a_killed_renewal_loses_nothing(self):
        self.in_queue("a", "b", "c")
        self.wear(10)
        self.dlx("list", fail=f"{AS_4},dlx.replayed=kill@2", status=KILLED)  # between a confirm and its ack
        self.until(lambda: {msg_id for msg_id, _ in self.listed()[0]}, {"a", "b", "c"})

    def test_a_command_that_could_not_renew_reads_nothing(self):
        self.in_queue("a")
        self.wear(10)
        path = f"permissions/{self.name}/{ENV['RELMQ_AMQP_USER']}"
        manage("PUT", path, {"configure": ".*", "write": "^$", "read": ".*"})
        self.addCleanup(manage, "PUT", path, ALL_RIGHTS)
        for _ in range(LOOKS):
            self.assertRegex(self.dlx("list", fail=AS_4, status=1), "21st reading.*403.*relmq setup")

        if self.is_4:  # an older broker has no such policy
            policy = {"pattern": "parked", "definition": {"delivery-limit": -1}}
            manage("PUT", f"policies/{self.name}/parked", policy)
            self.addCleanup(manage, "DELETE", f"policies/{self.name}/parked")
            with self.with_api():
                self.until(lambda: "timeout" in self.dlx("list", status=(0, 1)))

        manage("PUT", path, ALL_RIGHTS)
        self.assertEqual(self.listed()[0], [("a", "timeout")])

    def test_the_page_refuses_until_it_knows_that_there_is_no_limit(self):
        self.assertEqual(self.looks(1)[0]["note"], "")  # empty
        self.in_queue("a")
        self.in_table("row")
        with self.with_api():
            for look in self.looks(LOOKS):
                self.assertEqual(list(look["entries"]), ["row"])
                self.assertRegex(look["note"], "^orders: .*delivery limit.*relmq setup")
        self.assertEqual(self.listed(), ([("row", "timeout"), ("a", "timeout")], ""))
        if self.is_4:  # an older broker has no such policy
            policy = {"pattern": "parked", "definition": {"delivery-limit": -1}}
            manage("PUT", f"policies/{self.name}/parked", policy)
            self.addCleanup(manage, "DELETE", f"policies/{self.name}/parked")
            self.assertIn("management_url", self.looks(1)[0]["note"])
            with self.with_api():
                self.until(self.parked, ["row", "a"])
                self.assertEqual(list(self.looks(LOOKS)[-1]["entries"]), ["row", "a"])

    def test_a_queue_that_relmq_has_declared_needs_nothing(self):
        manage("DELETE", f"queues/{self.name}/orders.parked")
        manage("DELETE", f"queues/{self.name}/orders")
        self.call("relmq-test-declare", config=CONFIG)
        manage("DELETE", f"queues/{self.name}/orders")
        manage("PUT", f"queues/{self.name}/orders", {"durable": True})
        self.in_queue("a")
        self.assertEqual(list(self.looks(LOOKS, fail="")[-1]["entries"]), ["a"])
        self.assertNotIn("orders.parked", self.dlx("list"))
