"""An outage costs no message anything, whoever can work does, and what cannot start leaves the prefetch."""

import signal

from tests.integration.interceptor import Statements, error
from tests.rig import gate, manage, quick

from .calls import QUICK, Calls, done, ids
from .service import Service


class Outage(Calls):
    def costs_nothing(self, answer, concurrency, **keys):
        messages = ids(range(5), range(3))
        self.put(messages)
        self.service.follow(answer)
        self.use(concurrency, max_attempts=1, **keys)
        self.launch()
        self.until(lambda: max(map(self.service.ids().count, messages)) > 1)
        self.until(self.bottleneck, "pause")
        self.finish(messages)

    @quick
    def test_503(self):
        self.costs_nothing(lambda _: 503, None)

    def test_404(self):
        self.costs_nothing(lambda _: 404, 10)

    def test_a_program_that_ends_with_each_message(self):
        def fail(call):
            self.service.open.remove(call)
            call.link.write(b"no database\n")

        self.service.kind = "exec"
        self.costs_nothing(fail, None)

    def until_parked(self, count):
        self.until(lambda: self.status()["queues"][0]["parked"], count)
        manage("DELETE", f"queues/{self.name}/work.parked/contents")

    def test_a_lone_404_is_parked(self):
        self.put(["a.0", "a.1"])
        self.service.follow(lambda call: 404 if call.id == "a.0" else 200)
        self.use(None, max_attempts=2)
        self.launch("breaker.refusal_ms=500")
        self.until_parked(1)
        self.finish(["a.1"])
        self.assertEqual({call.attempt for call in self.service.calls}, {1, 2})

    def test_the_row_of_the_queue_has_the_start_of_an_outage(self):
        def runs():
            return self.column("SELECT failing_since IS NOT NULL FROM relmq_layout")

        self.put(["a.0"])
        self.service.follow(lambda _: 503)
        self.use(None, max_attempts=1)
        self.launch(QUICK)
        self.until(runs, [1])
        self.service.follow(done)
        self.until(runs, [0])
        self.finish(["a.0"])

    def test_a_prefetch_of_bad_messages_lets_later_ones_in(self):
        bad = ids(range(6))
        self.put(bad)
        self.put(["good.0"])
        self.service.follow(lambda call: 503 if call.id in bad else 200)
        self.use(4, {"prefetch": 4})
        self.launch(QUICK)
        self.until(self.marked, ["good.0"])
        self.finish([*bad, "good.0"])


