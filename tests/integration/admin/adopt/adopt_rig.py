"""An application's database beside relmq's, and `relmq adopt` between them. The tests of a class share both."""

import contextlib
import json
import os
import secrets
import shlex
import signal
import subprocess

import pymysql
from rig import ENV, PROGRAMS, SOON_S, SOURCE, Case

Q = ("--queue", "q")
READING = ("--by", "reading")
KILLED = -signal.SIGKILL
COLUMNS = ("msg_id", "business_key", "exchange", "routing_key", "type", "content_type", "headers", "payload", "status",
           "last_error")


def connect(database=None, **options):
    return pymysql.connect(**{"unix_socket": ENV["RELMQ_MYSQL_SOCKET"], "user": ENV["RELMQ_MYSQL_ADMIN_USER"],
                              "password": ENV["RELMQ_MYSQL_ADMIN_PASSWORD"], "database": database,
                              "charset": "utf8mb4", "autocommit": True} | options)


def ask(session, statement, *values):
    with session.cursor() as cursor:
        cursor.execute(statement, values or None)
        return list(cursor.fetchall())


class Adopting(Case):
    @classmethod
    def setUpClass(cls):
        cls.name = "relmq_adopt_" + secrets.token_hex(4)
        cls.app = cls.name + "_app"
        cls.db = cls.enterClassContext(connect())
        cls.is_mariadb = "MariaDB" in cls.db.get_server_info()
        cls.logs, trusted = ask(cls.db, "SELECT @@log_bin, @@log_bin_trust_function_creators")[0]
        ask(cls.db, "SET GLOBAL log_bin_trust_function_creators = 1")
        cls.addClassCleanup(ask, cls.db, f"SET GLOBAL log_bin_trust_function_creators = {trusted}")
        ask(cls.db, f"CREATE DATABASE {cls.name}")
        cls.addClassCleanup(ask, cls.db, f"DROP DATABASE {cls.name}")
        cls.migrated = False

    def setUp(self):
        super().setUp()
        self.env["RELMQ_RABBITMQ_PASSWORD"] = ENV["RELMQ_AMQP_PASSWORD"]
        self.configure(dlx={"queues": []},
                       mysql={"port": int(ENV["RELMQ_MYSQL_PORT"]), "user": ENV["RELMQ_MYSQL_USER"],
                              "database": self.name})
        if not self.migrated:
            self.call("relmq", "migrate")
            type(self).migrated = True
        self.sql(f"CREATE DATABASE {self.app} CHARACTER SET utf8mb4")
        self.addCleanup(self.sql, f"DROP DATABASE {self.app}")
        self.db.select_db(self.app)
        for table in ("relmq_adoption", "message_outbox", "message_check", "outbox_relay"):
            self.sql(f"DELETE FROM {self.name}.{table}")

    def sql(self, statement, *values):
        return ask(self.db, statement, *values)

    def one(self, statement):
        return self.sql(statement)[0][0]

    def session(self, **options):
        return self.enterContext(connect(self.app, **options))

    def begin(self, table, *options, fail=""):
        process = subprocess.Popen([PROGRAMS / "relmq", "adopt", f"{self.app}.{table}", "--wait", "0s", *options],
                                   env=self.env | ({"RELMQ_FAIL": fail} if fail else {}), stdout=subprocess.PIPE,
                                   stderr=subprocess.PIPE, encoding="utf-8")
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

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
        self.env["RELMQ_FAIL"] = fail
        process = self.start("relmq-publisher")
        del self.env["RELMQ_FAIL"]
        return process

    def stack(self, command, *words, script=""):
        return subprocess.run([SOURCE / "tests/support/stack.sh", command, ENV["RELMQ_STACK_DIR"], *words], check=True,
                              input=script, stdout=subprocess.PIPE, encoding="utf-8", timeout=SOON_S).stdout

    def as_dba(self, script):
        self.stack("sql", script=script)

    def triggers(self):
        names = self.sql("SELECT TRIGGER_NAME FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = %s", self.app)
        return sorted(name.rsplit("_", 1)[-1] for name, in names)

    def outbox(self, *columns):
        rows = self.sql(f"SELECT {', '.join(columns)} FROM {self.name}.message_outbox ORDER BY id")
        return rows if len(columns) > 1 else [row[0] for row in rows]

    def messages(self):
        return [dict(zip(COLUMNS, row)) for row in self.outbox(*COLUMNS)]

    def problems(self):
        """The command of each problem of the database, by name and subject."""
        run = subprocess.run([PROGRAMS / "relmq", "status", "--problems", "--json"], env=self.env,
                             stdout=subprocess.PIPE, timeout=SOON_S)
        self.said = str(json.loads(run.stdout)["problems"])
        self.doubts = [doubt["name"] for doubt in json.loads(run.stdout)["not_known"]]
        return {(found["name"], found["subject"]): found["command"] for found in json.loads(run.stdout)["problems"]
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
