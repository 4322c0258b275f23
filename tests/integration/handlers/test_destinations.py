"""Each kind of handler gets an event's first exchange and routing key, wherever the event has waited."""

import http.server
import json

from tests.rig import Case, quick

BINDINGS = [{"exchange": "shop", "routing_key": "order.#"}]
# Retries until the file `open` exists, and then passes the message on with its headers.
PROGRAM = """
import json, os, sys
for line in sys.stdin:
    m = json.loads(line)
    with open("calls", "a") as log:
        print(m["queue"], m["attempt"], m["exchange"], m["routing_key"], file=log)
    texts = {name: value for name, value in m["headers"].items() if isinstance(value, str)}
    answer = {"verdict": "done", "emit": [{"routing_key": "next", "headers": texts, "body": "x"}]}
    print(json.dumps({"id": m["id"]} | (answer if os.path.exists("open") else {"verdict": "retry"})), flush=True)
"""


def insert(label):
    return [f"INSERT INTO got VALUES (NULL, :queue, '{label}', :exchange, :routing_key)"]


class Destinations(Case):
    def prepare(self):
        self.sql("CREATE TABLE got (id SERIAL, queue VARCHAR(9), label VARCHAR(9), exchange VARCHAR(9),"
                 " routing_key VARCHAR(40)); CREATE TABLE gate AS SELECT 0 AS n;"
                 " CREATE TABLE two AS SELECT 0 AS n UNION SELECT 1")

    def run_queues(self, *queues):
        self.configure(consumer={"queues": queues},
                       dlx={"queues": [{"queue": each["queue"], "tiers": ["100ms"]} for each in queues]})
        self.call("relmq", "setup")
        self.start("relmq", "run")

    def send(self, exchange, routing_key, kind=None):
        self.sql("INSERT INTO message_outbox (exchange, routing_key, type, business_key, payload)"
                 " VALUES (%s, %s, %s, 'anna', '')", exchange, routing_key, kind or "")

    def parked(self):
        return [json.loads(line) for line in self.capture("relmq", "parked", "export").stdout.splitlines()]

    def test_in_every_attempt_and_in_a_replay(self):
        calls, opened = self.folder / "calls", self.folder / "open"

        class Service(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                names = "Queue", "Attempt", "Exchange", "Routing-Key"
                with calls.open("a") as log:
                    print(*(self.headers[f"X-Relmq-{name}"] for name in names), file=log)
                self.send_response(204 if opened.exists() else 500)
                self.end_headers()

            def log_message(self, *_):
                pass

        url = self.http_server(Service).url + "/"
        gate = "UPDATE gate SET n = 1 WHERE n = (SELECT n FROM two)"  # an error while `two` has two rows
        handlers = {"http": {"kind": "http", "url": url},
                    "exec": {"kind": "exec", "command": ["/usr/bin/python3", "-S", "-c", PROGRAM]},
                    "sql": {"kind": "sql",
                            "when": [{"routing_key": "*.cancelled", "statements": [gate, *insert("c")]}]}}
        ways = {"pass": {"on_retry": "pass"}, "held": {}, "part": {"partitions": 2}}
        twice = {"max_attempts": 2, "on_error": "attempt"}
        queues = [{"queue": kind + way, "handler": handler, "bindings": BINDINGS} | twice | keys
                  for kind, handler in handlers.items() for way, keys in ways.items()
                  if way != "part" or "rabbitmq" in self.servers]
        self.run_queues(*queues, {"queue": "next", "handler": {"kind": "sql", "statements": insert("next")}})
        if "rabbitmq" in self.servers:
            self.until_sql("SELECT COUNT(*) FROM relmq_layout WHERE partitions = 2", 3)
        self.send("shop", "order.cancelled")
        self.until(lambda: len(self.parked()), len(queues))

        (self.folder / "export").write_text(self.capture("relmq", "parked", "export", "--queue", "sqlheld").stdout)
        self.sql("DELETE FROM two")
        self.assertIn("'shop'\n    :routing_key = 'order.cancelled'", self.call("relmq", "try", "sqlheld", "export"))
        opened.touch()
        names = [each["queue"] for each in queues]
        for name in names:
            self.call("relmq", "parked", "replay", "--queue", name, "--yes")
        self.until(lambda: sorted(calls.read_text().splitlines()), sorted(
            f"{name} {attempt} shop order.cancelled" for name in names if "sql" not in name for attempt in (1, 2, 1)))
        self.until(lambda: sorted(self.rows("SELECT queue, exchange, routing_key FROM got")), sorted(
            (name, "shop", "order.cancelled") if "sql" in name else ("next", "", "next")
            for name in names if "http" not in name))

    def test_a_replay_keeps_every_byte_of_the_routing_key(self):
        gate = "UPDATE gate SET n = 1 WHERE n = (SELECT n FROM two)"
        self.run_queues({"queue": "mail", "handler": {"kind": "sql", "statements": [gate, *insert("all")]},
                         "bindings": BINDINGS, "max_attempts": 1})
        routing_key = "order.paid\0\r\nä"
        self.send("shop", routing_key)
        self.until(self.parked)
        self.sql("DELETE FROM two; ALTER TABLE got MODIFY routing_key VARBINARY(40)")
        self.call("relmq", "parked", "replay", "--queue", "mail", "--yes")
        self.until_sql("SELECT HEX(routing_key) FROM got", routing_key.encode().hex().upper())

    @quick
    def test_when_takes_the_first_entry_that_fits(self):
        when = [{"type": "gift", "routing_key": "order.placed", "statements": insert("gift")},
                {"exchange": "market", "statements": insert("market")},
                {"routing_key": "order.placed", "statements": insert("placed")},
                {"routing_key": "order.*", "statements": []},
                {"type": "", "statements": insert("untyped")}]
        self.run_queues({"queue": "mail", "handler": {"kind": "sql", "when": when},
                         "bindings": [*BINDINGS, {"exchange": "market"}]})
        for message in (("shop", "order.placed", "gift"), ("shop", "order.placed", "x"), ("shop", "order.placed"),
                        ("market", "order.placed"), ("shop", "order.paid"), ("shop", "order.a.b", "x"), ("", "mail")):
            self.send(*message)
        self.until_sql("SELECT label FROM got ORDER BY id", "gift\nplaced\nplaced\nmarket\nuntyped")
        self.until(lambda: [each["reason"] for each in self.parked()],
                   ['no statements for type "x" with routing key order.a.b'])
        self.assertIn("'market'", self.call("relmq", "try", "mail", "{}", "--exchange", "market"))
        self.assertIn("'placed'", self.call("relmq", "try", "mail", "{}", "--routing-key", "order.placed"))
        self.assertIn("with routing key mail", self.call("relmq", "try", "mail", "{}", "--type", "x", status=4))


class WithoutBroker(Destinations):
    servers = ("mysql",)

    def prepare(self):
        super().prepare()
        self.without_broker()

    def test_an_entry_that_would_never_run_is_refused(self):
        def check(*entries, status):
            handler = {"kind": "sql", "when": [entry | {"statements": []} for entry in entries]}
            return self.call("relmq-consumer", "--check-config", status=status,
                             config={"consumer": {"queues": [{"queue": "q", "handler": handler}]}})

        for pair in (({"type": "t"}, {"type": "t"}), ({"type": ""}, {"type": ""}),
                     ({"routing_key": "order.*"}, {"routing_key": "order.paid", "type": "t"}),
                     ({"exchange": "shop"}, {"exchange": "shop", "routing_key": "a"}),
                     ({"routing_key": "a.#"}, {"routing_key": "a.#"})):
            self.assertIn("when[1] would never run, because when[0]", check(*pair, status=2))
        check({"type": ""}, {"routing_key": "a.*"}, {"routing_key": "a.#"}, {"exchange": "shop"}, {"type": "t"},
              status=0)
