"""message.py - one key, row or handler misbehaves, and the other messages must not pay for it."""
import json
import signal
from collections.abc import Callable

import check_status
from operations import configs, keys
from operations.installation import Installation
from rig.servers import Failed, wait_until

PREFETCH, WORKERS = 40, 2
OTHERS_S = 20  # for the messages of other keys, on a busy machine
REDEEM = "DELETE FROM coupons WHERE code = @code"


def key_hangs(it: Installation) -> None:
    """The key has more messages than the prefetch. Its own calls may time out, and so lose their place."""
    it.start(configs.shop(configs.queue("http", concurrency=10), prefetch=PREFETCH))
    it.service.hanging_key = "orders.hangs"
    it.unordered.update(it.traffic.write(3 * PREFETCH, key="hangs"))
    it.await_sent()
    it.expect_effects(it.traffic.write(100), OTHERS_S)
    it.service.hanging_key = ""


def key_fails(it: Installation) -> None:
    """The key has more messages than the prefetch. Later the cause is mended, and what was parked is replayed."""
    it.start(configs.shop(keys.draw_queue(it.chance), prefetch=PREFETCH))
    it.traffic.write(3 * PREFETCH, key="fails", says="fails")
    it.await_sent()
    it.expect_effects(it.traffic.write(100), OTHERS_S)
    wait_until(it.parked, 60, "a parked message")
    it.database.ask("INSERT INTO mended VALUES (1)")
    it.come_to_rest()
    it.shop.tool("relmq", "parked", "replay", "--out-of-order", "--yes")


def released_by_hand(it: Installation) -> None:
    """Messages wait an hour for their retry. A consumer is killed, one key is parked, and another is retried."""
    config = configs.shop(configs.queue(it.chance.choice(list(configs.HANDLERS)),
                                        on_retry=it.chance.choice(("hold_key", "pass"))))
    config["dlx"]["queues"][0]["tiers"] = ["1h"]
    it.traffic.some_are_late = it.all_is_well = False  # status may tell of held keys and of the parked ones
    it.start(config)
    parked, retried = (it.traffic.write(10, key=key, says="fails") for key in ("parked", "retried"))

    def has_waiting(key: str) -> bool:
        lines = it.shop.tool("relmq", "waiting", "list", "--json", "--key", f"orders.{key}").splitlines()
        return sum(json.loads(line)["state"] in ("retrying", "held") for line in lines) == 10

    def has_done(verb: str, key: str, is_done: Callable[[], object]) -> object:
        it.shop.tool("relmq", "waiting", verb, "--key", f"orders.{key}", "--yes", good=(0, 1))
        return is_done()

    wait_until(lambda: has_waiting("parked") and has_waiting("retried"), 60, "twenty waiting messages")
    it.database.ask("INSERT INTO mended VALUES (1)")
    it.consumers[0].restart(signal.SIGKILL)
    wait_until(lambda: has_done("park", "parked", lambda: it.parked() == 10), 60, "ten parked messages")
    wait_until(lambda: has_done("retry", "retried", lambda: not it.without_effect(retried)), 60, "the retries")
    if it.without_effect(parked) != 10:
        raise Failed("a message that was parked by hand has taken effect")
    it.shop.tool("relmq", "parked", "replay", "--yes")
    it.await_effects(parked)


def copies_fail(it: Installation) -> None:
    """Two hosts write a failing job under one id, before and after it is parked. Later the job is replayed."""
    it.traffic.some_are_late = False
    it.start(configs.shop(configs.queue(it.chance.choice(list(configs.HANDLERS)), max_attempts=2)))
    number = it.traffic.write(1, key="job", says="fails")[0]
    payload = json.dumps({"n": number, "says": "fails", "ms": 0})
    for _ in range(2):
        for _ in range(4):
            it.database.ask("INSERT INTO message_outbox (msg_id, routing_key, business_key, payload)"
                            f" VALUES ('m{number}', 'orders', 'orders.job', '{payload}')")
        wait_until(it.parked, 60, "a parked message")
    it.come_to_rest()
    (failures,), = it.database.ask(f"SELECT failures FROM message_failure WHERE msg_id = 'm{number}'")
    if (failures, it.parked()) != (2, 1):
        raise Failed(f"the job failed {failures} times, and {it.parked()} messages are parked")
    it.database.ask("INSERT INTO mended VALUES (1)")
    it.shop.tool("relmq", "parked", "replay", "--yes")
    it.await_effects(range(number, number + 1))