class SteppingDown(Calls):
    def start_two(self, answer):
        """The active consumer has a service of its own."""
        self.broken = Service("http")
        self.addCleanup(self.broken.close)
        self.broken.follow(answer)
        self.use(5, handler=self.broken.handler(), max_attempts=1)
        first = self.launch(QUICK)
        self.until(self.subscribed, [True])
        self.use(5, max_attempts=1)
        self.launch(QUICK)
        self.until(self.subscribed, [True, True])
        return first

    def test_a_consumer_whose_service_fails_steps_down(self):
        first = self.start_two(lambda _: 503)
        self.put(messages := ids(range(5), range(3)))
        self.until_logged(first, "steps down")
        self.finish(messages)
        self.broken.follow(done)
        self.put(["z.0"])
        self.until(lambda: "z.0" in self.marked())
        self.stop(first)

    def test_when_all_fail_the_queue_stays(self):
        self.service.follow(lambda _: 503)
        first = self.start_two(lambda _: 503)
        self.put(messages := ids(range(5)))
        self.until(lambda: len(self.service.calls) > 5)
        self.until(lambda: [(each["subscribed"], each["wants"]["failing"]) for each in self.reports()],
                   [(True, True)] * 2)
        self.stop(first)
        self.finish(messages)

    @quick
    def test_the_next_consumer_ends_the_transaction_of_one_whose_database_is_silent(self):
        hold = self.folder / self.inbox
        hold.touch()
        self.use(None)
        self.sections["consumer"]["queues"][0]["handler"] = {"kind": "sql", "statements": ["DO 1"]}
        self.launch(f"consumer.before_commit=hold:{hold}")
        self.until(self.subscribed, [True])
        standby = self.consumer(self.sections)
        self.put(["a.0"])
        self.until(lambda: hold.stat().st_size > 0)
        self.database_gate.silent = True
        hold.unlink()
        self.until(self.marked, ["a.0"])
        self.until_logged(standby, "whose consumer has stopped reporting")
        self.kill_process()

    @gate
    def test_the_calls_and_held_keys_of_a_killed_consumer_are_free_at_once(self):
        messages = ids(range(4), range(2))
        self.put(messages)
        self.service.follow(lambda call: 500 if call.id in messages[:2] and call.attempt == 1 else None)
        self.use(10, {"lease": "10m"}, on_error="attempt")
        self.launch()
        self.until_open(4)
        self.kill_process()
        self.launch()
        self.finish(messages)

    def test_leases_name_no_lock_that_a_new_session_lacks(self):
        """Other consumers would take the worker and the key scheduler for dead, and call their open messages again."""
        names_free_lock = ("SELECT COUNT(*), SUM(name LIKE 'relmq.%%' AND IS_FREE_LOCK(name)) FROM ("
                           "SELECT SUBSTRING_INDEX(lease_owner, ':', -1) AS name FROM message_inbox WHERE consumer = %s"
                           " UNION ALL SELECT COALESCE(lease_lock, '') FROM message_deferred WHERE starts > 0) l")
        self.put(messages := ids([0]))
        self.service.follow(lambda call: 500 if call.attempt == 1 else None)
        self.use(10, {"lease": "3s"}, on_error="attempt")
        with Statements(self.database_gate.to) as proxy:
            self.database_gate.to = proxy.port
            self.launch()
            self.until(lambda: [call.attempt for call in self.service.open], [2])
            proxy.at(r"^SELECT GET_LOCK", error(), times=100)
            self.database_gate.cut()
            self.until(lambda: len(proxy.rules) <= 98)
            self.until(lambda: self.sql(names_free_lock, self.inbox), "2 0")
            self.finish(messages)
        self.assertEqual(self.service.ids(), messages * 2)


