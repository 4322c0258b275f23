"""What differs between the systems: the tables, the command, and the row that holds a message.

Each gets an empty database. A message has 512 bytes, and its effect is one INSERT into `effects`."""

import json
import os
import shutil
import socket
import subprocess
import sys
import time
from contextlib import ExitStack
from pathlib import Path

import relays
from messages import Failure
from servers import BUILD, PATIENCE_S, PROGRAMS, STACK, STACK_SCRIPT, WORK, Process, connect, server_pid, sql

NUMBERS = 100_000  # rows of the table `numbers`
INSERT = "INSERT INTO effects (n, business_key) VALUES (:payload.number, :business_key)"
# A row's values are expressions of the message's number `n` and its key `k`.
ID = "CONCAT('00000000-0000-7000-8000-', LPAD(HEX(n), 12, '0'))"
PAYLOAD = """CONCAT(RPAD(CONCAT('{"number":', n, ',"key":"', k, '","text":"'), 510, 'x'), '"}')"""


def queue(*statements, name="fast"):
    return {"queue": name, "handler": {"kind": "sql", "statements": [*statements, INSERT]}}


class System(ExitStack):
    """Closing it kills the processes."""

    share = 1  # of --messages
    warm_ups = 1  # backlogs
    keeps_order = True
    tables = ()  # in which messages wait

    def __enter__(self):
        self.processes, self.taken, self.servers = [], 0, {"database": server_pid("mysqld")}
        shutil.rmtree(WORK, ignore_errors=True)
        WORK.mkdir()
        digits = " UNION ALL ".join(f"SELECT {digit} AS d" for digit in range(10))
        sql("DROP DATABASE relmq", "CREATE DATABASE relmq CHARACTER SET utf8mb4", "USE relmq",
            "CREATE TABLE effects (id BIGINT AUTO_INCREMENT PRIMARY KEY, n BIGINT NOT NULL, business_key VARCHAR(40),"
            " at TIMESTAMP(6) NOT NULL DEFAULT CURRENT_TIMESTAMP(6))",
            "CREATE TABLE numbers (i INT PRIMARY KEY)",
            f"INSERT INTO numbers WITH t AS ({digits}) SELECT a.d + 10 * b.d + 100 * c.d + 1000 * e.d + 10000 * f.d"
            " FROM t a, t b, t c, t e, t f ORDER BY 1", "COMMIT")
        self.prepare()
        os.sync()  # what a build or the turn before has written would slow the commits
        return self

    def start(self):
        self.processes.append(self.enter_context(Process(*self.command)))

    def suit(self, part):
        """A system may have other settings for this part."""

    def take(self, count):
        self.taken += count
        return range(self.taken - count, self.taken)

    def statement(self, numbers, keys, **more):
        """The keys follow each other without a pattern."""
        return (f"INSERT INTO {self.into} SELECT {self.row(**more)} FROM (SELECT i + {numbers[0]} AS n,"
                f" CONCAT('key-', CRC32(i + {numbers[0]}) % {keys}) AS k FROM numbers WHERE i < {len(numbers)}) m"
                " ORDER BY n")

    def write(self, count, keys, **more):
        """One commit shows all messages. Returns their numbers, and when the commit ended."""
        numbers = self.take(count)
        with connect() as db, db.cursor() as cursor:
            for first in range(0, count, NUMBERS):
                cursor.execute(self.statement(numbers[first:first + NUMBERS], keys, **more))
            db.commit()
        return numbers, time.time()

    def rows_wait(self):
        return any(sql(f"SELECT 1 FROM {table} LIMIT 1") for table in self.tables)

    def peak_mib(self):
        return sum(process.peak_mib() for process in self.processes)


