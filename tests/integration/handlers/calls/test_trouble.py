"""What holds a queue of calls back, and what `relmq status` says about it."""

import re

from .calls import Calls, done, ids


class Trouble(Calls):
    def problems(self):
        return {problem["name"]: problem["sentence"] for problem in self.status()["problems"]}

    def until_said(self, cause, words):
        self.until(self.bottleneck, cause)
        self.until(lambda: bool(re.search(f"bottleneck: for .*{words}",
                                          self.call("relmq", "status", config=self.sections))))

    def test_busy_calls_are_named_and_are_no_problem(self):
        messages = ids(range(10))
        self.put(messages)
        self.use(3)
        self.launch()
        self.until_said("concurrency", "concurrency is 3; raise it")
        self.assertEqual(set(self.problems()), {"no-consumer"})  # of the other queues
        serve = self.await_page(self.start("relmq", "serve", config=self.sections))
        for path, text in [("queue?name=work", "concurrency is 3"),
                           ("metrics", 'bottleneck{queue="work",cause="concurrency"} 1')]:
            answer = self.get("/" + path)
            self.assertEqual((answer.status, text in answer.text), (200, True), answer.text)
        self.stop(serve)
        self.service.follow(done)
        self.until(self.bottleneck, "none")
        self.finish(messages)

    def test_a_prefetch_with_too_few_keys_is_named(self):
        first, later = ids([0], range(20)), ids([1])
        self.put(first)
        self.put(later)
        self.use(5, {"prefetch": 16})
        self.launch("defer.blocked_ms=600000")
        self.until_said("prefetch", "the 16 prefetched messages have had too few keys")
        self.assertEqual(self.service.open_ids(), first[:1])
        self.service.follow(done)
        self.until(self.bottleneck, "none")
        self.finish(first + later)

    def test_a_queue_without_the_key_is_told_to_set_it(self):
        messages = ids(range(200))
        self.put(messages)
        self.use(None, {"batch_max": 1, "prefetch": 200})
        self.launch()
        self.until_open(4)
        for msg_id in self.service.open_ids():
            self.service.release(msg_id)
        self.until_said("workers", "consumer.workers is 4; set the queue's concurrency")
        self.finish(messages)
        self.assertEqual(self.service.most, 4)

    def test_an_overloaded_service_gets_fewer_calls_and_costs_few_attempts(self):
        messages = ids(range(200))
        self.put(messages)
        self.use(100, max_attempts=3)
        self.launch()
        self.until_open(100)
        self.service.follow(lambda call: 503 if len(self.service.open) > 10 else None)
        self.service.follow(lambda call: None)
        self.until(lambda: len(self.service.open) > 10)  # the probe
        self.service.release(self.service.open[-1].id)
        self.until_said("overload", r"which gets \d\d? calls at once although the queue's concurrency is 100")
        self.finish(messages)
        self.assertLess(sum(call.attempt > 1 for call in self.service.calls), 10)

    def refusal_pauses_the_queue(self, status):
        messages = ids(range(30))
        self.put(messages)
        file = self.folder / "headers"
        file.write_text("Authorization: Bearer secret-1\n")
        self.service.follow(lambda call: status if call.token.endswith("1") else 200)
        self.use(10, handler={"headers_file": str(file)})
        self.launch()
        self.until(lambda: f"HTTP {status}" in self.problems().get("queue-paused", ""))
        self.assertNotIn("secret", str(self.status()) + self.process.log())
        file.write_text("Authorization: Bearer secret-2\n")
        self.until(lambda: "queue-paused" in self.problems(), False)
        self.finish(messages)

    def test_an_expired_token_pauses_the_queue(self):
        self.refusal_pauses_the_queue(401)

    def test_a_refusal_of_a_proxy_pauses_the_queue(self):
        self.refusal_pauses_the_queue(407)

    def test_a_service_that_is_down_becomes_a_problem_after_a_while(self):
        messages = ids(range(3))
        self.put(messages)
        self.service.follow(lambda call: 503)
        self.use(3, max_attempts=1000)
        self.launch()
        self.until_said("pause", "HTTP 503")
        self.assertNotIn("queue-paused", self.problems())
        self.sections["alerts"]["message_stuck"] = "1ms"
        self.until(lambda: "queue-paused" in self.problems())
        self.finish(messages)
