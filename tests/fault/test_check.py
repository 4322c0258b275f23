#!/usr/bin/python3
"""test_check.py - the checker of the fault run finds each kind of broken promise, and nothing else.

The test uses its own database on the stack that the environment names."""
import os
import sqlite3
import subprocess
import tempfile
import unittest

import check
import check_repeats
import pymysql

HERE = os.path.dirname(os.path.abspath(__file__))
NAME = "relmq_fault_check"


class Database:
    """What check.py needs of servers.Database."""

    def __init__(self):
        stack = os.path.join(HERE, "..", "support", "stack.sh")
        begin = f"DROP DATABASE IF EXISTS {NAME}; CREATE DATABASE {NAME}; USE {NAME};\n"
        with open(os.path.join(HERE, "application/schema.sql"), encoding="utf-8") as schema:
            subprocess.run([stack, "sql", os.environ["RELMQ_STACK_DIR"]],
                           input=begin + schema.read(), text=True, check=True)
        self.connection = pymysql.connect(
            unix_socket=os.environ["RELMQ_MYSQL_SOCKET"],
            user=os.environ["RELMQ_MYSQL_ADMIN_USER"],
            password=os.environ["RELMQ_MYSQL_ADMIN_PASSWORD"],
            database=NAME,
            autocommit=True,
        )

    def ask(self, sql):
        with self.connection.cursor() as cursor:
            cursor.execute(sql)
            return cursor.fetchall()


class Check(unittest.TestCase):
    """Each test starts with three correctly handled messages in each queue, and damages that record."""

    def setUp(self):
        self.database = Database()
        self.addCleanup(lambda: self.database.ask(f"DROP DATABASE {NAME}"))
        self.store = os.path.join(tempfile.mkdtemp(), "sink.db")
        self.sink = sqlite3.connect(self.store)
        self.sink.execute("CREATE TABLE runs (n INTEGER PRIMARY KEY, id TEXT, stream INT, seq INT, says TEXT)")
        for stream in (7, 700):
            for seq in (1, 2, 3):
                self.database.ask(f"INSERT INTO written VALUES ({stream}, {seq}, '', 'test')")
        for seq in (1, 2, 3):
            self.effect(7, seq)
            self.run_of(f"id-{seq}", 700, seq)

    def effect(self, stream, seq, says=""):
        self.database.ask(f"INSERT INTO effects (stream, seq, says, attempt) VALUES ({stream}, {seq}, '{says}', 3)")

    def run_of(self, message_id, stream, seq):
        self.sink.execute("INSERT INTO runs (id, stream, seq) VALUES (?, ?, ?)", (message_id, stream, seq))
        self.sink.commit()

    def found(self, parking_holds=False):
        wrong, self.numbers = check.judge(self.database, self.store, [], [], parking_holds=parking_holds)
        return {what: messages for what, messages in wrong.items() if messages}

    def test_nothing(self):
        self.assertEqual(self.found(), {})
        self.assertEqual(self.numbers["messages"], 6)

    def test_lost(self):
        self.database.ask("DELETE FROM effects WHERE seq = 2")
        self.sink.execute("DELETE FROM runs WHERE seq = 3")
        self.sink.commit()
        self.assertEqual(self.found(), {"lost": [(7, 2), (700, 3)]})

    def test_a_message_for_the_service_counts_once(self):
        self.database.ask("INSERT INTO written VALUES (1000, 1, '', 'test')")
        self.assertEqual(self.found(), {"lost": [(1000, 1)]})

    def test_doubled(self):
        self.effect(7, 3)
        self.run_of("another id", 700, 1)
        self.assertEqual(self.found(), {"doubled": [(7, 3), (700, 1)]})

    def test_given_again_under_its_id_is_told(self):
        self.run_of("id-1", 700, 1)
        self.assertEqual(self.found(), {})
        self.assertIn(1, self.numbers.values())

    def test_unfounded(self):
        self.effect(7, 4)
        self.run_of("id-4", 700, 4)
        self.assertEqual(self.found(), {"unfounded": [(7, 4), (700, 4)]})

    def test_out_of_order(self):
        self.database.ask("UPDATE effects SET n = 100 WHERE seq = 1")
        self.assertEqual(self.found(), {"out of order": [(7, 1)]})

    def test_parked_messages_have_left_the_order(self):
        self.database.ask("INSERT INTO mended VALUES (NOW())")
        self.database.ask("UPDATE effects SET n = 100, says = 'parks' WHERE seq = 1")
        self.assertEqual(self.found(), {})

    def test_a_parked_message_that_holds_its_key_stays_in_the_order(self):
        self.database.ask("UPDATE effects SET n = 100, says = 'parks' WHERE seq = 1")
        self.assertEqual(self.found(parking_holds=True), {"out of order": [(7, 1)]})

    def repeat(self, seq, has_other_key):
        self.database.ask(f"INSERT INTO repeats VALUES ('again', 'orders', 7, {seq}, {has_other_key})")

    def test_a_repeat_under_another_key_may_be_early(self):
        self.repeat(3, has_other_key=True)
        self.database.ask("UPDATE effects SET n = -1 WHERE seq = 3")
        self.assertEqual(self.found(), {})

    def test_a_repeat_under_the_same_key_must_not_be_early(self):
        self.repeat(3, has_other_key=False)
        self.database.ask("UPDATE effects SET n = -1 WHERE seq = 3")
        self.assertEqual(self.found(), {"out of order": [(7, 1), (7, 2)]})

    def test_a_repeat_under_another_key_must_not_be_late(self):
        self.repeat(2, has_other_key=True)
        self.database.ask("UPDATE effects SET n = 100 WHERE seq = 2")
        self.assertEqual(self.found(), {"out of order": [(7, 2)]})


