"""The filters of `relmq parked` select what they say, in the table and the queue, and count what they cannot judge."""

import json
import time

from tests.rig import manage

from .parking import CONFIG, Parking
from .rows import Rows


class Filters(Rows, Parking):
    with_relay = False

    def setUp(self):
        super().setUp()
        self.sql("DELETE FROM message_parked; DELETE FROM message_action")
        manage("DELETE", f"queues/{self.name}/orders.parked/contents")

    def publish(self, msg_id, headers, queue="orders.parked", **properties):
        manage("POST", f"exchanges/{self.name}/amq.default/publish", {
            "routing_key": queue, "properties": {"message_id": msg_id, "headers": headers} | properties,
            "payload": "{}", "payload_encoding": "string"})

    def listed(self, *words, config=CONFIG):
        """The objects of the output, and the warnings."""
        result = self.capture("relmq", "parked", "list", "--json", *words, config=config)
        return [json.loads(line) for line in result.stdout.splitlines()], result.stderr

    def ids(self, *words):
        return [each["id"] for each in self.listed(*words)[0]]

    def test_a_key_is_compared_and_counted_byte_by_byte(self):
        keys = ["44", "144", "44 ", "a", "A", "a\0b", "\0", "", "%", "x" * 300 + "1", "x" * 300 + "2"]
        for n, key in enumerate(keys):
            self.publish(f"q{n}", {"x-relmq-key": key})
        self.put("row", key="44")

        self.assertEqual([self.ids("--key", key) for key in ("44", "a", "", "%", keys[-1])],
                         [["row", "q0"], ["q3"], ["q7"], ["q8"], ["q10"]])
        self.assertEqual([group["count"] for group in self.listed("--by", "key")[0]], [2] + [1] * 10)

    def test_a_group_of_reasons_can_be_selected_and_is_recorded(self):
        for n in range(20):
            self.put(f"c{n}", reason=f"order {4700 + n} has no customer")
        for n in range(10):
            self.publish(f"p{n}", {"x-relmq-reason": f"order {4700 + n} has no price"})
        self.put("other", reason="order 7 has no customer number")

        self.assertRegex(self.dlx("list", "--by", "reason"), r" 20 .* order \* has no customer\n"
                         r" +10 .* order \* has no price\n +1 .* order 7 has no customer number\n31 parked")
        first = self.listed("--by", "reason")[0][0]
        self.assertEqual((first["reason"], first["pattern"]), ("order 4700 has no customer", "order * has no customer"))

        self.dlx("replay", "--group", first["group"], "--type", "", "--yes")
        self.assertEqual(self.waiting(), ["other"])
        self.assertEqual(self.sql("SELECT what FROM message_action WHERE action_id IS NULL"),
                         f"relmq parked replay --group {first['group']} --type '' --yes # order * has no customer")

    def test_a_group_selects_no_other_group(self):
        reasons = ["HTTP 422", "HTTP 422: closed", "unknown field address1", "unknown field address10", "a\nb", ""]
        for n, reason in enumerate(reasons):
            self.publish(f"m{n}", {"x-relmq-reason": reason})
        groups = {each["reason"]: each["group"] for each in self.listed("--by", "reason")[0]}

        self.assertEqual([self.ids("--group", groups[reason]) for reason in reasons], [[f"m{n}"] for n in range(6)])
        self.assertEqual(self.ids("--reason", "HTTP 422"), ["m0", "m1"])
        for wrong in "", "0" * 16, "HTTP 422", groups["a\nb"][:8]:
            self.assertIn("column GROUP", self.dlx("drop", "--group", wrong, "--yes", "6", status=2))

        self.dlx("drop", "--group", groups["HTTP 422"], "--yes", "1")
        self.assertRegex(self.sql("SELECT what FROM message_action WHERE action_id IS NULL"), "--yes 1 # HTTP 422$")

    def test_rows_of_a_queue_that_is_not_configured_are_counted(self):
        self.put("a", "b", queue="gone")
        self.sql("UPDATE message_parked SET business_key = 'k' WHERE msg_id = 'a'")
        self.assertIn("2 row(s) of message_parked are left out, because their queue is not", self.listed()[1])
        self.assertIn("1 row(s)", self.listed("--key", "k")[1])
        self.assertIn("1 row(s)", self.dlx("show", "b", status=1))
        self.assertEqual([self.listed(*words)[1] for words in (("--key", "other"), ("--queue", "orders"))], ["", ""])

    def test_a_time_far_ahead_is_not_known(self):
        self.publish("in-ms", {}, timestamp=(int(time.time()) - 7200) * 1000)
        self.publish("ahead", {}, timestamp=int(time.time()) + 300)
        found, warnings = self.listed("--newer", "1h")
        self.assertEqual([each["id"] for each in found], ["ahead"])
        self.assertIn("1 message(s) are left out, because they have no timestamp", warnings)

    def test_a_filter_that_would_select_something_else_is_refused(self):
        self.put("row")
        self.assertIn("would select every message", self.dlx("drop", "--reason", "", "--yes", "1", status=2))
        for option, *values in ("--key", "a", "k"), ("--reason", "a", "time"), ("--older", "1h", "1s"):
            self.assertIn(f"{option} takes one value", self.dlx("replay", *(f"{option}={v}" for v in values), status=2))
        self.assertEqual(self.ids("--key", "k", "--key", "k"), ["row"])

    def test_messages_that_a_filter_cannot_judge_are_counted(self):
        self.publish("old", {"x-relmq-key": "k", "x-relmq-reason": "timeout"}, timestamp=int(time.time()) - 7200)
        self.publish("bare", {"x-relmq-key": "k"})
        self.publish("other", {"x-relmq-key": "other", "x-relmq-reason": "no stock"})
        self.put("row")

        found, warnings = self.listed("--older", "1h", "--key", "k")
        self.assertEqual([each["id"] for each in found], ["old"])
        self.assertIn("2 message(s) are left out, because they have no timestamp", warnings)
        for command in "list", "show", "export", "replay", "drop":
            self.assertIn("1 message(s) are left out, because they have no reason",
                          self.dlx(command, "--reason", "timeout", status=(0, 1)), command)
        self.assertEqual(self.listed("--key", "k")[1], "")

    def test_a_message_that_the_broker_has_parked_lacks_the_key_of_key_from(self):
        manage("PUT", f"queues/{self.name}/expiring", {"durable": True, "arguments": {
            "x-message-ttl": 0, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders.parked"}})
        self.publish("expired", {}, queue="expiring")
        self.until(self.ids, ["expired"])

        entry = {"queue": "orders", "key_from": "payload.customer", "handler": {"kind": "sql", "statements": ["DO 1"]}}
        self.assertIn("1 message(s) are left out, because the broker has parked them without the key",
                      self.listed("--key", "anna", config=CONFIG | {"consumer": {"queues": [entry]}})[1])
        self.assertEqual(self.listed("--key", "anna"), ([], ""))
