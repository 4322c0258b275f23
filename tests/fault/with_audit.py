"""with_audit.py - what --audit adds to a fault run: messages with priorities, removals, and the judgement of the audit.

The other faults may keep the audit from knowing anything, so its two minutes begin when the queues have come to rest.
The scenes of operations/ time it under traffic, also after a purge."""
import collections
import contextlib
import json
import time
from collections.abc import Callable, Iterable

import check_audit
from check_calls import Message
from faults import Fault
from rig.servers import wait_until
from world import World

REMOVALS = "removals of messages from a queue"
REMOVED_MAX = 300  # at once
EXPLAINED_MAX = 20  # false alarms
RESEND_S = 900  # it compares every sent row, and there may be a million


class Audit:
    def __init__(self, world: World, consumers: dict[str, list[str]]) -> None:
        """`consumers` names the programs of each queue."""
        self.world = world
        self.consumers = consumers
        self.removals = 0
        self.removed: dict[Message, set[tuple[str, str]]] = {}  # with queue and id, also of each removed repeat
        self.at_most: collections.Counter[str] = collections.Counter()  # removed from each queue, and not yet resent
        self.numbers: dict[str, int] = {}

    @staticmethod
    def prepare(world: World, queues: Iterable[str]) -> None:
        world.tool("relmq", "setup")
        check_audit.keep_names(world.database)

        # Set-up begins the audit of the queues in `consumer.queues`, and the tools' file has none. The audit would then
        # begin with its first round, which a fault can delay until after the first removal.
        for queue in queues:
            world.database.ask("INSERT INTO relmq_audit (queue, inbox, began_at, cursor_at)"
                               f" VALUES ('{queue}', '{queue}', NOW(6), NOW(6))")

        # The order of `documents` is not checked, so a fifth of its messages get a priority in place of their key.
        world.database.ask("CREATE TRIGGER give_priority BEFORE INSERT ON message_outbox FOR EACH ROW"
                           " IF NEW.routing_key = 'documents' AND CRC32(NEW.payload) % 5 = 0 THEN"
                           " SET NEW.business_key = '',"
                           " NEW.properties = JSON_OBJECT('priority', CRC32(NEW.payload) DIV 5 % 10); END IF")

    def remove(self, world: World, queue: str, seconds: float) -> None:
        """The queue's consumers are cut off first, so that messages gather. A purge would not tell which messages it
        has removed, and so hide a loss that relmq has caused."""
        from rig.taking import take  # only this fault needs pika

        before = len(self.removed)
        links = [world.links[f"{name} to broker"] for name in self.consumers[queue]]
        for link in links:
            link.refuse(True)
        try:
            world.sleep(seconds)
            for msg_id, body in take(world.broker, queue, REMOVED_MAX):
                with contextlib.suppress(ValueError, TypeError, KeyError):  # a message of relmq's own
                    fields = json.loads(body)
                    self.removed.setdefault((fields["stream"], fields["seq"]), set()).add((queue, msg_id))
                    self.at_most[queue] += 1
            self.removals += len(self.removed) > before
        finally:
            for link in links:
                link.refuse(False)

    def evidence(self) -> dict[str, int]:
        return {REMOVALS: self.removals}

    def tracks(self) -> list[tuple[str, tuple[float, float], list[Fault]]]:
        return [("removals", (10, 40), [Fault("removal from", self.remove, 1, (2, 5), lambda _: list(self.consumers))])]

    def named(self) -> dict[Message, float]:
        rows = self.world.database.ask(
            "SELECT payload, at FROM named n STRAIGHT_JOIN message_outbox o ON o.msg_id = n.msg_id")
        return {(body["stream"], body["seq"]): at for body, at in ((json.loads(text), at) for text, at in rows)}

    def explain(self, false_alarms: list[Message], tell: Callable[[str], None]) -> None:
        for stream, seq in false_alarms[:EXPLAINED_MAX]:
            for msg_id, at, failure in self.world.database.ask(
                    "SELECT n.msg_id, FROM_UNIXTIME(at), failure"
                    " FROM named n STRAIGHT_JOIN message_outbox o ON o.msg_id = n.msg_id"
                    f" WHERE JSON_VALUE(CAST(payload AS CHAR), '$.request') = '{stream}:{seq}'"):
                tell(f"the audit named {msg_id.decode()} at {at}; message_failure then had: {failure}")

    def unanswered(self) -> set[Message]:
        """The removed messages that are not DONE in the inbox. If a consumer is killed during a call, the call can have
        its effect, but relmq cannot know that: it must name the message as lost. Nor can it know that a removed
        message was a repeat."""
        with self.world.database.session() as ask:
            return {message for message, copies in self.removed.items() for queue, msg_id in copies if not ask(
                f"SELECT 1 FROM message_inbox WHERE consumer = '{queue}' AND msg_id = '{msg_id}' AND state = 1")}

    def judge(self, lost: set[Message], ended: float, tell: Callable[[str], None]) -> dict[str, list[Message]]:
        """Call at rest. Waits until the audit has passed all rows, and resends. The faults `ended` at that time."""
        database, lost = self.world.database, lost | self.unanswered()
        turn = check_audit.now(database)
        tell(f"{len(lost)} messages are lost; waiting for the audit")
        unfinished = (f"SELECT queue FROM relmq_audit WHERE {check_audit.ACCOUNTED} < {turn}"
                      " UNION SELECT queue FROM message_sought WHERE state < 4")
        while (behind := database.ask(unfinished)) and check_audit.now(database) < turn + check_audit.NAMED_S:
            time.sleep(1)
        named = self.named()
        self.numbers = {"lost by a removal": len(lost),
                        "of these named while the faults went on": sum(at < ended for at in named.values()),
                        "seconds from the queues' rest to the last naming":
                            round(max([turn, *named.values()]) - turn)}
        wrong: dict[str, list] = check_audit.judge(lost, named, turn)
        self.explain(wrong[check_audit.WRONGLY_NAMED], tell)
        wrong["lost, and not removed by the run"] = sorted(lost - self.removed.keys())
        wrong["queues that the audit has not finished"] = [queue.decode() for queue, in behind]
        if lost:
            self.world.observer.next()
            self.world.tool("relmq", "resend", "--yes", seconds=RESEND_S)
            wait_until(lambda: not database.ask("SELECT 1 FROM message_outbox WHERE status = 0 LIMIT 1"), 120,
                       "the resent rows")
        self.at_most.clear()
        return wrong

    def await_end(self) -> list[str]:
        """The queues of which the audit still misses messages, some time after all have had their effect."""
        deadline = time.monotonic() + check_audit.NAMED_S
        while (left := self.world.database.ask("SELECT queue FROM relmq_audit WHERE missing > 0")) \
                and time.monotonic() < deadline:
            time.sleep(1)
        return [queue.decode() for queue, in left]