class Blocked(Calls):
    slow, others = ids([0], range(50)), ids(range(1, 6), range(2))

    def deferred(self):
        return self.column("SELECT COUNT(*) FROM message_deferred WHERE consumer = %s", self.inbox)[0]

    def lock_timeouts(self):
        """Each wait for a claim that the test has locked ends so. The programs' short waits for each other do not."""
        return self.number("SELECT `count` FROM information_schema.innodb_metrics WHERE name = 'lock_timeouts'")

    def hang(self, concurrency, fail="", size=2, keys=None, **consumer):
        self.put(self.slow, size=size)
        self.put(self.others)
        self.service.follow(lambda call: None if call.id == self.slow[0] else 200)
        self.use(concurrency, {"prefetch": 16} | consumer, **keys or {})
        self.launch(QUICK + fail)

    def pass_and_finish(self):
        self.until(self.marked, sorted(self.others))
        self.service.follow(done)
        self.put(last := ids([0], [99]))
        self.finish(self.slow + self.others + last)
        self.assertEqual(self.deferred(), 0)

    @quick
    def test_a_hanging_key_leaves_the_prefetch(self):
        self.hang(4, size=5000, memory=0)
        self.until(self.marked, sorted(self.others))
        self.until(lambda: self.column("SELECT DISTINCT payload FROM message_deferred"), ["x" * 5000])
        self.pass_and_finish()

    def test_also_without_concurrency(self):
        self.hang(None)
        self.pass_and_finish()

    def test_a_kill_during_the_move_keeps_the_order(self):
        self.hang(4, ",consumer.moved=kill")
        self.until(self.process.poll, -signal.SIGKILL)
        self.until_disconnected()
        self.launch(QUICK)
        self.pass_and_finish()

    def test_a_retry_is_still_passed(self):
        self.hang(4, keys={"on_retry": "pass", "on_error": "attempt", "max_attempts": 1000})
        self.until(self.marked, sorted(self.others))
        self.service.follow(lambda call: 500 if call.id == self.slow[0] else 200)
        self.until(self.marked, sorted(self.slow[1:] + self.others))
        self.service.follow(done)
        self.until(self.marked, sorted(self.slow + self.others))
        self.stop(self.process)
        self.assertEqual(self.service.ids(200)[len(self.others):], self.slow[1:] + self.slow[:1])

    def test_the_table_takes_only_so_many(self):
        self.hang(4, ",defer.rows_max=10")
        self.until(lambda: self.deferred() > 0)
        self.until_bottleneck_lasts(1500)
        self.assertEqual((self.deferred() <= 16, self.marked()), (True, []))
        self.finish(self.slow + self.others)

    @gate
    def test_a_locked_claim_delays_only_its_key(self):
        self.put(["mark.0", "mark.1"])
        self.use(4, {"lease": "1s"})
        self.launch()
        self.until_open(1)
        with self.session() as locker:
            locker.begin()
            locker.sql("SELECT 1 FROM message_inbox WHERE consumer = %s AND msg_id = 'mark.0' FOR UPDATE", self.inbox)
            locker.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES (%s, 'new.0')", self.inbox)
            self.service.follow(done)
            self.put(["new.0", "new.1", *self.others])
            self.until(self.marked, sorted(self.others))
            self.until(lambda: self.process.log().count("waits for a lock"), 2)
            waits = self.lock_timeouts()
            self.put(self.slow)
            self.until(self.marked, sorted(self.slow + self.others))
            self.assertEqual(self.lock_timeouts(), waits)
        self.finish(["mark.0", "mark.1", "new.0", "new.1", *self.slow, *self.others])

    @gate
    def test_a_batch_in_a_transaction_waits_for_a_locked_claim_only_once(self):
        self.put(messages := ids(range(50)))
        self.use(None, {"workers": 1})
        self.sections["consumer"]["queues"][0]["handler"] = {"kind": "sql", "statements": ["DO 1"]}
        self.sections["mysql"] = {"read_timeout": "10s"}  # the wait for a lock takes half of it
        with self.session() as locker:
            locker.begin()
            locker.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES (%s, %s)", self.inbox, messages[25])
            waits = self.lock_timeouts()
            self.launch()
            self.until(self.marked, messages[:25] + messages[26:])
            self.assertEqual(self.lock_timeouts(), waits + 1)
        self.until(self.marked, messages)
        self.stop(self.process)

    def restart_until(self, condition, has_messages):
        """A full table takes no waiting messages, so these stay in the prefetch."""
        for _ in range(20):  # the delivery limit of RabbitMQ 4 without a policy
            self.launch(QUICK + ",defer.rows_max=0")
            self.until(has_messages)
            self.stop(self.process)
            if condition():
                return
        self.fail("the messages were delivered 20 times")

    def test_restarts_move_messages_before_the_broker_parks_them(self):
        self.put(messages := [*ids(range(3), range(3)), ".keyless"])
        self.service.follow(lambda _: 503)
        self.use(4, max_attempts=1)
        self.restart_until(lambda: self.deferred() == len(messages), lambda: "fails" in self.process.log())
        self.launch()
        self.finish(messages)
        self.assertEqual(self.deferred(), 0)

    def test_restarts_do_not_park_what_a_full_partition_refuses(self):
        def limit(length):
            manage("PUT", f"policies/{self.name}/full", {"pattern": r"^work\.p\d", "apply-to": "queues",
                                                         "definition": {"max-length": length, "delivery-limit": 100}})

        first, later = ids(range(50)), ids(range(2), range(1, 20))
        self.service.follow(lambda _: 503)
        self.use(2, {"prefetch": 2}, partitions=2, max_attempts=1)
        self.put(first)
        self.launch("defer.rows_max=0")
        self.until(lambda: [each["wants"]["in_hand"] for each in self.reports() if each["partitions"]["active"]], [4])
        self.until(lambda: sum(each["ready"] or 0 for each in self.status()["queues"][0]["partitions"]["queues"]), 46)
        self.stop(self.process)
        limit(1)
        self.put(later)
        self.restart_until(lambda: self.column("SELECT refusing FROM relmq_layout")[0],
                           lambda: any(each["partitions"]["refusing"] for each in self.reports()))
        self.launch("defer.rows_max=0")
        self.until(lambda: [bool(each["partitions"]["active"]) for each in self.reports()], [True])
        self.assertEqual(self.subscribed(), [False])
        limit(10_000)
        self.finish(first + later)
