"""taking.py - an AMQP client that takes messages from a queue which is not its own."""
import itertools
import time
from collections.abc import Iterator

import pika
from pika.adapters.utils.connection_workflow import AMQPConnectorException
from pika.exceptions import AMQPError

from rig.servers import Broker, Failed

TAKING_S = 2


def take(broker: Broker, queue: str, most: int) -> Iterator[tuple[str, bytes]]:
    """Yields id and body before the ack, so no message is removed that the caller has not seen."""
    env = broker.nodes[0].stack.env
    login = pika.PlainCredentials(env["RELMQ_AMQP_USER"], env["RELMQ_AMQP_PASSWORD"])
    nodes = [pika.ConnectionParameters("127.0.0.1", node.port, "/", login, heartbeat=5)
             for node in broker.nodes if not node.alone]
    try:
        with pika.BlockingConnection(nodes) as connection:
            channel = connection.channel()
            channel.basic_qos(prefetch_count=1)  # several messages could go back to the queue in another order
            end = time.monotonic() + TAKING_S
            for delivery, properties, body in itertools.islice(channel.consume(queue, inactivity_timeout=1), most):
                if delivery:
                    yield properties.message_id, body
                    channel.basic_ack(delivery.delivery_tag)
                if time.monotonic() > end:
                    break
            channel.cancel()
    except (AMQPError, AMQPConnectorException) as error:
        raise Failed(repr(error)) from error
