"""examples/recipes/README.md, and the manual's message for later, as they are written."""

import contextlib
import json
import os
import random
import runpy
import threading

import pymysql

from tests.rig import SOON_S, quick, stack
from tests.support import manual

from .desk import Desk


def blocks(heading):
    return manual.blocks("examples/recipes/README.md", heading)


class Recipes(Desk):
    def run_queue(self, entry):
        self.configure(consumer={"report_interval": "1s"})
        self.set_up(json.loads(entry))
        self.start("relmq", "run")

    @quick
    def test_each_slot_takes_effect_once(self):
        write, queue = blocks("A recurring message")
        self.sql("CREATE TABLE reports (slot DATETIME)")
        self.run_queue(queue)
        for second, zone in (0, "+00:00"), (1800, "+05:30"), (3599, "-08:00"), (3600, "+00:00"), (3601, "+01:00"):
            self.sql(f"SET timestamp = 1772359200 + {second}, time_zone = '{zone}'; {write}")
            # A copy that finds its original still waiting joins that row, and never reaches the inbox.
            self.until(lambda: not self.sql("SELECT 1 FROM message_outbox UNION SELECT 1 FROM message_deferred"))
        self.until_sql("SELECT JSON_EXTRACT(report, '$.total.duplicates') FROM relmq_consumer", "3")
        self.assertEqual(self.sql("SELECT * FROM reports ORDER BY 1").splitlines(),
                         ["2026-03-01 10:00:00", "2026-03-01 11:00:00"])

    def test_a_message_for_later_waits_an_hour_when_the_clocks_change(self):
        write, = manual.blocks("docs/guides/WRITING.md", "Send a message later")
        spring, autumn = 1774746000, 1792890000
        self.call("relmq", "migrate")
        for table in "time_zone", "time_zone_name", "time_zone_transition_type", "time_zone_transition":
            self.addCleanup(self.database.sql, f"DELETE FROM mysql.{table} WHERE time_zone_id = 901")
        self.database.sql(f"""USE mysql; REPLACE time_zone VALUES (901, 'N');
            REPLACE time_zone_name VALUES ('Europe/Prague', 901);
            REPLACE time_zone_transition_type VALUES (901, 0, 3600, 0, 'CET'), (901, 1, 7200, 1, 'CEST');
            REPLACE time_zone_transition VALUES (901, {spring}, 1), (901, {autumn}, 0)""")
        times = spring - 1800, autumn - 5400, autumn - 1800, autumn + 1800
        for at in times:
            zone = self.sql(f"SET timestamp = {at}, time_zone = 'Europe/Prague'; {write} SELECT @@time_zone")
            self.assertEqual(zone, "Europe/Prague")
        self.assertEqual(self.rows("SELECT UNIX_TIMESTAMP(next_retry_at), status FROM message_outbox ORDER BY id"),
                         [(at + 3600, 4) for at in times])

    def test_only_a_scheduled_message_is_cancelled_or_moved(self):
        self.call("relmq", "migrate")
        cancel, = manual.blocks("docs/guides/WRITING.md", "Cancel a scheduled message")
        postpone, cancel_by_row_id = manual.blocks("docs/reference/OUTBOX.md", "Change a scheduled message")
        for block in cancel, postpone, cancel_by_row_id:
            for status, counted in (4, "1"), (0, "0"):
                self.assertEqual(self.sql(
                    "DELETE FROM message_outbox;"
                    "INSERT INTO message_outbox (routing_key, msg_id, payload, next_retry_at, status)"
                    f" VALUES ('reminders', 'reminder-17', '', NOW(6), {status});"
                    f"SET @stored_id = LAST_INSERT_ID(); {block} SELECT ROW_COUNT()"), counted)

    def test_a_large_body_outlasts_a_retry_and_goes_with_the_effect(self):
        table, write, queue = blocks("A body that is too large for a message")
        self.sql(table + "CREATE TABLE documents (body LONGBLOB, n INT DEFAULT 1 UNIQUE);"
                 "INSERT INTO documents (body) VALUES ('in the way')")
        self.configure(publisher={"max_message_bytes": 65536})
        self.run_queue(queue)
        self.sql("SET @body = REPEAT('x', 3000000);" + write)
        self.until(lambda: self.sql("SELECT 1 FROM message_failure"))
        self.sql("DELETE FROM documents")
        self.until_sql("SELECT LENGTH(body) FROM documents", "3000000")
        self.assertEqual(self.sql("SELECT id FROM large_bodies"), "")
        self.assertIn("changed no row", self.relmq("send", "--wait", "documents", '{"body_id": 1}', status=4))

    def test_only_the_handler_sees_an_encrypted_payload(self):
        module, queue = blocks("A payload that the writer encrypts")
        (self.folder / "keys").mkdir()
        (self.folder / "keys/2026").write_bytes(os.urandom(32))
        (self.folder / "sealed.py").write_text(module)
        (self.folder / "handler.py").write_text(
            "import pathlib, sealed\nsealed.serve(lambda name, plain: pathlib.Path(name).write_bytes(plain))")
        self.env["PATH"] = "/usr/bin:" + self.env["PATH"]
        self.run_queue(queue)
        payload = runpy.run_path(str(self.folder / "sealed.py"))["seal"]("2026", "m", b"card 4111")
        self.assertNotIn("card 4111", payload)
        self.relmq("send", "--wait", "--id", "m", "cards", payload)
        self.assertEqual((self.folder / "m").read_bytes(), b"card 4111")
        for name, wrong in ("moved", payload), ("plain", "[]"):
            self.assertIn("cannot be decrypted", self.relmq("send", "--wait", "--id", name, "cards", wrong, status=4))
        self.relmq("send", "--id", "early", "cards", payload.replace("2026", "2027"))
        self.until(lambda: self.sql("SELECT 1 FROM message_failure WHERE reason LIKE '%lacks the key%'"))

    def write_until(self, stop, writer):
        """Each writer has its own rows, and names them with rising numbers. A statement that fails changes nothing."""
        chance, number = random.Random(writer), 0
        with self.database.session() as session:
            while not stop.is_set():
                number += 1
                row, other = (10 * (2 * chance.randrange(100) + writer) for _ in "ab")
                change = chance.choice([f"DELETE FROM customers WHERE id = {row}",
                                        f"INSERT IGNORE INTO customers VALUES ({row}, {number})",
                                        f"UPDATE customers SET id = {other}, name = {number} WHERE id = {row}",
                                        *[f"UPDATE customers SET name = {number} WHERE id = {row}"] * 3])
                with contextlib.suppress(pymysql.MySQLError):
                    session.sql(change)

    def test_a_backfill_beside_writers_misses_and_reorders_nothing(self):
        triggers, backfill, queue = blocks("A table's changes as messages")
        self.sql("CREATE TABLE customers (id INT PRIMARY KEY, name INT); CREATE TABLE customer_copies LIKE customers;"
                 "CREATE TABLE seen (n SERIAL, id INT, name INT); CREATE TRIGGER seen AFTER INSERT ON customer_copies"
                 " FOR EACH ROW INSERT INTO seen (id, name) VALUES (NEW.id, NEW.name);"
                 "INSERT INTO customers VALUES " + ",".join(f"({n}, 0)" for n in range(0, 2000, 5)))
        self.run_queue(queue)
        stop = threading.Event()
        writers = [threading.Thread(target=self.write_until, args=(stop, n)) for n in (0, 1)]
        self.addCleanup(stop.set)
        for writer in writers:
            writer.start()
        self.until(lambda: self.sql("SELECT 1 FROM customers WHERE name > 0 LIMIT 1"))
        stack("sql", self.name, input=triggers)
        self.until(lambda: self.sql("SELECT 1 FROM seen LIMIT 1"))
        for start in 0, 1000, 0, 1000:
            self.until(lambda: stack("sql", self.name, input=f"SET @from = {start}; {backfill}",
                                     status=(0, 1)).returncode, 0)
        stop.set()
        for writer in writers:
            writer.join(SOON_S)
        rows = self.sql("SELECT * FROM customers ORDER BY id").splitlines()
        self.until(lambda: not self.sql("SELECT 1 FROM message_outbox LIMIT 1")
                   and self.sql("SELECT * FROM customer_copies ORDER BY id").splitlines() == rows)
        self.assertEqual(self.sql("SELECT id FROM (SELECT id, name, LAG(name) OVER (PARTITION BY id ORDER BY n) AS was"
                                  " FROM seen) s WHERE name < was"), "")
