"""pace.py - an operator holds a queue back, by a pause or by a rate, or speeds a key up."""
import bisect

from operations import configs, keys
from operations.installation import Installation
from rig.servers import wait_until

RATE = 20
HOT_ROWS = 3000  # that wait in the outbox: seconds of work for a relay that waits for each confirm
LATE = 0.25  # of a second's calls, which a busy machine may delay into the next


def pause(it: Installation) -> None:
    """For an hour, in which all consumers are replaced."""
    it.start(configs.shop(queue := keys.draw_queue(it.chance)))
    it.notes.append(keys.describe(queue))
    with it.expect_quiet():
        it.shop.tool("relmq", "queue", "pause", "orders", "--why", "maintenance")
        effects = it.count("effects JOIN written USING (n) WHERE queue = 'orders'")
        began = it.observer.now()
        for old in it.consumers:
            it.shop.start("consumer")
            it.shop.stop(old)
        it.last(configs.HOUR_S)
        it.findings["wrong effects"] += it.count("effects JOIN written USING (n) WHERE queue = 'orders'") - effects
        it.shop.tool("relmq", "queue", "resume", "orders")
        ended = it.observer.now()
    for each in it.observer.seen:  # what waits on purpose is no standstill
        if began <= each.at <= ended:
            each.progress["orders"] = each.progress["orders"]._replace(waiting=0)


def rate(it: Installation) -> None:
    """A backlog is worked off while processes join, leave and are replaced."""
    it.traffic.rates["orders"] = 2
    it.traffic.keys = min(it.traffic.keys, RATE)
    it.start(configs.shop(queue := keys.draw_queue(it.chance, ("http",), rate=RATE)), consumers=1)
    it.notes.append(keys.describe(queue))
    with it.expect_quiet():
        backlog = it.traffic.write(RATE * 20)
        for _ in range(2):
            it.last(3)
            it.shop.start("consumer")
        it.last(3)
        it.shop.stop(it.consumers[0])
        it.expect_effects(backlog, 40)
    calls = list(it.service.called_at)
    fullest = max(bisect.bisect_left(calls, at + 1) - i for i, at in enumerate(calls))
    it.notes.append(f"at most {fullest} calls in a second")
    if fullest > RATE * (1 + LATE):
        it.findings["wrong effects"] += fullest - RATE


def hot_key(it: Installation) -> None:
    """One key outruns the relay. Status names the key, and the operator follows its advice."""
    def is_named() -> bool:
        if it.count("message_outbox") < HOT_ROWS:
            it.traffic.write(HOT_ROWS, key="hot")
        status = it.shop.tool("relmq", "status", good=(0, 1))
        return "the rows of key orders.hot have waited" in status and '"pipelined"' in status

    it.start(config := configs.changed(configs.shop(configs.queue()), {"alerts.growing_interval": "2s"}))
    wait_until(is_named, 120, "the hot key in relmq status")
    it.deploy(configs.changed(config, {"publisher.ordering": "pipelined"}), lambda: it.traffic.write(500, key="hot"))
    it.await_effects(it.traffic.write(HOT_ROWS, key="hot"))


SCENES = {"pause": pause, "rate": rate, "hot-key": hot_key}
