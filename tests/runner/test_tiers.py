"""Which cases a tier runs, with the real ctest, Criterion and unittest. Then the rules for the marks of this tree."""

import re
import sys
import unittest

from tests.rig import BUILD, SOURCE, Case

from . import ctest_log, entries, tiers

IN_PYTHON = """
import unittest
quick = gate = lambda case: case

class MixIn:
    @quick
    def test_a(self): pass
    def test_a_longer(self): pass
    @gate
    def test_b(self): pass

class Heir(MixIn, unittest.TestCase): pass

class Other(MixIn, unittest.TestCase):
    def test_a(self): pass
"""
PYTHON = [sys.executable, "-B", "-m", "unittest", "-v"]
CRITERION = [BUILD / "tests/runner/test_runner", "-j1", "--verbose"]
C_CASES = re.findall(r"^Test\(sample, (\w+)", (SOURCE / "tests/runner/samples.c").read_text(), re.M)


class Choice(Case):
    servers = ()

    def ctest(self, tier, *defined, marks=""):
        (self.folder / "tests/unit").mkdir(parents=True, exist_ok=True)
        (self.folder / "tests/unit/test_c.c").write_text(marks)
        (self.folder / "sample.py").write_text(IN_PYTHON)
        entries.write(self.folder, [each | {"WORKING_DIRECTORY": self.folder} for each in defined])
        entries.write(self.folder / tier, tiers.choose(entries.read(self.folder), tier, self.folder))
        return ctest_log.read(self.call("ctest", "--test-dir", tier, "--verbose", status=(0, 8)))

    def python_cases(self, tier, *names):
        ran = self.ctest(tier, {"name": "integration.p", "command": [*PYTHON, *names]})
        cases = re.findall(r"\(sample\.(\S+)\) \.\.\. ok", "\n".join(line for entry in ran for line in entry.output))
        self.assertEqual([entry.passed for entry in ran], [len(cases)] if cases else [])
        return cases

    def test_marks_in_python(self):
        self.assertEqual(self.python_cases("quick", "sample"), ["Heir.test_a"])
        self.assertEqual(self.python_cases("gate", "sample"), ["Heir.test_b", "Other.test_b"])
        self.assertEqual(self.python_cases("quick", "sample.Other"), [])
        self.assertEqual(self.python_cases("gate", "sample.Other.test_a", "sample.Heir.test_b"), ["Heir.test_b"])

    def test_marks_in_c(self):
        others = "".join(f"Test(sample, {case}, SLOW)\n{{}}\n" for case in C_CASES if case != "passes")
        for name, marks in ("integration.c", "Test(sample, slow)\n{}\nTest(sample, passes, QUICK)"), ("unit.c", others):
            ran, = self.ctest("quick", {"name": name, "command": CRITERION}, marks=marks)
            self.assertEqual((ran.passed, ran.skipped, ran.failures), (1, 0, {}))
            (self.folder / "passes").unlink()  # the sample counts its tries
            self.assertEqual(self.ctest("gate", {"name": name, "command": CRITERION}, marks=marks), [])

    def test_an_entry_keeps_its_fixtures_and_its_failing_output(self):
        defined = [{"name": name, "command": ["printf", r"a\nb"]} | more for name, more in {
            "unit.before": {"FIXTURES_SETUP": ["f"]}, "unit.plain": {"FAIL_REGULAR_EXPRESSION": ["x", "a\nb"]},
            "unit.labelled": {"LABELS": ["gate"], "FIXTURES_REQUIRED": ["f"]}, "integration.plain": {},
            "after": {"FIXTURES_CLEANUP": ["f"]}}.items()]
        self.assertEqual([each.name for each in self.ctest("gate", *defined)],
                         ["unit.before", "unit.labelled", "after"])
        self.assertEqual([(each.name, each.passed) for each in self.ctest("quick", *defined)], [("unit.plain", 0)])


class ThisTree(unittest.TestCase):
    def found(self, pattern, suffix):
        return {(str(path.relative_to(SOURCE)), match) for path in SOURCE.glob(f"tests/*/**/*{suffix}")
                if path.parent.name != "runner" for match in re.findall(pattern, path.read_text(), re.M | re.S)}

    def test_each_mark_reaches_an_entry(self):
        read = {re.split("[./]", case)[-1]
                for each in entries.read(BUILD).values() for case in tiers.marks(each, SOURCE)}
        written = (self.found(r"^ *@(?:quick|gate)\b.*?(?:def|class) (\w+)", ".py")
                   | self.found(r"(\w+),\s+(?:QUICK|GATE)\b", ".c"))
        self.assertGreater(len(written), 100)
        self.assertEqual({each for each in written if each[1] not in read}, set())

    def test_no_case_is_disabled(self):
        """Criterion would report it like a case of another tier, which does not count as skipped."""
        self.assertEqual(self.found(r"\.disabled\b", ".c"), set())

    def test_no_case_of_the_first_two_tiers_has_a_shorter_deadline(self):
        in_c = self.found(r"\w+,\s+(?:QUICK|GATE)\b[^{]*\{.*?^\}", ".c")
        in_python = self.found(r"^    @(?:quick|gate)\n.*?(?=\n\n {0,4}\S|\Z)", ".py")
        shorter = r"(EVENTUALLY\(|deadline_ms\(|proc_(stop|wait)\([^,]+,)\s*1?\d{1,4}\b|within_s=\d|monotonic\(\) -"
        self.assertEqual([(file, line) for file, case in in_c | in_python for line in case.splitlines()
                          if re.search(shorter, line)], [])
