"""Status names a message that arrives behind a later one of its key, by the relay's numbers, and no other message.

The relay sends to the queue `next`. A test takes the messages from there, and puts them into `work` in any order."""

import copy
from typing import Any

from tests.rig import manage, quick

from .calls import Calls, done

SEQUENCE = "x-relmq-sequence"
Message = dict[str, Any]


def with_header(message: Message, name: str, value: object) -> Message:
    changed = copy.deepcopy(message)
    changed["properties"]["headers"][name] = value
    return changed


class Disorder(Calls):
    def prepare(self) -> None:
        self.configure(publisher={"keyed_priority": "keep"})  # for the message that overtakes by its priority
        super().prepare()

    def setUp(self) -> None:
        super().setUp()
        self.sql("DELETE FROM relmq_consumer_sum")
        self.service.follow(done)

    def declare(self) -> None:
        """Without a single active consumer, `next` lets the management API take messages."""
        self.dlx = {"queues": [{"queue": "work", "tiers": ["100ms"]}]}
        manage("PUT", f"queues/{self.name}/next", {"durable": True})
        super().declare()

    def take(self, queue: str) -> Message:
        get = {"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"}
        return self.until(lambda: manage("POST", f"queues/{self.name}/{queue}/get", get))[0]

    def sent(self, *msg_ids: str, **how: Any) -> list[Message]:
        self.put(msg_ids, queue="next", **how)
        return [self.take("next") for _ in msg_ids]

    def disorder_of(self, *messages: Message, **keys: object) -> str:
        """A new consumer gets the messages, and then one that shows their end. Returns the problem's sentence."""
        self.use(1, **keys)
        self.until_logged(self.launch(), "consuming")
        self.until(lambda: self.column("SELECT partitions FROM relmq_layout"), [keys.get("partitions", 1)])
        for message in messages:
            manage("POST", f"exchanges/{self.name}/amq.default/publish", {
                "routing_key": "work", "properties": message["properties"], "payload": "xx",
                "payload_encoding": "string"})
        self.put([end := f"a.end-{self.process.pid}"])
        self.until(lambda: end in self.marked())
        self.stop(self.process)
        return self.disorder()

    @quick
    def test_a_first_delivery_is_named_although_no_count_has_risen(self) -> None:
        first, second, third = self.sent("a.0", "a.1", "a.2")
        self.assertIn("the broker delivered a.1 after a later message", self.disorder_of(first, third, second))

    def test_keys_have_no_order_among_each_other(self) -> None:
        self.assertEqual(self.disorder_of(*self.sent("a.0", "b.0")[::-1]), "")

    def test_the_copy_of_a_finished_message_is_not_named(self) -> None:
        first, second = self.sent("a.0", "a.1")
        self.assertEqual(self.disorder_of(first, second, first), "")
        self.assertEqual(self.disorder_of(second, first), "")

    def test_the_copy_of_a_message_that_failed_in_its_place_is_not_named(self) -> None:
        first, second = self.sent("a.0", "a.1")
        self.service.follow(lambda call: 422 if call.id == "a.0" else 200)
        self.assertEqual(self.disorder_of(first), "")
        self.assertNotIn(SEQUENCE, self.take("work.parked")["properties"]["headers"])
        self.service.follow(done)
        self.assertEqual(self.disorder_of(second, first), "")
        self.assertIn("a later message", self.take("work.parked")["properties"]["headers"]["x-relmq-reason"])

    def test_a_lost_connection_changes_no_order(self) -> None:
        self.service.follow(lambda _: None)
        self.put(messages := [f"a.{n}" for n in range(5)])
        self.use(1)
        self.launch()
        self.until(lambda: [report["wants"]["in_hand"] for report in self.reports()], [5])
        self.broker_gate.cut()
        self.service.follow(done)
        self.until(self.marked, messages)
        self.stop(self.process)
        self.assertEqual(self.disorder(), "")

    def test_priorities_and_delays_are_intended(self) -> None:
        late = self.sent("a.0") + self.sent("b.0", "c.0")
        early = self.sent("a.1", properties={"priority": 9}) + self.sent("b.1", "c.1")
        late[1:] = with_header(late[1], "x-delay", -5), with_header(late[2], "x-death", [])
        del early[0]["properties"]["priority"]  # as a router does
        self.assertEqual(self.disorder_of(*early, *late), "")

    def test_a_new_message_with_copied_headers_has_no_number(self) -> None:
        first, second = self.sent("a.0", "a.1")
        derived = copy.deepcopy(first)
        derived["properties"]["message_id"] = "a.derived"
        self.assertEqual(self.disorder_of(first, second, derived), "")

    def test_the_relay_replaces_a_copied_number(self) -> None:
        old, = self.sent("a.0")
        copied = {SEQUENCE: old["properties"]["headers"][SEQUENCE]}
        self.assertIn("delivered a.1 after", self.disorder_of(*self.sent("a.1", "a.2", headers=copied)[::-1]))

    def test_the_numbers_of_two_channels_are_not_compared(self) -> None:
        """A missing exchange closes the relay's channel."""
        before = self.sent("a.0")
        self.sql("INSERT INTO message_outbox (exchange, routing_key, payload) VALUES ('missing', 'x', '')")
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE exchange = 'missing' AND retry_count > 0", 1)
        self.sql("DELETE FROM message_outbox")
        self.assertEqual(self.disorder_of(*self.sent("a.1"), *before), "")

    def test_a_partition_names_disorder_of_the_work_queue_but_no_copy(self) -> None:
        first, second, third, fourth = self.sent("a.0", "a.1", "a.2", "a.3")
        self.assertEqual(self.disorder_of(first, partitions=2), "")
        self.assertEqual(self.disorder_of(second, first, partitions=2), "")
        self.assertIn("delivered a.2 after", self.disorder_of(fourth, third, partitions=2))

    def test_a_handler_does_not_see_the_number(self) -> None:
        self.sql("CREATE TABLE seen (business_key TEXT, number TEXT)")
        insert = f"INSERT INTO seen VALUES (:header.x-relmq-key, :header.{SEQUENCE}?)"
        queue = {"queue": "work", "handler": {"kind": "sql", "statements": [insert]}}
        consumer = self.consumer({"consumer": {"queues": [queue]}, "dlx": self.dlx})
        self.put(["a.0"])
        self.until(lambda: self.rows("SELECT * FROM seen"), [("a", None)])
        self.stop(consumer)
