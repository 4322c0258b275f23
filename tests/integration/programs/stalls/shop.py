"""A relay and a consumer of the queue `orders`, whose handler writes each message into the table `effects`."""

import contextlib
import secrets

import pymysql

from tests.rig import BUILD, ENV, Case

EFFECTS = ("CREATE TABLE effects (n SERIAL, id VARCHAR(64), `key` VARCHAR(64), body BLOB, attempt INT)"
           " CHARACTER SET utf8mb4 COLLATE utf8mb4_bin")
PLUGIN = {"kind": "plugin", "path": str(BUILD / "tests/test_plugin.so")}


class Shop(Case):
    def setUp(self):
        super().setUp()
        self.written = 0
        self.daemons = []
        self.configure(publisher={"lease": "2s"}, dlx={"queues": [{"queue": "orders", "tiers": ["100ms"]}]})
        self.handle(PLUGIN)
        self.call("relmq-test-declare")
        self.make_tables()

    def make_tables(self):
        self.call("relmq", "migrate")
        self.sql(EFFECTS)

    def handle(self, handler, **keys):
        queue = {"queue": "orders", "handler": handler} | keys
        self.configure(consumer={"workers": 4, "lease": "1s", "report_interval": "200ms", "queues": [queue]})

    def account(self, options=""):
        """The programs get an account of their own, with the stack's password."""
        user = "relmq_" + secrets.token_hex(4)
        self.sql(f"CREATE USER {user} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}' {options};"
                 f"GRANT ALL ON {self.name}.* TO {user}")
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.configure(mysql={"user": user})
        return user

    def daemon(self, *command, says):
        process = self.start(*command)
        self.daemons.append(process)
        self.until_logged(process, says)
        return process

    def relay(self):
        return self.daemon("relmq-publisher", says="owns 16 of")

    def consumer(self):
        return self.daemon("relmq-consumer", says="consuming")

    def write(self, count, keys=8, body="ok"):
        """The ids are numbers that rise."""
        ids = range(self.written + 1, self.written + count + 1)
        self.written += count
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload) VALUES "
                 + ",".join(f"('orders', '{n}', 'k{n % keys}', '{body}')" for n in ids))

    def all_arrive(self):
        """Each message takes effect once, and each key in order. The deadline is for progress, not for speed."""
        for count in range(200, self.written, 200):
            self.until_sql(f"SELECT LEAST(COUNT(*), {count}) FROM effects", str(count))
        self.until(lambda: self.number("SELECT COUNT(DISTINCT id) FROM effects"), self.written)
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), self.written)
        self.assertEqual(self.number("SELECT COUNT(*) FROM (SELECT id + 0 < LAG(id + 0) OVER (PARTITION BY `key`"
                                     " ORDER BY n) AS early FROM effects) e WHERE early"), 0)

    def sessions(self, user):
        return self.sql(f"SELECT id FROM information_schema.processlist WHERE user = '{user}'"
                        " AND db = DATABASE()").split()

    def cut_sessions(self, user):
        """A session may end by itself meanwhile."""
        for session in self.sessions(user):
            with contextlib.suppress(pymysql.OperationalError):
                self.sql(f"KILL {session}")

    def stop_all(self):
        for daemon in self.daemons:
            daemon.terminate()
        for daemon in self.daemons:
            self.ends(daemon)  # a second signal would cut the stop short
