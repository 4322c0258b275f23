"""`relmq erase` on rows that the tests write themselves: odd keys, locks, and the sentences of tickets."""

from tests.rig import quick

from .customers import Customers, secret


class Tables(Customers):
    servers = ("mysql",)
    has_broker = False

    def setUp(self):
        super().setUp()
        self.set_up()

    def rows_left(self):
        return self.column("SELECT msg_id FROM message_outbox ORDER BY id")

    @quick
    def test_a_key_is_compared_byte_by_byte(self):
        keys = ["anna", "Anna", "anna ", "änna", "--yes", "a'n\"n\\a", "ann%", "x" * 255]
        for n, key in enumerate(keys):
            self.write(str(n), customer=key, status=n % 2, headers=None, properties=None)
        self.write("keyless", customer="")
        for words in (("--key", ""), (), ("--key", "anna", "--key", "Anna"), ("anna",), ("--key", "x" * 256)):
            self.relmq("erase", "--yes", *words, status=2)
        self.assertIn("dry run", self.relmq("erase", "--key=--yes"))
        for n, key in enumerate(keys):
            self.relmq("erase", f"--key={key}", "--yes")
            self.assertEqual(self.rows_left(), [*map(str, range(n + 1, len(keys))), "keyless"])

    def customer_and_order(self):
        """42 is a customer in `orders`, and somebody's order in `held`."""
        for queue in "orders", "held":
            for status in 0, 1:
                self.write(f"{queue}.{status}", customer="42", queue=queue, status=status)
            self.sql("INSERT INTO message_failure (consumer, msg_id, queue, business_key, state, reason)"
                     " VALUES (%s, 'failed', %s, '42', 2, 'text');"
                     "INSERT INTO message_parked (queue, msg_id, business_key, properties, headers, payload, reason)"
                     " VALUES (%s, 'failed', '42', '{}', '{}', '', 'text');"
                     "INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload)"
                     " VALUES (%s, '42', 'waits', 'damaged', '', '')", *[queue] * 4)

    def queues_left(self):
        return [self.sql(f"SELECT GROUP_CONCAT(DISTINCT {column} ORDER BY 1) FROM {table}") for column, table in (
            ("routing_key", "message_outbox"), ("queue", "message_parked"), ("consumer", "message_deferred"),
            ("queue", "message_failure WHERE reason = 'text'"))]

    @quick
    def test_a_key_is_erased_only_in_the_named_queue(self):
        self.customer_and_order()
        self.relmq("erase", "--key", "42", "--queue", "orders", "--yes")
        self.assertEqual(self.queues_left(), ["held"] * 4)
        self.assertEqual(self.column("SELECT DISTINCT consumer FROM message_inbox"), ["orders"])

    def test_a_routing_key_is_not_taken_for_the_queue_of_that_name(self):
        self.sql("INSERT INTO relmq_binding (queue, exchange, routing_key) VALUES ('held', 'shop', 'orders')")
        self.write("order.1", customer="42", queue="orders")
        self.sql("UPDATE message_outbox SET exchange = 'shop'")

        self.relmq("erase", "--key", "42", "--queue", "orders", "--yes")
        self.assertEqual(self.rows_left(), ["order.1"])
        self.relmq("erase", "--key", "42", "--queue", "held", "--yes")
        self.assertEqual(self.rows_left(), [])

    def test_a_key_of_several_queues_needs_a_choice(self):
        self.customer_and_order()
        self.assertRegex(self.erase("42", status=1),
                         "--queue, or add --all-queues; it occurs in .*held.*nothing was changed")
        self.relmq("erase", "--key", "42", "--queue", "held", "--all-queues", status=2)
        self.assertEqual(self.queues_left(), ["held,orders"] * 4)

        self.relmq("erase", "--key", "42", "--all-queues", "--yes")
        self.assertEqual(self.rows_left(), [])

        self.write("anna.1")
        self.assertIn("erased 1 row(s)", self.erase())

    def test_no_other_row_is_locked_or_waited_for(self):
        """With and without a scan of the outbox, which lacks its optional indexes."""
        for queues in ({}, {"derived": {"key_from": "payload.who"}}):
            self.set_up(**queues)
            self.relmq("migrate", "--indexes", "needed")
            for n in range(250):
                self.write(f"{('anna', 'bert')[n % 2]}.{n}", status=1 if n < 40 else 0)
            with self.database.session() as writer:
                writer.sql("BEGIN; INSERT INTO message_outbox (routing_key, business_key, payload)"
                           " VALUES ('orders', 'anna', '')")
                for row in self.column("SELECT id FROM message_outbox WHERE business_key = 'bert'"):
                    writer.sql(f"SELECT id FROM message_outbox WHERE id = {row} FOR UPDATE")
                self.assertIn("erased 125 row(s) of message_outbox", self.erase())
            self.assertEqual(self.sql("SELECT business_key, COUNT(*) FROM message_outbox GROUP BY 1"), "bert 125")
            self.sql("DELETE FROM message_outbox")

    def test_a_message_in_an_open_transaction_is_left(self):
        for n in range(3):
            self.write(f"anna.{n}")
        with self.database.session() as handler:
            handler.sql("BEGIN; INSERT INTO message_inbox (consumer, msg_id) VALUES ('orders', 'anna.1')")
            self.assertIn("a consumer has messages of the key", self.erase(status=1))
            self.assertEqual(self.rows_left(), ["anna.1"])
            handler.sql("COMMIT")
        self.assertNotIn("cancelled", self.erase())
        self.assertEqual((self.rows_left(), self.column("SELECT lease_owner FROM message_inbox ORDER BY msg_id")),
                         ([], ["preempted", "", "preempted"]))

    def test_nothing_is_erased_without_a_record(self):
        self.write("anna.1")
        self.sql("CREATE TRIGGER refuse BEFORE INSERT ON message_action FOR EACH ROW SIGNAL SQLSTATE '45000'")
        self.assertIn("nothing was changed", self.erase(status=1))
        self.assertEqual((self.rows_left(), self.number("SELECT COUNT(*) FROM message_inbox")), (["anna.1"], 0))

    def test_tickets_lose_only_the_error_texts_of_the_key(self):
        text = secret("anna")
        self.sql("INSERT INTO message_failure (consumer, msg_id, queue, business_key, state, reason)"
                 " VALUES ('orders', '1', 'orders', 'anna', 3, %s), ('orders', 'a b', 'orders', 'anna', 3, 'x')", text)
        sentences = {
            f"key anna waits for message 1 ({text})": "key anna waits for message 1 (erased)",
            f"last 5s ago, a b: {text}": "last 5s ago, a b (erased)",
            f"1 has not come back for its retry ({text})": "1 (erased)",
            f"the handler has paused the queue ({text}); wait": "the handler has paused the queue (erased)",
            f"has failed or asked for a pause ({text}); wait": "has failed or asked for a pause (erased)",
            f"and none has succeeded ({text}); wait": "and none has succeeded (erased)",
            f"last for message 1 ({text}); correct the database": "last for message 1 (erased)",
            "for 5s the handler has paused the queue (other); wait": None,
            "1 in the table message_parked, such as 21 (other)": None}
        for n, sentence in enumerate(sentences):
            self.sql("INSERT INTO relmq_problem (id, name, subject, sentence, command, since, first_yes_at,"
                     " last_yes_at) VALUES (%s, %s, '', %s, '', NOW(), NOW(), NOW())", n, n, sentence)
        self.erase()
        self.assertEqual(self.column("SELECT sentence FROM relmq_problem ORDER BY id"),
                         [after or before for before, after in sentences.items()])
