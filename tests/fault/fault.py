#!/usr/bin/python3
"""fault.py - an application sends messages or runs sagas while programs and servers fail; then the result is checked.

Exit status: 0 if every promise held; 1 if one did not; 2 if the rig failed, so that nothing is proved.
Start a run with ./dev fault."""
import argparse
import fcntl
import os
import random
import shutil
import signal
import sys
import threading
import time
from pathlib import Path

import faults
import operations.run
import report
import sequences.run
from messages import MessageWorld
from operations.scenes import all_scenes
from rig.servers import ERRORS, Failed, wait_until
from saga.restores import RestoredWorld
from saga.shop import SagaWorld
from world import PATIENCE_S, SETTINGS, wipe_servers

OVERTIME_S = 300
JUDGING_S = 900  # for one query of a checker, which may read millions of rows
JOBS = min(2 * len(os.sched_getaffinity(0)), 12)
# The kinds of run that take an option; "" is the run with faults, which alone takes all others.
MODES = {**dict.fromkeys(("operations", "scenes", "list"), ("--operations",)),
         **dict.fromkeys(("sequences", "steps", "replay", "shorten"), ("--sequences",)),
         **dict.fromkeys(("fail_points", "only"), ("", "--operations")), "jobs": ("--operations", "--sequences")}


class Run:
    """Runs the faults, one thread for each track, and takes a sample every second."""

    def __init__(self, world, seed, only, pauses):
        self.world = world
        self.only = only
        self.pauses = pauses
        world.observe()
        self.begun = time.monotonic()
        self.faults = []  # {"track", "name", "target", "text", "from", "to", "failed"}, in seconds since the beginning
        self.samples = []  # {"at", "written", "waiting", and the world's CURVES}
        self.done = threading.Event()
        self.wreck = ""  # why the run cannot go on
        threading.excepthook = self._thread_crashed
        self.tracks = [threading.Thread(target=self._strike, args=(seed, *track), daemon=True)
                       for track in faults.tracks(world, only)]
        self.sampler = threading.Thread(target=self._sample, daemon=True)
        for thread in [self.sampler, *self.tracks]:
            thread.start()

    def now(self):
        return round(time.monotonic() - self.begun, 1)

    def tell(self, text):
        print(f"{self.now():7.1f} s  {text}", flush=True)

    def _strike(self, seed, track, pause, kinds):
        for before, fault, target, seconds in faults.plan(seed, track, kinds, self.world, pause):
            if self.world.over.wait(before * self.pauses):
                return
            event = {"track": track, "name": fault.name, "target": target, "text": fault.text(target, seconds),
                     "from": self.now()}
            self.faults.append(event)
            self.world.striking.add(track)
            try:
                event["target"] = fault.strike(self.world, target, seconds) or target
            except ERRORS as error:
                event["failed"] = str(error)[-500:]
                self.tell(f"not done: {event['text']}: {str(error).strip()[-150:]!r}")
                if track == "broker":
                    self._recover_broker()
            self.world.striking.discard(track)
            event["to"] = self.now()

    def _thread_crashed(self, crash: threading.ExceptHookArgs) -> None:
        threading.__excepthook__(crash)
        self.wreck = f"a thread of the rig crashed: {crash.exc_value!r}"

    def _recover_broker(self) -> None:
        try:
            self.world.broker.recover()
        except ERRORS as error:
            self.wreck = f"the broker did not recover from a fault: {error}"
            self.world.over.set()

    def _sample(self):
        while not self.done.wait(1):
            try:
                self.samples.append({**self.world.sample(), "at": self.now()})
            except ERRORS:
                continue  # the database is away: a gap in the picture

    def written(self):
        return self.samples[-1]["written"] if self.samples else 0

    def missing(self):
        return [] if self.only else [what for what, n in self.world.evidence().items() if n == 0]

    def last(self, messages, seconds):
        """Waits until this many messages are committed, or the time is over, and then for missing evidence."""
        shown, before, moved, due = 0, 0, self.now(), self.now()
        while True:
            if (not messages or self.written() < messages) and (not seconds or self.now() < seconds):
                due = self.now()
            elif not self.missing() or self.now() > due + OVERTIME_S:
                return
            time.sleep(0.5)
            if self.wreck:
                raise Failed(self.wreck)
            if self.written() != before:
                before, moved = self.written(), self.now()
            if self.now() - moved > 3 * PATIENCE_S:
                raise Failed("no writer can commit any more")
            if self.now() - shown >= 10:
                shown = self.now()
                sample = self.samples[-1] if self.samples else {}
                self.tell(f"{len(self.faults)} faults, "
                          + ", ".join(f"{v} {k}" for k, v in sample.items() if k != "at"))

    def end_faults(self):
        self.world.over.set()
        for thread in self.tracks:
            thread.join()
        self.tell(f"{len(self.faults)} faults are over")


