"""servers.py - controls the private database and the nodes of the private broker.

tests/support/stack.sh starts and stops the servers. This module adds the cluster, the broker's management API and an
administrator's connection to the database, and knows nothing of relmq."""
import base64
import contextlib
import json
import os
import re
import shutil
import signal
import socket
import subprocess
import threading
import time
import urllib.error
import urllib.request

import pymysql

STACK = os.path.join(os.path.dirname(__file__), "..", "..", "support", "stack.sh")


class Failed(Exception):
    """The rig failed, so the run says nothing about relmq."""


# The errors of an unreachable server or a failed tool.
ERRORS = (Failed, OSError, pymysql.MySQLError)


def wait_until(check, seconds, what):
    """The first true answer of `check`, which may also fail for a while."""
    end = time.monotonic() + seconds
    while True:
        try:
            answer = check()
            if answer:
                return answer
        except ERRORS:
            pass
        if time.monotonic() > end:
            raise Failed(f"{what}: not within {seconds} s")
        time.sleep(0.2)


class Stack:
    """One folder of stack.sh."""

    def __init__(self, folder, log, options=None, command="up", **environment):
        self.folder = folder
        self.log = log
        self.options = options or {}  # of the database, at each of its starts
        self.run(command, **environment)
        with open(os.path.join(folder, "env"), encoding="utf-8") as lines:
            self.env = dict(line.rstrip("\n").split("=", 1) for line in lines)

    def run(self, command, *args, stdin=subprocess.DEVNULL, **environment):
        """Returns the output of a stack.sh command. A failure raises an error with the last lines."""
        options = [f"{name} = {value}" if value != "" else name for name, value in self.options.items()]
        options.append(os.environ.get("RELMQ_STACK_DB_OPTIONS", ""))
        done = subprocess.run(
            [STACK, command, self.folder, *args],
            env={**os.environ, "RELMQ_STACK_DB_OPTIONS": "\n".join(options), **environment},
            stdin=stdin,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=300,
            check=False,
        )
        self.log.write(f"{command} {' '.join(args)}: {done.stdout}\n")
        self.log.flush()
        if done.returncode != 0:
            raise Failed(f"{command} {' '.join(args)}: {done.stdout[-2000:]}")
        return done.stdout

    def signal(self, name, number):
        with open(os.path.join(self.folder, "run", name + ".pid"), encoding="utf-8") as file:
            os.kill(int(file.read()), number)


class Database:
    def __init__(self, stack, name="relmq"):
        self.stack = stack
        self.name = name
        self.ports = [self.port]  # of all servers
        self.patience_s = 60  # for the answer to a statement

    @property
    def port(self):
        return int(self.stack.env["RELMQ_MYSQL_PORT"])

    def connect(self, **options):
        """Connects as administrator over the socket, which works when other accounts are refused."""
        return pymysql.connect(
            unix_socket=self.stack.env["RELMQ_MYSQL_SOCKET"],
            user=self.stack.env["RELMQ_MYSQL_ADMIN_USER"],
            password=self.stack.env["RELMQ_MYSQL_ADMIN_PASSWORD"],
            database=self.name,
            charset="utf8mb4",
            autocommit=True,
            **{"connect_timeout": 5, "read_timeout": self.patience_s, "write_timeout": 60, **options},
        )

    @contextlib.contextmanager
    def session(self):
        """A function that runs a statement and returns its rows, on one connection."""
        db = self.connect()
        try:
            with db.cursor() as cursor:

                def ask(sql):
                    cursor.execute(sql)
                    return cursor.fetchall()

                yield ask
        finally:
            db.close()

    def ask(self, sql):
        with self.session() as ask:
            return ask(sql)

    def kill(self):
        self.stack.run("kill-db")

    def start(self):
        self.stack.run("start-db")

    def restart(self):
        self.stack.run("restart-db")

    def freeze(self, on):
        self.stack.signal("mysqld", signal.SIGSTOP if on else signal.SIGCONT)


class Node:
    def __init__(self, number, stack):
        self.number = number
        self.stack = stack
        self.name = stack.env["RELMQ_NODENAME"]
        self.port = int(stack.env["RELMQ_AMQP_PORT"])
        self.alone = False  # a new node that has not joined yet

    def port_for_clients(self) -> int:
        """A node that is alone would confirm messages, and forget them when it joins. Port 0 refuses everybody."""
        return 0 if self.alone else self.port

    def kill(self):
        self.stack.run("kill-broker")

    def stop(self):
        self.stack.run("stop-broker")

    def start(self):
        self.stack.run("start-broker")

    def freeze(self, on):
        self.stack.signal("broker", signal.SIGSTOP if on else signal.SIGCONT)

    def forget_all(self):
        """Deletes the node's data."""
        shutil.rmtree(os.path.join(self.stack.folder, "broker", "data"))

    def ctl(self, *args):
        return self.stack.run("ctl", "-q", *args)

    def api(self, method, path, body=None, timeout=10):
        url = f"http://127.0.0.1:{self.stack.env['RELMQ_MGMT_PORT']}/api/{path}"
        account = f"{self.stack.env['RELMQ_AMQP_USER']}:{self.stack.env['RELMQ_AMQP_PASSWORD']}"
        request = urllib.request.Request(url, method=method, data=None if body is None else json.dumps(body).encode())
        request.add_header("authorization", "Basic " + base64.b64encode(account.encode()).decode())
        request.add_header("content-type", "application/json")
        with urllib.request.urlopen(request, timeout=timeout) as answer:
            text = answer.read()
            return json.loads(text) if text else None


