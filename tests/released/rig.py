"""What the tests against a release share: a database, a virtual host and a folder of their own, and both sets of
programs. The tests look only at what a user can rely on: tables, exit statuses, JSON and the public headers."""

import base64
import contextlib
import http.client
import json
import os
import re
import secrets
import subprocess
import tempfile
import time
import unittest
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pymysql

ENV = os.environ
SOURCE = Path(ENV["RELEASED_DIR"]) / "source"
OLD = Path(ENV["RELEASED_DIR"]) / "build"
NEW = Path(ENV["TODAY_PROGRAMS"])
VERSION = tuple(map(int, ENV["RELEASED_VERSION"].split(".")))
FIRST = VERSION == (0, 1, 0)
SOON_S = 40
# Members that differ from one call to the next. A trace's `now` has ages in its text.
TIMES = r"(\b|_)age|_(s|ms|us)$|(delivery|acquired)-count|\bnow\.\d+\.text$"
# For a row that no queue gets, the releases advise a retry that cannot help. Today's texts go on where theirs end.
CORRECTED = r"312 NO_ROUTE$|^relmq outbox retry "
SLOW_LEADER = "did not answer within 250 ms"  # status on a busy machine: the queue's counts are not known


def blocks(page: str, language: str) -> list[str]:
    """The fenced examples on a page of the release."""
    return re.findall(rf"^```{language}\n(.*?)^```", (SOURCE / page).read_text(), re.M | re.S)


def ageless(value: Any) -> Any:
    """A second may pass between the two programs."""
    return re.sub(r"\b\d+s ago\b", "some time ago", value) if isinstance(value, str) else value


def leaves(value: Any, path: tuple = ()) -> dict[tuple, Any]:
    """The scalars and empty lists of a JSON value, by their paths. A problem is found by its name, not its place."""
    if not value or not isinstance(value, dict | list):
        return {path: value}
    members = value.items() if isinstance(value, dict) else enumerate(value)
    if isinstance(value, list) and all(isinstance(each, dict) and "subject" in each for each in value):
        members = ((f"{each['name']}:{each['subject']}", each) for each in value)
    return {at: leaf for name, member in members for at, leaf in leaves(member, (*path, name)).items()}


def state(value: Any, varying: str) -> dict[tuple, Any]:
    """All paths of a JSON value, with those leaves that must not vary."""
    return {path: None if re.search(varying, ".".join(map(str, path))) else ageless(leaf)
            for path, leaf in leaves(value).items()}


def documents(text: str) -> list:
    """One JSON value, or one a line."""
    try:
        return [json.loads(text)]
    except ValueError:
        return [json.loads(line) for line in text.splitlines()]


def manage(method: str, path: str, body: dict | None = None) -> Any:
    login = base64.b64encode(f"{ENV['RELMQ_AMQP_USER']}:{ENV['RELMQ_AMQP_PASSWORD']}".encode()).decode()
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", int(ENV["RELMQ_MGMT_PORT"]), SOON_S)) as broker:
        broker.request(method, f"/api/{path}", None if body is None else json.dumps(body),
                       {"Authorization": f"Basic {login}", "Content-Type": "application/json"})
        answer = broker.getresponse()
        text = answer.read()
    assert answer.status < 300, (path, text)
    return json.loads(text or "null")


