#!/usr/bin/python3 -B
"""Measures what messages cost that wait for their service, and how fast they take effect when it is back."""

import argparse
import http.server
import json
import signal
import sys
import threading
import time

import parts
from direct import rounded, say
from messages import Failure
from servers import BUILD, PATIENCE_S, Process, connect, sql
from systems import SYSTEMS, Relmq, queue

NEW_RATE, NEW_S = 50, 3
JOBS, JOB_BYTES = 500, 50_000
FAILED = "SELECT COUNT(*) FROM message_deferred WHERE strikes IS NOT NULL"


def start(system: Relmq, program: str) -> Process:
    system.processes.append(system.enter_context(Process(BUILD / program)))
    return system.processes[-1]


def rate(times: dict[int, float]) -> float:
    return len(times) / (max(times.values()) - min(times.values()))


def without_outage(broker: str, rows: int, keys: int) -> dict[str, float]:
    """The consumer starts when the relay has sent all messages."""
    with SYSTEMS[broker](queue()) as system:
        numbers = system.write(rows, keys)[0]
        start(system, "relmq-publisher").must_reach(
            "the relay has sent all", lambda: -sql("SELECT COUNT(*) FROM message_outbox")[0], 0)
        consumer = start(system, "relmq-consumer")
        return {"plain_per_s": rate(parts.await_effects(system, numbers)[0]), "plain_mib": consumer.peak_mib()}


def drain(broker: str, rows: int, keys: int) -> dict[str, float]:
    """The handler's table is missing until each key's first message has failed. New messages come during the drain."""
    with SYSTEMS[broker](queue()) as system:
        start(system, "relmq-publisher")
        consumer = start(system, "relmq-consumer")
        parts.flow(system, NEW_RATE, 1)
        sql("RENAME TABLE effects TO away")
        numbers, began = system.write(rows, keys)
        used = sql(f"SELECT COUNT(DISTINCT CRC32(i + {numbers[0]}) % {keys}) FROM numbers WHERE i < {rows}")[0]
        while sql(FAILED)[0] < used or sql("SELECT COUNT(*) FROM message_deferred")[0] < rows:
            consumer.fail_if_ended()
            if time.time() - began > 10 * PATIENCE_S:
                consumer.fail("not finished: the messages have not moved to message_deferred")
            time.sleep(2)
        figures = {"move_per_s": rows / (time.time() - began)}
        sql("RENAME TABLE away TO effects")
        consumer.must_reach("the drain has begun", lambda: sql("SELECT MAX(n) FROM effects")[0] >= numbers[0])
        system.take(rows)  # the new messages get other keys
        figures |= parts.spread(parts.flow(system, NEW_RATE, NEW_S, keys=1 << 31), "new_")
        times, late = parts.await_effects(system, numbers)
        if late:
            raise Failure(f"{late:.1%} of the effects came after a later one of their key")
        return figures | {"drain_per_s": rate(times), "drain_mib": consumer.peak_mib()}


class Unavailable(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_error(503)

    def log_message(self, *_: object) -> None:
        """Writes no line for each call."""


def log_bytes() -> int:
    with connect() as db, db.cursor() as cursor:
        cursor.execute("SHOW BINARY LOGS")
        return sum(row[1] for row in cursor)


def binary_log(broker: str, seconds: int) -> dict[str, float]:
    """The measurement begins when the pause between two probes has its full length."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Unavailable) as service:
        threading.Thread(target=service.serve_forever, daemon=True).start()
        handler = {"kind": "http", "url": f"http://127.0.0.1:{service.server_port}/"}
        with SYSTEMS[broker]({"queue": "fast", "concurrency": 50, "handler": handler}) as system:
            system.start()
            system.write(JOBS, 1 << 31, payload=f"REPEAT('x', {JOB_BYTES})")
            time.sleep(20)
            before = log_bytes()
            time.sleep(seconds)
            figures = {"log_mb_per_minute": (log_bytes() - before) / 1e6 * 60 / seconds}
        service.shutdown()
    return figures


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # leaving the `with` block kills the programs
    parser = argparse.ArgumentParser(prog="./dev bench outage", description=__doc__)
    parser.add_argument("broker", nargs="?", choices=("rabbitmq", "none"), default="rabbitmq")
    parser.add_argument("--rows", type=int, default=100_000, metavar="N", help="that wait, 100000 at most; 0: none")
    parser.add_argument("--keys", type=int, default=2000, metavar="N", help="of those rows (2000)")
    parser.add_argument("--seconds", type=int, default=30, metavar="N", help="of the binary log (30); 0: none")
    options = parser.parse_args()
    figures = {}
    try:
        if options.rows:
            figures |= without_outage(options.broker, options.rows, options.keys)
            say(f"without an outage: {figures['plain_per_s']:.0f}/s")
            figures |= drain(options.broker, options.rows, options.keys)
            figures["ratio"] = figures["drain_per_s"] / figures["plain_per_s"]
        if options.seconds:
            figures |= binary_log(options.broker, options.seconds)
    except Failure as failure:
        sys.exit(f"bench: {failure}")
    print(json.dumps({"bench": "outage", "broker": options.broker, **rounded(figures)}))


if __name__ == "__main__":
    main()
