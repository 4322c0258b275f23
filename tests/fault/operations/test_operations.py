"""test_operations.py BUILD - the checker of scenes, its deadline, the expected failures, and the keys' coverage."""
import argparse
import contextlib
import fnmatch
import io
import itertools
import os
import random
import re
import unittest
from unittest import mock

from operations import expected, keys
from operations.audit import Facts, Message, find_harms, half_done_sagas
from operations.deadline import Deadline
from operations.run import DRAWN_KEYS, Result, choose, failed_scenes, with_second_tries
from operations.scenes import ON_REQUEST, all_scenes
from rig.servers import Failed

BUILD = os.environ["RELMQ_BINARY_DIR"]


class Harms(unittest.TestCase):
    WRITTEN = {1: Message("q", "a", ""), 2: Message("q", "b", "fails"), 3: Message("q", "a", "")}

    def found(self, effects, parked=(), waiting=0, unordered=()):
        harms = find_harms(Facts(self.WRITTEN, effects, set(parked), {"q": waiting}), set(unordered))
        return {harm: count for (_, harm), count in harms.items()}

    def test_keys_have_no_order_among_them(self):
        self.assertEqual(self.found([2, 1, 3]), {})

    def test_a_missing_message_is_lost_stranded_or_parked(self):
        self.assertEqual(self.found([2]), {"lost": 2})
        self.assertEqual(self.found([2], waiting=1), {"lost": 1, "stranded": 1})
        self.assertEqual(self.found([1], parked=[2, 3]), {"parked": 1})

    def test_a_second_effect_is_doubled_and_not_out_of_order(self):
        self.assertEqual(self.found([1, 2, 3, 1]), {"doubled": 1})

    def test_out_of_order_unless_no_order_is_promised(self):
        self.assertEqual(self.found([3, 2, 1]), {"out of order": 1})
        self.assertEqual(self.found([3, 2, 1], unordered=[1]), {})

    def test_sagas(self):
        steps = {(1, "pay"): 1, (1, "ship"): 1, (2, "pay"): 0, (3, "pay"): 0, (3, "ship"): 1}
        for ends, count in (({1: "done", 2: "undone"}, 0), ({3: "undone"}, 1), ({3: "done"}, 1), ({4: "done"}, 1)):
            self.assertEqual(half_done_sagas(ends, steps, ("pay", "ship")), count, ends)


class Delays(unittest.TestCase):
    IDLE_S, BUSY_S = 0.001, 0.05  # for a query

    def delayed(self, finished_at, query_s):
        """How many of the messages, which are finished at these times, miss a limit of 20 s."""
        deadline = Deadline(0, 20)
        for now in itertools.count(0, 0.25):
            deadline.note(now, waiting := sum(at > now for at in finished_at), query_s)
            if not waiting or deadline.has_passed(now):
                return waiting

    def test_a_slow_backlog_is_delayed_only_on_an_idle_machine(self):
        backlog = [12 + n / 10 for n in range(300)]
        self.assertEqual(self.delayed(backlog, self.BUSY_S), 0)
        self.assertGreater(self.delayed(backlog, self.IDLE_S), 0)

    def test_a_late_take_over_is_delayed_on_any_machine(self):
        self.assertEqual(self.delayed([19.5] * 100, self.IDLE_S), 0)
        self.assertEqual(self.delayed([21] * 100, self.BUSY_S), 100)

    def test_a_key_may_stand_still_for_the_limit_however_much_time_the_others_have_added(self):
        others = [n / 10 for n in range(300)]
        self.assertEqual(self.delayed([*others, 49], self.BUSY_S), 0)
        self.assertEqual(self.delayed([*others, 51], self.BUSY_S), 1)


