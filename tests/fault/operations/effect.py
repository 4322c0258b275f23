"""effect.py - the effect of an external handler, made exactly once by the claim of docs/guides/HANDLERS.md.

As a program, this file is the exec handler. SCENE_DATABASE holds the arguments of its connection, as JSON."""
import json
import os
import sys
import time
from typing import Any

import pymysql


class Effects:
    def __init__(self, login: dict[str, Any]) -> None:
        self.db = pymysql.connect(**login, read_timeout=60)

    def take(self, message: dict[str, Any]) -> bool:
        """`message` has the members of an exec handler's line."""
        body, inbox = json.loads(message["body"]), message["inbox"]
        try:
            with self.db.cursor() as cursor:
                cursor.execute("CALL claim_and_commit(%s, %s, %s, %s, %s)",
                               (inbox, message["id"], body["n"], body["says"], message["attempt"]))
            return True
        except pymysql.MySQLError:
            self.db.rollback()
            return False


def main() -> None:
    effects = Effects(json.loads(os.environ["SCENE_DATABASE"]))
    for message in map(json.loads, sys.stdin):
        time.sleep(json.loads(message["body"])["ms"] / 1000)
        print(json.dumps({"id": message["id"], "verdict": "done" if effects.take(message) else "retry"}), flush=True)


if __name__ == "__main__":
    main()
