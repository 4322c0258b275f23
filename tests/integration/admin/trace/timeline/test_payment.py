"""One true answer about one payment: by each of its names, in each place, and in each service."""

import json
import signal

from tests.integration.admin.develop.trying.desk import Desk, sql_queue
from tests.rig import manage, quick
from tests.rig.ports import reserve_port

BOOK = "INSERT INTO effects VALUES (:payload.payment)"
REFUSE = "SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = 'the account is closed'"
PAYMENTS = [{"exchange": "payments", "routing_key": "payment.*"}]


class Payments(Desk):
    servers = ("mysql", "rabbitmq")

    def setUp(self):
        super().setUp()
        self.sql("CREATE TABLE effects (n INT)")

    def write(self, msg_id, payment, key="", to=("payments", "payment.taken"), **members):
        self.sql("INSERT INTO message_outbox (msg_id, business_key, exchange, routing_key, payload)"
                 " VALUES (%s, %s, %s, %s, %s)", msg_id, key, *to, json.dumps({"payment": payment} | members))

    def publish(self, queue, payment, **properties):
        """As another program would, or the broker when it parks a message."""
        manage("POST", f"exchanges/{self.name}/amq.default/publish", {
            "routing_key": queue, "properties": properties, "payload_encoding": "string",
            "payload": json.dumps({"payment": payment})})

    def trace(self, *arguments, **options):
        return json.loads(self.relmq("trace", "--json", *arguments, **options))

    def places(self, *arguments, **options):
        return sorted((place["msg_id"], place["consumer"] or "", place["state"])
                      for place in self.trace(*arguments, **options)["now"])

    def until_verdict(self, value, verdict, **options):
        self.until(lambda: self.relmq("trace", value, status=(0, 1), **options).splitlines()[0], verdict)


