"""What the commands, the log and the purge make of once_per and of the messages that it has dropped."""

import json

from tests.rig import ENV, gate, quick

from .orders import DROPPED, EFFECTS, STORE, ByHttp, Orders, message


class Status(Orders):
    def problems(self):
        said = json.loads(self.capture("relmq", "status", "--problems", "--json", status=(0, 1)).stdout)
        return [problem["name"] for problem in said["problems"]]

    @gate
    def test_dropped_messages_are_counted_and_are_no_reused_ids(self):
        self.use()
        consumer = self.consumer()
        self.run_each(message("a", 42), message("b", 42))
        self.until(lambda: "in all: 1 done, 0 retried, 0 parked, 1 dropped by once_per" in self.status("--all"))
        self.assertNotIn("another payload", self.status())
        self.assertIn("message b is a duplicate by once_per: message a has done the same step", consumer.log())

        self.run_each(message("c", 42, amount=7))
        self.write(message("c", 42, amount=7))  # a copy of a dropped message is an ordinary duplicate
        self.until(lambda: self.counted("duplicates"), 3)
        self.assertIn("2 dropped by once_per (1 with another payload)", self.status())
        self.assertEqual(self.problems(), [])

        self.serve()
        series = 'once_per_dropped_messages_total{{queue="orders",payload="{}"}}'
        self.assertEqual([self.metrics()[series.format(payload)] for payload in ("same", "other")], [1, 1])
        self.assertRegex(self.get("/queue?name=orders").text, "Dropped by once_per</dt><dd>2<")

    def test_the_trace_of_an_entity_has_the_dropped_messages(self):
        self.configure(publisher={"keep_sent": True})
        self.use()
        self.consumer()
        self.run_each(message("a", 42, key="42"), message("b", 42), message("c", 43), message("d", 43))
        now = json.loads(self.capture("relmq", "trace", "--json", "--key", "42").stdout)["now"]
        self.assertEqual({place["msg_id"] for place in now}, {"a", "b"})

    @quick
    def test_an_id_from_that_the_ids_overrule_is_named_once(self):
        self.use(once_per=None, id_from="payload.order")
        consumer = self.consumer()
        self.run_each(*(message(f"m{n}", 42) for n in range(3)))
        hint = "id_from is not used for message m0, which has an id of its own"
        self.until(lambda: "ids: " + hint in self.status())
        self.stop(consumer)
        self.assertEqual((consumer.log().count("id_from is not used"), consumer.log().count("set once_per")), (1, 1))
        self.assertRegex(self.status(), hint + ".* set once_per")

        self.use(id_from="payload.order")
        self.assertNotIn("id_from", self.status())

    def test_the_reason_of_a_duplicate_key_names_once_per(self):
        self.sql("ALTER TABLE effects ADD UNIQUE KEY one (order_id)")
        self.use(once_per=None)
        consumer = self.consumer()
        self.run_each(message("a", 42), message("b", 42))
        self.assertRegex(self.parked()["b"], "error 1062: .*; to drop repeats, set once_per$")
        self.stop(consumer)

        self.use()
        self.consumer()
        self.run_each(message("c", 42, "cancelled"))
        self.assertNotIn("once_per", self.parked()["c"])

    def test_a_sagas_commands_run_and_status_says_why(self):
        step = {"name": "coupon", "command": "orders", "optional": True}
        self.configure(sagas=[{"name": "order", "queue": "saga.order", "steps": [step]}])
        self.use()
        consumer = self.consumer()
        for name in "s1", "s2":
            self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload) VALUES ('saga.order', %s, %s)",
                     name, json.dumps({"order": 42, "gate": "open"}))
        self.until_sql("SELECT COUNT(*) FROM effects", 2)
        self.until(lambda: "sagas: once_per does not apply to message s" in self.status())
        self.assertEqual(consumer.log().count("once_per does not apply"), 1)

    def test_a_sagas_own_queue_starts_one_saga_for_each_order_and_takes_all_answers(self):
        steps = [{"name": name, "command": queue, "optional": True}
                 for name, queue in (("coupon", "orders"), ("mail", "mails"))]
        coordinator = {"queue": "saga.order", "once_per": "payload.order", "handler": {"kind": "saga"}}
        self.configure(sagas=[{"name": "order", "queue": "saga.order", "steps": steps}],
                       consumer={"queues": [*self.queues(once_per=None), coordinator]})
        self.call("relmq", "setup")
        for name, order in ("s1", 42), ("s2", 42), ("s3", 43):
            self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload)"
                     " VALUES ('saga.order', %s, 'anna', %s)", name, json.dumps({"order": order, "gate": "open"}))

        self.call("relmq", "run", "--until-idle")
        self.assertEqual(self.sql("SELECT order_id FROM effects ORDER BY 1; SELECT COUNT(*) FROM mails"), "42\n43\n2")
        self.assertEqual(self.sql(DROPPED), "s2<s1")


