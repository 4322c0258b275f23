"""A replay is judged by the consumer, whoever has sent it, and the commands give the same verdict beforehand."""

import json
import time

from tests.integration.admin.trace.actions.actions import ACT
from tests.integration.consumer.once_per.orders import (ByExec, ByHttp, InPlugin, InProcedure, InSql, InSqlBatches,
                                                        Orders, message)
from tests.rig import gate, manage, quick

EFFECTS = "SELECT GROUP_CONCAT(msg_id ORDER BY seq) FROM effects"
WATCHED = "SELECT COUNT(order_hash) FROM message_failure"
OVERTAKEN = "a later message of the same key has taken effect"
UNKNOWN = "cannot tell whether a later message"


def good(msg_id, key="price"):
    return message(msg_id, 42, key=key)


def bad(msg_id, key="price"):
    """Fails until mend()."""
    return message(msg_id, 42, gate="missing", key=key)


class Replays(Orders):
    once_per = compare = None

    def begin(self, **keys):
        self.use(**keys)
        return self.consumer()

    def mend(self):
        self.sql("INSERT INTO gates VALUES ('missing')")

    def replay(self, *options, status=0, **more):
        return self.call("relmq", "parked", "replay", "--queue", "orders", "--yes", *options, status=status, **more)

    def replay_by_sql(self, *ids):
        """No command judges such a replay."""
        watch = self.start("relmq", "parked", "watch")
        for msg_id in ids:
            row = self.until(lambda msg_id=msg_id: self.sql(
                "SELECT id FROM message_parked WHERE msg_id = %s AND replayed_at IS NULL", msg_id))
            self.sql(f"UPDATE message_parked SET replay_at = NOW() WHERE id = {row}")
            self.until_sql(f"SELECT replayed_at IS NOT NULL FROM message_parked WHERE id = {row}", 1)
        self.stop(watch)

    def until_refused(self, msg_id, why):
        self.until(lambda: "its replay is refused" in self.parked().get(msg_id, ""))
        self.assertIn(why, self.parked()[msg_id])

    def fail_again_in_reverse(self):
        """Leaves v3, v2 and v1 parked in that order, and mends their cause."""
        self.run_each(bad("v1"), bad("v2"), bad("v3"), bad("other", key="other"))
        for msg_id in "v2", "v1":
            self.replay(msg_id)
            self.until_sql(f"SELECT failures, state FROM message_failure WHERE msg_id = '{msg_id}'", "2 2")
            self.until(lambda: len(self.parked()), 4)
        self.mend()

    def ask_page(self, **request):
        said = self.capture(ACT, "ask", json.dumps({"kind": "replay", "queue": "orders"} | request)).stdout
        return json.loads(said.splitlines()[-1])

    def forget_the_watch(self):
        """Leaves the rows as 0.7.0 writes them."""
        self.sql("UPDATE message_failure SET parked_at = NULL, order_hash = NULL, followed_by = NULL,"
                 " overtaken_by = NULL")


