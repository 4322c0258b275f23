"""run.py - the business lines order and payment exchange events and run a saga, and each keeps its mails to itself.

Start with ./dev example lines. Exit status: 0 if money, orders and mails are right, and the audit misses nothing."""
import contextlib
import json
import re
import secrets
import sys
import time

from examples.lines.line import Line
from examples.stage import Stage, perform


def open_lines(stage: Stage) -> tuple[Line, Line]:
    stage.scene("1. Each line has a private virtual host, and a second relmq database for the shared one")
    stage.env["RELMQ_SERVE_SECRET"] = secrets.token_hex(16)
    lines = Line(stage, "order"), Line(stage, "payment")
    for line in lines:
        line.configs["shared"]["services"] = [
            {"name": other.name, "url": other.page("shared"), "timeout": "30s"} for other in lines]
        for side, config in line.configs.items():
            line.relmq(side, "setup")
            stage.start(f"{line.name}-{side}", *line.command(side, "run"))
            stage.say(line.name, f"database {config['mysql']['database']} sends to {config['rabbitmq']['vhost']}")
    return lines


def place(order: Line, number: int, customer: str) -> None:
    """One transaction writes the order, a private message, and two shared ones."""
    body = json.dumps({"order_id": number, "customer": customer, "euros": 40})
    order.sql("START TRANSACTION")
    order.sql("INSERT INTO orders (id) VALUES (%s)", number)
    order.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('mail', 'Your order')")
    order.sql("INSERT INTO line_order_shared.message_outbox (exchange, routing_key, payload)"
              " VALUES ('events', 'order.placed', %s), ('', 'order.saga', %s)", body, body)
    order.sql("COMMIT")
    order.stage.say("order", f"places order {number} for {customer}: a mail, an event and a saga")


def expect(line: Line, text: str, query: str, *rows: tuple[object, ...]) -> None:
    line.stage.wait_for(f"{line.name}, which {text}", lambda: line.sql(query) == list(rows))
    line.stage.say(line.name, text)


def two_orders(order: Line, payment: Line) -> None:
    order.stage.scene("2. Two orders; only anna has an account")
    place(order, 1, "anna")
    place(order, 2, "ben")
    mails = "SELECT subject, COUNT(*) FROM mails GROUP BY subject"
    expect(payment, "has got order's event, and has charged anna", "SELECT euros, orders FROM accounts", (60, 1))
    expect(order, "has got payment's event, has confirmed order 1, and has cancelled order 2",
           "SELECT state, receipt FROM orders ORDER BY id", ("confirmed", 1), ("cancelled", 0))
    expect(order, "has its own two mails, and no other", mails, ("Your order", 2))
    expect(payment, "has its own mail, and no other", mails, ("Your receipt", 1))


def without_second_database(payment: Line) -> None:
    payment.stage.scene("3. Payment tries the shared virtual host with its first database")
    payment.configs["wrong"] = payment.configs["shared"] | {"mysql": payment.configs["private"]["mysql"]}
    for command, status in ("setup", 1), ("run", 2):
        payment.stage.say(f"relmq {command}", payment.relmq("wrong", command, status=status).splitlines()[-1])


def await_audit(line: Line, queue: str, up_to: float | None = None) -> str:
    """Waits until the audit has begun for another line's queue, or has passed the time `up_to`."""
    def verdict() -> str:
        with contextlib.suppress(OSError):
            page = line.stage.read_page(line.page("shared"))
            found = re.search(f"Sent to {queue}: all accounted for up to ..:(..):(..)[^<;]*", page)
            if found and (up_to is None or (int(found[1]) * 60 + int(found[2]) - up_to) % 3600 < 1800):
                return found[0]
        return ""

    return line.stage.wait_for("the audit", verdict)


def work_together(order: Line, payment: Line) -> None:
    audited = (order, "payment.charge"), (payment, "order.receipts")
    for line, queue in audited:
        await_audit(line, queue)
        line.stage.say(line.name, f"audits what it sends to {queue}")
    two_orders(order, payment)
    done_at = time.time()
    without_second_database(payment)
    order.stage.scene("4. The audit finds each message at the other line")
    for line, queue in audited:
        line.stage.say(line.name, await_audit(line, queue, done_at))


if __name__ == "__main__":
    sys.exit(perform("lines", lambda stage: work_together(*open_lines(stage))))
