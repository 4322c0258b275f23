"""The same tests with RabbitMQ. They are slow, because each makes a virtual host and its quorum queues."""

import test_recipes
import test_send


class Waiting(test_send.Waiting):
    broker = "rabbitmq"


class Recipes(test_recipes.Recipes):
    broker = "rabbitmq"
