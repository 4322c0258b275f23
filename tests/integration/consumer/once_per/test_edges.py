"""once_per where the rows change between its statements, or belong to somebody else.

Some cases write the rows of another consumer by hand, because no second process could be stopped at that moment."""

import json
import re
import time

from tests.integration.interceptor import Recorder, Statements, after, cut, error
from tests.rig import manage

from . import test_tools
from .orders import CALLS, DROPPED, EFFECTS, STORE, ByHttp, InPlugin, InSqlBatches, Orders, message

STEP = "REPLACE INTO message_step (consumer, entity, step, msg_id) VALUES (%s, %s, 'placed', %s)"
LOOK = "SELECT j.n, s.msg_id"
LOOK_FOR_SEVERAL = LOOK + r".*\],\["
CLAIM = "INSERT INTO message_step .* VALUES "
CLAIM_OF_SEVERAL = CLAIM + r"\([^)]*\),\("
SQL_HANDLER = {"kind": "sql", "statements": [STORE]}


def count(pattern, requests):
    return sum(re.search(pattern, text) is not None for text in requests)


class Edges(Orders):
    servers = ("mysql",)

    def write_done_step(self, order, holder, consumer="orders"):
        self.sql("INSERT INTO message_inbox (consumer, msg_id) VALUES (%s, %s)", consumer, holder)
        self.sql(STEP, consumer, order, holder)

    def proxy(self, kind):
        return self.enterContext(kind(self.config["mysql"]["port"]))

    def consumer_behind(self, proxy):
        """The consumer has one worker, so that a backlog comes in batches."""
        return self.consumer(config={"mysql": {"port": proxy.port}, "consumer": {"workers": 1}})

    def held_consumer(self, point):
        """Returns a consumer that stops at the fail point, and the file whose removal lets it go on."""
        (hold := self.folder / point).touch()
        return self.consumer(fail=f"consumer.{point}=hold:{hold}"), hold


class Looks(InSqlBatches, Edges):
    def test_a_step_that_is_done_after_the_look_is_not_replaced(self):
        self.use()
        self.sql(STEP, "orders", 42, "purged")
        proxy = self.proxy(Statements)
        proxy.at("DELETE s FROM JSON_TABLE", after(lambda: self.write_done_step(42, "c")))

        self.consumer_behind(proxy)
        self.run_each(message("b", 42))
        self.assertEqual((self.sql(EFFECTS), self.sql(DROPPED)), ("NULL", "b<c"))

    def test_after_a_duplicate_new_steps_are_looked_up_and_still_share_batches(self):
        self.use()
        self.write_done_step(100, "first")
        proxy = self.proxy(Recorder)
        self.consumer_behind(proxy)
        self.run_each(message("repeat", 100))

        began = len(proxy.requests)
        self.write(*(message(f"m{n}", n) for n in range(60)))
        self.until_done(62)
        requests = proxy.requests[began:]
        self.assertGreater(count(LOOK_FOR_SEVERAL, requests), 0)
        self.assertGreater(count(CLAIM_OF_SEVERAL, requests), 0)

    def test_a_batch_claims_its_steps_in_the_order_of_the_index(self):
        """Otherwise two batches with the same steps could deadlock."""
        self.use()
        self.write(*(message(f"m{n}", 10 + n * 37 % 60) for n in range(60)))
        proxy = self.proxy(Recorder)
        self.consumer_behind(proxy)
        self.until_done(60)

        placed = b"placed".hex()
        batches = [re.findall(rf"X'(\w+)',X'{placed}'", text) for text in proxy.requests
                   if re.search(CLAIM_OF_SEVERAL, text)]
        self.assertGreater(max(map(len, batches)), 1)
        self.assertEqual(batches, [sorted(entities) for entities in batches])

    def test_a_duplicate_that_has_a_row_gets_its_hashes_and_a_new_time(self):
        self.use()
        self.write_done_step(42, "a")
        self.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at, epoch, lease_owner)"
                 " VALUES ('orders', 'b', 2, NOW(6) - INTERVAL 1 DAY, 1, 'elsewhere')")
        self.consumer()
        self.run_each(message("b", 42))
        self.assertEqual(self.rows("SELECT payload_hash > 0, business_key_hash > 0, LENGTH(lease_owner),"
                                   " processed_at > NOW(6) - INTERVAL 1 HOUR FROM message_inbox"
                                   " WHERE duplicate_of = 'a'"), [(1, 1, 0, 1)])

    def test_the_rows_of_other_queues_steps_and_orders_do_not_count(self):
        self.use()
        self.write_done_step(42, "b", consumer="returns")
        self.write_done_step(43, "other-order")
        self.write_done_step(42, "other-step")
        self.sql("UPDATE message_step SET step = 'quoted' WHERE msg_id = 'other-step'")
        self.sql(STEP, "orders", 42, "purged")

        self.consumer()
        self.run_each(message("b", 42))
        self.assertEqual((self.sql(EFFECTS), self.sql(DROPPED)), ("42:placed:b", "NULL"))


