"""A database of its own for each test, with or without a broker, and a user's commands with their output."""

import secrets
import subprocess
import tempfile
from pathlib import Path

from rig import ENV, PROGRAMS, SOON_S, SOURCE, Case, manage

CLIENT = [SOURCE / "tests/support/stack.sh", "sql", ENV["RELMQ_STACK_DIR"], "-BNrn", "--default-character-set=utf8mb4"]


def sql_queue(queue, *statements, **keys):
    return {"queue": queue, "handler": {"kind": "sql", "statements": list(statements)}} | keys


class Desk(Case):
    broker = "none"

    def setUp(self):
        super().setUp()
        self.name = "relmq_try_" + secrets.token_hex(4)
        self.sql(f"CREATE DATABASE {self.name}", "mysql")
        self.addCleanup(self.sql, f"DROP DATABASE {self.name}")
        self.configure(broker=self.broker, dlx={"queues": []}, mysql={
            "port": int(ENV["RELMQ_MYSQL_PORT"]), "user": ENV["RELMQ_MYSQL_USER"], "database": self.name})
        if self.broker == "rabbitmq":
            manage("PUT", f"vhosts/{self.name}")
            self.addCleanup(manage, "DELETE", f"vhosts/{self.name}")
            self.env["RELMQ_RABBITMQ_PASSWORD"] = ENV["RELMQ_AMQP_PASSWORD"]
            self.configure(rabbitmq={
                "port": int(ENV["RELMQ_AMQP_PORT"]), "user": ENV["RELMQ_AMQP_USER"], "vhost": self.name,
                "management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"})

    def set_up(self, *queues, tiers=("1s",)):
        self.configure(consumer={"queues": list(queues)},
                       dlx={"queues": [{"queue": q["queue"], "tiers": list(tiers)} for q in queues]})
        self.relmq("setup")

    def sql(self, script, database=""):
        """The lines of the output, with a blank between the columns."""
        out = subprocess.check_output([*CLIENT, database or self.name], input=script, encoding="utf-8", timeout=SOON_S)
        return out.replace("\t", " ").splitlines()

    def session(self):
        """A function that runs statements in one session, and returns when they have run."""
        client = self.enterContext(subprocess.Popen([*CLIENT, self.name], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                    encoding="utf-8"))

        def run(script, waits=True):
            print(script + "; SELECT 'ran';", file=client.stdin, flush=True)
            return self.assertEqual(client.stdout.readline(), "ran\n") if waits else client.stdout.readline
        return run

    def relmq(self, *arguments, status=0, stdin=b"", program="relmq"):
        """Returns stdout; stderr is in self.said."""
        run = subprocess.run([PROGRAMS / program, *arguments], env=self.env, capture_output=True, timeout=SOON_S,
                             input=stdin, cwd=self.folder)
        self.said = run.stderr.decode()
        self.assertEqual(run.returncode, status, run.stdout.decode() + self.said)
        return run.stdout.decode()

    def background(self, *arguments, program="relmq"):
        """A process whose log() has stdout and stderr."""
        with tempfile.NamedTemporaryFile(dir=self.folder, delete=False) as log:
            process = self.enterContext(subprocess.Popen([PROGRAMS / program, *arguments], env=self.env, stdout=log,
                                                         stderr=log))
        process.log = lambda: Path(log.name).read_text(encoding="utf-8")
        self.addCleanup(process.kill)
        return process

    def until_said(self, process, text):
        self.until(lambda: text in process.log() or self.assertIsNone(process.poll(), process.log()))
