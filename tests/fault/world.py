"""world.py - what every fault run has: servers, proxy, relmq's programs and an operator's tools.
This module knows how relmq is configured, and nothing about faults and results."""
import collections
import contextlib
import json
import os
import random
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path

import bystander
import check_status
from faults import CONSUMER_POINTS, RELAY_POINTS
from observer import Observer, thresholds
from rig import locks
from rig.links import Link, Proxy
from rig.programs import DIE_WITH_ME, Program
from rig.replica import Pair
from rig.servers import ERRORS, Broker, Database, Failed, NoBroker, Stack, wait_until
from rig.smalldisk import SmallDisk

HERE = os.path.dirname(os.path.abspath(__file__))
PYTHON = "/usr/bin/python3"
PATIENCE_S = 60  # after the last fault, this long without progress counts as stuck
COUNTS_LAG_S = 4  # a message can be in a queue for so long before it is counted
THRESHOLD_S = 5  # of the rules of status
STANDSTILL_S = 30  # that status may take to report one: several faults in a row can each stay below a threshold
TABLES_FOR_BROKER = ("message_deferred", "message_parked", "relmq_broker", "relmq_binding")  # in its place
BATCHES = {"batch_max": 100}  # of a queue

# Timeouts are a few seconds, so that the faults reach them.
SETTINGS = {
    "publisher": {
        "lease": "3s",
        "confirm_timeout": "8s",
        "retry_delays": ["500ms", "2s", "5s"],
        "max_attempts": 1000,
        "breaker_pause": "500ms",
        "breaker_pause_max": "4s",
    },
    "consumer": {"lease": "3s", "shutdown_timeout": "10s", "renew_after": "10s", "report_interval": "1s"},
    **thresholds(THRESHOLD_S),
}
# A node that is cut off pauses until its peers are back. Two intervals are shortened to save time: the retry of an
# unconfirmed dead letter (default 3 min), and the message count of a quorum queue (default 5 s).
BROKER_FILES = {
    "conf.d/cluster.conf": "cluster_partition_handling = pause_minority\n",
    "advanced.config": "[{rabbit, [{dead_letter_worker_publisher_confirm_timeout, 5000},"
                       " {quorum_tick_interval, 1000}]}].\n",
}


def write_broker_files(stack: str) -> None:
    os.makedirs(os.path.join(stack, "broker", "conf.d"), exist_ok=True)
    for name, text in BROKER_FILES.items():
        Path(stack, "broker", name).write_text(text, encoding="ascii")


def database_options(folder: str, server_id: int) -> dict[str, object]:
    """Server 0 has no binary log. The log is not on the small disk: if it were, the server would check only once a
    minute whether that disk has room again. Nor may a transaction's part of the log spill to that disk: MySQL 8.4.2
    then logs it as empty, and the replica never catches up. The loose options are MySQL's or MariaDB's only."""
    if server_id == 0:
        return {"skip-log-bin": "", **locks.SERVER_OPTIONS}
    return {"log-bin": os.path.join(folder, "log", "binlog"), "binlog-format": "ROW", "server-id": server_id,
            "log-bin-trust-function-creators": 1, "relay-log": os.path.join(folder, "log", "relay"),
            "loose-log-slave-updates": 1, "loose-gtid-mode": "ON", "loose-enforce-gtid-consistency": "ON",
            "loose-slave-parallel-threads": 2, "binlog-cache-size": "16M", **locks.SERVER_OPTIONS}


def describe_servers(database: Database, broker: Broker | NoBroker) -> str:
    rabbitmq = f"RabbitMQ {'.'.join(map(str, broker.version()))}" if broker.nodes else "no broker"
    return f"database {database.ask('SELECT VERSION()')[0][0]}, {rabbitmq}"


def ladders(queues):
    return {"queues": [{"queue": queue, "tiers": ["500ms", "2s"]} for queue in queues]}


def close_killed_actions(database: Database) -> None:
    """Status rightly tells of a tool that a fault has cut short. This is the manual's step."""
    database.ask("UPDATE message_action SET state = 3, result = 'cut short' WHERE state = 1")


