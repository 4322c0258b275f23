"""healthy.py - nothing is wrong, so status must be quiet all the time."""
import functools
import time

import check_status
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


def for_minutes(it: Installation, minutes: int) -> None:
    """The same again and again, with calls and with partitions. A problem of two inspections would open a ticket."""
    config = configs.changed(
        configs.shop(configs.queue("http", concurrency=10),
                     configs.queue(name="sales", partitions=2)),
        {"alerts.latency": "1m", "alerts.message_stuck": "15s", "alerts.keys_held": "15s", "alerts.rows_old": "15s",
         "alerts.interval": "2s", "alerts.after": "2s"})
    it.traffic.rates["sales"] = 4
    it.start(config)
    end, rounds = time.monotonic() + 60 * minutes, 0
    with it.expect_quiet():
        while time.monotonic() < end:
            it.await_effects(it.traffic.write(500, it.chance.choice(("orders", "sales"))))
            with it.traffic.pause:
                it.last(it.chance.uniform(16, 30))
                it.await_effects(it.traffic.write(4, key="slow", ms=5000))
            it.deploy(config, lambda: it.last(it.chance.uniform(0, 5)))
            rounds += 1
    it.notes.append(f"{rounds} rounds, {len(it.observer.seen)} observations, {it.count('relmq_problem')} tickets")
    it.report(check_status.FALSE_ALARM, [f"ticket {row}" for row in it.database.ask("SELECT name FROM relmq_problem")])


def start(it: Installation) -> None:
    """`relmq run` starts, and keeps an inspection for as long as by default. Nothing else works during a restart,
    which on a busy machine makes messages really late."""
    it.shop.set_up(configs.changed(configs.shop(configs.queue()), {"serve.cache": "5s", "alerts.latency": "30s"}))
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
    wait_until(lambda: it.parked() == len(numbers), 60, "the parked messages")
    it.last(3 * configs.THRESHOLD_S)
    it.database.ask("INSERT INTO mended VALUES (1)")
    it.shop.tool("relmq", "parked", "replay", "--yes")
    it.await_effects(numbers)
    with it.expect_quiet():
        it.last(configs.THRESHOLD_S)


SCENES = {"traffic": traffic, "start": start, "replay": replay,
          "ten-minutes": functools.partial(for_minutes, minutes=10)}
