"""check.py LOG NEED... - fails if a test has started a program that a bare Debian would lack.

LOG has the path of each started program (note_start.c). A bare Debian has its required packages, the packages of the
NEEDs of tests/support/setup.sh, and what all of these depend on."""

import os
import re
import subprocess
import sys
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

SETUP = Path(__file__).resolve().parents[1] / "support/setup.sh"
OPTIONAL = {"micromamba"}  # CMake leaves out the tests that need a missing one
BUILD_TOOLS = {"cc", "cmake"}  # the tests start those of the build, which may be newer than Debian's


@dataclass
class Package:
    required: bool
    provides: list[str]
    depends: list[str]  # each one is "a" or "a|b"


def output_of(*command: str | Path) -> list[str]:
    return subprocess.check_output(command, text=True).splitlines()


def names(field: str) -> list[str]:
    """The items of a field such as Depends, without versions and architectures."""
    return [item for item in re.sub(r"\(.*?\)|:\w+|\s", "", field).split(",") if item]


def installed_packages() -> dict[str, Package]:
    form = r"${db:Status-Abbrev}\t${Package}\t${Essential} ${Priority}\t${Provides}\t${Pre-Depends},${Depends}\n"
    rows = (line.split("\t") for line in output_of("dpkg-query", "--show", "--showformat", form))
    return {name: Package(rank.startswith("yes") or rank.endswith("required"), names(provides), names(depends))
            for status, name, rank, provides, depends in rows if status[1] == "i"}


def bare_system(packages: dict[str, Package], named: Iterable[str]) -> set[str]:
    """Chooses among alternatives as apt does: one that is there already, or else the first."""
    chosen: set[str] = set()
    wanted = [name for name, package in packages.items() if package.required] + list(named)
    for need in wanted:  # the list grows
        options = need.split("|")
        candidates = [name for name in options if name in packages]
        candidates += [name for name, package in packages.items() if set(options) & set(package.provides)]
        if candidates and chosen.isdisjoint(candidates):
            chosen.add(candidates[0])
            wanted += packages[candidates[0]].depends
    return chosen


def plain(path: str) -> str:
    """One spelling for a file, whether it is named through /bin or /usr/bin."""
    return re.sub(r"^/(?=s?bin/|lib(64)?/)", "/usr/", os.path.normpath(path))


def as_in_debian(program: str) -> str:
    name = os.path.basename(program)
    return f"/usr/bin/{name}" if name in BUILD_TOOLS else program


def is_there(program: str, files: set[str]) -> bool:
    """A name such as awk belongs to no package: it is there if one of its alternatives is."""
    if program in files or not os.path.islink(program):
        return program in files
    target = os.readlink(program)
    if not target.startswith("/etc/alternatives/"):
        return plain(os.path.join(os.path.dirname(program), target)) in files
    return any(plain(each) in files for each in output_of("update-alternatives", "--list", os.path.basename(target)))


def package_of(program: str) -> str:
    found = subprocess.run(["dpkg-query", "--search", program, program.removeprefix("/usr"), os.path.realpath(program)],
                           capture_output=True, text=True).stdout
    return f"the package {found.split(':')[0]}" if found else "no package"


def main(log: str, *needs: str) -> int:
    started = {as_in_debian(plain(line)) for line in Path(log).read_text(errors="replace").splitlines()}
    if not started:
        print(f"{log} names no program: the tests ran without the library that notes them")
        return 1
    packages = bare_system(installed_packages(), output_of(SETUP, "--list", *needs))
    files = {plain(line) for line in output_of("dpkg-query", "--listfiles", *packages)}
    ours = f"{SETUP.parents[2]}/"
    lacking = sorted(path for path in started if path.startswith("/usr/") and not path.startswith(ours)
                     and os.path.basename(path) not in OPTIONAL and not is_there(path, files))
    for path in lacking:
        print(f"a test started {path} of {package_of(path)}, which ./dev test does not install: name its package"
              " in a group of tests/support/setup.sh, and give the test the label needs:GROUP")
    return 1 if lacking else 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
