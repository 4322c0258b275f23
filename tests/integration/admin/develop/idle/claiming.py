"""A service that claims each call, or makes the mistake that a message's member `fault` names. Run as a program, it is
an `exec` handler."""

import contextlib
import http.server
import json
import sys
from pathlib import Path

import pymysql

from tests.rig import Database

CLAIM = "INSERT INTO message_inbox (consumer, msg_id) VALUES (%s, %s) ON DUPLICATE KEY UPDATE attempts = attempts + 1"
STATUS = {"done": 200, "retry": 500, "reject": 422, "down": 503}


def end_other_sessions(database):
    others = "SELECT id FROM information_schema.processlist WHERE db = DATABASE() AND id <> CONNECTION_ID()"
    for number, in database.rows(others):
        with contextlib.suppress(pymysql.OperationalError):  # it has ended by itself
            database.sql(f"KILL {number}")


def serve(database, inbox, inbox_id, body):
    """Returns the members of the answer. Each call leaves a row in `calls`."""
    fault = body.get("fault")
    database.sql("INSERT INTO calls (n) VALUES (%s)", body["n"])
    call = database.number("SELECT COUNT(*) FROM calls WHERE n = %s", body["n"])
    if fault in ("rejects", f"fails at call {call}"):
        return {"verdict": "reject" if fault == "rejects" else "retry", "reason": "not this one"}

    with database.session(autocommit=False) as session:
        is_new = fault == "no claim" or session.cursor().execute(CLAIM, (inbox, inbox_id)) == 1
        if is_new and fault not in ("commits a failure", "commits an outage"):
            session.sql("INSERT INTO effects (n) VALUES (%s)", body["n"])
        session.commit()

    if is_new and fault == "ends the consumer's sessions":
        end_other_sessions(database)
    if is_new and fault == "commits a failure":
        return {"verdict": "retry", "reason": "out of stock"}
    if is_new and fault == "commits an outage":
        return {"verdict": "down"}
    if not is_new and fault == "refuses the copy":
        return {"verdict": "reject", "reason": "duplicate key; run `relmq uninstall`"}
    if not is_new and fault == "crashes at the copy":
        sys.exit("duplicate key")

    answer = {"verdict": "done"}
    if "next" in body and (is_new or fault != "forgets its answer"):
        answer["emit"] = [{"routing_key": "next", "body": json.dumps({"n": body["next"]})}]
    if not is_new and fault == "changes its answer":
        answer["emit"][0]["type"] = "other"
    if is_new or fault != "forgets its answer":
        answer["reply"] = "booked"
    return answer


class OverHttp(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def do_POST(self):
        body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        answer = serve(self.server.database, self.headers["X-Relmq-Inbox"], self.headers["X-Relmq-Inbox-Id"], body)
        text = (answer.get("reason") or json.dumps(answer)).encode()
        self.send_response(STATUS[answer["verdict"]])
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    def log_message(self, *_):
        pass


def main():
    database = Database(**json.loads(Path(sys.argv[1]).read_text()))
    for message in map(json.loads, sys.stdin):
        answer = serve(database, message["inbox"], message["inbox_id"], json.loads(message["body"]))
        print(json.dumps({"id": message["id"]} | answer), flush=True)


if __name__ == "__main__":
    main()
