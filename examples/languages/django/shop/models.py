from django.db import models


class Product(models.Model):
    item = models.CharField(primary_key=True, max_length=100)
    cents = models.IntegerField()

    class Meta:
        db_table = "products"


class PriceHistory(models.Model):
    item = models.CharField(max_length=100)
    cents = models.IntegerField()

    class Meta:
        db_table = "price_history"
