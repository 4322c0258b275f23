"""Plays a procedure with the last release's programs and then with today's, and compares the two records."""

import difflib
import functools
import traceback
from typing import Any

from tests.rig import Case

from ..old_and_new import NEW, OLD


class Recorded(Case):
    """One run of a procedure. `programs` is the release's folder in the first run, and today's in the second."""

    defaults = "0.7"
    programs = OLD
    is_release = True

    def prepare(self) -> None:
        self.record: list[str] = []
        self.outputs: list[str] = []  # what the commands wrote, for the report of a failure

    def expect(self, step: str, result: Any, expected: Any) -> None:
        """Records a result. The release must give the expected one, so that two broken runs do not pass as equal.
        Today's run goes on after a difference, so that the report shows what follows from it."""
        if self.is_release:
            self.assertEqual(result, expected, f"the release, at: {step}\n{self.transcript()}")
        self.record.append(f"{step}: {result}")

    def transcript(self) -> str:
        logs = [f"--- {process.args[0]}\n{process.log()[-1500:]}" for process in self._processes[-4:]]
        return "\n".join(self.outputs + logs)


def play_twice(case: Recorded, steps) -> None:
    steps(case)
    of_release = case.record
    case.assertTrue(of_release, "the procedure has recorded nothing")
    case.doCleanups()

    case.programs = NEW
    case.is_release = False
    case.setUp()
    try:
        steps(case)
    except AssertionError as failure:
        case.record.append("the procedure did not end")
        case.outputs.append("".join(traceback.format_exception(failure)))

    if case.record != of_release:
        changes = "\n".join(difflib.unified_diff(of_release, case.record, "release", "today", n=100, lineterm=""))
        case.fail(f"the effects or the exit statuses differ:\n{changes}\n\nToday's run:\n{case.transcript()}")


def procedure(steps):
    """Makes a method of a Recorded a test."""
    @functools.wraps(steps)
    def test(case: Recorded) -> None:
        play_twice(case, steps)

    return test
