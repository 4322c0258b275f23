"""broker.py - an installation without a broker gets RabbitMQ, or leaves it, or its processes disagree about that."""
import contextlib
import functools
import os
import signal

import check_status
from operations import configs
from operations.configs import Config
from operations.deployment import Deployment, Process, Refused
from operations.installation import Installation
from rig.servers import Failed, wait_until

NONE = {"broker": "none"}
SLOW_KEYS, FAILING_KEYS = "abc", "uvwxyz"
WHY = "this database's messages go through RabbitMQ"
CHANGED = "publisher.broker_changed"
NAMED_S = 30  # for status to name a disagreement


def of_queue(handler: str = "sql", **keys: object) -> Config:
    calls = {"concurrency": 10} if handler == "http" else {}
    return configs.shop(configs.queue(handler, max_attempts=1000, **calls, **keys))


def broker_is(it: Installation, name: str) -> bool:
    return it.count(f"relmq_broker WHERE broker = '{name}'") == 1


def write_to_each(it: Installation, keys: str, count: int, **how: object) -> list[range]:
    return [it.traffic.write(count, key=key, **how) for key in keys]


def replace(it: Installation, *old: Process) -> None:
    """The new processes have the configuration that is set up."""
    for process in old:
        with it.observer.asking if process.role == "serve" else contextlib.nullcontext():
            it.shop.start(process.role)
            it.shop.stop(process)


def await_refusals(it: Installation, relay: Process) -> None:
    """The relay ends, and again when it is restarted. Both times it says why."""
    wait_until(lambda: len(relay.program.surprises) >= 2, 60, "the end of the relay without a broker")
    it.shop.stop(relay)
    refusal = f"{relay.program.name} ended by itself, status 2"
    it.shop.surprises = [text for text in it.shop.surprises if text != refusal]
    if relay.log().count(WHY.encode()) < 2:
        it.report("failed steps", [f"{relay.program.name} does not say why it ends"])


def change_over(it: Installation) -> Process:
    """In a build with fail points, the first relay with RabbitMQ dies right after it has changed the row."""
    relay = it.shop.start("relay", fail_point=f"{CHANGED}=kill")
    wait_until(lambda: broker_is(it, "rabbitmq"), 60, "the change to RabbitMQ")
    wait_until(lambda: not relay.program.fail_point or b"from now on" in relay.log(), 60, "the relay's next step")
    if not relay.program.fail_point:
        it.notes.append(f"killed at {CHANGED}")
    relay.program.fail_point = ""
    return relay


def add(it: Installation, handler: str, on_retry: str) -> None:
    """At the change, some keys have seconds of work in their lists, and others wait for a retry. Their next messages
    go through RabbitMQ. An old consumer and the old relay are restarted after that."""
    config = of_queue(handler, on_retry=on_retry)
    it.start(config | NONE)
    relay, first, second, serve = it.shop.processes
    write_to_each(it, FAILING_KEYS, 1, says="fails")
    behind = write_to_each(it, FAILING_KEYS, 3)
    wait_until(lambda: it.count("message_deferred WHERE attempts > 0") >= len(FAILING_KEYS), 60, "the retries")
    it.shop.set_up(config)
    it.configs.append(config)
    consumer_first = it.chance.random() < 0.5
    it.notes.append("a consumer is replaced first" if consumer_first else "the relay is replaced first")
    if consumer_first:
        replace(it, first)
    backlog = write_to_each(it, SLOW_KEYS, 40, ms=200)
    it.traffic.write(300)
    it.await_sent()
    new_relay = change_over(it)
    write_to_each(it, SLOW_KEYS, 5)
    behind += write_to_each(it, FAILING_KEYS, 3)
    if not consumer_first:
        replace(it, first)
    it.notes.append(f"{sum(map(it.without_effect, backlog))} slow messages still waited in the lists")
    second.restart(it.chance.choice((signal.SIGTERM, signal.SIGKILL)))
    new_relay.restart(signal.SIGKILL)
    await_refusals(it, relay)
    write_to_each(it, SLOW_KEYS, 5)
    replace(it, second, serve)
    it.await_effects(it.traffic.write(it.traffic.keys))
    if on_retry == "hold_key":
        it.harms["orders", "out of order"] = sum(len(numbers) - it.without_effect(numbers) for numbers in behind)
    it.database.ask("INSERT INTO mended VALUES (1)")


def expect_named(it: Installation) -> None:
    try:
        wait_until(lambda: any(p.name == "broker-differs" for p in it.observer.next().problems), NAMED_S, "status")
    except Failed:
        it.report(check_status.UNNAMED, ["processes disagree about the broker"])


def forgotten_key(it: Installation) -> None:
    """The outbox uses RabbitMQ, and processes start with a file that still has the key."""
    config = of_queue()
    it.start(config)
    it.shop.config = config | NONE
    stranger = it.shop.start("consumer")
    try:
        await_refusals(it, it.shop.start("relay"))
    except Refused as refusal:
        if WHY not in str(refusal):
            raise
    it.shop.config = config
    expect_named(it)
    it.await_effects(it.traffic.write(100))
    it.shop.stop(stranger)


def missing_key(it: Installation) -> None:
    """The outbox uses no broker, and a consumer starts with a file that lacks the key."""
    config = of_queue()
    it.start(config | NONE)
    it.shop.set_up(config)
    stranger = it.shop.start("consumer")
    it.shop.config = config | NONE
    expect_named(it)
    it.await_effects(it.traffic.write(100))
    it.shop.stop(stranger)