def judge(run):
    world = run.world
    wait_until(lambda: world.database.ask("SELECT 1"), 60, "the database")
    world.database.patience_s = JUDGING_S
    world.broker.await_all()
    world.bystander.stop()
    evidence, missing = world.evidence(), run.missing()
    world.configure_for_the_end()
    seen = world.finish(run.tell)
    run.done.set()
    run.sampler.join()
    wrong, numbers = world.judge(run)
    wrong = {**wrong, **seen, "ended by itself": world.surprises()}
    if not world.has_broker:
        wrong["connections to a broker"] = world.broker.callers()
    if world.has_replica:
        wrong["tables that differ on the replica"] = world.database.differing()
    of_status, told = world.judge_status(wrong)
    of_bystander, figures = world.bystander.judge()
    wrong |= of_status | of_bystander
    if missing and not any(wrong.values()):
        raise Failed(f"the run had no {' and no '.join(missing)}")
    return wrong, numbers | told | figures | evidence


def positive(text: str) -> int:
    if int(text) < 1:
        raise ValueError
    return int(text)


def read_arguments():
    parser = argparse.ArgumentParser(prog="./dev fault", description="messages, while everything around them dies")
    parser.add_argument("--saga", action="store_true", help="sagas over three services (10000), in place of messages")
    parser.add_argument("--restores", action="store_true", help="with --saga: the coordinator's database goes back")
    parser.add_argument("--seconds", type=int, help="how long faults happen (180)")
    parser.add_argument("--messages", type=int, help="until so many are committed (--saga: started), instead")
    parser.add_argument("--long", action="store_const", dest="seconds", const=3600, help="an hour")
    parser.add_argument("--nodes", type=int, default=3, choices=[1, 3], help="of the broker (3)")
    parser.add_argument("--no-broker", action="store_true", help='"broker": "none"; no RabbitMQ is started')
    parser.add_argument("--fail-points", action="store_true",
                        help="with --no-broker or --operations: a development build, which also dies at fail points")
    parser.add_argument("--batches", action="store_true",
                        help="one consumer of `orders` runs many messages in a transaction (not with --saga)")
    parser.add_argument("--one-index", action="store_true",
                        help="the outbox has only the indexes of a new installation, and not all (not with --saga)")
    parser.add_argument("--pipelined", action="store_true", help="that ordering; a refusal may then change the order")
    parser.add_argument("--partitions", action="store_true",
                        help="consumers share the queues, come and go, and resize them (not with --saga)")
    parser.add_argument("--with-operations", action="store_true",
                        help="also rolling deploys, restart loops, pauses and outages of the service (not with --saga)")
    parser.add_argument("--audit", action="store_true",
                        help="also priorities and losses; the audit must name exactly what is lost (not with --saga)")
    parser.add_argument("--repeats", action="store_true",
                        help="writers also repeat requests under new ids, and queues have once_per (not with --saga)")
    parser.add_argument("--doorbell", action="store_true", help="the binary log wakes the relays")
    parser.add_argument("--replica", action="store_true", help="a second database server, and planned switchovers")
    parser.add_argument("--rate", type=int, help="messages a second that are written (600; --saga: 100)")
    parser.add_argument("--pauses", type=positive, default=1, metavar="N",
                        help="make the pauses between faults N times as long (1)")
    parser.add_argument("--seed", type=int, default=random.randrange(10000), help="of the faults and the messages")
    parser.add_argument("--only", default="", metavar="TEXT",
                        help="only faults with this in their name, such as: cut off; with --operations, only the"
                             " scenes that match one of these patterns, such as: outage/*,key/consumer.*")
    parser.add_argument("--keep", action="store_true", help="leave the servers running when something was wrong")
    parser.add_argument("--folder", default=".stack/fault", help="servers, logs and the report (.stack/fault)")
    parser.add_argument("--build", default="build/release", help="where the programs are (build/release)")
    scenes = parser.add_argument_group("deploys, long outages and restores, in place of the faults")
    scenes.add_argument("--operations", action="store_true", help="play the scenes, with deploys of some drawn keys")
    scenes.add_argument("--scenes", type=positive, metavar="N", help="only the first N, in the order of the seed")
    scenes.add_argument("--jobs", type=positive, default=JOBS, metavar="N",
                        help=f"scenes or sequences at once ({JOBS})")
    scenes.add_argument("--list", action="store_true", help="print the names of all scenes")
    drawn = parser.add_argument_group("sequences of accidents, repairs and deploys, in place of the faults")
    drawn.add_argument("--sequences", action="store_true", help="play the sequence of --seed, and of the next seeds")
    drawn.add_argument("--steps", type=positive, default=300, metavar="N", help="until about so many are taken (300)")
    drawn.add_argument("--replay", nargs="+", type=Path, default=[], metavar="PATH",
                       help="play the sequences of these files or folders instead")
    drawn.add_argument("--shorten", type=int, default=300, metavar="SECONDS",
                       help="how long each kind of failure is shortened (300)")
    args = parser.parse_args()
    given = [name for name, value in vars(args).items() if value != parser.get_default(name)]
    mode = "--operations" if args.operations else "--sequences" if args.sequences else ""
    for name in set(given) - {"no_broker", "seed", "keep", "folder", "build"}:
        if mode not in (modes := MODES.get(name, ("",))):
            why = f"is not for {mode}" if mode else f"needs {' or '.join(modes)}"
            parser.error(f"--{name.replace('_', '-')} {why}")
    if args.saga and args.one_index:
        parser.error("the sagas' run has the indexes that setup chooses: leave out --one-index")
    if args.saga and args.batches:
        parser.error("the sagas' run has no queue `orders` with a `sql` handler: leave out --batches")
    if args.saga and args.partitions:
        parser.error("the sagas' queues have no partitions: leave out --partitions")
    if args.saga and args.with_operations:
        parser.error("the sagas' run has no deploys: leave out --with-operations")
    if args.saga and args.repeats:
        parser.error("once_per does not apply to a saga's messages: leave out --repeats")
    if args.audit and (args.saga or args.no_broker or args.one_index):
        parser.error("--audit is not for --saga, --no-broker or --one-index")
    if args.restores and (not args.saga or args.no_broker or args.replica or args.doorbell):
        parser.error("--restores needs --saga, and is not for --no-broker, --replica or --doorbell")
    if args.no_broker and (args.partitions or "nodes" in given):
        parser.error("--nodes and --partitions need a broker: leave out --no-broker")
    if args.fail_points and (args.saga or not (args.no_broker or args.operations)):
        parser.error("--fail-points needs --no-broker or --operations, and is not for --saga")
    args.nodes = 0 if args.no_broker else args.nodes
    args.rate = args.rate or (100 if args.saga else 600)
    if not args.messages and not args.seconds:
        args.messages, args.seconds = (10000, None) if args.saga else (None, 180)
    args.folder, args.build = os.path.abspath(args.folder), os.path.abspath(args.build)
    return args


