"""Each client against the relay and the consumer. All configuration and all outbox rows come from the manual."""
import json
import re
import signal
import sys
import uuid

import pika

from examples.stage import BUILD, INSTALLED, ROOT, Service, open_stage, output_of
from tests.support.side_by_side import Staged, main

HERE = ROOT / "tests/neighbours"
BUILT = INSTALLED / "tests/neighbours"
PYTHON = [BUILT / "python/venv/bin/python3"]
GUIDE = ROOT / "docs/guides/AMQP_CLIENTS.md"
FRAMEWORKS = ROOT / "examples/languages/clients/README.md"
# A page is a file and the headings of some of its sections.
COMMON = (GUIDE, "Give each message an id", "Send replies")
PLAIN = (GUIDE, "Send to a neighbour", "Call a neighbour", "Receive from a neighbour", "Answer a neighbour's calls")
FOREIGN = ("orders", "quotes", "notes")  # the neighbours declare these queues


def blocks(page, language):
    file, *headings = page
    sections = dict(section.split("\n", 1) for section in file.read_text().split("\n## "))
    return re.findall(rf"^```{language}\n(.*?)^```", "\n".join(sections[name] for name in headings), re.M | re.S)


def configuration(page):
    entries = map(json.loads, blocks(COMMON, "json") + blocks(page, "json"))
    queues = [entry | {"work_queue": "foreign"} if entry["queue"] in FOREIGN else entry
              for entry in entries if "handler" in entry]
    config = {"consumer": {"workers": 1, "queues": queues}}
    config["publisher"] = {"keep_sent": True, "max_attempts": 1}  # a refusal stays visible
    return config


class Neighbour:
    """The cases of every client. A subclass names its `folder`, its `page` and its `program`."""

    @classmethod
    def setUpClass(cls):
        cls.stage = stage = cls.enterClassContext(open_stage(f"neighbour-{cls.__name__}"))
        name = cls.__name__.lower()
        (stage.folder / f"{name}.sql").write_text((HERE / "shop.sql").read_text() + blocks(COMMON, "sql")[0])
        (stage.folder / f"{name}.json").write_text(json.dumps(configuration(cls.page)))
        stage.start("neighbour", *cls.program, "serve", "warehouse")
        cls.shop = Service(stage, stage.folder, name)
        cls.start("publisher")
        cls.start("consumer")

    @classmethod
    def start(cls, daemon):
        cls.stage.start(daemon, BUILD / f"relmq-{daemon}", "--config", cls.shop.file)

    def client(self, mode, queue, *bodies):
        return output_of(*self.program, mode, queue, *map(json.dumps, bodies), env=self.stage.env)

    def printed(self):
        return (self.stage.folder / "neighbour.log").read_text().split("\n")[:-1]

    def rows(self, query, count=1):
        self.stage.wait_for(f"{count} rows of {query}", lambda: len(self.shop.sql(query)) >= count)
        return self.shop.sql(query)

    def write(self, number):
        """Runs a SQL example of the page, and returns the id of the message."""
        self.stage.wait_for("the neighbour's queue", lambda: "ready" in self.printed())
        for statement in blocks(self.page, "sql")[number].split(";\n")[:-1]:
            self.shop.sql(statement)
        return self.shop.sql("SELECT msg_id FROM message_outbox WHERE id = LAST_INSERT_ID()")[0][0].decode()

    def expect_all_sent(self):
        self.stage.wait_for("the relay", lambda: not self.shop.sql("SELECT 1 FROM message_outbox WHERE status = 0"))
        self.assertEqual(self.shop.sql("SELECT last_error FROM message_outbox WHERE status <> 1"), [])

    def order(self, item, count):
        return {"event_id": str(uuid.uuid4()), "item": item, "count": count}

    def event(self, item, count):
        return self.order(item, count)

    def call(self, mode):
        self.assertEqual(json.loads(self.client(mode, "quotes", self.order("tea", 3))), {"total": 21})
        self.expect_all_sent()

    def call_and_leave(self, mode):
        self.expect_all_sent()
        self.stage.stop("publisher")
        try:
            self.stage.start("caller", *self.program, mode, "quotes", json.dumps(self.order("tea", 1)))
            [(queue,)] = self.rows("SELECT routing_key FROM message_outbox WHERE status = 0")
            self.stage.stop("caller", signal.SIGKILL)
            self.assertEqual(queue.startswith(b"amq.rabbitmq.reply-to."), mode == "direct")
            self.stage.wait_for("the end of the reply queue", lambda: self.remove(queue.decode()))
        finally:
            self.start("publisher")
        self.write(0)
        self.expect_all_sent()

    def remove(self, queue):
        """True once the queue is gone. An auto-delete queue stays if its caller died before subscribing."""
        with pika.BlockingConnection(pika.URLParameters(self.stage.env["AMQP_URL"])) as connection:
            try:
                connection.channel().queue_declare(queue, passive=True)
                if not queue.startswith("amq.rabbitmq.reply-to."):
                    connection.channel().queue_delete(queue)
                return False
            except pika.exceptions.ChannelClosedByBroker as refusal:
                return refusal.reply_code == 404

    def test_reads_a_row(self):
        sent = self.write(0)
        lines = self.stage.wait_for("the message", lambda: [line for line in self.printed() if sent in line])
        self.assertEqual(json.loads(lines[0]), {"id": sent, "item": "Käse"})

    def test_replies_to_a_row(self):
        sent = self.write(1)
        self.assertEqual(self.rows("SELECT request, packed FROM receipts"), [(sent, 2)])

    def test_sends_an_event_twice_with_one_effect(self):
        event = self.event("茶 'green'", 1)
        self.client("send", "orders", event, event, self.event("rice", 2))
        self.rows("SELECT 1 FROM shipments WHERE item = 'rice'")
        self.assertEqual(self.shop.sql("SELECT * FROM shipments ORDER BY quantity"), [("茶 'green'", 1), ("rice", 2)])

    def test_sends_equal_messages_without_any_id(self):
        self.client("send", "notes", *[{"item": "hello", "count": 1}] * 2)
        self.assertEqual(self.rows("SELECT body LIKE '%hello%' FROM notes", 2), [(1,), (1,)])
        self.shop.tool("relmq-test-declare")  # the queue now exists with the neighbour's arguments

    def test_calls_with_a_reply_queue(self):
        self.call("call")

    def test_leaves_its_reply_queue(self):
        self.call_and_leave("call")


