"""The headers that an http handler sends with cloudevents_source, and events that arrive on a queue."""

import base64
import json

from tests.rig import manage, quick

from .watching import Watched

EVENT = {"specversion": "1.0", "id": "7", "source": "/till/1", "type": "paid"}


class Events(Watched):
    def setUp(self):
        super().setUp()
        self.otel = {}

    def publish(self, body=b"{}", **properties):
        manage("POST", f"exchanges/{self.name}/amq.default/publish",
               {"routing_key": self.saga, "properties": properties, "payload": base64.b64encode(body).decode(),
                "payload_encoding": "base64"})

    def consume(self, source="/shop", **keys):
        self.daemons(self.declare({"queue": self.saga, "handler": self.http(cloudevents_source=source)} | keys))

    def until_calls(self, count):
        self.until(lambda: len(self.service.requests), count)
        return self.service.requests


class CloudEvents(Events):
    def attributes(self, count):
        pairs = [[(name[3:], value) for name, value in request.headers.items() if name.startswith("ce-")]
                 for request in self.until_calls(count)]
        self.assertEqual(len(dict(pairs[-1])), len(pairs[-1]))
        return dict(pairs[-1])

    @quick
    def test_without_the_key_no_attribute_is_sent(self):
        self.consume(source="")
        self.send("a", {"ce-type": "t"}, self.saga)
        self.assertEqual(self.attributes(1), {})

    @quick
    def test_a_message_becomes_an_event(self):
        self.consume()
        self.sql("SET time_zone = '+00:00'; INSERT INTO message_outbox (msg_id, business_key, routing_key, payload,"
                 f" created_at, headers) VALUES ('Euro € \"5%\"', X'ff', '{self.saga}', '', '2020-02-03 04:05:06.007',"
                 """ '{"ce-tenant": 5, "ce-bad name": "x", "other": "y"}')""")
        self.assertEqual(self.attributes(1), {
            "specversion": "1.0", "id": "Euro%20%E2%82%AC%20%225%25%22", "source": "/shop", "type": self.saga,
            "time": "2020-02-03T04:05:06.007000Z", "subject": "0xff", "partitionkey": "0xff", "tenant": "5"})
        self.send("b", {}, self.saga)
        self.assertEqual(self.attributes(2)["type"], "placed")

    def test_an_event_stays_the_event_that_it_is(self):
        self.consume()
        for n, prefix in enumerate(["cloudEvents_", "cloudEvents:", "ce-", "Ce_", ""], 1):
            event = EVENT | {"id": str(n), "tenant": "a"}
            self.publish(headers={prefix + name: value for name, value in event.items()} | {"tracestate": "a=1"})
            self.assertEqual(self.attributes(n), event)
        self.publish(json.dumps(EVENT).encode(), content_type="application/cloudevents+json")
        self.assertEqual(self.attributes(6), {})
        self.assertEqual([(request.headers["Idempotency-Key"], request.headers["X-Relmq-Type"])
                          for request in self.service.requests], [(f"/till/1#{n}", "paid") for n in "123457"])

    def test_a_sagas_command_is_not_the_event_that_started_the_saga(self):
        self.consume(id_from="cloudevent")
        self.send("7/order/stock", EVENT | {"saga-id": "7"}, self.saga)
        self.assertEqual(self.attributes(1), EVENT | {"id": "7/order/stock"})

    def test_with_id_from_a_copy_is_known_and_another_source_is_not_also_after_a_retry(self):
        self.consume(id_from="cloudevent")
        self.service.answers.put((500, {}, b""))
        self.publish(headers=EVENT, message_id="7")
        self.until_calls(2)
        self.publish(json.dumps(EVENT).encode(), message_id="another")
        self.publish(headers=EVENT | {"source": "/till/2"}, message_id="7")
        self.assertEqual([request.headers["Idempotency-Key"] for request in self.until_calls(3)],
                         ["/till/1#7", "/till/1#7", "/till/2#7"])
