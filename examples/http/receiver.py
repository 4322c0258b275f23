#!/usr/bin/env python3
"""A service that relmq-consumer POSTs paid orders to, and that ships each of them once.

    receiver.py PORT DATABASE

The consumer repeats a request when it cannot know what became of it: after a crash, a time-out, a lost
connection. Each repetition has the same Idempotency-Key. So the key, the effect and the answer are written
in one transaction, and a key that is there already gets its first answer again.

GET / tells what has been shipped. Needs nothing but Python.
"""

import contextlib
import hmac
import http.server
import json
import sqlite3
import sys
from typing import Any

AUTHORIZATION = "Bearer let-me-in"  # as in receiver.headers

SCHEMA = """
CREATE TABLE IF NOT EXISTS answers (idempotency_key TEXT PRIMARY KEY, answer TEXT NOT NULL);
CREATE TABLE IF NOT EXISTS shipments (id INTEGER PRIMARY KEY, order_id INTEGER NOT NULL, customer TEXT NOT NULL);
"""


def ship(db: sqlite3.Connection, order: dict[str, Any]) -> dict[str, Any]:
    """The effect, and what the consumer is to send in consequence: a message to queue "mails"."""
    db.execute("INSERT INTO shipments (order_id, customer) VALUES (?, ?)", (order["order_id"], order["customer"]))
    mail = {"to": order["customer"], "text": f"Your order {order['order_id']} is on its way."}
    message = {
        "routing_key": "mails",
        "key": order["customer"],
        "content_type": "application/json",
        "body": json.dumps(mail),
    }
    return {"emit": [message]}


def answer_once(db: sqlite3.Connection, key: str, order: dict[str, Any]) -> str:
    with db:
        db.execute("BEGIN IMMEDIATE")  # a second request with this key waits here for the first
        known = db.execute("SELECT answer FROM answers WHERE idempotency_key = ?", (key,)).fetchone()
        if known:
            return str(known[0])
        answer = json.dumps(ship(db, order))
        db.execute("INSERT INTO answers VALUES (?, ?)", (key, answer))
        return answer


class Server(http.server.ThreadingHTTPServer):
    request_queue_size = 16  # the queue's concurrency: the consumer may open so many connections at once

    def __init__(self, port: int, database: str) -> None:
        super().__init__(("127.0.0.1", port), Receiver)
        self.database = database

    def connect(self) -> sqlite3.Connection:
        return sqlite3.connect(self.database, timeout=20, isolation_level=None)


class Receiver(http.server.BaseHTTPRequestHandler):
    server: Server
    protocol_version = "HTTP/1.1"  # the consumer keeps its connections
    disable_nagle_algorithm = True  # and does not wait 40 ms for the second half of an answer

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        if not hmac.compare_digest(self.headers.get("Authorization", ""), AUTHORIZATION):
            return self.say(401, "text/plain", "who are you?")
        try:
            order = json.loads(body)
            order["order_id"], order["customer"]
        except (ValueError, KeyError, TypeError) as wrong:
            # No repetition can help: the message is parked, with this text as its reason.
            return self.say(422, "text/plain", f"not an order: {wrong!r}")
        # Whatever fails from here on ends the connection without an answer, and the message comes again.
        with contextlib.closing(self.server.connect()) as db:
            answer = answer_once(db, self.headers["Idempotency-Key"], order)
        return self.say(200, "application/json", answer)

    def do_GET(self) -> None:
        with contextlib.closing(self.server.connect()) as db:
            counts = db.execute("SELECT COUNT(*), COUNT(DISTINCT order_id) FROM shipments").fetchone()
        self.say(200, "application/json", json.dumps(dict(zip(("shipments", "orders"), counts))))

    def say(self, status: int, content_type: str, text: str) -> None:
        body = text.encode()
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        pass


def main() -> None:
    server = Server(int(sys.argv[1]), sys.argv[2])
    with contextlib.closing(server.connect()) as db:
        db.executescript(SCHEMA)
    print(f"listening on port {server.server_port}", flush=True)
    server.serve_forever()


if __name__ == "__main__":
    main()