class CutOff(InPlugin, Edges):
    def test_only_the_successor_of_a_handler_that_has_committed_is_parked(self):
        self.use()
        self.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at, lease_owner)"
                 " VALUES ('orders', 'a', 2, NOW(6) - INTERVAL 1 DAY, 'running 1')")
        self.sql(STEP, "orders", 42, "a")
        self.sql(STEP, "orders", 43, "purged")

        consumer = self.consumer()
        self.run_each(message("b", 42), message("c", 43))
        self.assertEqual(self.sql(EFFECTS), "43:placed:c")
        self.assertIn("message b is not run again", consumer.log())


class Leases(ByHttp, Edges):
    """Message "a" has the step of order 42, and a lease that has run out."""

    EPOCH = "SELECT epoch FROM message_inbox WHERE msg_id = 'a'"

    def prepare(self):
        super().prepare()
        self.configure(consumer={"lease": "2s"})  # after a server's start, no lease is ended for so long
        self.use()
        self.sql("INSERT INTO message_inbox (consumer, msg_id, state, processed_at, epoch, lease_owner, lease_until)"
                 " VALUES ('orders', 'a', 2, NOW(6) - INTERVAL 1 HOUR, 1, 'elsewhere', NOW(6) - INTERVAL 1 MINUTE)")
        self.sql(STEP, "orders", 42, "a")

    def change_after_the_look(self, assignments):
        owner = self.session()
        owner.sql(f"BEGIN; UPDATE message_inbox SET {assignments} WHERE consumer = 'orders' AND msg_id = 'a'")
        proxy = self.proxy(Recorder)
        self.consumer_behind(proxy)
        self.write(message("b", 42))
        self.until_running("UPDATE message_inbox SET epoch")

        looks = count(LOOK, proxy.requests)
        owner.sql("COMMIT")
        self.until(lambda: count(LOOK, proxy.requests) > looks)

    def test_a_lease_that_is_renewed_after_the_look_goes_on(self):
        self.change_after_the_look("lease_until = NOW(6) + INTERVAL 1 HOUR")
        self.assertEqual((self.number(self.EPOCH), self.sql(CALLS)), (1, "NULL"))

    def test_a_holder_that_finishes_after_the_look_is_left_alone(self):
        self.change_after_the_look("state = 1, lease_until = NULL")
        self.until_sql(DROPPED, "b<a")
        self.assertEqual((self.number(self.EPOCH), self.sql(CALLS)), (1, "NULL"))

    def test_a_message_that_waits_only_looks_and_does_so_ten_times_a_second(self):
        self.sql("UPDATE message_inbox SET lease_until = NOW(6) + INTERVAL 1 HOUR")
        proxy = self.proxy(Recorder)
        self.write(message("b", 42))
        self.consumer_behind(proxy)
        self.until(lambda: count(LOOK, proxy.requests))

        began, looks = time.monotonic(), count(LOOK, proxy.requests)
        self.until(lambda: count(LOOK, proxy.requests) >= looks + 6)
        self.assertGreater(time.monotonic() - began, 0.4)
        self.assertEqual(count(CLAIM, proxy.requests), 1)

    def test_a_message_that_waits_runs_when_the_row_is_gone(self):
        self.sql("UPDATE message_inbox SET lease_until = NOW(6) + INTERVAL 1 HOUR")
        _, hold = self.held_consumer("step_in_progress")
        self.write(message("b", 42))
        self.until(hold.read_bytes)

        self.sql("DELETE FROM message_step")  # as after a rejection of "a"
        hold.unlink()
        self.until_sql(CALLS, "b as b")

    def test_a_holder_whose_lease_is_ended_stays_untouched(self):
        self.sql("UPDATE message_inbox SET untouched_epoch = epoch")
        self.consumer()
        self.run_each(message("b", 42))
        self.assertEqual(self.sql("SELECT epoch, untouched_epoch FROM message_inbox WHERE msg_id = 'a'"
                                  " AND consumer = 'orders'"), "2 2")

    def test_try_ends_no_lease(self):
        said = self.call("relmq", "try", "orders", json.dumps({"order": 42, "gate": "open"}), "--type", "placed")
        self.assertIn("once_per: entity 42, step placed", said)
        self.assertEqual(self.number(self.EPOCH), 1)