class Case(unittest.TestCase):
    maxDiff = None

    def setUp(self) -> None:
        self.name = "relmq_released_" + secrets.token_hex(4)
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="relmq-released-")))
        password = secrets.token_hex(16)
        self.sql(f"CREATE DATABASE {self.name}; CREATE USER {self.name} IDENTIFIED BY '{password}';"
                 f"GRANT SELECT, INSERT, UPDATE, DELETE ON {self.name}.* TO {self.name}", "mysql")
        self.addCleanup(self.sql, f"DROP DATABASE {self.name}; DROP USER {self.name}")
        user, secret = ENV["RELMQ_AMQP_USER"], ENV["RELMQ_AMQP_PASSWORD"]
        manage("PUT", f"vhosts/{self.name}", {})
        self.addCleanup(manage, "DELETE", f"vhosts/{self.name}")
        manage("PUT", f"permissions/{self.name}/{user}", {"configure": ".*", "write": ".*", "read": ".*"})
        self.env = ENV | {
            "RELMQ_CONFIG": str(self.folder / "relmq.json"), "LD_LIBRARY_PATH": ENV["TODAY_LIBRARY"],
            "RELMQ_MYSQL_USER": self.name, "RELMQ_MYSQL_DATABASE": self.name, "RELMQ_MYSQL_PASSWORD": password,
            "RELMQ_RABBITMQ_PASSWORD": secret,
            "RELMQ_AMQP_URI": f"amqp://{user}:{secret}@127.0.0.1:{ENV['RELMQ_AMQP_PORT']}/{self.name}",
            "RABBITMQCTL": f"{ENV['STACK_SCRIPT']} ctl {Path(ENV['RELMQ_STACK_DIR']).resolve()}",
        }
        self.configure({})

    def configure(self, config: dict) -> None:
        """Points a configuration at this test's servers. The account has the rights that the release asks for."""
        mysql = {"port": int(ENV["RELMQ_MYSQL_PORT"]), "user": self.name, "database": self.name}
        rabbitmq = {"port": int(ENV["RELMQ_AMQP_PORT"]), "vhost": self.name, "user": ENV["RELMQ_AMQP_USER"]}
        (self.folder / "relmq.json").write_text(json.dumps(
            config | {"mysql": config.get("mysql", {}) | mysql, "rabbitmq": config.get("rabbitmq", {}) | rabbitmq}))
        (self.folder / "owner.password").write_text(ENV["RELMQ_MYSQL_PASSWORD"])
        (self.folder / "owner.json").write_text(json.dumps(
            {"mysql": mysql | {"user": ENV["RELMQ_MYSQL_USER"], "password_file": "owner.password"}}))

    def migrate(self, programs: Path) -> None:
        self.call(programs / "relmq", "migrate", "--config", "owner.json")

    def session(self, database: str = "") -> pymysql.Connection:
        """The administrator's. Values come as bytes."""
        return pymysql.connect(
            unix_socket=ENV["RELMQ_MYSQL_SOCKET"], user=ENV["RELMQ_MYSQL_ADMIN_USER"],
            password=ENV["RELMQ_MYSQL_ADMIN_PASSWORD"], database=database or self.name, autocommit=True,
            use_unicode=False, conv=pymysql.converters.encoders, read_timeout=SOON_S,
            client_flag=pymysql.constants.CLIENT.MULTI_STATEMENTS)

    def sql(self, script: str, database: str = "") -> str:
        """The rows of all statements, one a line."""
        with self.session(database) as session, session.cursor() as cursor:
            cursor.execute(script)
            rows = list(cursor)
            while cursor.nextset():
                rows += cursor
        return b"\n".join(b" ".join(b"NULL" if cell is None else cell for cell in row) for row in rows).decode().strip()

    def send(self, queue: str, msg_id: str, payload: str = "{}", key: str = "") -> None:
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, payload)"
                 f" VALUES ('{queue}', '{msg_id}', '{key or msg_id}', 'placed', '{payload}')")

    def attempt(self, *command: str | Path) -> subprocess.CompletedProcess:
        return subprocess.run(command, cwd=self.folder, env=self.env, stdin=subprocess.DEVNULL, capture_output=True,
                              encoding="utf-8", timeout=3 * SOON_S)

    def call(self, *command: str | Path, status: int = 0) -> str:
        run = self.attempt(*command)
        self.assertEqual(run.returncode, status, f"{command}\n{run.stdout}{run.stderr}")
        return run.stdout

    def start(self, *command: str | Path, **options: Any) -> subprocess.Popen:
        process = self.enterContext(subprocess.Popen(command, cwd=self.folder, env=self.env, **options))
        self.addCleanup(process.kill)
        return process

    def start_until(self, line: str, *command: str | Path) -> subprocess.Popen:
        """Returns when the log has that text. The process's `log` is what it has written by then."""
        log = self.enterContext(tempfile.NamedTemporaryFile(dir=self.folder))
        process = self.start(*command, stderr=log)
        self.until(lambda: line in (text := Path(log.name).read_text()) or text, True)
        process.log = Path(log.name).read_text()
        return process

    def compile(self, include: str | Path, *words: str | Path) -> None:
        mysql = self.call("pkg-config", "--cflags", ENV["MYSQL_PACKAGE"]).split()
        self.call("cc", "-Wall", "-Werror", f"-I{include}", *mysql, *words)

    def link(self, name: str) -> None:
        """Builds a program of this folder for the release."""
        source = Path(__file__).resolve().with_name(f"{name}.c")
        self.compile(SOURCE / "include", source, f"-L{OLD}", "-lrelmq", "-pthread", "-o", name)

    def daemons(self, programs: Path) -> list[subprocess.Popen]:
        return [self.start(programs / name) for name in ("relmq-publisher", "relmq-consumer")]

    def stop(self, *processes: subprocess.Popen) -> None:
        for process in processes:
            self.assertIsNone(process.poll(), f"{process.args} ended by itself")
            process.terminate()
            self.assertEqual(process.wait(SOON_S), 0, process.args)

    def kill(self, process: subprocess.Popen) -> None:
        self.assertIsNone(process.poll(), f"{process.args} ended by itself")
        process.kill()
        process.wait()

    def until(self, read: Callable[[], Any], expected: Any) -> None:
        deadline = time.monotonic() + SOON_S
        while (seen := read()) != expected and time.monotonic() < deadline:
            time.sleep(0.1)
        self.assertEqual(seen, expected)

    def until_sql(self, query: str, expected: object) -> None:
        self.until(lambda: self.sql(query), str(expected))

    def parked(self) -> int:
        return len(self.call(OLD / "relmq-dlx", "export").splitlines())

    def problems(self, programs: Path, *words: str) -> set[str]:
        status = json.loads(self.call(programs / "relmq", "status", "--json", *words))
        return {problem["name"] for problem in status["problems"]}

    def expect_superset(self, old: Any, new: Any, varying: str = "$^") -> None:
        """Each member of `old` is in `new`, with the same value unless its path matches `varying`."""
        have = leaves(new)
        for path, value in leaves(old).items():
            self.assertTrue(path in have, f"{path}, which was {value!r}, is gone")
            if not re.search(varying, ".".join(map(str, path))):
                today, then = ageless(have[path]), ageless(value)
                self.assertEqual(today[:len(then)] if re.search(CORRECTED, str(then)) else today, then, path)
            elif value is not None and have[path] is not None:
                self.assertEqual(isinstance(have[path], str), isinstance(value, str), path)

    def expect_alike(self, read: Callable[[Any], list], varying: str = "$^", versions: tuple = (OLD, NEW)) -> list:
        """Today's answer has all of the release's. Only answers about one state are compared: the release is asked
        before and after today's version, until it says the same twice. Returns today's answer."""
        deadline = time.monotonic() + SOON_S
        after = read(versions[0])
        while True:
            old, new, after = after, read(versions[1]), read(versions[0])
            if state(old, varying) == state(after, varying) and SLOW_LEADER not in f"{old}{new}":
                self.assertTrue(old[0])
                self.expect_superset(old, new, varying)
                return new
            self.assertLess(time.monotonic(), deadline, f"the state does not stand still:\n{old}\n{new}\n{after}")

    def compare(self, program: str, *words: str, status: int = 0, varying: str = TIMES) -> list:
        """A command that changes nothing ends alike in both versions, and today's JSON has all of the release's."""
        def output(programs: Path) -> str:
            return self.call(programs / program, *words, status=status)

        if {"--json", "export"} & set(words):
            return self.expect_alike(lambda programs: documents(output(programs)), varying)
        old, new = output(OLD), output(NEW)
        if {"raw", "--payload"} & set(words):
            self.assertEqual(new, old)
        return []

    def gated(self, queue: str, **keys: Any) -> dict:
        command = ["/usr/bin/python3", str(Path(__file__).resolve().with_name("gate.py")), "gate.log"]
        (self.folder / "gate.log").touch()
        return {"queue": queue, "max_attempts": 1000, "handler": {"kind": "exec", "command": command}} | keys

    def handled(self, verdict: str) -> list[dict]:
        """The messages to which gate.py gave this verdict, in their order."""
        lines = (self.folder / "gate.log").read_text().split("\n")[:-1]
        return [message for message in map(json.loads, lines) if message["verdict"] == verdict]
