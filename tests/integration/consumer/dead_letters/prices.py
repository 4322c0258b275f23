"""A change stream: each message has the next version of a product's price. Its handler adds a row to `changes`.

A change refers to a row of `gates`. So a test fails a handler by naming a gate that is missing."""

import http.server
import json

import pymysql

from tests.rig import BUILD, Case, literal

TABLES = """CREATE TABLE gates (name VARCHAR(30) PRIMARY KEY);
    INSERT INTO gates VALUES ('open');
    CREATE TABLE changes (seq SERIAL PRIMARY KEY, product VARCHAR(300), version INT, gate VARCHAR(30),
                          FOREIGN KEY (gate) REFERENCES gates (name))"""
CHANGE = "INSERT INTO changes (product, version, gate) "
# A missing gate makes the server change a value, which rejects the message at once.
REJECTING = (CHANGE.replace("INSERT", "INSERT IGNORE") + "SELECT :payload.product, IF(name IS NULL, 'closed',"
             " :payload.version), name FROM (SELECT 1) one LEFT JOIN gates ON name = :payload.gate")
# A missing gate breaks the foreign key, which is a RETRY.
RETRYING = CHANGE + "VALUES (:payload.product, :payload.version, :payload.gate)"


def change(product, version, gate="open"):
    return {"product": product, "version": version, "gate": gate}


def sql_handler(*statements):
    return {"kind": "sql", "statements": list(statements)}


def plugin(argument):
    return {"kind": "plugin", "path": str(BUILD / "tests/sql_plugin.so"), "argument": argument}


class Prices(Case):
    keys = {}  # further keys of the queue

    def prepare(self):
        self.sql(TABLES)
        if "rabbitmq" not in self.servers:
            self.without_broker()
        self.configure(consumer={"report_interval": "200ms"}, publisher={"poll_max": "20ms"})

    def handler(self):
        return sql_handler(REJECTING)

    def use(self, **keys):
        queue = {"queue": "prices", "tiers": ["100ms"], "max_attempts": 3} | self.keys | keys
        self.configure(consumer={"queues": [queue | {"handler": queue.get("handler") or self.handler()}]})
        self.call("relmq", "setup")
        if not hasattr(self, "relay"):
            self.relay = self.start("relmq-publisher")

    def consumer(self, **options):
        return self.start("relmq-consumer", **options)

    def send(self, *messages):
        """Each message is an id, a key and a body."""
        values = ",".join(f"('prices', {literal(msg_id)}, {literal(key)}, {literal(body)})"
                          for msg_id, key, body in messages)
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload) VALUES " + values)
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status <> 1", 0)

    def write(self, *changes):
        self.send(*((f"{c['product']}.{c['version']}", c["product"], json.dumps(c)) for c in changes))

    def effects(self):
        """The versions of each product, in the order in which they took effect."""
        versions = {}
        for product, version in self.rows("SELECT product, version FROM changes ORDER BY seq"):
            versions.setdefault(product, []).append(version)
        return versions

    def listed(self, command):
        lines = self.capture("relmq", command, "list", "--limit", "100000", "--json").stdout.splitlines()
        return {each["id"]: each for each in map(json.loads, lines)}

    def parked(self):
        return sorted(self.listed("parked"))

    def status(self):
        return json.loads(self.capture("relmq", "status", "--json", status=(0, 3)).stdout)

    def problem(self, name):
        return next((each for each in self.status()["problems"] if each["name"] == name), None)

    def sentence(self, name):
        return (self.problem(name) or {}).get("sentence", "")

    def service(self, missing_gate):
        """An HTTP handler that answers `missing_gate` for such a change. It has no effect twice."""
        case = self
        self.calls = []

        class Service(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                c = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                case.calls.append(self.headers["X-Relmq-Id"])
                answer = 204
                try:
                    case.sql(CHANGE + "SELECT %s, %s, %s FROM DUAL WHERE NOT EXISTS (SELECT 1 FROM changes"
                             " WHERE product = %s AND version = %s)", *c.values(), c["product"], c["version"])
                except pymysql.IntegrityError:
                    answer = missing_gate
                self.send_response_only(answer)
                self.send_header("Content-Length", "0")
                self.end_headers()

        server = self.http_server(Service)
        server.handle_error = lambda *_: None  # a killed consumer takes no answer
        return {"kind": "http", "url": server.url}