class AnyHandler:
    def test_an_old_version_stays_parked_until_it_may_run_out_of_order(self):
        self.begin()
        self.run_each(bad("v3"), bad("other", key="other"), good("v4"))
        self.mend()

        said = self.replay(status=1)
        self.assertIn(f"1 message(s) stay: {OVERTAKEN}", said)
        self.assertIn("--out-of-order replays them", said)
        self.until_sql(EFFECTS, "v4,other")
        self.replay("--force", status=1)

        self.replay_by_sql("v3")
        self.until_refused("v3", OVERTAKEN)
        self.assertEqual(self.sql(EFFECTS), "v4,other")

        self.replay("--out-of-order")
        self.until_sql(EFFECTS, "v4,other,v3")
        self.until_sql(WATCHED, 0)

    def test_the_dead_letters_of_a_key_need_no_flag_in_their_order(self):
        self.use()
        self.write(good("v1"), *(bad(f"v{n}") for n in range(2, 8)))
        self.consumer()
        self.until(lambda: len(self.parked()), 6)
        self.write(good("v1"))  # a late copy of an earlier message overtakes nothing
        self.until(lambda: self.counted("duplicates"), 1)

        self.mend()
        self.replay()
        self.until_sql(EFFECTS, "v1,v2,v3,v4,v5,v6,v7")

    def test_a_replay_overtakes_only_the_dead_letters_before_it(self):
        self.begin()
        self.run_each(bad("v1"), bad("v2"), bad("v3"))
        self.mend()
        self.replay("v2")
        self.until_done(1)

        self.assertIn("stays parked  v1", self.replay(status=1))
        self.until_sql(EFFECTS, "v2,v3")
        self.assertEqual(list(self.parked()), ["v1"])

    def test_a_later_message_that_still_waits_at_the_replay_comes_first(self):
        consumer = self.begin()
        self.run_each(bad("v3"))
        self.stop(consumer)
        self.mend()
        self.write(good("v4"), good("v5"))

        self.replay()
        self.consumer()
        self.until_refused("v3", OVERTAKEN)
        self.assertEqual(self.sql(EFFECTS), "v4,v5")


class NoBroker:
    servers = ("mysql",)


class Sql(InSql, AnyHandler, Replays):
    @quick
    def test_an_old_version_stays_parked_until_it_may_run_out_of_order(self):
        super().test_an_old_version_stays_parked_until_it_may_run_out_of_order()


class SqlBatches(InSqlBatches, AnyHandler, Replays):
    @gate
    def test_the_dead_letters_of_a_key_need_no_flag_in_their_order(self):
        super().test_the_dead_letters_of_a_key_need_no_flag_in_their_order()


class Procedure(InProcedure, AnyHandler, Replays):
    pass


class Plugin(InPlugin, AnyHandler, Replays):
    once_per = None


class Http(ByHttp, AnyHandler, Replays):
    pass


class ExecConcurrent(ByExec, AnyHandler, Replays):
    keys = {"concurrency": 8}


class Partitions(AnyHandler, Replays):
    keys = {"partitions": 2}


class SqlBatchesWithoutBroker(NoBroker, InSqlBatches, AnyHandler, Replays):
    @gate
    def test_a_replay_overtakes_only_the_dead_letters_before_it(self):
        super().test_a_replay_overtakes_only_the_dead_letters_before_it()


class HttpWithoutBroker(NoBroker, ByHttp, AnyHandler, Replays):
    pass


class EitherStore:
    def test_a_dead_letter_that_has_failed_again_keeps_its_turn(self):
        self.begin()
        self.fail_again_in_reverse()
        self.assertIn("4 of 4 parked message(s) replayed", self.replay())
        self.until_sql(EFFECTS + " WHERE msg_id <> 'other'", "v1,v2,v3")

    def test_a_limit_and_a_dry_run_take_the_earliest_dead_letters(self):
        self.begin()
        self.fail_again_in_reverse()
        self.assertRegex(self.call("relmq", "parked", "replay", "--key", "price"), "(?s)v1.*v2.*v3")
        self.replay("--key", "price", "--limit", "2")
        self.until_sql(EFFECTS, "v1,v2")

    def test_the_page_replays_the_dead_letters_of_a_key_in_their_turns(self):
        self.begin()
        self.fail_again_in_reverse()
        self.assertEqual(self.ask_page(do="run", seal=self.ask_page(do="preview")["seal"])["done"], 4)
        self.until_sql(EFFECTS + " WHERE msg_id <> 'other'", "v1,v2,v3")

    def test_a_dead_letter_whose_id_a_later_message_has_used_is_overtaken(self):
        self.begin()
        self.run_each(bad("a"))
        self.write(good("a") | {"type": "cancelled"})
        self.until_done(1)
        self.mend()
        self.replay("--force")
        self.until_refused("a", OVERTAKEN)

        self.replay("--out-of-order")
        self.until(lambda: "a/conflict-" in str(self.parked()))
        self.replay("--force")
        self.until_sql("SELECT GROUP_CONCAT(step ORDER BY seq) FROM effects", "cancelled,placed")


