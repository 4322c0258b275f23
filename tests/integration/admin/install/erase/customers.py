"""An installation in which each message has its customer's secret in its payload, its headers, its properties and its
handler's error text. The payload's member `then` is the handler's verdict, until the file `mended` exists."""

import base64
import json
import sys

from tests.rig import ENV, Case, manage

PROGRAM = """
import json, os, sys, time
for line in sys.stdin:
    message = json.loads(line)
    body = json.loads(message["body"])
    verdict = "done" if os.path.exists("mended") or message["id"].endswith("/undo") else body["then"]
    with open("handled", "a") as handled:
        print(message["id"], file=handled)
    while verdict == "hang" and not os.path.exists("fail"):
        time.sleep(0.02)
    answer = {"id": message["id"], "verdict": verdict.replace("hang", "reject")}
    print(json.dumps(answer | {"reply" if verdict == "done" else "reason": "about " + body["secret"]}), flush=True)
"""
HANDLER = {"kind": "exec", "command": [sys.executable, "-c", PROGRAM]}
# A retry waits for an hour, in a list of its own; or it holds its key, and waits for the handler's service.
PASSING = {"on_error": "attempt", "on_retry": "pass"}
QUEUES = {"orders": PASSING, "held": {}}


def secret(customer):
    return f"SECRET-{customer.encode().hex()}-"


class Customers(Case):
    has_broker = True

    def prepare(self):
        if self.has_broker:
            self.configure(rabbitmq={"management_url": f"http://127.0.0.1:{ENV['RELMQ_MGMT_PORT']}"})
        else:
            self.without_broker()
        self.configure(publisher={"keep_sent": True, "poll_max": "50ms", "retry_delays": ["1h"]},
                       consumer={"report_interval": "200ms"})

    def set_up(self, **queues):
        self.queues = QUEUES | queues
        self.configure(consumer={"queues": [{"queue": name, "handler": HANDLER, "max_attempts": 5} | keys
                                            for name, keys in self.queues.items()]},
                       dlx={"queues": [{"queue": name, "tiers": ["1h"]} for name in self.queues]})
        self.relmq("setup")

    def relmq(self, *words, **options):
        return self.call("relmq", *words, **options)

    def erase(self, key="anna", *words, **options):
        return self.relmq("erase", "--key", key, "--yes", *words, **{"fail": "audit.lag_ms=400"} | options)

    def write(self, msg_id, then="done", queue="orders", customer=None, **columns):
        """By default the id's first word is the customer, and the business key."""
        customer = msg_id.split(".")[0] if customer is None else customer
        mark = secret(customer)
        row = {"msg_id": msg_id, "business_key": customer, "routing_key": queue,
               "headers": json.dumps({"note": mark}), "properties": json.dumps({"correlation_id": mark}),
               "payload": json.dumps({"then": then, "secret": mark, "who": customer})} | columns
        self.sql(f"INSERT INTO message_outbox ({', '.join(row)}) VALUES ({', '.join(['%s'] * len(row))})",
                 *row.values())

    def column(self, query):
        return self.sql(query).splitlines()

    def handled(self):
        file = self.folder / "handled"
        return file.read_text().splitlines() if file.exists() else []

    def until_failed(self, *ids):
        self.until(lambda: set(ids) - set(self.column("SELECT msg_id FROM message_failure")), set())

    def parked(self, *words):
        return [json.loads(line)["id"] for line in self.capture("relmq", "parked", "list", "--json", *words)
                .stdout.splitlines()]

    def contents(self):
        """Each row of each table, and each message of each parking queue, as a text that begins with its place."""
        tables = self.column("SELECT table_name FROM information_schema.tables"
                             " WHERE table_schema = DATABASE() AND table_type = 'BASE TABLE'")
        with self.database.session() as session:
            found = [f"{table} {row}" for table in tables for row in session.rows(f"SELECT * FROM {table}")]
        for name in (f"{queue}.parked" for queue in self.queues if self.has_broker):
            for message in manage("POST", f"queues/{self.name}/{name}/get",
                                  {"count": 1000, "ackmode": "ack_requeue_true", "encoding": "base64"}):
                message["properties"].get("headers", {}).pop("x-delivery-count", None)
                message["properties"].get("headers", {}).pop("x-acquired-count", None)
                found.append(f"{name} {message['properties']} {base64.b64decode(message['payload'])}")
        return found

    def data_of(self, customer):
        return sorted(text for text in self.contents() if secret(customer) in text)

    def places_of(self, customer):
        return {text.split()[0] for text in self.data_of(customer)}

    def problems(self):
        said = json.loads(self.capture("relmq", "status", "--problems", "--json", status=(0, 1)).stdout)
        return {problem["name"] for problem in said["problems"]}
