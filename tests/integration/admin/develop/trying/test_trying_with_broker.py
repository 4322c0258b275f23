"""The same tests with RabbitMQ. They are slow, because each makes a virtual host and its quorum queues."""

from . import test_recipes, test_send


class Waiting(test_send.Waiting):
    servers = ("mysql", "rabbitmq")


class Recipes(test_recipes.Recipes):
    servers = ("mysql", "rabbitmq")
