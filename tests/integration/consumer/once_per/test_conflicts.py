"""A message that shares an id or a step with another one, and has another payload, is parked until it is forced."""

import json

from tests.rig import gate, manage, quick

from .orders import CALLS, DROPPED, STORE, ByExec, ByHttp, InPlugin, InProcedure, InSql, InSqlBatches, Orders, message

COUNT = "SELECT COUNT(*) FROM effects"
STEPS = "SELECT GROUP_CONCAT(entity ORDER BY entity) FROM message_step"
ROUTING_KEYS = "SELECT GROUP_CONCAT(step ORDER BY seq) FROM effects"


def refund(msg_id, amount, **more):
    """The payload depends on the amount, and not on the id, also for a plugin."""
    return message(msg_id, 42, "placed", **more) | {"as": "refund"} | {
        "body": {"order": 42, "gate": more.get("gate", "open"), "after": [f"DO {amount}"]}}


class Conflicts(Orders):
    compare = None

    def begin(self, **keys):
        self.use(**keys)
        return self.consumer()

    def until_parked(self, count):
        """Returns the reason of each parked message, by its id."""
        self.until(lambda: len(self.parked()), count)
        return self.parked()

    def replay(self, *options, status=0):
        return self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", *options, status=status)


class AnyHandler:
    def test_a_second_refund_is_parked_until_it_is_forced(self):
        self.begin()
        self.run_each(refund("a", 10), refund("b", 10), refund("c", 5), refund("d", 5))
        self.assertEqual((self.number(COUNT), self.sql(DROPPED), list(self.parked())), (1, "b<a", ["c", "d"]))
        self.assertIn("conflict with message a, which has done the same step", self.parked()["c"])
        self.assertIn("set compare", self.parked()["c"])
        self.until(lambda: "Messages of orders are parked" in self.status())

        self.assertIn("2 message(s) stay: a conflict shares an id or a step", self.replay(status=1))
        self.assertEqual((self.number(COUNT), list(self.parked())), (1, ["c", "d"]))

        self.replay("--force")  # "d" repeats "c", so only one of the two takes effect
        self.until_done(4)
        self.assertEqual((self.number(COUNT), self.parked()), (2, {}))
        self.assertIn(self.sql(DROPPED), ("b<a,d<c", "b<a,c<d"))

    def test_a_reused_id_is_parked_until_it_is_forced(self):
        self.begin(once_per=None)
        self.run_each(refund("a", 10))
        self.write(refund("a", 10), refund("a", 5), refund("last", 1))
        [(own_id, reason)] = self.until_parked(1).items()
        self.until_done(2)
        self.assertRegex(own_id, "^a/conflict-[0-9a-f]{16}$")
        self.assertIn("conflict with message a, which had the same id and another payload", reason)
        self.assertIn(own_id, self.capture("relmq", "trace", "a", status=(0, 1, 3, 4)).stdout)

        self.replay(status=1)
        self.replay("--force")
        self.until_done(3)
        self.assertEqual((self.number(COUNT), self.parked()), (3, {}))

        self.write(refund("a", 5))  # a late copy of the conflict
        self.until(lambda: self.counted("duplicates"), 2)
        self.assertEqual((self.number(COUNT), self.parked()), (3, {}))

    def test_the_same_conflict_by_its_id_and_by_its_step_takes_effect_once(self):
        self.begin()
        self.run_each(refund("a", 10), refund("b", 5))
        self.write(refund("a", 5))
        self.until_parked(2)
        self.replay("--force")
        self.until_done(3)
        self.assertEqual(self.number(COUNT), 2)

    def test_a_backlog_of_cancellations_under_the_ids_of_their_orders(self):
        self.use(once_per=None)
        self.write(*(refund(f"o{n}", amount) for amount in (10, 5) for n in range(10)))
        self.consumer()
        self.assertEqual(sorted(name.split("/")[0] for name in self.until_parked(10)), [f"o{n}" for n in range(10)])
        self.assertEqual(self.number(COUNT), 10)
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 0)

    def test_a_reused_id_waits_behind_the_message_that_awaits_its_retry(self):
        self.begin(once_per=None, max_attempts=1000, tiers=["200ms"])
        self.write(refund("a", 10, gate="missing"))
        self.until_sql("SELECT COUNT(*) FROM message_failure", 1)
        self.write(refund("a", 5), refund("a", 5), refund("b", 1, key="key-a"))
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 3)

        self.sql("INSERT INTO gates VALUES ('missing')")
        self.until_sql("SELECT GROUP_CONCAT(gate ORDER BY seq) FROM effects", "missing,open")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 0)
        self.assertRegex(*self.until_parked(1), "^a/conflict-")

    def test_another_type_under_a_finished_id_is_parked(self):
        self.begin(once_per=None)
        self.run_each(refund("a", 10))
        self.write(*[refund("a", 10) | {"type": "cancelled"}] * 2, refund("a", 10))
        [reason] = self.until_parked(1).values()
        self.assertIn("conflict with message a, which had the same id and another", reason)

        self.replay("--force")
        self.until_sql("SELECT GROUP_CONCAT(step ORDER BY seq) FROM effects", "placed,cancelled")

    def test_another_type_is_no_copy_of_a_message_that_waits(self):
        self.begin(once_per=None, max_attempts=2, tiers=["1h"])
        self.write(refund("a", 10, gate="missing"))
        self.until_sql("SELECT SUM(attempts), SUM(starts) FROM message_deferred", "1 0")
        self.write(refund("a", 10, gate="missing") | {"type": "cancelled"})
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 2)

        self.sql("INSERT INTO gates VALUES ('missing')")
        self.call("relmq", "waiting", "retry", "--all", "--yes")
        self.assertRegex(*self.until_parked(1), "^a/conflict-")
        self.assertEqual(self.sql("SELECT step FROM effects"), "placed")

    def test_a_kill_after_a_conflict_is_parked_neither_loses_nor_doubles_it(self):
        doomed = self.begin(once_per=None)
        self.run_each(refund("a", 10))
        self.stop(doomed)
        doomed = self.consumer(fail="consumer.forwarded=kill")
        self.write(refund("a", 5))
        self.until(lambda: doomed.poll() is not None)

        self.consumer()
        self.run_each(refund("last", 1, key="key-a"))  # the conflict has come again before this
        self.assertRegex(*self.until_parked(1), "^a/conflict-")
        self.replay("--force", "--out-of-order")
        self.until_done(3)
        self.assertEqual(self.number(COUNT), 3)

    def test_a_conflict_holds_its_key_with_on_park(self):
        self.begin(once_per=None, on_park="hold_key")
        self.run_each(refund("a", 10))
        self.write(refund("a", 5), refund("b", 1, key="key-a"))
        self.until_parked(1)
        self.until_sql("SELECT COUNT(*), COUNT(parked_id) FROM message_deferred", "2 1")
        self.assertEqual(self.number(COUNT), 1)

        self.replay("--force")
        self.until_done(3)
        self.assertEqual((self.number(COUNT), self.parked()), (3, {}))


