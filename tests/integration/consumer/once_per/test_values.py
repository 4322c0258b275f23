"""Where once_per finds a message's entity and step, and what happens if it cannot."""

import json

from tests.integration.interceptor import Recorder, cost
from tests.rig import gate, manage, quick

from .orders import DROPPED, EFFECTS, STORE, Orders, message

STEPS = "SELECT GROUP_CONCAT(entity, ':', step ORDER BY entity, step) FROM message_step"


class Values(Orders):
    @gate
    def test_a_message_without_a_usable_value_is_parked_with_its_reason(self):
        self.use()
        self.consumer()
        values = {"null": None, "empty": "", "object": {"id": 1}, "true": True, "long": "x" * 256, "longest": "x" * 255}
        self.write(*(message(name, value) for name, value in values.items()),
                   message("missing", 0) | {"body": {"gate": "open"}})

        lead = "the message has no value for once_per: payload.order "
        reasons = {"null": "is null", "empty": "is empty", "object": "is neither text nor a number",
                   "true": "is neither text nor a number", "long": "has more than 255 bytes", "missing": "is missing"}
        self.until(self.parked, {name: lead + reason for name, reason in reasons.items()})
        self.until_sql("SELECT GROUP_CONCAT(msg_id) FROM effects", "longest")

    def test_entities_are_compared_as_bytes(self):
        self.use()
        self.consumer()
        self.run_each(*(message(f"m{n}", order) for n, order in enumerate(["tea", "Tea", "tea ", "t'é\\", "t'é\\"])))
        self.assertEqual(self.sql(DROPPED), "m4<m3")

    def test_the_business_key(self):
        self.use(once_per="business_key")
        self.consumer()
        self.run_each(message("a", 1, key="k"), message("b", 2, key="k"), message("c", 3) | {"key": ""})
        self.assertEqual((self.sql(STEPS), self.sql(DROPPED)), ("k:placed", "b<a"))
        self.assertEqual(self.parked(), {"c": "the message has no value for once_per: business_key is missing"})

    def test_the_business_key_that_key_from_finds(self):
        self.use(once_per="business_key", key_from="payload.order")
        self.consumer()
        self.run_each(message("a", 42) | {"key": ""}, message("b", 42) | {"key": ""})
        self.assertEqual((self.sql(STEPS), self.sql(DROPPED)), ("42:placed", "b<a"))

    def test_the_steps_of_a_former_source_stop_only_the_same_payload(self):
        self.use()
        consumer = self.consumer()
        self.run_each(message("a", 42))
        self.stop(consumer)

        self.use(once_per="payload.refund, payload.order")
        self.consumer()
        self.run_each(message("b", 42), message("c", "", refund=42), message("d", None, refund=42))
        self.assertEqual((self.sql(EFFECTS), self.sql(DROPPED)), (":placed:c,42:placed:a", "b<a,d<c"))

    def test_a_message_that_the_handler_ignores_needs_no_value_and_takes_no_step(self):
        when = [{"routing_key": "order.placed", "statements": [STORE]}, {"routing_key": "order.*", "statements": []}]
        self.use(bindings=[{"exchange": "shop", "routing_key": "order.*"}], handler={"kind": "sql", "when": when})
        self.consumer()
        order = {"order": 42, "gate": "open"}
        for name, key, body in ("ping", "order.ping", {}), ("seen", "order.seen", order), ("a", "order.placed", order):
            self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, type, payload)"
                     " VALUES ('shop', %s, %s, 'order', %s)", key, name, json.dumps(body))
            self.until(lambda name=name: self.has_ended(name))
        self.assertEqual((self.sql(EFFECTS), self.sql(STEPS), self.parked()), ("42:order:a", "42:order", {}))

    def test_the_step_is_the_type_that_type_from_finds(self):
        self.use(handler={"kind": "sql", "type_from": "payload.what", "statements": [STORE]})
        self.consumer()
        self.run_each(message("a", 42, "", what="placed"), message("b", 42, "", what="cancelled"),
                      message("c", 42, "", what="placed"), message("d", 42, ""))
        self.assertEqual((self.sql(STEPS), self.sql(DROPPED)), ("42:cancelled,42:placed", "c<a"))
        self.assertEqual(self.parked(), {"d": "the message has no type, and payload.what is missing"})

    def test_without_a_type_the_step_is_an_events_routing_key_also_in_a_replay(self):
        self.use(bindings=[{"exchange": "shop", "routing_key": "order.*"}])
        self.consumer()
        for name, key, gate_name in (("a", "order.placed", "missing"), ("b", "order.paid", "open"),
                                     ("c", "order.placed", "open"), ("d", "order.paid", "open")):
            self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, payload) VALUES ('shop', %s, %s, %s)",
                     key, name, json.dumps({"order": 42, "gate": gate_name}))
            self.until(lambda name=name: self.has_ended(name))
        self.run_each(message("e", 42, ""), message("f", 42, ""))

        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes")
        self.until_sql(DROPPED, "a<c,d<b,f<e")
        self.assertEqual(self.sql(STEPS), "42:(no type),42:order.paid,42:order.placed")


