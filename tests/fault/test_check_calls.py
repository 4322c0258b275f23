#!/usr/bin/python3
"""test_check_calls.py - the checker of calls finds each kind of broken promise, and nothing else."""
import json
import tempfile
import unittest

from check_calls import CONCURRENCY, SECOND_SIGNAL, Call, Log, judge

AGAIN = "called again without a fault"


def call(seq, at, stream=1000, caller="calls-1"):
    return Call(stream, seq, f"{stream}-{seq}", caller, at, at + 1)


def fault(at, name="kill -9", target="calls-1", track="programs"):
    return {"track": track, "name": name, "target": target, "from": at, "to": at}


class Check(unittest.TestCase):
    """Each test starts with three correct calls of a key, and damages that record."""

    def setUp(self):
        self.written = {(1000, seq): "" for seq in (1, 2, 3)}
        self.calls = [call(1, 100), call(2, 200), call(3, 300)]

    def found(self, *faults, may_be_early=frozenset()):
        wrong, self.numbers = judge(self.written, self.calls, list(faults), may_be_early)
        return {what: messages for what, messages in wrong.items() if messages}

    def test_nothing(self):
        self.assertEqual(self.found(), {})
        self.assertEqual(list(self.numbers.values()), [3, 1, 0])

    def test_lost_and_unfounded(self):
        self.calls[1] = call(4, 400)
        self.assertEqual(self.found(), {"lost": [(1000, 2)], "unfounded": [(1000, 4)]})

    def test_a_request_with_a_repeat_under_another_key_may_be_early(self):
        self.calls[1] = call(2, 50)
        self.assertEqual(self.found(), {"out of order": [(1000, 2)]})
        self.assertEqual(self.found(may_be_early={(1000, 2)}), {})

    def test_a_request_with_a_repeat_must_not_be_late(self):
        self.calls[1] = call(2, 400)
        self.assertEqual(self.found(may_be_early={(1000, 2)}), {"out of order": [(1000, 3)]})

    def test_an_early_request_hides_no_overtaking_of_the_one_before_it(self):
        self.calls = [call(2, 100), call(3, 200), call(1, 300)]
        self.assertEqual(self.found(may_be_early={(1000, 2)}), {"out of order": [(1000, 3)]})

    def test_a_service_that_claims_may_lose_its_database(self):
        self.calls.append(call(3, 310))
        self.assertEqual(self.found(fault(300, "cut:", "writer-c to database", "links")), {AGAIN: [(1000, 3)]})
        self.assertEqual(self.found(fault(300, "cut:", "service to database", "links")), {})

    def test_doubled(self):
        self.calls.append(call(3, 310)._replace(id="another"))
        self.assertEqual(self.found(fault(300)), {"doubled": [(1000, 3)]})

    def test_out_of_order(self):
        for at in 50, 100.5:  # before the earlier call, and while it is open
            self.calls[1] = call(2, at)
            self.assertEqual(self.found(), {"out of order": [(1000, 2)]})

    def test_a_parked_message_has_left_the_order(self):
        self.written[1000, 2] = "parks"
        self.calls[1] = call(2, 400)
        self.assertEqual(self.found(), {})
        self.calls[2] = call(3, 50)
        self.assertEqual(self.found(), {"out of order": [(1000, 3)]})

    def test_a_repeat_needs_a_fault_that_met_the_call(self):
        self.calls.append(call(2, 250, caller="calls-2"))
        for cause in (fault(200.5), fault(200.5, "cut:", "calls-1 to database", "links"),
                      fault(200.5, target="service"), fault(195, "database killed", "", "database"),
                      fault(250, "SIGSTOP", "calls-2"), fault(200.5, SECOND_SIGNAL)):
            self.assertEqual(self.found(cause), {}, cause)
        for other in (fault(190), fault(220), fault(200.5, target="calls-2"), fault(200.5, "SIGTERM"),
                      fault(250, target="calls-2"), fault(200.5, "cut:", "calls-1 to broker", "links"),
                      fault(200.5, "broker killed, node", "1", "broker")):
            self.assertEqual(self.found(other), {AGAIN: [(1000, 2)]}, other)

    def test_a_fault_explains_no_more_calls_than_can_be_open(self):
        streams = range(1000, 1001 + CONCURRENCY)
        self.written = {(stream, 1): "" for stream in streams}
        self.calls = [call(1, at, stream) for at in (100, 200) for stream in streams]
        self.assertEqual(len(self.found(fault(100))[AGAIN]), 1)
        self.assertEqual(self.found(fault(100), fault(101)), {})

    def test_calls_are_shared_out_among_their_faults(self):
        both, first = range(1000, 1000 + CONCURRENCY), [2000]
        self.written = {(stream, 1): "" for stream in [*both, *first]}
        self.calls = [call(1, at, stream)._replace(ended=at + 50) for at in (90, 200) for stream in both]
        self.calls += [call(1, at, first[0]) for at in (100, 200)]
        self.assertEqual(self.found(fault(100), fault(130)), {})

    def test_the_log_is_read_by_whole_lines(self):
        line = json.dumps(self.calls[0]).encode() + b"\n"
        with tempfile.NamedTemporaryFile(buffering=0) as file:
            log = Log(file.name)
            file.write(line + line[:9])
            self.assertEqual(log.read(), self.calls[:1])
            file.write(line[9:])
            self.assertEqual(log.read(), self.calls[:1] * 2)


if __name__ == "__main__":
    unittest.main()
