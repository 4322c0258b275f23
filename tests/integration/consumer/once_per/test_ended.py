"""once_per beside a C handler that ends its transaction, crashes, takes its time, or has steps of its own."""

import signal

from tests.rig import gate

from .orders import DROPPED, EFFECTS, InPlugin, Orders, message

STEPS = "SELECT GROUP_CONCAT(entity, ':', msg_id ORDER BY entity) FROM message_step"


class Ended(InPlugin, Orders):
    def prepare(self):
        super().prepare()
        self.configure(consumer={"workers": 1})

    def test_a_handler_that_commits_and_fails_lets_no_repeat_run(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42, gate="missing", before=["COMMIT"]))
        self.run_each(message("b", 42))
        self.assertEqual((self.sql(EFFECTS), sorted(self.parked())), ("NULL", ["a", "b"]))

        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "--force", "b")
        self.until_sql(STEPS, "42:b")
        self.until_sql(EFFECTS, "42:placed:b")

    def test_a_handler_that_rolls_back_and_begins_anew_has_not_done_its_step(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42, after=["ROLLBACK", "BEGIN"]), message("b", 42))
        self.assertEqual((self.sql(EFFECTS), list(self.parked())), ("42:placed:b", ["a"]))

    def test_the_next_message_waits_for_a_handler_that_has_committed_and_still_runs(self):
        self.configure(consumer={"prefetch": 1})
        self.use(consumers="all")
        lock = self.lock_gate()
        self.consumer()
        self.write(message("a", 42, gate="slow", before=["COMMIT"]))
        self.until_running("INSERT INTO effects")

        (waits := self.folder / "waits").touch()
        self.consumer(fail=f"consumer.step_in_progress=hold:{waits}")
        self.write(message("b", 42))
        self.until(waits.read_bytes)
        waits.unlink()
        lock.sql("COMMIT")
        self.until_sql(DROPPED, "b<a")
        self.assertEqual(self.sql(EFFECTS), "42:placed:a")

    @gate
    def test_messages_that_a_batch_has_no_time_for_leave_no_rows(self):
        self.configure(consumer={"batch_time": "1ms"})
        self.use()
        self.write(*(message(f"m{n}", n, before=["DO SLEEP(0.005)"]) for n in range(30)))
        self.consumer()
        unfinished = ("SELECT COUNT(*) FROM message_step s LEFT JOIN message_inbox i USING (consumer, msg_id)"
                      " WHERE i.state IS NULL")

        def effects():
            self.assertEqual(self.number(unfinished), 0)
            return self.number("SELECT COUNT(*) FROM effects")

        self.until(effects, 30)

    def test_a_step_with_the_name_of_the_type_is_refused(self):
        """With the argument "step", the plugin takes the step "lines" for the message's id."""
        self.use(handler=self.own_handler | {"argument": "step"})
        self.consumer()
        self.run_each(message("42", 42, "lines"), message("a", 42), message("b", 42))
        self.assertEqual(self.parked(), {"42": "step lines: the queue's once_per has the same entity and step: rename"
                                               " the step, or remove once_per"})
        self.assertEqual((self.sql(EFFECTS), self.sql(DROPPED)), ("42:placed:a", "b<a"))


class Crash(InPlugin, Orders):
    servers = ("mysql",)  # the worker gets the waiting messages of a key together

    def test_a_row_that_a_crash_has_left_of_a_batch_is_no_done_step(self):
        """The COMMIT of one message makes the claims of its whole batch durable."""
        self.use(max_attempts=5)
        self.configure(consumer={"lease": "2s"})
        self.write(*(message(f"m{n}", n, key="k", after=["COMMIT"] * (n == 20)) for n in range(60)))
        self.ends(self.consumer(fail="consumer.handler_ended=kill"), -signal.SIGKILL)
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), 21)
        self.assertGreater(self.number("SELECT COUNT(*) FROM message_step"), 21)

        self.consumer()
        self.until_done(59)
        self.until(lambda: list(self.parked()), ["m20"])
        self.assertEqual(self.sql("SELECT COUNT(*), COUNT(DISTINCT order_id) FROM effects"), "60 60")
        self.assertEqual(self.sql(DROPPED), "NULL")
