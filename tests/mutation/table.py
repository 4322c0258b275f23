"""Reads code.toml and harmless.toml, checks their names against the tree, and draws mutations by a seed."""

import hashlib
import re
import tomllib
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from itertools import zip_longest
from pathlib import Path
from typing import TypeVar

from tests.mutation.operators import OPERATORS, Mutation, definitions, mutations, split

VERBS = ("claim", "commit", "settle", "ack", "park")
PRODUCT = ("admin", "common", "consumer", "dlx", "publisher")
STATES = "consumer/delivery/state.h"
T = TypeVar("T")


class TableError(Exception):
    pass


@dataclass(frozen=True)
class Test:
    program: str  # ctest's name, without "unit." or "integration."
    case: str  # in Python without "test_", and perhaps after "CLASS."

    def __str__(self) -> str:
        return f"{self.program}/{self.case}"

    def python_suffix(self) -> str:
        """How unittest's name for the case ends. Without a class, that fits each class that has such a case."""
        *owner, name = self.case.split(".")
        return ".".join(["", *owner, f"test_{name}"])


@dataclass(frozen=True)
class Candidate:
    mutation: Mutation
    verb: str
    tests: tuple[Test, ...]


class Catalog:
    """The tests of a tree, as its sources name them."""

    def __init__(self, root: Path) -> None:
        files = [path for kind in ("unit", "integration") for path in sorted((root / "tests" / kind).rglob("*.*"))]
        self.c_files = {path.name: path for path in files if path.suffix == ".c"}
        cmake, python = ("".join(p.read_text() for p in files if p.suffix == suffix) for suffix in (".cmake", ".py"))
        self.registered = set(re.findall(r"\w+", cmake))
        self.python_cases = set(re.findall(r"def test_(\w+)", python))
        self.python_classes = set(re.findall(r"^class (\w+)", python, re.M))

    def cases(self, program: str, pattern: str) -> list[str]:
        if program not in self.registered:
            return []
        if source := self.c_files.get(f"test_{program}.c"):
            names = re.findall(r"^(?:Test\(|ParameterizedTest\([^,]+,)\s*\w+,\s*(\w+)", source.read_text(), re.M)
            return [name for name in names if fnmatchcase(name, pattern)]

        owner, dot, name = pattern.rpartition(".")
        if dot and owner not in self.python_classes:
            return []
        return [pattern] if name in self.python_cases else []

    def find(self, names: Iterable[str]) -> tuple[Test, ...]:
        """The tests that these PROGRAM/CASE name, in order and each once."""
        tests: list[Test] = []
        for name in names:
            program, _, pattern = name.partition("/")
            if not (cases := self.cases(program, pattern)):
                raise TableError(f"there is no test {name}")
            tests += [Test(program, case) for case in cases]
        return tuple(dict.fromkeys(tests))


def candidates(root: Path) -> dict[str, Candidate]:
    """All mutations of the code that the table names, by id."""
    catalog, found = Catalog(root), {}
    for verb, rows in tomllib.loads((root / "tests/mutation/code.toml").read_text()).items():
        if verb not in VERBS:
            raise TableError(f"{verb} is none of: {', '.join(VERBS)}")
        for row in rows:
            file, functions, tests = row["file"], set(row["functions"].split()), catalog.find(row["tests"].split())
            if not (root / file).is_file():
                raise TableError(f"there is no file {file}")
            source = (root / file).read_text()
            if missing := functions - definitions(source).keys():
                raise TableError(f"{file} has no function {min(missing)}")
            found |= {m.id: Candidate(m, verb, tests) for m in mutations(file, source) if m.function in functions}
    return found


def decisive_code(root: Path) -> re.Pattern[str]:
    """Matches code that claims an id, or after which a message leaves its queue or the outbox."""
    answered = re.findall(r"X\((\w+), +\w+, +N?ACK,", (root / STATES).read_text())
    if not answered:
        raise TableError(f"{STATES} has no state with an ack")

    return re.compile("|".join([
        r"relmq__inbox_(claims|claim_one|begin_with)\(|relmq__opening_(add|read)\(|has_claimed",
        rf"relmq__delivery_move\([^;]*RELMQ__DELIVERY_({'|'.join(answered)})\b",
        r"relmq__acks_done\(|amqp_basic_(ack|nack|reject)\(",
        r"(?<![=!]=) RELMQ__CONFIRMED\b",  # given as an outcome, and not only compared with one
    ]))


def unlisted(root: Path) -> list[str]:
    """Each function of the product that has decisive code and is not in the table, as FILE:FUNCTION."""
    verbs = tomllib.loads((root / "tests/mutation/code.toml").read_text()).values()
    listed = {f"{row['file']}:{name}" for rows in verbs for row in rows for name in row["functions"].split()}

    decisive, found = decisive_code(root), set()
    for path in (path for folder in PRODUCT for path in (root / folder).rglob("*.c")):
        source = path.read_text()
        if not decisive.search(source):
            continue
        code = split(source)[0]
        found |= {f"{path.relative_to(root)}:{name}" for name, (start, end) in definitions(source).items()
                  if decisive.search(code, start, end)}
    return sorted(found - listed)


def harmless(root: Path) -> dict[str, str]:
    """For each listed id, why that mutation changes nothing."""
    return tomllib.loads((root / "tests/mutation/harmless.toml").read_text())


def in_turns(lists: Iterable[Sequence[T]]) -> list[T]:
    return [item for turn in zip_longest(*lists) for item in turn if item is not None]


def draw(pool: Iterable[Candidate], seed: int) -> list[Candidate]:
    """Orders the pool: the verbs take turns, and within a verb the operators do.

    A mutation's rank depends only on the seed and its id, so a change of other code leaves most of a draw the same."""
    def rank(name: str) -> bytes:
        return hashlib.sha256(f"{seed} {name}".encode()).digest()

    ranked = sorted(pool, key=lambda c: rank(c.mutation.id))

    def of_verb(verb: str) -> list[Candidate]:
        operators = sorted((operator.__name__ for operator in OPERATORS), key=lambda name: rank(verb + name))
        return in_turns([c for c in ranked if (c.verb, c.mutation.operator) == (verb, name)] for name in operators)

    return in_turns(map(of_verb, VERBS))