def expect_refusal(it: Installation, config: Config, why: str) -> None:
    with contextlib.suppress(Refused):
        it.shop.set_up(config | NONE)
    if not broker_is(it, "rabbitmq"):
        it.report("failed steps", [f"setup has left RabbitMQ although {why}"])


def await_leaving(it: Installation, config: Config) -> None:
    """The manual's steps, once no relay sends any more."""
    sent = ("written WHERE n NOT IN (SELECT n FROM effects)"
            " AND CONCAT('m', n) NOT IN (SELECT msg_id FROM message_outbox)")
    wait_until(lambda: it.count(sent) == 0 and not any(it.broker.queues(it.vhost).values()), 120, "empty queues")
    it.shop.stop(*it.consumers)
    wait_until(lambda: it.shop.set_up(config | NONE) is None, 90, "relmq setup without a broker")
    it.configs.append(it.shop.config)


def leave(it: Installation) -> None:
    """The relays stop, the consumers empty the broker, and setup changes over. The outbox fills meanwhile."""
    config = of_queue(it.chance.choice(("sql", "http")), on_retry=it.chance.choice(("pass", "hold_key")))
    it.start(config, consumers=1)
    relay, consumer, serve = it.shop.processes
    expect_refusal(it, config, "a relay runs")
    it.shop.stop(consumer)
    it.traffic.write(3, says="late")
    it.traffic.write(200, ms=10)
    it.await_sent()
    it.shop.stop(relay)
    expect_refusal(it, config, "messages wait there")
    it.shop.start("consumer")
    await_leaving(it, config)
    it.shop.start("relay")
    it.shop.start("consumer")
    it.traffic.write(200, ms=10)
    replace(it, serve)


def leave_with_frozen_relay(it: Installation) -> None:
    """A relay with RabbitMQ sleeps through the way back. When it wakes, it sends without a broker, until setup
    has prepared RabbitMQ again."""
    config = of_queue()
    it.start(config)
    sleeper = it.shop.of_role("relay")[0].program
    it.traffic.write(200)
    sleeper.signal(signal.SIGSTOP)
    try:
        await_leaving(it, config)
        relay, consumer = it.shop.start("relay"), it.shop.start("consumer")
        write_to_each(it, SLOW_KEYS, 30, ms=200)
        it.await_sent()
    finally:
        sleeper.signal(signal.SIGCONT)
    write_to_each(it, SLOW_KEYS, 5)
    it.shop.set_up(config)
    await_refusals(it, relay)
    replace(it, consumer)
    write_to_each(it, SLOW_KEYS, 5)


def two_services(it: Installation) -> None:
    """Two services share the database, and get RabbitMQ one deploy after the other. The second one's queue gets its
    messages through an exchange, to which the first one's is bound too, so no message would be refused."""
    binding = {"bindings": [{"exchange": "shop", "routing_key": "orders"}]}
    ignores = configs.queue(configs.only_count("news"), "news", **binding)
    first, second = configs.of_queues(ignores), configs.shop(configs.queue(**binding))
    it.start(second | NONE, consumers=1)
    relay, consumer, serve = it.shop.processes
    it.shop.set_up(first | NONE)
    it.database.ask("CREATE TRIGGER to_shop BEFORE INSERT ON message_outbox FOR EACH ROW"
                    " SET NEW.exchange = IF(NEW.routing_key = 'orders', 'shop', '')")
    it.shop.set_up(first)
    it.shop.start("consumer")
    it.shop.start("relay")
    if it.chance.random() < 0.5:
        it.notes.append("the first service has the only relay")
        it.shop.stop(relay)
    expect_named(it)
    it.expect_effects(it.traffic.write(100), 20)
    it.shop.set_up(second)
    it.configs.append(second)
    wait_until(lambda: broker_is(it, "rabbitmq"), 60, "the change to RabbitMQ")
    if relay in it.shop.processes:
        await_refusals(it, relay)
    replace(it, consumer, serve)
    it.traffic.write(100)


def staging(it: Installation) -> None:
    """Staging has a database of its own, but this virtual host. It tries to start while the consumers restart."""
    config = of_queue()
    it.start(config)
    other = Deployment(it.shop.stack, it.database.name + "_staging", it.vhost, os.path.join(it.shop.folder, "staging"),
                       it.shop.build)
    it.deployments.append(other)
    other.config = config
    with it.expect_quiet():
        try:
            other.set_up(config)
            it.report("failed steps", ["setup accepts the queues of another database"])
        except Refused as refusal:
            if "another database" not in str(refusal):
                raise
    it.shop.stop(*it.consumers)
    with contextlib.suppress(Refused):
        other.start("consumer")
    numbers = it.traffic.write(100)
    it.shop.start("consumer")
    it.expect_effects(numbers, 30)


SCENES = {
    **{f"added-{handler}-{on_retry.replace('_', '-')}": functools.partial(add, handler=handler, on_retry=on_retry)
       for handler in ("sql", "http") for on_retry in ("pass", "hold_key")},
    "two-services": two_services,
    "staging": staging,
    "forgotten-key": forgotten_key,
    "missing-key": missing_key,
    "left": leave,
    "left-with-frozen-relay": leave_with_frozen_relay,
}
