"""Which failed cases get a second try, and how a run then ends."""

import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from tests.rig import BUILD, ENV, SOON_S, SOURCE


def in_c(pattern):
    return f'env "CRITERION_TEST_PATTERN=sample/{pattern}" "{BUILD}/tests/runner/test_runner" -j1'


def in_python(*cases, of="Sample."):
    return f"{sys.executable} -B -m unittest -v " + " ".join(f"tests.runner.samples.{of}{case}" for case in cases)


class Runner(unittest.TestCase):
    def conclude(self, command, status, more="", flags=()):
        """Runs one entry as ./dev test does. The rig's run() would take the samples' reports for real ones."""
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="relmq test ")))
        (self.folder / "CTestTestfile.cmake").write_text(
            f'add_test(entry {command})\nset_tests_properties(entry PROPERTIES ENVIRONMENT "A=1;PYTHONPATH={SOURCE}"'
            f' FIXTURES_REQUIRED stack FAIL_REGULAR_EXPRESSION "\\nRan 0 tests in;CRASH!;: Assertion [Ff]ailed")\n'
            + more)
        options = {"capture_output": True, "text": True, "timeout": 3 * SOON_S, "cwd": SOURCE,
                   "env": ENV | {"CRITERION_VERBOSITY_LEVEL": "1", "CI": ""}}
        first = subprocess.run(["ctest", "--test-dir", self.folder, "--verbose", *flags], **options)
        (self.folder / "test.log").write_text(first.stdout)
        done = subprocess.run([sys.executable, "-B", "-m", "tests.runner.conclude", self.folder, str(first.returncode)],
                              **options)
        self.assertEqual((done.returncode, done.stderr), (status, ""), done.stdout)
        return done.stdout

    def tries(self, *cases):
        return [(self.folder / case).stat().st_size for case in cases]

    def is_final(self, command, why, **options):
        with self.subTest(command):
            said = self.conclude(command, 1, **options)
            self.assertRegex(said, f"--- FAILED entry.*; no second try: .*{why}")
            self.assertFalse((self.folder / "second-tries").exists())

    def test_a_clean_run(self):
        self.assertRegex(self.conclude(in_python("passes"), 0), r"\Athe whole .*\n1 passed, 0 failed, 0 skipped\n\Z")

    def test_only_the_failed_cases_of_criterion_run_again(self):
        said = self.conclude(in_c("@(passes|slow|slow_start|slow_end)"), 0)
        for case in "slow", "slow_start", "slow_end":
            self.assertRegex(said, f"--- UNSTABLE entry sample/{case}; its first failure:\n(    .*\n)*    .*too slow")
        self.assertIn("\n4 passed, 0 failed", said)
        self.assertEqual(self.tries("passes", "slow", "slow_start", "slow_end"), [1, 2, 2, 2])

    def test_only_the_failed_cases_of_unittest_run_again(self):
        said = self.conclude(in_python("Sample.passes", "Sample.slow", "SlowStart", of=""), 0)
        for case in "Sample.slow", "SlowStart":
            self.assertRegex(said, f"--- UNSTABLE entry tests.runner.samples.{case}; .*\n(    .*\n)*    .*too slow")
        self.assertEqual(self.tries("passes", "slow", "start", "it"), [1, 2, 2, 1])

    def test_the_second_try_must_pass(self):
        said = self.conclude(in_python("wrong", "skips_later", "races_later"), 1)
        self.assertEqual(said.count("the second try has failed too"), 3)
        self.assertRegex(said, "the second try:\n(    .*\n)*    .*data race")
        self.assertEqual(self.tries("wrong", "skips_later"), [2, 2])

    def test_a_fourth_unstable_case_fails_the_run(self):
        self.conclude(in_python("slow", "slow_wait", "slow_program"), 0)
        said = self.conclude(in_python("slow", "slow_wait", "slow_program", "other_status"), 1)
        self.assertRegex(said, "4 cases are unstable.*\n.*\n0 passed, 4 failed")

    def test_a_check_of_messages_is_final(self):
        for command in (in_c("loses"), in_c("loses_in_a_helper"), in_python("slow", "loses"),
                        in_python("loses_in_a_branch")):
            self.is_final(command, r"is about messages \('effects'\)")
        self.is_final(in_python("tells_of_a_loss"), "messages were lost")

    def test_a_crash_or_a_report_is_final(self):
        for command in *map(in_c, ["crashes", "crashes_at_the_end", "its_program_crashes"]), in_python("crashes"):
            self.is_final(command, "a program has crashed")
        self.is_final(in_python("races"), "a sanitizer has reported")

    def test_a_failure_without_a_check_is_final(self):
        self.is_final(in_c("hangs"), "was cut off")
        self.is_final("false", "names no check")
        self.is_final("absent-program", "names no check")
        self.is_final(in_python("Sample", of=""), "names no check")  # it has no method that begins with "test"

    def test_servers_that_did_not_start_are_tried_again(self):
        script = "! mkdir tried || ! echo stack: starting the servers in x ended with status 1"
        self.assertIn("--- UNSTABLE entry;", self.conclude(f'sh -c "{script}"', 0))

    def test_the_cleanup_judges_both_tries(self):
        cleanup = "add_test(reports {})\nset_tests_properties(reports PROPERTIES FIXTURES_CLEANUP stack)"
        self.is_final(in_python("slow"), "reports has failed", more=cleanup.format("false"))
        self.assertIn("has failed too", self.conclude(in_python("slow"), 1, cleanup.format("mkdir only-at-first")))

    def test_a_run_that_ended_early_fails(self):
        for flags in ["--stop-on-failure", "-j1"], ["--repeat", "until-fail:3", "-R", "entry"]:
            said = self.conclude(in_python("slow"), 1, "add_test(later true)", flags)
            self.assertRegex(said, "(?s)too slow.*--- FAILED the run: ctest ended early")
