"""check_repeats.py - judges what became of the messages that repeat a request under a new id.

check.py counts the effects of each request, whichever message had them. This module adds the effects of the service
that claims, the ids in the inbox, and what status has said."""
from collections.abc import Iterable

from rig.servers import Database

NOT_DONE = "repeats whose id is not DONE"
WRONG_FIRST = "repeats whose duplicate_of names no message that ran"
MISCOUNTED = "queues with more or fewer duplicates than repeats"
AHEAD = "repeats that ran in place of the first message"

WITH_INBOX = "repeats r LEFT JOIN message_inbox i ON i.consumer = r.queue AND i.msg_id = r.msg_id"

# Each query finds requests, as (stream, seq).
OF_CLAIMS = {
    "lost": """
        SELECT w.stream, w.seq FROM written w LEFT JOIN claimed c ON c.stream = w.stream AND c.seq = w.seq
        WHERE w.stream >= 1000 AND c.n IS NULL""",
    "doubled": "SELECT stream, seq FROM claimed GROUP BY stream, seq HAVING COUNT(*) > 1",
}
OF_IDS = {
    NOT_DONE: f"SELECT r.stream, r.seq FROM {WITH_INBOX} WHERE NOT i.state <=> 1",
    WRONG_FIRST: f"""
        SELECT r.stream, r.seq FROM {WITH_INBOX}
        LEFT JOIN message_inbox ran ON ran.consumer = r.queue AND ran.msg_id = i.duplicate_of
          AND ran.state = 1 AND ran.duplicate_of IS NULL
        WHERE i.duplicate_of IS NOT NULL AND ran.msg_id IS NULL""",
}

# Of a request's messages one runs, and each other is a duplicate. Finds (queue, repeats, duplicates).
COUNTS_DIFFER = """
    SELECT CAST(queue AS CHAR), COUNT(is_repeat), COUNT(*) - COUNT(is_repeat) FROM (
      SELECT queue, 1 AS is_repeat FROM repeats
      UNION ALL SELECT consumer, NULL FROM message_inbox WHERE duplicate_of IS NOT NULL) AS each_one
    GROUP BY queue HAVING 2 * COUNT(is_repeat) <> COUNT(*)"""


def judge(database: Database, wrong: dict[str, list]) -> dict[str, list]:
    """Returns the findings of check.py, which are in `wrong`, together with those of this module."""
    found = dict(wrong)
    for promise, sql in (OF_CLAIMS | OF_IDS).items():
        found[promise] = sorted({*wrong.get(promise, ()), *database.ask(sql)})
    return found | {MISCOUNTED: list(database.ask(COUNTS_DIFFER))}


def numbers(database: Database) -> dict[str, int]:
    """Counts that are only told."""
    requests, repeats, other_keys = database.ask(
        "SELECT COUNT(DISTINCT stream, seq), COUNT(*), COALESCE(SUM(has_other_key), 0) FROM repeats")[0]
    dropped, claimed = database.ask("SELECT (SELECT COUNT(*) FROM message_inbox WHERE duplicate_of IS NOT NULL),"
                                    " (SELECT COUNT(*) FROM claimed)")[0]
    return {"of the messages were sent again under new ids": requests,
            "repeats": repeats,
            "repeats under another business key": int(other_keys),
            "dropped by once_per": dropped,
            "effects of the service that claims": claimed}


def ahead(database: Database, queues: Iterable[str]) -> dict[str, int]:
    """How often a repeat has won the race in each queue. The join begins with the repeats, because reading the whole
    inbox of a long run takes over a minute under load."""
    counts = dict(database.ask(f"SELECT STRAIGHT_JOIN r.queue, COUNT(*) FROM {WITH_INBOX}"
                               " WHERE i.state = 1 AND i.duplicate_of IS NULL GROUP BY r.queue"))
    return {f"{AHEAD}, in {queue}": counts.get(queue.encode(), 0) for queue in queues}
