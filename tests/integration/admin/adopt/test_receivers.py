"""Tables with a row for each receiver of an event: the question, and its two answers."""

import re
import shlex
import threading

from tests.rig import quick

from .adopting import READING, Adopting, Q

QUESTION = "may have a row for each receiver of an event, because "
ONLY = ("--map", "only=x = 'mq'")


class Receivers(Adopting):
    def prepare(self):
        super().prepare()

    def create(self, columns, rows=()):
        """Each row has a payload, and then a value for each of the columns."""
        self.sql("DROP TABLE IF EXISTS t; CREATE TABLE t (id INT AUTO_INCREMENT PRIMARY KEY,"
                 f" status INT NOT NULL DEFAULT 0, payload MEDIUMTEXT, {columns})")
        self.write(*rows)

    def write(self, *rows):
        if rows:
            values = ", ".join(f"(NULL, 0{', %s' * len(row)})" for row in rows)
            self.sql(f"INSERT INTO t VALUES {values}", *(value for row in rows for value in row))

    def asks(self, evidence, *options):
        for way in (), READING:
            said = self.adopt("t", *Q, *way, "--map", "msg_id=id", *options, "--yes", status=1)
            self.assertIn(QUESTION + evidence, said)
        self.assertEqual((self.triggers(), self.outbox("id")), ([], []))
        return said

    def passes(self, *options):
        self.assertNotIn(QUESTION, self.adopt("t", *Q, *options))

    def sent(self):
        return [int(payload) for payload in self.outbox("payload")]


