"""`relmq adopt --by reading`, and the relay's reader. The relays have no broker, so messages stay in the outbox."""

from concurrent.futures import ThreadPoolExecutor

from tests.rig import ENV, KILLED, SOON_S, quick

from .adopting import NEW_IDS, Q, READING, Events


class Reading(Events):
    def read(self, *options, table="t", ids=NEW_IDS, fail=""):
        self.adopt(table, *Q, *READING, *ids, *options, "--yes")
        return self.relay(fail)

    def stalled(self, text):
        self.until(lambda: ("adoption-stalled", f"{self.app}.t") in self.problems() and text in self.said)

    def test_the_committed_row_is_sent_and_a_reset_row_again(self):
        self.relay()
        self.assertIn("Recommended: stop the old job and use --by reading", self.adopt("t", *Q))
        self.assertIn("ADD INDEX (`status`)", self.adopt("t", *Q, *READING, *NEW_IDS))
        self.adopt("t", *Q, *READING, *NEW_IDS, "--yes")
        app = self.app_session(autocommit=False)
        app.sql("INSERT INTO t (biz_id) VALUES ('slow')")
        self.write(1, 2)
        self.expect(1, 2)
        app.sql("UPDATE t SET payload = 4711 WHERE id = 1")
        app.commit()
        self.expect(1, 2, 4711)
        self.sql("UPDATE t SET status = 0 WHERE id = 2")
        self.expect(1, 2, 4711, 1)
        self.assertEqual((len(set(self.outbox("msg_id"))), self.triggers(), self.problems()), (4, [], {}))
        self.assertIn("adopted by reading", self.adopt("t", *Q, "--yes", status=1))
        self.assertIn("has yet to send 4 rows", self.adopt("t", "--undo", "--yes", status=1))
        self.assertEqual(self.rows(f"SELECT * FROM {self.name}.relmq_adoption"), [])

    def test_it_asks_what_a_reset_row_means(self):
        self.assertIn("add `--map msg_id=id`", self.adopt("t", *Q, *READING, "--yes", status=1))
        self.assertIn("takes effect again", self.adopt("t", *Q, *READING, "--map", "msg_id="))
        self.read(ids=("--map", "msg_id=id"))
        self.write(1)
        self.expect(1)
        self.sql("UPDATE t SET status = 0")
        self.expect(1, 1)
        self.assertEqual(len(set(self.outbox("msg_id"))), 1)
        self.assertRegex(self.adopt("t", *Q, *READING, "--yes", status=1), "would change the message ids.*msg_id=id")
        self.adopt("t", *Q, *READING, "--map", "msg_id=", "--yes")

    def test_it_asks_about_an_id_that_can_be_null(self):
        self.sql("ALTER TABLE t ADD msg_id CHAR(36) NULL UNIQUE")
        self.assertIn("accept that with `--map msg_id=msg_id`", self.adopt("t", *Q, *READING, "--yes", status=1))
        self.assertIn("whose msg_id is NULL or empty", self.adopt("t", *Q, *READING, "--map", "msg_id=msg_id"))
        self.sql("ALTER TABLE t MODIFY msg_id CHAR(36) NOT NULL")
        self.assertNotIn("takes effect again", self.adopt("t", *Q, *READING))

    def test_an_adoption_with_new_ids_can_be_repeated_without_the_option(self):
        self.adopt("t", *Q, *READING, *NEW_IDS, "--yes")
        self.adopt("t", *Q, *READING, "--yes")

    def test_kills_and_two_relays_lose_double_and_reorder_nothing(self):
        self.write(*range(1200))
        self.adopt("t", *Q, *READING, *NEW_IDS, "--yes")
        for point in ("copied", "marked", "moved"):
            self.assertEqual(self.relay(f"reader.{point}=kill").wait(SOON_S), KILLED)
        self.expect(*range(500))
        relays = self.relay(), self.relay()
        for n in range(1200, 1500):
            self.write(n)
        self.expect(*range(1500))
        self.assertEqual(len(set(self.outbox("msg_id"))), 1500)
        for relay in relays:
            self.stop(relay)

    def test_writers_that_read_first_or_roll_back_get_no_error(self):
        self.sql("ALTER TABLE t ADD KEY (status)")
        self.read()
        self.write(0)
        self.expect(0)

        def write(key, app):
            for n in range(200):
                app.sql("SELECT COUNT(*) FROM t WHERE status = 0")
                app.sql("INSERT INTO t (biz_id) VALUES (%s)", key)
                app.sql("UPDATE t SET payload = %s WHERE id = LAST_INSERT_ID()", n)
                app.sql("ROLLBACK" if n % 2 else "COMMIT")

        with ThreadPoolExecutor() as pool:
            list(pool.map(write, "abcd", [self.app_session(autocommit=False) for _ in range(4)]))
        self.until(lambda: not self.rows("SELECT 1 FROM t WHERE status = 0"))
        rows = self.outbox("business_key", "payload")
        for key in b"a", b"b", b"c", b"d":
            self.assertEqual([int(n) for its_key, n in rows if its_key == key], list(range(0, 200, 2)))

    @quick
    def test_a_locked_or_refused_row_holds_only_its_key(self):
        self.configure(alerts={"rows_old": "1s"})
        self.sql("ALTER TABLE t ADD CONSTRAINT never CHECK (status = 0 OR payload <> '6')")
        self.write(1, 2, 3, 4, 5, key="locked")
        self.write(6, 7, key="refused")
        self.write(8)
        app = self.app_session(autocommit=False)
        app.sql("SELECT * FROM t WHERE id = 1 FOR UPDATE")
        self.read(fail="reader.list_rows=4")
        self.expect(8)
        self.stalled("never")
        self.sql("UPDATE t SET payload = 66 WHERE id = 6")
        self.expect(8, 66, 7)
        self.stalled("row, 1, is locked")
        app.commit()
        self.expect(8, 66, 7, 1, 2, 3, 4, 5)
        self.until(lambda: not self.problems())

    def test_a_declared_status_that_no_row_has_yet_is_not_taken_for_unsent(self):
        for n, (column, new, sent, later) in enumerate((
                ("ENUM('NEW', 'FAILED', 'SENT', 'ARCHIVED')", "NEW", "SENT", "ARCHIVED"),
                ("INT COMMENT '0 new, 1 sent, 2 consumed, 3 failed'", "0", "1", "2"))):
            self.sql(f"CREATE TABLE u{n} (id SERIAL, payload TEXT, status {column})")
            self.sql(f"INSERT INTO u{n} (payload, status) VALUES (0, '{sent}')")
            self.assertIn(f"whether status '{later}' means sent", self.adopt(f"u{n}", *Q, *READING, "--yes", status=1))
            options = *Q, *READING, *NEW_IDS, "--sent", f"{sent},{later}"
            self.assertIn("any other status stays", self.adopt(f"u{n}", *options))
            self.adopt(f"u{n}", *options, "--yes")
            self.sql(f"INSERT INTO u{n} (payload, status) VALUES (0, '{later}'), (1, '{new}')")
        self.relay()
        self.expect(1, 1)

    def test_a_status_that_appears_later_is_neither_sent_nor_marked_but_named(self):
        self.sql("ALTER TABLE t MODIFY status VARCHAR(9)")
        options = *Q, *READING, "--sent", "SENT"
        self.assertIn("name those values in --unsent", self.adopt("t", *options, "--yes", status=1))
        self.read("--sent", "SENT", "--unsent", "OPEN", fail="reader.search_ms=1")
        self.sql("INSERT INTO t (payload, status) VALUES (1, 'OPEN')")
        self.expect(1)
        self.sql("UPDATE t SET status = 'ARCHIVED'")
        self.sql("INSERT INTO t (payload, status) VALUES (2, 'QUEUED'), (3, 'OPEN'), (4, NULL)")
        self.expect(1, 3, 4)
        self.stalled("2 row(s) have an unknown status")
        self.assertIn("whether status 'ARCHIVED' means sent", self.adopt("t", *options, "--yes", status=1))
        self.adopt("t", *Q, *READING, "--sent", "SENT,ARCHIVED", "--unsent", "OPEN,QUEUED", "--yes")
        self.expect(1, 3, 4, 2)
        self.assertEqual(self.rows("SELECT status FROM t ORDER BY id"), [("ARCHIVED",), *[("SENT",)] * 3])
        self.assertEqual(self.problems(), {})

    def test_a_mark_that_does_not_last_sends_nothing(self):
        self.sql("CREATE TRIGGER keep BEFORE UPDATE ON t FOR EACH ROW SET NEW.status = 0")
        self.write(1)
        self.read()
        self.stalled("stays unsent")
        self.assertEqual(self.messages(), [])

    @quick
    def test_a_renamed_column_fails_no_insert_and_is_named(self):
        self.read()
        self.sql("ALTER TABLE t RENAME COLUMN payload TO body")
        self.sql("INSERT INTO t (body) VALUES (1)")
        self.stalled("NEW.payload")
        self.follow_status("adoption-stalled")
        self.expect(1)
        self.until(self.problems, {})

    def test_rows_that_were_swapped_away_are_named(self):
        self.adopt("t", *Q, *READING, *NEW_IDS, "--yes")
        self.write(1)
        self.swap()
        self.write(2)
        self.sql("CREATE TABLE another (id SERIAL, payload TEXT, status INT, colour TEXT)")
        self.sql("INSERT INTO another (status) VALUES (0)")
        self.relay("reader.search_ms=1")
        self.stalled("left in away")
        self.adopt("away", *Q, *READING, *NEW_IDS, "--yes")
        self.expect(2, 1)
        self.until(lambda: not self.problems())

    def test_an_old_job_an_old_relay_and_no_relay_are_noticed(self):
        self.write(1)
        options = *Q, *READING, *NEW_IDS, "--yes"
        process = self.begin("t", *options, "--wait", "1h")
        while "watching" not in (line := process.stdout.readline()):
            self.assertTrue(line)
        self.sql("UPDATE t SET status = 1")
        self.assertIn("another job still sends", self.end(process, 1))
        self.sql(f"INSERT INTO {self.name}.outbox_relay SET owner = 'old', expires_at = '2037-01-01', report = '{{}}'")
        self.assertIn("relay old is too old", self.adopt("t", *options, status=1))
        self.sql(f"DELETE FROM {self.name}.outbox_relay")
        self.assertIn("no relay runs", self.adopt("t", *options, "--wait", "1ms"))
        self.sql(f"UPDATE {self.name}.relmq_adoption SET expected_at = expected_at - INTERVAL 1 HOUR")
        self.stalled("no relay reads")

    def test_select_and_update_are_enough(self):
        user = self.name[-14:]
        self.sql(f"CREATE USER {user} IDENTIFIED BY %s", ENV["RELMQ_MYSQL_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.sql(f"GRANT SELECT, INSERT, UPDATE, DELETE ON {self.name}.* TO {user}")
        self.sql(f"GRANT SELECT, UPDATE ON t TO {user}")
        self.configure(mysql={"user": user})
        self.assertIn("--by reading needs only", self.adopt("t", *Q, status=1))
        self.write(1)
        self.read()
        self.expect(1)
        self.assertIn("repeat the command with --by reading", self.adopt("t", "--undo", "--yes", status=1))
        self.sql(f"DELETE FROM {self.name}.message_outbox")
        self.adopt("t", *READING, "--undo", "--yes")

    def test_order_needs_microseconds_and_due_times_their_zone(self):
        self.sql("CREATE TABLE u (id BINARY(16) PRIMARY KEY, biz_id INT DEFAULT 1, payload TEXT, created_at DATETIME,"
                 " run_at DATETIME, sent_at DATETIME)")
        options = "--map", "due=run_at", "--time-zone", "+09:00"
        self.assertIn("microseconds", self.adopt("u", *Q, *READING, *options, status=1))
        self.sql("ALTER TABLE u MODIFY created_at DATETIME(6)")
        self.assertIn("time zone Mars", self.adopt("u", *Q, *READING, *options[:3], "Mars", status=1))
        for n, hours in enumerate((8, 10, 8)):
            self.sql(f"INSERT INTO u VALUES (X'ff0{9 - n}', 1, {n}, NOW(6), UTC_TIMESTAMP() + INTERVAL {hours} HOUR,"
                     " NULL)")
        self.read(*options, table="u", ids=())
        self.expect(0, 2)
        self.assertEqual(self.one("SELECT ROUND(MAX(TIMESTAMPDIFF(MINUTE, UTC_TIMESTAMP(), sent_at)) / 60) FROM u"), 9)

    def test_no_statement_sorts_payloads_and_a_batch_has_four_megabytes(self):
        self.sql("CREATE TABLE u (id CHAR(36) CHARACTER SET latin1 PRIMARY KEY, payload JSON, created_at DATETIME(6),"
                 " sent BOOL)")
        ids = [f"é{9 - n}".encode() for n in range(8)]
        for id in ids:
            self.sql("INSERT INTO u VALUES (%s, JSON_ARRAY(REPEAT('x', 600000)), NOW(6), 0)", id.decode())
        self.assertRegex(self.adopt("u", *Q), "(?s)é9.*é8.*é7")
        script = self.adopt("u", *Q, "--print", "sql")
        self.assertEqual(self.read(table="u", ids=(), fail="reader.moved=kill").wait(SOON_S), KILLED)
        self.assertEqual(self.outbox("msg_id"), ids[:6])
        self.as_dba(script)
        self.assertEqual(self.outbox("msg_id"), ids)
