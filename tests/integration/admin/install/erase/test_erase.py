"""`relmq erase` on messages that relays and consumers have brought into each state."""

import json
import re
import time

from tests.rig import manage

from .customers import PASSING, Customers, secret

LATER = "2037-01-01 00:00:00"
UNFINISHED = ["abandoned", "failed", "held1", "held2", "parked", "pending", "retry", "scheduled", "table"]


class Erase:
    """The tests for both modes."""

    def fill(self):
        """Anna's and Bert's messages in every state. Anna's fail last, so that the reports have her texts."""
        self.configure(checks=[{"name": "notes", "expected": {"sql": "SELECT 'anna', CONCAT('SEC', SUBSTRING('"
                                                              + secret("anna") + "', 4)) UNION SELECT 'bert', 'b'"},
                                "found": {"sql": "SELECT 'anna', '' UNION SELECT 'bert', ''"}}],
                       alerts={"after": "0s", "interval": "200ms", "keys_held": "1s"})
        self.set_up(held={"on_error": "attempt"})  # so that each failure is recorded
        relay, consumer = self.start("relmq-publisher"), self.start("relmq-consumer")
        for who in ("bert", "anna"):
            self.write(f"{who}.done")
            for name in ("dropped", "edited", "parked"):
                self.write(f"{who}.{name}", "reject")
            self.write(f"{who}.retry", "retry")
            self.write(f"{who}.table", "retry", "held")
            self.until_failed(*(f"{who}.{name}" for name in ("dropped", "edited", "parked", "retry", "table")))
            self.until(lambda: "1 message(s) parked" in self.relmq("waiting", "park", f"{who}.table", "--yes",
                                                                   status=(0, 1)))
            self.until(lambda: len(self.parked("--key", who)), 4)
            self.relmq("parked", "drop", f"{who}.dropped", "--yes", "1", "--save", f"{who}.jsonl")
            (self.folder / "body").write_text(f'{{"then": "done", "secret": "{secret(who)}"}}')
            self.relmq("parked", "replay", f"{who}.edited", "--edit", "body", "--header", f"n={secret(who)}", "--yes")
            self.write(f"{who}.held1", "retry", "held")
            self.write(f"{who}.held2", queue="held")
            self.until_failed(f"{who}.held1")
            self.until_sql(f"SELECT COUNT(*) FROM message_deferred WHERE msg_id LIKE '{who}.held_'", 2)
            self.until_sql(f"SELECT state FROM message_inbox WHERE msg_id = '{who}.edited'", 1)
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status <> 1", 0)
        self.stop(relay, consumer)
        for who in ("bert", "anna"):
            self.write(f"{who}.abandoned", status=3, last_error=secret(who))
            self.write(f"{who}.failed", status=2, next_retry_at=LATER, last_error=secret(who))
            self.write(f"{who}.pending")
            self.write(f"{who}.scheduled", status=4, next_retry_at=LATER)
        self.relmq("reconcile", status=1)

    def test_all_of_a_key_is_erased_and_nothing_else(self):
        self.fill()
        places = {"message_outbox", "message_deferred", "message_failure", "message_parked", "message_action",
                  "message_check", "relmq_consumer_sum"}
        self.assertEqual(self.places_of("anna"),
                         places | ({"orders.parked"} if self.has_broker else set()))
        before, berts = sorted(self.contents()), self.data_of("bert")
        dry = self.relmq("erase", "--key", "anna", "--all-queues")
        self.assertEqual(sorted(self.contents()), before)
        self.assertEqual(sorted(re.findall(r"would cancel +\w+ +anna\.(\w+)", dry)), UNFINISHED)
        for text in ("dry run", "9 unfinished message(s) would be cancelled", "logs", "backups", "again last"):
            self.assertIn(text, dry)
        self.assertEqual("work queue" in dry, self.has_broker)
        files = set(self.folder.iterdir())
        said = self.relmq("erase", "--key", "anna", "--all-queues", "--yes", "--why", "request 7")
        self.assertEqual(re.findall("(?m)^erased (.*)", said), re.findall("(?m)^would erase (.*)", dry))
        self.assertEqual((self.data_of("anna"), self.data_of("bert")), ([], berts))
        self.assertEqual(set(self.folder.iterdir()), files)
        self.assertEqual(self.sql("SELECT state, why, result FROM message_action WHERE kind = 'erase'"),
                         "2 request 7 cancelled 9 unfinished message(s)")
        self.assertEqual(self.column("SELECT t.msg_id FROM message_action t JOIN message_action a ON a.id = t.action_id"
                                     " WHERE a.kind = 'erase' AND t.subject <> '' ORDER BY 1"),
                         [f"anna.{name}" for name in UNFINISHED])
        for msg_id in ("anna.parked", "anna.dropped", "anna.pending"):
            self.assertRegex(self.relmq("trace", msg_id), "(?s)erase by .*was erased")
        self.assertIn("nothing was found", self.erase("anna", "--all-queues"))

        # Late copies are duplicates, and the key's next messages wait for nothing.
        (self.folder / "handled").unlink()
        for name in ("done", *UNFINISHED, "next"):
            self.write(f"anna.{name}", queue="held" if name in ("held1", "held2", "table") else "orders")
        self.write("anna.held3", queue="held")
        daemon = self.start("relmq", "run")
        self.until_sql("SELECT COUNT(*) FROM message_inbox WHERE msg_id IN ('anna.next', 'anna.held3') AND state = 1",
                       2)
        self.stop(daemon)
        self.assertEqual(sorted(self.handled()), ["anna.held3", "anna.next"])  # no doubled effects

    def test_a_kill_at_any_change_is_mended_by_the_next_run(self):
        self.fill()
        berts = self.data_of("bert")
        for point in ("action.begun", "action.recorded", "erase.claimed"):
            self.erase("anna", "--all-queues", fail=f"{point}=kill", status=-9)
        self.until(lambda: "action-cut-short" in self.problems())
        self.erase("nobody")
        self.assertIn("action-cut-short", self.problems())
        kills = 0
        while self.capture("relmq", "erase", "--key", "anna", "--all-queues", "--yes", status=(0, -9),
                           fail="erase.changed=kill").returncode != 0:
            kills += 1
            self.assertLess(kills, 20)
        self.assertGreater(kills, 6)
        self.assertEqual((self.data_of("anna"), self.data_of("bert")), ([], berts))
        self.assertEqual(self.column("SELECT msg_id FROM message_inbox WHERE lease_owner = 'preempted' ORDER BY 1"),
                         [f"anna.{name}" for name in UNFINISHED])
        self.assertNotIn("action-cut-short", self.problems())

    def until_reported(self):
        """Waits for a report of the queue `held` that the consumer has begun after this call."""
        reported = "SELECT reported_at FROM relmq_consumer WHERE queue = 'held'"
        for _ in range(2):
            last = self.sql(reported)
            self.until(lambda last=last: self.sql(reported) != last)

    def test_running_programs_do_not_bring_an_error_text_back(self):
        self.configure(alerts={"after": "0s", "interval": "200ms", "keys_held": "1s"})
        self.set_up()
        daemon = self.start("relmq", "run")
        self.write("anna.1", "retry", "held")
        self.until_sql("SELECT COUNT(*) FROM relmq_problem WHERE name = 'keys-held'", 1)
        self.until(lambda: "relmq_consumer" in self.places_of("anna"))
        self.assertNotIn("relmq_problem", self.places_of("anna"))
        self.until(lambda: "erased" in self.erase(status=(0, 1)))
        self.until_sql("SELECT COUNT(*) FROM relmq_problem WHERE name = 'keys-held' AND closed_at IS NULL", 0)
        self.erase()
        self.until_reported()
        self.assertEqual(self.data_of("anna"), [])
        self.write("bert.1", "retry", "held")
        self.until(lambda: "relmq_consumer" in self.places_of("bert"))
        self.stop(daemon)
        self.assertEqual(self.data_of("anna"), [])

    def test_nor_the_text_of_a_fault_of_the_database(self):
        self.sql("CREATE PROCEDURE note (text VARCHAR(40))"
                 " SIGNAL SQLSTATE '42S02' SET MYSQL_ERRNO = 1146, MESSAGE_TEXT = text")
        self.set_up(held={"handler": {"kind": "sql", "statements": ["CALL note(:payload.secret)"]}})
        daemon = self.start("relmq", "run")
        self.write("anna.1", queue="held")
        self.until_sql(f"SELECT JSON_EXTRACT(report, '$.database_fault') LIKE '%{secret('anna')}%'"
                       " FROM relmq_consumer WHERE queue = 'held'", 1)
        self.until(lambda: "1 unfinished message(s) are cancelled" in self.erase(status=(0, 1)))
        self.until_reported()
        self.erase()
        self.until_reported()
        self.assertEqual(self.data_of("anna"), [])
        self.stop(daemon)
        self.assertEqual(self.data_of("anna"), [])

    def test_a_message_in_a_handler_is_left_and_named(self):
        self.set_up(held={"on_error": "attempt"})  # so that the message runs again only on the operator's word
        daemon = self.start("relmq", "run")
        self.write("anna.1", "retry", "held")
        self.write("anna.2", status=3)
        self.until_failed("anna.1")
        self.sql("UPDATE message_deferred SET payload = REPLACE(payload, 'retry', 'hang')")
        self.sql("UPDATE message_inbox SET payload_hash = NULL")  # or the new payload would be a conflict
        self.until(lambda: "1 message(s) retried" in self.relmq("waiting", "retry", "--all", "--yes", status=(0, 1)))
        self.until(self.handled, ["anna.1", "anna.1"])
        self.assertIn("1 message(s) are in a handler now", self.relmq("erase", "--key", "anna", "--all-queues"))
        said = self.erase("anna", "--all-queues", status=1)
        self.assertRegex(said, r"(?s)cancelled +orders +anna.2\n.*a consumer has messages of the key.*run this again")
        self.assertNotIn("anna.1", said)
        self.assertEqual(self.sql("SELECT state FROM message_action WHERE kind = 'erase'"), "3")
        (self.folder / "fail").touch()
        self.until(self.parked, ["anna.1"])
        self.stop(daemon)
        self.erase("anna", "--all-queues")
        self.assertEqual(self.data_of("anna"), [])

    def test_keys_from_the_payload_and_the_list_of_a_whole_queue(self):
        self.set_up(derived={"key_from": "payload.who"}, line={"key_from": "queue"})
        daemon = self.start("relmq", "run")
        for who in ("anna", "bert"):
            self.write(f"{who}.done", queue="derived", business_key="")
            self.write(f"{who}.parked", "reject", "derived", business_key="")
            self.write(f"{who}.unsent", queue="derived", business_key="", status=3, properties='{"wrong": 1}')
        self.write("anna", customer="carl", business_key="", status=3)  # no key, and no key_from in its queue
        self.write("anna.first", "retry", "line")
        self.until_failed("anna.first", "anna.parked", "bert.parked")
        for msg_id in ("bert.behind", "anna.behind", "bert.last"):
            self.write(msg_id, queue="line")
            self.until_sql(f"SELECT COUNT(*) FROM message_deferred WHERE msg_id = '{msg_id}'", 1)
        self.until(lambda: len(self.parked()), 2)
        self.stop(daemon)
        others = len(self.data_of("bert")), self.data_of("carl")
        self.erase("anna", "--all-queues", fail="erase.page_rows=2")
        self.assertEqual((self.data_of("anna"), (len(self.data_of("bert")), self.data_of("carl"))), ([], others))
        self.assertEqual(self.sql("SELECT msg_id FROM message_deferred WHERE next_attempt_at <= NOW(6)"), "bert.behind")
        daemon = self.start("relmq", "run")
        self.until(lambda: self.handled()[-2:], ["bert.behind", "bert.last"])
        self.stop(daemon)

    def test_each_copy_of_an_event_goes_if_one_queue_finds_the_key_in_it(self):
        bindings = [{"exchange": "events", "routing_key": "#"}]
        self.configure(publisher={"keep_sent": False})
        self.set_up(derived={"key_from": "payload.who", "bindings": bindings}, plain={"bindings": bindings} | PASSING)
        daemon = self.start("relmq", "run")
        for who in ("bert", "anna"):
            for then in ("reject", "retry"):
                self.write(f"{who}.{then}", then, "changed", exchange="events", business_key="")
        self.until_sql("SELECT COUNT(*) FROM message_failure", 8)
        self.until(lambda: len(self.parked()), 4)
        self.stop(daemon)
        berts = self.data_of("bert")
        self.assertIn("4 unfinished message(s) are cancelled", self.erase("anna", "--all-queues"))
        self.assertEqual((self.data_of("anna"), self.data_of("bert")), ([], berts))

    def test_a_message_with_the_same_id_in_another_queue_is_not_cancelled(self):
        self.set_up(other={})
        daemon = self.start("relmq", "run")
        self.write("1001", customer="anna")
        self.write("1001", "reject", "other", customer="bert", business_key="")
        self.until(self.parked, ["1001"])
        self.until_failed("1001")
        self.until_sql("SELECT state FROM message_inbox WHERE consumer = 'orders'", 1)
        self.assertNotIn("cancelled", self.erase())
        (self.folder / "mended").touch()
        self.relmq("parked", "replay", "1001", "--yes")
        self.until(self.handled, ["1001"] * 3)
        self.stop(daemon)

    def test_an_open_saga_refuses_and_a_finished_one_is_emptied(self):
        self.configure(sagas=[{"name": "order", "queue": "saga", "within": "1h", "steps": [
            {"name": "stock", "command": "reserve", "undo": "release"}]}])
        self.set_up(reserve={}, release={"undoes": "reserve"})
        daemon = self.start("relmq", "run")
        for msg_id, then in (("anna.done", "done"), ("anna.undone", "reject"), ("bert.undone", "reject"),
                             ("anna.open", "retry")):
            self.write(msg_id, then, "saga")
        states = "SELECT state FROM message_saga ORDER BY id"
        self.until(lambda: self.column(states), ["4", "1", "5", "5"])
        self.until_failed("anna.open/order/stock")
        for key in ("anna", "anna.open/order"):
            self.assertRegex(self.erase(key, status=1), r"saga anna.open \(order\) .*is open.*nothing was changed")
        self.assertEqual(self.sql("SELECT COUNT(*) FROM message_action"), "0")
        self.relmq("saga", "undo", "anna.open")
        self.until(lambda: self.column(states), ["4", "5", "5", "5"])
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 0", 0)
        self.stop(daemon)
        berts = self.data_of("bert")
        self.assertIn("erased 3 finished saga(s)", self.erase("anna", "--all-queues"))
        self.assertEqual((self.data_of("anna"), self.data_of("bert")), ([], berts))
        self.assertIn("erased", self.relmq("saga", "show", "anna.undone"))

        # As after a restore, a late answer opens the saga again. Its undo, which has no payload, is never sent.
        handled = self.handled()
        self.write("late", queue="saga", customer="carl",
                   headers='{"saga-id": "anna.done", "saga-name": "order", "saga-step": "stock",'
                           ' "saga-answer": "undone"}')
        daemon = self.start("relmq", "run")
        self.until_sql("SELECT msg_id FROM message_outbox WHERE status = 3", "anna.done/order/stock/undo")
        self.stop(daemon)
        self.assertEqual(self.handled(), handled)

    def test_a_waiting_step_of_a_saga_of_another_database_refuses(self):
        self.set_up(release={"undoes": "orders"})
        daemon = self.start("relmq", "run")
        self.write("s/order/stock", "retry", customer="anna", properties='{"reply_to": "saga"}',
                   headers=json.dumps({"saga-id": "s", "saga-name": "order", "saga-step": "stock",
                                       "saga-command-us": str(time.time_ns() // 1000)}))
        self.until_failed("s/order/stock")
        self.stop(daemon)
        self.until(lambda: "saga s of another database may be open" in self.relmq("erase", "--key=anna", status=(0, 1)))
        self.assertIn("nothing was changed", self.erase(status=1))


class WithoutBroker(Erase, Customers):
    servers = ("mysql",)
    has_broker = False


class WithBroker(Erase, Customers):
    def test_partitions_and_the_order_of_the_other_parked_messages(self):
        self.set_up(orders={"partitions": 2})
        daemon = self.start("relmq", "run")
        for n in range(12):
            self.write(f"{('anna', 'bert', 'carl')[n % 3]}.{n}", "reject")
        self.until(lambda: len(self.parked()), 12)
        self.stop(daemon)
        before = self.parked()
        self.erase(fail="dlx.saved=kill", status=-9)
        self.until(lambda: "erased 4 message(s) in parking queues" in self.erase(status=(0, 1)))
        self.assertEqual(self.parked(), [msg_id for msg_id in before if not msg_id.startswith("anna")])
        self.assertEqual(self.data_of("anna"), [])

    def test_the_database_is_erased_while_the_broker_is_away(self):
        self.set_up()
        daemon = self.start("relmq", "run")
        self.write("anna.1", "reject")
        self.until(self.parked, ["anna.1"])
        self.until_failed("anna.1")
        self.stop(daemon)
        self.assertIn("go through RabbitMQ", self.erase(config={"broker": "none"}, status=1))
        said = self.erase(config={"rabbitmq": {"port": self.dead_port}}, status=1)
        self.assertRegex(said, "queues in RabbitMQ are left out.*run this again")
        self.assertEqual(self.places_of("anna"), {"orders.parked"})
        self.erase()
        self.assertEqual(self.data_of("anna"), [])

    def fill_work_queue(self):
        self.set_up(orders={"partitions": 2})
        relay = self.start("relmq-publisher")
        self.write("anna.1")
        self.write("anna.2", "reject")
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 1", 2)
        self.stop(relay)

    def test_no_success_while_a_work_queue_may_have_the_key(self):
        self.fill_work_queue()
        self.assertIn("queue orders may still have messages of the key", self.erase("anna", "--wait", "0s", status=1))
        self.erase("anna", "--queue", "held", "--wait", "0s")

        erase = self.start("relmq", "erase", "--key", "anna", "--yes")
        consumer = self.start("relmq-consumer")
        self.until(lambda: erase.poll() is not None, within_s=70)
        self.ends(erase)
        self.assertEqual((self.handled(), self.data_of("anna")), (["anna.1", "anna.2"], []))
        self.stop(consumer)

    def test_nor_while_a_consumer_has_it_behind_another_message(self):
        self.set_up(orders={"key_from": "queue"})
        daemon = self.start("relmq", "run")
        self.write("bert.1", "hang")
        self.until(self.handled, ["bert.1"])
        self.write("anna.1")
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 1", 2)
        self.erase("anna", "--wait", "2s", status=1)
        (self.folder / "fail").touch()
        self.erase("anna")
        self.assertEqual(self.data_of("anna"), [])
        self.stop(daemon)

    def test_the_key_from_of_another_file_is_named_as_not_reached(self):
        self.set_up()
        self.assertIn("key_from of another configuration file", self.erase())

    def test_the_audit_goes_on_seeking_another_message_with_the_same_id(self):
        self.set_up()
        for customer, queue in ("anna", "orders"), ("bert", "mails"):
            self.write("1001", queue=queue, customer=customer, status=1)
        self.sql("SET time_zone = '+00:00';"
                 "INSERT INTO message_sought SELECT routing_key, msg_id, 4, NOW(), created_at, NOW(), 0, 0"
                 " FROM message_outbox")
        self.erase()
        self.assertEqual(self.column("SELECT queue FROM message_sought"), ["mails"])

    def test_the_audit_and_a_resend_miss_nothing_of_the_key(self):
        self.configure(audit=True, rabbitmq={"heartbeat": "2s"})
        self.set_up()
        self.relmq("audit", status=(0, 1))
        relay = self.start("relmq-publisher")
        for msg_id in ("anna.lost", "bert.lost"):
            self.write(msg_id)
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 1", 2)
        manage("DELETE", f"queues/{self.name}/orders/contents")
        consumer = self.start("relmq-consumer")
        self.write("anna.parked", "reject")
        self.until(lambda: self.relmq("audit", status=(0, 1)) and self.column(
            "SELECT msg_id, state FROM message_sought ORDER BY 1"), ["anna.lost 4", "anna.parked 0", "bert.lost 4"],
            within_s=150)
        self.assertIn("2 message(s) that the audit seeks", self.erase())
        self.assertIn("sends 1 message(s) again", self.relmq("resend", "--yes"))
        self.until(self.handled, ["anna.parked", "bert.lost"])
        self.until(lambda: self.capture("relmq", "audit", status=(0, 1)).returncode, 0, within_s=150)
        self.stop(relay, consumer)
