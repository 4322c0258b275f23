"""outage.py - the service of an http handler is away for longer than all retry tiers together."""
import functools

from operations import configs, keys, service
from operations.installation import Installation

BEHAVIOURS = (service.REFUSES, service.HANGS, "401", "404", "429", "503")
TAKE_OVER_S = 22  # a process makes way after 10 s; the rest is for a time-out, the backlog and a busy machine


def start(it: Installation) -> None:
    it.start(configs.shop(keys.draw_queue(it.chance, ("http",), handler_timeout="2s")))


def for_all(it: Installation, behaviour: str, seconds: float = configs.HOUR_S) -> None:
    start(it)
    it.service.behave(behaviour)
    it.last(seconds)
    it.service.behave(service.WORKS)


def for_one(it: Installation, behaviour: str) -> None:
    """The other consumer reaches the service, and must take over."""
    start(it)
    it.consumers[0].to_service.behave(behaviour)
    it.expect_effects(it.traffic.write(100), TAKE_OVER_S)
    it.service.behave(service.WORKS)


def at_night(it: Installation) -> None:
    """With few messages, each is tried often enough to use up its attempts."""
    it.traffic.rates["orders"] = 0
    it.start(configs.shop(configs.queue("http", max_attempts=2)))
    it.service.behave("503")
    it.traffic.write(4)
    it.last(configs.HOUR_S)
    it.service.behave(service.WORKS)


SCENES = {
    **{behaviour: functools.partial(for_all, behaviour=behaviour) for behaviour in BEHAVIOURS},
    **{f"{behaviour}-for-one": functools.partial(for_one, behaviour=behaviour) for behaviour in BEHAVIOURS},
    "404-for-seconds": functools.partial(for_all, behaviour="404", seconds=5),
    "503-at-night": at_night,
}
