"""A service that claims each call in relmq's inbox, as the guide says. Run as a program, it is an `exec` handler."""

import json
import sys
from pathlib import Path

import pymysql

from tests.rig import Database
from tests.support.manual import blocks

CLAIM = blocks("docs/guides/IDEMPOTENCY.md", "A service's own claim")[0].replace("?", "%s")
EMIT = {"emit": [{"routing_key": "mails", "body": "done"}]}


def claims(session, inbox, inbox_id):
    try:
        session.cursor().execute(CLAIM, (inbox, inbox_id))
    except pymysql.IntegrityError:  # a duplicate key: the effect has been committed
        return False
    return True


def serve(database, inbox, inbox_id, msg_id, step, body):
    """Returns the verdict. Each call leaves a row in `calls`, also if it fails."""
    database.sql("INSERT INTO calls (msg_id, inbox_id) VALUES (%s, %s)", msg_id, inbox_id)
    if body["gate"] == "rejects":
        return "reject"
    with database.session(autocommit=False) as session:
        try:
            if claims(session, inbox, inbox_id):
                session.sql("INSERT INTO effects (order_id, step, msg_id, gate) VALUES (%s, %s, %s, %s)",
                            body["order"], step, msg_id, body["gate"])
            session.commit()
        except pymysql.IntegrityError:
            session.rollback()
            return "retry"
    return "retry" if body["gate"] == "fails after commit" else "done"


def main():
    database = Database(**json.loads(Path(sys.argv[1]).read_text()))
    for m in map(json.loads, sys.stdin):
        verdict = serve(database, m["inbox"], m["inbox_id"], m["id"], m["type"], json.loads(m["body"]))
        print(json.dumps({"id": m["id"], "verdict": verdict} | (EMIT if verdict == "done" else {})), flush=True)


if __name__ == "__main__":
    main()
