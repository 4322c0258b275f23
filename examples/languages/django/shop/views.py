import json

from django.db import transaction
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404
from django.urls import path
from django.views.decorators.csrf import csrf_exempt
from django.views.decorators.http import require_POST

from .models import PriceHistory, Product
from .relmq import Message, Reject, handler, send


@csrf_exempt
@require_POST
def set_price(request: HttpRequest) -> HttpResponse:
    price = json.loads(request.body)
    with transaction.atomic():
        # The lock comes before the message.
        product = get_object_or_404(Product.objects.select_for_update(), item=price["item"])
        product.cents = price["cents"]
        product.save()
        send("prices", product.item, price, type="price.changed")
    return HttpResponse(status=204)


@handler
def on_price(message: Message) -> None:
    match message.body:
        case {"item": str(item), "cents": int(cents)} if cents > 0:
            PriceHistory.objects.create(item=item, cents=cents)
            send("announcements", message.key, message.body)
        case _:
            raise Reject("a price needs an item and cents above 0")


urlpatterns = [path("prices", set_price), path("messages/prices", on_price)]
