"""relmq try: what it shows for each kind of handler, and that nothing of it lasts."""

import http.server
import json

from tests.rig import BUILD, ENV, SOURCE, quick

from .desk import Desk, sql_queue

PLACE = "INSERT INTO orders (id, note) VALUES (:payload.id, :payload.note?)"
EMIT = "INSERT INTO message_outbox (msg_id, routing_key, payload) VALUES (CONCAT(:msg_id, '/mail'), 'mail', :payload)"


class Trial(Desk):
    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE orders (id INT PRIMARY KEY, note VARCHAR(20)); INSERT INTO orders VALUES (1, 'old')")

    def handle(self, *statements, **keys):
        self.set_up(sql_queue("orders", *statements, **keys))

    def attempt(self, *arguments, status=0):
        """Also checks that the tables are as they were."""
        state = "CHECKSUM TABLE " + ", ".join(self.sql("SHOW TABLES").splitlines())
        before = self.sql(state).splitlines()
        out = self.relmq("try", *arguments, status=status)
        self.assertEqual(self.sql(state).splitlines(), before, out)  # no effect
        return out


class Sql(Trial):
    @quick
    def test_it_shows_values_changes_and_emits(self):
        update = "UPDATE orders SET note = :header.by WHERE id <= :payload.id AND :payload.id > 0"
        self.handle(PLACE, update, "SELECT 1", EMIT)
        self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('orders', 'not mine')")
        payload = '{"id": "2", "note": "it\'s \\u001b"}'
        self.assertEqual(self.attempt("orders", payload, "--id", "m", "--header", "by=é").splitlines(), [
            "message m, for the sql handler of queue orders",
            f"statement 1: {PLACE}", "    :payload.id = 2", "    :payload.note? = 'it''s \\x1b'", "    changed 1 row",
            f"statement 2: {update}", "    :header.by = 'é'", "    :payload.id = 2", "    changed 2 rows",
            "statement 3: SELECT 1", "    ran",
            f"statement 4: {EMIT}", "    :msg_id = 'm'", "    :payload = '%s'" % payload.replace("'", "''"),
            "    changed 1 row", "emits message m/mail for queue mail", f"    {payload}",
            "outcome: done", "rolled back"])

    def test_a_row_that_another_session_commits_meanwhile_is_no_emit(self):
        self.handle("DO GET_LOCK(DATABASE(), 20)", EMIT)
        other = self.session()
        other.sql("DO GET_LOCK(DATABASE(), 0)")
        trial = self.start("relmq", "try", "orders", "{}")
        self.until_logged(trial, "statement 1")
        other.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('other', ''); DO RELEASE_LOCK(DATABASE())")
        self.ends(trial)
        self.assertEqual(trial.log().count("emits"), 1, trial.log())

    def test_a_missing_path_gets_the_nearest(self):
        self.handle("DO :payload.orderId, :payload.city, :payload.lines[1].prise, :payload.firstname, :payload.none,"
                    " :header.tenat")
        out = self.attempt("orders", "--header", "tenant=a", json.dumps({
            "order_id": 1, "to": {"city": "x"}, "lines": [{"price": 1}, {"price": 2}], "first name": 1, "none": None}),
            status=4)
        lacks = " is missing  <- the payload has no such path; the nearest is :payload"
        self.assertEqual(out.splitlines()[2:8], [
            f"    :payload.orderId{lacks}.order_id", f"    :payload.city{lacks}.to.city",
            f"    :payload.lines[1].prise{lacks}.lines[1].price", f'    :payload.firstname{lacks}."first name"',
            "    :payload.none = NULL",
            "    :header.tenat is missing  <- the message has no such header; the nearest is :header.tenant"])

    def test_failures_have_the_outcome_that_a_consumer_gives(self):
        required = {"sql": "DELETE FROM orders WHERE note = 'new'", "changes": "required"}
        self.set_up(sql_queue("orders", PLACE.replace("?", ""), required, EMIT))
        for payload, text in [
                ('{"id": 1, "note": ""}', "outcome: retry in 1s: statement 1: error 1062"),
                ('{"id": 2, "note": ""}', "changed 0 rows\noutcome: retry in 1s: statement 2 changed no row"),
                ('{"id": "x", "note": ""}', "outcome: parked: statement 1: :payload.id "),
                ('{"id": 2, "notes": ""}', ":payload.note is missing  <- the payload has no such path; the nearest is"),
                ("--text=x", "outcome: parked: payload is not JSON")]:
            with self.subTest(payload):
                out = self.attempt("orders", payload, status=4)
                self.assertIn(text, out)
                self.assertNotIn("statement 3", out)

    def test_the_type_chooses_the_statements_and_a_done_id_is_named(self):
        self.set_up({"queue": "orders", "handler": {"kind": "sql", "when": [{"type": "new", "statements": [PLACE]}]}})
        self.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES ('orders', 'm')")
        self.assertRegex(self.attempt("orders", '{"id": 2}', "--type", "new", "--id", "m"), "(?s)a duplicate.*: done")
        self.assertIn('no statements for type "old"', self.attempt("orders", "{}", "--type", "old", status=4))

    def test_no_procedure_can_commit(self):
        self.handle(PLACE, "CALL p()")
        for body, status in [("UPDATE orders SET note = 'p'", 0), ("COMMIT", 1), ("START TRANSACTION", 1),
                             ("CREATE TABLE made (n INT)", 1), ("TRUNCATE orders", 1),
                             ("BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION DO 0; COMMIT; DO 0; END", 0)]:
            with self.subTest(body):
                self.sql(f"DROP PROCEDURE IF EXISTS p; CREATE PROCEDURE p () {body}")
                out = self.attempt("--call", "orders", '{"id": 2}', status=status)
                self.assertIn("the server has refused a COMMIT" if status else "outcome: done", out)
        self.assertNotIn("made", self.sql("SHOW TABLES").splitlines())

    @quick
    def test_a_table_without_transactions_is_changed_only_when_asked(self):
        self.sql("CREATE TABLE log (n INT) ENGINE=MyISAM; CREATE TABLE front (n INT);"
                 "CREATE VIEW seen AS SELECT n FROM log; CREATE PROCEDURE write_down () INSERT INTO seen VALUES (1);"
                 "CREATE TRIGGER noted AFTER INSERT ON front FOR EACH ROW CALL write_down();"
                 "CREATE PROCEDURE hidden () BEGIN PREPARE s FROM 'INSERT INTO log VALUES (1)'; EXECUTE s; END")
        self.handle(PLACE)
        self.attempt("orders", '{"id": 2}')
        self.handle(PLACE, "INSERT INTO `log` VALUES (1)")
        self.assertIn("log, a MyISAM table", self.call("relmq", "try", "--call", "orders", "{}", status=2))
        for statement in "CALL hidden()", "INSERT INTO front VALUES (1)":
            with self.subTest(statement):
                self.configure(consumer={"queues": [sql_queue("orders", PLACE, statement)]})
                self.assertRegex(self.attempt("orders", '{"id": 2}', status=1),
                                 r"note: statement 2 .*may change .*, a \w+ table.*\nno outcome: nothing has run")
        refuses = bool(self.sql("SHOW VARIABLES WHERE variable_name = 'enforce_gtid_consistency' AND value = 'ON'"))
        self.assertIn("error 1785" if refuses else "a table without transactions stay",  # as MySQL 9.7 by default
                      self.relmq("try", "--call", "orders", '{"id": 2}', status=4 if refuses else 0))
        self.assertEqual(self.sql("SELECT COUNT(*) FROM log UNION ALL SELECT COUNT(*) FROM front").splitlines(),
                         ["0" if refuses else "1", "0"])

    def test_the_server_is_changed_only_when_asked(self):
        other = self.session(user=self.config["mysql"]["user"], password=ENV["RELMQ_MYSQL_PASSWORD"])
        other.sql(f"CREATE PROCEDURE end_it () KILL {other.number('SELECT CONNECTION_ID()')};"
                  "CREATE PROCEDURE set_one () SET @a = 1, GLOBAL max_error_count = @@global.max_error_count;"
                  "CREATE PROCEDURE set_two () SET @@global.max_error_count = @@global.max_error_count;"
                  "CREATE PROCEDURE prepares () PREPARE s FROM @text;"
                  "CREATE TABLE flags (n INT, global INT, persist INT)")
        self.handle("UPDATE orders SET note = @@global.time_zone", "UPDATE flags SET persist = 1, global = 2",
                    "INSERT INTO flags (n, global, persist) SELECT 1, @@global.port, global FROM flags")
        self.attempt("orders", "{}")

        changing = ["CALL end_it()", "CALL set_one()", "CALL set_two()", "CALL prepares()"]
        if "MariaDB" in other.sql("SELECT VERSION()"):
            other.sql("CREATE PROCEDURE built () EXECUTE IMMEDIATE CONCAT('SET ', @text)")
            changing.append("CALL built()")
        for statement in changing:
            with self.subTest(statement):
                self.configure(consumer={"queues": [sql_queue("orders", statement)]})
                self.assertRegex(self.attempt("orders", "{}", status=1),
                                 "may set a global variable or end a session.*\nno outcome: nothing has run")
        self.assertEqual(other.sql("SELECT 1"), "1")

    def test_mistakes_are_named(self):
        self.handle(PLACE)
        self.configure(consumer={"queues": [sql_queue("orders", "INSERT INTO ordrs VALUES (1)")]})
        for arguments, text in [(["ordres", "{}"], "did you mean orders?"), ([], "takes a QUEUE"),
                                (["orders"], "one payload"), (["orders", "{}"], "statement 1: error 1146"),
                                (["orders", "{}", "--parked", "m", "--id", "n"], "without --id"),
                                (["orders", "--parked", "m", "--key", "k"], "without --key")]:
            with self.subTest(arguments):
                self.relmq("try", *arguments, status=2)
                self.assertIn(text, self.said)


