"""queue.py - a deploy adds, renames or retires a queue, or changes its handler, partitions or bindings."""
import contextlib
import functools
import json
import math

import check_status
from operations import configs, keys, service
from operations.deployment import Refused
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
    it.start(configs.shop(configs.queue(max_attempts=1000)))
    it.traffic.write(20, key="held", says="fails")
    wait_until(lambda: it.count("message_deferred") >= 20, 60, "the held messages")
    it.traffic.rates["sales"] = it.traffic.rates.pop("orders")
    it.deploy(configs.shop(configs.queue(name="sales")), lambda: None)
    it.database.ask("INSERT INTO mended VALUES (1)")
    it.accepted["stranded"] = math.inf


def move(it: Installation) -> None:
    """After such a rename, the operator moves what is left, and nothing may be missing."""
    rename(it)
    del it.accepted["stranded"]
    it.await_sent()
    it.shop.tool("relmq", "queue", "retire", "orders", "--to", "sales", "--yes", "--force")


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


def bind(it: Installation, setup_first: bool) -> None:
    """A deploy subscribes `ship` to cancellations, and is then rolled back. The old handler takes every event for an
    order, so it must get no cancellation. `news` has always had them."""
    def config(handler: configs.Config, *routing_keys: str) -> configs.Config:
        return configs.shop(configs.queue(), *(
            configs.queue(its_handler, name, bindings=[{"exchange": "shop", "routing_key": key} for key in its_keys])
            for name, its_handler, its_keys in (("ship", handler, routing_keys),
                                                ("news", configs.only_count("news"), ["#"]))))

    def step(name: str) -> list[str]:
        return [f"INSERT INTO steps (n, step, sign) VALUES (:payload.n, '{name}', :payload.sign)"]

    def send() -> None:
        for key, sign in ("order.cancelled", -1), ("order.placed", 1):
            rows = ", ".join(f"('shop', '{key}', JSON_OBJECT('n', {n}, 'sign', {sign}))" for n in range(10))
            shipped = it.count("steps WHERE sign = 1")
            it.database.ask(f"INSERT INTO message_outbox (exchange, routing_key, payload) VALUES {rows}")
            it.await_sent()
        wait_until(lambda: it.count("steps WHERE sign = 1") == shipped + 10, 60, "the orders")

    old = config(configs.sql(*step("ship")), "order.placed")
    new = config(configs.sql(*step("ship")) | {"when": [{"routing_key": "*.cancelled", "statements": step("cancel")}]},
                 "order.placed", "order.cancelled")
    it.start(old)
    it.deploy(new, send, sets_up=setup_first)
    if not setup_first:
        it.shop.set_up(new)
    wait_until(lambda: it.count("relmq_binding WHERE queue = 'ship'") == 2, 30, "the new binding")
    cancelled = it.count("steps WHERE step = 'cancel'")
    send()
    wait_until(lambda: it.count("steps WHERE step = 'cancel'") >= cancelled + 10, 60, "the cancellations")
    it.deploy(old, lambda: None)
    send()
    wait_until(lambda: it.parked("ship") == 10, 60, "the parking of the cancellations")
    it.deploy(new, lambda: None)
    it.shop.tool("relmq", "parked", "replay", "--queue", "ship", "--out-of-order", "--yes")
    wait_until(lambda: it.count("steps WHERE step = 'cancel'") >= cancelled + 20, 60, "the replay")
    it.harms["ship", "wrong effects"] = it.count("steps WHERE step = 'ship' AND sign = -1")


def refused(it: Installation, config: configs.Config, *command: str) -> None:
    with contextlib.suppress(Refused):
        it.shop.tool(*command, config=config)
        it.report("failed steps", [f"{' '.join(command)} was not refused"])


