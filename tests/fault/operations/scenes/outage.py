"""outage.py - the service of an http handler is away for longer than all retry tiers together."""
import functools

from operations import configs, keys, service
from operations.installation import Installation
from rig.servers import wait_until

BEHAVIOURS = (service.REFUSES, service.HANGS, "401", "404", "429", "503")
BAD_MESSAGES = 60
TAKE_OVER_S = 22  # a process steps down after 10 s; the rest is for a time-out, the backlog and a busy machine


def draw_queue(it: Installation) -> configs.Config:
    return keys.draw_queue(it.chance, ("http",), handler_timeout="2s")


def start(it: Installation) -> None:
    it.start(configs.shop(draw_queue(it)))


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


def bad_message(it: Installation) -> None:
    """A lone message always gets 503. It is parked after `outage_limit`, although each process lives for less."""
    it.traffic.rates["orders"] = 0
    it.start(configs.shop(configs.queue("http", max_attempts=1, outage_limit="12s")), consumers=1)
    it.service.behave("503")
    it.traffic.write(1, says="fails")
    for _ in range(3):
        it.last(6)
        it.consumers[0].restart()
    wait_until(it.parked, 10, "the parked message")
    it.service.behave(service.WORKS)


def many_bad_messages(it: Installation) -> None:
    """More than a prefetch of messages get a real 404. The good ones behind them go on, and get them parked."""
    it.start(configs.shop(draw_queue(it), prefetch=20))
    it.service.status_of_bad = "404"
    for n in range(BAD_MESSAGES):
        it.traffic.write(1, key=f"deleted{n}", says="fails")
    it.await_effects(it.traffic.write(100))
    wait_until(lambda: it.parked() >= BAD_MESSAGES, 240, "the parked messages")


def an_hour(it: Installation) -> None:
    """A gateway answers 503 for a real hour, and every setting has its default. Late effects are a problem then."""
    queues = [configs.queue("http"), configs.queue("http", "sales", concurrency=50),
              configs.queue(name="mails")]
    it.traffic.rates = {"orders": 2, "sales": 2, "mails": 2}
    it.traffic.some_are_late = it.all_is_well = False
    it.standstill_s = 330
    it.start({"rabbitmq": {}, "publisher": {}, "consumer": {"queues": queues}, "serve": {"port": 0}})
    it.service.behave("503")
    it.last(3600)
    it.notes.append(f"{it.count('message_deferred')} deferred, {it.count('message_failure')} charged")
    it.service.behave(service.WORKS)


SCENES = {
    **{behaviour: functools.partial(for_all, behaviour=behaviour) for behaviour in BEHAVIOURS},
    **{f"{behaviour}-for-one": functools.partial(for_one, behaviour=behaviour) for behaviour in BEHAVIOURS},
    "404-for-seconds": functools.partial(for_all, behaviour="404", seconds=5),
    "503-at-night": at_night,
    "bad-message": bad_message,
    "many-bad-messages": many_bad_messages,
    "plain-errors": functools.partial(for_all, behaviour="500"),
    "an-hour": an_hour,
}
