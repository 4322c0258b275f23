#!/usr/bin/python3
"""sink.py FILE MENDED - the handler of queue `documents`, which records each message that it handles.

All sink processes share one SQLite file. Every run is kept, so that duplicates can be counted. A run has the id by
which a handler would recognise it again. When the file MENDED exists, the messages that always failed succeed."""
import json
import os
import sqlite3
import sys

store = sqlite3.connect(sys.argv[1], timeout=20)
store.execute("PRAGMA journal_mode = WAL")
store.execute("PRAGMA synchronous = OFF")  # processes are killed here, and not the machine
store.execute("CREATE TABLE IF NOT EXISTS runs (n INTEGER PRIMARY KEY, id TEXT, stream INT, seq INT, says TEXT)")


def verdict(message):
    if message["type"] == "late" and message["attempt"] < 3:
        return "retry"
    if message["type"] == "parks" and not os.path.exists(sys.argv[2]):
        return "reject"
    return "done"


rest = b""
while part := os.read(0, 1 << 20):
    *lines, rest = (rest + part).split(b"\n")
    messages = [json.loads(line) for line in lines]
    verdicts = [verdict(message) for message in messages]
    done = [m for m, v in zip(messages, verdicts) if v == "done"]
    with store:  # commits before the handler answers
        store.executemany(
            "INSERT INTO runs (id, stream, seq, says)"
            " VALUES (?1, json_extract(?2, '$.stream'), json_extract(?2, '$.seq'), ?3)",
            [(m["inbox_id"], m["body"], m["type"]) for m in done],
        )
    answers = [{"id": m["id"], "verdict": v, "reason": "not this time"} for m, v in zip(messages, verdicts)]
    sys.stdout.write("".join(json.dumps(answer) + "\n" for answer in answers))
    sys.stdout.flush()
