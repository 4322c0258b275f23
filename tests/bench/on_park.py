#!/usr/bin/python3
"""What many messages behind one parked message cost the other keys: the consumer's memory, and the time from a
message's INSERT to its effect. In each round, two queues with consumers of their own take turns. Only one has the
waiting messages. At the end, the parked message is replayed."""

import argparse
import json
import os
import re
import statistics
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pymysql

FOLDER = Path(os.environ["RELMQ_STACK_DIR"])
ENV = os.environ | {"RELMQ_RABBITMQ_PASSWORD": os.environ["RELMQ_AMQP_PASSWORD"]}
MYSQL = {"host": "127.0.0.1", "port": int(ENV["RELMQ_MYSQL_PORT"]), "user": ENV["RELMQ_MYSQL_USER"],
         "database": ENV["RELMQ_MYSQL_DATABASE"]}
RABBITMQ = {"host": "127.0.0.1", "port": int(ENV["RELMQ_AMQP_PORT"]), "user": ENV["RELMQ_AMQP_USER"]}
EFFECT = {"sql": "INSERT INTO effects (name, n, took_us) SELECT :business_key, :payload.n,"
                 " UNIX_TIMESTAMP(NOW(6)) * 1000000 - :payload.at_us FROM gates WHERE open = :payload.open",
          "changes": "required"}
QUEUES = ("free", "held")
SAMPLES, PER_SECOND, BATCH = 400, 200, 1000
STALLED_S = 60


class Bench:
    def __init__(self, broker: str) -> None:
        self.db = pymysql.connect(**MYSQL, password=ENV["RELMQ_MYSQL_PASSWORD"], autocommit=True).cursor()
        self.db.execute("CREATE TABLE effects (seq SERIAL, name VARCHAR(30), n INT, took_us BIGINT, KEY (name))")
        self.db.execute("CREATE TABLE gates AS SELECT 1 AS open")

        for name, queues in {"all": QUEUES, **{queue: (queue,) for queue in QUEUES}}.items():
            entries = [{"queue": queue, "on_park": "hold_key", "max_attempts": 1,
                        "handler": {"kind": "sql", "statements": [EFFECT]}} for queue in queues]
            (FOLDER / f"{name}.json").write_text(json.dumps(
                {"broker": broker, "mysql": MYSQL, "rabbitmq": RABBITMQ, "log": {"level": "error"},
                 "consumer": {"queues": entries}}))

        self.relmq("setup")
        self.processes = {queue: self.start("relmq-consumer", queue) for queue in QUEUES}
        self.processes["relay"] = self.start("relmq-publisher", "all")

    def start(self, program: str, config: str, *words: str) -> subprocess.Popen[bytes]:
        command = [f"{ENV['RELMQ_BUILD_DIR']}/{program}", "--config", str(FOLDER / f"{config}.json"), *words]
        return subprocess.Popen(command, env=ENV, stdout=sys.stderr)

    def relmq(self, *words: str) -> None:
        if self.start("relmq", "all", *words).wait() != 0:
            sys.exit(f"bench: relmq {words[0]} has failed")

    def column(self, query: str) -> list[Any]:
        self.db.execute(query)
        return [row[0] for row in self.db.fetchall()]

    def await_count(self, rows: str, count: int) -> None:
        seen, seen_at = -1, time.monotonic()
        while (now := self.column(f"SELECT COUNT(*) FROM {rows}")[0]) != count:
            if now != seen:
                seen, seen_at = now, time.monotonic()
            elif time.monotonic() - seen_at > STALLED_S:
                sys.exit(f"bench: {rows} has {now} rows instead of {count}")
            time.sleep(0.2)

    def write(self, queue: str, key: str, numbers: range, is_open: bool = True) -> None:
        payloads = [json.dumps({"n": n, "open": int(is_open), "at_us": time.time_ns() // 1000}) for n in numbers]
        self.db.executemany("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES (%s, %s, %s)",
                            [(queue, key, payload) for payload in payloads])

    def latencies_ms(self, queue: str) -> list[float]:
        self.db.execute("DELETE FROM effects")
        began = time.monotonic()
        for n in range(SAMPLES):
            time.sleep(max(0, began + n / PER_SECOND - time.monotonic()))
            self.write(queue, f"key-{n}", range(1))
        self.await_count("effects", SAMPLES)
        return [took_us / 1000 for took_us in self.column("SELECT took_us FROM effects")]

    def memory_mib(self, queue: str) -> float:
        status = Path(f"/proc/{self.processes[queue].pid}/status").read_text()
        return round(int(re.findall(r"VmRSS:\s*(\d+)", status)[0]) / 1024, 1)

    def hold(self, behind: int) -> None:
        self.write("held", "one", range(1), is_open=False)
        for first in range(1, behind + 1, BATCH):
            self.write("held", "one", range(first, min(first + BATCH, behind + 1)))
        self.await_count("message_deferred", behind + 1)

    def replay_s(self, behind: int) -> float:
        self.db.execute("DELETE FROM effects")
        self.db.execute("INSERT INTO gates VALUES (0)")
        began = time.monotonic()
        self.relmq("parked", "replay", "--yes")
        self.await_count("effects", behind + 1)
        took_s = time.monotonic() - began

        if self.column("SELECT n FROM effects ORDER BY seq") != list(range(behind + 1)):
            sys.exit("bench: an effect is missing, doubled or out of order")
        return round(took_s, 1)


def measure(bench: Bench, behind: int, rounds: int) -> dict[str, Any]:
    bench.hold(behind)

    samples: dict[str, list[float]] = {queue: [] for queue in QUEUES}
    for n in range(rounds):
        for queue in QUEUES[::-1] if n % 2 else QUEUES:
            samples[queue] += bench.latencies_ms(queue)

    result: dict[str, Any] = {
        queue: {"median_ms": round(statistics.median(samples[queue]), 1), "memory_mib": bench.memory_mib(queue),
                "p99_ms": round(statistics.quantiles(samples[queue], n=100)[98], 1)} for queue in QUEUES}
    return result | {"replay_s": bench.replay_s(behind)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("behind", type=int, nargs="?", default=100000)
    parser.add_argument("--rounds", type=int, default=6)
    parser.add_argument("--no-broker", dest="broker", action="store_const", const="none", default="rabbitmq")
    options = parser.parse_args()

    bench = Bench(options.broker)
    try:
        result = measure(bench, options.behind, options.rounds)
    finally:
        for process in bench.processes.values():
            process.terminate()
            process.wait()
    print(json.dumps({"bench": "on_park", **vars(options), **result}))


if __name__ == "__main__":
    main()
