"""adoption.py - the application writes an outbox table of its own, which relmq has adopted in one of the two ways."""
import functools
import signal
from collections.abc import Callable

from operations import configs
from operations.installation import Installation
from operations.scenes import restore
from rig.servers import wait_until

ENVELOPE = """CONCAT('{"id": "', msg_id, '", "body": ', payload, '}')"""
EXPRESSIONS = ("--map", "msg_id=JSON_VALUE(envelope, '$.id')", "--map", "payload=JSON_EXTRACT(envelope, '$.body')",
               "--set", "expires_at=NOW() + INTERVAL 1 DAY")


def adopt(it: Installation, by: str, *options: str) -> None:
    if by == "reading" and not options:
        options = "--map", "msg_id="  # new ids, which relmq makes only when asked
    it.shop.tool("relmq", "adopt", f"{it.database.name}.events", "--by", by, "--wait", "0s", "--yes", *options)


def kill(it: Installation, _: str) -> None:
    for relay in it.shop.of_role("relay") * 3:
        it.traffic.write(600)
        it.last(it.chance.uniform(0, 0.2))
        relay.restart(signal.SIGKILL)


def swap(it: Installation, by: str) -> None:
    """An empty table takes the name, so row ids begin again."""
    it.database.ask("CREATE TABLE emptied LIKE events")
    with it.traffic.pause:
        wait_until(lambda: it.count("events WHERE status = 0") == 0, 60, "the last rows")
        it.database.ask("RENAME TABLE events TO archive, emptied TO events")
    it.last(2)
    if by == "triggers":
        adopt(it, by)


def go_back(it: Installation, _: str) -> None:
    """The backup has rows that the relay has yet to send."""
    with it.traffic.pause:
        it.await_effects(range(it.traffic.count))
        it.shop.stop(*it.shop.of_role("relay"))
        numbers = it.traffic.write(100)
        backup = restore.back_up(it)
        it.shop.start("relay")
        it.await_effects(numbers)
        restore.load(it, backup)
    it.await_effects(numbers)
    it.all_is_well = False  # status says that the database went back


def new_status(it: Installation, _: str) -> None:
    """The application begins to archive sent rows. They must not go again, and status must ask what they are."""
    it.database.ask("UPDATE events SET status = 7 WHERE status = 1")
    wait_until(lambda: any(p.name == "adoption-stalled" for p in it.observer.next().problems), 60, "status")
    it.shop.tool("relmq", "adopt", f"{it.database.name}.events", "--by", "reading", "--sent", "1,7", "--yes")
    it.report("doubled", ["an archived row was marked"] * (it.count("events WHERE status = 7") < 100))


def unwrap(it: Installation, by: str) -> None:
    """Relays are killed while id and body come out of an envelope. A cleaner needs a time in each sent row."""
    kill(it, by)
    it.await_effects(range(it.traffic.count))
    it.report("stranded", ["a sent row has no time for the cleaner"]
              * it.count("events WHERE status = 1 AND expires_at IS NULL"))


def scene(it: Installation, by: str, event: Callable[[Installation, str], None], options: tuple[str, ...] = ()) -> None:
    it.shop.has_doors = True
    it.start(configs.shop(configs.queue()))
    it.database.ask("CREATE TABLE events (id INT AUTO_INCREMENT PRIMARY KEY, msg_id TEXT, routing_key TEXT,"
                    " business_key TEXT, properties TEXT, payload TEXT, status INT NOT NULL DEFAULT 0, KEY (status))")
    if options:
        it.database.ask(f"ALTER TABLE events ADD envelope TEXT AS ({ENVELOPE}) STORED, ADD expires_at DATETIME")
    if by == "triggers":
        it.database.ask("SET GLOBAL log_bin_trust_function_creators = 1")
    it.traffic.table = "events"
    numbers = it.traffic.write(100)
    adopt(it, by, *options)
    it.await_effects(numbers)
    event(it, by)
    it.await_effects(it.traffic.write(100))


SCENES = {f"{by}-{name}": functools.partial(scene, by=by, event=event)
          for by in ("reading", "triggers") for name, event in (("kill", kill), ("swap", swap), ("restore", go_back))}
SCENES |= {f"{by}-expressions": functools.partial(scene, by=by, event=unwrap, options=EXPRESSIONS)
           for by in ("reading", "triggers")}
SCENES["reading-new-status"] = functools.partial(scene, by="reading", event=new_status)