class External(AnyHandler):
    def test_another_payload_is_not_called_under_the_key_of_a_call_that_may_have_committed(self):
        self.begin()
        self.run_each(refund("a", 10, gate="fails after commit"), refund("b", 5))
        self.assertIn("conflict with message a, which may have done the same step", self.parked()["b"])
        self.assertEqual(self.sql(CALLS), "a as a")

        self.replay("--force", "b")
        self.until_sql(COUNT, 2)
        self.assertEqual(self.sql(CALLS), "a as a,b as b")

    def test_nor_under_the_id_of_such_a_call(self):
        for once_per, name in (None, "a"), ("payload.order", "b"):
            consumer = self.begin(once_per=once_per)
            self.run_each(refund(name, 10, gate="fails after commit"))
            self.write(refund(name, 5))
            [own_id] = set(self.until_parked(2)) - {name}
            self.assertIn("another payload, and may have taken effect", self.parked()[own_id])

            self.sql("DELETE FROM calls")
            self.replay("--force", own_id)
            self.until_sql(CALLS, f"{own_id} as {own_id}")
            self.call("relmq", "parked", "drop", "--queue", "orders", "--yes", "1", name)
            self.stop(consumer)
        self.assertEqual(self.number(COUNT), 4)

    def test_a_corrected_payload_runs_under_the_id_of_a_rejected_one(self):
        self.begin(once_per=None)
        self.run_each(refund("a", 10, gate="rejects"))
        self.write(refund("a", 5))
        self.until_done(1)
        self.assertEqual((self.number(COUNT), list(self.parked())), (1, ["a"]))

    def test_a_replay_is_not_called_under_the_id_of_another_payloads_call(self):
        self.begin(once_per=None)
        self.run_each(refund("a", 10, gate="rejects"))
        self.write(refund("a", 5, gate="fails after commit"))
        self.until_sql("SELECT failures FROM message_failure", 2)
        self.until(lambda: self.call("relmq", "parked", "list", "--queue", "orders", "--json").count("\n"), 2)

        self.replay("--limit", "1")
        self.until(lambda: any("may have taken effect" in reason for reason in self.parked().values()))
        self.assertEqual(self.sql(CALLS), "a as a,a as a")

    def test_a_corrected_message_runs_after_a_rejection(self):
        self.begin()
        self.run_each(refund("a", 10, gate="rejects"), refund("b", 5))
        self.assertEqual((self.number(COUNT), list(self.parked())), (1, ["a"]))

    def test_a_forced_conflict_keeps_its_key_through_a_failure_and_an_edit(self):
        self.begin()
        self.run_each(refund("a", 10), refund("b", 5, gate="fails after commit"))
        self.replay("--force")
        self.until(lambda: "conflict" not in self.parked().get("b", "conflict"))

        (edited := self.folder / "edited.json").write_text(json.dumps(refund("b", 6)["body"]))
        self.replay("--edit", edited, "b")
        self.until_done(2)
        self.assertEqual((self.number(COUNT), self.sql(CALLS)), (2, "a as a,b as b,b as b"))


