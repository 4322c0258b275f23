"""The OTEL_ variables, and collectors that are down, slow or unwilling."""

import os
import socket
import ssl
import threading

from .watching import Watched, Web

HEADERS = "OTEL_EXPORTER_OTLP_HEADERS"
AT_THE_STOP = {"OTEL_BSP_SCHEDULE_DELAY": "3600000", "fail": "spans.stop_ms=30000"}
TELL = {"kind": "exec", "command": ["sh", "-c", "env >new.$$; mv new.$$ environment; exec cat"]}


class Exporter(Watched):
    def relay(self, **variables):
        """Starts a relay that has one row to send, and so two spans."""
        self.send_many("sink", [""])
        relay = self.daemon({}, "relmq-publisher", **variables)
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        return relay

    def prepare(self):
        super().prepare()
        self.call("relmq-test-declare", config={"dlx": {"queues": [{"queue": "sink"}]}})

    def test_without_an_endpoint_no_header_changes(self):
        self.otel = {}
        config = self.declare({"queue": "off", "handler": self.http()})
        self.service.answers.put((200, {"Content-Type": "application/json"}, b'{"emit":[{"routing_key":"off"}]}'))
        self.send(self.saga, {"traceparent": self.traceparent, "tracestate": "a=1", "baggage": "b=2"}, "off")
        daemons = self.daemons(config)
        self.until(lambda: len(self.service.requests), 2)
        self.assertEqual([{name: value for name, value in request.headers.items() if "trace" in name or "bagg" in name}
                          for request in self.service.requests],
                         [{"traceparent": self.traceparent, "X-Relmq-Header-tracestate": "a=1",
                           "X-Relmq-Header-baggage": "b=2", "tracestate": "a=1", "baggage": "b=2"}, {}])
        self.assertNotIn("spans", daemons[0].log() + daemons[1].log())

    def test_variables_that_turn_spans_off(self):
        for variable, value, line in [("OTEL_SDK_DISABLED", "TRUE", ""), ("OTEL_TRACES_EXPORTER", "none", ""),
                                      ("OTEL_TRACES_EXPORTER", "zipkin", "has only otlp"),
                                      ("OTEL_EXPORTER_OTLP_PROTOCOL", "grpc", "speaks only http/protobuf"),
                                      ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "127.0.0.1/s3cret", "must be an http://")]:
            with self.subTest(value):
                self.stop(relay := self.relay(**{variable: value}))
                self.assertEqual([variable in each and line in each and "s3cret" not in each
                                  for each in relay.log().splitlines() if "spans" in each], [True] if line else [])
                self.assertEqual(self.collector.requests, [])

    def test_the_variables_for_traces_win_and_a_stop_sends_the_last_spans(self):
        relay = self.relay(**AT_THE_STOP, OTEL_EXPORTER_OTLP_PROTOCOL="grpc",
                           OTEL_EXPORTER_OTLP_TRACES_PROTOCOL="http/json", OTEL_EXPORTER_OTLP_TIMEOUT="10s",
                           OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=self.collector.url + "/s3cret",
                           OTEL_RESOURCE_ATTRIBUTES="service.name=mine, team = a b ,", **{HEADERS: "other=1"},
                           OTEL_EXPORTER_OTLP_TRACES_HEADERS="Authorization=Basic%20s3cret==,s3cret,a=s3cret%0Ab: c")
        self.assertEqual(self.collector.requests, [])
        self.stop(relay)
        span, _ = self.until_spans(2)
        request, = self.collector.requests
        self.assertEqual([request.path, *map(request.headers.get, "Content-Type Authorization other a b".split())],
                         ["/s3cret", "application/x-protobuf", "Basic s3cret==", None, None, None])
        self.assertEqual((span.resource["service.name"], span.resource["team"]), ("mine", "a b"))
        self.assertRegex(relay.log(), "(?s)sending that instead.*TIMEOUT must be milliseconds.*entry 2 is.*entry 3 is")
        self.assertNotIn("s3cret", relay.log())

    def test_neither_a_child_nor_the_shown_configuration_has_the_headers(self):
        config, told = self.declare({"queue": "child", "handler": TELL}), self.folder / "environment"
        self.daemon(config, "relmq-publisher")
        consumer = self.daemon(config, "relmq-consumer", **{HEADERS: "key=s3cret"})
        self.send(self.saga, {}, "child")
        self.until(told.exists)
        self.stop(consumer)
        self.assertEqual(("s3cret" in told.read_text(), self.collector.url in told.read_text()), (False, True))
        shown = self.daemon(config, "relmq-consumer", "--show-config", **{HEADERS: "key=s3cret"})
        self.assertEqual((shown.wait(), "s3cret" in shown.log()), (0, False))

    def test_a_batch_is_repeated_after_503_and_after_a_time_out(self):
        self.addCleanup((never := threading.Event()).set)
        self.collector.answers.put((503, {}, b""))
        self.collector.answers.put(never)
        relay = self.relay(OTEL_EXPORTER_OTLP_TIMEOUT="300", OTEL_EXPORTER_OTLP_ENDPOINT=self.collector.url + "/a/?b=c")
        self.until_logged(relay, "the collector is back")
        self.assertEqual({(request.path, request.body) for request in self.collector.requests[:3]},
                         {("/a/v1/traces?b=c", self.collector.taken[0].body)})
        self.assertNotIn("dropped", relay.log())

    def test_refused_spans_are_counted_and_not_repeated(self):
        for answer, count in ((401, {}, b"bad key s3cret"), 2), ((200, {}, b"\x0a\x02\x08\x01"), 1):
            self.collector.requests.clear()
            self.collector.answers.put(answer)
            self.stop(relay := self.relay(**AT_THE_STOP))
            self.assertIn(f"{count} of 2 spans were dropped", relay.log())
            self.assertEqual(len(self.collector.requests), 1)
            self.assertNotIn("s3cret", relay.log())
        self.collector.answers.put((200, {}, b"\x0a\x02\x08\x01"))
        self.until_logged(self.relay(), "did not take 1,")  # also while the relay runs

    def test_a_collector_that_never_answers_keeps_no_message_and_no_stop_waiting(self):
        self.addCleanup((never := threading.Event()).set)
        self.collector.answers.put(never)
        relay = self.relay(OTEL_EXPORTER_OTLP_TIMEOUT="3600000")
        self.until(lambda: len(self.collector.requests), 1)
        self.send_many("sink", range(99))
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.stop(relay)
        self.assertIn("200 of 200 spans were dropped", relay.log())

    def test_a_collector_that_is_down_is_named_once_and_a_stop_does_not_wait_for_it(self):
        closed = self.enterContext(socket.socket())
        closed.bind(("127.0.0.1", 0))
        url = f"http://127.0.0.1:{closed.getsockname()[1]}"
        relay = self.relay(OTEL_EXPORTER_OTLP_ENDPOINT=url, fail="spans.stop_ms=3600000")
        self.until_logged(relay, f"collector {url}: ")
        self.stop(relay)
        self.assertEqual(relay.log().count("trying again"), 1)
        self.assertIn("2 of 2 spans were dropped", relay.log())

    def test_tls_trusts_the_named_certificate_and_shows_its_own(self):
        cert, key = os.fspath(self.folder / "cert.pem"), os.fspath(self.folder / "key.pem")
        self.call("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=c", "-out", cert,
                  "-keyout", key, "-addext", "subjectAltName=IP:127.0.0.1")
        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH, cafile=cert)
        tls.verify_mode = ssl.CERT_REQUIRED
        tls.load_cert_chain(cert, key)
        self.collector = self.enterContext(Web(tls))
        self.otel |= {"OTEL_EXPORTER_OTLP_ENDPOINT": self.collector.url, "OTEL_EXPORTER_OTLP_CLIENT_KEY": key,
                      "OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE": cert}
        self.until_logged(relay := self.relay(), "certificate")
        self.stop(relay)
        self.assertEqual(self.collector.requests, [])
        self.relay(OTEL_EXPORTER_OTLP_CERTIFICATE=cert)
        self.until_spans(2)