class Service(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.seen.append(self.headers)
        answer = b'{"emit": [{"routing_key": "mail", "body": "hello", "delay_ms": 60000}]}'
        self.send_response(json.loads(body)["status"])
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_):
        pass


class OtherKinds(Trial):
    def test_http_is_shown_without_secrets_and_called_only_when_asked(self):
        service = self.http_server(Service)
        service.seen = []
        (self.folder / "headers").write_text("Authorization: Bearer secret\n")
        self.env["no_proxy"] = "*"
        handler = {"kind": "http", "headers_file": "headers",
                   "url": f"{service.url}/secret?secret"}
        self.set_up({"queue": "orders", "handler": handler})
        shown = self.attempt("orders", '{"status": 200}', "--id", "m", "--key", "k")
        self.assertEqual(service.seen, [])
        self.assertIn("    Authorization: (hidden)\n", shown)
        out = self.attempt("--call", "orders", '{"status": 200}', "--id", "m", "--key", "k")
        self.assertNotIn("secret", shown + out + self.said)
        self.assertRegex(out, r"answer: HTTP 200\n(.*\n)*emits message \S+ for queue mail, due in 1m\n    hello\n")
        [seen] = service.seen
        self.assertEqual(seen["Authorization"], "Bearer secret")
        for name in set(seen) - {"Authorization", "Host", "Accept", "Accept-Encoding", "User-Agent", "Content-Length"}:
            self.assertIn(f"    {name}: {seen[name]}\n", out)
        self.assertIn("outcome: parked: HTTP 422", self.attempt("--call", "orders", '{"status": 422}', status=4))
        self.assertIn("outcome: retry in 1s: HTTP 503", self.attempt("--call", "orders", '{"status": 503}', status=4))
        self.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES ('orders', 'm')")
        self.assertIn("would repeat the effect", self.attempt("--call", "orders", "{}", "--id", "m", status=1))
        self.assertEqual(len(service.seen), 3)
        handler["url"] = f"http://127.0.0.1:{self.dead_port}/"
        self.configure()
        self.assertIn("never had the message", self.attempt("--call", "orders", "{}", status=1))
        self.assertIn("connect", self.said)

    @quick
    def test_exec_gets_the_line_that_is_shown(self):
        script = """head -n 1 > got; echo '{"id": "m", "verdict": "reject", "reason": "no stock"}'; cat"""
        self.set_up({"queue": "orders", "handler": {"kind": "exec", "command": ["sh", "-c", script]}})
        self.attempt("orders", "{}")
        self.assertFalse((self.folder / "got").exists())
        out = self.attempt("--call", "orders", "[1]", "--id", "m", status=4)
        self.assertIn("    " + (self.folder / "got").read_text() + "outcome: parked: no stock\n", out)

    @quick
    def test_a_plugin_runs_only_when_asked_and_cannot_commit(self):
        self.sql("CREATE TABLE effects (id BLOB, `key` BLOB, body BLOB, attempt INT)")
        self.set_up({"queue": "orders", "handler": {"kind": "plugin", "path": str(BUILD / "tests/test_plugin.so")}})
        self.assertIn("--call runs it", self.attempt("orders", "--text", "abort"))
        for order, status, text in [("fine", 0, "outcome: done"), ("reject", 4, "outcome: parked"),
                                    ("commit", 1, "has refused a COMMIT"), ("kill", 1, "no outcome")]:
            self.assertIn(text, self.attempt("--call", "orders", "--text", order, status=status))

    def test_a_plugin_takes_only_the_steps_that_are_left(self):
        self.sql("DROP TABLE orders;" + (SOURCE / "examples/steps/schema.sql").read_text())
        self.set_up({"queue": "orders",
                     "handler": {"kind": "plugin", "path": str(BUILD / "tests/integration/libtest_order_steps.so")}})
        order = "--call", "orders", "--id", "m", "--key", "anna", "--text", "sold out"
        self.attempt(*order, status=4)
        self.sql("INSERT INTO message_step (consumer, entity, step) VALUES ('orders', 'm', 'taken from stock')")
        self.attempt(*order)

    def test_a_saga_shows_its_next_command_and_a_participant_its_answer(self):
        self.configure(consumer={"queues": [sql_queue("stock", PLACE)]},
                       sagas=[{"name": "order", "queue": "saga", "steps": [
                           {"name": "stock", "command": "stock", "optional": True}]}])
        self.relmq("setup")
        out = self.attempt("saga", '{"id": 2}', "--id", "m")
        self.assertIn("emits message m/order/stock for queue stock", out)
        headers = json.loads(out.split("    headers ")[1].splitlines()[0])
        self.assertRegex(self.attempt("stock", '{"id": 2}', "--id", "m/order/stock", "--reply-to", "saga",
                                      *(f"--header={name}={value}" for name, value in headers.items())),
                         r"emits message \S+ for queue saga.*\n    headers .*done")