class OneService(Payments):
    @quick
    def test_a_parked_copy_is_found_beside_the_one_that_is_done(self):
        self.set_up(sql_queue("loyalty", BOOK, once_per="payload.payment", bindings=PAYMENTS),
                    sql_queue("ledger", REFUSE, max_attempts=1, bindings=PAYMENTS))
        self.write("m1", 5004)
        self.write("other", 50041, note="5004")
        self.assertEqual(self.places("5004"), [("m1", "", "pending")])
        self.until_verdict("5004", "5004 is not finished: unsent in the outbox.")

        self.start("relmq", "run")
        for value in "5004", "m1":
            self.until_verdict(value, f"{value} has failed in part: parked in ledger; done in loyalty.")
        self.assertEqual(self.places("--key", "5004"), [("m1", "ledger", "parked"), ("m1", "loyalty", "done")])
        self.assertEqual(self.trace("--key", "m1", status=1)["outcome"], "not-found")

        self.write("m2", 5004)
        self.until_verdict(
            "5004", "5004 has failed in part: 2 parked in ledger; done in loyalty; dropped as a duplicate in loyalty.")
        self.assertEqual(self.trace("5004")["outcome"], "failed")

    def test_a_message_that_a_blocked_consumer_has_fetched_leaves_the_verdict_open(self):
        self.sql("CREATE TABLE accounts (n INT PRIMARY KEY); INSERT INTO accounts VALUES (1)")
        self.configure(consumer={"report_interval": "100ms"})
        self.set_up(sql_queue("loyalty", BOOK, once_per="payload.payment", bindings=PAYMENTS),
                    sql_queue("ledger", "UPDATE accounts SET n = 1", bindings=PAYMENTS))
        self.start("relmq", "run")

        with self.session() as blocker:
            blocker.sql("BEGIN; SELECT * FROM accounts FOR UPDATE")
            self.write("m1", 5004)
            self.until_verdict(
                "5004", "5004 is done wherever it was found: done in loyalty. Not searched: queue ledger.")
        self.until_verdict("5004", "5004 is done: 2 done in ledger, loyalty.")

    def test_messages_that_no_table_knows_are_found_in_the_parking_queue(self):
        self.set_up(sql_queue("ledger", BOOK, once_per="payload.payment"))
        self.publish("ledger.parked", 5004, message_id="m1")
        self.publish("ledger.parked", 5004)
        self.publish("ledger.parked", 7, message_id="m1/1", headers={"x-relmq-key": "anna"})
        self.publish("ledger.parked", 8, message_id="m10")

        everything = [("", "ledger", "parked"), ("m1", "ledger", "parked"), ("m1/1", "ledger", "parked")]
        self.until(lambda: self.places("5004", status=(0, 1)), everything)
        self.assertEqual(self.places("m1"), everything[1:])
        self.assertEqual(self.places("anna"), everything[2:])

        listed = [json.loads(line)["id"] for line in self.relmq("parked", "export").splitlines()]
        self.assertEqual(listed, ["m1", None, "m1/1", "m10"], "the messages keep their order")

    def test_it_says_where_it_could_not_look(self):
        self.set_up(sql_queue("ledger", BOOK, once_per="payload.payment"))
        said = self.relmq("trace", "5004", status=1)
        self.assertEqual(said.splitlines()[0], "5004 was not found.")
        self.assertNotIn("never", said)

        self.publish("ledger", 5004, message_id="m1")
        self.until_verdict("5004", "5004 was not found. Not searched: queue ledger.")

        for n in range(11):
            self.publish("ledger.parked", n, message_id=f"p{n}")
            self.write(f"u{n}", n, to=("", "ledger"))
        self.until_verdict("5004", "5004 was not found. Not searched: queue ledger.parked, queue ledger,"
                           " a part of message_outbox.", fail="trace.bound_messages=1")

        self.assertEqual(self.trace("5004", config={"rabbitmq": {"port": self.dead_port}}, status=1)["not_searched"],
                         ["the broker"])
        unlisted = {"consumer": {"queues": []}, "dlx": {"queues": []}}
        self.assertEqual(self.trace("5004", config=unlisted, status=1)["not_searched"], ["queue ledger"])

    def test_a_parked_message_that_another_tool_has_taken_is_missing(self):
        self.set_up(sql_queue("ledger", REFUSE, max_attempts=1, once_per="payload.payment"))
        self.write("m1", 5004, to=("", "ledger"))
        run = self.start("relmq", "run")
        self.until(lambda: "m1" in self.relmq("parked", "list", status=(0, 1)))
        self.stop(run)
        self.sql("UPDATE message_failure SET state_at = state_at - INTERVAL 1 HOUR")
        self.until_verdict("m1", "m1 has failed: parked in ledger.")

        manage("DELETE", f"queues/{self.name}/ledger.parked/contents")
        self.until_verdict("m1", "m1 has failed: missing in ledger. Not searched: queue ledger.parked.")
        self.until_verdict("5004", "5004 was not found. Not searched: queue ledger.parked.")

    def test_a_dropped_message_is_found_by_its_value(self):
        self.set_up(sql_queue("ledger", BOOK), sql_queue("loyalty", BOOK, once_per="payload.payment"))
        self.publish("ledger.parked", 5004, message_id="m1")
        self.until_verdict("5004", "5004 has failed: parked in ledger.")
        self.relmq("parked", "drop", "m1", "--yes", "1", "--save", str(self.folder / "saved"))
        self.until_verdict("5004", "5004 has failed: dropped in ledger.")

    def test_a_message_that_is_parked_during_the_trace_leaves_the_verdict_open(self):
        self.set_up(sql_queue("ledger", REFUSE, max_attempts=1, once_per="payload.payment"))
        hold = self.folder / "hold"
        hold.touch()
        trace = self.start("relmq", "trace", "5004", fail=f"trace.letters_read=hold:{hold}")
        self.until(lambda: hold.stat().st_size)

        self.write("m1", 5004, to=("", "ledger"))
        self.start("relmq", "run")
        self.until_sql("SELECT COUNT(*) FROM message_failure WHERE state = 2", 1)
        hold.unlink()
        self.ends(trace, status=1)
        self.assertRegex(trace.log(), "5004 was not found. Not searched: .*queue ledger.parked")

    def test_a_command_and_a_trace_never_read_a_parking_queue_together(self):
        self.set_up(sql_queue("ledger", BOOK))
        self.publish("ledger.parked", 5004, message_id="m1")
        self.until_verdict("m1", "m1 has failed: parked in ledger.")

        hold = self.folder / "hold"
        for first, second in (["trace", "m1"], ["parked", "replay", "--yes"]), (["parked", "list"], ["trace", "m1"]):
            hold.write_text("")
            reader = self.start("relmq", *first, fail=f"dlx.given_back=hold:{hold}")
            self.until(lambda: hold.stat().st_size)
            said = self.call("relmq", *second, fail="dlx.reading_s=1", status=1)
            self.assertRegex(said, "ledger.parked.* another reader")
            hold.unlink()
            self.ends(reader)
        self.until_verdict("m1", "m1 has failed: parked in ledger.")

    def test_a_frozen_consumer_leaves_the_verdict_open(self):
        self.configure(consumer={"report_interval": "100ms"})
        self.set_up(sql_queue("ledger", BOOK))
        consumer = self.start("relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer WHERE JSON_CONTAINS(report, 'true', '$.subscribed')", 1)
        consumer.send_signal(signal.SIGSTOP)
        self.addCleanup(consumer.send_signal, signal.SIGCONT)
        self.publish("ledger", 5004, message_id="m1")
        self.until(lambda: "does not report" in self.relmq("trace", "m1", status=1))

    def test_a_replay_that_the_broker_has_parked_again_is_parked(self):
        self.set_up(sql_queue("ledger", BOOK))
        self.sql("INSERT INTO message_failure (consumer, msg_id, queue, state) VALUES ('ledger', 'm1', 'ledger', 4)")
        self.assertEqual(self.places("m1"), [("m1", "ledger", "replayed")])
        self.publish("ledger.parked", 5004, message_id="m1")
        self.until(lambda: self.places("m1"), [("m1", "ledger", "parked")])