class Rejections(ByHttp, Edges):
    """The service rejects "a", and the consumer stalls before it deletes the step's row."""

    servers = Orders.servers

    def take_over_with(self, msg_id):
        """Another consumer calls for the step, and the service commits. So the step must keep its row and its key."""
        self.configure(consumer={"workers": 1, "prefetch": 1, "lease": "1s"})
        self.use(consumers="all")
        stalled, hold = self.held_consumer("step_untouched")
        self.write(message("a", 42, gate="rejects"))
        self.until(hold.read_bytes)

        self.consumer()
        self.run_each(message(msg_id, 42, gate="fails after commit", key="other"))
        hold.unlink()
        self.stop(stalled)
        self.run_each(message("c", 42))
        self.assertEqual(self.sql(EFFECTS), f"42:placed:{msg_id}")

    def test_a_stalled_consumer_leaves_the_row_of_another_message(self):
        self.take_over_with("b")

    def test_a_stalled_consumer_leaves_the_row_of_a_copy(self):
        self.take_over_with("a")


class AfterCalls(ByHttp, Edges):
    def park(self, *messages, **keys):
        self.use(**keys)
        consumer = self.consumer()
        self.run_each(*messages)
        self.stop(consumer)

    def test_a_batch_does_not_repeat_what_the_service_has_done(self):
        orders = range(10, 70)
        served = orders[::4]
        self.use()
        consumer = self.consumer()
        self.write(*(message(f"a{order}", order, gate="fails after commit") for order in served))
        self.until(lambda: len(self.parked()), len(served))
        self.stop(consumer)

        self.use(handler=SQL_HANDLER, batch_max=100)
        self.write(*(message(f"b{order}", order) for order in orders))
        proxy = self.proxy(Recorder)
        self.consumer_behind(proxy)
        self.until_done(len(orders))

        self.assertGreater(count(CLAIM_OF_SEVERAL, proxy.requests), 0)
        effects = [f"{order}:placed:{'a' if order in served else 'b'}{order}" for order in orders]
        self.assertEqual(self.sql(EFFECTS), ",".join(effects))

    def test_a_message_with_calls_of_its_own_does_not_repeat_it_either(self):
        self.park(message("b", 42, gate="missing"), once_per=None)
        self.park(message("a", 42, gate="fails after commit"))
        self.sql("INSERT INTO gates VALUES ('missing')")

        self.use(handler=SQL_HANDLER)
        self.consumer()
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "b")
        self.until_done(1)
        self.assertEqual(self.sql(EFFECTS), "42:placed:a")

    def test_without_once_per_a_sql_handler_finds_the_claim_under_the_key_that_the_message_had(self):
        self.park(message("a", 42, gate="missing"), message("b", 42, gate="fails after commit"))
        self.use(handler=SQL_HANDLER, once_per=None, max_attempts=5, tiers=["200ms"])
        proxy = self.proxy(Statements)
        # A failed read must not count as "no key". A replay reads twice, because it resets its starts in between.
        proxy.at(r"SELECT LEFT\(idempotency_key", error(), times=2)

        self.consumer_behind(proxy)
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "--force", "b")
        self.until_done(1)
        self.assertEqual((self.sql(CALLS), self.sql(EFFECTS)), ("a as a,b as a", "42:placed:b"))
        self.assertTrue(proxy.used_up())

    def test_a_c_handler_that_commits_and_fails_leaves_no_claim_of_the_service(self):
        """That claim would make the replay of "a" a duplicate, although no handler has done the step."""
        self.once_per = InPlugin.once_per
        self.park(message("a", 42, gate="missing"))
        self.payload = lambda m: InPlugin.payload(self, m)
        self.park(message("b", 42, gate="missing", before=["COMMIT"]), handler=InPlugin.handler(self))
        self.assertEqual(self.sql("SELECT COUNT(*) FROM message_inbox WHERE consumer = 'orders/relmq-handler'"), "0")

    def test_a_repair_does_not_take_the_key_of_a_message_that_has_failed(self):
        self.park(message("a", 42, gate="fails after commit"))
        self.sql("DELETE FROM effects; DELETE FROM message_parked; DELETE FROM message_failure")
        self.consumer()
        test_tools.Recovery.reconcile(self, "a")
        self.until_sql("SELECT COUNT(*) FROM effects", 1)

    def test_a_rejection_frees_the_step_although_a_statement_fails(self):
        self.use()
        proxy = self.proxy(Statements)
        proxy.at("i.untouched_epoch = ", error())
        self.consumer_behind(proxy)
        self.run_each(message("a", 42, gate="rejects"))
        self.assertTrue(proxy.used_up())
        self.assertEqual(self.number("SELECT COUNT(*) FROM message_step"), 0)


