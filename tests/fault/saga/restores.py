"""restores.py - the run with sagas, in which the order service's database goes back, and nobody tells relmq.

That database moves between two servers, which play a primary and a replica that lags. The participants' databases
stay."""
import contextlib
import signal
import time
from collections import Counter

import bystander
from faults import Fault
from rig.servers import ERRORS, Database, Stack, wait_until
from world import PATIENCE_S, database_options

from saga.shop import ORDER_QUEUES, SAGAS, STUCK, SagaWorld

DAEMONS = ("relay-order-1", "order-1", "order-2")  # of the order service
CLIENTS = (*DAEMONS, "person", "person-order")
KINDS = [saga["queue"] for saga in SAGAS]


def going_back(name, moves=False, restarts=False):
    def strike(world, _target, seconds):
        world.go_back(seconds, moves, restarts)
        world.gone_back[name] += 1

    return Fault(name, strike, 8, (2, 6))


class RestoredWorld(SagaWorld):
    RESTORES = (going_back("goes back to a backup"), going_back("goes back to a replica", moves=True),
                going_back("goes back to a replica, with a restart", moves=True, restarts=True))
    SAGAS = [SAGAS[0], SAGAS[1] | {"within": "15s"}]  # a saga whose answer is forgotten waits for its time-out

    def __init__(self, args):
        self.away = self.takes_no_orders = False
        self.gone_back, self.unknown = Counter(), 0
        super().__init__(args)

    def _start_servers(self, nodes):
        super()._start_servers(nodes)
        self.spare = Database(Stack(self.path("stack-3-replica"), self.said,
                                    database_options(self.folder, 0) | {"server-id": 2}, "up-db"))
        bystander.create_accounts(self.spare)
        self.spare.ask(f"ALTER USER relmq IDENTIFIED BY '{self.database.stack.env['RELMQ_MYSQL_PASSWORD']}'")

    def _port(self):
        """Port 0 refuses everybody."""
        return 0 if self.away else self.orders.port

    def _writer_port(self, name):
        return str(self._link(f"{name} to database").door(lambda: 0 if self.takes_no_orders else self._port()))

    def _configure(self, name, **sections):
        path = super()._configure(name, **sections)
        if name in CLIENTS:
            with self.configuration(name) as config:
                config["mysql"]["hosts"] = [f"127.0.0.1:{self.links[f'{name} to database'].door(self._port)}"]
                config["publisher"]["keep_sent"] = True
        return path

    def _has_no_client(self):
        for name in *CLIENTS, "writer-1":
            self.links[f"{name} to database"].cut()
        return not self.orders.ask("SELECT 1 FROM information_schema.processlist WHERE user = 'relmq' AND db = 'relmq'")

    def go_back(self, seconds, moves, restarts):
        """No order is placed after the backup: no saga can end whose start is lost for good."""
        backup = self.path("backup.sql")
        try:
            self.takes_no_orders = True
            self.links["writer-1 to database"].cut()
            self.orders.ask("LOCK TABLES orders READ")  # waits for the writer's last transaction
            self.orders.stack.run("dump", "--single-transaction", "--loose-set-gtid-purged=OFF",
                                  f"--result-file={backup}", "relmq")
            self.sleep(seconds)
            self.away = True
            wait_until(self._has_no_client, 60, "the end of all sessions")
            if moves:
                self.orders, self.spare = self.spare, self.orders
            with open(backup, "rb") as file:
                self.orders.stack.run("sql", "relmq", stdin=file)
            for name in DAEMONS * restarts:
                self.programs[name].strike(signal.SIGKILL)
        finally:
            self.away = self.takes_no_orders = False

    def evidence(self):
        return super().evidence() | {f"fault '{fault.name}'": self.gone_back[fault.name] for fault in self.RESTORES}

    def come_to_rest(self, patience):
        """The operator follows the manual, but never runs `relmq restored`."""
        if not patience:
            return super().come_to_rest(0)
        self.person = self.path("person-order.json")
        for queue in KINDS + [entry["queue"] for entry in ORDER_QUEUES]:  # the other databases have lost nothing
            self.tool("relmq", "resend", "--queue", queue, "--yes")
        waiting, changed = None, time.monotonic()
        while (now := self.sample()["waiting"]) and (now != waiting or time.monotonic() - changed < PATIENCE_S):
            waiting, changed = now, changed if now == waiting else time.monotonic()
            for (saga,) in self.orders.ask(f"SELECT id FROM message_saga WHERE state = {STUCK}"
                                           " AND state_at < NOW() - INTERVAL 3 SECOND"):
                with contextlib.suppress(*ERRORS):  # it may have moved on
                    self.tool("relmq", "saga", "retry", saga.decode())
            time.sleep(1)
        self._drop_unknown()
        self.tool("relmq", "acknowledge")
        return super().come_to_rest(patience)

    def _drop_unknown(self):
        """The answers for a saga whose start was lost are parked. Any other parked message fails the run."""
        for queue in KINDS:
            parked = [line for line in self.tool("relmq", "parked", "export", "--queue", queue).splitlines()
                      if line.startswith("{")]
            if parked and all("is unknown" in message for message in parked):
                self.tool("relmq", "parked", "drop", "--queue", queue, "--all", "--yes", str(len(parked)),
                          "--save", self.path(f"{queue}.jsonl"))
            self.unknown += len(parked)

    def judge(self, run):
        wrong, numbers = super().judge(run)
        return wrong, numbers | {"answers were parked, because their saga was unknown": self.unknown}
