"""The servers that run.sh has started, and the processes beside them."""

import json
import os
import re
import subprocess
import sys
import threading
import time
from contextlib import contextmanager, suppress
from pathlib import Path

import pika
import pymysql
from messages import Failure

STACK = Path(os.environ["RELMQ_STACK_DIR"]).resolve()
BUILD = Path(os.environ["RELMQ_BUILD_DIR"])
STACK_SCRIPT = Path(__file__).resolve().parents[2] / "support/stack.sh"
PROGRAMS = STACK / "peers"
WORK = STACK / "work"  # emptied before each turn
EXCHANGE = "peers"
NEAR = int(os.environ["RELMQ_MYSQL_PORT"]), int(os.environ["RELMQ_AMQP_PORT"])
STILL_S = 20  # a wait ends when nothing has moved for this long,
PATIENCE_S = 90  # or after this long in all; a new process may take all of it for its first message


def environment(ports):
    database, broker = map(str, ports)
    url = os.path.expandvars(f"amqp://$RELMQ_AMQP_USER:$RELMQ_AMQP_PASSWORD@127.0.0.1:{broker}/%2F")
    return dict(os.environ, RELMQ_MYSQL_PORT=database, RELMQ_AMQP_PORT=broker, AMQP_URL=url, TZ="UTC",
                RELMQ_CONFIG=str(WORK / "relmq.json"), RELMQ_RABBITMQ_PASSWORD=os.environ["RELMQ_AMQP_PASSWORD"])


def connect():
    return pymysql.connect(unix_socket=os.environ["RELMQ_MYSQL_SOCKET"], user=os.environ["RELMQ_MYSQL_ADMIN_USER"],
                           password=os.environ["RELMQ_MYSQL_ADMIN_PASSWORD"], database="relmq", read_timeout=PATIENCE_S)


def sql(*statements):
    """Returns the first row of the last statement."""
    with connect() as db, db.cursor() as cursor:
        for statement in statements:
            cursor.execute(statement)
        return cursor.fetchone()


def innodb_count(name: str) -> int:
    return int(sql(f"SELECT count FROM information_schema.innodb_metrics WHERE name = '{name}'")[0])


def is_mariadb() -> bool:
    return "MariaDB" in sql("SELECT VERSION()")[0]


def row_image_right() -> str:
    return "BINLOG ADMIN" if is_mariadb() else "SESSION_VARIABLES_ADMIN"


def cpu_seconds(pid):
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def compiler_seconds(pid):
    """The CPU time of a JVM's compilers, which would rest in a longer run."""
    seconds = 0
    for task in Path(f"/proc/{pid}/task").iterdir():
        with suppress(FileNotFoundError, ProcessLookupError):  # another thread has just ended
            if "CompilerThre" in (task / "comm").read_text():
                seconds += cpu_seconds(f"{pid}/task/{task.name}")
    return seconds


def server_pid(name):
    return int((STACK / "run" / f"{name}.pid").read_text())


def purge_progress() -> tuple[int, int]:
    """The next transaction's number, and the number below which all is purged, or 0 while InnoDB is at work."""
    status = sql("SHOW ENGINE INNODB STATUS")[2]
    found = re.search(r"Trx id counter (\d+)\nPurge done for trx's n:o < (\d+).*? state: (.*)", status)
    if not found:
        raise Failure("SHOW ENGINE INNODB STATUS does not say how far the purge is")
    return int(found[1]), int(found[2]) if "idle" in found[3] else 0


def await_purge():
    """Waits until InnoDB has removed the deleted rows, so that whoever deleted them pays for it."""
    deadline = time.monotonic() + STILL_S
    began = purge_progress()[0]  # MySQL shortens its history only after every 128th batch
    while innodb_count("trx_rseg_history_len") > 2 and (is_mariadb() or purge_progress()[1] < began):
        if time.monotonic() > deadline:
            raise Failure(f"not finished: InnoDB still purges after {STILL_S} s")
        time.sleep(0.05)