class NoBroker:
    servers = ("mysql",)


class Sql(InSql, AnyHandler, Conflicts):
    @quick
    def test_a_second_refund_is_parked_until_it_is_forced(self):
        super().test_a_second_refund_is_parked_until_it_is_forced()

    @gate
    def test_a_reused_id_waits_behind_the_message_that_awaits_its_retry(self):
        super().test_a_reused_id_waits_behind_the_message_that_awaits_its_retry()


class SqlBatches(InSqlBatches, AnyHandler, Conflicts):
    pass


class Procedure(InProcedure, AnyHandler, Conflicts):
    pass


class Plugin(InPlugin, AnyHandler, Conflicts):
    pass


class Http(ByHttp, External, Conflicts):
    @gate
    def test_another_payload_is_not_called_under_the_key_of_a_call_that_may_have_committed(self):
        super().test_another_payload_is_not_called_under_the_key_of_a_call_that_may_have_committed()


class ExecConcurrent(ByExec, External, Conflicts):
    keys = {"concurrency": 8}


class SqlBatchesWithoutBroker(NoBroker, InSqlBatches, AnyHandler, Conflicts):
    @gate
    def test_a_reused_id_is_parked_until_it_is_forced(self):
        super().test_a_reused_id_is_parked_until_it_is_forced()


class PluginWithoutBroker(NoBroker, InPlugin, AnyHandler, Conflicts):
    pass


class HttpWithoutBroker(NoBroker, ByHttp, External, Conflicts):
    pass


