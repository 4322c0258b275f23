"""restore.py - the database goes back to a backup or to a replica that lags, or the broker comes back empty.

Messages are then lost, whatever relmq does. Status must say so, and the manual's steps must bring them all back."""
import functools
import os
import re
import shlex
from pathlib import Path

import check_status
from operations import audit, configs, keys, releases
from operations.installation import Installation
from operations.service import HANGS, WORKS
from rig.replica import Pair
from rig.servers import Database, Failed, Stack, wait_until
from world import database_options


def commands_of_the_manual(heading: str) -> list[list[str]]:
    page = (releases.ROOT / "docs/guides/BACKUPS.md").read_text(encoding="utf-8")
    section = page.split(f"\n## {heading}\n")[1].partition("\n## ")[0]
    return [shlex.split(line) for line in re.findall(r"(?m)^    (.*)", section)]


def start_with_backlog(it: Installation) -> range:
    """Returns messages that the broker has confirmed, and that no consumer has seen."""
    it.start(configs.changed(configs.shop(keys.draw_queue(it.chance, ("sql", "call", "plugin"))),
                             {"publisher.keep_sent": True}))
    it.shop.stop(*it.consumers)
    numbers = it.traffic.write(100)
    it.await_sent()
    return numbers


def back_up(it: Installation, *options: str) -> str:
    path = os.path.join(it.shop.folder, "backup.sql")
    words = [word.replace("shop", it.database.name) for word in commands_of_the_manual("What to back up")[0][1:]]
    it.shop.stack.run("dump", "--loose-set-gtid-purged=OFF", *options, f"--result-file={path}", *words)
    return path


def load(it: Installation, backup: str) -> None:
    """No program reaches the database meanwhile."""
    with it.traffic.pause, open(backup, "rb") as file:
        for process in it.shop.processes:
            process.to_database.refuse(True)
        it.shop.stack.run("sql", it.database.name, stdin=file)
        for process in it.shop.processes:
            process.to_database.refuse(False)


def recover(it: Installation, heading: str = "Restoring the database", shows: bool = True) -> None:
    """If the loss `shows`, status must have noticed it before the operator says anything."""
    facts = it.come_to_rest()
    lost = audit.missing(facts)
    if not lost:
        raise Failed("the restore has lost nothing")
    it.notes.append(f"{len(lost)} messages were missing before the repair")
    queues = sorted({facts.written[n].queue for n in lost if shows})
    it.report(check_status.UNNAMED, check_status.unnamed(it.observer.seen, [(queue, "lost") for queue in queues]))
    it.unordered |= lost
    for command in commands_of_the_manual(heading):
        it.shop.tool(*command)


def database(it: Installation, stopped: bool) -> None:
    it.shop.has_doors = True
    numbers = start_with_backlog(it)
    backup = back_up(it)
    it.shop.start("consumer")
    it.await_effects(numbers)
    it.last(it.chance.uniform(2, 6))
    daemons = it.shop.of_role("relay", "consumer") if stopped else []
    it.shop.stop(*daemons)
    load(it, backup)
    for process in daemons:
        it.shop.start(process.role)
    it.last(5)
    recover(it, shows=not stopped or "MariaDB" not in it.database.ask("SELECT VERSION()")[0][0])


def add_replica(it: Installation) -> Pair:
    it.shop.has_doors = True
    folder = os.path.join(os.path.dirname(it.shop.stack.folder), f"{os.path.basename(it.shop.stack.folder)}-replica")
    options = database_options(folder, 2)
    return Pair(it.shop.stack, Stack(folder, it.shop.stack.log, options, "up-db", RELMQ_STACK_SYNC="no"))


def fail_over(it: Installation, pair: Pair) -> None:
    """The primary's address leads to the replica from now on."""
    pair.replica.ask("SET GLOBAL read_only = 0")
    with it.traffic.pause:
        it.database.stack = pair.replica.stack
        it.traffic.db = it.database.connect()
        it.service.effects.db = it.database.connect()
        for process in it.shop.processes:
            process.to_database.cut()


def replica(it: Installation, restarted: bool = False) -> None:
    """The replica stops applying for a moment before the failover. The programs may be `restarted` for its address."""
    pair = add_replica(it)
    numbers = start_with_backlog(it)
    pair.catch_up()
    pair.replica.ask("STOP REPLICA")
    it.shop.start("consumer")
    it.await_effects(numbers)
    it.last(it.chance.uniform(0.5, 2))
    daemons = it.shop.of_role("relay", "consumer") if restarted else []
    it.shop.stop(*daemons)
    fail_over(it, pair)
    for process in daemons:
        it.shop.start(process.role)
    it.last(5)
    recover(it)


def open_calls(it: Installation) -> None:
    """Without a broker, the replica lacks the rows of the open calls, and new orders get their positions. Those orders
    must all take effect, without any repair."""
    pair, calls = add_replica(it), 24
    it.traffic.rates, it.traffic.some_are_late = {}, False
    it.start(configs.shop(configs.queue("http", concurrency=calls), prefetch=calls) | {"broker": "none"}, consumers=1)
    wait_until(lambda: it.count("message_deferred") + it.count("message_outbox") == 0, 60, "empty tables")
    pair.catch_up()
    pair.replica.ask("STOP REPLICA")
    it.service.behave(HANGS)
    it.traffic.write(calls)
    wait_until(lambda: it.service.open_calls == calls, 60, "the calls")
    fail_over(it, pair)
    it.traffic.write(200)
    it.await_sent()
    it.service.behave(WORKS)
    it.all_is_well = False  # status says that the database went back


