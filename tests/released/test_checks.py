"""The runs and the open repairs of the release count today, and `relmq reconcile` keeps its JSON."""

import json

from .comparing import documents
from .old_and_new import NEW, OLD, VERSION, OldAndNew, blocks

PAGE = "docs/guides/CHECKS.md" if VERSION >= (0, 4) else "docs/checks/REPAIR.md"
BOOK = "INSERT INTO booked VALUES (:payload.id, :payload.points) ON DUPLICATE KEY UPDATE points = points + 1000"
REPAIR = ("reconcile", "points", "--json", "--repair", "--yes", "--accept-shrunk")


class Checks(OldAndNew):
    def prepare(self):
        super().prepare()
        check = json.loads(blocks(PAGE, "json")[0]) | {"grace": "0s", "every": "366d"}
        queue = {"queue": "points", "handler": {"kind": "sql", "statements": [BOOK]}}
        self.configure(checks=[check], consumer={"queues": [queue]})
        self.sql("CREATE TABLE orders (id INT PRIMARY KEY, points INT); INSERT INTO orders VALUES (1, 10), (2, 20);"
                 "CREATE TABLE booked (order_id INT PRIMARY KEY, points INT)")

    def repair(self, programs):
        report, = documents(self.output(programs / "relmq", *REPAIR, status=1))
        return {name: count for name, count in report["repair"].items() if count and name != "examples"}

    def test_today_goes_on_from_the_release(self):
        self.install()
        self.assertEqual(self.repair(OLD), {"new": 2, "written": 2})
        self.upgrade()
        self.call(NEW / "relmq", "reconcile", "--due")
        self.assertEqual(self.sql("SELECT COUNT(*) FROM message_check"), "1")
        self.compare("status", "--json", "check-differs", status=1)
        self.assertEqual(self.repair(NEW), {"on_its_way": 2})
        self.daemons(NEW)
        self.sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload)"
                 """ VALUES ('order-1', 'points', '1', '{"id": 1, "points": 10}')""")  # the original comes late
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.send("points", "last", '{"id": 3, "points": 30}', key="1")
        self.until_sql("SELECT * FROM booked ORDER BY 1", "1 10\n2 20\n3 30")
        self.sql("INSERT INTO orders VALUES (3, 30)")
        self.call(NEW / "relmq", "reconcile")
        self.status(NEW, "check-differs")

    def test_json(self):
        self.install()
        self.upgrade()
        self.sql("INSERT INTO booked VALUES (2, 21), (3, 30)")
        result, = self.compare("reconcile", "--json", "--limit", "all", "--repair", status=1)
        self.assertEqual([finding["kind"] for finding in result["findings"]], ["missing", "different", "extra"])
        self.sql("DROP TABLE booked")
        self.compare("reconcile", "--json", status=1, varying="error")
