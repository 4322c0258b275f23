"""No effect is doubled when once_per comes or goes, or the handler's kind changes, while a call's answer is lost."""

import json
import signal

from tests.rig import gate

from .orders import CALLS, DROPPED, EFFECTS, STORE, ByHttp, InPlugin, Orders, message

PATIENT = {"max_attempts": 1000, "tiers": ["200ms"]}


class Deploys(ByHttp, Orders):
    def lose_answer(self, m, **keys):
        """The service commits the message's call, and the consumer dies before it has recorded the answer."""
        self.use(**PATIENT | keys)
        consumer = self.consumer(fail="consumer.external_ran=kill")
        self.write(m)
        self.ends(consumer, -signal.SIGKILL)
        self.assertEqual(self.sql(EFFECTS), f"42:placed:{m['id']}")

    def finish(self, count, **keys):
        self.use(**PATIENT | keys)
        self.consumer()
        self.until_done(count)

    @gate
    def test_the_key_is_added(self):
        self.lose_answer(message("a", 42), once_per=None)
        self.finish(1)
        self.run_each(message("b", 42))
        self.assertEqual((self.sql(EFFECTS), self.sql(CALLS)), ("42:placed:a", "a as a,a as a"))
        self.assertEqual(self.sql(DROPPED), "b<a")

    def test_the_key_is_added_beside_a_consumer_that_lacks_it(self):
        self.use(**PATIENT, once_per=None)
        self.lost_answers.add("a")
        old = self.consumer()
        self.write(message("a", 42))
        self.until_sql(EFFECTS, "42:placed:a")

        self.use(**PATIENT)
        self.until_logged(self.consumer(), "consuming")
        self.stop(old)
        self.lost_answers.clear()
        self.until_done(1)
        self.run_each(message("b", 42))
        self.assertEqual((self.sql(EFFECTS), self.sql(DROPPED)), ("42:placed:a", "b<a"))

    @gate
    def test_the_key_is_removed(self):
        self.lose_answer(message("a", 42))
        self.finish(1, once_per=None)
        self.assertEqual((self.sql(EFFECTS), self.sql(CALLS)), ("42:placed:a", "a as a,a as a"))

    def test_a_message_that_was_finished_without_the_key_counts_when_the_key_is_back(self):
        self.lose_answer(message("a", 42))
        self.use(once_per=None)
        consumer = self.consumer()
        self.until_done(1)
        self.stop(consumer)

        self.write(message("b", 42))
        self.finish(2)
        self.assertEqual(self.sql(DROPPED), "b<a")

    def test_the_source_changes(self):
        self.lose_answer(message("a", 42, number="A-42"))
        self.finish(1, once_per="payload.number")
        self.assertEqual((self.sql(EFFECTS), self.sql(CALLS)), ("42:placed:a", "a as a,a as a"))

    def park_first(self, gate_name):
        self.use()
        consumer = self.consumer()
        self.run_each(message("a", 42, gate=gate_name))
        self.stop(consumer)

    def test_a_second_message_keeps_the_key_of_the_first_when_once_per_is_removed(self):
        self.park_first("missing")
        self.lose_answer(message("b", 42))
        self.finish(1, once_per=None)
        self.assertEqual((self.sql(EFFECTS), self.sql(CALLS)), ("42:placed:b", "a as a,b as a,b as a"))

    def test_a_sql_handler_without_once_per_finds_the_claim_of_such_a_message(self):
        self.park_first("missing")
        self.lose_answer(message("b", 42))
        self.finish(1, once_per=None, handler={"kind": "sql", "statements": [STORE]})
        self.assertEqual(self.sql(EFFECTS), "42:placed:b")

    def test_so_does_one_with_once_per_and_it_runs_the_message_if_there_is_none(self):
        self.park_first("missing")
        consumer = self.consumer()
        self.run_each(message("b", 42, gate="missing"))
        self.stop(consumer)

        self.sql("INSERT INTO gates VALUES ('missing')")
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "--force", "b")  # the handler changes
        self.finish(1, handler={"kind": "sql", "statements": [STORE]})
        self.assertEqual(self.sql(EFFECTS), "42:placed:b")

    def test_a_message_that_was_called_before_the_key_came_keeps_its_id(self):
        self.use(once_per=None)
        consumer = self.consumer()
        self.run_each(message("b", 42, gate="fails after commit"))
        self.stop(consumer)

        self.park_first("missing")
        self.consumer()
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "b")
        self.until_sql(CALLS, "b as b,a as a,b as b")
        self.assertEqual(self.sql(EFFECTS), "42:placed:b")

    def test_a_message_that_has_committed_does_not_take_the_key_of_such_a_message(self):
        self.use(once_per=None)
        consumer = self.consumer()
        self.run_each(message("b", 42, gate="missing"))
        self.stop(consumer)

        self.park_first("fails after commit")
        self.consumer()
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "b")
        self.until_sql("SELECT COUNT(*) FROM calls", 3)
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "a")
        self.until_sql(CALLS, "b as b,a as a,b as b,a as a")

    def test_a_message_whose_first_call_was_rejected_takes_the_key_of_the_step(self):
        self.park_first("rejects")
        self.consumer()
        self.run_each(message("b", 42, gate="fails after commit"))
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "a")
        self.until_sql(CALLS, "a as a,b as b,a as b")

    def test_it_keeps_its_id_if_a_consumer_without_the_key_has_called_it_since(self):
        self.park_first("rejects")
        (self.folder / "body.json").write_text(json.dumps({"order": 42, "gate": "fails after commit"}))
        self.use(once_per=None)
        consumer = self.consumer()
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "--edit", "body.json", "a")
        self.until(lambda: self.sql(EFFECTS) == "42:placed:a" and "a" in self.parked())
        self.stop(consumer)

        self.use()
        self.consumer()
        self.run_each(message("b", 42, gate="missing"))
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "a")
        self.until_sql(CALLS, "a as a,a as a,b as b,a as a")

    def test_a_sql_handler_takes_over_a_lost_answer(self):
        self.lose_answer(message("a", 42))
        self.finish(1, handler={"kind": "sql", "statements": [STORE]})
        self.run_each(message("b", 42))
        self.assertEqual((self.sql(EFFECTS), self.sql(DROPPED)), ("42:placed:a", "b<a"))

    def take_over_with(self, **keys):
        self.write(message("b", 42))
        self.finish(1, **keys)
        self.run_each(message("c", 42))
        self.assertEqual(self.sql(DROPPED), "c<b")

    def as_plugin(self):
        self.payload = lambda m: InPlugin.payload(self, m)
        return {"handler": InPlugin.handler(self)}

    def test_a_sql_handler_does_not_repeat_what_the_service_has_done_for_another_message(self):
        self.park_first("fails after commit")
        self.take_over_with(handler={"kind": "sql", "statements": [STORE]})
        self.assertEqual(self.sql(EFFECTS), "42:placed:a")

    def test_a_c_handler_does_not_repeat_it_either(self):
        self.once_per = InPlugin.once_per
        self.park_first("fails after commit")
        self.take_over_with(**self.as_plugin())
        self.assertEqual(self.sql(EFFECTS), "42:placed:a")

    def test_a_c_handler_does_the_step_of_a_failed_call_and_stops_a_late_one(self):
        self.once_per = InPlugin.once_per
        self.park_first("missing")
        self.take_over_with(**self.as_plugin())
        self.assertEqual(self.sql(EFFECTS), "42:placed:b")
        self.assertEqual(self.sql("SELECT msg_id FROM message_inbox WHERE consumer = 'orders/relmq-handler'"), "a")


