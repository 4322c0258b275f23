"""Some ctest entry runs each test in Python, and also the example of CONTRIBUTING.md."""

import json
import os
import unittest
from pathlib import Path

from tests.rig import BUILD, SOURCE, run
from tests.support import manual

FOLDERS = "unit", "integration", "install", "released", "lint", "runner"
RUN_BY_STORES_SH = "tests.integration.examples.test_mongodb", "tests.integration.examples.test_rag"
RUN_BY_NEWEST_SH = ("tests.released.test_tiers.Native",)


def dotted(path):
    return os.path.relpath(path, SOURCE).replace("/", ".")


def named_by_entries():
    """The full names of the modules, classes and tests that the entries give to unittest."""
    for entry in json.loads(run("ctest", "--test-dir", BUILD, "--show-only=json-v1").stdout)["tests"]:
        if "unittest" in (command := entry.get("command", [])):
            folder, = (each["value"] for each in entry["properties"] if each["name"] == "WORKING_DIRECTORY")
            yield from (dotted(Path(folder, name).resolve()) for name in command[command.index("unittest") + 1:])


def is_named_beside(file, name):
    """An entry may depend on the machine or on an option. Then the CMake file beside the test has its name."""
    lists = (file.with_name(each) for each in ("tests.cmake", "CMakeLists.txt"))
    return any(name in each.read_text().replace(")", " ").split() for each in lists if each.exists())


def not_run(file, named):
    """The module, or those of its tests that no entry runs."""
    module = dotted(file.with_suffix(""))
    if module in named or is_named_beside(file, file.stem):
        return []
    if not any(name.startswith(module + ".") for name in named):
        return [module]
    tests = [test for of_class in unittest.defaultTestLoader.loadTestsFromName(module) for test in of_class]
    return [test.id() for test in tests if not named & {test.id(), test.id().rpartition(".")[0]}
            and not is_named_beside(file, f"{file.stem}.{type(test).__name__}")]


class Entries(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.named = set(named_by_entries())

    def test_every_test_has_an_entry(self):
        files = [file for folder in FOLDERS for file in SOURCE.glob(f"tests/{folder}/**/test_*.py")]
        self.assertGreater(len(files), 100)
        missing = {name for file in files for name in not_run(file, self.named)
                   if not name.startswith(RUN_BY_STORES_SH + RUN_BY_NEWEST_SH)}
        self.assertEqual(missing, set(), "add relmq_python_test() to the CMake file beside each")

    def test_a_module_or_class_without_an_entry_is_found(self):
        file, name = Path(__file__).resolve(), "tests.lint.test_entries"
        self.assertEqual(not_run(file, set()), [name])
        self.assertIn(self.id(), not_run(file, {f"{name}.Another"}))
        self.assertEqual(not_run(file, {f"{name}.Entries"}), [])

    def test_the_example_is_a_test_that_runs(self):
        example, line, command = manual.blocks("CONTRIBUTING.md", "A test in Python")
        module = command.split()[-1]
        file = SOURCE / (module.replace(".", "/") + ".py")
        self.assertEqual(file.read_text(), example)
        self.assertIn(line, file.with_name("tests.cmake").read_text())
        self.assertIn(module, self.named)
