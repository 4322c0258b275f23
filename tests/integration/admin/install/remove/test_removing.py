"""A queue that has left the configuration is watched until it is retired, and relmq can be removed whole."""

from tests.rig import ENV, KILLED, SOON_S, manage, quick, stack

from tests.integration.admin.audit.recover.shop import Shop


class Removing(Shop):
    def at_broker(self):
        return "".join(stack("ctl", "-s", "-p", self.name, what).stdout for what in ("list_queues", "list_policies"))

    def test_a_renamed_queue(self):
        self.use("orders", on_retry="hold_key")
        self.sql("INSERT INTO effects (n) VALUES (1), (100)")
        self.send(range(1, 61), key="held")
        self.send([100])
        self.send([101], body="bad")
        self.consume_until("(SELECT 1 FROM message_deferred UNION ALL SELECT 1 FROM message_failure) AS both_kinds", 64)
        self.send([61, 62, 999], key="held")
        self.sql("DELETE FROM effects; INSERT INTO message_inbox (consumer, msg_id) VALUES ('orders', 'm999')")
        self.write([63], key="held")
        self.refused("still names", "queue", "retire", "orders")

        self.use("sales")
        places = "3 ready, 61 in message_deferred, 1 parked"
        self.refused("66 message(s) of orders wait", "queue", "retire", "orders", "--yes")
        self.refused("no queue typo", "queue", "retire", "orders", "--to", "typo", "--yes")
        self.refused("no work queue", "queue", "retire", "orders.parked", "--yes")
        self.assertIn("would move 66", self.relmq("queue", "retire", "orders", "--to", "sales"))
        self.assertIn(places, self.problem("stranded")["sentence"])

        self.serve()
        retire = ("queue", "retire", "orders", "--to", "sales", "--yes")
        self.relmq(*retire, fail="transfer.confirmed=kill@2", status=KILLED)
        self.assertEqual(self.count("message_deferred"), 11)
        self.assertEqual(self.count("message_deferred WHERE business_key = 'held' AND next_attempt_at IS NOT NULL"), 1)
        self.refused("sales has messages of its own", *retire)
        self.relmq(*retire, "--force", fail="remove.queue_deleted=kill@2", status=KILLED)
        self.relmq(*retire)
        self.assertNotIn("orders", self.at_broker())
        self.assertEqual(self.sql("SELECT queue FROM relmq_layout"), "sales")
        self.start("relmq-publisher")
        self.start("relmq-consumer")
        self.until_count("effects", 64)
        self.assertEqual(self.sql("SELECT n FROM effects WHERE n <> 100 ORDER BY id").split(),
                         [str(n) for n in range(1, 64)])
        self.until(lambda: self.problems().keys() - {"latency"}, {"parked"})
        self.refused("may have forgotten", "parked", "replay", "--yes")  # sales lacks the ids of orders
        self.relmq("parked", "replay", "--yes", "--force")
        self.until_count("message_failure WHERE queue = 'sales' AND msg_id = 'm101'", 1)

    @quick
    def test_another_services_queue_and_a_forgotten_name(self):
        consumer = self.start("relmq-consumer")
        self.send([1], body="bad")
        self.until_count("message_failure", 1)
        self.use("sales")
        self.assertNotIn("stranded", self.problems())
        self.refused("has a consumer", "queue", "retire", "orders", "--to", "sales", "--yes")
        self.stop(consumer)
        self.assertFalse(self.problem("stranded")["stands_still"])
        self.relmq("queue", "retire", "orders", "--to", "sales", "--keep-queue", "--yes")
        manage("DELETE", f"queues/{self.name}/orders")
        self.sql("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload)"
                 " VALUES ('old', 'k', 'm', '', '', '')")
        self.assertEqual(self.problems()["stranded"]["subject"], "old")

    def test_parked_rows_do_not_move_to_another_databases_queue(self):
        self.sql("INSERT INTO message_parked (queue, msg_id, properties, headers, payload)"
                 " VALUES ('orders', 'm1', '{}', '{}', '')")
        self.use("sales")
        for queue in "theirs", "theirs.parked":
            manage("PUT", f"queues/{self.name}/{queue}", {"durable": True})
        self.refused("message_parked cannot move", "queue", "retire", "orders", "--to", "theirs", "--yes")
        self.relmq("queue", "retire", "orders", "--to", "sales", "--yes")
        self.assertEqual(self.sql("SELECT queue FROM message_parked"), "sales")

    def send_to_sales(self, number, key):
        relay = self.start("relmq-publisher")
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES ('sales', %s, %s)",
                 key, f'{{"n": {number}}}')
        self.until_count("message_outbox WHERE status <> 1", 0)
        self.stop(relay)

    def expect_no_move_behind_a_newer_message(self, **keys):
        retire = "queue", "retire", "orders", "--to", "sales", "--yes"
        self.send([1], key="anna")
        self.use("sales", **keys)
        self.send_to_sales(2, "anna")
        self.refused("sales has messages of its own", *retire)
        self.consume_until("effects", 1)
        self.refused("sales has got messages with a key of those that wait", *retire)

        self.relmq(*retire, "--force")
        self.consume_until("effects", 2)

    def test_no_message_moves_behind_a_newer_one_of_its_key(self):
        self.expect_no_move_behind_a_newer_message()

    def test_nor_in_a_rename(self):
        self.expect_no_move_behind_a_newer_message(name="orders")

    def test_other_keys_and_older_messages_are_no_obstacle(self):
        self.use("sales")
        self.send_to_sales(1, "anna")
        self.consume_until("effects", 1)
        self.send([2, 3], key="anna")
        self.send_to_sales(4, "bert")
        self.consume_until("effects", 2)
        self.relmq("queue", "retire", "orders", "--to", "sales", "--yes")
        self.consume_until("effects", 4)

    def test_a_move_to_another_databases_queue_needs_force(self):
        self.send([1])
        self.use("sales")
        for queue in "theirs", "theirs.parked":
            manage("PUT", f"queues/{self.name}/{queue}", {"durable": True})
        retire = "queue", "retire", "orders", "--to", "theirs"
        self.refused("another database consumes theirs", *retire)
        self.refused("another database consumes theirs", *retire, "--yes")
        self.assertIn("moved 1 message(s)", self.relmq(*retire, "--yes", "--force"))

    def test_a_message_in_the_last_moment_is_a_loss(self):
        self.use("sales")
        hold = self.folder / "hold"
        hold.touch()
        self.env["RELMQ_FAIL"] = f"remove.found_empty=hold:{hold}@1"
        retire = self.start("relmq", "queue", "retire", "orders", "--yes")
        self.until(hold.read_bytes)
        self.send([1, 2, 3])
        hold.unlink()
        self.assertEqual(retire.wait(SOON_S), 1, retire.log())
        self.assertIn(": 3 message(s)", self.problems()["queue-lost"]["sentence"])

    def test_uninstall(self):
        self.use("orders", partitions=2)
        self.write([1])
        self.refused("are not sent", "uninstall", "--yes")
        self.send([2])
        self.refused("2 message(s) in queue orders", "uninstall", "--yes")
        consumer = self.start("relmq-consumer")
        self.until_count("effects", 2)
        self.refused("queue orders: 1 consumer(s) run", "uninstall", "--yes")
        self.stop(consumer)
        self.use("sales")
        self.sql("CREATE TRIGGER writes AFTER INSERT ON effects FOR EACH ROW"
                 " INSERT INTO message_outbox (routing_key, payload) VALUES ('sales', '')")
        self.refused("trigger", "uninstall", "--yes")
        self.sql("DROP TRIGGER writes")
        self.sql("CREATE TABLE events (id SERIAL, payload TEXT, sent BOOL)")
        self.relmq("adopt", f"{self.name}.events", "--by", "reading", "--map", "msg_id=id", "--queue", "sales",
                   "--wait", "0s", "--yes")
        self.refused("adopted by reading", "uninstall", "--yes")
        self.sql("DROP TABLE events")
        self.relmq("adopt", f"{self.name}.events", "--undo", "--yes")
        planned = self.relmq("uninstall").replace("would remove", "removed").splitlines()
        self.assertIn("orders.p1", self.at_broker())
        self.assertCountEqual(self.relmq("uninstall", "--yes").splitlines(), planned[:-1])
        self.assertEqual((self.sql("SHOW TABLES").split(), self.at_broker().strip()), (["effects"], ""))
        self.assertEqual(self.relmq("uninstall", "--yes"), "")

    def test_uninstall_without_the_right_to_lock_removes_nothing(self):
        user = f"'{self.name}'@'%'"
        self.sql(f"CREATE USER {user} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}';"
                 f"GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, DROP, CREATE VIEW ON {self.name}.* TO {user}")
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.configure(mysql={"user": self.name})
        before = self.sql("SHOW TABLES").split(), sorted(self.at_broker().split())
        self.refused(f"grant the account LOCK TABLES on {self.name}.*", "uninstall", "--yes")
        self.assertEqual((self.sql("SHOW TABLES").split(), sorted(self.at_broker().split())), before)
        self.sql(f"GRANT LOCK TABLES ON {self.name}.* TO {user}")
        self.relmq("uninstall", "--yes")
        self.assertEqual(self.sql("SHOW TABLES"), "effects")
