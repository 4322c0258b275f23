"""Starts `relmq serve` on a free loopback port, and asks it. Database and broker are down until a test names them."""

import contextlib
import http.client
import json
import os
import re
import secrets
import socket
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

ENV = os.environ
SOURCE = Path(__file__).resolve().parents[4]
PROGRAMS = Path(ENV["RELMQ_BINARY_DIR"])
SOON_S = 30 * int(ENV["RELMQ_TEST_SLOWER"])


class Case(unittest.TestCase):
    maxDiff = None

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="relmq-serve-")))
        self.file = self.folder / "relmq.json"
        self.env = ENV | {"RELMQ_CONFIG": str(self.file), "STATE_DIRECTORY": str(self.folder)}
        self.dead = self.enterContext(socket.socket())  # refuses connections; silent after listen()
        self.dead.bind(("127.0.0.1", 0))
        down = {"host": "127.0.0.1", "port": self.dead.getsockname()[1]}
        self.config = {}
        self.configure(mysql=down, rabbitmq=down, serve={"port": 0}, dlx={"queues": [{"queue": "orders"}]})

    def configure(self, **sections):
        for name, keys in sections.items():
            self.config[name] = self.config.get(name, {}) | keys if isinstance(keys, dict) else keys
        self.file.write_text(json.dumps(self.config))

    def until(self, read):
        began = time.monotonic()
        while not (seen := read()):
            self.assertLess(waited := time.monotonic() - began, SOON_S, "the condition did not come true")
            time.sleep(min(0.05 + waited / 10, 0.25))  # a look may start a process
        return seen

    def call(self, program, *arguments, status=0):
        run = subprocess.run([PROGRAMS / program, *arguments], env=self.env, capture_output=True, timeout=SOON_S)
        self.assertEqual(run.returncode, status, run.stderr)
        return run.stderr.decode()

    def start(self, program, *arguments):
        with tempfile.NamedTemporaryFile(dir=self.folder, delete=False) as log:
            process = self.enterContext(subprocess.Popen([PROGRAMS / program, *arguments], env=self.env, stderr=log))
        process.log = lambda: Path(log.name).read_text(encoding="utf-8")
        self.addCleanup(process.kill)
        return process

    def stop(self, process):
        process.terminate()
        self.ends(process)

    def ends(self, process):
        """A sanitizer's report changes the exit status."""
        self.assertEqual(process.wait(SOON_S), 0, process.log())

    def serve(self, **keys):
        self.configure(serve=keys)
        process = self.start("relmq", "serve")
        self.addCleanup(self.stop, process)
        self.port = int(self.until(lambda: re.search(r"listening on http://127.0.0.1:(\d+)/", process.log()))[1])
        return process

    def get(self, path, method="GET", body=None, source="127.0.0.1", **headers):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, SOON_S, (source, 0))) as server:
            server.request(method, path, body, headers)
            answer = server.getresponse()
            answer.text = answer.read().decode()
        return answer

    def metrics(self):
        """The value of each series, by its name without "relmq_"."""
        answer = self.get("/metrics")
        self.assertEqual(answer.status, 200, answer.text)
        samples = re.findall(r"(?m)^relmq_(.*) (\S+)$", answer.text)
        self.assertEqual(len(samples), len(dict(samples)), f"a series has two samples:\n{answer.text}")
        return {series: float(value) for series, value in samples}

    def promtool(self, *arguments, text=""):
        run = subprocess.run(["promtool", *arguments], input=text.encode(), capture_output=True, timeout=SOON_S)
        self.assertEqual(run.returncode, 0, run.stdout + run.stderr)


def manage(method, path):
    """The account that creates a virtual host gets all rights to it."""
    subprocess.run(["curl", "-fsS", "--noproxy", "*", "-K-", "-X", method,
                    f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}/api/{path}"], check=True, text=True, timeout=SOON_S,
                   input=f"user = \"{ENV['RELMQ_AMQP_USER']}:{ENV['RELMQ_AMQP_PASSWORD']}\"")


class OnServers(Case):
    """Each test has a database and a virtual host of its own."""

    def setUp(self):
        super().setUp()
        self.name = "relmq_serve_" + secrets.token_hex(4)
        self.sql(f"CREATE DATABASE {self.name}", "mysql")
        self.addCleanup(self.sql, f"DROP DATABASE {self.name}")
        manage("PUT", f"vhosts/{self.name}")
        self.addCleanup(manage, "DELETE", f"vhosts/{self.name}")
        self.env["RELMQ_RABBITMQ_PASSWORD"] = ENV["RELMQ_AMQP_PASSWORD"]
        self.configure(
            mysql={"port": int(ENV["RELMQ_MYSQL_PORT"]), "user": ENV["RELMQ_MYSQL_USER"], "database": self.name},
            rabbitmq={"port": int(ENV["RELMQ_AMQP_PORT"]), "user": ENV["RELMQ_AMQP_USER"], "vhost": self.name})

    def sql(self, script, database=""):
        return subprocess.check_output(
            [SOURCE / "tests/support/stack.sh", "sql", ENV["RELMQ_STACK_DIR"], "-BNr",
             "--default-character-set=utf8mb4", database or self.name],
            input=script, encoding="utf-8", timeout=SOON_S).split()
