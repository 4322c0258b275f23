"""The base class of the tests against a release. OLD is the folder of the release's programs, and NEW that of today's.
The tests look only at what a user can rely on: tables, exit statuses, JSON and the public headers."""

import json
import re
import secrets
import shlex
from pathlib import Path
from typing import Any

from tests.rig import BUILD, ENV, Case, Process, stack_command

from .comparing import OWN_VERSION, TIMES, Comparing, documents

LAST_RELEASE = "0.7.0"
RELEASE = ENV.get("RELEASED_VERSION", LAST_RELEASE)
VERSION = tuple(map(int, RELEASE.split(".")))
LAST = RELEASE == LAST_RELEASE
RECOMMENDED = f"{VERSION[0]}.{VERSION[1]}"  # the key `defaults` in the manual, from 0.5.0 on
OLD_SOURCE = BUILD / "released" / RELEASE / "source"
OLD = OLD_SOURCE.with_name("build")
NEW = BUILD
HERE = Path(__file__).resolve().parent
OF_SERVE = {"relmq_problem", "relmq_watch", "relmq_minute", "relmq_layout"}  # `relmq run` watches until it ends
# Releases before 0.5.0 record no retention, so once today's consumer has run, it doubts that the inbox knows their ids.
FORCE = ("--force",) if VERSION < (0, 5) else ()
STILL_RUNS = "is older than 0.7.0"


def blocks(page: str, language: str) -> list[str]:
    """The fenced examples on a page of the release."""
    return re.findall(rf"^```{language}\n(.*?)^```", (OLD_SOURCE / page).read_text(), re.M | re.S)


