"""`relmq queue pause` and `resume`."""

import json
import signal
import subprocess

from tests.rig import forget_homes, manage, quick

from .calls import Calls, done, ids

FAST = "agreement.round_ms=200,pause.follow_ms=300,pause.starting_ms=0"


class Paused(Calls):
    def setUp(self):
        super().setUp()
        self.sql("DELETE FROM message_action")

    def relmq(self, *words, status=0, fail=FAST):
        return self.call("relmq", *words, config=self.sections, status=status, fail=fail)

    def problems(self):
        return {each["name"]: each["sentence"] for each in json.loads(self.relmq("status", "--json"))["problems"]}

    def stopped(self):
        return [each["wants"]["stopped_for_us"] > 0 for each in self.reports()]

    def join(self):
        count = len(self.reports())
        process = self.launch(FAST)
        self.until(lambda: len([each for each in self.reports() if each["wants"]["prefetch"]]), count + 1)
        return process

    def back_date(self, days):
        self.sql(f"UPDATE relmq_layout SET paused_at = paused_at - INTERVAL {days} DAY,"
                 f" finished_at = finished_at - INTERVAL {days} DAY")
        self.sql(f"UPDATE message_deferred SET created_at = created_at - INTERVAL {days} DAY,"
                 f" next_attempt_at = next_attempt_at - INTERVAL {days} DAY")

    def finish_unharmed(self, messages, *others):
        self.service.follow(done)
        self.relmq("queue", "resume", "work")
        self.until(self.marked, sorted(messages))
        for process in others:
            self.stop(process)
        self.finish(messages)
        self.assertEqual({call.attempt for call in self.service.calls}, {1})
        self.assertEqual(len(self.service.calls), len(messages))


class Pause(Paused):
    def test_all_processes_finish_their_calls_and_leave_the_queue(self):
        self.use(2, {"prefetch": 10, "report_interval": "5s"}, {"message_stuck": "200ms"})  # no report expires
        self.put(messages := ids(range(3), range(10)))
        first = self.join()
        self.until_open(2)
        second = self.join()
        first.send_signal(signal.SIGSTOP)  # or it could leave its messages to a process that has not seen the pause
        command = self.start("relmq", "queue", "pause", "work", "--why", "new\x1bprices", config=self.sections,
                             fail=FAST)
        self.until(self.stopped, [False, True])
        first.send_signal(signal.SIGCONT)
        self.until_logged(first, "is paused by hand")
        self.assertIn(f"process {first.pid} on", self.relmq("queue", "pause", "work", "--wait", "1ms", status=1))
        self.assertRaises(subprocess.TimeoutExpired, command.wait, 0)
        self.service.follow(done)
        self.assertEqual(command.wait(), 0)
        self.assertIn("2 consumer(s) have stopped", command.log())
        self.stop(first)
        self.join()
        self.until(self.stopped, [True, True])
        self.until(lambda: self.status()["queues"][0]["consumers"], 0)
        self.assertEqual(len(self.service.calls), 2)
        self.assertEqual(self.problems().keys() - {"no-consumer"}, set())
        self.assertNotIn("Queue work has", self.problems().get("no-consumer", ""))
        self.assertEqual(self.status()["queues"][0]["paused_by_hand"]["why"], "new\x1bprices")
        self.assertRegex(self.relmq("status"), r"paused by hand .* by \S+@\S+: new\\x1bprices")
        self.finish_unharmed(messages, second)
        self.assertEqual(self.column("SELECT CONCAT_WS(' ', kind, subject, state, done, why) FROM message_action"
                                     " ORDER BY id"), ["pause work 2 1 new\x1bprices", "resume work 2 1 "])

    @quick
    def test_another_queue_of_the_process_goes_on(self):
        self.use(0)
        self.sections["consumer"]["queues"].append({"queue": "next",
                                                    "handler": {"kind": "sql", "statements": ["DO 1"]}})
        self.assertIn("no consumer runs", self.relmq("queue", "pause", "work"))
        self.put(messages := ids([0], range(3)))
        self.join()
        self.put([self.inbox], "next")
        self.until(lambda: self.column("SELECT state FROM message_inbox WHERE msg_id = %s", self.inbox), [1])
        self.assertEqual(self.service.calls, [])
        self.finish_unharmed(messages)

    def test_days_cost_no_attempt_raise_no_problem_and_purge_no_id(self):
        self.use(2, alerts={"message_stuck": "1m", "keys_held": "1m"}, on_retry="hold_key", max_attempts=1000)
        self.service.follow(lambda call: {"a": 200, "b": 500, "c": 503}[call.key])
        self.join()
        self.put(["a.0", "b.0", "b.1"])
        self.until(lambda: self.column("SELECT COUNT(*) FROM message_deferred"), [2])
        self.put(["c.0"])
        self.until(lambda: self.column("SELECT failing_since IS NOT NULL FROM relmq_layout"), [1])
        self.relmq("queue", "pause", "work")
        self.stop(self.process)
        calls = len(self.service.calls)
        self.back_date(40)
        self.sql("UPDATE message_inbox SET processed_at = processed_at - INTERVAL 40 DAY WHERE msg_id = 'a.0'")
        self.sql("INSERT INTO message_inbox (consumer, msg_id, processed_at)"
                 " VALUES (%s, 'old', NOW() - INTERVAL 71 DAY)", self.inbox)
        self.join()
        self.until(self.marked, ["a.0"])
        self.assertEqual(len(self.service.calls), calls)
        self.assertEqual([each for each in self.problems().values() if "work " in each and "Many" not in each], [])
        self.service.follow(lambda _: 503)
        self.assertIn("resumed after 40d", self.relmq("queue", "resume", "work"))
        self.until(lambda: len([call for call in self.service.calls[calls:] if call.key == "c"]) > 2)
        self.assertEqual(self.problems().keys() & {"standstill", "keys-held", "queue-paused"}, set())
        self.finish(["a.0", "b.0", "b.1", "c.0"])
        self.assertEqual({call.attempt for call in self.service.calls if call.key == "c"}, {1})

    def test_the_prefetch_stays_while_returned_messages_wait(self):
        self.use(1, {"prefetch": 30})
        self.put(messages := ids([0], range(40)))
        self.join()
        self.until_open(1)
        self.relmq("queue", "pause", "work", "--wait", "0s")
        self.until(self.subscribed, [False])
        self.service.follow(done)
        self.stop(self.process)
        self.use(1, {"prefetch": 10})
        self.join()
        for _ in range(4):  # rounds, each of which mends the row
            self.sql("UPDATE relmq_layout SET inbox = NULL")
            self.until(lambda: self.column("SELECT inbox FROM relmq_layout"), [self.inbox])
        self.assertEqual(self.column("SELECT prefetch FROM relmq_layout"), [30])
        self.finish_unharmed(messages)

    def test_a_consumer_that_cannot_pause_is_named(self):
        self.use(0)
        self.relmq("queue", "pause", "work")
        self.assertNotIn("pause-ignored", self.problems())
        self.create_database(f"{self.name}_b")
        elsewhere = self.sections | {"mysql": {"database": f"{self.name}_b"}}
        self.call("relmq", "migrate", config=elsewhere)
        forget_homes(self.name)  # the other tests consume the queue with the first database
        self.addCleanup(forget_homes, self.name)
        self.consumer(elsewhere)
        self.until(lambda: "writes no report" in self.problems().get("pause-ignored", ""))
        self.assertIn("writes no report",
                      self.relmq("queue", "pause", "work", status=1, fail=FAST + ",pause.silent_ms=300"))

    def test_mistakes(self):
        self.use(0)
        self.assertIn("is not paused", self.relmq("queue", "resume", "work"))
        self.relmq("queue", "pause", "work", "--why", "é" * 400)
        self.assertIn("did you mean work?", self.relmq("queue", "pause", "wrok", status=1))
        self.back_date(3)
        self.assertIn("was told to pause 3d ago", self.relmq("queue", "pause", "work"))
        self.relmq("queue", "pause", status=2)
        self.relmq("queue", "resume", "work", "next", status=2)
        self.sql("UPDATE relmq_layout SET vhost = 'other'")
        self.assertIn("virtual host other", self.relmq("queue", "resume", "work", status=1))
        self.sql("ALTER TABLE relmq_layout RENAME COLUMN paused_at TO gone")
        self.addCleanup(self.sql, "ALTER TABLE relmq_layout RENAME COLUMN gone TO paused_at")
        self.assertIn("run `relmq migrate ", self.relmq("queue", "pause", "work", status=1))
        self.assertEqual(self.column("SELECT kind FROM message_action"), ["pause"])


