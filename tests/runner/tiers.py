"""tiers.py BUILD TIER - writes the folder BUILD/TIER, in which ctest runs only the cases of that tier.

A case has the tier of its mark. Without one it has its entry's: that of the label, or else quick for a unit test and
slow for any other. The marks are read from the sources, because the tier decides what is installed and built."""

import ast
import re
import sys
from functools import cache
from pathlib import Path

from . import entries
from .entries import Definition

SOURCE = Path(__file__).resolve().parents[2]
TIERS = "quick", "gate", "slow"
WITH_SERVERS = {"quick": ["RELMQ_FAIL_PATIENT=yes", "RELMQ_STACK_SHARED=yes"], "gate": ["RELMQ_FAIL_PATIENT=yes"]}
C_MARK = re.compile(r"^(?:Test\(|ParameterizedTest\([^,]+,)\s*(\w+),\s*(\w+),[^{]*?\b(QUICK|GATE|SLOW)\s*[,)]", re.M)


def tier_of(entry: Definition) -> str:
    usual = "quick" if entry["name"].startswith("unit.") else "slow"
    return next((tier for tier in TIERS if tier in entry.get("LABELS", [])), usual)


@cache
def c_sources(source: Path) -> dict[str, Path]:
    return {path.stem.removeprefix("test_"): path
            for kind in ("unit", "integration") for path in source.glob(f"tests/{kind}/**/test_*.c")}


def marks_in_c(text: str) -> dict[str, str]:
    return {f"{suite}/{name}": mark.lower() for suite, name, mark in C_MARK.findall(text)}


@cache
def marks_in_python(text: str) -> dict[str, str]:
    """By CLASS.METHOD. A class inherits the marks of the classes in its own module."""
    if not re.search(r"@(quick|gate)\b", text):
        return {}
    classes: dict[str, dict[str, str]] = {}
    for node in ast.parse(text).body:
        if isinstance(node, ast.ClassDef):
            methods = classes[node.name] = {}
            for base in reversed(node.bases):
                methods |= classes.get(ast.unparse(base), {})
            methods |= {each.name: next((name for name in map(ast.unparse, each.decorator_list) if name in TIERS), "")
                        for each in node.body if isinstance(each, ast.FunctionDef)}
    return {f"{name}.{method}": tier for name, methods in classes.items() for method, tier in methods.items() if tier}


def unittest_names(entry: Definition) -> list[str]:
    """The modules, classes and cases that the entry gives to `unittest -v`."""
    command: list[str] = entry.get("command", [])
    return command[command.index("unittest") + 2:] if "unittest" in command else []


def includes(name: str, case: str) -> bool:
    return f"{case}.".startswith(f"{name}.")


def marks(entry: Definition, source: Path) -> dict[str, str]:
    """The tier of each marked case, by the name that Criterion or unittest gives to it."""
    if not (names := unittest_names(entry)):
        path = c_sources(source).get(entry["name"].partition(".")[2])
        return marks_in_c(path.read_text(encoding="utf-8")) if path else {}
    found: dict[str, str] = {}
    for name in names:
        module = re.sub(r"\.[A-Z].*", "", name)
        text = Path(entry["WORKING_DIRECTORY"], module.replace(".", "/") + ".py").read_text(encoding="utf-8")
        found |= {f"{module}.{case}": tier for case, tier in marks_in_python(text).items()
                  if includes(name, f"{module}.{case}")}
    return found


def narrowed(entry: Definition, tier: str, source: Path) -> Definition | None:
    """The entry with only its cases of this tier, if it has any. A Python entry of the tier itself runs whole."""
    marked, names, command = marks(entry, source), unittest_names(entry), entry.get("command", ["not-built"])
    cases = [case for case in marked if marked[case] == tier]
    if tier_of(entry) == tier:
        others = "|".join(case for case in marked if marked[case] != tier)
        return entry | {"command": [*command, "--filter", f"!({others})"]} if others and not names else entry
    if not cases:
        return None
    if names:  # unittest could not load a case of a mix-in by its name, but passes over its pattern
        command = [*command[:-len(names)], *(f"-k*{case}" for case in cases),
                   *(name for name in names if any(includes(name, case) for case in cases))]
    else:
        command = [*command, "--filter", f"@({'|'.join(cases)})"]
    return entry | {"command": command, "COST": len(cases)}  # ctest starts the costliest first


def choose(definitions: dict[str, Definition], tier: str, source: Path) -> list[Definition]:
    chosen = [narrow for entry in definitions.values()
              if not entries.is_fixture(entry) and (narrow := narrowed(entry, tier, source))]
    chosen = [entry | {"ENVIRONMENT": entry.get("ENVIRONMENT", []) + WITH_SERVERS[tier]}
              if "stack" in entry.get("FIXTURES_REQUIRED", []) else entry for entry in chosen]
    return [*entries.fixtures("SETUP", chosen, definitions), *chosen, *entries.fixtures("CLEANUP", chosen, definitions)]


if __name__ == "__main__":
    entries.write(Path(sys.argv[1], sys.argv[2]), choose(entries.read(Path(sys.argv[1])), sys.argv[2], SOURCE))
