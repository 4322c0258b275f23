#!/usr/bin/python3 -B
"""Measures how long the messages of another queue wait behind many rows of one commit: plain rows, and rows that are
scheduled for the present."""

import argparse
import json
import signal
import sys
import time

import parts
from direct import rounded, say
from messages import Failure
from servers import PATIENCE_S, sql
from systems import SYSTEMS, queue

WAYS = {"plain": "NULL", "scheduled": "NOW(6)"}
SECONDS = 5


def is_through(last_id: int) -> bool:
    return not sql(f"SELECT 1 FROM message_outbox WHERE id <= {last_id} LIMIT 1")


def measure(broker: str, rows: int, due: str) -> dict[str, float]:
    """Nobody consumes the large commit's messages: with RabbitMQ they would only take the two cores."""
    with SYSTEMS[broker](queue(), queue(name="bulk")) as system:
        system.consume_only("fast")
        system.start()
        parts.flow(system, parts.FAST_RATE, parts.SETTLING_S)
        plain, system.into = system.into, system.into.replace(")", ", next_retry_at)")
        _, committed = system.write(rows, 1 << 31, to="bulk", more=f", {due}")
        system.into, last_id = plain, sql("SELECT MAX(id) FROM message_outbox")[0] or 0
        figures = parts.spread(parts.flow(system, parts.FAST_RATE, SECONDS, patience_s=PATIENCE_S + rows / 1000))
        while not is_through(last_id):
            system.processes[0].fail_if_ended()
            if time.time() - committed > PATIENCE_S + rows / 500:
                raise Failure("not finished: the large commit's rows are still in the outbox")
            time.sleep(parts.LOOK_S)
        return figures | {"through_s": time.time() - committed}


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # leaving the `with` block kills the programs
    parser = argparse.ArgumentParser(prog="./dev bench bulk", description=__doc__)
    parser.add_argument("broker", nargs="?", choices=("rabbitmq", "none"), default="rabbitmq")
    parser.add_argument("--rows", type=int, default=1_000_000, metavar="N", help="of the large commit (1000000)")
    options, figures = parser.parse_args(), {}
    try:
        for way, due in WAYS.items():
            figures[way] = rounded(measure(options.broker, max(options.rows, 1), due))
            say(f"{way}: {json.dumps(figures[way])}")
    except Failure as failure:
        sys.exit(f"bench: {failure}")
    print(json.dumps({"bench": "bulk", "broker": options.broker, **figures}))


if __name__ == "__main__":
    main()
