"""Today's programs finish a message in each state that the release has left it in, and keep its tables' columns."""

from tests.rig import manage

from .old_and_new import FORCE, NEW, OLD, VERSION, OldAndNew


class Stored(OldAndNew):
    def store_parked(self):
        watch = self.start(*self.parking(), "watch")
        self.send("work", "in-table", '"reject"')
        self.until_sql("SELECT COUNT(*) FROM message_parked", 1)
        self.stop(watch)
        for name in ("exported", "dropped", "parked"):
            self.send("work", name, '"reject"')
        self.until(self.parked, 3 if VERSION < (0, 5) else 4)  # since 0.5.0, with the one in the table
        self.call(*self.parking(), "export", "--save", "exported.jsonl", "exported")
        for name, file in (("exported", "unused.jsonl"), ("dropped", "dropped.jsonl")):
            self.call(*self.parking(), "drop", "--yes", "1", "--save", file, name)

    def store_in_consumer(self, consumer):
        self.send("work", "done", '"done"')
        self.until_sql("SELECT state FROM message_inbox WHERE msg_id = 'done'", 1)
        self.send("held", "head", '"retry"', "key")
        self.send("held", "follower", '"done"', "key")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 2)
        self.send("work", "in-tier", '"retry"')
        peek = {"count": 1, "ackmode": "ack_requeue_true", "encoding": "auto"}
        self.until(lambda: len(manage("POST", f"queues/{self.name}/work.retry.3s/get", peek)), 1)  # not lost
        self.send("work", "begun", '"hang"')
        self.until_sql("SELECT state FROM message_inbox WHERE msg_id = 'begun'", 2)
        self.kill(consumer)

    def store_in_outbox(self, relay):
        self.send("work", "in-queue")
        self.send("nowhere", "failed")
        self.send("nowhere", "abandoned")
        self.until_sql("SELECT GROUP_CONCAT(status) FROM message_outbox WHERE status <> 1", "2,2")
        self.call(OLD / "relmq", "outbox", "skip", "abandoned")
        self.kill(relay)
        self.send("work", "done", '"done"')  # a duplicate
        self.send("work", "pending", key="done")
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload, next_retry_at)"
                 " VALUES ('work', 'scheduled', '{}', NOW(6) + INTERVAL 1 SECOND)")
        self.assertEqual(self.sql("SELECT COUNT(DISTINCT status) FROM message_outbox"), "5")

    def store(self):
        counts = {"on_error": "attempt"} if VERSION >= (0, 5) else {}
        queues = [self.gated("work", on_retry="pass", **counts), self.gated("held", on_retry="hold_key", **counts)]
        reports = {"report_interval": "500ms"} if VERSION >= (0, 2) else {}
        self.configure(
            publisher={"keep_sent": True, "retry_delays": ["1h"], "lease": "2s"},
            consumer={"queues": queues, "lease": "5s", **reports},
            dlx={"queues": [{"queue": queue, "tiers": ["3s"]} for queue in ("work", "held")]})
        self.install()
        relay, consumer = self.daemons(OLD)
        self.store_parked()
        self.store_in_consumer(consumer)
        self.store_in_outbox(relay)

    def finish(self):
        (self.folder / "open").touch()
        for file in ("exported.jsonl", "dropped.jsonl"):
            self.call("relmq", "parked", "import", "--yes", file)
        self.call("relmq", "parked", "replay", "--from", "queue", "--yes", *FORCE)
        if FORCE:  # SQL cannot force a replay
            self.call("relmq", "parked", "replay", "--from", "table", "--yes", *FORCE)
        else:
            self.sql("UPDATE message_parked SET replay_at = NOW(6)")
        self.sql("UPDATE message_outbox SET routing_key = 'work' WHERE routing_key = 'nowhere'")
        self.call(NEW / "relmq", "outbox", "retry", "failed", "abandoned", "--out-of-order")
        running = [*self.daemons(NEW), self.start("relmq", "parked", "watch")]
        ids = sorted("in-table exported dropped parked done head follower in-tier begun in-queue failed abandoned"
                     " pending scheduled".split())
        self.until(lambda: sorted(self.sql("SELECT msg_id FROM message_inbox WHERE state = 1").split()), ids)
        for rest in ("deferred", "outbox WHERE status <> 1", "parked WHERE replayed_at IS NULL"):
            self.until_sql(f"SELECT COUNT(*) FROM message_{rest}", 0)
        self.stop(*running)
        done = self.handled("done")
        order = [message["id"] for message in done]
        self.assertEqual(sorted(order), ids)
        self.assertLess(order.index("head"), order.index("follower"))
        self.assertGreater(done[order.index("in-tier")]["attempt"], 1)
        self.assertEqual(done[order.index("exported")]["body"], '"reject"')
        self.expect_superset(done[order.index("done")], done[order.index("pending")], "id$|body|created|called_at")
        self.assertEqual(self.parked(), 0)

    def test_is_finished(self):
        self.store()
        self.upgrade()
        self.finish()


class Tables(OldAndNew):
    def test_keep_their_visible_columns(self):
        self.configure(consumer={"queues": [self.gated("work")]})
        self.install()
        version = self.sql("SELECT MAX(version) FROM relmq_schema")
        tables = tuple(self.sql("SHOW TABLES").split())
        # MySQL judges anew whether a view's expressions can be NULL whenever their table is altered.
        columns = ("SELECT table_name, column_name, column_type,"
                   " IF(table_name LIKE '%text' AND VERSION() NOT LIKE '%MariaDB%', 'view', is_nullable),"
                   " IF((table_name, column_name) = ('message_outbox', 'msg_id'), 'rises with time', column_default)"
                   f" FROM information_schema.columns WHERE table_schema = DATABASE() AND table_name IN {tables}"
                   " AND extra NOT LIKE '%INVISIBLE%' ORDER BY table_name, ordinal_position")
        before = self.sql(columns)
        self.upgrade()
        self.assertEqual(self.sql(columns), before)
        self.sql("INSERT INTO message_inbox VALUES ('c', 'id', 1, '', NULL, 0, 0, NOW(), NOW())")
        self.assertEqual(self.sql("SELECT MAX(version) FROM relmq_schema"), version, "an outbox is not rebuilt unasked")
