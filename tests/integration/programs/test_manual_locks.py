"""No statement that we give to users makes a writer, the relay or a consumer wait, however long its transaction is
open. Each block of SQL is run under REPEATABLE READ, so a new block is checked without a change here."""

import itertools
import re

from pymysql import IntegrityError, OperationalError
from pymysql.constants import ER

from tests.rig import Case, quick
from tests.support import manual, manual_sql

HANDLER = {"kind": "sql", "statements": ["INSERT INTO effects VALUES (:payload.n)"]}
TARGET = ("INSERT INTO message_outbox (msg_id, routing_key, payload, next_retry_at)"
          " VALUES ('reminder-17', 'orders', '{}', NOW(6) + INTERVAL 1 HOUR)")
DELETE_OF_0_5 = ("DELETE FROM message_outbox"
                 " WHERE msg_id = 'reminder-17' AND status = 4 AND next_retry_at > NOW(6) + INTERVAL 1 MINUTE")
ARGUMENTS = "(SELECT 'r' AS reply_to, 'c' AS correlation_id, '{}' AS reply_headers, '' AS body) arguments"


def runnable(statement):
    """Takes a statement out of its trigger or procedure, and gives its parameters a value."""
    if statement.startswith("CREATE PROCEDURE"):
        statement = statement.replace("FROM DUAL", f"FROM {ARGUMENTS}")
    if statement.startswith("CREATE"):
        statement = statement[statement.index("INSERT INTO"):]
    statement = re.sub(r"\b(NEW|OLD)\.\w+|(?<=[( ]):[a-z][\w.]*|\?", "'1'", statement)
    return statement.replace(" relmq.", " ")


class Elsewhere(Case):
    servers = ()

    @quick
    def test_each_statement_outside_a_block_is_of_a_kind_that_a_block_has(self):
        """Put any other statement into a block of SQL in the manual, where the tests below run it."""
        claim, _ = manual.blocks("docs/guides/HANDLERS.md", "Make an external effect happen once")
        claims = re.escape(claim.strip()).replace(r"\?", r"[?:%$\w]+")
        unchecked = [(path, statement) for path, text in manual_sql.sources() for statement in manual_sql.others(text)
                     if not (manual_sql.only_reads(statement) or manual_sql.only_adds_messages(statement)
                             or re.match(claims, statement))]
        self.assertEqual(unchecked, [])

    @quick
    def test_statements_that_lock_are_found(self):
        for text in ('run("DELETE FROM message_outbox WHERE msg_id = ?")',
                     "Run UPDATE relmq.message_parked SET a = 1.",
                     '"SELECT id FROM message_inbox"\n" FOR UPDATE"', "SET @n = (SELECT 1 FROM message_saga)",
                     "INSERT INTO message_outbox (payload) SELECT payload FROM message_parked"):
            found, = manual_sql.others(text)
            self.assertFalse(manual_sql.only_reads(found) or manual_sql.only_adds_messages(found), text)


