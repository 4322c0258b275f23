"""The programs as process 1 of a container: no zombie stays, and signals and exit statuses pass."""

import os
import signal
from pathlib import Path

from tests.integration.relayed import Relayed
from tests.rig import BUILD, SOON_S

# Each orphan ends at once. The last line says that all have been started.
ORPHANS = "for n in 1 2 3 4 5; do (true &); (setsid true &); done; echo $$ >>orphaned"
HANDLER = f"""while read -r line; do {ORPHANS}; echo "$line" | jq -c '{{id, verdict: "done"}}'; done"""
CONSUMER = {"consumer": {"workers": 1, "queues": [
    {"queue": "orders", "handler": {"kind": "exec", "command": ["sh", "-c", HANDLER]}}]}}


def children(pid):
    return [int(child) for task in Path(f"/proc/{pid}/task").iterdir()
            for child in (task / "children").read_text().split()]


def check(script):
    return {"checks": [{"name": "points", "grace": "0s", "expected": {"sql": "SELECT 1"},
                        "found": {"command": ["sh", "-c", script]}}]}


class ProcessOne(Relayed):
    def contain(self, config, program, *arguments):
        """Returns unshare, and the id that process 1 has outside."""
        (self.folder / "orphaned").unlink(missing_ok=True)
        user = [] if os.geteuid() == 0 else ["--map-root-user"]
        process = self.start("unshare", *user, "--pid", "--fork", "--kill-child", "--mount-proc", BUILD / program,
                             *arguments, config=config)
        self.until(lambda: bool(children(process.pid)) or process.poll() is not None)
        return process, None if process.poll() is not None else children(process.pid)[0]

    def until_reaped(self, first):
        self.until((self.folder / "orphaned").exists)
        self.until(lambda: len(children(first)), 1)

    def test_the_consumer_keeps_no_zombie_reloads_and_stops(self):
        self.call("relmq-test-declare", config=CONSUMER)
        process, first = self.contain(CONSUMER, "relmq-consumer")
        for n in range(3):
            self.send(f"m{n}")
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1", 3)
        self.until_reaped(first)
        os.kill(first, signal.SIGHUP)
        self.until(lambda: "SIGHUP" in process.log() or "reload" in process.log())
        os.kill(first, signal.SIGTERM)
        self.assertEqual(process.wait(SOON_S), 0, process.log())

    def test_a_check_keeps_no_zombie_and_hears_its_command_fail(self):
        process, first = self.contain(check(f"{ORPHANS}; exec tail -f /dev/null"), "relmq", "reconcile")
        self.until_reaped(first)
        os.kill(first, signal.SIGINT)
        self.assertEqual(process.wait(SOON_S), 3, process.log())
        process, _ = self.contain(check(f"{ORPHANS}; exit 7"), "relmq", "reconcile")
        self.assertEqual(process.wait(SOON_S), 1)
        self.assertIn("ended with exit status 7", process.log())

    def test_a_signal_without_a_handler_ends_the_program(self):
        process, first = self.contain(check(f"{ORPHANS}; exec tail -f /dev/null"), "relmq", "reconcile")
        self.until_reaped(first)
        os.kill(first, signal.SIGUSR1)
        self.assertEqual(process.wait(SOON_S), 128 + signal.SIGUSR1)
