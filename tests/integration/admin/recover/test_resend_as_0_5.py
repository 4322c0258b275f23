"""With defaults 0.5, `relmq resend` does what scripts for that release expect, with the rights that it asked for."""

from tests.rig import ENV, KILLED, gate, manage

from .test_audit import MISSING
from .test_resend import NOTE, Subscribers

ROWS = "SELECT id, status, exchange, routing_key, updated_at, next_retry_at FROM message_outbox WHERE id <= 20"
OLD_RELAY = "INSERT INTO outbox_relay VALUES ('old', NOW() + INTERVAL 1 HOUR, %s)"
EVENTS_OF_ORDERS = "--queue", "orders", "--exchange", "shop"


class Operator(Subscribers):
    """The operator's account has the rights of the manual of 0.5.0, so it cannot insert into the outbox."""
    defaults = "0.5"

    def setUp(self):
        super().setUp()
        self.add_account(self.name, "SELECT ON *", "INSERT, UPDATE ON relmq_loss", "UPDATE ON message_outbox",
                         "INSERT, UPDATE, DELETE ON message_action")

    def add_account(self, name, *grants):
        self.sql(f"CREATE USER {name} IDENTIFIED BY %s", ENV["RELMQ_MYSQL_PASSWORD"])
        self.addCleanup(self.sql, f"DROP USER {name}")
        for grant in grants:
            self.sql(f"GRANT {grant} TO {name}")

    def operate(self, *words, status=0):
        return self.call("relmq", *words, config={"mysql": {"user": self.name}}, status=status)

    def resend(self, *words, status=0):
        return self.operate("resend", "--yes", *words, status=status)

    def subscribe(self, *names):
        """An error parks its message at once."""
        events = [{"exchange": "shop", "routing_key": "order.*"}]
        self.queues(*({"queue": name, "handler": NOTE, "bindings": events, "max_attempts": 1, "on_error": "attempt"}
                      for name in names))

    def note_order(self):
        self.sql("CREATE TABLE turn (id SERIAL, queue VARCHAR(20), n INT); CREATE TRIGGER turn AFTER INSERT ON got"
                 " FOR EACH ROW INSERT INTO turn (queue, n) VALUES (NEW.queue, NEW.n)")

    def order_in(self, queue):
        return [n for n, in self.rows("SELECT n FROM turn WHERE queue = %s ORDER BY id", queue)]

    def let_mails_drop_the_first_of(self, count):
        """orders loses all the events, and mails does all but m0."""
        self.sql("INSERT INTO got (queue, n) VALUES ('mails', 0)")
        self.publish(range(count))
        self.purge()
        self.consume_until("got", count)
        self.consume_until("message_failure WHERE state = 2", 1)
        self.until(lambda: self.status_of("mails")["parked"], 1)
        self.relmq("parked", "drop", "m0", "--yes", "1", "--save", str(self.folder / "dropped"))
        self.sql("DELETE FROM got WHERE n = 0")


