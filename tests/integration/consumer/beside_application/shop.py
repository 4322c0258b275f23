"""A queue whose statements run in any kind of handler that has a transaction."""

import json

from tests.rig import BUILD, Case

PLUGIN = {"kind": "plugin", "path": str(BUILD / "tests/sql_plugin.so")}
KINDS = ("sql", "plugin", "step")
STOP = "UPDATE stops SET passed = passed + 1"  # waits while a test holds that row


class Shop(Case):
    kind, statements = "sql", ()

    def prepare(self):
        if "rabbitmq" not in self.servers:
            self.without_broker()
        self.configure(consumer={"lease": "1s"})
        self.sql("CREATE TABLE stops (passed INT); INSERT INTO stops VALUES (0)")

    def use(self, *statements, kind="sql", workers=2, **keys):
        """The statements may use :payload.n."""
        self.kind, self.statements = kind, statements
        handler = {"kind": "sql", "statements": statements} if kind == "sql" else PLUGIN | {"argument": kind}
        self.configure(consumer={"workers": workers, "queues": [{"queue": "q", "handler": handler} | keys]})
        return self.call("relmq", "setup")

    def body(self, n):
        return json.dumps({"n": n}) if self.kind == "sql" else "\n".join(self.statements).replace(":payload.n", str(n))

    def write(self, *numbers):
        """Each message has a key of its own."""
        rows = ",".join(["('q', UUID(), %s)"] * len(numbers))
        self.sql(f"INSERT INTO message_outbox (routing_key, business_key, payload) VALUES {rows}",
                 *map(self.body, numbers))

    def relay(self):
        """Makes a backlog of what was written."""
        relay = self.start("relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(relay)

    def until_done(self, count):
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE state = 1", count)

    def until_running(self, pattern, count):
        self.until_sql("SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE db = DATABASE()"
                       f" AND info REGEXP '^({pattern})'", count)

    def holding(self, *statements):
        """A session of the application, with an open transaction."""
        session = self.session()
        session.sql(";".join(("BEGIN", *statements)))
        return session

    def set_global(self, name, value):
        self.addCleanup(self.sql, f"SET GLOBAL {name} = %s", self.rows(f"SELECT @@global.{name}")[0][0])
        self.sql(f"SET GLOBAL {name} = %s", value)

    def has_variable(self, name):
        return bool(self.sql("SHOW VARIABLES LIKE %s", name))

    def level_variable(self):
        return "transaction_isolation" if self.has_variable("transaction_isolation") else "tx_isolation"
