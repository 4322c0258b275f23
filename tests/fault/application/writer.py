#!/usr/bin/python3
"""writer.py NAME PER_SECOND [repeats] - an application that writes messages by plain SQL, through PyMySQL.

writer.c and writer.php do the same through relmq/outbox.h and PHP's client. A writer runs until it is stopped, and
continues from the numbers in the tables. RELMQ_MYSQL_* names the database. With `repeats`, this writer also sends some
requests again under new ids; those come on top of PER_SECOND."""
import itertools
import json
import os
import random
import sys
import time

import pymysql
import repeats
from session import ROLLED_BACK_ONE_IN, connect

STREAMS, MOST = 1000, 20
CALLS_STREAMS = itertools.cycle(range(STREAMS, 2 * STREAMS, 10))


def choose_word():
    return random.choices(["", "late", "parks"], [994, 5, 1])[0]


def choose_streams(name: str, per_second: float) -> tuple[str, range, int]:
    """A queue, its streams, and the number of messages for each. Many calls at once need many streams."""
    if name == "writer-calls":
        first = next(CALLS_STREAMS)
        return "calls", range(first, first + 10), random.randint(1, 2)
    stream = random.randrange(STREAMS)
    most = max(MOST, int(per_second / 15))  # faults leave a writer few transactions a second
    return "orders" if stream < STREAMS // 2 else "documents", range(stream, stream + 1), random.randint(1, most)


def write(db, name, per_second, sends_again):
    """Writes some messages in one transaction. Returns their count."""
    queue, streams, count = choose_streams(name, per_second)
    chosen = f"stream IN ({', '.join(map(str, streams))})"
    with db.cursor() as cursor:
        cursor.execute(f"SELECT stream, next_seq FROM streams WHERE {chosen} FOR UPDATE")
        words = [(stream, first + i, choose_word()) for stream, first in cursor.fetchall() for i in range(count)]
        again = repeats.later(cursor, streams) + repeats.at_once(words) if sends_again else []
        cursor.execute(f"UPDATE streams SET next_seq = next_seq + {count} WHERE {chosen}")
        cursor.executemany(
            "INSERT INTO written (stream, seq, says, writer) VALUES (%s, %s, %s, %s)",
            [(stream, seq, word, name) for stream, seq, word in words],
        )
        cursor.executemany(
            "INSERT INTO message_outbox (routing_key, business_key, type, payload) VALUES (%s, %s, %s, %s)",
            [(queue, f"stream-{stream}", word, json.dumps(repeats.payload_of(stream, seq)))
             for stream, seq, word in words],
        )
        repeats.write(cursor, queue, again)
    if random.randrange(ROLLED_BACK_ONE_IN) == 0:
        db.rollback()
        return 0
    db.commit()
    return len(words)


def main(name, per_second, sends_again):
    db = None
    while True:
        try:
            begun = time.monotonic()
            db = db or connect()
            count = write(db, name, per_second, sends_again)
            time.sleep(max(0, count / per_second - (time.monotonic() - begun)))
        except (pymysql.MySQLError, OSError) as error:
            # The transaction may have committed or not: the checker learns that from the tables.
            print(error, flush=True)
            if db is not None and db.open:
                db.close()
            db = None
            time.sleep(0.2)


if __name__ == "__main__":
    random.seed(os.environ["FAULT_SEED"])
    main(sys.argv[1], float(sys.argv[2]), "repeats" in sys.argv[3:])
