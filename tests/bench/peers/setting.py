"""What the steps of a turn work with: a database, the relay's process, the writer and the observer."""

import json
import os
import shutil
from contextlib import ExitStack, contextmanager
from subprocess import PIPE

from messages import KEYS, Failure, arrivals, faults
from servers import BUILD, NEAR, PROGRAMS, STILL_S, WORK, Broker, Process, await_purge, run, sql

QUEUE, EFFECTS = "observed", "effects"
FAR_MS = 2


def configure(ports, settings):
    account = {"host": "127.0.0.1", "user": "relmq"}
    handler = {"kind": "sql", "statements": ["INSERT INTO effects (number) VALUES (:payload.number)"]}
    (WORK / "relmq.json").write_text(json.dumps({
        **settings,
        "mysql": {**account, "port": ports[0], "database": "relmq", **settings.get("mysql", {})},
        "rabbitmq": {**account, "port": ports[1]},
        "dlx": {"queues": [{"queue": EFFECTS, "work_queue": "foreign"}]},
        "consumer": {"queues": [{"queue": EFFECTS, "id_from": "payload.id", "handler": handler}]}}))


def reset():
    shutil.rmtree(WORK, ignore_errors=True)
    WORK.mkdir()
    configure(NEAR, {})
    sql("DROP DATABASE IF EXISTS relmq", "CREATE DATABASE relmq CHARACTER SET utf8mb4",
        "CREATE TABLE relmq.effects (number INT)", "FLUSH BINARY LOGS", "PURGE BINARY LOGS BEFORE NOW()")
    run(BUILD / "relmq", "migrate")
    run(BUILD / "relmq", "setup")
    os.sync()  # what a build or the turn before has written would slow the commits


class Writer(Process):
    """go/writer, whose `job` explains the arguments."""

    def __init__(self, relay, numbers, keys=KEYS, clear=False, **job):
        job = {"into": relay.into, "row": relay.row, "tables": relay.tables, "keys": keys, "queue": QUEUE,
               "delete": relay.writers_delete(job["rows"]) if clear else "", "first": numbers[0], "count": len(numbers),
               "writers": 1, "rows": len(numbers), **job}
        super().__init__(PROGRAMS / "go/writer", json.dumps(job), stdout=PIPE)

    def await_end(self):
        self.count, cpu, start = map(int, self.line().split())
        self.cpu_s, self.start = cpu / 1e9, start / 1e9

    def committed(self):
        """When the COMMIT of each row began. Call it after await_end()."""
        return {int(number): int(at) / 1e9 for number, at in map(str.split, self.finish())}


@contextmanager
def observed(numbers, patience=3):
    """Gives a list that holds the arrivals after the block."""
    arrived, arguments = [], (QUEUE, str(min(numbers)), str(len(numbers)), f"{patience}s")
    with Process(PROGRAMS / "go/observer", *arguments, stdout=PIPE) as observer:
        observer.line()
        yield arrived
        arrived.extend(arrivals(observer.finish()))


class Setting(ExitStack):
    """An empty database for one relay. Closing it kills the processes."""

    def __init__(self, relay):
        super().__init__()
        self.relay, self.taken, self.process, self.proxy, self.runs_as = relay, 0, None, None, None

    def open(self):
        self.broker = self.enter_context(Broker())
        reset()
        self.relay.prepare()

    def start(self, far, settings):
        if self.process and self.process.poll() is None:
            self.process.terminate()
            self.process.wait(STILL_S)
        if far and not self.proxy:
            self.proxy = self.enter_context(Process(BUILD / "tests/bench/bench-far", str(FAR_MS), stdin=PIPE,
                                                    stdout=PIPE))
            self.far_ports = [int(port) for port in self.proxy.line().split()]
        ports = self.far_ports if far else NEAR
        configure(ports, settings)
        self.process, self.runs_as = self.enter_context(Process(*self.relay.command, ports=ports)), (far, settings)

    def real_delay_ms(self):
        """Ends the proxy."""
        self.proxy.stdin.close()
        return float(self.proxy.line())

    def take(self, count):
        self.taken += count
        return range(self.taken - count, self.taken)

    def write(self, numbers, **job):
        with Writer(self.relay, numbers, **job) as writer:
            writer.await_end()
            return writer.committed()

    def depth(self):
        return self.broker.depth(QUEUE)

    def await_empty(self) -> None:
        self.process.must_reach("sent rows are still in the table", lambda: not self.relay.rows_wait())

    def await_clearing(self):
        self.await_empty()
        await_purge()

    def judge(self, numbers, arrived, keys=KEYS):
        """If messages are missing, one more for each of their keys shows whether the relay has passed them."""
        seen, probes = [number for number, _ in arrived], ()
        if not set(numbers) <= set(seen):
            probes = self.take(keys)
            with observed(probes, STILL_S) as late:
                self.write(probes, keys=keys)
            seen += [number for number, _ in late]
        return faults(numbers, seen, keys, probes, bool(probes) and self.relay.rows_wait())

    def expect_no_faults(self, numbers, arrived=None, keys=KEYS):
        if arrived is None:
            with observed(numbers) as arrived:
                pass
        if found := [f"{count:,} {kind}" for kind, count in self.judge(numbers, arrived, keys).items() if count]:
            raise Failure(f"{', '.join(found)} of {len(numbers):,} messages")