class Slow(Paused):
    def test_partitions_and_a_resize_wait(self):
        self.use(2, {"prefetch": 10}, {"message_stuck": "200ms"}, partitions=2)
        old = [self.join(), self.join()]
        self.until(lambda: self.column("SELECT partitions FROM relmq_layout"), [2])
        self.service.succeed_until(20)
        self.put(messages := ids(range(8), range(10)))
        self.until(lambda: len(self.service.ids(200)), 20)
        self.relmq("queue", "pause", "work", "--wait", "0s")
        self.until(self.subscribed, [False, False])
        self.service.follow(done)
        self.relmq("queue", "pause", "work")
        calls = len(self.service.calls)
        self.put(more := ids(range(8), range(10, 15)))
        for process in old:
            self.stop(process)
        self.use(2, {"prefetch": 10}, {"message_stuck": "200ms"}, partitions=3)
        other, _ = self.join(), self.join()
        self.until(self.stopped, [True, True])
        self.assertEqual([each for each in self.problems().values() if "work " in each], [])
        self.assertEqual((len(self.service.calls), self.column("SELECT wanted FROM relmq_layout")), (calls, [2]))
        self.finish_unharmed(messages + more, other)
        self.assertEqual(self.column("SELECT wanted FROM relmq_layout"), [3])

    def test_more_pauses_than_the_broker_allows_deliveries(self):
        policy = {"pattern": "^work$", "apply-to": "queues", "definition": {"delivery-limit": 20}}
        manage("PUT", f"policies/{self.name}/order", policy)
        self.use(1, {"prefetch": 40})
        self.put(messages := ids([0], range(40)))
        consumer = self.join()
        for pauses in range(1, 25):
            self.until_open(1)
            self.relmq("queue", "pause", "work", "--wait", "0s")
            # A call from message_deferred can begin before the consumer has subscribed again.
            self.until(lambda: consumer.log().count("is paused by hand"), pauses)
            self.until(self.subscribed, [False])
            self.service.release(self.service.open_ids()[0])
            self.until(self.stopped, [True])
            self.relmq("queue", "resume", "work")
        self.finish_unharmed(messages)
