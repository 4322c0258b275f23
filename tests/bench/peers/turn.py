"""One relay's turn: start, warm-up, backlog, steady load, kill -9, effects. The code is the same for every relay."""

import json
import os
import shutil
import statistics
import subprocess
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from messages import arrivals, faults
from servers import BUILD, PROGRAMS, WORK, Process, await_purge, connect, cpu_seconds, run, server_pid, sql

QUEUE, EFFECTS = "observed", "effects"
RATE, SETTLING_S, STEADY_S = 500, 2, 5
WRITERS = 8  # divides the number of keys, so that a key has one writer
KILL_ROWS = 4000


def batches(numbers, size):
    return (numbers[start:start + size] for start in range(0, len(numbers), size))


def reset():
    shutil.rmtree(WORK, ignore_errors=True)
    WORK.mkdir()
    account = {"host": "127.0.0.1", "user": "relmq"}
    handler = {"kind": "sql", "statements": ["INSERT INTO effects (number) VALUES (:payload.number)"]}
    (WORK / "relmq.json").write_text(json.dumps({
        "mysql": {**account, "port": int(os.environ["RELMQ_MYSQL_PORT"]), "database": "relmq"},
        "rabbitmq": {**account, "port": int(os.environ["RELMQ_AMQP_PORT"])},
        "dlx": {"queues": [{"queue": EFFECTS, "work_queue": "foreign"}]},
        "consumer": {"queues": [{"queue": EFFECTS, "id_from": "payload.id", "handler": handler}]}}))
    sql("DROP DATABASE relmq", "CREATE DATABASE relmq CHARACTER SET utf8mb4", "CREATE TABLE relmq.effects (number INT)",
        "FLUSH BINARY LOGS", "PURGE BINARY LOGS BEFORE NOW()")
    run(BUILD / "relmq", "migrate")
    run(BUILD / "relmq-dlx", "declare")


@contextmanager
def observed(numbers, patience="3s"):
    """Gives a list that holds the arrivals after the block."""
    arrived = []
    with Process(PROGRAMS / "go/observer", QUEUE, str(len(numbers)), patience, stdout=subprocess.PIPE) as observer:
        observer.stdout.readline()
        yield arrived
        arrived.extend(arrivals(observer.finish().splitlines()))


def expect_no_faults(process, numbers, arrived):
    found = faults(numbers, (number for number, _ in arrived))
    if any(found.values()):
        process.fail(f"was not disturbed, yet: {found}")


def cpu_meter(process):
    """Gives a function that returns the microseconds a message since this call."""
    pids = {"own_us": process.pid, "database_us": server_pid("mysqld"), "broker_us": server_pid("broker")}
    before = {name: cpu_seconds(pid) for name, pid in pids.items()}
    return lambda count: {name: (cpu_seconds(pid) - before[name]) * 1e6 / count for name, pid in pids.items()}


