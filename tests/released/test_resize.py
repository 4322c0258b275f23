"""Today's consumer finishes a resize that the release has begun, with every key in order and in its partition."""

from tests.rig import manage

from .numbered import WAIT, Numbered
from .old_and_new import NEW, OLD


class Resize(Numbered):
    def prepare(self):
        super().prepare()
        self.install()
        self.relay = self.start(OLD / "relmq-publisher")

    def upgrade(self):
        self.stop(self.relay)
        super().upgrade()
        self.start(NEW / "relmq-publisher")

    def until_layout(self, count):
        self.until_sql("SELECT partitions, wanted FROM relmq_layout", f"{count} {count}")

    def block_handlers(self):
        """They wait until the returned session commits."""
        session = self.session()
        session.begin()
        session.sql("SELECT id FROM barrier FOR UPDATE")
        return session

    def test_today_finishes_that_of_the_release(self):
        before, after = 2, 3
        consumer = self.join(self.consumer(OLD, partitions=before))
        self.until_layout(before)
        barrier = self.block_handlers()
        self.write(keys=1)
        self.until_sql("SELECT COUNT(*) > 0 FROM information_schema.processlist"
                       f" WHERE db = DATABASE() AND info LIKE '{WAIT}%'", 1)
        self.kill(consumer)
        consumer = self.consumer(OLD, partitions=after)
        # Only the partition of that one key cannot answer its marker.
        self.until_sql("SELECT partitions, wanted, BIT_COUNT(drained) FROM relmq_layout",
                       f"{before} {after} {before - 1}")
        self.write()
        self.kill(consumer)
        self.upgrade()
        barrier.commit()
        self.consumer(NEW, partitions=after)
        self.until_layout(after)
        self.until_handled()
        self.handled_by("new")
        self.assertEqual((self.late(), self.parked()), (0, 0))

    def test_a_key_keeps_its_partition(self):
        """Key number n has 2^n messages, so the length of a partition tells its keys."""
        def lengths():
            return [manage("GET", f"queues/{self.name}/work.p{n}").get("messages", 0) for n in range(3)]

        self.block_handlers()
        rows = [f"('work', 'key-{n}', '{{}}')" for n in range(6) for _ in range(2 ** n)]
        seen = []
        for rounds, programs in enumerate((OLD, NEW), 1):
            if programs == NEW:
                self.upgrade()
            consumer = self.join(self.consumer(programs, partitions=3))
            self.until_layout(3)
            self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES " + ", ".join(rows))
            self.until(lambda: sum(lengths()), rounds * len(rows))
            self.until(lambda: manage("GET", f"queues/{self.name}/work").get("messages"), 0)
            seen.append(lengths())
            self.kill(consumer)
        self.assertEqual(seen[1], [2 * length for length in seen[0]])
