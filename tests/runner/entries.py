"""Reads the definitions of ctest's entries, and writes changed ones into a folder of their own."""

import json
import subprocess
from collections.abc import Iterable
from pathlib import Path
from typing import Any

Definition = dict[str, Any]  # an entry's "name", its "command" once the program is built, and its properties
PROPERTIES = ("WORKING_DIRECTORY", "TIMEOUT", "ENVIRONMENT", "FAIL_REGULAR_EXPRESSION", "LABELS", "COST", "RUN_SERIAL",
              "FIXTURES_SETUP", "FIXTURES_REQUIRED", "FIXTURES_CLEANUP")


def read(build: Path) -> dict[str, Definition]:
    shown = subprocess.run(["ctest", "--test-dir", build, "--show-only=json-v1"], capture_output=True, check=True)
    return {test["name"]: {each["name"]: each["value"] for each in test["properties"]} | test
            for test in json.loads(shown.stdout)["tests"]}


def is_fixture(entry: Definition) -> bool:
    return "FIXTURES_SETUP" in entry or "FIXTURES_CLEANUP" in entry


def fixtures(role: str, served: Iterable[Definition], definitions: dict[str, Definition]) -> list[Definition]:
    """The entries that do the SETUP, or the CLEANUP, for the served ones."""
    required = {name for entry in served for name in entry.get("FIXTURES_REQUIRED", [])}
    return [entry for entry in definitions.values() if required.intersection(entry.get(f"FIXTURES_{role}", []))]


def quoted(value: object) -> str:
    """CMake drops the line end after the opening bracket, so a value keeps one of its own."""
    text = ";".join(each.replace(";", r"\;") for each in value) if isinstance(value, list) else value
    return f"[====[\n{text}]====]"


def write(folder: Path, entries: Iterable[Definition]) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "CTestTestfile.cmake").open("w", encoding="utf-8") as script:
        for entry in entries:
            command = " ".join(map(quoted, entry.get("command", ["not-built"])))
            properties = " ".join(f"{name} {quoted(entry[name])}" for name in PROPERTIES if name in entry)
            script.write(f"add_test({entry['name']} {command})\n"
                         f"set_tests_properties({entry['name']} PROPERTIES {properties})\n")
