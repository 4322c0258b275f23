"""Changes one line of the code that claims, commits, settles, acks or parks, and runs that code's tests.

Fails if a mutation survives that tests/mutation/harmless.toml does not list. Works on a copy in build/mutation."""

import argparse
import fcntl
import random
import shutil
import signal
import sys
import time
from collections import Counter
from dataclasses import replace
from pathlib import Path

from tests.mutation import table
from tests.mutation.verdict import first_to_notice
from tests.mutation.workspace import Workspace, WorkspaceError

ROOT = Path(__file__).resolve().parents[2]


def arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="./dev mutate", description=__doc__)
    parser.add_argument("ids", nargs="*", metavar="ID", help="run these mutations instead of drawing")
    parser.add_argument("--seed", type=int, default=random.randrange(100000), help="of the draw (default: a new one)")
    parser.add_argument("--count", type=int, default=10, help="draw so many mutations that compile (default: 10)")
    parser.add_argument("--list", action="store_true", help="only show the mutations")
    parser.add_argument("--test", action="append", metavar="PROGRAM/CASE", help="run this instead of the table's tests")
    parser.add_argument("--timeout", type=int, default=120, metavar="SECONDS", help="for one test (default: 120)")
    parser.add_argument("--keep-servers", action="store_true", help="leave the servers running for the next run")
    return parser.parse_args()


def say(text: str) -> None:
    print(text, flush=True)


def choose(root: Path, args: argparse.Namespace) -> list[table.Candidate]:
    pool = table.candidates(root)
    if unknown := set(args.ids) - pool.keys():
        raise table.TableError(f"there is no mutation {min(unknown)}: its line may have changed")
    if not args.ids:
        say(f"drawing {args.count} of {len(pool)} mutations with --seed {args.seed}")
    chosen = [pool[id] for id in args.ids] or table.draw(pool.values(), args.seed)
    tests = table.Catalog(root).find(args.test or [])
    return [replace(candidate, tests=tests or candidate.tests) for candidate in chosen]


def show(candidate: table.Candidate) -> None:
    m = candidate.mutation
    say(f"{m.id} {candidate.verb}, {m.operator}: {m.file}:{m.line}, {m.function}\n  - {m.before}\n  + {m.after}")


def run(workspace: Workspace, chosen: list[table.Candidate], count: int) -> Counter[str]:
    harmless = table.harmless(workspace.source)
    results: Counter[str] = Counter()
    for candidate in chosen:
        if results.total() == count:
            break
        show(candidate)
        mutation, began = candidate.mutation, time.monotonic()
        if not workspace.compiles(mutation):
            say("  does not compile, and does not count")
            continue
        tests = sorted(candidate.tests, key=workspace.is_slow)
        if test := first_to_notice(workspace, tests, mutation, lambda text: say(f"  {text}")):
            result = "killed outside the gate" if workspace.is_slow(test) else "killed"
            detail = f"by {test}" + (", but listed as harmless" if mutation.id in harmless else "")
        elif mutation.id in harmless:
            result, detail = "harmless", f"- {harmless[mutation.id]}"
        else:
            result, detail = "SURVIVED", f"{len(candidate.tests)} tests"
        results[result] += 1
        say(f"  {result} {detail} ({time.monotonic() - began:.0f} s)")
    return results


def main() -> int:
    args = arguments()
    count = len(args.ids) or args.count
    if args.list:
        for candidate in choose(ROOT, args)[:count]:
            show(candidate)
        return 0
    folder = ROOT / "build/mutation"
    folder.mkdir(parents=True, exist_ok=True)
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # waits for another run in this tree
        say(f"building in {folder}; the tests' output goes to logs/ID.log there")
        workspace = Workspace(ROOT, folder, args.timeout)
        shutil.rmtree(workspace.build / "tests/scratch", ignore_errors=True)
        try:
            results = run(workspace, choose(workspace.source, args), count)
        finally:
            workspace.apply(None)
            if not args.keep_servers:
                workspace.renew_servers()
    say(f"{results.total()} mutations: {results['killed']} killed in the gate and {results['killed outside the gate']}"
        f" outside it, {results['harmless']} harmless, {results['SURVIVED']} survived")
    return int(results["SURVIVED"] > 0 or results.total() == 0)


if __name__ == "__main__":
    try:
        sys.exit(main())
    except (table.TableError, WorkspaceError) as error:
        sys.exit(f"mutate: {error}")
    except KeyboardInterrupt:
        sys.exit(130)