class Recovery(Orders):
    def test_the_audit_finds_no_loss_and_resend_sends_nothing(self):
        self.configure(audit=True, rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"})
        self.use()
        self.consumer()
        self.run_each(message("a", 42), message("b", 42), message("c", 42, note="other"))

        now = self.sql("SELECT UTC_TIMESTAMP(6)")
        self.serve(fail="audit.lag_ms=400")
        self.until_sql(f"SELECT accounted_at > '{now}' FROM relmq_audit WHERE queue = 'orders'", 1)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_sought"), 0)  # none is lost
        self.assertIn("orders: all accounted for", self.status("--all"))

        self.call("relmq", "resend", "--queue", "orders", "--since", "1h", "--yes")
        self.assertEqual(self.sql("SELECT COUNT(*), SUM(status = 1) FROM message_outbox WHERE routing_key = 'orders'"),
                         "3 3")
        self.assertEqual(self.sql(EFFECTS), "42:placed:a")

    def reconcile(self, original):
        """Lets a check send order 42 again in place of `original`, because it does not find that order. A check that
        names no original is repeatable."""
        write = ("INSERT INTO message_outbox (msg_id, routing_key, type, payload)"
                 " VALUES (:repair_id, 'orders', 'placed', JSON_OBJECT('order', :key, 'gate', 'open'))")
        check = {"name": "coupons", "grace": "0s", "only": "missing",
                 "expected": {"sql": f"SELECT 42, NULL, '{original}'" if original else "SELECT 42, NULL"},
                 "found": {"sql": "SELECT 1, NULL"},
                 "repair": {"sql": write, "settle": "1m", "repeatable": not original}}
        self.sql("UPDATE message_inbox SET processed_at = processed_at - INTERVAL 1 HOUR")
        return self.call("relmq", "reconcile", "--repair", "--yes", "--accept-shrunk", config={"checks": [check]},
                         status=1)

    def repair(self, original):
        said = self.reconcile(original)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_repair"), 1, said)

    def test_a_repair_runs_in_place_of_the_message_whose_effect_is_lost(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42))
        self.sql("DELETE FROM effects")
        self.repair("a")
        self.until_sql("SELECT COUNT(*) FROM effects", 1)
        self.run_each(message("b", 42))
        self.assertEqual(self.sql(DROPPED), "b<" + self.sql("SELECT msg_id FROM effects"))

    def test_a_repeatable_repair_runs(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42))
        self.sql("DELETE FROM effects")
        self.repair(None)
        self.until_sql("SELECT COUNT(*) FROM effects", 1)

    def test_a_repeatable_repair_is_not_written_if_it_cannot_be_marked(self):
        self.use()
        self.sql("CREATE TRIGGER refuse BEFORE UPDATE ON message_outbox FOR EACH ROW SIGNAL SQLSTATE '45000'")
        self.assertIn("1 not repaired: the statement failed", self.reconcile(None))
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox"), 0)

        self.use(once_per=None)  # another file may have the queue's entry
        self.assertIn("1 not repaired: the statement failed", self.reconcile(None))

    def test_the_repair_of_a_dropped_repeat_is_parked(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42), message("b", 42))
        self.repair("b")
        self.until(lambda: "by once_per message a has done its step" in str(self.parked()))
        self.assertEqual(self.sql(EFFECTS), "42:placed:a")

        said = self.call("relmq", "try", "orders", "--parked", *self.parked(), status=4)
        self.assertIn("outcome: parked: the repair has not run", said)

    def test_a_repair_is_parked_if_its_step_was_entered_by_hand(self):
        self.use()
        self.sql("INSERT INTO message_step (consumer, entity, step) VALUES ('orders', '42', 'placed')")
        self.consumer()
        self.repair("a")
        self.until(lambda: "by once_per an earlier handler has done its step" in str(self.parked()))

    def test_the_repair_of_a_lost_message_is_parked_if_a_repeat_has_done_the_step(self):
        self.use()
        self.consumer()
        self.run_each(message("b", 42))
        self.repair("a")
        self.until(lambda: "by once_per message b has done its step" in str(self.parked()))
        self.assertEqual(self.sql(EFFECTS), "42:placed:b")

        self.sql("DELETE FROM effects; DELETE FROM message_step")  # as the reason advises
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes")
        self.until_sql("SELECT COUNT(*) FROM effects", 1)


class RecoveryByHttp(ByHttp, Recovery):
    pass