class Stalls(ByHttp, Orders):
    def test_a_stalled_consumer_cannot_finish_a_step_that_another_message_has_taken(self):
        """The service answers both calls with `emit`, and only one of them may be sent."""
        self.configure(consumer={"workers": 1, "prefetch": 1, "lease": "1s"})
        self.use(consumers="all")
        (stalls := self.folder / "stalls").touch()
        self.consumer(fail=f"consumer.external_ran=hold:{stalls}")
        self.write(message("a", 42))
        self.until(stalls.read_bytes)

        self.consumer()
        self.run_each(message("b", 42))
        stalls.unlink()
        self.until_sql(DROPPED, "a<b")
        self.assertEqual((self.sql(EFFECTS), self.sql(CALLS)), ("42:placed:a", "a as a,b as a"))
        self.until_sql("SELECT COUNT(*) FROM message_outbox", 0)
        self.until_sql("SELECT COUNT(*) FROM mails", 1)


class Edits(ByHttp, Orders):
    """A message for order 42 fails, and a person replays it for order 43. It keeps its id."""

    def replay_for_43(self):
        (self.folder / "body.json").write_text(json.dumps({"order": 43, "gate": "open"}))
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "--edit", "body.json", "a")
        self.until_sql("SELECT state FROM message_inbox WHERE consumer = 'orders' AND msg_id = 'a'", 1)

    def begin(self, **keys):
        self.use(**keys)
        self.consumer()
        self.run_each(message("a", 42, gate="missing"))

    def test_order_42_is_not_done_by_that(self):
        self.begin()
        self.replay_for_43()
        self.run_each(message("b", 42), message("c", 43))
        self.assertEqual((self.sql(EFFECTS), self.sql(DROPPED)), ("42:placed:b,43:placed:a", "c<a"))

    def test_order_43_runs_although_its_id_has_been_the_key_of_order_42(self):
        self.begin()
        self.run_each(message("b", 42))
        self.replay_for_43()
        self.assertEqual(self.sql(EFFECTS), "42:placed:b,43:placed:a")

    def test_an_edit_of_only_the_header_does_not_do_order_42_either(self):
        self.begin(once_per="header.order")
        self.sql("INSERT INTO gates VALUES ('missing')")
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "--header", "order=43", "a")
        self.until_done(1)
        self.run_each(message("b", 42))
        self.assertEqual(self.sql(DROPPED), "NULL")
        self.assertEqual(self.number("SELECT COUNT(*) FROM effects"), 2)

    def test_an_edit_keeps_the_key_of_a_call_that_was_made_before_once_per_came(self):
        self.use(once_per=None)
        consumer = self.consumer()
        self.run_each(message("a", 43, gate="fails after commit"))
        self.stop(consumer)

        self.use()
        self.consumer()
        self.replay_for_43()
        self.assertEqual((self.sql(EFFECTS), self.sql(CALLS)), ("43:placed:a", "a as a,a as a"))

    def test_an_edit_after_a_call_with_once_per_does_not_keep_it(self):
        self.use(once_per=None)
        consumer = self.consumer()
        self.run_each(message("a", 42, gate="missing"))
        self.stop(consumer)

        self.use()
        self.consumer()
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "a")
        self.until(lambda: self.sql(CALLS) == "a as a,a as a" and "a" in self.parked())
        self.run_each(message("b", 42))
        self.replay_for_43()
        self.assertEqual(self.sql(EFFECTS), "42:placed:b,43:placed:a")

    def send_anew_for_43(self):
        self.call("relmq", "parked", "drop", "--queue", "orders", "--yes", "1", "a")
        self.sql("DELETE FROM message_outbox WHERE msg_id = 'a'")
        self.write(message("a", 43))
        self.until_sql("SELECT state FROM message_inbox WHERE consumer = 'orders' AND msg_id = 'a'", 1)

    def test_a_dropped_id_that_is_sent_anew_for_order_43_does_not_do_order_42(self):
        self.begin()
        self.send_anew_for_43()
        self.run_each(message("b", 42))
        self.assertEqual(self.sql(EFFECTS), "42:placed:b,43:placed:a")

    def test_it_runs_although_that_id_has_been_the_key_of_order_42(self):
        self.begin()
        self.run_each(message("b", 42))
        self.send_anew_for_43()
        self.assertEqual(self.sql(EFFECTS), "42:placed:b,43:placed:a")