class Watching(NoBroker, EitherStore, Replays):
    def test_a_kill_after_the_later_effect_does_not_hide_it(self):
        self.stop_after("consumer.committed")
        self.replay_by_sql("v3")
        self.consumer()
        self.until_refused("v3", OVERTAKEN)

    def test_a_follower_that_was_killed_before_its_effect_overtakes_nothing(self):
        self.stop_after("consumer.followed")
        self.assertIn("1 of 1 parked message(s) would be replayed", self.call("relmq", "parked", "replay"))

    def stop_after(self, point):
        self.use()
        doomed = self.consumer(fail=f"{point}=kill")
        self.run_each(bad("v3"))
        self.write(good("v4"))
        self.until(lambda: doomed.poll() is not None)
        self.mend()

    def test_two_processes_know_each_others_dead_letters(self):
        self.begin()
        self.consumer()
        for n in range(40):
            self.write(bad(f"old{n}", key=f"k{n}"), good(f"new{n}", key=f"k{n}"))
        self.until_done(40)
        self.assertIn("40 message(s) stay: " + OVERTAKEN, self.replay(status=1))

    def test_more_dead_letters_than_the_filter_holds(self):
        self.begin(batch_max=100)
        self.write(*(bad(f"old{n}", key=f"k{n}") for n in range(2100)))
        self.until_count("SELECT COUNT(*) FROM message_parked", 2100)
        self.write(good("new", key="k2099"), good("unrelated"))
        self.until_done(2)

        self.mend()
        self.assertIn("stays parked  old2099", self.replay(status=1))
        self.until_done(2101)
        self.until_sql(WATCHED + " WHERE msg_id <> 'old2099'", 0)

    def test_a_dropped_dead_letter_keeps_its_follower_for_the_earlier_ones(self):
        self.begin()
        self.run_each(bad("v2"), bad("v3"), good("v4"))
        self.call("relmq", "parked", "drop", "--yes", "1", "--save", self.folder / "dropped", "v3")
        self.assertIn(OVERTAKEN, self.replay(status=1))

    def test_a_message_that_was_dropped_and_imported_is_judged_by_the_inbox(self):
        self.begin()
        self.run_each(bad("v3"), bad("other", key="other"))
        self.call("relmq", "parked", "drop", "--all", "--yes", "2", "--save", self.folder / "dropped")
        self.run_each(good("v4"))
        self.call("relmq", "parked", "import", "--yes", self.folder / "dropped")

        self.mend()
        self.assertIn("1 message(s) stay: " + OVERTAKEN, self.replay(status=1))
        self.until_sql(EFFECTS, "v4,other")

    def test_messages_that_were_parked_by_hand_keep_their_order(self):
        self.use()
        self.write(good("v1"), good("v2"), good("v3"))
        self.call("relmq", "waiting", "park", "--queue", "orders", "--key", "price", "--yes")
        self.consumer()
        self.replay("v2")
        self.until_done(1)
        self.assertIn("stays parked  v1", self.replay(status=1))
        self.until_sql(EFFECTS, "v2,v3")

    def test_with_one_key_for_the_whole_queue_any_message_overtakes(self):
        self.begin(key_from="queue")
        self.run_each(bad("a", key="a"), good("b", key="b"))
        self.assertIn(OVERTAKEN, self.replay(status=1))
        self.forget_the_watch()
        self.assertIn(OVERTAKEN, self.replay(status=1))

    @gate
    def test_dead_letters_of_an_earlier_release_are_judged_by_the_inbox(self):
        consumer = self.begin()
        self.run_each(good("v1"), bad("v2"), good("v3"), bad("v4"), bad("v5"), bad("v6"))
        self.stop(consumer)
        self.forget_the_watch()
        self.mend()

        self.assertIn("stays parked  v2", self.call("relmq", "parked", "replay", status=1))
        self.replay_by_sql("v2", "v4", "v6", "v5")
        self.consumer()
        self.until_refused("v2", OVERTAKEN)
        self.until_refused("v5", OVERTAKEN)
        self.assertEqual(self.sql(EFFECTS), "v1,v3,v4,v6")

    def test_the_search_of_the_inbox_has_a_bound(self):
        self.use()
        bound = "replay.search_rows=2"
        self.consumer(fail=bound)
        self.run_each(bad("v3"), bad("watched", key="w"), good("a", key="a"), good("b", key="b"), good("c", key="c"))
        self.sql("UPDATE message_failure SET parked_at = NULL, order_hash = NULL WHERE msg_id = 'v3'")
        self.mend()

        self.assertIn(UNKNOWN, self.replay(status=1, fail=bound))
        self.until_done(4)
        self.replay_by_sql("v3")
        self.until_refused("v3", UNKNOWN)
        self.replay("--force", fail=bound)
        self.until_sql(EFFECTS, "a,b,c,watched,v3")

    def test_a_refused_replay_does_not_hold_its_key(self):
        consumer = self.begin()
        self.run_each(bad("v3"), good("v4"))
        self.stop(consumer)

        self.begin(on_park="hold_key")
        self.replay_by_sql("v3")
        self.until_refused("v3", OVERTAKEN)
        self.run_each(good("v5"))

    def test_a_new_row_with_the_headers_of_a_replay_is_no_replay(self):
        self.use()
        self.write(good("v1"))
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload, headers)"
                 """ VALUES ('orders', 'v2', 'price', %s, '{"x-relmq-replayed": 1}')""", self.payload(good("v2")))
        self.until_sql("SELECT COUNT(*) FROM message_deferred", 2)
        self.consumer()
        self.until_sql(EFFECTS, "v1,v2")

    def test_another_type_is_no_copy_of_a_parked_message(self):
        self.begin()
        self.run_each(bad("a"))
        self.mend()
        self.write(bad("a"), bad("a") | {"type": "cancelled"})
        self.until_sql("SELECT step FROM effects", "cancelled")

    def test_a_flag_counts_for_one_replay(self):
        self.begin()
        self.run_each(bad("v3"), good("v4"))
        self.replay("--out-of-order")
        self.until_sql("SELECT failures FROM message_failure", 2)
        self.mend()
        self.replay_by_sql("v3")
        self.until_refused("v3", OVERTAKEN)

    def test_a_replay_by_sql_of_a_message_whose_id_may_be_forgotten(self):
        self.begin()
        self.run_each(bad("old"))
        self.mend()
        self.sql("UPDATE message_parked SET headers = JSON_SET(headers, '$.\"x-relmq-created-us\"', %s)",
                 int(time.time() - 40 * 86400) * 1000000)

        self.replay_by_sql("old")
        self.until_refused("old", "the inbox may have forgotten")
        self.replay("--force")
        self.until_sql(EFFECTS, "old")

    def test_the_page_leaves_an_overtaken_message_parked(self):
        self.begin()
        self.run_each(bad("v3"), bad("other", key="other"), good("v4"))
        self.mend()
        preview = self.ask_page(do="preview")
        self.assertIn("1 message(s) stay parked; 1 need relmq parked replay --out-of-order", preview["warning"])
        self.assertEqual(self.ask_page(do="run", seal=preview["seal"])["done"], 1)
        self.until_sql(EFFECTS, "v4,other")
        self.assertIn(OVERTAKEN, self.ask_page(do="preview")["error"])


