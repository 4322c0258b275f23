"""Runs the shop of one language: three changes of a price, their messages, and a call that comes twice."""
import argparse
import sys

from examples.downloads import download
from examples.languages.shops import COMMANDS, HERE, Shop
from examples.stage import INSTALL, Failed, Stage, perform


def tour(shop: Shop) -> None:
    stage = shop.stage
    stage.scene("Each change of a price sends a message, and its handler sends the next.")
    for cents in (420, 450, 390):
        stage.say("client", f"POST /prices, tea for {cents}: {shop.set_price('tea', cents)}")
    expect(shop, [420, 450, 390])

    stage.scene("A call that comes twice takes effect once.")
    headers = shop.headers_of("tour", "message-1") | {"X-Relmq-Key": "tea"}
    for _ in range(2):
        status = shop.post("/messages/prices", b'{"item": "tea", "cents": 410}', headers).status
        stage.say("client", f"POST /messages/prices, message-1, tea for 410: {status}")
    expect(shop, [420, 450, 390, 410])


def expect(shop: Shop, wanted: list[int]) -> None:
    shop.stage.wait_for("the announcements", lambda: len(shop.prices("announcements", "tea")) >= len(wanted))
    for table in ("price_history", "announcements"):
        found = shop.prices(table, "tea")
        shop.stage.say(table, ", ".join(map(str, found)))
        if found != wanted:
            raise Failed(f"{table} should have {wanted}")


def main() -> int:
    parser = argparse.ArgumentParser(prog="./dev example languages", description=__doc__)
    parser.add_argument("name", choices=COMMANDS)
    name = parser.parse_args().name

    def install() -> dict[str, str]:
        print(f"Installing the libraries of examples/languages/{name}.", flush=True)
        download("the libraries", INSTALL, HERE / name)
        return {}

    def example(stage: Stage) -> None:
        shop = Shop(stage, name)
        shop.open()
        shop.start()
        tour(shop)

    return perform(name, example, install)


if __name__ == "__main__":
    sys.exit(main())