def change_step(it: Installation, renamed: bool) -> None:
    """Twenty sagas have paid and wait for shipping, when a deploy removes or renames the step `pay`. All share one
    database. The hasty ways are refused, the manual's way works, and the twenty can still be undone."""
    def config(steps: list[configs.Config], queues: list[configs.Config]) -> configs.Config:
        whole = configs.changed(configs.coordinator("10m"), {"sagas[].steps": steps})
        for section in "consumer", "dlx":
            whole[section]["queues"] += configs.of_queues(*queues)[section]["queues"]
        return whole

    pay, ship = configs.coordinator("10m")["sagas"][0]["steps"]
    pays, ships, unpays, unships = configs.participants()["consumer"]["queues"]
    charge = pay | {"command": "orders.charge"}
    charges, uncharges = pays | {"queue": "orders.charge"}, unpays | {"undoes": "orders.charge"}
    hasty = config([charge] * renamed + [ship], [charges, uncharges] * renamed + [ships, unships])
    it.shop.adds_participants, it.traffic.rates["orders"] = False, 4
    it.start(config([pay, ship], [pays, unpays, ships, unships]), consumers=1)
    it.standstill_s = math.inf  # shipping is paused by hand
    if not renamed:
        it.traffic.stop()  # the checker wants a payment in each saga that is done
    with it.traffic.pause:
        it.await_effects(range(it.traffic.count))
        it.shop.tool("relmq", "queue", "pause", "orders.ship")
        numbers = it.traffic.write(20)
        wait_until(lambda: it.count("message_saga WHERE state = 1 AND step = 'ship'") == 20, 60, "the payments")
        refused(it, hasty, "relmq", "setup")
        refused(it, hasty, "relmq-consumer")
        for name in "orders.pay", "orders.unpay":
            if "open sagas" not in it.shop.tool("relmq", "queue", "retire", name, "--yes", config=configs.shop(),
                                                good=(0, 1)):
                it.report("failed steps", [f"open sagas did not keep {name}"])
        steps, queues = [ship], [ships, unships]
        if renamed:
            steps.insert(0, charge | {"undo": "orders.uncharge"})
            queues += [charges, uncharges | {"queue": "orders.uncharge"}]
        it.deploy(config(steps, [*queues, pays, unpays]), lambda: None)
        for (saga,) in it.database.ask("SELECT id FROM message_saga WHERE state = 1"):
            it.shop.tool("relmq", "saga", "undo", saga.decode())
        it.shop.tool("relmq", "queue", "resume", "orders.ship")
        it.await_effects(numbers)
        it.deploy(config(steps, queues), lambda: None)
        for name in "orders.pay", "orders.unpay":
            it.shop.tool("relmq", "queue", "retire", name, "--yes")


def upgrade_broker(it: Installation) -> None:
    """The queues have the policies of RabbitMQ 3.10. On RabbitMQ 4, status asks for setup until that has run."""
    def named() -> bool:
        return any(problem.name == "policy-missing" for problem in it.observer.next().problems)

    it.start(configs.shop(configs.queue()))
    old = json.loads(it.shop.tool("relmq", "setup", "--print", "definitions", "--rabbitmq", "3.10", "--nodes", "1"))
    with it.traffic.pause:
        it.broker.api("DELETE", f"queues/{it.vhost}/orders.parked")
        for resource in "policies", "queues":
            for entry in old[resource]:
                if resource == "policies" or entry["name"] == "orders.parked":
                    it.broker.api("PUT", f"{resource}/{it.vhost}/{entry['name']}", entry)
    if it.broker.version() >= (4,):
        wait_until(named, 30, "status to ask for setup")
    it.shop.set_up(it.shop.config)
    wait_until(lambda: not named(), 30, "the end of the problem")


def stop_classic_queue(it: Installation) -> None:
    """A deploy runs while another service's classic queue is down, as in a restart of its node. Nothing is lost."""
    it.start(configs.shop(configs.queue()))
    it.broker.api("PUT", f"queues/{it.vhost}/old", {"durable": True, "arguments": {"x-queue-type": "classic"}})
    it.database.ask("INSERT INTO relmq_layout (queue, vhost, changed_at, counted_at, ready, in_ladder)"
                    f" VALUES ('old', '{it.vhost}', NOW(), NOW(), 5, 0)")
    it.broker.nodes[0].ctl("eval", f'{{ok, Q}} = rabbit_amqqueue:lookup(rabbit_misc:r(<<"{it.vhost}">>, queue,'
                                   ' <<"old">>)), gen_server:stop(amqqueue:get_pid(Q), shutdown, 60000).')
    it.deploy(it.shop.config, lambda: None)
    it.report(check_status.FALSE_ALARM, ["queue-lost"] * it.count("relmq_loss"))


SCENES = {"after-broker-upgrade": upgrade_broker, "its-broker-node-stops": stop_classic_queue,
          "step-removed": functools.partial(change_step, renamed=False),
          "step-renamed": functools.partial(change_step, renamed=True),
          "bound-before-upgrade": functools.partial(bind, setup_first=True),
          "bound-after-upgrade": functools.partial(bind, setup_first=False),
          "unbound": unbound, "past-the-brokers-limit": past_the_brokers_limit,
          "added": add, "renamed": rename, "moved": move, "retired": retire,
          "http-to-sql": lambda it: from_http(it, "sql"),
          "kinds-in-turn": lambda it: from_http(it, "sql", it.chance.choice(configs.EXTERNAL),
                                                it.chance.choice(("call", "plugin")))}