class Relmq(System):
    """`relmq run` has the relay, the consumer and the monitoring in one process."""

    command = [BUILD / "relmq", "run"]
    tables = ("message_outbox", "message_deferred")
    into = "message_outbox (msg_id, business_key, routing_key, payload)"

    def __init__(self, *queues, **consumer):
        super().__init__()
        self.consumer = {"queues": queues or [queue()], **consumer}

    def row(self, to="fast", payload=PAYLOAD, more=""):
        return f"{ID}, k, '{to}', {payload}{more}"

    def consume_only(self, name: str) -> None:
        """The other queues stay as `relmq setup` has made them."""
        file = WORK / "relmq.json"
        config = json.loads(file.read_text())
        config["consumer"]["queues"] = [each for each in config["consumer"]["queues"] if each["queue"] == name]
        file.write_text(json.dumps(config))

    def closed_port(self):
        """Refuses every connection, and stays ours."""
        held = self.enter_context(socket.socket())
        held.bind(("127.0.0.1", 0))
        return held.getsockname()[1]

    def broker(self):
        port = self.closed_port()
        return {"broker": "none", "rabbitmq": {"port": port, "management_url": f"http://127.0.0.1:{port}"}}

    def prepare(self):
        (WORK / "relmq.json").write_text(json.dumps({"consumer": self.consumer, "serve": {"port": 0}, **self.broker()}))
        with Process(BUILD / "relmq", "setup") as setup:
            setup.wait(PATIENCE_S + len(self.consumer["queues"]))
            setup.fail_if_ended(0)


class ThroughRabbitMQ(Relmq):
    def broker(self):
        """The broker starts when it is first needed."""
        subprocess.run([STACK_SCRIPT, "up", STACK], stdout=sys.stderr, check=True)
        env = dict(line.split("=", 1) for line in (STACK / "env").read_text().splitlines())
        self.servers["broker"] = server_pid("broker")
        return {"rabbitmq": {"host": "127.0.0.1", "port": int(env["RELMQ_AMQP_PORT"]), "user": env["RELMQ_AMQP_USER"],
                             "management_url": f"http://127.0.0.1:{env['RELMQ_MGMT_PORT']}"}}


class Library(System):
    """A JVM gets more backlogs first, so that it has compiled its code."""

    share, warm_ups = 0.2, 2

    def install(self):
        script = Path(relays.__file__).with_name("install.sh")
        if not (PROGRAMS / self.folder).exists() and subprocess.call([script, self.folder, PROGRAMS / self.folder],
                                                                     stdout=sys.stderr):
            raise Failure(f"installing {self.folder} failed: see above")
        self.command = relays.java(self.folder, "Handler")


class DbScheduler(Library):
    folder, tables, keeps_order = "db-scheduler", ("scheduled_tasks",), False
    into = "scheduled_tasks (task_name, task_instance, task_data, execution_time, picked, version)"

    def row(self):
        return f"'effect', {ID}, {PAYLOAD}, UTC_TIMESTAMP(6), FALSE, 1"

    def prepare(self):
        """The table has the columns that the library asks for, without the index for priorities, which are off."""
        self.install()
        sql("CREATE TABLE scheduled_tasks (task_name VARCHAR(100), task_instance VARCHAR(100), task_data BLOB,"
            " execution_time DATETIME(6) NOT NULL, picked BOOLEAN NOT NULL, picked_by VARCHAR(50),"
            " last_success DATETIME(6), last_failure DATETIME(6), consecutive_failures INT, last_heartbeat DATETIME(6),"
            " version BIGINT NOT NULL, priority SMALLINT, PRIMARY KEY (task_name, task_instance),"
            " KEY (execution_time), KEY (last_heartbeat))")

    def suit(self, part):
        """Each poll throws away what the poll before has fetched, so a backlog goes faster with few polls."""
        (WORK / "often").touch() if part == "latency" else (WORK / "often").unlink(missing_ok=True)


class Namastack(Library):
    folder, tables, into = "namastack-direct", ("outbox_record",), relays.Namastack.into

    def row(self):
        return (f"{ID}, k, CRC32(k) % 256, {PAYLOAD}, FROM_UNIXTIME({self.began}) + INTERVAL n MICROSECOND,"
                " NOW(), 'NEW', 0, 'Handler$Order', 'Handler#handle(Handler$Order)'")

    def prepare(self):
        self.install()
        self.began = int(time.time()) - 60
        relays.create_namastack_tables(self.folder)


SYSTEMS = {"none": Relmq, "rabbitmq": ThroughRabbitMQ, "db-scheduler": DbScheduler, "namastack": Namastack}
