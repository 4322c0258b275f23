"""No difference hides among the moving keys, and a message on its way is no finding."""

import itertools
import json
from collections import Counter

from .checks import Checks, counts, shell

ROWS = [[n, n] for n in range(200)]
WRONG = [[n, -1 if n == 199 else n] for n in range(200)]


class Looks(Checks):
    def in_turn(self, name, *looks):
        """A side with these rows in look after look. The last ones stay."""
        for look in range(5):
            rows = looks[min(look, len(looks) - 1)]
            (self.folder / f"{name}.{look}").write_text("".join(json.dumps(row) + "\n" for row in rows))
        (self.folder / name).write_text("")
        return shell(f"cat {name}.$(wc -l <{name}) && echo $RELMQ_LOOK >>{name}")

    def run_looks(self, expected, found, status, **keys):
        self.sql("DELETE FROM message_check")
        self.check(self.in_turn("e", *expected), self.in_turn("f", *found), **keys)
        return json.loads(self.reconcile("--json", "--limit=all", status=status))

    def looks(self):
        return (self.folder / "f").read_text().split()

    def test_a_side_that_is_emptied_or_cut_hides_nothing(self):
        for expected, found, only, wanted in [
                ([ROWS], [WRONG, []], "all", {"missing": 200}),
                ([ROWS], [WRONG, ROWS[:150]], "all", {"missing": 50}),
                ([ROWS, []], [WRONG], "all", {"extra": 200}),
                ([ROWS], [WRONG, [], WRONG], "all", {"different": 1, "moving": 199}),
                ([ROWS], [WRONG, [], WRONG], "different", {"different": 1}),
                ([ROWS, [], ROWS], [WRONG, [], WRONG], "all", {"different": 1}),
                ([ROWS, ROWS[:199], ROWS], [ROWS[:199]], "missing", {"missing": 1}),
                ([ROWS], [ROWS + [[200, 0]], ROWS, ROWS + [[200, 0]]], "all", {"extra": 1})]:
            with self.subTest(wanted=wanted, only=only):
                self.assertEqual(counts(self.run_looks(expected, found, 1, only=only)), wanted)

    def test_differences_that_leave_with_most_of_a_side_are_not_known_to_be_gone(self):
        for expected, found, only in [([ROWS, []], [WRONG, []], "all"), ([ROWS, ROWS[:60]], [WRONG, ROWS[:60]], "all"),
                                      ([ROWS], [WRONG, []], "different"), ([ROWS, []], [[]], "all")]:
            self.assertTrue(self.run_looks(expected, found, 1, only=only)["shrunk"])
            self.assertEqual(self.runs("2 * expected_rows < usual_expected OR 2 * found_rows < usual_found"), [(1,)])
        self.check((ROWS, []), (WRONG, []))
        self.assertRegex(self.reconcile(status=1), "^points: not known, 1 moving.*\n.*less than half")

    def test_a_wrong_value_that_keeps_changing(self):
        def balances(off):
            return [[["anna", look + off]] for look in range(5)]

        result = self.run_looks(balances(1), balances(0), 1)
        self.assertEqual(result["findings"],
                         [{"kind": "different", "key": "anna", "expected": "5", "found": "4", "changing": True}])
        self.assertEqual(self.looks(), ["1", "2", "2", "2", "2"])
        self.check(self.in_turn("e", *balances(1)), self.in_turn("f", *balances(0)))
        self.assertIn("expected 5, found 4 (keeps changing", self.reconcile(status=1))

    def test_a_busy_system_has_no_findings(self):
        orders = [ROWS[:100 + 10 * look] for look in range(5)]
        self.assertEqual(counts(self.run_looks(orders, [rows[:-2] for rows in orders], 0)), {"moving": 6})
        self.assertEqual(len(self.looks()), 3)
        self.assertEqual(counts(self.run_looks([[]], [ROWS, []], 0)), {"moving": 200})  # deletions on their way
        self.assertEqual(counts(self.run_looks([ROWS[:1], []], [[]], 0)), {"moving": 1})  # an order is withdrawn

    def test_a_difference_that_stands_still_takes_two_looks(self):
        self.run_looks([ROWS], [WRONG], 1)
        self.assertEqual(len(self.looks()), 2)

    def test_every_course_of_a_key(self):
        """In each look a key is (a)greed, (u)nseen, (m)issing, (t)wice, or different in one of two ways."""
        sides = {"a": ([1], [1]), "u": ([], []), "m": ([1], []), "t": ([1], [1, 1]), "d": ([1], [2]), "D": ([1], [3])}
        courses = ["".join(course) for course in itertools.product(sides, repeat=5)]
        expected, found = ([[[key, value] for key in courses for value in sides[key[look]][side]] for look in range(5)]
                           for side in range(2))
        result = self.run_looks(expected, found, 1)
        kinds = {finding["key"]: finding["kind"] for finding in result["findings"]}
        for key in courses:
            seen = key.replace("u", "")
            if key.endswith(("a", "uu")) or (key[:4].strip("au") == "" and key[4] != "u"):
                self.assertNotIn(key, kinds)
            elif key[3] == key[4] or (key[:2] != "uu" and "a" not in key):
                self.assertEqual(kinds[key], {"m": "missing", "t": "twice"}.get(seen[-1], "different"))
        differed = sum(key.strip("au") != "" for key in courses)
        self.assertEqual(counts(result), Counter(kinds.values()) | Counter(moving=differed - len(kinds)))
