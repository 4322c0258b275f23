"""service.py - one service of a sequence: its database, its file, its processes, and its operator's shell."""
import json
import os
import re
import shlex
import signal
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple, TypeVar

from rig.programs import DIE_WITH_ME, Program
from rig.servers import STACK, Database, Failed, Stack
from sequences.model import RUNS, Broken, Entry, queue_of

T = TypeVar("T")

EXCHANGE = "events"
TIER = "10m"  # no retry comes by itself
LAG_S = 0.7  # of the audit. It passes over a row whose commit takes longer.
FAIL_POINTS = f"audit.lag_ms={round(LAG_S * 1000)},agreement.round_ms=500"
PATIENCE_S = 60
ROLES = {"relay": ["relmq-publisher"], "serve": ["relmq", "serve"], "consumer": ["relmq-consumer"]}


class Problem(NamedTuple):
    name: str
    subject: str
    sentence: str
    command: str


def poll(check: Callable[[], T], seconds: float = PATIENCE_S) -> T:
    """The first true answer of `check`, or its last one. Most waits are short, so the first pauses are too."""
    begun = time.monotonic()
    while not (answer := check()) and (waited := time.monotonic() - begun) < seconds:
        time.sleep(min(0.02 + waited / 5, 0.5))
    return answer


def expect(check: Callable[[], T], what: str) -> T:
    if not (answer := poll(check)):
        raise Failed(f"{what}: not within {PATIENCE_S} s")
    return answer