class Turn:
    def __init__(self, relay, broker):
        self.relay, self.broker, self.taken = relay, broker, 0

    def take(self, count):
        self.taken += count
        return range(self.taken - count, self.taken)

    def insert(self, db, numbers):
        for batch in batches(numbers, 2000):
            tables = defaultdict(list)
            for table, values in map(self.relay.row, batch):
                tables[table].append(f"({values})")
            for table, rows in tables.items():
                db.query(f"INSERT INTO {table} VALUES {','.join(rows)}")

    def write(self, numbers):
        with connect() as db:
            for batch in batches(numbers, 100):
                self.insert(db, batch)
                db.commit()

    def seconds_until(self, process, depth):
        start = time.monotonic()
        process.run_until(lambda: self.broker.depth(QUEUE) >= depth)
        return time.monotonic() - start

    def start(self, process):
        with self.broker.queue(QUEUE):
            self.write(self.take(1))
            return {"start_s": self.seconds_until(process, 1)}

    def warm_up(self, process):
        with self.broker.queue(QUEUE), connect() as db:
            self.insert(db, self.take(self.relay.backlog))
            db.commit()
            rate = self.relay.backlog / self.seconds_until(process, self.relay.backlog)
            process.run_until(self.broker.owes_nothing)  # a deleted queue would keep its last confirms
        return round(rate)

    def backlog(self, process):
        """One commit shows the whole backlog to a relay that is already running."""
        numbers = self.take(self.relay.backlog)
        if self.relay.deletes:
            await_purge()
        with self.broker.queue(QUEUE), connect() as db:
            self.insert(db, numbers)
            db.commit()
            meter = cpu_meter(process)
            seconds = self.seconds_until(process, len(numbers))
            cpu = meter(len(numbers))
            if self.relay.deletes:
                await_purge()
                cpu["database_us"] = meter(len(numbers))["database_us"]
            with observed(numbers) as arrived:
                pass
        expect_no_faults(process, numbers, arrived)
        return {"rows_per_s": len(numbers) / seconds, **cpu, "total_us": sum(cpu.values())}

    def write_steadily(self, numbers):
        """Returns when the COMMIT of each row began."""
        start, committed = time.time() + 0.05, {}

        def writer(index):
            with connect() as db:
                for number in numbers[index::WRITERS]:
                    time.sleep(max(0, start + (number - numbers[0]) / RATE - time.time()))
                    self.insert(db, [number])
                    committed[number] = time.time()
                    db.commit()

        with ThreadPoolExecutor(WRITERS) as pool:
            list(pool.map(writer, range(WRITERS)))
        return committed

    def steady(self, process):
        numbers = self.take(RATE * (SETTLING_S + STEADY_S))
        timed = numbers[RATE * SETTLING_S:]
        with self.broker.queue(QUEUE), observed(numbers) as arrived:
            meter = cpu_meter(process)
            committed = self.write_steadily(numbers)
            cpu = meter(len(numbers))
        found = {f"steady_{name}": count for name, count in faults(numbers, (number for number, _ in arrived)).items()}
        ms = statistics.quantiles(((at - committed[number]) * 1000 for number, at in arrived if number in timed), n=100)
        return {"median_ms": ms[49], "p99_ms": ms[98], "steady_us": sum(cpu.values()), **found,
                "written_per_s": len(numbers) / (max(committed.values()) - min(committed.values()))}

    def kill(self, process):
        numbers = self.take(KILL_ROWS)
        with self.broker.queue(QUEUE), self.broker.queue(EFFECTS), ThreadPoolExecutor(1) as pool:
            writing = pool.submit(self.write, numbers)
            self.seconds_until(process, KILL_ROWS // 3)
            process.kill()
            process.wait()
            writing.result()
            self.broker.await_alone()  # what the dead relay had sent reaches the queue
            sent = self.broker.depth(QUEUE)
            with Process(*self.relay.command) as successor:
                seconds = self.seconds_until(successor, min(sent + 1, KILL_ROWS))
                with observed(numbers, patience="30s") as arrived:
                    pass
            found = faults(numbers, (number for number, _ in arrived))
            return {**found, "killed_at": sent, "resume_s": seconds, "wrong_effects": self.wrong_effects(numbers)}

    def wrong_effects(self, numbers):
        """Counts the effects that are missing or repeated after relmq-consumer has read the same deliveries."""
        while self.broker.depth(EFFECTS):  # a consumer that stops gives back what it has not begun
            with Process(BUILD / "relmq-consumer") as consumer:
                consumer.run_until(lambda: self.broker.depth(EFFECTS) == 0 and self.broker.owes_nothing())
                consumer.terminate()
                consumer.finish()
        total, different = sql("SELECT COUNT(*), COUNT(DISTINCT number) FROM effects"
                               f" WHERE number >= {numbers[0]}")
        return (total - different) + (len(numbers) - different)

    def measure(self):
        reset()
        self.relay.prepare()
        with Process(*self.relay.command) as process:
            return {**self.start(process), "warm_up_per_s": [self.warm_up(process) for _ in range(self.relay.warm_ups)],
                    **self.backlog(process), **self.steady(process), "peak_mib": process.peak_mib(),
                    **self.kill(process)}
