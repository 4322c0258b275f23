"""What a handler may cost those beside it: the application, and the other queues of its consumer."""

import re
import signal
import struct
from pathlib import Path

from tests.integration.interceptor import Recorder, Statements, cost
from tests.rig import gate

from .shop import KINDS, STOP, Shop


class OwnIds(Statements):
    """A proxy that gives each connection an id of its own, as ProxySQL does."""

    def _answers(self, link, stream):
        answer = link.answer

        def greet(data):
            at = data.index(0, 4) + 1
            link.answer = answer
            answer(data[:at] + struct.pack("<I", 4_000_000 + len(self.links)) + data[at + 4:])

        link.answer = greet
        super()._answers(link, stream)


class Application(Shop):
    servers = ("mysql",)

    def test_the_server_frees_the_locks_of_a_frozen_consumer(self):
        self.sql("CREATE TABLE stock (id INT PRIMARY KEY, n INT); INSERT INTO stock VALUES (1, 0)")
        self.use("UPDATE stock SET n = n + 1", STOP)
        with self.holding(STOP):
            self.write(1)
            consumer = self.start("relmq", "run")
            self.until_running(STOP[:12], 1)
            consumer.send_signal(signal.SIGSTOP)
            self.addCleanup(consumer.send_signal, signal.SIGCONT)

        # With the minute that other sessions get, this statement would fail.
        self.sql("SET innodb_lock_wait_timeout = 20; UPDATE stock SET n = n + 10")
        consumer.send_signal(signal.SIGCONT)
        self.until_done(1)
        self.assertEqual(self.number("SELECT n FROM stock"), 11)

    def test_a_session_that_idles_gets_its_minute_back(self):
        self.use("DO 0", workers=1)
        proxy = self.enterContext(Recorder(self.config["mysql"]["port"]))
        self.write(1)
        self.start("relmq", "run", config={"mysql": {"port": proxy.port}})

        limit = r"^SET SESSION wait_timeout = (\d+)"
        self.until(lambda: re.findall(limit, "\n".join(proxy.requests), re.M), ["8", "60"])

    def test_a_named_lock_ends_with_the_transaction_behind_a_proxy(self):
        self.sql("CREATE TABLE got (n INT)")
        proxy = self.enterContext(OwnIds(self.config["mysql"]["port"]))

        for done, kind in enumerate(KINDS, 1):
            self.use("INSERT INTO got VALUES (GET_LOCK(DATABASE(), 0))", kind=kind)
            process = self.start("relmq", "run", config={"mysql": {"port": proxy.port}})
            self.write(1)
            self.until_done(done)
            self.until_sql("SELECT IS_FREE_LOCK(DATABASE())", 1)
            self.stop(process)
        self.assertEqual(self.sql("SELECT SUM(n) FROM got"), "3")

    def test_a_server_that_tracks_transactions_costs_no_statement(self):
        def statements(tracking):
            self.set_global("session_track_transaction_info", tracking)
            self.sql("DELETE FROM message_inbox")
            self.write(*range(50))
            self.relay()

            proxy = self.enterContext(Recorder(self.config["mysql"]["port"]))
            consumer = self.start("relmq-consumer", config={"mysql": {"port": proxy.port}})
            self.until_done(50)
            self.stop(consumer)
            self.assertNotIn("changes its session", consumer.log())
            return cost([text for text in proxy.requests if "session_track" in text])

        self.use(STOP, workers=1)
        self.assertEqual(statements("CHARACTERISTICS"), statements("OFF"))

    @gate
    def test_setup_and_try_name_a_write_that_locks_what_it_reads(self):
        said = 'queue q: statement 1: .* locks all rows that it reads.*"isolation": "read committed"'
        self.sql("CREATE TABLE totals (n INT)")
        total = "INSERT INTO totals SELECT SUM(passed) FROM stops"

        for locks in (total, "UPDATE totals SET n = (SELECT MAX(passed) FROM stops)", "SET @n = (SELECT 1 FROM stops)",
                      "UPDATE totals JOIN stops SET n = passed",
                      "DELETE FROM totals WHERE n IN (SELECT passed FROM stops)"):
            self.assertRegex(self.use(locks), said)
            self.assertRegex(self.call("relmq", "try", "q", "{}"), said)

        for harmless in ("INSERT INTO totals SELECT 1 FROM DUAL", "DELETE FROM totals", "SELECT 1 INTO @n FROM stops",
                         "INSERT INTO totals SELECT EXTRACT(DAY FROM NOW())", total + " FOR UPDATE"):
            self.assertNotIn("locks", self.use(harmless))
        for level in "read committed", "repeatable read":
            self.assertNotIn("locks", self.use(total, isolation=level))

        self.set_global(self.level_variable(), "READ-COMMITTED")
        self.assertNotIn("locks", self.use(total))


