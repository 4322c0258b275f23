"""orchestrator.py - processes are restarted and scaled, and one of them loses a server."""
import functools
import signal
import time
from collections.abc import Callable

from operations import configs, keys, service
from operations.installation import Installation
from operations.scenes.outage import TAKE_OVER_S
from rig.links import Link
from rig.servers import wait_until

RESTARTS = 60  # the broker's delivery limit is 50
# From the loss of a consumer's database until another consumer has handled the messages.
WITHOUT_DATABASE_S: dict[Callable[[Link, bool], None], int] = {Link.refuse: 15, Link.stall: 20}


def restart_often(it: Installation) -> None:
    it.traffic.write(200)
    it.await_sent()
    for _ in range(RESTARTS):
        it.consumers[0].restart()
        it.last(0.2)


def restarts_in_outage(it: Installation) -> None:
    it.start(configs.shop(keys.draw_queue(it.chance, ("http",), partitions=None)), consumers=1)
    it.service.behave(service.REFUSES)
    restart_often(it)
    it.service.behave(service.WORKS)


def restarts_with_full_partitions(it: Installation) -> None:
    """The broker refuses what the router forwards, so the router's prefetch only waits."""
    def limit(length: int) -> None:
        it.broker.api("PUT", f"operator-policies/{it.vhost}/full",
                      {"pattern": r"^orders\.p\d+$", "apply-to": "queues", "definition": {"max-length": length}})

    it.start(configs.shop(configs.queue("http", partitions=2), prefetch=20), consumers=1)
    it.service.behave(service.REFUSES)
    limit(5)
    restart_often(it)
    limit(10_000)
    it.service.behave(service.WORKS)


def scale(it: Installation) -> None:
    """From one consumer and one relay to four of each, and back."""
    it.start(configs.shop(keys.draw_queue(it.chance, partitions=it.chance.choice((None, 4, 4)))), consumers=1)
    for up in (True, True, True, False, False, False):
        it.traffic.write(150, ms=20)
        for role in ("consumer", "relay"):
            if up:
                it.shop.start(role)
            else:
                it.shop.stop(it.chance.choice(it.shop.of_role(role)))
        it.last(it.chance.uniform(0, 5))


def lose(it: Installation, role: str, link: str, fault: Callable[[Link, bool], None],
         partitions: int | None = None) -> None:
    """The process that has the work loses a server. Another process is healthy, and must take over."""
    it.shop.has_doors = True
    it.start(configs.shop(keys.draw_queue(it.chance, partitions=partitions)))
    it.shop.start("relay")
    lost = getattr(it.shop.of_role(role)[0], link)
    limit = WITHOUT_DATABASE_S[fault] if (role, link) == ("consumer", "to_database") else TAKE_OVER_S + 5
    lost_at = time.monotonic()
    fault(lost, True)
    it.expect_effects(it.traffic.write(100), lost_at + limit - time.monotonic())
    fault(lost, False)


def kill_with_open_calls(it: Installation) -> None:
    """The database can tell that the process is dead, so its keys need not wait for the lease."""
    it.start(configs.shop(configs.queue("http", concurrency=20), lease="20s"))
    it.service.behave(service.HANGS)
    numbers = it.traffic.write(100)
    wait_until(lambda: it.service.open_calls >= 20, 60, "the open calls")  # the standby may run a held key
    it.consumers[0].restart(signal.SIGKILL)
    it.service.behave(service.WORKS)
    it.expect_effects(numbers, 8)


SCENES = {
    "restarts-in-outage": restarts_in_outage,
    "restarts-with-full-partitions": restarts_with_full_partitions,
    "scaling": scale,
    "kill-with-open-calls": kill_with_open_calls,
    **{f"{who}-{server}-{how}": functools.partial(lose, role=role, link=f"to_{server}", fault=fault, partitions=count)
       for who, role, count in (("consumer", "consumer", None), ("owner", "consumer", 4), ("relay", "relay", None))
       for server in ("database", "broker")
       for how, fault in (("refuses", Link.refuse), ("hangs", Link.stall))},
}
