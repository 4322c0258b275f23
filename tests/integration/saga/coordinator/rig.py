"""A database, a virtual host and a relay for each class of tests. The relay keeps its rows, so that a test can read
every message. Each test has a saga id of its own."""

import base64
import contextlib
import http.client
import json
import os
import secrets
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

ENV = os.environ
SOURCE = Path(__file__).resolve().parents[4]
PROGRAMS = Path(ENV["RELMQ_BINARY_DIR"])
SOON_S = 40 * int(ENV["RELMQ_TEST_SLOWER"])
STATE = "ELT(state, 'RUNNING', 'UNDOING', 'STUCK', 'DONE', 'UNDONE')"


def manage(method, path, body=None):
    login = base64.b64encode(f"{ENV['RELMQ_AMQP_USER']}:{ENV['RELMQ_AMQP_PASSWORD']}".encode()).decode()
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", int(ENV["RELMQ_MGMT_PORT"]), SOON_S)) as broker:
        broker.request(method, f"/api/{path}", None if body is None else json.dumps(body),
                       {"Authorization": f"Basic {login}", "Content-Type": "application/json"})
        answer = broker.getresponse()
        assert answer.status < 300, (path, answer.read())
        return answer.read()


def literal(text):
    return f"_utf8mb4 X'{text.encode().hex()}'"


def step(name, **keys):
    return {"name": name, "command": name, "undo": f"{name}.undo"} | keys


class Case(unittest.TestCase):
    maxDiff = None

    @classmethod
    def open_servers(cls):
        cls.name = "relmq_saga_" + secrets.token_hex(4)
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="relmq-saga-")))
        cls.sql(f"CREATE DATABASE {cls.name}", "mysql")
        cls.addClassCleanup(cls.sql, f"DROP DATABASE {cls.name}")
        manage("PUT", f"vhosts/{cls.name}", {})
        cls.addClassCleanup(manage, "DELETE", f"vhosts/{cls.name}")
        rights = dict.fromkeys(["configure", "write", "read"], ".*")
        manage("PUT", f"permissions/{cls.name}/{ENV['RELMQ_AMQP_USER']}", rights)

    @classmethod
    def setUpClass(cls):
        cls.open_servers()
        cls.call({}, "relmq", "migrate")
        cls.addClassCleanup(cls.stop, cls.spawn({"publisher": {"keep_sent": True}}, "relmq-publisher"))

    def setUp(self):
        self.saga = secrets.token_hex(4)

    @classmethod
    def sql(cls, script, database="", options=()):
        return subprocess.run(
            [SOURCE / "tests/support/stack.sh", "sql", ENV["RELMQ_STACK_DIR"], "-BNr",
             "--default-character-set=utf8mb4", *options, database or cls.name],
            input=script, stdout=subprocess.PIPE, encoding="utf-8", check=True, timeout=SOON_S
        ).stdout.strip().replace("\t", " ")

    @classmethod
    def spawn(cls, config, program, *arguments, fail=""):
        file = cls.folder / secrets.token_hex(4)
        mysql = {"port": int(ENV["RELMQ_MYSQL_PORT"]), "user": ENV["RELMQ_MYSQL_USER"], "database": cls.name}
        rabbitmq = {"port": int(ENV["RELMQ_AMQP_PORT"]), "user": ENV["RELMQ_AMQP_USER"], "vhost": cls.name}
        servers = {"mysql": mysql | config.get("mysql", {}), "rabbitmq": rabbitmq}
        file.write_text(json.dumps(config | servers))
        env = {"RELMQ_CONFIG": str(file), "RELMQ_RABBITMQ_PASSWORD": ENV["RELMQ_AMQP_PASSWORD"], "RELMQ_FAIL": fail}
        with file.with_suffix(".log").open("w") as log:
            process = subprocess.Popen([PROGRAMS / program, *arguments], env=ENV | env, stdout=log, stderr=log)
        cls.addClassCleanup(cls.enterClassContext(process).kill)
        process.log = lambda: file.with_suffix(".log").read_text(encoding="utf-8")
        return process

    @classmethod
    def call(cls, config, *command, status=0, fail=""):
        process = cls.spawn(config, *command, fail=fail)
        assert process.wait(SOON_S) == status, (process.returncode, process.log())
        return process.log()

    @staticmethod
    def stop(process):
        """A sanitizer's report changes the exit status."""
        process.terminate()
        assert process.wait(SOON_S) == 0, process.log()

    def consumer(self, config, fail=""):
        process = self.spawn(config, "relmq-consumer", fail=fail)
        self.addCleanup(self.stop, process)
        self.until(lambda: "consuming" in process.log())
        return process

    def until(self, read, expected=True):
        began = time.monotonic()
        while (seen := read()) != expected and (waited := time.monotonic() - began) < SOON_S:
            time.sleep(min(0.03 + waited / 10, 0.25))  # a look may start a process
        self.assertEqual(seen, expected)

    def until_sql(self, query, expected):
        self.until(lambda: self.sql(query), str(expected))

    def send(self, msg_id, headers=None, queue="order.saga", payload="'{}'"):
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, content_type, headers, payload)"
                 f" VALUES ('{queue}', {literal(msg_id)}, 'k-{self.saga}', 'placed', 'text/plain',"
                 f" {literal(json.dumps(headers or {}))}, {payload})")
        return msg_id

    def answer(self, about, word, **more):
        headers = {"id": self.saga, "name": "order", "step": about, "answer": word} | more
        return self.send(secrets.token_hex(8), {f"saga-{name}": value for name, value in headers.items()})

    def until_handled(self, msg_id):
        self.until_sql(f"SELECT state FROM message_inbox WHERE consumer = 'order.saga' AND msg_id = '{msg_id}'", 1)

    def row(self, columns, name="order"):
        return self.sql(f"SELECT {columns} FROM message_saga WHERE id = '{self.saga}' AND name = '{name}'")

    def until_state(self, expected, name="order"):
        self.until(lambda: self.row(f"{STATE}, step", name), expected)

    def history(self):
        return json.loads(self.row("history"))

    def expire(self, late_s=0):
        """Lets the current time-out come now, this long after it was due."""
        timeout = self.row("timeout_id")
        if late_s:
            self.sql(f"UPDATE message_saga SET due_at = NOW() - INTERVAL {late_s} SECOND WHERE id = '{self.saga}'")
        self.sql(f"UPDATE message_outbox SET next_retry_at = NOW(6) WHERE msg_id = '{timeout}'")
        self.until_handled(timeout)

    def written(self, columns="routing_key"):
        """A line for each message of the coordinator, without time-outs."""
        query = f"SELECT {columns} FROM message_outbox WHERE msg_id LIKE '{self.saga}/order/%' ORDER BY id"
        return self.sql(query).splitlines()

    def timeouts(self):
        return int(self.sql("SELECT COUNT(*) FROM message_outbox WHERE status = 4 AND next_retry_at > NOW(6)"
                            f" AND business_key LIKE '{self.saga}%'"))
