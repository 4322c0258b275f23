"""A queue with once_per, and a handler of each kind that writes a row of `effects`.

Each effect refers to a row of `gates`. So a test fails a handler by naming a gate that is missing, and holds it up by
locking the gate's row."""

import http.server
import json
import sys

from tests.rig import BUILD, SOURCE, Case, literal

from . import service

TABLES = """CREATE TABLE gates (name VARCHAR(30) PRIMARY KEY);
    INSERT INTO gates VALUES ('open'), ('slow'), ('fails after commit');
    CREATE TABLE effects (seq SERIAL PRIMARY KEY, order_id VARCHAR(255), step VARCHAR(30), msg_id VARCHAR(60),
                          gate VARCHAR(30), FOREIGN KEY (gate) REFERENCES gates (name));
    CREATE TABLE calls (seq SERIAL PRIMARY KEY, msg_id VARCHAR(60), inbox_id VARCHAR(60));
    CREATE TABLE mails (seq SERIAL PRIMARY KEY)"""
EFFECT = "INSERT INTO effects (order_id, step, msg_id, gate) VALUES "
STORE = EFFECT + "(:payload.order, :type, :msg_id, :payload.gate)"
MAILS = {"queue": "mails", "handler": {"kind": "sql", "statements": ["INSERT INTO mails () VALUES ()"]}}
EFFECTS = "SELECT GROUP_CONCAT(order_id, ':', step, ':', msg_id ORDER BY order_id, seq) FROM effects"
DROPPED = "SELECT GROUP_CONCAT(msg_id, '<', duplicate_of ORDER BY msg_id) FROM message_inbox"
CALLS = "SELECT GROUP_CONCAT(msg_id, ' as ', inbox_id ORDER BY seq) FROM calls"


def message(msg_id, order, step="placed", gate="open", key=None, **more):
    """Each message has a business key of its own, so nothing but once_per keeps two messages apart."""
    return {"id": msg_id, "key": key or f"key-{msg_id}", "type": step, "body": {"order": order, "gate": gate} | more}


class Orders(Case):
    once_per = "payload.order"
    compare = []  # a payload names its gate, so the repeats of these tests differ; test_conflicts.py has the default
    keys = {}  # further keys of the queue

    def prepare(self):
        self.sql(TABLES)
        if "rabbitmq" not in self.servers:
            self.without_broker()
        self.configure(consumer={"report_interval": "200ms"}, publisher={"poll_max": "20ms"})
        self.own_handler = self.handler()

    def handler(self):
        return {"kind": "sql", "statements": [STORE]}

    def payload(self, m):
        return json.dumps(m["body"])

    def queues(self, **keys):
        """A failure parks its message at once, unless `keys` say otherwise."""
        queue = {"queue": "orders", "once_per": self.once_per, "compare": self.compare, "max_attempts": 1,
                 "on_error": "attempt", "handler": self.own_handler} | self.keys | keys
        return [{name: value for name, value in queue.items() if value is not None}, MAILS]

    def use(self, **keys):
        self.configure(consumer={"queues": self.queues(**keys)})
        self.call("relmq", "setup")
        if not hasattr(self, "relay"):
            self.relay = self.start("relmq-publisher")

    def consumer(self, **options):
        return self.start("relmq-consumer", **options)

    def write(self, *messages):
        rows = [(m["id"], m["key"], m["type"], json.dumps({"order": str(m["body"].get("order"))}), self.payload(m))
                for m in messages]
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, type, headers, payload) VALUES "
                 + ",".join(["('orders', %s, %s, %s, %s, %s)"] * len(rows)), *(value for row in rows for value in row))
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status <> 1 AND routing_key = 'orders'", 0)

    def until_done(self, count):
        """Waits until so many ids are DONE: by their effects, or as duplicates."""
        self.until_count("SELECT COUNT(*) FROM message_inbox WHERE consumer = 'orders' AND state = 1", count)

    def run_each(self, *messages):
        for m in messages:
            self.write(m)
            self.until(lambda m=m: self.has_ended(m["id"]))

    def has_ended(self, msg_id):
        if self.sql("SELECT 1 FROM message_inbox WHERE consumer = 'orders' AND msg_id = %s AND state = 1", msg_id):
            return True
        return self.sql("SELECT 1 FROM message_failure WHERE msg_id = %s", msg_id) and msg_id in self.parked()

    def parked(self):
        """The reason of each parked message, by its id."""
        listed = self.capture("relmq", "parked", "list", "--queue", "orders", "--json").stdout
        return {each["id"]: each["reason"] for each in map(json.loads, listed.splitlines())}

    def status(self, *options):
        return self.capture("relmq", "status", *options, status=(0, 3)).stdout

    def counted(self, name):
        reports = [each["report"] for each in json.loads(self.status("--json"))["consumers"] or []
                   if each["queue"] == "orders"]
        return sum(report["total"][name] for report in reports)

    def lock_gate(self):
        """Returns the session whose open transaction holds up each handler of a message with the gate "slow"."""
        session = self.session()
        session.sql("BEGIN; SELECT * FROM gates WHERE name = 'slow' FOR UPDATE")
        return session

    def until_running(self, *texts):
        """Waits for a statement that has all the texts."""
        self.until(lambda: self.number(
            "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE db = DATABASE() AND id <> CONNECTION_ID()"
            + " AND LOCATE(%s, info)" * len(texts), *texts))


