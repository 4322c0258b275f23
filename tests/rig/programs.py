"""Runs a program to its end, or in the background. Tests mostly do that through Case, which adds a configuration."""

import os
import re
import signal
import subprocess
from pathlib import Path

from tests.runner.second_try import SANITIZER_REPORT

from .paths import SOON_S
from .waiting import until

KILLED = -signal.SIGKILL  # the status after kill -9, and after a fail point's `kill`
CRASHES = signal.SIGSEGV, signal.SIGBUS, signal.SIGILL, signal.SIGFPE, signal.SIGABRT


def text(output):
    """Bytes that are no UTF-8 survive, so the output of one program can be the input of another."""
    return (output or b"").decode("utf-8", "surrogateescape")


def expect_no_crash(program: object, status: int, output: str) -> None:
    """A test may ignore how a program ends. tests/runner gives these failures no second try."""
    if report := SANITIZER_REPORT.search(output):
        raise AssertionError(f"a sanitizer has reported on {program}:\n{output[report.start():][:6000]}")
    if -status in CRASHES or status - 128 in CRASHES:  # the second is a shell's form
        raise AssertionError(f"CRASH! {program} ended with {status}:\n{output[-4000:]}")


def run(*command, status=0, input=None, timeout=SOON_S, **options):
    """Returns the CompletedProcess, with stdout and stderr as text. The test fails unless the program ends with
    `status`, which may be a tuple. `input` is text or bytes. The other options are those of subprocess.run()."""
    streams = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
    if input is None:
        streams["stdin"] = subprocess.DEVNULL
    else:
        streams["input"] = input.encode("utf-8", "surrogateescape") if isinstance(input, str) else input
    try:
        ended = subprocess.run(command, timeout=timeout, check=False, **streams | options)
    except subprocess.TimeoutExpired as late:
        expect_no_crash(command[0], 0, text(late.stdout) + text(late.stderr))
        raise
    ended.stdout, ended.stderr = text(ended.stdout), text(ended.stderr)
    expect_no_crash(command[0], ended.returncode, ended.stdout + ended.stderr)
    if ended.returncode not in (status if isinstance(status, tuple) else (status,)):
        raise AssertionError(f"{' '.join(map(str, command))} ended with {ended.returncode}, not {status}:\n"
                             f"{ended.stdout[-4000:]}{ended.stderr[-4000:]}")
    return ended


class Process(subprocess.Popen):
    """A program in the background. Its stdout and stderr go to `log_file`, unless the options of Popen say otherwise.
    The end of a `with` block kills it, and fails if it has crashed."""

    def __init__(self, command, log_file, **options):
        self.log_file = log_file
        with log_file.open("ab") as log:
            super().__init__(command, **{"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log} | options)

    def __exit__(self, *exception):
        self.kill()
        super().__exit__(*exception)
        expect_no_crash(self.args[0], self.returncode or 0, self.log())

    def send_signal(self, sig):
        """With SIGSTOP, returns when all threads have stopped. They run on until one of them has taken the signal."""
        super().send_signal(sig)
        if sig == signal.SIGSTOP and self.returncode is None:
            until(lambda: os.waitid(os.P_PID, self.pid, os.WSTOPPED | os.WEXITED | os.WNOHANG | os.WNOWAIT))

    def await_signal_handling(self):
        """Waits until the program catches or blocks SIGTERM, or has ended. Before that, SIGTERM would kill it."""
        def is_ready():
            if self.poll() is not None:
                return True
            masks = re.findall(r"(?m)^Sig(?:Cgt|Blk):\s(\w+)$", Path(f"/proc/{self.pid}/status").read_text())
            return any(int(mask, 16) >> (signal.SIGTERM - 1) & 1 for mask in masks)

        until(is_ready)

    def log(self):
        """All that the program has written so far."""
        return text(self.log_file.read_bytes())
