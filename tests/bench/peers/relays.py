"""What differs between the relays: the command, the tables, the row that holds a message, and who deletes it."""

import time
from collections import namedtuple
from zipfile import ZipFile

from messages import Failure
from servers import BUILD, EXCHANGE, PROGRAMS, is_mariadb, row_image_right, run, sql

# The rows of each backlog: one to three seconds of a relay's work.
Sizes = namedtuple("Sizes", "backlog one_key far_backlog far_one_key")


def java(folder, main="Relay"):
    """Without a limit, the heap would grow with the machine's memory rather than with the need."""
    return ["java", "-Xmx512m", "-XX:+UseParallelGC", "-XX:-UsePerfData", "-XX:-UseDynamicNumberOfCompilerThreads",
            "-cp", f"{PROGRAMS / folder}:{PROGRAMS / folder}/libraries/*", main]


class Relay:
    """`into` and `row` make an INSERT, with the variables of go/writer."""

    folder = None  # for install.sh
    rounds = 1  # unless --rounds is given
    warm_ups = 0  # the backlogs that each new process gets, so that a JVM has compiled its code
    tables = 1
    only_one_key = False  # it takes only the steps with one key

    def prepare(self):
        """Every turn has relmq's tables, because the consumer needs them."""

    def settings(self, one_key):
        """Keys of relmq's configuration. Other settings mean a new process."""
        return {}

    def check(self):
        """Raises Failure if the running process is not what the column's title says."""

    def writers_delete(self, rows):
        """Their statement for a commit of this many rows, if the relay deletes nothing."""
        return ""

    def delete_backlog(self) -> None:
        """Runs while the relay sends the backlog, if the relay deletes nothing."""

    def rows_wait(self):
        names = (self.into.split()[0].replace("$table", str(table)) for table in range(self.tables))
        return not self.writers_delete(1) and any(sql(f"SELECT 1 FROM {name} LIMIT 1") for name in names)

    def drop_sent_rows(self):
        """Runs between the steps, where it costs the relay nothing."""


class Relmq(Relay):
    title, rounds, sizes = "relmq", 3, Sizes(50_000, 1200, 30_000, 250)
    command = [BUILD / "relmq-publisher"]
    into = "message_outbox (msg_id, business_key, exchange, routing_key, payload)"
    row = f"'$id', 'key-$key', '{EXCHANGE}', 'k', '$payload'"

    def prepare(self) -> None:
        """As `relmq setup` creates a new outbox."""
        run(BUILD / "relmq", "migrate", "--to", "7", "--indexes", "needed")


class RelmqPipelined(Relmq):
    title, only_one_key, sizes = "relmq, pipelined", True, Sizes(50_000, 50_000, 30_000, 30_000)

    def settings(self, one_key: bool) -> dict[str, dict[str, str]]:
        return {"publisher": {"ordering": "pipelined"}}


class RelmqTuned(Relmq):
    title, sizes = "relmq, tuned", Sizes(50_000, 50_000, 30_000, 30_000)

    def prepare(self):
        """The account may also read the binary log, and choose minimal row images."""
        super().prepare()
        sql(f"GRANT REPLICATION SLAVE, REPLICATION CLIENT, {row_image_right()} ON *.* TO relmq")

    def settings(self, one_key):
        return {"mysql": {"minimal_row_images": True},
                "publisher": {"doorbell": True, "ordering": "pipelined" if one_key else "key"}}

    def check(self):
        """Without the log, the relay would poll and go on."""
        deadline = time.monotonic() + 5
        while not sql("SELECT 1 FROM information_schema.processlist WHERE user = 'relmq' AND command = 'Binlog Dump'"):
            if time.monotonic() > deadline:
                raise Failure("the doorbell does not read the binary log")
            time.sleep(0.05)


class Debezium(Relay):
    title, folder, rounds, warm_ups, sizes = "Debezium engine", "debezium", 3, 3, Sizes(50_000, 50_000, 50_000, 50_000)
    command = [*java(folder), "mariadb" if is_mariadb() else "mysql"]
    into, row = "outbox", f"'$id', '{EXCHANGE}', 'key-$key', '$payload'"

    def prepare(self):
        """The comment makes deletes cheaper, as in relmq's outbox."""
        sql("CREATE TABLE outbox (id CHAR(36) CHARACTER SET ascii COLLATE ascii_bin PRIMARY KEY,"
            " aggregatetype VARCHAR(255) NOT NULL, aggregateid VARCHAR(255) NOT NULL, payload TEXT)"
            " COMMENT='MERGE_THRESHOLD=1'")

    def writers_delete(self, rows):
        """The cheapest form that we found. With IN (...), the writers lock each other's rows and deadlock."""
        if rows == 1:
            return "DELETE FROM outbox WHERE id = $ids"
        return ("DELETE outbox FROM JSON_TABLE('[$ids]', '$[*]' COLUMNS (id CHAR(36) COLLATE ascii_bin PATH '$')) sent"
                " STRAIGHT_JOIN outbox FORCE INDEX (PRIMARY) ON outbox.id = sent.id")

    def delete_backlog(self) -> None:
        """The log has the rows, so one statement may delete them all before any is confirmed."""
        sql("DELETE FROM outbox", "COMMIT")

    def drop_sent_rows(self):
        sql("TRUNCATE outbox")


class Watermill(Relay):
    folder, into = "go", "watermill_$table (uuid, payload, metadata)"
    row = f"""'$id', '{{"destination_topic":"{EXCHANGE}","uuid":"$id","payload":"$base64","metadata":{{}}}}', '{{}}'"""

    def __init__(self, title, tables, sizes):
        self.title, self.tables, self.sizes = title, tables, sizes
        self.command = [PROGRAMS / "go/watermill", "run", str(tables)]

    def prepare(self):
        run(self.command[0], "prepare", str(self.tables))


def create_namastack_tables(folder):
    """The library orders a key by created_at, for which the whole seconds of its own table are too coarse."""
    with ZipFile(next((PROGRAMS / folder / "libraries").glob("namastack-outbox-jdbc-*"))) as archive:
        tables = archive.read(f"schema/{'mariadb' if is_mariadb() else 'mysql'}/outbox-tables.sql").decode()
    sql(*filter(str.strip, tables.split(";")), "ALTER TABLE outbox_record MODIFY created_at TIMESTAMP(6) NOT NULL")


class Namastack(Relay):
    title, folder, warm_ups, sizes = "namastack", "namastack", 3, Sizes(6000, 600, 2000, 150)
    command = java(folder)
    into = ("outbox_record (id, record_key, partition_no, payload, created_at,"
            " next_retry_at, status, failure_count, record_type, handler_id)")
    row = ("'$id', 'key-$key', $key % 256, '$payload',"
           f" FROM_UNIXTIME({time.time() - 60:.0f}) + INTERVAL $number MICROSECOND,"
           " NOW(), 'NEW', 0, 'Relay$Order', 'Relay#send(Relay$Order)'")

    def prepare(self):
        create_namastack_tables(self.folder)


RELAYS = {
    "relmq": Relmq(),
    "pipelined": RelmqPipelined(),
    "tuned": RelmqTuned(),
    "debezium": Debezium(),
    "watermill": Watermill("watermill", 1, Sizes(2000, 1000, 400, 400)),
    "watermill16": Watermill("watermill, 16 tables", 16, Sizes(8000, 1000, 4000, 400)),
    "namastack": Namastack(),
}