class InTheBroker(EitherStore, Replays):
    def publish(self, queue, m):
        kept = {name: m[name] for name in ("properties", "payload", "payload_encoding")}
        manage("POST", f"exchanges/{self.name}/amq.default/publish", kept | {"routing_key": queue})

    def shovel(self):
        """Moves the first parked message back, with all its headers."""
        request = {"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"}
        [m] = self.until(lambda: manage("POST", f"queues/{self.name}/orders.parked/get", request))
        self.publish("orders", m)

    def expire(self, *messages):
        """Lets the broker park the messages. No consumer may run."""
        for m in messages:
            self.sql("INSERT INTO message_outbox (routing_key, msg_id, business_key, payload, properties)"
                     """ VALUES ('orders', %s, %s, %s, '{"expiration": "1"}')""", m["id"], m["key"], self.payload(m))
            self.until(lambda m=m: m["id"] in self.parked())

    def test_a_copy_without_the_headers_of_its_parking_is_judged(self):
        self.begin()
        self.run_each(bad("v3"), good("v4"))
        self.mend()
        request = {"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"}
        [m] = self.until(lambda: manage("POST", f"queues/{self.name}/orders.parked/get", request))

        def is_refused():
            """A copy is dropped for as long as the consumer believes that the message is parked."""
            self.publish("orders", m | {"properties": {"message_id": "v3", "headers": {"x-relmq-key": "price"}}})
            return OVERTAKEN in self.parked().get("v3", "")
        self.until(is_refused)
        self.assertEqual(self.sql(EFFECTS), "v4")

    @gate
    def test_a_shovel_is_judged(self):
        self.begin()
        self.run_each(bad("v3"), bad("other", key="other"), good("v4"))
        self.mend()
        self.shovel()
        self.shovel()
        self.until_sql(EFFECTS, "v4,other")
        self.until_refused("v3", OVERTAKEN)

    def test_a_message_waits_while_its_keys_dead_letters_cannot_be_read(self):
        consumer = self.begin()
        self.run_each(bad("v3"))
        self.stop(consumer)
        self.consumer()
        self.write(good("first") | {"key": ""})
        self.until_done(1)

        locker = self.session()
        locker.sql("LOCK TABLES message_failure WRITE")
        self.write(good("v4"), good("keyless") | {"key": ""})
        self.until_sql(EFFECTS, "first,keyless")
        locker.sql("UNLOCK TABLES")

        self.until_done(3)
        self.assertIn(OVERTAKEN, self.replay(status=1))

    def test_what_is_parked_by_hand_is_judged_by_the_inbox(self):
        """Its key's next message may come from the broker before a consumer knows of the parking."""
        self.begin(max_attempts=3, tiers=["1h"])
        self.write(bad("v2"), good("v3"), bad("a1", key="a"), good("a2", key="a"))
        self.until_sql("SELECT COUNT(*), SUM(attempts), SUM(starts) FROM message_deferred", "4 2 0")
        self.call("relmq", "waiting", "park", "--all", "--yes")
        self.assertEqual(self.number(WATCHED), 0)

        self.run_each(good("v4"))
        self.mend()
        self.assertIn("2 message(s) stay: " + OVERTAKEN, self.replay(status=1))
        self.until_sql(EFFECTS, "v4,a1,a2")

    def test_no_watch_begins_beside_a_consumer_that_would_not_keep_it(self):
        consumer = self.begin()
        self.until_sql("SELECT COUNT(*) FROM relmq_consumer WHERE queue = 'orders'", 1)
        consumer.kill()
        consumer.wait()
        self.sql("UPDATE relmq_consumer SET report = JSON_SET(report, '$.version', '0.7.0'),"
                 " expires_at = expires_at + INTERVAL 1 HOUR")

        self.consumer()
        self.run_each(bad("v3"), bad("other", key="other"))
        self.assertEqual(self.number(WATCHED), 0)
        self.run_each(good("v4"))
        self.mend()
        self.assertIn("1 message(s) stay: " + OVERTAKEN, self.replay(status=1))
        self.until_sql(EFFECTS, "v4,other")

    def test_a_replay_passes_over_what_fails_again_meanwhile(self):
        """From RabbitMQ 4 on, the message with a priority returns to the front of the parking queue."""
        self.begin()
        self.sql("INSERT INTO message_outbox (routing_key, msg_id, payload, properties) VALUES ('orders', 'bad', %s,"
                 """ '{"priority": 9}')""", self.payload(message("bad", 42, gate="never")))
        self.until(self.parked)
        self.write(*(bad(f"m{n}", key=f"k{n}") for n in range(30)))
        self.until_sql("SELECT COUNT(*) FROM message_failure WHERE state = 2", 31)
        self.mend()

        self.assertIn("31 of 31 parked message(s) replayed", self.replay("--rate", "2"))
        self.until_done(30)
        self.assertEqual(self.sql("SELECT failures FROM message_failure WHERE msg_id = 'bad'"), "2")

    def test_a_row_that_fails_again_is_not_replayed_from_the_parking_queue(self):
        self.begin()
        self.run_each(message("bad", 42, gate="never"), *(bad(f"m{n}", key=f"k{n}") for n in range(3)))
        watch = self.start("relmq", "parked", "watch")
        self.until_sql("SELECT COUNT(*) FROM message_parked", 4)
        self.stop(watch)
        self.run_each(bad("queued"))
        self.mend()

        self.assertIn("5 of 5 parked message(s) replayed", self.replay("--rate", "2"))
        self.until_done(4)
        self.assertEqual(self.sql("SELECT failures FROM message_failure WHERE msg_id = 'bad'"), "2")

    def test_another_clients_copy_of_a_dropped_message_is_parked(self):
        def send(m):
            self.publish("orders", {"payload": self.payload(m), "payload_encoding": "string",
                                    "properties": {"message_id": m["id"]}})

        self.begin()
        send(bad("x"))
        self.until(self.parked)
        self.call("relmq", "parked", "drop", "--yes", "1", "--save", self.folder / "dropped", "x")
        self.mend()

        send(good("other"))
        send(bad("x"))
        self.until(lambda: "was dropped, and this one has no time of writing" in self.parked().get("x", ""))
        self.until_sql(EFFECTS, "other")
        self.replay()
        self.until_sql(EFFECTS, "other,x")

    def test_a_shovel_is_judged_behind_a_router(self):
        self.use()
        self.expire(good("v3"))
        self.write(good("v4"))
        self.begin(partitions=2)
        self.until_done(1)
        self.shovel()
        self.until_refused("v3", "later message of the same key")

    def test_messages_that_the_broker_has_parked(self):
        self.use()
        self.expire(good("v3"), good("a1", key="a"), good("a2", key="a"))
        self.write(good("v4"))
        self.consumer()
        self.until_done(1)

        self.assertIn("stays parked  v3", self.replay(status=1))
        self.until_sql(EFFECTS, "v4,a1,a2")
        self.replay("--out-of-order")
        self.until_sql(EFFECTS, "v4,a1,a2,v3")

    def test_a_message_without_a_time_may_be_older_than_the_inbox_remembers(self):
        self.begin()
        self.sql("UPDATE relmq_schema SET applied_at = NOW() - INTERVAL 1 YEAR")
        self.publish("orders.parked", {"payload": json.dumps(good("x")["body"]), "payload_encoding": "string",
                                       "properties": {"message_id": "x", "headers": {"x-relmq-reason": "failed"}}})
        self.until(self.parked)

        self.assertIn("there is no time of writing", self.replay(status=1))
        self.shovel()
        self.until_refused("x", "there is no time of writing")
        self.assertIn("there is no time of writing", self.replay(status=1))
        self.replay("--force")
        self.until_sql(EFFECTS, "x")
