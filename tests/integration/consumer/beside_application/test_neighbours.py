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

    def test_a_longer_limit_of_the_server_for_transactions_does_not_win(self):
        for name in "idle_transaction_timeout", "idle_write_transaction_timeout":
            if self.has_variable(name):  # MySQL has neither
                self.set_global(name, 600)
        self.test_the_server_frees_the_locks_of_a_frozen_consumer()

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

    def locks_stops(self, statement, level):
        with self.database.session() as session:
            session.sql(f"SET SESSION TRANSACTION ISOLATION LEVEL {level}; BEGIN; {statement}")
            is_locked = not self.sql("SELECT 1 FROM stops FOR UPDATE SKIP LOCKED")
            session.sql("ROLLBACK")
        return is_locked

    def test_the_warning_of_locks_says_what_the_server_does(self):
        self.sql("CREATE TABLE totals (n INT); INSERT INTO totals VALUES (7); CREATE PROCEDURE take(n INT) DO n")
        total = "(SELECT SUM(passed) FROM stops)"
        array = "JSON_TABLE('[0]', '$[*]' COLUMNS (i INT PATH '$')) j"

        for statement in (f"UPDATE totals SET n = {total}", f"SET @n = {total}", f"CALL take({total})",
                          f"INSERT INTO totals VALUES ({total})", f"DELETE FROM totals WHERE n > {total}",
                          "UPDATE totals JOIN stops SET n = passed", "UPDATE totals, stops SET n = passed",
                          "DELETE totals FROM totals, stops", "DELETE FROM totals USING totals, stops",
                          f"INSERT INTO totals SELECT passed FROM {array}, stops",
                          "INSERT INTO totals SELECT passed FROM (SELECT 1) one, stops",
                          f"INSERT INTO totals SELECT 1 FROM ({array}, stops)",
                          f"INSERT INTO totals SELECT i FROM {array}", "INSERT INTO totals SELECT 1 FROM DUAL",
                          "INSERT INTO totals WITH one AS (SELECT 1 i) SELECT i FROM one", "DELETE FROM totals",
                          "INSERT INTO totals VALUES (1), (2) ON DUPLICATE KEY UPDATE n = 1, n = 2",
                          "SELECT 1 INTO @n FROM stops", "INSERT INTO totals SELECT EXTRACT(DAY FROM NOW())"):
            said = self.use(statement)
            self.assertEqual("locks all rows" in said, self.locks_stops(statement, "REPEATABLE READ"), statement)
            if self.locks_stops(statement, "READ COMMITTED"):
                self.assertIn("at any isolation level", said, statement)

    @gate
    def test_setup_and_try_name_a_write_that_locks_what_it_reads(self):
        said = 'queue q: statement 1: .* locks all rows that it reads.*"isolation": "read committed"'
        self.sql("CREATE TABLE totals (n INT)")
        total = "INSERT INTO totals SELECT SUM(passed) FROM stops"

        self.assertRegex(self.use(total), said)
        self.assertRegex(self.call("relmq", "try", "q", "{}"), said)

        self.assertNotIn("locks", self.use(total + " FOR UPDATE"))
        for level in "read committed", "repeatable read":
            self.assertNotIn("locks", self.use(total, isolation=level))

        self.set_global(self.level_variable(), "READ-COMMITTED")
        self.assertNotIn("locks", self.use(total))


class Queues(Shop):
    """The queue `slow` has a backlog before the queue `quick` gets its messages."""

    def two_queues(self, slow_statement, **more):
        statements = {"slow": slow_statement, "quick": "DO 0"} | more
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

    def test_several_slow_queues_all_go_on_beside_a_quick_one(self):
        names = "slow", "second", "third"
        self.two_queues("DO SLEEP(0.5)", second="DO SLEEP(0.5)", third="DO SLEEP(0.1)")
        for name in names:
            self.send(name, 400, keys=400)
        self.start("relmq-consumer")
        self.until(lambda: all(map(self.done, names)))

        self.send("quick", 1000, keys=1000)
        self.until(lambda: self.done("quick"), 1000)
        before = {name: self.done(name) for name in names}
        self.assertLess(max(before.values()), 300)
        self.until(lambda: all(self.done(name) > before[name] + 2 for name in names))

    def test_a_rare_quick_message_costs_the_slow_queue_no_worker(self):
        self.two_queues("DO SLEEP(IF(IS_FREE_LOCK(DATABASE()), 0.2, 20))")
        self.send("slow", 400, keys=400)
        self.start("relmq-consumer")
        self.until(lambda: self.done("slow"))

        self.send("quick", 1, keys=1)
        self.until(lambda: self.done("quick"), 1)
        self.session().sql("DO GET_LOCK(DATABASE(), 0)")
        self.until_running("DO SLEEP", 4)

    def test_waits_for_a_lock_are_short_until_a_long_one_has_got_its_lock(self):
        self.two_queues("UPDATE stops SET passed = @@innodb_lock_wait_timeout")
        consumer = self.start("relmq-consumer")
        self.send("slow", 1, keys=1)
        self.until_sql("SELECT passed FROM stops", 1)
        self.send("quick", 1, keys=1)  # a busy neighbour must not keep the waits short

        long_waits = "SELECT COUNT(*) FROM information_schema.PROCESSLIST WHERE db = DATABASE()" \
                     " AND info LIKE 'UPDATE stops%' AND time >= 3"
        with self.holding(STOP):
            self.send("slow", 1, keys=1)
            self.until_sql(long_waits, 1)
        self.until_sql("SELECT passed FROM stops", 10)
        self.assertNotIn("waits for a lock", consumer.log())

        self.sql("UPDATE stops SET passed = 0")
        self.send("slow", 1, keys=1)
        self.until_sql("SELECT passed FROM stops", 10)

    def test_no_wait_is_cut_short_where_a_rollback_would_leave_a_write(self):
        self.allow_tables_without_transactions()
        self.sql("CREATE TABLE journal (n INT) ENGINE = MyISAM;"
                 "CREATE PROCEDURE hidden () INSERT INTO journal VALUES (1);"  # relmq's account may not read it
                 "CREATE TRIGGER journal BEFORE UPDATE ON stops FOR EACH ROW CALL hidden()")
        self.two_queues("UPDATE stops SET passed = @@innodb_lock_wait_timeout")
        self.start("relmq-consumer")
        self.send("slow", 1, keys=1)
        self.until_sql("SELECT passed FROM stops", 10)

    def test_the_quick_queue_goes_on_while_a_table_is_locked(self):
        self.two_queues(STOP)
        with self.holding(STOP):
            self.send("slow", 400, keys=400)
            self.start("relmq-consumer")
            self.until_running(STOP[:12], 4)

            self.send("quick", 1000, keys=1000)
            self.until(lambda: self.done("quick"), 1000)
        self.until(lambda: self.done("slow"), 400)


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

        consumer = self.start("relmq-consumer", fail="program.dumpable=1")
        self.until_done(60)
        peak_kib = int(re.search(r"VmHWM:\s*(\d+)", Path(f"/proc/{consumer.pid}/status").read_text())[1])
        if not re.search("lib[at]san", Path(f"/proc/{consumer.pid}/maps").read_text()):  # sanitizers need much more
            self.assertLess(peak_kib >> 10, 130)
