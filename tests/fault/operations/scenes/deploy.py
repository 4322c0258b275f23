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
        if version == "0.1.0":  # its consumers write no reports, so status cannot tell them from strangers
            it.true_alarms.add("queue-stranger")
        it.deploy(old, pause, version, only=it.deploy(new, pause, only=it.shop.processes[:2]))


def can_begin_with(it: Installation, config: Config) -> bool:
    """Nobody else declares a foreign queue here, and native retry needs a newer broker than most."""
    ladder = config["dlx"]["queues"][0] | config["consumer"]["queues"][0]
    too_old = ladder.get("retry") == "native" and it.broker.version() < (4, 3, 3)
    return ladder.get("work_queue") != "foreign" and not too_old


def change_key(it: Installation, key: keys.Key) -> None:
    """In one deploy of three, the old programs and their defaults are those of a release. relmq may refuse the
    change."""
    if key.path.startswith(keys.HANDLER + "tls."):
        it.service.use_tls(it.shop.stack.env["RELMQ_TLS_DIR"])
    for old, new in keys.draw_changes(key, it.chance):
        if can_begin_with(it, old) and it.shop.accepts(old) and it.shop.accepts(new):
            break
    else:
        raise Failed(f"relmq accepts no drawn change of {key.path}: give the key a line in VALUES of keys.py")
    version = it.chance.choice([each for each in releases.COMMITS
                                if it.has_broker or each not in releases.NEED_A_BROKER])
    if it.chance.randrange(3) > 0 or not it.shop.accepts(releases.with_defaults_of(version, old), version):
        version = ""
    old = releases.with_defaults_of(version, old)
    before, after = (json.dumps(configs.value_of(config, key.path, "default"))[:40] for config in (old, new))
    it.notes.append(f"{before} to {after}" + f", from {version}" * bool(version))
    try:
        roll(it, old, new, version)
    except Refused as refusal:
        if not it.configs:
            raise
        it.notes.append(f"refused: {refusal}")


def upgrade(it: Installation, version: str) -> None:
    """The file stays as it is."""
    def draw() -> Config:
        queue = keys.draw_queue(it.chance, on_retry=it.chance.choice((None, "hold_key")))
        return releases.with_defaults_of(version, configs.shop(queue))

    config = next(config for config in (draw() for _ in range(100)) if it.shop.accepts(config, version))
    roll(it, config, config, version)


def add_defaults(it: Installation) -> None:
    """In one deploy of two, the key comes together with the upgrade from 0.4.0."""
    config, version = configs.shop(keys.draw_queue(it.chance, on_retry=None)), it.chance.choice(("", "0.4.0"))
    it.notes.append(f"from {version or 'today'}")
    roll(it, releases.with_defaults_of("0.4.0", config), config, version)


def change_defaults_and_back(it: Installation, handler: str, before: str, after: str) -> None:
    """Each consumer has a backlog. In one scene of two, the older defaults run with the programs of their release."""
    old = configs.shop(keys.draw_queue(it.chance, (handler,), on_retry=None)) | {"defaults": before}
    version = it.chance.choice(("", f"{before}.0"))
    it.notes.append(f"from {version or 'today'}")

    def add_backlog() -> None:
        it.traffic.write(3, says="late")
        it.traffic.write(200, ms=20)
        it.await_sent()

    it.start(old, version=version)
    add_backlog()
    it.deploy(old | {"defaults": after}, add_backlog)
    it.deploy(old, add_backlog, version)


def change_concurrency(it: Installation, before: int, after: int, partitions: int) -> None:
    """The prefetch follows `concurrency`, and the backlog is longer than the lower prefetch."""
    config = configs.shop(configs.queue("http", partitions=partitions, concurrency=before))
    it.traffic.keys = 20
    it.start(config, consumers=3)
    it.traffic.write(4000, ms=100)
    it.await_sent()
    it.deploy(configs.changed(config, {QUEUE + "concurrency": after}), lambda: it.last(1))


def hold_keys(it: Installation, before: Config) -> None:
    """Retries wait in a tier when `hold_key` arrives. Later messages wait for them, or status says that they do not."""
    config = configs.changed(configs.shop(configs.queue()), LONG_TIER)
    it.traffic.some_are_late = False
    it.start(configs.changed(config, before))
    retries = {key: it.traffic.write(1, key=key, says="fails")[0] for key in "abcdefghijklmnopqrst"}
    wait_until(lambda: len(retries) == (it.broker.queues(it.vhost)["orders.retry.15s"] if it.has_broker
                                        else it.count("message_deferred WHERE attempts > 0")), 60, "the retries")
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
    "hold-keys": functools.partial(hold_keys, before={QUEUE + "on_retry": "pass"}),
    "defaults-added": add_defaults,
    "defaults-hold-keys": functools.partial(hold_keys, before={"defaults": "0.4"}),
    **{f"defaults-{after}-and-back-{handler}":
       functools.partial(change_defaults_and_back, handler=handler, before=before, after=after)
       for before, after in (("0.5", "0.6"), ("0.6", "0.7")) for handler in ("sql", "call", "plugin", "http")},
    "inbox-renamed": rename_inbox,
    **{f"from-{version}": functools.partial(upgrade, version=version) for version in releases.COMMITS},
}
