"""A service and a collector on loopback, and daemons that have no OTEL_ variables but those of their test."""

import http.server
import json
import os
import queue
import secrets
import threading
from collections import defaultdict, namedtuple

from tests.integration.saga.coordinator.sagas import Sagas
from tests.rig import literal

Request = namedtuple("Request", "path headers body")
Span = namedtuple("Span", "trace id parent state name kind start end failed attributes resource")
ROOT = "b7ad6b7169203331"  # the application's span

for variable in [name for name in os.environ if name.startswith("OTEL_") or name.lower().endswith("_proxy")]:
    del os.environ[variable]


class Web(http.server.ThreadingHTTPServer):
    """Keeps each request, and gives the answers that are put into `answers`, else 200. An answer is a status, headers
    and a body, or an event to wait for."""

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        self.requests, self.taken, self.answers = [], [], queue.SimpleQueue()
        self.url = f"http{'s' if tls else ''}://127.0.0.1:{self.server_port}"
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)

    def __enter__(self):
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()
        return self

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def spans(self):
        return [span for request in list(self.taken) for span in decode(request.body)]


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1

    def do_POST(self):
        request = Request(self.path, self.headers, self.rfile.read(int(self.headers["Content-Length"])))
        answer = (200, {}, b"") if self.server.answers.empty() else self.server.answers.get()
        self.server.requests.append(request)
        if isinstance(answer, threading.Event):
            self.close_connection = answer.wait()
            return
        status, headers, body = answer
        if status == 200:
            self.server.taken.append(request)
        self.send_response(status)
        for header in (headers | {"Content-Length": len(body)}).items():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


def fields(message):
    """The values of each field of a protobuf message."""
    found, at = defaultdict(list), 0

    def number():
        nonlocal at
        value = shift = 0
        while shift == 0 or message[at - 1] > 127:
            value, shift, at = value | (message[at] & 127) << shift, shift + 7, at + 1
        return value

    while at < len(message):
        field, kind = divmod(number(), 8)
        value = 8 if kind == 1 else number()
        if kind != 0:
            value, at = message[at:at + value], at + value
        found[field].append(int.from_bytes(value, "little") if kind == 1 else value)
    assert at == len(message)
    return found


def attributes(pairs):
    values = {pair[1][0].decode(): fields(pair[2][0]) for pair in map(fields, pairs)}
    return {key: value[1][0].decode() if 1 in value else value[3][0] for key, value in values.items()}


def decode(request):
    group = fields(fields(request)[1][0])
    resource = attributes(fields(group[1][0])[1])
    return [Span(s[1][0].hex(), s[2][0].hex(), s[4][0].hex(), b"".join(s[3]).decode(), s[5][0].decode(), s[6][0],
                 s[7][0], s[8][0], s[15] == [b"\x18\x02"], attributes(s[9]), resource)
            for s in map(fields, fields(group[2][0])[2])]


class Watched(Sagas):
    with_relay = False

    def setUp(self):
        super().setUp()
        self.trace = secrets.token_hex(16)
        self.traceparent = f"00-{self.trace}-{ROOT}-01"
        self.service = self.enterContext(Web())
        self.collector = self.open_collector()
        self.otel = {"OTEL_EXPORTER_OTLP_ENDPOINT": self.collector.url, "OTEL_BSP_SCHEDULE_DELAY": "20"}
        self.sql("DELETE FROM message_outbox")

    def open_collector(self):
        return self.enterContext(Web())

    def http(self, **keys):
        return {"kind": "http", "url": self.service.url} | keys

    def declare(self, *queues, **more):
        """Returns the configuration."""
        config = {"consumer": {"queues": queues}} | more
        names = [each["queue"] for each in [*queues, *more.get("sagas", [])]]
        config["dlx"] = {"queues": [{"queue": name, "tiers": ["10ms"]} for name in names]}
        self.call("relmq-test-declare", config=config)
        return config

    def daemon(self, config, *command, fail="", **variables):
        process = self.start(*command, config=config, fail=fail, env=self.otel | variables)
        self.addCleanup(lambda: process.poll() is not None or self.stop(process))
        return process

    def daemons(self, config, **variables):
        return [self.daemon(config, program, **variables) for program in ("relmq-publisher", "relmq-consumer")]

    def send_many(self, queue_name, payloads):
        headers = literal(json.dumps({"traceparent": self.traceparent}))
        self.sql("INSERT INTO message_outbox (routing_key, headers, payload) VALUES "
                 + ",".join(f"('{queue_name}', {headers}, '{payload}')" for payload in payloads))

    def until_spans(self, count):
        self.until(lambda: len(self.collector.spans()), count)
        return self.collector.spans()

    def tree(self, spans, parent=ROOT, depth=0):
        """A line for each span below the parent, the waits first, then in the order of their starts."""
        lines = []
        for span in sorted((s for s in spans if (s.trace, s.parent) == (self.trace, parent)),
                           key=lambda s: (not s.name.startswith("outbox"), s.start)):
            self.assertEqual(span.failed, "error.type" in span.attributes)
            self.assertLessEqual(span.start, span.end)
            lines.append(f"{'  ' * depth}{span.name} {span.attributes.get('error.type', '')}".rstrip())
            lines += self.tree(spans, span.id, depth + 1)
        return lines
