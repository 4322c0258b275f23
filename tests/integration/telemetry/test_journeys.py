"""The spans that a message leaves on its way, and the headers that its handlers get."""

import json
import time

from tests.integration.saga.coordinator.sagas import step
from tests.rig import SOURCE, literal, quick

from .watching import ROOT, Watched

CONTEXT = {"tracestate": "rojo=00f067, congo=t61", "baggage": "user=Ann%20Lee;kind=test"}
NOTE = {"kind": "sql", "statements": ["INSERT INTO seen VALUES (:header.traceparent, :header.baggage?, :payload)"]}
SHIPPING = {"kind": "exec",
            "command": ["/usr/bin/python3", str(SOURCE / "tests/integration/saga/coordinator/shipping.py")]}


class Journeys(Watched):
    def prepare(self):
        super().prepare()
        self.sql("CREATE TABLE seen (traceparent TEXT, baggage TEXT, payload VARCHAR(20) CHECK (payload <> 'bad'))")

    def setUp(self):
        super().setUp()
        self.sql("DELETE FROM seen")

    def below(self, span):
        return f"00-{self.trace}-{span.id}-01"

    def test_one_trace_leads_through_a_failed_attempt_to_the_service_and_on(self):
        config = self.declare({"queue": "orders", "on_error": "attempt", "handler": self.http()},
                              {"queue": "mails", "handler": NOTE})
        self.service.answers.put((500, {}, b"no card 4111"))
        self.service.answers.put((200, {"Content-Type": "application/json"}, b'{"emit":[{"routing_key":"mails"}]}'))
        self.send(self.saga, {"traceparent": self.traceparent} | CONTEXT, "orders", "'card 4111'")
        self.sql("UPDATE message_outbox SET created_at = created_at - INTERVAL 1 HOUR")
        self.daemons(config, OTEL_RESOURCE_ATTRIBUTES="deployment.environment.name=a%2Cb")
        spans = self.until_spans(7)
        self.assertEqual(self.tree(spans), [
            "outbox orders",
            "send orders",
            "  process orders retry",
            "  process orders",
            "    outbox mails",
            "    send mails",
            "      process mails"])
        wait, send, failed, retry = sorted((s for s in spans if s.name.endswith("orders")),
                                           key=lambda s: (s.kind, s.start))
        self.assertEqual([[call.headers[name] for name in ("traceparent", *CONTEXT)] for call in self.service.requests],
                         [[self.below(attempt), *CONTEXT.values()] for attempt in (failed, retry)])
        mail, = (span for span in spans if span.name == "process mails")
        self.assertEqual(self.sql("SELECT traceparent, baggage FROM seen"), f"{self.below(mail)} {CONTEXT['baggage']}")
        common = {"messaging.system": "rabbitmq", "messaging.destination.name": "orders", "relmq.attempt": 1,
                  "messaging.rabbitmq.destination.routing_key": "orders", "messaging.message.id": self.saga}
        self.assertEqual(send.attributes,
                         common | {"messaging.operation.name": "send", "messaging.operation.type": "send"})
        common |= {"messaging.operation.name": "process", "messaging.operation.type": "process"}
        self.assertEqual(failed.attributes,
                         common | {"http.response.status_code": 500, "relmq.outcome": "retry", "error.type": "retry"})
        self.assertEqual(retry.attributes,
                         common | {"http.response.status_code": 200, "relmq.outcome": "done", "relmq.attempt": 2})
        self.assertEqual([(s.kind, s.resource["service.name"]) for s in (wait, send, retry)],
                         [(1, "relmq-publisher"), (4, "relmq-publisher"), (5, "relmq-consumer")])
        self.assertEqual({(s.state, s.resource["deployment.environment.name"]) for s in spans},
                         {(CONTEXT["tracestate"], "a,b")})
        self.assertAlmostEqual(wait.start / 1e9 + 3600, time.time(), delta=600)
        self.assertAlmostEqual(retry.end / 1e9, time.time(), delta=600)
        self.assertNotRegex(repr(spans), "card|Ann")

    def test_one_trace_leads_through_a_saga_and_its_undo(self):
        steps = [step("stock", undo="", optional=True), step("ship")]
        config = self.declare({"queue": "stock", "handler": NOTE}, {"queue": "ship", "handler": SHIPPING},
                              {"queue": "ship.undo", "undoes": "ship", "handler": SHIPPING},
                              sagas=[{"name": "order", "queue": "order.saga", "steps": steps}], serve={"port": 0})
        self.daemon(config, "relmq", "run", OTEL_SERVICE_NAME="shop")
        self.send(self.saga, {"traceparent": self.traceparent}, payload="'refuse'")
        self.until_state("UNDONE")
        spans = self.until_spans(24)

        def step_lines(name, queue, error=""):
            answer = ["outbox order.saga", "send order.saga", "  process order.saga"]
            below = [f"outbox {queue}", f"send {queue}", f"  process {queue}{error and ' reject'}"]
            below += [("  " if error else "    ") + line for line in answer]
            return sorted([f"    {name} {error}".rstrip(), *("      " + line for line in below)])

        self.assertCountEqual(self.tree(spans), [
            "outbox order.saga", "send order.saga", "  process order.saga", *step_lines("step order/stock", "stock"),
            *step_lines("step order/ship", "ship", "failed"), *step_lines("undo order/ship", "ship.undo")])
        undo, = (span for span in spans if span.name == "undo order/ship")
        self.assertEqual(undo.attributes, {"relmq.saga.id": self.saga, "relmq.saga.name": "order",
                                           "relmq.saga.step": "ship", "relmq.outcome": "undone"})
        self.assertLess(undo.start, undo.end)
        self.assertEqual({span.resource["service.name"] for span in spans}, {"shop"})

    @quick
    def test_a_step_ends_by_its_time_out_with_another_coordinator(self):
        steps = [step("nobody", undo="", optional=True)]
        config = self.declare(sagas=[{"name": "slow", "queue": "slow.saga", "steps": steps}])
        self.declare({"queue": "nobody", "handler": NOTE})
        _, first = self.daemons(config)
        self.send(self.saga, {"traceparent": self.traceparent}, "slow.saga")
        self.until_spans(5)
        self.stop(first)
        self.daemon(config, "relmq-consumer")
        self.sql("UPDATE message_outbox SET next_retry_at = NOW(6) WHERE status = 4")
        self.assertEqual(self.tree(self.until_spans(6))[3:],
                         ["    step slow/nobody late", "      outbox nobody", "      send nobody"])

    def test_a_batch_that_is_halved_leaves_one_span_for_each_attempt(self):
        config = self.declare({"queue": "batch", "max_attempts": 2, "handler": NOTE})
        self.send_many("batch", ["bad" if n == 13 else n for n in range(40)])
        self.daemon(config, "relmq-publisher")
        self.until_spans(80)
        self.daemon(config, "relmq-consumer")
        self.until_sql("SELECT COUNT(*) FROM seen", 39)
        self.until(lambda: sum(span.failed for span in self.collector.spans()) > 0)
        self.until(lambda: sorted(self.below(span) for span in self.collector.spans() if span.kind == 5
                                  and not span.failed), sorted(self.sql("SELECT traceparent FROM seen").split()))
        self.assertEqual(len(self.tree(spans := self.collector.spans())), len(spans))

    def test_a_held_key_a_duplicate_and_bytes_that_are_no_text(self):
        self.daemons(self.declare({"queue": "held", "on_retry": "hold_key", "concurrency": 2, "handler": self.http()}))
        self.service.answers.put((500, {}, b""))
        insert = ("INSERT INTO message_outbox (msg_id, business_key, routing_key, payload, headers) VALUES"
                  f" (X'61ff', 'k', 'held', '', {literal(json.dumps({'traceparent': self.traceparent}))})")
        self.sql(insert)
        self.until_spans(4)
        self.until_sql("SELECT (SELECT COUNT(*) FROM message_outbox) + COUNT(*) FROM message_deferred", 0)
        self.sql(insert)
        spans = self.until_spans(7)
        self.assertEqual(self.tree(spans)[2:],
                         ["send held", "  process held retry", "  process held", "send held", "  process held"])
        self.assertEqual([span.attributes["relmq.outcome"] for span in spans if span.kind == 5],
                         ["retry", "done", "duplicate"])
        self.assertEqual({span.attributes["messaging.message.id"] for span in spans}, {"a?"})

    def test_the_router_of_partitions_is_no_attempt(self):
        self.daemons(self.declare({"queue": "shared", "partitions": 2, "handler": self.http()}))
        self.until_sql("SELECT partitions FROM relmq_layout WHERE queue = 'shared'", 2)
        self.service.answers.put((500, {}, b""))
        self.send(self.saga, {"traceparent": self.traceparent}, "shared")
        spans = self.until_spans(4)
        self.assertEqual(self.tree(spans)[1:], ["send shared", "  process shared retry", "  process shared"])
        self.assertEqual({span.attributes["messaging.destination.name"] for span in spans if span.kind == 5},
                         {"shared"})

    @quick
    def test_a_refused_publish_is_an_error(self):
        self.daemon({"publisher": {"max_message_bytes": 1024}}, "relmq-publisher")
        self.send_many("nowhere", [""])
        self.send_many("amq.gen-1", ["x" * 2000])
        self.until(lambda: set(self.tree(self.collector.spans())), {"send nowhere returned", "send unsendable"})

    def test_only_a_valid_sampled_traceparent_makes_spans_or_changes(self):
        self.daemons(self.declare({"queue": "flags", "handler": self.http()}))
        others = [f"00-{self.trace}-{ROOT}-02", f"00-{'0' * 32}-{ROOT}-01", "00-ab-cd-01", None]
        for n, traceparent in enumerate([*others, self.traceparent]):
            self.send(f"{self.saga}-{n}", {"traceparent": traceparent, "baggage": "a=1\r\nHost: b"}, "flags")
        self.assertEqual({span.attributes["messaging.message.id"] for span in self.until_spans(3)}, {f"{self.saga}-4"})
        self.assertEqual([(request.headers["traceparent"], request.headers["baggage"])
                          for request in self.service.requests[:4]], [(other, None) for other in others])
