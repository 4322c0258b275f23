"""Runs each command of examples/adoption/README.md, and compares what reaches the broker with what the framework sends.
Columns and messages are facts from the GitHub repository and files that each test names."""

import base64
import json
import re
import subprocess
from pathlib import Path

from tests.rig import manage

from .adopting import Adopting

PAGE = Path(__file__).parents[4] / "examples/adoption/README.md"
PAST, FUTURE = "2020-01-01", "2037-01-01"
BODY = '{"$type":"paid","b":12345678901234567.890,"a":"é \\"},\\"Value\\":"}'  # JSON functions would change it


def recipe(table):
    """The table's name and the options, as a shell reads the page's command."""
    commands = re.findall(r"^relmq adopt (.*?)\n(?! )", PAGE.read_text(), re.M | re.S)
    command, = (each for each in commands if re.match(rf"'?\w+\.{re.escape(table)}'? ", each))
    return subprocess.run(["sh", "-c", f"printf '%s\\0' {command}"], check=True, capture_output=True,
                          text=True).stdout.split("\0")[1:-1]


def without(options, *words):
    """Leaves out each option with a value if the option or the value begins with one of the words."""
    gone = [at - (not word.startswith("--")) for at, word in enumerate(options) if word.startswith(words)]
    return [word for at, word in enumerate(options) if at not in gone and at - 1 not in gone]