class CheckRepeats(unittest.TestCase):
    """Each test starts with a request that the service has claimed, and its dropped repeat, and damages that record."""

    def setUp(self):
        self.database = Database()
        self.addCleanup(lambda: self.database.ask(f"DROP DATABASE {NAME}"))
        for statement in (
                "CREATE TABLE message_inbox"
                " (consumer VARBINARY(20), msg_id VARBINARY(20), state INT, duplicate_of VARBINARY(20))",
                "INSERT INTO message_inbox VALUES ('calls', 'first', 1, NULL), ('calls', 'again', 1, 'first')",
                "INSERT INTO written VALUES (1000, 1, '', 'test'), (7, 1, '', 'test')",
                "INSERT INTO repeats VALUES ('again', 'calls', 1000, 1, TRUE)",
                "INSERT INTO claimed (stream, seq) VALUES (1000, 1)"):
            self.database.ask(statement)

    def found_after(self, *statements, **known):
        for statement in statements:
            self.database.ask(statement)
        return {what: messages for what, messages in check_repeats.judge(self.database, known).items() if messages}

    def test_nothing(self):
        self.assertEqual(self.found_after(), {})
        self.assertEqual(list(check_repeats.numbers(self.database).values()), [1, 1, 1, 1, 1])
        self.assertEqual(list(check_repeats.ahead(self.database, ["calls"]).values()), [0])

    def test_the_repeat_may_run_in_place_of_the_first(self):
        self.assertEqual(self.found_after("UPDATE message_inbox SET duplicate_of = NULLIF('again', msg_id)"), {})
        self.assertEqual(list(check_repeats.ahead(self.database, ["orders", "calls"]).values()), [0, 1])

    def test_a_lost_claim_joins_the_other_findings(self):
        self.assertEqual(self.found_after("DELETE FROM claimed", lost=[(7, 1)], unfounded=[(7, 2)]),
                         {"lost": [(7, 1), (1000, 1)], "unfounded": [(7, 2)]})

    def test_doubled(self):
        self.assertEqual(self.found_after("INSERT INTO claimed (stream, seq) VALUES (1000, 1)"),
                         {"doubled": [(1000, 1)]})

    def test_a_repeat_that_is_not_done(self):
        for change in "state = 0", "state = 1, msg_id = 'another'":
            self.assertEqual(self.found_after(f"UPDATE message_inbox SET {change} WHERE msg_id = 'again'"),
                             {check_repeats.NOT_DONE: [(1000, 1)]})

    def test_both_messages_have_run(self):
        self.assertEqual(self.found_after("UPDATE message_inbox SET duplicate_of = NULL"),
                         {check_repeats.MISCOUNTED: [("calls", 1, 0)]})

    def test_each_message_is_a_duplicate_of_the_other(self):
        self.assertEqual(self.found_after("UPDATE message_inbox SET duplicate_of = 'again' WHERE msg_id = 'first'"),
                         {check_repeats.WRONG_FIRST: [(1000, 1)], check_repeats.MISCOUNTED: [("calls", 1, 2)]})

    def test_a_duplicate_of_a_message_that_has_not_run(self):
        for change in "state = 0", "state = 1, consumer = 'orders'":
            self.assertEqual(self.found_after(f"UPDATE message_inbox SET {change} WHERE msg_id = 'first'"),
                             {check_repeats.WRONG_FIRST: [(1000, 1)]})


if __name__ == "__main__":
    unittest.main()