class Parked(Trial):
    def test_a_fix_is_tried_before_the_replay(self):
        self.handle("INSERT INTO orders VALUES (:payload.id, :header.by)", max_attempts=2)
        run = self.start("relmq", "run")
        for name in "a", "b":
            self.relmq("send", "--wait", "--id", name, "--key", "k", "--header", "by=me", "orders",
                       '{"id": %s}' % ("1" if name == "a" else '"x"'), status=4)
        self.stop(run)
        self.assertIn("retry in 1s: statement 1: error 1062", self.attempt("orders", "--parked", "a", status=4))
        self.handle("REPLACE INTO orders VALUES (:payload.id, CONCAT(:header.by, :business_key, :attempt))")
        out = self.attempt("orders", "--parked", "a")
        self.assertRegex(out, "was parked for: statement 1: error 1062")
        self.assertIn("    :header.by = 'me'\n    :business_key = 'k'\n    :attempt = 1\n", out)
        self.relmq("try", "orders", "--parked", "c", status=1)
        self.assertIn("no parked message has this id", self.said)
        export = self.relmq("parked", "export")
        (self.folder / "lines").write_text(export)
        (self.folder / "array.json").write_text(json.dumps([json.loads(m) for m in export.splitlines()], indent=2))
        for name in "lines", "array.json":
            self.assertIn("2 messages: 1 done, 1 failed", self.attempt("orders", name, status=4))
            self.assertEqual(self.attempt("orders", name, "--parked", "a"), out)
        (self.folder / "cut").write_text(export[:-9])
        (self.folder / "noted.jsonl").write_text("// for Anna\n" + export)
        (self.folder / "nul").write_text(export.replace('"me"', '"m\\u0000e"'))
        for arguments, text in [(["send", "orders", "noted.jsonl"], "a comment is not allowed"),
                                (["try", "orders", "nul"], "nul, message 1: no JSON object"),
                                (["try", "orders", "cut"], "cut, message 2: not JSON"),
                                (["try", "--call", "orders", "lines"], "takes one message"),
                                (["send", "orders", "lines"], "relmq parked import")]:
            self.assertEqual(self.relmq(*arguments, status=2), "")
            self.assertIn(text, self.said)

    @quick
    def test_a_corrected_body_is_tried_as_its_replay_sends_it(self):
        class Mailer(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = self.rfile.read(int(self.headers["Content-Length"]))
                self.server.seen.append((self.headers["Idempotency-Key"], body))
                self.send_response(200 if b"@" in body else 422)
                self.send_header("Content-Length", "0")
                self.end_headers()

            def log_message(self, *_):
                pass

        service = self.http_server(Mailer)
        service.seen = []
        self.env["no_proxy"] = "*"
        self.set_up({"queue": "mails", "handler": {"kind": "http", "url": service.url}})
        run = self.start("relmq", "run")
        self.relmq("send", "--wait", "--id", "m", "mails", '{"to": "anna"}', status=4)
        self.until(lambda: self.relmq("parked", "export"))  # --wait may end at the record, before the parking
        trial = "try", "--call", "mails", "--parked", "m"
        self.relmq(*trial, '{"to": "anna@a"', status=2)
        self.assertIn("JSON", self.said)
        (self.folder / "fixed.json").write_text('{"to": "anna@a"}\n')
        out = self.relmq(*trial, "fixed.json")
        self.assertIn("its replay repeats this call with the same id", out)
        self.relmq("parked", "replay", "m", "--edit", "fixed.json", "--yes")
        self.until(lambda: len(service.seen), 3)
        self.stop(run)
        self.assertEqual(service.seen[1:], [(service.seen[0][0], b'{"to": "anna@a"}')] * 2)

    def test_a_consumer_with_another_configuration_is_named(self):
        self.handle(PLACE, max_attempts=1)
        run = self.start("relmq", "run")
        self.relmq("send", "--wait", "--id", "m", "orders", '{"id": 1, "note": "n"}', status=4)
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer", "1")
        self.assertNotIn("consumer", self.relmq("try", "orders", "--parked", "m", status=4))
        self.handle(PLACE.replace("INSERT", "REPLACE"), max_attempts=1)
        named = f"the running consumer {run.pid} on "
        self.assertIn(named, self.relmq("try", "orders", "--parked", "m"))
        self.stop(run)
        self.assertNotIn("consumer", self.relmq("try", "orders", "--parked", "m"))


class ParkedWithBroker(Parked):
    servers = ("mysql", "rabbitmq")