class WithoutInsert(Operator):
    @gate
    def test_the_relay_copies_the_events_for_the_one_queue(self):
        self.plain_client()
        self.let_mails_drop_the_first_of(20)
        self.take()
        before = self.sql(ROWS)

        self.assertIn("the relay sends 20 message(s) again, 20 to orders", self.resend(*EVENTS_OF_ORDERS))
        self.assertIn("20 are in the outbox again", self.resend("--queue", "orders"))
        self.deliver(39)

        self.assertEqual((self.got("orders"), self.got("mails")), (list(range(20)), list(range(1, 20))))
        self.assertEqual(self.sql("SELECT DISTINCT exchange, routing_key FROM got"), "shop order.placed")
        self.assertEqual((self.take(), self.sql(ROWS)), ([], before))  # no message, and the rows are as they were

    def test_two_queues_get_them_in_order_although_the_relay_is_killed(self):
        self.note_order()
        self.publish(range(450))
        self.publish([450], "orders", "")
        self.replace_broker()

        self.assertIn("sends 451 ", self.resend("--queue", "orders"))
        self.assertIn("sends 450 ", self.resend("--queue", "mails"))
        self.call("relmq-publisher", fail="publisher.copying=kill@2", status=KILLED)
        self.deliver(901)

        self.assertEqual((self.order_in("orders"), self.order_in("mails")), (list(range(451)), list(range(450))))
        self.assertEqual(self.count("message_outbox"), 451 + 901)

    def test_requests_do_not_disturb_the_order_of_the_rows_behind_them(self):
        """The second relay finds six requests of a key, and behind them the copies of six earlier ones."""
        self.subscribe("orders")
        self.note_order()
        self.publish(range(6))
        self.publish(range(6, 12), "order.paid")
        self.purge()

        self.resend("--queue", "orders", "--routing-key", "order.placed")
        self.call("relmq-publisher", fail="publisher.read=kill", status=KILLED)
        self.resend("--queue", "orders", "--routing-key", "order.paid")
        self.deliver(12)

        self.assertEqual(self.order_in("orders"), list(range(12)))

    def test_all_reaches_other_programs_although_requests_wait(self):
        self.publish(range(20))
        self.replace_broker()
        self.plain_client()

        self.resend()
        self.assertIn("sends 20 ", self.resend("--all", "--since", "1h"))
        self.deliver(40)
        self.assertEqual(len(self.take()), 20)

    def test_without_a_broker(self):
        self.sql("DELETE FROM relmq_layout; DELETE FROM relmq_broker")
        self.without_broker()
        self.relmq("setup")
        self.publish(range(20))
        self.sql("DELETE FROM message_deferred WHERE consumer = 'orders'")

        self.resend()
        self.relay_all()

        self.assertEqual(self.count("message_deferred"), 40)
        self.consume_until("got", 40)

    def test_a_relay_that_cannot_copy_abandons_the_request_and_goes_on(self):
        self.publish([1])
        self.purge()
        self.resend("--queue", "orders")
        self.add_account(f"{self.name}_r", "SELECT, UPDATE, DELETE ON *", "INSERT ON outbox_relay")

        relay = self.start("relmq-publisher", config={"mysql": {"user": f"{self.name}_r"}})
        self.write([2], key="k")
        self.until_sql("SELECT status FROM message_outbox ORDER BY id", "3\n1")
        self.assertIn("cannot copy it for relmq resend", self.problem("rows-abandoned")["sentence"])
        self.stop(relay)

        self.relmq("outbox", "retry", "--all", "--status", "abandoned", "--yes")
        self.deliver(3)
        self.assertEqual(self.count("message_outbox WHERE last_error IS NOT NULL"), 0)

    def test_a_malformed_request_is_abandoned(self):
        for request in '"orders"', "{}", '{"orders": true}', '{"6F00": true}':
            self.sql("INSERT INTO message_outbox (routing_key, payload, properties) VALUES ('orders', '{}', %s)",
                     f'{{"copy_to": {request}}}')
        self.start("relmq-publisher")
        self.until_sql("SELECT status, COUNT(*) FROM message_outbox GROUP BY 1", "3 4")


