"""run.py - `./dev fault --sequences`: plays sequences side by side, shortens those that fail, and reports."""
import argparse
import collections
import itertools
import multiprocessing
import multiprocessing.pool
import os
import queue
import shutil
import time
import traceback
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from operations.run import begin_session
from rig.servers import Broker, Database, Failed, NoBroker, Stack
from sequences import steps
from sequences.model import Broken
from sequences.place import Place
from sequences.play import Play
from sequences.shorten import shorten
from sequences.steps import Sequence
from world import describe_servers, write_broker_files

LENGTH = 30  # of a drawn sequence
SEQUENCE_S = 1200  # at most

servers: list[tuple[Stack, Broker | NoBroker]] = []  # the processes of the sequences inherit them


class Job(NamedTuple):
    name: str
    sequence: Sequence
    folder: Path
    programs: str  # their folder
    keeps_data: bool = False


class Result(NamedTuple):
    job: Job
    taken: Sequence  # the steps that did something, up to the one that failed
    commands: list[str]
    seconds: int
    duplicates: int  # by once_per
    conflicts: int  # that were forced, and took effect
    held: int  # messages that waited behind a parked one
    promise: str = ""  # that was broken
    how: str = ""
    detail: str = ""
    error: str = ""  # why the sequence proves nothing


def play(job: Job) -> Result:
    begun, taken, end = time.monotonic(), [], {}
    job.folder.mkdir(parents=True)
    place = Place(*servers[0], f"s{os.getpid()}", job.sequence.traits)
    it = Play(place, job.folder, job.programs)
    try:
        it.begin()
        for step in job.sequence.steps:
            taken.append(step)
            if not it.take(step):
                taken.pop()
        it.finish()
    except Broken as broken:
        end = {"promise": broken.promise, "how": broken.how, "detail": broken.detail}
    except Failed as failure:
        end = {"error": str(failure)}
    except Exception:  # a mistake in one sequence must not hide the results of the others
        end = {"error": traceback.format_exc()}
    place.close(keeps_data=job.keeps_data and bool(end))
    return Result(job, job.sequence._replace(steps=tuple(taken)), it.commands, round(time.monotonic() - begun),
                  len(it.model.last.duplicates), it.model.conflicts, len(it.model.held), **end)


class Players:
    """Each sequence gets a process of its own, and its programs end with that."""

    def __init__(self, pool: multiprocessing.pool.Pool, count: int) -> None:
        self.pool, self.count = pool, count
        self.tries = itertools.count(1)

    def play_all(self, jobs: Iterator[Job]) -> Iterator[Result]:
        """Takes the next job only when a process is free, so `jobs` may depend on the results so far."""
        ended: queue.SimpleQueue[Result | BaseException] = queue.SimpleQueue()
        playing = 0
        while True:
            for job in itertools.islice(jobs, self.count - playing):
                self.pool.apply_async(play, (job,), callback=ended.put, error_callback=ended.put)
                playing += 1
            if not playing:
                return
            try:
                result = ended.get(timeout=SEQUENCE_S)
            except queue.Empty:
                raise Failed(f"no sequence has ended for {SEQUENCE_S} s") from None
            if isinstance(result, BaseException):
                raise Failed(f"a sequence could not be cleaned up: {result!r}")
            playing -= 1
            yield result

    def shortest(self, failure: Result, seconds: int) -> Result:
        """Begins no further try after so many seconds."""
        end, best = time.monotonic() + seconds, failure

        def first_failing(sequences: list[Sequence]) -> Sequence | None:
            nonlocal best
            jobs = (failure.job._replace(sequence=each, folder=failure.job.folder / f"try-{next(self.tries)}",
                                         keeps_data=False) for each in sequences if time.monotonic() < end)
            same = [result for result in self.play_all(jobs) if result.how == failure.how]
            best = min(same, key=lambda result: len(result.taken.steps), default=best)
            return best.taken if same else None

        shorten(failure.taken, first_failing, self.count)
        return best


