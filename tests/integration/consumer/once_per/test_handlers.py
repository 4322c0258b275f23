"""once_per gives each step of an order one effect, with every kind of handler, with and without a broker."""

import random

from tests.rig import BUILD, ENV, SOURCE, gate, quick

from .orders import (CALLS, DROPPED, EFFECTS, ByExec, ByHttp, InPlugin, InProcedure, InSql, InSqlBatches, Orders,
                     message)


class AnyHandler:
    def test_each_type_runs_once_for_an_order(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42), message("b", "42"), message("c", 42, "cancelled"), message("d", 43),
                      message("e", 42, "cancelled"))
        self.assertEqual(self.sql(EFFECTS), "42:placed:a,42:cancelled:c,43:placed:d")
        self.assertEqual(self.sql(DROPPED), "b<a,e<c")
        self.assertEqual(self.sql("SELECT entity, step, msg_id FROM message_step ORDER BY msg_id"),
                         "42 placed a\n42 cancelled c\n43 placed d")

    def test_a_parked_message_stops_no_later_one_and_its_replay_is_the_duplicate(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42, gate="missing"))
        self.assertEqual(list(self.parked()), ["a"])
        self.run_each(message("b", 42))

        self.sql("INSERT INTO gates VALUES ('missing')")
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes")
        self.until_sql(DROPPED, "a<b")
        self.assertEqual((self.sql(EFFECTS), self.parked()), ("42:placed:b", {}))

    def test_a_message_that_awaits_its_retry_stops_no_later_one(self):
        self.use(max_attempts=1000, tiers=["1s"])
        self.consumer()
        self.write(message("a", 42, gate="missing"))
        self.until_sql("SELECT COUNT(*) FROM message_failure", 1)
        self.write(message("b", 42))
        self.until_sql(DROPPED, "a<b")
        self.assertEqual(self.sql(EFFECTS), "42:placed:b")

    def test_a_backlog_of_repeats_in_two_consumers(self):
        self.use(**self.for_two())
        backlog = [message(f"m{order}-{copy}", order) for order in range(100) for copy in range(1 + order % 3)]
        random.Random(1).shuffle(backlog)
        self.write(*backlog)
        self.consumer()
        self.consumer()

        self.until_done(len(backlog))
        self.assertEqual(self.sql("SELECT COUNT(*), COUNT(DISTINCT order_id) FROM effects"), "100 100")
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_inbox d JOIN effects e ON e.msg_id = d.duplicate_of"
                                     " AND d.msg_id LIKE CONCAT('m', e.order_id, '-%')"), len(backlog) - 100)
        self.until(lambda: self.counted("once_per_drops"), len(backlog) - 100)
        self.assertEqual((self.counted("retried"), self.parked()), (0, {}))

    def for_two(self):
        return {"consumers": "all"} if "rabbitmq" in self.servers else {}

    def race(self):
        """Holds "a" up in one process, and gives "b" to another. Returns the gate's lock and the first process."""
        self.use(**self.for_two() | ({"concurrency": 1} if "concurrency" in self.keys else {}))
        self.configure(consumer={"workers": 1, "prefetch": 1, "lease": "2s"})
        # Beside another queue, "a" would give its step up after a second's wait, and "b" could take it.
        self.config["consumer"]["queues"] = [q for q in self.config["consumer"]["queues"] if q["queue"] == "orders"]
        lock = self.lock_gate()
        first = self.consumer()
        self.write(message("a", 42, gate="slow"))
        self.until_running("INSERT INTO effects")

        self.start_second()
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), 0)
        return lock, first

    def test_of_two_at_once_the_second_runs_if_the_first_fails(self):
        lock, _ = self.race()
        lock.sql("DELETE FROM gates WHERE name = 'slow'; COMMIT")
        self.until_sql(EFFECTS, "42:placed:b")
        self.until(lambda: list(self.parked()), ["a"])

    def test_of_two_at_once_the_second_is_dropped_if_the_first_commits(self):
        lock, _ = self.race()
        lock.sql("COMMIT")
        self.until_sql(DROPPED, "b<a")
        self.assertEqual(self.sql(EFFECTS), "42:placed:a")

    def test_of_two_at_once_one_runs_if_the_first_process_is_killed(self):
        lock, first = self.race()
        first.kill()
        first.wait()
        lock.sql("COMMIT")
        self.until_done(2)
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), 1)
        self.assertIn(self.sql(DROPPED), ("a<b", "b<a"))


class InTransaction(AnyHandler):
    def start_second(self):
        self.consumer()
        self.write(message("b", 42))
        self.until_running("INSERT INTO message_step", "X'62'")

    def test_a_failure_leaves_no_row(self):
        self.use()
        self.write(*(message(f"m{n}", n, gate="missing" if n == 7 else "open") for n in range(20)))
        self.consumer()
        self.until_done(19)
        self.until(lambda: list(self.parked()), ["m7"])
        self.assertEqual(self.sql("SELECT COUNT(*), SUM(entity = '7') FROM message_step"), "19 0")