class World:
    """A subclass starts an application, and adds:

    sample()       the counts "written", "waiting" and those of CURVES; cheap enough to be asked every second
    progress()     {queue: check_status.Progress}; as cheap
    harms(wrong)   the pairs of a queue and a harm that status must have named
    unfinished()   the number of unfinished things by place
    finish(tell)   brings all to rest after the faults; returns {promise: what broke it} of what is seen meanwhile
    judge(run)     ({promise: what broke it}, {label: a number that is only told})
    UNIT, CURVES, VERDICTS                          for the report
    QUEUES, TABLES, HANDLERS, PUBLISHERS, PERSON    the targets of faults, and an operator's actions
    reaching(point)                                 for --fail-points: the programs that pass this one
    replay_until_killed(fail_point)                 for --fail-points, if `kills_at` has the point of the replay"""

    CALLS = ()  # faults that need calls to be open
    RESTORES = ()  # further faults of the database
    partitions = None  # a partitions.Partitions
    operations = None  # a with_operations.Operations
    audit = None  # a with_audit.Audit
    repeats = None  # a with_repeats.Repeats

    def __init__(self, args):
        self.folder = folder = args.folder
        self.build = args.build
        self.doorbell = args.doorbell
        self.has_replica = args.replica
        self.has_broker = args.nodes > 0
        self.kills_at = dict.fromkeys(RELAY_POINTS + CONSUMER_POINTS if args.fail_points else (), 0)
        self.tries_at = collections.Counter()
        self.over = threading.Event()  # no new fault begins, and running faults end now
        self.hands = threading.Lock()  # held while an operator's action changes the queues
        self.editing = threading.Lock()  # held while a configuration file changes
        self.said = open(os.path.join(folder, "servers.log"), "a", encoding="utf-8")
        self.disk = SmallDisk(os.path.join(folder, "stack", "mysql"))
        self.proxy = Proxy()
        self.links = {}
        self.programs = {}
        self.consumer_names = []
        self.servers = []  # the `relmq serve` of each database, which no fault hits
        self.alarms = []  # what status said at the end, though all was well
        self.person = None  # the configuration file of the tools
        self.striking: set[str] = set()  # the tracks that have a fault just now
        self._start_servers(args.nodes)
        bystander.create_accounts(self.database)
        bystander.create_tables(self.database)
        self.bystander = bystander.Bystander(self._bystanders_database, folder, random.Random(f"{args.seed} bystander"),
                                             lambda: contextlib.nullcontext(self._bystanders_message()), self._describe)
        self.bystander.accounts_at_once = 1 if args.batches else 2  # a batch may deadlock with two
        self.environment = {
            **{k: v for k, v in self.database.stack.env.items() if "ADMIN" not in k},
            "RELMQ_RABBITMQ_PASSWORD": self.database.stack.env["RELMQ_AMQP_PASSWORD"],
            "FAULT_SEED": str(args.seed),
        }

    # --- the beginning

    def _start_servers(self, nodes):
        folder = os.path.join(self.folder, "stack")
        for i in range(1, nodes + 1):
            write_broker_files(folder if i == 1 else f"{folder}-{i}")
        first = Stack(folder, self.said, database_options(folder, int(self.has_replica or self.doorbell)),
                      "up" if nodes else "up-db")
        if self.has_replica:
            second = folder + "-replica"
            self.database = Pair(first, Stack(second, self.said, database_options(second, 2), "up-db"))
        else:
            self.database = Database(first)
        if self.doorbell:
            self.database.ask("GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO relmq")
        self.broker = Broker(first, folder, self.said, nodes) if nodes else NoBroker()

    def _run(self, name, command, clock=None, **environment):
        self.programs[name] = Program(name, command, {**self.environment, **environment}, self.folder, clock)

    def _run_daemon(self, name, program, **sections):
        config = self._configure(name, **sections)
        self.consumer_names += [name] if program == "relmq-consumer" else []
        clock = os.path.join(self.build, "tests/fault/moved_clock.so")
        self._run(name, [os.path.join(self.build, program)], clock, RELMQ_CONFIG=config)

    def configure_for_the_end(self) -> None:
        """Some messages fail until their third attempt. An external handler's failure costs an attempt only while other
        messages succeed, so the last of them would wait for outage_limit once the writers have stopped. The `sql`
        handlers get batches, or the backlog of a long run would take another half hour."""
        for name in self.consumer_names:
            with self.configuration(name) as config:
                for queue in config["consumer"]["queues"]:
                    queue |= BATCHES if queue["handler"]["kind"] == "sql" else {"on_error": "attempt"}
            self.programs[name].strike(signal.SIGTERM)

    def _serve(self) -> None:
        """Starts `relmq serve` with the present configuration of the tools."""
        environment = {**self.environment, "RELMQ_CONFIG": self.person, "STATE_DIRECTORY": self.folder}
        self.servers.append(Program(f"serve-{len(self.servers) + 1}", [os.path.join(self.build, "relmq"), "serve"],
                                    environment, self.folder))

    def observe(self) -> None:
        self.observer = Observer(self.folder, lambda: self.servers, self.progress)
        self.bystander.start()

    def _bystanders_database(self) -> Database:
        return self.database

    def _bystanders_message(self) -> bystander.Message:
        return bystander.UNSENT

    def _describe(self, port: int) -> tuple[bool, bool]:
        """Whether a session is relmq's, and whether a fault hinders it. One without a link has been cut off."""
        for name, link in list(self.links.items()):
            if name.endswith(" to database") and link.has_port(port):
                program = self.programs.get(name.removesuffix(" to database"))
                return not name.startswith(("writer", "service")), (
                    link.is_slowed() or "database" in self.striking or bool(program and program.is_frozen))
        return False, True

    def _link(self, name):
        self.links[name] = Link(self.proxy, name)
        return self.links[name]

    def _writer_port(self, name: str) -> str:
        """An application's door leads to the primary, as a virtual address does."""
        return str(self._link(f"{name} to database").door(lambda: self.database.port))

    def _configure(self, name, **sections):
        """Writes a program's configuration, with the program's own doors to all servers."""
        to_database = self._link(f"{name} to database")
        config = {
            "mysql": {
                "hosts": [f"127.0.0.1:{to_database.door(port)}" for port in self.database.ports],
                "connect_timeout": "2s",
                "read_timeout": "6s",
                "write_timeout": "6s",
            },
            **(self._doors_to_broker(name) if self.has_broker else self.broker.keys),
            **SETTINGS,
        }
        for section, keys in sections.items():
            config[section] = {**config[section], **keys} if section in config else keys
        return self._write_config(name, config)

    def _doors_to_broker(self, name: str) -> dict[str, object]:
        link = self._link(f"{name} to broker")
        return {"rabbitmq": {"hosts": [f"127.0.0.1:{link.door(node.port_for_clients)}" for node in self.broker.nodes],
                             "connect_timeout": "4s", "send_timeout": "5s", "heartbeat": "2s"}}

    def _write_config(self, name: str, config: dict) -> str:
        """The program may start at any moment, so the file changes in one step."""
        path = self.path(name + ".json")
        with open(path + ".new", "w", encoding="utf-8") as file:
            json.dump(config, file, indent=2)
        os.rename(file.name, path)
        return path

    # --- what a person does

    @contextlib.contextmanager
    def configuration(self, name: str) -> Iterator[dict]:
        """A program's configuration, to be changed for its next start."""
        with self.editing:
            config = json.loads(Path(self.path(name + ".json")).read_text(encoding="utf-8"))
            yield config
            self._write_config(name, config)

    def path(self, name):
        return os.path.join(self.folder, name)

    def tool(self, program, *args, seconds=60, killed_after=None, fail_point=""):
        """Runs one of relmq's tools as an operator does. Returns None if the tool was killed."""
        fails = {"RELMQ_FAIL": fail_point} if fail_point else {}
        process = subprocess.Popen(
            [*DIE_WITH_ME, os.path.join(self.build, program), *args],
            env={**os.environ, **self.environment, "RELMQ_CONFIG": self.person, **fails},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        try:
            output, _ = process.communicate(timeout=killed_after or seconds)
        except subprocess.TimeoutExpired:
            process.kill()
            output, _ = process.communicate()
            if killed_after is None:
                raise Failed(f"{program} {' '.join(args)} did not end within {seconds} s: {output[-500:]}") from None
            return None
        self.said.write(f"{program} {' '.join(args)}: {process.returncode}: {output}\n")
        if fail_point and process.returncode == -signal.SIGKILL:
            return None
        if process.returncode != 0:
            raise Failed(f"{program} {' '.join(args)}: {output[-500:]}")
        return output

    def declare(self):
        wait_until(lambda: self.tool("relmq", "setup") is not None, 60, "queues declared")

    def sleep(self, seconds):
        """A fault lasts so long, or until the run is over."""
        self.over.wait(seconds)

    # --- where things are

    def come_to_rest(self, patience):
        """Waits until all messages are finished. Returns the counts that stand still for `patience` seconds."""
        last, changed = None, time.monotonic()
        while True:
            try:
                now = self.unfinished()
            except ERRORS as error:
                now = {str(error): 1}
            if now != last:
                last, changed = now, time.monotonic()
            if time.monotonic() - changed > (patience if now else COUNTS_LAG_S):
                return now
            time.sleep(0.5)

    def count_in_logs(self, names: list[str], text: str) -> int:
        return sum(Path(self.programs[name].log).read_bytes().count(text.encode()) for name in names)

    def evidence(self) -> dict[str, int]:
        """How often the things happened that the run's options are about. A run proves nothing while one is 0."""
        seen = {bystander.TRANSACTIONS: self.bystander.commits}
        seen |= self.partitions.evidence() if self.partitions else {}
        seen |= self.operations.evidence() if self.operations else {}
        seen |= self.audit.evidence() if self.audit else {}
        seen |= self.repeats.evidence() if self.repeats else {}
        if self.doorbell:
            relays = [name for name in self.programs if name.startswith("relay")]
            seen["times a relay began to follow the binary log"] = self.count_in_logs(relays, "the binary log wakes")
        if self.has_replica:
            seen["switchovers to the replica"] = self.database.switchovers
        return seen | {f"kills at {point}": count for point, count in self.kills_at.items()}

    def versions(self):
        return describe_servers(self.database, self.broker)

    # --- the end

    def judge_status(self, wrong: dict[str, list]) -> tuple[dict[str, list[str]], dict[str, int]]:
        seen = self.observer.seen
        found = {check_status.SILENT: check_status.silent_standstills(seen, STANDSTILL_S),
                 check_status.UNNAMED: check_status.unnamed(seen, self.harms(wrong)),
                 check_status.FALSE_ALARM: [] if any(wrong.values()) else self.alarms}
        return found, {"answers of status": len(seen),
                       f"standstills of {STANDSTILL_S} s": len(list(check_status.standstills(seen, STANDSTILL_S)))}

    def _all_programs(self) -> list[Program]:
        return [*self.programs.values(), *self.servers]

    def stop_programs(self):
        """First status gets the time to become quiet."""
        self.alarms = self.observer.lasting_alarms()
        self.observer.stop()
        threads = [threading.Thread(target=program.stop) for program in self._all_programs()]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()

    def surprises(self):
        return [text for program in self._all_programs() for text in program.surprises]

    def end_programs(self):
        """Ends the remaining programs, however the run went. An orderly stop comes earlier."""
        for program in self._all_programs():
            program.wanted = False
            program.strike(signal.SIGKILL)


def wipe_servers(folder):
    """Removes the servers of this run or of a killed run. Logs and results stay."""
    stack = os.path.join(HERE, "..", "support", "stack.sh")
    folders = [os.path.join(folder, f"stack{number}{end}")
               for number in ("", "-2", "-3", "-4", "-5", "-6") for end in ("", "-replica")]
    folders = [name for name in folders if os.path.isdir(name)]
    for command in ("down", "wipe"):
        for name in folders:
            subprocess.run([stack, command, name], stdout=subprocess.DEVNULL, check=False)
        SmallDisk.remove(os.path.join(folder, "stack", "mysql"))
    for name in folders:
        shutil.rmtree(name, ignore_errors=True)  # half made