class Queues(Shop):
    """The queue `slow` has a backlog before the queue `quick` gets its messages."""

    def two_queues(self, slow_statement):
        statements = {"slow": slow_statement, "quick": "DO 0"}
        self.configure(consumer={"queues": [{"queue": name, "handler": {"kind": "sql", "statements": [statement]}}
                                            for name, statement in statements.items()]})
        self.call("relmq", "setup")
        self.start("relmq-publisher")

    def send(self, queue, count, keys):
        rows = ",".join(f"('{queue}', '{queue}{n % keys}', '')" for n in range(count))
        self.sql("INSERT INTO message_outbox (routing_key, business_key, payload) VALUES " + rows)
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)

    def done(self, queue):
        return self.number("SELECT COUNT(*) FROM message_inbox WHERE state = 1 AND consumer = %s", queue)

    def overtakes(self, keys):
        """By turns, each quick message would wait for a slow one."""
        self.two_queues("DO SLEEP(0.5)")
        self.send("slow", 400, keys=400)
        self.start("relmq-consumer")
        self.until(lambda: self.done("slow"))

        self.send("quick", 1000, keys)
        self.until(lambda: self.done("quick"), 1000)
        slow = self.done("slow")
        self.assertLess(slow, 200)
        self.until(lambda: self.done("slow") > slow + 8)

    def test_a_quick_queue_does_not_fall_to_the_pace_of_a_slow_one(self):
        self.overtakes(keys=1000)

    def test_nor_does_one_with_few_keys(self):
        self.overtakes(keys=10)

    def test_a_worker_stays_free_while_a_table_is_locked(self):
        self.two_queues(f"{STOP} + SLEEP(0.1)")
        self.send("slow", 400, keys=400)
        self.start("relmq-consumer")
        for n in range(20):  # the consumer learns which queue is the slower one
            self.send("quick", 1, keys=1)
            self.until(lambda: self.done("quick"), n + 1)

        with self.holding(STOP):
            self.until_running(STOP[:12], 3)
            self.send("quick", 200, keys=200)
            self.until(lambda: self.done("quick"), 220)
            self.until_running(STOP[:12], 3)


class QueuesWithoutBroker(Queues):
    servers = ("mysql",)


class Memory(Shop):
    def test_a_backlog_in_the_first_queue_stays_within_consumer_memory(self):
        names = ["first", *(f"empty{n}" for n in range(8))]
        self.configure(consumer={"memory": 16 << 20, "spill_directory": str(self.folder), "queues": [
            {"queue": name, "handler": {"kind": "sql", "statements": ["DO 0"]}} for name in names]})
        self.call("relmq", "setup")
        for _ in range(60):
            self.sql("INSERT INTO message_outbox (routing_key, payload) VALUES ('first', REPEAT('x', 4 << 20))")
        self.relay()

        consumer = self.start("relmq-consumer")
        self.until_done(60)
        peak_kib = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{consumer.pid}/status").read_text())[1])
        if "libasan" not in Path(f"/proc/{consumer.pid}/maps").read_text():  # which keeps freed memory
            self.assertLess(peak_kib >> 10, 130)
