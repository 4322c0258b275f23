"""relmq for SQLAlchemy and Flask: send() writes a message, and @handler turns a function into a queue's route.

Copy this file into your service. It uses the token in the variable RELMQ_TOKEN."""
import functools
import hmac
import json
import logging
import os
import re
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any
from urllib.parse import unquote
from weakref import WeakSet

from flask import Response, request
from sqlalchemy import Connection, Engine, column, event, insert, table, text
from sqlalchemy.exc import DBAPIError, IntegrityError, SQLAlchemyError, StatementError
from sqlalchemy.orm import Session, SessionTransactionOrigin, scoped_session

DUPLICATE_KEY = 1062
# A value is NULL, out of range, malformed or too long, or fails a CHECK.
BAD_DATA = {1048, 1264, 1265, 1292, 1366, 1406, 3140, 3819, 4025}
# The server is full or at a limit, is read-only or not ready, or has ended the session.
UNAVAILABLE = {1021, 1114, 1226, 1047, 1290, 1792, 1836, 3032, 3100, 1053, 1927, 3169, 4031}


@dataclass(frozen=True)
class Message:
    id: str
    type: str
    key: str
    body: Any  # the decoded JSON


class Reject(Exception):
    """The data is bad. The answer is 422, and relmq parks the message with this reason."""


class Unavailable(Exception):
    """A service is down. The answer is 503, and the message waits."""


class _Unauthorized(Unavailable):
    """The request lacks the service's token. The answer is 401, and the message waits."""


class _HandlerSession(Session):
    def close(self) -> None:
        """Does nothing, because a close inside the function would discard its changes and keep the claim."""

    reset = close


Work = Callable[[Session, Message], None]

_committed: WeakSet[Session] = WeakSet()  # the sessions that have committed a transaction
_writers: WeakSet[Connection] = WeakSet()  # the connections that have written or locked; each transaction has a new one


@event.listens_for(Session, "after_commit")
def _note_commit(session: Session) -> None:
    if not session.in_nested_transaction():
        _committed.add(session)


@event.listens_for(Engine, "before_cursor_execute")
def _note_write(connection: Connection, cursor: object, statement: str, *_: object) -> None:
    if not re.match(r"(?is)\s*SELECT\b(?!.*\bFOR\s+UPDATE\b)", statement):
        _writers.add(connection)


def send(session: Session, queue: str, key: str, body: object, *, type: str = "", exchange: str = "",
         id: str = "") -> None:
    """Writes a message, which relmq sends if the session commits. To keep the order of a key, lock its row first.

    With an exchange, `queue` is the routing key."""
    if isinstance(session, scoped_session):
        session = session()
    transaction = session.get_transaction()
    if not transaction:
        raise RuntimeError("send() needs a transaction: call it inside session.begin()")
    _refuse_autocommit(session.connection())
    session.flush()  # the session's delayed UPDATEs must take their locks before the message gets its place

    # After a commit, reading an attribute such as order.id begins a new transaction, which lacks the change.
    is_implicit = transaction.origin is SessionTransactionOrigin.AUTOBEGIN
    if is_implicit and session in _committed and session.connection() not in _writers:
        raise RuntimeError("send() comes after the commit of your change: call it before, and get new ids by flush()")

    row = {"exchange": exchange, "routing_key": queue, "business_key": key, "type": type,
           "content_type": "application/json", "payload": json.dumps(body, allow_nan=False).encode()}
    if id:
        row["msg_id"] = id
    session.connection().execute(insert(table("message_outbox", *map(column, row))), row)


def handler(engine: Engine) -> Callable[[Work], Callable[[], Response]]:
    """Makes a view in which the function takes effect once for each message. The function must not commit."""
    def decorate(work: Work) -> Callable[[], Response]:
        @functools.wraps(work)
        def view() -> Response:
            try:
                _check_caller()
                _run_once(engine, work)
            except Exception as error:
                status, reason = _status_of(error), _reason_of(error)
                logging.getLogger(__name__).error("message %r: %d: %s", _header("Id"), status, reason,
                                                  exc_info=status == 500)
                return _answer(status, reason)
            return _answer(200)
        return view
    return decorate


def _check_caller() -> None:
    """Lets only a relmq with the token pass. While the token is renewed, the request has the old and the new one."""
    token = os.environ.get("RELMQ_TOKEN", "").strip().encode()
    if not token:
        raise _Unauthorized("the service has no token: set its variable RELMQ_TOKEN")
    offered = request.headers.get("Relmq-Token", "").split(",")
    if not any(hmac.compare_digest(each.strip().encode(), token) for each in offered):
        raise _Unauthorized("the header Relmq-Token lacks the service's RELMQ_TOKEN: put it into the headers_file")

    # Without the first header, relmq would take any 2xx for done, also one that does not come from this file.
    for name in "X-Relmq-Verdict", "X-Relmq-Inbox", "X-Relmq-Inbox-Id":
        if not request.headers.get(name):
            raise Unavailable(f'the request lacks {name}: give the handler "verdict": "required",'
                              " and let every proxy pass relmq's headers")