class Try(ByHttp, Orders):
    servers = ("mysql",)

    def attempt(self, order, *options, **how):
        body = json.dumps({"order": order, "gate": "open"})
        return self.call("relmq", "try", "orders", body, "--type", "placed", *options, **how)

    @gate
    def test_a_duplicate_is_shown_and_not_run(self):
        self.use(handler={"kind": "sql", "statements": [STORE]})
        self.consumer()
        self.run_each(message("a", 42))
        self.assertRegex(self.attempt(42), "once_per: entity 42, step placed\noutcome: duplicate: message a has done")
        self.assertIn("with another payload", self.attempt("42"))
        self.assertIn("outcome: done", self.attempt(43))
        self.assertIn("outcome: parked: the message has no value for once_per", self.attempt("", status=4))
        self.assertEqual(self.sql("SELECT COUNT(*) FROM message_step"), "1")

    def test_a_service_is_not_called_for_a_duplicate_and_gets_the_steps_key(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42), message("b", 43, gate="missing"))
        for options in (), ("--call",):
            self.assertIn("outcome: duplicate: message a", self.attempt(42, *options))
        self.assertEqual(self.number("SELECT COUNT(*) FROM calls"), 2)
        self.assertIn("Idempotency-Key: b\n", self.attempt(43))

    def test_a_known_id_with_another_type_is_a_conflict(self):
        self.use(once_per=None, compare=None)
        self.consumer()
        self.run_each(message("a", 42, step="cancelled"))
        self.assertIn("would park the message as a conflict", self.attempt(42, "--id", "a", "--call", status=1))

    def test_a_parked_message_has_the_key_of_its_replay_and_is_not_called_for_another_order(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42, gate="missing"), message("b", 42, gate="missing"))
        self.assertIn("Idempotency-Key: a\n", self.call("relmq", "try", "orders", "--parked", "b"))

        edited = json.dumps({"order": 43, "gate": "open"})
        said = self.call("relmq", "try", "orders", edited, "--parked", "a", "--call", status=1)
        self.assertRegex(said, "may get another idempotency key.*\n.*nothing has run")
        self.assertEqual(self.number("SELECT COUNT(*) FROM calls"), 2)

    def test_a_parked_message_is_called_only_if_its_replay_keeps_the_key(self):
        self.use()
        self.consumer()
        self.run_each(message("rejected", 42, gate="rejects"), message("failed", 43, gate="missing"))
        self.sql("INSERT INTO gates VALUES ('missing')")

        mended = json.dumps({"order": 42, "gate": "open"})
        said = self.call("relmq", "try", "orders", mended, "--parked", "rejected", "--call", status=1)
        self.assertIn("nothing has run", said)
        self.assertIn("--call records no step", self.call("relmq", "try", "orders", "--parked", "failed", "--call"))

        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "failed")
        self.until_done(1)
        self.assertEqual(self.sql(EFFECTS), "43:placed:failed")
        self.assertNotIn("another idempotency key", self.attempt(44, "--id", "failed"))

    def test_a_request_is_shown_without_the_database(self):
        self.use()
        down = {"config": {"mysql": {"port": self.dead_port}}}
        self.assertRegex(self.attempt(42, **down), "note: it is not known whether the step is done.*\nrequest: POST")
        self.assertNotIn("request:", self.attempt(42, "--call", **down, status=1))


class Purge(Orders):
    keys = {"batch_max": 100}
    servers = ("mysql",)

    def test_a_step_lasts_as_long_as_the_id_of_its_message(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42))
        self.sql("DELETE FROM message_inbox")  # as the purge does, which may come to message_step later
        self.run_each(message("b", 42), message("c", 42))
        self.assertEqual((self.sql(EFFECTS), self.sql(DROPPED)), ("42:placed:a,42:placed:b", "c<b"))

    def test_the_purge_keeps_up_with_the_steps(self):
        """The expired rows are more than the messages, so the purge has work all the time."""
        count = 20000
        self.use()
        self.sql("INSERT INTO message_step (consumer, entity, step, msg_id, created_at)"
                 " WITH RECURSIVE n AS (SELECT 1 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 400)"
                 " SELECT 'orders', CONCAT('old-', a.i, '-', b.i), 'placed', UUID(),"
                 " NOW(6) - INTERVAL 40 DAY + INTERVAL a.i * 400 + b.i MICROSECOND FROM n a JOIN n b")
        for first in range(0, count, 2000):
            self.write(*(message(f"m{n}", n, key=f"k{n % 500}") for n in range(first, first + 2000)))

        self.consumer()
        self.until_done(count)
        self.assertLessEqual(self.number("SELECT COUNT(*) FROM message_step"), 400 * 400)
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_step WHERE msg_id LIKE 'm%'"), count)
