"""Messages that wait for their service in message_deferred: they stop no good ones, and cost the database little.
tests/unit/consumer/test_outage_rule.c simulates the rule over hours."""

import signal

from tests.rig import manage, quick

from .calls import QUICK, Calls, done, ids


class Waiting:
    """The tests for both modes."""

    def waiting(self, columns="msg_id"):
        return self.column(f"SELECT {columns} FROM message_deferred WHERE judged_at IS NOT NULL ORDER BY 1")

    def parked(self):
        return self.column("SELECT msg_id FROM message_failure WHERE consumer = %s AND state = 2 ORDER BY 1",
                           self.inbox)

    def forget_parked(self):
        self.until(lambda: self.status()["queues"][0]["parked"], len(self.parked()))
        manage("DELETE", f"queues/{self.name}/work.parked/contents")

    def count_updates(self):
        """Returns a function that tells how often rows of message_deferred have changed, as the binary log has it."""
        self.sql("CREATE TABLE updates (n INT AUTO_INCREMENT PRIMARY KEY)")
        self.sql("CREATE TRIGGER counted AFTER UPDATE ON message_deferred FOR EACH ROW INSERT INTO updates VALUES ()")
        self.addCleanup(self.sql, "DROP TRIGGER counted; DROP TABLE updates")
        return lambda: self.number("SELECT COUNT(*) FROM updates")

    def until_renewed(self, times):
        for _ in range(times):
            last = self.sql("SELECT MAX(expires_at) FROM relmq_lease")
            self.until(lambda: self.sql("SELECT MAX(expires_at) FROM relmq_lease") != last)

    def good_ones_pass(self, status, bad, concurrency, prefetch):
        good = ids(range(9000, 9010))
        self.put(bad)
        self.put(good)
        self.service.follow(lambda call: status if call.id in bad else 200)
        self.use(concurrency, {"prefetch": prefetch}, max_attempts=1)
        self.launch(QUICK)
        self.until(self.marked, good)
        self.assertLess(len(self.service.calls), len(bad) + 100)
        self.put(later := ids([9000], [1]))
        self.until(self.marked, sorted(good + later))
        self.service.follow(done)
        self.until_all_in(lambda: self.marked() + self.parked(), bad)
        parked = self.parked()  # the good messages may have given some their three strikes
        self.forget_parked()
        self.finish([msg_id for msg_id in bad + good + later if msg_id not in parked])

    def test_good_messages_pass_many_404s(self):
        self.good_ones_pass(404, ids(range(300)), 2, 50)

    def test_also_without_concurrency(self):
        self.good_ones_pass(404, ids(range(200)), None, 50)

    def test_good_messages_pass_503s_that_are_never_called(self):
        self.good_ones_pass(503, ids(range(60)), 2, 20)

    def test_an_uncalled_message_is_probed_while_those_that_timed_out_rest(self):
        bad, good, newest = ids(range(10)), ids([10]), ids([11])
        self.put(bad + good + newest)
        self.service.follow(lambda call: 200 if call.id in good else None)
        self.use(10, handler_timeout="1s")
        self.launch(QUICK)
        self.until(lambda: good[0] in self.service.ids())
        self.assertLess(self.service.ids().index(good[0]), len(bad) + 4)
        self.service.follow(done)
        self.until_all_in(self.marked, bad + good + newest)
        self.stop(self.process)

    def test_two_consumers_park_a_message_that_always_gets_503(self):
        self.service.follow(lambda call: 503 if call.key == "bad" else 200)
        self.use(2, max_attempts=1)
        processes = [self.launch(QUICK), self.launch(QUICK)]
        self.put(["bad.0", "bad.1"])
        good = []
        while "bad.0" not in self.parked():
            self.assertLess(len(good), 30)
            calls = self.service.ids().count("bad.0")
            good += ids([0], [len(good)])
            self.put(good[-1:])
            self.until(lambda: good[-1] in self.marked())
            self.until(lambda: self.service.ids().count("bad.0") > calls or self.parked())
        self.assertNotIn("steps down", "".join(process.log() for process in processes))
        self.forget_parked()
        self.stop(processes[0])
        self.finish([*good, "bad.1"])

    def test_strikes_outlast_restarts(self):
        self.put(["bad.0"])
        self.service.follow(lambda call: 503 if call.key == "bad" else 200)
        self.use(1, max_attempts=1)  # a failure that overlaps the success would give no strike
        for strikes, good in enumerate(others := ids(range(3))):
            self.launch(QUICK)
            self.until(lambda: self.waiting("strikes"), [strikes])
            self.put([good])
            self.until(lambda: self.waiting("strikes"), [strikes + 1] if strikes < 2 else [])
            self.stop(self.process)
        self.assertEqual(self.parked(), ["bad.0"])
        self.forget_parked()
        self.until_logged(self.launch(), "consuming")
        self.finish(others)

    def test_the_clock_of_the_limit_outlasts_a_restart_and_passes_to_the_next_of_the_key(self):
        self.put(bad := ["bad.0", "bad.1", "bad.2"])
        self.service.follow(lambda _: 503)
        self.use(None, max_attempts=2)
        self.launch(QUICK)
        self.until(self.waiting, bad[:1])
        self.stop(self.process)
        self.sql("UPDATE message_deferred SET failing_since = failing_since - INTERVAL 6 HOUR")
        self.launch(QUICK)
        self.until(self.parked, bad, within_s=120)  # six calls, with pauses of up to 5 s
        self.forget_parked()
        self.finish([])

    def test_restarts_in_an_outage_of_404s_park_only_two_messages(self):
        self.service.follow(lambda _: 404)
        self.use(None, max_attempts=1)
        for count, msg_id in enumerate(messages := ids(range(3)), 1):
            self.launch(QUICK + ",breaker.refusal_ms=1500")
            self.put([msg_id])
            self.until_sql("SELECT refusals FROM relmq_layout WHERE queue = 'work'", count)
            self.until(lambda: msg_id in self.parked() or self.service.ids().count(msg_id) > 4)
            self.stop(self.process)
        self.assertEqual(self.parked(), messages[:2])
        self.forget_parked()
        self.launch()
        self.finish(messages[2:])

    def test_a_job_that_always_times_out_rests_and_is_named(self):
        self.put(["job.0"])
        self.use(2, handler_timeout="1s")
        self.launch(QUICK)
        self.until(lambda: len(self.service.calls), 2)
        self.until_bottleneck_lasts(6000)
        self.assertEqual(len(self.service.calls), 2)
        self.assertRegex(self.call("relmq", "status", config=self.sections),
                         r"\nqueue work is failing since \d\d:\d\d UTC: .*no whole answer within 1s.*"
                         r" job\.0; no attempts")
        self.service.cut()
        self.service.calls.clear()
        self.service.overlaps.clear()
        self.finish(["job.0"])

    def test_a_dead_service_shows_at_once_and_opens_no_ticket(self):
        self.put(messages := ids(range(3)))
        self.use(2, handler={"url": f"http://127.0.0.1:{self.dead_port}/"})
        self.sections["dlx"] = {"queues": self.dlx["queues"][:1]}  # the other queues have no consumer
        self.launch()
        self.until(self.bottleneck, "pause")
        self.assertNotIn("no problems found", said := self.call("relmq", "status", config=self.sections))
        self.assertRegex(said, r"queue work is failing since .*onnect")
        self.assertEqual((self.status()["problems"], self.status()["failing"][0]["queue"]), ([], "work"))
        self.configure(**self.sections)
        self.serve()
        self.until(lambda: "<h1 class='warn'>1 queue is failing</h1>" in self.get("/").text)
        self.assertRegex(self.get("/").text, r"Queue work is failing since \d\d:\d\d UTC: .*onnect")
        self.stop(self.process)
        self.use(2)
        self.launch()
        self.finish(messages)

    def use_sql(self, **keys):
        self.sql("CREATE TABLE effects (id TINYINT AUTO_INCREMENT PRIMARY KEY, msg_id VARCHAR(20))")
        self.addCleanup(self.sql, "DROP TABLE effects")
        self.use(None, **keys)
        self.sections["consumer"]["queues"][0]["handler"] = {
            "kind": "sql", "statements": ["INSERT INTO effects (msg_id) VALUES (:msg_id)"]}

    def test_messages_wait_in_order_for_a_table_whose_ids_have_run_out(self):
        self.use_sql(on_error="by_cause", max_attempts=1)
        self.sql("INSERT INTO effects VALUES (127, 'last')")
        self.put(messages := ids(range(10), range(20)))
        self.launch(QUICK + ",breaker.refusal_ms=1000")
        self.until(self.waiting, messages[:10])
        self.until_bottleneck_lasts(3000)
        self.sql("ALTER TABLE effects MODIFY id INT AUTO_INCREMENT")
        self.until(self.marked, sorted(messages))
        self.stop(self.process)
        effects = self.column("SELECT msg_id FROM effects WHERE id > 127 ORDER BY id")
        self.assertEqual((sorted(effects, key=lambda msg_id: msg_id[:5]), self.parked()), (sorted(messages), []))

    def test_a_lone_error_still_uses_its_attempts(self):
        self.service.follow(lambda call: 500 if call.key == "bad" else 200)
        self.put(["bad.0"])
        self.use(None, max_attempts=2)
        self.launch(QUICK + ",breaker.refusal_ms=500")
        self.until(self.parked, ["bad.0"])
        self.assertEqual({call.attempt for call in self.service.calls}, {1, 2})
        self.forget_parked()
        self.finish([])

    def test_only_a_probe_writes_a_waiting_row(self):
        updates = self.count_updates()
        self.put(messages := ids(range(100)))
        self.service.follow(lambda _: 503)
        self.use(10, {"lease": "1s"})
        self.launch(QUICK)
        self.until_bottleneck_lasts(6000)
        before, calls = updates(), len(self.service.calls)
        self.until(lambda: len(self.service.calls) > calls)
        self.until_renewed(3)
        self.assertLessEqual(updates() - before, 2 + 2 * (len(self.service.calls) - calls))
        self.finish(messages)

    def open_from_table(self, messages):
        """Returns when the service holds the second call of each message."""
        self.service.follow(lambda call: 500 if call.attempt == 1 else None)
        self.put(messages)
        self.until(lambda: [call.attempt for call in self.service.open], [2] * len(messages))

    def test_open_calls_renew_no_row_with_a_payload(self):
        updates = self.count_updates()
        self.use(10, {"lease": "6s"}, on_error="attempt")
        processes = [self.launch(QUICK), self.launch(QUICK)]
        self.open_from_table(messages := ids(range(4)))
        before = updates()
        self.until_renewed(10)  # more than a lease, as each process renews three times in one
        self.assertEqual((updates(), len(self.service.calls)), (before, 8))
        self.stop_after(processes[0])
        self.finish(messages)

    def stop_after(self, process):
        self.service.follow(done)
        self.stop(process)

    def test_no_call_begins_again_after_the_database_was_away_for_longer_than_a_lease(self):
        self.use(2, {"lease": "6s"}, on_error="attempt")
        processes = [self.launch(QUICK), self.launch(QUICK)]
        self.open_from_table(messages := ids(range(2)))
        self.database_gate.shut = True
        self.database_gate.cut()
        self.until_sql("SELECT (SELECT COUNT(*) FROM relmq_lease WHERE expires_at > NOW(6))"
                       " + (SELECT COUNT(*) FROM message_inbox WHERE lease_until > NOW(6))", 0)
        self.database_gate.shut = False
        self.until_renewed(8)
        self.assertEqual((len(self.service.calls), self.sql("SELECT MAX(starts) FROM message_deferred")), (4, "1"))
        self.stop_after(processes[0])
        self.finish(messages)

    def test_the_rows_of_a_frozen_consumer_are_free_after_its_lease(self):
        self.use(2, {"lease": "1s"}, on_error="attempt")
        frozen = self.launch(QUICK)
        self.open_from_table(messages := ids(range(2)))
        frozen.send_signal(signal.SIGSTOP)
        self.service.cut()
        self.launch(QUICK)
        self.until(lambda: len(self.service.calls), 6)
        frozen.kill()
        frozen.wait()
        self.finish(messages)

    def test_a_row_that_a_live_consumer_has_leased_in_vain_is_free_after_a_new_session(self):
        """So a restore or a failover brings it back."""
        self.use(2, on_retry="hold_key")
        self.launch(QUICK)
        self.open_from_table(messages := ids([0]))
        self.sql("INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload, starts,"
                 " next_attempt_at, lease_lock) SELECT consumer, 'other', 'other', properties, headers, payload,"
                 " starts, next_attempt_at, lease_lock FROM message_deferred")
        self.service.follow(done)
        self.until(self.marked, messages)
        self.database_gate.cut()
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 0)
        self.finish(messages)


