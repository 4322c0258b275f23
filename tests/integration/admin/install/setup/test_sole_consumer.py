"""A foreign queue that holds keys, and lacks x-single-active-consumer, gets one consumer at a time."""

from tests.rig import manage

from .neighbour import Neighbour

STANDS_BY = "standing by until it has no other consumer"


class Sole(Neighbour):
    def stand_by_and_take_over(self, **arguments):
        self.declare(self.queue, **arguments)
        self.configure(consumer={"queues": [self.entry | {"on_retry": "hold_key", "key_from": "queue"}]})
        self.setup()
        consumers = [self.start("relmq-consumer") for _ in range(3)]
        self.until(lambda: sum(STANDS_BY in consumer.log() for consumer in consumers), 2)
        self.publish("a", "done")
        self.until_sql("SELECT COUNT(*) FROM effects", 1)
        self.until(self.problems, [])

        self.stop(next(consumer for consumer in consumers if STANDS_BY not in consumer.log()))
        self.publish("b", "done")
        self.until_sql("SELECT COUNT(*) FROM effects", 2)
        self.assertEqual(sum("taking over" in consumer.log() for consumer in consumers), 1)

    def test_a_classic_queue(self):
        self.stand_by_and_take_over()

    def test_a_quorum_queue(self):
        self.stand_by_and_take_over(queue_type="quorum")

    def test_consumers_share_a_queue_that_holds_no_keys(self):
        self.declare(self.queue)
        self.setup()
        for _ in range(2):
            self.start("relmq-consumer")
        self.until(lambda: manage("GET", f"queues/{self.vhost}/{self.queue}").get("consumers"), 2)
