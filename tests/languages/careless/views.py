"""A service whose handler makes the mistake that the message's type names. See ../README.md."""
import contextlib
from unittest import mock

from django.db import DatabaseError, connection, transaction
from django.http import HttpResponse
from django.urls import path
from django.views.decorators.csrf import csrf_exempt

from .models import PriceHistory
from .relmq import Unavailable, handler, send

connection.settings_dict["ATOMIC_REQUESTS"] = True


@csrf_exempt
@transaction.non_atomic_requests
def outside(request):
    send("route", "outside", 1)
    return HttpResponse(status=204)


@handler
def on_message(message):
    if message.type == "ignores an error":
        with contextlib.suppress(DatabaseError), connection.cursor() as cursor:
            cursor.execute("UPDATE products SET cents = 1 WHERE item = %s", [message.key])
    PriceHistory.objects.create(item=message.key, cents=1)

    match message.type:
        case "throws":
            raise OSError(message.body)
        case "needs a service":
            raise Unavailable("the bank is down")
        case "returns a failure":
            return HttpResponse(status=503)
        case "rolls back":  # Django marks the transaction, and would roll it back without an exception
            with contextlib.suppress(DatabaseError):
                PriceHistory.objects.create(item=None, cents=1)
        case "sends 100% +":
            send("route", message.key, message.body, type=message.type, exchange="events", id=message.id)


@handler
async def on_message_later(message):
    pass


@csrf_exempt
@transaction.non_atomic_requests
def without_autocommit(request):
    connection.close()
    with mock.patch.dict(connection.settings_dict, AUTOCOMMIT=False):
        return on_message(request)


@csrf_exempt
@transaction.non_atomic_requests
def with_autocommit_turned_off(request):
    transaction.set_autocommit(False)
    return on_message(request)


@csrf_exempt
@transaction.non_atomic_requests
def drained(request):
    request.read()
    return on_message(request)


urlpatterns = [path("outside", outside), path("messages/prices", on_message), path("async", on_message_later),
               path("no-autocommit", without_autocommit), path("autocommit-turned-off", with_autocommit_turned_off),
               path("drained", drained)]
