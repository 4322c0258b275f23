"""A file with the release's `defaults` keeps its meaning: the same values, tables and treatment of messages."""

import json

from .old_and_new import NEW, OLD, OldAndNew

SQL = {"kind": "sql", "statements": ["INSERT INTO effects (msg_id, n) VALUES (:msg_id, :payload.n)"]}
KINDS = [{"queue": "plain", "handler": SQL}, {"queue": "shared", "consumers": "all", "handler": SQL},
         {"queue": "foreign", "work_queue": "foreign", "handler": SQL},
         {"queue": "own", "on_retry": "pass", "on_error": "attempt", "handler": SQL | {"missing": "null"}}]
INDEXES = ("SELECT DISTINCT index_name FROM information_schema.statistics"
           " WHERE table_schema = DATABASE() AND table_name = 'message_outbox' ORDER BY 1")
EFFECTS = "SELECT GROUP_CONCAT(msg_id ORDER BY id) FROM effects"


class Defaults(OldAndNew):
    def expect_same_values(self):
        """Returns the lines that name `defaults` as a value's origin. A later key must not join them."""
        old, new = (self.capture(programs / "relmq", "--show-config") for programs in (OLD, NEW))
        self.expect_superset(json.loads(old.stdout), json.loads(new.stdout))
        chosen = [{line for line in shown.stderr.splitlines() if "from defaults" in line} for shown in (old, new)]
        self.assertEqual(*chosen)
        return chosen[0]

    def test_it_stands_for_the_same_values(self):
        for defaults, ordering in (("0.4", "key"), ("0.5", "key"), ("0.5", "none")):
            self.configure(defaults=defaults, publisher={"ordering": ordering}, consumer={"queues": KINDS})
            self.assertEqual(bool(self.expect_same_values()), defaults == "0.5")
        self.env["RELMQ_CONFIG"] = str(self.folder / "first.json")
        self.call(OLD / "relmq", "init", "--offline", f"mysql://u:p@127.0.0.1:{self.dead_port}/d")
        self.assertTrue(self.expect_same_values())

    def test_today_goes_on_holding_keys_and_parking_what_lacks_a_value(self):
        self.configure(defaults="0.5", consumer={"queues": [KINDS[0] | {"tiers": ["200ms"], "max_attempts": 1000}]})
        self.sql("CREATE TABLE known (n INT PRIMARY KEY); INSERT INTO known VALUES (0);"
                 "CREATE TABLE effects (id SERIAL PRIMARY KEY, msg_id VARCHAR(20), n INT,"
                 " FOREIGN KEY (n) REFERENCES known (n))")
        indexes = set()
        for n, programs in enumerate((OLD, NEW), 1):
            self.set_up(programs)
            indexes.add(self.sql(INDEXES))
            running = self.daemons(programs)
            self.send("plain", f"empty-{n}")
            self.until(self.parked, n)
            self.send("plain", f"head-{n}", json.dumps({"n": n}), f"key-{n}")  # fails while its number is not known
            self.send("plain", f"next-{n}", '{"n": 0}', f"key-{n}")
            self.until_sql("SELECT COUNT(*) FROM message_deferred", 2 * n)
            self.stop(*running)
        self.assertEqual((len(indexes), self.sql(EFFECTS)), (1, "NULL"))
        self.daemons(NEW)
        self.daemons(OLD)
        self.sql("INSERT INTO known VALUES (1)")
        self.until_sql(EFFECTS, "head-1,next-1")
        self.sql("INSERT INTO known VALUES (2)")
        self.until_sql(EFFECTS, "head-1,next-1,head-2,next-2")
        self.until(self.parked, 2)
