"""deploy.py - rolling deploys that change one thing."""
import functools
import json
import math

from operations import configs, keys, releases
from operations.configs import Config
from operations.deployment import Refused
from operations.installation import Installation
from operations.keys import QUEUE
from rig.servers import Failed, wait_until

LONG_TIER = {"dlx.queues[].tiers": ["15s"]}  # a retry waits through a whole deploy


def roll(it: Installation, old: Config, new: Config, version: str) -> None:
    """Each consumer is replaced while it has a backlog. One deploy in four is rolled back halfway."""
    def add_backlog() -> None:
        it.traffic.write(3, says="late")
        it.traffic.write(30 if "sagas" in old else 200, ms=20)
        it.await_sent()

    def pause() -> None:
        it.last(it.chance.choice((0, it.chance.uniform(0, 10))))
        add_backlog()

    it.start(old, version=version)
    add_backlog()
    if it.chance.randrange(4) > 0:
        it.deploy(new, pause)
    else:
        it.notes.append("rolled back halfway")
        it.deploy(old, pause, version, only=it.deploy(new, pause, only=it.shop.processes[:2]))


def can_begin_with(config: Config) -> bool:
    """Nobody else declares a foreign queue here."""
    ladder = config["dlx"]["queues"][0] | config["consumer"]["queues"][0]
    return ladder.get("work_queue") != "foreign"


def change_key(it: Installation, key: keys.Key) -> None:
    """In one deploy of three, the old programs are those of the last release. relmq may refuse the change."""
    if key.path.startswith(keys.HANDLER + "tls."):
        it.service.use_tls(it.shop.stack.env["RELMQ_TLS_DIR"])
    for old, new in keys.draw_changes(key, it.chance):
        if can_begin_with(old) and it.shop.accepts(old) and it.shop.accepts(new):
            break
    else:
        raise Failed(f"relmq accepts no drawn change of {key.path}: give the key a line in VALUES of keys.py")
    version = releases.LAST if it.chance.randrange(3) == 0 and it.shop.accepts(old, releases.LAST) else ""
    before, after = (json.dumps(configs.value_of(config, key.path, "default"))[:40] for config in (old, new))
    it.notes.append(f"{before} to {after}" + f", from {version}" * bool(version))
    try:
        roll(it, old, new, version)
    except Refused as refusal:
        if not it.configs:
            raise
        it.notes.append(f"refused: {refusal}")


def upgrade(it: Installation) -> None:
    """Today's setup has run, and the last release's programs are replaced. The file stays as it is."""
    config = configs.shop(keys.draw_queue(it.chance))
    roll(it, config, config, releases.LAST)


def change_concurrency(it: Installation, before: int, after: int, partitions: int) -> None:
    """The prefetch follows `concurrency`, and the backlog is longer than the lower prefetch."""
    config = configs.shop(configs.queue("http", partitions=partitions, concurrency=before))
    it.traffic.keys = 20
    it.start(config, consumers=3)
    it.traffic.write(4000, ms=100)
    it.await_sent()
    it.deploy(configs.changed(config, {QUEUE + "concurrency": after}), lambda: it.last(1))


def hold_keys(it: Installation) -> None:
    """Retries hold no key when `hold_key` arrives. Later messages wait for them, or status says that they do not."""
    config = configs.changed(configs.shop(configs.queue()), LONG_TIER)
    it.traffic.some_are_late = False
    it.start(configs.changed(config, {QUEUE + "on_retry": "pass"}))
    retries = {key: it.traffic.write(1, key=key, says="fails")[0] for key in "abcdefghijklmnopqrst"}
    wait_until(lambda: len(retries) == it.count("message_deferred WHERE attempts > 0"), 60, "the retries")
    it.deploy(config, lambda: None)
    followers = {key: it.traffic.write(1, key=key)[0] for key in retries}
    it.await_effects(it.traffic.write(1))
    it.database.ask("INSERT INTO mended VALUES (1)")
    place = {n: i for i, n in enumerate(it.come_to_rest().effects)}
    it.harms["orders", "out of order"] = sum(place.get(followers[key], math.inf) < place.get(n, -1)
                                             for key, n in retries.items())
    it.accepted["out of order"] = len(retries)


def rename_inbox(it: Installation) -> None:
    """The queue's `name` changes while keys are held under the old one."""
    config = configs.shop(configs.queue(max_attempts=1000))
    it.start(config)
    it.traffic.write(20, key="held", says="fails")
    wait_until(lambda: it.count("message_deferred") >= 20, 60, "the held messages")
    try:
        it.deploy(configs.changed(config, {QUEUE + "name": "orders.renamed"}), lambda: None)
    except Refused as refusal:
        it.notes.append(f"refused: {refusal}")
    it.database.ask("INSERT INTO mended VALUES (1)")


SCENES = {
    "concurrency-falls": functools.partial(change_concurrency, before=400, after=20, partitions=2),
    "concurrency-rises": functools.partial(change_concurrency, before=20, after=400, partitions=6),
    "hold-keys": hold_keys,
    "inbox-renamed": rename_inbox,
    "from-last-release": upgrade,
}
