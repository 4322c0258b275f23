"""Cases that fail at their first try, for test_runner.py."""

import os
import signal
import unittest

from tests.rig import run, until


def is_first_try(name):
    """Each try adds a byte to a file with that name."""
    with open(name, "ab") as file:
        file.write(b"x")
        return file.tell() == 1


class Sample(unittest.TestCase):
    def setUp(self):
        self.is_first = is_first_try(self._testMethodName)

    def passes(self):
        self.assertTrue(self.is_first)

    def slow(self):
        for part in "ab":
            with self.subTest(part):
                self.assertFalse(self.is_first, "too slow")

    def slow_wait(self):
        until(lambda: self.is_first, False, within_s=0)

    def slow_program(self):
        if self.is_first:
            run("tail", "-f", "/dev/null", timeout=0)

    def other_status(self):
        run("false" if self.is_first else "true")

    def races_later(self):
        self.assertFalse(self.is_first)
        print("WARNING: ThreadSanitizer: data race")

    def wrong(self):
        self.fail("always")

    def skips_later(self):
        self.assertFalse(self.is_first)
        self.skipTest("proves nothing")

    def loses(self):
        effects = [] if self.is_first else [1]
        self.assertEqual([1],
                         effects)

    def loses_in_a_branch(self):
        effects = [] if self.is_first else [1]
        if not effects:
            self.fail()

    def tells_of_a_loss(self):
        finding = "3 messages were lost"
        self.assertFalse(self.is_first, finding)

    def races(self):
        self.assertFalse(self.is_first, "WARNING: ThreadSanitizer: data race")

    def crashes(self):
        if self.is_first:
            os.kill(os.getpid(), signal.SIGSEGV)


class SlowStart(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        assert not is_first_try("start"), "too slow"

    def test_it(self):
        self.assertTrue(is_first_try("it"))
