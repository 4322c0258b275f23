#!/usr/bin/python3
"""test_check_status.py - the judge of status finds silence and false alarms, and nothing else."""
import unittest

from check_status import Observation, Problem, Progress, false_alarms, silent_standstills, unnamed

STILL = Problem("no-consumer", "orders", True)


def observed(times, *problems, health=200, waiting=5, finished=lambda at: 7):
    return [Observation(at, {"orders": Progress(waiting, finished(at)), "mails": Progress(1, at)}, problems, health)
            for at in times]


class Standstills(unittest.TestCase):
    def count(self, seen):
        return len(silent_standstills(seen, 10))

    def test_silence(self):
        self.assertEqual(silent_standstills(observed(range(11)), 10), ["orders from 0 to 10 s: no problems found"])

    def test_a_short_one_an_idle_queue_and_a_slow_queue_need_no_word(self):
        self.assertEqual(self.count(observed(range(10))), 0)
        self.assertEqual(self.count(observed(range(30), waiting=0)), 0)
        self.assertEqual(self.count(observed(range(30), finished=lambda at: at // 9)), 0)

    def test_status_and_health_must_both_say_so(self):
        self.assertEqual(self.count(observed(range(30), STILL, health=503)), 0)
        self.assertEqual(self.count(observed(range(30), STILL)), 1)
        self.assertEqual(self.count(observed(range(30), STILL._replace(stands_still=False), health=503)), 1)

    def test_a_problem_of_the_whole_will_do_but_not_one_of_another_queue(self):
        self.assertEqual(self.count(observed(range(30), Problem("broker-down", "", True), health=503)), 0)
        self.assertEqual(self.count(observed(range(30), STILL._replace(subject="mails.p1"), health=503)), 1)

    def test_status_may_be_a_little_late_but_must_not_fall_silent(self):
        self.assertEqual(self.count(observed(range(9)) + observed(range(9, 30), STILL, health=503)), 0)
        self.assertEqual(self.count(observed(range(9), STILL, health=503) + observed(range(9, 30))), 1)


class Harms(unittest.TestCase):
    def test_the_problem_must_tell_of_that_harm_in_that_queue(self):
        for name, subject, found in (("transaction-ended", "orders", []), ("latency", "orders", ["lost in orders"]),
                                     ("transaction-ended", "mails", ["lost in orders"])):
            seen = observed([0], Problem(name, subject, False)) + observed([1])
            self.assertEqual(unnamed(seen, [("orders", "lost")]), found)

    def test_stranded_messages_must_still_be_named_at_the_end(self):
        harms = [("orders", "stranded")]
        self.assertEqual(unnamed(observed([0]) + observed([1], STILL), harms), [])
        self.assertEqual(unnamed(observed([0], STILL) + observed([1]), harms), ["stranded in orders"])

    def test_false_alarms(self):
        self.assertEqual(false_alarms(observed(range(3))), [])
        self.assertEqual(false_alarms(observed([0, 1], STILL) + observed([2], health=0)),
                         ["/health 0", "no-consumer orders"])


if __name__ == "__main__":
    unittest.main()