class Direct(Neighbour):
    """A client that also has direct reply-to."""

    def test_calls_with_direct_reply_to(self):
        self.call("direct")

    def test_leaves_its_direct_reply(self):
        self.call_and_leave("direct")


class Plain(Direct):
    """A client that sends the body as given, so the envelope is the application's."""
    page = PLAIN

    def event(self, item, count):
        return {"id": str(uuid.uuid4()), "type": "order.placed", "data": {"item": item, "count": count}}


class Pika(Plain, Staged):
    folder, program = HERE / "python", [*PYTHON, HERE / "python/with_pika.py"]


class Php(Plain, Staged):
    folder, program = HERE / "php", ["/usr/bin/php", HERE / "php/neighbour.php"]


class Go(Plain, Staged):
    folder, program = HERE / "go", [BUILT / "go/main"]


class Amqplib(Plain, Staged):
    folder, program = HERE / "node", ["node", BUILT / "node/amqplib.js"]


class Nestjs(Direct, Staged):
    folder, page, program = HERE / "node", (FRAMEWORKS, "NestJS"), ["node", BUILT / "node/nest.js"]


class Celery(Neighbour, Staged):
    folder, page, program = HERE / "python", (FRAMEWORKS, "Celery"), [*PYTHON, HERE / "python/with_celery.py"]


class Spring(Direct, Staged):
    folder, page = HERE / "spring", (FRAMEWORKS, "Spring AMQP")
    program = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Dfile.encoding=UTF-8",
               "-Dstdout.encoding=UTF-8", "-cp", f"{BUILT}/spring:{BUILT}/spring/libraries/*", "shop.Neighbour"]


if __name__ == "__main__":
    sys.exit(main("neighbours", __doc__, Spring, Nestjs, Go, Celery, Amqplib, Pika, Php))
