"""An application's database beside relmq's, and `relmq adopt` between them. The tests of a class share both."""

import contextlib
import json
import os
import shlex
import subprocess

from tests.rig import KILLED, SOON_S, Case, stack

Q = ("--queue", "q")
READING = ("--by", "reading")
NEW_IDS = ("--map", "msg_id=")  # to be read, a table without message ids needs this or another choice
COLUMNS = ("msg_id", "business_key", "exchange", "routing_key", "type", "content_type", "headers", "payload", "status",
           "last_error")


class Adopting(Case):
    servers = ("mysql",)
    shared = True

    def prepare(self):
        self.app = self.name + "_app"
        self.keep_session()
        self.is_mariadb = "MariaDB" in self.sql("SELECT VERSION()")
        (self.logs, trusted), = self.rows("SELECT @@log_bin, @@log_bin_trust_function_creators")
        self.sql("SET GLOBAL log_bin_trust_function_creators = 1")
        self.addCleanup(self.sql, f"SET GLOBAL log_bin_trust_function_creators = {trusted}")
        self.configure(dlx={"queues": []})
        self.call("relmq", "migrate")

    def setUp(self):
        super().setUp()
        self.sql(f"CREATE DATABASE {self.app} CHARACTER SET utf8mb4")
        self.addCleanup(self.sql, f"DROP DATABASE {self.app}")
        self.db.select_db(self.app)
        for table in ("relmq_adoption", "message_outbox", "message_check", "outbox_relay"):
            self.sql(f"DELETE FROM {self.name}.{table}")

    def one(self, statement):
        return self.rows(statement)[0][0]

    def app_session(self, **options):
        return self.session(database=self.app, **options)

    def begin(self, table, *options, fail=""):
        """By triggers, unless the options say otherwise."""
        if "--by" not in options and "--undo" not in options:
            options = ("--by", "triggers", *options)
        return self.start("relmq", "adopt", f"{self.app}.{table}", "--wait", "0s", *options, fail=fail,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, encoding="utf-8")

    def end(self, process, status=0):
        out, err = process.communicate(timeout=4 * SOON_S)
        self.assertEqual(process.returncode, status, out + err)
        return err if status > 0 else out

    def adopt(self, table, *options, fail="", status=0):
        return self.end(self.begin(table, *options, fail=fail), status)

    def kill_at(self, point, table, *options):
        name, _, hit = point.partition("@")
        self.adopt(table, *options, "--yes", fail=f"adopt.{name}=kill@{hit or 1}", status=KILLED)

    @contextlib.contextmanager
    def held_at(self, point, table, *options, fail=""):
        """The block runs while the command stands at the fail point."""
        gate = self.folder / "gate"
        gate.write_text("")
        process = self.begin(table, *options, "--yes", fail=f"adopt.{point}=hold:{gate}{fail and ','}{fail}")
        self.until(lambda: gate.stat().st_size or process.poll() is not None)
        self.assertIsNone(process.poll())
        yield process
        os.unlink(gate)

    def relay(self, fail=""):
        """Its broker is a port that refuses connections."""
        self.configure(publisher={"lease": "3s"})
        return self.start("relmq-publisher", fail=fail)

    def as_dba(self, script):
        stack("sql", input=script)

    def triggers(self):
        names = self.rows("SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = %s", self.app)
        return sorted(name.rsplit("_", 1)[-1] for name, in names)

    def outbox(self, *columns):
        rows = self.rows(f"SELECT {', '.join(columns)} FROM {self.name}.message_outbox ORDER BY id")
        return rows if len(columns) > 1 else [row[0] for row in rows]

    def messages(self):
        return [dict(zip(COLUMNS, row)) for row in self.outbox(*COLUMNS)]

    def problems(self):
        """The command of each problem of the database, by name and subject."""
        ended = self.capture("relmq", "status", "--problems", "--json", status=(0, 1))
        self.said = str(json.loads(ended.stdout)["problems"])
        self.doubts = [doubt["name"] for doubt in json.loads(ended.stdout)["not_known"]]
        return {(found["name"], found["subject"]): found["command"].removesuffix(f" --config {self.file}")
                for found in json.loads(ended.stdout)["problems"]
                if found["name"] in ("adoption-unfinished", "adoption-broken", "adoption-stalled", "rows-abandoned")}


class Events(Adopting):
    """With a plain table `t`, whose payloads are numbers."""

    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, biz_id VARCHAR(9) DEFAULT 'k', payload TEXT,"
                 " status INT NOT NULL DEFAULT 0)")

    def write(self, *numbers, key="k"):
        self.sql("INSERT INTO t (biz_id, payload) VALUES " + ", ".join(f"('{key}', {n})" for n in numbers))

    def expect(self, *numbers):
        self.until(lambda: self.one(f"SELECT COUNT(*) FROM {self.name}.message_outbox") >= len(numbers))
        self.assertEqual(self.outbox("payload", "status"), [(str(n).encode(), 0) for n in numbers])

    def swap(self):
        self.sql("CREATE TABLE copy LIKE t")
        self.sql("RENAME TABLE t TO away, copy TO t")

    def follow_status(self, problem, *options):
        self.call(*shlex.split(self.problems()[problem, f"{self.app}.t"]), *options, "--yes")
