"""A C handler crashes on one message, while seven other workers are in the middle of good ones."""

import signal

from .shop import Shop


class Crashes(Shop):
    def only_the_bad_message_is_parked(self, max_attempts):
        self.use("DO SLEEP(0.2)", kind="plugin", workers=8, max_attempts=max_attempts)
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
        self.assertLessEqual(len(consumers) - 1, 3 + max_attempts)

    def test_one_attempt(self):
        self.only_the_bad_message_is_parked(1)

    def test_five_attempts(self):
        self.only_the_bad_message_is_parked(5)

    def test_batches(self):
        self.configure(defaults="0.5")
        self.only_the_bad_message_is_parked(2)


class CrashesWithoutBroker(Crashes):
    servers = ("mysql",)
