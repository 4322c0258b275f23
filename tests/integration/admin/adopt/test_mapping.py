"""What `relmq adopt` makes of a table and its values, and what it refuses."""

import hashlib
import json
import re
import secrets
import shlex

from tests.rig import ENV, quick

from .adopting import READING, Q, Adopting

EVENTS = ("CREATE TABLE events (id INT AUTO_INCREMENT PRIMARY KEY, biz_id VARCHAR(64), payload TEXT,"
          " status TINYINT DEFAULT 0, retry_count INT DEFAULT 0, note TEXT)")


class Mapping(Adopting):
    def refused(self, what, table, *options):
        """One line, and nothing changes."""
        before = self.triggers(), self.messages()
        line = self.adopt(table, *options, "--yes", status=1)
        self.assertEqual(line.count("\n"), 1, line)
        self.assertIn(what, line)
        self.assertEqual((self.triggers(), self.messages()), before)

    def test_the_dry_run_shows_three_messages_and_changes_nothing(self):
        self.sql(EVENTS)
        self.sql("INSERT INTO events (biz_id, payload, status) VALUES ('k', 'gone', 1), ('k', 'first\x1b[2J', 0),"
                 " ('k', 'second', 0), ('k', 'third', NULL), ('k', 'fourth', 0)")
        said = self.adopt("events", *Q)
        for text in ("business_key   biz_id", "not sent       note", f"{self.app}.events/2", "first.[2J", "third",
                     "4 old rows are unsent", "1 is sent (1 rows)", "run as relmq@%", "add --yes"):
            self.assertIn(text, said)
        self.assertNotRegex(said, "gone|fourth")
        self.assertEqual((self.triggers(), self.messages()), ([], []))
        self.assertEqual(self.one("SELECT COUNT(*) FROM events WHERE status = 1"), 1)

    def test_what_cannot_be_adopted_gets_one_line(self):
        self.sql(EVENTS)
        self.sql("CREATE TABLE bare (id SERIAL, colour TEXT)")
        self.sql("CREATE TABLE heap (payload TEXT)")
        self.sql("CREATE TABLE loose (id SERIAL, payload TEXT) ENGINE = MyISAM")
        self.refused("add --map payload=COLUMN", "bare", *Q)
        self.refused("add a primary key", "heap", *Q)
        self.refused("InnoDB", "loose", *Q)
        self.refused("there is no table", "absent", *Q)
        self.refused("DATABASE.TABLE", "events.more", *Q)
        self.refused("add --queue", "events")
        self.refused("has no column colour", "events", *Q, "--map", "payload=colour")
        self.refused("ROLE is one of", "events", *Q, "--map", "colour=note")
        self.refused("needs a column of JSON or text", "events", *Q, "--map", "headers=id")
        self.refused("has no column colour", "events", *Q, "--ignore", "colour")
        self.refused("'1) OR (1' is none", "events", *Q, "--sent", "1) OR (1")
        self.refused("may not take '300'", "events", *Q, "--sent", "300")
        self.assertIn("own outbox", self.capture("relmq", "adopt", f"{self.name}.message_outbox", status=1).stderr)

    def test_the_options_that_refusals_propose_lead_to_an_adoption(self):
        for n, (columns, rows, proposals) in enumerate((
                ("StatusName VARCHAR(9)", "('Succeeded'), ('Scheduled')",
                 ["--map status=StatusName", "--sent Succeeded"]),
                ("Dispatched DATETIME", "(NOW()), (NULL)", ["--map sent_at=Dispatched"]),
                ("status VARCHAR(9), completed DATETIME", "('COMPLETED', NOW()), ('PUBLISHED', NULL)",
                 ["--map sent_at=completed --sent COMPLETED"]),
                ("run_at DATETIME, failed_at DATETIME", "('2037-01-01', NULL), (NULL, NOW()), (NULL, NULL)",
                 ["--map due=run_at --map hold=failed_at --by reading", "--all-unsent", "--time-zone +00:00",
                  "--map msg_id=id"]))):
            self.sql(f"CREATE TABLE t{n} ({columns}); INSERT INTO t{n} VALUES {rows};"
                     f" ALTER TABLE t{n} ADD id SERIAL, ADD payload TEXT")
            options = list(Q)
            for proposal in proposals:
                self.assertEqual(re.findall("`(--.*?)`", self.adopt(f"t{n}", *options, status=1))[:1], [proposal])
                options += shlex.split(proposal)
            self.assertIn("1 old rows are unsent", self.adopt(f"t{n}", *options))
        self.sql("CREATE TABLE u (id SERIAL, payload TEXT, status INT); INSERT INTO u (status) VALUES (1)")
        self.refused("whether status '1' means sent", "u", *Q)
        self.refused("use triggers with `--only-new`", "u", *Q, "--ignore", "status")

    def test_no_refusal_proposes_to_ignore_a_column(self):
        self.sql("CREATE TABLE t (id SERIAL, payload TEXT, status INT DEFAULT 0, locked_at DATETIME, run_at DATETIME,"
                 " odd BOOL, visible_at DATETIME)")
        line = self.adopt("t", *Q, status=1)
        self.assertIn("`--map due=run_at --by reading`; no role is known for locked_at, odd, visible_at;", line)
        self.assertNotIn("ignore", line)
        self.sql("ALTER TABLE t DROP run_at, DROP visible_at")
        self.assertNotRegex(self.adopt("t", *Q, status=1), "ignore|probably")

    def test_headers_in_a_text_column(self):
        self.sql("CREATE TABLE t (id SERIAL, payload TEXT, headers TEXT)")
        self.assertIn("add --map headers=headers", self.adopt("t", *Q))
        self.adopt("t", *Q, "--map", "headers=headers", "--yes")
        self.sql("""INSERT INTO t (headers) VALUES ('{"ID": "b"}'), ('{no JSON'), (''), ('[]')""")
        self.assertEqual((json.loads(self.outbox("headers")[0]), self.outbox("status")), ({"ID": "b"}, [0, 3, 0, 0]))

    def test_each_missing_right_is_named(self):
        self.sql(EVENTS)
        user = "adopt_" + secrets.token_hex(4)
        self.sql(f"CREATE USER {user} IDENTIFIED BY %s", ENV["RELMQ_MYSQL_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.sql(f"GRANT ALL ON {self.name}.* TO {user}")
        self.sql(f"GRANT SELECT ON events TO {user}")
        self.configure(mysql={"user": user})
        self.assertIn("CREATE TRIGGER", self.adopt("events", *Q, "--print", "sql"))
        self.assertIn("GRANT TRIGGER", self.adopt("events", *Q, status=1))
        self.refused("GRANT TRIGGER", "events", "--undo")
        table = f"`{self.app}`.`events`"
        for grant in (f"TRIGGER ON {table}", f"UPDATE ON {table}", f"LOCK TABLES ON `{self.app}`.*"):
            self.refused(f"GRANT {grant},", "events", *Q)
            self.sql(f"GRANT {grant} TO {user}")
        if self.logs:
            self.sql("SET GLOBAL log_bin_trust_function_creators = 0")
            self.addCleanup(self.sql, "SET GLOBAL log_bin_trust_function_creators = 1")
            self.refused("log_bin_trust_function_creators", "events", *Q)
            self.sql("SET GLOBAL log_bin_trust_function_creators = 1")
        self.adopt("events", *Q, "--yes")
        # The application needs no right to relmq's tables, and gets its own id back.
        self.sql(f"CREATE USER {user}_app IDENTIFIED BY %s", ENV["RELMQ_MYSQL_ADMIN_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {user}_app")
        self.sql(f"GRANT INSERT ON events TO {user}_app")
        with self.app_session(user=f"{user}_app") as app:
            app.sql("INSERT INTO events (payload) VALUES ('x')")
            self.assertEqual((app.insert_id(), app.rows("SELECT LAST_INSERT_ID()")), (1, [(1,)]))
        self.assertEqual(self.outbox("payload"), [b"x"])

    def test_statuses_are_told_by_evidence_or_by_the_user(self):
        self.sql(EVENTS)
        self.sql("INSERT INTO events (payload, status, retry_count) VALUES ('0', 0, 0), ('1', 1, 0), ('2', 2, 0),"
                 " ('3', 3, 5)")
        self.refused("whether status '2' means sent", "events", *Q)
        self.adopt("events", *Q, "--sent", "2,1", "--yes")
        self.assertEqual(self.outbox("payload"), [b"0", b"3"])
        self.assertEqual(self.rows("SELECT status FROM events ORDER BY id"), [(2,), (1,), (2,), (2,)])
        for n, (column, mark) in enumerate((
                ("status VARCHAR(9) DEFAULT 'new' CHECK (status IN ('new', 'done'))", "done"),
                ("status VARCHAR(9), published_at DATETIME", "PUBLISHED"), ("processed BIT NOT NULL DEFAULT 0", "1"),
                ("state INT DEFAULT 0 COMMENT '0-待发送 1-发送中 2-已发送 3-失败'", "2"),
                ("state INT COMMENT '-1 failed, 0 new, 1 sent'", "1"),
                ("state INT COMMENT 'new=0, sent=1, error=2'", "1"))):
            self.sql(f"CREATE TABLE t{n} (id SERIAL, payload TEXT, {column})")
            self.assertIn(f"the mark is {mark}\n", self.adopt(f"t{n}", *Q, "--yes"))
            self.sql(f"INSERT INTO t{n} (payload) VALUES ('')")
        self.sql("CREATE TABLE odd (id SERIAL, payload TEXT, status VARCHAR(9) CHECK (status IN ('a', 'b')))")
        self.refused("may not take 'SENT'", "odd", *Q)
        self.sql("CREATE TABLE even (id SERIAL, payload TEXT, status INT CHECK (status <> 1))")
        self.sql("INSERT INTO even (status) VALUES (0)")
        self.assertIn("A constraint names status", self.adopt("even", *Q))
        self.refused("error", "even", *Q)

    def test_a_hazard_of_a_table_that_is_adopted_already_is_a_warning(self):
        self.sql("CREATE TABLE t (id SERIAL, payload TEXT, ref INT, status INT DEFAULT 0)")
        self.adopt("t", *Q, "--yes")
        self.sql("ALTER TABLE t ADD UNIQUE KEY once (ref, status)")
        self.assertRegex(self.adopt("t", *Q, "--yes"), "warning: .*unique key once")

    def test_hazard_of_a_unique_key_with_a_marked_column(self):
        for n, key in enumerate(("ref, status", "ref, sent_at", "ref, owner", "ref, status", "status, id", "owner")):
            self.sql(f"CREATE TABLE t{n} (id SERIAL, payload TEXT, ref INT, status INT DEFAULT 0, sent_at DATETIME,"
                     f" owner INT, UNIQUE KEY once ({key}))")
        self.refused("unique key once", "t0", *Q)
        self.refused("unique key once", "t1", *Q)
        self.refused("unique key once", "t2", *Q, "--set", "owner=0")
        self.assertIn("unique key once", self.adopt("t3", *Q, *READING, "--map", "msg_id=id"))
        self.adopt("t3", *Q, "--no-mark", "--yes")
        self.assertNotIn("unique key", self.adopt("t4", *Q) + self.adopt("t5", *Q, "--set", "owner=NULL"))

    def test_triggers_warn_of_old_rows_whose_sent_at_the_server_may_have_written(self):
        for n, clause in enumerate(("DEFAULT NOW()", "DEFAULT (NOW() + INTERVAL 1 SECOND)", "ON UPDATE NOW()")):
            self.sql(f"CREATE TABLE t{n} (id SERIAL, payload TEXT, sent_at DATETIME {clause})")
            self.assertNotIn("warning", self.adopt(f"t{n}", *Q))
            self.sql(f"INSERT INTO t{n} (payload) VALUES ('a'); UPDATE t{n} SET payload = 'b'")
            self.assertIn("warning: only NULL in sent_at", self.adopt(f"t{n}", *Q))

    def test_hazard_of_a_sent_at_that_unsent_rows_have_too(self):
        app = self.app_session()
        app.sql("SET sql_mode = ''")
        for n, (column, value, options) in enumerate((
                ("DATETIME DEFAULT '0000-00-00'", "NOW()", READING), ("DATETIME DEFAULT NOW()", "NULL", READING),
                ("DATETIME ON UPDATE NOW()", "NULL", READING), ("DATETIME", "'0000-00-00'", ()),
                ("DATETIME", "'0001-01-01'", READING), ("DATETIME", "'9999-12-31'", ()),
                ("DATETIME DEFAULT '2000-01-01'", "DEFAULT", ()), ("BIGINT", "0", ("--map", "sent_at=sent_at")))):
            app.sql(f"CREATE TABLE t{n} (id SERIAL, payload TEXT, sent_at {column});"
                    f" INSERT INTO t{n} (sent_at) VALUES ({value})")
            self.refused("only NULL in sent_at", f"t{n}", *Q, *options)
        app.sql("CREATE TABLE t (id SERIAL, payload TEXT, sent_at DATETIME DEFAULT '0000-00-00');"
                " INSERT INTO t (payload, sent_at) VALUES ('sent', NOW()), ('unsent', DEFAULT)")
        self.assertNotIn("warning", self.adopt("t", *Q, "--only-new"))
        app.sql("UPDATE t SET sent_at = NULL WHERE id = 2")
        self.assertNotIn("warning", self.adopt("t", *Q, "--yes"))
        app.sql("INSERT INTO t (payload) VALUES ('new')")
        self.assertEqual(self.outbox("payload"), [b"unsent", b"new"])

    def test_hazard_of_an_order_that_an_update_changes(self):
        self.sql("CREATE TABLE t (id CHAR(9) PRIMARY KEY, biz_id INT, payload TEXT, status INT DEFAULT 0,"
                 " created_at DATETIME(6) DEFAULT NOW(6) ON UPDATE NOW(6))")
        self.assertNotRegex(self.adopt("t", *Q), "ON UPDATE|Recommended")
        self.sql("INSERT INTO t (id) VALUES ('a')")
        self.refused("created_at has ON UPDATE", "t", *Q)
        self.assertIn("created_at has ON UPDATE", self.adopt("t", *Q, "--map", "order=created_at"))
        self.assertNotIn("ON UPDATE", self.adopt("t", *Q, "--map", "business_key="))
        self.refused("created_at has ON UPDATE", "t", *Q, *READING)

    def test_no_value_fails_an_insert_or_gets_lost(self):
        self.sql("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, msg_id VARCHAR(300) UNIQUE,"
                 " business_key TEXT CHARACTER SET utf16, exchange TEXT, routing_key TEXT CHARACTER SET utf8mb3,"
                 " type TEXT, headers JSON, aggregate_type VARCHAR(9) CHARACTER SET latin1,"
                 " payload TEXT CHARACTER SET latin1, sent BOOL)")
        long, digest = "é" * 128, hashlib.sha256("é".encode() * 128).hexdigest().encode()
        rows = [(None, None, None, "q", None, None, None, None), ("", "ü", "x", "q", "t", '{"a": 1}', "é\"", "café €"),
                (long, long, "", "q", "", "null", "", ""), (None, "", "", None, "", None, "", "1"),
                (None, "", "", long, "", None, "", "2"), (None, "", long, "q", "", None, "", "3"),
                (None, "", "", "q", long, None, "", "4"), (None, "", "", "q", "", "[1]", "", "5")]
        app = self.app_session(sql_mode="")

        def write():
            app.sql("UPDATE t SET msg_id = NULL WHERE sent")
            for row in rows:
                app.sql("INSERT INTO t VALUES (NULL, %s, %s, %s, %s, %s, %s, %s, %s, 0)", *row)

        write()
        self.assertIn("5 of them cannot be sent", self.adopt("t"))
        with self.held_at("moved_all", "t") as process:
            write()
        self.end(process)
        write()
        messages = self.messages()
        self.assertEqual(len(messages), 3 * len(rows))
        for first in range(0, len(messages), len(rows)):  # old, staged and direct
            empty, full, shortened, *faulty = messages[first:first + len(rows)]
            self.assertEqual(empty | {"headers": ""}, {
                "msg_id": f"{self.app}.t/{first + 1}".encode(), "business_key": b"", "exchange": b"", "type": b"",
                "routing_key": b"q", "content_type": b"application/octet-stream", "headers": "", "payload": b"",
                "status": 0, "last_error": None})
            self.assertEqual((full["business_key"], full["payload"], json.loads(full["headers"]), full["status"]),
                             ("ü".encode(), "café €".encode(), {"a": 1, "aggregate_type": "é\""}, 0))
            self.assertEqual((shortened["msg_id"], shortened["business_key"], shortened["status"]), (digest, digest, 0))
            reasons = "no routing_key", "the routing_key", "the exchange", "the type", "headers"
            for message, why in zip(faulty, reasons):
                self.assertEqual(message["status"], 3)
                self.assertRegex(message["last_error"], f"^(?=the ).*{why}")
        self.assertIn(("rows-abandoned", "relmq.nowhere"), self.problems())

    @quick
    def test_binary_ids_become_uuids_and_bytes_stay_bytes(self):
        self.sql("CREATE TABLE t (id BINARY(16) PRIMARY KEY, aggregateid BINARY(16), type VARCHAR(9), payload BLOB,"
                 " created_at DATETIME)")
        key = "X'000102030405060708090a0b0c0d0e0f'"
        self.sql(f"INSERT INTO t VALUES ('a', {key}, 'late', NULL, '2030-01-02'),"
                 " ('b', NULL, 'early', X'00ff', '2030-01-01')")
        self.assertIn("DELETED", self.adopt("t", "--exchange", "x", "--all-unsent"))
        self.adopt("t", "--exchange", "x", "--all-unsent", "--yes")
        self.assertEqual(self.outbox("msg_id", "business_key", "routing_key", "payload"), [
            (b"62000000-0000-0000-0000-000000000000", b"", b"early", b"\0\xff"),
            (b"61000000-0000-0000-0000-000000000000", b"00010203-0405-0607-0809-0a0b0c0d0e0f", b"late", b"")])
        self.sql("DO LAST_INSERT_ID(77)")
        self.sql("INSERT INTO t (id, type) VALUES ('c', 'new')")
        self.assertEqual((self.db.insert_id(), self.one("SELECT LAST_INSERT_ID()")), (0, 77))

    def test_bits_are_numbers_and_a_risky_character_set_is_named(self):
        self.sql("CREATE TABLE t (id SERIAL, biz_id BIT(9), payload TEXT CHARACTER SET ascii)")
        self.assertRegex(self.adopt("t", *Q), "payload is converted from ascii .* fails the INSERT")
        self.adopt("t", *Q, "--yes")
        self.sql("INSERT INTO t (biz_id) VALUES (511)")
        self.assertEqual(self.outbox("business_key"), [b"511"])

    def test_odd_names_stay_names(self):
        table, queue = "`a.b ``c'; --é`", "it's \\ 100%"
        self.sql(f"CREATE TABLE {table} (`i``d` VARCHAR(9) CHARACTER SET latin1 PRIMARY KEY, `pay load%s` JSON,"
                 " `order` VARCHAR(9))")
        self.sql(f"INSERT INTO {table} VALUES ('é''', '[1]', 'NEW')")
        options = ("--queue", queue, "--map", "payload=pay load%s", "--map", "status=order", "--sent", "o'k")
        self.adopt(table, *options, "--yes")
        self.sql(f"INSERT INTO {table} VALUES ('2', '[2]', 'NEW')")
        self.assertEqual(self.outbox("msg_id", "routing_key", "content_type", "payload"),
                         [(id.encode(), queue.encode(), b"application/json", payload)
                          for id, payload in (("é'", b"[1]"), ("2", b"[2]"))])
        self.assertEqual(self.rows(f"SELECT DISTINCT `order` FROM {table}"), [("o'k",)])
