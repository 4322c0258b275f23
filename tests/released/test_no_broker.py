"""Without a broker, today's programs finish the rows that the release has left."""

from .old_and_new import FORCE, NEW, OLD, OldAndNew, WithoutBroker

# A message with a value in each column that reaches a handler.
FULL = ("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, content_type, payload, headers,"
        " properties) VALUES ('work', %s, 'zoë', 'placed', 'application/json', %s,"
        """ '{"n": 1.50, "list": [true, null, "ü"]}', '{"reply_to": "answers", "correlation_id": "c"}')""")
LOOKING = """\
status --json
trace --json parked
trace --json follower
outbox list --json
parked list --json
parked list --json --by reason --from table
parked show --json parked
parked show --body raw parked
parked export"""


class Stored(WithoutBroker, OldAndNew):
    def store(self):
        queue = self.gated("work", on_retry="hold_key", outage_limit="0s", max_attempts=5)
        self.configure(publisher={"retry_delays": ["1h"]}, consumer={"report_interval": "500ms", "queues": [queue]},
                       dlx={"queues": [{"queue": "work", "tiers": ["1h"]}]})
        self.install()
        relay, consumer = self.daemons(OLD)
        self.sql(FULL, "done", '"done"')
        self.sql(FULL, "parked", '"reject"')
        self.send("work", "dropped", '"reject"')
        self.until(self.parked, 2)
        self.call(*self.parking(), "drop", "--yes", "1", "--save", "dropped.jsonl", "dropped")
        self.send("work", "head", '"retry"', "key")
        self.send("work", "follower", '"done"', "key")
        self.until_sql("SELECT msg_id FROM message_deferred WHERE attempts = 1", "head")
        self.send("work", "begun", '"hang"')
        self.until(lambda: len(self.handled("hang")), 1)
        self.kill(consumer)
        self.sql(FULL, "waiting", '"done"')
        self.send("work", "done", '"done"')  # a duplicate
        for n in range(20):
            self.send("work", f"backlog-{n:02}", key="backlog")
        self.send("nowhere", "failed")
        self.until_sql("SELECT msg_id, status FROM message_outbox", "failed 2")
        self.stop(relay)

    def finish(self):
        (self.folder / "open").touch()
        self.call(*self.parking(), "import", "--yes", "dropped.jsonl")
        self.call(*self.parking(), "replay", "--yes", "--out-of-order", *FORCE)  # "waiting" has the key of "parked"
        self.call(NEW / "relmq", "outbox", "retry", "--yes", "--to-queue", "work", "failed")
        running = self.daemons(NEW)
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.until_sql("SELECT msg_id FROM message_deferred ORDER BY position", "head\nfollower")
        self.sql("UPDATE message_deferred SET next_attempt_at = NOW(6) WHERE msg_id = 'head'")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 0)
        self.stop(*running)
        done = {message["id"]: message for message in self.handled("done")}
        order = [message["id"] for message in self.handled("done")]
        backlog = [f"backlog-{n:02}" for n in range(20)]
        self.assertCountEqual(order, [*backlog, *"done parked dropped head follower begun waiting failed".split()])
        self.assertEqual([msg_id for msg_id in order if msg_id in backlog], backlog)
        self.assertEqual((order[-2:], done["head"]["attempt"]), (["head", "follower"], 2))
        self.assertEqual((done["done"]["headers"]["list"], done["done"]["reply_to"]), ([True, None, "ü"], "answers"))
        for msg_id in ("waiting", "parked"):
            self.expect_superset(done["done"], done[msg_id], r"^(id|inbox_id|body|called_at)$|created|x-relmq-due")
        self.assertEqual((self.parked(), self.number("SELECT COUNT(*) FROM relmq_loss")), (0, 0))

    def test_today_finishes_the_rows_of_the_release(self):
        self.store()
        self.upgrade()
        for line in LOOKING.splitlines():
            with self.subTest(line):
                self.compare(*line.split())
        self.finish()