class Service:
    def __init__(self, name: str, stack: Stack, database: str, folder: Path, programs: str,
                 common: dict[str, Any], note: Callable[[str], None]) -> None:
        """`programs` is their folder. `common` has the keys that depend on the world. `note` gets each command."""
        self.name, self.programs, self.common, self.note = name, programs, common, note
        self.folder = folder / name
        (self.folder / "bin").mkdir(parents=True)
        Database(stack).ask(f"CREATE DATABASE {database} CHARACTER SET utf8mb4")
        self.database = Database(stack, database)
        self.session = self.database.connect()
        for statement in Path(__file__).with_name("schema.sql").read_text().split(";\n\n"):
            self.ask(statement)
        self.running: dict[str, Program] = {}
        self.environment = {
            "RELMQ_CONFIG": str(self.folder / "relmq.json"), "RELMQ_FAIL": FAIL_POINTS, "RELMQ_FAIL_PATIENT": "yes",
            "RELMQ_MYSQL_PASSWORD": stack.env["RELMQ_MYSQL_PASSWORD"], "RELMQ_SERVE_SECRET": "the-secret-of-services",
            "RELMQ_RABBITMQ_PASSWORD": stack.env["RELMQ_AMQP_PASSWORD"]}
        self._fill_path(stack)

    def _fill_path(self, stack: Stack) -> None:
        """The shell finds only these programs, so no proposed command reaches the machine's own servers."""
        (self.folder / "bin/relmq").symlink_to(Path(self.programs, "relmq"))
        login = self.folder / "my.cnf"
        login.write_text(f"[client]\nhost = 127.0.0.1\nport = {self.database.port}\n"
                         f"user = {stack.env['RELMQ_MYSQL_USER']}\npassword = {stack.env['RELMQ_MYSQL_PASSWORD']}\n")
        for name, command in (("mysql", ["mysql", f"--defaults-file={login}"]),
                              ("rabbitmqctl", [os.path.abspath(STACK), "ctl", stack.folder])):
            script = self.folder / "bin" / name
            script.write_text(f'#!/bin/sh\nPATH={shlex.quote(os.environ["PATH"])} exec {shlex.join(command)} "$@"\n')
            script.chmod(0o755)

    def ask(self, sql: str, *values: object) -> list[tuple[Any, ...]]:
        with self.session.cursor() as cursor:
            cursor.execute(sql, values or None)
            return [tuple(each.decode() if isinstance(each, bytes) else each for each in row) for row in cursor]

    def change(self, sql: str) -> None:
        self.note(f'{self.name}$ mysql -e "{sql}"')
        self.ask(sql)

    # --- the file

    def _queue_keys(self, entry: Entry) -> dict[str, Any]:
        queue = queue_of(entry.name)
        insert = (f"INSERT INTO effects (queue, message) SELECT '{queue}', :payload.id::text FROM DUAL WHERE NOT EXISTS"
                  f" (SELECT * FROM broken WHERE queue = '{queue}' AND how = 'reject')"
                  " OR :payload.id::text LIKE 'marker-%'")
        keeps_name = entry.name != queue  # in the inbox, after a renaming
        return {"queue": entry.name, **({"name": queue} if keeps_name else {}), **self.common["queue"],
                "max_attempts": 2, "tiers": [TIER],
                **({"once_per": "payload.request", "compare": ["payload.amount"]} if entry.once_per else {}),
                "bindings": [{"exchange": EXCHANGE, "routing_key": event} for event in sorted(entry.bindings)],
                "handler": {"kind": "sql", "statements": [{"sql": insert, "changes": "required"}]}}

    def configure(self, entries: dict[str, Entry]) -> None:
        """With one worker, a marker is handled after all that came before it. The inspections of `relmq serve` take
        much of a run's processor time, and only the audit needs them often."""
        queues = [self._queue_keys(entry) for entry in entries.values()]
        config = {key: value for key, value in self.common.items() if key != "queue"} | {
            "mysql": {"host": "127.0.0.1", "port": self.database.port, "database": self.database.name},
            "publisher": {"keep_sent": True, "poll_max": "100ms", "retry_delays": ["500ms"], "max_attempts": 1000,
                          "unroutable": {"events": [{"exchange": EXCHANGE, "then": "drop"}]}},
            "consumer": {"workers": 1, "report_interval": "500ms", "queues": queues},
            "alerts": {"interval": "1s" if self.common["audit"] else "5s", "message_stuck": "5s"}}
        (self.folder / "relmq.json").write_text(json.dumps(config, indent=2))
        self.note(f"{self.name}: relmq.json has " + "; ".join(
            " ".join((each["queue"], *[f"(name {each.get('name')})"] * ("name" in each),
                      *["with once_per"] * ("once_per" in each), *["with on_park"] * ("on_park" in each), "bound to",
                      ", ".join(binding["routing_key"] for binding in each["bindings"]))) for each in queues))

    # --- processes

    def start(self, *roles: str) -> None:
        for role in roles:
            program, *arguments = ROLES[role]
            self.running[role] = Program(role, [os.path.join(self.programs, program), *arguments],
                                         self.environment, str(self.folder))
        for role in roles:
            expect(lambda: self.running[role].process, f"the start of the {role} of {self.name}")

    def stop(self, *roles: str) -> None:
        for role in roles:
            self.running[role].stop()
        self.expect_alive()
        for role in roles:
            del self.running[role]

    def expect_alive(self) -> None:
        for program in self.running.values():
            if program.surprises:
                raise Broken(RUNS, program.surprises[0], Path(program.log).read_text().strip().rpartition("\n")[2])

    # --- the operator

    def knows(self, command: str) -> bool:
        return (self.folder / "bin" / command.split()[0]).exists()

    def shell(self, command: str, good: tuple[int, ...] = (0,), is_noted: bool = True) -> tuple[int, str]:
        """Returns the exit status and the output."""
        done = subprocess.run([*DIE_WITH_ME, "/usr/bin/env", f"PATH={self.folder}/bin", "/bin/bash", "-c", command],
                              env=os.environ | self.environment, cwd=self.folder, stdin=subprocess.DEVNULL, text=True,
                              capture_output=True, timeout=3 * PATIENCE_S, check=False, start_new_session=True)
        output = done.stdout + done.stderr
        with open(self.folder / "shell.log", "a", encoding="utf-8") as log:
            log.write(f"$ {command}\n{output}exit status {done.returncode}\n")
        if is_noted:
            self.note(f"{self.name}$ {command}" + f"    # exit status {done.returncode}" * (done.returncode != 0))
        if done.returncode not in good:
            words = re.sub(r"\d+", "", " ".join(command.split()[:3]))
            raise Broken(RUNS, f"`{words}` exited with {done.returncode}", output.strip().rpartition("\n")[2])
        return done.returncode, output

    def problems(self) -> list[Problem]:
        output = self.shell("relmq status --problems --json", (0, 1), is_noted=False)[1]
        return [Problem(*(each[member] or "" for member in Problem._fields))
                for each in json.JSONDecoder().raw_decode(output)[0]["problems"]]

    def close(self) -> None:
        for program in self.running.values():
            program.wanted = False
            program.strike(signal.SIGKILL)
        for program in self.running.values():
            program.stop()
        self.session.close()