class Broker(pika.BlockingConnection):
    def __init__(self):
        super().__init__(pika.URLParameters(environment(NEAR)["AMQP_URL"] + "?heartbeat=0"))
        self.own = self.channel()
        self.own.exchange_declare(EXCHANGE, "fanout", durable=True)

    @contextmanager
    def queue(self, name):
        self.own.queue_declare(name, durable=True, arguments={"x-queue-type": "quorum"})
        try:
            self.own.queue_bind(name, EXCHANGE)
            yield
        finally:
            self.own.queue_delete(name)

    def depth(self, name):
        return self.own.queue_declare(name, passive=True).method.message_count

    def channels(self):
        """The unconfirmed and unacknowledged messages of each channel."""
        listing = subprocess.check_output([STACK_SCRIPT, "ctl", STACK, "list_channels", "--formatter", "json",
                                           "messages_unconfirmed", "messages_unacknowledged"], timeout=PATIENCE_S,
                                          stdin=subprocess.DEVNULL, env=dict(os.environ, RELMQ_STACK_CTL="lasting"))
        return [sum(channel.values()) for channel in json.loads(listing)]

    def owes_nothing(self):
        return not any(self.channels())

    def await_alone(self):
        """Waits until the broker has closed every channel but this one."""
        deadline = time.monotonic() + STILL_S
        while len(self.channels()) > 1:
            if time.monotonic() > deadline:
                raise Failure(f"the broker has kept a killed relay's channel for {STILL_S} s")


class Process(subprocess.Popen):
    """A program that is killed at the end of its `with` block."""

    def __init__(self, *command, ports=NEAR, stdin=None, stdout=None):
        self.log = WORK / f"{Path(command[0]).name}.log"
        with self.log.open("a") as log:
            super().__init__(command, cwd=WORK, env=environment(ports), text=True, stdin=stdin, stdout=stdout or log,
                             stderr=log)

    def __exit__(self, *error):
        self.kill()
        super().__exit__(*error)

    def fail(self, what):
        print(f"{self.log.read_text()[-4000:]}bench: the log of {self.log.stem} ends as above", file=sys.stderr)
        raise Failure(what)

    def fail_if_ended(self, *allowed):
        if self.poll() not in (None, *allowed):
            self.fail(f"{self.log.stem} ended with status {self.returncode}")

    @contextmanager
    def limited(self):
        """Ends a read from the program that takes too long."""
        start, timer = time.monotonic(), threading.Timer(PATIENCE_S, self.kill)
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
        if time.monotonic() - start >= PATIENCE_S:
            self.fail(f"not finished: {self.log.stem} still ran after {PATIENCE_S} s")

    def line(self):
        with self.limited():
            line = self.stdout.readline()
        return line or self.fail(f"{self.log.stem} ended with status {self.wait()}")

    def finish(self):
        """Gives the rest of the output."""
        with self.limited():
            lines = self.stdout.readlines() if self.stdout else []
            self.wait()
        self.fail_if_ended(0)
        return lines

    def works_until(self, count, goal, still_s=STILL_S):
        """Waits while count() changes. False if it stands still below the goal."""
        start = moved = time.monotonic()
        before = None
        while (now := count()) < goal:
            self.fail_if_ended()
            if now != before:
                before, moved = now, time.monotonic()
            if time.monotonic() - moved > still_s:
                return False
            if time.monotonic() - start > PATIENCE_S:
                self.fail(f"not finished: {now:,} of {goal:,} after {PATIENCE_S} s")
            time.sleep(0.02)
        return True

    def must_reach(self, what, count, goal=True, still_s=STILL_S):
        if not self.works_until(count, goal, still_s):
            self.fail(f"not finished: {what}, but nothing moved for {still_s} s")

    def peak_mib(self):
        return int(Path(f"/proc/{self.pid}/status").read_text().split("VmHWM:")[1].split()[0]) / 1024


def run(*command):
    with Process(*command) as process:
        process.finish()
