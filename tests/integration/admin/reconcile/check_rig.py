"""Runs `relmq reconcile` on a database of its own, with one check named "points"."""

import json
import os
import secrets
import subprocess
import tempfile
import time
import unittest
from pathlib import Path

import pymysql

ENV = os.environ
SOURCE = Path(__file__).resolve().parents[4]
RELMQ = Path(ENV["RELMQ_BINARY_DIR"]) / "relmq"
SOON_S = 30 * int(ENV["RELMQ_TEST_SLOWER"])
KINDS = "missing", "different", "extra", "twice", "moving"


def shell(script):
    return {"command": ["sh", "-c", script]}


def counts(result):
    return {kind: result[kind] for kind in KINDS if result[kind]}


class Case(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.name = "relmq_check_" + secrets.token_hex(4)
        cls.server = {"host": "127.0.0.1", "port": int(ENV["RELMQ_MYSQL_PORT"]), "user": ENV["RELMQ_MYSQL_USER"],
                      "database": cls.name}
        cls.as_root(f"CREATE DATABASE {cls.name} CHARACTER SET utf8mb4")
        cls.addClassCleanup(cls.as_root, f"DROP DATABASE {cls.name}")
        cls.db = cls.enterClassContext(pymysql.connect(**cls.server, password=ENV["RELMQ_MYSQL_PASSWORD"],
                                                       autocommit=True, init_command="SET time_zone = '+00:00'"))
        with tempfile.NamedTemporaryFile("w", buffering=1) as file:
            print(json.dumps({"mysql": cls.server}), file=file)
            subprocess.run([RELMQ, "--config", file.name, "migrate"], check=True, capture_output=True, timeout=SOON_S)

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(prefix="relmq-check-")))
        self.spill = self.folder / "spill"
        self.spill.mkdir()
        self.config = {"mysql": dict(self.server), "reconcile": {"spill_directory": "spill"}}
        self.sql("DELETE FROM message_check", "DROP TABLE IF EXISTS a, b")

    @staticmethod
    def as_root(script):
        subprocess.run([SOURCE / "tests/support/stack.sh", "sql", ENV["RELMQ_STACK_DIR"]], input=script, text=True,
                       check=True, timeout=SOON_S)

    def sql(self, *statements):
        with self.db.cursor() as cursor:
            for statement in statements:
                cursor.execute(statement)
            return list(cursor.fetchall())

    def account(self, rights):
        """The section mysql for a new account, whose password is "Tr0ub4dor"."""
        user = "check_" + secrets.token_hex(4)
        self.as_root(f"CREATE USER {user}@'127.0.0.1' IDENTIFIED BY 'Tr0ub4dor';"
                     f" GRANT {rights} ON {self.name}.* TO {user}@'127.0.0.1'")
        self.addCleanup(self.as_root, f"DROP USER {user}@'127.0.0.1'")
        (self.folder / "password").write_text("Tr0ub4dor\n")
        return self.server | {"user": user, "password_file": "password"}

    def side(self, name, source):
        """A text is a SELECT; rows or bytes are a command's output; a pair has the output of each look."""
        if isinstance(source, (str, dict)):
            return {"sql": source} if isinstance(source, str) else source
        for look, rows in enumerate(source if isinstance(source, tuple) else (source, source), 1):
            output = rows if isinstance(rows, bytes) else "".join(json.dumps(row) + "\n" for row in rows).encode()
            (self.folder / f"{name}{look}").write_bytes(output)
        return shell(f"cat {name}$RELMQ_LOOK")

    def check(self, expected, found, **keys):
        self.config["checks"] = [{"name": "points", "grace": "0s", "expected": self.side("expected", expected),
                                  "found": self.side("found", found)} | keys]

    def start(self, *arguments, **options):
        file = self.folder / f"relmq-{secrets.token_hex(4)}.json"
        file.write_text(json.dumps(self.config))
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "encoding": "utf-8"}
        process = self.enterContext(subprocess.Popen([RELMQ, "--config", file, *arguments], **pipes | options))
        self.addCleanup(process.kill)
        return process

    def finish(self, process, status):
        output, self.stderr = process.communicate(timeout=SOON_S)
        self.assertEqual(process.returncode, status, (output, self.stderr))
        self.assertNotRegex(self.stderr or "", "Sanitizer|runtime error")
        return output

    def reconcile(self, *arguments, status, **options):
        return self.finish(self.start("reconcile", *arguments, **options), status)

    def compare(self, expected, found, wanted, **keys):
        """Asserts the counts that are not zero, and returns the whole result."""
        self.check(expected, found, **keys)
        result = json.loads(self.reconcile("--json", "--limit=all", status=int(bool(set(wanted) - {"moving"}))))
        self.assertIsNone(result["error"])
        self.assertEqual(counts(result), wanted, result["findings"][:10])
        return result

    def fails(self, why, **options):
        """A failed run has a row with its reason, and no findings."""
        result = json.loads(self.reconcile("--json", status=1, **options))
        self.assertEqual(result, {"name": "points", "outcome": "failed", "error": result["error"]})
        self.assertRegex(result["error"], why)
        self.assertRegex(self.stderr, why)
        self.assertEqual(self.runs("outcome, missing, error")[-1], (3, 0, result["error"]))

    def runs(self, columns):
        return self.sql(f"SELECT {columns} FROM message_check ORDER BY id")

    def until(self, read):
        began = time.monotonic()
        while not (seen := read()):
            self.assertLess(waited := time.monotonic() - began, SOON_S, "the condition did not come true")
            time.sleep(min(0.01 + waited / 10, 0.25))  # a look may start a process
        return seen
