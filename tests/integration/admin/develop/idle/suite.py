"""The queues and steps of an application's test suite."""

import json

from tests.rig import SOON_S, Case

EFFECT = "INSERT INTO effects (n) VALUES (:payload.n)"
NEXT = ("INSERT INTO message_outbox (routing_key, payload)"
        " SELECT 'orders', JSON_OBJECT('n', :payload.n - 1) FROM DUAL WHERE :payload.n > 1")


def queue(*statements, name="orders", **keys):
    return {"queue": name, "handler": {"kind": "sql", "statements": list(statements or [EFFECT])}} | keys


class Suite(Case):
    def prepare(self):
        self.sql("CREATE TABLE effects (id SERIAL PRIMARY KEY, n INT)")
        if "rabbitmq" not in self.servers:
            self.without_broker()

    def set_up(self, *queues, **sections):
        self.configure(consumer={"queues": list(queues or [queue()])}, **sections)
        self.call("relmq", "setup")

    def write(self, n, to="orders", key="", exchange=""):
        self.sql("INSERT INTO message_outbox (msg_id, exchange, routing_key, business_key, payload)"
                 " VALUES (%s, %s, %s, %s, %s)", f"m-{n}", exchange, to, key, json.dumps({"n": n}))

    def expect_effects(self, count, *words, **options):
        """Runs until idle, and returns the lines about what is left."""
        timeout = f"--timeout={int(SOON_S) - 5}s"  # before the rig's, so that a failure shows the lines
        left = self.capture("relmq", "run", "--until-idle", timeout, *words, **options).stdout
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), count, left)
        return left

    def empty(self, how="TRUNCATE", reverse=False):
        tables = sorted((row[0] for row in self.rows("SHOW FULL TABLES WHERE Table_type = 'BASE TABLE'")),
                        reverse=reverse)
        self.sql(";".join(f"{how} {table}" for table in tables))
