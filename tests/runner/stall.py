"""stall.py SEED STACK COMMAND... - runs a command, and freezes the servers of with-stack.sh's STACK at drawn moments.

A busy machine does the same to a server. A freeze is shorter than the 5 s in which relmq expects a new connection."""

import contextlib
import os
import random
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

STACK_SH = Path(__file__).resolve().parents[1] / "support/stack.sh"
RUNS_S, FROZEN_S = (2, 6), (2, 3)  # from, to
VICTIMS = ["mysqld"], ["broker"], ["mysqld", "broker"]


def running(stack: Path, names: list[str]) -> Iterator[int]:
    for env in stack.parent.glob(f"{stack.name}*/env"):
        folder = env.parent.resolve()
        status = subprocess.run([STACK_SH, "status", folder], capture_output=True, text=True, check=False).stdout
        yield from (int(pid) for name, pid in re.findall(r"(\w+) running, pid (\d+)", status) if name in names)


def send(number: signal.Signals, pids: list[int]) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):  # a test may end its server
            os.kill(pid, number)


def ends_within(process: subprocess.Popen[bytes], seconds: float) -> bool:
    with contextlib.suppress(subprocess.TimeoutExpired):
        process.wait(seconds)
    return process.returncode is not None


def stall(process: subprocess.Popen[bytes], stack: Path, chance: random.Random) -> int:
    """Returns the number of freezes when the process has ended."""
    freezes = 0
    while not ends_within(process, chance.uniform(*RUNS_S)):
        pids = list(running(stack, chance.choice(VICTIMS)))
        try:
            send(signal.SIGSTOP, pids)
            ends_within(process, chance.uniform(*FROZEN_S))
        finally:
            send(signal.SIGCONT, pids)
        freezes += bool(pids)
    return freezes


def main(seed: str, stack: str, *command: str) -> int:
    process = subprocess.Popen(command)
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        signal.signal(number, lambda received, _: process.send_signal(received))
    print(f"stall: the servers were frozen {stall(process, Path(stack), random.Random(seed))} times by --stall={seed}")
    return process.returncode if process.returncode >= 0 else 128 - process.returncode


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
