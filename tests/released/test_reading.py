"""Today's relay reads a table by the mapping that the release has stored, and `relmq adopt` undoes that."""

import json

from .numbered import Numbered
from .old_and_new import NEW, OLD

TABLE = "CREATE TABLE events (id BIGINT AUTO_INCREMENT PRIMARY KEY, aggregate_id VARCHAR(9), payload TEXT, {})"


class Reading(Numbered):
    def insert(self, keys=4, each=10):
        numbers = range(self.written, self.written + each * keys)
        self.written = numbers.stop
        self.sql("INSERT INTO events (aggregate_id, payload) VALUES " + ", ".join(["(%s, %s)"] * len(numbers)),
                 *(value for n in numbers for value in (f"key-{n % keys}", json.dumps({"n": n}))))

    def adopt(self, programs, *words):
        self.call(programs / "relmq", "adopt", f"{self.name}.events", "--yes", *words, config={"mysql": self.owner})

    def begin(self, columns, *options):
        """The release reads the first rows, and stops."""
        self.sql(TABLE.format(columns))
        self.install()
        self.insert()
        self.adopt(OLD, "--by", "reading", "--queue", "work", "--wait", "0s", *options)
        running = [self.start(OLD / "relmq-publisher"), self.consumer(OLD)]
        self.until_handled()
        self.stop(*running)

    def test_today_goes_on_and_undoes_the_adoption(self):
        self.begin("status VARCHAR(9) DEFAULT 'new', on_hold INT, not_before DATETIME, KEY (status)",
                   "--sent", "sent,old", "--unsent", "new,again", "--time-zone", "+00:00",
                   "--map", "hold=on_hold", "--map", "due=not_before", "--map", "msg_id=id")
        self.sql("INSERT INTO events (aggregate_id, payload, status, on_hold, not_before) VALUES"
                 " ('held', '{}', 'again', 1, NULL), ('later', '{}', 'again', NULL, '2037-01-01'),"
                 " ('old', '{}', 'old', NULL, NULL)")
        self.insert()
        self.upgrade()
        running = [self.start(NEW / "relmq-publisher"), self.consumer(NEW)]
        self.until_handled()
        self.insert()
        self.until_handled()
        self.assertEqual(self.sql("SELECT status, COUNT(*) FROM events GROUP BY 1 ORDER BY 1"),
                         f"again 2\nold 1\nsent {self.written}")
        self.assertEqual(self.sql("SELECT msg_id FROM message_inbox ORDER BY msg_id").split(),
                         sorted(f"{self.name}.events/{row}" for row, in
                                self.rows("SELECT id FROM events WHERE status = 'sent'")))
        self.assertEqual([name for name in self.problems(NEW) if name.startswith("adoption")], [])
        self.sql("UPDATE events SET payload = JSON_OBJECT('n', %s), on_hold = 0 WHERE on_hold", self.written)
        self.written += 1
        self.until_handled()
        self.adopt(NEW, "--undo")
        self.assertEqual((self.sql("SELECT name FROM relmq_adoption"), self.late(), self.parked()), ("", 0, 0))
        self.stop(*running)

    def test_today_deletes_the_rows_of_a_table_without_a_mark(self):
        self.begin("checked INT", "--all-unsent", "--ignore", "checked", "--map", "msg_id=id")
        self.insert()
        self.upgrade()
        self.consumer(NEW)
        self.start(NEW / "relmq-publisher")
        self.until_handled()
        self.assertEqual((self.number("SELECT COUNT(*) FROM events"), self.late()), (0, 0))