class WithBroker(Waiting, Calls):
    @quick
    def test_messages_wait_in_the_table_until_the_service_is_back(self):
        self.put(messages := ids([0], range(3)))
        self.service.follow(lambda _: 503)
        self.use(2, max_attempts=1)
        self.launch(QUICK)
        self.until(self.waiting, messages[:1])
        self.finish(messages)

    def test_a_kill_during_the_move_loses_nothing_and_keeps_the_order(self):
        self.put(messages := ids(range(5), range(4)))
        self.service.follow(lambda _: 503)
        self.use(5, max_attempts=1)
        self.launch("consumer.moved=kill")
        self.until(self.process.poll, -signal.SIGKILL)
        self.until_disconnected()
        self.launch()
        self.finish(messages)

    def test_messages_that_can_expire_stay_in_the_broker(self):
        self.service.follow(lambda _: 503)
        self.use(2, {"prefetch": 8})
        self.put(messages := ids(range(40)), properties={"expiration": "600000"})
        self.launch()
        self.until(lambda: len(self.service.calls) > 3)
        self.assertLessEqual(set(self.column("SELECT msg_id FROM message_deferred")), set(self.service.ids()))
        self.finish(messages)


class WithoutBroker(Waiting, Calls):
    has_broker = False

    def forget_parked(self):
        self.until_sql("SELECT COUNT(*) FROM message_parked", len(self.parked()))
        self.sql("DELETE FROM message_parked")

    def test_waiting_and_new_rows_with_one_due_time_all_run(self):
        self.use(2, {"prefetch": 20})
        self.put(rows := ids(range(60)))
        self.until_sql("SELECT COUNT(*) FROM message_deferred", len(rows))
        self.sql("UPDATE message_deferred SET next_attempt_at = NOW(6)")
        self.sql("UPDATE message_deferred SET judged_at = NOW(6), failing_since = NOW(6), strikes = 0"
                 " ORDER BY business_key LIMIT 50")
        self.launch(QUICK)
        self.finish(rows)

    def test_a_new_message_passes_the_lists_that_an_outage_has_left(self):
        self.put(backlog := ids(range(60), range(3)))
        self.service.follow(lambda call: 404)
        self.use(2, {"prefetch": 4})
        self.launch(QUICK)
        self.until(lambda: len(self.waiting()), 60)
        self.until(lambda: self.number("SELECT COUNT(*) FROM message_deferred"
                                       " WHERE next_attempt_at < NOW(6) - INTERVAL 2 SECOND") > 55)
        self.service.succeed_until(100)
        self.until_open(2)
        self.put(new := ids([9000]))
        self.finish(backlog + new)
        self.assertLess(self.service.ids(200).index(new[0]), 115)

    def test_setup_says_that_concurrency_is_for_each_process(self):
        self.use(2)
        self.assertIn("queue work: concurrency 2 is the limit of each process", self.call("relmq", "setup",
                                                                                          config=self.sections))