def row_locked(it: Installation) -> None:
    """A forgotten transaction has locked the inbox row of one message while its call was open."""
    it.start(configs.shop(configs.queue("http", concurrency=10)))
    it.service.hanging_key = "orders.locked"
    locked = it.traffic.write(1, key="locked")
    row = f"message_inbox WHERE consumer = 'orders' AND msg_id = 'm{locked[0]}'"
    wait_until(lambda: it.count(row), 60, "the claim")
    with it.database.session() as ask:
        ask("BEGIN")
        ask(f"SELECT * FROM {row} FOR UPDATE")
        it.service.hanging_key = ""
        it.await_effects(locked)
        it.expect_effects(it.traffic.write(300), OTHERS_S)


def slow_backlog(it: Installation) -> None:
    """Each worker has a quarter of a minute's work of one queue. Another queue must not wait for that."""
    it.start(configs.shop(configs.queue("call"), prefetch=400))  # INSERTs would be merged into one long statement
    slow = it.traffic.write(300, ms=100)
    it.await_effects(slow, at_least=10)
    it.expect_effects(it.traffic.write(20, "mails"), configs.THRESHOLD_S)
    it.await_effects(slow)
    it.all_is_well = False  # the slow queue's latency


def start_with_backlog(it: Installation, handler: configs.Config, ms: int) -> range:
    """The consumer finds a backlog, so its batches are full. Status may go on warning of the procedure."""
    it.traffic.some_are_late = it.all_is_well = False
    it.start(configs.shop(configs.queue("call")), consumers=1)
    it.shop.stop(*it.consumers)
    numbers = it.traffic.write(200, ms=ms)
    it.await_sent()
    it.shop.config = configs.shop(configs.queue(handler, batch_max=100), batch_time="10s", workers=WORKERS)
    it.shop.start("consumer")
    return numbers


def handler_commits(it: Installation, handler: configs.Config) -> None:
    """A handler commits by itself, and the consumer is killed once. Each worker may park one message."""
    it.await_effects(start_with_backlog(it, handler, 100), at_least=20)
    it.consumers[0].restart(signal.SIGKILL)
    it.accepted["parked"] = WORKERS


def procedure_begins_anew(it: Installation) -> None:
    """One call of a batch commits and begins anew, and a later one rolls back. Only that one is parked."""
    start_with_backlog(it, configs.call("begins_anew"), 0)
    it.come_to_rest()
    it.accepted["parked"] = it.count("written WHERE n MOD 10 = 6")


def procedure_changes_session(it: Installation) -> None:
    """A procedure switches autocommit off, among other things. What it refuses is still parked after a clean stop."""
    it.start(configs.shop(configs.queue(configs.call("changes_session"))), consumers=1)
    for key in "abcd":
        it.traffic.write(1, key=key, says="fails")
    wait_until(lambda: it.parked() >= 4, 60, "four parked messages")
    it.consumers[0].restart(signal.SIGTERM)
    it.expect_effects(it.traffic.write(100), OTHERS_S)


def slow_statement(it: Installation) -> None:
    """One statement outlasts mysql.read_timeout, and takes effect. Another never ends, and is parked."""
    config = configs.shop(configs.queue(configs.call("hangs_to_fail"), handler_timeout="6s", max_attempts=1))
    it.traffic.some_are_late = it.all_is_well = False
    it.start(configs.changed(config, {"mysql.read_timeout": "2s"}), consumers=1)
    it.await_effects(it.traffic.write(1, key="slow", ms=3000))
    it.traffic.write(1, key="hangs", says="fails")
    wait_until(it.parked, 60, "a parked message")
    running = "information_schema.PROCESSLIST WHERE db = DATABASE() AND info LIKE 'DO SLEEP(0.5)'"
    wait_until(lambda: not it.count(running), 60, "the end of the statement")


def priority(it: Installation) -> None:
    """Keyed messages with a priority come behind a backlog. They keep their place."""
    it.start(configs.shop(configs.queue()), consumers=1)
    it.shop.stop(*it.consumers)
    it.traffic.write(200)
    it.traffic.write(20, priority=5)
    it.await_sent()
    it.shop.start("consumer")


