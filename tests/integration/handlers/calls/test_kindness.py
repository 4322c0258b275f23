"""Who pays when calls fail: a service in trouble costs its messages nothing, and a bad message is still parked.
tests/unit/consumer/test_breaker.c has the rules one by one."""

import asyncio
from unittest import mock

from tests.rig import BUILD, manage

from .calls import Calls, ids

PARKED = "SELECT msg_id FROM message_failure WHERE consumer = %s AND state = 2"


class Parking(Calls):
    def finish_but(self, messages, bad):
        """Only the bad messages are parked, and the others have lost no attempt."""
        good = sorted(set(messages) - set(bad))
        self.until(self.marked, good)
        self.until(lambda: self.status()["queues"][0]["parked"], len(bad))
        self.stop(self.process)
        manage("DELETE", f"queues/{self.name}/work.parked/contents")
        self.assertEqual({call.id for call in self.service.calls if call.attempt > 1} - set(bad), set())


class Http(Parking):
    def test_a_service_that_bears_ten_calls_is_not_stormed(self):
        def bear_ten(call):
            if len(self.service.open) > 10:
                return 429
            asyncio.get_running_loop().call_later(0.01, self.service._answer, call, 200)
            return None

        messages = ids(range(200), range(3))
        self.put(messages)
        self.service.follow(bear_ten)
        self.use(200)
        self.launch()
        self.until(self.marked, sorted(messages))
        self.stop(self.process)
        self.assertLess(len(self.service.ids(429)), len(messages))
        self.assertLess(sum(call.attempt > 1 for call in self.service.calls), 3)

    def test_messages_that_always_get_503_are_parked(self):
        messages, bad = ids(range(100)), ids([3, 70])
        self.put(messages)
        self.service.follow(lambda call: 503 if call.id in bad else 200)
        self.use(20, max_attempts=1)
        self.launch()
        for n in range(1, 12):  # a strike needs a success right before it
            calls = len(self.service.calls)
            self.until(lambda: all(msg_id in self.service.ids()[calls:] + self.column(PARKED, self.inbox)
                                   for msg_id in bad))
            messages += ids([0], [n])
            self.put(messages[-1:])
            self.until(lambda: messages[-1] in self.marked())
        self.finish_but(messages, bad)

    def test_a_service_that_crashes_costs_no_attempt(self):
        messages = ids(range(50), range(2))
        self.put(messages)
        self.use(50, max_attempts=1)
        self.launch()
        self.until_open(50)
        self.service.cut()
        self.until(lambda: len(self.service.calls) > 50)
        self.finish(messages)

    def one_refused_message_is_parked(self, concurrency, status):
        """The refusal is the message's fault only if a later call succeeds. Until then its second call stays open."""
        bad, good = ids([0]), ids(range(1, 20))
        self.put(bad)
        self.service.follow(lambda call: status if len(self.service.calls) == 1 else None if call.id in bad else 200)
        self.use(concurrency, max_attempts=2)
        self.launch("breaker.refusal_ms=2000")
        self.until(lambda: len(self.service.calls), 2)
        self.put(good)
        self.until(self.marked)
        self.service.follow(lambda call: status if call.id in bad else 200)
        self.finish_but(bad + good, bad)
        self.assertEqual({call.attempt for call in self.service.calls}, {1, 2})

    def test_one_403_among_successes_is_parked(self):
        self.one_refused_message_is_parked(10, 403)

    def test_one_401_is_parked_without_concurrency(self):
        self.one_refused_message_is_parked(None, 401)

    def test_after_a_row_of_forbidden_messages_a_new_one_is_tried_first(self):
        bad, good = ids(range(20)), ids([20])
        self.put(bad)
        self.service.follow(lambda call: 403 if call.id in bad else None)
        self.use(20)
        self.launch()
        self.until(lambda: len(self.service.calls) > len(bad))
        self.put(good)
        before = len(self.service.calls)
        self.until(lambda: good[0] in self.service.ids())
        self.assertLess(len(self.service.calls) - before, 4)
        self.service.follow(lambda call: 403 if call.id in bad else 200)
        while len(self.column(PARKED, self.inbox)) < len(bad):  # each strike needs a success
            self.assertLess(len(good), 1000)
            good += ids([20], [len(good)])
            self.put(good[-1:])
            self.until(lambda: good[-1] in self.marked())
        self.finish_but(bad + good, bad)

    def test_an_expired_token_parks_nothing_without_concurrency(self):
        messages = ids(range(10), range(3))
        self.put(messages)
        file = self.folder / "headers"
        file.write_text("Authorization: old\n")
        self.service.follow(lambda call: 403 if call.token == "old" and len(self.service.calls) > 4 else 200)
        self.use(None, handler={"headers_file": str(file)}, max_attempts=1)
        self.launch()
        self.until(lambda: any(self.service.ids(403).count(msg_id) > 1 for msg_id in messages))
        self.until_logged(self.process, "refuses the caller")
        file.write_text("Authorization: new\n")
        self.until(self.marked, sorted(messages))
        self.finish(messages)

    def test_a_proxy_that_refuses_the_tunnel_pauses_the_queue(self):
        async def refuse(reader, writer):
            await reader.readuntil(b"\r\n\r\n")
            writer.write(b"HTTP/1.1 407 -\r\nContent-Length: 0\r\n\r\n")

        messages = ids(range(3))
        self.put(messages)
        self.use(3, handler={"url": "https://service.invalid/"}, max_attempts=1)  # only the proxy is told this name
        with mock.patch.object(self.service, "serve", refuse), \
                mock.patch.dict(self.env, https_proxy=f"http://127.0.0.1:{self.service.port}", no_proxy="",
                                NO_PROXY=""):
            self.launch()
            self.until(lambda: "HTTP 407 from the proxy" in str(self.status()["problems"]))
            self.stop(self.process)
        self.use(3, max_attempts=1)
        self.launch()
        self.finish(messages)

    def test_too_few_open_files_or_too_small_a_prefetch_are_named(self):
        self.use(500, {"prefetch": 499})
        self.assertIn("remove prefetch, or raise it", self.call("relmq-consumer", config=self.sections, status=2))
        self.use(500)
        said = self.call("/usr/bin/prlimit", "--nofile=600", BUILD / "relmq-consumer", config=self.sections, status=2)
        self.assertIn("but the hard limit is 600", said)


class Exec(Parking):
    kind = "exec"

    def test_a_message_that_ends_the_program_is_parked_alone(self):
        messages, bad = ids(range(60)), ids([7])
        self.put(messages)
        self.service.follow(lambda call: call.link.write(b"crash\n") if call.id in bad else 200)
        self.use(30, max_attempts=1)
        self.launch()
        self.finish_but(messages, bad)

    def test_a_line_that_times_out_leaves_the_program_and_its_other_calls_alone(self):
        def answer_slowly(call):
            if call.key != "hangs":
                asyncio.get_running_loop().call_later(0.1, self.service._answer, call, 200)

        messages = ids([0], range(60))
        self.put(["hangs.0", *messages])
        self.service.follow(answer_slowly)
        self.use(5, {"workers": 1}, handler_timeout="4s", max_attempts=1, outage_limit="0s")
        self.launch()
        self.until_logged(self.process, "gave no answer within 4000 ms")
        self.service.release("hangs.0")  # too late
        self.finish_but(["hangs.0", *messages], ["hangs.0"])
        self.assertEqual(len({call.link for call in self.service.calls}), 1)
