"""audit.py - the checker of a scene: which messages are lost, doubled, out of order, parked or stranded.

The checker shares no code with relmq. It reads the application's tables, and counts what lies in queues and tables."""
import collections
import json
from typing import NamedTuple

from check_status import Progress
from rig.servers import Broker, Database

Harms = collections.Counter[tuple[str, str]]  # (queue, harm): messages

# A business key begins with the name of its queue and a dot, and so does every queue that belongs to it. A list that
# is named after its only message has no dot.
IN_TABLES = """
    SELECT SUBSTRING_INDEX(routing_key, '.', 1), 0, COUNT(*) FROM message_outbox WHERE status <> 1 GROUP BY 1
    UNION ALL SELECT SUBSTRING_INDEX(IF(business_key LIKE '%.%', business_key, consumer), '.', 1), 0, COUNT(*)
        FROM message_deferred GROUP BY 1
    UNION ALL SELECT SUBSTRING_INDEX(queue, '.', 1), 1, COUNT(*) FROM message_parked
        WHERE replayed_at IS NULL GROUP BY 1
    UNION ALL SELECT queue, 1, COUNT(*) FROM counted GROUP BY 1
    UNION ALL SELECT queue, 1, COUNT(*) FROM effects JOIN written USING (n) GROUP BY 1"""


class Message(NamedTuple):
    queue: str
    key: str
    says: str


class Facts(NamedTuple):
    written: dict[int, Message]
    effects: list[int]  # in the order in which they happened
    parked: set[int]
    waiting: dict[str, int]  # by queue; the broker does not show which messages those are


def read_progress(database: Database, broker: Broker, vhost: str) -> dict[str, Progress]:
    """A parked message counts as finished."""
    counts: dict[str, list[int]] = collections.defaultdict(lambda: [0, 0])
    for queue, finished, count in database.ask(IN_TABLES):
        counts[queue.decode()][finished] += count
    for name, count in broker.queues(vhost).items():
        counts[name.partition(".")[0]][name.endswith(".parked")] += count
    return {queue: Progress(*pair) for queue, pair in counts.items()}


def read_facts(database: Database, broker: Broker, vhost: str) -> Facts:
    parked = [payload for (payload,) in database.ask("SELECT payload FROM message_parked WHERE replayed_at IS NULL")]
    for name, count in broker.queues(vhost).items():
        if count and name.endswith(".parked"):
            parked += [message["payload"] for message in broker.peek(name, count, vhost)]
    return Facts({n: Message(*rest) for n, *rest in database.ask("SELECT n, queue, business_key, says FROM written")},
                 [n for (n,) in database.ask("SELECT n FROM effects ORDER BY id")],
                 {json.loads(payload)["n"] for payload in parked if payload},  # a saga's answer has none
                 {queue: each.waiting for queue, each in read_progress(database, broker, vhost).items()})


def missing(facts: Facts) -> set[int]:
    return facts.written.keys() - facts.effects - facts.parked


def find_harms(facts: Facts, unordered: set[int]) -> Harms:
    """No order is promised for the messages in `unordered`. An effect without a written message is left out: only a
    restore causes that, which takes the application's own row away."""
    harms: Harms = collections.Counter()
    newest: dict[str, int] = {}
    for n, times in collections.Counter(n for n in facts.effects if n in facts.written).items():
        queue, key, _ = facts.written[n]
        harms[queue, "doubled"] += times > 1
        if n not in unordered:
            harms[queue, "out of order"] += n < newest.get(key, -1)
            newest[key] = max(n, newest.get(key, -1))
    for n in facts.parked & facts.written.keys():
        harms[facts.written[n].queue, "parked"] += facts.written[n].says != "fails"
    for n in missing(facts):
        harms[facts.written[n].queue, "lost"] += 1
    for queue, count in facts.waiting.items():
        harms[queue, "stranded"] = count
        harms[queue, "lost"] -= count
    return +harms


def half_done_sagas(ends: dict[int, str], steps: dict[tuple[int, str], int], names: tuple[str, ...]) -> int:
    """`steps` has the commands less the undos. A saga that is done has each step once, and an undone one has none."""
    return sum(any(steps.get((n, name), 0) != (end == "done") for name in names) for n, end in ends.items())
