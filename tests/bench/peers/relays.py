"""What differs between the relays: the command, the tables, and the row that holds a message.

`backlog` is a few seconds of a relay's work. `warm_ups` counts the backlogs before the one that is measured.
`deletes` says whether the relay removes the rows that it has sent.
"""

import time
from base64 import b64encode
from zipfile import ZipFile

from messages import key, message_id, payload
from servers import BUILD, EXCHANGE, PROGRAMS, run, sql


def java(folder):
    """Without a limit, the heap would grow with the machine's memory rather than with the need."""
    return ["java", "-Xmx512m", "-XX:+UseParallelGC", "-XX:-UsePerfData",
            "-cp", f"{PROGRAMS / folder}:{PROGRAMS / folder}/libraries/*", "Relay"]


class Relmq:
    title, folder, backlog, warm_ups, deletes = "relmq", None, 50_000, 1, True
    command = [BUILD / "relmq-publisher"]

    def prepare(self):
        """Every turn has relmq's tables, because the consumer needs them."""

    def row(self, n):
        return ("message_outbox (msg_id, business_key, exchange, routing_key, payload)",
                f"'{message_id(n)}', 'key-{key(n)}', '{EXCHANGE}', 'k', '{payload(n)}'")


class RelmqOneIndex(Relmq):
    title = "relmq, one index"

    def prepare(self):
        run(BUILD / "relmq", "migrate", "--to", "7", "--indexes", "needed")


class Debezium:
    title, folder, backlog, warm_ups, deletes = "Debezium engine", "debezium", 50_000, 5, False
    command = java(folder)

    def prepare(self):
        sql("CREATE TABLE outbox (id CHAR(36) PRIMARY KEY, aggregatetype VARCHAR(255) NOT NULL,"
            " aggregateid VARCHAR(255) NOT NULL, payload TEXT)")

    def row(self, n):
        return "outbox", f"'{message_id(n)}', '{EXCHANGE}', 'key-{key(n)}', '{payload(n)}'"


class Watermill:
    folder, warm_ups, deletes = "go", 0, False

    def __init__(self, title, tables, backlog):
        self.title, self.tables, self.backlog = title, tables, backlog
        self.command = [PROGRAMS / "go/watermill", "run", str(tables)]

    def prepare(self):
        run(self.command[0], "prepare", str(self.tables))

    def row(self, n):
        envelope = (f'{{"destination_topic":"{EXCHANGE}","uuid":"{message_id(n)}",'
                    f'"payload":"{b64encode(payload(n).encode()).decode()}","metadata":{{}}}}')
        return f"watermill_{key(n) % self.tables} (uuid, payload, metadata)", f"'{message_id(n)}', '{envelope}', '{{}}'"


class Namastack:
    title, folder, backlog, warm_ups, deletes = "namastack", "namastack", 6000, 4, True
    command = java(folder)

    def prepare(self):
        """The library orders a key by created_at, for which the whole seconds of its own table are too coarse."""
        with ZipFile(next((PROGRAMS / "namastack/libraries").glob("namastack-outbox-jdbc-*"))) as archive:
            tables = archive.read("schema/mariadb/outbox-tables.sql").decode()
        sql(*filter(str.strip, tables.split(";")), "ALTER TABLE outbox_record MODIFY created_at TIMESTAMP(6) NOT NULL")

    def row(self, n):
        return ("outbox_record (id, record_key, partition_no, payload, created_at,"
                " next_retry_at, status, failure_count, record_type, handler_id)",
                f"'{message_id(n)}', 'key-{key(n)}', {key(n) % 256}, '{payload(n)}', FROM_UNIXTIME({time.time():.6f}),"
                " NOW(), 'NEW', 0, 'Relay$Order', 'Relay#send(Relay$Order)'")


RELAYS = {
    "relmq": Relmq(),
    "relmq1": RelmqOneIndex(),
    "debezium": Debezium(),
    "watermill": Watermill("watermill", 1, 2000),
    "watermill16": Watermill("watermill, 16 tables", 16, 10_000),
    "namastack": Namastack(),
}
