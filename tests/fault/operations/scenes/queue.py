"""queue.py - a deploy adds, renames or retires a queue, or changes its handler, partitions or bindings."""
import functools
import math

from operations import configs, keys, service
from operations.installation import Installation
from operations.scenes.deploy import LONG_TIER
from rig.servers import wait_until


def add(it: Installation) -> None:
    """The application is deployed first, and writes to a queue that does not exist yet."""
    orders = keys.draw_queue(it.chance)
    it.start(configs.shop(orders))
    it.traffic.rates["sales"] = 12
    it.last(it.chance.uniform(0, 5))
    it.deploy(configs.shop(orders, keys.draw_queue(it.chance, name="sales")), lambda: it.last(it.chance.uniform(0, 5)))


def rename(it: Installation) -> None:
    """Keys of the old queue are still held. Nobody can run their messages, so status must name them."""
    it.start(configs.shop(configs.queue(on_retry="hold_key", max_attempts=1000)))
    it.traffic.write(20, key="held", says="fails")
    wait_until(lambda: it.count("message_deferred") >= 20, 60, "the held messages")
    it.traffic.rates["sales"] = it.traffic.rates.pop("orders")
    it.deploy(configs.shop(configs.queue(name="sales", on_retry="hold_key")), lambda: None)
    it.database.ask("INSERT INTO mended VALUES (1)")
    it.accepted["stranded"] = math.inf


def move(it: Installation) -> None:
    """After such a rename, the operator moves what is left, and nothing may be missing."""
    rename(it)
    del it.accepted["stranded"]
    it.await_sent()
    it.shop.tool("relmq", "queue", "retire", "orders", "--to", "sales", "--yes")


def retire(it: Installation) -> None:
    """The queue leaves the configuration, but a writer has been forgotten."""
    it.start(configs.shop(keys.draw_queue(it.chance)))
    it.deploy(configs.shop(), lambda: it.last(it.chance.uniform(0, 3)))
    it.traffic.write(20)
    it.accepted["stranded"] = math.inf


def past_the_brokers_limit(it: Installation) -> None:
    """A deploy asks for more partitions than the broker allows connections. The operator raises the limit later."""
    limit = f"vhost-limits/{it.vhost}/max-connections"
    it.start(configs.shop(configs.queue()))
    it.broker.api("PUT", limit, {"value": 14})
    it.deploy(configs.shop(configs.queue(partitions=8)), lambda: None)
    it.last(10)
    it.expect_effects(it.traffic.write(100), 60)
    it.broker.api("DELETE", limit)
    it.last(20)  # so long the reports keep a refusal


def from_http(it: Installation, *kinds: str) -> None:
    """Retries wait whose service had committed, while the queue gets each of these kinds of handler."""
    config = configs.changed(configs.shop(configs.queue("http")), LONG_TIER)
    it.traffic.some_are_late = it.all_is_well = False  # status says that the lost answers may have had an emit
    it.start(config)
    with it.traffic.pause:
        it.await_effects(range(it.traffic.count))
        it.service.behave(service.LOSES_ANSWERS)
        it.await_effects(it.traffic.write(20))
        it.service.behave(service.WORKS)
    for kind in kinds:
        it.deploy(configs.changed(config, {keys.QUEUE + "handler": configs.HANDLERS[kind]}), lambda: None)
        it.traffic.write(60, ms=20)


def unbound(it: Installation) -> None:
    """Two queues get one event. Somebody removes the binding of one, status names it, and setup makes it again."""
    def send(numbers: range, *to: str) -> None:
        rows = ", ".join(f"('shop', 'order.paid', JSON_OBJECT('n', {n}))" for n in numbers)
        it.database.ask(f"INSERT INTO message_outbox (exchange, routing_key, payload) VALUES {rows}")
        for name in to:
            steps = f"steps WHERE step = '{name}' AND n BETWEEN {numbers[0]} AND {numbers[-1]}"
            wait_until(functools.partial(lambda rows: it.count(rows) == len(numbers), steps), 60, f"events in {name}")

    def named() -> list[str]:
        return [problem.subject for problem in it.observer.next().problems if problem.name == "binding-missing"]

    keys_of = {"billing": "order.*", "news": "order.paid"}
    it.start(configs.shop(configs.queue(), *(
        configs.queue(configs.sql(f"INSERT INTO steps (n, step, sign) VALUES (:payload.n, '{name}', 1)"), name,
                      bindings=[{"exchange": "shop", "routing_key": key}]) for name, key in keys_of.items())))
    send(range(20), *keys_of)
    if it.has_broker:
        it.broker.api("DELETE", f"bindings/{it.vhost}/e/shop/q/news/order.paid")
    else:
        it.database.ask("DELETE FROM relmq_binding WHERE queue = 'news'")
    send(range(20, 40), "billing")
    wait_until(lambda: named() == ["news"], 30, "status to name the binding")
    it.shop.set_up(it.shop.config)
    wait_until(lambda: not named(), 30, "the end of the problem")
    send(range(40, 60), *keys_of)


SCENES = {"unbound": unbound, "past-the-brokers-limit": past_the_brokers_limit,
          "added": add, "renamed": rename, "moved": move, "retired": retire,
          "http-to-sql": lambda it: from_http(it, "sql"),
          "kinds-in-turn": lambda it: from_http(it, "sql", it.chance.choice(configs.EXTERNAL),
                                                it.chance.choice(("call", "plugin")))}
