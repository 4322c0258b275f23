"""Four designs in wide use, each adopted under writers, with kills, through a real relay and consumer."""

import itertools
import json
import threading
import time
import uuid
from collections import defaultdict

from tests.rig import ENV, SOON_S, manage

from .adopting import Adopting

ROWS = int(ENV.get("RELMQ_TEST_ROWS", 600))
KEYS = max(ROWS // 100, 20)
WRITERS = 2
KILLS = ("marked", "created", "created", "copied", "moved", "moved_all", "released", "created", "dropped")


class Designs(Adopting):
    servers = ("mysql", "rabbitmq")

    def setUp(self):
        super().setUp()
        self.addCleanup(manage, "DELETE", f"queues/{self.name}/orders")
        self.sql("CREATE TABLE effects (id SERIAL, k INT, n INT)")
        self.sql("CREATE TABLE business (id SERIAL)")
        self.sql("CREATE TABLE cleared (msg_id VARBINARY(255))")  # the inbox would hide a copy
        self.sql(f"CREATE TRIGGER {self.name}.clear AFTER DELETE ON {self.name}.message_outbox FOR EACH ROW"
                 f" INSERT INTO {self.app}.cleared SELECT OLD.msg_id FROM DUAL WHERE OLD.status = 0")
        self.addCleanup(self.sql, f"DROP TRIGGER {self.name}.clear")
        effect = f"INSERT INTO {self.app}.effects (k, n) VALUES (:payload.k, :payload.n)"
        self.configure(
            dlx={"queues": [{"queue": "orders"}]},
            consumer={"queues": [{"queue": "orders", "handler": {"kind": "sql", "statements": [effect]}}]})
        self.call("relmq-test-declare")
        self.counts = defaultdict(int)
        self.failures = []
        self.writing = True

    def next_row(self, key):
        self.counts[key] += 1
        return {"uuid": str(uuid.uuid4()), "key": f"key-{key}",
                "payload": json.dumps({"k": key, "n": self.counts[key]})}

    def write(self, session, keys, statements):
        """Each transaction has a lock already when it comes to the table, so a deadlock would fail it."""
        try:
            for turn in itertools.count():
                if not self.writing:
                    return
                row = self.next_row(keys[turn % len(keys)])
                with session.cursor() as cursor:
                    cursor.execute("INSERT INTO business VALUES ()")
                    for statement in statements:
                        cursor.execute(statement, row)
                session.commit()
                self.wrote.set()
                time.sleep(0.002)  # a pace, not a wait
        except Exception as error:
            self.failures.append(error)

    def let_write(self):
        for _ in range(3):
            self.wrote.clear()
            self.assertTrue(self.wrote.wait(SOON_S), self.failures)

    def effects(self):
        return self.one("SELECT COUNT(*) FROM effects")

    def adopt_under_load(self, table, insert, *options, prepare=(), then=(), kills=KILLS, kills_before_writers=0):
        with self.db.cursor() as cursor:
            head, values = insert.split(" VALUES ")
            for first in range(0, ROWS, 2000):
                rows = [self.next_row(n % KEYS) for n in range(first, min(first + 2000, ROWS))]
                cursor.execute(f"{head} VALUES " + ",".join(cursor.mogrify(values, row) for row in rows))
        for statement in prepare:
            self.sql(statement)
        daemons = [self.start("relmq-publisher"), self.start("relmq-consumer")]
        self.wrote = threading.Event()
        writers = [threading.Thread(target=self.write, daemon=True,
                                    args=(self.app_session(autocommit=False), range(n, 20, WRITERS), (insert, *then)))
                   for n in range(WRITERS)]
        self.addCleanup(setattr, self, "writing", False)
        for done, point in enumerate(kills):
            if done == kills_before_writers:
                for writer in writers:
                    writer.start()
            if done >= kills_before_writers:
                self.let_write()
            self.kill_at(f"moved@{ROWS // 500}" if point == "moved" else point, table, *options)
            self.assertIn(("adoption-unfinished", f"{self.app}.{table}"), self.problems(), point)
        self.adopt(table, *options, "--yes")
        self.let_write()
        self.writing = False
        for writer in writers:
            writer.join()
        self.assertEqual(self.failures, [])
        self.assertEqual(self.problems(), {})
        total = sum(self.counts.values())
        while (seen := self.effects()) < total:
            self.until(lambda: self.effects() > seen)
            time.sleep(min((total - seen) / 20000, 1))  # counting costs the server
        self.until(lambda: not self.outbox("id"))
        for daemon in daemons:
            self.stop(daemon)
        effects = defaultdict(list)
        for key, n in self.rows("SELECT k, n FROM effects ORDER BY id"):
            effects[key].append(n)
        for key, count in self.counts.items():
            self.assertTrue(effects[key] == list(range(1, count + 1)), f"key {key}: {effects[key]}")
        self.assertEqual(self.rows("SELECT COUNT(*), COUNT(DISTINCT msg_id) FROM cleared"), [(total, total)])

    def test_message_outbox(self):
        self.sql("CREATE TABLE message_outbox (id BIGINT AUTO_INCREMENT PRIMARY KEY,"
                 " msg_id VARCHAR(64) NOT NULL UNIQUE, business_key VARCHAR(64),"
                 " exchange VARCHAR(64) NOT NULL, routing_key VARCHAR(64) NOT NULL,"
                 " payload TEXT NOT NULL, status TINYINT NOT NULL DEFAULT 0, retry_count INT NOT NULL DEFAULT 0,"
                 " created_at DATETIME DEFAULT CURRENT_TIMESTAMP, KEY (status, created_at))")
        self.sql("INSERT INTO message_outbox (msg_id, exchange, routing_key, payload, status)"
                 " VALUES ('sent', '', 'orders', '{\"k\": 0, \"n\": 0}', 1)")
        self.adopt_under_load("message_outbox", "INSERT INTO message_outbox (msg_id, business_key, exchange,"
                              " routing_key, payload) VALUES (%(uuid)s, %(key)s, '', 'orders', %(payload)s)",
                              prepare=["UPDATE message_outbox SET status = 2, retry_count = 3 WHERE id % 7 = 0"])
        self.assertEqual(self.rows("SELECT DISTINCT status FROM message_outbox"), [(1,)])

    def test_outbox_events(self):
        self.sql("CREATE TABLE outbox_events (id BIGINT AUTO_INCREMENT PRIMARY KEY, aggregate_type VARCHAR(255),"
                 " aggregate_id VARCHAR(255) NOT NULL, event_type VARCHAR(255) NOT NULL, payload JSON NOT NULL,"
                 " status ENUM('PENDING', 'PUBLISHED', 'FAILED') DEFAULT 'PENDING',"
                 " created_at TIMESTAMP DEFAULT CURRENT_TIMESTAMP, published_at TIMESTAMP NULL)")
        self.adopt_under_load("outbox_events", "INSERT INTO outbox_events (aggregate_type, aggregate_id, event_type,"
                              " payload) VALUES ('order', %(key)s, 'paid', %(payload)s)", "--queue", "orders",
                              prepare=["UPDATE outbox_events SET status = 'FAILED' WHERE id % 7 = 0"])
        self.assertEqual(self.rows("SELECT DISTINCT status, ISNULL(published_at) FROM outbox_events"),
                         [("PUBLISHED", 0)])

    def test_transaction_event(self):
        self.sql("CREATE TABLE transaction_event (id BIGINT AUTO_INCREMENT PRIMARY KEY, event_id VARCHAR(64) NOT NULL,"
                 " biz_type VARCHAR(32) NOT NULL, biz_id VARCHAR(64) NOT NULL, payload JSON NOT NULL,"
                 " status TINYINT NOT NULL DEFAULT 0 COMMENT '0 pending, 1 sending, 2 success, 3 failed',"
                 " retry_count INT DEFAULT 0, next_retry_time DATETIME, UNIQUE KEY (event_id),"
                 " KEY (status, next_retry_time))")
        self.adopt_under_load("transaction_event", "INSERT INTO transaction_event (event_id, biz_type, biz_id, payload)"
                              " VALUES (%(uuid)s, 'paid', %(key)s, %(payload)s)", "--queue", "orders",
                              prepare=["UPDATE transaction_event SET status = IF(id % 2, 1, 3) WHERE id % 7 = 0"])
        self.assertEqual(self.rows("SELECT DISTINCT status FROM transaction_event"), [(2,)])

    def test_debezium(self):
        """Only their ids can tell the order of the old rows; those of new rows are random. A row that is deleted before
        the first trigger exists is Debezium's to send, so the writers begin after that."""
        self.sql("CREATE TABLE outbox (id BINARY(16) PRIMARY KEY, aggregatetype VARCHAR(255) NOT NULL,"
                 " aggregateid VARCHAR(255) NOT NULL, type VARCHAR(255) NOT NULL, payload JSON)")
        row_id = "UNHEX(REPLACE(%(uuid)s, '-', ''))"
        self.adopt_under_load(
            "outbox", f"INSERT INTO outbox VALUES ({row_id}, 'order', %(key)s, 'paid', %(payload)s)",
            "--queue", "orders",
            prepare=["UPDATE outbox SET id = CONCAT(UNHEX(LPAD(HEX(0 + JSON_EXTRACT(payload, '$.n')), 4, '0')),"
                     " RIGHT(id, 14))"],
            then=[f"DELETE FROM outbox WHERE id = {row_id}"], kills=KILLS[:2] + KILLS[3:], kills_before_writers=2)
        self.assertEqual(self.rows("SELECT * FROM outbox"), [])