class Events(Conflicts):
    """Two events without a type have the same id and payload."""

    keys = {"once_per": None, "bindings": [{"exchange": "shop", "routing_key": "order.*"}]}

    def handler(self):
        return {"kind": "sql", "statements": [STORE.replace(":type", ":routing_key")]}

    def send(self, *routing_keys, gate="open"):
        for routing_key in routing_keys:
            self.sql("INSERT INTO message_outbox (exchange, routing_key, msg_id, business_key, payload)"
                     " VALUES ('shop', %s, 'a', '42', %s)", routing_key, json.dumps({"order": 42, "gate": gate}))

    def test_another_routing_key_under_a_finished_id_is_parked(self):
        self.begin()
        self.send("order.placed", "order.placed", "order.cancelled")
        [reason] = self.until_parked(1).values()
        self.assertIn("the same id and another routing key", reason)

        self.assertIn("1 conflict(s) stay", self.replay("--force", "--to", "origin", status=1))
        self.replay("--force")
        self.until_sql(ROUTING_KEYS, "order.placed,order.cancelled")

    def test_another_routing_key_is_no_copy_of_a_message_that_waits(self):
        self.begin(max_attempts=2, tiers=["1h"])
        self.send("order.placed", gate="missing")
        self.until_sql("SELECT SUM(attempts), SUM(starts) FROM message_deferred", "1 0")
        self.send("order.placed", "order.cancelled", gate="missing")
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 2)

        self.sql("INSERT INTO gates VALUES ('missing')")
        self.call("relmq", "waiting", "retry", "--all", "--yes")
        self.assertRegex(*self.until_parked(1), "^a/conflict-")
        self.assertEqual(self.sql(ROUTING_KEYS), "order.placed")


class EventsWithoutBroker(NoBroker, Events):
    pass


class Keys(NoBroker, Conflicts):
    @gate
    def test_a_list_is_a_key_of_several_parts(self):
        self.begin(once_per=["payload.tenant", "payload.order"])
        self.run_each(message("a", 1, tenant="t"), message("b", 2, tenant="t"), message("c", 1, tenant="u"),
                      message("d", 1, tenant="t"), message("e", "c", tenant="a/b"), message("f", "b/c", tenant="a"),
                      message("g", 1), message("h", "x" * 200, tenant="y" * 55))
        self.assertEqual((self.sql(STEPS), self.sql(DROPPED)), (r"a/b\/c,a\/b/c,t/1,t/2,u/1", "d<a"))
        self.assertEqual(self.parked(), {
            "g": "the message has no value for once_per: payload.tenant is missing",
            "h": "the message has no value for once_per: its parts have more than 255 bytes together"})

        shown = json.loads(self.capture("relmq", "--show-config").stdout)
        self.assertEqual(shown["consumer"]["queues"][0]["once_per"], ["payload.tenant", "payload.order"])

    def test_alternatives_must_agree(self):
        self.begin(once_per="payload.refund, payload.order")
        self.run_each(message("a", 1), message("b", 2, refund="2"), message("c", 3, refund=None),
                      message("d", "", refund=4), message("e", 5, refund=6), message("f", {}, refund=7))
        self.assertEqual((self.sql(STEPS), list(self.parked())), ("1,2,3,4", ["e", "f"]))
        self.assertIn("two of them differ; for a value of several parts, write the paths as a list", self.parked()["e"])

    @gate
    def test_compare_names_what_must_be_equal(self):
        self.begin(compare=["payload.amount", "payload.to"])
        self.run_each(message("a", 42, amount=10, to="é", at=1), message("b", 42, at=2, to="é", amount=10),
                      message("c", 42, amount=5, to="é"), message("d", 42, amount="10", to="é"),
                      message("e", 42, amount=10, to=None), message("f", 42, amount=10))
        self.assertEqual((self.number(COUNT), self.sql(DROPPED), list(self.parked())), (1, "b<a", list("cdef")))
        self.assertIn("with other values for compare", self.parked()["c"])
        self.assertIn("this message has no payload.to for compare", self.parked()["f"])

    def test_a_misspelt_compare_drops_only_the_same_payload(self):
        self.begin(compare=["payload.amout"])
        self.run_each(message("a", 42, amount=10), message("b", 42, amount=10), message("c", 42, amount=5))
        self.assertEqual((self.sql(DROPPED), list(self.parked())), ("b<a", ["c"]))

    def test_a_change_of_compare_gives_no_second_effect(self):
        consumer = self.begin(compare=["payload.amount"])
        self.run_each(message("a", 42, amount=10, net=10, at=1))
        self.stop(consumer)

        self.begin(compare=["payload.net"])
        self.run_each(message("b", 42, amount=10, net=10, at=2), message("c", 42, amount=10, net=10, at=1))
        self.assertEqual((self.number(COUNT), self.sql(DROPPED), list(self.parked())), (1, "c<a", ["b"]))

    def test_a_forced_conflict_takes_its_step_under_a_corrected_once_per(self):
        consumer = self.begin()
        self.run_each(message("a", 42, refund=1), message("b", 42, refund=2))
        self.stop(consumer)

        self.begin(once_per=["payload.order", "payload.refund"])
        self.replay("--force")
        self.until_done(2)
        self.run_each(message("c", 42, refund=2))
        self.assertEqual((self.number(COUNT), self.sql(DROPPED)), (2, "c<b"))

    def test_payloads_with_the_same_crc_get_a_row_each(self):
        self.use(once_per=None)
        for word in "first", "plumless", "buckeroo":
            self.write(message("a", 42, word=word))
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_deferred"), 3)

    def test_a_file_that_cannot_work_is_refused(self):
        for keys, text in (({"once_per": []}, "the parts must be strings"),
                           ({"once_per": ["payload.a", ""]}, "once_per must be business_key"),
                           ({"once_per": ["payload.a"] * 9}, "more than 8 parts"),
                           ({"compare": ["amount"]}, "each item of compare must be"),
                           ({"compare": ["payload.a, payload.b"]}, "each item of compare must be"),
                           ({"compare": ["payload.a"], "once_per": None}, "set once_per, or remove compare")):
            self.configure(consumer={"queues": self.queues(**keys)})
            self.assertIn(text, self.call("relmq", "--check-config", status=2))


