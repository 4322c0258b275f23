"""restore.py - the database goes back to a backup, or the broker comes back empty.

Messages are then lost, whatever relmq does. Status must say so, and the manual's steps must bring them all back."""
import functools
import json
import os
import re

import check_status
from operations import audit, configs, keys, releases
from operations.installation import Installation
from rig.servers import Database, Failed, wait_until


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
    it.shop.stack.run("dump", "--single-transaction", "--loose-set-gtid-purged=OFF", *options,
                      f"--result-file={path}", it.database.name)
    return path


def load(it: Installation, backup: str) -> None:
    """No program reaches the database meanwhile."""
    with it.traffic.pause, open(backup, "rb") as file:
        for process in it.shop.processes:
            process.to_database.refuse(True)
        it.shop.stack.run("sql", it.database.name, stdin=file)
        for process in it.shop.processes:
            process.to_database.refuse(False)


def check_of_the_manual(queue: str) -> configs.Config:
    """The check "relmq against itself", for this queue. The installation is at rest, so no hour is left out."""
    page = (releases.ROOT / "docs/checks/REPAIR.md").read_text(encoding="utf-8")
    text = re.findall(r"## relmq against itself.*?```json\n(.*?)```", page, re.S)[0]
    check = json.loads(text.replace("points", queue).replace("NOW() - INTERVAL 1 HOUR", "NOW(6)"))
    return configs.changed(check, {"grace": "0s", "repair.settle": "0s"})


def recover(it: Installation) -> None:
    facts = it.come_to_rest()
    lost = audit.missing(facts)
    if not lost:
        raise Failed("the restore has lost nothing")
    it.notes.append(f"{len(lost)} messages were missing before the repair")
    queues = sorted({facts.written[n].queue for n in lost})
    it.report(check_status.UNNAMED, check_status.unnamed(it.observer.seen, [(queue, "lost") for queue in queues]))
    it.unordered |= lost
    it.shop.tool("relmq", "reconcile", "--repair", "--yes", good=(0, 1),
                 config=it.shop.config | {"checks": [check_of_the_manual(queue) for queue in queues]})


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
    recover(it)


def broker(it: Installation) -> None:
    """The node loses its disk. The operator makes the virtual host again, and runs setup, as status advises."""
    start_with_backlog(it)
    it.last(configs.THRESHOLD_S)
    node = it.broker.nodes[0]
    node.kill()
    node.forget_all()
    node.start()
    it.broker.add_vhost(it.vhost)
    it.shop.set_up(it.shop.config)
    it.shop.start("consumer")
    it.last(5)
    recover(it)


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
    it.all_is_well = False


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


SCENES = {
    "running": functools.partial(database, stopped=False),
    "stopped": functools.partial(database, stopped=True),
    "broker": broker,
    "coordinator": coordinator,
    "under-another-account": under_another_account,
}
