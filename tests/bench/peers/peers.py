#!/usr/bin/python3 -B
"""Measures relmq-publisher and other outbox relays in turns, on the servers that run.sh has started."""

import argparse
import json
import signal
import subprocess
import sys
import time
from pathlib import Path

import report
from relays import RELAYS
from servers import BUILD, PROGRAMS, sql
from turn import STEPS, take_turn

SAVED = BUILD / "peers.json"


def say(text):
    print(f"bench: {text}", file=sys.stderr)


def read_options():
    parser = argparse.ArgumentParser(prog="./dev bench peers", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"{', '.join(RELAYS)} (default: all)")
    parser.add_argument("--rounds", type=int, metavar="N", help="default: 3 for relmq and Debezium near, else 1")
    parser.add_argument("--steps", default=",".join(STEPS), metavar="A,B", help=f"default: {', '.join(STEPS)}")
    parser.add_argument("--scale", type=float, default=1, metavar="X", help="of rows and seconds (default: 1)")
    parser.add_argument("--append", action="store_true", help=f"add the turns to those in {SAVED.name}")
    options = parser.parse_args()
    steps = options.steps.split(",")
    for kind, given, known in ("relay", options.names, RELAYS), ("step", steps, STEPS):
        if unknown := set(given) - set(known):
            parser.error(f"no {kind} '{min(unknown)}'; there are: {', '.join(known)}")
    if options.rounds is not None and options.rounds < 1 or not 0.01 <= options.scale <= 5:
        parser.error("--rounds must be 1 or more, and --scale from 0.01 to 5")
    options.steps = [name for name in STEPS if name in steps]
    return [RELAYS[name] for name in options.names or RELAYS], options


def install(relays):
    """A relay that cannot be installed fails in its turn. Nobody can do without the writer and the observer."""
    for folder in sorted({"go"} | {relay.folder for relay in relays if relay.folder}):
        say(f"installing {folder}")
        if subprocess.call([Path(__file__).with_name("install.sh"), folder, PROGRAMS / folder], stdout=sys.stderr):
            say(f"installing {folder} failed: see above")
            if folder == "go":
                sys.exit(1)


def turns(relays, rounds, steps):
    """A different relay opens each round. Far servers need a second warm-up, so by default they get one round."""
    for done in range(rounds or max(relay.rounds for relay in relays)):
        playing = [relay for relay in relays if done < (rounds or relay.rounds)]
        first = done % len(playing)
        due = [name for name in steps if rounds or not done or not STEPS[name].far]
        for relay in playing[first:] + playing[:first]:
            if own := [name for name in due if STEPS[name].one_key or not relay.only_one_key]:
                yield relay, own


def save(run):
    SAVED.with_suffix(".new").write_text(json.dumps(run) + "\n")
    SAVED.with_suffix(".new").replace(SAVED)


def main():
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # leaving the `with` blocks kills the programs
    relays, options = read_options()
    version, = sql("SELECT VERSION()")
    install(relays)
    results = json.loads(SAVED.read_text())["results"] if options.append and SAVED.exists() else {}
    run, start = {"bench": "peers", "database": version, "results": results}, time.monotonic()
    try:
        for relay, steps in turns(relays, options.rounds, options.steps):
            results.setdefault(relay.title, []).append(turn := {})
            for name, figures in take_turn(relay, steps, options.scale):
                turn[name] = {key: round(n, 2) if isinstance(n, float) else n for key, n in figures.items()}
                save(run)
                say(f"{time.monotonic() - start:.0f} s, {relay.title}, {name}: {json.dumps(turn[name])}")
    finally:
        save(run)
        report.show(SAVED)
        print(json.dumps(run))
    return any("failed" in step for each in results.values() for turn in each for step in turn.values())


if __name__ == "__main__":
    sys.exit(main())
