#!/usr/bin/python3
"""carrier.py FILE - the shipping service of examples/saga as an exec handler, for the run without a broker."""
import json
import os
import sqlite3
import sys

sys.dont_write_bytecode = True
sys.path.append(os.path.join(os.path.dirname(__file__), "../../../examples/saga"))
import shipping  # noqa: E402


def answer(store, message):
    if message["queue"] == shipping.CANCEL:
        shipping.cancel(store, message["headers"]["saga-undoes"], skip=False)
        return {"verdict": "done"}
    said = shipping.book(store, message["id"], message["body"])
    if said["saga-answer"] == "failed":
        return {"verdict": "reject", "reason": said["saga-reason"]}
    return {"verdict": "done", "reply": said["saga-reply"]}


def main(file):
    store = sqlite3.connect(file, timeout=20, isolation_level=None)
    store.executescript(shipping.SCHEMA + "PRAGMA synchronous = OFF")  # processes are killed here, and not the machine
    for message in map(json.loads, sys.stdin):
        with store:  # commits before the handler answers
            store.execute("BEGIN IMMEDIATE")
            said = answer(store, message)
        print(json.dumps({"id": message["id"], **said}), flush=True)


if __name__ == "__main__":
    main(sys.argv[1])
