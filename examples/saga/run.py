"""run.py - three orders: one goes through, one runs out of stock, and one finds the shipping service down.

Start with ./dev example saga. Exit status: 0 if money, stock and shipments are right after each order."""
import contextlib
import json
import re
import secrets
import signal
import socket
import sqlite3
import sys
from pathlib import Path

from examples.saga.timeline import Timeline
from examples.stage import BUILD, Failed, Service, Stage, perform

HERE = Path(__file__).resolve().parent
PRICE = 40
STATES = {"STUCK": 3, "DONE": 4, "UNDONE": 5}  # in the table message_saga


class Shop:
    def __init__(self, stage: Stage) -> None:
        self.stage = stage
        self.timeline = Timeline(stage)
        self.order = Service(stage, HERE, "order")
        self.stock = Service(stage, HERE, "stock")
        self.notification = Service(stage, HERE, "notification")
        self.services = self.order, self.stock, self.notification
        self.pages = self.list_each_other()
        for service in self.services:
            service.start()
            stage.start(f"{service.name}-serve", BUILD / "relmq", "serve", "--config", service.file)
        self.start_shipping()
        stage.wait_for("the shipping service", lambda: "ready" in (stage.folder / "shipping.log").read_text().split())

    def list_each_other(self) -> dict[str, str]:
        """Gives all services one secret and the same list `services`. Returns the address of each one's page."""
        self.stage.env["RELMQ_SERVE_SECRET"] = secrets.token_hex(16)
        for service in self.services:
            reserved = self.stage.cleanup.enter_context(socket.socket())
            reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            reserved.bind(("127.0.0.1", 0))
            service.config["serve"] = {"port": reserved.getsockname()[1], "cache": "1s"}
        pages = {each.name: f"http://127.0.0.1:{each.config['serve']['port']}/" for each in self.services}
        for service in self.services:
            service.config["services"] = [{"name": name, "url": url, "timeout": "30s"} for name, url in pages.items()]
        return pages

    def start_shipping(self) -> None:
        self.stage.start("shipping", sys.executable, HERE / "shipping.py", "shipping.db")

    def place(self, number: int, pieces: int) -> None:
        """All that the application does for a saga: one more INSERT in the transaction of the order."""
        euros, sql = pieces * PRICE, self.order.sql
        body = {"order_id": number, "article": "lamp", "pieces": pieces, "country": "NL",
                "customer": "anna", "euros": euros}
        sql("START TRANSACTION")
        sql("UPDATE accounts SET euros = euros - %s WHERE customer = 'anna'", euros)
        sql("INSERT INTO orders (id, customer, euros) VALUES (%s, 'anna', %s)", number, euros)
        sql("INSERT INTO message_outbox (msg_id, routing_key, business_key, content_type, payload)"
            " VALUES (%s, 'order.saga', 'anna', 'application/json', %s)", f"order-{number}", json.dumps(body))
        sql("COMMIT")
        self.stage.say("order", f"takes {euros} euros for {pieces} lamps, and starts the saga order-{number}")

    def await_state(self, number: int, saga: str, order: str) -> None:
        query = ("SELECT 1 FROM message_saga s, orders o"
                 " WHERE s.id = %s AND s.state = %s AND o.id = %s AND o.state = %s")
        self.stage.wait_for(f"order-{number} to be {saga}",
                            lambda: self.order.sql(query, f"order-{number}", STATES[saga], number, order))
        self.stage.say("coordinator", f"the saga is {saga}, and the order is {order}")

    def check_books(self, euros: int, in_stock: int, shipped: int) -> None:
        with contextlib.closing(sqlite3.connect(self.stage.folder / "shipping.db")) as shipping:
            found = (self.order.sql("SELECT euros FROM accounts")[0][0],
                     self.stock.sql("SELECT n FROM stock")[0][0],
                     shipping.execute("SELECT COALESCE(SUM(pieces), 0) FROM shipments").fetchone()[0])
        self.stage.say("(the books)", "{} euros in the account, {} lamps in stock, {} shipped".format(*found))
        if found != (euros, in_stock, shipped):
            raise Failed(f"the books should have {euros} euros, {in_stock} lamps in stock and {shipped} shipped")


def goes_through(shop: Shop) -> None:
    shop.stage.scene("1. An order goes through")
    shop.check_books(euros=500, in_stock=5, shipped=0)
    shop.place(1, pieces=2)
    shop.timeline.follow(until=("coordinator", "order.confirmed"))
    shop.await_state(1, "DONE", "confirmed")
    if shop.notification.sql("SELECT parcel FROM notices") != [("parcel-1",)]:
        raise Failed("the notice does not name the parcel")
    shop.check_books(euros=420, in_stock=3, shipped=2)


def runs_out_of_stock(shop: Shop) -> None:
    shop.stage.scene("2. The stock runs out")
    shop.place(2, pieces=4)
    shop.timeline.follow(until=("order", "undone"))
    shop.await_state(2, "UNDONE", "cancelled")
    shop.check_books(euros=420, in_stock=3, shipped=2)


def finds_shipping_down(shop: Shop) -> None:
    shop.order.config["sagas"][0]["steps"][1]["within"] = "2s"
    shop.order.start()
    shop.stage.scene("3. The shipping service is down (its limit is now 2 seconds instead of 10 minutes)")
    shop.stage.stop("shipping", signal.SIGKILL)
    shop.stage.say("shipping", "is killed")
    shop.place(3, pieces=3)
    shop.timeline.follow(until=("shipping", "undo-late"))
    shop.await_state(3, "STUCK", "placed")
    shop.check_books(euros=300, in_stock=0, shipped=2)
    shop.order.show("relmq", "saga", "show", "order-3")
    shop.start_shipping()
    shop.stage.say("shipping", "starts again; the command and its undo are waiting, and either may come first")
    shop.timeline.follow(until=("order", "undone"))
    shop.await_state(3, "UNDONE", "cancelled")
    shop.check_books(euros=420, in_stock=3, shipped=2)


def seen_from_one_service(shop: Shop) -> None:
    shop.stage.scene("4. The order service asks the two other databases")
    shop.stage.wait_for("the trace", lambda: "at notification was done" in shop.order.tool("relmq", "trace", "order-1"))
    shop.order.show("relmq", "trace", "order-1")

    def verdicts() -> list[str]:
        return re.findall("Sent to stock.reserve: all accounted[^<;]*", shop.stage.read_page(shop.pages["order"]))

    lines = shop.stage.wait_for("the audit", verdicts)
    shop.stage.say("(the audit)", lines[0])
    if sys.stdin.isatty():
        input(f"\nThe page {shop.pages['order']} draws who sends to whom.\n"
              f"Log in with any user name and the password {shop.stage.page_password}. Press Enter to end. ")


def three_orders(stage: Stage) -> None:
    shop = Shop(stage)
    goes_through(shop)
    runs_out_of_stock(shop)
    finds_shipping_down(shop)
    seen_from_one_service(shop)
    print("\nOne order is paid and shipped. The other two cost no euro and no lamp.")


if __name__ == "__main__":
    sys.exit(perform("saga", three_orders))
