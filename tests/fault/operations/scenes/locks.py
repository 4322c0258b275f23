"""locks.py - relmq, or a statement of its manual, meets the bystander at a lock."""
import concurrent.futures
import contextlib
import re
import signal
import time
from collections.abc import Callable, Iterator

import bystander
from check_bystander import HELD_UP, LIMIT_MS, LONG_WAITS, RELMQ
from operations import configs, releases
from operations.configs import Config
from operations.installation import Installation
from rig.servers import Failed, wait_until

SETUPS, BACKUP_S, CANCEL_S = 4, 45, 15
REMINDER = "message_outbox WHERE msg_id = 'reminder-17'"


def start(it: Installation, orders: Config, consumers: int = 2) -> Config:
    config = configs.changed(configs.shop(orders), {"alerts.latency": "30s"})
    it.traffic.some_are_late = False
    it.start(config, consumers)
    return config


@contextlib.contextmanager
def transaction(it: Installation, account: str) -> Iterator[Callable[[str], tuple]]:
    """At the server's default isolation level."""
    with contextlib.closing(bystander.Connection(lambda: it.database, account)) as session:
        session.open().begin()
        yield session.ask
        session.ask("COMMIT")


def setups(it: Installation) -> None:
    """Four instances run setup in a deploy that begins to keep sent rows, and so adds an index to the outbox. A
    backup has read that table, and its transaction stays open. Short waits must not add up to half of that time."""
    index = ("information_schema.statistics WHERE table_schema = DATABASE() AND table_name = 'message_outbox'"
             " AND index_name = 'msg_id'")
    config = configs.changed(start(it, configs.queue()), {"publisher.keep_sent": True})
    if it.count(index):
        raise Failed("the outbox has the index msg_id already")
    with concurrent.futures.ThreadPoolExecutor(SETUPS) as pool:
        with transaction(it, "backup") as ask:
            ask("SELECT COUNT(*) FROM message_outbox")
            runs = [pool.submit(it.shop.tool, "relmq", "setup", config=config, name=f"setup-{n}")
                    for n in range(SETUPS)]
            it.last(BACKUP_S)
        for run in runs:
            run.result()
    it.await_effects(it.traffic.write(1))
    waited_s = sum(wait.ms for wait in it.bystander.waits if RELMQ in dict(wait.causes)) / 1000
    it.notes.append(f"the bystander waited for {waited_s:.1f} of {BACKUP_S} s")
    if sum(it.bystander.waited_ms(RELMQ)) > 1000 * BACKUP_S / 2:
        it.report(LONG_WAITS, ["its waits have added up"])
    if not it.count(index):
        it.report("failed steps", ["the setups have not added the index"])
    it.deploy(config, lambda: None)


def cancelling_statements() -> list[str]:
    page = (releases.ROOT / "docs/guides/WRITING.md").read_text("utf-8")
    section = page.split("\n## Cancel a scheduled message\n")[1]
    return [each for each in re.findall(r"(?s)```sql\n(.*?)```", section)[0].split(";") if each.strip()]


def cancel(it: Installation) -> None:
    """The application cancels a reminder as the manual says, and then has more to do in that transaction."""
    start(it, configs.queue())
    it.database.ask("INSERT INTO message_outbox (msg_id, routing_key, payload, next_retry_at)"
                    " VALUES ('reminder-17', 'mails', '{}', NOW(6) + INTERVAL 1 DAY)")
    with transaction(it, "manual") as ask:
        for statement in cancelling_statements():
            ask(statement)
        it.last(CANCEL_S)
    it.report("failed steps", ["the reminder is still there"] * it.count(REMINDER))


def book(rows: str) -> Config:
    update = f"UPDATE bystander_accounts SET balance = balance - 1 WHERE {rows}"
    return configs.queue(configs.sql(update, configs.INSERT))


def handlers(it: Installation) -> None:
    """Each message changes one account, and the bystander changes ten in the order of their ids. One message
    cannot deadlock with that."""
    it.bystander.accounts_at_once = 10
    start(it, book(f"id = :payload.n * 37 MOD {bystander.ACCOUNTS}"))
    for _ in range(3):
        it.await_effects(it.traffic.write(400, ms=20))


def frozen_handler(it: Installation) -> None:
    """A consumer stops in the middle of a handler. It keeps its locks until another consumer ends its session. The
    run has caused that wait, so the bystander only notes it."""
    start(it, book("id >= 0 AND :payload.ms > 0"), consumers=1)
    program = it.consumers[0].program
    numbers = it.traffic.write(1, ms=1000)
    wait_until(lambda: it.count("information_schema.processlist WHERE db = DATABASE() AND info LIKE 'DO SLEEP%'"), 60,
               "the handler")
    program.signal(signal.SIGSTOP)
    begun = time.monotonic()
    try:
        it.shop.start("consumer")
        it.await_effects(numbers)
    finally:
        program.signal(signal.SIGCONT)
    it.notes.append(f"another consumer finished the message after {time.monotonic() - begun:.0f} s")
    it.await_effects(it.traffic.write(1))
    if sum(it.bystander.waited_ms(HELD_UP)) <= LIMIT_MS:
        raise Failed("the frozen consumer held no lock")


SCENES = {"setups": setups, "cancel": cancel, "handlers": handlers, "frozen-handler": frozen_handler}
