#!/usr/bin/python3 -B
"""Measures relmq without a broker, beside relmq through RabbitMQ and two libraries that need only the database."""

import argparse
import json
import signal
import statistics
import sys
import time

import parts
from messages import Failure
from servers import sql
from systems import SYSTEMS

COMPARED = {"backlog": parts.backlog, "latency": parts.latency}
ALONE = {"scaling": parts.scaling, "alternating": parts.alternating, "neighbours": parts.neighbours,
         "snapshot": parts.snapshot, "memory": parts.memory}


def say(text):
    print(f"bench: {text}", file=sys.stderr)


def read_options():
    parser = argparse.ArgumentParser(prog="./dev bench direct", description=__doc__)
    known = [*COMPARED, *ALONE]
    parser.add_argument("parts", nargs="*", metavar="PART", help=f"{', '.join(known)} (default: all)")
    parser.add_argument("--of", default=",".join(SYSTEMS), metavar="A,B",
                        help=f"who runs backlog and latency (default: {','.join(SYSTEMS)})")
    for name, default, what in (("rounds", 1, "turns of each in backlog and latency"),
                                ("messages", 50_000, "backlog: its size; libraries get a fifth, alternating a tenth"),
                                ("keys", 1000, "backlog: the keys of its messages"),
                                ("rate", 200, "latency: messages a second"),
                                ("seconds", 5, "the length of each measurement of latency, and in memory"),
                                ("slow", 500, "scaling: messages for each process"),
                                ("down", 100_000, "neighbours: messages for the service that is down"),
                                ("passed", 100_000, "snapshot: messages that pass while it is open"),
                                ("rows", 10_000_000, "memory: the large backlog; the small one has a hundredth")):
        parser.add_argument(f"--{name}", type=int, default=default, metavar="N", help=f"{what} ({default})")
    options = parser.parse_args()
    options.of = options.of.split(",")
    for kind, given, names in ("part", options.parts, known), ("system", options.of, SYSTEMS):
        if unknown := set(given) - set(names):
            parser.error(f"no {kind} '{min(unknown)}'; there are: {', '.join(names)}")
    for name, value in vars(options).items():
        if isinstance(value, int) and value < 1:
            parser.error(f"--{name} must be 1 or more")
    options.parts = options.parts or known
    return options


def compare(options):
    """Each figure is the median of the rounds, and a different system opens each round."""
    chosen = [part for name, part in COMPARED.items() if name in options.parts]
    turns = {name: [] for name in options.of if chosen}
    for done in range(options.rounds if chosen else 0):
        first = done % len(options.of)
        for name in options.of[first:] + options.of[:first]:
            with SYSTEMS[name]() as system:
                parts.warm_up(system, options)
                figures = {key: value for part in chosen for key, value in part(system, options).items()}
                turns[name].append(figures | {"peak_mib": system.peak_mib()})
            say(f"{name}: {json.dumps(rounded(turns[name][-1]))}")
    medians = {name: {key: statistics.median(turn[key] for turn in each) for key in each[0]}
               for name, each in turns.items()}
    if "backlog" in options.parts and {"none", "rabbitmq"} <= turns.keys():
        medians["none"]["ratio"] = statistics.median(
            without["per_s"] / through["per_s"] for without, through in zip(turns["none"], turns["rabbitmq"]))
    return {name: rounded(figures) for name, figures in medians.items()}


def rounded(figures):
    return {key: round(value, 2) if value < 100 else round(value) for key, value in figures.items()}


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # leaving the `with` blocks kills the programs
    options, start = read_options(), time.monotonic()
    run = {"bench": "direct", "database": sql("SELECT VERSION()")[0]}
    try:
        run |= compare(options)
        for name in filter(options.parts.__contains__, ALONE):
            run[name] = rounded(ALONE[name](options))
            say(f"{name}: {json.dumps(run[name])}")
    except Failure as failure:
        sys.exit(f"bench: {failure}")
    finally:
        print(json.dumps(run | {"seconds": round(time.monotonic() - start)}))


if __name__ == "__main__":
    main()
