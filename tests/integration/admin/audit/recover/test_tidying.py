"""The commands that end or delete what no daemon does: purge, acknowledge, retire --partitions, migrate --indexes."""

import json

from tests.rig import ENV, KILLED, manage, quick

from .shop import Shop

OLD = "NOW(6) - INTERVAL 2 DAY"
SAGA = {"name": "trip", "queue": "trip", "within": "1h", "steps": [{"name": "a", "command": "a", "undo": "b"}]}


class Purge(Shop):
    def purges(self, count, table, *words):
        before = self.count(table)
        self.assertIn(f"would delete {count} row(s) of {table}", self.relmq("purge", *words, "--older-than", "1d"))
        self.assertEqual(self.count(table), before)
        self.assertIn(f"deleted {count} row(s)", self.relmq("purge", *words, "--older-than", "1d", "--yes"))
        self.assertEqual(self.count(table), before - count)
        self.assertEqual(self.sql("SELECT kind, subject, state, done FROM message_action ORDER BY id DESC LIMIT 1"),
                         f"purge {table} 2 {count}")

    def test_a_second_purge_makes_up_for_one_that_was_killed(self):
        words = "purge", "unparked", "--older-than", "1d", "--yes", "--why", "old"
        self.relmq(*words, fail="action.begun=kill", status=KILLED)
        self.until(lambda: "action-cut-short" in self.problems())
        self.relmq(*words)
        self.assertNotIn("action-cut-short", self.problems())
        self.assertEqual(self.sql("SELECT state, why FROM message_action ORDER BY id"), "1 old\n2 old")

    @quick
    def test_sent_rows_and_ids(self):
        self.send(range(2100))
        self.consume_until("effects", 2100)
        self.write([2100])
        self.sql(f"UPDATE message_outbox SET updated_at = {OLD} WHERE msg_id <> 'm0';"
                 f"UPDATE message_inbox SET processed_at = {OLD} WHERE msg_id <> 'm0';"
                 f"INSERT INTO message_inbox (consumer, msg_id, state, processed_at) VALUES ('o''x', 'm1', 1, {OLD})")
        self.refused("shorten publisher.sent_retention", "purge", "sent", "--older-than", "1d", "--yes")
        self.configure(publisher={"keep_sent": False})
        self.purges(2099, "message_outbox", "sent")
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox ORDER BY id").split(), ["m0", "m2100"])
        self.use("sales")
        self.refused("retire their queue", "purge", "ids", "orders", "--older-than", "1d", "--yes")
        self.relmq("queue", "retire", "orders", "--to", "sales", "--yes")
        self.purges(2099, "message_inbox", "ids", "orders")
        self.purges(1, "message_inbox", "ids", "o'x")

    def add_ids_and_steps(self):
        self.sql(f"INSERT INTO message_inbox (consumer, msg_id, processed_at) VALUES ('gone', 'm1', {OLD});"
                 "INSERT INTO message_step (consumer, entity, step, msg_id, created_at) WITH RECURSIVE d (n) AS"
                 " (SELECT 0 UNION ALL SELECT n + 1 FROM d WHERE n < 49)"
                 f" SELECT 'gone', a.n, b.n, 'm', {OLD} FROM d a, d b;"
                 "INSERT INTO message_step (consumer, entity, step, msg_id, created_at) VALUES"
                 f" ('gone', 'new', 's', 'm', NOW(6)), ('orders', 'old', 's', 'm', {OLD}),"
                 f" ('gone', 'of-a-program', 's', NULL, {OLD})")

    @quick
    def test_old_steps_of_once_per_go_with_the_ids_of_their_name(self):
        self.add_ids_and_steps()
        purge = "purge", "ids", "gone", "--older-than", "1d"

        self.assertIn("2500 old step(s) of once_per would go too", self.relmq(*purge))
        self.assertEqual(self.count("message_step"), 2503)

        self.assertEqual(self.relmq(*purge, "--yes").splitlines(),
                         ["the name's 2500 old step(s) of once_per are gone too",
                          "deleted 1 row(s) of message_inbox"])
        self.assertEqual(self.sql("SELECT entity FROM message_step ORDER BY 1").split(), ["new", "of-a-program", "old"])
        self.assertEqual(self.sql("SELECT subject, state, done FROM message_action"), "message_inbox 2 1")

    def test_ids_go_without_the_right_to_delete_steps(self):
        self.add_ids_and_steps()
        self.sql(f"CREATE USER {self.name} IDENTIFIED BY %s", ENV["RELMQ_MYSQL_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        for table in set(self.sql("SHOW TABLES").split()) - {"message_step"}:
            self.sql(f"GRANT SELECT, INSERT, UPDATE, DELETE ON {table} TO {self.name}")

        def purge():
            return self.call("relmq", "purge", "ids", "gone", "--older-than", "1d", "--yes",
                             config={"mysql": {"user": self.name}})

        self.assertEqual(purge(), "deleted 1 row(s) of message_inbox\n")

        self.sql(f"GRANT SELECT ON message_step TO {self.name}; UPDATE message_step SET msg_id = NULL")
        self.assertEqual(purge(), "deleted 0 row(s) of message_inbox\n")
        self.assertEqual(self.count("message_step"), 2503)

    def test_replayed_rows_and_ended_sagas(self):
        for number, replayed_at in enumerate((OLD, "NOW(6)", "NULL")):
            self.sql("INSERT INTO message_parked (queue, msg_id, reason, properties, headers, payload, parked_at,"
                     f" replayed_at) VALUES ('orders', 'm{number}', '', '{{}}', '{{}}', '', {OLD}, {replayed_at})")
        self.purges(1, "message_parked", "unparked")
        self.configure(sagas=[SAGA])
        self.relmq("setup")
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES " + ",".join(["('trip', '{}')"] * 5))
        daemon = self.start("relmq", "run")
        self.until_count("message_saga", 5)
        self.stop(daemon)
        self.sql(f"UPDATE message_saga SET state_at = {OLD}, state = 4")
        self.refused("the saga's retention", "purge", "sagas", "trip", "--older-than", "1d", "--yes")
        self.configure(sagas=[])  # like the file of another service
        self.refused("retire their queue", "purge", "sagas", "trip", "--older-than", "1d", "--yes")
        self.relmq("queue", "retire", "trip", "--to", "orders", "--yes")
        self.sql("SET @n = 0; UPDATE message_saga SET state = (@n := @n + 1)")
        self.purges(0, "message_saga", "sagas", "other")
        self.purges(2, "message_saga", "sagas", "trip")
        self.assertEqual(self.sql("SELECT state FROM message_saga ORDER BY 1").split(), ["1", "2", "3"])

    def test_sent_rows_stay_while_a_relay_with_another_file_keeps_them(self):
        relay = self.start("relmq-publisher")
        self.until_count("outbox_relay WHERE report IS NOT NULL", 1)
        self.configure(publisher={"keep_sent": False})
        self.refused("a running relay", "purge", "sent", "--older-than", "0s", "--yes")
        self.stop(relay)
        self.start("relmq-publisher")
        self.until_count("outbox_relay WHERE report IS NOT NULL", 1)
        self.purges(0, "message_outbox", "sent")

    def test_the_claims_of_a_queues_service_stay(self):
        self.use("sales", name="s a")
        for name in "orders/relmq-handler", "s%20a/relmq-handler":
            self.refused("retire their queue", "purge", "ids", name, "--older-than", "0s", "--yes")

    def test_ids_stay_if_only_the_file_has_their_queue(self):
        self.sql("DELETE FROM relmq_layout")  # as with consumers of 0.1.0
        self.refused("retire their queue", "purge", "ids", "orders", "--older-than", "0s", "--yes")

    def test_ids_stay_if_the_queues_cannot_be_read(self):
        self.use("sales")
        self.sql("ALTER TABLE relmq_layout DROP COLUMN paused_why")  # as before a migration
        self.refused("relmq_layout", "purge", "ids", "orders", "--older-than", "0s", "--yes")


class Tickets(Shop):
    def test_those_of_a_removed_queue_close_and_their_alerts_end(self):
        self.configure(alerts={"after": "0s", "interval": "100ms", "timeout": "1s", "retry_delay": "200ms",
                               "url": f"http://127.0.0.1:{self.dead_port}/"},
                       dlx={"queues": [{"queue": name} for name in ("retired", "unwatched", "late")]})
        self.relmq("setup")
        for name in "retired", "unwatched", "late":
            manage("DELETE", f"queues/{self.name}/{name}")
        tickets = "SELECT DISTINCT subject FROM relmq_problem WHERE name = 'queue-missing' AND {} ORDER BY 1".format
        serve = self.serve()
        self.until_sql(tickets("opened_at IS NOT NULL"), "late\nretired\nunwatched")
        self.configure(dlx={"queues": [{"queue": "late"}]})
        self.relmq("setup")
        self.until_sql(tickets("closed_at IS NOT NULL AND url_told = 0"), "late")
        self.stop(serve)
        self.relmq("queue", "retire", "retired", "--yes")
        self.assertEqual(self.sql(tickets("closed_at IS NULL")), "unwatched")
        self.assertRegex(self.relmq("acknowledge", "--alerts"), "^[1-9] closed ticket")
        self.assertEqual(self.sql(tickets("url_told = 0")), "unwatched")
        self.assertIn(" 0 open ticket", self.relmq("acknowledge", "--tickets", "unwatchde", status=1))
        self.assertRegex(self.relmq("acknowledge", "--tickets", "unwatched"), "^[1-9] open ticket")
        self.assertEqual(self.sql(tickets("(closed_at IS NULL OR url_told = 0)")), "")


class Partitions(Shop):
    TRIM = "queue", "retire", "orders", "--partitions"

    def partitions(self):
        names = [queue["name"] for queue in manage("GET", f"queues/{self.name}?disable_stats=true")]
        return sorted(name[-1] for name in names if name[:-1] == "orders.p")

    def run_with(self, count, numbers):
        self.use("orders", partitions=count)
        consumer = self.start("relmq-consumer")
        self.until_sql("SELECT partitions, wanted FROM relmq_layout", f"{count} {count}")
        self.send(numbers)
        self.until_count("effects", numbers.stop)
        return consumer

    def test_only_unused_and_empty_ones_go(self):
        self.stop(self.run_with(4, range(20)))
        self.use("orders", partitions=2)
        self.refused("run with the partitions of this configuration", *self.TRIM, "--yes")
        consumer = self.run_with(2, range(20, 40))
        self.refused("has a consumer", *self.TRIM, "--yes")
        self.stop(consumer)
        self.assertEqual(self.relmq(*self.TRIM).count("would remove queue orders.p"), 2)
        self.relmq(*self.TRIM, "--yes", fail="remove.queue_deleted=kill", status=KILLED)
        self.stop(self.run_with(2, range(40, 41)))
        manage("POST", f"exchanges/{self.name}/amq.default/publish", {  # a late copy
            "routing_key": "orders.p3", "properties": {"message_id": "late"}, "payload": json.dumps({"n": 41}),
            "payload_encoding": "string"})
        self.refused("orders.p3 has messages", *self.TRIM, "--yes")
        self.consume_until("effects", 42)
        self.relmq(*self.TRIM, "--yes")
        self.assertEqual((self.partitions(), self.sql("SELECT highest FROM relmq_layout")), (["0", "1"], "2"))
        self.stop(self.run_with(1, range(42, 60)))
        self.relmq(*self.TRIM, "--yes")
        self.run_with(1, range(60, 80))
        self.until(lambda: self.problems().keys() - {"latency", "no-relay"}, set())
        self.assertEqual(self.partitions(), [])


class Usage(Shop):
    def test_a_mistake_changes_nothing(self):
        for line in ("purge", "purge sent", "purge ids --older-than 1d", "purge sent x --older-than 1d",
                     "purge ids a b --older-than 1d", "purge unparked --older-than -1d", "acknowledge --key 1",
                     "acknowledge --alerts --tickets a", "acknowledge --action 1 --queue a", "acknowledge --action x",
                     "migrate --to 5", "queue retire orders --partitions --discard"):
            self.assertEqual(self.relmq(*line.split(), status=2).count("\n"), 1, line)

    def test_the_indexes_go_and_come_back(self):
        indexes = "information_schema.statistics WHERE table_schema = DATABASE() AND index_name = 'due'" \
                  " AND table_name = 'message_outbox'"
        for _ in range(2):
            self.relmq("migrate", "--indexes", "needed")
            self.assertEqual(self.count(indexes), 0)
            self.relmq("migrate", "--indexes", "all")
            self.assertGreater(self.count(indexes), 0)
        self.assertNotIn("schema-differs", self.problems())
