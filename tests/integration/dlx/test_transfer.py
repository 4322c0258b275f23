"""`relmq queue retire --to` removes a message from its old place only after the new queue has confirmed it."""

import itertools
import struct

from tests.integration.interceptor import after, cut, error, intercept, method_frame, nack
from tests.rig import Case, manage, quick

QUORUM = {"durable": True, "arguments": {"x-queue-type": "quorum"}}


class Transfer(Case):
    def prepare(self):
        self.call("relmq", "migrate")
        for queue in "orders", "orders.parked", "sales", "sales.parked":
            manage("PUT", f"queues/{self.name}/{queue}", QUORUM)
        self.broker, self.statements = intercept(self, "rabbitmq"), intercept(self, "mysql")

    def retire(self, status=0):
        """The database does not know sales, so the command needs --force."""
        said = self.call("relmq", "queue", "retire", "orders", "--to", "sales", "--yes", "--force", status=status)
        self.assertTrue(self.broker.used_up() and self.statements.used_up(), said)
        return said

    def get(self, queue, mode="ack_requeue_false"):
        answer = manage("POST", f"queues/{self.name}/{queue}/get", {"count": 99, "ackmode": mode, "encoding": "auto"})
        return [message["payload"] for message in answer]

    def publish(self, body, **properties):
        manage("POST", f"exchanges/{self.name}/amq.default/publish",
               {"routing_key": "orders", "properties": properties, "payload": body, "payload_encoding": "string"})

    def still_queued(self, *bodies):
        self.until(lambda: self.get("orders", "reject_requeue_true"), list(bodies))

    def defer(self, body):
        self.sql("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload)"
                 " VALUES ('orders', 'k', %s, X'0000', X'00000000', %s)", body, body)

    def deferred(self):
        return self.sql("SELECT payload FROM message_deferred ORDER BY position").split()

    @quick
    def test_a_message_stays_in_its_queue(self):
        self.publish("a", message_id="a")
        for proxy, pattern, action in ((self.broker, "basic.publish", nack), (self.broker, "basic.publish", cut),
                                       (self.broker, "confirm.select", cut), (self.broker, "basic.consume", cut),
                                       (self.statements, "^SELECT IF.payload_hash <> ", error())):
            proxy.at(pattern, action)
            self.retire(status=1)
            self.still_queued("a")
        self.publish("without an id")
        self.retire()
        self.assertEqual(self.get("sales"), ["a", "without an id"])  # each once

    def test_a_message_stays_if_the_connection_ends_before_its_delivery(self):
        def accept_and_cut(link):
            link.answer(method_frame(1, struct.pack(">HHB", 60, 21, 1) + b"c"))
            cut(link)

        self.publish("a")
        self.broker.at("basic.consume", accept_and_cut)
        self.retire(status=1)
        self.still_queued("a")
        self.assertEqual(self.get("sales"), [])  # no copy

    def test_a_message_is_not_lost_whichever_connection_or_count_fails(self):
        self.publish("a")
        for n in itertools.count(1):
            self.broker.at("connection.open|queue.declare", cut, nth=n)
            self.call("relmq", "queue", "retire", "orders", "--to", "sales", "--yes", "--force", status=(0, 1))
            if arrived := self.get("sales"):
                break
            self.still_queued("a")
            self.assertLess(n, 60)
        self.assertEqual((arrived, n > 3), (["a"], True))

    def test_only_the_batch_that_was_confirmed_is_acked(self):
        bodies = [str(n) for n in range(51)]
        for body in bodies:
            self.publish(body)
        self.broker.at("basic.publish", cut, nth=51)
        self.retire(status=1)
        self.still_queued("50")
        self.assertEqual(self.get("sales"), bodies[:50])

    def test_a_message_that_has_left_since_the_count_is_not_waited_for(self):
        self.publish("a")
        self.broker.at("basic.consume", after(lambda: self.get("orders")))
        self.assertIn("moved 0 message(s)", self.retire())
        self.assertEqual(self.get("sales"), [])

    def test_a_row_stays_in_its_list(self):
        self.defer("a")
        for proxy, pattern, action, copies in (
                (self.broker, "basic.publish", nack, []), (self.broker, "basic.publish", cut, []),
                (self.statements, "^SELECT position, properties", error(), []),
                (self.statements, "^START TRANSACTION", error(), ["a"]),
                (self.statements, "AS heads", error(), ["a"]),
                (self.statements, "^DELETE .*message_deferred", error(), ["a"])):
            proxy.at(pattern, action)
            self.retire(status=1)
            self.assertEqual((self.deferred(), self.get("sales")), (["a"], copies), pattern)
        self.retire()
        self.assertEqual((self.deferred(), self.get("sales")), ([], ["a"]))

    @quick
    def test_a_row_that_has_got_the_position_of_a_moved_one_is_moved_too(self):
        self.defer("a")
        self.statements.at("^START TRANSACTION",
                           after(lambda: (self.sql("TRUNCATE message_deferred"), self.defer("b"))))
        self.retire()
        self.assertEqual((self.deferred(), self.get("sales")), ([], ["a", "b"]))

    def test_a_damaged_row_is_named_and_no_row_overtakes_it(self):
        self.defer("damaged")
        self.defer("b")
        self.sql("UPDATE message_deferred SET headers = 'no table' WHERE msg_id = 'damaged'")
        self.assertIn("at position 1 cannot be read", self.retire(status=1))
        self.assertEqual((self.deferred(), self.get("sales")), (["damaged", "b"], []))