def _run_once(engine: Engine, work: Work) -> None:
    """Claims the message, runs `work` unless the message is a copy, and commits. On an error it rolls back."""
    payload = request.get_data()
    if len(payload) < int(request.headers.get("Content-Length") or 1):
        raise Unavailable("a part of the body is missing: let no middleware read it, and no proxy send it in chunks")

    try:
        connection = engine.connect()
    except SQLAlchemyError as error:
        raise Unavailable(f"cannot connect to the database: {_reason_of(error)}") from error

    with connection:
        _refuse_autocommit(connection)
        try:
            with connection.begin():
                if _claim(connection):
                    _run_claimed(connection, work, _decode(payload))
        except DBAPIError as error:
            if _status_of(error) == 503:
                connection.invalidate()  # its server may no longer be the primary
            raise


def _claim(connection: Connection) -> bool:
    """False: an earlier call has committed this message."""
    try:
        connection.execute(text("INSERT INTO message_inbox (consumer, msg_id) VALUES (:inbox, :id)"),
                           {"inbox": request.headers["X-Relmq-Inbox"], "id": request.headers["X-Relmq-Inbox-Id"]})
    except IntegrityError as error:
        if error.orig and error.orig.args[0] == DUPLICATE_KEY:
            return False
        raise
    return True


def _run_claimed(connection: Connection, work: Work, message: Message) -> None:
    # A deadlock rolls back the claim. If `work` ignores that error, the release of the savepoint fails.
    connection.execute(text("SAVEPOINT relmq_claim"))
    # This session's commit only flushes, so `work` cannot commit the claim with half of the effect.
    session = _HandlerSession(connection, join_transaction_mode="rollback_only")
    event.listen(connection, "commit", _refuse_commit)
    try:
        with session.begin():
            _call(work, session, message)
    finally:
        event.remove(connection, "commit", _refuse_commit)
        Session.close(session)

    if session not in _committed:
        raise RuntimeError("the function has rolled back its session: raise an exception instead")
    connection.execute(text("RELEASE SAVEPOINT relmq_claim"))


def _refuse_commit(connection: Connection) -> None:
    connection.invalidate()  # SQLAlchemy sends no ROLLBACK after a failed commit
    raise RuntimeError("the function must not commit: remove the commit() of its connection")


def _refuse_autocommit(connection: Connection) -> None:
    if connection.dialect.detect_autocommit_setting(connection.connection):
        raise RuntimeError("relmq needs a transaction: use an engine without AUTOCOMMIT")


def _call(work: Callable[..., object], *arguments: object) -> None:
    """A coroutine or a generator has not run yet, and a returned response may stand for a failure."""
    result = work(*arguments)
    if result is not None:
        raise TypeError(f"the function returned a {type(result).__name__}: use a plain def that returns None or raises")


def _header(name: str) -> str:
    return unquote(request.headers.get(f"X-Relmq-{name}", ""))


def _decode(payload: bytes) -> Message:
    try:
        return Message(_header("Id"), _header("Type"), _header("Key"), json.loads(payload))
    except (ValueError, RecursionError) as error:
        raise Reject(f"cannot decode the body: {error}") from error


def _answer(status: int, reason: str = "") -> Response:
    verdict = {200: "done", 422: "reject"}.get(status, "retry")
    answer = {"verdict": verdict, "inbox_id": request.headers.get("X-Relmq-Inbox-Id", ""), "reason": reason}
    body = json.dumps(answer, ensure_ascii=False).encode(errors="replace")
    return Response(body, status=status, content_type="application/json")


def _status_of(error: Exception) -> int:
    if isinstance(error, _Unauthorized):
        return 401
    if isinstance(error, Reject):
        return 422
    if isinstance(error, Unavailable):
        return 503

    if isinstance(error, DBAPIError) and error.orig and error.orig.args:
        if error.connection_invalidated or error.orig.args[0] in UNAVAILABLE:
            return 503
        if error.orig.args[0] in BAD_DATA:
            return 422
    return 500


def _reason_of(error: BaseException) -> str:
    """The first line of the error, without the statement, its values and URLs, any of which may hold a secret."""
    if isinstance(error, StatementError) and error.orig:
        error = error.orig

    line = str(error).partition("\n")[0]
    if not isinstance(error, (Reject, Unavailable)):
        line = f"{type(error).__name__}: {line}"
    return re.sub(r"(://|\?[^\s=]+=)\S+", r"\1...", line)[:500]
