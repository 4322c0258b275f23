"""A queue's `rate`. A busy machine delays calls and so brings some closer together, but it cannot make more of them. So
the tests demand a least time for all calls, and only print the fullest second."""

import bisect
import time

from tests.rig import quick

from .calls import Calls, done, ids

ROUNDS = "agreement.round_ms=200"


class Rated(Calls):
    def setUp(self):
        super().setUp()
        self.times = []
        self.service.follow(self.timed(done))

    def timed(self, rule):
        def note(call):
            self.times.append(time.monotonic())
            return rule(call)
        return note

    def check_rate(self, rate, began):
        """`began` is before the first permit. The last permit may be for a twentieth of the rate."""
        times = self.times
        fullest = max(bisect.bisect_left(times, at + 1) - i for i, at in enumerate(times))
        mean = (len(times) - 1) / (times[-1] - times[0])
        print(f"rate {rate}: {len(times)} calls, at most {fullest} in a second, {mean:.2f} in the mean")
        self.assertLessEqual(len(times), (times[-1] - began + 0.025) * rate + max(1, rate // 20))

    def run_at(self, rate, messages, processes=1):
        others = [self.launch(ROUNDS) for _ in range(processes)][:-1]
        self.until(self.subscribed, [True] * processes)
        began = time.monotonic()
        self.put(messages)
        self.until(lambda: len(self.service.ids(200)), len(messages))
        self.check_rate(rate, began)
        for process in others:
            self.stop(process)
        self.finish(messages)


class Rate(Rated):
    def test_a_fraction_holds_across_kills(self):
        self.use(0, rate=0.5)
        self.put(messages := ids(range(3)))
        began = time.monotonic()
        for count in 1, 2:
            self.launch()
            self.until(lambda count=count: len(self.marked()) >= count)
            self.kill_process()
        self.launch()
        self.finish_timed(messages)
        self.check_rate(0.5, began)
        self.assertLessEqual(self.column("SELECT prefetch FROM relmq_layout")[0], 17)

    def finish_timed(self, messages):
        self.until(self.marked, sorted(messages))
        self.finish(messages)

    def test_three_processes_share_it_and_retries_count(self):
        self.use(5, {"prefetch": 5}, rate=30, partitions=3, on_error="attempt")
        self.service.follow(self.timed(lambda call: 500 if call.attempt == 1 else 200))
        self.run_at(30, ids(range(20), range(2)), processes=3)
        self.assertEqual(len(self.times), 80)  # two calls each

    def test_it_is_a_bottleneck_and_no_problem(self):
        self.use(0, alerts={"latency": "10ms", "latency_messages": 1, "message_stuck": "1s"}, rate=0.001)
        self.put(messages := ids(range(2)))
        self.launch(ROUNDS)
        self.until(lambda: self.bottleneck() == "rate" and self.reports()[0]["bottleneck"]["for_ms"] > 1500)
        self.assertIn("waited for the queue's rate, which is 0.001 a second",
                      self.call("relmq", "status", config=self.sections))
        self.assertEqual([each for each in self.status()["problems"] if each["subject"] == "work"], [])
        self.assertEqual(len(self.times), 1)
        self.stop(self.process)
        self.use(0, rate=10)  # does not wait for the old rate's next call
        self.launch()
        self.finish(messages)

    @quick
    def test_a_duplicate_is_no_call(self):
        self.use(0, rate=0.001)
        self.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES (%s, 'a.0'), (%s, 'a.1')", self.inbox, self.inbox)
        self.put(["a.0", "a.1", "a.2"])
        self.launch()
        self.until(self.service.ids, ["a.2"])
        self.finish(["a.2"])

    def test_statements_have_a_rate_too_and_delay_no_other_queue(self):
        self.use(0, {"workers": 1}, rate=0.001)
        queues = self.sections["consumer"]["queues"]
        queues[0]["handler"] = {"kind": "sql", "statements": ["DO 1"]}
        queues.append({"queue": "next", "name": "n" + self.inbox, "rate": 100, "handler": queues[0]["handler"]})
        self.put(messages := ids(range(2)))
        self.put(ids(range(150), [1]), "next")
        began = time.monotonic()
        self.launch()
        self.until(lambda: self.column("SELECT COUNT(*) FROM message_inbox WHERE consumer = %s", "n" + self.inbox),
                   [150])
        self.assertGreater(time.monotonic() - began, 1.45)
        self.assertEqual(len(self.marked()), 1)
        self.sql("UPDATE relmq_layout SET next_call_us = NULL")
        self.stop(self.process)
        self.launch()
        self.until(self.marked, messages)
        self.stop(self.process)

    def test_what_waits_long_leaves_a_prefetch_that_cannot_fall(self):
        self.use(0, rate=10)
        self.sql("INSERT INTO relmq_layout (queue, changed_at, prefetch) VALUES ('work', NOW(), 2000)")
        self.put(messages := ids(range(2), range(10)))
        began = time.monotonic()
        self.launch("defer.rate_ms=300")
        self.until_logged(self.process, "have waited long for the queue's rate")
        self.finish_timed(messages)
        self.check_rate(10, began)


class Figures(Rated):
    def measure(self, rate, processes):
        self.use(50, {"report_interval": "1s"}, rate=rate, partitions=processes)
        self.run_at(rate, ids(range(rate), range(10)), processes)

    def test_10_in_three_processes(self):
        self.measure(10, 3)

    def test_200_in_three_processes(self):
        self.measure(200, 3)
