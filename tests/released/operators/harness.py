"""Plays a procedure with the release's programs and then with today's, and compares the two records.

The variable RELMQ_TODAY names another folder as that of today's programs, such as the build of a later release."""

import difflib
import functools
import traceback
from pathlib import Path
from typing import Any, NamedTuple

from tests.rig import ENV, Case

from ..old_and_new import NEW, OLD
from .release import since as release_is_since

TODAY = Path(ENV.get("RELMQ_TODAY", NEW)).resolve()


class Corrected(NamedTuple):
    """A result that today's programs give on purpose, because that of the release was wrong."""

    today: Any
    reason: str


class Recorded(Case):
    """One run of a procedure. `programs` is the release's folder in the first run, and today's in the second."""

    defaults = None  # each procedure sets those of its release
    programs = OLD
    is_release = True

    def prepare(self) -> None:
        self.record: list[str] = []
        self.outputs: list[str] = []  # what the commands wrote, for the report of a failure

    def expect(self, step: str, result: Any, expected: Any, corrected: Corrected | None = None) -> None:
        """Records a result. The release must give the expected one, so that two broken runs do not pass as equal.
        Today's run goes on after a difference, so that the report shows what follows from it."""
        if self.is_release:
            self.assertEqual(result, expected, f"the release, at: {step}\n{self.transcript()}")
        if self.is_release and corrected is not None:
            result = corrected.today
        self.record.append(f"{step}: {result}")

    def transcript(self) -> str:
        logs = [f"--- {process.args[0]}\n{process.log()[-1500:]}" for process in self._processes[-4:]]
        return "\n".join(self.outputs + logs)


def play_twice(case: Recorded, steps) -> None:
    steps(case)
    of_release = case.record
    case.assertTrue(of_release, "the procedure has recorded nothing")
    case.doCleanups()

    case.programs = TODAY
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


def procedure(since: str = "0.1", before: str | None = None):
    """Makes a method of a Recorded a test, for the releases whose manual had the procedure. For other releases the
    test does not exist, because a skipped test would fail the run."""
    def decorate(steps):
        if not release_is_since(since):
            return None
        if before is not None and release_is_since(before):
            return None

        @functools.wraps(steps)
        def test(case: Recorded) -> None:
            play_twice(case, steps)

        return test

    return decorate
