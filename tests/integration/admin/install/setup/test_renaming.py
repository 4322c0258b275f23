"""A queue that is renamed as the manual says keeps its `name`, and each event takes effect once, also in a rollback."""

from tests.rig import KILLED, manage

from .deploys import WAITING, Deploys

OLD, NEW = Deploys.release("orders", "order.placed"), Deploys.release("sales", "order.placed", name="orders")


class Renaming(Deploys):
    def test_setup_asks_for_the_old_name(self):
        self.deploy(OLD)
        self.assertNotIn("rename", self.deploy(self.release("mail", "order.placed", "order.paid")))
        self.assertRegex(self.deploy(self.release("sales", "order.placed"), "--dry-run"),
                         'queue sales has the bindings of orders, .* set "name": "orders"')
        self.assertNotRegex(self.deploy(NEW), "warning: queue .*name")
        self.assertNotIn("rename", self.deploy(self.release("mail", "order.placed", "order.paid")))

    def test_a_rollback(self):
        self.deploy(OLD)
        old = self.consumer()
        self.deploy(NEW)
        new = self.consumer()
        for file in OLD, NEW:
            self.assertEqual(self.problem("effect-uncertain", file), "")
        self.stop(old)
        self.send(50)
        self.until(self.effects, list(range(50)))
        self.stop(new)
        self.deploy(OLD)
        self.send(1)
        self.consume_until(lambda: 50 in self.effects(), True)
        self.retire("sales", "--to", "orders")
        self.send(1)
        self.consume_until(self.effects, list(range(52)))
        self.assertEqual(self.sql("SELECT queue FROM relmq_layout"), "orders")

    def test_held_retried_and_parked_messages_follow(self):
        self.sql("INSERT INTO blocked VALUES (0), (3)")
        self.deploy(self.release("orders", "order.placed", on_retry="hold_key"))
        self.send(3, key="anna")
        self.send(1)
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', 'no JSON')")
        self.send(1, "orders", "")
        self.consume_until(lambda: (self.effects(), self.parked(), self.number("SELECT COUNT(*) FROM message_failure")),
                           ([4], 1, 3))
        self.send(1, key="anna")
        self.deploy(self.release("sales", "order.placed", name="orders", on_retry="hold_key"))
        self.assertIn("--to sales", self.retire("orders", status=1))
        self.retire("orders", "--to", "sales")
        self.assertEqual(self.sql("SELECT queue, COUNT(*) FROM message_failure GROUP BY 1"), "sales 3")
        self.sql("DELETE FROM blocked; ALTER TABLE effects ADD id INT AUTO_INCREMENT UNIQUE INVISIBLE;"
                 "UPDATE message_deferred SET next_attempt_at = NOW() WHERE next_attempt_at IS NOT NULL")
        self.consume_until(lambda: (self.effects(), self.parked()), (list(range(6)), 1))
        self.assertEqual(self.sql("SELECT n FROM effects WHERE n NOT IN (3, 4) ORDER BY id").split(), list("0125"))

    def test_the_old_handler_gets_no_event_of_a_binding_that_came_with_the_rename(self):
        self.deploy(OLD)
        self.deploy(self.release("sales", "order.placed", "order.cancelled", name="orders"))
        self.send(5, "order.cancelled")
        self.send(1)
        self.deploy(OLD)
        consumer = self.consumer()
        self.until(self.effects, [5])
        self.retire("sales", "--to", "orders")
        self.until(lambda: (self.effects(), self.parked()), ([5], 5))
        self.stop(consumer)
        self.deploy(OLD)
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes")
        self.consume_until(lambda: (self.effects(), self.parked()), ([5], 5))

    def drop_an_event(self):
        """Both queues get the event 0, which the new one parks."""
        self.sql("INSERT INTO blocked VALUES (0)")
        self.deploy(OLD)
        self.deploy(self.release("sales", "order.placed", name="orders", max_attempts=1))
        self.send(1)
        self.consume_until(self.parked, 1)
        self.call("relmq", "parked", "drop", "--queue", "sales", "--all", "--yes", "1",
                  "--save", self.folder / "dropped")
        self.sql("DELETE FROM blocked")
        self.configure(consumer={"workers": 1})

    def test_a_move_brings_no_dropped_event_back(self):
        self.drop_an_event()
        self.retire("orders", "--to", "sales")
        self.send(1)
        self.consume_until(lambda: 1 in self.effects(), True)
        self.assertEqual(self.effects(), [1])

    def test_a_rollback_brings_no_dropped_event_back(self):
        self.drop_an_event()
        self.deploy(OLD)
        self.send(1)
        if "rabbitmq" in self.servers:
            retire = "relmq", "queue", "retire", "sales", "--to", "orders"
            self.assertIn("let it run empty", self.call(*retire, "--yes", status=1))
        self.consume_until(lambda: 1 in self.effects(), True)
        self.retire("sales", "--to", "orders")
        self.assertEqual(self.effects(), [1])

    def test_no_queue_is_retired_before_the_next_one_is_bound(self):
        self.deploy(OLD)
        self.deploy(self.release("sales", name="orders"))
        self.sql("INSERT INTO relmq_binding_guard VALUES ('sales', 'shop', 'order.*', 1, 0)")
        self.assertIn("a binding of sales is still postponed", self.retire("orders", "--to", "sales", status=1))

    def write_with_id(self, n, queue):
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES (%s, %s, JSON_OBJECT('n', %s))",
                 f"m{n}", queue, n)

    def park_at_the_old_queue(self, count):
        """The messages have the ids m0, m1 and so on. Afterwards their handler succeeds."""
        self.configure(consumer={"workers": 1})
        self.deploy(self.release("orders", "order.placed", max_attempts=1))
        for n in range(count):
            self.sql("INSERT INTO blocked VALUES (%s)", n)
            self.write_with_id(n, "orders")
        self.written = count
        daemon = self.start("relmq", "run")
        self.until(self.parked, count)
        self.stop(daemon)
        self.sql("DELETE FROM blocked")

    def test_a_move_takes_a_message_that_was_sent_anew_after_its_drop(self):
        self.park_at_the_old_queue(1)
        self.call("relmq", "parked", "drop", "--queue", "orders", "--all", "--yes", "1",
                  "--save", self.folder / "dropped")
        self.deploy(NEW)
        self.write_with_id(0, "sales")
        self.send(1, "sales", "")
        self.deploy(OLD)
        self.retire("sales", "--to", "orders")
        self.consume_until(self.effects, [0, 1])

    def test_the_new_queue_drops_copies_of_what_the_old_one_has_parked(self):
        self.park_at_the_old_queue(5)
        self.deploy(NEW)
        self.start("relmq", "run")
        for n in range(5):
            self.write_with_id(n, "sales")
            self.write(1, "sales")
            self.until(lambda: self.written - 1 in self.effects(), True)
        self.assertEqual(self.effects(), list(range(5, 10)))

    def test_two_queues_that_last_are_a_problem(self):
        self.configure(alerts={"message_stuck": "2s"})
        for file in OLD, NEW:
            self.deploy(file)
            self.consumer()
        self.until(lambda: 'queue orders has the same "name"' in self.problem("effect-uncertain"))

    def test_the_inbox_remembers_what_the_old_queue_still_has(self):
        self.configure(consumer={"inbox_retention": "20d"})
        self.deploy(OLD)
        self.deploy(NEW)
        self.send(3)
        self.consume_until(self.effects, [0, 1, 2])
        self.sql("UPDATE message_inbox SET processed_at = NOW() - INTERVAL 21 DAY;"
                 "INSERT INTO message_inbox (consumer, msg_id, processed_at)"
                 " VALUES ('witness', 'm', NOW() - INTERVAL 21 DAY)")
        self.deploy({"consumer": {"queues": NEW["consumer"]["queues"] + self.release("witness")["consumer"]["queues"]}})
        self.consume_until(lambda: self.number("SELECT COUNT(*) FROM message_inbox WHERE consumer = 'witness'"), 0)
        self.assertIn("3 more had taken effect already", self.retire("orders", "--to", "sales"))
        self.consume_until(lambda: self.number("SELECT COUNT(*) FROM message_inbox"), 0)


