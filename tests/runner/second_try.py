"""Decides whether the failed cases of an entry may run once more.

A crash, a sanitizer's report, and a lost, doubled or reordered message may show only once in a hundred runs, so a
second try would hide them. The first two show in the output. For the third, the source of the failed check decides: if
it has a word of message_words.txt, it is about messages. That includes a wait, because a lost message looks like a late
one."""

import ast
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from .ctest_log import Entry, Place, places

SANITIZER_REPORT = re.compile(r"(ERROR|WARNING|SUMMARY): \w+Sanitizer|: runtime error: |^==\d+== ", re.MULTILINE)
# In the words of Criterion and both rigs, of support/plain, of a shell, and of assert().
CRASH = re.compile(r"CRASH!|\] ended by signal (?!14\b)|Segmentation fault|Bus error|Illegal instruction"
                   r"|Floating point exception|^Aborted$| \d+ Aborted  |\(core dumped\)|Assertion `.*' failed",
                   re.MULTILINE)
HARM = re.compile(r"\bmessages? (\S+ ){0,2}(lost|doubled|reordered|out of order)\b")
NO_SERVERS = re.compile(r"^stack: starting the servers in .* ended with status", re.MULTILINE)
CUT_OFF = re.compile(r"\[FAIL\] \S+ Timed out|\] ended by signal 14\b")

WORDS = re.sub(r"#.*", "", Path(__file__).with_name("message_words.txt").read_text(encoding="utf-8")).split()
MESSAGE_WORD = re.compile(rf"(?<![a-z])({'|'.join(WORDS)})(?![a-z])", re.IGNORECASE)


def c_check(lines: list[str], number: int) -> str:
    """The statement at that line. C has no traceback, so in a helper the function's name stands for the caller."""
    def ends(line: str) -> bool:
        return re.sub(r"/\*.*?\*/", "", line).rstrip().endswith((";", "{", "}"))

    first = last = number - 1
    while first > 0 and not ends(lines[first - 1]):
        first -= 1
    while last + 1 < len(lines) and not ends(lines[last]):
        last += 1
    functions = re.findall(r"^(?:\w[\w *]*[ *])?(\w+)\(", "\n".join(lines[:number]), re.MULTILINE)
    return "\n".join(functions[-1:] + lines[first:last + 1])


def python_check(lines: list[str], number: int) -> str:
    """The innermost statement at that line, without its block."""
    first = last = number
    for node in ast.walk(ast.parse("\n".join(lines))):  # from the outside in
        if isinstance(node, ast.stmt) and node.end_lineno and node.lineno <= number <= node.end_lineno:
            first, last = node.lineno, node.body[0].lineno - 1 if hasattr(node, "body") else node.end_lineno
    return "\n".join(lines[first - 1:max(last, number)])


def conditions(lines: list[str], number: int) -> Iterator[str]:
    """The line of each `if` and `while` around that line. In both languages the indentation shows them."""
    depth = sys.maxsize
    for line in filter(str.strip, reversed(lines[:number])):
        if (indent := len(line.expandtabs()) - len(line.lstrip().expandtabs())) < depth:
            depth = indent
            if re.match(r"\s*(} else )?(if|elif|while)\b", line):
                yield line


def objection_to_check(place: Place, folder: Path) -> str | None:
    file, number = place
    if file.startswith(("<", "/usr/lib/")):  # Python itself, or a library
        return None
    try:
        lines = (folder / file).read_text(encoding="utf-8").split("\n")
        check = (python_check if file.endswith(".py") else c_check)(lines, number)
    except (OSError, SyntaxError, ValueError, IndexError):
        return f"the check in {file}:{number} cannot be read"
    word = MESSAGE_WORD.search("\n".join([check, *conditions(lines, number)]))
    return f"the check in {Path(file).name}:{number} is about messages ('{word[0]}')" if word else None


def crash_or_report(entry: Entry) -> str | None:
    output = "\n".join(entry.output)
    if SANITIZER_REPORT.search(output):
        return "a sanitizer has reported"
    if CRASH.search(output) or entry.crashed_fixture or entry.outcome.startswith(("Exception", "Subprocess")):
        return "a program has crashed"
    return None


def objection(entry: Entry, folder: Path) -> str | None:
    """Why no case of this failed entry gets a second try, or None. `folder` is the entry's working folder."""
    output = "\n".join(entry.output)
    if why := crash_or_report(entry):
        return why
    if harm := HARM.search(output):
        return f"the output says '{harm[0]}'"
    if entry.outcome == "Timeout" or CUT_OFF.search(output):
        return "a case was cut off, and may have waited for a lost message"
    if list(entry.failures) == [""] and NO_SERVERS.search(output):
        return None
    for place in places(entry.output):
        if why := objection_to_check(place, folder):
            return why
    if "" in entry.failures or not all(map(places, entry.failures.values())):
        return "the failure names no check, so it may be about messages"
    return None
