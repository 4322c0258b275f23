"""A foreign queue that holds keys, and lacks x-single-active-consumer, gets one consumer at a time."""

from tests.rig import manage

from .neighbour import Neighbour

STANDS_BY = "standing by, to keep each key's order"


class Sole(Neighbour):
    def hold_keys(self, **arguments):
        self.declare(self.queue, **arguments)
        self.configure(consumer={"queues": [self.entry | {"on_retry": "hold_key", "key_from": "queue"}]})
        self.setup()

    def stand_by_and_take_over(self, **arguments):
        self.hold_keys(**arguments)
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

    def test_the_log_says_why_a_free_queue_is_not_consumed(self):
        self.hold_keys()
        rival = self.session()
        rival.sql("DO GET_LOCK(CONCAT('relmq.subscribe.', LEFT(SHA2(DATABASE(), 256), 32)), 0)")
        self.until_logged(self.start("relmq-consumer"), f"{STANDS_BY}: another consumer is subscribing")

        rival.sql("DO RELEASE_ALL_LOCKS()")
        self.publish("a", "done")
        self.until_sql("SELECT COUNT(*) FROM effects", 1)

    def test_consumers_share_a_queue_that_holds_no_keys(self):
        self.declare(self.queue)
        self.setup()
        for _ in range(2):
            self.start("relmq-consumer")
        self.until(lambda: manage("GET", f"queues/{self.vhost}/{self.queue}").get("consumers"), 2)
