"""A queue with one attempt repeats no call that has failed."""

from tests.integration.consumer.once_per.orders import CALLS, ByHttp, message

from .test_replays import Replays


class Http(ByHttp, Replays):
    def test_a_call_that_fails_during_a_pause_is_parked(self):
        self.begin(outage_limit="0s")
        gate = self.lock_gate()
        self.write(message("sms", 42, gate="slow"))
        self.until_running("slow")

        pause = self.start("relmq", "queue", "pause", "orders")
        self.until_sql("SELECT paused_at < UTC_TIMESTAMP(6) - INTERVAL 5 SECOND FROM relmq_layout"
                       " WHERE queue = 'orders'", 1)
        gate.sql("DELETE FROM gates WHERE name = 'slow'; COMMIT")
        self.until(pause.poll, 0)

        self.call("relmq", "queue", "resume", "orders")
        self.run_each(message("next", 43))
        self.until(lambda: list(self.parked()), ["sms"])
        self.assertEqual(self.sql(CALLS), "sms as sms,next as next")