class SharedKeys(ByHttp, Orders):
    """a and c are parked. b has been called with the key of a, which the service would now take for a repeat."""

    def begin(self, gate_of_b="open"):
        self.use()
        consumer = self.consumer()
        self.run_each(message("a", 42, gate="missing", refund=1), message("b", 42, gate=gate_of_b, refund=2),
                      message("c", 43, gate="missing", refund=3))
        self.stop(consumer)
        self.assertEqual(self.sql(CALLS), "a as a,b as a,c as c")

    def replay(self, *words, status=0):
        return self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", *words, status=status)

    def test_a_replay_is_refused_after_once_per_has_changed(self):
        self.begin()
        self.use(once_per="payload.refund")
        self.assertIn("1 message(s) stay: an earlier once_per", self.replay(status=1))
        self.assertEqual(list(self.parked()), ["a"])

        self.replay("--force")
        self.assertEqual(self.parked(), {})

    def test_an_edit_is_refused_after_once_per_is_removed(self):
        self.begin()
        self.use(once_per=None)
        (self.folder / "body.json").write_text(json.dumps({"order": 44, "gate": "open"}))
        self.assertIn("an earlier once_per", self.replay("--edit", "body.json", "a", status=1))

    def test_both_messages_of_a_key_stay_after_the_handlers_kind_has_changed(self):
        self.begin("missing")
        self.use(handler={"kind": "sql", "statements": [STORE]})
        self.replay(status=1)
        self.assertEqual(sorted(self.parked()), ["a", "b"])

    def test_the_same_once_per_needs_no_force(self):
        self.begin()
        self.replay()


class CloudEvents(ByHttp, Orders):
    servers = ("mysql",)

    def test_the_id_of_the_event_is_the_key_of_the_step(self):
        self.use(handler=self.own_handler | {"cloudevents_source": "/shop"})
        self.consumer()
        self.run_each(message("a", 42, gate="missing"), message("b", 42))
        self.assertEqual(self.event_ids, ["a", "a"])