class Expected(unittest.TestCase):
    def verdict(self, scene, *found):
        return expected.verdict([{"always": {"a/1": ["lost"]}, "sometimes": {"a/*": ["doubled"]}}], scene, set(found))

    def test_listed_findings(self):
        self.assertEqual(self.verdict("a/1", "lost"), expected.EXPECTED)
        self.assertEqual(self.verdict("a/1", "lost", "doubled"), expected.EXPECTED)
        self.assertEqual(self.verdict("a/2"), expected.PASSED)

    def test_another_finding_fails(self):
        self.assertEqual(self.verdict("a/1", "lost", "parked"), "FAILED: parked")
        self.assertEqual(self.verdict("b/1", "doubled"), "FAILED: doubled")

    def test_a_scene_that_passes_unexpectedly_fails(self):
        self.assertRegex(self.verdict("a/1"), "^FAILED: no lost")
        self.assertRegex(self.verdict("a/1", "doubled"), "^FAILED: no lost")

    def test_each_fault_has_a_scene_that_always_shows_it(self):
        names = all_scenes(BUILD)
        for fault in expected.read_faults((99,)):
            self.assertTrue(fault.get("always") and all(fault["always"].values()), fault["what"])
            for pattern in (*fault["always"], *fault.get("sometimes", ())):
                self.assertTrue(fnmatch.filter(names, pattern), pattern)


class SecondTries(unittest.TestCase):
    def conclude(self, *findings, error="", second=expected.PASSED, scenes=1):
        """Returns the numbers of second tries, of scenes that are named unstable, and of failed scenes."""
        played = [(Result("a/1", 1, 1, dict.fromkeys(findings, 1), [], error), "FAILED")] * scenes
        with (mock.patch("operations.run.play_all", return_value=[(None, second)]) as play,
              contextlib.redirect_stdout(io.StringIO()) as said):
            failed = failed_scenes(list(with_second_tries(argparse.Namespace(folder="f"), played)))
        return play.call_count, said.getvalue().count("--- UNSTABLE a/1"), len(failed)

    def test_a_late_scene_gets_one(self):
        self.assertEqual(self.conclude("delayed", scenes=3), (3, 3, 0))
        self.assertEqual(self.conclude("delayed", scenes=4), (4, 4, 4))
        self.assertEqual(self.conclude("delayed", second="FAILED: delayed"), (1, 0, 1))

    def test_a_harm_or_a_crash_gets_none(self):
        for finding in "lost", "doubled", "out of order", "stranded", "unexpected exits":
            self.assertEqual(self.conclude("delayed", finding), (0, 0, 1), finding)
        self.assertEqual(self.conclude(error="no effects"), (0, 0, 1))


class Choice(unittest.TestCase):
    def test_the_seed_gives_the_order_and_the_keys(self):
        names = list(all_scenes(BUILD))
        first, again, other = (choose(names, seed, "", None) for seed in (1, 1, 2))
        self.assertEqual(first, again)
        self.assertNotEqual(set(first), set(other))
        self.assertEqual(len(fnmatch.filter(first, "key/*")), DRAWN_KEYS)
        self.assertTrue(all(name.startswith("key/") for name in set(names) - {*first, *ON_REQUEST}))

    def test_patterns(self):
        self.assertCountEqual(choose(["a/1", "a/2", "b/1", "c/1"], 1, "a/*,c/1", None), ["a/1", "a/2", "c/1"])
        self.assertRaisesRegex(Failed, "no scene matches 'd'", choose, ["a/1"], 1, "a/*,d", None)


class Keys(unittest.TestCase):
    def test_each_key_gets_another_value_or_is_left_out_for_a_reason(self):
        for key in keys.read_table(BUILD):
            if not keys.is_left_out(key):
                self.assertTrue(keys.other_values(key, keys.draw_config(key, random.Random(1))),
                                f"{key.path} needs a line in VALUES or LEFT_OUT of tests/fault/operations/keys.py")

    def test_each_line_names_a_key(self):
        paths = [key.path for key in keys.read_table(BUILD)]
        self.assertEqual((keys.VALUES | keys.BESIDE).keys() - paths, set())
        for pattern in keys.LEFT_OUT:
            self.assertTrue(any(re.fullmatch(pattern, path) for path in paths), pattern)

    def test_the_type_gives_values_within_the_range(self):
        for default, kind, values in (("2", "a whole number from 1 to 5", [1, 5]), ("true", "true or false", [False]),
                                      ('"2s"', 'a duration like "5s", from "1s" to "1m"', ["1000ms", "8000ms"]),
                                      ('"a"', '"a", "b" or "c"', ["b", "c"]), ('""', "text of at most 9 bytes", []),
                                      ("0", "a whole number from 0 to 5", [])):
            self.assertEqual(keys.other_values(keys.Key("consumer.new", default, f"Help; {kind}"), {}), values)


if __name__ == "__main__":
    unittest.main()