def reordered(it: Installation) -> None:
    """Consumers that do not agree on the prefetch stop one after another. The second returns its
    messages behind those of the first, which status must name."""
    def config(prefetch: int) -> configs.Config:
        return configs.shop(configs.queue("http", concurrency=10), prefetch=prefetch)

    it.start(config(1000), consumers=1)
    backlog = it.traffic.write(400, key="slow", ms=50)
    it.await_sent()
    for _ in range(2):
        it.await_effects(backlog, len(backlog) - it.without_effect(backlog) + 1)
        it.shop.stop(*it.consumers)
        it.database.ask("DELETE FROM relmq_layout")
        it.shop.config = config(10)
        it.shop.start("consumer")
    it.accepted["out of order"], it.all_is_well = it.traffic.count, False
    wait_until(lambda: check_status.has_named(it.observer.seen, "orders", "out of order"), 120, "out-of-order")


def number_meets_text(it: Installation, statement: str = REDEEM, code: str = ":payload.ms") -> None:
    """A number reaches a text column through a variable. The coupon '42' is meant, and not '0042' or '42.0'."""
    it.database.ask("CREATE TABLE coupons (code VARCHAR(10) PRIMARY KEY)")
    it.database.ask("INSERT INTO coupons VALUES ('42'), ('0042'), ('42.0')")
    it.start(configs.shop(configs.queue()))
    it.deploy(configs.shop(configs.queue(configs.sql(f"SET @code = {code}", statement, configs.INSERT))),
              lambda: None)
    it.traffic.write(1, ms=42)
    it.come_to_rest()
    it.harms["orders", "wrong effects"] = 2 - it.count("coupons WHERE code <> '42'")
    it.harms["orders", "wrong effects"] += it.count("coupons WHERE code = '42'")


def number_meets_text_in_procedure(it: Installation) -> None:
    """The handler cannot rewrite a procedure, so the parameter names its type. Without one, it would be parked."""
    it.database.ask(f"CREATE PROCEDURE redeem () {REDEEM}")
    number_meets_text(it, "CALL redeem()", ":payload.ms::text")


def no_subscriber(it: Installation, then: str) -> None:
    """Events that nobody subscribes to wait, and hold up the keys of orders, until a deploy changes
    publisher.unroutable. From then on orders must flow, also when a relay is killed among such events."""
    def views() -> None:
        rows = ", ".join(f"('shop', 'views', 'orders.{key}', '{{}}')" for key in range(it.traffic.keys))
        it.database.ask(f"INSERT INTO message_outbox (exchange, routing_key, business_key, payload) VALUES {rows}")

    def await_problem(name: str) -> None:
        wait_until(lambda: any(problem.name == name for problem in it.observer.next().problems), 30, name)

    config = configs.shop(configs.queue(bindings=[{"exchange": "shop", "routing_key": "order.paid"}]))
    rule = it.chance.choice(({"default": then}, {"events": [{"exchange": "shop", "routing_key": "*", "then": then}]}))
    it.all_is_well = False  # the orders that have waited took effect late
    it.start(configs.changed(config, {"publisher.unroutable.default": "wait"}))
    views()
    await_problem("destination-paused")
    it.deploy(configs.changed(config, {"publisher.unroutable": rule}), lambda: None)
    for turn in range(5):
        views()
        numbers = it.traffic.write(it.traffic.keys)
        if turn == 2:
            it.shop.of_role("relay")[0].restart(signal.SIGKILL)
    it.expect_effects(numbers, OTHERS_S)
    left = "message_outbox WHERE routing_key = 'views'"
    wanted = 6 * it.traffic.keys if then == "set_aside" else 0
    wait_until(lambda: it.count(left) == it.count(f"{left} AND status = 3") == wanted, 30, f"{wanted} events set aside")
    if wanted:
        await_problem("rows-abandoned")
        it.database.ask(f"DELETE FROM {left}")


SCENES = {"key-hangs": key_hangs, "key-fails": key_fails, "row-locked": row_locked, "slow-backlog": slow_backlog,
          "procedure-commits": lambda it: handler_commits(it, configs.call("with_own_transaction")),
          "plugin-commits": lambda it: handler_commits(it, configs.HANDLERS["plugin"] | {"argument": "commit"}),
          "procedure-changes-session": procedure_changes_session, "slow-statement": slow_statement,
          "procedure-begins-anew": procedure_begins_anew, "copies-fail": copies_fail,
          "released-by-hand": released_by_hand, "reordered": reordered,
          "events-set-aside": lambda it: no_subscriber(it, "set_aside"),
          "events-dropped": lambda it: no_subscriber(it, "drop"),
          "priority": priority,
          "number-meets-text": number_meets_text, "number-meets-text-in-procedure": number_meets_text_in_procedure}
