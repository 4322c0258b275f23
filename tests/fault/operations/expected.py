"""expected.py - compares the findings of a scene with the list of expected failures."""
import fnmatch
import tomllib
from pathlib import Path
from typing import Any

Fault = dict[str, Any]  # a table of expected_failures.toml

PASSED, EXPECTED = "passed", "failed as expected"


def read_faults(broker: tuple[int, ...]) -> list[Fault]:
    """The known faults that this version of the broker can show."""
    faults = tomllib.loads(Path(__file__).with_name("expected_failures.toml").read_text(encoding="utf-8"))
    return [fault for fault in faults.get("fault", []) if (*broker, 0)[0] >= fault.get("from_rabbitmq", 0)]


def listed(faults: list[Fault], how_often: str, scene: str) -> list[set[str]]:
    return [set(findings) for fault in faults for pattern, findings in fault.get(how_often, {}).items()
            if fnmatch.fnmatchcase(scene, pattern)]


def verdict(faults: list[Fault], scene: str, found: set[str]) -> str:
    always = listed(faults, "always", scene)
    if new := found.difference(*always, *listed(faults, "sometimes", scene)):
        return "FAILED: " + ", ".join(sorted(new))
    if gone := set().union(*always) - found:
        return f"FAILED: no {', no '.join(sorted(gone))}; take that out of expected_failures.toml"
    return EXPECTED if found else PASSED
