"""Today's programs finish a move to RabbitMQ that the release has begun. The rows that wait in the database go
before the messages in the broker."""

from .numbered import Numbered
from .old_and_new import FORCE, NEW, OLD

BROKER = "SELECT broker FROM relmq_broker"


class ChangeOver(Numbered):
    def begin(self, programs):
        self.configure(broker="none")
        self.set_up(programs)
        return self.start(programs / "relmq-publisher")

    def test_today_finishes_the_move_of_the_release(self):
        relay, consumer = self.begin(OLD), self.consumer(OLD)
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES ('work', 'parked', 'no JSON')")
        self.until(self.parked, 1)
        self.stop(consumer)
        self.write()
        self.stop(relay)
        self.configure(broker="rabbitmq")
        self.set_up(OLD)
        relay = self.start(OLD / "relmq-publisher")
        self.until_sql(BROKER, "rabbitmq")
        self.write()
        self.stop(relay)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_deferred"), self.written // 2)

        self.upgrade()
        self.call(NEW / "relmq-publisher", config={"broker": "none"}, status=2)
        running = [self.start(NEW / "relmq-publisher"), self.consumer(NEW)]
        self.write()
        self.until_handled()
        self.sql("UPDATE message_parked SET payload = JSON_OBJECT('n', %s)", self.written)
        self.written += 1
        self.call("relmq", "parked", "replay", "--from", "table", "--yes", *FORCE)
        self.until_handled()
        self.stop(*running)
        self.assertEqual((self.late(), self.number("SELECT COUNT(*) FROM message_deferred")), (0, 0))

    def test_today_leaves_the_broker_that_the_release_has_used(self):
        self.set_up(OLD)
        running = [self.start(OLD / "relmq-publisher"), self.consumer(OLD)]
        self.handled_by("old")
        self.stop(*running)
        self.insert()
        self.upgrade()
        self.begin(NEW)
        self.consumer(NEW)
        self.until_handled()
        self.assertEqual((self.sql(BROKER), self.late(), self.sql("SELECT * FROM relmq_loss")), ("none", 0, ""))
