"""report.py BUILD - turns the counters of a coverage build into a table by folder, pages, and a list of what never ran.

llvm-cov reads the counters, and genhtml makes the pages. The results go to BUILD/report."""

import shutil
import subprocess
import sys
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

SOURCE = Path(__file__).resolve().parents[2]
PROGRAMS = ["relmq", "relmq-publisher", "relmq-consumer"]  # each holds the whole library
FOLDERS = ["admin", "common", "consumer", "dlx", "publisher"]


@dataclass
class File:
    """How often each line of a source file ran, and for the conditions of a line, whether each outcome occurred."""

    lines: dict[int, int] = field(default_factory=dict)
    branches: dict[int, list[bool]] = field(default_factory=dict)


def export(build: Path) -> str:
    """The counters of all processes, in lcov's format."""
    counters = sorted((build / "counters").glob("*.profraw"))
    if not counters:
        sys.exit(f"coverage: {build}/counters is empty: choose tests that run relmq's code")
    merged = build / "counters.profdata"
    # A process that was killed while it created its file leaves a file that cannot be read.
    subprocess.run(["llvm-profdata-22", "merge", "--failure-mode=all", "-o", merged, *counters], check=True)
    programs = [build / PROGRAMS[0], *(f"--object={build / name}" for name in PROGRAMS[1:])]
    return subprocess.check_output(["llvm-cov-22", "export", "--format=lcov", "--skip-functions", "--instr-profile",
                                    merged, *programs, *(SOURCE / name for name in FOLDERS)], text=True)


def without_asserts(lcov: str) -> Iterator[str]:
    """Leaves out the branches of assert(), because no test can make one fail."""
    source: list[str] = []
    for line in lcov.splitlines():
        kind, _, value = line.partition(":")
        if kind == "SF":
            source = Path(value).read_text(encoding="utf-8").split("\n")
        if kind != "BRDA" or not source[int(value.split(",")[0]) - 1].lstrip().startswith("assert("):
            yield line


def parse(lcov: Iterable[str]) -> dict[Path, File]:
    files: dict[Path, File] = {}
    file = File()
    for line in lcov:
        kind, _, value = line.partition(":")
        numbers = value.split(",")
        if kind == "SF":
            file = files.setdefault(Path(value).relative_to(SOURCE), File())
        elif kind == "DA":
            file.lines[int(numbers[0])] = int(numbers[1])
        elif kind == "BRDA":
            file.branches.setdefault(int(numbers[0]), []).append(numbers[3] not in ("-", "0"))
    return files


def share(ran: list[bool]) -> str:
    return f"{sum(ran):6} of {len(ran):6} {100 * sum(ran) / len(ran):5.1f} %" if ran else ""


def table(files: dict[Path, File]) -> Iterator[str]:
    """A row for each top folder and each folder directly below one. A row includes its subfolders."""
    folders = sorted({folder for path in files for folder in path.parents if 1 <= len(folder.parts) <= 2})
    yield f"{'folder':24}{'lines':>24}   {'branches':>24}"
    for folder in [*folders, Path()]:
        inside = [file for path, file in files.items() if folder in path.parents]
        lines = [count > 0 for file in inside for count in file.lines.values()]
        branches = [ran for file in inside for outcomes in file.branches.values() for ran in outcomes]
        name = "  " * (len(folder.parts) - 1) + (folder.name or "all")
        yield f"{name:24}{share(lines):>24}   {share(branches):>24}".rstrip()


def never_run(files: dict[Path, File]) -> Iterator[str]:
    """Each line that never ran, and each line with a condition that always had the same outcome."""
    for path, file in sorted(files.items()):
        source = (SOURCE / path).read_text(encoding="utf-8").split("\n")
        for number, count in sorted(file.lines.items()):
            outcomes = file.branches.get(number, [])  # llvm-cov lists "true" and then "false" for each condition
            missing = [f"condition {i // 2 + 1} never {'false' if i % 2 else 'true'}"
                       for i, ran in enumerate(outcomes) if not ran]
            if count == 0 or missing:
                what = "never run" if count == 0 else ", ".join(missing)
                yield f"{path}:{number}: {what}: {source[number - 1].strip()}"


def write(path: Path, lines: Iterable[str]) -> None:
    path.write_text("".join(f"{line}\n" for line in lines), encoding="utf-8")


def main(build: Path) -> None:
    lcov = list(without_asserts(export(build)))
    files = parse(lcov)
    out = build / "report"
    shutil.rmtree(out, ignore_errors=True)
    out.mkdir()
    write(out / "lcov.info", lcov)
    write(out / "never-run.txt", never_run(files))
    subprocess.run(["genhtml", "--quiet", "--branch-coverage", "--no-function-coverage", "--title", "relmq", "--prefix",
                    SOURCE, "--output-directory", out, out / "lcov.info"], check=True)
    print(*table(files), f"what never ran: {out}/never-run.txt", f"pages: file://{out}/index.html", sep="\n")


if __name__ == "__main__":
    main(Path(sys.argv[1]).resolve())
