#!/usr/bin/python3
"""What a retry costs the database. Messages without a key wait in the broker, each fails once, and takes effect at its
second attempt. The time runs from the start of the consumer until the last effect. Each turn has a new queue, which
that side's own `relmq setup` makes."""

import argparse
import json
import os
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
FAILS_AT_FIRST = "INSERT INTO effects (n) VALUES (IF(:attempt > 1, :payload.n, NULL))"
BODY_BYTES = 512
STALLED_S = 60


class Bench:
    def __init__(self, options: argparse.Namespace) -> None:
        self.options = options
        self.db = pymysql.connect(**MYSQL, password=ENV["RELMQ_MYSQL_PASSWORD"], autocommit=True).cursor()
        self.db.execute("CREATE TABLE effects (seq SERIAL, n INT NOT NULL)")
        self.database_pid = int(Path(self.value("SELECT @@pid_file")).read_text())
        self.turns = 0

    def value(self, query: str) -> Any:
        self.db.execute(query)
        return self.db.fetchone()[-1]

    def await_value(self, query: str, wanted: int) -> None:
        seen, seen_at = None, time.monotonic()
        while (now := self.value(query)) != wanted:
            if now != seen:
                seen, seen_at = now, time.monotonic()
            elif time.monotonic() - seen_at > STALLED_S:
                sys.exit(f"bench: {query} gives {now} instead of {wanted}")
            time.sleep(0.2)

    def start(self, programs: str, program: str, *words: str) -> subprocess.Popen[bytes]:
        command = [f"{programs}/{program}", "--config", str(FOLDER / "relmq.json"), *words]
        return subprocess.Popen(command, env=ENV, stdout=subprocess.DEVNULL)

    def fill_new_queue(self, programs: str) -> None:
        self.turns += 1
        queue = f"retry-{self.turns}"
        entry = {"queue": queue, "tiers": ["1s"], "batch_max": self.options.batch,
                 "handler": {"kind": "sql", "statements": [FAILS_AT_FIRST]}}
        (FOLDER / "relmq.json").write_text(json.dumps(
            {"mysql": MYSQL, "rabbitmq": RABBITMQ, "log": {"level": "error"}, "consumer": {"queues": [entry]}}))
        if self.start(programs, "relmq", "setup").wait() != 0:
            sys.exit("bench: relmq setup has failed")

        self.db.execute("TRUNCATE effects")
        self.db.executemany("INSERT INTO message_outbox (routing_key, payload) VALUES (%s, %s)",
                            [(queue, json.dumps({"n": n}).ljust(BODY_BYTES)) for n in range(self.options.messages)])
        with self.start(programs, "relmq-publisher") as relay:
            try:
                self.await_value("SELECT COUNT(*) FROM message_outbox", 0)
            finally:
                relay.terminate()

    def counters(self) -> dict[str, float]:
        user, system = Path(f"/proc/{self.database_pid}/stat").read_text().rpartition(")")[2].split()[11:13]
        return {"database_cpu_ms": (int(user) + int(system)) * 1000 / os.sysconf("SC_CLK_TCK"),
                "statements": int(self.value("SHOW GLOBAL STATUS LIKE 'Questions'")),
                "ms": time.monotonic() * 1000}

    def turn(self, programs: str) -> dict[str, float]:
        """The costs of one message."""
        messages = self.options.messages
        self.fill_new_queue(programs)

        before = self.counters()
        with self.start(programs, "relmq-consumer") as consumer:
            try:
                self.await_value("SELECT COUNT(*) FROM effects", messages)
                self.await_value("SELECT COUNT(*) FROM message_deferred", 0)
            finally:
                consumer.terminate()
        after = self.counters()

        if self.value("SELECT COUNT(DISTINCT n) FROM effects") != messages:
            sys.exit("bench: an effect is missing or doubled")
        return {name: (after[name] - before[name]) / messages for name in before}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("messages", type=int, nargs="?", default=5000)
    parser.add_argument("--batch", type=int, default=100)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--against")
    options = parser.parse_args()

    sides = {"against": options.against} if options.against else {}
    sides["this"] = ENV["RELMQ_BUILD_DIR"]
    bench = Bench(options)
    turns: dict[str, list[dict[str, float]]] = {side: [] for side in sides}
    for n in range(options.rounds):
        for side in reversed(sides) if n % 2 else sides:
            turns[side].append(bench.turn(sides[side]))

    result: dict[str, Any] = {
        side: {name: round(statistics.median(turn[name] for turn in own), 2) for name in own[0]}
        for side, own in turns.items()}
    if options.against:
        ratios = [this["database_cpu_ms"] / other["database_cpu_ms"]
                  for this, other in zip(turns["this"], turns["against"])]
        result["database_cpu_ratio"] = round(statistics.median(ratios), 2)
    print(json.dumps({"bench": "retry", "messages": options.messages, "batch": options.batch, **result}))


if __name__ == "__main__":
    main()
