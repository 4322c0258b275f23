"""The external handlers of test_claims.py. A file has a line for each effect; the file `broken` makes them fail."""

import json
import sys
from pathlib import Path


def book(folder, kind, original):
    if (folder / "broken").exists():
        return False
    with (folder / f"{kind}.effects").open("a") as effects:
        print(original, file=effects)
    return True


if __name__ == "__main__":
    for message in map(json.loads, sys.stdin):
        done = book(Path(), "exec", message["headers"].get("x-relmq-repairs", message["id"]))
        print(json.dumps({"id": message["id"], "verdict": "done" if done else "retry"}), flush=True)
