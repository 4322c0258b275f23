"""losses.py - messages vanish without an error, which only the audit can notice. It must name exactly these, within two
minutes of their turn, and `relmq resend` must bring them all back."""
import itertools
import time

import check_audit
import check_status
from operations import audit, configs, keys
from operations.installation import Installation
from operations.scenes import restore
from rig.servers import Failed, wait_until


def start(it: Installation, *queues: configs.Config) -> None:
    """Returns when the audit has begun to account for each queue."""
    it.start(configs.shop(*queues) | {"audit": True})
    check_audit.keep_names(it.database)
    begun = check_audit.now(it.database)
    wait_until(lambda: it.count(f"relmq_audit WHERE {check_audit.ACCOUNTED} > {begun}") == len(queues) + 1, 120,
               "the audit's first rounds")


def gather(it: Installation) -> None:
    """Stops the consumers, and fills the queue."""
    it.shop.stop(*it.consumers)
    it.traffic.write(100)
    it.await_sent()


def judge(it: Installation) -> None:
    """The lost messages have had their turn when a later message of each key has had its effect. The traffic goes on
    until the first of them is named."""
    def named() -> dict[int, float]:
        return {int(msg_id[1:]): at for msg_id, at in it.database.ask("SELECT msg_id, at FROM named")}

    def has_time() -> bool:
        time.sleep(1)
        return check_audit.now(it.database) < turn + check_audit.NAMED_S

    if not it.consumers:
        it.shop.start("consumer")
    it.await_effects(it.traffic.write(it.traffic.keys))
    turn = check_audit.now(it.database)
    while not named() and has_time():
        pass
    lost = audit.missing(facts := it.come_to_rest())
    if not lost:
        raise Failed("the scene has lost nothing")
    while lost - named().keys() and has_time():
        pass
    it.notes.append(f"{len(lost)} lost, all named {max([turn, *named().values()]) - turn:.0f} s after its turn")
    wait_until(lambda: it.count("relmq_audit WHERE missing > 0") or not named(), 60, "the end of the round")
    it.observer.next()
    told = [each._replace(problems=[p for p in each.problems if p.name == "messages-missing"])
            for each in it.observer.seen]
    it.report(check_status.UNNAMED, check_status.unnamed(told, {(facts.written[n].queue, "lost") for n in lost}))
    it.unordered |= lost
    it.shop.tool("relmq", "resend", "--yes")
    wait_until(lambda: it.count("relmq_audit WHERE missing > 0") == 0, 120, "the end of the problem")
    for finding, numbers in check_audit.judge(lost, named(), turn).items():
        it.report(finding, [f"m{n}" for n in sorted(numbers)])


def purged(it: Installation) -> None:
    """Somebody purges a queue during a restart."""
    start(it, keys.draw_queue(it.chance))
    gather(it)
    it.broker.api("DELETE", f"queues/{it.vhost}/orders/contents")
    judge(it)


def stolen(it: Installation) -> None:
    """A forgotten script takes every third of the waiting messages during a restart, and gives the others back."""
    import pika  # only this scene needs it

    start(it, keys.draw_queue(it.chance))
    gather(it)
    env = it.shop.stack.env
    login = pika.PlainCredentials(env["RELMQ_AMQP_USER"], env["RELMQ_AMQP_PASSWORD"])
    address = pika.ConnectionParameters("127.0.0.1", int(env["RELMQ_AMQP_PORT"]), it.vhost, login)
    with it.traffic.pause, pika.BlockingConnection(address) as connection:
        channel = connection.channel()
        for delivery, _, _ in itertools.islice(channel.consume("orders", inactivity_timeout=60), 0, 90, 3):
            channel.basic_ack(delivery.delivery_tag)
        it.unordered |= set(range(it.traffic.count))  # the broker may give them back in another order
    it.true_alarms.add("out-of-order")
    judge(it)


def unbound(it: Installation) -> None:
    """A binding is missing for a moment. Another queue gets the events, so the relay sees no error."""
    bindings = [{"exchange": "shop", "routing_key": "#"}]
    start(it, keys.draw_queue(it.chance, bindings=bindings),
          configs.queue(configs.only_count("copies"), "copies", bindings=bindings))
    it.database.ask("CREATE TRIGGER as_event BEFORE INSERT ON message_outbox FOR EACH ROW"
                    " SET NEW.exchange = IF(NEW.routing_key = 'orders', 'shop', '')")
    it.last(3)
    path = f"bindings/{it.vhost}/e/shop/q/orders"
    it.broker.api("DELETE", f"{path}/{it.broker.api('GET', path)[0]['properties_key']}")
    it.traffic.write(50)
    it.await_sent()
    it.shop.set_up(it.shop.config)
    judge(it)


def parked(it: Installation) -> None:
    """Somebody purges the parking queue, after the cause of the failures is mended."""
    start(it, keys.draw_queue(it.chance, max_attempts=3))
    it.traffic.write(10, says="fails")
    wait_until(lambda: it.parked() == 10, 60, "the parked messages")
    it.database.ask("INSERT INTO mended VALUES (1)")
    it.broker.api("DELETE", f"queues/{it.vhost}/orders.parked/contents")
    judge(it)


def replica(it: Installation) -> None:
    """The replica has the sent rows, but not the effects of their messages, which the broker no longer has."""
    pair = restore.add_replica(it)
    start(it, keys.draw_queue(it.chance, ("sql", "call", "plugin")))
    gather(it)
    pair.catch_up()
    pair.replica.ask("STOP REPLICA")
    it.shop.start("consumer")
    it.await_effects(it.traffic.write(it.traffic.keys))
    stopped = check_audit.now(it.database)
    wait_until(lambda: it.count(f"relmq_audit WHERE queue = 'orders' AND {check_audit.ACCOUNTED} > {stopped}"),
               120, "the audit on the old primary")
    restore.fail_over(it, pair)
    judge(it)
    it.shop.tool("relmq", "acknowledge")


SCENES = {"purged": purged, "stolen": stolen, "unbound": unbound, "parked": parked, "replica": replica}
