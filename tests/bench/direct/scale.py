#!/usr/bin/python3 -B
"""Measures one process of `relmq run` with ten times the usual number of queues, partitions and held messages.

`idle_percent` is the share of a core that relmq and the servers use with empty queues, and `idle_added_percent` is that
less the servers' share without relmq. The figures `held_*` are the same beside the held messages. `start_ratio`
compares a restart beside them with one before they exist."""

import argparse
import json
import signal
import statistics
import subprocess
import sys
import time

import parts
from direct import rounded, say
from messages import Failure
from servers import BUILD, PATIENCE_S, STACK, STACK_SCRIPT, Process, cpu_seconds, sql
from systems import NUMBERS, SYSTEMS, Relmq, queue

FLOW_S = 5
REST_S = 10  # until the polls are as rare as they get


def hold(names: list[str], rows: int) -> None:
    """Each key has ten rows, whose first has failed and is due tomorrow. They come in the order of the indexes."""
    each, is_first = rows // len(names), f"i % {parts.LIST_ROWS} = 0"
    for name in sorted(names):
        for first in range(0, each, NUMBERS):
            n = f"(i + {first})"
            sql("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload, attempts,"
                f" next_attempt_at) SELECT '{name}', LPAD({n} DIV {parts.LIST_ROWS}, 8, '0'), LPAD({n}, 10, '0'),"
                f" '', '', '{{}}', {is_first}, IF({is_first}, NOW(6) + INTERVAL 1 DAY, NULL)"
                f" FROM numbers WHERE {n} < {each}", "COMMIT")


def status_s() -> float:
    start = time.monotonic()
    with Process(BUILD / "relmq", "status") as status:
        status.wait(PATIENCE_S)
        status.fail_if_ended(0)
    return time.monotonic() - start


def stop(system: Relmq) -> None:
    while system.processes:
        system.processes[0].terminate()
        system.processes.pop(0).finish()


def start_s(system: Relmq, names: list[str]) -> float:
    """Stops the process, if one runs. The new one has started when each queue has had an effect."""
    stop(system)
    numbers = [system.write(1, 1, to=name)[0][0] for name in names]
    began = time.time()
    system.start()
    return float(max(parts.await_effects(system, numbers)[0].values())) - began


def percents(pids: dict[str, int], seconds: float) -> dict[str, float]:
    time.sleep(min(REST_S, seconds))
    before = {name: cpu_seconds(pid) for name, pid in pids.items()}
    time.sleep(seconds)
    return {name: 100 * (cpu_seconds(pid) - before[name]) / seconds for name, pid in pids.items()}


def work_and_rest(system: Relmq, options: argparse.Namespace, servers_percent: float) -> dict[str, float]:
    used = cpu_seconds(system.servers["database"])
    latencies = parts.flow(system, options.rate, parts.SETTLING_S + FLOW_S)
    figures = {"database_us": (cpu_seconds(system.servers["database"]) - used) * 1e6 / len(latencies)}
    figures |= parts.spread(latencies[options.rate * parts.SETTLING_S:])
    idle = percents({"own": system.processes[0].pid, **system.servers}, options.seconds)
    system.processes[0].fail_if_ended()
    figures |= {f"idle_{name}_percent": percent for name, percent in idle.items()}
    return figures | {"idle_percent": sum(idle.values()), "idle_added_percent": sum(idle.values()) - servers_percent}


def measure(system: Relmq, names: list[str], options: argparse.Namespace) -> dict[str, float]:
    servers_percent = sum(percents(system.servers, options.seconds / 3).values())
    figures = {"servers_percent": servers_percent, "first_start_s": start_s(system, names)}
    figures |= work_and_rest(system, options, servers_percent)
    say(json.dumps(rounded(figures)))
    if options.rows > 0:
        figures["empty_start_s"] = start_s(system, names)
        stop(system)
        hold(names, options.rows)
        figures["start_s"] = start_s(system, names)
        figures["start_ratio"] = figures["start_s"] / figures["empty_start_s"]
        figures |= {f"held_{name}": value for name, value in work_and_rest(system, options, servers_percent).items()}
    times = [status_s() for _ in range(3)]
    return figures | {"status_s": statistics.median(times), "status_most_s": max(times), "peak_mib": system.peak_mib()}


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # leaving the `with` block kills the programs
    parser = argparse.ArgumentParser(prog="./dev bench scale", description=__doc__)
    parser.add_argument("broker", nargs="?", choices=("rabbitmq", "none"), default="rabbitmq")
    for name, default, what in (("queues", 200, "each with held keys"), ("partitions", 64, "of the first queue"),
                                ("rows", 10_000_000, "of message_deferred, in all; 0 leaves that half out"),
                                ("rate", 200, "messages a second"),
                                ("seconds", 60, "of each idle time; some work is done once a minute")):
        parser.add_argument(f"--{name}", type=int, default=default, metavar="N", help=f"{what} ({default})")
    options = parser.parse_args()
    names = ["fast", *(f"queue{n:03}" for n in range(1, options.queues))]
    queues = [queue(name=name) for name in names]
    queues[0]["partitions"] = options.partitions
    if options.broker == "rabbitmq":  # its start is no part of setup_s
        subprocess.run([STACK_SCRIPT, "up", STACK], stdout=sys.stderr, check=True)
    start = time.monotonic()
    try:
        with SYSTEMS[options.broker](*queues) as system:
            figures = {"setup_s": time.monotonic() - start}
            say("the queues are set up")
            figures |= measure(system, names, options)
    except Failure as failure:
        sys.exit(f"bench: {failure}")
    print(json.dumps({"bench": "scale", "broker": options.broker, **rounded(figures)}))


if __name__ == "__main__":
    main()
