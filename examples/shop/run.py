"""run.py - an order service in Go and a coupon service in Python, each with its own database.

Start with ./dev example shop. Exit status: 0 if each paid order has exactly one coupon, and nothing is left over."""
import http.client
import signal
import sys
import urllib.parse

from examples.downloads import download
from examples.shop.services import COMMANDS, HERE, ShopService
from examples.stage import INSTALL, PATIENCE_S, Failed, Stage, perform


def install() -> dict[str, str]:
    print("Installing the libraries of the two services.", flush=True)
    for name in COMMANDS:
        download("the libraries", INSTALL, HERE / name)
    return {}


class Shop:
    def __init__(self, stage: Stage) -> None:
        stage.scene("1. Each service has its own database, accounts and `relmq run`")
        self.stage = stage
        self.orders, self.coupons = ShopService(stage, "orders"), ShopService(stage, "coupons")
        for service in self.orders, self.coupons:
            service.start_application()
            service.start_relmq()
            stage.say(service.name, f"runs, with the database {service.database}")

    def post(self, path: str, expected: int = 200, **fields: object) -> None:
        """Sends a form to the order service."""
        form = urllib.parse.urlencode(fields)
        connection = http.client.HTTPConnection("127.0.0.1", self.orders.port, timeout=PATIENCE_S)
        try:
            connection.request("POST", path, form, {"Content-Type": "application/x-www-form-urlencoded"})
            answer = connection.getresponse()
            self.stage.say("client", f"POST {path} {form}: {answer.read().decode().strip()}")
        finally:
            connection.close()

        if answer.status != expected:
            raise Failed(f"POST {path} {form} has got the status {answer.status}, not {expected}")

    def place_and_pay(self, order: int, country: str) -> None:
        self.post("/orders", id=order, country=country)
        self.post("/state", id=order, to="paid")

    def await_coupon(self, order: int) -> None:
        query = "SELECT coupon FROM orders WHERE id = %s AND coupon IS NOT NULL"
        [(code,)] = self.stage.wait_for(f"the coupon of order {order}", lambda: self.orders.sql(query, order))
        self.stage.say("orders", f"order {order} has the coupon {code}")

    def await_output(self, text: str, *args: str) -> None:
        """Repeats a command of the coupon service's relmq until it prints `text`, and then shows it."""
        self.stage.wait_for(f"'{text}' from relmq {args[0]}", lambda: text in self.coupons.relmq(*args))
        self.show(*args)

    def show(self, *args: str) -> None:
        self.stage.show_command(["relmq", *args], self.coupons.relmq(*args))


def pay_twice(shop: Shop) -> None:
    shop.stage.scene("2. A payment is reported twice, and earns one coupon")
    shop.place_and_pay(1, "DE")
    shop.post("/state", id=1, to="paid")
    shop.await_coupon(1)
    shop.await_output("duplicate", "trace", "--key", "order-1")


def pay_too_late(shop: Shop) -> None:
    shop.stage.scene("3. The state machine refuses to pay a cancelled order")
    shop.post("/orders", id=2, country="DE")
    shop.post("/state", id=2, to="cancelled")
    shop.post("/state", expected=409, id=2, to="paid")


def fail_and_replay(shop: Shop) -> None:
    shop.stage.scene("4. France has no campaign, so its message is retried and parked; the order's refund waits")
    shop.place_and_pay(3, "FR")
    shop.post("/state", id=3, to="refunded")
    shop.await_output("no campaign for FR", "parked", "list")

    shop.coupons.sql("INSERT INTO campaigns VALUES ('FR', 15)")
    shop.stage.say("operator", "adds a campaign for FR")
    shop.show("parked", "replay", "--reason", "no campaign", "--yes")
    shop.await_coupon(3)

    query = "SELECT 1 FROM coupons WHERE order_id = 3 AND NOT is_valid"
    shop.stage.wait_for("the refund of order 3", lambda: shop.coupons.sql(query))
    shop.stage.say("coupons", "has handled the refund after the payment, and has withdrawn that coupon")


def kill_the_coupon_service(shop: Shop) -> None:
    shop.stage.scene("5. The coupon service is killed, and orders go on")
    shop.stage.stop("coupons", signal.SIGKILL)
    shop.place_and_pay(4, "DE")
    shop.await_output("order-4", "waiting", "list")

    shop.coupons.start_application()
    shop.stage.say("coupons", "runs again")
    shop.await_coupon(4)


def check(shop: Shop) -> None:
    shop.stage.scene("6. The result")
    coupons = shop.coupons.sql("SELECT order_id, code, percent, is_valid FROM coupons ORDER BY order_id")
    for order, code, percent, is_valid in coupons:
        shop.stage.say("coupons", f"order {order}: {code}, {percent} %, {'valid' if is_valid else 'withdrawn'}")

    if [(order, percent, is_valid) for order, _, percent, is_valid in coupons] != [(1, 10, 1), (3, 15, 0), (4, 10, 1)]:
        raise Failed("the orders 1, 3 and 4 should have one coupon each, and only that of order 3 should be withdrawn")

    known = shop.orders.sql("SELECT id, coupon FROM orders WHERE coupon IS NOT NULL ORDER BY id")
    if known != [(order, code) for order, code, _, _ in coupons]:
        raise Failed(f"the order service has other coupons: {known}")

    for service in shop.orders, shop.coupons:
        if service.relmq("parked", "list", "--json").strip():
            raise Failed(f"the service {service.name} has a parked message")


def tour(shop: Shop) -> None:
    for scene in pay_twice, pay_too_late, fail_and_replay, kill_the_coupon_service, check:
        scene(shop)


if __name__ == "__main__":
    sys.exit(perform("shop", lambda stage: tour(Shop(stage)), install))
