"""relmq send: what it writes, what it refuses, and what --wait says."""

import json
import secrets

from tests.rig import ENV, SOON_S, quick

from .desk import Desk, sql_queue

ORDERS = sql_queue("orders", "INSERT INTO effects VALUES (:queue, :payload.n)", max_attempts=2)
ROW = ("SELECT msg_id, business_key, exchange, routing_key, type, content_type, JSON_EXTRACT(headers, '$.a'),"
       " JSON_EXTRACT(properties, '$.reply_to'), status, payload FROM message_outbox")


class Writing(Desk):
    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE effects (queue VARCHAR(20), n INT)")
        self.set_up(ORDERS | {"bindings": [{"exchange": "shop", "routing_key": "order.*"}]})

    @quick
    def test_each_option_reaches_its_column(self):
        out = self.relmq("send", "order.new", '{"n": 1}', "--exchange", "shop", "--id", "m1", "--key", "k",
                         "--type", "t", "--header", "a=b=c", "--header", "d=", "--reply-to", "r",
                         "--delay", "1h")
        self.assertEqual(out, "wrote message m1 for exchange shop, routing key order.new, due in 1h\n")
        self.assertEqual(self.sql(ROW), 'm1 k shop order.new t application/json "b=c" "r" 4 {"n": 1}')

    def test_a_payload_comes_from_a_file_or_stdin_and_only_json_loses_its_byte_order_mark(self):
        (self.folder / "a.json").write_bytes(b"\xef\xbb\xbf[1]\r\n")
        (self.folder / "b").write_bytes(b"\xef\xbb\xbf\x00\xff")
        ids = [json.loads(self.relmq("send", "--json", "orders", *payload, input=b"{}"))["msg_id"] for payload in (
            ["a.json"], ["b"], ["-"], ["--text", "[x"], ["--text", ""], ["--content-type", "x/y", "a.json"])]
        self.assertEqual(self.sql("SELECT msg_id FROM message_outbox ORDER BY id").splitlines(), ids)
        self.assertEqual(self.sql("SELECT content_type, HEX(payload) FROM message_outbox ORDER BY id").splitlines(), [
            "application/json 5B315D0D0A", "application/octet-stream EFBBBF00FF", "application/json 7B7D",
            "application/octet-stream 5B78", "application/octet-stream ", "x/y EFBBBF5B315D0D0A"])

    def test_a_mistake_writes_nothing(self):
        (self.folder / "comma.json").write_text('{\n"n": 1,\n}')
        (self.folder / "wide").write_text("{}", encoding="utf-16")
        for arguments, text in [
                (["ordres", "{}"], "there is no queue ordres; did you mean orders?"),
                (["payments", "{}"], "the queues are orders"),
                (["--exchange", "shop", "user.new", "{}"], 'no binding to exchange "shop" matches "user.new"'),
                (["orders"], "one payload"), (["orders", "{}", "--text", "x"], "one payload"),
                (["orders", "hello"], "--text"), (["orders", "-"], "standard input is empty"),
                (["orders", "."], "cannot read ."), (["orders", "{n: 1}"], "is not JSON"),
                (["orders", "comma.json"], "comma.json is not JSON: line "), (["orders", "wide"], "is UTF-16 text"),
                (["orders", "{}", "--header", "a"], "NAME=VALUE"),
                (["orders", "{}", "--header", "a=1", "--header", "a=2"], "twice")]:
            with self.subTest(arguments):
                self.relmq("send", *arguments, status=2)
                self.assertIn(text, self.said)
        self.assertEqual(self.sql(ROW), "")
        self.relmq("send", "--force", "ordres", "{}")
        self.assertEqual(len(self.sql(ROW).splitlines()), 1)

    def test_a_payload_that_is_nearly_json_is_sent_with_a_warning(self):
        for words, given, warns in [
                (["-"], """'{"n": 1}'""", True), (["-"], '"n": 1}', True), (["--text", "{n: 1}"], "", True),
                (["--content-type", "application/json", "-"], "n=1", True), (["--text", '{"n": 1}'], "", False),
                (["--text", "[INFO] n: 1"], "", False), (["--content-type", "text/plain", "-"], "{n: 1}", False)]:
            self.relmq("send", "orders", *words, input=given)
            self.assertEqual("looks like JSON, but is not" in self.said, warns, words)
        self.assertEqual(self.sql("SELECT COUNT(*) FROM message_outbox"), "7")

    def test_a_routing_key_is_no_mistyped_queue(self):
        self.relmq("send", "--exchange", "shop", "order.s", "{}")
        self.assertEqual(self.said, "")

    def test_another_service_has_set_the_queue_up(self):
        self.configure(consumer={"queues": []}, dlx={"queues": []})
        self.relmq("send", "orders", "{}")

    @quick
    def test_an_account_that_may_only_insert_sends_and_is_told_that_it_cannot_follow(self):
        user = "w" + secrets.token_hex(4)
        self.sql(f"CREATE USER {user} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}'")
        self.addCleanup(self.sql, f"DROP USER {user}")
        self.sql(f"GRANT INSERT ON message_outbox TO {user}")
        self.configure(mysql={"user": user})
        self.relmq("send", "orders", "{}")
        self.assertIn("cannot be followed", self.relmq("send", "--wait", "orders", "{}", status=3))
        self.assertEqual(len(self.sql(ROW).splitlines()), 2)

    def test_a_signal_ends_a_wait(self):
        send = self.start("relmq", "send", "--timeout", "5m", "orders", "{}")
        self.until_logged(send, "no relay runs")
        send.terminate()
        self.assertEqual(send.wait(SOON_S), 3)