class NeededIndexes(Case):
    servers = ("mysql",)
    shared = True

    def prepare(self):
        self.without_broker()
        # A lock wait of the relay would last a quarter of this lease, and so outlast the test's deadline.
        self.configure(consumer={"queues": [{"queue": "orders", "handler": HANDLER}]},
                       publisher={"lease": "10m"}, mysql={"read_timeout": "10m"})
        self.keep_session()
        self.sql("CREATE TABLE effects (n INT PRIMARY KEY); CREATE TABLE customers (id INT PRIMARY KEY, name TEXT);"
                 "CREATE TABLE orders (id INT PRIMARY KEY); INSERT INTO orders VALUES (42);"
                 "INSERT INTO customers VALUES (1, 'anna'), (2, 'ben'); SET innodb_lock_wait_timeout = 1")
        self.call("relmq", "setup")
        self.numbers = itertools.count()
        self.addCleanup(self.stop, self.start("relmq", "run"))

    def fill(self, rows):
        """Leaves the outbox with so many rows that are scheduled for tomorrow."""
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 0", 0)
        self.sql("TRUNCATE message_outbox")
        if rows:
            self.sql("INSERT INTO message_outbox (routing_key, payload, next_retry_at) VALUES "
                     + ",".join(["('orders', '{}', NOW(6) + INTERVAL 1 DAY)"] * rows))
            self.sql("ANALYZE TABLE message_outbox")

    def others_work(self):
        """Writes messages of each kind and a claim, and waits for the effects of those that are due."""
        for due in "NULL", "NOW(6)":
            n = next(self.numbers)
            self.sql("INSERT INTO message_outbox (routing_key, payload, next_retry_at)"
                     f" VALUES ('orders', JSON_OBJECT('n', {n}), {due})")
        for msg_id in "reminder-16", "reminder-18":
            self.sql(TARGET.replace("reminder-17", msg_id))
            self.sql(f"DELETE FROM message_outbox WHERE id = {self.db.insert_id()}")
        self.sql(f"INSERT INTO message_inbox (consumer, msg_id) VALUES ('1', '0-{n}'), ('1', '2-{n}')")
        self.until_sql(f"SELECT COUNT(*) FROM effects WHERE n >= {n - 1}", 2)
        self.until_sql("SELECT COUNT(*) FROM message_outbox WHERE status = 0", 0)

    def open_transaction(self, level="REPEATABLE READ"):
        session = self.session()
        session.sql(f"SET SESSION TRANSACTION ISOLATION LEVEL {level}; START TRANSACTION WITH CONSISTENT SNAPSHOT;"
                    "SET @from = 0")
        return session

    def check(self, statements, meanwhile=None):
        with self.open_transaction() as user:
            if meanwhile:
                self.sql(meanwhile)
            user.sql("SET @stored_id = %s", self.stored_id)
            try:
                for statement in statements:
                    user.sql(runnable(statement))
            except OperationalError as error:  # the manual names this effect of innodb_snapshot_isolation
                if not meanwhile or error.args[0] != ER.CHECKREAD:
                    raise
            self.others_work()
            user.sql("ROLLBACK")

    def test_each_block_on_a_filled_outbox(self):
        self.fill(2000)
        self.stored_id = self.number(TARGET + "; SELECT LAST_INSERT_ID()")
        blocks = list(manual_sql.blocks())
        self.assertGreater(len(blocks), 25)
        for path, statements in blocks:
            with self.subTest(path=path, statements=statements):
                self.check(statements)

    def test_a_claim_of_an_id_that_is_there(self):
        claim, _ = manual.blocks("docs/guides/HANDLERS.md", "Make an external effect happen once")
        self.sql(runnable(claim))
        self.addCleanup(self.sql, "DELETE FROM message_inbox WHERE consumer = '1' AND msg_id = '1'")
        with self.open_transaction() as user:
            with self.assertRaises(IntegrityError):
                user.sql(runnable(claim))
            self.others_work()
            user.sql("ROLLBACK")

    def test_each_block_that_seeks_a_row_whatever_has_become_of_the_row(self):
        """The server chooses its index by the table's size, and locks gaps where it finds no row."""
        blocks = [statements for _, statements in manual_sql.blocks() if "reminder-17" in statements[0]]
        self.assertTrue(blocks)
        gone = "DELETE FROM message_outbox WHERE msg_id = 'reminder-17'"
        taken = "UPDATE message_outbox SET status = 3 WHERE msg_id = 'reminder-17'"
        for rows in 0, 2000:
            self.fill(rows)
            for statements, (before, meanwhile) in itertools.product(
                    blocks, ((None, None), (gone, None), (None, gone), (None, taken))):
                with self.subTest(rows=rows, statements=statements, before=before, meanwhile=meanwhile):
                    self.stored_id = self.number(f"{gone}; {TARGET}; SELECT LAST_INSERT_ID()")
                    self.sql(before or "DO 0")
                    self.check(statements, meanwhile)

    def test_the_delete_of_release_0_5_stops_writers_unless_it_runs_under_read_committed(self):
        self.fill(2000)
        self.sql(TARGET)
        with self.open_transaction() as user, self.assertRaises(OperationalError) as waited:
            user.sql(DELETE_OF_0_5)
            self.sql("INSERT INTO message_outbox (routing_key, payload, next_retry_at)"
                     " VALUES ('orders', '{}', NOW(6) + INTERVAL 2 DAY)")
        self.assertEqual(waited.exception.args[0], ER.LOCK_WAIT_TIMEOUT)
        with self.open_transaction("READ COMMITTED") as user:
            user.sql(DELETE_OF_0_5)
            self.others_work()
            user.sql("ROLLBACK")


class AllIndexes(NeededIndexes):
    def prepare(self):
        self.call("relmq", "migrate", "--indexes", "all")
        super().prepare()