class Audited(Deploys):
    def prepare(self):
        super().prepare()
        self.configure(audit=True, alerts={"interval": "200ms"})
        self.deploy(OLD)

    def purge(self, queue):
        manage("DELETE", f"queues/{self.name}/{queue}/contents")

    def lose_after_the_move(self, new, repair):
        """The old queue gets two messages and two events before the new one exists."""
        self.send(2, "orders", "")
        self.send(2)
        self.deploy(new)
        self.retire("orders", "--to", "sales")
        self.purge("sales")
        self.start("relmq", "run")
        self.serve(fail=self.env["RELMQ_FAIL"])
        self.until_sql("SELECT missing FROM relmq_audit", 4)
        self.assertIn(("messages-missing", "sales"), self.problems())
        self.call("relmq", "resend", *repair, "--yes")
        self.until(self.effects, [0, 1, 2, 3])
        self.until(self.problems, set())

    def test_a_moved_message_that_is_lost_is_named_and_resent(self):
        self.lose_after_the_move(NEW, ["--missing", "--queue", "sales"])

    def test_the_same_in_a_queue_with_another_name(self):
        self.lose_after_the_move(self.release("sales", "order.placed"), [])

    def test_a_loss_that_the_audit_has_not_reached_keeps_the_old_queue(self):
        self.send(2, "orders", "")
        self.purge("orders")
        self.send(1, "orders", "")
        self.deploy(NEW)
        self.assertIn("2 sent message(s) of orders are lost", self.retire("orders", "--to", "sales", status=1))
        self.assertIn(("queue-lost", "orders"), self.problems())
        self.call("relmq", "resend", "--queue", "orders", "--yes")
        self.send(1, "sales", "")
        self.call("relmq", "acknowledge", "--queue", "orders")
        self.retire("orders", "--to", "sales")
        self.consume_until(self.effects, [0, 1, 2, 3])

    def test_a_move_that_was_killed_is_no_loss(self):
        self.send(60)
        self.deploy(NEW)
        self.call("relmq", "queue", "retire", "orders", "--to", "sales", "--yes", fail="transfer.confirmed=kill@2",
                  status=KILLED)
        self.until(lambda: "would move 10" in self.call("relmq", "queue", "retire", "orders", "--to", "sales",
                                                        status=(0, 1)))
        self.retire("orders", "--to", "sales")
        self.consume_until(self.effects, list(range(60)))

    def test_a_rollback_makes_the_audit_miss_nothing(self):
        self.serve(fail=self.env["RELMQ_FAIL"])
        for count, file in (5, NEW), (10, OLD):
            self.deploy(file)
            daemon = self.start("relmq", "run")
            self.write(3, "order.placed", "shop")
            self.write(2, file["consumer"]["queues"][0]["queue"])
            self.until(self.effects, list(range(count)))
            self.stop(daemon)
        self.retire("sales", "--to", "orders")
        self.start("relmq", "run")
        now = self.sql("SELECT UTC_TIMESTAMP(6)")
        self.until_sql(f"SELECT SUM(missing), MAX(accounted_at > '{now}') FROM relmq_audit", "0 1")
        self.assertIn("0 of ", self.call("relmq", "resend", "--queue", "orders", "--yes"))
        self.assertEqual(self.effects(), list(range(10)))


class WithoutBroker(Renaming):
    servers = ("mysql",)

    test_the_inbox_remembers_what_the_old_queue_still_has = None

    def test_an_event_gets_one_row(self):
        self.deploy(OLD)
        self.deploy(NEW)
        self.send(10)
        self.assertEqual(self.sql("SELECT COUNT(*), SUM(copies) FROM message_deferred"), "10 0")
        self.configure(alerts={"message_stuck": "1ms"})
        self.assertEqual({subject for _, subject in self.problems()}, {"sales"})
        self.retire("orders", "--discard")
        self.assertEqual(self.number(WAITING), 10)

    def test_a_new_binding_waits_for_the_consumers_of_the_old_queue(self):
        self.deploy(OLD)
        old = self.consumer()
        said = self.deploy(self.release("sales", "order.placed", "order.cancelled", name="orders"))
        self.assertIn(f'"order.cancelled" -> sales: postponed, because the consumer pid {old.pid}', said)
        self.assertIn('"order.placed" -> sales: created', said)
