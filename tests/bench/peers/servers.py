"""The servers that run.sh has started, and the processes beside them."""

import json
import os
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path

import pika
import pymysql

STACK = Path(os.environ["RELMQ_STACK_DIR"]).resolve()
BUILD = Path(os.environ["RELMQ_BUILD_DIR"])
STACK_SCRIPT = Path(__file__).resolve().parents[2] / "support/stack.sh"
PROGRAMS = STACK / "programs"
WORK = STACK / "work"  # emptied before each turn
EXCHANGE = "peers"
AMQP_URL = os.path.expandvars("amqp://$RELMQ_AMQP_USER:$RELMQ_AMQP_PASSWORD@127.0.0.1:$RELMQ_AMQP_PORT/%2F")
ENVIRONMENT = dict(os.environ, AMQP_URL=AMQP_URL, RELMQ_CONFIG=str(WORK / "relmq.json"), TZ="UTC",
                   RELMQ_RABBITMQ_PASSWORD=os.environ["RELMQ_AMQP_PASSWORD"])
PATIENCE_S = 180


def connect():
    return pymysql.connect(unix_socket=os.environ["RELMQ_MYSQL_SOCKET"], user=os.environ["RELMQ_MYSQL_ADMIN_USER"],
                           password=os.environ["RELMQ_MYSQL_ADMIN_PASSWORD"], database="relmq", read_timeout=PATIENCE_S)


def sql(*statements):
    """Returns the first row of the last statement."""
    with connect() as db, db.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return cursor.fetchone()


def cpu_seconds(pid):
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def server_pid(name):
    return int((STACK / "run" / f"{name}.pid").read_text())


def await_purge():
    """Gives InnoDB up to 5 s to remove deleted rows, so that the relay that deleted them pays for it."""
    deadline = time.monotonic() + 5
    while int(sql("SHOW STATUS LIKE 'Innodb_history_list_length'")[1]) > 2 and time.monotonic() < deadline:
        time.sleep(0.05)


class Broker:
    def __init__(self):
        self.channel = pika.BlockingConnection(pika.URLParameters(AMQP_URL + "?heartbeat=0")).channel()
        self.channel.exchange_declare(EXCHANGE, "fanout", durable=True)

    @contextmanager
    def queue(self, name):
        self.channel.queue_declare(name, durable=True, arguments={"x-queue-type": "quorum"})
        self.channel.queue_bind(name, EXCHANGE)
        yield
        self.channel.queue_delete(name)

    def depth(self, name):
        return self.channel.queue_declare(name, passive=True).method.message_count

    def channels(self):
        """The unconfirmed and unacknowledged messages of each channel. The call takes a second."""
        listing = subprocess.check_output([STACK_SCRIPT, "ctl", STACK, "list_channels", "--formatter", "json",
                                           "messages_unconfirmed", "messages_unacknowledged"], timeout=PATIENCE_S)
        return [sum(channel.values()) for channel in json.loads(listing)]

    def owes_nothing(self):
        return not any(self.channels())

    def await_alone(self):
        """Waits until the broker has closed every channel but this one."""
        deadline = time.monotonic() + PATIENCE_S
        while len(self.channels()) > 1:
            if time.monotonic() > deadline:
                raise SystemExit(f"bench: the broker has kept a killed relay's channel for {PATIENCE_S} s")


class Process(subprocess.Popen):
    """A program that is killed at the end of its `with` block."""

    def __init__(self, *command, stdout=None):
        self.log = WORK / f"{Path(command[0]).name}.log"
        with self.log.open("a") as log:
            super().__init__(command, cwd=WORK, env=ENVIRONMENT, text=True, stdout=stdout or log, stderr=log)

    def __exit__(self, *error):
        self.kill()
        super().__exit__(*error)

    def fail(self, what):
        raise SystemExit(f"{self.log.read_text()[-8000:]}bench: {self.log.stem} {what}; its log ends as above")

    def finish(self):
        output = self.communicate(timeout=PATIENCE_S)[0]
        if self.returncode:
            self.fail(f"ended with status {self.returncode}")
        return output

    def run_until(self, condition):
        deadline = time.monotonic() + PATIENCE_S
        while not condition():
            if self.poll() is not None:
                self.fail(f"ended with status {self.returncode}")
            if time.monotonic() > deadline:
                self.fail(f"has not done its work in {PATIENCE_S} s")
            time.sleep(0.02)

    def peak_mib(self):
        return int(Path(f"/proc/{self.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


def run(*command):
    with Process(*command) as process:
        process.finish()
