"""repeats.py - how a writer sends requests again under new ids, as a producer does after a time-out."""
import json
import random
import uuid
from typing import NamedTuple

AT_ONCE_ONE_IN, LATER_ONE_IN = 4, 2  # of the transactions
LATER_MAX = 3  # earlier requests that one transaction repeats


class Repeat(NamedTuple):
    stream: int
    seq: int
    says: str
    key: str  # the business key

    @property
    def has_other_key(self) -> bool:
        return self.key != f"stream-{self.stream}"


def payload_of(stream: int, seq: int) -> dict[str, object]:
    """As all writers make it. `request` is the same in a message and its repeats."""
    return {"stream": stream, "seq": seq, "request": f"{stream}:{seq}"}


def at_once(requests: list[tuple[int, int, str]]) -> list[Repeat]:
    """One or two copies of a transaction's requests, under keys of their own, so that several workers have a request at
    the same time. The copies may come in reverse, so that two batches want the same steps in opposite orders."""
    if random.randrange(AT_ONCE_ONE_IN) != 0:
        return []

    return [Repeat(stream, seq, says, f"{copy}-{stream}")
            for copy in random.choice((["second"], ["second", "third"]))
            for stream, seq, says in random.choice((requests, requests[::-1]))]


def later(cursor, streams: range) -> list[Repeat]:
    """Copies of requests that any writer has committed. Each may be done by now, or still wait, or be parked."""
    if random.randrange(LATER_ONE_IN) != 0:
        return []

    cursor.execute("SELECT stream, seq, says FROM written WHERE stream BETWEEN %s AND %s ORDER BY seq DESC LIMIT 50",
                   (streams[0], streams[-1]))
    earlier = cursor.fetchall()
    return [Repeat(stream, seq, says, random.choice((f"stream-{stream}", f"second-{stream}")))
            for stream, seq, says in random.sample(earlier, min(len(earlier), LATER_MAX))]


def write(cursor, queue: str, repeats: list[Repeat]) -> None:
    """The caller has locked the streams, so the rows of each key commit in order. Half of the repeats have a further
    member in their payload, like a new timestamp."""
    records, rows = [], []
    for repeat in repeats:
        msg_id = str(uuid.uuid4())
        payload = payload_of(repeat.stream, repeat.seq) | random.choice(({}, {"sent": msg_id}))
        records.append((msg_id, queue, repeat.stream, repeat.seq, repeat.has_other_key))
        rows.append((msg_id, queue, repeat.key, repeat.says, json.dumps(payload)))

    cursor.executemany(
        "INSERT INTO repeats (msg_id, queue, stream, seq, has_other_key) VALUES (%s, %s, %s, %s, %s)", records)
    cursor.executemany("INSERT INTO message_outbox (msg_id, routing_key, business_key, type, payload)"
                       " VALUES (%s, %s, %s, %s, %s)", rows)