class ThroughTheExchange(Operator):
    def expect_exchange_beside(self, report):
        self.let_mails_drop_the_first_of(20)
        self.sql(OLD_RELAY, report)

        self.assertRegex(self.resend(), "20 are left alone: an older relay(.*\n)+the relay sends 0 ")  # as 0.5.0
        for said in self.operate("resend", *EVENTS_OF_ORDERS), self.resend(*EVENTS_OF_ORDERS):
            self.assertRegex(said, "1 are left alone: their exchange(.*\n)+19 go through their exchange.*\n.*upgrade")
        self.sql("DELETE FROM outbox_relay")
        self.deliver(38)
        self.assertEqual((self.got("orders"), self.got("mails")), (list(range(1, 20)), list(range(1, 20))))

        self.assertIn("sends 1 ", self.resend(*EVENTS_OF_ORDERS))
        self.deliver(39)
        self.assertEqual(self.got("mails"), list(range(1, 20)))

    def test_beside_a_relay_of_0_5(self):
        self.expect_exchange_beside("{}")

    def test_beside_a_relay_of_0_6(self):
        self.expect_exchange_beside('{"resent_from": true}')

    def test_a_message_with_a_header_cc_is_sent_as_it_was(self):
        self.publish([1], "orders", "", headers='{"CC": ["mails"]}')
        self.replace_broker()
        self.sql(OLD_RELAY, "{}")

        self.resend()
        self.sql("DELETE FROM outbox_relay")
        self.deliver(2)

    def test_for_a_further_binding_that_is_made_by_hand(self):
        manage("POST", f"bindings/{self.name}/e/shop/q/orders", {"routing_key": "user.*"})
        self.publish(range(20), "user.added")
        self.purge()

        self.assertIn("20 are left alone: they match no binding", self.resend(*EVENTS_OF_ORDERS))
        self.resend(*EVENTS_OF_ORDERS, "--routing-key", "user.*")
        self.deliver(20)

    def test_for_a_queue_that_is_bound_by_hand(self):
        self.plain_client("order.*")
        self.queues({"queue": "orders", "handler": NOTE, "bindings": [{"exchange": "shop", "routing_key": "#"}]})
        self.publish([1])
        self.publish([2], "user.added")
        self.take()

        self.assertIn("no binding", self.resend("--all", "--since", "1h", "--queue", "plain", "--exchange", "shop"))
        self.relay_all()
        self.assertEqual([message["routing_key"] for message in self.take()], ["order.placed"])


class Acknowledged(Operator):
    @gate
    def test_what_is_acknowledged_comes_back_unless_it_was_dropped_or_erased(self):
        self.let_mails_drop_the_first_of(2)
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES ('orders', 'anna', '{}')")
        self.publish(range(2, 20), "orders", "")
        self.replace_broker()
        self.relmq("erase", "--key", "anna", "--yes")

        self.assertNotIn("gives up", self.operate("acknowledge"))
        self.assertIn("sends 20 message(s) again, 20 to orders\n", self.resend())
        self.deliver(21)
        self.assertEqual((self.got("orders"), self.got("mails")), (list(range(20)), [1]))

    def test_what_is_left_alone_is_a_warning(self):
        self.plain_client()
        self.publish([1], "user.added")
        self.assertIn("warning: 1 message(s) may be lost", self.resend())
        self.assertIn("0 of 0 ", self.resend(*EVENTS_OF_ORDERS))


class WithTheAudit(Operator):
    audits = True

    def setUp(self):
        super().setUp()
        self.sql("UPDATE relmq_binding SET recorded_at = NOW() - INTERVAL 1 MINUTE")
        self.configure(publisher={"lease": "10s"})  # a lost lease could send copies after a purge
        self.relay = self.start("relmq-publisher")
        self.consumer = self.start("relmq-consumer")
        self.serve_actions(fail="audit.lag_ms=400")
        self.until_audited()
        self.stop(self.consumer)

    def test_missing_stays_exact(self):
        self.publish(range(20))
        self.purge("mails")
        self.start("relmq-consumer")
        self.until_sql("SELECT SUM(missing) FROM relmq_audit", 20)
        self.relmq("acknowledge")

        self.assertRegex(self.resend("--missing"), "20 are left alone: `relmq ack(.*\n)+the relay sends 0 ")
        self.assertIn("sends 20 ", self.resend())
        self.until_count("got", 40)

    def test_the_audit_does_not_pass_a_row_that_waits_to_be_copied(self):
        self.publish([1])
        self.stop(self.relay)
        self.purge("orders")
        self.purge("mails")
        self.resend("--queue", "orders")

        self.start("relmq-consumer")
        self.until_sql("SELECT MIN(looked_at > cursor_at + INTERVAL 3 SECOND) FROM relmq_audit a, message_outbox o"
                       " WHERE a.cursor_at = o.next_retry_at", 1)
        self.start("relmq-publisher")

        self.until_sql(MISSING.replace("msg_id", "queue, msg_id"), "mails m1")
        self.assertEqual(self.got("orders"), [1])