class Waiting(Desk):
    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE effects (queue VARCHAR(20), n INT)")
        self.configure(consumer={"report_interval": "1s"})

    def test_it_says_what_it_waits_for_and_ends_with_the_effect(self):
        self.set_up(ORDERS)
        out = self.relmq("send", "--json", "--timeout", "50ms", "--id", "m0", "orders", '{"n": 0}', status=3)
        self.assertEqual(json.loads(out),
                         {"msg_id": "m0", "outcome": "waiting",
                          "queues": [{"queue": None, "outcome": "waiting", "text": "no relay runs"}]})
        self.assertIn("relmq trace m0", self.said)
        send = self.start("relmq", "send", "--timeout", "5m", "orders", '{"n": 1}')
        self.until_logged(send, "no relay runs")
        self.start("relmq-publisher")
        self.until_logged(send, "waiting for orders: no consumer runs")
        self.start("relmq-consumer")
        self.ends(send)
        self.assertTrue(send.log().endswith("\norders: done\n"), send.log())
        self.assertIn("orders 1", self.sql("SELECT * FROM effects").splitlines())

    def test_a_failure_and_an_id_that_is_used_again(self):
        self.sql("CREATE TABLE once (n INT PRIMARY KEY); INSERT INTO once VALUES (1)")
        self.set_up(sql_queue("orders", "INSERT INTO once VALUES (:payload.n)", max_attempts=2), tiers=["3s"])
        self.start("relmq", "run")
        out = self.relmq("send", "--wait", "--id", "m", "orders", '{"n": 1}', status=4)
        self.assertRegex(self.said, "waiting for orders: attempt 1: statement 1: error 1062")
        self.assertRegex(out, "orders: attempt 2: statement 1: error 1062.*; it is parked")
        self.assertIn("orders: done\n", self.relmq("send", "--wait", "--id", "m", "orders", '{"n": 2}'))
        self.assertIn("orders: a duplicate", self.relmq("send", "--wait", "--id", "m", "orders", '{"n": 3}'))
        self.assertEqual(self.sql("SELECT n FROM once ORDER BY n").splitlines(), ["1", "2"])

    def test_every_queue_that_gets_the_message_counts(self):
        bound = {"bindings": [{"exchange": "shop", "routing_key": "order.*"}]}
        self.set_up(ORDERS | bound, ORDERS | {"queue": "idle"},
                    sql_queue("mail", "INSERT INTO effects VALUES (:queue, :payload.m::integer)", name="post", **bound))
        self.start("relmq", "run")
        send = "send", "--wait", "--json", "--exchange", "shop", "order.new"
        for payload, status, mail in ('{"n": 1, "m": 1}', 0, "done"), ('{"n": 2, "m": "x"}', 4, "failed"):
            seen = json.loads(self.relmq(*send, payload, status=status))
            self.assertEqual((seen["outcome"], {q["queue"]: q["outcome"] for q in seen["queues"]}),
                             (mail, {"orders": "done", "mail": mail}))
        self.assertEqual(self.sql("SELECT * FROM effects ORDER BY 1, 2").splitlines(),
                         ["mail 1", "orders 1", "orders 2"])


class Names(Desk):
    servers = ("mysql", "rabbitmq")

    def test_the_broker_is_asked_for_a_name_that_relmq_does_not_know(self):
        self.set_up(sql_queue("orders", "DO 0"))
        self.relmq("send", "ordres", "{}", status=2)
        self.assertIn("did you mean orders?", self.said)
        self.relmq("send", "--exchange", "shpo", "order.new", "{}", status=2)
        self.assertIn("there is no exchange shpo", self.said)
        self.relmq("send", "orders.parked", "{}")
        self.relmq("send", "--exchange", "amq.topic", "order.new", "{}")
        self.configure(rabbitmq={"port": self.dead_port})
        self.relmq("send", "orders", "{}")
        self.relmq("send", "other", "{}", status=1)
        self.assertIn("--force", self.said)
        self.assertEqual(len(self.sql(ROW).splitlines()), 3)