class InSql:
    keys = {"batch_max": 1}


class InSqlBatches:
    keys = {"batch_max": 100}

    def handler(self):
        store = {"sql": STORE, "changes": "required"}
        when = [{"type": step, "statements": ["DO 1", store]} for step in ("placed", "cancelled")]
        return {"kind": "sql", "when": when}


class InProcedure:
    keys = {"batch_max": 100}

    def handler(self):
        self.sql("CREATE PROCEDURE store(o VARCHAR(255), s VARCHAR(30), m VARCHAR(60), g VARCHAR(30))"
                 f" SQL SECURITY INVOKER {EFFECT} (o, s, m, g)")
        return {"kind": "sql", "statements": ["CALL store(:payload.order, :type, :msg_id, :payload.gate)"]}


class InPlugin:
    """The plugin runs each line of the body as a statement."""

    once_per = "header.order"
    keys = {"batch_max": 100}

    def handler(self):
        return {"kind": "plugin", "path": str(BUILD / "tests/sql_plugin.so")}

    def payload(self, m):
        columns = m["body"]["order"], m["type"], m.get("as", m["id"]), m["body"]["gate"]
        values = ", ".join(literal(str(value)) for value in columns)
        return "\n".join([*m["body"].get("before", []), f"{EFFECT} ({values})", *m["body"].get("after", [])])


class ByHttp:
    def handler(self):
        case = self
        self.lost_answers = set()  # the ids whose next call ends without an answer
        self.event_ids = []  # the header ce-id of each call

        class Service(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                msg_id = self.headers["X-Relmq-Id"]
                case.event_ids.append(self.headers["ce-id"])
                if self.headers["Idempotency-Key"] != self.headers["X-Relmq-Inbox-Id"]:
                    raise AssertionError(f"two keys: {self.headers}")
                verdict = service.serve(case.database, self.headers["X-Relmq-Inbox"], self.headers["X-Relmq-Inbox-Id"],
                                        msg_id, self.headers["X-Relmq-Type"], body)
                if msg_id in case.lost_answers:
                    return
                answer = json.dumps(service.EMIT).encode()
                self.send_response_only({"done": 200, "retry": 500, "reject": 422}[verdict])
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(answer)))
                self.end_headers()
                self.wfile.write(answer)

        server = self.http_server(Service)
        server.handle_error = lambda *_: None  # a killed consumer takes no answer
        return {"kind": "http", "url": server.url}


class ByExec:
    def handler(self):
        self.env["PYTHONPATH"] = str(SOURCE)
        (login := self.folder / "login.json").write_text(json.dumps(self.database.login))
        return {"kind": "exec", "command": [sys.executable, "-B", "-m", service.__name__, str(login)]}