class WithoutBroker(Payments):
    servers = ("mysql",)

    def test_waiting_and_parked_messages_are_found_by_each_part_of_once_per(self):
        once_per = ["payload.tenant", "payload.payment"]
        self.set_up(sql_queue("ledger", REFUSE, max_attempts=1, once_per=once_per),
                    sql_queue("loyalty", BOOK, once_per=once_per), sql_queue("mail", "DO 0"))
        for msg_id, queue in ("m1", "ledger"), ("m2", "loyalty"), ("m3", "loyalty"), ("m4", "mail"):
            self.write(msg_id, 5004, to=("", queue), tenant="a/b")
        self.write("m5", 1, to=("", "loyalty"), tenant="c/5004")

        self.start("relmq-publisher")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 5)
        self.assertEqual(self.places("5004"), [("m1", "ledger", "waiting"), ("m2", "loyalty", "waiting"),
                                               ("m3", "loyalty", "waiting"), ("m4", "mail", "waiting")])

        self.start("relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 0)
        for value in "5004", "a/b", r"a\/b/5004":
            self.assertCountEqual([place[1:] for place in self.places(value)],
                                  [("ledger", "parked"), ("loyalty", "done"), ("loyalty", "duplicate")], value)
        self.trace("b", status=1)

    def test_a_saga_appears_with_the_message_that_started_it(self):
        self.configure(sagas=[{"name": "pay", "queue": "pay.saga", "steps": [
            {"name": "book", "command": "ledger", "undo": "ledger.undo"},
            {"name": "mail", "command": "mail", "undo": "mail.undo"}]}])
        self.set_up(sql_queue("ledger", BOOK, once_per="payload.payment"),
                    sql_queue("ledger.undo", "DO 0", undoes="ledger"),
                    sql_queue("mail", REFUSE, max_attempts=1), sql_queue("mail.undo", "DO 0", undoes="mail"))
        self.write("start", 5004, key="anna", to=("", "pay.saga"))
        self.start("relmq", "run")
        self.until(lambda: self.trace("anna")["outcome"], "undone")

        whole = self.places("start")
        (undo,) = [msg_id for msg_id, consumer, _ in whole if consumer == "ledger.undo"]
        self.assertEqual((self.places("anna"), self.places(undo)), (whole, whole))
        self.assertEqual(self.places("5004"), whole)
        self.assertIn("anna was undone: undone in saga pay; 2 left out in mail, mail.undo; ",
                      self.relmq("trace", "anna"))


class TwoServices(Payments):
    """Only loyalty knows the payment's number, and the ledger has another database."""

    def setUp(self):
        super().setUp()
        self.ledger = self.create_database(self.name + "_ledger")
        (self.folder / "secret").write_text("s3cret-of-services")
        ports = {name: reserve_port(self.enterContext) for name in ("loyalty", "accounts")}
        listed = {name: [{"name": name, "url": f"http://127.0.0.1:{port}/", "timeout": "1m"}]
                  for name, port in ports.items()}

        self.configure(serve={"secret_file": "secret", "port": ports["loyalty"]}, services=listed["accounts"])
        self.set_up(sql_queue("loyalty", BOOK, once_per="payload.payment", bindings=PAYMENTS))
        self.its = {"mysql": {"database": self.name + "_ledger"}, "dlx": {"queues": []}, "services": listed["loyalty"],
                    "consumer": {"queues": [sql_queue("ledger", REFUSE, max_attempts=1, bindings=PAYMENTS)]},
                    "serve": {"port": ports["accounts"]}}
        self.relmq("setup", config=self.its)
        self.servers_of_pages = [self.start("relmq", "serve", config=config) for config in ({}, self.its)]
        for server in self.servers_of_pages:
            self.until_logged(server, "listening on")

    def test_each_service_gives_the_same_answer(self):
        self.start("relmq-consumer")
        self.start("relmq-consumer", config=self.its)
        relay = self.start("relmq-publisher")
        self.write("m1", 5004)
        unread = " Not searched: a part of service accounts."
        self.until_verdict("5004", "5004 has failed in part: parked in ledger at accounts; done in loyalty." + unread)
        self.until_verdict("5004", "5004 has failed in part: parked in ledger; done in loyalty at loyalty.",
                           config=self.its)

        self.publish("ledger.parked", 6, message_id="m2")
        self.write("m2", 6, to=("", "loyalty"))
        self.until_verdict("6", "6 has failed in part: parked in ledger at accounts; done in loyalty." + unread)

        self.stop(relay, self.servers_of_pages[1])
        self.until_verdict(
            "5004", "5004 is done wherever it was found: done in loyalty. Not searched: service accounts.")

    def test_the_start_of_a_saga_at_another_service_leads_back_to_this_one(self):
        self.ledger.sql("INSERT INTO message_saga (id, name, state, plan, progress, history, payload)"
                        " VALUES ('start', 'pay', 4, '{}', '{}', '[]', '')")
        self.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES ('loyalty', 'start/pay/done');"
                 "INSERT INTO message_step (consumer, entity, step, msg_id)"
                 " VALUES ('loyalty', '5004', 'paid', 'start/pay/done')")
        self.publish("loyalty.parked", 1, message_id="start/pay/book/bank")
        self.until_verdict(
            "5004", "5004 has failed in part: parked in loyalty; 2 done in loyalty, saga pay at accounts.")

    def test_an_unsent_message_is_found_by_the_value_that_its_receiver_reads(self):
        self.ledger.sql("INSERT INTO message_outbox (msg_id, routing_key, payload)"
                        """ VALUES ('m1', 'loyalty', '{"payment": 5004}')""")
        self.until_verdict("5004", "5004 is not finished: unsent in the outbox.", config=self.its)
        self.until_verdict("5004", "5004 was not found. Not searched: a part of service accounts.")
