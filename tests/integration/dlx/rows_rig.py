"""Parked messages in message_parked. With NoBroker, every program has "broker": "none", and the broker's port is one
that the test holds, so that a connection shows."""

import json
import secrets
import socket
import tempfile
from pathlib import Path
from unittest import mock

from parking_rig import CONFIG
from rig import ENV, Case

WAITING = "SELECT msg_id FROM message_parked WHERE replayed_at IS NULL ORDER BY id"


class Rows:
    def put(self, *ids, reason="timeout", body="@", queue="orders", key="k"):
        headers = json.dumps({"x-relmq-reason": reason, "x-relmq-key": key, "x-relmq-attempt": 3,
                              "x-relmq-exchange": "shop", "x-relmq-routing-key": "order.paid"})
        rows = ",".join(f"('{queue}', '{i}', '{reason}', '{{}}', '{headers}', '{body.replace('@', i)}',"
                        " UNHEX(REPLACE(UUID(), '-', '')))" for i in ids)
        self.sql(f"INSERT INTO message_parked (queue, msg_id, reason, properties, headers, payload, digest)"
                 f" VALUES {rows}")

    def waiting(self):
        return self.sql(WAITING).split()

    def choose(self, broker):
        self.sql(f"REPLACE INTO relmq_broker VALUES (1, '{broker}', NOW())")


class NoBroker(Case):
    @classmethod
    def open_servers(cls):
        cls.name = "relmq_rows_" + secrets.token_hex(4)
        cls.folder = Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="relmq-rows-")))
        cls.sql(f"CREATE DATABASE {cls.name}", "mysql")
        cls.addClassCleanup(cls.sql, f"DROP DATABASE {cls.name}")
        cls.port = cls.enterClassContext(socket.create_server(("127.0.0.1", 0)))
        cls.port.setblocking(False)
        cls.enterClassContext(mock.patch.dict(ENV, RELMQ_AMQP_PORT=str(cls.port.getsockname()[1])))

    @classmethod
    def setUpClass(cls):
        cls.open_servers()
        cls.call({}, "relmq", "migrate")

    def setUp(self):
        self.saga = secrets.token_hex(4)
        tables = "action", "parked", "deferred", "outbox", "inbox", "failure"
        self.sql("".join(f"DELETE FROM message_{name};" for name in tables)
                 + "REPLACE INTO relmq_broker VALUES (1, 'none', NOW())")

    def tearDown(self):
        self.assertRaises(BlockingIOError, self.port.accept)

    @classmethod
    def spawn(cls, config, *command, fail=""):
        return super().spawn({"broker": "none"} | config, *command, fail=fail)

    def dlx(self, *words, config=CONFIG, **options):
        return self.call(config, "relmq-dlx", *words, **options)

    def take(self, queue="orders"):
        """Empties the queue's lists, and returns the bodies."""
        where = f"FROM message_deferred WHERE consumer = '{queue}'"
        return [bytes.fromhex(body) for body in
                self.sql(f"SELECT HEX(payload) {where} ORDER BY position; DELETE {where}").split()]
