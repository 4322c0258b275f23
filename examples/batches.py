"""batches.py - the loop of an exec handler that takes all waiting messages at once.

See docs/reference/SQL_HANDLERS.md."""
import json
import os
import sys
from collections.abc import Callable
from typing import Any

Json = dict[str, Any]


def answer(message: Json, verdict: str, **more: object) -> Json:
    return {"id": message["id"], "verdict": verdict, **more}


def serve(handler: Callable[[list[Json]], list[Json]]) -> None:
    """Runs until the consumer closes the input. `handler` returns one answer for each message."""
    unread = bytearray()
    while part := os.read(sys.stdin.fileno(), 1 << 20):
        unread += part
        if b"\n" in part:
            *lines, unread = unread.split(b"\n")
            answers = handler([json.loads(line) for line in lines])
            print("\n".join(map(json.dumps, answers)), flush=True)
