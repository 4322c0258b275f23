"""Reads ctest's verbose output: which entries and cases passed, and where the others failed.

An entry is one command of ctest. A case is one test of Criterion or unittest in it."""

import re
from collections import Counter, defaultdict
from collections.abc import Iterable
from dataclasses import dataclass, field

LINE_OF_ENTRY = re.compile(r"(\d+): (.*)")
CTESTS_OWN = re.compile(r"Test timeout computed to be: ")  # the last line before an entry's own output
END_OF_ENTRY = re.compile(r" *(?:\d+/\d+)? Test +#(\d+): (\S+) \.*[ *]*(.*?) *[\d.]+ sec")
LAST_ENTRY = re.compile(r"^ *(\d+)/\1 Test +#", re.MULTILINE)
CTESTS_SUM = re.compile(r"^\d+% tests passed(?:, (\d+) tests failed)? out of ", re.MULTILINE)  # CMake 4 omits a zero

# Criterion cuts a long message without its line end, so the next mark need not begin a line.
C_MARK = re.compile(r"\[(RUN |PASS|FAIL|SKIP)\] (\w+)::(\w+)")
C_ASSERTION = re.compile(r"\[----\] (.+?):(\d+): Assertion [Ff]ailed")
C_FIXTURE_ENDED = re.compile(r"Warning! The test `(\w+)::(\w+)` crashed during its setup or teardown")
C_FILTERED_OUT = re.compile(r"\[SKIP\] \w+::\w+: Test is disabled")
C_SUM = re.compile(r"\[====\] Synthesis: Tested: (\d+) \| Passing: (\d+)")

PYTHON_FAILURE = re.compile(r"^={70}\n((?:FAIL|ERROR): \S+ \(([\w.]+)\).*?)(?=^={70}$|^-{70}\nRan \d+ test)",
                            re.MULTILINE | re.DOTALL)
PYTHON_SUM = re.compile(r"^Ran (\d+) tests? in .*\n\nOK(?: \(skipped=(\d+))?", re.MULTILINE)
PYTHON_FRAME = re.compile(r'File "(.+)", line (\d+), in ')

Place = tuple[str, int]  # a file and a line


@dataclass
class Entry:
    name: str
    outcome: str  # in ctest's words: Passed, Failed, Timeout, ...
    output: list[str]
    failures: dict[str, list[str]] = field(default_factory=dict)  # each failed case's output; "" is the whole entry
    passed: int = 0
    skipped: int = 0
    crashed_fixture: bool = False  # the .init or .fini of a Criterion case


def places(output: Iterable[str]) -> list[Place]:
    """The failed assertions in C, and the frames of tracebacks in Python."""
    return [(file, int(number)) for line in output
            for file, number in C_ASSERTION.findall(line) + PYTHON_FRAME.findall(line)]


def read_criterion(entry: Entry) -> None:
    """Unit tests run side by side, so an assertion before a PASS is another case's. A .fini runs after its case's
    mark, and Criterion does not count what fails there."""
    pending: list[str] = []
    running: Counter[str] = Counter()
    last = ""

    def fail(case: str) -> None:
        entry.failures.setdefault(case, []).extend(pending)
        pending.clear()

    for line in entry.output:
        mark = C_MARK.search(line)
        if (C_SUM.search(line) or mark and mark[1] == "RUN ") and not +running and last and places(pending):
            entry.passed -= last not in entry.failures
            fail(last)
        pending.append(line)
        if mark:
            case = f"{mark[2]}/{mark[3]}"
            running[case] += 1 if mark[1] == "RUN " else -1
            entry.skipped += mark[1] == "SKIP"
            last = case if mark[1] in ("PASS", "FAIL") else last
            if mark[1] == "FAIL":
                fail(case)
            elif not places(pending):
                pending.clear()
        elif mark := C_FIXTURE_ENDED.search(line):
            # Criterion also says "crashed" for a failed assertion in .init.
            case = f"{mark[1]}/{mark[2]}"
            entry.crashed_fixture |= not (running.pop(case, 0) and places(pending))
            fail(case)


def read_entry(name: str, outcome: str, output: list[str]) -> Entry:
    """A script that passes counts as one case."""
    output = [line for line in output if not C_FILTERED_OUT.fullmatch(line)]
    entry, text = Entry(name, outcome, output), "\n".join(output)
    read_criterion(entry)
    sums = C_SUM.findall(text)
    if sums:
        entry.passed += sum(int(passed) for _, passed in sums)
    elif outcome == "Passed":
        entry.passed += int(ran[1]) - int(ran[2] or 0) if (ran := PYTHON_SUM.search(text)) else 1
    if outcome in ("Skipped", "Not Run (Disabled)"):
        entry.skipped += 1
    elif outcome != "Passed":
        for report, case in PYTHON_FAILURE.findall(text):
            entry.failures.setdefault(case, []).extend(report.rstrip().split("\n"))
        if not entry.failures or not (sums or PYTHON_FAILURE.search(text)):
            entry.failures[""] = [*output, f"ctest: {outcome}"]
    return entry


def read(log: str) -> list[Entry]:
    """The entries that have ended. Entries run side by side, and each line begins with its entry's number."""
    output: dict[str, list[str]] = defaultdict(list)
    entries = []
    # ctest quotes an entry's FAIL_REGULAR_EXPRESSION, with line ends, in the middle of the outcome.
    for line in re.sub(r" Regex=\[.*?\](?= *[\d.]+ sec$)", "", log, flags=re.DOTALL | re.MULTILINE).split("\n"):
        if own := LINE_OF_ENTRY.match(line):
            output[own[1]].append(own[2])
            if CTESTS_OWN.match(own[2]):
                output[own[1]].clear()
        elif end := END_OF_ENTRY.fullmatch(line):
            entries.append(read_entry(end[2], end[3], output.pop(end[1], [])))
    return entries


def count_failed_entries(log: str) -> int | None:
    """The number in ctest's own sum, or None if ctest ended before it had written one."""
    found = CTESTS_SUM.search(log)
    return int(found[1] or 0) if found else None
