"""healthy.py - nothing is wrong, so status must be quiet all the time."""
from operations import configs, keys
from operations.installation import Installation
from rig.servers import wait_until


def traffic(it: Installation) -> None:
    """A burst, an idle time, a slow handler, and a deploy that changes nothing."""
    config = configs.changed(configs.shop(keys.draw_queue(it.chance)), {"alerts.latency": "30s"})
    it.start(config)
    with it.expect_quiet():
        it.await_effects(it.traffic.write(300))
        with it.traffic.pause:
            it.last(2 * configs.THRESHOLD_S)
        it.await_effects(it.traffic.write(4, ms=300))
        it.deploy(config, lambda: it.last(it.chance.uniform(0, 5)))


def start(it: Installation) -> None:
    """`relmq run` starts, and keeps an inspection for as long as by default."""
    it.shop.set_up(configs.changed(configs.shop(configs.queue()), {"serve.cache": "5s"}))
    process = it.shop.start("run")
    it.begin_traffic()
    for _ in range(3):
        with it.observer.asking:
            process.restart()
        it.await_effects(it.traffic.write(1))
        with it.expect_quiet():
            it.last(1)


def replay(it: Installation) -> None:
    """Messages that were parked some time ago are replayed, and all succeed."""
    it.start(configs.shop(configs.queue(max_attempts=3)))
    numbers = it.traffic.write(30, says="fails")
    wait_until(lambda: it.broker.queues(it.vhost)["orders.parked"] == len(numbers), 60, "the parked messages")
    it.last(3 * configs.THRESHOLD_S)
    it.database.ask("INSERT INTO mended VALUES (1)")
    it.shop.tool("relmq-dlx", "replay", "--yes")
    it.await_effects(numbers)
    with it.expect_quiet():
        it.last(configs.THRESHOLD_S)


SCENES = {"traffic": traffic, "start": start, "replay": replay}
