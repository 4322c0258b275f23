"""`concurrency`, seen from the service. No test depends on how fast anything is."""

import json
import signal
import time

from tests.rig import gate, quick

from .calls import Calls, done, ids


class Http(Calls):
    kills = 6  # more than max_attempts
    short_timeout = "1s"

    def test_as_many_calls_as_concurrency_on_few_sessions(self):
        messages = ids(range(600), range(3))
        self.put(messages)
        self.use(500)
        self.launch()
        self.until_open(500)
        self.until(self.bottleneck, "concurrency")
        for msg_id in self.service.open_ids()[:3]:
            self.service.release(msg_id)
            self.until_open(500)
        self.finish(messages)
        self.assertEqual((self.service.most, len(self.service.calls)), (500, len(messages)))
        self.assertLessEqual(self.database_gate.most, 8)

    def fill_the_window(self, fail=""):
        self.put(messages := ids(range(200)))
        self.use(100)
        self.launch(fail)
        self.until_open(100)
        return messages

    @gate
    def test_the_answers_of_a_full_window_share_their_commits(self):
        messages = self.fill_the_window(fail="calls.gather_us=600000000")
        for msg_id in (answered := self.service.open_ids()[:32]):
            self.assertEqual(self.marked(), [])
            self.service.release(msg_id)
        self.until_open(100)
        self.assertEqual(self.marked(), answered)
        times = "SELECT COUNT(DISTINCT processed_at) FROM message_inbox WHERE consumer = %s AND msg_id IN %s"
        for batch in answered, self.service.ids()[100:]:
            self.assertEqual(self.column(times, self.inbox, batch), [1])
        self.finish(messages)

    def test_a_single_answer_of_a_full_window_is_marked(self):
        messages = self.fill_the_window()
        self.service.release(messages[0])
        self.until(self.marked, messages[:1])
        self.until_open(100)
        self.finish(messages)

    def test_the_next_call_of_a_key_waits_for_the_commit(self):
        first, second = messages = ids([0], range(2))
        self.put(messages)
        self.use(10)
        self.launch()
        self.until_open(1)
        with self.session() as locker:
            locker.begin()
            locker.sql("SELECT 1 FROM message_inbox WHERE consumer = %s AND msg_id = %s FOR UPDATE", self.inbox, first)
            waits = self.lock_waits()
            self.service.release(first)
            self.until(lambda: self.lock_waits() > waits)
            self.assertEqual(self.service.ids(), [first])
        self.until(self.service.open_ids, [second])
        self.assertEqual(self.marked(), [first])
        self.finish(messages)

    def test_a_hanging_call_delays_only_its_key(self):
        slow, others = ids([0], range(100)), ids(range(1, 50), range(10))
        self.put(slow)
        self.put(others)
        self.service.follow(lambda call: None if call.id == slow[0] else 200)
        self.use(4)
        self.launch()
        self.until(self.marked, sorted(others))
        self.assertEqual(self.service.open_ids(), slow[:1])
        self.until(self.bottleneck, "none")
        self.sections["alerts"]["message_stuck"] = "1ms"
        self.until(lambda: f"has had {slow[0]} for" in str(self.status()["problems"]))
        self.finish(slow + others)

    def test_a_call_that_times_out_on_a_quiet_queue_leaves_room_for_others(self):
        self.put(["hangs.0"])
        self.use(50, {"workers": 1}, handler_timeout=self.short_timeout, max_attempts=100)
        self.service.follow(lambda call: 200 if call.key == "hangs" and len(self.service.calls) > 2 else None)
        self.launch()
        self.until(self.marked, ["hangs.0"])  # so the one program runs, and no time-out is about to end it
        self.put(others := ids(range(10)))
        self.until(lambda: self.service.most > 5)
        self.service.overlaps.clear()  # the service may see the retry before the end of the old connection
        self.finish(["hangs.0", *others])

    @quick
    def test_a_held_key_keeps_its_order(self):
        messages = ids(range(20), range(5))
        self.put(messages)
        self.service.follow(lambda call: 500 if call.id.endswith("1") and call.attempt == 1 else
                            None if call.id.endswith("1") else 200)
        self.use(20, on_error="attempt")
        self.launch()
        self.until(self.service.open_ids, ids(range(20), [1]))  # also the retries are open at once
        self.assertEqual(self.marked(), ids(range(20)))
        self.finish(messages)
        self.assertEqual(self.column("SELECT COUNT(*) FROM message_deferred"), [0])

    @gate
    def test_each_answer_emits_its_own_messages(self):
        messages = ids(range(20))
        self.put(messages)
        self.use(20)
        self.launch()
        self.until_open(20)
        for msg_id in reversed(messages):
            self.service.release(msg_id, emit=[{"routing_key": "next", "id": f"{msg_id}/next", "body": msg_id}])
        self.finish(messages)
        self.assertEqual(self.column("SELECT CONCAT(msg_id, ' ', payload) FROM message_outbox"
                                     " WHERE routing_key = 'next' ORDER BY 1"),
                         [f"{msg_id}/next {msg_id}" for msg_id in messages])

    @gate
    def test_a_participant_answers_each_command_and_an_undo_waits_for_its_call(self):
        def send(saga, undo=False):
            now = str(time.time_ns() // 1000)
            headers = {"saga-id": saga, "saga-name": "s", "saga-step": "work", "saga-command-us": now}
            if undo:
                headers |= {"saga-undoes": f"{saga}/s/work", "saga-command-queue": "work", "saga-undo-us": now}
            self.put([f"{saga}/s/work" + "/undo" * undo], "work" + ".undo" * undo, headers=headers, reply_to="next")

        def answers():
            found = map(json.loads, self.column("SELECT headers FROM message_outbox WHERE routing_key = 'next'"))
            return sorted((each["saga-id"], each["saga-answer"], each.get("saga-reply", "")) for each in found)

        self.use(10)
        queues = self.sections["consumer"]["queues"]
        queues.append(queues[0] | {"queue": "work.undo", "name": f"{self.inbox}.undo", "undoes": "work"})
        self.launch()
        for saga in "abc":
            send(saga)
        self.until_open(3)
        send("a", undo=True)
        send("d", undo=True)
        self.until(self.service.open_ids, ["a/s/work", "b/s/work", "c/s/work", "d/s/work/undo"])
        send("d")
        self.service.release("c/s/work", 422)
        self.service.release("b/s/work", reply="parcel 7")
        self.until(answers, [("b", "done", "parcel 7"), ("c", "failed", "")])
        self.assertNotIn("a/s/work/undo", self.service.ids())
        self.service.follow(done)
        self.until(lambda: [each[:2] for each in answers()],
                   [("a", "done"), ("a", "undone"), ("b", "done"), ("c", "failed"), ("d", "undone")])
        send("e")
        self.until(lambda: "e/s/work" in self.marked())
        self.stop(self.process)
        self.assertNotIn("d/s/work", self.service.ids())

    @gate
    def test_a_repair_and_its_original_have_one_effect(self):
        def repair(key, original):
            msg_id = f"{key}.".ljust(36, "0")  # as long as a UUID
            self.put([msg_id], headers={"x-relmq-repair-id": msg_id, "x-relmq-repairs": original,
                                        "x-relmq-repair-settled-us": 1})
            return msg_id

        self.use(10)
        self.launch()
        self.put(["a.0"])
        self.until_open(1)
        repair("c", "a.0")
        first = repair("b", "b.1")
        self.until(self.service.open_ids, ["a.0", first])
        self.put(["b.1", "b.2", "c.1"])
        self.finish(["a.0", first, "b.2", "c.1"])

    def test_a_stop_finishes_the_open_calls_and_starts_no_more(self):
        messages = ids(range(60), range(2))
        self.put(messages)
        self.use(50, {"lease": "10m"})  # a claim that is left behind would outlast the test
        self.launch()
        self.until_open(50)
        begun = self.service.open_ids()
        self.process.send_signal(signal.SIGTERM)
        self.until_logged(self.process, "stopping")
        self.service.follow(done)
        self.assertEqual(self.process.wait(60), 0)
        self.assertEqual((sorted(self.service.ids()), self.marked()), (begun, begun))
        self.launch()
        self.finish(messages)
        self.assertEqual(len(self.service.calls), len(messages))

    def test_a_stop_does_not_wait_for_a_hanging_call_for_ever(self):
        messages = ids(range(5), range(2))
        self.put(messages)
        self.use(5, {"lease": "1s", "shutdown_timeout": "200ms"})
        self.launch()
        self.until_open(5)
        self.process.send_signal(signal.SIGTERM)
        self.assertIn(self.process.wait(60), (0, 1), self.process.log())
        self.until_disconnected()
        self.launch()
        self.finish(messages)

    def test_kills_repeat_only_the_open_calls(self):
        # Each process finishes a few calls, and finish() finds any of them that comes again. After several kills the
        # consumer may run messages by themselves.
        messages = ids(range(600), range(2))
        self.put(messages)
        self.use(500, {"lease": "1s"}, max_attempts=2)
        for life in range(1, self.kills + 1):
            self.service.succeed_until(20 * life)
            self.launch()
            self.until(lambda: len(self.marked()), 20 * life)
            self.until(lambda: len(self.service.open) >= (500 if life <= 3 else 1))
            self.process.kill()
            self.process.wait()
            self.until_disconnected()
            if life > 1:  # so that the same messages are open again
                self.sql("UPDATE message_inbox SET lease_until = NOW(6) WHERE lease_until > NOW(6)")
        self.launch()
        self.finish(messages)
        self.assertEqual(self.service.most, 500)

    def kill(self):
        self.kill_process()
        self.sql("UPDATE message_inbox SET lease_until = NOW(6) WHERE lease_until > NOW(6)")

    def until_group_is_open(self):
        """Returns the open calls when they are all that the consumer has claimed."""
        leased = "SELECT msg_id FROM message_inbox WHERE consumer = %s AND lease_until > NOW(6)"
        self.until(lambda: set(self.column(leased, self.inbox)) == set(self.service.open_ids()) != set())
        return self.service.open_ids()

    def test_only_a_small_group_runs_alone_with_the_message_that_kills(self):
        messages = ids(range(100))
        self.put(messages)
        self.use(100, max_attempts=1)
        for _ in range(4):
            self.launch()
            self.until_open(100)
            self.kill()
        self.launch()
        while len(group := self.until_group_is_open()) < 10:  # the first messages may have come by themselves
            for msg_id in group:
                self.service.release(msg_id)
        self.assertEqual(len(group), 10)
        self.kill()
        deadly = group[4]
        self.service.follow(lambda call: None if call.id == deadly else 200)
        self.launch()
        self.until(self.service.open_ids, [deadly])
        self.assertEqual(self.until_group_is_open(), [deadly])
        self.kill()
        self.launch()
        self.until(self.marked, [msg_id for msg_id in messages if msg_id != deadly])
        self.until(lambda: self.status()["queues"][0]["parked"], 1)
        self.stop(self.process)
        self.assertIn("the consumer ended 5 times", self.call("relmq", "parked", "export", config=self.sections))
        self.call("relmq", "parked", "drop", "--yes", "1", "--save", str(self.folder / self.inbox), deadly,
                  config=self.sections)
        self.assertEqual(self.column("SELECT msg_id FROM message_inbox WHERE consumer = %s AND attempts > 4 ORDER BY 1",
                                     self.inbox), sorted(group))

    @gate
    def test_without_concurrency_only_the_claimed_messages_run_alone_after_kills(self):
        messages = ids(range(7), range(20))
        self.put(messages)
        self.use(0, {"workers": 1, "batch_time": "10s"})
        for _ in range(3):
            self.launch()
            self.until(lambda: bool(self.service.open))
            self.kill()
        self.launch()
        self.service.follow(done)
        self.until(self.marked, sorted(messages))
        self.stop(self.process)
        self.assertEqual(sorted(self.service.ids(200), key=lambda msg_id: msg_id.split(".")[0]), sorted(messages))
        writes, = self.column("SELECT COUNT(DISTINCT processed_at) FROM message_inbox WHERE consumer = %s", self.inbox)
        self.assertLess(writes, len(messages) / 2)

    @gate
    def test_without_concurrency_a_key_waits_for_the_claim_of_a_dead_consumer(self):
        messages = ids([0], range(3))
        self.sql("INSERT INTO message_inbox (consumer, msg_id, state, attempts, epoch, lease_owner, lease_until)"
                 " VALUES (%s, %s, 2, 1, 1, 'dead', NOW(6) + INTERVAL 3 SECOND)", self.inbox, messages[0])
        self.put([*messages, "z.0"])
        self.use(0, {"workers": 1})
        self.service.follow(done)
        self.launch()
        self.until(self.marked, [*messages, "z.0"])
        self.stop(self.process)
        self.assertEqual([msg_id for msg_id in self.service.ids(200) if msg_id != "z.0"], messages)

    @gate
    def test_leases_are_renewed(self):
        messages = ids(range(200))
        self.put(messages)
        self.use(200, {"lease": "1s"})
        self.launch()
        self.until_open(200)
        last, = self.column("SELECT MAX(lease_until) FROM message_inbox WHERE consumer = %s", self.inbox)
        self.until(lambda: self.column("SELECT COUNT(*) FROM message_inbox WHERE consumer = %s AND epoch = 1"
                                       " AND lease_until > %s + INTERVAL 500000 MICROSECOND", self.inbox, last), [200])
        self.finish(messages)

    def test_answers_outlast_an_outage_of_the_database(self):
        messages = ids(range(100), range(2))
        self.put(messages)
        self.use(100, max_attempts=1)
        self.launch()
        self.until_open(100)
        self.database_gate.shut = True
        self.database_gate.cut()
        self.service.follow(done)
        refused = self.database_gate.refused
        self.until(lambda: self.database_gate.refused > refused + 3)
        self.assertEqual((len(self.service.calls), self.marked()), (100, []))
        self.database_gate.shut = False
        self.finish(messages)

    @gate
    def test_open_calls_outlast_their_channel(self):
        messages = ids(range(100), range(2))
        self.put(messages)
        self.use(150, max_attempts=1)
        self.launch()
        self.until_open(100)
        self.broker_gate.cut()
        self.put(["z.0"])
        self.until(lambda: "z.0" in self.service.open_ids())  # the other messages have been delivered again
        self.finish([*messages, "z.0"])
        self.assertEqual(len(self.service.calls), len(messages) + 1)

    def test_bad_values_are_refused(self):
        sql = {"kind": "sql", "statements": ["DO 1"]}
        for keys in [*({"concurrency": bad} for bad in (-1, 10001, 1.5, "many", [2])), {"handler": sql}]:
            self.use(2)
            self.sections["consumer"]["queues"][0] |= keys
            self.assertIn("concurrency", self.call("relmq-consumer", "--check-config", config=self.sections, status=2))
        self.use(10000)
        self.call("relmq-consumer", "--check-config", config=self.sections)


class Exec(Http):
    kind = "exec"
    kills = 1
    short_timeout = "4s"  # includes the start of Python

    def test_a_kill_of_the_consumer_ends_the_children_of_its_program(self):
        """The child ignores its input, as in a long call, and would live until the service closes the connection."""
        child = f"import socket; socket.create_connection(('127.0.0.1', {self.service.port})).recv(1)"
        messages = ids([0])
        self.put(messages)
        self.use(0, handler={"command": ["sh", "-c", '/usr/bin/python3 -c "$0"; exit', child]})
        self.launch()
        self.until(lambda: len(self.service.links), 1)
        self.kill_process()  # waits for the end of the child's connection
        self.use(0)
        self.launch()
        self.finish(messages)