def broker(it: Installation) -> None:
    """The node loses its disk. The operator makes the virtual host again, and runs setup, as status advises."""
    start_with_backlog(it)
    wait_until(lambda: it.count("relmq_layout WHERE ready >= 100"), 60, "a count of the backlog")
    node = it.broker.nodes[0]
    node.kill()
    node.forget_all()
    node.start()
    it.broker.add_vhost(it.vhost)
    it.shop.set_up(it.shop.config)
    it.shop.start("consumer")
    it.last(5)
    recover(it, "Replacing the broker")


def retention(it: Installation) -> None:
    """Nothing is lost, but the inbox has purged its ids. Another service, which keeps ids longer, resends."""
    it.start(configs.changed(configs.shop(configs.queue(), inbox_retention="2d", parking_age="1d"),
                             {"publisher.keep_sent": True}))
    with it.traffic.pause:
        it.await_effects(range(it.traffic.count))
        it.shop.stop(*it.consumers)
        it.database.ask("UPDATE message_outbox SET created_at = created_at - INTERVAL 3 DAY")
        it.database.ask("UPDATE message_inbox SET processed_at = processed_at - INTERVAL 3 DAY")
        it.database.ask("DELETE FROM message_failure")
        it.shop.start("consumer")
        wait_until(lambda: it.count("message_inbox") == 0, 120, "the purge")
        said = it.shop.tool("relmq", "resend", config=configs.of_queues(configs.queue(name="other")))
    if "are left alone" not in said or "--yes sends" in said:
        it.report("failed steps", ["resend does not say that it has left rows alone"])
    it.last(3)


def coordinator(it: Installation) -> None:
    """The backup has sagas at their first step. They end, and then only the coordinator's database goes back."""
    it.traffic.rates["orders"], it.shop.has_doors = 4, True
    it.start(configs.coordinator("15s"), consumers=1)
    participants = it.deployments[1]
    with it.traffic.pause:
        it.await_effects(range(it.traffic.count))
        participants.stop(*participants.of_role("consumer"))
        before = it.count("message_saga")
        numbers = it.traffic.write(20)
        wait_until(lambda: it.count("message_saga") == before + len(numbers), 60, "the sagas")
        it.await_sent()
        backup = back_up(it)
    participants.start("consumer")
    it.await_effects(numbers)
    load(it, backup)
    it.await_effects(numbers)
    it.observer.next()
    it.report(check_status.UNNAMED, check_status.unnamed(it.observer.seen, [("orders", "lost")]))
    it.all_is_well = False


def chmod(it: Installation) -> None:
    """Nothing is restored. The coordinator is away until its sagas are overdue, and its tables' files get a chmod, as
    Kubernetes does for fsGroup. No saga may be undone, and status must become quiet."""
    it.traffic.rates, it.shop.has_doors = {}, True
    it.start(configs.coordinator("15s"), consumers=1)
    participants = it.deployments[1]
    participants.stop(*participants.of_role("consumer"))
    numbers = it.traffic.write(10)
    wait_until(lambda: it.count("message_saga WHERE state = 1") == len(numbers), 60, "the sagas")
    it.await_sent()
    daemons = it.shop.of_role("relay", "consumer")
    for process in daemons:
        process.to_database.refuse(True)
    it.shop.stop(*daemons)
    participants.start("consumer")
    wait_until(lambda: it.count("message_saga WHERE due_at > NOW(6)") == 0, 60, "overdue sagas")
    for file in Path(it.database.ask("SELECT @@datadir")[0][0], it.database.name).iterdir():
        file.chmod(0o660)
    for role in "consumer", "relay":
        it.shop.start(role)
    it.await_effects(numbers)
    undone = it.count(f"effects WHERE n >= {numbers.start} AND says <> 'done'")
    it.report("failed steps", ["a saga was undone"] * undone)


def under_another_account(it: Installation) -> None:
    """An account loads the dump that has all rights on the new database, but no others."""
    it.start(configs.shop(configs.queue()))
    stack, name, backup = it.shop.stack, f"copy_{it.vhost}", back_up(it, "--skip-triggers")
    for statement in (f"CREATE DATABASE {name}",
                      f"CREATE USER {name} IDENTIFIED BY '{stack.env['RELMQ_MYSQL_ADMIN_PASSWORD']}'",
                      f"GRANT ALL ON {name}.* TO {name}"):
        Database(stack).ask(statement)
    try:
        with open(backup, "rb") as file:
            stack.run("sql", f"--user={name}", name, stdin=file)
    except Failed as error:
        it.report("failed steps", str(error).splitlines()[-1:])
        return
    Database(stack).ask(f"ALTER USER {name} IDENTIFIED BY '{stack.env['RELMQ_MYSQL_PASSWORD']}'")
    account = {"mysql.database": name, "mysql.user": name}
    it.shop.tool("relmq", "migrate", config=configs.changed(it.shop.config, account))
    if Database(stack, name).ask("SELECT * FROM message_parked_text"):
        it.report("failed steps", ["message_parked_text shows a message that does not exist"])


SCENES = {
    "running": functools.partial(database, stopped=False),
    "stopped": functools.partial(database, stopped=True),
    "replica": replica,
    "new-address": functools.partial(replica, restarted=True),
    "open-calls": open_calls,
    "broker": broker,
    "retention": retention,
    "coordinator": coordinator,
    "chmod": chmod,
    "under-another-account": under_another_account,
}
