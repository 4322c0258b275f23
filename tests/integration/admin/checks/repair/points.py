"""Orders, and the points that a consumer books for them. The checks are those of the manual."""

import json
import secrets

from tests.integration.relayed import Relayed
from tests.rig import SOON_S, manage
from tests.support import manual

GUIDE = "docs/guides/CHECKS.md"
POINTS = json.loads(*manual.blocks(GUIDE, "Write a check", "json"))
REPEATABLE = json.loads(*manual.blocks(GUIDE, "Write the statement", "json"))
ITSELF = json.loads(*manual.blocks("admin/checks/repair/README.md", "Find lost messages", "json"))
ALLOW_ANOTHER = manual.blocks(GUIDE, "Act on the outcome", "sh")[0].split()
BOOK = "INSERT INTO booked VALUES (:payload.id, :payload.points) ON DUPLICATE KEY UPDATE points = "
ADDS, SETS = BOOK + "points + VALUES(points)", BOOK + "VALUES(points)"
YES = ("--repair", "--yes", "--accept-shrunk")


def service(statement=ADDS):
    when = [{"type": "deleted", "statements": ["DELETE FROM booked WHERE order_id = :payload.id"]},
            {"type": "marker", "statements": []}]
    handler = {"kind": "sql", "statements": [statement], "when": when}
    return {"consumer": {"workers": 1, "queues": [{"queue": "points", "max_attempts": 1, "handler": handler}]}}


def announce(where, msg_id="CONCAT('order-', id)"):
    return (f"INSERT INTO message_outbox (msg_id, routing_key, business_key, payload) SELECT {msg_id}, 'points', id,"
            f" JSON_OBJECT('id', id, 'points', points) FROM orders WHERE {where};")


class Points(Relayed):
    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE orders (id BIGINT PRIMARY KEY, points INT);"
                 "CREATE TABLE booked (order_id BIGINT PRIMARY KEY, points INT)")
        self.call("relmq-test-declare", config=service())

    def setUp(self):
        super().setUp()
        self.lose_queue()
        tables = ["orders", "booked"] + [f"message_{name}" for name in
                                         ("outbox", "inbox", "repair", "check", "failure", "parked", "deferred")]
        self.sql("".join(f"DELETE FROM {table};" for table in tables))
        self.sql("INSERT INTO relmq_layout (queue, inbox, changed_at) VALUES ('points', 'points', NOW())"
                 " ON DUPLICATE KEY UPDATE inbox = 'points'")  # as the queue's first consumer does
        self.check = POINTS

    def with_repair(self, **keys):
        self.check = self.check | {"repair": self.check["repair"] | keys}

    def orders(self, count):
        self.sql("INSERT INTO orders VALUES " + ",".join(f"({n + 1}, 10)" for n in range(count)))

    def until_sent(self):
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 0", 0)

    def lose_queue(self):
        self.until_sent()
        manage("DELETE", f"queues/{self.name}/points/contents")

    def drain(self, inbox="message_inbox"):
        """The one worker takes messages in order, so all earlier messages are through when a marker is."""
        self.until_sent()
        marker = secrets.token_hex(4)
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, type, payload)"
                 f" VALUES ('{marker}', 'points', 'marker', '')")
        self.until_sql(f"SELECT state FROM {inbox} WHERE msg_id = '{marker}'", 1)
        self.until_sent()

    def let_pass(self, days, inbox="message_inbox"):
        def back(*columns):
            return ", ".join(f"{column} = {column} - INTERVAL {days} DAY" for column in columns)
        self.sql(f"UPDATE {inbox} SET {back('processed_at')}; UPDATE message_outbox SET {back('updated_at')};"
                 f"UPDATE message_repair SET {back('written_at', 'seen_at', 'closed_at')}")

    def checks(self):
        return {"checks": [self.check | {"grace": "0s"}]}

    def reconcile(self, *flags, status=1, fail=""):
        return self.call("relmq", "reconcile", *flags, config=self.checks(), status=status, fail=fail,
                         timeout=3 * SOON_S)  # one test writes hundreds of repairs

    def repair(self, **expected):
        said = self.reconcile(*YES, "--json")
        report, _ = json.JSONDecoder().raw_decode(said.split('"repair":', 1)[1])
        written = report.pop("written")
        self.assertEqual({name: n for name, n in report.items() if n and name != "examples"}, expected, said)
        self.assertEqual(written, report["new"] + report["repeated"])  # each once
        self.until_sent()

    def count(self, table="message_outbox"):
        return self.number(f"SELECT COUNT(*) FROM {table}")

    def booked(self):
        return self.sql("SELECT * FROM booked ORDER BY 1").splitlines()
