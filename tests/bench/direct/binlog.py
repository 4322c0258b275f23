#!/usr/bin/python3 -B
"""Measures the bytes of binary log for a message of 512 bytes, from its INSERT to its effect, without and with
`mysql.minimal_row_images`. A commit writes 100 messages."""

import argparse
import json
import signal
import sys

import parts
from messages import Failure
from outage import log_bytes
from servers import BUILD, WORK, row_image_right, run, sql
from systems import SYSTEMS

COMMIT_ROWS = 100


def measure(broker: str, commits: int, minimal: bool) -> dict[str, int]:
    """`writer` is the part of the application's own INSERT. The purge of the inbox is not included."""
    with SYSTEMS[broker]() as system:
        file = WORK / "relmq.json"
        config = json.loads(file.read_text())
        if minimal:
            config["mysql"] = config.get("mysql", {}) | {"minimal_row_images": True}
        file.write_text(json.dumps(config))
        run(BUILD / "relmq", "setup")
        before = log_bytes()
        for _ in range(commits):
            system.write(COMMIT_ROWS, 1000)
        written = log_bytes()
        system.start()
        parts.await_effects(system, range(system.taken))
        system.processes[0].must_reach("finished rows are still in the tables", lambda: not system.rows_wait())
        return {"writer": (written - before) // system.taken, "all": (log_bytes() - before) // system.taken}


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # leaving the `with` block kills the programs
    parser = argparse.ArgumentParser(prog="./dev bench binlog", description=__doc__)
    parser.add_argument("broker", nargs="?", choices=("rabbitmq", "none"), default="rabbitmq")
    parser.add_argument("--commits", type=int, default=100, metavar="N", help="of the writer (100)")
    options = parser.parse_args()
    sql(f"GRANT {row_image_right()} ON *.* TO relmq")
    try:
        figures = {name: measure(options.broker, max(options.commits, 1), minimal)
                   for name, minimal in (("plain_bytes", False), ("minimal_bytes", True))}
    except Failure as failure:
        sys.exit(f"bench: {failure}")
    print(json.dumps({"bench": "binlog", "broker": options.broker, **figures}))


if __name__ == "__main__":
    main()
