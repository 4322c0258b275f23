"""Without a broker, each version finishes the rows that the other has left, and both share a queue's keys."""

import json

from .numbered import Numbered
from .old_and_new import NEW, OLD, VERSION, OldAndNew, WithoutBroker

# A message with a value in each column that reaches a handler.
FULL = ("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, content_type, payload, headers,"
        " properties) VALUES ('work', %s, 'zoë', 'placed', 'application/json', %s,"
        """ '{"n": 1.50, "list": [true, null, "ü"]}', '{"reply_to": "answers", "correlation_id": "c"}')""")
LOOKING = """\
relmq status --json
relmq trace --json parked
relmq trace --json follower
relmq outbox list --json
relmq-dlx list --json
relmq-dlx list --json --by reason --from table
relmq-dlx show --json parked
relmq-dlx show --body raw parked
relmq-dlx export"""


class Stored(WithoutBroker, OldAndNew):
    def begin(self, programs):
        self.configure(publisher={"retry_delays": ["1h"]},
                       consumer={"queues": [self.gated("work", on_retry="hold_key", outage_limit="0s",
                                                       max_attempts=5)]},
                       dlx={"queues": [{"queue": "work", "tiers": ["1h"]}]})
        self.set_up(programs)
        return self.daemons(programs)

    def store(self, programs):
        relay, consumer = self.begin(programs)
        self.sql(FULL, "done", '"done"')
        self.sql(FULL, "parked", '"reject"')
        self.send("work", "dropped", '"reject"')
        self.until(self.parked, 2)
        self.call(programs / "relmq-dlx", "drop", "--yes", "1", "--save", "dropped.jsonl", "dropped")
        self.send("work", "head", '"retry"', "key")
        self.send("work", "follower", '"done"', "key")
        self.until_sql("SELECT msg_id FROM message_deferred WHERE attempts = 1", "head")
        self.send("work", "begun", '"hang"')
        self.until(lambda: len(self.handled("hang")), 1)
        self.kill(consumer)
        self.sql(FULL, "waiting", '"done"')
        self.send("work", "done")  # a duplicate
        for n in range(20):
            self.send("work", f"backlog-{n:02}", key="backlog")
        self.send("nowhere", "failed")
        self.until_sql("SELECT msg_id, status FROM message_outbox", "failed 2")
        self.stop(relay)

    def finish(self, programs):
        (self.folder / "open").touch()
        self.call(programs / "relmq-dlx", "import", "--yes", "dropped.jsonl")
        self.call(programs / "relmq-dlx", "replay", "--yes")
        self.call(programs / "relmq", "outbox", "retry", "--yes", "--to-queue", "work", "failed")
        running = self.daemons(programs)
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
        # If the release finishes, today's version has handled "done".
        unknown = ("exchange", "routing_key") if programs == OLD and VERSION < (0, 5) else ()
        first = {name: value for name, value in done["done"].items() if name not in unknown}
        for msg_id in ("waiting", "parked"):
            self.expect_superset(first, done[msg_id], r"^(id|inbox_id|body|called_at)$|created|x-relmq-due")
        self.assertEqual((self.parked(), self.number("SELECT COUNT(*) FROM relmq_loss")), (0, 0))

    def test_today_finishes_the_rows_of_the_release(self):
        self.store(OLD)
        self.set_up(NEW)
        for line in LOOKING.splitlines():
            with self.subTest(line):
                self.compare(*line.split())
        self.finish(NEW)

    def test_today_finishes_them_without_setup(self):
        self.store(OLD)
        self.finish(NEW)

    def test_the_release_finishes_the_rows_of_today(self):
        self.store(NEW)
        self.finish(OLD)

    def test_a_program_of_the_release_replays_with_the_library_of_today(self):
        self.begin(OLD)
        self.send("work", "a", '"reject"')
        self.until(self.parked, 1)
        (self.folder / "open").touch()
        self.assertEqual(self.output(OLD / "examples/dlx/tidy", "work", "saved"), "1 replayed, 0 dropped, 0 stay\n")
        self.until(lambda: [json.loads(message["body"]) for message in self.handled("done")], ["reject"])


class SideBySide(WithoutBroker, Numbered):
    def test_both_share_the_keys_and_each_outlives_the_other(self):
        self.configure(publisher={"lease": "2s"}, consumer={"prefetch": 4})
        self.set_up(OLD)
        running = {OLD: [self.start(OLD / "relmq-publisher"), self.consumer(OLD)]}
        self.set_up(NEW)
        for leaving, staying in ((OLD, NEW), (NEW, OLD)):
            running[staying] = [self.start(staying / "relmq-publisher"), self.consumer(staying)]
            self.until_relays(2)
            self.until(self.versions_at_work, 2)
            self.insert(each=20)
            for process in running[leaving]:
                self.kill(process)
            self.until_handled()
        self.handled_by("old")
        self.assertEqual(self.parked(), 0)