class OldAndNew(Comparing, Case):
    """The programs' account has only the rights that the release asks for. install() and set_up() use the owner's.
    A program that links the shared library gets today's."""

    defaults = "0.7" if LAST else None  # an earlier release does not know that value
    programs = OLD  # until upgrade()

    def prepare(self) -> None:
        password = secrets.token_hex(16)
        self.sql(f"CREATE USER {self.name} IDENTIFIED BY '{password}';"
                 f"GRANT SELECT, INSERT, UPDATE, DELETE ON {self.name}.* TO {self.name}")
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        self.owner = self.config["mysql"] | {"password_file": "owner.password"}
        (self.folder / "owner.password").write_text(ENV["RELMQ_MYSQL_PASSWORD"])
        if VERSION < (0, 2):
            del self.config["serve"]
        self.configure(mysql={"user": self.name})
        self.env |= {
            "LD_LIBRARY_PATH": str(NEW), "RABBITMQCTL": shlex.join(stack_command("ctl")),
            "RELMQ_MYSQL_USER": self.name, "RELMQ_MYSQL_DATABASE": self.name, "RELMQ_MYSQL_PASSWORD": password,
            "RELMQ_AMQP_URI": "amqp://{RELMQ_AMQP_USER}:{RELMQ_AMQP_PASSWORD}@127.0.0.1:".format(**ENV)
                              + f"{self.config['rabbitmq']['port']}/{self.name}"}

    def configure_example(self, example: dict) -> None:
        """Takes a configuration of the release, but with this test's servers."""
        self.configure(**example | {name: example.get(name, {}) | self.config[name] for name in ("mysql", "rabbitmq")})

    def as_owner(self, **sections: Any) -> dict:
        config = {"mysql": self.owner}
        if "rabbitmq" in self.servers:
            config["rabbitmq"] = {"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"}
        return config | sections

    def set_up(self, programs: Path, *words: str, status: int = 0) -> str:
        return self.call(programs / "relmq", "setup", *words, config=self.as_owner(), status=status)

    def install(self) -> None:
        """The release makes its tables and queues."""
        if VERSION >= (0, 3):
            self.set_up(OLD)
        else:
            self.call(OLD / "relmq", "migrate", config={"mysql": self.owner})
            self.call(OLD / "relmq-dlx", "declare")

    def upgrade(self) -> None:
        """Confirms today's defaults, and runs setup. That refuses while a killed program's report is still valid."""
        def set_up() -> bool:
            ended = self.capture("relmq", "setup", config=self.as_owner(), status=(0, 1))
            self.assertTrue(ended.returncode == 0 or STILL_RUNS in ended.stderr, ended.stdout + ended.stderr)
            return ended.returncode == 0

        self.programs = NEW
        self.configure(defaults="0.7")
        self.until(set_up)

    def definitions(self) -> list[str]:
        return [re.sub(r" AUTO_INCREMENT=\d+", "", self.sql(f"SHOW CREATE TABLE {table}"))
                for table in self.sql("SHOW TABLES").split()]

    def refusal(self, program: str, *words: str, **options: Any) -> str:
        """Runs a program of today that must end without a change of any table or row, and returns its output."""
        tables = set(self.sql("SHOW TABLES").split()) - (OF_SERVE if "run" in words else set())

        def state() -> list[str]:
            return self.definitions() + self.sql(f"CHECKSUM TABLE {', '.join(sorted(tables))}").splitlines()

        before = state()
        said = self.call(NEW / program, *words, **options)
        self.assertEqual(state(), before)
        return said

    def send(self, queue: str, msg_id: str, payload: str = "{}", key: str = "") -> None:
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, payload)"
                 " VALUES (%s, %s, %s, 'placed', %s)", queue, msg_id, key or msg_id, payload)

    def output(self, *command: str | Path, **options: Any) -> str:
        """Like call(), but without the standard error."""
        return self.capture(*command, **options).stdout

    def compile(self, include: Path, *words: str | Path, compiler: str = "cc") -> None:
        mysql = self.output("pkg-config", "--cflags", ENV["MYSQL_PACKAGE"]).split()
        self.call(*compiler.split(), "-Wall", "-Werror", f"-I{include}", *mysql, *words)

    def link(self, name: str) -> None:
        """Builds a program of this folder for the release."""
        self.compile(OLD_SOURCE / "include", HERE / f"{name}.c", f"-L{OLD}", "-lrelmq", "-pthread", "-o", name)

    def daemons(self, programs: Path) -> list[Process]:
        return [self.start(programs / name) for name in ("relmq-publisher", "relmq-consumer")]

    def until_relays(self, count: int) -> None:
        """Waits until so many relays own shards."""
        self.until_sql("SELECT COUNT(DISTINCT owner) FROM outbox_lease WHERE expires_at > NOW(6) AND owner <> ''",
                       count)

    def stop(self, *processes: Process) -> None:
        for process in processes:
            self.assertIsNone(process.poll(), f"{process.args} ended by itself:\n{process.log()}")
            super().stop(process)

    def kill(self, process: Process) -> None:
        self.assertIsNone(process.poll(), f"{process.args} ended by itself:\n{process.log()}")
        process.kill()
        process.wait()

    def parking(self) -> tuple[str, ...]:
        """The beginning of a command for parked messages, in the installed version."""
        return ("relmq-dlx",) if self.programs == OLD and VERSION < (0, 5) else ("relmq", "parked")

    def parked(self) -> int:
        return len(self.output(*self.parking(), "export").splitlines())

    def status(self, programs: Path, *words: str, status: int = 0) -> str:
        """The output of `relmq status`. It gives a slow server up, and may then end with the other exit status."""
        answers = []

        def exit_status() -> int:
            answers.append(self.capture(programs / "relmq", "status", *words, status=(0, 1)))
            return answers[-1].returncode

        self.until(exit_status, status)
        return answers[-1].stdout

    def until_problem(self, name: str, programs: Path, *words: str) -> None:
        self.until(lambda: name in self.problems(programs, *words))

    def problems(self, programs: Path, *words: str) -> set[str]:
        status = json.loads(self.status(programs, "--json", *words))
        return {problem["name"] for problem in status["problems"]}

    def compare(self, *words: str, status: int = 0, varying: str = TIMES) -> list:
        """Runs a command of today's `relmq` that changes nothing, and returns its JSON. The last release's command
        must end alike, and today's JSON must have all of its members."""
        def output(programs: Path) -> str:
            if words[0] == "status":
                return self.status(programs, *words[1:], status=status)
            return self.output(programs / "relmq", *words, status=status)

        is_json = bool({"--json", "export"} & set(words))
        if is_json and LAST:
            varying += f"|{OWN_VERSION}"
            return self.expect_alike(lambda programs: documents(output(programs)), (OLD, NEW), varying)

        new = output(NEW)
        if LAST:
            old = output(OLD)
            if {"raw", "--payload"} & set(words):
                self.assertEqual(new, old)
        return documents(new) if is_json else []

    def gated(self, queue: str, **keys: Any) -> dict:
        command = ["/usr/bin/python3", "-S", str(HERE / "gate.py"), "gate.log"]
        (self.folder / "gate.log").touch()
        return {"queue": queue, "max_attempts": 1000, "handler": {"kind": "exec", "command": command}} | keys

    def handled(self, verdict: str) -> list[dict]:
        """The messages to which gate.py gave this verdict, in their order."""
        lines = (self.folder / "gate.log").read_text().split("\n")[:-1]
        return [message for message in map(json.loads, lines) if message["verdict"] == verdict]


class WithoutBroker:
    """Stands before the base class of a test that has "broker": "none"."""

    servers = ("mysql",)

    def prepare(self) -> None:
        super().prepare()
        self.without_broker()
