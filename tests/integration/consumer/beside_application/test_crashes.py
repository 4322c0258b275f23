"""A C handler crashes on one message, while seven other workers are in the middle of good ones."""

import signal

from .shop import STOP, Shop


class Crashes(Shop):
    def only_the_bad_message_is_parked(self, max_attempts, uncounted=3, **keys):
        self.use("DO SLEEP(0.2)", kind="plugin", workers=8, max_attempts=max_attempts, **keys)
        self.write(*range(3))
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload)"
                 " VALUES ('bad', 'q', 'bad', 'DO SLEEP(0.05)\ncrash')")
        self.write(*range(36))
        self.relay()
        consumers = [self.start("relmq-consumer")]

        def outcome():
            if consumers[-1].poll() == -signal.SIGKILL:
                consumers.append(self.start("relmq-consumer"))
            return (self.number("SELECT COUNT(*) FROM message_inbox WHERE state = 1"),
                    self.sql("SELECT msg_id FROM message_failure"))

        self.until(outcome, (39, "bad"))
        self.assertLessEqual(len(consumers) - 1, uncounted + max_attempts)

    def test_one_attempt(self):
        self.only_the_bad_message_is_parked(1)

    def test_five_attempts(self):
        self.only_the_bad_message_is_parked(5)

    def test_batches(self):
        self.only_the_bad_message_is_parked(2, uncounted=4, batch_max=100)


class CrashesWithoutBroker(Crashes):
    servers = ("mysql",)

    def test_the_messages_of_a_crashed_batch_still_run_side_by_side(self):
        self.use(STOP, workers=4)
        self.write(*range(40))
        self.relay()
        self.sql("UPDATE message_deferred SET starts = 1; INSERT INTO message_inbox (consumer, msg_id, state)"
                 " SELECT consumer, msg_id, 2 FROM message_deferred")
        self.start("relmq-consumer")
        self.until_done(40)
        self.assertLess(self.number("SELECT SUM(attempts) FROM message_inbox"), 40)  # only a run alone is counted