class Question(Receivers):
    @quick
    def test_rows_of_one_event_differ_in_a_column_of_any_name(self):
        for column, values in (("x VARCHAR(9)", ("mq", "mail")), ("x TEXT", (None, "mail")), ("x INT", (1, 2)),
                               ("x ENUM('a', 'b')", "ab"), ("x BINARY(16)", (b"\xff" * 16, b"\0" * 16))):
            self.create(f"trace_id INT, {column}", [(7, n, value) for n, value in enumerate(values)])
            self.asks("x differs between rows of the same event")
        self.passes("--ignore", "x")

    def test_one_event_among_many_and_large_ones(self):
        self.create("x VARCHAR(9)", [(n, "mq") for n in range(6000)] + [("7" * 2**20, x) for x in ("mq", "mail")])
        self.asks("x differs")

    def test_an_id_joins_rows_whose_payloads_differ(self):
        self.create("event_id CHAR(9), x CHAR(9)", [(1, "e1", "a"), (2, "e1", "b"), (3, "e2", "a")])
        self.asks("x differs")
        self.create("uuid CHAR(9), x CHAR(9)", [(1, "of-row-1", "a"), (1, "of-row-2", "b")])
        self.asks("x differs")

    def test_an_ordinary_name_needs_several_events(self):
        self.create("owner CHAR(9)", [(n, owner) for n in range(3) for owner in ("billing", "mail")])
        self.asks("owner differs")

    def test_values_that_name_code(self):
        for value in "shop.Mailer#send(shop.Paid)", "shop.Mailer.on(Paid, Meta)", "App\\Mail::send", "SendMailHandler":
            self.create("x VARCHAR(1000)", [(1, value)])
            self.asks("x names code")

    @quick
    def test_an_empty_table(self):
        for name in ("handler_id", "LISTENER", "subscriberName", "consumer_group", "destination", "target_system",
                     "bean_name", "job_class", "subscription_id", "user_handler"):
            self.create(f"{name} VARCHAR(1000)")
            self.asks(f"{name} has the name of a receiver")

        self.sql("CREATE TABLE subscribers (id INT PRIMARY KEY)")
        for columns, evidence in (("event_id CHAR(36), x INT, UNIQUE (event_id, x)", "shares a unique key"),
                                  ("x INT, FOREIGN KEY (x) REFERENCES subscribers (id)", "refers to a table"),
                                  ("x CHAR(9) COMMENT 'bean of the listener'", "has a comment")):
            self.create(columns)
            self.asks(f"x {evidence}")

    def test_a_destination_counts_only_while_it_routes_nothing(self):
        self.create("destination CHAR(9), topic CHAR(9)", [(1, "a", "t"), (1, "b", "t")])
        self.assertNotIn(QUESTION, self.adopt("t", "--map", "routing_key=destination"))
        self.asks("destination differs")

    @quick
    def test_ordinary_columns_are_not_asked_about(self):
        columns = ("created_by CHAR(40), trace_id CHAR(9), tenant_id CHAR(9), partition_no INT, retry_count INT,"
                   " record_type CHAR(40), target_id INT, region CHAR(9), reference CHAR(9), handler_error TEXT,"
                   " place POINT, event_id CHAR(9), UNIQUE (tenant_id, event_id)")
        self.create(columns)
        self.passes()
        for payload in (lambda n: n), (lambda n: "{}"):
            self.create(columns, [(payload(n), f"shop.Orders#place{n % 2}", f"t{n}", "abc"[n % 3], n % 8, n % 2,
                                   ("shop.Paid", "shop.ConsumerAdded")[n % 2], n, ("eu", "us")[n % 2], f"r{n}",
                                   None, None, None) for n in range(40)])
            self.passes()

        self.create("subscriber_id INT", [(n, n) for n in range(100)])
        self.passes()

    def test_payloads_that_are_equal_by_chance(self):
        for name in "shop_id", "order_id", "x":
            for index in "UNIQUE", "":
                self.create(f"event_id CHAR(9) {index}, {name} INT", [(n // 2, f"e{n}", n % 2) for n in range(60)])
                self.passes()
            for values in 2, 20, 2000:
                self.create(f"{name} INT", [(n, n % values) for n in range(1000)] + [("{}", 0), ("{}", 1)])
                self.passes()

        self.create("aggregate_id INT, x CHAR(9)", [(n % 25, n % 25, f"web{n % 3}") for n in range(30)])
        self.passes()
        self.create("x INT", [(n % 1499, n * n % 1009) for n in range(5000)])  # such as products and their buyers
        self.passes()
        self.create("type CHAR(9), version INT", [(n, *step) for n in range(30) for step in (("new", 1), ("paid", 2))])
        self.passes()

    def test_ordinary_values_that_look_like_code(self):
        for values in (("2001:db8::a1", "fe80::b"), ("App\\Events\\OrderPaid", "App\\Events\\NewSubscriber"),
                       ("Order", "PrintJob"), ("orders#create", "orders#update")):
            self.create("x VARCHAR(80)", [(n, values[n % 2]) for n in range(30)])
            self.passes()

    def test_rows_outrank_an_ordinary_word_in_the_name(self):
        rows = [(n, "RabbitHandler") for n in range(30)] + [(n, "MailHandler") for n in range(8)]
        for name in "source", "request_handler", "handler_hash", "listener_source":
            self.create(f"{name} CHAR(20)", rows)
            self.asks(f"{name} differs")

    def test_other_names_of_the_events_id(self):
        for name in "event_uuid", "domain_event_id", "EventGuid":
            self.create(f"{name} CHAR(9), x CHAR(9)", [(n, f"e{n // 2}", "ab"[n % 2]) for n in range(20)])
            self.asks("x differs")
            self.create(f"{name} CHAR(9), x CHAR(9), UNIQUE ({name}, x)")
            self.asks("x shares a unique key")

    def test_rows_of_many_shapes(self):
        for column, values in ("x JSON", ('{"to": "a"}', '{"to": "b"}')), ("x BOOL", (0, 1)):
            self.create(column, [(n, value) for n in range(30) for value in values])
            self.asks("x differs")

        self.create("x CHAR(9)", [(n, x) for n in range(100) for x in ("mq", f"h{n}")])
        self.asks("x differs")
        self.create("uuid CHAR(9), x CHAR(9)", [(n // 2, n, "ab"[n % 2]) for n in range(60)] + [(99, "same", "a")] * 2)
        self.asks("x differs")
        for name in "topic", "type":
            self.create(f"{name} CHAR(9), x CHAR(9)", [(n, x * 2, x) for n in range(30) for x in "ab"])
            self.assertIn(QUESTION + "x differs", self.adopt("t", "--exchange", "e", status=1))

    def test_copying_the_column_into_the_message_is_no_answer(self):
        self.create("event_id CHAR(9), handler CHAR(9)", [(n, n, x) for n in range(30) for x in ("mq", "mail")])
        for pair in ("msg_id=CONCAT(event_id, '/', handler)", "headers=JSON_OBJECT('h', handler)", "type=handler",
                     "business_key=handler", "aggregate_type=handler"):
            self.asks("handler differs", "--map", pair)
        self.passes(*READING, "--map", "msg_id=id", "--map", "hold=handler <> 'mq'")

    def test_three_events_are_enough_to_show_receivers(self):
        self.create("x CHAR(9)", [(n, x) for n in range(3) for x in "ab"])
        self.asks("x differs")

    def test_an_adopted_table_only_gets_a_warning(self):
        for way in (), (*READING, "--map", "msg_id=id"):
            self.create("x CHAR(9)")
            self.adopt("t", *Q, *way, "--yes")
            self.write((1, "mq"), (1, "mail"))
            self.assertIn(QUESTION, self.adopt("t", *Q, *way, "--yes"))
            self.sql(f"DELETE FROM {self.name}.message_outbox")
            self.adopt("t", "--undo", "--yes")


class Answers(Receivers):
    def setUp(self):
        super().setUp()
        self.create("x VARCHAR(9)", [(1, "mq"), (1, "mail"), (2, None)])

    def only_the_brokers_rows_go(self):
        self.write((3, "mail"), (3, "mq"), (4, None), (5, "mq"))
        self.until(self.sent, [1, 3, 5])
        self.assertEqual(self.sql("SELECT DISTINCT x, status FROM t ORDER BY x"), "NULL 0\nmail 0\nmq 1")
        self.assertEqual(self.problems(), {})

    @quick
    def test_triggers_with_the_proposed_option(self):
        proposed = shlex.split(re.search("`(--map only=.*?)`", self.asks("x differs"))[1])
        self.assertIn("The table has 2 such rows", self.adopt("t", *Q, *proposed))
        self.adopt("t", *Q, *proposed, "--yes")
        self.only_the_brokers_rows_go()

        self.sql("UPDATE t SET status = 1 WHERE x = 'mail'; UPDATE t SET status = 0, payload = 9 WHERE x = 'mail';"
                 "INSERT INTO t VALUES (2, 0, 8, 'mail') ON DUPLICATE KEY UPDATE payload = 8, status = VALUES(status)")
        self.assertEqual((self.sent(), self.number("SELECT status FROM t WHERE id = 2")), ([1, 3, 5], 0))
        self.assertIn("with another mapping", self.adopt("t", *Q, "--map", "only=x = 'mail'", "--yes", status=1))

    @quick
    def test_a_repeated_command_must_not_forget_the_condition(self):
        for way in (), (*READING, "--map", "msg_id=id"):
            self.adopt("t", *Q, *ONLY, *way, "--yes")
            if not way:
                self.assertIn("with another mapping", self.adopt("t", *Q, "--yes", status=1))
                self.sql("CREATE TABLE copy LIKE t; INSERT INTO copy SELECT * FROM t; DROP TABLE t;"
                         "RENAME TABLE copy TO t")

            self.assertIn("take all rows with `--map only=`", self.adopt("t", *Q, *way, "--yes", status=1))
            self.assertEqual(self.sql("SELECT status FROM t WHERE x = 'mail'"), "0")
            self.adopt("t", *Q, *way, "--map", "only=", "--yes")
            self.adopt("t", *Q, *way, "--yes")

            self.sql(f"DELETE FROM {self.name}.message_outbox")
            self.adopt("t", "--undo", "--yes")
            self.create("x VARCHAR(9)", [(1, "mq"), (1, "mail")])

    def test_a_script_for_a_dba(self):
        self.as_dba(self.adopt("t", *Q, *ONLY, "--print", "sql"))
        self.only_the_brokers_rows_go()

    def test_reading_while_the_application_does_its_own_jobs(self):
        def work():
            with self.app_session() as session:
                while not done.is_set():
                    session.sql("INSERT INTO t VALUES (NULL, 1, 0, 'job'); DO SLEEP(0.02)")

        done, worker = threading.Event(), threading.Thread(target=work)
        worker.start()
        try:
            self.adopt("t", *Q, *ONLY, *READING, "--map", "msg_id=id", "--wait", "500ms", "--yes")
        finally:
            done.set()
            worker.join()
        self.sql("DELETE FROM t WHERE x = 'job'")
        self.relay()
        self.only_the_brokers_rows_go()

        self.sql("UPDATE t SET status = 7 WHERE x = 'mail'")
        self.write((6, "mq"))
        self.until(self.sent, [1, 3, 5, 6])
        self.assertEqual(self.problems(), {})

    def test_a_table_without_a_status_keeps_the_other_rows(self):
        self.sql("ALTER TABLE t DROP status")
        self.adopt("t", *Q, *ONLY, "--all-unsent", "--yes")
        self.assertEqual((self.sent(), self.sql("SELECT x FROM t ORDER BY id")), ([1], "mail\nNULL"))

    def test_conditions_that_cannot_work(self):
        self.assertIn("needs a condition", self.adopt("t", *Q, "--map", "only=x", status=1))
        for column in "status", "id":  # the two triggers would judge a row differently
            said = self.adopt("t", *Q, "--map", f"only=x = 'mq' AND {column} < 9", status=1)
            self.assertIn(f"a wrong {column}", said)
        self.assertIn("no row meets the condition", self.adopt("t", *Q, "--map", "only=x = 'qm'"))
