"""The coordinator by itself: the tests give the participants' answers."""

import json
import signal

from tests.rig import ENV, manage, quick

from .sagas import Sagas, step

STEPS = [step("stock"), step("sms", optional=True, undo=""), step("gift", optional=True), step("ship", within="2h")]
ORDER = {"name": "order", "queue": "order.saga", "undo": "cancel", "done": "confirm", "steps": STEPS}


def config(**keys):
    return {"sagas": [ORDER | keys], "consumer": {"report_interval": "50ms"}}


class Coordinator(Sagas):
    def prepare(self):
        super().prepare()
        self.call("relmq-test-declare", config=config())
        for queue in "stock stock.undo gift gift.undo ship ship.undo cancel confirm".split():  # sms is refused
            manage("PUT", f"queues/{self.name}/{queue}", {"durable": True})

    def begin(self, **keys):
        process = self.consumer(config(**keys))
        self.until_handled(self.send(self.saga))
        return process

    def headers(self):
        return [json.loads(line) for line in self.written("headers")]

    def operate(self, command, **options):
        self.call("relmq", "saga", command, self.saga, **options)

    @quick
    def test_commands_carry_the_start_and_the_replies(self):
        self.consumer(config())
        self.send(self.saga, {"traceparent": "t", "x-delay": "5"}, payload="X'00ff27'")
        self.answer("stock", "done", reply="Ж'\"\\")
        self.answer("sms", "failed", reply="dropped")
        self.until_state("RUNNING gift")
        self.expire()
        self.assertEqual((self.row("step, TIMESTAMPDIFF(HOUR, started_at, due_at)"), self.timeouts()), ("ship 2", 1))
        self.answer("ship", "done", reply="parcel")
        self.until_state("DONE")
        self.assertEqual(self.written("SUBSTRING(msg_id, 16), routing_key"),
                         ["stock stock", "sms sms", "gift gift", "ship ship", "done confirm"])
        self.assertEqual(set(self.written("type, content_type, HEX(payload)")), {"placed text/plain 00FF27"})
        self.assertEqual(self.written(f"business_key = 'k-{self.saga}'"), ["1", "0", "0", "1", "1"])
        self.until(lambda: self.written("status = 1"), ["1", "0", "1", "1", "1"])
        self.assertEqual(self.written("JSON_VALUE(properties, '$.reply_to')"), ["order.saga"] * 4 + ["NULL"])
        common = {"traceparent": "t", "saga-id": self.saga, "saga-name": "order", "saga-reply-stock": "Ж'\"\\"}
        self.assertEqual(self.headers()[3:], [
            common | {"saga-step": "ship", "saga-command-us": str(self.history()[3]["at_us"])},
            common | {"saga-reply-ship": "parcel"}])
        self.assertEqual((self.row("due_at"), self.timeouts()), ("NULL", 0))

    @quick
    def test_without_the_index_msg_id_old_timeouts_arrive_and_change_nothing(self):
        self.sql("ALTER TABLE message_outbox DROP KEY msg_id")
        self.addCleanup(self.call, "relmq", "migrate", "--indexes", "all")
        self.begin()
        obsolete = self.row("timeout_id")
        self.answer("stock", "done")
        self.until_state("RUNNING sms")
        self.assertEqual(self.timeouts(), 2)
        self.sql(f"UPDATE message_outbox SET next_retry_at = NOW(6) WHERE msg_id = '{obsolete}'")
        self.until_handled(obsolete)
        self.until_state("RUNNING sms")

    def test_every_begun_step_is_undone_backwards(self):
        self.consumer(config())
        self.send(self.saga, payload="REPEAT('ab', 300000)")
        for name, word in ("stock", "done"), ("sms", "done"), ("gift", "failed"), ("ship", "failed"):
            self.answer(name, word, reason="é" * 2000)
        for name in "stock", "ship", "ship", "gift", "stock":  # the first is too early, the third is a copy
            self.answer(name, "undone")
        self.until_state("UNDOING undo")
        self.answer("undo", "undone")
        self.until_state("UNDONE")
        self.assertEqual(self.written("SUBSTRING(msg_id, 16), routing_key, LENGTH(business_key)")[4:],
                         ["ship/undo ship.undo 0", "gift/undo gift.undo 0", "stock/undo stock.undo 0", "undo cancel 0"])
        undos = self.headers()[4:]
        self.assertEqual([undo.get("saga-done") for undo in undos], ["false", "false", "true", None])
        self.assertEqual([undo.get("saga-undoes") for undo in undos[2:]], [f"{self.saga}/order/stock", None])
        self.assertEqual([n for n, entry in enumerate(self.history()) if "ignored" in entry], [5, 7])
        self.assertEqual(set(self.written("payload = REPEAT('ab', 300000)")), {"1"})
        self.assertEqual((self.row("reason"), self.timeouts()), ("step ship failed: " + "é" * 250, 0))

    def test_silence_makes_a_saga_stuck_until_the_undo_is_answered(self):
        self.begin(within="50ms", grace="1h", undo="", steps=STEPS[:2])
        self.until_state("STUCK stock")
        self.assertEqual(self.row("reason"), "the undo of step stock was not answered in time")
        self.assertEqual(self.timeouts(), 0)
        self.answer("stock", "undone")
        self.until_state("UNDONE")
        self.assertEqual(self.row("reason"), "step stock was not answered in time")

    def test_a_late_time_out_is_renewed_three_times_for_each_message(self):
        self.begin()
        for _ in range(5):
            self.expire(late_s=11)
        self.assertEqual([entry["sent"] for entry in self.history()],
                         ["command", "time-out", "time-out", "time-out", "undo", "time-out"])
        self.assertEqual(self.timeouts(), 1)

    def test_operator_undoes_retries_and_skips(self):
        self.begin(steps=STEPS[:2])
        self.operate("undo", fail="saga.operated=kill", status=-signal.SIGKILL)
        self.assertEqual((self.written(), self.row("state"), self.timeouts()), (["stock"], "1", 1))
        self.operate("undo")
        self.answer("stock", "done", reply="late")
        self.answer("stock", "undo-failed")
        self.until_state("STUCK stock")
        self.operate("retry")
        self.until_handled(self.answer("stock", "undo-late"))  # not the time-out of the retry
        self.until_state("UNDOING stock")
        self.expire()
        self.operate("skip")
        self.expire()
        self.operate("retry")
        self.answer("stock", "undone")
        self.until_state("UNDOING undo")
        undos = self.headers()[1:]
        self.assertEqual(self.written("msg_id")[1:5], [f"{self.saga}/order/stock/undo"] * 4)
        self.assertEqual([undo.get("saga-skip") for undo in undos], [None, None, "true", "true", None])
        self.assertEqual([(undo["saga-done"], undo.get("saga-reply-stock")) for undo in undos[:2]],
                         [("false", None), ("true", "late")])
        self.assertEqual([undo["saga-undo-us"] == undos[0]["saga-undo-us"] for undo in undos], [True] * 4 + [False])

    def test_a_saga_keeps_the_steps_of_its_start(self):
        self.stop(self.begin(steps=[step("stock"), step("ship")]))
        self.consumer(config(name="renamed", steps=[step("gift")], done=""))
        self.answer("stock", "done")
        self.answer("ship", "done")
        self.until_state("DONE")
        self.assertEqual(self.written(), ["stock", "ship", "confirm"])

    def test_a_saga_that_is_over_ignores_everything_and_bounds_its_history(self):
        process = self.begin(steps=[step("stock")])
        self.answer("stock", "done")
        self.sql(f"DELETE FROM message_inbox WHERE msg_id = '{self.saga}'")
        self.until_handled(self.send(self.saga))
        full = json.dumps(self.history() * 100)
        self.sql(f"UPDATE message_saga SET history = '{full}' WHERE id = '{self.saga}'")
        self.until_handled(self.answer("stock", "failed"))
        history = self.history()
        self.assertEqual((len(history), history[0]["event"], history[-1]["event"]), (200, "start", "failed"))
        self.assertEqual((self.written(), self.row("state")), (["stock", "confirm"], "4"))
        self.assertEqual(process.log().count("is DONE and does not await"), 2)

    def test_bad_messages_are_parked_once_with_a_reason(self):
        self.begin()
        manage("POST", f"exchanges/{self.name}/amq.default/publish",
               {"routing_key": "order.saga", "properties": {}, "payload": "", "payload_encoding": "string"})
        reasons = {
            self.send("i" * 151): "at most 150 bytes",
            self.send("header", {"saga-skip": "true"}): "begins with saga-",
            self.send("large", {"a": "a" * 17000}): "16 KiB",
            self.answer("stock", "done", id="other"): "saga order other is unknown",
            self.answer("stock", "undo"): "saga-answer must be",
            self.answer("stokc", "done"): "has no step",
            self.answer("", "done"): "must repeat the headers",
            self.answer("stock", "done", reply="r" * 1025): "saga-reply must be",
            self.answer("stock", "done", reply=7): "saga-reply must be",
        }
        self.until_handled(self.answer("stock", "late", id="other"))
        self.until_handled(self.send("i" * 150, payload="''"))
        for msg_id, reason in reasons.items():
            self.until_sql(f"SELECT state, failures, reason LIKE '%{reason}%' FROM message_failure"
                           f" WHERE msg_id = '{msg_id}'", "2 1 1")
        self.until(lambda: "has no message_id" in self.call("relmq", "parked", "export", config=config()))
        self.assertEqual(len(self.history()), 1)

    def test_a_damaged_row_is_left_unchanged(self):
        self.begin()
        self.sql(f"UPDATE message_saga SET step = 'ship' WHERE id = '{self.saga}'")
        self.assertIn("is damaged", self.call("relmq", "saga", "undo", self.saga, status=1))
        self.assertEqual(self.written(), ["stock"])

    def test_only_old_finished_sagas_of_this_kind_are_purged(self):
        rows = [(f"old{state}", "brief", state, 3) for state in range(1, 6)]
        rows += [("new", "brief", 4, 1), ("old4", "other", 4, 3)]
        values = ",".join("('{}', '{}', {}, NOW() - INTERVAL {} DAY, '', '', '', '')".format(*row) for row in rows)
        self.sql(f"INSERT INTO message_saga (id, name, state, state_at, plan, progress, history, payload)"
                 f" VALUES {values}; INSERT INTO message_inbox (consumer, msg_id) VALUES ('order.saga', 'kept')")
        self.consumer(config(name="brief", retention="2d") | {"consumer": {"inbox_retention": "0s"}})
        self.until_sql("SELECT id, name FROM message_saga WHERE plan = '' ORDER BY id",
                       "new brief\nold1 brief\nold2 brief\nold3 brief\nold4 other")
        self.until_handled("kept")

    @quick
    def test_a_missing_table_or_right_ends_the_start(self):
        self.sql("RENAME TABLE message_saga TO hidden")
        try:
            self.assertIn("has no table message_saga", self.call("relmq-consumer", config=config(), status=1))
        finally:
            self.sql("RENAME TABLE hidden TO message_saga")
        self.sql(f"CREATE USER {self.name} IDENTIFIED BY '{ENV['RELMQ_MYSQL_PASSWORD']}';"
                 f"GRANT SELECT, INSERT, UPDATE ON {self.name}.* TO {self.name}")
        for table, in self.rows("SHOW TABLES WHERE Tables_in_" + self.name + " <> 'message_outbox'"):
            self.sql(f"GRANT DELETE ON {table} TO {self.name}")
        self.addCleanup(self.sql, f"DROP USER {self.name}")
        limited = config() | {"mysql": {"user": self.name}}
        self.assertRegex(self.call("relmq-consumer", config=limited, status=1), "GRANT .*DELETE ON .*message_outbox")
        self.sql(f"GRANT DELETE ON message_outbox TO {self.name}")
        self.consumer(limited)
        self.send(self.saga)
        self.answer("stock", "done")
        self.until_state("RUNNING sms")

    def test_the_scripts_see_the_queue_once(self):
        listed = {"consumer": {"queues": [{"queue": "order.saga", "handler": {"kind": "saga"}}]}}
        for file in config(), config() | listed:
            read = self.capture("relmq", "setup", "--print", "plan", config=file).stdout
            self.assertEqual([ladder["queue"] for ladder in json.loads(read)["ladders"]], ["order.saga"])