class OtherWaysBack(Conflicts):
    def park_both_kinds(self):
        self.begin()
        self.run_each(refund("a", 10), refund("b", 5))
        self.write(message("a", 43))
        return self.until_parked(2)

    def until_parked_again(self, before):
        self.until(lambda: [("the replay was not forced" in reason) for reason in self.parked().values()], [True] * 2)
        self.assertEqual((set(self.parked()), self.number(COUNT)), (set(before), 1))
        self.assertIn("conflict with message a,", self.parked()["b"])

    @gate
    def test_a_replay_by_sql_is_parked_again(self):
        before = self.park_both_kinds()
        self.start("relmq", "parked", "watch")
        self.until_sql("SELECT COUNT(*) FROM message_parked", 2)
        self.sql("UPDATE message_parked SET replay_at = NOW(6)")
        self.until_sql("SELECT COUNT(*), COUNT(replayed_at) FROM message_parked", "4 2")
        self.until_parked_again(before)

    def test_a_message_that_is_moved_back_in_the_broker_is_parked_again(self):
        before = self.park_both_kinds()
        taken = manage("POST", f"queues/{self.name}/orders.parked/get",
                       {"count": 2, "ackmode": "ack_requeue_false", "encoding": "auto"})
        for m in taken:
            kept = {name: m[name] for name in ("properties", "payload", "payload_encoding")}
            manage("POST", f"exchanges/{self.name}/amq.default/publish", kept | {"routing_key": "orders"})
        self.until_parked_again(before)

    def test_a_retired_queue_hands_a_reused_id_over_as_a_conflict(self):
        consumer = self.begin(once_per=None)
        self.run_each(refund("a", 10))
        self.stop(consumer)
        self.write(refund("a", 10), refund("a", 5))

        heir, mails = self.queues(once_per=None)
        self.configure(consumer={"queues": [heir | {"queue": "heir"}, mails]})
        self.call("relmq", "setup")
        self.until(lambda: self.capture("relmq", "queue", "retire", "orders", "--to", "heir", "--yes",
                                        status=(0, 1)).returncode, 0)
        self.consumer()
        self.until(lambda: "a/conflict-" in self.call("relmq", "parked", "list", "--queue", "heir", "--json"))
        self.assertEqual(self.number(COUNT), 1)