class Calls(ByHttp, Edges):
    def test_a_message_that_takes_a_key_changes_no_other_row(self):
        self.use()
        self.consumer()
        self.run_each(message("first", 41), message("a", 42, gate="missing"), message("b", 42), message("repeat", 41))
        self.assertEqual((self.sql(CALLS), self.sql(DROPPED)), ("first as first,a as a,b as a", "repeat<first"))

    def test_a_message_that_has_taken_a_key_keeps_it_in_its_replay(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42, gate="missing"), message("b", 42, gate="fails after commit"))
        self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", "b")
        self.until_sql(CALLS, "a as a,b as a,b as a")

    def test_the_looks_end_twenty_calls_after_a_duplicate(self):
        self.use()
        self.write_done_step(100, "first")
        proxy = self.proxy(Recorder)
        self.consumer_behind(proxy)
        self.run_each(message("repeat", 100), *(message(f"m{n}", n) for n in range(22)))
        self.assertEqual(count(LOOK, proxy.requests), 1 + 20)

    def test_an_error_of_the_claim_is_logged(self):
        self.use()
        proxy = self.proxy(Statements)
        proxy.at(CLAIM, error())
        consumer = self.consumer_behind(proxy)
        self.run_each(message("a", 42))
        self.assertIn("error 1105", consumer.log())
        self.assertEqual(self.sql(CALLS), "a as a")

    def test_a_claim_that_meets_a_row_is_no_error(self):
        self.use()
        self.write_done_step(42, "a")
        consumer = self.consumer()
        self.run_each(message("b", 42))
        self.assertEqual(self.sql(DROPPED), "b<a")
        self.assertNotRegex(consumer.log(), r"\b1062\b")


class FailedLooks(InSqlBatches, Edges):
    def fail_first(self, look, action, orders):
        self.use()
        for order in orders:
            self.write_done_step(order, f"a{order}")
        self.write(*(message(f"b{order}", order) for order in orders))
        proxy = self.proxy(Statements)
        proxy.at(look, action)

        consumer = self.consumer_behind(proxy)
        self.until_done(2 * len(orders))
        self.assertTrue(proxy.used_up())
        self.assertEqual((self.sql(EFFECTS), self.parked()), ("NULL", {}))
        return consumer.log()

    def test_a_look_that_fails_is_logged_and_repeated(self):
        self.assertIn("error 1105", self.fail_first(LOOK, error(), [42]))

    def test_so_is_the_look_of_a_batch(self):
        self.assertRegex(self.fail_first(LOOK_FOR_SEVERAL, cut, range(60)), "worker.*(Lost connection|2013)")


class Names(Edges):
    def handler(self):
        return {"kind": "sql", "statements": ["DO 1"]}

    def test_a_type_may_have_255_bytes(self):
        self.use()
        self.consumer()
        self.run_each(message("a", 42, "x" * 255), message("b", 42, "x" * 255))
        self.assertEqual(self.sql(DROPPED), "b<a")

    def test_a_message_that_lacks_its_type_is_parked_and_is_no_duplicate(self):
        self.use(handler=self.own_handler | {"type_from": "payload.what"})
        self.write_done_step(42, "a")
        self.sql("UPDATE message_step SET step = '(no type)'")
        self.consumer()
        self.run_each(message("b", 42, ""))
        self.assertEqual(list(self.parked()), ["b"])

    def test_a_message_without_a_key_and_an_entity_is_parked_for_its_key(self):
        self.use(key_from="payload.customer")
        self.consumer()
        self.run_each(message("a", None) | {"key": ""})
        self.assertIn("the message has no key", self.parked()["a"])


class Events(Orders):
    """Events without a type, from a publisher that is not bound by the outbox's limits."""

    def publish(self, routing_key, headers):
        self.use(bindings=[{"exchange": "shop", "routing_key": "#"}])
        self.consumer()
        manage("POST", f"exchanges/{self.name}/shop/publish",
               {"routing_key": routing_key, "properties": {"message_id": "a", "headers": headers},
                "payload": json.dumps({"order": 42, "gate": "open"}), "payload_encoding": "string"})

    def test_an_empty_routing_key_is_no_step(self):
        self.publish("", {})
        self.until_sql("SELECT GROUP_CONCAT(step) FROM message_step", "(no type)")

    def test_a_routing_key_that_is_too_long_for_a_step_parks_the_event(self):
        self.publish("placed", {"x-relmq-attempt": 2, "x-relmq-exchange": "shop", "x-relmq-routing-key": "x" * 256})
        self.until(self.parked, {"a": "the message has no step for once_per: its type or routing key is too long"})
