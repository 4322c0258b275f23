"""check.py - finds the messages of a fault run that are lost, doubled, out of order or parked without a reason.

The checker shares no code with relmq. The checker reads the tables of the writers and handlers, the store of the exec
handler, the log of the http service, and the broker's management API."""
import sqlite3

import check_calls
from rig.servers import Database

SHOWN = 10  # examples of each kind
MAY_BE_EARLY = "SELECT DISTINCT stream, seq FROM repeats WHERE has_other_key"

# Each query finds messages of queue `orders`, as (stream, seq).
ORDERS = {
    "lost": """
        SELECT w.stream, w.seq FROM written w LEFT JOIN effects e ON e.stream = w.stream AND e.seq = w.seq
        WHERE w.stream < 500 AND e.n IS NULL""",
    "doubled": "SELECT stream, seq FROM effects GROUP BY stream, seq HAVING COUNT(*) > 1",
    "unfounded": """
        SELECT e.stream, e.seq FROM effects e LEFT JOIN written w ON w.stream = e.stream AND w.seq = e.seq
        WHERE w.stream IS NULL""",
}


def out_of_order(database: Database, parking_holds: bool) -> list[check_calls.Message]:
    """Order is promised for a message that was parked only if it has held its key. A request that was repeated under
    another key may take effect early, through that repeat. It must not take effect late.

    This is no query, because MySQL's time for a running MAX() grows with the square of a stream's length."""
    may_be_early = set(database.ask(MAY_BE_EARLY))
    effects = database.ask(f"SELECT stream, seq FROM effects WHERE says <> 'parks' OR {parking_holds} ORDER BY n")

    highest: dict[int, int] = {}
    late = []
    for stream, seq in effects:
        if seq < highest.get(stream, 0):
            late.append((stream, seq))
        elif (stream, seq) not in may_be_early:
            highest[stream] = seq
    return late


def check_orders(database, parking_holds):
    """Each promise, and the messages that broke it."""
    database.ask("CREATE INDEX by_message ON effects (stream, seq)")
    found = {promise: list(database.ask(sql)) for promise, sql in ORDERS.items()}
    return found | {"out of order": out_of_order(database, parking_holds)}


def check_documents(database, store):
    """An external handler may get a message twice, but under one id. A message with two ids is doubled."""
    written = set(database.ask("SELECT stream, seq FROM written WHERE stream BETWEEN 500 AND 999"))
    ids, doubled, runs = {}, set(), 0
    for message_id, stream, seq in sqlite3.connect(store).execute("SELECT id, stream, seq FROM runs"):
        runs += 1
        if ids.setdefault((stream, seq), message_id) != message_id:
            doubled.add((stream, seq))
    found = {
        "lost": sorted(written - ids.keys()),
        "doubled": sorted(doubled),
        "unfounded": sorted(ids.keys() - written),
    }
    return found, runs - len(ids)


def unexplained_parked(database, broker, queues):
    """Parked messages that no handler wanted parked, with the reason they carry."""
    found = [(queue.decode(), payload[:200], reason) for queue, payload, reason in database.ask(
        "SELECT queue, payload, reason FROM message_parked WHERE type <> 'parks'")]
    for queue in queues:
        count = broker.queues()[f"{queue}.parked"] if broker.nodes else 0
        if count == 0:
            continue
        for message in broker.peek(f"{queue}.parked", count):
            properties = message["properties"]
            if properties.get("type") != "parks":
                headers = properties.get("headers", {})
                reason = headers.get("x-relmq-reason") or headers.get("x-death", [{}])[0].get("reason", "")
                found.append((queue, message["payload"], reason))
    return found


def without_effect(database, store, calls):
    """The committed messages that have had no effect so far."""
    done = {*database.ask("SELECT stream, seq FROM effects"), *((call.stream, call.seq) for call in calls),
            *sqlite3.connect(store).execute("SELECT stream, seq FROM runs")}
    return set(database.ask("SELECT stream, seq FROM written")) - done


def judge(database, store, calls, faults, removed=frozenset(), parking_holds=False):
    """{"what": [messages]} of everything that must be empty, and numbers that are only told. A message that was
    `removed` from its queue leaves the order, as a parked one does. `parking_holds`: `orders` has on_park."""
    orders = check_orders(database, parking_holds)
    orders["out of order"] = [message for message in orders["out of order"] if message not in removed]
    documents, again = check_documents(database, store)
    written = database.ask("SELECT stream, seq, says FROM written WHERE stream >= 1000")
    wrong, told = check_calls.judge(
        {(stream, seq): "parks" if (stream, seq) in removed else says for stream, seq, says in written}, calls, faults,
        set(database.ask(MAY_BE_EARLY)))
    for promise in orders:
        wrong[promise] = orders[promise] + documents.get(promise, []) + wrong[promise]
    count = database.ask("SELECT COUNT(*), SUM(stream < 500), SUM(says = 'late'), SUM(says = 'parks') FROM written")[0]
    numbers = {
        "messages": int(count[0]),
        "to queue orders": int(count[1]),
        "failed twice first": int(count[2]),
        "parked and replayed": int(count[3]),
        "given to the exec handler again, under the same id": again,
        **told,
    }
    return wrong, numbers
