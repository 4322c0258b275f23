"""SQL expressions in --map and --set, and the dry run's messages."""

import json
import re
import shlex

from .adopting import NEW_IDS, Q, READING, Adopting

OPTIONS = (*Q, "--map", "payload=JSON_UNQUOTE(JSON_EXTRACT(doc, '$.body'))", "--map", "msg_id=CONCAT('id-', `id`)",
           "--map", "business_key=JSON_VALUE(DOC, '$.key') -- doc",
           "--set", "note=CONCAT('doc ', JSON_VALUE(doc, '$.body'))")


class Expressions(Adopting):
    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY, doc TEXT, note TEXT,"
                 " status INT NOT NULL DEFAULT 0)")

    def write(self, body):
        self.sql("INSERT INTO t (doc) VALUES (%s)", json.dumps({"key": "k", "body": body}))

    def expect(self, *bodies):
        self.until(lambda: self.outbox("msg_id", "business_key", "payload", "status"),
                   [(f"id-{n}".encode(), b"k", body.encode(), 0) for n, body in enumerate(bodies, 1)])
        self.assertEqual(self.rows("SELECT status, note FROM t"), [(1, f"doc {body}") for body in bodies])

    def refused(self, what, *options):
        line = self.adopt("t", *options, "--yes", status=1)
        self.assertEqual(line.count("\n"), 1, line)
        self.assertRegex(line, what)
        self.assertEqual((self.triggers(), self.rows(f"SELECT 1 FROM {self.name}.relmq_adoption")), ([], []))

    def test_old_staged_and_new_rows_by_triggers(self):
        self.write("old")
        with self.held_at("moved_all", "t", *OPTIONS) as process:
            self.write("staged é")
            process.kill()
            process.communicate()
        self.call(*shlex.split(self.problems()["adoption-unfinished", f"{self.app}.t"]))
        self.write("new")
        self.sql("UPDATE t SET doc = JSON_SET(doc, '$.unused', 1)")
        self.expect("old", "staged é", "new")
        self.assertIn("another mapping", self.adopt("t", *OPTIONS[:-1], "note=1", "--yes", status=1))
        self.sql("ALTER TABLE t RENAME COLUMN doc TO other")
        self.assertIn(("adoption-broken", f"{self.app}.t"), self.problems())

    def test_the_arrow_of_mysql_works_in_a_trigger(self):
        path = "JSON_VALUE(doc, '$.body')" if self.is_mariadb else "doc->>'$.body'"
        self.adopt("t", *OPTIONS, "--map", f"payload={path}", "--yes")
        self.write("new")
        self.sql("UPDATE t SET note = note")
        self.expect("new")

    def test_the_script_for_a_dba(self):
        self.write("old")
        self.as_dba(self.adopt("t", *OPTIONS, "--print", "sql"))
        self.write("new")
        self.expect("old", "new")

    def test_by_reading_a_row_on_which_an_expression_fails_is_reported(self):
        self.write("old")
        self.adopt("t", *OPTIONS, "--map", "business_key=LOWER('K')", *READING, "--yes")
        self.relay()
        self.expect("old")
        self.sql("INSERT INTO t (doc) VALUES ('{no JSON')")
        self.until(lambda: ("adoption-stalled", f"{self.app}.t") in self.problems() and "JSON" in self.said)
        self.sql("""UPDATE t SET doc = '{"body": "mended"}' WHERE id = 2""")
        self.expect("old", "mended")

    def test_a_path_that_finds_nothing_sends_no_empty_message(self):
        self.sql("INSERT INTO t (doc) VALUES ('{}')")
        self.assertRegex(self.adopt("t", *OPTIONS), "(?s)ABANDONED +the payload of.*INSERT or UPDATE")
        self.adopt("t", *OPTIONS, "--yes")
        self.sql("INSERT INTO t (doc) VALUES ('{}')")
        self.assertEqual(self.outbox("status"), [3, 3])

    def test_what_cannot_work_is_refused(self):
        for text in "(SELECT 1)", "doc) OR (doc", "CONCAT(@v)", "CONCAT('`')", "CONCAT('a)", "`x`", "DEFAULT(id)":
            self.refused("payload: write one expression", *Q, "--map", f"payload={text}")
        self.refused("payload: write one expression", *Q, "--map", "payload=note || doc")
        for text in "LOWER(colour)", "MAX(doc)", "doc; DO 1", "doc, doc":
            self.refused("payload: .*error", *Q, "--map", f"payload={text}")
        self.refused("has no column id > 1", *OPTIONS, "--map", "status=id > 1")
        self.refused("needs a column for a time", *OPTIONS, *READING, "--map", "due=LOWER(doc)")
        for pair in "colour=1", "note", "id=1", "status=2":
            self.refused("write COLUMN=SQL", *OPTIONS, "--set", pair)
        self.refused("get no mark", *OPTIONS, "--map", "status=")
        self.refused("would read a wrong doc", *OPTIONS, "--set", "doc=NULL")
        self.refused("would read a wrong id", *OPTIONS[:-1], "note=id")
        self.refused("generated column", *OPTIONS, "--map", f"type=LEFT('{'x' * 2000}', 1)")
        self.sql("INSERT INTO t (doc) VALUES ('{no JSON')")
        self.refused("expression fails on an unsent row: .*JSON", *OPTIONS)

    def test_what_would_fail_every_insert_is_refused_though_no_row_is_unsent(self):
        self.sql(f"CREATE FUNCTION {self.name}.same(x TEXT) RETURNS TEXT DETERMINISTIC RETURN x")
        self.refused("would fail INSERTs: .*same", *Q, "--map", "payload=same(doc)")
        self.sql("INSERT INTO t (doc, status) VALUES ('<xml/>', 1)")
        self.refused("would fail INSERTs: .*JSON", *OPTIONS)
        self.refused("would fail INSERTs: .*JSON", *OPTIONS, "--only-new")

    def test_only_an_update_that_fills_its_column_runs_an_expression(self):
        self.sql("INSERT INTO t (doc, status) VALUES ('no JSON', 1), ('{}', 1), ('{}', 1)")
        self.adopt("t", *Q, "--map", "payload=JSON_ARRAY(UUID(), JSON_EXTRACT(doc, '$.body'))", "--yes")
        self.sql("UPDATE t SET note = 'seen'")
        self.sql("INSERT INTO t (id, doc) VALUES (2, '{}') ON DUPLICATE KEY UPDATE note = 'again'")
        self.sql("UPDATE t SET doc = '' WHERE id < 3")
        self.assertEqual(self.outbox("status"), [])
        self.sql("""UPDATE t SET doc = '{"body": 1}' WHERE id = 3""")
        self.assertEqual(self.outbox("status"), [3])

    def test_a_due_time_is_in_the_zone_of_its_column(self):
        self.sql("ALTER TABLE t ADD created TIMESTAMP DEFAULT NOW(), ADD created_here DATETIME DEFAULT NOW()")
        self.sql("SET time_zone = '+02:00'")
        self.addCleanup(self.sql, "SET time_zone = DEFAULT")
        self.write("a")
        for time in "created", "created_here", "FROM_UNIXTIME(UNIX_TIMESTAMP(created))":
            for sign, rows in ("+", 0), ("-", 1):
                self.assertIn(f"- {rows} old rows are unsent", self.adopt(
                    "t", *OPTIONS, *READING, "--ignore", "created_here", "--time-zone", "+02:00",
                    "--map", f"due={time} {sign} INTERVAL 1 HOUR"))

    def test_a_doubtful_column_stays_so_when_a_header_reads_it(self):
        self.sql("ALTER TABLE t ADD scheduled_at TIMESTAMP NULL")
        self.refused("--map due=scheduled_at", *OPTIONS, *READING, "--map", "headers=JSON_OBJECT('at', scheduled_at)")

    def test_a_default_that_reads_another_column_keeps_its_value(self):
        self.sql("ALTER TABLE t ADD copied VARCHAR(99) DEFAULT (UPPER(doc))")
        if not self.is_mariadb:
            self.refused("wrong DEFAULT for copied", *OPTIONS)
        self.adopt("t", *OPTIONS, "--yes", *(() if self.is_mariadb else ("--no-mark",)))
        self.write("a")
        self.assertEqual(self.one("SELECT copied FROM t"), '{"KEY": "K", "BODY": "A"}')

    def test_the_dry_run_shows_the_first_message_as_it_is_sent(self):
        self.write("x" * 500)
        self.configure(publisher={"default_content_type": "text/plain"})
        self.addCleanup(self.configure, publisher={"default_content_type": "application/octet-stream"})
        said = self.adopt("t", *OPTIONS, *READING, "--map", "headers=JSON_OBJECT('n', id)").split("would become")[1]
        shown = dict(re.findall(r"^  (\w+) +(.*)", said, re.M))
        headers = json.loads(shown.pop("headers"))
        self.assertEqual(shown, {"msg_id": "id-1", "business_key": "k", "routing_key": "q", "payload": "x" * 500,
                                 "content_type": "text/plain"})
        self.assertEqual(headers, {"n": 1})
        self.assertRegex(self.adopt("t", *Q, *READING, *NEW_IDS, "--map", "payload=doc"), "msg_id +.not known yet")

    def test_a_table_that_is_adopted_already_gets_a_warning_and_no_refusal(self):
        for table, how in ("u", ()), ("v", READING + NEW_IDS):
            self.sql(f"CREATE TABLE {table} (Id SERIAL, Content TEXT, StatusName INT DEFAULT 0)")
            options = *Q, *how, "--map", "status=StatusName", "--yes"
            self.adopt(table, *options)
            self.sql(f"ALTER TABLE {table} ADD ExpiresAt DATETIME")
            self.assertRegex(self.adopt(table, *options), "warning: .* table of CAP")
