#!/usr/bin/python3
"""test_check.py - the checker of the fault run finds each kind of broken promise, and nothing else.

The test uses its own database on the stack that the environment names."""
import os
import sqlite3
import subprocess
import tempfile
import unittest

import check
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

    def found(self):
        wrong, self.numbers = check.judge(self.database, self.store, [], [])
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


if __name__ == "__main__":
    unittest.main()
