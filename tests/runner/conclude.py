"""conclude.py BUILD STATUS - ends a run of ./dev test, whose ctest wrote BUILD/test.log and ended with STATUS.

Failed cases get their second try, one at a time. The output names each unstable and each failed case, and ends with the
line "N passed, N failed, N skipped". The exit status is that of the run."""

import os
import shutil
import signal
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

from . import ctest_log, second_try
from .entries import Definition, fixtures, is_fixture, read as read_definitions, write as write_definitions

UNSTABLE_MAX = 3  # .ci/run has the same limit for all its steps together
SECOND_TRIES_MAX = 10  # more failures have a common cause, and each try may wait for a deadline
LINES_SHOWN = 60
CTEST_HAS_FAILURES = 8  # its exit status
NO_PROOF = r"Tested: 0 ;Ran 0 tests in;OK \(skipped=;: Assertion [Ff]ailed"  # in a second try, whatever its exit status


@dataclass
class Failure:
    entry: str
    case: str  # "": the whole entry
    output: list[str]
    why_final: str | None  # None: the case gets, or has passed, its second try

    @property
    def name(self) -> str:
        return f"{self.entry} {self.case}".rstrip()


def read_log(folder: Path) -> str:
    return (folder / "test.log").read_bytes().decode(errors="replace")


def find_failures(entries: list[ctest_log.Entry], definitions: dict[str, Definition]) -> list[Failure]:
    """A fixture serves many cases. One of them searches the logs of all programs for sanitizers' reports."""
    failed = [entry for entry in entries if entry.failures]
    of_all = next((f"{entry.name} has failed" for entry in failed if is_fixture(definitions[entry.name])), None)
    if sum(len(entry.failures) for entry in failed) > SECOND_TRIES_MAX:
        of_all = f"more than {SECOND_TRIES_MAX} cases have failed"
    failures = []
    for entry in failed:
        why = second_try.objection(entry, Path(definitions[entry.name]["WORKING_DIRECTORY"])) or of_all
        failures += [Failure(entry.name, case, output, why and f"no second try: {why}")
                     for case, output in entry.failures.items()]
    return failures


def command_of_case(command: list[str], case: str) -> list[str]:
    if not case:
        return command
    if "unittest" in command:
        return [*command[:command.index("unittest") + 1], "-v", case]
    return [*(command[:-2] if "--filter" in command else command), "--filter", case]


def try_again(failure: Failure, definitions: dict[str, Definition], folder: Path) -> None:
    """ctest runs the case and then its entry's cleanup, as in the first try, and ends all of it at the time-out."""
    definition = definitions[failure.entry]
    alone = {"command": command_of_case(definition["command"], failure.case), "FAIL_REGULAR_EXPRESSION": NO_PROOF}
    write_definitions(folder, [definition | alone, *fixtures("CLEANUP", [definition], definitions)])
    print(f"second try, alone: {failure.name}", flush=True)
    with (folder / "test.log").open("wb") as log:
        ended = subprocess.run(["ctest", "--test-dir", folder, "--verbose", "-j", "1", "--no-tests=error"],
                               stdin=subprocess.DEVNULL, stdout=log, stderr=log, check=False)
    wrong = [entry for entry in ctest_log.read(read_log(folder)) if entry.failures or second_try.crash_or_report(entry)]
    if ended.returncode != 0 or wrong:
        failure.why_final = "the second try has failed too"
        failure.output += ["the second try:", *(line for entry in wrong for line in entry.output)]


def excerpt(output: list[str]) -> list[str]:
    """The beginning has the first failed check, and the end has the last."""
    if len(output) <= LINES_SHOWN:
        return output
    return [*output[:LINES_SHOWN // 2], f"... {len(output) - LINES_SHOWN} lines more", *output[-LINES_SHOWN // 2:]]


def conclude(build: Path, ctest_status: int) -> bool:
    log = read_log(build)
    definitions, entries = read_definitions(build), ctest_log.read(log)
    failures = find_failures(entries, definitions)
    shutil.rmtree(build / "second-tries", ignore_errors=True)
    for number, failure in enumerate(failures, 1):
        if not failure.why_final:
            try_again(failure, definitions, build / "second-tries" / str(number))

    unstable, failed = [each for each in failures if not each.why_final], [each for each in failures if each.why_final]
    for each in unstable:
        print(f"--- UNSTABLE {each.name}; its first failure:", *excerpt(each.output), sep="\n    ")
    for each in failed:
        print(f"--- FAILED {each.name}; {each.why_final}", *excerpt(each.output), sep="\n    ")
    if len(unstable) > UNSTABLE_MAX:
        print(f"--- FAILED the run: {len(unstable)} cases are unstable, and at most {UNSTABLE_MAX} may be")
        unstable, failed = [], failures
    # ctest may have ended before all entries had run. And no failure may go unread beside an unstable case.
    is_whole = (ctest_status == (CTEST_HAS_FAILURES if failures else 0) and bool(ctest_log.LAST_ENTRY.search(log))
                and ctest_log.count_failed_entries(log) == len({each.entry for each in failures}))
    if not entries:
        print("--- FAILED the run: no test has run; check the arguments")
    elif not is_whole:
        print(f"--- FAILED the run: ctest ended early, with status {ctest_status} after {len(entries)} entries")

    passed = sum(entry.passed for entry in entries if not is_fixture(definitions[entry.name])) + len(unstable)
    skipped = sum(entry.skipped for entry in entries)
    print(f"the whole output is in {build / 'test.log'}\n{passed} passed, {len(failed)} failed, {skipped} skipped")
    # In CI a skipped test fails the run, so that every test runs somewhere.
    return is_whole and passed > 0 and not failed and not (skipped and os.environ.get("CI") == "true")


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    sys.exit(not conclude(Path(sys.argv[1]), int(sys.argv[2])))