class ValuesWithoutBroker(Values):
    servers = ("mysql",)


class OtherPublishers(Orders):
    def publish(self, order):
        self.publish_body({"order": order, "gate": "open"})

    def publish_body(self, body, **properties):
        manage("POST", f"exchanges/{self.name}/amq.default/publish",
               {"routing_key": "orders", "properties": properties, "payload_encoding": "string",
                "payload": json.dumps(body)})

    def test_random_ids_get_one_effect_for_each_order(self):
        self.use(id_from="random")
        self.consumer()
        for order in 1, 2, 1:
            self.publish(order)
        self.until_done(3)
        self.assertEqual(self.sql("SELECT order_id FROM effects ORDER BY 1"), "1\n2")

    def test_the_step_of_a_cloudevent_is_its_type_also_if_it_has_a_message_id(self):
        self.use(once_per="payload.data.order", handler={"kind": "sql", "statements": ["DO 1"]})
        self.consumer()
        for name, step in ("a", "placed"), ("b", "cancelled"), ("c", "placed"):
            event = {"specversion": "1.0", "id": name, "source": "/shop", "type": step, "data": {"order": 42}}
            self.publish_body(event, message_id=name, content_type="application/cloudevents+json")
            self.until(lambda name=name: self.has_ended(name))
        self.assertEqual((self.sql(STEPS), self.sql(DROPPED)), ("42:cancelled,42:placed", "c<a"))

    def test_id_from_that_is_used_gets_no_hint(self):
        self.use(once_per=None, id_from="payload.order")
        consumer = self.consumer()
        self.publish(1)
        self.until(lambda: self.counted("done"), 1)
        self.assertNotIn("once_per", self.status("--all") + consumer.log())


class Costs(Orders):
    keys = {"batch_max": 1}

    @quick
    def test_a_message_takes_two_round_trips(self):
        self.configure(consumer={"workers": 1})
        self.use()
        self.write(message("first", 0), *(message(f"m{n}", n) for n in range(40)))
        proxy = self.enterContext(Recorder(self.config["mysql"]["port"]))
        self.consumer(config={"mysql": {"port": proxy.port}})
        self.until_done(41)

        worker = next(link for link, text in proxy.sent[:] if "INSERT INTO effects" in text)
        sent = [text for link, text in proxy.sent[:] if link is worker]
        claims = [i for i, text in enumerate(sent) if "INSERT INTO effects" in text]
        self.assertEqual(min(cost(sent[a:b]) for a, b in zip(claims, claims[1:])), (2, 5))

    def test_the_repeats_of_a_slow_message_hold_up_no_other_order(self):
        self.configure(consumer={"workers": 4})
        self.use()
        self.consumer()
        lock = self.lock_gate()
        self.write(message("a", 42, gate="slow"))
        self.until_running("INSERT INTO effects")

        self.write(*(message(f"repeat-{n}", 42) for n in range(10)))
        self.write(*(message(f"other-{n}", 100 + n) for n in range(10)))
        self.until_sql("SELECT COUNT(*) FROM effects", 10)
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects WHERE order_id = 42"), 0)

        lock.sql("COMMIT")
        self.until_done(21)
        self.assertEqual(self.sql("SELECT msg_id FROM effects WHERE order_id = 42"), "a")


class Start(Orders):
    servers = ("mysql",)

    def test_a_wrong_source_is_refused(self):
        for source in "queue", "order_id", "random":
            self.configure(consumer={"queues": self.queues(once_per=source)})
            self.assertIn("once_per must be business_key, header.NAME", self.call("relmq-consumer", status=2))

    def test_the_consumer_does_not_start_on_a_view_that_lacks_the_columns(self):
        self.use()
        self.sql("RENAME TABLE message_step TO own_steps;"
                 "CREATE VIEW message_step AS SELECT consumer, entity, step, created_at FROM own_steps")
        self.assertIn("message_step must be relmq's own table", self.call("relmq-consumer", status=1))
