"""Runs `relmq reconcile` on a database of its own, with one check named "points"."""

import json
import secrets
import subprocess
import tempfile
from pathlib import Path

from tests.rig import SOON_S, Case

KINDS = "missing", "different", "extra", "twice", "moving"


def shell(script):
    return {"command": ["sh", "-c", script]}


def counts(result):
    return {kind: result[kind] for kind in KINDS if result[kind]}


class Checks(Case):
    servers = ("mysql",)
    shared = True

    def prepare(self):
        self.sql(f"ALTER DATABASE {self.name} CHARACTER SET utf8mb4")
        self.server = dict(self.config["mysql"])
        self.keep_session(init_command="SET time_zone = '+00:00'")
        self.call("relmq", "migrate")

    def setUp(self):
        super().setUp()
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory(dir=self.folder)))
        self.spill = self.folder / "spill"
        self.spill.mkdir()
        self.configure(reconcile={"spill_directory": "spill"})
        self.sql("DELETE FROM message_check; DROP TABLE IF EXISTS a, b")

    def account(self, rights):
        """The section mysql for a new account, whose password is "Tr0ub4dor"."""
        user = "check_" + secrets.token_hex(4)
        self.sql(f"CREATE USER {user}@'127.0.0.1' IDENTIFIED BY 'Tr0ub4dor';"
                 f" GRANT {rights} ON {self.name}.* TO {user}@'127.0.0.1'")
        self.addCleanup(self.sql, f"DROP USER {user}@'127.0.0.1'")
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

    def begin(self, *arguments, **options):
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "encoding": "utf-8"}
        return self.start("relmq", *arguments, config={}, **pipes | options)

    def finish(self, process, status):
        output, self.stderr = process.communicate(timeout=SOON_S)
        self.assertEqual(process.returncode, status, (output, self.stderr))
        self.assertNotRegex(self.stderr or "", "Sanitizer|runtime error")
        return output

    def reconcile(self, *arguments, status, **options):
        return self.finish(self.begin("reconcile", *arguments, **options), status)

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
        return self.rows(f"SELECT {columns} FROM message_check ORDER BY id")
