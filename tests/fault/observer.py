"""observer.py - asks `relmq status` and /health again and again, and notes the checker's counts beside the answers."""
import http.client
import json
import os
import re
import subprocess
import threading
import time
from collections.abc import Callable
from pathlib import Path

from check_status import Observation, Problem, Progress
from rig.programs import DIE_WITH_ME, Program
from rig.servers import ERRORS, Failed, wait_until

INTERVAL_S = 2
ANSWER_S = 60  # for status, which waits for the time-outs of servers that are away
QUIET_S = 40  # until the problems of the last fault have left `alerts.window`, on a busy machine


def thresholds(seconds: int) -> dict[str, dict[str, object]]:
    """The sections of a configuration in which the five minutes of the rules take so many seconds."""
    short = dict.fromkeys(("rows_old", "message_stuck", "keys_held", "window"), f"{seconds}s")
    return {"alerts": short | {"growing_interval": "1s"}, "serve": {"port": 0, "cache": "500ms"}}


def ask_status(server: Program) -> list[Problem]:
    """Runs status with the program and the configuration of this `relmq serve`."""
    try:
        done = subprocess.run([*DIE_WITH_ME, server.command[0], "status", "--problems", "--json"], text=True,
                              env=server.environment, capture_output=True, timeout=ANSWER_S, check=False)
        return [Problem(p["name"], p["subject"] or "", p["stands_still"]) for p in json.loads(done.stdout)["problems"]]
    except (subprocess.TimeoutExpired, ValueError) as error:
        return [Problem("no answer of status:", str(error), False)]


def port_of(server: Program) -> int:
    ports = re.findall(rb"listening on http://127.0.0.1:(\d+)", Path(server.log).read_bytes())
    return int(ports[-1]) if ports else 0


def ask_health(server: Program) -> int:
    port = wait_until(lambda: port_of(server), ANSWER_S, f"the port of {server.name}")
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=ANSWER_S)
    try:
        connection.request("GET", "/health")
        return connection.getresponse().status
    except (OSError, http.client.HTTPException):
        return 0
    finally:
        connection.close()


class Observer:
    def __init__(self, folder: str, servers: Callable[[], list[Program]],
                 progress: Callable[[], dict[str, Progress]]) -> None:
        """`servers` gives the `relmq serve` of each database. Each observation is also a line of status.log."""
        self.servers = servers
        self.progress = progress
        self.seen: list[Observation] = []
        self.asking = threading.Lock()  # whoever replaces a server holds this lock
        self.begun = time.monotonic()
        self.over = threading.Event()
        self.thread = threading.Thread(target=self._run, args=(os.path.join(folder, "status.log"),), daemon=True)
        self.thread.start()

    def now(self) -> float:
        return round(time.monotonic() - self.begun, 1)

    def _observe(self) -> Observation:
        at = self.now()
        try:
            progress = self.progress()
        except ERRORS:  # a server is away, so nothing has moved
            progress = self.seen[-1].progress if self.seen else {}
        with self.asking:
            problems = [problem for server in self.servers() for problem in ask_status(server)]
            bad = {ask_health(server) for server in self.servers()} - {200}
        return Observation(at, progress, problems, max(bad, default=200))

    def _run(self, path: str) -> None:
        with open(path, "w", encoding="utf-8", buffering=1) as log:
            while not self.over.is_set():
                self.seen.append(self._observe())
                log.write(json.dumps(self.seen[-1]) + "\n")
                self.over.wait(self.seen[-1].at + INTERVAL_S - self.now())

    def next(self) -> Observation:
        """An observation that begins after this call."""
        now = self.now()
        wait_until(lambda: self.seen and self.seen[-1].at > now, 4 * ANSWER_S, "an observation of status")
        return self.seen[-1]

    def lasting_alarms(self) -> list[str]:
        """Waits until status is quiet. Returns what status still says after QUIET_S."""
        end = self.now() + QUIET_S
        while (alarms := self.next().alarms()) and self.now() < end:
            pass
        return alarms

    def stop(self) -> None:
        if not self.thread.is_alive():
            raise Failed("the observer of status has died")
        self.over.set()
        self.thread.join()
