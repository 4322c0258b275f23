"""A request cannot direct its reply into a work queue of this database, unless that queue takes replies."""

import json
import re

import pika

from tests.rig import ENV, Case, manage
from tests.support import manual

PAGE = "docs/guides/AMQP_CLIENTS.md"
QUOTES, RECEIPTS = (json.loads(manual.blocks(PAGE, heading, "json")[0])
                    for heading in ("Answer a neighbour's calls", "Call a neighbour"))
RECEIPTS["handler"]["statements"] = ["INSERT INTO effects VALUES ('receipts', :payload.total)"]
REFUNDS = {"queue": "refunds", "id_from": "payload.total", "partitions": 2,
           "handler": {"kind": "sql", "statements": ["INSERT INTO effects VALUES ('refunds', :payload.total)"]}}
PROGRAM = {"queue": "program", "id_from": "correlation_id", "handler": {"kind": "exec", "command": [
    "jq", "-c", "--unbuffered",
    '{id, verdict: "done", emit: [{routing_key: .reply_to, correlation_id, body: "{\\"total\\": 1}"}]}']}}
STEP = {"queue": "step", "handler": {"kind": "sql", "statements": ["INSERT INTO effects VALUES ('step', 0)"]}}
SAGA = {"name": "order", "queue": "order.saga", "steps": [{"name": "a", "command": "step", "optional": True}]}
AS_COMMAND = {"message_id": "7/order/a", "headers": {"saga-id": "7", "saga-name": "order", "saga-step": "a"}}


class ReplyTo(Case):
    def prepare(self):
        self.sql("CREATE TABLE effects (queue VARCHAR(20), total INT)")
        self.call("relmq", "migrate")
        self.sql(re.sub(r";\s*$", "", manual.blocks(PAGE, "Send replies", "sql")[0]))
        self.requests = 0

    def set_up(self, *queues, **sections):
        config = {"consumer": {"queues": [each | {"bindings": [{"exchange": "calls", "routing_key": each["queue"]}]}
                                          if each in (QUOTES, PROGRAM) or each["queue"] == "step" else each
                                          for each in queues]}} | sections
        self.call("relmq", "setup", config=config)
        return config

    def connect(self):
        """An account that may publish only to the exchange `calls`."""
        manage("PUT", f"users/{self.name}", {"password": "caller", "tags": ""})
        self.addCleanup(manage, "DELETE", f"users/{self.name}")
        manage("PUT", f"permissions/{self.name}/{self.name}", {"configure": "", "write": "^calls$", "read": ""})
        self.channel = self.enterContext(pika.BlockingConnection(pika.ConnectionParameters(
            "127.0.0.1", int(ENV["RELMQ_AMQP_PORT"]), self.name, pika.PlainCredentials(self.name, "caller"),
            heartbeat=0))).channel()
        self.channel.confirm_delivery()

    def request(self, queue, reply_to, count=1000, **more):
        self.requests += 1
        properties = pika.BasicProperties(reply_to=reply_to, correlation_id=f"call-{self.requests}", **more)
        self.channel.basic_publish("calls", queue, json.dumps({"count": count}), properties, mandatory=True)

    def effects(self):
        return self.sql("SELECT queue, total FROM effects ORDER BY 1, 2").splitlines()

    def expect_parked(self, config, count):
        def reasons():
            self.assertEqual(self.effects(), [])
            lines = self.capture("relmq", "parked", "list", "--json", config=config).stdout.splitlines()
            return [json.loads(line)["reason"] for line in lines] if len(lines) == count else None

        for reason in self.until(reasons):
            self.assertRegex(reason, "^its reply_to is refused: (refunds|quotes|order.saga|receipts)")
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_outbox"), 0)

    def test_a_reply_reaches_only_a_queue_that_takes_replies(self):
        config = self.set_up(QUOTES, PROGRAM, RECEIPTS, REFUNDS, publisher={"keep_sent": True})
        self.start("relmq", "run", config=config)
        self.connect()
        names = "refunds", "refunds.p1", "refunds.parked", "refunds.retry.5s", "refunds\0x", "receipts.parked", "quotes"
        for name in names:
            self.request("quotes", name)
            self.request("program", name)
        self.expect_parked(config, 2 * len(names))

        manage("PUT", f"queues/{self.name}/refunds.private", {"durable": True})
        self.request("quotes", "refunds.private")
        self.request("quotes", "receipts", count=2)
        self.request("program", "receipts")
        self.until(self.effects, ["receipts 1", "receipts 14"])
        self.until_sql("SELECT status FROM message_outbox WHERE routing_key = 'refunds.private'", 1)

    def test_the_queues_of_another_file_count_too(self):
        other = self.set_up(RECEIPTS, REFUNDS, sagas=[SAGA])
        config = self.set_up(QUOTES, STEP, publisher={"keep_sent": True})
        self.start("relmq", "run", config=config)
        self.connect()
        for name in "refunds", "refunds.p0", "order.saga":
            self.request("quotes", name)
        self.expect_parked(config, 3)

        self.start("relmq-consumer", config=other)
        self.request("quotes", "receipts", count=2)
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload) VALUES ('order.saga', 'o', '{}')")
        self.until(self.effects, ["receipts 14", "step 0"])
        self.until_sql("SELECT state FROM message_saga", 4)

    def test_a_false_command_gets_no_answer_and_starts_no_saga(self):
        without_key = STEP | {"key_from": "payload.missing", "once_per": "payload.missing"}
        config = self.set_up(QUOTES, without_key, REFUNDS, sagas=[SAGA], publisher={"keep_sent": True})
        self.start("relmq", "run", config=config)
        self.connect()
        self.request("step", "refunds", **AS_COMMAND)
        self.expect_parked(config, 1)

        self.request("quotes", "order.saga", **AS_COMMAND)
        self.until_sql("SELECT LENGTH(payload), status FROM message_outbox", "0 1")  # only relmq's own answer
        self.assertEqual((self.number("SELECT COUNT(*) FROM message_saga"), self.effects()), (0, []))

    def test_a_message_runs_if_its_handler_cannot_reply(self):
        asked = STEP | {"handler": {"kind": "sql", "statements": [
            "INSERT INTO effects VALUES (CONCAT('step', COALESCE(:reply_to, '')), 0)"]}}
        self.start("relmq", "run", config=self.set_up(asked, REFUNDS, sagas=[SAGA]))
        for queue in "order.saga", "refunds":
            self.sql("INSERT INTO message_outbox (routing_key, msg_id, properties, payload)"
                     """ VALUES (%s, 'm', '{"reply_to": "refunds"}', '{"total": 1}')""", queue)
        self.until(self.effects, ["refunds 1", "step 0"])
        self.until_sql("SELECT state FROM message_saga", 4)
