"""What the binary log gets, with and without `minimal_row_images`."""

import re
import tempfile
import unittest
from pathlib import Path

from tests.integration.publisher import test_doorbell as doorbell
from tests.rig import ENV, Case

BODY = 20000  # bytes, and far more than all else in a row
BOTH_TABLES = ["message_deferred", "message_outbox"]
DONE = "import json, sys\nfor line in sys.stdin:\n" \
       "    print(json.dumps({'id': json.loads(line)['id'], 'verdict': 'done'}), flush=True)"


class RowImages(Case):
    """The server's log has full rows. The account `bell` may not change that."""
    servers = ("mysql",)

    @classmethod
    def setUpClass(cls):
        cls.server = doorbell.Server(Path(unittest.enterModuleContext(tempfile.TemporaryDirectory(prefix="relmq-"))))
        cls.right = "BINLOG ADMIN" if cls.server.is_mariadb else "SESSION_VARIABLES_ADMIN"
        cls.server.sql(f"CREATE USER lean IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}';"
                       f"GRANT ALL ON `relmq%`.* TO lean; GRANT {cls.right} ON *.* TO lean;"
                       + doorbell.RIGHTS.format("lean"))

    def begin(self, user, handler, minimal, **config):
        self.server.sql(f"CREATE DATABASE {self.name}; FLUSH BINARY LOGS")
        self.database = self.server.using(self.name)
        self.without_broker()
        key = {"minimal_row_images": True} if minimal else {}
        self.configure(mysql={"user": user, "port": self.server.port, **key},
                       consumer={"queues": [{"queue": "orders", "handler": handler}]}, **config)
        self.call("relmq", "setup")
        return self.start("relmq", "run")

    def bodies_logged(self):
        """For each table, how many bodies the log has in its updates and deletes."""
        self.until_sql("SELECT (SELECT COUNT(*) FROM message_inbox WHERE state = 1),"
                       " (SELECT COUNT(*) FROM message_outbox) + (SELECT COUNT(*) FROM message_deferred)", "1 0")
        found, tables = {}, {}
        log = self.rows("SHOW BINARY LOGS")[-1][0]
        events = self.rows(f"SHOW BINLOG EVENTS IN '{log}'")
        # MariaDB 11 gives no end position for a row event, but at least a commit follows each.
        for (_, start, kind, _, _, text), (_, end, *_) in zip(events, events[1:]):
            if kind == "Table_map":
                tables[text.split()[1]] = text.rstrip(")").rpartition(".")[2]
            elif kind.startswith(("Update_rows", "Delete_rows")) and end - start > BODY:
                table = tables[text.split()[1]]
                found[table] = found.get(table, 0) + (end - start) // BODY
        return found

    def tables_with_bodies(self, user, minimal, warnings=0):
        daemon = self.begin(user, {"kind": "exec", "command": ["python3", "-c", DONE]}, minimal)
        self.sql(f"INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', REPEAT('x', {BODY}))")
        tables = sorted(self.bodies_logged())
        self.stop(daemon)
        said = [line for line in daemon.log().splitlines() if re.search("(?i)row_image|denied", line)]
        self.assertEqual(len(said), warnings, said)
        for line in said:
            self.assertRegex(line, rf"warn.*minimal_row_images has no effect.*GRANT {self.right} ON \*\.\* to {user},")
        return tables

    def test_with_the_key_and_the_right_no_body_is_logged_again(self):
        self.assertEqual(self.tables_with_bodies("lean", minimal=True), [])

    def test_without_the_right_the_process_warns_once_and_goes_on(self):
        self.assertEqual(self.tables_with_bodies("bell", minimal=True, warnings=1), BOTH_TABLES)

    def test_without_the_key_rows_stay_whole(self):
        self.assertEqual(self.tables_with_bodies("lean", minimal=False), BOTH_TABLES)

    def test_the_applications_rows_stay_whole_and_the_doorbell_works(self):
        """A handler writes one table, and the relay marks the rows of an adopted one."""
        self.server.sql(f"CREATE DATABASE {self.name}_shop")
        shop = self.server.using(f"{self.name}_shop")
        shop.sql("CREATE TABLE counters (id INT PRIMARY KEY, n INT, body BLOB);"
                 f"INSERT INTO counters VALUES (1, 0, REPEAT('x', {BODY}));"
                 "CREATE TABLE outbox (id SERIAL PRIMARY KEY, payload BLOB, sent_at TIMESTAMP NULL, KEY (sent_at))")
        handler = {"kind": "sql", "statements": [f"UPDATE {self.name}_shop.counters SET n = n + 1"]}
        daemon = self.begin("lean", handler, minimal=True, publisher={"doorbell": True})
        self.until_logged(daemon, doorbell.lack_of_library() or doorbell.WORKS)
        self.call("relmq", "adopt", f"{self.name}_shop.outbox", "--by", "reading", "--map", "msg_id=id",
                  "--queue", "orders", "--wait", "0s", "--yes")
        shop.sql(f"INSERT INTO outbox (payload) VALUES (REPEAT('x', {BODY}))")
        self.assertEqual(self.bodies_logged(), {"counters": 2, "outbox": 2})
        self.stop(daemon)
