"""relmq for Django: send() writes a message, and @handler turns a function into a queue's view.

Copy this file into one of your apps. It uses the database "default", and the token in the variable RELMQ_TOKEN."""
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

from django.db import Error, IntegrityError, connection, transaction
from django.http import HttpRequest, HttpResponse
from django.views.decorators.csrf import csrf_exempt

DUPLICATE_KEY = 1062
# A value is NULL, out of range, malformed or too long, or fails a CHECK.
BAD_DATA = {1048, 1264, 1265, 1292, 1366, 1406, 3140, 3819, 4025}
# The server is full or at a limit, is read-only or not ready, or has ended the session.
UNAVAILABLE = {1021, 1114, 1226, 1047, 1290, 1792, 1836, 3032, 3100, 1053, 1927, 3169, 4031}
# The connection is lost, or so is the new one that Django opens after a failed rollback.
UNAVAILABLE |= {2006, 2013, 2026, 2055, 1040, 1203, 2002, 2003, 2005}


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


def send(queue: str, key: str, body: object, *, type: str = "", exchange: str = "", id: str = "") -> None:
    """Writes a message, which relmq sends if the transaction commits. To keep the order of a key, lock its row first.

    With an exchange, `queue` is the routing key."""
    if not connection.in_atomic_block:
        raise RuntimeError("send() needs a transaction: call it inside transaction.atomic()")

    row: dict[str, str | bytes] = {
        "exchange": exchange, "routing_key": queue, "business_key": key, "type": type,
        "content_type": "application/json", "payload": json.dumps(body, allow_nan=False).encode(),
    }
    if id:
        row["msg_id"] = id

    with connection.cursor() as cursor:
        cursor.execute("INSERT INTO message_outbox SET " + ", ".join(f"{name} = %s" for name in row), [*row.values()])


def handler(work: Callable[[Message], None]) -> Callable[[HttpRequest], HttpResponse]:
    """Makes a view in which the function takes effect once for each message. It runs inside transaction.atomic()."""
    @csrf_exempt
    @transaction.non_atomic_requests  # with ATOMIC_REQUESTS, the commit would follow the choice of the answer
    @functools.wraps(work)
    def view(request: HttpRequest) -> HttpResponse:
        try:
            _check_caller(request)
            _run_once(request, work)
        except Exception as error:
            status, reason = _status_of(error), _reason_of(error)
            logging.getLogger(__name__).error("message %r: %d: %s", _header(request, "Id"), status, reason,
                                              exc_info=status == 500)
            if status == 503:
                connection.close()  # its server may no longer be the primary
            return _answer(request, status, reason)
        return _answer(request, 200)
    return view


def _check_caller(request: HttpRequest) -> None:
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


def _run_once(request: HttpRequest, work: Callable[[Message], None]) -> None:
    """Claims the message, runs `work` unless the message is a copy, and commits. On an error it rolls back."""
    payload = request.read()  # request.body would refuse more than DATA_UPLOAD_MAX_MEMORY_SIZE
    if len(payload) < int(request.headers.get("Content-Length") or 1):
        raise Unavailable("a part of the body is missing: let no middleware read it, and no proxy send it in chunks")

    try:
        connection.ensure_connection()
    except Error as error:
        raise Unavailable(f"cannot connect to the database: {_reason_of(error)}") from error
    if not connection.get_autocommit() and not connection.in_atomic_block:
        raise RuntimeError("atomic() would not commit: remove AUTOCOMMIT=False and set_autocommit(False)")

    with transaction.atomic(durable=True), connection.cursor() as cursor:
        try:
            cursor.execute("INSERT INTO message_inbox (consumer, msg_id) VALUES (%s, %s)",
                           [request.headers["X-Relmq-Inbox"], request.headers["X-Relmq-Inbox-Id"]])
        except IntegrityError as error:
            if error.args[0] == DUPLICATE_KEY:
                return
            raise

        # If `work` ignores a database error, the server or Django may roll back the claim. Then the release fails.
        cursor.execute("SAVEPOINT relmq_claim")
        _call(work, _decode(request, payload))
        cursor.execute("RELEASE SAVEPOINT relmq_claim")


def _call(work: Callable[..., object], *arguments: object) -> None:
    """A coroutine or a generator has not run yet, and a returned response may stand for a failure."""
    result = work(*arguments)
    if result is not None:
        raise TypeError(f"the function returned a {type(result).__name__}: use a plain def that returns None or raises")


def _header(request: HttpRequest, name: str) -> str:
    return unquote(request.headers.get(f"X-Relmq-{name}", ""))


def _decode(request: HttpRequest, payload: bytes) -> Message:
    try:
        return Message(_header(request, "Id"), _header(request, "Type"), _header(request, "Key"), json.loads(payload))
    except (ValueError, RecursionError) as error:
        raise Reject(f"cannot decode the body: {error}") from error


def _answer(request: HttpRequest, status: int, reason: str = "") -> HttpResponse:
    verdict = {200: "done", 422: "reject"}.get(status, "retry")
    answer = {"verdict": verdict, "inbox_id": request.headers.get("X-Relmq-Inbox-Id", ""), "reason": reason}
    body = json.dumps(answer, ensure_ascii=False).encode(errors="replace")
    return HttpResponse(body, status=status, content_type="application/json")


def _status_of(error: Exception) -> int:
    number = error.args[0] if isinstance(error, Error) and error.args else None
    if isinstance(error, _Unauthorized):
        return 401
    if isinstance(error, Reject) or number in BAD_DATA:
        return 422
    if isinstance(error, Unavailable) or number in UNAVAILABLE:
        return 503
    return 500


def _reason_of(error: Exception) -> str:
    """The first line of the error, without its URLs, which may hold a password or a token."""
    line = str(error).partition("\n")[0]
    if not isinstance(error, (Reject, Unavailable)):
        line = f"{type(error).__name__}: {line}"
    return re.sub(r"(://|\?[^\s=]+=)\S+", r"\1...", line)[:500]