class Broker:
    """All nodes of the broker. A single node forms no cluster."""

    def __init__(self, first, folder, log, count):
        self.nodes = [Node(1, first)]
        peers = [None] * (count - 1)

        def start(i):
            peers[i] = Stack(f"{folder}-{i + 2}", log, RELMQ_STACK_PEER=folder)

        starts = [threading.Thread(target=start, args=(i,)) for i in range(count - 1)]
        for thread in starts:
            thread.start()
        for thread in starts:
            thread.join()
        if None in peers:
            raise Failed("a node of the broker did not start")
        for i, peer in enumerate(peers):
            self.nodes.append(Node(i + 2, peer))
            self.join(self.nodes[-1], self.nodes[0])

    def join(self, node, member):
        node.ctl("stop_app")
        node.ctl("join_cluster", member.name)
        node.ctl("start_app")

    def api(self, method, path, body=None, timeout=10):
        """Calls the management API of the first node that answers."""
        error = None
        for node in (node for node in self.nodes if not node.alone):
            try:
                return node.api(method, path, body, timeout)
            except urllib.error.HTTPError as refusal:
                raise Failed(f"{method} {path}: {refusal} {refusal.read()[:300]}") from refusal
            except OSError as failure:
                error = failure
        raise Failed(f"no node of the broker answers: {error}")

    def queues(self, vhost="%2F"):
        """Message counts by queue, unacknowledged messages included. The counts lag by a moment."""
        return {q["name"]: q.get("messages", 0)
                for q in self.api("GET", f"queues/{vhost}?disable_stats=true&enable_queue_totals=true")}

    def peek(self, queue: str, count: int, vhost: str = "%2F") -> list[dict]:
        """The messages of a queue that holds about so many. They stay there."""
        request = {"count": count + 1000, "ackmode": "ack_requeue_true", "encoding": "auto", "truncate": 200}
        seconds = 60 + count // 10  # the broker takes them one by one, each with a write to its log
        return self.api("POST", f"queues/{vhost}/{queue}/get", request, seconds)

    def add_vhost(self, name: str) -> None:
        """The account that makes a virtual host gets all rights on it."""
        self.api("PUT", f"vhosts/{name}", {}, 60)

    def version(self) -> tuple[int, ...]:
        return tuple(map(int, re.findall(r"\d+", self.api("GET", "overview")["rabbitmq_version"])[:3]))

    def has_all_members(self) -> bool:
        return all(len(q.get("members", [])) == len(self.nodes) for q in self.api("GET", "queues?disable_stats=true"))

    def leader(self, queue):
        """The node that leads this queue, if it has one that answers."""
        name = self.api("GET", f"queues/%2F/{queue}").get("leader")
        return next((node for node in self.nodes if node.name == name), None)

    def await_all(self, seconds=120):
        """Every node runs and knows all others."""

        def whole():
            running = self.api("GET", "nodes")
            return len(running) == len(self.nodes) and all(n["running"] and not n.get("partitions") for n in running)

        wait_until(whole, seconds, "the broker's nodes together again")

    def recover(self) -> None:
        """After a fault that failed halfway. The next fault would otherwise take the majority away."""
        for node in self.nodes:
            node.start()
        self.await_all()


class NoBroker:
    """Stands where a run has no broker. Programs are given its port, so a connection shows who looks for one."""

    nodes = ()

    def __init__(self) -> None:
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.listener.setblocking(False)
        port = self.listener.getsockname()[1]
        self.keys = {"broker": "none", "rabbitmq": {"port": port, "management_url": f"http://127.0.0.1:{port}"}}

    def callers(self) -> list[str]:
        """The first bytes of each connection since the last call."""
        found = []
        with contextlib.suppress(BlockingIOError):
            while True:
                with self.listener.accept()[0] as connection:
                    found.append("nothing")
                    with contextlib.suppress(OSError):
                        found[-1] = repr(connection.recv(40, socket.MSG_DONTWAIT))
        return found

    def queues(self, _vhost: str = "") -> dict[str, int]:
        return {}

    def version(self) -> tuple[int, ...]:
        return ()

    def await_all(self) -> None:
        pass