class External(AnyHandler):
    def start_second(self):
        (waits := self.folder / "waits").touch()
        self.consumer(fail=f"consumer.step_in_progress=hold:{waits}")
        self.write(message("b", 42))
        self.until(waits.read_bytes)
        waits.unlink()
        self.assertEqual(self.sql(CALLS), "a as a")

    def test_a_call_that_has_committed_and_failed_is_not_repeated_by_the_next_message(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42, gate="fails after commit"), message("b", 42), message("c", 42))
        self.assertEqual((self.sql(EFFECTS), self.sql(CALLS)), ("42:placed:a", "a as a,b as a"))
        self.assertEqual(self.sql(DROPPED), "c<b")
        self.until_sql("SELECT COUNT(*) FROM mails", 1)

    def test_a_rejected_first_call_leaves_no_row_and_no_key(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42, gate="rejects"))
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_step"), 0)
        self.run_each(message("b", 42))
        self.assertEqual(self.sql(CALLS), "a as a,b as b")

    def test_a_later_rejection_keeps_the_key_of_a_call_that_may_have_committed(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42, gate="fails after commit"), message("b", 42, gate="rejects"), message("c", 42))
        self.assertEqual((self.sql(EFFECTS), self.sql(CALLS)), ("42:placed:a", "a as a,b as a,c as a"))


class NoBroker:
    servers = ("mysql",)


class Sql(InSql, InTransaction, Orders):
    @quick
    def test_each_type_runs_once_for_an_order(self):
        super().test_each_type_runs_once_for_an_order()

    @gate
    def test_of_two_at_once_the_second_runs_if_the_first_fails(self):
        super().test_of_two_at_once_the_second_runs_if_the_first_fails()


class SqlBatches(InSqlBatches, InTransaction, Orders):
    @quick
    def test_a_backlog_of_repeats_in_two_consumers(self):
        super().test_a_backlog_of_repeats_in_two_consumers()


class Procedure(InProcedure, InTransaction, Orders):
    pass


class Plugin(InPlugin, InTransaction, Orders):
    @gate
    def test_each_type_runs_once_for_an_order(self):
        super().test_each_type_runs_once_for_an_order()


class Embedded(InPlugin, InTransaction, Orders):
    """A program in C, with a function for batches."""

    source = "embedded.c"
    compiler = ENV.get("RELMQ_CC", "cc"), "-std=c11"

    def handler(self):
        self.call(*self.compiler, "-Wall", "-Wextra", "-Werror", "-o", "program",
                  SOURCE / "tests/integration/consumer/once_per" / self.source, f"-I{SOURCE}/include",
                  *ENV["RELMQ_CLIENT_FLAGS"].split(), f"-L{BUILD}", "-lrelmq", f"-Wl,-rpath,{BUILD}", timeout=300)
        return {"kind": "embedded"}

    def consumer(self, **options):
        self.configure()
        return self.start("./program", self.file, **options)


class EmbeddedCxx(Embedded):
    source = "embedded.cpp"
    compiler = "g++", "-std=c++17"


class Http(ByHttp, External, Orders):
    @quick
    def test_a_call_that_has_committed_and_failed_is_not_repeated_by_the_next_message(self):
        super().test_a_call_that_has_committed_and_failed_is_not_repeated_by_the_next_message()

    @gate
    def test_a_rejected_first_call_leaves_no_row_and_no_key(self):
        super().test_a_rejected_first_call_leaves_no_row_and_no_key()


class HttpConcurrent(ByHttp, External, Orders):
    keys = {"concurrency": 8}

    @gate
    def test_of_two_at_once_the_second_is_dropped_if_the_first_commits(self):
        super().test_of_two_at_once_the_second_is_dropped_if_the_first_commits()


class Exec(ByExec, External, Orders):
    pass


class ExecConcurrent(ByExec, External, Orders):
    keys = {"concurrency": 8}


class SqlWithoutBroker(NoBroker, InSql, InTransaction, Orders):
    pass


class SqlBatchesWithoutBroker(NoBroker, InSqlBatches, InTransaction, Orders):
    pass


class PluginWithoutBroker(NoBroker, InPlugin, InTransaction, Orders):
    pass


class HttpWithoutBroker(NoBroker, ByHttp, External, Orders):
    keys = {"concurrency": 8}


class ExecWithoutBroker(NoBroker, ByExec, External, Orders):
    pass


class Partitions(InSqlBatches, Orders):
    def for_two(self):
        return {"partitions": 4}

    def use(self, **keys):
        super().use(**keys)
        consumer = self.consumer()
        self.until_sql("SELECT partitions FROM relmq_layout WHERE queue = 'orders'", 4)
        self.stop(consumer)

    test_a_backlog_of_repeats_in_two_consumers = AnyHandler.test_a_backlog_of_repeats_in_two_consumers


class PartitionsByHttp(ByHttp, Partitions):
    keys = {"concurrency": 8}
