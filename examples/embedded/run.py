"""run.py - `./dev example embedded`: runs service.c on empty servers, kills it, and counts orders and coupons."""
import signal
import sys
from pathlib import Path

from examples.stage import BUILD, Failed, Service, Stage, perform

HERE = Path(__file__).resolve().parent


def write_client_file(shop: Service) -> None:
    """The account of the application's own connection. Only its owner can enter the stage's folder."""
    keys = {**shop.config["mysql"], "host": "127.0.0.1", "password": shop.stage.env["RELMQ_MYSQL_PASSWORD"]}
    (shop.stage.folder / "client.cnf").write_text("[client]\n" + "".join(f"{k}={v}\n" for k, v in keys.items()))


def run_until(shop: Service, name: str, orders: int, how: signal.Signals) -> int:
    """Runs the service until the first `orders` orders have a coupon, prints its log, and returns its exit status."""
    stage = shop.stage
    stage.start(name, BUILD / "examples/embedded/service", shop.file, "client.cnf")
    process = stage.programs[name]
    stage.wait_for(f"{orders} coupons", lambda: coupons_of(shop, orders)[0] == orders)
    stage.stop(name, how)
    print("".join(f"{'':11}{line}\n" for line in (stage.folder / f"{name}.log").read_text().splitlines()))
    return process.returncode


def coupons_of(shop: Service, orders: int) -> tuple[int, int]:
    """How many of the first orders have a coupon, and the number of their coupons."""
    (served, coupons), = shop.sql("SELECT COUNT(DISTINCT order_id), COUNT(*) FROM coupons"
                                  " JOIN (SELECT id FROM orders ORDER BY id LIMIT %s) o ON o.id = order_id", orders)
    return served, coupons


def example(stage: Stage) -> None:
    shop = Service(stage, HERE, "coupons", set_up=False)
    write_client_file(shop)

    stage.scene("One process creates its tables and queues, and then writes, relays and consumes. Its log:")
    run_until(shop, "killed", 20, signal.SIGKILL)
    placed = shop.sql("SELECT COUNT(*) FROM orders")[0][0]
    stage.say("service", f"is killed with SIGKILL after {placed} orders")

    stage.scene("The same file serves relmq's commands. Setup adds the policies that the log has asked for.")
    stage.env["RELMQ_RABBITMQ_MANAGEMENT_URL"] = f"http://127.0.0.1:{stage.env['RELMQ_MGMT_PORT']}"
    shop.show("relmq", "setup")

    stage.scene("The service starts again, and stops at SIGTERM. Its log:")
    orders = placed + 20
    status = run_until(shop, "stopped", orders, signal.SIGTERM)
    served, coupons = coupons_of(shop, orders)
    stage.say("service", f"ends with status {status}; the first {served} orders have {coupons} coupons")
    if status != 0 or coupons != orders:
        raise Failed("expected a clean stop, and one coupon for each order")


if __name__ == "__main__":
    sys.exit(perform("embedded", example))
