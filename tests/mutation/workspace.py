"""A copy of the tree with its own build and servers, in which tests run with or without a mutation."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
import time
from pathlib import Path

from tests.mutation.operators import Mutation
from tests.mutation.table import Test
from tests.runner import entries, tiers

# Each mutation compiles one file and links a dozen programs, so the build has no optimizer and no debug information.
# Warnings are no errors: a dropped call may leave a variable unused.
OPTIONS = ["-GNinja", "-DCMAKE_BUILD_TYPE=Debug", "-DCMAKE_C_FLAGS_DEBUG=-O0 -pipe", "-DRELMQ_FAIL_POINTS=ON",
           "-DRELMQ_BUILD_BENCH=OFF",
           # No test here links the static library, and writing it would take half the time of a build.
           "-DCMAKE_C_ARCHIVE_CREATE=touch <TARGET>", "-DCMAKE_C_ARCHIVE_APPEND=true", "-DCMAKE_C_ARCHIVE_FINISH=true"]
GOLD = [f"-DCMAKE_{kind}_LINKER_FLAGS=-fuse-ld=gold" for kind in ("EXE", "SHARED")]


class WorkspaceError(Exception):
    pass


def output_of(*command: str | Path) -> str:
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")
    if done.returncode != 0:
        raise WorkspaceError(f"{' '.join(map(str, command))} failed:\n{done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done.stdout


def copy_tree(root: Path, copy: Path) -> None:
    """Writes only the files that differ, so that little is built again. That also undoes a mutation that was left."""
    listed = output_of("git", "-C", root, "ls-files", "-z", "--cached", "--others", "--exclude-standard")
    names = {name for name in listed.split("\0") if (root / name).is_file()}
    for path in list(copy.rglob("*")):
        if path.is_file() and str(path.relative_to(copy)) not in names:
            path.unlink()
    for name in names:
        if not (copy / name).exists() or (copy / name).read_bytes() != (root / name).read_bytes():
            (copy / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(root / name, copy / name)


class Workspace:
    def __init__(self, root: Path, folder: Path, timeout_s: int) -> None:
        self.source, self.build, self.logs = folder / "source", folder / "build", folder / "logs"
        self.stack, self.timeout_s = self.build / "stack", timeout_s
        self.mutation: Mutation | None = None
        self.original = ""  # of the mutated file
        self.built: set[str] = set()  # the targets that are up to date
        self.servers: dict[str, str] = {}  # their variables; empty while they may be down
        self.logs.mkdir(exist_ok=True)
        copy_tree(root, self.source)
        if not (self.build / "build.ninja").exists():
            linker = GOLD if shutil.which("ld.gold") else []
            output_of("cmake", "-S", self.source, "-B", self.build, *OPTIONS, *linker)
        self.make("relmq_test_tools")
        self.entries = entries.read(self.build)

    def entry_of(self, test: Test) -> entries.Definition:
        return self.entries.get(f"integration.{test.program}") or self.entries[f"unit.{test.program}"]

    def is_slow(self, test: Test) -> bool:
        entry = self.entry_of(test)
        marked = [tier for case, tier in tiers.marks(entry, self.source).items()
                  if case.endswith((f"/{test.case}", test.python_suffix()))]
        return "slow" in (marked or [tiers.tier_of(entry)])

    def make(self, target: str) -> None:
        if target not in self.built:
            output_of("ninja", "-C", self.build, target)
            self.built.add(target)

    def apply(self, mutation: Mutation | None) -> None:
        if mutation == self.mutation:
            return
        if self.mutation:
            (self.source / self.mutation.file).write_text(self.original)
        if mutation:
            self.original = (self.source / mutation.file).read_text()
            (self.source / mutation.file).write_text(mutation.apply(self.original))
        self.mutation = mutation
        self.built.clear()

    def compiles(self, mutation: Mutation) -> bool:
        self.apply(mutation)
        try:
            self.make("relmq_objects")
        except WorkspaceError:
            return False
        return True

    def server_variables(self) -> dict[str, str]:
        """Starts the servers that are down. A test under with-stack.sh would restart them with each failure."""
        if not self.servers:
            lines = output_of(self.source / "tests/support/with-stack.sh", self.stack, "env", "-0").split("\0")
            self.servers = dict(line.split("=", 1) for line in lines if line)
        return self.servers

    def renew_servers(self) -> None:
        """Stops the servers and deletes their data. The next test gets new ones."""
        self.servers = {}
        if self.stack.exists():
            output_of(self.source / "tests/support/stack.sh", "wipe", self.stack)

    def prepare(self, test: Test) -> tuple[list[str], str, dict[str, str]]:
        """Builds what the test needs. Returns its command, folder and variables, as ctest has them."""
        entry = self.entry_of(test)
        is_unit = entry["name"].startswith("unit.")
        if "unittest" in entry.get("command", []):
            self.make("relmq_test_tools")
            # unittest would run a case that the command names, whatever -k says.
            command = [word for word in entry["command"][2:] if not re.search(r"\.[A-Z]\w*\.test_\w+$", word)]
            command += ["-k", "*" + test.python_suffix()]
        else:
            self.make(f"test_{test.program}")
            program = self.build / "tests" / ("unit" if is_unit else "integration") / f"test_{test.program}"
            command = [str(program), "-j1", "--verbose", "--fail-fast", "--filter", f"*/{test.case}"]
        variables = dict(os.environ if is_unit else self.server_variables())
        for name, value in (pair.split("=", 1) for pair in entry.get("ENVIRONMENT", [])):
            variables[name] = f"{value}:{variables[name]}" if name == "PYTHONPATH" and name in variables else value
        return command, entry["WORKING_DIRECTORY"], variables

    def passes(self, test: Test, mutation: Mutation | None) -> bool:
        self.apply(mutation)
        command, folder, variables = self.prepare(test)
        log, began = self.logs / f"{mutation.id if mutation else 'unchanged'}.log", time.monotonic()
        with log.open("a+", errors="replace") as out:
            start = out.tell()
            process = subprocess.Popen(command, cwd=folder, env=variables, stdin=subprocess.DEVNULL, stdout=out,
                                       stderr=out, start_new_session=True)
            try:
                passed = process.wait(self.timeout_s) == 0
            except subprocess.TimeoutExpired:
                passed = False
            finally:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)
                process.wait()
            out.seek(start)
            if re.search(r"Tested: 0 |^Ran 0 tests", out.read(), re.M):
                raise WorkspaceError(f"{test} ran no test: correct code.toml")
            print(f"mutate: {test} {'passed' if passed else 'failed'} in {time.monotonic() - began:.1f} s", file=out)
        if not passed:
            self.servers = {}  # the test may have stopped one
        return passed
