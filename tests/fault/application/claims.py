"""claims.py - the effects of the web service in the database, each under the claim of docs/guides/HANDLERS.md."""
import contextlib
import threading
import time

import pymysql
from pymysql.constants import ER
from session import connect

CLAIM = "INSERT INTO message_inbox (consumer, msg_id) VALUES (%s, %s)"

this_thread = threading.local()


def _claim_and_commit(db: pymysql.Connection, headers: dict[str, str], body: dict[str, int]) -> None:
    with db.cursor() as cursor:
        try:
            cursor.execute(CLAIM, (headers["x-relmq-inbox"], headers["x-relmq-inbox-id"]))
        except pymysql.IntegrityError as error:
            if error.args[0] != ER.DUP_ENTRY:
                raise
        else:
            cursor.execute("INSERT INTO claimed (stream, seq) VALUES (%s, %s)", (body["stream"], body["seq"]))
    db.commit()


def take_effect(headers: dict[str, str], body: dict[str, int]) -> None:
    """Blocks until the database has committed. A failed answer would use up the attempts of a good message."""
    while True:
        db = getattr(this_thread, "db", None)
        try:
            this_thread.db = db = db or connect()
            _claim_and_commit(db, headers, body)
            return
        except (pymysql.MySQLError, OSError) as error:
            print(error, flush=True)
            this_thread.db = None
            if db is not None:
                with contextlib.suppress(pymysql.MySQLError):
                    db.close()
            time.sleep(0.2)
