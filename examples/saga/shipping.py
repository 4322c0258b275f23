#!/usr/bin/python3
"""shipping.py - a participant of a saga that uses nothing of relmq: pika for the messages, SQLite for the shipments.

    AMQP_URL=amqp://USER:PASSWORD@HOST/VHOST shipping.py FILE

AMQP_URL may name several nodes, separated by spaces. Several instances may share FILE. The contract is in
examples/saga/README.md."""
import contextlib
import itertools
import json
import os
import secrets
import sqlite3
import sys
import time
from typing import Any

import pika  # type: ignore

BOOK, CANCEL, PARKED = "shipping.book", "shipping.cancel", "shipping.parked"
ECHOED = ("saga-id", "saga-name", "saga-step")
COUNTRIES = ("DE", "FR", "NL")
SCHEMA = """
    PRAGMA journal_mode = WAL;
    CREATE TABLE IF NOT EXISTS shipments (number INTEGER PRIMARY KEY AUTOINCREMENT, order_id INTEGER, pieces INTEGER);
    -- A row claims the id of a command for good. The command writes the row, or else an undo that comes first.
    CREATE TABLE IF NOT EXISTS claims (command_id TEXT PRIMARY KEY, shipment INTEGER, refusal TEXT);
"""

Headers = dict[str, str]


def ship(db: sqlite3.Connection, body: bytes) -> tuple[int | None, str | None]:
    """The effect of a command. Returns the number of the shipment, or the reason of a refusal."""
    try:
        order = json.loads(body)
        if order["country"] not in COUNTRIES:
            return None, "no carrier serves this country"
        values = int(order["order_id"]), int(order["pieces"])
        return db.execute("INSERT INTO shipments (order_id, pieces) VALUES (?, ?)", values).lastrowid, None
    except (ValueError, KeyError, TypeError, OverflowError, RecursionError):
        return None, "the body must be JSON with order_id, pieces and country"


def book(db: sqlite3.Connection, command_id: str, body: bytes) -> Headers:
    """A copy has no effect but is answered again, because the first answer may never have been sent."""
    claim = db.execute("SELECT shipment, refusal FROM claims WHERE command_id = ?", (command_id,)).fetchone()
    if claim is None:
        claim = ship(db, body)
        db.execute("INSERT INTO claims VALUES (?, ?, ?)", (command_id, *claim))
    shipment, refusal = claim
    if refusal:
        return {"saga-answer": "failed", "saga-reason": refusal}
    return {"saga-answer": "done", "saga-reply": f"parcel-{shipment}"}


def cancel(db: sqlite3.Connection, command_id: str, skip: bool) -> Headers:
    """Removes the shipment if there is one, and refuses the command from now on."""
    if not skip:  # with `relmq saga skip`, a person has dealt with the shipment
        db.execute("DELETE FROM shipments WHERE number = (SELECT shipment FROM claims WHERE command_id = ?)",
                   (command_id,))
    db.execute("REPLACE INTO claims VALUES (?, NULL, 'the shipment is cancelled')", (command_id,))
    return {"saga-answer": "undone"}


def handle(db: sqlite3.Connection, queue: str, channel: Any, delivery: Any, properties: Any, body: bytes) -> None:
    """Commit, confirmed answer, ack, in this order: after a crash between two of them the message comes again."""
    headers = properties.headers or {}
    command_id: Any = properties.message_id if queue == BOOK else headers.get("saga-undoes")
    if not all(text and isinstance(text, str) for text in (command_id, properties.reply_to, *map(headers.get, ECHOED))):
        print(f"{queue}: message {properties.message_id!r} belongs to no saga; see {PARKED}", file=sys.stderr)
        channel.basic_publish("", PARKED, body, properties, mandatory=True)
    else:
        with db:
            db.execute("BEGIN IMMEDIATE")  # a command and its undo never run at the same time
            answer = book(db, command_id, body) if queue == BOOK else cancel(db, command_id, "saga-skip" in headers)
        answer.update({name: headers[name] for name in ECHOED})
        answer["x-relmq-key"] = f"{headers['saga-id']}/{headers['saga-name']}"
        answer_id = f"{time.time_ns():x}-{secrets.token_hex(8)}"  # ids that rise with time keep an inbox fast
        persistent = pika.BasicProperties(message_id=answer_id, headers=answer, delivery_mode=2)
        channel.basic_publish("", properties.reply_to, b"", persistent, mandatory=True)
    channel.basic_ack(delivery.delivery_tag)


def serve(url: str, file: str) -> None:
    """Serves both queues until the connection fails or the broker cancels a subscription."""
    with (contextlib.closing(sqlite3.connect(file, timeout=30, isolation_level=None)) as db,
          pika.BlockingConnection(pika.URLParameters(url)) as connection):
        db.executescript(SCHEMA)
        channel = connection.channel()
        channel.confirm_delivery()  # basic_publish now waits for the confirm, and raises an error without one
        channel.basic_qos(prefetch_count=20)
        channel.add_on_cancel_callback(lambda _: channel.stop_consuming())
        for queue in (BOOK, CANCEL, PARKED):
            channel.queue_declare(queue, durable=True, arguments={"x-queue-type": "quorum"})
        channel.basic_consume(BOOK, lambda *message: handle(db, BOOK, *message))
        channel.basic_consume(CANCEL, lambda *message: handle(db, CANCEL, *message))
        print("ready", file=sys.stderr)
        channel.start_consuming()


def main() -> None:
    urls = os.environ.get("AMQP_URL", "").split()
    if len(sys.argv) != 2 or not urls:
        sys.exit("usage: AMQP_URL=amqp://USER:PASSWORD@HOST/VHOST shipping.py FILE")
    for url in itertools.cycle(urls):
        try:
            serve(url, sys.argv[1])
        except Exception as error:  # pika's errors have no common base; the broker keeps all that has no ack
            print(f"{error!r}; connecting again in a second", file=sys.stderr)
        time.sleep(1)


if __name__ == "__main__":
    main()