class Frameworks(Adopting):
    servers = ("mysql", "rabbitmq")

    def prepare(self):
        super().prepare()
        manage("PUT", f"queues/{self.name}/jobs", {"durable": True})
        self.addCleanup(self.stop, self.relay())

    def create(self, table, columns):
        self.table, self.options = table, recipe(table)
        self.sql(f"CREATE TABLE {table} ({columns})")

    def insert(self, **values):
        """Columns that are not named get their type's zero."""
        self.sql(f"INSERT IGNORE INTO {self.table} SET " + ", ".join(f"`{name}` = %s" for name in values),
                 *values.values())

    def receive(self):
        return manage("POST", f"queues/{self.name}/jobs/get",
                      {"count": 9, "ackmode": "ack_requeue_false", "encoding": "base64"})

    def send(self, options, row, exchange, routing_key, body, properties):
        self.adopt(self.table, *options, "--yes")
        self.insert(**row)
        message, = self.until(self.receive)
        self.until(lambda: not self.outbox("id"))
        self.adopt(self.table, "--undo", "--yes")
        self.assertEqual(self.receive(), [])
        got = message["properties"]
        self.assertEqual((got.pop("delivery_mode"), got.pop("correlation_id")), (2, got["message_id"]))
        del got["timestamp"], got["headers"]["x-relmq-created-us"]
        if "x-relmq-key" in got["headers"]:
            del got["headers"]["x-relmq-sequence"]
        self.assertEqual((message["exchange"], message["routing_key"], got),
                         (exchange, routing_key, {"message_id": got["message_id"], "headers": {}} | properties))
        payload = base64.b64decode(message["payload"])
        self.assertEqual(payload if isinstance(body, bytes) else json.loads(payload), body)

    def expect(self, row, exchange, routing_key, body, **properties):
        """Only `row` is sent, which comes after the rows that are there. A body that is not bytes is compared as JSON.
        A command that reads is also tried with triggers, which know no due time and no hold."""
        if exchange:
            if not exchange.startswith("amq."):
                manage("PUT", f"exchanges/{self.name}/{exchange}", {"type": "topic", "durable": True})
            manage("POST", f"bindings/{self.name}/e/{exchange}/q/jobs", {"routing_key": "#"})
        self.send(self.options, row, exchange, routing_key, body, properties)
        if "reading" in self.options:
            self.sql(f"CREATE TABLE after_reading AS SELECT * FROM {self.table}; DELETE FROM {self.table}")
            self.send([*without(self.options, "--by", "due=", "hold="), "--map", "hold=",
                       *(word for name in self.waits_by for word in ("--ignore", name))],
                      row, exchange, routing_key, body, properties)

    waits_by = ()  # the columns of the roles due and hold

    def refuses(self, name, *options):
        """Options that would send something else than the framework does."""
        self.assertRegex(self.adopt(self.table, *options, "--yes", status=1), f"table of {name}, .*/adoption/")

    def both(self, select):
        """The rows after the adoption by reading, and after that by triggers."""
        return self.sql(f"{select} FROM after_reading ORDER BY 1"), self.sql(f"{select} FROM {self.table} ORDER BY 1")

    def test_the_page_has_no_command_without_a_test(self):
        tests = [name for name in dir(self) if name.startswith("test_")]
        self.assertEqual(len(re.findall("^relmq adopt ", PAGE.read_text(), re.M)), len(tests) - 2)

    def test_brighter(self):
        """BrighterCommand/Brighter: MySqlOutboxBuilder.cs, RmqMessagePublisher.cs, RmqMessageCreator.cs"""
        self.create("Outbox", "MessageId VARCHAR(255) PRIMARY KEY, Topic VARCHAR(255) NOT NULL,"
                    " MessageType VARCHAR(32) NOT NULL, Timestamp TIMESTAMP(3) NOT NULL DEFAULT NOW(3),"
                    " Dispatched TIMESTAMP(3) NULL, HeaderBag TEXT NOT NULL, Body TEXT NOT NULL, Baggage TEXT,"
                    " Created TIMESTAMP(3) NOT NULL DEFAULT NOW(3), CreatedID INT NOT NULL AUTO_INCREMENT UNIQUE, "
                    + ", ".join(f"{name} VARCHAR(255)" for name in (
                        "CorrelationId ReplyTo ContentType PartitionKey WorkflowId JobId Source Type DataSchema Subject"
                        " TraceParent TraceState DataRef SpecVersion CausationId").split()))
        self.insert(MessageId="a", Topic="paid", HeaderBag="{}", Dispatched=PAST)
        self.refuses("Brighter", "--map", "sent_at=Dispatched")
        self.sql("SET time_zone = '+00:00'")
        self.expect(
            dict(MessageId="b", Topic="paid", MessageType="MT_EVENT", Timestamp=PAST, HeaderBag='{"own":"x"}',
                 Body=BODY, CorrelationId="c", ContentType="application/json", Source="http://s", Type="t",
                 SpecVersion="1.0"),
            "paramore.brighter.exchange", "paid", BODY.encode(), message_id="b", type="application/json",
            content_type="application/json", headers={
                "own": "x", "MessageType": "MT_EVENT", "Topic": "paid", "HandledCount": 0, "CorrelationId": "c",
                "cloudEvents_id": "b", "cloudEvents_specversion": "1.0", "cloudEvents_type": "t",
                "cloudEvents_source": "http://s", "cloudEvents_time": "2020-01-01T00:00:00.000000Z"})

    def test_cap(self):
        """dotnetcore/CAP: IStorageInitializer.MySql.cs, IDataStorage.MySql.cs, ICapPublisher.Default.cs,
        IDispatcher.Default.cs, IMessageSender.Default.cs, ITransport.RabbitMQ.cs"""
        self.create("`cap.published`", "Id BIGINT PRIMARY KEY, Version VARCHAR(20), Name VARCHAR(200) NOT NULL,"
                    " Content LONGTEXT, Retries INT, Added DATETIME NOT NULL, ExpiresAt DATETIME,"
                    " StatusName VARCHAR(40) NOT NULL")

        def headers(n):
            return {"cap-msg-id": str(1700000000000000000 + n), "cap-msg-name": "paid", "cap-corr-seq": "0"}

        def row(n, status, more=None, **columns):
            text = json.dumps(headers(n) | {"cap-callback-name": None} | (more or {}), separators=(",", ":"))
            return dict(Id=1700000000000000000 + n, Version="v1", Name="paid", Retries=0, Added=PAST, StatusName=status,
                        Content=f'{{"Headers":{text},"Value":{BODY}}}') | columns

        self.insert(**row(1, "Succeeded", ExpiresAt=PAST))
        self.insert(**row(2, "Delayed", {"cap-delaytime": "1"}, ExpiresAt=FUTURE))
        self.insert(**row(3, "Scheduled", {"cap-delaytime": "1"}))  # just before CAP writes its time
        self.insert(**row(4, "Failed", Retries=50, ExpiresAt=PAST))
        self.refuses("CAP", "--queue", "jobs", "--map", "status=StatusName", "--sent", "Succeeded")
        self.expect(row(5, "Failed", Retries=3, ExpiresAt=FUTURE), "cap.default.router", "paid", BODY.encode(),
                    message_id="1700000000000000005", headers=headers(5) | {"cap-callback-name": "undefined"})
        self.assertEqual(self.both("SELECT Id % 10, StatusName, ROUND(TIMESTAMPDIFF(HOUR, NOW(), ExpiresAt) / 24) = 1"),
                         ("1 Succeeded 0\n2 Delayed 0\n3 Scheduled NULL\n4 Failed 0\n5 Succeeded 1", "5 Succeeded 1"))
        for n, status, due in (6, "Scheduled", None), (7, "Delayed", PAST):
            self.send(self.options, row(n, status, ExpiresAt=due), "cap.default.router", "paid",
                      BODY.encode(), dict(message_id=headers(n)["cap-msg-id"],
                                          headers=headers(n) | {"cap-callback-name": "undefined"}))

    def test_debezium(self):
        """debezium/debezium: EventRouterDelegate.java; debezium/debezium-server: RabbitMqStreamChangeConsumer.java"""
        self.create("outbox", "id CHAR(36) PRIMARY KEY, aggregatetype VARCHAR(255) NOT NULL,"
                    " aggregateid VARCHAR(255) NOT NULL, type VARCHAR(255) NOT NULL, payload JSON")
        self.insert(id="a", payload="1")
        self.expect(dict(id="b", aggregatetype="order", aggregateid="7", type="paid", payload='{"n": 1}'),
                    "outbox.event.order", "paid", {"n": 1}, message_id="b", type="paid",
                    headers={"id": "b", "x-relmq-key": "7"})

    def django(self, destination, exchange):
        self.create("published", "id CHAR(32) PRIMARY KEY, version VARCHAR(100), destination VARCHAR(255) NOT NULL,"
                    " body JSON NOT NULL, added DATETIME(6) NOT NULL, expires_at DATETIME(6) NOT NULL,"
                    " retry INT UNSIGNED NOT NULL, status INT NOT NULL, headers JSON NOT NULL")
        row = dict(destination=destination, body='{"n": 1}', headers='{"dop-msg-id": "d"}', added=PAST)
        for name, status, expires_at in ("a", 2, FUTURE), ("b", -1, FUTURE), ("c", 1, PAST):
            self.insert(**row, id=name, status=status, expires_at=expires_at)
        self.refuses("django-outbox-pattern", "--sent", "2")
        self.expect(dict(row, id="d", status=1, expires_at=FUTURE), exchange, "paid.v1", {"n": 1},
                    headers={"dop-msg-id": "d"})

    def test_django_outbox_pattern(self):
        """juntossomosmais/django-outbox-pattern: models.py, producers.py; rabbitmq-server: rabbit_routing_parser.erl"""
        self.django("/topic/paid.v1", "amq.topic")

    def test_django_outbox_pattern_with_an_exchange(self):
        self.django("/exchange/shop/paid.v1", "shop")

    def test_eventuate(self):
        """eventuate-foundation/eventuate-cdc: MessageWithDestination.java, BinlogEntryToMessageConverter.java;
        eventuate-foundation/eventuate-messaging-rabbitmq: EventuateRabbitMQProducer.java"""
        self.create("message", "id VARCHAR(767) PRIMARY KEY, destination LONGTEXT NOT NULL,"
                    " headers LONGTEXT COLLATE utf8mb4_unicode_ci NOT NULL,"
                    " payload LONGTEXT COLLATE utf8mb4_unicode_ci NOT NULL, published SMALLINT DEFAULT 0,"
                    " creation_time BIGINT")
        self.insert(id="a", destination="Order", headers='{"ID":"a"}', payload="sent from the binary log")
        self.refuses("Eventuate", "--map", "headers=headers")
        headers = {"ID": "b", "PARTITION_ID": "7"}
        self.expect(dict(id="b", destination="Order", headers=json.dumps(headers), payload=BODY), "Order", "7",
                    {"payload": BODY, "headers": headers}, message_id="b", headers={"key": "7", "x-relmq-key": "7"})
        self.assertEqual(self.sql("SELECT published FROM message ORDER BY id"), "0\n1")

    def test_namastack(self):
        """namastack/namastack-outbox: outbox-tables.sql for MySQL, RabbitOutboxHandler.kt"""
        self.create("outbox_record", "id VARCHAR(255) PRIMARY KEY, status VARCHAR(20) NOT NULL,"
                    " record_key VARCHAR(255) NOT NULL, record_type VARCHAR(255) NOT NULL, payload LONGTEXT NOT NULL,"
                    " context LONGTEXT, created_at TIMESTAMP NOT NULL, completed_at TIMESTAMP NULL,"
                    " failure_count INT NOT NULL, failure_reason VARCHAR(1000), next_retry_at TIMESTAMP NOT NULL,"
                    " partition_no INT NOT NULL, handler_id VARCHAR(1000) NOT NULL")
        every_row = without(self.options, "only=")
        self.assertIn("because handler_id has the name of a receiver", self.adopt(self.table, *every_row, status=1))

        handler = ("io.namastack.outbox.rabbit.RabbitOutboxHandler#handle(java.lang.Object,"
                   "io.namastack.outbox.handler.OutboxRecordMetadata)")
        row = dict(status="NEW", record_key="k", record_type="shop.Paid", payload=BODY, created_at=PAST,
                   next_retry_at=PAST, handler_id=handler)
        self.insert(**row | dict(id="a", status="COMPLETED", completed_at=PAST))
        self.insert(**row | dict(id="b", handler_id="shop.Mailer#on(shop.Paid)"))
        self.assertIn(f"`--map only=\"handler_id = '{handler}'\"`", self.adopt(self.table, *every_row, status=1))

        self.expect(dict(row, id="c"), "outbox-events", "k", BODY.encode(), message_id="c",
                    content_type="application/json", headers={"__TypeId__": "shop.Paid", "x-relmq-key": "k"})
        self.assertEqual(self.sql("SELECT id, status FROM outbox_record ORDER BY 1"),
                         "a COMPLETED\nb NEW\nc COMPLETED")

    def test_spring_modulith(self):
        """spring-projects/spring-modulith: v2/schema-mysql.sql, RabbitEventExternalizerConfiguration.java"""
        self.create("EVENT_PUBLICATION", "ID VARCHAR(36) PRIMARY KEY, LISTENER_ID VARCHAR(512) NOT NULL,"
                    " EVENT_TYPE VARCHAR(512) NOT NULL, SERIALIZED_EVENT VARCHAR(4000) NOT NULL,"
                    " PUBLICATION_DATE TIMESTAMP(6) NOT NULL DEFAULT NOW(6), COMPLETION_DATE TIMESTAMP(6) NULL,"
                    " STATUS VARCHAR(20), COMPLETION_ATTEMPTS INT, LAST_RESUBMISSION_DATE TIMESTAMP(6) NULL")
        row = dict(EVENT_TYPE="shop.Paid", SERIALIZED_EVENT=BODY, STATUS="PUBLISHED", LISTENER_ID=(
            "org.springframework.modulith.events.support.DelegatingEventExternalizer.externalize(java.lang.Object)"))
        self.insert(**row | dict(ID="a", STATUS=None, COMPLETION_DATE=PAST))
        self.insert(**row | dict(ID="b", LISTENER_ID="shop.Stock.on(shop.Paid)"))
        self.refuses("Spring Modulith", "--queue", "jobs", "--map", "sent_at=COMPLETION_DATE")
        self.expect(dict(row, ID="c"), "orders", "shop.Paid", BODY.encode(), message_id="c", type="shop.Paid",
                    content_type="application/json", headers={"__TypeId__": "shop.Paid"})
        self.assertEqual(self.both("SELECT ID, STATUS, ISNULL(COMPLETION_DATE)"),
                         ("a NULL 0\nb PUBLISHED 1\nc COMPLETED 0", "c COMPLETED 0"))
        self.sql("DELETE FROM EVENT_PUBLICATION; ALTER TABLE EVENT_PUBLICATION DROP STATUS, DROP COMPLETION_ATTEMPTS,"
                 " DROP LAST_RESUBMISSION_DATE")
        self.assertIn("add --yes", self.adopt(self.table, *without(self.options, "--sent", "--unsent", "--ignore")))

    def test_watermill(self):
        """ThreeDotsLabs/watermill: forwarder/envelope.go; watermill-sql: schema_adapter_mysql.go; watermill-amqp:
        marshaler.go, config.go"""
        self.create("watermill_forwarder_topic", "`offset` BIGINT AUTO_INCREMENT PRIMARY KEY,"
                    " uuid VARCHAR(36) NOT NULL, created_at TIMESTAMP NOT NULL DEFAULT CURRENT_TIMESTAMP,"
                    " payload JSON, metadata JSON")
        self.insert(uuid="a", payload="1")
        self.refuses("watermill", "--queue", "jobs", "--only-new", "--map", "msg_id=uuid")
        body = bytes(range(256)) * 9
        envelope = {"destination_topic": "paid", "uuid": "inner", "payload": base64.b64encode(body).decode(),
                    "metadata": {"own": "x"}}
        self.expect(dict(uuid="outer", payload=json.dumps(envelope), metadata="{}"), "paid", "none", body,
                    message_id="inner", headers={"own": "x", "_watermill_message_uuid": "inner"})

    def test_laravel(self):
        """laravel/framework: DatabaseQueue.php; vyuldashev/laravel-queue-rabbitmq: RabbitMQQueue.php"""
        self.create("jobs", "id BIGINT UNSIGNED AUTO_INCREMENT PRIMARY KEY, queue VARCHAR(255) NOT NULL,"
                    " payload LONGTEXT NOT NULL, attempts TINYINT UNSIGNED NOT NULL, reserved_at INT UNSIGNED,"
                    " available_at INT UNSIGNED NOT NULL, created_at INT UNSIGNED NOT NULL, KEY (queue)")
        self.insert(queue="jobs", available_at=2100000000)
        self.waits_by = ("available_at",)
        self.expect(dict(queue="jobs", payload=BODY, attempts=2, available_at=1), "", "jobs", BODY.encode(),
                    content_type="application/json", headers={"laravel": {"attempts": 2}})

    def test_symfony_messenger(self):
        """symfony/doctrine-messenger: Connection.php; symfony/amqp-messenger: AmqpSender.php"""
        self.create("messenger_messages", "id BIGINT AUTO_INCREMENT PRIMARY KEY, body LONGTEXT NOT NULL,"
                    " headers LONGTEXT NOT NULL, queue_name VARCHAR(190) NOT NULL, created_at DATETIME NOT NULL,"
                    " available_at DATETIME NOT NULL, delivered_at DATETIME")
        row = dict(body=BODY, headers="[]", queue_name="default", created_at=PAST, available_at=PAST)
        for other in {"available_at": FUTURE}, {"delivered_at": "9999-12-31 23:59:59"}, {"queue_name": "failed"}:
            self.insert(**row | other)
        self.refuses("Symfony Messenger", "--by", "reading", "--map", "due=available_at", "--ignore", "delivered_at")
        self.waits_by = "available_at", "delivered_at"
        self.expect(row | dict(headers=json.dumps({"type": "App\\Paid", "Content-Type": "application/json"}),
                               delivered_at=PAST),
                    "messages", "default", BODY.encode(), content_type="application/json",
                    headers={"type": "App\\Paid"})

    def test_delayed_job(self):
        """collectiveidea/delayed_job_active_record: templates/migration.rb, backend/active_record.rb"""
        self.create("delayed_jobs", "id BIGINT AUTO_INCREMENT PRIMARY KEY, priority INT NOT NULL DEFAULT 0,"
                    " attempts INT NOT NULL DEFAULT 0, handler TEXT NOT NULL, last_error TEXT, run_at DATETIME,"
                    " locked_at DATETIME, failed_at DATETIME, locked_by VARCHAR(255), queue VARCHAR(255),"
                    " created_at DATETIME, updated_at DATETIME")
        self.insert(run_at=FUTURE)
        self.insert(run_at=PAST, failed_at=PAST)
        self.waits_by = "run_at", "failed_at"
        self.expect(dict(handler="--- job", run_at=PAST), "", "jobs", b"--- job",
                    content_type="application/octet-stream")

    def test_solid_queue(self):
        """rails/solid_queue: queue_schema.rb, job/executable.rb, job/clearable.rb"""
        self.create("solid_queue_jobs", "id BIGINT AUTO_INCREMENT PRIMARY KEY, queue_name VARCHAR(255) NOT NULL,"
                    " class_name VARCHAR(255) NOT NULL, arguments TEXT, priority INT NOT NULL DEFAULT 0,"
                    " active_job_id VARCHAR(255), scheduled_at DATETIME(6), finished_at DATETIME(6),"
                    " concurrency_key VARCHAR(255), created_at DATETIME(6), updated_at DATETIME(6)")
        self.insert(queue_name="jobs", scheduled_at=FUTURE)
        self.insert(queue_name="jobs", scheduled_at=PAST, finished_at=PAST)
        self.waits_by = ("scheduled_at",)
        self.expect(dict(queue_name="jobs", arguments=BODY), "", "jobs", BODY.encode(),
                    content_type="application/octet-stream")

    def test_transaction_outbox(self):
        """gruelbox/transaction-outbox: DefaultDialect.java, TransactionOutboxImpl.java"""
        self.create("TXNO_OUTBOX", "id VARCHAR(36) PRIMARY KEY, invocation MEDIUMTEXT,"
                    " lastAttemptTime TIMESTAMP(6) NULL, nextAttemptTime TIMESTAMP(6) NULL, attempts INT,"
                    " blocked VARCHAR(250), version INT, uniqueRequestId VARCHAR(250) UNIQUE, processed BOOLEAN,"
                    " topic VARCHAR(250) NOT NULL DEFAULT '*', seq BIGINT")
        row = dict(invocation=BODY, nextAttemptTime=PAST, blocked=0, processed=0)
        for name, other in ("a", {"processed": 1}), ("b", {"blocked": 1}), ("c", {"nextAttemptTime": FUTURE}):
            self.insert(**row | other, id=name)
        self.waits_by = ("blocked",)
        self.expect(dict(row, id="d", topic="7", seq=1), "", "jobs", BODY.encode(), message_id="d",
                    content_type="application/octet-stream", headers={"x-relmq-key": "7"})
        self.assertEqual(self.both("SELECT id, processed, nextAttemptTime > NOW() + INTERVAL 6 DAY"),
                         ("a 1 0\nb 0 0\nc 0 1\nd 1 1", "d 1 1"))
