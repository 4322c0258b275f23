"""examples/lines passes its own checks, and neither line reaches what is private to the other."""

import unittest

import pika
import pymysql

from examples.lines.run import open_lines, work_together
from examples.stage import open_stage


def connect(line, vhost):
    return pika.BlockingConnection(pika.ConnectionParameters(
        "127.0.0.1", int(line.stage.env["RELMQ_AMQP_PORT"]), vhost, pika.PlainCredentials(line.account, line.password)))


class Lines(unittest.TestCase):
    def test_the_lines_work_together_and_stay_apart(self):
        with open_stage("lines") as stage:
            order, payment = open_lines(stage)
            self.is_kept_out(order, payment, "payment.charge")
            self.is_kept_out(payment, order, "order.receipts")
            work_together(order, payment)  # it checks the effects

    def is_kept_out(self, line, other, shared_queue):
        with connect(line, line.account) as own:
            own.channel().queue_declare("mail", passive=True)
        with self.assertRaisesRegex(pika.exceptions.AMQPConnectionError, "530"):
            connect(line, other.account)
        with connect(line, line.stage.vhost) as shared:
            channel = shared.channel()
            channel.confirm_delivery()
            with self.assertRaises(pika.exceptions.UnroutableError):
                channel.basic_publish("", "mail", b"from the other line", mandatory=True)
            for queue in "mail", shared_queue:
                with self.assertRaisesRegex(pika.exceptions.ChannelClosedByBroker, "403"):
                    shared.channel().basic_get(queue)
        for statement in "SELECT * FROM {}", "INSERT INTO {} (routing_key, payload) VALUES ('mail', '')":
            with self.assertRaisesRegex(pymysql.MySQLError, "denied"):
                line.sql(statement.format(f"{other.account}.message_outbox"))