def prepare_folder(folder: str) -> None:
    """Locks the folder until this process ends, and removes the remains of an earlier run. A folder without the mark
    of a fault run is not touched."""
    mark = os.path.join(folder, "of-a-fault-run")
    os.makedirs(folder, exist_ok=True)
    if os.listdir(folder) and not os.path.exists(mark):
        raise Failed(f"{folder} is neither empty nor of an earlier run: give another --folder")
    try:
        fcntl.flock(os.open(mark, os.O_WRONLY | os.O_CREAT, 0o666), fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        raise Failed(f"another fault run uses {folder}: wait for it, or give another --folder") from None
    wipe_servers(folder)
    for name in os.listdir(folder):
        path = os.path.join(folder, name)
        if path != mark:
            (shutil.rmtree if os.path.isdir(path) else os.unlink)(path)


def interrupted(*_):
    raise KeyboardInterrupt


def main():
    args = read_arguments()
    if args.list:
        print(*all_scenes(args.build, not args.no_broker), sep="\n")
        return 0
    signal.signal(signal.SIGTERM, interrupted)
    try:
        prepare_folder(args.folder)
    except ERRORS as error:
        print(f"fault: {error}", file=sys.stderr)
        return 2
    if args.pipelined:
        SETTINGS["publisher"]["ordering"] = "pipelined"
    if args.audit:
        SETTINGS["audit"] = True
    if args.doorbell:
        SETTINGS["publisher"]["doorbell"] = True
    kind = RestoredWorld if args.restores else SagaWorld if args.saga else MessageWorld
    world, status = None, 2
    try:
        if args.operations or args.sequences:
            status = (operations if args.operations else sequences).run.run(args)
            return status
        print(f"fault: seed {args.seed}, {args.nodes or 'no'} node(s), {args.rate} {kind.UNIT}/s;"
              f" logs in {args.folder}", flush=True)
        world = kind(args)
        run = Run(world, args.seed, args.only, args.pauses)
        run.last(args.messages, args.seconds)
        run.end_faults()
        wrong, numbers = judge(run)
        status = report.write(args, run, wrong, numbers)
    except ERRORS as error:
        print(f"fault: nothing is proved: {error}", file=sys.stderr)
    except KeyboardInterrupt:
        status = 130
    finally:
        if world is not None:
            world.over.set()
            world.end_programs()
        if not args.keep or status in (0, 130):
            wipe_servers(args.folder)
    return status


if __name__ == "__main__":
    sys.exit(main())