def start_servers(folder: str, with_broker: bool) -> tuple[Stack, Broker | NoBroker]:
    """No sequence crashes the machine, so the servers need not wait for the disk. Sequences delete young queues."""
    log = open(os.path.join(folder, "servers.log"), "a", encoding="utf-8")
    folder = os.path.join(folder, "stack")
    write_broker_files(folder)
    stack = Stack(folder, log, {"skip-log-bin": "", "max-connections": 1000}, "up" if with_broker else "up-db",
                  RELMQ_STACK_SYNC="no", RELMQ_STACK_DLX_RESTART="no")
    return stack, Broker(stack, folder, log, 1) if with_broker else NoBroker()


def read_saved(paths: list[Path]) -> dict[str, Sequence]:
    saved = {}
    for file in itertools.chain(*(sorted(path.glob("*.txt")) if path.is_dir() else [path] for path in paths)):
        try:
            saved[file.stem] = steps.parse(file.read_text(encoding="utf-8"))
        except ValueError as error:
            raise Failed(f"{file}: {error}") from None
    return saved


def tell(result: Result) -> None:
    verdict = (f"NOT PROVED: {result.error}" if result.error
               else f"FAILED: {result.how}: {result.detail}" if result.how else "passed")
    world = result.taken.text().partition("\n")[0]
    print(f"{result.job.name}: {len(result.taken.steps)} steps, {result.seconds} s, {world}: {verdict}", flush=True)


def tell_failure(result: Result, args: argparse.Namespace) -> None:
    file = Path(args.folder, f"{result.job.name}.txt")
    file.write_text(f"# {result.how}\n{result.taken.text()}", encoding="utf-8")
    print(f"--- FAILED {result.job.name}; the promise: {result.promise}", *result.commands,
          f"=> {result.how}: {result.detail}", f"logs: {result.job.folder}",
          f"again: ./dev fault --sequences --replay {file}", sep="\n    ", flush=True)


def run(args: argparse.Namespace) -> int:
    """Returns the exit status. The caller removes the servers."""
    for name in [name for name in os.environ if name.startswith("RELMQ_") and not name.startswith("RELMQ_STACK_")]:
        del os.environ[name]  # a variable would override the services' files
    saved = {name: each for name, each in read_saved(args.replay).items()
             if not (args.no_broker and "broker" in each.traits)}
    servers.append(start_servers(args.folder, not args.no_broker))
    print(f"fault: {f'{len(saved)} saved sequence(s)' if args.replay else f'seeds from {args.seed}'},"
          f" {describe_servers(Database(servers[0][0]), servers[0][1])};"
          f" logs in {args.folder}", flush=True)
    begun, results = time.monotonic(), []

    def drawn() -> Iterator[tuple[str, Sequence]]:
        """A sequence that still plays counts with half of its steps, because the others may not fit."""
        for count, seed in enumerate(itertools.count(args.seed)):
            if sum(len(each.taken.steps) for each in results) + (count - len(results)) * LENGTH // 2 >= args.steps:
                return
            yield f"seed-{seed}", steps.draw(seed, LENGTH, not args.no_broker)

    with multiprocessing.get_context("fork").Pool(args.jobs, begin_session, maxtasksperchild=1) as pool:
        players = Players(pool, args.jobs)
        for result in players.play_all(Job(name, sequence, Path(args.folder, name), args.build, args.keep)
                                       for name, sequence in (saved.items() if args.replay else drawn())):
            tell(result)
            results.append(result)
            if not result.how and not result.error:
                shutil.rmtree(result.job.folder)
        verbs = collections.Counter(step[0] for result in results for step in result.taken.steps)
        print(f"{verbs.total()} steps in {time.monotonic() - begun:.0f} s:",
              ", ".join(f"{verbs[verb]} {verb}" for verb in steps.OPERANDS), flush=True)
        print(f"{sum(result.duplicates for result in results)} messages were duplicates by once_per", flush=True)
        print(f"{sum(result.conflicts for result in results)} conflicts were forced, and took effect", flush=True)
        print(f"{sum(result.held for result in results)} messages waited behind a parked one", flush=True)
        failures = sorted((result for result in results if result.how), key=lambda result: len(result.taken.steps))
        for number, failure in enumerate(failures):
            is_first = all(earlier.how != failure.how for earlier in failures[:number])
            tell_failure(players.shortest(failure, args.shorten) if is_first else failure, args)
    failed = len(failures) + sum(bool(result.error) for result in results)
    print(f"{len(results) - failed} passed, {failed} failed, 0 skipped")
    return 1 if failures else 2 if failed else 0
